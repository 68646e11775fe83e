//! Servers under test. Each has a directory of its own and is killed when dropped.

use crate::Result;
use crate::machine::Setup;
use redis::Connection;
use std::fs::{self, File};
use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command};
use std::str::FromStr;
use std::thread;
use std::time::{Duration, Instant};
use tempfile::TempDir;

/// Timeout for starting and loading.
const START: Duration = Duration::from_secs(120);

/// Clock ticks a second, the unit of CPU time in `/proc`. It is the same on all architectures of today's Linux.
const TICKS: f64 = 100.0;

/// A server's name and command line.
#[derive(Clone, Debug)]
pub(crate) struct Spec {
    /// The server's name in tables.
    pub name: String,
    /// The server's command line, as it was given and in words.
    pub command: String,
    words: Vec<String>,
}

impl Spec {
    /// Whether its command line has this option.
    pub(crate) fn has_option(&self, name: &str) -> bool {
        self.words.iter().any(|word| word == name)
    }
}

impl FromStr for Spec {
    type Err = String;

    fn from_str(text: &str) -> std::result::Result<Spec, String> {
        let named = text
            .split_once('=')
            .filter(|(name, _)| !name.is_empty() && !name.contains(['/', ' ']));
        let (name, command) = match named {
            Some((name, command)) => (Some(name.to_owned()), command),
            None => (None, text),
        };
        let words = shlex::split(command).ok_or("a quote is not closed")?;
        let program = words.first().ok_or("no command")?;
        let file_name = || program.rsplit('/').next().unwrap_or(program).to_owned();
        Ok(Spec {
            name: name.unwrap_or_else(file_name),
            command: command.into(),
            words,
        })
    }
}

/// CPU time of one thread.
#[derive(Clone, Debug)]
pub(crate) struct ThreadTime {
    pub id: u32,
    pub seconds: f64,
}

/// A running server.
pub(crate) struct Server {
    child: Child,
    /// The port for clients.
    pub port: u16,
    /// Time from its start until it had loaded its data.
    pub start: Duration,
    dir: Option<TempDir>,
}

impl Server {
    /// Starts a server without data, with additional options.
    pub(crate) fn start(setup: &Setup, spec: &Spec, options: &[&str]) -> Result<Server> {
        Server::start_on(setup, spec, options, setup.port, new_dir()?)
    }

    /// Starts a server with the data of a directory.
    pub(crate) fn start_on(
        setup: &Setup,
        spec: &Spec,
        options: &[&str],
        port: u16,
        dir: TempDir,
    ) -> Result<Server> {
        // A configuration file must be the first argument.
        let file = usize::from(
            spec.words
                .get(1)
                .is_some_and(|word| !word.starts_with("--")),
        );
        let (program, given) = spec.words.split_at(1 + file);
        let mut command = setup.command(&setup.server_cores, &program[0]);
        command.args(&program[1..]);
        command.args(["--bind", "127.0.0.1", "--port", &port.to_string()]);
        command
            .args(["--save", "", "--appendonly", "no"])
            .arg("--dir")
            .arg(dir.path());
        command.args(given).args(options);
        Server::spawn(setup, spec, command, port, dir, Server::answers)
    }

    /// Starts the server's program as a sentinel with this configuration.
    pub(crate) fn start_sentinel(
        setup: &Setup,
        spec: &Spec,
        text: &str,
        port: u16,
    ) -> Result<Server> {
        let dir = new_dir()?;
        let file = dir.path().join("sentinel.conf");
        fs::write(&file, format!("bind 127.0.0.1\nport {port}\n{text}"))?;
        let mut command = setup.command(&setup.server_cores, &spec.words[0]);
        command.arg(file).arg("--sentinel");
        Server::spawn(setup, spec, command, port, dir, Server::answers)
    }

