//! The loop of a thread: it polls its connections, sends what is due, and times the replies.

use super::client::{Client, Received, Tolerance};
use super::error::Error;
use super::latency::Measurement;
use super::link::READ_BYTES;
use super::pipeline::Pipelines;
use super::progress::Counters;
use super::rhythm::Rhythm;
use super::schedule::{Schedule, Turn};
use super::timer::Timer;
use mio::event::Event;
use mio::{Events, Poll, Token, Waker};
use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::io::{self, ErrorKind};
use std::time::{Duration, Instant};

const STOP: Token = Token(usize::MAX);
const TIMER: Token = Token(usize::MAX - 1);

/// What the threads of a test share.
pub(crate) struct Job {
    /// When pipelines are due.
    pub schedule: Schedule,
    /// How the pipelines are sent.
    pub rhythm: Rhythm,
    /// Whether a connection sends more than one pipeline.
    pub keep_alive: bool,
    /// Whether latency counts from when a pipeline was due even if this thread was late for it.
    pub counts_own_delay: bool,
    /// Which error replies are answers.
    pub tolerance: Tolerance,
}

/// The connections of one thread.
pub(crate) struct Worker<'a> {
    job: &'a Job,
    /// The index is the token.
    clients: Vec<(Client<'a>, State)>,
    /// The clients that wait: when their pipelines are due, the numbers of those, and their own indexes.
    waiting: BinaryHeap<Reverse<(Duration, u64, usize)>>,
    /// The clients that need a new turn: their indexes, their last pipelines, and when those were answered.
    answered: Vec<(usize, Option<u64>, Duration)>,
    unfinished: usize,
    pipelines: Pipelines,
    buffer: Vec<u8>,
    poll: Poll,
    timer: Timer,
    began: Instant,
    measurement: Measurement,
}

#[derive(Clone, Copy)]
enum State {
    /// The client has no turn, and what happens to its connection does not matter.
    Resting,
    Connecting(Turn),
    /// Waits for its turn to be due; it has been free since this time.
    Waiting(Turn, Duration),
    /// The client's turn is sent with the next event of its socket.
    Ready(Turn),
    Busy(Flight),
}

/// A pipeline under way.
#[derive(Clone, Copy)]
struct Flight {
    turn: Turn,
    start: Duration,
    /// When bytes first came back.
    first_read: Option<Duration>,
    missing: u64,
}

impl<'a> Worker<'a> {
    /// Prepares all that takes time. The waker makes [`Worker::run`] return.
    pub(crate) fn new(
        job: &'a Job,
        clients: Vec<Client<'a>>,
        pipelines: Pipelines,
        measurement: Measurement,
    ) -> io::Result<(Worker<'a>, Waker)> {
        let poll = Poll::new()?;
        let waker = Waker::new(poll.registry(), STOP)?;
        let count = clients.len();
        let resting = clients.into_iter().map(|client| (client, State::Resting));
        let worker = Worker {
            job,
            clients: resting.collect(),
            waiting: BinaryHeap::with_capacity(count),
            answered: (0..count).map(|at| (at, None, Duration::ZERO)).collect(),
            unfinished: count,
            pipelines,
            buffer: vec![0; READ_BYTES],
            timer: Timer::new(poll.registry(), TIMER)?,
            poll,
            began: Instant::now(),
            measurement,
        };
        Ok((worker, waker))
    }

    /// Runs its part of the test that has `began`. The connections stay open until it is dropped.
    pub(crate) fn run(&mut self, began: Instant, counters: &Counters) -> Result<(), Error> {
        self.began = began;
        let mut events = Events::with_capacity(self.clients.len() + 2);
        loop {
            self.assign_turns()?;
            let now = self.send_due()?;
            counters.publish(&self.measurement);
            if self.unfinished == 0 {
                self.measurement.elapsed = now;
                return Ok(());
            }
            if self.job.schedule.deadline().is_some_and(|end| now >= end) {
                self.give_up(now);
                return Ok(());
            }
            self.wait(&mut events, now).map_err(Error::System)?;
            for event in &events {
                match event.token() {
                    STOP => return Ok(()),
                    TIMER => {}
                    Token(index) => self.handle(index, event)?,
                }
                if self.job.rhythm == Rhythm::RedisBenchmark {
                    self.assign_turns()?;
                }
            }
        }
    }

    /// What the worker has measured.
    pub(crate) fn measurement(&self) -> &Measurement {
        &self.measurement
    }

    fn wait(&mut self, events: &mut Events, now: Duration) -> io::Result<()> {
        let due = self.waiting.peek().map(|Reverse((due, ..))| *due);
        let timeout = match due.into_iter().chain(self.job.schedule.deadline()).min() {
            Some(at) => self.timer.timeout(at, now)?,
            None => None,
        };
        match self.poll.poll(events, timeout) {
            Err(error) if error.kind() == ErrorKind::Interrupted => Ok(()),
            other => other,
        }
    }

    fn assign_turns(&mut self) -> Result<(), Error> {
        for at in 0..self.answered.len() {
            let (index, previous, free) = self.answered[at];
            let (client, state) = &mut self.clients[index];
            let Some(turn) = self.job.schedule.next(client.number, previous, free) else {
                self.unfinished -= 1;
                continue;
            };
            client.follow_slots()?;
            let (registry, token) = (self.poll.registry(), Token(index));
            if previous.is_some() && !self.job.keep_alive {
                client.reconnect()?;
                client.watch(registry, token)?;
                *state = State::Connecting(turn);
                continue;
            }
            match self.job.rhythm {
                Rhythm::RedisBenchmark => client.watch_writable(registry, token)?,
                Rhythm::Fast => client.watch(registry, token)?,
            }
            self.enqueue(index, turn, free);
        }
        self.answered.clear();
        Ok(())
    }

