//! The poll loop. Each wake-up is one turn:
//!
//! ```text
//! wait → record events → disk answers, new connections
//!      → read all ready sockets into one arena, and take what I/O threads have read
//!      → the engine executes all requests as one batch → apply effects, among them the write to the append-only file
//!      → one send for each connection with output, or one batch of output for each I/O thread
//! ```

mod accept;
mod reconfigure;
mod reload;

use crate::allocator;
use crate::args::Sources;
use crate::clock::Clock;
use crate::connect;
use crate::conns::{Conn, ConnectionIds, Stream};
use crate::container;
use crate::crash;
use crate::defrag::Defrag;
use crate::disk::{Answered, DiskThread};
use crate::gateways::Gateways;
use crate::gather::Gather;
use crate::listen::Open;
use crate::log::{Logger, words};
use crate::metrics::Endpoint;
use crate::oom::OomScore;
use crate::pages::Pages;
use crate::prefault;
use crate::pressure::Pressure;
use crate::programs::Programs;
use crate::purge::{self, Purger};
use crate::report::{INTERVAL_US, Reporter, TurnMeter};
use crate::resolver::{Destination, Resolver};
use crate::signals::Signals;
use crate::sockets::{Arena, EndedConnection, Sockets};
use crate::supervise::Supervisor;
use crate::threads::{IoThreads, MOVES, ThreadEvent};
use crate::title::Title;
use crate::tls::{FileWatch, Tls, TlsStream};
use crate::yields::Yields;
use mio::event::Event;
use mio::{Events, Interest, Token, Waker};
use reprise_engine::{
    ConnId, DiskRequest, Effect, Input, Listener, Now, Report, Status, ThreadReport, Work,
};
use reprise_record::{Recorded, RecordedTurn};
use reprise_undo::{Historian, Process};
use smallvec::SmallVec;
use std::io::{self, IoSlice};
use std::sync::Arc;
use std::time::{Duration, Instant};

// Tokens that are no connection's id: the engine gives no ids this large.
const WAKER: Token = Token(usize::MAX);
const SIGNALS: Token = Token(usize::MAX - 1);
/// The token of the first listener, and the maximum number of listeners: the others have the tokens below it.
const LISTENERS: usize = usize::MAX - 2;
const MOST_LISTENERS: usize = 61;

/// Bytes read in a turn. Such a turn still takes only milliseconds, and the arguments stay in the CPU cache until they
/// are executed.
const ARENA: usize = 256 * 1024;
/// Maximum number of bytes written to one connection in a turn: the kernel takes some 0.1 ms to copy them.
const WRITE: usize = 128 * 1024;
/// A connection gets another `WRITE` if it has got new output meanwhile, such as the replies after a long one. For each
/// further turn with new output, it gets this many more bytes: a replica or a subscriber must not fall behind because of the
/// limit.
const WRITE_TO_CATCH_UP: usize = 32 * WRITE;
/// Maximum number of slices in one write.
const SLICES: usize = 64;
/// Long commands get further steps until their turn has lasted this many microseconds: a turn costs as much as a short step.
const LONG_STEPS_US: u64 = 100;
/// How long to wait for more requests while all replies wait for a sync anyway.
const GATHER: Duration = Duration::from_micros(500);

struct Listening {
    kind: Listener,
    open: Arc<Open>,
    /// There may be connections to accept.
    ready: bool,
}

/// The process's relations to its environment.
pub(crate) struct Environment {
    /// The sources of the configuration.
    pub sources: Sources,
    /// The connection to systemd or upstart.
    pub supervisor: Supervisor,
    /// The process title, as `ps` shows it.
    pub title: Title,
    /// The use of huge pages.
    pub pages: Pages,
}