    /// Starts memcached, with one thread for its clients.
    pub(crate) fn start_memcached(setup: &Setup, spec: &Spec) -> Result<Server> {
        let mut command = setup.command(&setup.server_cores, &spec.words[0]);
        command.args(["-l", "127.0.0.1", "-p", &setup.port.to_string()]);
        // Root must name a user. For others that has no effect.
        command.args(["-U", "0", "-t", "1", "-m", "2048", "-u", "root"]);
        command.args(&spec.words[1..]);
        let answers = |server: &Server| server.memcached_id().is_ok_and(|id| id == server.id());
        Server::spawn(setup, spec, command, setup.port, new_dir()?, answers)
    }

    fn spawn(
        setup: &Setup,
        spec: &Spec,
        mut command: Command,
        port: u16,
        dir: TempDir,
        answers: fn(&Server) -> bool,
    ) -> Result<Server> {
        let log = dir.path().join("bench.log");
        let output = File::create(&log)?;
        command.stdout(output.try_clone()?).stderr(output);
        let began = Instant::now();
        let child = command
            .spawn()
            .map_err(|error| format!("cannot run setpriv: {error}"))?;
        setup.promote(child.id());
        let mut server = Server {
            child,
            port,
            start: Duration::ZERO,
            dir: Some(dir),
        };
        while !answers(&server) {
            let ended = server.child.try_wait()?.is_some();
            if ended || began.elapsed() > START {
                let log = fs::read_to_string(&log).unwrap_or_default();
                return Err(format!("{} did not start:\n{}", spec.name, log.trim_end()).into());
            }
            // Each question takes some of the time that is measured.
            thread::sleep(Duration::from_millis(2) + began.elapsed() / 100);
        }
        server.start = began.elapsed();
        Ok(server)
    }

    /// Whether it has loaded its data. Checks the process id, because another server may use the port.
    fn answers(&self) -> bool {
        let info = |section, field| info(&mut self.connect()?, section, field);
        info("server", "process_id").is_ok_and(|id| id == self.child.id().to_string())
            && info("persistence", "loading").is_ok_and(|loading| loading != "1")
    }

    /// The process id that memcached tells at the server's port.
    fn memcached_id(&self) -> Result<u32> {
        let (mut stream, mut line) = (TcpStream::connect(("127.0.0.1", self.port))?, String::new());
        stream.write_all(b"stats\r\n")?;
        BufReader::new(stream).read_line(&mut line)?;
        Ok(line.trim_start_matches("STAT pid ").trim_end().parse()?)
    }

    /// Whether CONFIG GET knows this name.
    pub(crate) fn has_directive(&self, name: &str) -> Result<bool> {
        let mut conn = self.connect()?;
        let known: Vec<String> = redis::cmd("CONFIG").arg(&["GET", name]).query(&mut conn)?;
        Ok(!known.is_empty())
    }

    /// A new connection.
    pub(crate) fn connect(&self) -> Result<Connection> {
        connect(self.port)
    }

    /// Kills the server and returns its directory.
    pub(crate) fn kill(mut self) -> TempDir {
        self.end();
        self.dir.take().expect("a directory until it is dropped")
    }

    fn end(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }

    /// The process id.
    pub(crate) fn id(&self) -> u32 {
        self.child.id()
    }

    /// CPU time in seconds, in user mode and in the kernel. Children count, too: Redis rewrites its files in those.
    pub(crate) fn cpu(&self) -> Result<f64> {
        let of = |process: u32| CpuTime::read(Path::new(&format!("/proc/{process}/stat")));
        let server = of(self.id())?;
        // A child may have ended.
        let running = self.children()?.into_iter().flat_map(of);
        let children = server.ended_children + running.map(|child| child.own).sum::<f64>();
        Ok(cpu_clock(self.id())? + children)
    }

    /// CPU time in seconds without that of children, once all threads sleep, or after a second.
    ///
    /// The clock of a running thread lags by up to a tick. The wait also takes in what a server does after its reply.
    pub(crate) fn cpu_at_rest(&self) -> Result<f64> {
        let end = Instant::now() + Duration::from_secs(1);
        while self.is_running()? && Instant::now() < end {
            thread::sleep(Duration::from_micros(20));
        }
        cpu_clock(self.id())
    }

