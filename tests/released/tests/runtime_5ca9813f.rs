//! A runtime for `reprise-engine` as of `5ca9813f`, with its network and its disk in memory. It matches each enum of the
//! engine's face without `_`, and names all fields of its structs: so it stops compiling if one of them gets a case or a
//! field. It is never changed.

use reprise_engine::config::Config;
use reprise_engine::config::file::{Loader, Step, lines};
use reprise_engine::{
    Address, CertificateNames, Checkpoint, ConnId, Crash, DefragReport, DiskError, DiskErrorKind,
    DiskReply, DiskRequest, Effect, Engine, FileId, Input, Listener, LogLevel, MemoryReport, Now,
    OpId, OpenMode, Precision, ProgramEvent, ProgramRequest, RecordingReport, Refusal, Status,
    ThreadReport, ThreadsReport, Timer, TurnReport, Work,
};
use std::collections::BTreeMap;

const START: Now = Now {
    mono_us: 1_000_000,
    unix_us: 1_700_000_000_000_000,
};

fn config(text: &str, sentinel_mode: bool) -> Config {
    let mut loader = Loader::new(Config {
        sentinel_mode,
        ..Config::default()
    });
    for (number, line) in lines(text.as_bytes()) {
        assert_eq!(loader.line(number, line), Ok(Step::Next));
    }
    loader.finish().expect("a configuration")
}

fn ip(port: u16) -> Address {
    Address::Ip(([127, 0, 0, 1], port).into())
}

/// Files that outlive an engine.
#[derive(Default)]
struct Disk {
    /// The contents, by number: an open file stays the same when it is renamed or removed.
    contents: Vec<Vec<u8>>,
    names: BTreeMap<String, usize>,
    open: BTreeMap<u32, usize>,
    is_full: bool,
}

impl Disk {
    fn perform(&mut self, request: DiskRequest) -> Result<DiskReply, DiskError> {
        match request {
            DiskRequest::Open {
                file: FileId(file),
                path,
                mode,
            } => return self.open(file, &path, mode),
            DiskRequest::Read { file, offset, len } => {
                let rest = self.content(file).iter().skip(offset as usize);
                return Ok(DiskReply::Data(rest.take(len as usize).copied().collect()));
            }
            DiskRequest::Write { file, data } => match self.is_full {
                true => return Err(error(DiskErrorKind::NoSpace)),
                false => self.content(file).extend(data.concat()),
            },
            DiskRequest::Sync { file } => assert!(self.open.contains_key(&file.0)),
            DiskRequest::Truncate { path, len } => {
                let number = self.find(&path)?;
                self.contents[number].truncate(len as usize);
            }
            DiskRequest::Close { file } => drop(self.open.remove(&file.0)),
            DiskRequest::Rename { from, to } => {
                let number = self.unlink(&from)?;
                self.names.insert(plain(&to), number);
            }
            DiskRequest::Remove { path } => drop(self.unlink(&path)?),
            DiskRequest::List { path } => return Ok(DiskReply::Names(self.list(&path))),
            DiskRequest::MakeDir { path: _ }
            | DiskRequest::SyncDir { path: _ }
            | DiskRequest::Lock {
                file: _,
                path: _,
                patience_ms: _,
            } => {}
        }
        Ok(DiskReply::Done)
    }

    fn open(&mut self, file: u32, path: &str, mode: OpenMode) -> Result<DiskReply, DiskError> {
        let number = match (mode, self.find(path)) {
            (OpenMode::Read, found) | (OpenMode::Append, found @ Ok(_)) => found?,
            (OpenMode::Create, _) | (OpenMode::Append, Err(_)) => {
                self.names.insert(plain(path), self.contents.len());
                self.contents.push(Vec::new());
                self.contents.len() - 1
            }
        };
        self.open.insert(file, number);
        let len = self.contents[number].len() as u64;
        Ok(DiskReply::Opened { len })
    }

    fn find(&self, path: &str) -> Result<usize, DiskError> {
        let number = self.names.get(&plain(path)).copied();
        number.ok_or(error(DiskErrorKind::NotFound))
    }

    fn unlink(&mut self, path: &str) -> Result<usize, DiskError> {
        let number = self.names.remove(&plain(path));
        number.ok_or(error(DiskErrorKind::NotFound))
    }

