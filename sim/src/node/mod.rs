//! A server of the world: an engine with a clock, a disk, a processor and sockets, driven as `io-mio` drives it.
//!
//! Only this module calls the engine. Each turn passes in what has happened, reads what the engine has room for, lets it
//! execute these requests, then runs its timers, applies its effects in order, and sends as much output as the window takes.

mod allocator;
mod inspect;
mod process;
mod program;

pub(crate) use inspect::content_of;
pub use program::Program;
pub(crate) use program::{CONFIG_FILE, config_text};

use crate::bus_damage::{Damage, DamagedBus};
use crate::checkers::recording::Recording;
use crate::disk::Disk;
use crate::network::{EndRef, Host, Network, Notice};
use crate::plain_bus::PlainBus;
use crate::probe::Standing;
use crate::rng::Rng;
use crate::small_set::SmallSet;
use crate::time::{ActiveTime, MS, Micros, NodeClock};
use crate::toy::Toy;
use allocator::Allocator;
use memchr::memmem::Finder;
use process::Process;
use reprise_engine::config::Config;
use reprise_engine::{
    Address, CertificateNames, ConnId, Effect, Engine, Input, Listener, LogLevel, Report, Status,
    Timer,
};
use smallvec::SmallVec;
use std::borrow::Cow;
use std::collections::{BTreeMap, VecDeque};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::ops::Range;
use std::sync::LazyLock;

/// The port on which nodes serve clients.
pub(crate) const PORT: u16 = crate::client::CLIENT_PORT;
/// The port of the cluster bus.
pub(crate) const BUS_PORT: u16 = PORT + 10_000;
/// The port for memcached's clients.
pub(crate) const MEMCACHED_PORT: u16 = 11_211;

/// Finds the command that changes a server's role.
static ROLE_CHANGE: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new("REPLICAOF"));

/// The most bytes that are read from one connection in one turn: as when many are ready, or few. A process keeps to one.
const READ_BYTES: [usize; 2] = [16 << 10, 256 << 10];

/// A process that sleeps wakes up this much later than it asked to, as on Linux.
const TIMER_SLACK_US: Micros = 50;

/// One turn in this many has a step of defragmentation, and a report on waste.
const DEFRAG_TURNS: u32 = 8;

/// With a `metrics-port`, the metrics are read in one turn of this many: a multiple of [`DEFRAG_TURNS`]. That takes as long as
/// a hundred turns.
const SCRAPE_TURNS: u32 = 512;

/// Like `SCRAPE_TURNS`, in the middle of a script or transaction, where no client gets `INFO`.
const SUSPENDED_SCRAPE_TURNS: u32 = 64;

/// How long a step of a script takes once the server is busy: so a few steps make a long script (NODE-10).
const BUSY_STEP_US: Micros = 2_000;

/// How long a step of a long write takes in the middle of a transaction or script: so other clients and faults come
/// meanwhile.
const SUSPENDED_STEP_US: Micros = 1_000;

