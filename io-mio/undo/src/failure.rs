//! Why a question has no answer.

use reprise_record::past;
use std::io;

const OUT_OF_MEMORY: &str = "OOM Reading the recording for this needs more memory than the server has left. Raise maxmemory \
    by five times the size of the largest key until the undo is done, ask about fewer keys, or use `reprise replay` on another machine. No data is changed";

/// The text of an error reply, with its code.
#[derive(Debug)]
pub(crate) struct Failure(pub String);

pub(crate) type Result<T = ()> = std::result::Result<T, Failure>;

impl Failure {
    pub(crate) fn is_out_of_memory(&self) -> bool {
        self.0 == OUT_OF_MEMORY
    }

    /// Whether the recording could not be read, for lack of data or of memory.
    pub(crate) fn is_about_recording(&self) -> bool {
        self.is_out_of_memory() || self.0.starts_with("NOHISTORY")
    }
}

impl From<&str> for Failure {
    fn from(text: &str) -> Failure {
        Failure(text.into())
    }
}

impl From<past::Error> for Failure {
    fn from(error: past::Error) -> Failure {
        match error {
            past::Error::OutOfMemory => OUT_OF_MEMORY.into(),
            _ => Failure(format!("NOHISTORY The recording cannot tell: {error}")),
        }
    }
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Failure {
        Failure(format!(
            "ERR The plan's file in record-dir has failed: {error}"
        ))
    }
}