    fn list(&self, dir: &str) -> Vec<String> {
        let paths = (self.names.keys()).map(|path| path.rsplit_once('/').unwrap_or(("", path)));
        let inside = paths.filter(|(parent, _)| *parent == plain(dir));
        inside.map(|(_, name)| name.into()).collect()
    }

    fn content(&mut self, FileId(file): FileId) -> &mut Vec<u8> {
        &mut self.contents[self.open[&file]]
    }
}

/// A path without `.` and empty parts.
fn plain(path: &str) -> String {
    let parts = path.split('/').filter(|part| !["", "."].contains(part));
    parts.collect::<Vec<_>>().join("/")
}

fn error(kind: DiskErrorKind) -> DiskError {
    let message = match kind {
        DiskErrorKind::Locked => "Resource temporarily unavailable",
        DiskErrorKind::NotFound => "No such file or directory",
        DiskErrorKind::NoSpace => "No space left on device",
        DiskErrorKind::Denied => "Permission denied",
        DiskErrorKind::Io => "Input/output error",
    };
    DiskError {
        kind,
        written: 0,
        message: message.into(),
    }
}

struct Runtime {
    engine: Engine,
    now: Now,
    disk: Disk,
    /// What was sent over each connection, and not read yet.
    sent: BTreeMap<ConnId, Vec<u8>>,
    /// Connections that the engine has asked for.
    connecting: Vec<ConnId>,
    accepted: u32,
    /// A line for each input and effect.
    trace: Vec<String>,
    exit_code: Option<i32>,
}

impl Runtime {
    fn start(config: Config, mut disk: Disk, now: Now) -> Runtime {
        disk.open.clear();
        let mut runtime = Runtime {
            engine: Engine::new(config, [7; 32], now),
            now,
            disk,
            sent: BTreeMap::new(),
            connecting: Vec::new(),
            accepted: 0,
            trace: Vec::new(),
            exit_code: None,
        };
        runtime.turn(&[]);
        runtime.advance(200);
        runtime
    }

    fn server(text: &str) -> Runtime {
        Runtime::start(config(text, false), Disk::default(), START)
    }

    /// Another process with the same configuration and the same files.
    fn restart(self) -> Runtime {
        Runtime::start(self.engine.config().clone(), self.disk, self.now)
    }

    fn accept(&mut self, listener: Listener) -> ConnId {
        let conn = ConnId::accepted(self.accepted, 0);
        self.accepted += 1;
        let (peer, local) = match listener {
            Listener::Tcp | Listener::Tls => (ip(50_000), ip(6379)),
            Listener::Unix => (Address::Unix("/s".into()), Address::Unix("/s".into())),
            Listener::Bus => (ip(50_000), ip(16379)),
            Listener::Memcached => (ip(50_000), ip(11211)),
        };
        self.event(Input::Accepted {
            conn,
            listener,
            peer,
            local,
        });
        conn
    }

    fn handle(&mut self, input: Input) {
        self.trace.push(describe(&input));
        self.engine.handle(self.now, input);
    }

    fn event(&mut self, input: Input) {
        self.handle(input);
        self.turn(&[]);
    }

    /// Executes requests and performs effects until the engine has nothing more to do at this time, then sends output.
    fn turn(&mut self, mut reads: &[(ConnId, &[u8])]) {
        while self.exit_code.is_none() {
            self.execute(std::mem::take(&mut reads));
            let before = self.trace.len();
            while let Some(effect) = self.engine.poll_effect() {
                self.perform(effect);
            }
            while let Some(request) = self.engine.poll_program() {
                self.run_program(request);
            }
            if self.trace.len() == before {
                break;
            }
        }
        while let Some(conn) = self.engine.poll_output() {
            let bytes = self.engine.output(conn).collect::<Vec<_>>().concat();
            self.engine.sent(conn, bytes.len());
            self.sent.entry(conn).or_default().extend(bytes);
        }
        // Sending may have ended a connection.
        while let Some(effect) = self.engine.poll_effect() {
            self.perform(effect);
        }
    }

    fn execute(&mut self, reads: &[(ConnId, &[u8])]) {
        let now = &mut self.now;
        let mut turn = self.engine.receive(reads);
        loop {
            let mut clock = |precision| match precision {
                Precision::Exact => pass(now, 1),
                Precision::Rough => *now,
            };
            while turn.steps(&mut clock) {}
            let Some(pause_us) = turn.stall() else { break };
            pass(now, pause_us);
        }
    }

