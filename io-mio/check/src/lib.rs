//! Tools for the files of a stopped server: they show the content, check it, and save what can be saved.
//!
//! The files are read with the engine's own decoders, and each value of a snapshot is decoded as a server would.
//! Commands of an append-only file are not executed. The output is that of redis-check-rdb and redis-check-aof, which
//! people and scripts expect.

pub mod aof;
mod progress;
pub mod rdb;
mod stats;

/// The exit code of a tool.
pub type Code = std::process::ExitCode;

/// The output of `--version`. As in Redis, the version comes first, because programs look for it there.
pub(crate) fn version(tool: &str) -> String {
    format!(
        "{tool} {} (compatible: Reprise {})\n",
        reprise_engine::REDIS_VERSION,
        env!("CARGO_PKG_VERSION")
    )
}

/// The system's error message without its number.
pub(crate) fn words(error: &std::io::Error) -> String {
    let text = error.to_string();
    match text.rfind(" (os error ") {
        Some(end) => text[..end].into(),
        None => text,
    }
}