/// The engine and everything that it needs to run.
pub(crate) struct Server {
    sockets: Sockets,
    threads: IoThreads,
    engine: Recorded,
    log: Arc<Logger>,
    clock: Clock,
    /// Ids of accepted connections, and their number.
    names: ConnectionIds,
    listeners: Vec<Option<Listening>>,
    accept_after_us: u64,
    /// The contexts for new TLS connections, if TLS is used.
    tls: Option<Tls>,
    certificates: FileWatch,
    /// Number of connections in a TLS handshake.
    handshakes: usize,
    disk: DiskThread,
    resolver: Resolver,
    signals: Signals,
    programs: Programs,
    historian: Historian,
    metrics: Endpoint,
    gateways: Gateways,
    environment: Environment,
    arena: Arena,
    gather: Gather,
    yields: Yields,
    /// Reads and writes of this thread, for INFO.
    traffic: ThreadReport,
    /// Connections with output in this turn, if there are I/O threads.
    written: Vec<ConnId>,
    /// Connections with more output than one turn may write.
    unsent: Vec<ConnId>,
    /// Inputs that arose while effects were applied; the engine gets them in the next turn.
    inputs: Vec<Input>,
    /// Connections that have ended, with the reason. The engine is told once they are owed no replies.
    leaving: Vec<(ConnId, String)>,
    /// The process's memory, as last reported.
    rss_bytes: u64,
    defrag: Defrag,
    pressure: Pressure,
    oom: OomScore,
    reporter: Reporter,
    meter: TurnMeter,
    report_due_us: u64,
    exit: Option<i32>,
}

impl Server {
    /// Prepares the loop for an engine that was created at a time of this clock.
    pub(crate) fn new(
        mut engine: Recorded,
        clock: Clock,
        opened: Vec<(Listener, Open)>,
        tls: Option<Tls>,
        environment: Environment,
        log: Arc<Logger>,
    ) -> io::Result<Server> {
        let sockets = Sockets::new()?;
        let waker = Arc::new(Waker::new(sockets.registry(), WAKER)?);
        let mut signals = Signals::install()?;
        sockets
            .registry()
            .register(&mut signals.pipe, SIGNALS, Interest::READABLE)?;
        let config = engine.config();
        let bio = config.bio_cpulist.clone();
        purge::start(bio.clone())?;
        prefault::start(bio.clone())?;
        let threads = IoThreads::start(config, Arc::clone(&waker))?;
        let (woken, cpus) = (Arc::clone(&waker), bio.clone());
        let wake = move || drop(woken.wake());
        let reporter = Reporter::new();
        let process = Process {
            resident_bytes: Box::new(move || reporter.rss_bytes()),
            purge: crate::allocator::purge,
        };
        let historian = Historian::new(&mut engine, process, wake.clone(), move || {
            crate::cpus::bind(&cpus)
        });
        let mut server = Server {
            sockets,
            threads,
            engine,
            log,
            clock,
            names: ConnectionIds::default(),
            listeners: Vec::new(),
            accept_after_us: 0,
            tls,
            certificates: FileWatch::default(),
            handshakes: 0,
            disk: DiskThread::start(Arc::clone(&waker), bio.clone())?,
            resolver: Resolver::new(wake, bio.clone()),
            metrics: Endpoint::new(Arc::clone(&waker)),
            gateways: Gateways::new(waker),
            environment,
            signals,
            programs: Programs::default(),
            historian,
            arena: Arena::new(ARENA),
            gather: Gather::new(),
            yields: Yields::default(),
            traffic: ThreadReport::default(),
            written: Vec::new(),
            unsent: Vec::new(),
            inputs: Vec::new(),
            leaving: Vec::new(),
            rss_bytes: 0,
            defrag: Defrag::NEW,
            pressure: Pressure::new(Purger::new(bio)),
            oom: OomScore::default(),
            reporter: Reporter::new(),
            meter: TurnMeter::new(),
            report_due_us: 0,
            exit: None,
        };
        server.watch_listeners(opened)?;
        if let Some(tls) = &server.tls {
            server
                .engine
                .report(Report::Certificates(tls.report.clone()));
        }
        let _ = server.oom.apply(server.engine.config(), &server.log);
        server.environment.title.show(server.engine.config());
        server.check_memory();
        Ok(server)
    }

    /// Tells the engine how much memory there is, before any client can write, and warns if that is too little.
    fn check_memory(&mut self) {
        let now_us = self.clock.mono_us();
        let available = self.reporter.available_bytes(now_us);
        (self.pressure).report(self.reporter.rss_bytes(), available, &mut self.engine);
        let (config, headroom) = (self.engine.config(), self.engine.headroom_bytes());
        if let Some(limit) = self.reporter.container_bytes(now_us)
            && let Some(text) = container::warning(config, headroom, limit)
        {
            self.log.warning(&text);
        }
    }