/// A server.
pub struct Node {
    /// The node's number, which is also its host.
    pub id: u16,
    /// The node's clocks.
    pub clock: NodeClock,
    /// The node's disk, which survives its processes.
    pub disk: Disk,
    /// The node's own disk, while a stranger runs in its place with `disk` (NET-12).
    pub own_disk: Option<Disk>,
    /// What it runs.
    pub program: Program,
    /// How many processes were started.
    pub boots: u32,
    /// Factor by which its commands are slower than normal (NODE-7).
    pub slowness: u32,
    /// Paused until this time (NODE-2).
    pub paused_until: Micros,
    /// When its process was active.
    pub ran: ActiveTime,
    /// When the next wake-up is scheduled.
    pub wake_at: Option<Micros>,
    /// Dies after this many effects and outputs; with its machine if the flag is set.
    pub dies_after: Option<(u32, bool)>,
    /// The node got SIGTERM.
    pub shutdown_requested: bool,
    /// The node has given up a shutdown, and the world has not judged that yet.
    pub shutdown_failed: bool,
    /// An operator has turned the append-only file of its process off, or on and it has no base yet.
    pub log_is_switched: bool,
    /// The last lines of its log.
    pub log: VecDeque<String>,
    /// The node's engines keep a change log and go in single steps, as in the player of a recording.
    pub replays: bool,
    /// How the recording of its process has turned out to be wrong, if the world has not judged that yet.
    pub wrong_recording: Option<String>,
    /// With `record yes`: its checker.
    pub recording: Option<Box<Recording>>,
    /// The hosts of Sentinels.
    pub sentinels: Range<Host>,
    /// The only host that has no certificate (CLI-7).
    pub intruder: Option<Host>,
    /// The nodes that speak the plain cluster bus, and its connections with them or as one of them.
    pub plain_nodes: Vec<u16>,
    plain_links: BTreeMap<EndRef, PlainBus>,
    /// How packets that arrive on its bus are damaged now, and how many of a thousand (NET-13).
    pub bus_fault: Option<(Damage, u32)>,
    /// Chooses the damage, if the plan has any for this node.
    pub bus_damage: Option<Rng>,
    damaged_links: BTreeMap<EndRef, DamagedBus>,
    /// See [`Node::refuse_room`].
    room_refusals: u64,
    allocator: Allocator,
    process: Option<Process>,
    seeds: Rng,
    inbox: Vec<Input>,
    readable: SmallSet<EndRef>,
    /// Connections with bytes for which the engine had no room.
    unread: SmallSet<EndRef>,
    /// As with I/O threads, it reads its clients without asking the engine for room.
    reads_ahead: bool,
    /// The size of a read, from [`READ_BYTES`].
    read_bytes: usize,
    closed: Vec<(EndRef, &'static str)>,
    conns: BTreeMap<EndRef, ConnId>,
    ends: BTreeMap<ConnId, EndRef>,
    writers: SmallSet<ConnId>,
    free_slots: Vec<u32>,
    slots: u32,
    serial: u32,
    busy_until: Micros,
    /// When the process wants its next tick, by its own clock.
    deadline: Option<u64>,
    turns: u32,
}

/// The result of a turn.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum TurnResult {
    /// The node continues to run.
    Alive,
    /// The node reached the point where a fault ends it.
    Died,
    /// The engine ended the process with this code.
    Exited(i32),
}

/// The parts of the world that a node uses.
pub(crate) struct NodeContext<'a> {
    /// World time.
    pub now: Micros,
    /// The network.
    pub net: &'a mut Network,
    /// Random execution times of commands.
    pub cpu: &'a mut Rng,
    /// Records the state of the node, and returns the stamp for the bytes that it sends.
    pub stamp: &'a mut dyn FnMut(Standing) -> u32,
    /// When the disk will answer.
    pub disk_due: &'a mut Vec<Micros>,
    /// Called with all bytes that the node sends, with connection and receiver.
    pub sniff: &'a mut dyn FnMut(EndRef, Host, &[u8]),
    /// Called with all bytes that the node has read, with connection and sender.
    pub read: &'a mut dyn FnMut(EndRef, Host, &[u8]),
    /// Called with each log line.
    pub story: &'a mut dyn FnMut(LogLevel, &str),
}

impl Node {
    /// A node whose process is not started.
    pub fn new(id: u16, clock: NodeClock, disk: Disk, program: Program, seeds: Rng) -> Node {
        Node {
            id,
            clock,
            disk,
            own_disk: None,
            program,
            boots: 0,
            slowness: 1,
            paused_until: 0,
            ran: ActiveTime::default(),
            wake_at: None,
            dies_after: None,
            shutdown_requested: false,
            shutdown_failed: false,
            log_is_switched: false,
            log: VecDeque::new(),
            replays: false,
            wrong_recording: None,
            recording: None,
            sentinels: 0..0,
            intruder: None,
            plain_nodes: Vec::new(),
            plain_links: BTreeMap::new(),
            bus_fault: None,
            bus_damage: None,
            damaged_links: BTreeMap::new(),
            room_refusals: 0,
            allocator: Allocator::new(0),
            process: None,
            seeds,
            inbox: Vec::new(),
            readable: SmallSet::default(),
            unread: SmallSet::default(),
            reads_ahead: false,
            read_bytes: 0,
            closed: Vec::new(),
            conns: BTreeMap::new(),
            ends: BTreeMap::new(),
            writers: SmallSet::default(),
            free_slots: Vec::new(),
            slots: 0,
            serial: 0,
            busy_until: 0,
            deadline: None,
            turns: 0,
        }
    }

