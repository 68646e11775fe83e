//! I/O threads (`io-threads`): they read, write and handle TLS, so that the engine's thread only executes commands.
//!
//! ```text
//!  sockets ──▶ thread ── an arena with requests ────────────▶ engine's thread ── Engine::receive
//!  sockets ◀── thread ◀── output and other jobs, in order ── engine's thread ◀── Engine::output
//! ```
//!
//! Threads exchange whole batches, with one lock and at most one wake-up for each. The engine notices no difference: it
//! gets the reads in order of arrival, one turn after the other.
//!
//! Each connection is served by one thread at a time, at first by the engine's. When [`Balance`] decides that I/O
//! threads are worthwhile, active connections move to them, and they return when there is little to do.
//!
//! Output that a thread has taken counts as sent, like output in the kernel's buffers. It is bounded: by [`OUTPUT`]
//! bytes in each of [`OUTPUTS`] batches, and after a short write no more is handed over. It is still written after the
//! engine has closed the connection.

mod balance;
mod worker;

use crate::conns::Conn;
use crate::listen::{Accepted, Open};
use crate::mailbox::{Mailbox, sleep};
use crate::sockets::{Arena, EndedConnection, HandshakeLimits};
use crate::sys;
use balance::Balance;
use mio::Waker;
use reprise_engine::config::Config;
use reprise_engine::{ConnId, Input, Listener, ThreadReport, ThreadsReport};
use reprise_record::Recorded;
use std::collections::VecDeque;
use std::io;
use std::mem;
use std::ops::Range;
use std::os::unix::thread::JoinHandleExt;
use std::sync::{Arc, Weak};
use std::thread::{self, JoinHandle};
use worker::Worker;

/// Maximum number of output bytes in one batch.
const OUTPUT: usize = 256 * 1024;
/// Maximum number of batches with output that a thread has at a time.
const OUTPUTS: usize = 4;
/// Maximum number of output bytes of one connection in a batch that contains others, too.
const SHARE: usize = 64 * 1024;
/// Maximum number of bytes from the I/O threads that are executed in one turn.
const TURN: usize = 256 * 1024;
/// Number of cache lines of a batch that are prefetched before output is copied to it.
const AHEAD: usize = 7;
/// Maximum number of connections that move in one turn.
pub(crate) const MOVES: usize = 128;

/// Messages to an I/O thread.
enum ToThread {
    /// Jobs for connections.
    Jobs(Jobs),
    /// An arena whose requests were executed: the thread may fill it again.
    Arena(Arena),
    /// Other threads that this one has to wake.
    Wake(Vec<Arc<Inbox>>),
}

/// The mailbox of a thread, and what wakes it.
struct Inbox {
    items: Mailbox<ToThread>,
    waker: Waker,
}

/// Wakes threads. A wake-up costs as much as executing several requests, so the engine's thread wakes only one; each
/// woken thread wakes half of the others, and so on.
fn wake(mut sleepers: Vec<Arc<Inbox>>) {
    let Some(first) = sleepers.pop() else {
        return;
    };
    if !sleepers.is_empty() {
        first.items.leave([ToThread::Wake(sleepers)]);
    }
    // This fails only if the thread has ended.
    let _ = first.waker.wake();
}

/// A batch of jobs for connections, in order.
#[derive(Default)]
struct Jobs {
    list: Vec<Job>,
    /// The data of all [`Job::Write`], concatenated.
    bytes: Vec<u8>,
    /// The engine's thread needs this batch back to send more output.
    awaited: bool,
}

impl Jobs {
    /// Prefetches the memory that is written `lines` cache lines from now. The thread has read it on its core, and without
    /// this the engine's thread waits for each line.
    #[inline]
    fn prefetch(&mut self, lines: Range<usize>) {
        const LINE: usize = 64;
        if let Some(job) = (self.list.spare_capacity_mut()).get(lines.start) {
            sys::prefetch_to_write(job);
        }
        let room = self.bytes.spare_capacity_mut();
        (lines.filter_map(|line| room.get(line * LINE))).for_each(sys::prefetch_to_write);
    }
}

