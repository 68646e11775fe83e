//! Servers as child processes, each with a directory of its own. They are killed when dropped.

use crate::conn::Conn;
use crate::resp::Value;
use crate::skip::{found, have};
use crate::wait::{SOON, eventually};
use socket2::{Domain, Socket, Type};
use std::env;
use std::ffi::OsString;
use std::fs::{self, File};
use std::io::Write;
use std::net::SocketAddr;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{self, Child, Command, ExitStatus, Stdio};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;
use tempfile::TempDir;

/// Settings for starting a server.
pub struct Launch {
    binary: PathBuf,
    port: Option<u16>,
    settings: Vec<(String, String)>,
    arguments: Vec<String>,
    environment: Vec<(String, OsString)>,
    login: Option<(String, String)>,
}

/// The server under test with settings for tests; see [`Launch::start`]. If `REPRISE_IO_THREADS` is set, it has that many
/// threads, which always serve its clients. If `REPRISE_RECORD` is set, it is recorded in files of that size, which are
/// played when it is dropped.
pub fn subject() -> Launch {
    let mut launch = Launch::of(subject_path());
    if subject_is_oracle() {
        return launch;
    }
    if let Ok(threads) = env::var("REPRISE_IO_THREADS") {
        launch = (launch.set("io-threads", &threads)).set("io-threads-always-active", "yes");
    }
    if let Ok(size) = env::var("REPRISE_RECORD") {
        launch = launch.set("record", "yes").set("record-file-size", &size);
    }
    launch
}

/// Runs `reprise replay` in a directory. Returns whether it has succeeded, and its errors and output.
pub fn replay(dir: &Path, args: &[&str], input: &str) -> (bool, String) {
    let mut child = Command::new(subject_path())
        .arg0("reprise-replay")
        .args(args)
        .current_dir(dir)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("reprise replay");
    // (It may end without reading.)
    let _ = (child.stdin.take().expect("its input")).write_all(input.as_bytes());
    let output = child.wait_with_output().expect("its end");
    let text = [output.stderr, output.stdout].concat();
    (
        output.status.success(),
        String::from_utf8_lossy(&text).into(),
    )
}

/// A real Redis, if this machine has one.
///
/// # Panics
/// In CI (if `CI` is set) when there is none.
pub fn oracle() -> Option<Launch> {
    oracle_path().map(Launch::of)
}

/// Whether the server under test is the oracle itself, to test the tests. Callers then skip what only Reprise can do.
pub fn subject_is_oracle() -> bool {
    let is_reprise = !subject_path().ends_with("redis-server");
    !have("Reprise as the server under test", is_reprise)
}

/// A server that runs, or was stopped and can be started again with the same port and directory.
pub struct Server {
    binary: PathBuf,
    port: u16,
    dir: TempDir,
    arguments: Vec<String>,
    environment: Vec<(String, OsString)>,
    login: Option<(String, String)>,
    child: Option<Child>,
}

impl Launch {
    /// Settings for a server with this program.
    pub fn of(binary: impl Into<PathBuf>) -> Launch {
        crate::failures::report_at_once();
        let settings = [
            ("bind", "127.0.0.1"),
            ("logfile", "server.log"),
            ("loglevel", "verbose"),
            ("save", "\"\""),
            ("appendonly", "no"),
            ("enable-debug-command", "yes"),
            ("repl-diskless-sync-delay", "0"),
        ];
        let settings = settings.map(|(name, value)| (name.to_owned(), value.to_owned()));
        Launch {
            binary: binary.into(),
            port: None,
            settings: settings.to_vec(),
            arguments: Vec::new(),
            environment: Vec::new(),
            login: None,
        }
    }

    /// The program.
    pub fn program(&self) -> &Path {
        &self.binary
    }

    /// Adds a directive to the configuration file. The last one with a name counts.
    #[must_use]
    pub fn set(mut self, name: &str, value: &str) -> Launch {
        self.settings.retain(|(known, _)| known != name);
        self.settings.push((name.to_owned(), value.to_owned()));
        self
    }

    /// Takes a directive out of the configuration file, so that it has the server's default.
    #[must_use]
    pub fn unset(mut self, name: &str) -> Launch {
        self.settings.retain(|(known, _)| known != name);
        self
    }

