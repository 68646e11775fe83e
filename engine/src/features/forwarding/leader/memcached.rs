//! Forwards the requests of memcached's clients. Each goes as the only word of a command, so that the leader finds the same end.

use bytes::Bytes;

use crate::client::{Session, alert};
use crate::config::Config;
use crate::executor::server_state::Pauses;
use crate::features::forwarding::state::relays::{Effect, Entry, Relayed};
use crate::memcached::{self, Frame, MetaCommand, Operation, Packet, Request, Status, Words};
use crate::resp::{Output, Partial};

/// Whether a request may change items; `None` if it does not concern items.
fn writes(frame: Frame, bytes: &[u8]) -> Option<bool> {
    match frame {
        Frame::Whole { line } => {
            let line = &bytes[..line as usize];
            let words: Words<'_> = memcached::words(line).collect();
            match memcached::parse(line, &words).ok()? {
                Request::Get { time, .. } => Some(time.is_some()),
                Request::Meta(meta) => Some(match meta.command {
                    MetaCommand::Get => b"NRT".iter().any(|letter| meta.has(*letter)),
                    command => command != MetaCommand::Debug,
                }),
                Request::Store { .. }
                | Request::Delete { .. }
                | Request::Count { .. }
                | Request::Touch { .. } => Some(true),
                _ => None,
            }
        }
        Frame::Packet { skip: 0 } => match Packet::parse(bytes)?.operation {
            Operation::Get { time, .. } => Some(time.is_some()),
            Operation::Store { .. }
            | Operation::Delete
            | Operation::Count { .. }
            | Operation::Touch { .. } => Some(true),
            _ => None,
        },
        _ => None,
    }
}

pub(super) fn entry(frame: Frame, bytes: &[u8]) -> Entry {
    Entry {
        request: Relayed::Memcached(frame, Bytes::copy_from_slice(bytes)),
        count: 1,
        effect: match writes(frame, bytes) {
            Some(false) => Effect::None,
            Some(true) | None => Effect::Journalled,
        },
        asks_to_queue: false,
        may_block: false,
        script: None,
    }
}

/// The request at the start of `bytes` with its length, if it can be forwarded without a look at the gates.
pub(super) fn next_entry(
    config: &Config,
    pauses: &Pauses,
    session: &Session,
    bytes: &[u8],
) -> Option<(usize, Entry)> {
    if session.is(alert::LIMITED) || pauses.pause.is_some() {
        return None;
    }
    let limits = memcached::Limits {
        block: config.memcached_max_item_size as usize,
        unauthenticated: false,
    };
    let dialect = session.memcached.dialect?;
    let (len, frame) = memcached::frame(dialect, bytes, &mut Partial::default(), &limits)?;
    writes(frame, &bytes[..len]).map(|_| (len, entry(frame, &bytes[..len])))
}

/// The reply to a request that has failed with one of Redis's errors.
pub(super) fn error(request: (Frame, &[u8]), text: &str) -> Bytes {
    let mut out = Output::default();
    write_error(&mut out, request, text.as_bytes());
    out.take_back(0).into()
}

fn write_error(out: &mut Output, (frame, bytes): (Frame, &[u8]), error: &[u8]) {
    let line = match frame {
        Frame::Packet { .. } => {
            let packet = Packet::parse(bytes).expect("such a frame has a header and a key");
            return (packet.header).respond(out, Status::TemporaryFailure, error);
        }
        Frame::Whole { line } => &bytes[..line as usize],
        _ => bytes,
    };
    if !memcached::is_quiet(&memcached::words(line).collect::<Words<'_>>()) {
        out.raw(&[b"SERVER_ERROR ", error, b"\r\n"].concat());
    }
}