/// A request to accept connections.
pub(crate) struct AcceptJob {
    /// Index of the listener, which is returned with the report.
    pub slot: usize,
    /// What the listener is for.
    pub kind: Listener,
    /// The listener, unless it was closed.
    pub listener: Weak<Open>,
    /// Maximum number of connections.
    pub most: u32,
    /// `tcp-keepalive`.
    pub keepalive_s: u32,
}

/// The result of an [`AcceptJob`].
pub(crate) struct AcceptReport {
    /// Index of the listener.
    pub slot: usize,
    /// What the listener is for.
    pub kind: Listener,
    /// The accepted connections.
    pub accepted: Vec<Accepted>,
    /// Why accepting ended; `None` if there may be more connections.
    pub end: Option<io::Error>,
}

/// A job for an I/O thread.
enum Job {
    /// Accept connections.
    Accept(Box<AcceptJob>),
    /// Write the next `len` bytes of the batch.
    Write { conn: ConnId, len: usize },
    /// Close a connection after its output was written.
    Close(ConnId),
    /// Let the kernel delay small writes to send them together.
    Delay(ConnId),
    /// Start to serve a connection.
    Serve(Box<Conn>),
    /// Return a connection.
    GiveBack(ConnId),
    /// New limits for handshakes.
    Limits(HandshakeLimits),
    /// Return all connections and end.
    End,
}

/// Messages from an I/O thread.
enum FromThread {
    /// Connections were accepted.
    Accepted(Box<AcceptReport>),
    /// A socket took less than it was offered: send no more output for it.
    Blocked(ConnId),
    /// A batch whose jobs were done, for reuse.
    Done(Jobs),
    /// A connection has ended.
    EndedConnection(EndedConnection),
    /// Connections were established.
    Opened(Vec<Input>),
    /// Requests. After the thread's last arena (`last`) it reads nothing until it gets one back.
    Read { arena: Arena, last: bool },
    /// A connection that it was asked to return.
    Returned(Box<Conn>),
    /// A socket can take output again.
    Writable(ConnId),
}

/// Events from I/O threads that the poll loop has to handle.
pub(crate) enum ThreadEvent {
    /// Connections were accepted.
    Accepted(AcceptReport),
    /// A connection for the engine's thread to serve.
    Returned(Box<Conn>),
    /// A connection has ended: close it once the engine knows.
    EndedConnection(EndedConnection),
    /// Connections were established.
    Opened(Vec<Input>),
    /// Connections can take output again.
    Writable(Vec<ConnId>),
}

/// A connection that an I/O thread serves.
struct ServedConnection {
    id: ConnId,
    thread: usize,
    /// The connection's socket takes no output.
    blocked: bool,
    /// Where to move it, once its thread has returned it as requested.
    moving: Option<Destination>,
}

/// The thread that gets a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Destination {
    /// The engine's thread.
    EngineThread,
    /// An I/O thread, by index.
    Thread(usize),
}

/// An arena with requests from a thread.
struct ReadBatch {
    thread: usize,
    arena: Arena,
    last: bool,
}

/// The engine's side of one I/O thread.
struct Thread {
    inbox: Arc<Inbox>,
    handle: Option<JoinHandle<()>>,
    /// Jobs of this turn.
    next: Jobs,
    /// Batches that were returned, for reuse.
    spare: Vec<Jobs>,
    /// Number of batches that the thread has.
    batches_in_use: usize,
    /// Arenas to return to the thread.
    arenas: Vec<Arena>,
    /// The thread has no arenas besides these.
    out_of_arenas: bool,
    /// Connections with more output, which wait until a batch is returned.
    waiting: Vec<ConnId>,
    report: ThreadReport,
}

