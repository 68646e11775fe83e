//! The cluster manager: `reprise cli --cluster COMMAND`, with the output and the exit codes of redis-cli.
//!
//! [`commands`] lists the commands, each of which has a module. They talk to [`node::Node`]s, which
//! [`members::Cluster`] finds. What to do is decided in [`plan`], without any I/O, and [`moves`] moves the slots.

mod arguments;
mod backup;
mod broadcast;
mod check;
mod commands;
pub(crate) mod console;
mod create;
mod failure;
mod fix;
mod import;
pub(crate) mod link;
mod members;
mod membership;
mod moves;
mod node;
mod options;
mod placement;
mod plan;
mod rebalance;
mod reshard;
mod slots;
pub(crate) mod view;
mod wait;

pub(crate) use options::Options;

use crate::target::Target;
use arguments::Invocation;
use std::ffi::OsString;
use std::process::ExitCode;
use std::time::Duration;

/// Unless the user gives one. The system's own limit is minutes for each host that is down.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// Runs the command in the options with these arguments. Of the target, only the login and the way to connect count.
pub(crate) fn run(
    options: &Options,
    args: &[OsString],
    target: &Target,
    verbose: bool,
) -> ExitCode {
    let target = Target {
        db: 0,
        resp3: false,
        connect_timeout: target.connect_timeout.or(Some(CONNECT_TIMEOUT)),
        ..target.clone()
    };
    let mut args = args.to_vec();
    args.extend(options.arguments_after_weights());
    let invocation = Invocation {
        options,
        args: &args,
        target: &target,
        verbose,
    };
    match commands::run(&invocation) {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            failure.report();
            ExitCode::FAILURE
        }
    }
}
