//! What members of the quorum say to each other, as a value and as bytes.
//!
//! Invariants: nobody listens to another cluster; a request is for one node with one directory, and an answer counts only
//! if it comes from a member's own directory; decoding allocates no more than the bytes justify. A frame has no length of
//! its own: the transport delimits and bounds it. The first byte is the version of the rest.

use logspine_protocol::types::TopicId;
use logspine_protocol::wire::{DecodeError, EncodeError, Reader, Writer};

use super::members::Members;
use super::types::{Entry, Image, NodeId, Payload, SnapshotMark};

const VERSION: u8 = 1;
/// The least that an entry takes: its term, its kind, and an empty payload.
const ENTRY_BYTES_MIN: usize = 9;

/// The kinds of message that travel between members.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum MessageKind {
    Append = 0,
    AppendResponse = 1,
    RequestVote = 2,
    RequestVoteResponse = 3,
    Snapshot = 4,
    Heartbeat = 5,
    HeartbeatResponse = 6,
    TimeoutNow = 7,
    RequestPreVote = 8,
    RequestPreVoteResponse = 9,
}

impl MessageKind {
    const ALL: [MessageKind; 10] = [
        MessageKind::Append,
        MessageKind::AppendResponse,
        MessageKind::RequestVote,
        MessageKind::RequestVoteResponse,
        MessageKind::Snapshot,
        MessageKind::Heartbeat,
        MessageKind::HeartbeatResponse,
        MessageKind::TimeoutNow,
        MessageKind::RequestPreVote,
        MessageKind::RequestPreVoteResponse,
    ];

    /// Answers are votes and acknowledgements.
    pub fn is_answer(self) -> bool {
        matches!(
            self,
            MessageKind::AppendResponse
                | MessageKind::RequestVoteResponse
                | MessageKind::HeartbeatResponse
                | MessageKind::RequestPreVoteResponse
        )
    }
}

/// One message. Fields that a kind does not use are zero or empty.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Message {
    pub kind: MessageKind,
    pub cluster_id: String,
    pub from: NodeId,
    pub from_directory: TopicId,
    pub to: NodeId,
    /// Zero in answers, which are for whoever asked.
    pub to_directory: TopicId,
    pub term: u64,
    /// Term of the entry at `index`.
    pub log_term: u64,
    pub index: u64,
    /// They follow `index`, without gaps.
    pub entries: Vec<Entry>,
    pub commit: u64,
    pub commit_term: u64,
    /// Only of a snapshot.
    pub image: Option<Image>,
    pub reject: bool,
    pub reject_hint: u64,
    /// The leader asked for this vote: it is not too early.
    pub is_transfer: bool,
}

impl Message {
    pub fn encode(&self) -> Vec<u8> {
        let mut out = Writer::new();
        self.write(&mut out).expect("entries are bounded far below the lengths that the format can say");
        out.into_bytes()
    }

    pub fn decode(bytes: &[u8]) -> Result<Message, DecodeError> {
        let mut input = Reader::new(bytes);
        let version = input.u8()?;
        if version != VERSION {
            return Err(unknown("version of a quorum message", version));
        }
        let message = Message::read(&mut input)?;
        input.finish("a quorum message")?;
        Ok(message)
    }

    fn write(&self, out: &mut Writer) -> Result<(), EncodeError> {
        out.u8(VERSION);
        out.u8(self.kind as u8);
        out.str(true, &self.cluster_id)?;
        out.i32(self.from);
        out.uuid(self.from_directory);
        out.i32(self.to);
        out.uuid(self.to_directory);
        for number in [self.term, self.log_term, self.index, self.commit, self.commit_term, self.reject_hint]
        {
            write_u64(out, number);
        }
        out.bool(self.reject);
        out.bool(self.is_transfer);
        out.bool(self.image.is_some());
        if let Some(image) = &self.image {
            write_u64(out, image.mark.index);
            write_u64(out, image.mark.term);
            write_members(out, &image.members)?;
            out.bytes(true, &image.bytes)?;
        }
        out.array(true, &self.entries, write_entry)
    }

    fn read(input: &mut Reader<'_>) -> Result<Message, DecodeError> {
        let kind = input.u8()?;
        let known = MessageKind::ALL.get(usize::from(kind)).copied();
        let mut message = Message {
            kind: known.ok_or_else(|| unknown("kind of quorum message", kind))?,
            cluster_id: input.str(true)?.into_owned(),
            from: input.i32()?,
            from_directory: input.uuid()?,
            to: input.i32()?,
            to_directory: input.uuid()?,
            term: read_u64(input)?,
            log_term: read_u64(input)?,
            index: read_u64(input)?,
            commit: read_u64(input)?,
            commit_term: read_u64(input)?,
            reject_hint: read_u64(input)?,
            reject: input.bool()?,
            is_transfer: input.bool()?,
            image: None,
            entries: Vec::new(),
        };
        if input.bool()? {
            let mark = SnapshotMark { index: read_u64(input)?, term: read_u64(input)? };
            let members = read_members(input)?;
            message.image = Some(Image { mark, members, bytes: input.bytes(true)?.into_owned() });
        }
        let mut index = message.index;
        message.entries = input.array(true, ENTRY_BYTES_MIN, |input| {
            index = index.saturating_add(1);
            Ok(Entry { index, term: read_u64(input)?, payload: read_payload(input)? })
        })?;
        Ok(message)
    }
}

fn write_entry(out: &mut Writer, entry: &Entry) -> Result<(), EncodeError> {
    write_u64(out, entry.term);
    match &entry.payload {
        Payload::TermStart => out.u8(0),
        Payload::Records(batch) => {
            out.u8(1);
            out.bytes(true, batch)?;
        }
        Payload::Members(members) => {
            out.u8(2);
            write_members(out, members)?;
        }
    }
    Ok(())
}

fn read_payload(input: &mut Reader<'_>) -> Result<Payload, DecodeError> {
    match input.u8()? {
        0 => Ok(Payload::TermStart),
        1 => Ok(Payload::Records(input.bytes(true)?.into_owned())),
        2 => Ok(Payload::Members(read_members(input)?)),
        kind => Err(unknown("kind of entry", kind)),
    }
}

fn write_members(out: &mut Writer, members: &Members) -> Result<(), EncodeError> {
    out.bytes(true, &members.encode_voters())?;
    out.bytes(true, &members.encode_others())
}

fn read_members(input: &mut Reader<'_>) -> Result<Members, DecodeError> {
    Members::decode(&input.bytes(true)?, &input.bytes(true)?)
}

fn write_u64(out: &mut Writer, number: u64) {
    out.raw(&number.to_be_bytes());
}

fn read_u64(input: &mut Reader<'_>) -> Result<u64, DecodeError> {
    input.i64().map(i64::cast_unsigned)
}

fn unknown(what: &'static str, value: u8) -> DecodeError {
    DecodeError::UnknownType { what, value: i64::from(value) }
}