/// The I/O threads, as the engine's thread sees them.
pub(crate) struct IoThreads {
    threads: Vec<Thread>,
    reports: Arc<Mailbox<(usize, FromThread)>>,
    engine: Arc<Waker>,
    cpus: String,
    /// Messages that are not handled yet.
    unread: VecDeque<(usize, FromThread)>,
    /// Number of messages at the front of the queue that belong to later turns. Other messages of the same threads must
    /// wait, too.
    at: usize,
    later: Vec<usize>,
    /// Connections of I/O threads, by index.
    places: Vec<Option<ServedConnection>>,
    /// The arenas of this turn.
    taken: Vec<ReadBatch>,
    taken_bytes: usize,
    /// A bit for each index of a connection that has a read in them.
    has_read: Vec<u64>,
    balance: Balance,
    limits: Option<HandshakeLimits>,
    /// Load of the engine's thread.
    home: ThreadReport,
    /// The engine's thread has the batch scheduling policy, and had the usual one before.
    gives_way: bool,
    /// Time of the last measurement.
    measured_us: u64,
}

impl IoThreads {
    /// Starts the configured number of threads. They wake the engine's thread by `engine`.
    pub(crate) fn start(config: &Config, engine: Arc<Waker>) -> io::Result<IoThreads> {
        let mut all = IoThreads {
            threads: Vec::new(),
            reports: Arc::default(),
            engine,
            cpus: config.server_cpulist.clone(),
            unread: VecDeque::new(),
            at: 0,
            later: Vec::new(),
            places: Vec::new(),
            taken: Vec::new(),
            taken_bytes: 0,
            has_read: Vec::new(),
            balance: Balance::default(),
            limits: None,
            home: ThreadReport::default(),
            gives_way: false,
            measured_us: 0,
        };
        all.configure(config)?;
        Ok(all)
    }

    /// Starts or ends threads until there are as many as configured.
    pub(crate) fn configure(&mut self, config: &Config) -> io::Result<()> {
        self.balance.set_always(config.io_threads_always_active);
        let cpus = thread::available_parallelism().map_or(1, usize::from);
        let threads = match config.io_threads {
            0 => threads_for(cpus),
            threads => threads as usize,
        };
        self.balance.set_shares_cpus(cpus <= 2 || cpus < threads);
        while self.threads.len() + 1 > threads.max(1) {
            self.end_last();
        }
        while self.threads.len() + 1 < threads {
            let number = self.threads.len() + 1;
            let (handle, inbox) = Worker::start(
                number,
                Arc::clone(&self.reports),
                Arc::clone(&self.engine),
                self.cpus.clone(),
            )?;
            let mut next = Jobs::default();
            next.list.extend(self.limits.map(Job::Limits));
            self.threads.push(Thread {
                inbox,
                handle: Some(handle),
                next,
                spare: Vec::new(),
                batches_in_use: 0,
                arenas: Vec::new(),
                out_of_arenas: false,
                waiting: Vec::new(),
                report: ThreadReport::default(),
            });
        }
        Ok(())
    }

    /// Ends all threads, which write as much output as they can, and closes their connections.
    pub(crate) fn end(&mut self) {
        while self.any() {
            self.end_last();
        }
        self.unread.clear();
    }

    /// Ends the last thread, and takes its connections back.
    fn end_last(&mut self) {
        let Some(mut thread) = self.threads.pop() else {
            return;
        };
        thread.next.list.push(Job::End);
        wake(thread.submit().into_iter().collect());
        if let Some(handle) = thread.handle.take() {
            // The thread waits for nothing, so it ends soon. If it had panicked, the process would have ended.
            let _ = handle.join();
        }
        let number = self.threads.len() + 1;
        self.unread.append(&mut self.reports.items());
        self.unread
            .retain(|(from, report)| *from != number || !matches!(report, FromThread::Done(_)));
        // The thread's connections are being returned; all will be checked then, including those that wait for a batch.
        for place in self.places.iter_mut().flatten() {
            if place.thread == number || place.moving == Some(Destination::Thread(number)) {
                place.moving = Some(Destination::EngineThread);
            }
        }
    }

    /// Whether I/O threads serve connections now.
    #[inline]
    pub(crate) fn in_use(&self) -> bool {
        self.any() && self.balance.spread
    }

