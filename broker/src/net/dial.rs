//! Connections from this node to others, of which the kernel tells soon when nothing arrives any more.
//!
//! TCP alone repeats what is lost ever more rarely: a network that is whole again after half a minute would be used half
//! a minute later, and whoever waits for an answer meanwhile waits for nothing. So a connection over which nothing is
//! acknowledged for `AWAY_AFTER` is given up, and the next attempt finds the network as it is. A host that answers keeps
//! its connections, however slow its process is. Used by `peers` and `replication`.

use std::io;
use std::time::Duration;

use rustix::net::sockopt;
use tokio::net::{TcpStream, lookup_host};
use tokio::time::timeout;

/// Several lost packets in a row, and far less than a session.
const AWAY_AFTER: Duration = Duration::from_secs(3);
/// A silent connection is probed so often.
const PROBE_EVERY: Duration = Duration::from_secs(1);
/// A host that is there accepts within a round trip; the kernel would ask again after one second, two, four.
const ACCEPTED_WITHIN: Duration = Duration::from_secs(1);
/// Finding a name's address may take its servers longer than a round trip.
const RESOLVED_WITHIN: Duration = Duration::from_secs(5);

/// Connects to another node, at whichever of its addresses accepts.
pub async fn dial(host: &str, port: u16) -> io::Result<TcpStream> {
    let mut refusal = io::ErrorKind::AddrNotAvailable.into();
    for address in within(RESOLVED_WITHIN, lookup_host((host, port))).await? {
        match within(ACCEPTED_WITHIN, TcpStream::connect(address)).await {
            Ok(socket) => {
                socket.set_nodelay(true)?;
                watch(&socket)?;
                return Ok(socket);
            }
            Err(error) => refusal = error,
        }
    }
    Err(refusal)
}

async fn within<T>(limit: Duration, step: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    timeout(limit, step).await.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))
}

/// Ends the connection when the other host is away.
pub fn watch(socket: &TcpStream) -> io::Result<()> {
    sockopt::set_socket_keepalive(socket, true)?;
    sockopt::set_tcp_keepidle(socket, PROBE_EVERY)?;
    sockopt::set_tcp_keepintvl(socket, PROBE_EVERY)?;
    sockopt::set_tcp_user_timeout(socket, AWAY_AFTER.as_millis() as u32)?;
    // Small messages: a lost one is repeated soon, and again as soon.
    sockopt::set_tcp_thin_linear_timeouts(socket, true)?;
    Ok(())
}
