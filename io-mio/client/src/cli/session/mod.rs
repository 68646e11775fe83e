//! Sends commands and prints what comes back: replies, messages and pushes.

mod debugger;
mod link;
mod redirection;
mod state;

pub(crate) use link::Link;

use super::arguments::Invocation;
use super::failure::{Failure, Result};
use super::format::{Format, Style};
use super::interrupt::Interrupt;
use super::modes::replica;
use super::output;
use super::quoting::printable;
use super::words::{self, Word};
use crate::connection::Error;
use crate::resp::Value;
use debugger::{Debugger, Phase};
use redirection::Redirection;
use std::io;
use std::time::Duration;

/// Nodes that disagree about a slot may send a client back and forth; it gives up after this many redirections.
const MAX_REDIRECTIONS: u32 = 16;
/// From the third redirection on, the nodes get this much more time to agree before each further one.
const REDIRECTION_PAUSE: Duration = Duration::from_millis(10);

/// The commands that are answered by one message for each argument, and by nothing else.
const SUBSCRIPTION_COMMANDS: &[&str] = &[
    "psubscribe",
    "punsubscribe",
    "ssubscribe",
    "subscribe",
    "sunsubscribe",
    "unsubscribe",
];

/// A dialogue with a server or a cluster.
pub(crate) struct Session {
    /// The connection.
    pub link: Link,
    /// How replies are printed.
    pub style: Style,
    /// What ends a wait early.
    pub interrupt: Interrupt,
    policy: Policy,
    debugger: Debugger,
}

/// What happens around each command.
struct Policy {
    follows_redirections: bool,
    shows_redirections: bool,
    fails_on_error: bool,
    pause: Duration,
}

impl Session {
    /// A session that is not connected yet.
    pub(crate) fn new(invocation: &Invocation) -> Session {
        let options = &invocation.options;
        let wants_json = options.output.json || options.output.quoted_json;
        let prefers_resp3 = wants_json && !options.session.resp2;
        Session {
            link: Link::new(invocation.target.clone(), prefers_resp3),
            style: Style::new(invocation.format, &options.output),
            interrupt: Interrupt::default(),
            policy: Policy {
                follows_redirections: options.commands.follow_redirections,
                shows_redirections: false,
                fails_on_error: options.commands.fail_on_error,
                pause: options.commands.interval().unwrap_or_default(),
            },
            debugger: Debugger::default(),
        }
    }

    /// For commands that are read line by line: redirections are shown, and `-e` has no effect.
    pub(crate) fn make_interactive(&mut self) {
        self.policy.shows_redirections = true;
        self.policy.fails_on_error = false;
    }

    /// Whether commands go to the Lua debugger.
    pub(crate) fn is_debugging(&self) -> bool {
        self.debugger.phase == Phase::Active
    }

    /// Runs a command `times` times, or for ever if that is negative.
    pub(crate) fn run(&mut self, command: &[Word], times: i64) -> Result {
        for _ in 0..u64::try_from(times).unwrap_or(u64::MAX) {
            if let Some(failure) = self.link.connection().err() {
                // After a refused step there is a connection, on which the user can log in.
                if !self.link.is_connected() {
                    self.link.handle_loss(command);
                }
                return Err(failure);
            }
            match self.run_once(command) {
                Ok(()) => {}
                Err(Failure::Connection(Error::Closed | Error::Io(_)))
                    if words::begins_with_any(command, &["shutdown"]) =>
                {
                    self.link.abandon();
                    break;
                }
                Err(failure) => return Err(self.handle_failure(command, failure)),
            }
            self.interrupt.sleep(self.policy.pause);
            self.interrupt.check()?;
        }
        Ok(())
    }

    /// Sends an EVAL under the debugger. Returns whether the script has started and waits for commands.
    pub(crate) fn debug(&mut self, eval: &[Word], keeps_changes: bool) -> Result<bool> {
        let mode = if keeps_changes { "sync" } else { "yes" };
        let enabled = self.link.connection()?.query(&["SCRIPT", "DEBUG", mode]);
        enabled.map_err(Failure::refused("SCRIPT DEBUG failed"))?;
        self.debugger = Debugger {
            phase: Phase::Armed,
            keeps_changes,
        };
        let reply = self.exchange(eval)?;
        self.print_reply(eval, &reply)?;
        if self.debugger.phase == Phase::Ended {
            output::print_line("Eval debugging session can't start:")?;
            self.end_debugging()?;
        }
        Ok(self.is_debugging())
    }

    /// Ends whatever the connection is doing, by making a new one.
    pub(crate) fn start_over(&mut self) -> Result {
        self.debugger = Debugger::default();
        self.link.abandon();
        self.link.open()
    }

    /// Waits for a message and prints it.
    pub(crate) fn print_next(&mut self) -> Result {
        let message = self.receive()?;
        self.print_message(&message)
    }

    /// Prints a message or a push if one has arrived, and returns whether it has.
    pub(crate) fn print_arrived(&mut self) -> Result<bool> {
        let connection = self.link.connection()?;
        let io = |error: io::Error| Error::from(error);
        connection.socket().set_nonblocking(true).map_err(io)?;
        let arrived = connection.receive_within(super::interrupt::CHECK_PERIOD);
        connection.socket().set_nonblocking(false).map_err(io)?;
        match arrived.inspect_err(|_| self.link.disconnect())? {
            Some(message) if self.link.state().is_subscribed() => self.print_message(&message)?,
            Some(push) => self.print_push(&push)?,
            None => return Ok(false),
        }
        Ok(true)
    }