    /// Fetches the messages of the threads for this turn.
    pub(crate) fn fetch_reports(&mut self) {
        if self.any() {
            self.unread.append(&mut self.reports.items());
        }
    }

    /// Whether there are I/O threads.
    #[inline]
    pub(crate) fn any(&self) -> bool {
        !self.threads.is_empty()
    }

    /// Announces that the engine's thread is going to wait for events: a message will wake it. False if there is a
    /// message already.
    pub(crate) fn may_sleep(&self) -> bool {
        self.threads.is_empty()
            || (self.unread.is_empty() && self.reports.may_sleep(sleep::POLLING))
    }

    /// Announces that the engine's thread is awake.
    pub(crate) fn woke(&self) {
        if self.any() {
            self.reports.woke();
        }
    }

    /// Sets the limits for handshakes.
    pub(crate) fn set_limits(&mut self, limits: HandshakeLimits) {
        if self.limits != Some(limits) {
            self.limits = Some(limits);
            for thread in &mut self.threads {
                thread.next.list.push(Job::Limits(limits));
            }
        }
    }

    /// The next event from the threads that belongs to this turn. Requests are kept for [`IoThreads::arenas`].
    pub(crate) fn news(&mut self) -> Option<ThreadEvent> {
        loop {
            let (number, report) = self.next_report()?;
            match report {
                FromThread::Read { arena, last } => {
                    self.taken_bytes += arena.len();
                    arena.reads().for_each(|(id, _)| self.note_read(id));
                    if let Some(thread) = self.thread(number) {
                        thread.report.reads += arena.reads().len() as u64;
                        thread.next.prefetch(0..AHEAD);
                    }
                    self.taken.push(ReadBatch {
                        thread: number,
                        arena,
                        last,
                    });
                }
                FromThread::Done(jobs) => {
                    let Some(thread) = self.thread(number) else {
                        continue;
                    };
                    thread.batches_in_use -= 1;
                    thread.spare.push(jobs);
                    if !thread.waiting.is_empty() {
                        return Some(ThreadEvent::Writable(mem::take(&mut thread.waiting)));
                    }
                }
                FromThread::Accepted(report) => return Some(ThreadEvent::Accepted(*report)),
                FromThread::Blocked(id) => {
                    if let Some(place) = self.place(id) {
                        place.blocked = true;
                    }
                }
                FromThread::Writable(id) => {
                    if let Some(place) = self.place(id) {
                        place.blocked = false;
                        return Some(ThreadEvent::Writable(vec![id]));
                    }
                }
                FromThread::EndedConnection(lost) => {
                    return Some(ThreadEvent::EndedConnection(lost));
                }
                FromThread::Opened(inputs) => return Some(ThreadEvent::Opened(inputs)),
                FromThread::Returned(conn) => {
                    // The connection may have been closed in the meantime.
                    let Some(place) = self.forget(conn.id) else {
                        continue;
                    };
                    if let Some(Destination::Thread(to)) = place.moving
                        && to <= self.threads.len()
                    {
                        let id = conn.id;
                        self.serve(to, conn);
                        return Some(ThreadEvent::Writable(vec![id]));
                    }
                    return Some(ThreadEvent::Returned(conn));
                }
            }
        }
    }

    /// The next message that belongs to this turn, which has at most one read of each connection: the messages of each
    /// thread up to an arena with a second one.
    fn next_report(&mut self) -> Option<(usize, FromThread)> {
        if self.unread.is_empty() {
            if self.threads.is_empty() {
                return None;
            }
            self.unread.append(&mut self.reports.items());
        }
        while let Some((number, report)) = self.unread.get(self.at) {
            let number = *number;
            let again = match report {
                FromThread::Read { arena, .. } => {
                    self.taken_bytes >= TURN || self.repeats_a_connection(number, arena)
                }
                _ => false,
            };
            if again {
                self.later.push(number);
            }
            if !self.later.contains(&number) {
                return self.unread.remove(self.at);
            }
            self.at += 1;
        }
        None
    }

