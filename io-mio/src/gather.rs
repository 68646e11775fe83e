//! Decides when the poll loop lets pipelines gather before its next turn (`pipeline-gather-us`).
//!
//! A server that is faster than its clients finds one or two of them ready in each turn, and is woken for the next.
//! Both sides pay for that: the server with a fifth of its time. After a short sleep it finds several.
//!
//! A request that comes meanwhile waits. So the loop sleeps only while nearly all reads are pipelines, from connections whose
//! round trips take many times as long as the sleep, and while enough come that a sleep saves turns.

use reprise_engine::ConnId;
use std::time::Duration;

/// The load is judged anew after this many microseconds.
const WINDOW_US: u64 = 5000;

/// What Linux adds to a sleep, in microseconds.
const TIMER_SLACK_US: u64 = 50;

/// A turn with this many reads needs no more.
const ENOUGH_READS: usize = 8;

/// At least this many reads have to come in the time of a sleep.
const READS_PER_SLEEP: u64 = 2;

/// A connection is eager if it is read again within the time of this many sleeps: they would slow it down.
const EAGER_SLEEPS: u64 = 4;

/// One read in this many may be eager or no pipeline.
const TOLERATED: u64 = 16;

/// This many connections are told apart.
const CONNECTIONS: usize = 2048;

/// Decides when the poll loop lets pipelines gather before its next turn.
pub(crate) struct Gather {
    /// When each connection was last read.
    read_us: Box<[u64; CONNECTIONS]>,
    window: Window,
    /// The verdict on the last window.
    pays: bool,
}

#[derive(Default)]
struct Window {
    since_us: u64,
    /// The engine's count of pipelines at that time.
    pipelines: u64,
    reads: u64,
    eager_reads: u64,
}

impl Gather {
    /// Before any load.
    pub(crate) fn new() -> Gather {
        Gather {
            read_us: Box::new([0; CONNECTIONS]),
            window: Window::default(),
            pays: false,
        }
    }

    /// Notes the reads of a turn, after which the engine has counted `pipelines` pipelines in all. Returns the sleep that is
    /// worthwhile now, which lasts `sleep_us` with the system's slack.
    pub(crate) fn after_turn(
        &mut self,
        now_us: u64,
        reads: impl ExactSizeIterator<Item = ConnId>,
        pipelines: u64,
        sleep_us: u64,
    ) -> Option<Duration> {
        let (window, count) = (&mut self.window, reads.len());
        window.reads += count as u64;
        for conn in reads {
            let last_us = std::mem::replace(&mut self.read_us[conn.index() % CONNECTIONS], now_us);
            window.eager_reads += u64::from(now_us - last_us < EAGER_SLEEPS * sleep_us);
        }
        let elapsed_us = now_us - window.since_us;
        if elapsed_us >= WINDOW_US {
            // (CONFIG RESETSTAT sets the count back.)
            let short_reads =
                (window.reads).saturating_sub(pipelines.saturating_sub(window.pipelines));
            self.pays = window.reads * sleep_us >= READS_PER_SLEEP * elapsed_us
                && (short_reads + window.eager_reads) * TOLERATED <= window.reads;
            *window = Window {
                since_us: now_us,
                pipelines,
                ..Window::default()
            };
        }
        (self.pays && sleep_us > TIMER_SLACK_US && (1..ENOUGH_READS).contains(&count))
            .then(|| Duration::from_micros(sleep_us - TIMER_SLACK_US))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Clone, Copy)]
    struct Load {
        turn_us: u64,
        reads: u32,
        /// The connection of each read, by its number, and whether it is a pipeline.
        conn: fn(u32) -> u32,
        is_pipeline: fn(u32) -> bool,
        sleep_us: u64,
    }

    const MANY_PIPELINES: Load = Load {
        turn_us: 20,
        reads: 1,
        conn: |read| read % 50,
        is_pipeline: |_| true,
        sleep_us: 100,
    };

    /// The sleep after each of these loads, which follow each other.
    fn sleeps_us<const N: usize>(loads: [Load; N]) -> [u128; N] {
        let (mut gather, mut now_us, mut read, mut pipelines) = (Gather::new(), 0, 0, 0);
        loads.map(|load| {
            let mut sleep = None;
            for _ in 0..=2 * WINDOW_US / load.turn_us + 2 {
                let reads = read..read + load.reads;
                (now_us, read) = (now_us + load.turn_us, reads.end);
                pipelines += reads.clone().filter(|n| (load.is_pipeline)(*n)).count() as u64;
                let conns = reads.map(|n| ConnId::accepted((load.conn)(n), 0));
                sleep = gather.after_turn(now_us, conns, pipelines, load.sleep_us);
            }
            sleep.unwrap_or_default().as_micros()
        })
    }

    #[test]
    fn sleeps_go_on_when_they_have_made_turns_larger() {
        let gathered = Load {
            turn_us: 140,
            reads: 7,
            ..MANY_PIPELINES
        };
        assert_eq!(sleeps_us([MANY_PIPELINES, gathered]), [50, 50]);
    }

    #[test]
    fn no_other_load_has_sleeps() {
        type Change = fn(&mut Load);
        let others: [(&str, Change); 7] = [
            ("turned off", |load| load.sleep_us = 0),
            ("little load", |load| load.turn_us = 60),
            ("full turns", |load| (load.turn_us, load.reads) = (160, 8)),
            ("few clients", |load| load.conn = |n| n % 10),
            ("one eager client", |load| {
                load.conn = |n| n % 50 * (n % 8).min(1)
            }),
            ("no pipelines", |load| load.is_pipeline = |_| false),
            ("some single requests", |load| {
                load.is_pipeline = |n| n % 10 > 0
            }),
        ];
        for (name, change) in others {
            let mut load = MANY_PIPELINES;
            change(&mut load);
            assert_eq!(
                sleeps_us([MANY_PIPELINES, load, MANY_PIPELINES]),
                [50, 0, 50],
                "{name}"
            );
        }
    }
}
