//! A small file that is read once, and then replaced as a whole after each change.

use crate::actions::Outbox;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use reprise_base::saver::{Progress, Saver, sync_name};
use reprise_base::{DiskError, DiskErrorKind, DiskReply, DiskRequest, FileId, OpenMode};

/// The largest file that is read: enough for 60,000 members.
const MAX_BYTES: u64 = 1 << 20;

/// Delay in milliseconds before a file that could not be read is tried again.
const RETRY_MS: u64 = 1000;

/// The file, and the one request for the disk that may be under way for it.
#[derive(Debug)]
pub(crate) struct StateFile {
    id: FileId,
    path: String,
    state: State,
    /// The last attempt to read or write it has failed.
    is_failing: bool,
    request: Option<DiskRequest>,
}

#[derive(Debug)]
enum State {
    /// The file may be read from this time on, in monotonic milliseconds.
    Unread(u64),
    Opening,
    Reading,
    /// Closing the file, with the result of reading it.
    Closing(Result<DiskReply, DiskError>),
    /// Making the name of the file with this text durable.
    Syncing(Vec<u8>),
    Read(Saver),
}

/// What an answer of the disk has completed.
#[derive(Debug)]
pub(crate) enum Done {
    /// The file has this text, which is empty if there is no file.
    Read(String),
    /// The text that was last asked for is durable.
    Saved,
}

impl StateFile {
    pub(crate) fn new(id: FileId) -> StateFile {
        StateFile {
            id,
            path: String::new(),
            state: State::Unread(0),
            is_failing: false,
            request: None,
        }
    }

    pub(crate) fn is_failing(&self) -> bool {
        self.is_failing
    }

    /// The saver of the file's versions, once the file has been read.
    pub(crate) fn saver(&self) -> Option<&Saver> {
        match &self.state {
            State::Read(saver) => Some(saver),
            _ => None,
        }
    }

    /// Has the file saved again, if it has been read. Returns the new version.
    pub(crate) fn touch(&mut self) -> Option<u64> {
        match &mut self.state {
            State::Read(saver) => Some(saver.touch(true)),
            _ => None,
        }
    }

    /// The next request for the disk.
    pub(crate) fn poll(&mut self) -> Option<DiskRequest> {
        self.request.take()
    }

    /// Begins to read the file, or to save a change, for which it asks for the text.
    pub(crate) fn advance(&mut self, now_ms: u64, path: &str, text: impl FnOnce() -> String) {
        let request = match &mut self.state {
            State::Unread(from_ms) if now_ms >= *from_ms => {
                (self.path, self.state) = (path.into(), State::Opening);
                DiskRequest::Open {
                    file: self.id,
                    path: path.into(),
                    mode: OpenMode::Read,
                }
            }
            State::Read(saver) if saver.wanted(now_ms, false) => saver.begin(text()),
            _ => return,
        };
        self.request = Some(request);
    }

    /// Handles the answer to the last request.
    pub(crate) fn on_disk(
        &mut self,
        now_ms: u64,
        result: Result<DiskReply, DiskError>,
        out: &mut Outbox,
    ) -> Option<Done> {
        let file = self.id;
        match (
            core::mem::replace(&mut self.state, State::Unread(0)),
            result,
        ) {
            (State::Opening, Ok(DiskReply::Opened { len })) => {
                self.state = State::Reading;
                let (offset, len) = (0, len.min(MAX_BYTES) as u32);
                self.request = Some(DiskRequest::Read { file, offset, len });
            }
            (State::Reading, read) => {
                self.state = State::Closing(read);
                self.request = Some(DiskRequest::Close { file });
            }
            (State::Opening, Err(error)) if error.kind == DiskErrorKind::NotFound => {
                return Some(self.has_read(b""));
            }
            (State::Closing(Ok(DiskReply::Data(text))), _) => {
                self.state = State::Syncing(text);
                self.request = Some(sync_name(&self.path));
            }
            (State::Syncing(text), Ok(_)) => return Some(self.has_read(&text)),
            (State::Syncing(_), Err(error)) => {
                self.state = State::Unread(now_ms + RETRY_MS);
                self.fail("sync", &error, out);
            }
            (State::Opening, Err(error)) | (State::Closing(Err(error)), _) => {
                self.state = State::Unread(now_ms + RETRY_MS);
                self.fail("read", &error, out);
            }
            (State::Read(mut saver), result) => {
                let progress = saver.on_disk(now_ms, result);
                self.state = State::Read(saver);
                match progress {
                    Progress::Next(request) => self.request = Some(request),
                    Progress::Saved(_) => {
                        self.is_failing = false;
                        return Some(Done::Saved);
                    }
                    Progress::Failed(_, error) => self.fail("write", &error, out),
                    Progress::Idle => {}
                }
            }
            (state, result) => panic!("the disk answered {result:?} in the state {state:?}"),
        }
        None
    }

    fn has_read(&mut self, text: &[u8]) -> Done {
        self.is_failing = false;
        self.state = State::Read(Saver::new(self.id, &self.path));
        Done::Read(String::from_utf8_lossy(text).into_owned())
    }

    fn fail(&mut self, verb: &str, error: &DiskError, out: &mut Outbox) {
        if !core::mem::replace(&mut self.is_failing, true) {
            out.warning(format!(
                "Can't {verb} {}: {}. Until that works, this server takes no part in its group",
                self.path, error.message
            ));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The last process may have died between renaming the file and syncing its directory.
    #[test]
    fn a_file_counts_as_read_only_when_its_directory_is_synced() {
        let (mut file, out) = (StateFile::new(FileId(1)), &mut Outbox::default());
        let broken = DiskError {
            kind: DiskErrorKind::Io,
            written: 0,
            message: "Input/output error".into(),
        };
        for (now_ms, synced) in [(0, Err(broken)), (RETRY_MS, Ok(DiskReply::Done))] {
            file.advance(now_ms, "a/b.conf", String::new);
            let opened = DiskReply::Opened { len: 4 };
            for reply in [opened, DiskReply::Data("text".into()), DiskReply::Done] {
                assert!(file.on_disk(now_ms, Ok(reply), out).is_none());
            }
            assert_eq!(file.poll(), Some(DiskRequest::SyncDir { path: "a".into() }));
            let is_synced = synced.is_ok();
            let done = file.on_disk(now_ms, synced, out);
            assert_eq!(
                matches!(done, Some(Done::Read(text)) if text == "text"),
                is_synced
            );
        }
    }
}
