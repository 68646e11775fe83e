//! Why a question has no answer.

use reprise_record::past;
use std::io;

/// The text of an error reply, with its code.
#[derive(Debug)]
pub struct Failure(pub String);

pub type Result<T = ()> = std::result::Result<T, Failure>;

impl From<&str> for Failure {
    fn from(text: &str) -> Failure {
        Failure(text.into())
    }
}

impl From<past::Error> for Failure {
    fn from(error: past::Error) -> Failure {
        Failure(format!("NOHISTORY The recording cannot tell: {error}"))
    }
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Failure {
        Failure(format!(
            "ERR The plan's file in record-dir has failed: {error}"
        ))
    }
}