    /// Notes that a connection has a read in this turn, and prefetches what its reply will need.
    #[inline]
    fn note_read(&mut self, id: ConnId) {
        let index = id.index();
        self.balance.note_active(index);
        if self.has_read.len() <= index / 64 {
            self.has_read.resize(index / 64 + 1, 0);
        }
        self.has_read[index / 64] |= 1 << (index % 64);
        if let Some(place) = self.places.get(index) {
            sys::prefetch_to_write(place);
        }
    }

    /// Whether a thread's arena may have a read of a connection that has one in this turn already.
    fn repeats_a_connection(&self, thread: usize, arena: &Arena) -> bool {
        let has_read = |index: usize| {
            (self.has_read.get(index / 64)).is_some_and(|word| word >> (index % 64) & 1 != 0)
        };
        self.taken.iter().any(|taken| taken.thread == thread)
            && arena.reads().any(|(id, _)| has_read(id.index()))
    }

    /// The requests that the threads have read for this turn.
    pub(crate) fn arenas(&self) -> impl Iterator<Item = &Arena> {
        self.taken.iter().map(|taken| &taken.arena)
    }

    /// Ends the turn: returns the arenas to the threads, and moves some of the active connections.
    pub(crate) fn end_turn(&mut self) {
        (self.taken_bytes, self.at) = (0, 0);
        self.later.clear();
        self.has_read.clear();
        let mut all = mem::take(&mut self.taken);
        for mut taken in all.drain(..) {
            self.move_some(&taken);
            taken.arena.clear();
            if let Some(thread) = self.thread(taken.thread) {
                thread.out_of_arenas |= taken.last;
                thread.arenas.push(taken.arena);
            }
        }
        self.taken = all;
    }

    /// Requests connections from a thread that are to be moved.
    fn move_some(&mut self, taken: &ReadBatch) {
        let (to, most) = match &mut self.balance.shift {
            _ if !self.balance.spread => (Destination::EngineThread, MOVES),
            Some(shift) if shift.from == taken.thread && shift.left > 0 => {
                let most = taken
                    .arena
                    .reads()
                    .len()
                    .min(shift.left as usize)
                    .min(MOVES);
                shift.left -= most as u64;
                (Destination::Thread(shift.to), most)
            }
            _ => return,
        };
        for (id, _) in taken.arena.reads().take(most) {
            let place = self.place(id).filter(|place| place.moving.is_none());
            if let Some(place) = place {
                place.moving = Some(to);
                self.add_job(id, Job::GiveBack(id));
            }
        }
    }

    /// Sends the jobs of this turn to the threads.
    pub(crate) fn submit(&mut self) {
        wake(self.threads.iter_mut().filter_map(Thread::submit).collect());
    }

    /// Whether an I/O thread serves this connection.
    #[inline]
    pub(crate) fn serves(&self, id: ConnId) -> bool {
        let place = self.places.get(id.index());
        place.is_some_and(|place| place.as_ref().is_some_and(|place| place.id == id))
    }

    /// Hands over a connection's output, as much as fits now. Returns whether there is more, which has to be offered
    /// again in the next turn.
    pub(crate) fn write(&mut self, id: ConnId, engine: &mut Recorded) -> bool {
        let Some(Some(place)) = self.places.get(id.index()) else {
            return false;
        };
        if place.id != id || place.blocked || place.moving.is_some() {
            return false;
        }
        let thread = &mut self.threads[place.thread - 1];
        if thread.batches_in_use >= OUTPUTS {
            thread.waiting.push(id);
            return false;
        }
        let room = match thread.next.bytes.len() {
            0 => OUTPUT,
            used => SHARE.min(OUTPUT - used),
        };
        thread.next.prefetch(AHEAD..AHEAD + 2);
        let (mut len, mut more) = (0, false);
        let bytes = &mut thread.next.bytes;
        match engine.whole_output(id) {
            Some(reply) if reply.len() <= room => {
                bytes.extend_from_slice(reply);
                len = reply.len();
            }
            _ => {
                for slice in engine.output(id) {
                    let part = &slice[..slice.len().min(room - len)];
                    bytes.extend_from_slice(part);
                    len += part.len();
                    more = part.len() < slice.len();
                    if more {
                        break;
                    }
                }
            }
        }
        if len > 0 {
            thread.next.list.push(Job::Write { conn: id, len });
            thread.report.writes += 1;
            self.balance.note_active(id.index());
            engine.sent(id, len);
        }
        if more && thread.next.bytes.len() >= OUTPUT {
            wake(thread.submit().into_iter().collect());
        }
        more
    }

