//! Carries questions from the engine to a few threads and their answers back, and keeps the plans.

use crate::failure::{Failure, Result};
use crate::memory::{Memory, Process};
use crate::plan::{self, Plan};
use crate::request::Request;
use crate::workers::{Job, Workers};
use crate::{count, history};
use reprise_engine::resp::Output;
use reprise_engine::undo::{Question, Task};
use reprise_engine::{Input, Now, Report};
use reprise_record::past::{self, Past};
use reprise_record::{Directory, Recorded, Written};
use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;

/// A question waits for the recording to be written at most this many times `WAIT`.
const WAITS: usize = 1200;
const WAIT: Duration = Duration::from_millis(100);

const NOT_RECORDING: &str = "NOHISTORY This server does not record. Only changes that are made after --record DIR or \
    CONFIG SET record yes can be shown and undone";

/// The recording that a thread has read last, whose index it need not read again.
type Opened = Option<(PathBuf, Past)>;

/// Where an answer comes from.
enum Source {
    Nothing(&'static str),
    Recording(Directory, Written),
    Plan(Arc<Plan>),
}

struct Answer {
    client: u64,
    reply: Vec<u8>,
    plan: Option<(String, Plan)>,
    /// A line for the log.
    warning: Option<String>,
}

/// Answers an engine's HISTORY and UNDO. It has no threads until the first question.
pub struct Historian {
    workers: Workers<Opened>,
    memory: Arc<Memory>,
    outbox: Outbox,
    answers: Receiver<Answer>,
    /// The flags that cancel the open questions, by client.
    open: HashMap<u64, Arc<AtomicBool>>,
    /// By their ids; `None` while one is being made.
    plans: HashMap<String, Option<Arc<Plan>>>,
}

impl Historian {
    /// A historian whose threads begin with `bind_thread`, and call `wake` when there is an answer.
    pub fn new(
        engine: &mut Recorded,
        process: Process,
        wake: impl Fn() + Send + Sync + 'static,
        bind_thread: impl Fn() + Send + Sync + 'static,
    ) -> Historian {
        engine.report(Report::AnswersHistory);
        let (sender, answers) = channel();
        let wake = Arc::new(wake);
        Historian {
            workers: Workers::new(bind_thread),
            memory: Arc::new(Memory::new(process)),
            outbox: Outbox { sender, wake },
            answers,
            open: HashMap::new(),
            plans: HashMap::new(),
        }
    }

    /// Whether a question is open. Huge pages would take much of the memory that it may use.
    #[inline]
    pub fn is_busy(&self) -> bool {
        !self.open.is_empty()
    }

    /// Gives the open questions the engine's present limit of memory. To be called in each turn.
    #[inline]
    pub fn update_memory_limit(&self, engine: &Recorded) {
        if !self.open.is_empty() {
            self.memory.set_limit(engine.history_memory_limit());
        }
    }

    /// To be called in each turn, before its requests. `warn` gets lines for the log.
    #[inline]
    pub fn give_answers(&mut self, engine: &mut Recorded, now: Now, warn: impl Fn(&str)) {
        while !self.open.is_empty()
            && let Ok(answer) = self.answers.try_recv()
        {
            self.open.remove(&answer.client);
            answer.warning.iter().for_each(|line| warn(line));
            if let Some((id, plan)) = answer.plan {
                match self.plans.get_mut(&id) {
                    Some(place) => *place = Some(Arc::new(plan)),
                    None => self.delete(Arc::new(plan)),
                }
            }
            let (client, reply) = (answer.client, answer.reply);
            engine.handle(now, Input::Answer { client, reply });
        }
    }

    /// Performs an [`Effect::History`](reprise_engine::Effect::History).
    pub fn perform(&mut self, engine: &mut Recorded, task: Task) {
        match task {
            Task::Ask(question) => self.ask(engine, question),
            Task::Cancel(client) => {
                if let Some(is_cancelled) = self.open.get(&client) {
                    is_cancelled.store(true, Ordering::Relaxed);
                }
            }
            Task::EndPlan(id) => {
                if let Some(plan) = self.plans.remove(&id).flatten() {
                    self.delete(plan);
                }
            }
        }
    }

