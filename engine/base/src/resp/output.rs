//! A connection's output buffer: encodes replies directly into the bytes to send.
//!
//! Small replies are appended to a tail buffer; large existing data (a long string, a part of the journal) is queued by
//! reference. A position counts all bytes ever written. A *hold* at a position keeps later bytes back until the journal
//! is durable up to an offset.

use alloc::borrow::Cow;
use alloc::collections::VecDeque;
use alloc::rc::Weak;
use alloc::vec::Vec;
use bytes::Bytes;

use super::number_line::{has_window, push_bulk, push_number_line, push_short_bulk, push_word};
use crate::value::hashtable::prefetch_lines;
use crate::value::long_text::LongText;
use crate::value::number;

/// Strings of at least this many bytes are sent by reference, not copied.
pub(crate) const BY_REFERENCE: usize = 16 * 1024;

/// A tail of this size is queued and a new one started, so that growing never copies more.
const TAIL_MAX: usize = 64 * 1024;

/// The size of a Redis client's static reply buffer (`obl`); longer output counts as its reply list (`oll`, `omem`).
const STATIC_BUFFER: usize = 16 * 1024;

/// A tail buffer above this capacity is freed once it has been sent.
const TAIL_KEEP: usize = 16 * 1024;

/// In place of a journal offset: the hold of [`Output::suspend`], which no offset releases.
const SUSPENDED: u64 = u64::MAX;

/// Bounds the memory of a reply: see [`Output::set_limit`].
pub trait ReplyLimit {
    /// Whether the reply may keep `bytes` more bytes. Once it has said no, it always does.
    fn admits(&self, bytes: usize) -> bool;
}

#[derive(Debug)]
enum Chunk {
    Owned(Vec<u8>),
    Shared(Bytes),
    Value(LongText),
    /// The number of bytes that a [`ReplyLimit`] has not admitted.
    Dropped(usize),
}

impl Chunk {
    fn bytes(&self) -> &[u8] {
        match self {
            Chunk::Owned(b) => b,
            Chunk::Shared(b) => b,
            Chunk::Value(b) => b,
            Chunk::Dropped(_) => &[],
        }
    }
}

/// The pending output of one connection.
#[derive(Debug, Default)]
pub struct Output {
    chunks: VecDeque<Chunk>,
    tail: Vec<u8>,
    /// How many bytes of the first chunk (or of the tail, if there are no chunks) were sent.
    offset: usize,
    /// All bytes ever appended.
    written: u64,
    /// All bytes ever sent.
    sent: u64,
    /// Pairs of position and journal offset: bytes from the position on must wait for the offset.
    holds: VecDeque<(u64, u64)>,
    /// The limit of the reply that is being written, and the position at which that begins.
    limit: Option<(Weak<dyn ReplyLimit>, u64)>,
    /// Whether replies are encoded in RESP3.
    pub resp3: bool,
}

impl Output {
    /// Prefetches the memory that the next reply is written to.
    #[inline]
    pub fn prefetch(&self) {
        prefetch_lines(self.tail.as_ptr_range().end, 64);
    }

    /// Bytes written but not yet sent.
    #[inline]
    pub fn pending(&self) -> u64 {
        self.written_now() - self.sent
    }

    /// All bytes that were sent.
    pub fn sent(&self) -> u64 {
        self.sent
    }

    /// Bytes that are queued by reference (`omem-shared` in CLIENT LIST), and those among them that nothing else
    /// refers to any more (`omem-unshared`).
    pub fn referenced(&self) -> (usize, usize) {
        let (mut all, mut own) = (0, 0);
        for chunk in &self.chunks {
            let is_own = match chunk {
                Chunk::Owned(_) | Chunk::Dropped(_) => continue,
                Chunk::Shared(bytes) => bytes.is_unique(),
                Chunk::Value(text) => text.is_unique(),
            };
            all += chunk.bytes().len();
            own += if is_own { chunk.bytes().len() } else { 0 };
        }
        (all, own)
    }

    #[inline]
    fn written_now(&self) -> u64 {
        self.written + self.tail.len() as u64
    }

    /// The position of the next byte written.
    #[inline]
    pub fn position(&self) -> u64 {
        self.written_now()
    }

    /// Keeps bytes from `position` on back until [`Output::release`] is called with at least `offset`.
    pub fn hold(&mut self, position: u64, offset: u64) {
        match self.holds.back_mut() {
            Some(last) if last.1 >= offset => {}
            Some(last) if last.0 == position => last.1 = offset,
            _ => self.holds.push_back((position, offset)),
        }
    }

