//! Runs the `reprise-server` beside this file under the name `reprise`. Packages have a link for that, but Cargo cannot
//! make one, and would spend minutes on a second copy.

use std::env;
use std::os::unix::process::CommandExt;
use std::process::{Command, ExitCode};

fn main() -> ExitCode {
    let program = env::current_exe()
        .unwrap_or_default()
        .with_file_name("reprise-server");
    let error = Command::new(&program)
        .arg0("reprise")
        .args(env::args_os().skip(1))
        .exec();
    eprintln!("reprise: cannot run {}: {error}", program.display());
    ExitCode::FAILURE
}