    /// Whether it has persistence.
    pub(crate) fn persists(&self) -> bool {
        match &self.program {
            program @ Program::Engine(_) => {
                program.directive("appendonly") == Some("yes")
                    || program
                        .directive("save")
                        .is_some_and(|points| points != "\"\"")
            }
            Program::Sentinel(_) => false,
            Program::Toy(_) => true,
        }
    }

    /// Whether an operator has turned off the append-only file, which the next process will load.
    pub(crate) fn has_log_off(&self) -> bool {
        self.log_is_switched
            && matches!(&self.process, Some(Process::Engine(engine)) if !engine.config().appendonly)
    }

    /// Whether it is a Sentinel, which has no data.
    pub(crate) fn is_sentinel(&self) -> bool {
        matches!(self.program, Program::Sentinel(_))
    }

    /// Whether it is the witness of a group, which has no data either.
    pub(crate) fn is_witness(&self) -> bool {
        self.program.directive("group-witness").is_some()
    }

    /// Whether a stranger runs in its place. That shows the checkers no data, role or view.
    pub(crate) fn is_stranger(&self) -> bool {
        self.own_disk.is_some()
    }

    /// Whether its process runs.
    pub(crate) fn running(&self) -> bool {
        self.process.is_some()
    }

    /// Starts a process.
    pub(crate) fn boot(&mut self, now: Micros, net: &mut Network) {
        let local = self.clock.now(now);
        let seed = self.seeds.seed32();
        self.boots += 1;
        self.allocator = Allocator::new(u64::from_le_bytes(std::array::from_fn(|at| seed[8 + at])));
        self.reads_ahead = seed[1].is_multiple_of(4);
        self.read_bytes = READ_BYTES[usize::from(seed[2] % 2)];
        self.process = Some(match &self.program {
            Program::Toy(bug) => Process::Toy(Box::new(Toy::new(*bug))),
            Program::Engine(_) | Program::Sentinel(_) => {
                let config = self.config(seed[0]);
                let rng = || Rng::from_state(self.seeds.next_u64());
                self.recording = config.record.then(rng).map(Recording::new).map(Box::new);
                // Without author tags a run must not depend on whether there is a change log.
                let has_author_tags = config.record && !seed[4].is_multiple_of(4);
                let mut engine = Box::new(Engine::new(config, seed, local));
                match has_author_tags {
                    true => engine.handle(local, Input::Report(Report::AllowsAuthorTags)),
                    false => engine.log_changes(self.replays),
                }
                // Only some: a mirror always listens, and the store also has to begin and stop giving notices.
                if seed[3].is_multiple_of(2) {
                    engine.keep_mirror();
                }
                Process::Engine(engine)
            }
        });
        self.refuse_room(self.room_refusals);
        self.deadline = self.process.as_ref().and_then(Process::deadline);
        self.busy_until = now;
        self.ran = ActiveTime::begin(now);
        (self.shutdown_requested, self.shutdown_failed) = (false, false);
        self.log_is_switched = false;
        net.listen(self.id, &[PORT, BUS_PORT, MEMCACHED_PORT]);
    }

    /// Drops the process and its memory. The caller informs disk and network.
    pub(crate) fn stop(&mut self) {
        self.process = None;
        self.recording = None;
        self.inbox.clear();
        self.readable.clear();
        self.unread.clear();
        self.closed.clear();
        self.conns.clear();
        self.plain_links.clear();
        self.damaged_links.clear();
        self.ends.clear();
        self.writers.clear();
        self.free_slots.clear();
        self.slots = 0;
        self.wake_at = None;
        self.dies_after = None;
    }

    /// When it can handle an event that arrives now: later if it is busy or paused.
    pub(crate) fn ready_at(&self, now: Micros) -> Micros {
        now.max(self.busy_until).max(self.paused_until)
    }

    /// Handles an answer of its disk. Returns when the next one is due.
    pub(crate) fn on_disk(&mut self, now: Micros) -> Option<Micros> {
        let (op, result, next) = self.disk.complete(now)?;
        self.inbox.push(Input::Disk { op, result });
        next
    }

