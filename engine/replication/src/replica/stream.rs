//! The primary's stream: received bytes are handed to the engine, and added to our journal once they are applied.
//!
//! While a snapshot is on its way or being loaded, the stream waits here. Afterwards the engine gets it in pieces, so
//! that clients are served in between. If the link breaks meanwhile, what has arrived is still applied before we
//! connect again: the primary may not have it any more.
//!
//! A compressed stream, which its first byte shows, waits as it came. It is unpacked as the engine gets it, so a few bytes cannot
//! grow to many at once.

use super::{Attempt, Following, State};
use crate::primary::{GETACK, PING};
use crate::{Action, Context};
use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::format;
use alloc::vec::Vec;
use bytes::Bytes;
use reprise_base::ConnId;
use reprise_base::compression::{Damaged, Unpacker};

/// The limit for received but unapplied bytes (Redis's limit for a client's query buffer).
const MAX_UNAPPLIED_BYTES: u64 = 1 << 30;

/// How many waiting bytes the engine gets in one of its turns.
const PIECE_BYTES: u64 = 64 << 10;

/// How many bytes of a compressed stream the engine gets as soon as they are read: about what a plain one could bring.
const UNPACKED_AT_ONCE_BYTES: u64 = 1 << 20;

/// How the stream is sent.
#[derive(Debug, Default)]
enum Form {
    /// Nothing has come yet.
    #[default]
    Unknown,
    Plain,
    Packed {
        unpacker: Box<Unpacker>,
        /// What it was fed may hold more.
        has_more: bool,
    },
}

/// The part of the stream that was received and is not applied yet.
#[derive(Debug, Default)]
pub(super) struct Received {
    /// Handed to the engine, in order.
    handed: VecDeque<Bytes>,
    handed_bytes: u64,
    form: Form,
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
        !self.waiting.is_empty() || matches!(self.form, Form::Packed { has_more: true, .. })
    }

    fn push(&mut self, bytes: Bytes) {
        if let (Form::Unknown, Some(first)) = (&self.form, bytes.first()) {
            self.form = Unpacker::of_stream(*first).map_or(Form::Plain, |it| Form::Packed {
                unpacker: Box::new(it),
                has_more: false,
            });
        }
        self.waiting_bytes += bytes.len() as u64;
        self.waiting.push_back(bytes);
    }

    /// Hands the engine about `max` bytes of the stream.
    fn hand_over(&mut self, max: u64, mut each: impl FnMut(Bytes)) -> Result<(), Damaged> {
        let mut left = max;
        while left > 0 && self.is_waiting() {
            let (work, piece) = self.next_piece(left)?;
            left = left.saturating_sub(work as u64);
            if !piece.is_empty() {
                self.handed_bytes += piece.len() as u64;
                self.handed.push_back(piece.clone());
                each(piece);
            }
        }
        Ok(())
    }

    /// Takes up to `max` waiting bytes, or unpacks a block. Returns how many bytes that has moved, and those of the plain stream.
    fn next_piece(&mut self, max: u64) -> Result<(usize, Bytes), Damaged> {
        let mut take = |max: u64| {
            let Some(front) = self.waiting.front_mut() else {
                return Bytes::new();
            };
            let piece = front.split_to(max.min(front.len() as u64) as usize);
            self.waiting.pop_front_if(|front| front.is_empty());
            self.waiting_bytes -= piece.len() as u64;
            piece
        };
        let Form::Packed { unpacker, has_more } = &mut self.form else {
            let piece = take(max);
            return Ok((piece.len(), piece));
        };
        if !*has_more {
            let packed = take(max.min(PIECE_BYTES));
            unpacker.feed(&packed);
            *has_more = true;
            return Ok((packed.len(), Bytes::new()));
        }
        let mut plain = Vec::new();
        *has_more = unpacker.unpack(&mut plain)?;
        Ok((plain.len(), plain.into()))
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
            let max = match self.received.form {
                Form::Packed { .. } => UNPACKED_AT_ONCE_BYTES,
                _ => u64::MAX,
            };
            self.hand_over(cx, max);
        } else if self.channel.is_some() {
            let waiting = self.received.waiting_bytes();
            self.received.peak_bytes = self.received.peak_bytes.max(waiting);
        }
        self.limit_unapplied(cx);
    }

    fn limit_unapplied(&mut self, cx: &mut Context<'_>) {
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
        let handed = (self.received).hand_over(max, |bytes| cx.out.push(Action::Stream(bytes)));
        if let Err(Damaged(why)) = handed {
            // What was applied came from intact blocks, so it can be continued.
            cx.out
                .warning(format!("The master's stream cannot be decompressed: {why}"));
            self.lose(cx);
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
            self.limit_unapplied(cx);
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
            assert_eq!(received.hand_over(u64::MAX, drop), Ok(()));
            assert!(received.is_keepalive(14));
            assert!(!received.is_keepalive(13));
            received.applied(14, |_| ());
            assert!(!received.is_keepalive(14));
        }
    }

    /// A read of 64 kB can hold gigabytes.
    #[test]
    fn a_stream_that_compresses_very_well_is_unpacked_in_pieces() {
        use reprise_base::compression::{Compression, Content, Packer};
        let mut packer = Packer::new(Compression::Level(1), Content::Stream).unwrap();
        let mut received = Received::default();
        received.push(packer.pack(&alloc::vec![b'\n'; 16 << 20]).into());
        assert!(received.bytes() < 4096);
        while received.is_waiting() {
            let before = received.handed_bytes;
            assert_eq!(received.hand_over(PIECE_BYTES, drop), Ok(()));
            assert!(received.handed_bytes - before <= 3 * PIECE_BYTES);
        }
        assert_eq!(received.bytes(), 16 << 20);
    }
}