    fn perform(&mut self, effect: Effect) {
        let line = match effect {
            Effect::Connect {
                conn,
                host,
                port,
                tls,
            } => {
                self.connecting.push(conn);
                format!("connect {host}:{port} tls={tls}")
            }
            Effect::Close { conn } => format!("close {conn:?}"),
            Effect::Disk { op, request } => {
                let result = self.disk.perform(request);
                return self.handle(Input::Disk { op, result });
            }
            Effect::Log { level, text } => format!("log {} {text}", mark(level)),
            Effect::Role(role) => format!("role {role}"),
            Effect::Reconfigured { names } => return self.reconfigure(&names),
            Effect::Delay { conn } => format!("delay {conn:?}"),
            Effect::Purge => "purge".into(),
            Effect::Status(Status::Ready { replica }) => format!("ready replica={replica}"),
            Effect::Status(Status::Stopping) => "stopping".into(),
            Effect::Status(Status::Saving) => "saving".into(),
            Effect::Status(Status::Failed) => "failed to stop".into(),
            Effect::Status(Status::Resumed) => "resumed".into(),
            Effect::Crash(Crash::Assert) => "crash by assertion".into(),
            Effect::Crash(Crash::Panic) => "crash by panic".into(),
            Effect::Crash(Crash::Segfault) => "crash by segfault".into(),
            Effect::Exit { code } => format!("exit {}", self.exit_code.insert(code)),
        };
        self.trace.push(line);
    }

    /// This runtime cannot listen on port 1.
    fn reconfigure(&mut self, names: &[&'static str]) {
        let is_refused = names.contains(&"port") && self.engine.config().port == 1;
        let refused = is_refused.then(|| Refusal {
            name: "port",
            reason: "Unable to listen on this port".into(),
        });
        self.handle(Input::Reconfigured { refused });
    }

    /// Programs run until they are killed.
    fn run_program(&mut self, request: ProgramRequest) {
        let (id, event) = match request {
            ProgramRequest::Run { id, words } => {
                self.trace.push(format!("run {}", words.join(" ")));
                (id, ProgramEvent::Started { process_id: 99 })
            }
            ProgramRequest::Kill { id } => (id, ProgramEvent::Ended { code: 0, signal: 9 }),
        };
        self.handle(Input::Program { id, event });
    }

    /// Lets time pass, with a tick whenever the engine wants one.
    fn advance(&mut self, ms: u64) {
        let end_us = self.now.mono_us + ms * 1000;
        while let Some((timer, at_us)) = self.engine.next_timer() {
            assert_eq!(self.engine.deadline(), Some(at_us));
            if at_us > end_us || self.now.mono_us > end_us || self.exit_code.is_some() {
                break;
            }
            let wait_us = at_us.saturating_sub(self.now.mono_us).max(1);
            pass(&mut self.now, wait_us);
            self.trace.push(format!("timer of {}", owner(timer)));
            self.event(Input::Tick);
        }
        let rest_us = end_us.saturating_sub(self.now.mono_us);
        pass(&mut self.now, rest_us);
    }

    fn read(&mut self, conn: ConnId) -> String {
        String::from_utf8_lossy(&self.sent.remove(&conn).unwrap_or_default()).into()
    }

    /// Sends a line, and returns what has come back 10 ms later.
    fn talk(&mut self, conn: ConnId, line: &str) -> String {
        self.turn(&[(conn, format!("{line}\r\n").as_bytes())]);
        self.advance(10);
        self.read(conn)
    }

    #[track_caller]
    fn assert_traced(&self, start: &str) {
        let is_found = self.trace.iter().any(|line| line.starts_with(start));
        assert!(is_found, "no '{start}' in {:#?}", self.trace);
    }
}

fn pass(now: &mut Now, micros: u64) -> Now {
    let Now { mono_us, unix_us } = now;
    *mono_us += micros;
    *unix_us += micros;
    *now
}

fn mark(level: LogLevel) -> char {
    match level {
        LogLevel::Debug => '.',
        LogLevel::Verbose => '-',
        LogLevel::Notice => '*',
        LogLevel::Warning => '#',
    }
}

fn owner(timer: Timer) -> &'static str {
    match timer {
        Timer::GoOn | Timer::BlockedClient | Timer::BlockedOnKeys | Timer::Pause => "clients",
        Timer::Transfer | Timer::Cluster => "the cluster",
        Timer::Replication | Timer::Stream => "replication",
        Timer::Persistence | Timer::Snapshot | Timer::Load => "files",
        Timer::Sentinel => "the sentinel",
        Timer::Housekeeping => "housekeeping",
    }
}

