//! One attempt at the whole move.

use super::copy::{Cause, Copier};
use super::feed::Feed;
use super::progress::Progress;
use super::side::{Scan, Side, State};
use super::{Failure, Job, Outcome, definitions, handover, say};
use crate::cli::interrupt::Interrupt;
use crate::cluster::console::{self, Tone};
use std::sync::OnceLock;
use std::thread;
use std::time::{Duration, Instant};

/// How often it is checked that the two sides are as they were.
const WATCH_PERIOD: Duration = Duration::from_secs(1);

/// A stream that lags, and is silent for this long, is broken.
const SILENCE: Duration = Duration::from_secs(60);

/// A pass over the changes that takes no longer is not worth another before the handover.
const QUICK_PASS: Duration = Duration::from_millis(10);

/// How many passes may be too slow, and how many pauses too short, before the tool gives up.
const MOST_PASSES: u32 = 30;
const MOST_PAUSES: u32 = 3;

/// With `--wait`, the least time between two passes. After a longer pass, the source gets as long a rest.
const IDLE: Duration = Duration::from_millis(50);

/// See the module.
pub(super) struct Round<'a> {
    pub copier: Copier<'a>,
    interrupt: &'a Interrupt,
    /// Of the source and of the target, when the round began.
    states: [State; 2],
    evicted_keys: u64,
    watched: Instant,
}

/// What is done with all keys of a side.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Step {
    Copy,
    Compare,
    DropStrays,
}

pub(super) fn run(job: &mut Job) -> Outcome {
    let Job {
        options,
        formats,
        interrupt,
        source,
        target,
        users,
        has_written,
    } = job;
    let (formats, interrupt) = (*formats, &*interrupt);
    // All that is read from the source is read after this.
    let feed = Feed::start(source, formats, interrupt)?;
    let states = [source.state()?, target.state()?];
    let indexes = definitions::read_indexes(source, formats, interrupt)?;
    if std::mem::replace(has_written, true) || options.replace {
        target.send_to_all(&["FLUSHALL"]);
        target.send_to_all(&["FUNCTION", "FLUSH"]);
        target.replies()?;
    }
    users.copy(source, target, formats)?;
    definitions::copy_functions(source, target)?;
    definitions::create_indexes(target, &indexes)?;
    let mut round = Round {
        evicted_keys: target.total("evicted_keys"),
        copier: Copier::new(source, target, &feed, formats)?,
        watched: Instant::now(),
        interrupt,
        states,
    };
    for step in [Step::Copy, Step::Compare, Step::DropStrays] {
        round.walk(step)?;
    }
    if options.wait {
        round.follow_until_enter()?;
    }
    for _ in 0..MOST_PAUSES {
        users.copy(round.copier.source, round.copier.target, formats)?;
        round.converge(options.max_pause() / 2)?;
        if handover::run(&mut round, options.max_pause())? {
            return Ok(());
        }
        say(
            Tone::Warning,
            "The pause was too short for the last changes. The source takes writes again.",
        );
    }
    Err(too_slow())
}

