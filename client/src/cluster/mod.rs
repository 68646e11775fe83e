//! The cluster manager.

use crate::target::Target;
use std::ffi::OsString;
use std::process::ExitCode;

/// Its options.
#[derive(Debug, Default, clap::Args)]
pub struct Options {
    /// Run a command of the cluster manager; `--cluster help` lists them
    #[arg(long = "cluster", value_name = "COMMAND")]
    pub cluster_command: Option<String>,
}

/// Runs the command in the options with these arguments.
pub fn run(_options: &Options, _args: &[OsString], _target: &Target, _verbose: bool) -> ExitCode {
    ExitCode::FAILURE
}