fn describe(input: &Input) -> String {
    match input {
        Input::Accepted {
            conn,
            listener,
            peer,
            local,
        } => format!("accepted {conn:?} {listener:?} {}", ends(local, peer)),
        Input::Certificate {
            conn,
            names: CertificateNames { common_name, uris },
        } => format!("certificate {conn:?} {common_name:?} {uris:?}"),
        Input::Connected { conn, local, peer } => {
            format!("connected {conn:?} {}", ends(local, peer))
        }
        Input::Closed { conn, reason } => format!("closed {conn:?} {reason}"),
        Input::Disk {
            op: OpId(op),
            result,
        } => format!("disk {} #{op}", outcome(result)),
        Input::Reconfigured { refused } => match refused {
            Some(Refusal { name, reason }) => format!("refused {name}: {reason}"),
            None => "reconfigured".into(),
        },
        Input::Tick => "tick".into(),
        Input::Reload { config, names } => format!("reload {names:?} {}", config.config_file),
        Input::Shutdown { signal } => format!("signal {signal}"),
        Input::Memory(report) => describe_memory(report),
        Input::Threads(report) => describe_threads(report),
        Input::Program { id, event } => match event {
            ProgramEvent::Started { process_id } => format!("started {process_id} #{id}"),
            ProgramEvent::Ended { code, signal } => format!("ended {code} {signal} #{id}"),
        },
        Input::Took { work, micros } => match work {
            Work::Disk => format!("slow disk {micros}"),
            Work::Tick => format!("slow tick {micros}"),
        },
    }
}

fn ends(local: &Address, peer: &Address) -> String {
    let text = |address: &Address| match address {
        Address::Ip(address) => address.to_string(),
        Address::Unix(path) => path.clone(),
    };
    format!("{} {}", text(local), text(peer))
}

fn outcome(result: &Result<DiskReply, DiskError>) -> String {
    match result {
        Ok(DiskReply::Done) => "done".into(),
        Ok(DiskReply::Opened { len }) => format!("opened {len}"),
        Ok(DiskReply::Data(bytes)) => format!("read {}", bytes.len()),
        Ok(DiskReply::Names(names)) => format!("listed {names:?}"),
        Err(DiskError {
            kind,
            written,
            message,
        }) => format!("{kind:?} after {written}: {message}"),
    }
}

fn describe_memory(report: &MemoryReport) -> String {
    let MemoryReport {
        rss_bytes,
        system_bytes,
        cpu_user,
        cpu_sys,
        process_id,
        allocator,
        longest_turn_cpu_us,
        turns:
            TurnReport {
                count,
                total_us,
                requests_us,
                ticks_us,
                longest_us,
            },
    } = report;
    let (memory, cpu) = ((rss_bytes, system_bytes), (cpu_user, cpu_sys));
    let turns = [
        total_us,
        requests_us,
        ticks_us,
        longest_us,
        longest_turn_cpu_us,
    ];
    format!("process {process_id} {allocator} {memory:?} {cpu:?} {count} {turns:?}")
}

fn describe_threads(report: &ThreadsReport) -> String {
    let ThreadsReport {
        active,
        engine_cpu,
        threads,
        places,
    } = report;
    let figures = |thread: &ThreadReport| {
        let ThreadReport {
            clients,
            reads,
            writes,
            cpu_us,
            load_permille,
        } = *thread;
        [clients, reads, writes, cpu_us, load_permille.into()]
    };
    let threads: Vec<_> = threads.iter().map(figures).collect();
    format!("threads {active} {engine_cpu:?} {threads:?} {places:?}")
}

#[test]
fn clients_of_each_listener_are_served() {
    let mut server = Runtime::server("tls-auth-clients-user CN\nuser app on nopass +@all ~*");
    server.assert_traced("ready replica=false");
    let tcp = server.accept(Listener::Tcp);
    assert_eq!(server.talk(tcp, "SET greeting hello"), "+OK\r\n");
    let unix = server.accept(Listener::Unix);
    assert_eq!(server.talk(unix, "GET greeting"), "$5\r\nhello\r\n");
    let memcached = server.accept(Listener::Memcached);
    let item = "VALUE greeting 0 5\r\nhello\r\nEND\r\n";
    assert_eq!(server.talk(memcached, "get greeting"), item);

    let conn = server.accept(Listener::Tls);
    let names = CertificateNames {
        common_name: Some(b"app".to_vec()),
        uris: Vec::new(),
    };
    server.event(Input::Certificate { conn, names });
    assert_eq!(server.talk(conn, "ACL WHOAMI"), "$3\r\napp\r\n");

    assert_eq!(server.talk(unix, "QUIT"), "+OK\r\n");
    server.assert_traced(&format!("close {unix:?}"));
    let reason = String::new();
    server.event(Input::Closed { conn, reason });
    let info = server.talk(tcp, "INFO clients");
    assert!(info.contains("connected_clients:2\r\n"), "{info}");
}