impl Round<'_> {
    /// Copies all that has changed until now.
    pub(super) fn catch_up(&mut self) -> Outcome {
        let (feed, offsets) = (self.copier.feed, self.copier.source.offsets()?);
        let mut heard = (feed.position(), Instant::now());
        loop {
            let (changes, are_all) = feed.take(&offsets)?;
            if changes.is_empty() && !are_all {
                thread::sleep(Duration::from_micros(200));
            }
            self.copier.apply(changes)?;
            if are_all {
                return Ok(());
            }
            self.check_interrupt()?;
            if feed.position() != heard.0 {
                heard = (feed.position(), Instant::now());
            } else if heard.1.elapsed() > SILENCE {
                return Err(String::from("The source's stream has stalled").into());
            }
        }
    }

    /// Fails unless both sides have had the same primaries and slots since the round began, and the target has kept all keys.
    pub(super) fn verify(&mut self) -> Outcome {
        let sides = [&mut *self.copier.source, &mut *self.copier.target];
        for (side, before) in sides.into_iter().zip(&self.states) {
            if side.state()? != *before {
                return Err(format!("The {}'s primaries or slots have changed", side.name).into());
            }
        }
        if self.copier.target.total("evicted_keys") != self.evicted_keys {
            return Err(Failure::Fatal(
                "The target has evicted keys: raise its maxmemory".into(),
            ));
        }
        self.watched = Instant::now();
        Ok(())
    }

    pub(super) fn check_interrupt(&self) -> Outcome {
        self.interrupt.check().map_err(|_| Failure::Interrupted)
    }

    /// Between two pieces of work.
    fn watch(&mut self) -> Outcome {
        self.check_interrupt()?;
        match self.watched.elapsed() < WATCH_PERIOD {
            true => Ok(()),
            false => self.verify(),
        }
    }

    fn side(&mut self, step: Step) -> &mut Side {
        match step {
            Step::Copy | Step::Compare => self.copier.source,
            Step::DropStrays => self.copier.target,
        }
    }

    /// Goes through all keys. Those that come or change meanwhile may be missed, but are in the feed.
    fn walk(&mut self, step: Step) -> Outcome {
        let [doing, did] = match step {
            Step::Copy => ["Copying", "Copied"],
            Step::Compare => ["Comparing", "Compared"],
            Step::DropStrays => ["Looking for strays among", "Looked for strays among"],
        };
        self.verify()?;
        let (mut progress, mut done) = (Progress::new(), 0);
        let (total, mut scan) = (self.side(step).keys(), Scan::of(self.side(step)));
        while let Some((db, keys)) = scan.next(self.side(step), &[])? {
            match step {
                Step::Copy => self.copier.copy(db, &keys, Cause::Scan)?,
                Step::Compare => self.copier.compare(db, &keys)?,
                Step::DropStrays => self.copier.drop_strays(db, &keys)?,
            }
            done += keys.len();
            if self.copier.feed.is_filling()? {
                let (changes, _) = self.copier.feed.take(&[])?;
                self.copier.apply(changes)?;
            }
            self.watch()?;
            let changes = self.copier.changes;
            progress.report(|| {
                format!("{doing} {done} of about {total} keys; {changes} changes copied")
            });
        }
        progress.finish(&format!("{did} {done} keys"));
        Ok(())
    }

    /// Catches up again and again. Each pass has the changes that came during the last, so the next one, in the pause, will
    /// take about as long. Ends when the passes are within `limit`, and become no shorter.
    fn converge(&mut self, limit: Duration) -> Outcome {
        let (mut progress, mut best) = (Progress::new(), Duration::MAX);
        let mut slow_passes = 0;
        while slow_passes < MOST_PASSES {
            let took = self.pass(&mut progress)?;
            let is_shorter = took < best - best / 4;
            if took <= limit && (took <= QUICK_PASS || !is_shorter && took <= best * 2) {
                return Ok(());
            }
            slow_passes += u32::from(!is_shorter);
            best = best.min(took);
        }
        match best <= limit {
            true => Ok(()),
            false => Err(too_slow()),
        }
    }

    fn follow_until_enter(&mut self) -> Outcome {
        /// Whether a line came, or the input has ended. It counts for all later rounds, too.
        static ANSWER: OnceLock<bool> = OnceLock::new();
        let mut progress = Progress::new();
        let mut took = self.pass(&mut progress)?;
        if ANSWER.get().is_none() {
            say(
                Tone::Good,
                "Following the changes. Press Enter to hand over.",
            );
            thread::spawn(|| ANSWER.get_or_init(|| console::ask("").is_some()));
        }
        loop {
            match ANSWER.get() {
                Some(true) => return Ok(()),
                Some(false) => {
                    return Err(Failure::Fatal("The input has ended without a line".into()));
                }
                None => self.interrupt.sleep(IDLE.max(took)),
            }
            took = self.pass(&mut progress)?;
        }
    }

    /// Returns how long it took to catch up.
    fn pass(&mut self, progress: &mut Progress) -> Outcome<Duration> {
        self.watch()?;
        let start = Instant::now();
        self.catch_up()?;
        let (took, changes) = (start.elapsed(), self.copier.changes);
        progress.report(|| {
            format!(
                "Following, {} ms behind; {changes} changes copied",
                took.as_millis()
            )
        });
        Ok(took)
    }
}

fn too_slow() -> Failure {
    Failure::Fatal("The source changes too much for so short a pause: raise --max-pause, or move at a quieter time".into())
}