    /// Serves until the engine exits; returns the exit code. An error becomes the last line of the log.
    pub(crate) fn run(mut self) -> Result<i32, String> {
        crash::set_engine(&mut self.engine);
        let served = self
            .metrics
            .listen(self.engine.config())
            .and_then(|()| self.gateways.open(self.engine.config()))
            .and_then(|()| self.serve());
        crash::clear_engine();
        self.engine.end_recording();
        served
    }

    fn serve(&mut self) -> Result<i32, String> {
        let mut events = Events::with_capacity(1024);
        self.apply_effects();
        let mut end_us = self.clock.mono_us();
        loop {
            if let Some(code) = self.exit {
                self.threads.end();
                return Ok(code);
            }
            let watchdog_ms = self.engine.config().watchdog_period;
            if watchdog_ms > 0 {
                crash::set_timer(0);
            }
            let timeout = self.wait_or_gather(end_us);
            if self.exit.is_some() {
                continue;
            }
            let polled = self.sockets.poll(&mut events, timeout);
            self.disk.woke();
            self.threads.woke();
            polled.map_err(|error| format!("Waiting for events failed: {}", words(&error)))?;
            if watchdog_ms > 0 {
                crash::set_timer(watchdog_ms);
            }
            let now = self.clock.now();
            for event in &events {
                self.handle_event(event);
            }
            self.enter(now);
            self.sockets.end_slow_handshakes();
            self.accept(now);
            self.metrics.answer(|| self.engine.metrics(now));
            self.read(now);
            self.execute();
            self.run_timers();
            self.reload_changed_certificates(now);
            for (level, text) in self.engine.record(self.clock.last()) {
                self.log.line(level, &text);
            }
            self.historian.update_memory_limit(&self.engine);
            self.apply_effects();
            self.step_long_commands(now);
            let rss_bytes = || self.reporter.rss_bytes();
            (self.pressure).update(now.mono_us, rss_bytes, &mut self.engine, &mut self.defrag);
            self.defrag.step(now.mono_us, &mut self.engine, &self.clock);
            self.programs.report_ended(&mut self.engine, now);
            let unnoticed = self.engine.snapshot_under_way() && self.engine.config().disable_thp;
            let busy = self.threads.in_use();
            let has_holes = self.defrag.has_left_holes();
            let needs_small_pages =
                unnoticed || self.historian.is_busy() || self.pressure.needs_small_pages();
            (self.environment.pages).update(self.rss_bytes, busy, needs_small_pages, has_holes);
            (self.environment.pages).pause(self.engine.has_long_command());
            end_us = self.clock.mono_us();
            self.meter.turn(end_us - now.mono_us);
            self.engine.report(Report::Turns(self.meter.take_turns()));
            self.use_threads(now, end_us);
        }
    }

    /// How long to wait for events. While all replies wait for a sync and requests keep coming, waits a little for more first:
    /// their replies would leave no earlier. Also waits for more pipelines, if that pays, and yields during long work.
    fn wait_or_gather(&mut self, now_us: u64) -> Option<Duration> {
        let timeout = self.time_until_next_timer(now_us);
        let has_requests =
            self.threads.in_use() || self.arena.reads().any(|(id, _)| !id.is_outgoing());
        if timeout != Some(Duration::ZERO) && has_requests && self.engine.waits_for_disk() {
            if self.disk.await_sync(timeout.unwrap_or(GATHER).min(GATHER)) {
                self.send_synced_replies();
            }
            return Some(Duration::ZERO);
        }
        let reads = self.arena.reads().map(|(id, _)| id);
        let sleep_us = self.engine.config().pipeline_gather_us.into();
        if let Some(sleep) =
            (self.gather).after_turn(now_us, reads, self.engine.pipelines(), sleep_us)
            && timeout.is_none_or(|timeout| timeout > sleep)
            && !self.threads.in_use()
        {
            std::thread::sleep(sleep);
        }
        if timeout == Some(Duration::ZERO) {
            self.yield_if_idle(now_us);
        }
        if self.disk.may_sleep() && self.threads.may_sleep() {
            timeout
        } else {
            Some(Duration::ZERO)
        }
    }