    /// Keeps bytes from `position` on back until [`Output::go_on`]. Other holds remain in force.
    pub fn suspend(&mut self, position: u64) {
        if self.holds.back().is_none_or(|hold| hold.1 != SUSPENDED) {
            self.holds.push_back((position, SUSPENDED));
        }
    }

    /// Undoes [`Output::suspend`].
    pub fn go_on(&mut self) {
        if self.holds.back().is_some_and(|hold| hold.1 == SUSPENDED) {
            self.holds.pop_back();
        }
    }

    /// The journal is durable up to `offset`: removes holds up to it. Returns whether more bytes can be sent.
    pub fn release(&mut self, offset: u64) -> bool {
        let (before, offset) = (self.holds.len(), offset.min(SUSPENDED - 1));
        while self.holds.front().is_some_and(|&(_, need)| need <= offset) {
            self.holds.pop_front();
        }
        before != self.holds.len() && self.sendable() > 0
    }

    /// Removes all that is held back.
    pub fn drop_held(&mut self) {
        if let Some(&(position, _)) = self.holds.front() {
            self.holds.clear();
            self.truncate(position);
        }
    }

    /// The journal offset that the first hold waits for.
    pub fn waits_for(&self) -> Option<u64> {
        self.holds.front().map(|&(_, need)| need)
    }

    /// The journal offset that the last hold waits for, and so all that is written from now on.
    #[inline]
    pub fn last_hold(&self) -> Option<u64> {
        self.holds.back().map(|&(_, need)| need)
    }

    /// Number of bytes that can be sent now.
    #[inline]
    pub fn sendable(&self) -> u64 {
        match self.holds.front() {
            Some(&(position, _)) => position.saturating_sub(self.sent),
            None => self.pending(),
        }
    }

    /// The sendable bytes if they are contiguous, as for most replies.
    #[inline]
    pub fn whole(&self) -> Option<&[u8]> {
        let one = self.chunks.is_empty() && self.holds.is_empty();
        one.then(|| &self.tail[self.offset..])
    }

    /// The sendable bytes, in order.
    pub fn slices(&self) -> impl Iterator<Item = &[u8]> {
        let mut left = self.sendable() as usize;
        let mut skip = self.offset;
        let all = self
            .chunks
            .iter()
            .map(Chunk::bytes)
            .chain(core::iter::once(&self.tail[..]));
        all.filter_map(move |chunk| {
            let bytes = &chunk[skip.min(chunk.len())..];
            skip = 0;
            let bytes = &bytes[..bytes.len().min(left)];
            left -= bytes.len();
            (!bytes.is_empty()).then_some(bytes)
        })
    }

    /// Removes `n` bytes of [`Output::slices`] that were sent.
    #[inline]
    pub fn advance(&mut self, n: usize) {
        self.sent += n as u64;
        let mut n = n + self.offset;
        while let Some(first) = self.chunks.front() {
            let len = first.bytes().len();
            if n < len {
                self.offset = n;
                return;
            }
            n -= len;
            self.chunks.pop_front();
        }
        if n == self.tail.len() {
            self.written += n as u64;
            self.offset = 0;
            if self.tail.capacity() > TAIL_KEEP {
                self.tail = Vec::new();
            } else {
                self.tail.clear();
            }
        } else {
            self.offset = n;
        }
    }

    /// Discards unsent output from `position` on (`CLIENT REPLY OFF`).
    pub fn truncate(&mut self, position: u64) {
        let mut excess = self.written_now().saturating_sub(position.max(self.sent)) as usize;
        while excess > 0 {
            if !self.tail.is_empty() {
                let cut = excess.min(self.tail.len());
                self.tail.truncate(self.tail.len() - cut);
                excess -= cut;
                continue;
            }
            let Some(chunk) = self.chunks.pop_back() else {
                return;
            };
            if let Chunk::Dropped(len) = chunk {
                let cut = excess.min(len);
                (self.written, excess) = (self.written - cut as u64, excess - cut);
                (self.chunks).extend((cut < len).then(|| Chunk::Dropped(len - cut)));
                continue;
            }
            let bytes = chunk.bytes();
            self.written -= bytes.len() as u64;
            self.tail = bytes.to_vec();
            if self.chunks.is_empty() && self.offset > self.tail.len() {
                self.offset = self.tail.len();
            }
        }
    }

