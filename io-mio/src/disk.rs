//! The disk thread: executes the engine's disk requests one after the other, in order.
//!
//! ```text
//! loop ── requests of a turn, together ──▶ thread
//!      ◀── answers ──
//! ```
//!
//! Replies wait for appends to the append-only file, so the loop mostly makes them itself, as Redis does: that takes
//! microseconds, while the thread may be in a sync or a snapshot for seconds. Those that would hold the loop up go to a second
//! thread, which does nothing else. Later requests wait for them.
//!
//! Each side is woken only while it sleeps. The thread parks when it has nothing to do. The loop waits for events or,
//! for a short time while replies wait for a sync, for the thread.

mod decompress;
mod files;

use crate::cpus;
use crate::mailbox::{Mailbox, sleep};
use bytes::Bytes;
use decompress::{Decompressor, LoadStep};
use files::{Disk, Increments};
use mio::Waker;
use reprise_engine::rdb::Decompressed;
use reprise_engine::{DiskError, DiskReply, DiskRequest, FileId, OpId};
use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Sender};
use std::thread::{self, Thread};
use std::time::{Duration, Instant};

/// An append of this many bytes takes longer than waking a thread, and one of `LONG_APPEND` takes milliseconds.
const LARGE_APPEND: usize = 32 << 10;
const LONG_APPEND: usize = 4 << 20;

/// The result of a request.
pub(crate) type Answer = Result<DiskReply, DiskError>;

/// The interface to the disk thread.
pub(crate) struct DiskThread {
    shared: Arc<Shared>,
    thread: Thread,
    increments: Increments,
    /// Requests of this turn.
    next: Vec<(OpId, DiskRequest)>,
    /// Answers from the thread that the loop has not handled yet.
    answers: VecDeque<Answered>,
    /// Number of unanswered requests. While there are none, nobody wakes the loop.
    in_flight: usize,
    appends: Sender<Append>,
    /// The last append that went to the second thread, until it is answered.
    last_append: Option<OpId>,
}

/// A request to the second thread.
type Append = (OpId, FileId, Vec<Bytes>);

/// A request that has been executed.
pub(crate) struct Answered {
    pub op: OpId,
    pub answer: Answer,
    pub took: Duration,
    /// The strings of the answer, if that is a piece of a snapshot.
    pub decompressed: Option<Decompressed>,
    /// The request was a sync.
    sync: bool,
}

/// State that all threads use.
struct Shared {
    requests: Mailbox<(OpId, DiskRequest)>,
    answers: Mailbox<Answered>,
    /// The loop has ended or cannot be woken: the process is about to exit.
    over: AtomicBool,
    poll_loop: Thread,
    waker: Arc<Waker>,
}

impl Shared {
    /// Passes an answer to the loop.
    fn deliver(&self, answered: Answered) {
        match self.answers.put([answered]) {
            sleep::PARKED => self.poll_loop.unpark(),
            sleep::POLLING if self.waker.wake().is_err() => self.over.store(true, Ordering::SeqCst),
            _ => {}
        }
    }
}

impl DiskThread {
    /// Starts the thread on these CPUs. It wakes `waker` when an answer is ready while the loop waits for events. Must
    /// be called by the thread that runs the loop.
    pub(crate) fn start(waker: Arc<Waker>, cpus: String) -> io::Result<DiskThread> {
        let shared = Arc::new(Shared {
            requests: Mailbox::default(),
            answers: Mailbox::default(),
            over: AtomicBool::new(false),
            poll_loop: thread::current(),
            waker,
        });
        let worker = Worker {
            shared: Arc::clone(&shared),
            disk: Disk::default(),
            decompressor: Decompressor::new(cpus::are_several()),
        };
        let increments = worker.disk.increments.clone();
        let appends = start_appending(Arc::clone(&shared), increments.clone(), cpus.clone())?;
        let handle = thread::Builder::new().name("disk".into()).spawn(move || {
            cpus::bind(&cpus);
            worker.serve();
        })?;
        Ok(DiskThread {
            shared,
            thread: handle.thread().clone(),
            increments,
            next: Vec::new(),
            answers: VecDeque::new(),
            in_flight: 0,
            appends,
            last_append: None,
        })
    }

    /// Performs an [append](DiskRequest::is_append), and returns its answer unless that [comes later](DiskThread::answer).
    /// `is_loop_busy`: the caller's thread limits the server.
    pub(crate) fn append(&mut self, append: Append, is_loop_busy: bool) -> Option<Answered> {
        let least = if is_loop_busy {
            LARGE_APPEND
        } else {
            LONG_APPEND
        };
        if self.last_append.is_none() && append.2.iter().map(Bytes::len).sum::<usize>() < least {
            return Some(perform_append(&self.increments, append));
        }
        // (Otherwise one append after the other could keep them waiting for ever.)
        self.submit();
        self.last_append = Some(append.0);
        self.in_flight += 1;
        // (That thread ends only with its channel.)
        let _ = self.appends.send(append);
        None
    }

