//! One case on one server: batches of its commands, between the steps that keep the data steady.

use super::session::{Requests, Session};
use super::subject::{Scale, Subject};
use super::table::{Case, Section};
use super::template::{Template, Values};
use crate::Result;
use crate::data::scatter;
use crate::server::Server;
use redis::Value;
use std::time::Instant;

/// The most repetitions in a batch.
const BATCH_MAX: u64 = 1000;

/// A batch needs no more bytes of requests and replies than this to hide the cost of system calls.
const BATCH_BYTES: f64 = 256.0 * 1024.0;

/// A case that is ready to be sent.
pub(super) struct Trial<'a> {
    case: &'a Case,
    server: &'a Server,
    clients: &'a mut [Session],
    session: Session,
    scale: Scale,
    values: Values<'static>,
    /// The repetitions that were sent.
    done: u64,
    /// The values for `{reply}`.
    kept: Vec<Vec<u8>>,
    /// The bytes of requests and replies in the latest timed batch.
    traffic: usize,
}

impl<'a> Trial<'a> {
    /// Loads the data if need be, and sends the case's first step.
    pub(super) fn new(
        subject: &'a mut Subject<'_>,
        section: &Section,
        case: &'a Case,
        scale: Scale,
    ) -> Result<Trial<'a>> {
        let values = subject.values(scale);
        let (server, clients) = subject.prepare(section, scale)?;
        let mut trial = Trial {
            case,
            server,
            clients,
            session: Session::open(server.port)?,
            scale,
            values,
            done: 0,
            kept: Vec::new(),
            traffic: 0,
        };
        trial.send_untimed(&case.first, 1)?;
        trial.keep_reply()?;
        Ok(trial)
    }

    /// Sends one batch, and returns its replies. Fails if one of them shows that no work was done.
    pub(super) fn check(&mut self, repetitions: u64) -> Result<Vec<Value>> {
        let repetitions = if self.case.is_single { 1 } else { repetitions };
        let mut replies = Vec::new();
        self.batch(repetitions, |trial, requests| {
            trial.send_timed(requests)?;
            replies = trial.session.replies()?;
            Ok(())
        })?;
        match replies.iter().find(|reply| is_zero(reply)) {
            Some(reply) if !self.case.may_be_zero => Err(format!("no work: {reply:?}").into()),
            _ => Ok(replies),
        }
    }

    /// Warms the server up with growing batches. Returns how many repetitions suit a run of this length.
    pub(super) fn calibrate(&mut self, seconds: f64) -> Result<u64> {
        // A batch that deletes elements leaves nine in ten.
        let most = match self.case.is_single {
            true => 1,
            false => (self.scale.keys * self.scale.size / 10).clamp(1, BATCH_MAX),
        };
        let mut repetitions = 1;
        loop {
            let before = self.server.cpu_at_rest()?;
            self.batch(repetitions, Trial::send_timed)?;
            let used = self.server.cpu_at_rest()? - before;
            let room = (seconds / 2.0 / used).min(BATCH_BYTES / self.traffic as f64);
            let fitting = ((repetitions as f64 * room) as u64).clamp(1, most);
            if fitting <= repetitions * 10 && (repetitions > 1 || room < 2.0 || most == 1) {
                return Ok(fitting);
            }
            repetitions = fitting.min(repetitions * 10);
        }
    }

    /// The server's CPU time for one repetition, in microseconds, from batches that take this long in all.
    pub(super) fn cost(&mut self, repetitions: u64, seconds: f64) -> Result<f64> {
        let (began, first, mut used) = (Instant::now(), self.done, 0.0);
        while self.done == first || began.elapsed().as_secs_f64() < seconds {
            self.batch(repetitions, |trial, requests| {
                let before = trial.server.cpu_at_rest()?;
                trial.send_timed(requests)?;
                used += trial.server.cpu_at_rest()? - before;
                Ok(())
            })?;
        }
        Ok(used * 1e6 / (self.done - first) as f64)
    }

    fn batch(
        &mut self,
        repetitions: u64,
        send: impl FnOnce(&mut Self, &Requests) -> Result<()>,
    ) -> Result<()> {
        let case = self.case;
        self.send_untimed(&case.before, repetitions)?;
        if case.is_single && !case.before.is_empty() {
            self.keep_reply()?;
        }
        let requests = self.encode(&case.timed, repetitions);
        send(self, &requests)?;
        self.clients.iter_mut().try_for_each(Session::drain)?;
        self.send_untimed(&case.after, repetitions)?;
        self.done += repetitions;
        Ok(())
    }

    fn send_timed(&mut self, requests: &Requests) -> Result<()> {
        self.session.exchange(requests)?;
        self.traffic = requests.bytes.len() + self.session.received;
        Ok(())
    }

    fn send_untimed(&mut self, commands: &Template, repetitions: u64) -> Result<()> {
        self.session.exchange(&self.encode(commands, repetitions))
    }

    fn keep_reply(&mut self) -> Result<()> {
        self.kept = self
            .session
            .replies()?
            .pop()
            .map(leaves)
            .unwrap_or_default();
        Ok(())
    }

    fn encode(&self, commands: &Template, repetitions: u64) -> Requests {
        let Scale { size, keys } = self.scale;
        let mut requests = Requests::default();
        for i in self.done..self.done + repetitions {
            let k = i % keys;
            // The step is a prime, so all elements of a key come before the first comes again.
            let r = (i / keys * 7919 + scatter(k) % size) % size;
            let values = Values {
                i,
                k,
                r,
                reply: &self.kept,
                ..self.values
            };
            commands.encode(values, &mut requests);
        }
        requests
    }
}

/// The strings and numbers in a reply, as text.
fn leaves(reply: Value) -> Vec<Vec<u8>> {
    match reply {
        Value::Array(values) => values.into_iter().flat_map(leaves).collect(),
        Value::BulkString(bytes) => vec![bytes],
        Value::SimpleString(text) => vec![text.into()],
        Value::Int(number) => vec![number.to_string().into()],
        _ => Vec::new(),
    }
}

/// Whether the reply is like those for a missing key.
fn is_zero(reply: &Value) -> bool {
    match reply {
        Value::Nil | Value::Int(..=0) => true,
        Value::BulkString(bytes) => matches!(&bytes[..], b"" | b"0" | b"[]"),
        Value::Array(values) => values.iter().all(is_zero),
        _ => false,
    }
}
