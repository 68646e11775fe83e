//! The threads that read the recording, and whose panic does not end the server.
//!
//! They share no data with the engine, so a broken invariant there says nothing about the server's data; and whoever asks for an
//! undo needs that data most. A release cannot unwind. So a thread that panics tells of it from the panic's hook, starts its
//! successor, and never returns. Its memory is lost.

use std::cell::Cell;
use std::panic::{self, PanicHookInfo};
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex, Once, PoisonError};
use std::thread;

/// The most jobs that are worked on at once.
const THREADS: usize = 4;

/// A scratch engine recurses as deeply as the server's has, whose limits on nesting fit the main thread's 8 MB. Here it has more
/// frames below it, and only pages that are used take memory.
const STACK_BYTES: usize = 32 << 20;

/// After this many panics no job is taken, lest their memory fill the server.
const PANICS: usize = 16;

/// What is called if a job is not done, with the reason.
type Rescue = Box<dyn FnOnce(&str) + Send>;

thread_local! {
    static RESCUE: Cell<Option<Rescue>> = const { Cell::new(None) };
}

/// Work that gets the state of its thread.
pub(crate) struct Job<S> {
    pub work: Box<dyn FnOnce(&mut S) + Send>,
    pub rescue: Rescue,
}

/// Each thread keeps an `S` from job to job. There are none until the first job.
pub(crate) struct Workers<S> {
    jobs: Sender<Job<S>>,
    shared: Arc<Shared<S>>,
}

struct Shared<S> {
    inbox: Mutex<Receiver<Job<S>>>,
    bind_thread: Box<dyn Fn() + Send + Sync>,
    threads: AtomicUsize,
    panics: AtomicUsize,
}

impl<S: Default + 'static> Workers<S> {
    /// The threads begin with `bind_thread`. The program's own hook for panics must be set before the first job.
    pub(crate) fn new(bind_thread: impl Fn() + Send + Sync + 'static) -> Workers<S> {
        let (jobs, inbox) = channel();
        let shared = Arc::new(Shared {
            inbox: Mutex::new(inbox),
            bind_thread: Box::new(bind_thread),
            threads: AtomicUsize::new(0),
            panics: AtomicUsize::new(0),
        });
        Workers { jobs, shared }
    }

    /// Has a job done, while `open` jobs are open, this one included.
    pub(crate) fn send(&self, job: Job<S>, open: usize) {
        let shared = &self.shared;
        if shared.panics.load(Relaxed) >= PANICS {
            return (job.rescue)("it has failed too often, and is off until the server restarts");
        }
        if shared.threads.load(Relaxed) < open.clamp(1, THREADS) {
            start_thread(shared);
        }
        match shared.threads.load(Relaxed) {
            0 => (job.rescue)("no thread can be started"),
            _ => self.jobs.send(job).expect("it has a receiver itself"),
        }
    }
}

fn start_thread<S: Default + 'static>(shared: &Arc<Shared<S>>) {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let others = panic::take_hook();
        panic::set_hook(Box::new(move |panic| match RESCUE.take() {
            Some(rescue) => stay(rescue, panic),
            None => others(panic),
        }));
    });
    let (own, builder) = (Arc::clone(shared), thread::Builder::new());
    let builder = builder.name("history".into()).stack_size(STACK_BYTES);
    let started = builder.spawn(move || run(&own));
    (shared.threads).fetch_add(usize::from(started.is_ok()), Relaxed);
}

fn run<S: Default + 'static>(shared: &Arc<Shared<S>>) {
    (shared.bind_thread)();
    let mut state = S::default();
    let next_job = || {
        let inbox = shared.inbox.lock().unwrap_or_else(PoisonError::into_inner);
        inbox.recv().ok()
    };
    while let Some(Job { work, rescue }) = next_job() {
        let shared = Arc::clone(shared);
        RESCUE.set(Some(Box::new(move |why| {
            shared.panics.fetch_add(1, Relaxed);
            start_thread(&shared);
            shared.threads.fetch_sub(1, Relaxed);
            rescue(why);
        })));
        work(&mut state);
        RESCUE.set(None);
    }
}

fn stay(rescue: Rescue, panic: &PanicHookInfo<'_>) -> ! {
    // (A message that is no literal may quote data.)
    let message = panic.payload().downcast_ref::<&str>();
    let place = panic.location().map_or("?".into(), ToString::to_string);
    rescue(&format!("{} at {place}", message.unwrap_or(&"a fault")));
    loop {
        thread::park();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{env, process};

    /// Sends jobs together, each of which panics or not. Returns what has become of them.
    fn outcomes(workers: &Workers<usize>, panics: &[bool]) -> Vec<String> {
        let ((told, heard), patience) = (channel(), std::time::Duration::from_secs(60));
        for &panics in panics {
            let (done, failed) = (told.clone(), told.clone());
            let work = Box::new(move |jobs: &mut usize| {
                *jobs += 1;
                assert!(!panics, "the value {jobs} is secret");
                done.send(format!("job {jobs} of its thread")).unwrap();
            });
            let rescue = Box::new(move |why: &str| failed.send(why.into()).unwrap());
            workers.send(Job { work, rescue }, 1);
        }
        panics
            .iter()
            .map(|_| heard.recv_timeout(patience).unwrap())
            .collect()
    }

    /// In a process of its own, which the test ends: the harness would wait for the threads to leave the hook.
    #[test]
    fn a_panic_ends_only_its_job_until_there_are_too_many() {
        const IS_CHILD: &str = "REPRISE_TEST_CHILD";
        if env::var_os(IS_CHILD).is_none() {
            let mut child = process::Command::new(env::current_exe().unwrap());
            let child = child.args(["a_panic_ends_only", "--nocapture"]);
            let end = child.env(IS_CHILD, "yes").output().unwrap();
            let printed = String::from_utf8_lossy(&end.stderr);
            return assert_eq!(end.status.code(), Some(7), "{printed}");
        }
        process::exit(thread::spawn(panic_often).join().map_or(1, |()| 7));
    }

    fn panic_often() {
        let workers = Workers::new(|| ());
        let mut all = outcomes(&workers, &[false, false, true, false]);
        all.sort();
        assert!(
            all[0].starts_with(concat!("a fault at ", file!())),
            "{all:?}"
        );
        let done = [1, 1, 2].map(|n| format!("job {n} of its thread"));
        assert_eq!(all[1..], done);

        assert!(thread::spawn(|| panic!("as ever")).join().is_err());
        outcomes(&workers, &[true; PANICS - 1]);
        assert!(outcomes(&workers, &[false])[0].contains("too often"));
    }
}