    /// Makes this process and later ones find no room for some writes (MEM-2): see [`Engine::refuse_room`].
    pub(crate) fn refuse_room(&mut self, pattern: u64) {
        let before = std::mem::replace(&mut self.room_refusals, pattern);
        if let Some(Process::Engine(engine)) = &mut self.process
            && before | pattern != 0
        {
            engine.refuse_room(pattern);
        }
    }

    /// Sends SIGTERM.
    pub(crate) fn shutdown(&mut self) {
        self.shutdown_requested = true;
        self.inbox.push(Input::Shutdown { signal: "SIGTERM" });
    }

    /// Edits the file and sends SIGHUP: the directives that it starts with get the values that a new process would have.
    pub(crate) fn reload(&mut self) {
        if let Program::Engine(directives) | Program::Sentinel(directives) = &self.program {
            self.reload_directives(&Vec::from_iter(directives.iter().map(|(name, _)| *name)));
        }
    }

    /// Gives all directives the values that a new process would have.
    pub(crate) fn restore_settings(&mut self) {
        self.reload_directives(&Vec::from_iter(Config::names()));
    }

    /// SIGHUP applies only what was edited, so the file first gets the running values of these directives.
    fn reload_directives(&mut self, edited: &[&'static str]) {
        let (Some(Process::Engine(engine)), true) = (&self.process, self.running()) else {
            return;
        };
        let mut last = self.config(0);
        if !edited.contains(&"long-command-step") {
            last.long_command_step = engine.config().long_command_step;
        }
        let mut first = last.clone();
        let differs = |name: &&str| {
            let directive = reprise_engine::config::Directive::find(name.as_bytes());
            directive.is_some_and(|it| !it.is_same(&last, engine.config()))
        };
        let differing = Vec::from_iter(edited.iter().copied().filter(differs));
        first.restore(engine.config(), &differing);
        for config in [first, last].map(Box::new) {
            let names = Config::names().collect();
            self.inbox.push(Input::Reload { config, names });
        }
    }

    fn config(&self, chance: u8) -> Config {
        let files = self.disk.visible_image();
        let file = files.get(CONFIG_FILE).map(|text| &text[..]);
        self.program.config(file, chance)
    }

    /// Handles an event of one of its connections.
    pub(crate) fn on_notice(
        &mut self,
        now: Micros,
        net: &mut Network,
        end: EndRef,
        notice: &Notice,
    ) {
        if self.process.is_none() {
            return;
        }
        match *notice {
            Notice::Accepted {
                port,
                peer,
                peer_port,
            } => {
                let slot = self.free_slots.pop().unwrap_or_else(|| {
                    self.slots += 1;
                    self.slots - 1
                });
                self.serial += 1;
                let conn = ConnId::accepted(slot, self.serial);
                self.conns.insert(end, conn);
                self.ends.insert(conn, end);
                let listener = match port {
                    BUS_PORT => Listener::Bus,
                    MEMCACHED_PORT => Listener::Memcached,
                    _ => Listener::Tcp,
                };
                let has_certificate = listener != Listener::Bus
                    && self.intruder != Some(peer)
                    // (The servers of a group have their password.)
                    && (peer >= self.sentinels.end || self.program.directive("group").is_none())
                    && self.program.directive("tls-auth-clients-user").is_some();
                let (peer, local) = (address(net, peer, peer_port), address(net, self.id, port));
                self.inbox.push(Input::Accepted {
                    conn,
                    listener,
                    peer,
                    local,
                });
                if has_certificate {
                    let names = CertificateNames {
                        common_name: Some(b"default".into()),
                        uris: Vec::new(),
                    };
                    self.inbox.push(Input::Certificate { conn, names });
                }
            }
            Notice::Connected => {
                if let (Some(&conn), Some(peer)) = (self.conns.get(&end), net.peer_host(end)) {
                    let (port, own_port) = net.ports(end);
                    let (local, peer) = (address(net, self.id, own_port), address(net, peer, port));
                    self.inbox.push(Input::Connected { conn, local, peer });
                }
            }
            Notice::Readable => {
                self.readable.insert(end);
            }
            Notice::Writable => {
                if let Some(&conn) = self.conns.get(&end) {
                    self.writers.insert(conn);
                }
            }
            Notice::Closed { reason } => {
                if self.conns.contains_key(&end) {
                    self.closed.push((end, reason));
                } else {
                    net.close(now, end);
                }
            }
        }
    }

    /// Runs one turn of the event loop.
    pub(crate) fn wake(&mut self, machine: &mut NodeContext<'_>) -> TurnResult {
        self.ran.mark(machine.now);
        let Some(mut process) = self.process.take() else {
            return TurnResult::Alive;
        };
        let turned = self.turn(&mut process, machine);
        let pause_us = self.recording.as_ref().and_then(|r| r.pause_us());
        let next_step = pause_us.map(|us| self.clock.now(self.busy_until).mono_us + us);
        self.deadline = process.deadline().into_iter().chain(next_step).min();
        if self.log_is_switched
            && matches!(&process, Process::Engine(engine) if engine.has_whole_log())
        {
            self.log_is_switched = false;
        }
        self.process = Some(process);
        turned
    }

    fn turn(&mut self, process: &mut Process, machine: &mut NodeContext<'_>) -> TurnResult {
        let cost = |cpu: &mut Rng, slowness: u32| (1 + cpu.exponential(4)) * u64::from(slowness);
        let mut at = machine.now;
        let now = self.clock.now(at);
        (self.inbox.drain(..)).for_each(|input| process.handle(now, input));
        self.turns += 1;
        if let Process::Engine(engine) = process
            && self.turns.is_multiple_of(DEFRAG_TURNS)
        {
            // Defragmentation must not be noticed, whatever it moves and whenever.
            engine.defragment(1, &|_| true, &mut Default::default());
            self.allocator.report(engine, now);
            let period = match engine.is_suspended() {
                true => SUSPENDED_SCRAPE_TURNS,
                false => SCRAPE_TURNS,
            };
            if self.turns.is_multiple_of(period) && engine.config().metrics_port != 0 {
                std::hint::black_box((engine.metrics(now), engine.crash_report()));
            }
        }
        let mut taken = SmallVec::<_, 4>::new();
        let mut reads = SmallVec::<(ConnId, Cow<'_, [u8]>), 4>::new();
        self.readable.extend(std::mem::take(&mut self.unread));
        let mut waiting = std::mem::take(&mut self.readable).into_iter();
        while let Some(end) = waiting.next() {
            let Some(&conn) = self.conns.get(&end) else {
                continue;
            };
            let bytes = machine.net.readable(end);
            let room = match self.reads_ahead && !conn.is_outgoing() {
                true => self.read_bytes,
                false => process.room(conn, self.read_bytes),
            };
            if room == 0 {
                self.unread.insert(end);
            }
            let bytes = &bytes[..bytes.len().min(room)];
            // Checkers see a node's role only at the end of a turn. After a pause, several role changes may be queued
            // with writes between them, so each role change gets a turn of its own.
            let from_sentinel = machine.net.peer_host(end);
            let from_sentinel = from_sentinel.is_some_and(|peer| self.sentinels.contains(&peer));
            let changes_role = from_sentinel && !self.is_sentinel()
                || machine.net.ports(end).0 != BUS_PORT && ROLE_CHANGE.find(bytes).is_some();
            if changes_role && !reads.is_empty() {
                self.readable.insert(end);
                self.readable.extend(waiting);
                break;
            }
            if !bytes.is_empty() {
                reads.push((conn, self.as_arrived(machine.net, end, bytes)));
                taken.push((end, bytes.len()));
            }
            if changes_role {
                self.readable.extend(waiting);
                break;
            }
        }
        let slices: SmallVec<_, 4> = reads.iter().map(|(conn, b)| (*conn, &**b)).collect();
        let stall = process.receive(&slices, self.replays, || {
            at += cost(machine.cpu, self.slowness);
            self.clock.now(at)
        });
        drop(slices);
        drop(reads);
        at += stall.unwrap_or(0);
        let now = self.clock.now(at);
        if process.deadline().is_some_and(|due| due <= now.mono_us) {
            process.handle(now, Input::Tick);
        }
        at += match process {
            Process::Engine(engine) if engine.is_busy() => BUSY_STEP_US,
            Process::Engine(engine) if engine.is_suspended() && engine.has_long_command() => {
                SUSPENDED_STEP_US
            }
            _ => 0,
        };
        for (end, n) in taken {
            let peer = machine.net.peer_host(end).unwrap_or(self.id);
            (machine.read)(end, peer, &machine.net.readable(end)[..n]);
            machine.net.consume(end, n);
            if !machine.net.readable(end).is_empty() {
                self.readable.insert(end);
            }
        }
        for (end, reason) in std::mem::take(&mut self.closed) {
            if !self.can_report_end(process, end) {
                self.closed.push((end, reason));
            } else if let Some(conn) = self.remove_conn(end) {
                process.handle(
                    self.clock.now(at),
                    Input::Closed {
                        conn,
                        reason: reason.to_owned(),
                    },
                );
                machine.net.close(at, end);
            }
        }
        if let (Some(recording), Process::Engine(engine)) = (&mut self.recording, &mut *process)
            && let Err(why) = recording.update(engine, self.clock.now(at))
        {
            engine.handle(self.clock.now(at), Input::AbortCheckpoint);
            (self.wrong_recording, self.recording) = (Some(why), None);
        }
        let turned = self.drain(process, machine, at);
        self.busy_until = at;
        turned
    }

    /// The process learns that a connection has ended after the bytes that came before, and after its work for them.
    fn can_report_end(&self, process: &Process, end: EndRef) -> bool {
        let is_served = |conn: &ConnId| process.works_for(*conn);
        !self.readable.contains(&end)
            && !self.unread.contains(&end)
            && !self.conns.get(&end).is_some_and(is_served)
    }

    /// The next bytes of a connection, as the process gets them.
    fn as_arrived<'a>(&mut self, net: &Network, end: EndRef, bytes: &'a [u8]) -> Cow<'a, [u8]> {
        let is_end = |node: &u16| *node == self.id || Some(*node) == net.peer_host(end);
        if self.plain_nodes.iter().any(is_end) && net.ports(end).0 == BUS_PORT {
            self.plain_links.entry(end).or_default();
        }
        let bytes: Cow<'a, [u8]> = match self.plain_links.get_mut(&end) {
            Some(bus) => bus.pass(bytes).into(),
            None => bytes.into(),
        };
        match &mut self.bus_damage {
            Some(rng) if net.ports(end).0 == BUS_PORT => {
                let new = || DamagedBus::new(Rng::from_state(rng.next_u64()));
                self.damaged_links
                    .entry(end)
                    .or_insert_with(new)
                    .pass(&bytes, self.bus_fault)
                    .into()
            }
            _ => bytes,
        }
    }

    fn drain(
        &mut self,
        process: &mut Process,
        machine: &mut NodeContext<'_>,
        at: Micros,
    ) -> TurnResult {
        let mut turned = TurnResult::Alive;
        loop {
            // Sending may cause new effects: a connection is closed after its last reply.
            let mut quiet = true;
            while let Some(effect) = process.poll_effect() {
                quiet = false;
                if self.dies_now() {
                    return TurnResult::Died;
                }
                if let Some(code) = self.apply_effect(effect, machine, at) {
                    turned = TurnResult::Exited(code);
                }
            }
            let stamp = (machine.stamp)(process.standing());
            let mut outputs: SmallVec<ConnId, 8> = SmallVec::new();
            outputs.extend(std::mem::take(&mut self.writers));
            process.add_outputs(&mut outputs);
            for conn in outputs {
                quiet = false;
                if self.dies_now() {
                    return TurnResult::Died;
                }
                if let Some(&end) = self.ends.get(&conn) {
                    let peer = machine.net.peer_host(end).unwrap_or(self.id);
                    process.write(conn, |bytes| {
                        let n = machine.net.send(at, end, bytes, stamp);
                        (machine.sniff)(end, peer, &bytes[..n]);
                        n
                    });
                }
            }
            if turned != TurnResult::Alive || quiet {
                return turned;
            }
        }
    }

    fn dies_now(&mut self) -> bool {
        match &mut self.dies_after {
            Some((0, _)) => true,
            Some((left, _)) => {
                *left -= 1;
                false
            }
            None => false,
        }
    }

    fn apply_effect(
        &mut self,
        effect: Effect,
        machine: &mut NodeContext<'_>,
        at: Micros,
    ) -> Option<i32> {
        match effect {
            Effect::Connect {
                conn, host, port, ..
            } => match number_of(&host) {
                Some(address) => {
                    let host = machine.net.host_at(address).unwrap_or(Host::MAX);
                    let end = machine.net.connect(at, self.id, host, port);
                    self.conns.insert(end, conn);
                    self.ends.insert(conn, end);
                }
                None => {
                    let reason = format!("No such host: {host}");
                    self.inbox.push(Input::Closed { conn, reason });
                }
            },
            Effect::Close { conn } => {
                if let Some(end) = self.ends.get(&conn).copied() {
                    self.remove_conn(end);
                    machine.net.close(at, end);
                }
            }
            Effect::Disk { op, request } => {
                machine.disk_due.extend(self.disk.submit(at, op, request))
            }
            Effect::Log { level, text } => {
                (machine.story)(level, &text);
                self.log.push_back(text);
                if self.log.len() > 40 {
                    self.log.pop_front();
                }
            }
            Effect::Reconfigured { names } => {
                self.log_is_switched |= names.contains(&"appendonly");
                self.inbox.push(Input::Reconfigured { refused: None });
            }
            Effect::Status(status) => self.shutdown_failed |= status == Status::Failed,
            Effect::Role(_)
            | Effect::Delay { .. }
            | Effect::Purge
            | Effect::Crash(_)
            | Effect::Program(_)
            | Effect::History(_) => {}
            Effect::Exit { code } => return Some(code),
        }
        None
    }

    fn remove_conn(&mut self, end: EndRef) -> Option<ConnId> {
        let conn = self.conns.remove(&end)?;
        self.ends.remove(&conn);
        self.plain_links.remove(&end);
        self.damaged_links.remove(&end);
        self.readable.remove(&end);
        self.unread.remove(&end);
        self.writers.remove(&conn);
        self.closed.retain(|(closed, _)| *closed != end);
        if !conn.is_outgoing() {
            self.free_slots.push(conn.index() as u32);
        }
        Some(conn)
    }

    /// When to run the next turn, if there is a reason to.
    pub(crate) fn next_wake(&self, now: Micros) -> Option<Micros> {
        let process = self.process.as_ref()?;
        let has_room = |end| process.room(self.conns[end], self.read_bytes) > 0;
        let at_once = !self.writers.is_empty()
            || !self.inbox.is_empty()
            || !self.readable.is_empty()
            || self.unread.iter().any(has_room)
            || (self.closed.iter()).any(|(end, _)| self.can_report_end(process, *end));
        let due = match self.deadline {
            _ if at_once => now,
            Some(due) => match self.clock.world_at(due) {
                due if due > self.busy_until + MS => due + TIMER_SLACK_US,
                due => due,
            },
            None => return None,
        };
        Some(self.ready_at(due.max(now + u64::from(!at_once))))
    }

    /// A timer of its engine that is due at once after the last turn.
    pub(crate) fn due_timer(&self) -> Option<Timer> {
        let is_due = self.deadline? <= self.clock.now(self.busy_until).mono_us + 1;
        match &self.process {
            Some(Process::Engine(engine)) if is_due => Some(engine.next_timer()?.0),
            _ => None,
        }
    }
}

/// The number of an address; they are counted from 10.0.0.1.
fn number_of(host: &str) -> Option<u16> {
    let address: Ipv4Addr = host.parse().ok()?;
    let [10, 0, high, low] = address.octets() else {
        return None;
    };
    (u16::from(high) << 8 | u16::from(low)).checked_sub(1)
}

/// The address with this number: at first, that of the host with this number.
pub(crate) fn ip(number: u16) -> Ipv4Addr {
    let [high, low] = (number + 1).to_be_bytes();
    Ipv4Addr::new(10, 0, high, low)
}

fn address(net: &Network, host: Host, port: u16) -> Address {
    Address::Ip(SocketAddr::new(IpAddr::V4(ip(net.address_of(host))), port))
}
