//! An I/O thread: it polls, reads, writes and handles TLS for its connections.

use super::{AcceptJob, AcceptReport, FromThread, Inbox, Job, ToThread, wake};
use crate::conns::Conn;
use crate::cpus;
use crate::log::words;
use crate::mailbox::{Mailbox, sleep};
use crate::sockets::{Arena, EndedConnection, Sockets};
use crate::sys;
use mio::{Events, Token, Waker};
use reprise_engine::{ConnId, Input};
use std::collections::VecDeque;
use std::io::{self, IoSlice};
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

const WAKER: Token = Token(usize::MAX);

/// Size of an arena.
const ARENA: usize = 256 * 1024;
/// Number of arenas: the next one is filled while the engine executes the requests in another.
const ARENAS: usize = 3;

/// While fewer reads than this wait for the engine, a thread gives its CPU away up to `YIELDS` times before it wakes it.
const FEW_READS: usize = 128;
const YIELDS: usize = 3;

/// How long output for a closed connection may wait for its socket.
const LINGER: Duration = Duration::from_secs(10);

/// An I/O thread: it polls, reads, writes and handles TLS for its connections.
pub(super) struct Worker {
    number: usize,
    inbox: Arc<Inbox>,
    reports: Arc<Mailbox<(usize, FromThread)>>,
    /// Wakes the engine's thread.
    engine: Arc<Waker>,
    sockets: Sockets,
    /// Arenas that the engine does not have.
    arenas: Vec<Arena>,
    arenas_made: usize,
    /// Messages to the engine's thread, and whether to wake it for them.
    news: Vec<FromThread>,
    urgent: bool,
    /// Closed connections with unsent output, and their deadlines.
    lingering: VecDeque<(Instant, ConnId)>,
    over: bool,
}

impl Worker {
    /// Starts a thread on these CPUs.
    pub(super) fn start(
        number: usize,
        reports: Arc<Mailbox<(usize, FromThread)>>,
        engine: Arc<Waker>,
        cpus: String,
    ) -> io::Result<(JoinHandle<()>, Arc<Inbox>)> {
        let sockets = Sockets::new()?;
        let inbox = Arc::new(Inbox {
            items: Mailbox::default(),
            waker: Waker::new(sockets.registry(), WAKER)?,
        });
        let worker = Worker {
            number,
            inbox: Arc::clone(&inbox),
            reports,
            engine,
            sockets,
            arenas: Vec::new(),
            arenas_made: 0,
            news: Vec::new(),
            urgent: false,
            lingering: VecDeque::new(),
            over: false,
        };
        let handle = thread::Builder::new()
            .name(format!("io {number}"))
            .spawn(move || {
                cpus::bind(&cpus);
                // With few CPUs, serving many requests at once costs far less than interrupting a client or the engine
                // for each.
                sys::run_in_batches();
                worker.serve();
            })?;
        Ok((handle, inbox))
    }

    fn serve(mut self) {
        let mut events = Events::with_capacity(1024);
        while !self.over {
            let timeout = self.time_until_next_timer();
            self.sockets
                .poll(&mut events, timeout)
                .unwrap_or_else(|error| {
                    panic!("waiting for events failed: {}", words(&error));
                });
            self.inbox.items.woke();
            for event in events.iter().filter(|event| event.token() != WAKER) {
                self.sockets.handle_event(event);
            }
            self.sockets.end_slow_handshakes();
            self.close_expired();
            self.take_messages();
            self.read();
            self.report();
        }
    }

    /// How long to wait for events.
    fn time_until_next_timer(&self) -> Option<Duration> {
        let out_of_arenas = self.arenas.is_empty() && self.arenas_made == ARENAS;
        if (self.sockets.has_work() && !out_of_arenas)
            || !self.inbox.items.may_sleep(sleep::POLLING)
        {
            return Some(Duration::ZERO);
        }
        let lingering = self.lingering.front().map(|&(until, _)| until);
        let due = [self.sockets.handshake_due(), lingering];
        let due = due.into_iter().flatten().min()?;
        Some(due.saturating_duration_since(Instant::now()))
    }

    fn take_messages(&mut self) {
        loop {
            let next = self.inbox.items.items().pop_front();
            match next {
                None => return,
                Some(ToThread::Arena(arena)) => self.arenas.push(arena),
                Some(ToThread::Wake(mut sleepers)) => {
                    let half = sleepers.split_off(sleepers.len() / 2);
                    wake(sleepers);
                    wake(half);
                }
                Some(ToThread::Jobs(mut jobs)) => {
                    let mut at = 0;
                    for job in jobs.list.drain(..) {
                        at = self.execute(job, &jobs.bytes, at);
                    }
                    jobs.bytes.clear();
                    self.urgent |= jobs.awaited;
                    self.news.push(FromThread::Done(jobs));
                }
            }
        }
    }

