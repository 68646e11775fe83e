//! Decompresses the strings of a snapshot that is being loaded, on the disk thread, so that the engine need not.

use super::Answer;
use crate::allocator;
use reprise_engine::persistence::{LOAD_FILE, READ_AHEAD};
use reprise_engine::rdb::Decompressed;
use reprise_engine::{DiskReply, DiskRequest};

/// What a request does to the file that is being loaded.
#[derive(Clone, Copy)]
pub(super) enum LoadStep {
    Read { offset: u64 },
    Close,
}

impl LoadStep {
    pub(super) fn of(request: &DiskRequest) -> Option<LoadStep> {
        match *request {
            DiskRequest::Read { file, offset, .. } if file == LOAD_FILE => {
                Some(LoadStep::Read { offset })
            }
            DiskRequest::Close { file } if file == LOAD_FILE => Some(LoadStep::Close),
            _ => None,
        }
    }
}

/// Decompresses the strings of a snapshot that is being loaded, on the disk thread.
pub(super) struct Decompressor {
    /// The process has more than one CPU.
    has_spare_cpu: bool,
    /// The file begins like a snapshot.
    is_snapshot: bool,
}

impl Decompressor {
    pub(super) fn new(has_spare_cpu: bool) -> Decompressor {
        Decompressor {
            has_spare_cpu,
            is_snapshot: false,
        }
    }

    /// The strings in an answer. There are none if all other reads of the engine are `waiting`, too: it is running out of
    /// pieces then, so this thread is the slower one.
    pub(super) fn after(
        &mut self,
        step: LoadStep,
        answer: &Answer,
        waiting: usize,
    ) -> Option<Decompressed> {
        let LoadStep::Read { offset } = step else {
            // The engine has freed all pieces.
            allocator::give_up_empty_pages();
            return None;
        };
        let Ok(DiskReply::Data(piece)) = answer else {
            return None;
        };
        if offset == 0 {
            self.is_snapshot = reprise_engine::rdb::has_signature(piece);
        }
        let pays = self.is_snapshot && self.has_spare_cpu && waiting + 1 < READ_AHEAD;
        pays.then(|| Decompressed::of(piece))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use reprise_engine::FileId;

    #[test]
    fn only_a_snapshot_that_is_loaded_is_decompressed_and_only_with_time_to_spare() {
        let helps = |decompressor: &mut Decompressor, file, offset, data: &[u8], waiting| {
            let len = data.len() as u32;
            let answer = Ok(DiskReply::Data(data.to_vec()));
            LoadStep::of(&DiskRequest::Read { file, offset, len })
                .and_then(|step| decompressor.after(step, &answer, waiting))
                .is_some()
        };
        let (one, two) = (&mut Decompressor::new(false), &mut Decompressor::new(true));
        assert!(!helps(one, LOAD_FILE, 0, b"REDIS0012", 0));
        assert!(!helps(two, FileId(77), 0, b"REDIS0012", 0));
        assert!(!helps(two, LOAD_FILE, 0, b"REDIS0012", READ_AHEAD - 1));
        assert!(helps(two, LOAD_FILE, 9, b"more", READ_AHEAD - 2));
        assert!(!helps(two, LOAD_FILE, 0, b"*2\r\n$6\r\n", 0));
        assert!(!helps(two, LOAD_FILE, 8, b"REDIS0012", 0));
    }
}
