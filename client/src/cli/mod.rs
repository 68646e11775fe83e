//! `reprise cli`.

use std::ffi::OsString;
use std::process::ExitCode;

/// The options, for help, manual pages and completions.
pub fn command() -> clap::Command {
    clap::Command::new("reprise-cli")
}

/// Runs the tool with the arguments after the program's name.
pub fn run(_args: Vec<OsString>) -> ExitCode {
    ExitCode::FAILURE
}