    fn is_running(&self) -> Result<bool> {
        let threads = fs::read_dir(format!("/proc/{}/task", self.id()))?.flatten();
        // A thread may have ended.
        let mut stats = threads.flat_map(|thread| fs::read_to_string(thread.path().join("stat")));
        Ok(stats.any(|stat| stat.contains(") R ")))
    }

    fn children(&self) -> Result<Vec<u32>> {
        let id = self.id();
        let children = fs::read_to_string(format!("/proc/{id}/task/{id}/children"))?;
        let children = children.split_whitespace().map(str::parse);
        Ok(children.collect::<std::result::Result<_, _>>()?)
    }

    /// CPU time of each thread. The main thread's id is that of the process.
    pub(crate) fn threads(&self) -> Result<Vec<ThreadTime>> {
        let entries = fs::read_dir(format!("/proc/{}/task", self.id()))?;
        let mut threads = Vec::new();
        for entry in entries {
            let entry = entry?;
            let id = entry.file_name().to_string_lossy().parse()?;
            // A thread that has ended is left out.
            if let Ok(CpuTime { own: seconds, .. }) = CpuTime::read(&entry.path().join("stat")) {
                threads.push(ThreadTime { id, seconds });
            }
        }
        Ok(threads)
    }

    /// Memory in bytes, without code. Pages that it shares with a child that writes a snapshot count once.
    pub(crate) fn memory(&self) -> Result<u64> {
        // A child may have ended.
        let children: u64 = self.children()?.into_iter().flat_map(share_of).sum();
        Ok(share_of(self.id())? + children)
    }

    /// Like [`Server::memory`], once it no longer changes: servers return memory to the system with a delay.
    pub(crate) fn settled_memory(&self) -> Result<u64> {
        let mut last = self.memory()?;
        for _ in 0..40 {
            thread::sleep(Duration::from_millis(250));
            let now = self.memory()?;
            if now.abs_diff(last) <= last / 1000 {
                return Ok(now);
            }
            last = now;
        }
        Ok(last)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.end();
    }
}

/// Microseconds of CPU time of these servers together for each request that `send` counts.
pub(crate) fn cpu_us_for_each(
    servers: &[Server],
    send: impl FnOnce() -> Result<u64>,
) -> Result<f64> {
    let cpu = || servers.iter().map(Server::cpu).sum::<Result<f64>>();
    let before = cpu()?;
    let requests = send()?;
    Ok((cpu()? - before) * 1e6 / requests as f64)
}

/// An empty directory for a server.
pub(crate) fn new_dir() -> Result<TempDir> {
    Ok(tempfile::Builder::new()
        .prefix("reprise-bench-")
        .tempdir()?)
}

/// A connection to a server of this machine.
pub(crate) fn connect(port: u16) -> Result<Connection> {
    let client = redis::Client::open(("127.0.0.1", port))?;
    Ok(client.get_connection()?)
}

/// A field of INFO; empty if there is none.
pub(crate) fn info(conn: &mut Connection, section: &str, field: &str) -> Result<String> {
    let text: String = redis::cmd("INFO").arg(section).query(conn)?;
    let value = text
        .lines()
        .find_map(|line| line.strip_prefix(field)?.strip_prefix(':'));
    Ok(value.unwrap_or_default().to_owned())
}

/// The longest turn since CONFIG RESETSTAT in milliseconds of CPU time; NaN if the server does not report it.
pub(crate) fn longest_turn(setup: &Setup, conn: &mut Connection) -> Result<f64> {
    // INFO is updated ten times a second.
    thread::sleep(Duration::from_secs_f64(setup.seconds.min(0.25)));
    let mut micros = info(conn, "everything", "longest_turn_cpu_us")?;
    // The figure is 0 until the first update, which a short run may not have seen.
    let end = Instant::now() + Duration::from_secs(2);
    while micros == "0" && Instant::now() < end {
        thread::sleep(Duration::from_millis(10));
        micros = info(conn, "everything", "longest_turn_cpu_us")?;
    }
    Ok(micros
        .parse()
        .map_or(f64::NAN, |micros: f64| micros / 1000.0))
}