    /// Lets other threads of this CPU run, unless requests are coming in.
    fn yield_if_idle(&mut self, now_us: u64) {
        let is_idle = self.arena.reads().len() == 0 && !self.threads.in_use();
        if is_idle && self.yields.is_due(now_us) {
            std::thread::yield_now();
            self.yields.note(now_us, self.clock.mono_us());
        }
    }

    /// Sends the replies that have waited for a sync before reading new requests: clients that get one soon send
    /// another request, and all of these then share the next sync.
    fn send_synced_replies(&mut self) {
        let now = self.clock.now();
        self.enter(now);
        self.arena.clear();
        self.execute();
        self.apply_effects();
        self.meter.turn(self.clock.mono_us() - now.mono_us);
    }

    /// Time until the next timer; zero if there is work already.
    fn time_until_next_timer(&self, now_us: u64) -> Option<Duration> {
        if (self.sockets).has_work_within(|id, room| self.engine.room(id, room))
            || !self.unsent.is_empty()
            || !self.inputs.is_empty()
            || (self.leaving.iter()).any(|(conn, reason)| !self.owes_replies(*conn, reason))
        {
            return Some(Duration::ZERO);
        }
        let accept = self
            .listeners
            .iter()
            .flatten()
            .any(|l| l.ready)
            .then_some(self.accept_after_us);
        let handshake = self
            .sockets
            .handshake_due()
            .map(|due| now_us + due.saturating_duration_since(Instant::now()).as_micros() as u64);
        let certificates = self.certificates.deadline(self.engine.config());
        let deadline = [
            self.engine.deadline(),
            accept,
            handshake,
            certificates,
            self.defrag.deadline(),
            self.pressure.deadline(),
            self.engine.recording_deadline(),
        ]
        .into_iter()
        .flatten()
        .min()?;
        Some(Duration::from_micros(deadline.saturating_sub(now_us)))
    }

    fn handle_event(&mut self, event: &Event) {
        match event.token() {
            // Answers are checked in each turn.
            WAKER => {}
            SIGNALS => {
                if let Some(signal) = self.signals.shutdown() {
                    self.inputs.push(Input::Shutdown { signal });
                }
                if self.signals.reload() {
                    self.reload();
                }
            }
            Token(token) if token > LISTENERS - MOST_LISTENERS => {
                if let Some(Some(listener)) = self.listeners.get_mut(LISTENERS - token) {
                    listener.ready = true;
                }
            }
            _ => self.sockets.handle_event(event),
        }
    }

    /// Passes all inputs except for received bytes to the engine.
    fn enter(&mut self, now: Now) {
        self.announce(now);
        for lost in std::mem::take(&mut self.sockets.lost) {
            self.lost(lost);
        }
        for (conn, reason) in std::mem::take(&mut self.leaving) {
            match self.owes_replies(conn, &reason) {
                true => self.leaving.push((conn, reason)),
                false => self.inputs.push(Input::Closed { conn, reason }),
            }
        }
        while let Some(answered) = self.disk.answer() {
            self.on_disk_answer(now, answered);
        }
        let warn = |line: &str| self.log.warning(line);
        self.historian.give_answers(&mut self.engine, now, warn);
        while let Some((Destination { conn, tls, .. }, found)) = self.resolver.answer() {
            match found {
                Ok(addresses) => self.connect(conn, &addresses, tls),
                Err(error) => self.inputs.push(Input::Closed {
                    conn,
                    reason: words(&error),
                }),
            }
        }
        for input in std::mem::take(&mut self.inputs) {
            let gone = match input {
                Input::Closed { conn, .. } => Some(conn),
                _ => None,
            };
            self.engine.handle(now, input);
            if let Some(conn) = gone {
                self.close(conn);
            }
        }
    }

    fn on_disk_answer(&mut self, now: Now, answered: Answered) {
        self.report_slow(now, Work::Disk, answered.took);
        if let Some(decompressed) = answered.decompressed {
            self.engine.offer_decompressed(decompressed);
        }
        let (op, result) = (answered.op, answered.answer);
        self.engine.handle(now, Input::Disk { op, result });
    }

    /// Whether the engine works for a connection that has ended, or has output that its socket was not offered yet. Without
    /// a `reason`, the peer has only closed its side.
    fn owes_replies(&self, conn: ConnId, reason: &str) -> bool {
        let has_output = || self.unsent.contains(&conn) || self.threads.delays_output(conn);
        self.engine.works_for(conn) || reason.is_empty() && has_output()
    }

