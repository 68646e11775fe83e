//! One direction of a connection.

use crate::time::Micros;
use std::collections::VecDeque;

#[derive(Debug, Default)]
pub(super) struct Pipe {
    /// `head..head+ready` is delivered and unread, the rest is in transit.
    pub buf: Vec<u8>,
    pub head: usize,
    pub ready: usize,
    pub items: VecDeque<(Micros, Item)>,
    pub last_at: Micros,
    pub armed: Option<Micros>,
    pub hold_until: Micros,
    pub blocked_since: Option<Micros>,
    pub sender_waits: bool,
    pub sent: u64,
    /// FIN or RST was queued: nothing may follow.
    pub ended: bool,
    /// The receiver's machine has lost power: nothing arrives any more.
    pub void: bool,
    /// How many bytes the receiver has consumed.
    consumed: u64,
    /// The stamps of the bytes in `buf`, each with the position in the stream from which it holds.
    stamps: VecDeque<(u64, u32)>,
}

/// The stamps of the readable bytes of a connection, each with the index from which it holds.
#[derive(Debug, Default)]
pub(crate) struct Stamps(Vec<(usize, u32)>);

impl Stamps {
    /// The stamp with which the byte at `index` was sent.
    pub(crate) fn at(&self, index: usize) -> u32 {
        let run = self.0.iter().rev().find(|(from, _)| *from <= index);
        run.map_or(0, |(_, stamp)| *stamp)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Item {
    Syn { tries: u32 },
    SynAck,
    Open,
    Data { len: u32 },
    Fin,
    Rst,
}

impl Pipe {
    pub(super) fn append(&mut self, bytes: &[u8], stamp: u32) {
        if self.stamps.back().is_none_or(|(_, last)| *last != stamp) {
            let position = self.consumed + (self.buf.len() - self.head) as u64;
            self.stamps.push_back((position, stamp));
        }
        self.buf.extend_from_slice(bytes);
    }

    pub(super) fn stamps(&self) -> Stamps {
        let run =
            |&(from, stamp): &(u64, u32)| (from.saturating_sub(self.consumed) as usize, stamp);
        Stamps(self.stamps.iter().map(run).collect())
    }

    pub(super) fn take(&mut self, n: usize) {
        debug_assert!(n <= self.ready);
        self.consumed += n as u64;
        while (self.stamps.get(1)).is_some_and(|(from, _)| *from <= self.consumed) {
            self.stamps.pop_front();
        }
        self.head += n;
        self.ready -= n;
        if self.head == self.buf.len() {
            self.buf.clear();
            self.head = 0;
        } else if self.head >= 64 * 1024 {
            self.buf.drain(..self.head);
            self.head = 0;
        }
    }

    pub(super) fn discard_ready(&mut self) {
        self.take(self.ready);
    }

    pub(super) fn drop_moving(&mut self, n: usize) {
        let start = self.head + self.ready;
        self.buf.drain(start..start + n);
    }

    /// The receiver's machine lost power: what is in transit is lost, and so is all that follows.
    pub(super) fn vanish(&mut self) {
        self.items.clear();
        self.ready = 0;
        self.head = 0;
        self.buf.clear();
        self.void = true;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A slow reader finds replies of several turns in its buffer; each belongs to the state that it was sent in.
    #[test]
    fn bytes_keep_the_stamp_that_they_were_sent_with() {
        let mut pipe = Pipe::default();
        for (bytes, stamp) in [("abc", 7), ("d", 7), ("ef", 9), ("g", 4)] {
            pipe.append(bytes.as_bytes(), stamp);
        }
        pipe.ready = 7;
        let all =
            |pipe: &Pipe| -> Vec<u32> { (0..pipe.ready).map(|i| pipe.stamps().at(i)).collect() };
        assert_eq!(all(&pipe), [7, 7, 7, 7, 9, 9, 4]);
        pipe.take(5);
        assert_eq!(all(&pipe), [9, 4]);
    }
}