/// The seconds of CPU time of all threads that a process has had. Unlike the ticks of `/proc`, it counts nanoseconds.
#[cfg(target_os = "linux")]
fn cpu_clock(process: u32) -> Result<f64> {
    let process = nix::unistd::Pid::from_raw(process.cast_signed());
    let clock = nix::time::ClockId::pid_cpu_clock_id(process)?;
    Ok(Duration::from(clock.now()?).as_secs_f64())
}

#[cfg(not(target_os = "linux"))]
fn cpu_clock(_: u32) -> Result<f64> {
    Err("measurements need Linux".into())
}

/// The seconds of CPU time in a `stat` file.
#[derive(Debug, PartialEq)]
struct CpuTime {
    own: f64,
    ended_children: f64,
}

impl CpuTime {
    fn read(stat: &Path) -> Result<CpuTime> {
        CpuTime::parse(&fs::read_to_string(stat)?)
    }

    /// Fields are counted from the end of the name, which may contain any characters.
    fn parse(stat: &str) -> Result<CpuTime> {
        let (_, fields) = stat.rsplit_once(") ").ok_or("no name in stat")?;
        let mut fields = fields.split(' ').skip(11);
        let mut seconds = || -> Result<f64> {
            Ok(fields.next().ok_or("stat is too short")?.parse::<f64>()? / TICKS)
        };
        Ok(CpuTime {
            own: seconds()? + seconds()?,
            ended_children: seconds()? + seconds()?,
        })
    }
}

/// The proportional set size (PSS) of a process's anonymous memory: shared pages count in part.
///
/// Code is left out, since its share changes by megabytes whenever another process of the same program starts or ends.
fn share_of(process: u32) -> Result<u64> {
    let text = fs::read_to_string(format!("/proc/{process}/smaps_rollup"))?;
    let field = |name| {
        text.lines()
            .find_map(|line| line.strip_prefix(name)?.trim().strip_suffix(" kB"))
    };
    // Linux before 5.3 has only the sum.
    let kib = field("Pss_Anon:").or_else(|| field("Pss:"));
    Ok(kib.ok_or("no Pss in smaps_rollup")?.trim().parse::<u64>()? << 10)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Read;
    use std::process::Stdio;

    /// A process that has started, and waits for input.
    fn idle_cat() -> Result<Child> {
        let mut cat = Command::new("cat")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()?;
        for _ in 0..2 {
            cat.stdin.as_mut().ok_or("no input")?.write_all(b"\n")?;
            let output = cat.stdout.as_mut().ok_or("no output")?;
            output.read_exact(&mut [0])?;
        }
        Ok(cat)
    }

    #[test]
    fn memory_does_not_depend_on_other_processes_of_the_program() -> Result<()> {
        let mut first = idle_cat()?;
        let alone = share_of(first.id())?;
        let mut second = idle_cat()?;
        assert!(alone > 0);
        assert_eq!(share_of(first.id())?, alone);
        first.wait()?;
        second.wait()?;
        Ok(())
    }

    #[test]
    fn server_specifications_are_parsed() {
        let spec: Spec = "four=reprise-server --save '' --io-threads 4"
            .parse()
            .expect("a specification");
        assert_eq!(spec.name, "four");
        assert_eq!(
            spec.words,
            ["reprise-server", "--save", "", "--io-threads", "4"]
        );
        let spec: Spec = "/opt/x=y/redis-server".parse().expect("a specification");
        assert_eq!((spec.name.as_str(), spec.words.len()), ("redis-server", 1));
        assert!("name=".parse::<Spec>().is_err());
        assert!("redis-server 'a".parse::<Spec>().is_err());
    }

    #[test]
    fn the_time_of_children_is_read_apart() {
        let time = CpuTime::parse("7 (a) b) S 1 7 7 0 -1 4194560 90 0 0 0 150 50 300 25 20 0 4");
        let expected = CpuTime {
            own: 2.0,
            ended_children: 3.25,
        };
        assert_eq!(time.expect("a stat file"), expected);
    }
}