    /// Closes a connection, whoever serves it, and frees its id.
    fn close(&mut self, conn: ConnId) {
        if !self.sockets.close(conn) && !self.threads.close(conn) {
            self.resolver.forget(conn);
        }
        self.names.release(conn);
    }

    /// Informs the engine of new connections.
    fn announce(&mut self, now: Now) {
        for input in std::mem::take(&mut self.sockets.opened) {
            self.opened(input, now);
        }
    }

    /// A connection has ended: the engine is informed after the requests that were read before.
    fn lost(&mut self, lost: EndedConnection) {
        if let Some(input) = lost.unannounced {
            self.handshakes -= 1;
            self.threads.close(lost.conn);
            self.names.release(lost.conn);
            self.log_failed_handshake(&input, &lost.reason);
        } else {
            self.leaving.push((lost.conn, lost.reason));
        }
    }

    /// Collects the requests of this turn, at most one read for each connection: first from the ready sockets of this
    /// thread, then from the I/O threads.
    fn read(&mut self, now: Now) {
        self.threads.fetch_reports();
        self.arena.clear();
        let engine = &self.engine;
        (self.sockets).read(&mut self.arena, |id, room| engine.room(id, room));
        self.traffic.reads += self.arena.reads().len() as u64;
        self.announce(now);
        while let Some(news) = self.threads.news() {
            match news {
                ThreadEvent::Accepted(report) => self.accepted(report, now),
                ThreadEvent::Returned(conn) => self.take_back(conn),
                ThreadEvent::EndedConnection(lost) => self.lost(lost),
                ThreadEvent::Opened(inputs) => {
                    for input in inputs {
                        self.opened(input, now);
                    }
                }
                ThreadEvent::Writable(conns) => self.unsent.extend(conns),
            }
        }
    }

    /// Serves a connection that an I/O thread has returned.
    fn take_back(&mut self, conn: Box<Conn>) {
        let id = conn.id;
        self.unsent.push(id);
        if let Err(error) = self.sockets.add(conn) {
            let reason = words(&error);
            self.inputs.push(Input::Closed { conn: id, reason });
        }
    }

    /// Executes the requests that were read, and those that can continue after an event.
    fn execute(&mut self) {
        let mut reads: SmallVec<(ConnId, &[u8]), 64> = self.arena.reads().collect();
        for arena in self.threads.arenas() {
            reads.extend(arena.reads());
        }
        let turn = self.engine.receive(&reads);
        run_turn(turn, &mut self.clock, &mut self.environment.pages);
    }

    /// Fills a short turn, which began at `began`, with further steps of long commands.
    fn step_long_commands(&mut self, began: Now) {
        while self.engine.has_long_command()
            && self.exit.is_none()
            && self.unsent.is_empty()
            && self.clock.last().mono_us < began.mono_us + LONG_STEPS_US
        {
            let turn = self.engine.receive(&[]);
            let has_stepped = run_turn(turn, &mut self.clock, &mut self.environment.pages);
            self.apply_effects();
            if !has_stepped {
                return;
            }
        }
    }

    /// Runs the engine's timers, and reports the state of the process to it.
    fn run_timers(&mut self) {
        let now = self.clock.fresh();
        let requests_us = now.mono_us - self.clock.turn_us();
        self.meter.requests(requests_us);
        self.threads.executed(requests_us);
        if self
            .engine
            .deadline()
            .is_some_and(|deadline_us| deadline_us <= now.mono_us)
        {
            self.engine.handle(now, Input::Tick);
            let took_us = self.clock.mono_us() - now.mono_us;
            self.meter.tick(took_us);
            self.report_slow(now, Work::Tick, Duration::from_micros(took_us));
        }
        if now.mono_us >= self.report_due_us {
            self.report_due_us = now.mono_us + INTERVAL_US;
            self.environment.supervisor.tick(Instant::now());
            let report = self.reporter.report(&mut self.meter);
            self.rss_bytes = report.rss_bytes;
            let huge_pages = self.environment.pages.are_huge();
            (self.defrag).measured(now.mono_us, self.rss_bytes, huge_pages, &self.engine);
            let available = self.reporter.available_bytes(now.mono_us);
            (self.pressure).report(self.rss_bytes, available, &mut self.engine);
            self.engine.handle(now, Input::Memory(report));
            self.traffic.clients = self.names.taken() as u64;
            let threads = self.threads.measure(now.mono_us, self.traffic);
            self.engine.handle(now, Input::Threads(threads));
        }
    }