    /// Whether a connection's output has to wait for a thread, rather than for its socket.
    pub(crate) fn delays_output(&self, id: ConnId) -> bool {
        let place = self.places.get(id.index()).and_then(Option::as_ref);
        place.filter(|place| place.id == id).is_some_and(|place| {
            place.moving.is_some() || self.threads[place.thread - 1].waiting.contains(&id)
        })
    }

    /// Closes a connection. False if no I/O thread serves it.
    pub(crate) fn close(&mut self, id: ConnId) -> bool {
        self.add_job(id, Job::Close(id)) && self.forget(id).is_some()
    }

    /// Lets the kernel delay small writes of a connection. False if no I/O thread serves it.
    pub(crate) fn delay(&mut self, id: ConnId) -> bool {
        self.add_job(id, Job::Delay(id))
    }

    fn add_job(&mut self, id: ConnId, job: Job) -> bool {
        let Some(number) = self.place(id).map(|place| place.thread) else {
            return false;
        };
        if let Some(thread) = self.thread(number) {
            thread.next.list.push(job);
        }
        true
    }

    /// Records connections that the engine's thread has read or written itself.
    pub(crate) fn note_active(&mut self, conns: impl Iterator<Item = ConnId>) {
        conns.for_each(|id| self.balance.note_active(id.index()));
    }

    /// Records time that the engine's thread spent executing requests.
    pub(crate) fn executed(&mut self, took_us: u64) {
        if self.any() {
            self.balance.executed(took_us);
        }
    }

    /// Records a turn of the engine's thread: see [`Balance::turn`].
    pub(crate) fn turn(&mut self, now_us: u64, took_us: u64, active: usize) {
        self.balance.turn(now_us, took_us, active);
    }

    /// Measures the load of all threads, for INFO and for [`Balance`]. `home` contains the counts of the engine's
    /// thread.
    pub(crate) fn measure(&mut self, now_us: u64, home: ThreadReport) -> ThreadsReport {
        let since_us = now_us.saturating_sub(mem::replace(&mut self.measured_us, now_us));
        self.home = ThreadReport {
            clients: home
                .clients
                .saturating_sub(self.threads.iter().map(|t| t.report.clients).sum()),
            reads: home.reads,
            writes: home.writes,
            ..self.home
        };
        add_cpu(&mut self.home, sys::thread_cpu_us(), since_us);
        for thread in &mut self.threads {
            let handle = thread.handle.as_ref();
            let cpu_us = handle.and_then(|handle| sys::cpu_us_of(handle.as_pthread_t()));
            add_cpu(&mut thread.report, cpu_us.unwrap_or(0), since_us);
        }
        let others: Vec<ThreadReport> = self.threads.iter().map(|t| t.report).collect();
        self.balance.measured(&self.home, &others);
        self.give_way(self.any() && self.balance.is_crowded());
        ThreadsReport {
            active: self.in_use(),
            engine_cpu: sys::thread_cpu(),
            threads: std::iter::once(self.home).chain(others).collect(),
            places: (self.places.iter())
                .map(|place| place.as_ref().map_or(0, |place| place.thread as u8))
                .collect(),
        }
    }

