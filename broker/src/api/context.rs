//! What a handler knows about its request beside the body: the broker, the connection, key and version.
//!
//! Made by `net/connection.rs` once per request; cheap to make (reference counts only). The clock was read
//! when the frame was complete: handlers take `received_ms` as their "now" and read no clock themselves.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU16, Ordering};
use std::time::{Duration, Instant};

use logspine_protocol::api_key::ApiKey;
use logspine_protocol::compression::Codec;
use parking_lot::Mutex;

use super::gaps::Gaps;
use crate::broker::Broker;
use crate::config::ListenerName;

/// What stays the same for all requests of one connection.
#[derive(Debug)]
pub struct ConnectionInfo {
    pub listener: ListenerName,
    pub peer: SocketAddr,
    /// The address the client reached us at.
    pub local: SocketAddr,
    /// Held by the produce request that appends now; those behind it wait in their order.
    pub produce_turn: tokio::sync::Mutex<()>,
    pub(super) gaps: Gaps,
    /// One bit for each codec that this client was seen to use rightly.
    trusted_codecs: AtomicU8,
    is_refusal_told: AtomicBool,
    /// For so long nothing is to be read, once the answer that says so has left.
    mute_ms: AtomicU16,
}

impl ConnectionInfo {
    pub fn new(listener: ListenerName, peer: SocketAddr, local: SocketAddr) -> ConnectionInfo {
        let produce_turn = tokio::sync::Mutex::const_new(());
        let (trusted_codecs, is_refusal_told) = (AtomicU8::new(0), AtomicBool::new(false));
        ConnectionInfo {
            listener,
            peer,
            local,
            produce_turn,
            gaps: Gaps::default(),
            trusted_codecs,
            is_refusal_told,
            mute_ms: AtomicU16::new(0),
        }
    }

    /// The client is beyond a quota.
    pub fn mute(&self, throttle_ms: u16) {
        self.mute_ms.fetch_max(throttle_ms, Ordering::Relaxed);
    }

    /// For how long the connection is to be muted from now on, if at all.
    pub fn take_mute(&self) -> Option<Duration> {
        let mute_ms = self.mute_ms.swap(0, Ordering::Relaxed);
        (mute_ms > 0).then(|| Duration::from_millis(mute_ms.into()))
    }

    /// Whether the log should tell of a refused request: once, however often a client tries.
    pub fn is_first_refusal(&self) -> bool {
        !self.is_refusal_told.swap(true, Ordering::Relaxed)
    }

    /// Whether a batch of this codec was looked into and was right.
    pub fn trusts(&self, codec: Codec) -> bool {
        self.trusted_codecs.load(Ordering::Relaxed) & (1 << codec.id()) != 0
    }

    pub fn trust(&self, codec: Codec) {
        self.trusted_codecs.fetch_or(1 << codec.id(), Ordering::Relaxed);
    }
}

/// One request, its body apart.
pub struct RequestContext {
    pub broker: Arc<Broker>,
    pub connection: Arc<ConnectionInfo>,
    pub api_key: ApiKey,
    pub api_version: i16,
    pub correlation_id: i32,
    pub client_id: Option<Arc<str>>,
    /// Milliseconds since the Unix epoch when the frame was complete.
    pub received_ms: i64,
    /// The same moment on the monotonic clock; deadlines count from it.
    pub received_at: Instant,
    /// An empty buffer for the answer, lent by the connection.
    pub buffer: Mutex<Vec<u8>>,
}

impl RequestContext {
    /// The buffer to encode the answer into; a new one if it was taken already.
    pub fn take_buffer(&self) -> Vec<u8> {
        std::mem::take(&mut *self.buffer.lock())
    }

    /// When a request that may take this long is over; nothing and less is over at once.
    pub fn deadline(&self, timeout_ms: i32) -> Instant {
        self.received_at + Duration::from_millis(u64::try_from(timeout_ms).unwrap_or(0))
    }

    /// The client's id as logs and metrics print it.
    pub fn client(&self) -> &str {
        self.client_id.as_deref().unwrap_or("")
    }
}