    fn run_once(&mut self, command: &[Word]) -> Result {
        let name = words::name(command);
        let is_immediate = !self.link.state().in_transaction() && !self.is_debugging();
        if is_immediate && (name == "sync" || name == "psync") {
            output::print_line("Entering replica output mode...  (press Ctrl-C to quit)")?;
            let ended = replica::follow(self.link.connection()?, command, &self.interrupt);
            return self.end_stream(ended);
        }
        let reply = self.exchange_following_redirections(command)?;
        self.print_reply(command, &reply)?;
        self.link.handle_reply(command, &reply)?;
        if self.debugger.phase == Phase::Ended {
            self.end_debugging()?;
            let note = match self.debugger.keeps_changes {
                true => "",
                false => " -- dataset changes rolled back",
            };
            output::print_line(format!("\n(Lua debugging session ended{note})\n"))?;
        } else if is_immediate && name == "monitor" && !matches!(reply, Value::Error(_)) {
            let ended = self.monitor();
            return self.end_stream(ended);
        }
        Ok(())
    }

    fn exchange_following_redirections(&mut self, command: &[Word]) -> Result<Value> {
        for count in 0..=MAX_REDIRECTIONS {
            let reply = self.exchange(command)?;
            let redirection = Redirection::parse(&reply, self.link.address());
            let Some(redirection) = redirection.filter(|_| self.policy.follows_redirections) else {
                return Ok(reply);
            };
            if count < MAX_REDIRECTIONS {
                (self.interrupt).sleep(REDIRECTION_PAUSE * count.saturating_sub(1));
                self.follow(redirection)?;
            }
        }
        Err(format!("Error: Too many cluster redirections ({MAX_REDIRECTIONS})").into())
    }

    fn follow(&mut self, redirection: Redirection) -> Result {
        if self.policy.shows_redirections {
            let address = printable(redirection.address.to_string().as_bytes());
            let slot = redirection.slot;
            output::print_line(format!(
                "-> Redirected to slot [{slot}] located at {address}"
            ))?;
        }
        self.link.redirect(redirection.address, redirection.is_ask)
    }

    /// Sends a command and returns its last reply. Prints the messages and pushes that come before that.
    fn exchange(&mut self, command: &[Word]) -> Result<Value> {
        let subscribes = words::begins_with_any(command, SUBSCRIPTION_COMMANDS);
        let mut unconfirmed = if subscribes {
            command.len().max(2) - 1
        } else {
            0
        };
        self.link.connection()?.send(command);
        loop {
            let reply = self.receive()?;
            let is_push = matches!(reply, Value::Push(_));
            if !subscribes && !self.link.state().is_subscribed() {
                if !is_push {
                    return Ok(reply);
                }
                self.print_push(&reply)?;
                continue;
            }
            match self.link.handle_message(&reply) {
                Some(kind) if subscribes && kind.eq_ignore_ascii_case(&command[0]) => {
                    unconfirmed -= 1;
                    if unconfirmed == 0 {
                        return Ok(reply);
                    }
                }
                None if !is_push => return Ok(reply),
                _ => {}
            }
            output::print(self.style.reply(&[], &reply))?;
        }
    }

    fn receive(&mut self) -> Result<Value> {
        self.interrupt.receive(self.link.connection()?)
    }

    fn print_reply(&mut self, command: &[Word], reply: &Value) -> Result {
        if let (Value::Error(text), true) = (reply, self.policy.fails_on_error) {
            output::warn(text);
            return Err(Failure::Reported);
        }
        self.debugger.handle_reply(command, reply);
        match self.debugger.phase {
            Phase::Off | Phase::Armed => output::print(self.style.reply(command, reply)),
            Phase::Active | Phase::Ended => {
                output::print(self.style.raw(&debugger::decorate(reply)))
            }
        }
    }

    fn print_message(&mut self, message: &Value) -> Result {
        self.link.handle_message(message);
        output::print(self.style.reply(&[], message))
    }

    fn print_push(&self, push: &Value) -> Result {
        match self.style.shows_pushes {
            true => output::print(self.style.push(push)),
            false => Ok(()),
        }
    }

    /// Prints the script's reply. As in redis-cli, replies are for people from here on.
    fn end_debugging(&mut self) -> Result {
        self.debugger.phase = Phase::Off;
        if !self.style.format.is_for_people() {
            self.style.format = Format::Standard;
        }
        let reply = self.receive()?;
        self.link.abandon();
        self.print_reply(&[], &reply)
    }

    fn monitor(&mut self) -> Result {
        loop {
            let line = self.receive()?;
            self.print_reply(&[], &line)?;
        }
    }

    /// After a command whose output has no end of its own, a lost connection is the end of a script too.
    fn end_stream(&mut self, ended: Result) -> Result {
        self.link.abandon();
        ended.map_err(Failure::into_fatal)
    }

    fn handle_failure(&mut self, command: &[Word], failure: Failure) -> Failure {
        if matches!(failure, Failure::Connection(_)) {
            self.debugger = Debugger::default();
            self.link.handle_loss(command);
        }
        failure
    }
}