#[test]
fn ticks_end_waits_and_expire_keys() {
    let mut server = Runtime::server("");
    let conn = server.accept(Listener::Tcp);
    assert_eq!(server.talk(conn, "SET key value PX 500"), "+OK\r\n");
    assert_eq!(server.talk(conn, "BLPOP list 1"), "");
    server.advance(900);
    assert_eq!(server.read(conn), "");
    server.advance(200);
    assert_eq!(server.read(conn), "*-1\r\n");
    assert_eq!(server.talk(conn, "DBSIZE"), ":0\r\n");
}

#[test]
fn a_restart_without_shutdown_reads_the_append_only_file() {
    let mut server = Runtime::server("appendonly yes\nappendfsync always");
    let conn = server.accept(Listener::Tcp);
    assert_eq!(server.talk(conn, "RPUSH list a b"), ":2\r\n");
    assert!(server.talk(conn, "BGREWRITEAOF").starts_with('+'));
    server.advance(1000);
    assert_eq!(server.talk(conn, "RPUSH list c"), ":3\r\n");
    let files = server.disk.list("appendonlydir");
    assert!(files.contains(&"appendonly.aof.2.base.rdb".into()));
    let digest = server.engine.digest();

    let mut server = server.restart();
    let conn = server.accept(Listener::Tcp);
    assert_eq!(server.talk(conn, "LINDEX list 2"), "$1\r\nc\r\n");
    assert_eq!(server.engine.digest(), digest);
}

#[test]
fn a_shutdown_ends_the_server_only_with_its_snapshot_saved() {
    let mut server = Runtime::server("save 3600 1");
    let conn = server.accept(Listener::Tcp);
    assert_eq!(server.talk(conn, "HSET hash field value"), ":1\r\n");
    server.disk.is_full = true;
    server.event(Input::Shutdown { signal: "SIGTERM" });
    server.advance(1000);
    server.assert_traced("disk NoSpace");
    server.assert_traced("failed to stop");
    assert_eq!(server.exit_code, None);

    server.disk.is_full = false;
    server.event(Input::Shutdown { signal: "SIGTERM" });
    server.advance(1000);
    server.assert_traced("stopping");
    assert_eq!(server.exit_code, Some(0));
    assert_eq!(server.disk.list("."), ["dump.rdb"]);

    let mut server = server.restart();
    let conn = server.accept(Listener::Tcp);
    assert_eq!(server.talk(conn, "HGET hash field"), "$5\r\nvalue\r\n");
}

#[test]
fn a_replica_connects_until_it_reaches_its_primary() {
    let mut server = Runtime::server("");
    let client = server.accept(Listener::Tcp);
    assert_eq!(server.talk(client, "REPLICAOF primary 7000"), "+OK\r\n");
    server.advance(1000);
    server.assert_traced("role S");
    server.assert_traced("connect primary:7000 tls=false");
    let conn = server.connecting.pop().expect("a first attempt");
    let reason = "Connection refused".into();
    server.event(Input::Closed { conn, reason });
    server.advance(2000);
    let conn = server.connecting.pop().expect("another attempt");
    let (local, peer) = (ip(50_001), ip(7000));
    server.event(Input::Connected { conn, local, peer });
    assert!(server.read(conn).starts_with("*1\r\n$4\r\nPING\r\n"));
}

#[test]
fn the_runtime_takes_part_in_commands_and_configuration() {
    let mut server = Runtime::server("enable-debug-command yes");
    let conn = server.accept(Listener::Tcp);
    let reply = server.talk(conn, "CONFIG SET port 1");
    assert!(reply.contains("Unable to listen on this port"), "{reply}");
    assert_eq!(server.engine.config().port, 6379);
    server.event(Input::Reload {
        config: Box::new(config("timeout 77", false)),
        names: vec!["timeout"],
    });
    assert_eq!(server.engine.config().timeout, 77);

    assert_eq!(server.talk(conn, "MEMORY PURGE"), "+OK\r\n");
    server.assert_traced("purge");
    let before_us = server.now.mono_us;
    assert_eq!(server.talk(conn, "DEBUG SLEEP 2"), "+OK\r\n");
    assert!(server.now.mono_us >= before_us + 2_000_000);
    server.talk(conn, "DEBUG PANIC");
    server.assert_traced("crash by panic");
}

