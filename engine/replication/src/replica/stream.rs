//! The primary's stream: received bytes are handed to the engine, and added to our journal once they are applied.
//!
//! While a snapshot is on its way or being loaded, the stream waits here. Afterwards the engine gets it in pieces, so
//! that clients are served in between. If the link breaks meanwhile, what has arrived is still applied before we
//! connect again: the primary may not have it any more.

use super::{Attempt, Following, State};
use crate::primary::{GETACK, PING};
use crate::{Action, Context};
use alloc::collections::VecDeque;
use alloc::format;
use bytes::Bytes;
use reprise_base::ConnId;

/// The limit for received but unapplied bytes (Redis's limit for a client's query buffer).
const MAX_UNAPPLIED_BYTES: u64 = 1 << 30;

/// How many waiting bytes the engine gets in one of its turns.
const PIECE_BYTES: u64 = 64 << 10;

/// The part of the stream that was received and is not applied yet.
#[derive(Debug, Default)]
pub(super) struct Received {
    /// Handed to the engine, in order.
    handed: VecDeque<Bytes>,
    handed_bytes: u64,
    /// What follows it and waits.
    waiting: VecDeque<Bytes>,
    waiting_bytes: u64,
    /// The most that has waited during this synchronisation.
    pub peak_bytes: u64,
}

impl Received {
    pub(crate) fn clear(&mut self) {
        let peak_bytes = self.peak_bytes;
        *self = Received {
            peak_bytes,
            ..Received::default()
        };
    }

    /// All bytes that are not applied yet.
    pub(crate) fn bytes(&self) -> u64 {
        self.handed_bytes + self.waiting_bytes
    }

    pub(crate) fn waiting_bytes(&self) -> u64 {
        self.waiting_bytes
    }

    pub(crate) fn is_waiting(&self) -> bool {
        !self.waiting.is_empty()
    }

    fn push(&mut self, bytes: Bytes) {
        self.waiting_bytes += bytes.len() as u64;
        self.waiting.push_back(bytes);
    }

    /// The next waiting bytes, at most `max`: they are handed to the engine.
    fn hand_over(&mut self, max: u64) -> Option<Bytes> {
        let front = self.waiting.front_mut()?;
        let piece = front.split_to(front.len().min(usize::try_from(max).unwrap_or(usize::MAX)));
        if front.is_empty() {
            self.waiting.pop_front();
        }
        self.waiting_bytes -= piece.len() as u64;
        self.handed_bytes += piece.len() as u64;
        self.handed.push_back(piece.clone());
        Some(piece)
    }

    /// Whether the next `bytes` bytes are a keepalive: PING or REPLCONF GETACK, which Redis and Valkey write in small
    /// letters, too. They may have arrived in several pieces.
    fn is_keepalive(&self, bytes: u64) -> bool {
        let next = || self.handed.iter().flatten();
        let mut keepalives = [PING, GETACK].into_iter();
        keepalives.any(|keepalive| {
            let mut pairs = next().zip(keepalive);
            keepalive.len() as u64 == bytes && pairs.all(|(a, b)| a.eq_ignore_ascii_case(b))
        })
    }

    /// Removes the next `bytes` bytes, which were applied.
    fn applied(&mut self, bytes: u64, mut each: impl FnMut(&[u8])) {
        assert!(
            bytes <= self.handed_bytes,
            "applied more of the stream than was received"
        );
        self.handed_bytes -= bytes;
        let mut left = bytes;
        while left > 0 {
            // The assertion above ensures that there are enough bytes.
            let Some(front) = self.handed.front_mut() else {
                return;
            };
            let n = front.len().min(usize::try_from(left).unwrap_or(usize::MAX));
            each(&front.split_to(n));
            left -= n as u64;
            if front.is_empty() {
                self.handed.pop_front();
            }
        }
    }
}

impl Following {
    pub(super) fn take_stream(&mut self, cx: &mut Context<'_>, bytes: &[u8]) {
        let waits = self.received.is_waiting();
        self.received.push(Bytes::copy_from_slice(bytes));
        if self.is_connected() && !waits {
            self.hand_over(cx, u64::MAX);
        } else if self.channel.is_some() {
            let waiting = self.received.waiting_bytes();
            self.received.peak_bytes = self.received.peak_bytes.max(waiting);
        }
        // (What waits for a snapshot from another connection has its own limit: beyond that the engine stops reading.)
        let unapplied = match self.is_connected() || self.channel.is_some() {
            true => self.received.handed_bytes,
            false => self.received.bytes(),
        };
        if unapplied > MAX_UNAPPLIED_BYTES {
            cx.out
                .warning("Too much of the master's stream waits to be applied. Closing the link.");
            match self.state {
                State::Connected { .. } => self.lose(cx),
                _ => {
                    if let Some(conn) = self.link {
                        cx.out.push(Action::Close { conn });
                        self.closed(cx, conn, "");
                    }
                }
            }
        }
    }