    /// Reports slow work to the engine; LATENCY counts in milliseconds.
    fn report_slow(&mut self, now: Now, work: Work, took: Duration) {
        if took >= Duration::from_millis(1) {
            let micros = took.as_micros() as u64;
            self.engine.handle(now, Input::Took { work, micros });
        }
    }

    /// Applies effects and writes output until there are none left.
    fn apply_effects(&mut self) {
        let mut unsent = std::mem::take(&mut self.unsent);
        unsent.append(&mut self.sockets.writable);
        loop {
            let mut idle = true;
            while let Some(effect) = self.engine.poll_effect() {
                idle = false;
                self.effect(effect);
            }
            self.disk.submit();
            for id in unsent.drain(..) {
                idle = false;
                self.write(id);
            }
            while let Some(id) = self.engine.poll_output() {
                idle = false;
                self.write(id);
            }
            if idle {
                return self.threads.submit();
            }
        }
    }

    /// Moves the connections that were active in this turn to I/O threads, if that is worthwhile.
    fn use_threads(&mut self, now: Now, end_us: u64) {
        let threads = self.threads.arenas().map(|arena| arena.reads().len());
        let reads = self.arena.reads().len() + threads.sum::<usize>();
        // (Also for threads that have ended in this turn.)
        self.threads.end_turn();
        if !self.threads.any() {
            return self.written.clear();
        }
        let read = self.arena.reads().map(|(id, _)| id);
        self.threads
            .note_active(read.chain(self.written.iter().copied()));
        let active = reads.max(self.written.len());
        self.threads
            .turn(end_us, end_us.saturating_sub(now.mono_us), active);
        if self.threads.in_use() {
            let heard = self.arena.reads().map(|(id, _)| id);
            for id in self.written.drain(..).chain(heard).take(MOVES) {
                let client = self.sockets.get_mut(id).is_some_and(|conn| conn.client);
                if client && let Some(conn) = self.sockets.take(id) {
                    self.threads.spread(conn);
                }
            }
            self.threads.submit();
        }
        self.written.clear();
    }

    fn effect(&mut self, effect: Effect) {
        match effect {
            Effect::Disk {
                op,
                request: DiskRequest::Write { file, data },
            } if file.is_increment() => {
                if let Some(answered) = self.disk.append((op, file, data), self.threads.in_use()) {
                    self.on_disk_answer(self.clock.last(), answered);
                }
            }
            Effect::Disk { op, request } => self.disk.request(op, request),
            Effect::Close { conn } => self.close(conn),
            Effect::Connect {
                conn,
                host,
                port,
                tls,
            } => match host.parse() {
                Ok(ip) => self.connect(conn, &[std::net::SocketAddr::new(ip, port)], tls),
                Err(_) => self.resolver.ask(host, Destination { conn, port, tls }),
            },
            Effect::Log { level, text } => self.log.line(level, &text),
            Effect::Role(role) => {
                self.log.set_role(role);
                self.oom.set_replica(role == 'S');
                let _ = self.oom.apply(self.engine.config(), &self.log);
            }
            Effect::Reconfigured { names } => {
                self.environment.supervisor.reloading();
                let refused = self.reconfigure(&names);
                self.environment.supervisor.reloaded();
                self.inputs.push(Input::Reconfigured { refused });
            }
            Effect::Delay { conn } => {
                if let Some(conn) = self.sockets.get_mut(conn) {
                    conn.stream.delay();
                } else {
                    self.threads.delay(conn);
                }
            }
            Effect::Status(status) => {
                self.environment.supervisor.report_status(status);
                if matches!(status, Status::Failed | Status::Resumed) {
                    self.signals.shutdown_cancelled();
                }
            }
            Effect::Program(request) => {
                (self.programs).perform(&mut self.engine, self.clock.last(), request);
            }
            Effect::History(task) => self.historian.perform(&mut self.engine, task),
            Effect::Purge => allocator::purge(),
            Effect::Crash(how) => crash::crash_on_purpose(how),
            Effect::Exit { code } => {
                self.exit = Some(code);
                // Close the listeners before the connections: clients that reconnect at once must find nobody here.
                self.listeners.clear();
            }
        }
    }