#[test]
fn reports_of_the_runtime_are_shown() {
    let mut server = Runtime::server("latency-monitor-threshold 1\nio-threads 2");
    let conn = server.accept(Listener::Tcp);
    server.event(Input::Memory(MemoryReport {
        rss_bytes: 12_345_678,
        system_bytes: 1 << 30,
        cpu_user: 1.0,
        cpu_sys: 2.0,
        process_id: 4242,
        allocator: "none",
        longest_turn_cpu_us: 5,
        turns: TurnReport {
            count: 1,
            total_us: 9,
            requests_us: 4,
            ticks_us: 3,
            longest_us: 9,
        },
    }));
    let thread = ThreadReport {
        clients: 1,
        reads: 2,
        writes: 3,
        cpu_us: 4,
        load_permille: 5,
    };
    server.event(Input::Threads(ThreadsReport {
        active: true,
        engine_cpu: (0.5, 0.25),
        threads: vec![thread; 2],
        places: vec![1],
    }));
    server.engine.count_defrag(DefragReport {
        running_percent: 10,
        elapsed_us: 100,
        blocks: (31, 1),
        keys: (7, 1),
    });
    server.engine.show_recording(RecordingReport {
        file: "the-recording".into(),
        is_starting: false,
        error: String::new(),
    });
    let info = server.talk(conn, "INFO everything") + &server.talk(conn, "INFO recording");
    for line in [
        "used_memory_rss:12345678\r\n",
        "process_id:4242\r\n",
        "io_threads_active:1\r\n",
        "active_defrag_hits:31\r\n",
        ":the-recording\r\n",
    ] {
        assert!(info.contains(line), "no {line} in {info}");
    }

    assert_eq!(server.talk(conn, "LATENCY LATEST"), "*0\r\n");
    assert_eq!(server.talk(conn, "SET key value PX 500"), "+OK\r\n");
    pass(&mut server.now, 1_000_000);
    server.handle(Input::Tick);
    let (work, micros) = (Work::Tick, 250_000);
    server.event(Input::Took { work, micros });
    let latest = server.talk(conn, "LATENCY LATEST");
    assert!(latest.contains("expire-cycle") && latest.contains(":250\r\n"));
}

#[test]
fn a_checkpoint_is_a_snapshot_from_which_a_server_starts() {
    let mut server = Runtime::server("");
    let conn = server.accept(Listener::Tcp);
    assert_eq!(server.talk(conn, "SADD set a b c"), ":3\r\n");
    assert!(server.engine.can_begin_checkpoint());
    server.engine.begin_checkpoint(server.now);
    let mut data = Vec::new();
    loop {
        match server.engine.checkpoint_step(server.now) {
            Checkpoint::Part(bytes) => data.push(bytes),
            Checkpoint::Last(bytes) => break data.push(bytes),
            Checkpoint::Aborted => panic!("nothing has replaced the data"),
        }
    }
    let (mut disk, file) = (Disk::default(), FileId(0));
    let (path, mode) = ("dump.rdb".into(), OpenMode::Create);
    for request in [
        DiskRequest::Open { file, path, mode },
        DiskRequest::Write { file, data },
    ] {
        assert!(disk.perform(request).is_ok());
    }
    let copy = Runtime::start(config("", false), disk, server.now);
    assert_eq!(copy.engine.digest(), server.engine.digest());
}

#[test]
fn a_sentinel_has_its_script_run_and_killed() {
    let text = "sentinel monitor main 127.0.0.1 7000 1
        sentinel down-after-milliseconds main 1000
        sentinel notification-script main /bin/notify";
    let mut config = config(text, true);
    config.config_file = "/sentinel.conf".into();
    let mut sentinel = Runtime::start(config, Disk::default(), START);
    sentinel.advance(3000);
    sentinel.assert_traced("connect 127.0.0.1:7000");
    sentinel.assert_traced("run /bin/notify +sdown master main");
    sentinel.advance(61_000);
    sentinel.assert_traced("ended 0 9");
}
