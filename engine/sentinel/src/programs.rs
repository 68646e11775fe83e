//! Programs of the operator: `notification-script` for events, `client-reconfig-script` for new primaries.
//!
//! They are run in order, some at a time. A program that exits with 1 or is killed is run again later, up to ten times;
//! other codes end it.

use super::address::Address;
use super::group::GroupId;
use super::{Action, Sentinel};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use reprise_base::{LogLevel, Now, ProgramEvent, ProgramRequest};

/// Longest queue: the oldest program that is not running is dropped.
const QUEUE_MAX: usize = 256;
/// Programs that run at the same time.
const RUNNING_MAX: usize = 16;
/// How often a program is tried.
const TRIES_MAX: u32 = 10;

/// A program in the queue.
#[derive(Clone, Debug)]
pub struct Program {
    id: u64,
    /// The path and the arguments.
    pub words: Vec<String>,
    /// Whether the program is running.
    pub running: bool,
    /// The program's process ID while it is running.
    pub process_id: u32,
    /// When the program was started or, if it is not running, when it may be started again.
    pub at_ms: u64,
    /// How often the program was started.
    pub tries: u32,
    /// The program was told to end.
    killed: bool,
}

/// The queue.
#[derive(Clone, Debug, Default)]
pub(crate) struct Programs {
    queue: Vec<Program>,
    last: u64,
}

impl Programs {
    /// Queues a program: its path, then its arguments.
    pub(crate) fn add(&mut self, words: Vec<String>) {
        self.last += 1;
        self.queue.push(Program {
            id: self.last,
            words,
            running: false,
            process_id: 0,
            at_ms: 0,
            tries: 0,
            killed: false,
        });
        if self.queue.len() > QUEUE_MAX
            && let Some(oldest) = self.queue.iter().position(|program| !program.running)
        {
            self.queue.remove(oldest);
        }
    }

    /// All programs, the oldest first.
    pub(crate) fn all(&self) -> &[Program] {
        &self.queue
    }

    /// How many are running.
    pub(crate) fn running(&self) -> usize {
        self.queue.iter().filter(|program| program.running).count()
    }
}

impl Sentinel {
    /// Starts the programs that are due, and stops those that run for too long.
    pub(super) fn run_programs(&mut self) {
        let now_ms = self.now_ms;
        let mut room = RUNNING_MAX.saturating_sub(self.programs.running());
        let mut requests = Vec::new();
        let mut late = Vec::new();
        for program in &mut self.programs.queue {
            let id = program.id;
            if !program.running && room > 0 && program.at_ms <= now_ms {
                room -= 1;
                program.running = true;
                program.killed = false;
                program.at_ms = now_ms;
                program.tries += 1;
                let words = program.words.clone();
                requests.push(ProgramRequest::Run { id, words });
            } else if program.running
                && !program.killed
                && now_ms.saturating_sub(program.at_ms) > self.periods.program_runtime
            {
                program.killed = true;
                late.push(format!("{} {}", program.words[0], program.process_id));
                requests.push(ProgramRequest::Kill { id });
            }
        }
        for text in late {
            self.event_about(LogLevel::Warning, "-script-timeout", None, text);
        }
        for request in requests {
            self.act(Action::Program(request));
        }
    }

    /// A program has started or ended.
    pub fn on_program(&mut self, now: Now, id: u64, event: ProgramEvent) {
        self.begin(now);
        let queue = &mut self.programs.queue;
        let Some(at) = queue.iter().position(|program| program.id == id) else {
            return;
        };
        match event {
            ProgramEvent::Started { process_id } => {
                queue[at].process_id = process_id;
                let text = process_id.to_string();
                self.event_about(LogLevel::Debug, "+script-child", None, text);
            }
            ProgramEvent::Ended { code, signal } => self.on_program_ended(at, code, signal),
        }
    }

    fn on_program_ended(&mut self, at: usize, code: i32, signal: i32) {
        let now_ms = self.now_ms;
        let program = &mut self.programs.queue[at];
        let text = format!("{} {code} {signal}", program.process_id);
        let again = (signal != 0 || code == 1) && program.tries < TRIES_MAX;
        let path = program.words[0].clone();
        if again {
            program.running = false;
            program.process_id = 0;
            program.at_ms = now_ms + (self.periods.program_retry << (program.tries - 1));
        } else {
            self.programs.queue.remove(at);
        }
        self.event_about(LogLevel::Debug, "-script-child", None, text);
        if !again && (signal != 0 || code != 0) {
            let text = format!("{path} {signal} {code}");
            self.event_about(LogLevel::Warning, "-script-error", None, text);
        }
        self.run_programs();
    }

    /// Runs the group's program that tells clients of a new primary.
    pub(super) fn tell_clients(&mut self, id: GroupId, role: &str, from: &Address, to: &Address) {
        let Some(group) = self.groups.get(&id) else {
            return;
        };
        if group.client_reconfig_script.is_empty() {
            return;
        }
        let words = Vec::from([
            group.client_reconfig_script.clone(),
            group.name.clone(),
            role.into(),
            "start".into(),
            self.shown(from).into(),
            from.port.to_string(),
            self.shown(to).into(),
            to.port.to_string(),
        ]);
        self.programs.add(words);
    }
}