    fn ask(&mut self, engine: &mut Recorded, question: Box<Question>) {
        let source = match (question.command, engine.recording_dir()) {
            ("undo|next", _) => match self.plans.get(&question.plan) {
                Some(Some(plan)) => Source::Plan(Arc::clone(plan)),
                _ => Source::Nothing("ERR There is no such plan"),
            },
            (_, None) => Source::Nothing(NOT_RECORDING),
            (_, Some(dir)) => Source::Recording(dir, engine.flush_recording()),
        };
        if question.command == "undo|plan" {
            self.plans.insert(question.plan.clone(), None);
        }
        let is_cancelled = self.open.entry(question.client).or_default().clone();
        let (client, resp3, command) = (question.client, question.resp3, question.command);
        let (done, failed) = (self.outbox.clone(), self.outbox.clone());
        self.memory.set_limit(engine.history_memory_limit());
        let memory = Arc::clone(&self.memory);
        let work = Box::new(move |opened: &mut Opened| {
            let mut out = Output::default();
            out.resp3 = resp3;
            let outcome = answer(
                &question,
                source,
                opened,
                (is_cancelled, memory.meter()),
                &mut out,
            );
            // The next question is measured against a process without this one's memory.
            if question.command != "undo|next" {
                memory.purge();
            }
            done.send(match outcome {
                Ok(plan) => Answer {
                    client,
                    reply: out.take_back(0),
                    plan: plan.map(|plan| (question.plan.clone(), plan)),
                    warning: None,
                },
                Err(Failure(text)) => Answer::error(client, text),
            });
        });
        let rescue = Box::new(move |why: &str| {
            let text =
                format!("The recording cannot be read for {command}: {why}. No data is changed");
            failed.send(Answer {
                warning: Some(format!("{text}. Please report this.")),
                ..Answer::error(client, format!("ERR {text}"))
            });
        });
        self.workers.send(Job { work, rescue }, self.open.len());
    }

    /// Deleting a large file takes time.
    fn delete(&self, plan: Arc<Plan>) {
        let work = Box::new(move |_: &mut Opened| drop(plan));
        let rescue = Box::new(|_: &str| ());
        self.workers.send(Job { work, rescue }, 1);
    }
}

impl Answer {
    fn error(client: u64, text: String) -> Answer {
        let mut out = Output::default();
        out.error(text);
        Answer {
            client,
            reply: out.take_back(0),
            plan: None,
            warning: None,
        }
    }
}

/// Takes answers to the engine's thread.
#[derive(Clone)]
struct Outbox {
    sender: Sender<Answer>,
    wake: Arc<dyn Fn() + Send + Sync>,
}

impl Outbox {
    fn send(&self, answer: Answer) {
        // (The server may have ended.)
        let _ = self.sender.send(answer);
        (self.wake)();
    }
}

fn answer(
    question: &Question,
    source: Source,
    opened: &mut Opened,
    (is_cancelled, meter): (Arc<AtomicBool>, impl Fn(u64) -> u64 + 'static),
    out: &mut Output,
) -> Result<Option<Plan>> {
    let request = Request::parse(question)?;
    let (dir, written) = match source {
        Source::Nothing(why) => return Err(why.into()),
        Source::Plan(plan) => return plan.next(&request, &meter, out).map(|()| None),
        Source::Recording(dir, written) => (dir, written),
    };
    let mut waits = (0..WAITS).take_while(|_| !is_cancelled.load(Ordering::Relaxed));
    if !waits.any(|_| written.wait(WAIT)) {
        return Err("TRYAGAIN The recording is still being written".into());
    }
    let past = open(opened, &dir.path)?;
    past.cancel_on(is_cancelled);
    past.limit_memory(meter);
    match question.command {
        "history|changes" => history::changes(past, &request, out)?,
        "history|info" => history::info(past, &request, out),
        "history|key" => history::key(past, &request, out)?,
        "undo|count" => count::answer(past, &request, out)?,
        _ => return plan::make(past, &request, &dir, out).map(Some),
    }
    Ok(None)
}

fn open<'a>(
    opened: &'a mut Opened,
    dir: &PathBuf,
) -> std::result::Result<&'a mut Past, past::Error> {
    let past = match opened.take() {
        Some((known, mut past)) if known == *dir => past.refresh().map(|()| past)?,
        _ => Past::open(dir)?,
    };
    Ok(&mut opened.insert((dir.clone(), past)).1)
}