    /// The output from `position` on, which must be unsent.
    pub fn since(&self, position: u64) -> Cow<'_, [u8]> {
        let Some(mut missing) = self.written.checked_sub(position).filter(|n| *n > 0) else {
            return Cow::Borrowed(&self.tail[(position - self.written) as usize..]);
        };
        let mut pieces = Vec::from([&self.tail[..]]);
        for bytes in self.chunks.iter().rev().map(Chunk::bytes) {
            let len = bytes.len().min(missing as usize);
            pieces.push(&bytes[bytes.len() - len..]);
            missing -= len as u64;
            if missing == 0 {
                break;
            }
        }
        pieces.reverse();
        Cow::Owned(pieces.concat())
    }

    /// Removes output from `position` on, which must be unsent, and returns it.
    pub fn take_back(&mut self, position: u64) -> Vec<u8> {
        let bytes = self
            .since(position.max(self.sent).min(self.position()))
            .into_owned();
        self.truncate(position);
        bytes
    }

    /// Has `limit` admit what is copied from now on, also into [blank](Output::blank) outputs, for as long as it lives. It is
    /// asked once for each full tail. What it refuses is dropped, and only counts for positions: so the owner of a limit that has
    /// refused anything must [truncate](Output::truncate) the reply.
    pub fn set_limit(&mut self, limit: Option<Weak<dyn ReplyLimit>>) {
        self.limit = limit.map(|limit| (limit, self.position()));
    }

    #[cold]
    fn seal(&mut self) {
        let len = self.tail.len();
        if len == 0 {
            return;
        }
        // (A tail that begins with earlier replies must stay.)
        let limit = (self.limit.as_ref()).filter(|(_, start)| self.written >= *start);
        let limit = limit.and_then(|(limit, _)| limit.upgrade());
        self.written += len as u64;
        if limit.is_none_or(|limit| limit.admits(len)) {
            let tail = core::mem::take(&mut self.tail);
            return self.chunks.push_back(Chunk::Owned(tail));
        }
        self.tail.clear();
        match self.chunks.back_mut() {
            Some(Chunk::Dropped(dropped)) => *dropped += len,
            _ => self.chunks.push_back(Chunk::Dropped(len)),
        }
    }

    /// Memory use in bytes, including shared data.
    #[inline]
    pub fn memory(&self) -> usize {
        self.chunk_bytes() + self.tail.capacity()
    }

    /// Memory of the chunks, in bytes.
    #[inline]
    fn chunk_bytes(&self) -> usize {
        if self.chunks.is_empty() {
            return 0;
        }
        let unsent = (self.written - self.sent) as usize;
        unsent + self.offset + self.chunks.len() * size_of::<Chunk>()
    }

    /// Bytes beyond the static buffer of a Redis client (`omem` in CLIENT LIST).
    pub fn queued(&self) -> usize {
        match self.chunks.len() {
            0 => (self.pending() as usize).saturating_sub(STATIC_BUFFER),
            _ => self.chunk_bytes() + self.tail.len(),
        }
    }

    /// Bytes in the static buffer of a Redis client, and the capacity of the tail (`obl` and `rbs` in CLIENT LIST).
    pub fn tail(&self) -> (usize, usize) {
        let small = match self.chunks.len() {
            0 => (self.pending() as usize).min(STATIC_BUFFER),
            _ => 0,
        };
        (small, self.tail.capacity())
    }

    /// Number of buffers besides the static one (`oll` in CLIENT LIST).
    pub fn chunks(&self) -> usize {
        match self.chunks.len() {
            0 => usize::from(self.queued() > 0),
            n => n + usize::from(!self.tail.is_empty()),
        }
    }

    /// Appends encoded RESP.
    #[inline]
    pub fn raw(&mut self, bytes: &[u8]) {
        if self.tail.len() + bytes.len() > TAIL_MAX {
            self.seal();
        }
        self.tail.extend_from_slice(bytes);
    }

    /// An empty output with the same protocol and limit, for a reply that is [appended](Output::append) later.
    pub fn blank(&self) -> Output {
        Output {
            resp3: self.resp3,
            limit: (self.limit.as_ref()).map(|(limit, _)| (Weak::clone(limit), 0)),
            ..Output::default()
        }
    }

    /// Appends all of another output, of which nothing was sent or held. Its chunks are not copied, nor is the
    /// longer of the two queues: that of a very long reply would take a millisecond to fill fresh memory.
    pub fn append(&mut self, mut other: Output) {
        if other.chunks.is_empty() {
            return self.raw(&other.tail);
        }
        self.seal();
        self.written += other.written;
        if self.chunks.len() < other.chunks.len() {
            let earlier = core::mem::replace(&mut self.chunks, other.chunks);
            for chunk in earlier.into_iter().rev() {
                self.chunks.push_front(chunk);
            }
        } else {
            self.chunks.append(&mut other.chunks);
        }
        self.tail = other.tail;
    }

    /// Removes output from `position` on, which must be unsent, for [`Output::append`]. Whole chunks are not copied.
    pub fn split_off(&mut self, position: u64) -> Output {
        let mut rest = self.blank();
        let own = position.saturating_sub(self.written) as usize;
        rest.tail = self.tail.split_off(own);
        while self.written > position
            && let Some(chunk) = self.chunks.pop_back()
        {
            self.written -= chunk.bytes().len() as u64;
            let moved = match position.saturating_sub(self.written) as usize {
                0 => chunk,
                own => {
                    self.tail = chunk.bytes()[..own].to_vec();
                    Chunk::Owned(chunk.bytes()[own..].to_vec())
                }
            };
            rest.written += moved.bytes().len() as u64;
            rest.chunks.push_front(moved);
        }
        rest
    }

    /// Appends shared bytes by reference.
    pub fn shared(&mut self, bytes: Bytes) {
        if bytes.len() < 512 && self.chunks.is_empty() {
            return self.raw(&bytes);
        }
        self.seal();
        self.written += bytes.len() as u64;
        self.chunks.push_back(Chunk::Shared(bytes));
    }

    #[inline(always)]
    fn header(&mut self, kind: u8, n: i64) {
        if self.tail.len() + 32 > TAIL_MAX {
            self.seal();
        }
        push_number_line(&mut self.tail, kind, n);
    }

    /// `+OK`.
    #[inline]
    pub fn ok(&mut self) {
        self.raw(b"+OK\r\n");
    }

    /// A simple string; line ends in it become spaces.
    pub fn simple(&mut self, text: &str) {
        self.line(b'+', text.as_bytes());
    }

    /// An error, with its code: `ERR …`, `WRONGTYPE …`. Line ends in it become spaces.
    pub fn error(&mut self, text: impl AsRef<[u8]>) {
        self.line(b'-', text.as_ref());
    }

    fn line(&mut self, kind: u8, text: &[u8]) {
        self.raw(&[kind]);
        for part in text.split_inclusive(|&c| c == b'\r' || c == b'\n') {
            match part.split_last() {
                Some((b'\r' | b'\n', rest)) => {
                    self.raw(rest);
                    self.raw(b" ");
                }
                _ => self.raw(part),
            }
        }
        self.raw(b"\r\n");
    }

    /// An integer.
    #[inline]
    pub fn int(&mut self, n: i64) {
        self.header(b':', n);
    }

    /// A bulk string.
    #[inline]
    pub fn bulk(&mut self, bytes: &[u8]) {
        self.bulk_inlined(bytes);
    }

    /// [`Output::bulk`] for the hottest loops, where the call would cost a third.
    #[inline(always)]
    pub fn bulk_inlined(&mut self, bytes: &[u8]) {
        if self.tail.len() + bytes.len() + 32 > TAIL_MAX {
            return self.bulk_across_chunks(bytes);
        }
        push_bulk(&mut self.tail, bytes);
    }

    #[cold]
    fn bulk_across_chunks(&mut self, bytes: &[u8]) {
        // Short strings that have filled one tail tend to fill the next: it need not grow by copying.
        if bytes.len() < BY_REFERENCE {
            self.seal();
            self.tail.reserve_exact(TAIL_MAX);
        }
        self.header(b'$', bytes.len() as i64);
        self.raw(bytes);
        self.raw(b"\r\n");
    }

    /// A bulk string of these pieces, which are sent by reference.
    pub fn bulk_pieces(&mut self, pieces: Vec<Bytes>) {
        self.header(b'$', pieces.iter().map(Bytes::len).sum::<usize>() as i64);
        pieces.into_iter().for_each(|piece| self.shared(piece));
        self.raw(b"\r\n");
    }

    /// A bulk string, sent by reference if it is large.
    pub fn bulk_value(&mut self, value: &LongText) {
        if value.len() < BY_REFERENCE {
            return self.bulk(value);
        }
        self.header(b'$', value.len() as i64);
        self.raw_value(value);
        self.raw(b"\r\n");
    }

    /// The bytes of a string alone, by reference if it is large.
    pub fn raw_value(&mut self, value: &LongText) {
        if value.len() < BY_REFERENCE {
            return self.raw(value);
        }
        self.seal();
        self.written += value.len() as u64;
        self.chunks.push_back(Chunk::Value(value.clone()));
    }

    /// An integer as a bulk string.
    pub fn bulk_int(&mut self, n: i64) {
        if !(0..100_000_000).contains(&n)
            || !has_window(&self.tail)
            || self.tail.len() + 64 > TAIL_MAX
        {
            return self.bulk_int_in_pieces(n);
        }
        let (digits, len) = number::eight_digits(n as u64);
        push_short_bulk(&mut self.tail, len, |room| {
            room[..8].copy_from_slice(&digits.to_le_bytes())
        });
    }

    #[inline(never)]
    fn bulk_int_in_pieces(&mut self, n: i64) {
        if !(1..100_000_000).contains(&n) {
            return self.bulk(&number::ItoaBuffer::new(n));
        }
        let (digits, len) = number::eight_digits(n as u64);
        self.header(b'$', len as i64);
        push_word(&mut self.tail, (digits, len));
        self.tail.extend_from_slice(b"\r\n");
    }

    /// A null value.
    #[inline]
    pub fn null(&mut self) {
        self.raw(if self.resp3 { b"_\r\n" } else { b"$-1\r\n" });
    }

    /// A null array.
    pub fn null_array(&mut self) {
        self.raw(if self.resp3 { b"_\r\n" } else { b"*-1\r\n" });
    }

    /// The header of an array of `n` elements.
    pub fn array(&mut self, n: usize) {
        self.header(b'*', n as i64);
    }

    /// Makes room for about `bytes` more bytes, as far as one tail goes, so that it does not grow by many copies.
    #[inline]
    pub fn expect(&mut self, bytes: usize) {
        let wanted = self.tail.len().saturating_add(bytes).min(TAIL_MAX);
        if wanted > self.tail.capacity() {
            // A larger one is freed when it has been sent.
            let room = if wanted > TAIL_KEEP {
                TAIL_MAX
            } else {
                wanted.next_power_of_two()
            };
            self.tail.reserve_exact(room - self.tail.len());
        }
    }

    /// An array of bulk strings.
    pub fn bulks<T: AsRef<[u8]>>(
        &mut self,
        items: impl IntoIterator<Item = T, IntoIter: ExactSizeIterator>,
    ) {
        let items = items.into_iter();
        self.array(items.len());
        items.for_each(|item| self.bulk(item.as_ref()));
    }

    /// The header of a map of `n` pairs (in RESP2 an array of twice as many elements).
    pub fn map(&mut self, n: usize) {
        if self.resp3 {
            self.header(b'%', n as i64)
        } else {
            self.header(b'*', n as i64 * 2)
        }
    }

    /// The header of a set of `n` elements.
    pub fn set(&mut self, n: usize) {
        self.header(if self.resp3 { b'~' } else { b'*' }, n as i64);
    }

    /// The header of a push message of `n` elements.
    pub fn push(&mut self, n: usize) {
        self.header(if self.resp3 { b'>' } else { b'*' }, n as i64);
    }

    /// A boolean (in RESP2 the integers 1 and 0).
    pub fn boolean(&mut self, value: bool) {
        self.raw(match (self.resp3, value) {
            (true, true) => b"#t\r\n",
            (true, false) => b"#f\r\n",
            (false, true) => b":1\r\n",
            (false, false) => b":0\r\n",
        });
    }

    /// A floating point number (in RESP2 a bulk string).
    #[inline]
    pub fn double(&mut self, value: f64) {
        // Fast path: most numbers are integers. Negative zero gets a sign.
        match number::integer_of(value).filter(|n| *n != 0 || value.is_sign_positive()) {
            Some(integer) if self.resp3 => self.header(b',', integer),
            Some(integer) => self.bulk_int(integer),
            None => self.fraction(value),
        }
    }

    #[inline(never)]
    fn fraction(&mut self, value: f64) {
        let mut text = Vec::with_capacity(24);
        number::write_f64(&mut text, value);
        self.double_text(&text);
    }

    /// A floating point number that is formatted already (in RESP2 a bulk string).
    pub fn double_text(&mut self, text: &[u8]) {
        if self.resp3 {
            self.raw(b",");
            self.raw(text);
            self.raw(b"\r\n");
        } else {
            self.bulk(text);
        }
    }

    /// Human-readable text (`txt`): a verbatim string in RESP3, a bulk string in RESP2.
    pub fn verbatim(&mut self, text: &[u8]) {
        // Reserves room for the line end, too: appending it must not double the buffer of a long text.
        let room = text.len() + 32;
        if self.tail.len() + room <= TAIL_MAX {
            self.tail.reserve(room);
        }
        if self.resp3 {
            self.header(b'=', text.len() as i64 + 4);
            self.raw(b"txt:");
            self.raw(text);
            self.raw(b"\r\n");
        } else {
            self.bulk(text);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn sendable(out: &Output) -> Vec<u8> {
        out.slices().flatten().copied().collect()
    }

    #[test]
    fn integers_have_their_digits() {
        // Each half of eight digits is converted by itself, so these are all cases.
        let halves = (0..10_000).flat_map(|n| [n, n * 10_000 + 9999 - n]);
        let edges = (0..19).flat_map(|power| [-1, 0].map(|by| 10i64.pow(power) + by));
        for n in halves.chain(edges).chain([-1, i64::MIN, i64::MAX]) {
            let (mut out, len) = (Output::default(), alloc::format!("{n}").len());
            out.int(n);
            out.bulk_int(n);
            out.expect(100);
            out.bulk_int(n);
            let bulk = alloc::format!("${len}\r\n{n}\r\n");
            assert_eq!(
                sendable(&out),
                alloc::format!(":{n}\r\n{bulk}{bulk}").as_bytes()
            );
        }
    }

    #[test]
    fn an_expected_reply_reserves_at_most_one_tail() {
        let mut out = Output::default();
        let memory = [0, 1000, TAIL_KEEP, TAIL_KEEP + 1, usize::MAX].map(|bytes| {
            out.expect(bytes);
            out.memory()
        });
        assert_eq!(memory, [0, 1024, TAIL_KEEP, TAIL_MAX, TAIL_MAX]);
    }

    #[test]
    fn replies_are_encoded_in_resp2_and_resp3() {
        let mut out = Output::default();
        out.null();
        out.map(1);
        out.boolean(true);
        out.double(1.5);
        assert_eq!(sendable(&out), b"$-1\r\n*2\r\n:1\r\n$3\r\n1.5\r\n");
        let mut out = Output {
            resp3: true,
            ..Output::default()
        };
        out.null();
        out.map(1);
        out.boolean(true);
        out.double(1.5);
        out.verbatim(b"hi");
        assert_eq!(sendable(&out), b"_\r\n%1\r\n#t\r\n,1.5\r\n=6\r\ntxt:hi\r\n");
    }

    proptest! {
        #[test]
        fn output_is_split_at_any_position(
            pieces in prop::collection::vec((any::<bool>(), 0usize..40_000), 0..8),
            (sent, cut) in any::<(prop::sample::Index, prop::sample::Index)>(),
        ) {
            let mut out = Output::default();
            for (n, (is_shared, len)) in pieces.into_iter().enumerate() {
                let bytes: Vec<u8> = (0..len).map(|at| (at * 7 + n) as u8).collect();
                if is_shared { out.shared(bytes.into()) } else { out.raw(&bytes) }
            }
            let all = sendable(&out);
            let cut = cut.index(all.len() + 1);
            let sent = sent.index(cut + 1);
            out.advance(sent);
            let rest = out.split_off(cut as u64);
            prop_assert_eq!(out.position(), cut as u64);
            out.ok();
            out.append(rest);
            prop_assert!(sendable(&out) == [&all[sent..cut], b"+OK\r\n", &all[cut..]].concat());
            prop_assert_eq!(out.position() as usize, all.len() + 5);
        }
    }

    #[test]
    fn the_queue_of_a_long_reply_is_taken_over() {
        let (mut out, mut reply) = (Output::default(), Output::default());
        out.shared(alloc::vec![1; 600].into());
        out.raw(&[2]);
        (0..10).for_each(|_| reply.shared(alloc::vec![3; 600].into()));
        let first = core::ptr::from_ref(&reply.chunks[0]);
        out.advance(100);
        out.append(reply);
        assert_eq!(core::ptr::from_ref(&out.chunks[2]), first);
        assert_eq!(sendable(&out), [&[1; 500][..], &[2], &[3; 6000]].concat());
    }

    #[test]
    fn line_ends_in_errors_become_spaces() {
        let mut out = Output::default();
        out.error("ERR a\r\n+OK");
        assert_eq!(sendable(&out), b"-ERR a  +OK\r\n");
    }

    #[test]
    fn held_bytes_are_not_sendable() {
        let mut out = Output::default();
        out.ok();
        let here = out.position();
        out.int(7);
        out.hold(here, 100);
        assert_eq!(sendable(&out), b"+OK\r\n");
        out.advance(5);
        assert_eq!(out.sendable(), 0);
        assert!(!out.release(99));
        assert!(out.release(100));
        assert_eq!(sendable(&out), b":7\r\n");
    }

    #[test]
    fn a_suspended_reply_stays_when_all_of_the_journal_is_durable() {
        let mut out = Output::default();
        out.hold(0, 100);
        out.ok();
        out.suspend(out.position());
        out.array(2);
        assert!(out.release(u64::MAX));
        assert_eq!(sendable(&out), b"+OK\r\n");
        out.go_on();
        assert_eq!(sendable(&out), b"+OK\r\n*2\r\n");
    }

    proptest! {
        /// The bytes are sent once and in order, however they are written and sent.
        #[test]
        fn bytes_are_sent_once_and_in_order(steps in prop::collection::vec((0usize..5, 0usize..90_000), 1..40)) {
            let (mut out, mut model, mut got) = (Output::default(), Vec::new(), Vec::new());
            for (i, (what, n)) in steps.into_iter().enumerate() {
                let data: Vec<u8> = (0..n).map(|j| (i * 31 + j) as u8).collect();
                match what {
                    0 => { out.raw(&data); model.extend(&data); }
                    1 => { out.shared(Bytes::from(data.clone())); model.extend(&data); }
                    2 => {
                        out.bulk_value(&data.clone().into());
                        model.extend(alloc::format!("${n}\r\n").bytes());
                        model.extend(&data);
                        model.extend(b"\r\n");
                    }
                    3 => {
                        let keep = out.position();
                        out.bulk(&data);
                        out.shared(Bytes::from(data));
                        out.truncate(keep);
                    }
                    _ => {
                        let some: Vec<u8> = out.slices().flatten().copied().take(n).collect();
                        out.advance(some.len());
                        got.extend(some);
                    }
                }
                prop_assert_eq!(out.pending() as usize, model.len() - got.len());
                let queued = |c: &Chunk| c.bytes().len() + size_of::<Chunk>();
                prop_assert_eq!(out.chunk_bytes(), out.chunks.iter().map(queued).sum::<usize>());
            }
            got.extend(sendable(&out));
            prop_assert_eq!(got, model);
        }
    }

    struct Left(core::cell::Cell<Option<usize>>);

    impl ReplyLimit for Left {
        fn admits(&self, bytes: usize) -> bool {
            self.0.update(|left| left?.checked_sub(bytes));
            self.0.get().is_some()
        }
    }

    #[test]
    fn a_reply_beyond_its_limit_takes_no_memory_and_leaves_earlier_ones_whole() {
        for earlier in [0, 10, 3 * TAIL_MAX] {
            let limit: alloc::rc::Rc<dyn ReplyLimit> =
                alloc::rc::Rc::new(Left(Some(TAIL_MAX).into()));
            let mut out = Output::default();
            out.raw(&b"e".repeat(earlier));
            out.set_limit(Some(alloc::rc::Rc::downgrade(&limit)));
            let mut part = out.blank();
            (0..5000).for_each(|_| part.raw(&[b'p'; 1000]));
            out.append(part);
            (0..5000).for_each(|_| out.raw(&[b'o'; 1000]));
            assert_eq!(out.position(), earlier as u64 + 10_000_000);
            assert!(out.slices().map(<[u8]>::len).sum::<usize>() < earlier + 3 * TAIL_MAX);
            out.truncate(earlier as u64);
            drop(limit);
            (0..200).for_each(|_| out.raw(&[b'e'; 1000]));
            assert!(out.take_back(0) == b"e".repeat(earlier + 200_000));
        }
    }
}
