//! The programs in `tests/clients/`, which use client libraries of other languages.
//!
//! Each function here that returns an `Option` gives the interpreter if the libraries are installed; see [`crate::skip`].

use crate::skip::{have, installed};
use std::env;
use std::io::{Read, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

/// A client program that runs beside the test.
pub struct Program(Child);

impl Program {
    /// Starts a program of `tests/clients/` with these ports as its arguments.
    pub fn start(mut interpreter: Command, file: &str, ports: &[u16]) -> Program {
        interpreter.arg(path(file));
        Program::spawn(interpreter, ports)
    }

    /// Like `start`, for a command that names its program already.
    pub fn spawn(mut command: Command, ports: &[u16]) -> Program {
        command.args(ports.iter().map(u16::to_string));
        command.stdin(Stdio::piped());
        let child = command.stdout(Stdio::piped()).stderr(Stdio::piped());
        Program(child.spawn().expect("it runs"))
    }

    /// Sends it a line, and waits until it answers `done`.
    #[track_caller]
    pub fn obeys(&mut self, order: &str) {
        let (input, output) = (self.0.stdin.as_mut(), self.0.stdout.as_mut());
        let mut answer = [0; 5];
        let asked = writeln!(input.expect("its input"), "{order}")
            .and_then(|()| output.expect("its output").read_exact(&mut answer));
        if asked.is_err() || answer != *b"done\n" {
            self.0.stdin = None;
            let (mut errors, stderr) = (String::new(), self.0.stderr.as_mut());
            let _ = stderr.expect("its errors").read_to_string(&mut errors);
            panic!("it has not obeyed `{order}`:\n{errors}");
        }
    }

    /// Ends its input, and waits for its end, which must be that of its last line.
    #[track_caller]
    pub fn succeeds(self) {
        let output = self.0.wait_with_output().expect("it ends");
        let [out, errors] = [&output.stdout, &output.stderr].map(|b| String::from_utf8_lossy(b));
        assert!(
            output.status.success() && out.lines().last() == Some("all is well"),
            "{out}{errors}"
        );
    }
}

/// The path of a file in `tests/clients/`.
pub fn path(file: &str) -> PathBuf {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("clients");
    folder.join(file)
}

/// An interpreter that succeeds with the arguments of `probe`, which load `libraries`.
#[track_caller]
pub fn interpreter(program: &str, libraries: &str, probe: &[&str]) -> Option<Command> {
    installed(libraries, program, probe).then(|| Command::new(program))
}

/// The Python in `REPRISE_PYTHON`, or the one on the path, with these modules.
#[track_caller]
pub fn python(modules: &[&str]) -> Option<Command> {
    python_in("REPRISE_PYTHON", modules)
}

/// Like `python`, for the Python that another variable names.
#[track_caller]
pub fn python_in(variable: &str, modules: &[&str]) -> Option<Command> {
    let python = env::var(variable).unwrap_or_else(|_| "python3".into());
    // Some modules take seconds to import.
    let find = format!("import importlib.util as u; assert all(map(u.find_spec, {modules:?}))");
    let (probe, modules) = (["-c", &find], modules.join(", "));
    interpreter(&python, &format!("Python's {modules}"), &probe)
}

/// Node.js with these packages in `NODE_PATH`.
#[track_caller]
pub fn node(packages: &[&str]) -> Option<Command> {
    let probe = [
        "-e",
        &format!(
            "const has = (name) => require.resolve.paths(name).some((dir) => fs.existsSync(path.join(dir, name)));
             assert({packages:?}.every(has))"
        ),
    ];
    interpreter("node", &format!("npm's {}", packages.join(", ")), &probe)
}

/// `go run` with these packages, where Debian has them.
#[track_caller]
pub fn go(packages: &[&str]) -> Option<Command> {
    let root = Path::new("/usr/share/gocode");
    let mut go = interpreter("go", "Go", &["version"])?;
    go.env("GO111MODULE", "off").env("GOPATH", root).arg("run");
    let is_there = |name: &&str| have(name, root.join("src").join(name).exists());
    packages.iter().all(is_there).then_some(go)
}

/// Java with Jedis in `CLASSPATH`.
#[track_caller]
pub fn java_with_jedis() -> Option<Command> {
    let is_there = env::var("CLASSPATH").is_ok_and(|path| path.contains("jedis"));
    have("Jedis", is_there).then(|| Command::new("java"))
}