    /// Sets whether the engine's thread, when it is woken, lets a running thread finish first. On shared CPUs it then
    /// finds more requests, and each of its turns costs as much as twenty of them. A policy that the operator has chosen
    /// stays.
    fn give_way(&mut self, wanted: bool) {
        if wanted && !self.gives_way && sys::runs_as_usual() {
            sys::run_in_batches();
            self.gives_way = true;
        } else if !wanted && mem::take(&mut self.gives_way) {
            sys::run_as_usual();
        }
    }

    /// Moves a connection to the I/O thread with the fewest connections.
    pub(crate) fn spread(&mut self, conn: Box<Conn>) {
        if let Some(number) = self.least() {
            self.serve(number, conn);
        }
    }

    /// Lets the I/O thread with the fewest connections accept new ones.
    pub(crate) fn accept(&mut self, job: AcceptJob) {
        if let Some(number) = self.least() {
            let jobs = &mut self.threads[number - 1].next;
            jobs.list.push(Job::Accept(Box::new(job)));
        }
    }

    fn least(&self) -> Option<usize> {
        (1..=self.threads.len()).min_by_key(|n| self.threads[n - 1].report.clients)
    }

    /// Moves a connection to this I/O thread.
    fn serve(&mut self, number: usize, conn: Box<Conn>) {
        let index = conn.id.index();
        if self.places.len() <= index {
            self.places.resize_with(index + 1, || None);
        }
        self.places[index] = Some(ServedConnection {
            id: conn.id,
            thread: number,
            blocked: false,
            moving: None,
        });
        let thread = &mut self.threads[number - 1];
        thread.report.clients += 1;
        thread.next.list.push(Job::Serve(conn));
    }

    fn thread(&mut self, number: usize) -> Option<&mut Thread> {
        self.threads.get_mut(number - 1)
    }

    fn place(&mut self, id: ConnId) -> Option<&mut ServedConnection> {
        let place = self.places.get_mut(id.index())?.as_mut()?;
        (place.id == id).then_some(place)
    }

    fn forget(&mut self, id: ConnId) -> Option<ServedConnection> {
        let place = self.places.get_mut(id.index())?;
        let place = place.take_if(|place| place.id == id)?;
        if let Some(thread) = self.thread(place.thread) {
            thread.report.clients -= 1;
        }
        Some(place)
    }
}

/// The total number of threads for `io-threads auto`. With two CPUs, clients and the kernel need the second one. A
/// dozen threads read as much as the engine's thread can execute.
fn threads_for(cpus: usize) -> usize {
    const MOST: usize = 12;
    match cpus {
        0..=2 => 1,
        more => (more - 1).min(MOST),
    }
}

/// Updates a thread's CPU time and its load since the last measurement, which is smoothed.
fn add_cpu(report: &mut ThreadReport, cpu_us: u64, since_us: u64) {
    let used_us = cpu_us.saturating_sub(mem::replace(&mut report.cpu_us, cpu_us));
    if let Some(permille) = (used_us * 1000).checked_div(since_us) {
        report.load_permille = (report.load_permille * 3 + permille.min(1000) as u32) / 4;
    }
}

impl Thread {
    /// Sends the jobs. Returns the thread if it must be woken: for jobs, or because it waits for an arena.
    #[must_use]
    fn submit(&mut self) -> Option<Arc<Inbox>> {
        if self.next.list.is_empty() && self.arenas.is_empty() {
            return None;
        }
        let arenas = self.arenas.drain(..).map(ToThread::Arena);
        let out_of_arenas = mem::take(&mut self.out_of_arenas);
        if self.next.list.is_empty() && !out_of_arenas {
            self.inbox.items.leave(arenas);
            return None;
        }
        let mut jobs = mem::replace(&mut self.next, self.spare.pop().unwrap_or_default());
        let jobs = (!jobs.list.is_empty()).then(|| {
            self.batches_in_use += 1;
            jobs.awaited = self.batches_in_use >= OUTPUTS;
            ToThread::Jobs(jobs)
        });
        let asleep = self.inbox.items.put(arenas.chain(jobs)) != sleep::AWAKE;
        asleep.then(|| Arc::clone(&self.inbox))
    }
}
