//! The demo's three servers: their processes, ports and files.

use super::{connect, reply_within, say};
use crate::connection::Connection;
use std::fs::{self, File};
use std::io::{self, Write};
use std::net::TcpListener;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};
use tempfile::TempDir;

/// How long a server that has ended stays away, so that one can see the group without it.
const DOWNTIME: Duration = Duration::from_secs(5);

/// This many ports are tried.
const PORTS_TRIED: usize = 200;

/// Cleans up if the demo is killed. It reads lines with the servers' process IDs, until the demo's end closes the pipe.
const WATCHDOG: &str = r#"while read -r line; do pids=$line; done
[ -z "$pids" ] || { kill -9 $pids; sleep 1; }
rm -rf "$1""#;

enum State {
    Running(Child),
    /// Until then.
    Down(Instant),
}

struct Member {
    port: u16,
    http_port: u16,
    state: State,
    /// For asking whether it leads.
    connection: Option<Connection>,
}

/// Dropping it ends the servers and deletes their files.
pub(crate) struct Members {
    all: Vec<Member>,
    program: PathBuf,
    watchdog: Child,
    dir: TempDir,
}

impl Members {
    /// Starts the servers, on the first free ports from these.
    pub(crate) fn start(port: u16, http_port: u16) -> Result<Members, String> {
        let mut taken = free_ports(port)?;
        taken.extend(free_ports(http_port)?);
        let numbers: Vec<u16> = taken.into_iter().map(|(port, _listener)| port).collect();
        let all = (0..3).map(|index| Member {
            port: numbers[index],
            http_port: numbers[index + 3],
            state: State::Down(Instant::now()),
            connection: None,
        });
        let dir = tempfile::Builder::new().prefix("reprise-demo-").tempdir();
        let dir = dir.map_err(|error| format!("cannot make a directory: {error}"))?;
        let watchdog = Command::new("/bin/sh")
            .args(["-c", WATCHDOG, "reprise-demo-watchdog"])
            .arg(dir.path())
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .process_group(0)
            .spawn();
        let mut members = Members {
            all: all.collect(),
            program: std::env::current_exe().map_err(|error| error.to_string())?,
            watchdog: watchdog.map_err(|error| format!("cannot run /bin/sh: {error}"))?,
            dir,
        };
        (0..3).try_for_each(|index| members.launch(index))?;
        Ok(members)
    }

    pub(crate) fn ports(&self) -> [u16; 3] {
        [0, 1, 2].map(|index| self.all[index].port)
    }

    pub(crate) fn http_port(&self, index: usize) -> u16 {
        self.all[index].http_port
    }

    /// 0 while it is down.
    pub(crate) fn pid(&self, index: usize) -> u32 {
        match &self.all[index].state {
            State::Running(child) => child.id(),
            State::Down(_) => 0,
        }
    }

    pub(crate) fn dir(&self) -> &Path {
        self.dir.path()
    }

    fn dir_of(&self, index: usize) -> PathBuf {
        self.dir().join(self.all[index].port.to_string())
    }

    /// The last lines of a server's log.
    pub(crate) fn log(&self, index: usize) -> String {
        let log = fs::read_to_string(self.dir_of(index).join("log")).unwrap_or_default();
        let lines: Vec<&str> = log.lines().collect();
        lines[lines.len().saturating_sub(5)..].join("\n")
    }

    /// The index of the leader.
    pub(crate) fn leader(&mut self) -> Option<usize> {
        self.all.iter_mut().position(Member::leads)
    }

    /// Fails if a server has ended.
    pub(crate) fn check_start(&mut self) -> Result<(), String> {
        match self.all.iter_mut().position(Member::has_just_ended) {
            Some(index) => Err(format!("a server does not start\n{}", self.log(index))),
            None => Ok(()),
        }
    }

    /// Does what a supervisor would, slowly.
    pub(crate) fn restart_ended(&mut self) -> Result<(), String> {
        for index in 0..3 {
            let port = self.all[index].port;
            if self.all[index].has_just_ended() {
                self.tell_watchdog();
                let seconds = DOWNTIME.as_secs();
                say(&format!(
                    "{port} has ended. It starts again in {seconds} seconds."
                ));
            } else if matches!(self.all[index].state, State::Down(until) if until <= Instant::now())
            {
                self.launch(index)?;
                say(&format!(
                    "{port} runs again, as process {}.",
                    self.pid(index)
                ));
            }
        }
        Ok(())
    }

    fn launch(&mut self, index: usize) -> Result<(), String> {
        let child = self.spawn(index);
        let child = child.map_err(|error| format!("cannot start a server: {error}"))?;
        self.all[index].state = State::Running(child);
        self.tell_watchdog();
        Ok(())
    }

    fn spawn(&self, index: usize) -> io::Result<Child> {
        let (member, dir) = (&self.all[index], self.dir_of(index));
        fs::create_dir_all(&dir)?;
        let log = (File::options().create(true).append(true)).open(dir.join("log"))?;
        Command::new(&self.program)
            .arg0("reprise-server")
            .args(["--bind", "127.0.0.1", "--record", "yes"])
            .args(["--port", &member.port.to_string()])
            .args(["--http-port", &member.http_port.to_string()])
            .arg("--group")
            .args(self.ports().map(|port| format!("127.0.0.1:{port}")))
            .current_dir(dir)
            .stdin(Stdio::null())
            .stderr(log.try_clone()?)
            .stdout(log)
            // Ctrl-C is for the demo alone.
            .process_group(0)
            .spawn()
    }

    fn tell_watchdog(&mut self) {
        let pids = (0..3).map(|index| self.pid(index)).filter(|pid| *pid != 0);
        let pids: Vec<String> = pids.map(|pid| pid.to_string()).collect();
        if let Some(pipe) = &mut self.watchdog.stdin {
            // Without a watchdog, an orderly end still cleans up.
            let _ = pipe.write_all(format!("{}\n", pids.join(" ")).as_bytes());
        }
    }
}

impl Drop for Members {
    fn drop(&mut self) {
        for member in &mut self.all {
            if let State::Running(child) = &mut member.state {
                // The server's data goes anyway.
                let _ = child.kill();
                let _ = child.wait();
            }
            member.state = State::Down(Instant::now());
        }
        self.tell_watchdog();
        let _ = self.watchdog.wait();
    }
}

impl Member {
    fn has_just_ended(&mut self) -> bool {
        let State::Running(child) = &mut self.state else {
            return false;
        };
        let has_ended = matches!(child.try_wait(), Ok(Some(_)));
        if has_ended {
            self.state = State::Down(Instant::now() + DOWNTIME);
        }
        has_ended
    }

    fn leads(&mut self) -> bool {
        let mut ask = || {
            let connection = self.connection.take();
            let mut connection = connection.or_else(|| connect(self.port, "demo").ok())?;
            connection.send(&["INFO", "replication"]);
            let info = reply_within(&mut connection, Duration::from_secs(1)).ok()?;
            self.connection = Some(connection);
            info.text()
        };
        ask().is_some_and(|info| info.lines().any(|line| line == "group_state:leader"))
    }
}

/// Three ports, which stay taken as long as their listeners are kept.
fn free_ports(first: u16) -> Result<Vec<(u16, TcpListener)>, String> {
    let listen = |port| Some((port, TcpListener::bind(("127.0.0.1", port)).ok()?));
    let free = (first..=u16::MAX).take(PORTS_TRIED).filter_map(listen);
    let free: Vec<_> = free.take(3).collect();
    match free.len() {
        3 => Ok(free),
        _ => Err(format!("cannot listen on three ports from {first}")),
    }
}