    /// Uses this port instead of a free one, for files that name it.
    #[must_use]
    pub fn on_port(mut self, port: u16) -> Launch {
        self.port = Some(port);
        self
    }

    /// Adds a directive that may occur more than once.
    #[must_use]
    pub fn add(mut self, name: &str, value: &str) -> Launch {
        self.settings.push((name.to_owned(), value.to_owned()));
        self
    }

    /// Adds an argument after the path of the configuration file.
    #[must_use]
    pub fn arg(mut self, argument: &str) -> Launch {
        self.arguments.push(argument.to_owned());
        self
    }

    /// The user and the password with which [`Server::conn`] authenticates.
    #[must_use]
    pub fn login(mut self, user: &str, password: &str) -> Launch {
        self.login = Some((user.to_owned(), password.to_owned()));
        self
    }

    /// Sets an environment variable.
    #[must_use]
    pub fn env(mut self, name: &str, value: impl Into<OsString>) -> Launch {
        self.environment.push((name.to_owned(), value.into()));
        self
    }

    /// The directives as lines of a configuration file.
    pub fn directives(&self) -> String {
        let lines = self.settings.iter();
        lines
            .map(|(name, value)| format!("{name} {value}\n"))
            .collect()
    }

    /// Starts the server and waits until it replies.
    ///
    /// # Panics
    /// If it does not; the message contains its log.
    #[track_caller]
    pub fn start(self) -> Server {
        self.start_with(|_| {})
    }

    /// Like [`Launch::start`], but first calls `prepare` with the server's directory, for example to copy files to it.
    #[track_caller]
    pub fn start_with(self, prepare: impl Fn(&Path)) -> Server {
        self.start_with_port(|dir, _| prepare(dir))
    }

    /// Like [`Launch::start_with`], for files that depend on the server's port.
    #[track_caller]
    fn start_with_port(self, prepare: impl Fn(&Path, u16)) -> Server {
        for _ in 0..10 {
            let dir = tempfile::Builder::new()
                .prefix("reprise-test-")
                .tempdir()
                .expect("a directory for the server");
            let port = self.port.unwrap_or_else(free_port);
            prepare(dir.path(), port);
            let mut server = Server {
                binary: self.binary.clone(),
                port,
                dir,
                arguments: self.arguments.clone(),
                environment: self.environment.clone(),
                login: self.login.clone(),
                child: None,
            };
            let mut conf = format!("port {}\ndir {}\n", server.port, server.dir().display());
            conf += &self.directives();
            fs::write(server.path("server.conf"), conf).expect("the configuration file");
            match server.launch() {
                Ok(()) => return server,
                // Another process has taken the port since we checked: try the next one.
                Err(why) if why.contains("Address already in use") => {}
                Err(why) => panic!("{why}"),
            }
        }
        panic!("no free port in ten attempts");
    }
}

impl Server {
    /// The port for clients.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// The server's working directory.
    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// The path of a file in its directory.
    pub fn path(&self, name: &str) -> PathBuf {
        self.dir().join(name)
    }

    /// The process id, if it runs.
    pub fn pid(&self) -> Option<u32> {
        self.child.as_ref().map(Child::id)
    }

    /// A new connection.
    #[track_caller]
    pub fn conn(&self) -> Conn {
        match Conn::open(self.port) {
            Ok(mut conn) => {
                if let Some((user, password)) = &self.login {
                    // A sentinel may close the connection at any time. The caller's first command shows that.
                    let reply = conn.run(&format!("AUTH {user} {password}"));
                    assert!(!reply.is_error(), "AUTH {user}: {reply:?}");
                }
                conn
            }
            Err(error) => panic!(
                "cannot connect to port {}: {error}\n{}",
                self.port,
                self.log()
            ),
        }
    }

    /// Sends a command, with its words separated by spaces, on a new connection.
    #[track_caller]
    pub fn run(&self, line: &str) -> Value {
        self.conn().run(line)
    }

    /// Like [`Server::run`], for a command that must not fail.
    #[track_caller]
    pub fn ok(&self, line: &str) -> Value {
        self.conn().ok(line)
    }

