//! The end of the replication stream, as a start finds it in the append-only file of a group's member.
//!
//! Members that crash together have got to different offsets, and the next leader has to give the others what they lack.
//! Between two `#HISTORY` notes, a file has the stream between their offsets, and perhaps a SELECT of its own before that.
//! Where the lengths say otherwise, the backlog begins anew.

use alloc::string::String;
use alloc::vec::Vec;
use reprise_base::resp::{write_header, write_word};

/// The last bytes of a replication stream. They end at the offset of the loaded data.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct LoadedBacklog {
    /// Whole commands.
    pub bytes: Vec<u8>,
    /// How many bytes at the end are keepalives.
    pub keepalive_bytes: usize,
    /// The IDs that the stream had before its last one, the oldest first, each with the offset up to which it had that.
    pub earlier_ids: Vec<(String, u64)>,
}

/// Collects a [`LoadedBacklog`] from the commands and notes of a file.
#[derive(Debug, Default)]
pub(super) struct Collector {
    pub backlog: LoadedBacklog,
    /// The ID and the offset in the last note, and how many bytes of the backlog are before it.
    noted: Option<(String, u64, usize)>,
    /// The length of the first command after that note, if it is a SELECT.
    select_bytes: usize,
    /// The length of the backlog, and of its keepalives, before the transaction that is being read.
    applied: (usize, usize),
}

impl Collector {
    pub(super) fn on_command(&mut self, command: &[Vec<u8>]) {
        let Some((.., noted_len)) = self.noted else {
            return;
        };
        let backlog = &mut self.backlog;
        let before = backlog.bytes.len();
        write_header(&mut backlog.bytes, command.len());
        (command.iter()).for_each(|word| write_word(&mut backlog.bytes, word));
        let len = backlog.bytes.len() - before;
        if before == noted_len && command[0] == b"SELECT" {
            self.select_bytes = len;
        }
        let is_keepalive = command == [b"PING"] || command == [&b"REPLCONF"[..], b"GETACK", b"*"];
        backlog.keepalive_bytes = match is_keepalive {
            true => backlog.keepalive_bytes + len,
            false => 0,
        };
    }

    /// No transaction is open.
    pub(super) fn on_applied(&mut self) {
        self.applied = (self.backlog.bytes.len(), self.backlog.keepalive_bytes);
    }

    /// The load has ended at this offset of the history `id`, without the transaction that may be open.
    pub(super) fn finish(&mut self, id: &str, offset: u64) {
        self.backlog.bytes.truncate(self.applied.0);
        self.backlog.keepalive_bytes = self.applied.1;
        self.on_note(id, offset);
    }

    /// A note says that the data so far is that of the history `id` up to `offset`.
    pub(super) fn on_note(&mut self, id: &str, offset: u64) {
        let select_bytes = core::mem::take(&mut self.select_bytes);
        if let Some((last_id, last_offset, noted_len)) = self.noted.take() {
            let read = (self.backlog.bytes.len() - noted_len) as u64;
            let surplus = (offset.checked_sub(last_offset)).and_then(|len| read.checked_sub(len));
            match surplus.map(|bytes| bytes as usize) {
                Some(surplus) if surplus == 0 || surplus == select_bytes => {
                    self.backlog.bytes.drain(noted_len..noted_len + surplus);
                    (self.backlog.earlier_ids)
                        .extend((last_id != id).then_some((last_id, last_offset)));
                }
                _ => self.backlog = LoadedBacklog::default(),
            }
        }
        self.noted = Some((id.into(), offset, self.backlog.bytes.len()));
        self.on_applied();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DEL: &str = "*2\r\n$3\r\nDEL\r\n$1\r\nk\r\n";
    const SELECT: &str = "*2\r\n$6\r\nSELECT\r\n$1\r\n1\r\n";
    const PING: &str = "*1\r\n$4\r\nPING\r\n";

    /// The backlog of a file with these commands and notes (`#id offset`).
    fn collect(file: &str) -> LoadedBacklog {
        let mut collector = Collector::default();
        for line in file.split(", ") {
            match line.strip_prefix('#').and_then(|note| note.split_once(' ')) {
                Some((id, offset)) => collector.on_note(id, offset.parse().unwrap()),
                None => collector.on_command(&Vec::from_iter(line.split(' ').map(Vec::from))),
            }
        }
        collector.backlog
    }

    #[test]
    fn the_backlog_has_only_what_the_offsets_account_for() {
        for (file, stream) in [
            (
                "DEL x, #a 100, DEL k, #a 120, #a 120, DEL k, #a 140",
                &[DEL, DEL][..],
            ),
            ("#a 100, SELECT 1, DEL k, #a 143", &[SELECT, DEL]),
            ("#a 80, DEL k, #a 100, SELECT 1, DEL k, #a 120", &[DEL, DEL]),
            ("#a 100, SELECT 1, SELECT 1, #a 123", &[SELECT]),
            ("#a 100, DEL k, SELECT 1, #a 120", &[]),
            ("#a 100, DEL x, #a 121, DEL k, #a 141", &[DEL]),
            ("#a 100, DEL x, #a 120, DEL x, #b 0, DEL k, #b 20", &[DEL]),
        ] {
            assert_eq!(collect(file).bytes, stream.concat().as_bytes(), "{file}");
        }
    }

    #[test]
    fn earlier_ids_and_keepalives_are_found() {
        let backlog = collect("#x 5, #a 100, PING, #a 114, DEL k, #b 134, PING, PING, #b 162");
        let expected = LoadedBacklog {
            bytes: [PING, DEL, PING, PING].concat().into(),
            keepalive_bytes: 28,
            earlier_ids: [("a".into(), 114)].into(),
        };
        assert_eq!(backlog, expected);
    }
}