    fn connect(&mut self, conn: ConnId, addresses: &[std::net::SocketAddr], tls: bool) {
        let config = self.engine.config();
        let begun = connect::begin(addresses, config).and_then(|(socket, address)| {
            let stream = match &self.tls {
                _ if !tls => Stream::Tcp(socket),
                None => return Err(io::Error::other("TLS is not configured")),
                Some(tls) => {
                    let session = tls.connect(address.ip()).map_err(io::Error::other)?;
                    Stream::Tls(Box::new(TlsStream::new(socket, session)))
                }
            };
            self.sockets.add(Conn::new(conn, stream, true))
        });
        if let Err(error) = begun {
            self.inputs.push(Input::Closed {
                conn,
                reason: words(&error),
            });
        }
    }

    /// Writes a connection's output: all of it, or as much as the socket or the limit for a turn allows.
    fn write(&mut self, id: ConnId) {
        if self.threads.serves(id) {
            if self.threads.write(id, &mut self.engine) {
                self.unsent.push(id);
            }
            return;
        }
        self.traffic.writes += 1;
        if self.threads.any() {
            self.written.push(id);
        }
        if let Some(reply) = (self.engine.whole_output(id)).filter(|reply| reply.len() <= WRITE) {
            let offered = reply.len();
            if offered == 0 {
                return;
            }
            let answer = self.sockets.write(id, &[IoSlice::new(reply)], offered);
            if answer.taken > 0 {
                self.engine.sent(id, answer.taken);
            }
            if !answer.open || answer.taken == offered {
                return;
            }
        }
        let is_behind = self.unsent.iter().filter(|unsent| **unsent == id).count() > 1;
        let (mut written, most) = (0, if is_behind { WRITE_TO_CATCH_UP } else { WRITE });
        while written < most {
            let mut room = most - written;
            let slices: SmallVec<IoSlice<'_>, SLICES> = self
                .engine
                .output(id)
                .take(SLICES)
                .map_while(|slice| {
                    let slice = (room > 0).then(|| &slice[..slice.len().min(room)])?;
                    room -= slice.len();
                    Some(IoSlice::new(slice))
                })
                .collect();
            let offered: usize = slices.iter().map(|slice| slice.len()).sum();
            if offered == 0 {
                return;
            }
            let more = slices.len() == SLICES || room == 0;
            let answer = self.sockets.write(id, &slices, offered);
            drop(slices);
            if answer.taken > 0 {
                self.engine.sent(id, answer.taken);
                written += answer.taken;
            }
            if !answer.open || (answer.taken == offered && !more) {
                return;
            }
        }
        self.unsent.push(id);
    }

    fn watch_listeners(&mut self, opened: Vec<(Listener, Open)>) -> io::Result<()> {
        for (kind, mut open) in opened {
            let slot = self
                .listeners
                .iter()
                .position(Option::is_none)
                .unwrap_or(self.listeners.len());
            if slot >= MOST_LISTENERS {
                return Err(io::Error::other("too many listeners"));
            }
            self.sockets.registry().register(
                open.source(),
                Token(LISTENERS - slot),
                Interest::READABLE,
            )?;
            let listening = Some(Listening {
                kind,
                open: Arc::new(open),
                ready: false,
            });
            if slot == self.listeners.len() {
                self.listeners.push(listening);
            } else {
                self.listeners[slot] = listening;
            }
        }
        Ok(())
    }
}

/// Does all steps of an engine's turn; false if there was none.
fn run_turn(mut turn: RecordedTurn<'_>, clock: &mut Clock, pages: &mut Pages) -> bool {
    let mut has_stepped = false;
    loop {
        clock.turn();
        while turn.steps(|precision| clock.step(precision)) {
            has_stepped = true;
            if turn.engine().has_long_command() {
                pages.pause(true);
            }
        }
        let Some(stall_us) = turn.stall() else {
            return has_stepped;
        };
        std::thread::sleep(Duration::from_micros(stall_us));
    }
}
