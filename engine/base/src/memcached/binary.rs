//! The binary protocol: what a request says, and how a response is written.
//!
//! ```text
//! packet := header, extras, key, value
//!
//! byte   0        1        2-3       4           5      6-7      8-11       12-15    16-23
//!        magic    opcode   length    length of   data   status   length     opaque   version
//!        80, 81            of key    extras      type            of rest             (cas)
//! ```
//!
//! Numbers are big-endian. A response has the opcode and the opaque number of its request. A quiet opcode leaves out the
//! response that is least interesting: that of a miss for a read, otherwise that of a success.
//!
//! Source: <https://docs.memcached.org/protocols/binary/>, and the behaviour of memcached 1.6.

use super::KEY_MAX;
use super::request::Mode;
use crate::resp::Output;

/// The first byte of each request.
pub(super) const REQUEST_MAGIC: u8 = 0x80;
const RESPONSE_MAGIC: u8 = 0x81;

/// The length of a header.
pub(super) const HEADER: usize = 24;

/// The longest rest that is skipped rather than taken for an error.
const REST_MAX: usize = 1 << 30;

/// A request to close the connection without a response.
pub(super) const QUIT: [u8; HEADER] = {
    let mut header = [0; HEADER];
    (header[0], header[1]) = (REQUEST_MAGIC, 0x17);
    header
};

/// The time with which a counter is not created if it is missing.
const DO_NOT_CREATE: u32 = u32::MAX;

/// The header of a request.
#[derive(Clone, Copy, Debug)]
pub struct Header {
    opcode: u8,
    key_len: usize,
    extras_len: usize,
    rest_len: usize,
    opaque: u32,
    cas: u64,
}

/// A request.
#[derive(Clone, Copy, Debug)]
pub struct Packet<'a> {
    /// What the request's response repeats.
    pub header: Header,
    /// What the request asks for.
    pub operation: Operation,
    /// Whether the request's opcode is a quiet one.
    pub is_quiet: bool,
    /// The key; for `Stats` which ones, and for `Login` the mechanism.
    pub key: &'a [u8],
    /// The value; empty if it is too large.
    pub value: &'a [u8],
    /// The version that the item must have.
    pub compare: Option<u64>,
}

/// What a request asks for. Times are those of the text protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names are those of the protocol")]
pub enum Operation {
    /// Get, GetK, and with a time GAT, GATK.
    Get { with_key: bool, time: Option<u32> },
    /// Touch.
    Touch { time: u32 },
    /// Set, Add, Replace, Append, Prepend.
    Store { mode: Mode, flags: u32, time: u32 },
    /// Delete.
    Delete,
    /// Increment, Decrement. `initial` has the value and the time of a counter that is missing.
    Count {
        delta: u64,
        up: bool,
        initial: Option<(u64, u32)>,
    },
    /// Flush.
    Flush { time: u32 },
    /// Stat.
    Stats,
    /// SASL list mechs.
    Mechanisms,
    /// SASL Auth, SASL Step.
    Login,
    /// No-op.
    Nothing,
    /// Version.
    Version,
    /// Quit.
    Quit,
    /// An opcode that memcached does not have.
    Unknown,
    /// The request's lengths do not fit its opcode, or each other: the connection must be closed.
    Invalid,
}

/// How a request has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names are those of the protocol")]
pub enum Status {
    Success = 0x00,
    NotFound = 0x01,
    Exists = 0x02,
    TooLarge = 0x03,
    Invalid = 0x04,
    NotStored = 0x05,
    NotNumeric = 0x06,
    Denied = 0x20,
    Unknown = 0x81,
    OutOfMemory = 0x82,
    TemporaryFailure = 0x86,
}

/// The parts of a response. The caller appends the value.
#[derive(Clone, Copy, Debug, Default)]
#[allow(missing_docs, reason = "the names are those of the protocol")]
pub struct Response<'a> {
    pub cas: u64,
    pub extras: &'a [u8],
    pub key: &'a [u8],
    pub value_len: usize,
}