    /// Executes a job, whose data begins at `at`. Returns where the data of the next job begins.
    fn execute(&mut self, job: Job, bytes: &[u8], at: usize) -> usize {
        match job {
            Job::Accept(job) => self.accept(&job),
            Job::Write { conn, len } => {
                self.write(conn, &bytes[at..at + len]);
                return at + len;
            }
            Job::Close(conn) => self.close(conn),
            Job::Delay(conn) => {
                if let Some(conn) = self.sockets.get_mut(conn) {
                    conn.stream.delay();
                }
            }
            Job::Serve(conn) => self.add_connection(conn),
            Job::GiveBack(conn) => {
                if let Some(conn) = self.sockets.take(conn) {
                    self.give_back(conn);
                }
            }
            Job::Limits(limits) => self.sockets.limits = limits,
            Job::End => {
                for conn in self.sockets.take_accepted() {
                    self.give_back(conn);
                }
                self.over = true;
            }
        }
        at
    }

    fn accept(&mut self, job: &AcceptJob) {
        let mut report = AcceptReport {
            slot: job.slot,
            kind: job.kind,
            accepted: Vec::new(),
            end: None,
        };
        if let Some(listener) = job.listener.upgrade() {
            while report.end.is_none() && report.accepted.len() < job.most as usize {
                match listener.accept(job.keepalive_s) {
                    Ok(accepted) => report.accepted.push(accepted),
                    Err(error) => report.end = Some(error),
                }
            }
        }
        self.news.push(FromThread::Accepted(Box::new(report)));
        self.urgent = true;
    }

    fn add_connection(&mut self, conn: Box<Conn>) {
        let id = conn.id;
        if let Err(error) = self.sockets.add(conn) {
            self.sockets.lost.push(EndedConnection {
                conn: id,
                reason: words(&error),
                unannounced: None,
            });
        }
    }

    fn give_back(&mut self, conn: Box<Conn>) {
        self.news.push(FromThread::Returned(conn));
        self.urgent = true;
    }

    /// Writes as much as the socket takes, and keeps the rest until it takes more.
    fn write(&mut self, id: ConnId, mut bytes: &[u8]) {
        loop {
            let offered = self.sockets.write(id, &[IoSlice::new(bytes)], bytes.len());
            bytes = &bytes[offered.taken..];
            if bytes.is_empty() {
                return;
            }
            if !offered.open {
                break;
            }
        }
        if let Some(conn) = self.sockets.get_mut(id) {
            if conn.rest.is_empty() {
                self.news.push(FromThread::Blocked(id));
            }
            conn.rest.extend(bytes);
        }
    }

    /// Closes a connection after its output was written.
    fn close(&mut self, id: ConnId) {
        let rest = self.sockets.get_mut(id).map(|conn| !conn.rest.is_empty());
        if rest == Some(true) {
            self.sockets.free_index(id);
            self.lingering.push_back((Instant::now() + LINGER, id));
        } else {
            self.sockets.close(id);
        }
    }

    /// Closes connections whose time for sending the rest is over.
    fn close_expired(&mut self) {
        while let Some(&(until, id)) = self.lingering.front() {
            if Instant::now() < until {
                return;
            }
            self.sockets.close(id);
            self.lingering.pop_front();
        }
    }

    fn read(&mut self) {
        let mut arena = match self.arenas.pop() {
            Some(arena) => arena,
            None if self.arenas_made < ARENAS && self.sockets.has_work() => {
                self.arenas_made += 1;
                Arena::new(ARENA)
            }
            None => return,
        };
        self.sockets.read(&mut arena, |_, room| room);
        if arena.len() == 0 {
            return self.arenas.push(arena);
        }
        let last = self.arenas.is_empty() && self.arenas_made == ARENAS;
        self.report_opened();
        self.news.push(FromThread::Read { arena, last });
        self.urgent = true;
    }

    /// Reports new connections before the data that was read from them.
    fn report_opened(&mut self) {
        let opened: Vec<Input> = std::mem::take(&mut self.sockets.opened);
        if !opened.is_empty() {
            self.news.push(FromThread::Opened(opened));
            self.urgent = true;
        }
    }

    /// Sends all messages to the engine's thread.
    fn report(&mut self) {
        self.report_opened();
        for lost in std::mem::take(&mut self.sockets.lost) {
            self.news.push(FromThread::EndedConnection(lost));
            self.urgent = true;
        }
        for id in std::mem::take(&mut self.sockets.writable) {
            if self.lingering.iter().any(|&(_, closed)| closed == id) {
                self.sockets.close(id);
            } else {
                self.news.push(FromThread::Writable(id));
                self.urgent = true;
            }
        }
        if self.news.is_empty() {
            return;
        }
        let number = self.number;
        let news = self.news.drain(..).map(|news| (number, news));
        self.reports.leave(news);
        if std::mem::take(&mut self.urgent)
            && self.gather()
            && self.reports.claim_wake() != sleep::AWAKE
        {
            // This fails only if the engine's thread has ended.
            let _ = self.engine.wake();
        }
    }

    /// While few requests wait for the engine, lets other threads use this CPU first: they may bring more, and where
    /// CPUs are scarce, each turn of the engine begins with cold caches. Costs no time where they are not. False if the
    /// engine's thread has taken the messages meanwhile.
    fn gather(&self) -> bool {
        let reads = |(_, report): &(usize, FromThread)| match report {
            FromThread::Read { arena, .. } => arena.reads().len(),
            _ => 0,
        };
        for _ in 0..YIELDS {
            let waiting: usize = self.reports.items().iter().map(reads).sum();
            if !(1..FEW_READS).contains(&waiting) {
                break;
            }
            thread::yield_now();
        }
        !self.reports.items().is_empty()
    }
}