    /// Adds a request, which is sent with the next [`submit`](DiskThread::submit).
    pub(crate) fn request(&mut self, op: OpId, request: DiskRequest) {
        self.next.push((op, request));
        self.in_flight += 1;
    }

    /// Sends the requests to the thread, unless they have to follow an append.
    pub(crate) fn submit(&mut self) {
        if !self.next.is_empty()
            && self.last_append.is_none()
            && self.shared.requests.put(self.next.drain(..)) != sleep::AWAKE
        {
            self.thread.unpark();
        }
    }

    /// The next answer, if there is one.
    pub(crate) fn answer(&mut self) -> Option<Answered> {
        if self.in_flight == 0 {
            return None;
        }
        if self.answers.is_empty() {
            self.answers.append(&mut self.shared.answers.items());
        }
        let next = self.answers.pop_front()?;
        self.in_flight -= 1;
        self.last_append.take_if(|op| *op == next.op);
        Some(next)
    }

    /// Waits for a sync to end, but not longer than `timeout`; returns whether it ended.
    pub(crate) fn await_sync(&mut self, timeout: Duration) -> bool {
        let until = Instant::now() + timeout;
        loop {
            self.answers.append(&mut self.shared.answers.items());
            if self.answers.iter().any(|answered| answered.sync) {
                return true;
            }
            let left = until.saturating_duration_since(Instant::now());
            if left.is_zero() {
                return false;
            }
            if self.shared.answers.may_sleep(sleep::PARKED) {
                thread::park_timeout(left);
                self.shared.answers.woke();
            }
        }
    }

    /// Announces that the loop is going to wait for events: an answer will wake it. False if there is an answer
    /// already.
    pub(crate) fn may_sleep(&self) -> bool {
        self.in_flight == 0
            || (self.answers.is_empty() && self.shared.answers.may_sleep(sleep::POLLING))
    }

    /// Announces that the loop is awake: answers need not wake it.
    pub(crate) fn woke(&self) {
        if self.in_flight > 0 {
            self.shared.answers.woke();
        }
    }
}

impl Drop for DiskThread {
    fn drop(&mut self) {
        self.shared.over.store(true, Ordering::SeqCst);
        self.thread.unpark();
    }
}

/// Starts the second thread.
fn start_appending(
    shared: Arc<Shared>,
    increments: Increments,
    cpus: String,
) -> io::Result<Sender<Append>> {
    let (appends, inbox) = mpsc::channel();
    thread::Builder::new()
        .name("append".into())
        .spawn(move || {
            cpus::bind(&cpus);
            for append in inbox {
                shared.deliver(perform_append(&increments, append));
            }
        })?;
    Ok(appends)
}

fn perform_append(increments: &Increments, (op, file, data): Append) -> Answered {
    let since = Instant::now();
    Answered {
        op,
        answer: increments.append(file, &data),
        took: since.elapsed(),
        decompressed: None,
        sync: false,
    }
}

/// The disk thread's side.
struct Worker {
    shared: Arc<Shared>,
    disk: Disk,
    decompressor: Decompressor,
}

impl Worker {
    fn serve(mut self) {
        let shared = Arc::clone(&self.shared);
        while !shared.over.load(Ordering::SeqCst) {
            while let Some((op, request)) = self.next() {
                shared.deliver(self.answer(op, request));
            }
            if shared.requests.may_sleep(sleep::PARKED) {
                thread::park();
                shared.requests.woke();
            }
        }
    }

    fn next(&self) -> Option<(OpId, DiskRequest)> {
        self.shared.requests.items().pop_front()
    }