impl Header {
    /// The header at the start of `bytes`, if all of it is there.
    pub(super) fn read(bytes: &[u8]) -> Option<Header> {
        let bytes: &[u8; HEADER] = bytes.first_chunk()?;
        Some(Header {
            opcode: bytes[1],
            key_len: big_endian(&bytes[2..4]) as usize,
            extras_len: bytes[4].into(),
            rest_len: big_endian(&bytes[8..12]) as usize,
            opaque: big_endian(&bytes[12..16]) as u32,
            cas: big_endian(&bytes[16..]),
        })
    }

    /// The length of the request without its value, and that of the value; `None` if they are impossible.
    pub(super) fn lengths(&self) -> Option<(usize, usize)> {
        let before_value = self.extras_len + self.key_len;
        let value = self.rest_len.checked_sub(before_value)?;
        (self.key_len <= KEY_MAX && self.rest_len <= REST_MAX)
            .then_some((HEADER + before_value, value))
    }

    /// Writes a response up to its value.
    pub fn begin_response(&self, out: &mut Output, status: Status, response: Response<'_>) {
        let rest_len = response.extras.len() + response.key.len() + response.value_len;
        let mut header = [0; HEADER];
        (header[0], header[1]) = (RESPONSE_MAGIC, self.opcode);
        header[2..4].copy_from_slice(&(response.key.len() as u16).to_be_bytes());
        header[4] = response.extras.len() as u8;
        header[6..8].copy_from_slice(&(status as u16).to_be_bytes());
        header[8..12].copy_from_slice(&(rest_len as u32).to_be_bytes());
        header[12..16].copy_from_slice(&self.opaque.to_be_bytes());
        header[16..].copy_from_slice(&response.cas.to_be_bytes());
        out.raw(&header);
        out.raw(response.extras);
        out.raw(response.key);
    }

    /// Writes a response that has only a value.
    pub fn respond(&self, out: &mut Output, status: Status, value: &[u8]) {
        let response = Response {
            value_len: value.len(),
            ..Response::default()
        };
        self.begin_response(out, status, response);
        out.raw(value);
    }

    /// Writes the response to a request that has failed, with memcached's words.
    pub fn fail(&self, out: &mut Output, status: Status) {
        let text = match status {
            Status::Success | Status::TemporaryFailure => "",
            Status::NotFound => "Not found",
            Status::Exists => "Data exists for key.",
            Status::TooLarge => "Too large.",
            Status::Invalid => "Invalid arguments",
            Status::NotStored => "Not stored.",
            Status::NotNumeric => "Non-numeric server-side value for incr or decr",
            Status::Denied => "Auth failure.",
            Status::Unknown => "Unknown command",
            Status::OutOfMemory => "Out of memory",
        };
        self.respond(out, status, text.as_bytes());
    }
}