    /// The server's log, including that of earlier starts.
    pub fn log(&self) -> String {
        let mut text = fs::read_to_string(self.path("server.log")).unwrap_or_default();
        text += &fs::read_to_string(self.path("stdout")).unwrap_or_default();
        text
    }

    /// Kills the process, as a crash would. (Written data remains in the page cache.)
    pub fn kill(&mut self) {
        if let Some(mut child) = self.child.take() {
            let _ = child.kill();
            let _ = child.wait();
        }
    }

    /// Sends a signal by name (`TERM`, `STOP`, `CONT`).
    pub fn signal(&self, name: &str) {
        if let Some(pid) = self.pid() {
            let done = Command::new("kill")
                .arg(format!("-{name}"))
                .arg(pid.to_string())
                .status();
            assert!(done.expect("kill").success(), "kill -{name} {pid}");
        }
    }

    /// Sends SIGTERM and waits for the exit.
    #[track_caller]
    pub fn terminate(&mut self) -> ExitStatus {
        self.signal("TERM");
        self.wait_exit()
    }

    /// Waits for the exit.
    #[track_caller]
    pub fn wait_exit(&mut self) -> ExitStatus {
        let mut child = self.child.take().expect("a running server");
        let ended = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
            eventually(SOON, "the server ends", || {
                child.try_wait().expect("the child's state")
            })
        }));
        ended.unwrap_or_else(|_| {
            let _ = child.kill();
            let _ = child.wait();
            panic!("the server did not end\n{}", self.log())
        })
    }

    /// Starts it again after [`Server::kill`] or [`Server::terminate`], and waits until it replies.
    #[track_caller]
    pub fn restart(&mut self) {
        if let Err(why) = self.launch() {
            panic!("{why}");
        }
    }

    /// The program.
    pub fn program(&self) -> &Path {
        &self.binary
    }

    /// The next start runs another program.
    pub fn replace_program(&mut self, binary: impl Into<PathBuf>) {
        self.binary = binary.into();
    }

    /// Starts it again; it must fail. Returns its log.
    #[track_caller]
    pub fn restart_fails(&mut self) -> String {
        self.launch().expect_err("the server started")
    }

    fn launch(&mut self) -> Result<(), String> {
        assert!(self.child.is_none(), "the server runs already");
        let output = File::options()
            .create(true)
            .append(true)
            .open(self.path("stdout"))
            .expect("a file for its output");
        let errors = output.try_clone().expect("a second handle");
        let child = Command::new(&self.binary)
            .arg(self.path("server.conf"))
            .args(&self.arguments)
            .current_dir(self.dir())
            .envs(self.environment.iter().cloned())
            .stdin(Stdio::null())
            .stdout(output)
            .stderr(errors)
            .spawn()
            .map_err(|error| format!("cannot run {}: {error}", self.binary.display()))?;
        let child = self.child.insert(child);
        let port = self.port;
        let ready = eventually(SOON * 3, "the server answers or ends", || {
            if let Some(status) = child.try_wait().expect("the child's state") {
                return Some(Err(status));
            }
            let mut conn = Conn::open(port).ok()?;
            conn.send(&["PING"]);
            match conn.try_reply(Duration::from_secs(1)).ok()?? {
                Value::Closed => None,
                Value::Error(text) if text.starts_with(b"LOADING") => None,
                _ => Some(Ok(())),
            }
        });
        ready.map_err(|status| {
            self.child = None;
            format!("the server ended: {status}\n{}", self.log())
        })
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.kill();
        if std::thread::panicking() {
            let log = self.log();
            let lines: Vec<&str> = log.lines().collect();
            let tail = &lines[lines.len().saturating_sub(25)..];
            eprintln!(
                "--- {} on port {}, last of its log\n{}",
                self.binary.display(),
                self.port,
                tail.join("\n")
            );
        } else if env::var_os("REPRISE_RECORD").is_some() && self.path("recording").exists() {
            let (is_whole, output) = replay(self.dir(), &["recording"], "");
            assert!(
                is_whole || output.contains("before anything was recorded"),
                "{output}"
            );
        }
    }
}

/// The ports of the group in `tests/released/`, whose data names them. No other server gets them.
pub const RELEASED_GROUP_PORTS: [u16; 3] = [13310, 13311, 13312];

