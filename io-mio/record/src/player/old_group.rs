//! Plays the inputs of a server that was in a replication group of `min-replicas-to-ack`, which earlier releases formed.
//!
//! This engine knows no such group. As a replica it gets the handshake without the group's lines. As a primary it writes
//! no marks, so its offsets are lower than those that its replicas ask for and acknowledge. It accepts
//! writes whenever enough replicas are connected, whereas the recorded one also had to be elected. The recording has the
//! lengths of the replies, which show where only one of the two has refused a write.

use reprise_engine::resp::{RawReply, ReplyFramer, write_command};
use reprise_engine::value::number::parse_i64;
use reprise_engine::{ConnId, Engine};
use std::borrow::Cow;
use std::collections::HashMap;

const OFFER: &[u8] = b"+OK group\r\n";
const REFUSAL: &[u8] = b"-NOREPLICAS Not enough good replicas to write.\r\n";

#[derive(Default)]
pub(super) struct OldGroup {
    /// The link to a primary that has offered a group, until its reply to PSYNC.
    joining: Option<ConnId>,
    /// For each client: this engine's output since the recorded one last sent any.
    outputs: HashMap<ConnId, Output>,
}

#[derive(Default)]
struct Output {
    len: usize,
    has_refusal: bool,
}

impl OldGroup {
    /// What this engine gets of a recorded read.
    pub(crate) fn filter<'a>(
        &mut self,
        engine: &Engine,
        conn: ConnId,
        bytes: &'a [u8],
    ) -> Option<Cow<'a, [u8]>> {
        if had_group(engine)
            && let Some(requests) = with_offsets_within(bytes, engine.replication_offset())
        {
            return Some(requests.into());
        }
        let lines = || bytes.split_inclusive(|byte| *byte == b'\n');
        let is_handshake = conn.is_outgoing() && lines().all(|line| line.starts_with(b"+"));
        if is_handshake && lines().any(|line| line == OFFER) {
            self.joining = Some(conn);
            let plain = lines().flat_map(|line| if line == OFFER { b"+OK\r\n" } else { line });
            return Some(plain.copied().collect());
        }
        if self.joining == Some(conn) {
            // An answer to a member's report begins with the name of the group.
            let name = bytes.get(1..17);
            if is_handshake && name.is_some_and(|name| name.iter().all(u8::is_ascii_hexdigit)) {
                return None;
            }
            self.joining.take_if(|_| bytes != b"+OK\r\n");
        }
        Some(bytes.into())
    }

    /// This engine has output for a connection.
    pub(crate) fn on_output(&mut self, engine: &Engine, conn: ConnId) {
        if had_group(engine) {
            let bytes = Vec::from_iter(engine.output(conn).flatten().copied());
            let output = self.outputs.entry(conn).or_default();
            output.len += bytes.len();
            output.has_refusal |= bytes.windows(REFUSAL.len()).any(|part| part == REFUSAL);
        }
    }

    /// The recorded engine has sent this many bytes. True if only one of the two engines has refused a write.
    pub(crate) fn differs(&mut self, conn: ConnId, len: usize) -> bool {
        let is_compared = !self.outputs.is_empty();
        let ours = self
            .outputs
            .get_mut(&conn)
            .map(std::mem::take)
            .unwrap_or_default();
        is_compared && ours.len != len && (ours.has_refusal || len == REFUSAL.len())
    }
}

pub(super) fn had_group(engine: &Engine) -> bool {
    let config = engine.config();
    config.min_replicas_to_ack > 0
        && config.min_replicas_ack_timeout == 0
        && !config.is_group_member()
}

/// If a read has only a replica's requests with offsets, PSYNC and REPLCONF ACK: the same with none beyond `end`.
fn with_offsets_within(mut bytes: &[u8], end: u64) -> Option<Vec<u8>> {
    let mut requests = Vec::new();
    while !bytes.is_empty() {
        let request;
        (request, bytes) = bytes.split_at(ReplyFramer::default().frame(bytes).ok()??);
        let words = RawReply(request).elements().into_iter().map(RawReply::bulk);
        let mut words: Vec<&[u8]> = words.collect::<Option<_>>()?;
        let highest = match words[..] {
            [b"PSYNC", _, _] => end + 1,
            [b"REPLCONF", b"ACK", ..] => end,
            _ => return None,
        };
        let text = highest.to_string();
        let is_beyond = |word: &[u8]| parse_i64(word).is_some_and(|it| it > highest as i64);
        for offset in words[2..].iter_mut().step_by(2).filter(|it| is_beyond(it)) {
            *offset = text.as_bytes();
        }
        write_command(&mut requests, &words);
    }
    Some(requests)
}
