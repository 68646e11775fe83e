//! The errors with which write commands are refused while the disk fails.

use alloc::format;
use alloc::string::String;

/// Why write commands must be refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WriteGate {
    /// The last snapshot could not be saved.
    SaveFailed,
    /// The append-only file has an error: the operating system's error text.
    Aof(String),
}

impl WriteGate {
    /// The error reply, without the leading `-`.
    pub fn message(&self) -> String {
        match self {
            WriteGate::SaveFailed => "MISCONF Redis is configured to save RDB snapshots, but it's currently unable \
                 to persist to disk. Commands that may modify the data set are disabled, because this instance is \
                 configured to report errors during writes if RDB snapshotting fails (stop-writes-on-bgsave-error \
                 option). Please check the Redis logs for details about the RDB error."
                .into(),
            WriteGate::Aof(why) => format!("MISCONF Errors writing to the AOF file: {why}"),
        }
    }
}