/// A free port whose cluster bus port, 10,000 above it, is free, too.
pub fn free_port() -> u16 {
    static NEXT: AtomicU32 = AtomicU32::new(0);
    // A server must find its ports free after a restart. So no port is another server's bus port, and all are below
    // 32768, where the ports of outgoing connections begin.
    const FIRST: u32 = 12_000;
    const SPAN: u32 = 10_000;
    loop {
        // Start at another port than other test processes.
        let n = NEXT
            .fetch_add(1, Ordering::Relaxed)
            .wrapping_add(process::id().wrapping_mul(97));
        let port = (FIRST + n % SPAN) as u16;
        if !RELEASED_GROUP_PORTS.contains(&port) && can_bind(port) && can_bind(port + 10_000) {
            return port;
        }
    }
}

/// The socket does not listen: a child that another test is starting shares it for a moment, and would take connections.
fn can_bind(port: u16) -> bool {
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None).expect("a socket");
    socket.set_reuse_address(true).expect("a socket's option");
    let address = SocketAddr::from(([127, 0, 0, 1], port));
    socket.bind(&address.into()).is_ok()
}

/// The program of the server under test.
pub fn subject_path() -> &'static Path {
    static PATH: OnceLock<PathBuf> = OnceLock::new();
    PATH.get_or_init(|| match env::var_os("REPRISE_SERVER") {
        Some(path) => PathBuf::from(path),
        None => built_server().into(),
    })
}

fn built_server() -> &'static Path {
    static PATH: OnceLock<PathBuf> = OnceLock::new();
    PATH.get_or_init(|| build("reprise-server"))
}

/// The path of a tool that is a program of its own; built when needed.
pub fn tool(name: &str) -> PathBuf {
    build(name)
}

/// A link to `reprise-server` under the name of a tool, as packages have them.
pub fn link(name: &str) -> PathBuf {
    let links = built_server().with_file_name("links");
    std::fs::create_dir_all(&links).expect("a directory for links");
    let link = links.join(name);
    // (Another test may have made it.)
    let made = std::os::unix::fs::symlink("../reprise-server", &link);
    assert!(link.is_symlink(), "{made:?}");
    link
}

/// Builds a program in the profile of these tests, because cargo does not build another package's programs for tests.
fn build(name: &str) -> PathBuf {
    let this = env::current_exe().expect("the path of this test");
    // target/PROFILE/build/PACKAGE/HASH/out/TEST, or target/PROFILE/compare
    let profile_dir = (this.ancestors())
        .find(|dir| dir.join("build").is_dir())
        .expect("target/PROFILE");
    let mut cargo = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    let profile = match profile_dir.file_name().and_then(|name| name.to_str()) {
        Some("debug") | None => "test",
        Some(other) => other,
    };
    // With the features of the whole workspace it can use the libraries that `cargo test --workspace` has built.
    cargo.args(["build", "--quiet", "--workspace", "--bin", name]);
    cargo.args(["--profile", profile, "--target-dir"]);
    cargo.arg(profile_dir.parent().expect("target"));
    // These variables describe the package of this test. If cargo saw them, it would build code in C again, and all that uses
    // it.
    for (variable, _) in env::vars_os() {
        let starts_with = |start| variable.to_string_lossy().starts_with(start);
        if ["CARGO_MANIFEST_", "CARGO_PKG_", "OUT_DIR"]
            .into_iter()
            .any(starts_with)
        {
            cargo.env_remove(&variable);
        }
    }
    let done = cargo
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .status()
        .expect("cargo");
    assert!(done.success(), "{name} does not build");
    profile_dir.join(name)
}

fn oracle_path() -> Option<&'static Path> {
    static PATH: OnceLock<Option<PathBuf>> = OnceLock::new();
    let path = PATH.get_or_init(|| {
        let path = env::var_os("REDIS_SERVER").map_or("redis-server".into(), PathBuf::from);
        let runs = Command::new(&path)
            .arg("--version")
            .stdout(Stdio::null())
            .status();
        runs.is_ok_and(|status| status.success()).then_some(path)
    });
    found("redis-server", path.as_deref())
}
