//! Servers with the real recorder and the real planner, on a network without delays.
//!
//! The recorder and the planner have threads and files. The clock stands still while they work, so a seed still decides all that
//! the engines see.

use reprise_engine::config::Config;
use reprise_engine::config::file::Loader;
use reprise_engine::{Address, ConnId, Effect, Input, Listener, Now};
use reprise_record::Recorded;
use reprise_resp::encode_request;
use reprise_sim::resp::{self, Reply};
use reprise_sim::rng::Rng;
use reprise_test_disk::{Disk, Loss};
use reprise_undo::{Historian, Process};
use std::collections::{BTreeMap, VecDeque};
use std::fs::File;
use std::thread;
use std::time::Duration;
use tempfile::TempDir;

const PORT: u16 = 6379;

/// A reply that takes longer than this, in simulated microseconds, never comes.
const PATIENCE_US: u64 = 30_000_000;

/// A connection of the test's own.
#[derive(Clone, Copy)]
pub(crate) struct Client(usize);

/// What is at the other end of a server's connection.
#[derive(Clone, Copy)]
enum Peer {
    Server(usize, ConnId),
    Client(usize),
}

enum Event {
    Input(Input),
    Bytes(ConnId, Vec<u8>),
}

struct Running {
    engine: Recorded,
    historian: Historian,
    events: VecDeque<Event>,
    peers: BTreeMap<ConnId, Peer>,
    accepted: u32,
}

/// What survives a process: its data files in memory, and its recording in a directory.
struct Machine {
    config: Config,
    disk: Disk,
    dir: TempDir,
    running: Option<Running>,
}

pub(crate) struct Rig {
    pub(crate) now: Now,
    seeds: Rng,
    machines: Vec<Machine>,
    /// For each client: its server, its connection there, and the bytes that it has not read.
    clients: Vec<(usize, ConnId, Vec<u8>)>,
}

fn address(host: usize, port: u16) -> Address {
    Address::Ip(([10, 0, 0, host as u8 + 1], port).into())
}

impl Rig {
    /// Starts servers with these directives, one in a line. Their addresses are 10.0.0.1, 10.0.0.2 and so on.
    pub(crate) fn start(servers: usize, directives: &str, seeds: Rng) -> Rig {
        let machine = |_| {
            let mut loader = Loader::new(Config::default());
            for (number, line) in directives.lines().enumerate() {
                let _ = loader.line(number + 1, line.as_bytes()).unwrap();
            }
            let (mut config, dir) = (loader.finish().unwrap(), tempfile::tempdir().unwrap());
            config.dir.0 = dir.path().to_str().unwrap().into();
            Machine {
                config,
                disk: Disk::default(),
                dir,
                running: None,
            }
        };
        let mut rig = Rig {
            now: Now {
                mono_us: 1,
                unix_us: 1_700_000_000_000_000,
            },
            seeds,
            machines: (0..servers).map(machine).collect(),
            clients: Vec::new(),
        };
        (0..servers).for_each(|server| rig.boot(server));
        rig
    }

    pub(crate) fn boot(&mut self, server: usize) {
        let (machine, seed) = (&mut self.machines[server], self.seeds.seed32());
        let mut engine = Recorded::new(machine.config.clone(), seed, self.now, |_| {}).unwrap();
        let process = Process {
            resident_bytes: Box::new(|| 0),
            purge: || {},
        };
        let test = thread::current();
        let historian = Historian::new(&mut engine, process, move || test.unpark(), || {});
        machine.running = Some(Running {
            engine,
            historian,
            events: VecDeque::new(),
            peers: BTreeMap::new(),
            accepted: 0,
        });
        self.settle();
    }

    /// Ends a process as a crash does: without a word to anybody, but with its recording complete.
    pub(crate) fn crash(&mut self, server: usize) {
        let mut running = self.machines[server].running.take().expect("it runs");
        running.engine.end_recording();
        (running.peers.values()).for_each(|peer| self.close(*peer));
        drop(running);
        let machine = &mut self.machines[server];
        machine.disk.crash(Loss::Nothing);
        // The thread that writes the recording holds this lock until it has ended.
        let recording = File::open(machine.dir.path().join("recording"));
        recording.unwrap().lock().unwrap();
    }

    pub(crate) fn is_up(&self, server: usize) -> bool {
        self.machines[server].running.is_some()
    }

    pub(crate) fn connect(&mut self, server: usize) -> Client {
        let client = self.clients.len();
        let conn = self.accept(
            server,
            address(100, 5000 + client as u16),
            Peer::Client(client),
        );
        self.clients
            .push((server, conn.expect("it runs"), Vec::new()));
        Client(client)
    }

    /// Sends a command, and lets time pass until it has its reply.
    pub(crate) fn call(&mut self, Client(client): Client, words: &[impl AsRef<[u8]>]) -> Reply {
        let ((server, conn, _), mut request) = (&self.clients[client], Vec::new());
        encode_request(&mut request, words);
        self.send(*server, Event::Bytes(*conn, request));
        let limit_us = self.now.mono_us + PATIENCE_US;
        self.advance(10);
        loop {
            self.settle();
            let unread = &mut self.clients[client].2;
            if let Some((reply, len)) = resp::parse(unread).unwrap() {
                unread.drain(..len);
                return reply;
            }
            assert!(self.now.mono_us < limit_us, "no reply comes");
            self.advance_to_deadline(limit_us);
        }
    }

    pub(crate) fn pass(&mut self, ms: u64) {
        let end_us = self.now.mono_us + ms * 1000;
        while self.now.mono_us < end_us {
            self.advance_to_deadline(end_us);
            self.settle();
        }
    }

