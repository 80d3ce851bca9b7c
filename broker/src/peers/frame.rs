//! The frames between controllers: a length, a kind, and the bytes of that kind.
//!
//! A buffer grows with the bytes that arrive, never with the length that is promised. Whoever breaks the format loses
//! the connection.

use std::io;

use tokio::io::{AsyncReadExt, AsyncWriteExt};

/// What a connection begins with. As the length of a Kafka request it would be more than any broker takes.
pub const GREETING: [u8; 4] = *b"LSPN";

/// A snapshot of the metadata of 100,000 partitions fits twice.
const FRAME_BYTES_MAX: usize = 64 << 20;

/// More than the kind and the number of a question.
const FIRST_BYTES: usize = 4 << 10;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Frame {
    /// JSON of `Introduction`.
    Introduction(Vec<u8>),
    /// Why the other side does not talk to us, for people.
    Refusal(String),
    /// A message of the metadata quorum.
    Message(Vec<u8>),
    Question {
        number: u64,
        body: Vec<u8>,
    },
    Answer {
        number: u64,
        body: Vec<u8>,
    },
}

impl Frame {
    /// With its length in front.
    pub fn encode(self) -> Vec<u8> {
        let (kind, number, body) = match self {
            Frame::Introduction(body) => (1, None, body),
            Frame::Refusal(text) => (2, None, text.into_bytes()),
            Frame::Message(body) => (3, None, body),
            Frame::Question { number, body } => (4, Some(number), body),
            Frame::Answer { number, body } => (5, Some(number), body),
        };
        let number = number.map(u64::to_be_bytes);
        let number = number.as_ref().map_or(&[][..], |bytes| bytes);
        let length = u32::try_from(1 + number.len() + body.len()).expect("what is sent is bounded");
        let mut frame = Vec::with_capacity(4 + length as usize);
        frame.extend_from_slice(&length.to_be_bytes());
        frame.push(kind);
        frame.extend_from_slice(number);
        frame.extend_from_slice(&body);
        frame
    }

    fn decode(mut bytes: Vec<u8>) -> io::Result<Frame> {
        let malformed = || io::Error::new(io::ErrorKind::InvalidData, "a frame that no controller sends");
        let kind = *bytes.first().ok_or_else(malformed)?;
        let mut take = |head: usize| {
            let body = bytes.split_off(head.min(bytes.len()));
            (bytes.get(1..).and_then(|number| number.first_chunk().copied()).map(u64::from_be_bytes), body)
        };
        match kind {
            1 => Ok(Frame::Introduction(take(1).1)),
            2 => Ok(Frame::Refusal(String::from_utf8_lossy(&take(1).1).into_owned())),
            3 => Ok(Frame::Message(take(1).1)),
            4 | 5 => {
                let (number, body) = take(9);
                let number = number.ok_or_else(malformed)?;
                Ok(if kind == 4 { Frame::Question { number, body } } else { Frame::Answer { number, body } })
            }
            _ => Err(malformed()),
        }
    }
}

/// Reads one frame. Not cancel safe: give each half of a connection a task of its own.
pub async fn read(socket: &mut (impl AsyncReadExt + Unpin)) -> io::Result<Frame> {
    let length = socket.read_u32().await? as usize;
    if length > FRAME_BYTES_MAX {
        let message = format!("a frame of {length} bytes; the limit is {FRAME_BYTES_MAX}");
        return Err(io::Error::new(io::ErrorKind::InvalidData, message));
    }
    let mut bytes = Vec::with_capacity(length.min(FIRST_BYTES));
    let received = socket.take(length as u64).read_to_end(&mut bytes).await?;
    if received < length {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    Frame::decode(bytes)
}

pub async fn write(socket: &mut (impl AsyncWriteExt + Unpin), frame: Frame) -> io::Result<()> {
    socket.write_all(&frame.encode()).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn every_frame_reads_back_and_nothing_else_is_read() {
        let frames = [
            Frame::Introduction(b"{}".to_vec()),
            Frame::Refusal("no".to_owned()),
            Frame::Message(vec![0; 100_000]),
            Frame::Question { number: u64::MAX, body: vec![7] },
            Frame::Answer { number: 1, body: Vec::new() },
        ];
        let bytes: Vec<u8> = frames.iter().cloned().flat_map(Frame::encode).collect();
        let mut socket = &bytes[..];
        for frame in frames {
            assert_eq!(read(&mut socket).await.unwrap(), frame);
        }
        assert!(socket.is_empty());
        for broken in [&[0, 0, 0, 0][..], &[0, 0, 0, 1, 9], &[0, 0, 0, 3, 4, 0, 0], &[0xff; 8]] {
            assert!(read(&mut &broken[..]).await.is_err(), "{broken:?}");
        }
    }
}
