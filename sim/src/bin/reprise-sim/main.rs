//! `reprise-sim`: runs seeded worlds and prints what happened.

mod arguments;
mod many;
mod one;

use arguments::{Arguments, Command};
use clap::Parser;
use reprise_sim::checkers::{Invariant, Kind};
use std::io;
use std::process::ExitCode;

/// Worlds allocate all the time: the system's allocator would take a sixth of it.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// What a shell reports for a program that SIGPIPE has ended. Rust ignores this signal.
const CLOSED_PIPE: u8 = 128 + 13;

fn main() -> ExitCode {
    let (arguments, out) = (Arguments::parse(), &mut io::stdout());
    let result = match &arguments.command {
        Some(Command::Marks(swarm)) => many::marks(swarm, out),
        Some(Command::Swarm(swarm)) => many::swarm(swarm, out),
        None if arguments.world.runs > 1 => many::runs(&arguments.world, out),
        None => one::run(&arguments.world, out),
    };
    match result {
        Ok(code) => code,
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => ExitCode::from(CLOSED_PIPE),
        Err(error) => {
            eprintln!("reprise-sim: {error}");
            ExitCode::FAILURE
        }
    }
}

/// The exit code for the first broken invariant, if there is one.
fn exit_code(broken: Option<Invariant>) -> ExitCode {
    ExitCode::from(match broken.map(Invariant::kind) {
        None => 0,
        Some(Kind::Crash) => 10,
        Some(Kind::Safety) => 11,
        Some(Kind::Liveness) => 12,
        Some(Kind::Determinism) => 13,
    })
}