impl<'a> Packet<'a> {
    /// Parses the bytes of a frame; `None` if they are less than a header.
    pub fn parse(bytes: &'a [u8]) -> Option<Packet<'a>> {
        let header = Header::read(bytes)?;
        let (opcode, is_quiet) = without_quiet(header.opcode);
        let mut packet = Packet {
            header,
            operation: Operation::Invalid,
            is_quiet,
            key: b"",
            value: b"",
            compare: Some(header.cas).filter(|cas| *cas != 0),
        };
        if let Some((before_value, value_len)) = header.lengths() {
            let (front, value) = bytes.split_at_checked(before_value)?;
            let (extras, key) = front[HEADER..].split_at(header.extras_len);
            (packet.key, packet.value) = (key, value);
            packet.operation = operation(opcode, extras, !key.is_empty(), value_len > 0);
        }
        Some(packet)
    }

    /// The user's name and password, if it is a login by the mechanism PLAIN (RFC 4616).
    pub fn login(&self) -> Option<(&'a [u8], &'a [u8])> {
        if self.operation != Operation::Login || !self.key.eq_ignore_ascii_case(b"PLAIN") {
            return None;
        }
        // The first part says as whom the user wants to act. Clients put anything there, and it grants nothing.
        let mut parts = self.value.splitn(3, |byte| *byte == 0).skip(1);
        let name = parts.next()?;
        let name = if name.is_empty() { b"default" } else { name };
        Some((name, parts.next()?))
    }

    /// The command of the text protocol that is most like it.
    pub(super) fn name(&self) -> &'static str {
        match self.operation {
            Operation::Get { time: None, .. } => "get",
            Operation::Get { .. } => "gat",
            Operation::Touch { .. } => "touch",
            Operation::Store { mode, .. } => match mode {
                Mode::Set => "set",
                Mode::Add => "add",
                Mode::Replace => "replace",
                Mode::Append => "append",
                Mode::Prepend => "prepend",
            },
            Operation::Delete => "delete",
            Operation::Count { up: true, .. } => "incr",
            Operation::Count { .. } => "decr",
            Operation::Flush { .. } => "flush_all",
            Operation::Stats => "stats",
            Operation::Mechanisms | Operation::Login => "sasl",
            Operation::Version => "version",
            Operation::Quit => "quit",
            Operation::Nothing | Operation::Unknown | Operation::Invalid => "mn",
        }
    }
}

/// The opcode that does the same and always responds, and whether that is another one.
fn without_quiet(opcode: u8) -> (u8, bool) {
    match opcode {
        0x09 => (0x00, true),
        0x0d | 0x1e | 0x24 => (opcode - 1, true),
        0x11..=0x18 => (opcode - 0x10, true),
        0x19 => (0x0e, true),
        0x1a => (0x0f, true),
        _ => (opcode, false),
    }
}

fn operation(opcode: u8, extras: &[u8], has_key: bool, has_value: bool) -> Operation {
    let word = |at: usize| big_endian(&extras[at..at + 4]) as u32;
    let get = |with_key, time| Operation::Get { with_key, time };
    let store = |mode, flags, time| Operation::Store { mode, flags, time };
    match (opcode, extras.len(), has_key, has_value) {
        (0x00 | 0x0c, 0, true, false) => get(opcode == 0x0c, None),
        (0x01, 8, true, _) => store(Mode::Set, word(0), word(4)),
        (0x02, 8, true, _) => store(Mode::Add, word(0), word(4)),
        (0x03, 8, true, _) => store(Mode::Replace, word(0), word(4)),
        (0x04, 0, true, false) => Operation::Delete,
        (0x05 | 0x06, 20, true, false) => Operation::Count {
            delta: big_endian(&extras[..8]),
            up: opcode == 0x05,
            initial: (word(16) != DO_NOT_CREATE).then(|| (big_endian(&extras[8..16]), word(16))),
        },
        (0x07, 0, false, false) => Operation::Quit,
        (0x08, 0 | 4, false, false) => Operation::Flush {
            time: big_endian(extras) as u32,
        },
        (0x0a, 0, false, false) => Operation::Nothing,
        (0x0b, 0, false, false) => Operation::Version,
        (0x0e, 0, true, _) => store(Mode::Append, 0, 0),
        (0x0f, 0, true, _) => store(Mode::Prepend, 0, 0),
        (0x10, 0, _, false) => Operation::Stats,
        (0x1c, 4, true, false) => Operation::Touch { time: word(0) },
        (0x1d | 0x23, 4, true, false) => get(opcode == 0x23, Some(word(0))),
        (0x20, 0, false, false) => Operation::Mechanisms,
        (0x21 | 0x22, 0, true, _) => Operation::Login,
        (0x00..=0x10 | 0x1c | 0x1d | 0x20..=0x23, ..) => Operation::Invalid,
        _ => Operation::Unknown,
    }
}

fn big_endian(bytes: &[u8]) -> u64 {
    (bytes.iter()).fold(0, |number, byte| number << 8 | u64::from(*byte))
}
