//! A follower applies the writes of its leader's turn only when their mark has arrived, and so have their receipts.
//! If the leader dies in between, no member is left with a forwarded write of which nobody can tell.
//!
//! The marks are found by their bytes, so that the stream is decoded only once. A value that looks like one only lets some
//! writes be applied early.

use memchr::memmem;

/// A mark, up to the length of its text.
const MARK: &[u8] = b"$6\r\nGETACK\r\n$1\r\n*\r\n$4\r\nMARK\r\n";

/// No mark has a longer text. Without a limit, a value that begins like one would be searched again and again.
const TEXT_BYTES_MAX: usize = 16 << 10;

/// More bytes than this do not wait for their mark: applying them at once would hold up the member's heartbeats.
const WAITING_BYTES_MAX: usize = 4 << 20;

/// The leader gives these no mark.
const KEEPALIVES: [&[u8]; 2] = [
    b"*1\r\n$4\r\nPING\r\n",
    b"*3\r\n$8\r\nREPLCONF\r\n$6\r\nGETACK\r\n$1\r\n*\r\n",
];

/// How far the commands in a buffer of the stream may be applied.
#[derive(Debug, Default)]
pub(super) struct Marked {
    /// Commands that begin before this index may.
    end: usize,
    /// No further mark begins before this index.
    searched: usize,
}

impl Marked {
    /// Looks at the bytes that were added to the buffer. Those before `applied` do not wait.
    pub(super) fn update(&mut self, bytes: &[u8], applied: usize) {
        let from = self.searched;
        self.searched = from.max(bytes.len().saturating_sub(MARK.len() - 1));
        for at in memmem::rfind_iter(&bytes[from..], MARK).map(|at| from + at) {
            let text = at + MARK.len();
            match memchr::memchr_iter(b'\n', &bytes[text..]).nth(1) {
                Some(last) => {
                    self.end = text + last + 1;
                    break;
                }
                None if bytes.len() - text < TEXT_BYTES_MAX => self.searched = at,
                None => {}
            }
        }
        if bytes.len() - self.end.max(applied) > WAITING_BYTES_MAX {
            self.end = bytes.len();
        }
    }

    /// Whether the command at this index of the buffer may be applied.
    pub(super) fn allows(&self, bytes: &[u8], at: usize) -> bool {
        at < self.end || KEEPALIVES.iter().any(|it| bytes[at..].starts_with(it))
    }

    /// This many bytes were removed from the front of the buffer.
    pub(super) fn on_drained(&mut self, bytes: usize) {
        self.end = self.end.saturating_sub(bytes);
        self.searched = self.searched.saturating_sub(bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::replication::mark_command;
    use crate::resp::write_command;
    use alloc::vec::Vec;

    #[test]
    fn a_write_waits_for_the_last_byte_of_its_mark_however_the_stream_is_split() {
        let mut stream = Vec::new();
        write_command(&mut stream, &[b"INCR", b"n"]);
        write_command(&mut stream, &mark_command("17"));
        let turn = stream.len();
        stream.extend_from_within(..);
        for piece in 1..stream.len() {
            let mut marked = Marked::default();
            for len in (piece..stream.len()).step_by(piece) {
                marked.update(&stream[..len], 0);
                assert_eq!(marked.allows(&stream[..len], 0), len >= turn);
                assert!(len < turn || !marked.allows(&stream[..len], turn));
            }
            marked.on_drained(turn);
            marked.update(&stream[turn..], 0);
            assert!(marked.allows(&stream[turn..], 0));
        }
    }

    #[test]
    fn a_large_value_that_begins_like_a_mark_is_searched_once() {
        let mut marked = Marked::default();
        let bytes = [MARK, &[b'v'; TEXT_BYTES_MAX]].concat();
        marked.update(&bytes, 0);
        assert!(marked.searched > MARK.len());
    }

    #[test]
    fn keepalives_and_a_very_long_turn_do_not_wait() {
        let mut marked = Marked::default();
        assert!(KEEPALIVES.iter().all(|it| marked.allows(it, 0)));
        let bytes = alloc::vec![b'*'; WAITING_BYTES_MAX + 1];
        marked.update(&bytes[1..], 0);
        assert!(!marked.allows(&bytes, 0));
        marked.update(&bytes, 0);
        assert!(marked.allows(&bytes, 0));
    }
}