    fn answer(&mut self, op: OpId, request: DiskRequest) -> Answered {
        let sync = matches!(request, DiskRequest::Sync { .. });
        let load_step = LoadStep::of(&request);
        let since = Instant::now();
        let answer = self.disk.execute(request);
        let took = since.elapsed();
        let decompressed = load_step.and_then(|step| {
            let waiting = self.shared.requests.items().len();
            self.decompressor.after(step, &answer, waiting)
        });
        Answered {
            op,
            answer,
            took,
            decompressed,
            sync,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use reprise_engine::OpenMode;

    const FILE: FileId = FileId(1);

    fn start() -> (DiskThread, mio::Poll, tempfile::TempDir) {
        let poll = mio::Poll::new().unwrap();
        let waker = Arc::new(Waker::new(poll.registry(), mio::Token(0)).unwrap());
        let disk = DiskThread::start(waker, String::new()).unwrap();
        (disk, poll, tempfile::tempdir().unwrap())
    }

    fn open(disk: &mut DiskThread, dir: &tempfile::TempDir) {
        let path = dir.path().join("a").to_str().unwrap().to_string();
        let (file, mode) = (FILE, OpenMode::Append);
        disk.request(OpId(1), DiskRequest::Open { file, path, mode });
    }

    fn write(disk: &mut DiskThread, op: u64) {
        let data = vec![Bytes::from_static(b"x")];
        disk.request(OpId(op), DiskRequest::Write { file: FILE, data });
    }

    #[test]
    fn answers_are_ordered_and_wake_the_loop() {
        let (mut disk, mut poll, dir) = start();
        open(&mut disk, &dir);
        (2..200).for_each(|op| write(&mut disk, op));
        disk.submit();
        let (mut events, mut last) = (mio::Events::with_capacity(1), 0);
        while last < 199 {
            if disk.may_sleep() {
                poll.poll(&mut events, None).unwrap();
            }
            disk.woke();
            while let Some(Answered {
                op: OpId(op),
                answer,
                ..
            }) = disk.answer()
            {
                assert!(answer.is_ok() && op == last + 1);
                last = op;
            }
        }
    }

    #[test]
    fn a_large_append_leaves_the_loop_and_nothing_later_overtakes_it() {
        let (mut disk, mut poll, dir) = start();
        let (path, file) = (dir.path().join("a"), FileId(5));
        let mut answered = |disk: &mut DiskThread, count| {
            let (mut ops, mut events) = (Vec::new(), mio::Events::with_capacity(1));
            while ops.len() < count {
                disk.submit();
                if disk.may_sleep() {
                    poll.poll(&mut events, None).unwrap();
                }
                disk.woke();
                ops.extend(
                    disk.answer()
                        .filter(|it| it.answer.is_ok())
                        .map(|it| it.op.0),
                );
            }
            ops
        };
        let (name, mode) = (path.to_str().unwrap().into(), OpenMode::Append);
        disk.request(
            OpId(1),
            DiskRequest::Open {
                file,
                path: name,
                mode,
            },
        );
        assert_eq!(answered(&mut disk, 1), [1]);
        let mut written = Vec::new();
        let mut is_at_once = |disk: &mut DiskThread, op: u8, len, is_busy| {
            written.resize(written.len() + len, op);
            let append = (OpId(op.into()), file, vec![vec![op; len].into()]);
            disk.append(append, is_busy).is_some()
        };
        assert!(is_at_once(&mut disk, 2, LARGE_APPEND, false) && is_at_once(&mut disk, 3, 1, true));
        assert!(
            !is_at_once(&mut disk, 4, LONG_APPEND, false) && !is_at_once(&mut disk, 5, 1, false)
        );
        disk.request(OpId(6), DiskRequest::Sync { file });
        assert_eq!(answered(&mut disk, 3), [4, 5, 6]);
        assert!(!is_at_once(&mut disk, 7, LARGE_APPEND, true));
        assert_eq!(answered(&mut disk, 1), [7]);
        assert!(std::fs::read(path).unwrap() == written);
    }

    #[test]
    fn the_loop_can_wait_for_a_sync() {
        let (mut disk, _poll, dir) = start();
        open(&mut disk, &dir);
        for op in (2..200).step_by(2) {
            write(&mut disk, op);
            disk.request(OpId(op + 1), DiskRequest::Sync { file: FILE });
            disk.submit();
            while !disk.await_sync(Duration::from_secs(60)) {}
            let mut seen = Vec::new();
            while let Some(Answered { op, answer, .. }) = disk.answer() {
                assert!(answer.is_ok());
                seen.push(op);
            }
            assert_eq!(seen[seen.len() - 2..], [OpId(op), OpId(op + 1)]);
        }
        assert!(
            !disk.await_sync(Duration::from_millis(1)),
            "nothing is under way"
        );
    }

    #[test]
    fn an_append_waits_for_no_other_request() {
        let (mut disk, _poll, dir) = start();
        let path = dir.path().join("a");
        let file = FileId(5);
        let append = |disk: &mut DiskThread| {
            let answered = disk.append((OpId(0), file, vec![Bytes::from_static(b"x")]), false);
            answered.unwrap().answer
        };
        assert!(file.is_increment() && append(&mut disk).is_err());
        let open = |path: &std::path::Path, file, mode| {
            let path = path.to_str().unwrap().into();
            DiskRequest::Open { file, path, mode }
        };
        disk.request(OpId(1), open(&path, file, OpenMode::Append));
        disk.request(OpId(2), DiskRequest::Sync { file });
        disk.submit();
        while !disk.await_sync(Duration::from_secs(60)) {}

        // Opening a pipe takes until it has a writer.
        let pipe = dir.path().join("pipe");
        let made = std::process::Command::new("mkfifo").arg(&pipe).status();
        assert!(made.unwrap().success());
        disk.request(OpId(3), open(&pipe, FILE, OpenMode::Read));
        disk.submit();
        assert_eq!(append(&mut disk), Ok(DiskReply::Done));
        assert_eq!(std::fs::read(path).unwrap(), b"x");
        std::fs::File::options().write(true).open(pipe).unwrap();
    }
}