    fn enqueue(&mut self, index: usize, turn: Turn, free: Duration) {
        if self.job.rhythm == Rhythm::RedisBenchmark {
            self.clients[index].1 = State::Ready(turn);
            return;
        }
        self.clients[index].1 = State::Waiting(turn, free);
        let due = turn.due.unwrap_or_default();
        self.waiting.push(Reverse((due, turn.number, index)));
    }

    /// Returns the time at which nothing more was due.
    fn send_due(&mut self) -> Result<Duration, Error> {
        loop {
            let now = self.began.elapsed();
            let index = match self.waiting.peek() {
                Some(&Reverse((due, _, index))) if due <= now => index,
                _ => return Ok(now),
            };
            self.waiting.pop();
            let State::Waiting(turn, free) = self.clients[index].1 else {
                unreachable!("only this function ends the waiting");
            };
            if self.job.schedule.is_cancelled(&turn) {
                self.clients[index].1 = State::Resting;
                self.unfinished -= 1;
                continue;
            }
            let start = match turn.due {
                Some(due) if self.job.counts_own_delay => due,
                _ => turn.latency_start(free, now),
            };
            self.send(index, turn, start)?;
        }
    }

    /// Begins a pipeline, whose latency counts from `start`.
    fn send(&mut self, index: usize, turn: Turn, start: Duration) -> Result<(), Error> {
        let (client, state) = &mut self.clients[index];
        let pipeline = self.pipelines.get(turn.number);
        *state = State::Busy(Flight {
            turn,
            start,
            first_read: None,
            missing: pipeline.requests,
        });
        client.begin(pipeline, turn.number);
        self.write(index)
    }

    fn handle(&mut self, index: usize, event: &Event) -> Result<(), Error> {
        match self.clients[index].1 {
            State::Resting => return Ok(()),
            State::Connecting(turn) => {
                self.clients[index].0.handle_connected(event)?;
                self.enqueue(index, turn, self.began.elapsed());
            }
            State::Waiting(..) | State::Ready(_) | State::Busy(_) => {}
        }
        let closing = event.is_read_closed() || event.is_error();
        if event.is_readable() || closing {
            self.read(index, closing)?;
        }
        match self.clients[index].1 {
            State::Resting => Ok(()),
            State::Ready(turn) => self.send(index, turn, self.began.elapsed()),
            _ => self.write(index),
        }
    }

    fn write(&mut self, index: usize) -> Result<(), Error> {
        let client = &mut self.clients[index].0;
        match client.write(&mut self.pipelines) {
            Ok(()) => client.watch(self.poll.registry(), Token(index)),
            // A server that closes the connection may have said why.
            Err(error) => self.read(index, true).and(Err(error)),
        }
    }

    fn read(&mut self, index: usize, closing: bool) -> Result<(), Error> {
        let now = self.began.elapsed();
        let (client, mut received) = (&mut self.clients[index].0, Received::default());
        let result = client.read(&mut self.buffer, closing, self.job.tolerance, &mut received);
        if received.moved {
            client.refresh_slots()?;
        }
        self.measurement.errors += received.errors;
        let booked = self.book(index, received.replies, now);
        match (result, &booked) {
            // The connection was to be closed now anyway.
            (Err(Error::Connection(_)), Ok(true)) if !self.job.keep_alive => Ok(()),
            (result, _) => result.and(booked.map(drop)),
        }
    }

    /// Records replies that were read at the time `now`. Returns whether they complete the pipeline.
    fn book(&mut self, index: usize, replies: u64, now: Duration) -> Result<bool, Error> {
        let (client, state) = &mut self.clients[index];
        let flight = match state {
            State::Busy(flight) if replies <= flight.missing => flight,
            _ if replies == 0 => return Ok(false),
            _ => return Err(Error::ExtraReply),
        };
        let end = match flight.turn.due {
            // As in redis-benchmark: for all its replies, a pipeline's latency ends with the first bytes.
            None if replies > 0 || client.is_inside_reply() => {
                *flight.first_read.get_or_insert(now)
            }
            _ => now,
        };
        self.measurement
            .add_answered(end.saturating_sub(flight.start), replies);
        flight.missing -= replies;
        if flight.missing > 0 {
            return Ok(false);
        }
        if client.is_writing() {
            return Err(Error::ExtraReply);
        }
        self.answered.push((index, Some(flight.turn.number), now));
        *state = State::Resting;
        Ok(true)
    }

    /// Ends the test at its deadline. Leaving out the requests that have no reply would hide the worst latencies.
    fn give_up(&mut self, now: Duration) {
        // (Pipelines that were not sent count as if all were like the first.)
        let (schedule, size) = (&self.job.schedule, self.pipelines.get(0).requests);
        for (client, state) in &self.clients {
            let unsent = match *state {
                State::Resting => None,
                State::Connecting(turn) | State::Waiting(turn, _) | State::Ready(turn) => {
                    Some(turn)
                }
                State::Busy(flight) => {
                    let waited = now.saturating_sub(flight.start);
                    self.measurement.add_unanswered(waited, flight.missing);
                    schedule.next(client.number, Some(flight.turn.number), now)
                }
            };
            for (due, pipelines) in unsent.iter().flat_map(|turn| schedule.backlog(turn.number)) {
                let waited = now.saturating_sub(due);
                self.measurement.add_unanswered(waited, pipelines * size);
            }
        }
        self.measurement.elapsed = now;
    }
}
