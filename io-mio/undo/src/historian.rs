//! Carries questions from the engine to a few threads and their answers back, and keeps the plans.

use crate::failure::{Failure, Result};
use crate::plan::{self, Plan};
use crate::request::Request;
use crate::{history, marks};
use reprise_engine::Now;
use reprise_engine::resp::Output;
use reprise_engine::undo::{Question, Task};
use reprise_record::past::{self, Past};
use reprise_record::{Recorded, Written};
use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::Duration;

/// The most questions that are worked on at once.
const THREADS: usize = 4;

/// As much as the main thread has: a scratch engine recurses as deeply as the server's.
const STACK_BYTES: usize = 8 << 20;

/// A question waits so many times so long for the recording to be written.
const WAITS: usize = 1200;
const WAIT: Duration = Duration::from_millis(100);

const NOT_RECORDING: &str = "NOHISTORY This server does not record. Only changes that are made after --record DIR or \
    CONFIG SET record yes can be shown and undone";

type Callback = Arc<dyn Fn() + Send + Sync>;

/// What a thread is to do.
enum Job {
    Answer(Box<Question>, Source, Arc<AtomicBool>),
    /// Deleting a large file takes time.
    Delete(Arc<Plan>),
}

/// Where an answer comes from.
enum Source {
    Nothing(&'static str),
    Recording(PathBuf, Written),
    Plan(Arc<Plan>),
}

struct Answer {
    client: u64,
    reply: Vec<u8>,
    plan: Option<(String, Plan)>,
}

/// Answers an engine's HISTORY and UNDO. It has no threads until the first question.
pub struct Historian {
    jobs: Sender<Job>,
    answers: Receiver<Answer>,
    worker: Worker,
    threads: usize,
    bind_thread: Callback,
    /// The flags that cancel the open questions, by client.
    open: HashMap<u64, Arc<AtomicBool>>,
    /// By their ids; `None` while one is being made.
    plans: HashMap<String, Option<Arc<Plan>>>,
}

impl Historian {
    /// Its threads begin with `bind_thread`, and call `wake` when there is an answer.
    pub fn new(
        engine: &mut Recorded,
        wake: impl Fn() + Send + Sync + 'static,
        bind_thread: impl Fn() + Send + Sync + 'static,
    ) -> Historian {
        engine.offer_history();
        let ((jobs, inbox), (outbox, answers)) = (channel(), channel());
        Historian {
            jobs,
            answers,
            worker: Worker {
                inbox: Arc::new(Mutex::new(inbox)),
                outbox,
                wake: Arc::new(wake),
            },
            threads: 0,
            bind_thread: Arc::new(bind_thread),
            open: HashMap::new(),
            plans: HashMap::new(),
        }
    }

    /// To be called in each turn, after its requests.
    #[inline]
    pub fn take_questions(&mut self, engine: &mut Recorded) {
        while let Some(task) = engine.poll_history() {
            self.take(engine, task);
        }
    }

    /// To be called in each turn, before its requests.
    #[inline]
    pub fn give_answers(&mut self, engine: &mut Recorded, now: Now) {
        while !self.open.is_empty()
            && let Ok(answer) = self.answers.try_recv()
        {
            self.open.remove(&answer.client);
            if let Some((id, plan)) = answer.plan {
                match self.plans.get_mut(&id) {
                    Some(place) => *place = Some(Arc::new(plan)),
                    None => self.send(Job::Delete(Arc::new(plan))),
                }
            }
            engine.answer(now, answer.client, answer.reply);
        }
    }

    fn take(&mut self, engine: &mut Recorded, task: Task) {
        match task {
            Task::Ask(question) => self.ask(engine, question),
            Task::Cancel(client) => {
                if let Some(is_cancelled) = self.open.get(&client) {
                    is_cancelled.store(true, Ordering::Relaxed);
                }
            }
            Task::EndPlan(id) => {
                if let Some(plan) = self.plans.remove(&id).flatten() {
                    self.send(Job::Delete(plan));
                }
            }
            _ => {}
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
        if self.threads < self.open.len().min(THREADS) {
            let (worker, bind) = (self.worker.clone(), Arc::clone(&self.bind_thread));
            let thread = thread::Builder::new().name("history".into());
            let started = thread.stack_size(STACK_BYTES).spawn(move || {
                bind();
                worker.run();
            });
            self.threads += usize::from(started.is_ok());
        }
        match self.threads {
            0 => (self.worker).reply(&question, |_| Err("ERR No thread can be started".into())),
            _ => self.send(Job::Answer(question, source, is_cancelled)),
        }
    }

    fn send(&self, job: Job) {
        self.jobs.send(job).expect("it has a receiver itself");
    }
}

#[derive(Clone)]
struct Worker {
    inbox: Arc<Mutex<Receiver<Job>>>,
    outbox: Sender<Answer>,
    wake: Callback,
}

/// The recording that a thread has read last, whose index it need not read again.
type Opened = Option<(PathBuf, Past)>;

impl Worker {
    fn run(&self) {
        let mut opened = None;
        while let Some(job) = self.next_job() {
            match job {
                Job::Answer(question, source, is_cancelled) => self.reply(&question, |out| {
                    answer(&question, source, &mut opened, is_cancelled, out)
                }),
                Job::Delete(plan) => drop(plan),
            }
        }
    }

    fn next_job(&self) -> Option<Job> {
        let inbox = self.inbox.lock().unwrap_or_else(PoisonError::into_inner);
        inbox.recv().ok()
    }

    fn reply(&self, question: &Question, answer: impl FnOnce(&mut Output) -> Result<Option<Plan>>) {
        let mut out = Output::default();
        out.resp3 = question.resp3;
        let plan = answer(&mut out).unwrap_or_else(|Failure(text)| {
            out.truncate(0);
            out.error(text);
            None
        });
        // (The server may have ended.)
        let _ = self.outbox.send(Answer {
            client: question.client,
            reply: out.take_back(0),
            plan: plan.map(|plan| (question.plan.clone(), plan)),
        });
        (self.wake)();
    }
}

fn answer(
    question: &Question,
    source: Source,
    opened: &mut Opened,
    is_cancelled: Arc<AtomicBool>,
    out: &mut Output,
) -> Result<Option<Plan>> {
    let request = Request::parse(question)?;
    let (dir, written) = match source {
        Source::Nothing(why) => return Err(why.into()),
        Source::Plan(plan) => return plan.next(&request, out).map(|()| None),
        Source::Recording(dir, written) => (dir, written),
    };
    let mut waits = (0..WAITS).take_while(|_| !is_cancelled.load(Ordering::Relaxed));
    if !waits.any(|_| written.wait(WAIT)) {
        return Err("TRYAGAIN The recording is still being written".into());
    }
    let past = open(opened, &dir)?;
    past.cancel_on(is_cancelled);
    match question.command {
        "history|changes" => history::changes(past, &request, out)?,
        "history|info" => history::info(past, &request, out),
        "history|key" => history::key(past, &request, out)?,
        "undo|marks" => marks::answer(past, &request, out)?,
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
