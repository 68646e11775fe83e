//! Starts the tool and Redis's, and reads what they and the servers say.

use reprise_tests::skip::have;
use reprise_tests::wait::SOON;
use reprise_tests::{Server, eventually};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{Read, Seek};
use std::process::{Child, Command, Stdio};

/// Our tool, for a port of this machine; the words of `line` are separated by spaces.
pub(crate) fn benchmark(port: u16, line: &str) -> Command {
    with_options(
        Command::new(reprise_tests::server::link("reprise-benchmark")),
        port,
        line,
    )
}

/// Redis's tool, 7.0 or newer, if there is one.
pub(crate) fn original(port: u16, line: &str) -> Option<Command> {
    let version = Command::new("redis-benchmark").arg("--version").output();
    let found = version.is_ok_and(|out| !String::from_utf8_lossy(&out.stdout).contains("Reprise"));
    have("redis-benchmark", found)
        .then(|| with_options(Command::new("redis-benchmark"), port, line))
}

fn with_options(mut command: Command, port: u16, line: &str) -> Command {
    command.args(["-p", &port.to_string()]).stdin(Stdio::null());
    command.args(line.split_whitespace());
    command
}

/// A process that is killed if the test ends first.
pub(crate) struct Running {
    child: Child,
    outputs: [File; 2],
}

/// How it has ended.
#[derive(Debug)]
pub(crate) struct Outcome {
    pub code: Option<i32>,
    pub out: String,
    pub err: String,
}

pub(crate) fn start(command: &mut Command) -> Running {
    start_with_stdout(command, None)
}

/// Without `stdout`, the output is kept for the [`Outcome`].
pub(crate) fn start_with_stdout(command: &mut Command, stdout: Option<Stdio>) -> Running {
    let outputs = [(); 2].map(|()| tempfile::tempfile().unwrap());
    command.stdout(stdout.unwrap_or_else(|| outputs[0].try_clone().unwrap().into()));
    command.stderr(outputs[1].try_clone().unwrap());
    let child = command.spawn().unwrap();
    Running { child, outputs }
}

/// Runs our tool to its end.
#[track_caller]
pub(crate) fn run(port: u16, line: &str) -> Outcome {
    start(&mut benchmark(port, line)).finish()
}

impl Running {
    #[track_caller]
    pub(crate) fn finish(mut self) -> Outcome {
        let status = eventually(SOON * 2, "the tool ends", || self.child.try_wait().unwrap());
        let [out, err] = self.outputs.each_mut().map(|file| {
            let mut bytes = Vec::new();
            file.rewind().unwrap();
            file.read_to_end(&mut bytes).unwrap();
            String::from_utf8_lossy(&bytes).into_owned()
        });
        let code = status.code();
        Outcome { code, out, err }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl Outcome {
    #[track_caller]
    pub(crate) fn succeeded(self) -> Outcome {
        assert_eq!(self.code, Some(0), "{self:?}");
        self
    }

    #[track_caller]
    pub(crate) fn failed_with(&self, text: &str) {
        let as_expected = self.code == Some(1) && self.err.contains(text);
        assert!(as_expected, "no {text:?} in {self:?}");
    }

    /// A column of the last line of CSV.
    #[track_caller]
    pub(crate) fn figure(&self, column: &str) -> f64 {
        let cells = |line: Option<&str>| line.unwrap().replace('"', "");
        let (names, values) = (
            cells(self.out.lines().next()),
            cells(self.out.lines().last()),
        );
        let mut columns = names.split(',').zip(values.split(','));
        let (_, value) = columns.find(|(name, _)| *name == column).unwrap();
        value.parse().unwrap()
    }
}

/// How often each command was called.
pub(crate) fn all_calls(server: &Server) -> BTreeMap<String, u64> {
    let info = server.ok("INFO commandstats").text();
    let entry = |line: &str| {
        let (name, rest) = line.strip_prefix("cmdstat_")?.split_once(":calls=")?;
        Some((name.to_owned(), rest.split(',').next()?.parse().ok()?))
    };
    info.lines().filter_map(entry).collect()
}

pub(crate) fn calls(server: &Server, command: &str) -> u64 {
    all_calls(server).get(command).copied().unwrap_or(0)
}

pub(crate) fn keys(server: &Server) -> Vec<String> {
    let keys = server.ok("KEYS *").items();
    let mut keys: Vec<String> = keys.iter().map(|key| key.text()).collect();
    keys.sort();
    keys
}

/// An output without its progress and with `#` for the digits that vary. Equal lines in a row, as the distributions
/// then have them, count as one.
pub(crate) fn shape(output: &str) -> Vec<String> {
    let results = output.split('\n').flat_map(|line| line.rsplit('\r').next());
    let mut lines: Vec<String> = results.map(mask).collect();
    lines.dedup_by(|a, b| a == b && a.contains('%'));
    lines
}

/// Whole numbers stay, except in the distributions; of the others, the number of decimal places does.
fn mask(line: &str) -> String {
    let (mut masked, mut rest) = (String::new(), line);
    let is_numeric = |c: char| c.is_ascii_digit() || c == '.';
    while let Some(start) = rest.find(|c: char| c.is_ascii_digit()) {
        masked += &rest[..start];
        rest = &rest[start..];
        let (number, after) = rest.split_at(rest.find(|c| !is_numeric(c)).unwrap_or(rest.len()));
        match number.split_once('.') {
            Some((whole, places)) => {
                // Figures in columns take their room from the spaces before them.
                if masked.ends_with("  ") {
                    masked += &" ".repeat(whole.len() - 1);
                }
                masked += &format!("#.{}", "#".repeat(places.len()));
            }
            None if line.contains('%') => masked += "#",
            None => masked += number,
        }
        rest = after;
    }
    // redis-benchmark divides by whole milliseconds, of which a short test may have none.
    (masked + rest)
        .replace(" inf ", " #.## ")
        .replace("\"inf\"", "\"#.##\"")
}
