//! The disk thread: executes the engine's disk requests one after the other, in order.
//!
//! ```text
//! loop ── requests of a turn, together ──▶ thread
//!      ◀── answers ──
//! ```
//!
//! Replies wait for appends to the append-only file, so the loop mostly makes them itself, as Redis does: that takes
//! microseconds, while the thread may be in a sync or a snapshot for seconds. A busy loop leaves large ones to an idle thread.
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
use std::thread::{self, Thread};
use std::time::{Duration, Instant};

/// An append of this many bytes takes longer than waking the thread.
const LARGE_APPEND: usize = 32 << 10;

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
    /// The last append that went to the thread, until it is answered.
    last_append: Option<OpId>,
}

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

/// State that both threads use.
struct Shared {
    requests: Mailbox<(OpId, DiskRequest)>,
    answers: Mailbox<Answered>,
    /// The loop has ended or cannot be woken: the process is about to exit.
    over: AtomicBool,
}

impl DiskThread {
    /// Starts the thread on these CPUs. It wakes `waker` when an answer is ready while the loop waits for events. Must
    /// be called by the thread that runs the loop.
    pub(crate) fn start(waker: Arc<Waker>, cpus: String) -> io::Result<DiskThread> {
        let shared = Arc::new(Shared {
            requests: Mailbox::default(),
            answers: Mailbox::default(),
            over: AtomicBool::new(false),
        });
        let worker = Worker {
            shared: Arc::clone(&shared),
            disk: Disk::default(),
            decompressor: Decompressor::new(cpus::are_several()),
            poll_loop: thread::current(),
            waker,
        };
        let increments = worker.disk.increments.clone();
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
            last_append: None,
        })
    }

    /// Whether an [append](DiskRequest::is_append) has to be a request: it must follow another, or the loop is busy and gains
    /// by that.
    pub(crate) fn takes_append(&self, data: &[Bytes], is_loop_busy: bool) -> bool {
        let is_large = || data.iter().map(Bytes::len).sum::<usize>() >= LARGE_APPEND;
        self.last_append.is_some() || is_loop_busy && self.in_flight == 0 && is_large()
    }

    /// Performs an [append](DiskRequest::is_append) on this thread. Also returns how long that took.
    pub(crate) fn append(&self, file: FileId, data: &[Bytes]) -> (Answer, Duration) {
        let since = Instant::now();
        (self.increments.append(file, data), since.elapsed())
    }

    /// Adds a request, which is sent with the next [`submit`](DiskThread::submit).
    pub(crate) fn request(&mut self, op: OpId, request: DiskRequest) {
        if request.is_append() {
            self.last_append = Some(op);
        }
        self.next.push((op, request));
        self.in_flight += 1;
    }

    /// Sends the requests to the thread.
    pub(crate) fn submit(&mut self) {
        if !self.next.is_empty() && self.shared.requests.put(self.next.drain(..)) != sleep::AWAKE {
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

/// The thread's side.
struct Worker {
    shared: Arc<Shared>,
    disk: Disk,
    decompressor: Decompressor,
    poll_loop: Thread,
    waker: Arc<Waker>,
}

impl Worker {
    fn serve(mut self) {
        let shared = Arc::clone(&self.shared);
        while !shared.over.load(Ordering::SeqCst) {
            while let Some((op, request)) = self.next() {
                self.execute(op, request);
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

    fn execute(&mut self, op: OpId, request: DiskRequest) {
        let answered = self.answer(op, request);
        match self.shared.answers.put([answered]) {
            sleep::PARKED => self.poll_loop.unpark(),
            sleep::POLLING if self.waker.wake().is_err() => {
                self.shared.over.store(true, Ordering::SeqCst);
            }
            _ => {}
        }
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
    fn the_thread_takes_a_large_append_only_when_idle_and_then_all_until_that_is_answered() {
        let (mut disk, _poll, _dir) = start();
        let [small, large] = [1, LARGE_APPEND].map(|len| vec![Bytes::from(vec![0; len])]);
        let finish = |disk: &mut DiskThread, op| {
            disk.request(OpId(op), DiskRequest::Sync { file: FILE });
            disk.submit();
            while !disk.await_sync(Duration::from_secs(60)) {}
        };
        assert!(disk.takes_append(&large, true));
        assert!(!disk.takes_append(&large, false) && !disk.takes_append(&small, true));
        let (file, data) = (FileId(5), large.clone());
        disk.request(OpId(1), DiskRequest::Write { file, data });
        finish(&mut disk, 2);
        assert!(disk.takes_append(&small, false), "it must not overtake");
        assert!(disk.answer().is_some());
        assert!(!disk.takes_append(&large, true), "it would wait for a sync");
        assert!(disk.answer().is_some() && disk.takes_append(&large, true));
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
        let (file, data) = (FileId(5), [Bytes::from_static(b"x")]);
        assert!(file.is_increment() && disk.append(file, &data).0.is_err());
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
        assert_eq!(disk.append(file, &data).0, Ok(DiskReply::Done));
        assert_eq!(std::fs::read(path).unwrap(), b"x");
        std::fs::File::options().write(true).open(pipe).unwrap();
    }
}
