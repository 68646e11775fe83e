//! A primary's snapshot in a temporary file, for a replica that has no memory for the old and the new data at once.
//!
//! The file only bridges the time between freeing the old data and loading the new. No start reads it.

use super::outbox::{Answer, Outbox, Ticket};
use super::stream::{Stream, StreamProgress, StreamWait};
use super::{Persistence, Settings, file};
use alloc::string::String;
use bytes::Bytes;
use core::mem;

/// The temporary file.
#[derive(Debug, Default)]
pub struct ReceivedFile {
    state: State,
    /// How many such files were begun.
    number: u32,
}

#[derive(Debug, Default)]
enum State {
    #[default]
    Absent,
    Writing(Stream),
    /// All bytes were sent to the disk.
    Closing(Stream),
    /// The file is durable, under this path.
    Complete(String),
    /// The file was removed after this error.
    Failed(String),
}

impl ReceivedFile {
    /// Whether there is no such file, and no attempt at one has failed.
    pub fn is_absent(&self) -> bool {
        matches!(self.state, State::Absent)
    }

    /// Whether the transfer must wait for the disk.
    pub fn is_behind(&self) -> bool {
        matches!(&self.state, State::Writing(stream) if !stream.wants_more())
    }

    /// Whether the file's last bytes wait for the disk.
    pub fn is_closing(&self) -> bool {
        matches!(self.state, State::Closing(_))
    }

    /// The file's path, once it is complete and durable.
    pub fn complete(&self) -> Option<&str> {
        match &self.state {
            State::Complete(path) => Some(path),
            _ => None,
        }
    }

    /// The operating system's error text, if it could not be written.
    pub fn error(&self) -> Option<&str> {
        match &self.state {
            State::Failed(why) => Some(why),
            _ => None,
        }
    }

    pub(super) fn on_disk(&mut self, wait: StreamWait, result: Answer, outbox: &mut Outbox) {
        let (State::Writing(stream) | State::Closing(stream)) = &mut self.state else {
            return;
        };
        match stream.on_disk(wait, result) {
            StreamProgress::Going => {}
            StreamProgress::Finished => self.state = State::Complete(stream.path.clone()),
            StreamProgress::Failed(_, error) => {
                self.remove(outbox);
                self.state = State::Failed(error.message);
            }
        }
    }

    fn remove(&mut self, outbox: &mut Outbox) {
        match mem::take(&mut self.state) {
            State::Writing(stream) | State::Closing(stream) => stream.abort(outbox),
            State::Complete(path) => outbox.remove(path),
            State::Absent | State::Failed(_) => {}
        }
    }
}

pub(super) fn temp_path(settings: &Settings) -> String {
    settings.temp_path("temp-sync", "rdb")
}

impl Persistence {
    /// The file with the primary's snapshot.
    pub fn received(&self) -> &ReceivedFile {
        &self.received
    }

    /// Opens that file.
    pub fn begin_received(&mut self) {
        self.remove_received();
        let (received, outbox) = (&mut self.received, &mut self.outbox);
        received.number += 1;
        let path = temp_path(&self.settings);
        let wrap = Ticket::Received;
        let stream = Stream::start(received.number, file::RECEIVED, path, true, wrap, outbox);
        received.state = State::Writing(stream);
    }

    /// Adds a piece to that file, if it is being written.
    pub fn received_chunk(&mut self, piece: &Bytes) {
        if let State::Writing(stream) = &mut self.received.state {
            stream.push(piece.clone(), &mut self.outbox);
        }
    }

    /// Completes that file, if it is being written.
    pub fn received_end(&mut self) {
        self.received.state = match mem::take(&mut self.received.state) {
            State::Writing(mut stream) => {
                stream.end(&mut self.outbox);
                State::Closing(stream)
            }
            other => other,
        };
    }

    /// Deletes that file, if there is one.
    pub fn remove_received(&mut self) {
        self.received.remove(&mut self.outbox);
    }
}