    fn hand_over(&mut self, cx: &mut Context<'_>, max: u64) {
        let mut left = max;
        while left > 0
            && let Some(bytes) = self.received.hand_over(left)
        {
            left -= bytes.len() as u64;
            cx.out.push(Action::Stream(bytes));
        }
    }

    /// The snapshot is loaded, and the link carries the stream from its offset on. `conn` may be closed already.
    pub(super) fn go_online(
        &mut self,
        cx: &mut Context<'_>,
        conn: ConnId,
        db: u32,
        pre_psync: bool,
    ) {
        self.state = State::Connected { db, pre_psync };
        self.synced = true;
        self.load_failures = None;
        self.forget_order();
        self.down_since_us = None;
        cx.out.push(Action::StreamBegin { conn, db });
        let waiting = self.received.waiting_bytes();
        if self.channel.is_some() && waiting > 0 {
            cx.out.notice(format!(
                "MASTER <-> REPLICA sync: Starting to stream replication buffer into the db ({waiting} bytes)."
            ));
            self.catching_up = Some(waiting);
        }
        self.hand_over_piece(cx);
    }

    fn hand_over_piece(&mut self, cx: &mut Context<'_>) {
        self.hand_over(cx, PIECE_BYTES);
        if !self.received.is_waiting()
            && let Some(bytes) = self.catching_up.take()
        {
            cx.out.notice(format!(
                "MASTER <-> REPLICA sync: Successfully streamed replication buffer into the db ({bytes} bytes in total)"
            ));
        }
    }

    /// Whether [`Following::continue_stream`] has something to do.
    pub(crate) fn stream_waits(&self) -> bool {
        self.is_connected() && (self.received.is_waiting() || self.link.is_none())
    }

    /// Hands the engine the next piece of what has waited.
    pub(crate) fn continue_stream(&mut self, cx: &mut Context<'_>) {
        if self.is_connected() && self.received.is_waiting() {
            self.hand_over_piece(cx);
        } else if self.is_connected() && self.link.is_none() {
            self.lose(cx);
        }
    }

    pub(crate) fn applied(&mut self, cx: &mut Context<'_>, bytes: u64, db: u32) {
        let State::Connected { db: current, .. } = &mut self.state else {
            panic!("stream applied without a link");
        };
        *current = db;
        assert_eq!(
            cx.journal.end(),
            self.offset,
            "a replica's journal was written by another hand than its primary's"
        );
        // Whoever reads the journal from here on (a new increment of the append-only file) learns the database.
        cx.journal.assume_db(db);
        self.offset += bytes;
        let keepalive = self.received.is_keepalive(bytes);
        self.received.applied(bytes, |applied| match keepalive {
            true => cx.journal.append_keepalive(applied),
            false => cx.journal.append_raw(applied),
        });
    }

    pub(crate) fn stream_corrupt(&mut self, cx: &mut Context<'_>) {
        if !self.is_connected() {
            return;
        }
        cx.out.warning("WARNING: Receiving inline protocol from master, master stream corruption? Closing the master connection and discarding the cached master.");
        cx.out.warning("Connection with master lost.");
        self.down_since_us = Some(cx.now.mono_us);
        self.cut(cx);
        self.attempt(cx, Attempt::AfterLoss);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keepalives_are_recognised_in_any_case_and_in_pieces() {
        for ping in ["*1\r\n$4\r\nPING\r\n", "*1\r\n$4\r\nping\r\n"] {
            let mut received = Received::default();
            for piece in ping.as_bytes().chunks(5) {
                received.push(Bytes::copy_from_slice(piece));
            }
            received.push(Bytes::from_static(b"*1\r\n$4\r\nEXEC\r\n"));
            while received.hand_over(u64::MAX).is_some() {}
            assert!(received.is_keepalive(14));
            assert!(!received.is_keepalive(13));
            received.applied(14, |_| ());
            assert!(!received.is_keepalive(14));
        }
    }
}
