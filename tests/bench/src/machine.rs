//! Where servers and clients run, and how often.

use crate::Result;
use crate::server::Spec;
use rustix::process::{Resource, getrlimit, setrlimit};
use std::ffi::OsStr;
use std::process::{self, Command, Stdio};
use std::{env, fs};

/// What all measurements have in common.
#[derive(clap::Args, Clone, Debug)]
pub(crate) struct Setup {
    /// Servers as [NAME=]COMMAND; ratios are to the first
    #[arg(required = true, value_name = "SERVER")]
    pub servers: Vec<Spec>,
    /// Port of the server under test; further servers, TLS and the bus of a cluster use up to eleven more
    #[arg(long, default_value_t = 16379)]
    pub port: u16,
    /// Repetitions, of which the median counts
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..))]
    pub runs: u32,
    /// Length of one run in seconds
    #[arg(long, default_value_t = 5.0, value_parser = positive)]
    pub seconds: f64,
    /// Cores of the server, as a list for taskset
    #[arg(long, default_value = "0", value_name = "LIST")]
    pub server_cores: String,
    /// Cores of the clients
    #[arg(long, default_value = "1", value_name = "LIST")]
    pub client_cores: String,
    /// Run server and clients at the highest priority, on a machine that others use (needs root)
    #[arg(long)]
    pub boost: bool,
    /// Processes that share a core take turns, instead of interrupting each other whenever they wake.
    #[arg(skip)]
    pub take_turns: bool,
}

fn positive(text: &str) -> std::result::Result<f64, String> {
    match text.parse::<f64>() {
        Ok(number) if number > 0.0 && number.is_finite() => Ok(number),
        _ => Err("not a positive number".into()),
    }
}

impl Setup {
    /// A command that runs on these cores and is killed with this program. Each of the wrappers replaces itself by the
    /// next program, so the process id remains the same.
    pub(crate) fn command(&self, cores: &str, program: impl AsRef<OsStr>) -> Command {
        let mut command = Command::new("setpriv");
        command.args(["--pdeathsig", "KILL"]);
        command.args(["taskset", "-c", cores]);
        if self.take_turns {
            command.args(["chrt", "--batch", "0"]);
        }
        if self.boost {
            command.args(["setsid", "nice", "-n", "-20"]);
        }
        command.arg(program).stdin(Stdio::null());
        command
    }

    /// Makes this program a client. It starts itself once more by [`Setup::command`], and returns only in that process.
    pub(crate) fn move_here(&self) -> Result<()> {
        const MOVED: &str = "REPRISE_BENCH_MOVED";
        if env::var_os(MOVED).is_none() {
            let mut again = self.command(&self.client_cores, env::current_exe()?);
            let ended = again.args(env::args_os().skip(1)).env(MOVED, "1").status();
            let ended = ended.map_err(|error| format!("cannot run setpriv: {error}"))?;
            process::exit(ended.code().ok_or_else(|| ended.to_string())?);
        }
        self.promote(process::id());
        let mut files = getrlimit(Resource::Nofile);
        files.current = files.maximum;
        Ok(setrlimit(Resource::Nofile, files)?)
    }

    /// With `--boost`, also raises the priority of a process's session. `process` was started by [`Setup::command`].
    pub(crate) fn promote(&self, process: u32) {
        if self.boost {
            // The file exists only if the kernel schedules by sessions.
            let _ = fs::write(format!("/proc/{process}/autogroup"), "-20");
        }
    }
}