    fn advance(&mut self, us: u64) {
        self.now.mono_us += us;
        self.now.unix_us += us;
    }

    fn advance_to_deadline(&mut self, limit_us: u64) {
        let engines = self.machines.iter().filter_map(|it| it.running.as_ref());
        let deadlines = engines.filter_map(|it| it.engine.deadline());
        let next_us = deadlines.fold(limit_us, u64::min);
        self.advance(next_us.saturating_sub(self.now.mono_us).max(1));
    }

    /// Runs turns until nothing is on its way, and no question about a recording is open.
    fn settle(&mut self) {
        loop {
            (0..self.machines.len()).for_each(|server| self.turn(server));
            let mut all = self.machines.iter().filter_map(|it| it.running.as_ref());
            if all.clone().any(|it| !it.events.is_empty()) {
                continue;
            }
            if !all.any(|it| it.historian.is_busy()) {
                return;
            }
            // A question may wait for a snapshot of the recording, whose steps the turns make.
            thread::park_timeout(Duration::from_millis(1));
        }
    }

    /// One turn of a server's loop, with at most one event.
    fn turn(&mut self, server: usize) {
        let now = self.now;
        let Some(running) = &mut self.machines[server].running else {
            return;
        };
        let engine = &mut running.engine;
        (running.historian).give_answers(engine, now, |warning| panic!("{warning}"));
        let read = match running.events.pop_front() {
            Some(Event::Bytes(conn, bytes)) => {
                running.peers.contains_key(&conn).then_some((conn, bytes))
            }
            Some(Event::Input(input)) => {
                if let Input::Closed { conn, .. } = &input {
                    running.peers.remove(conn);
                }
                engine.handle(now, input);
                None
            }
            None => None,
        };
        let reads = Vec::from_iter(read.iter().map(|(conn, bytes)| (*conn, &bytes[..])));
        let mut turn = engine.receive(&reads);
        while turn.steps(|_| now) {}
        drop(turn);
        if engine.deadline().is_some_and(|due| due <= now.mono_us) {
            engine.handle(now, Input::Tick);
        }
        drop(engine.record(now));
        while self.perform_effect(server) || self.send_output(server) {}
    }

    fn running(&mut self, server: usize) -> &mut Running {
        self.machines[server].running.as_mut().expect("it runs")
    }

    /// False if there is none.
    fn perform_effect(&mut self, server: usize) -> bool {
        let Some(effect) = self.running(server).engine.poll_effect() else {
            return false;
        };
        let input = match effect {
            Effect::Disk { op, request } => {
                let result = self.machines[server].disk.perform(&request);
                Input::Disk { op, result }
            }
            Effect::Connect { conn, host, .. } => {
                let other = host
                    .strip_prefix("10.0.0.")
                    .unwrap()
                    .parse::<usize>()
                    .unwrap()
                    - 1;
                let (local, peer) = (address(server, 40_000), address(other, PORT));
                match self.accept(other, local.clone(), Peer::Server(server, conn)) {
                    Some(end) => {
                        (self.running(server).peers).insert(conn, Peer::Server(other, end));
                        Input::Connected { conn, local, peer }
                    }
                    None => Input::Closed {
                        conn,
                        reason: "Connection refused".into(),
                    },
                }
            }
            Effect::Reconfigured { .. } => Input::Reconfigured { refused: None },
            Effect::Close { conn } => {
                let peer = self.running(server).peers.remove(&conn);
                peer.into_iter().for_each(|peer| self.close(peer));
                return true;
            }
            Effect::History(task) => {
                let running = self.running(server);
                running.historian.perform(&mut running.engine, task);
                return true;
            }
            Effect::Exit { code } => panic!("server {server} has ended with {code}"),
            _ => return true,
        };
        self.send(server, Event::Input(input));
        true
    }

    /// False if there is none.
    fn send_output(&mut self, server: usize) -> bool {
        let running = self.running(server);
        let Some(conn) = running.engine.poll_output() else {
            return false;
        };
        let mut bytes = Vec::new();
        // (The engine shows only a limited number of pieces at a time.)
        loop {
            let before = bytes.len();
            bytes.extend(running.engine.output(conn).flatten());
            if bytes.len() == before {
                break;
            }
            running.engine.sent(conn, bytes.len() - before);
        }
        match running.peers.get(&conn).copied() {
            Some(Peer::Server(other, end)) if !bytes.is_empty() => {
                self.send(other, Event::Bytes(end, bytes))
            }
            Some(Peer::Client(client)) => self.clients[client].2.extend(bytes),
            _ => {}
        }
        true
    }

    fn send(&mut self, server: usize, event: Event) {
        if let Some(running) = &mut self.machines[server].running {
            running.events.push_back(event);
        }
    }

    /// `None` if the server is down.
    fn accept(&mut self, server: usize, from: Address, peer: Peer) -> Option<ConnId> {
        let running = self.machines[server].running.as_mut()?;
        running.accepted += 1;
        let conn = ConnId::accepted(running.accepted, 0);
        running.peers.insert(conn, peer);
        running.events.push_back(Event::Input(Input::Accepted {
            conn,
            listener: Listener::Tcp,
            peer: from,
            local: address(server, PORT),
        }));
        Some(conn)
    }

    fn close(&mut self, peer: Peer) {
        if let Peer::Server(server, conn) = peer {
            let reason = "Connection reset by peer".into();
            self.send(server, Event::Input(Input::Closed { conn, reason }));
        }
    }
}
