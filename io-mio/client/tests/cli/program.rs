//! Runs the tool, and the real `redis-cli` beside it.

use reprise_tests::eventually;
use reprise_tests::skip::have;
use reprise_tests::wait::{SOON, until};
use std::ffi::{OsStr, OsString};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::OnceLock;
use std::{env, fs};
use tempfile::TempDir;

/// The tool under test.
pub(crate) fn tool() -> Command {
    Command::new(reprise_tests::server::link("reprise-cli"))
}

/// Has a command run without settings from the environment of the tests.
pub(crate) fn isolated(mut command: Command, home: &Path) -> Command {
    command.env_clear().env("HOME", home);
    command
}

/// The arguments, environment and input of a run.
#[derive(Clone, Debug, Default)]
pub(crate) struct Call {
    args: Vec<OsString>,
    variables: Vec<(&'static str, String)>,
    input: Vec<u8>,
}

/// A call to the server on this port, with arguments that are separated by spaces.
pub(crate) fn cli(port: u16, args: &str) -> Call {
    Call::default().args(&format!("-p {port} {args}"))
}

/// What a run has left.
#[derive(Debug)]
pub(crate) struct Outcome {
    pub code: Option<i32>,
    pub bytes: Vec<u8>,
    pub out: String,
    pub err: String,
}

impl Call {
    pub(crate) fn args(self, args: &str) -> Call {
        args.split_whitespace().fold(self, Call::arg)
    }

    pub(crate) fn arg(mut self, arg: impl AsRef<OsStr>) -> Call {
        self.args.push(arg.as_ref().into());
        self
    }

    pub(crate) fn env(mut self, name: &'static str, value: &str) -> Call {
        self.variables.push((name, value.into()));
        self
    }

    pub(crate) fn input(mut self, bytes: impl AsRef<[u8]>) -> Call {
        self.input = bytes.as_ref().into();
        self
    }

    /// Runs the tool to its end.
    pub(crate) fn run(&self) -> Outcome {
        self.launch(tool(), false).finish()
    }

    /// The output of a run that must succeed.
    #[track_caller]
    pub(crate) fn ok(&self) -> String {
        let outcome = self.run();
        assert_eq!(outcome.code, Some(0), "{outcome:?}");
        outcome.out
    }

    /// The error output of a run that must exit with 1.
    #[track_caller]
    pub(crate) fn fails(&self) -> String {
        let outcome = self.run();
        assert_eq!(outcome.code, Some(1), "{outcome:?}");
        outcome.err
    }

    /// Starts the tool with a stdin that stays open.
    pub(crate) fn start(&self) -> Running {
        self.launch(tool(), true)
    }

    /// Runs the tool and each redis-cli, whose output and exit code must be the same.
    #[track_caller]
    pub(crate) fn compare(&self) -> Outcome {
        self.compare_with(|_| true)
    }

    /// Like `compare`, only with the releases, as major and minor version, that behave as 8.0 does here.
    #[track_caller]
    pub(crate) fn compare_with(&self, counts: impl Fn([u32; 2]) -> bool) -> Outcome {
        let ours = self.run();
        let peers: Vec<_> = (peers().iter())
            .filter(|(version, _)| counts(*version))
            .collect();
        let _ = have(
            "a redis-cli of a release that counts here",
            !peers.is_empty(),
        );
        for (version, path) in peers {
            let theirs = self.launch(Command::new(path), false).finish();
            let context = format!("redis-cli {version:?} with {:?}", self.args);
            assert_eq!(
                (&ours.out, ours.code),
                (&theirs.out, theirs.code),
                "{context}"
            );
            assert_eq!(ours.bytes, theirs.bytes, "{context}");
        }
        ours
    }

    fn launch(&self, command: Command, keeps_stdin: bool) -> Running {
        let dir = TempDir::new().unwrap();
        let file = |name| fs::File::create(dir.path().join(name)).unwrap();
        fs::write(dir.path().join("in"), &self.input).unwrap();
        let stdin = match keeps_stdin {
            true => Stdio::piped(),
            false => fs::File::open(dir.path().join("in")).unwrap().into(),
        };
        let mut command = isolated(command, dir.path());
        command.args(&self.args).envs(self.variables.clone());
        command.stdin(stdin).stdout(file("out")).stderr(file("err"));
        let mut process = Process(command.spawn().unwrap());
        let stdin = process.0.stdin.take();
        Running {
            process,
            stdin,
            dir,
        }
    }
}

/// A child that is killed when it is dropped.
pub(crate) struct Process(pub Child);

impl Process {
    #[track_caller]
    pub(crate) fn exit_code(&mut self) -> Option<i32> {
        eventually(SOON, "the tool ends", || self.0.try_wait().unwrap()).code()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// A run whose output goes to files.
pub(crate) struct Running {
    process: Process,
    stdin: Option<ChildStdin>,
    dir: TempDir,
}

impl Running {
    pub(crate) fn write(&mut self, text: &str) {
        let stdin = self.stdin.as_mut().unwrap();
        stdin.write_all(text.as_bytes()).unwrap();
    }

    /// Waits until stdout contains the text, and returns all of it.
    #[track_caller]
    pub(crate) fn expect(&self, text: &str) -> String {
        until(SOON, text, || self.read("out").contains(text));
        self.read("out")
    }

    #[track_caller]
    pub(crate) fn expect_error(&self, text: &str) {
        until(SOON, text, || self.read("err").contains(text));
    }

    pub(crate) fn interrupt(&self) {
        let pid = rustix::process::Pid::from_child(&self.process.0);
        rustix::process::kill_process(pid, rustix::process::Signal::INT).unwrap();
    }

    /// Closes stdin and waits for the end.
    #[track_caller]
    pub(crate) fn finish(mut self) -> Outcome {
        self.stdin = None;
        Outcome {
            code: self.process.exit_code(),
            bytes: fs::read(self.dir.path().join("out")).unwrap(),
            out: self.read("out"),
            err: self.read("err"),
        }
    }

    fn read(&self, name: &str) -> String {
        String::from_utf8_lossy(&fs::read(self.dir.path().join(name)).unwrap()).into()
    }
}

/// One redis-cli of each release on the path.
fn peers() -> &'static [([u32; 2], PathBuf)] {
    static PEERS: OnceLock<Vec<([u32; 2], PathBuf)>> = OnceLock::new();
    PEERS.get_or_init(|| {
        let path = env::var_os("PATH").unwrap_or_default();
        let programs = env::split_paths(&path).map(|dir| dir.join("redis-cli"));
        let mut found: Vec<_> =
            (programs.filter_map(|path| Some((version(&path)?, path)))).collect();
        found.sort();
        found.dedup_by_key(|(version, _)| *version);
        found
    })
}

fn version(program: &Path) -> Option<[u32; 2]> {
    let line = Command::new(program).arg("--version").output().ok()?.stdout;
    let line = String::from_utf8(line)
        .ok()
        .filter(|line| !line.contains("Reprise"))?;
    let mut parts = line.strip_prefix("redis-cli ")?.split('.');
    Some([parts.next()?.parse().ok()?, parts.next()?.parse().ok()?])
}
