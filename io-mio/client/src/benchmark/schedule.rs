//! When pipelines are due, and when a test ends. All times count from its beginning.
//!
//! Without a rate, a connection takes the next pipeline as soon as it has its replies. With one, the pipelines are due at
//! equal intervals and go to the connections in turn. A connection that falls behind has no queue: the number of its
//! next pipeline says how far behind it is.

use super::options::Load;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// For so long after `--duration`, what was due before its end may still be sent and answered.
const GRACE: Duration = Duration::from_secs(1);

/// A long backlog is booked in at most this many groups.
const BACKLOG_GROUPS: u64 = 1_000;

/// Shared by the threads of a test.
pub(crate) struct Schedule {
    pipelines: u64,
    duration: Option<Duration>,
    pace: Pace,
    /// When [`Schedule::stop`] has ended the test.
    stopped: OnceLock<Duration>,
}

enum Pace {
    Closed { next: AtomicU64 },
    Open { interval_s: f64, clients: u64 },
}

/// A pipeline that a connection is to send.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Turn {
    /// Counts the pipelines of the test.
    pub number: u64,
    /// `None` without a rate.
    pub due: Option<Duration>,
}

impl Schedule {
    /// The schedule of one test.
    pub(crate) fn new(load: &Load) -> Schedule {
        let size = u64::from(load.pipeline);
        let requests = match (load.duration, load.rate()) {
            (None, _) => load.requests,
            (Some(duration), Some(rate)) => (duration.as_secs_f64() * rate).round() as u64,
            (Some(_), None) => u64::MAX,
        };
        let pace = match load.rate() {
            Some(rate) => Pace::Open {
                interval_s: size as f64 / rate,
                clients: load.clients.into(),
            },
            None => Pace::Closed { next: 0.into() },
        };
        Schedule {
            pipelines: requests.max(1).div_ceil(size),
            duration: load.duration,
            pace,
            stopped: OnceLock::new(),
        }
    }

    /// This schedule's pace, until [`Schedule::stop`].
    pub(crate) fn endless(self) -> Schedule {
        Schedule {
            pipelines: u64::MAX,
            duration: None,
            ..self
        }
    }

    /// No pipeline becomes due after this time.
    pub(crate) fn stop(&self, now: Duration) {
        self.stopped.get_or_init(|| now);
    }

    /// Whether the test was stopped before this turn was due.
    pub(crate) fn is_cancelled(&self, turn: &Turn) -> bool {
        (self.stopped.get()).is_some_and(|&end| turn.due.is_none_or(|due| due > end))
    }

    /// What a client sends after the pipeline `previous`, or first. `None` if it has finished.
    pub(crate) fn next(&self, client: usize, previous: Option<u64>, now: Duration) -> Option<Turn> {
        let is_over = previous.is_some() && self.duration.is_some_and(|end| now >= end);
        let number = match (&self.pace, previous) {
            (Pace::Closed { .. }, _) if is_over => return None,
            (Pace::Closed { next }, _) => next.fetch_add(1, Ordering::Relaxed),
            (Pace::Open { clients, .. }, Some(previous)) => previous + clients,
            (Pace::Open { .. }, None) => client as u64,
        };
        let due = self.due(number);
        Some(Turn { number, due })
            .filter(|turn| number < self.pipelines && !self.is_cancelled(turn))
    }

    /// When the test ends even if replies are missing.
    pub(crate) fn deadline(&self) -> Option<Duration> {
        self.duration.map(|duration| duration + GRACE)
    }

    /// The time that the rate allots to all pipelines, with the interval after the last; zero without a rate.
    pub(crate) fn span(&self) -> Duration {
        self.due(self.pipelines).unwrap_or_default()
    }

    /// The pipelines of a client from the number `first` on, in groups: when the last of each was due, and how many
    /// it has. There are none without a rate.
    pub(crate) fn backlog(&self, first: u64) -> impl Iterator<Item = (Duration, u64)> {
        let (count, stride) = match self.pace {
            Pace::Open { clients, .. } => {
                let count = self.pipelines.saturating_sub(first).div_ceil(clients);
                (count, clients)
            }
            Pace::Closed { .. } => (0, 1),
        };
        let size = count.div_ceil(BACKLOG_GROUPS).max(1);
        (0..count.div_ceil(size)).filter_map(move |group| {
            let (start, end) = (group * size, count.min((group + 1) * size));
            Some((self.due(first + (end - 1) * stride)?, end - start))
        })
    }

    fn due(&self, number: u64) -> Option<Duration> {
        // Beyond any run, and far from the limits of clocks.
        const NEVER_S: f64 = 1e10;
        match self.pace {
            Pace::Open { interval_s, .. } => {
                let seconds = (number as f64 * interval_s).min(NEVER_S);
                Some(Duration::from_secs_f64(seconds))
            }
            Pace::Closed { .. } => None,
        }
    }
}

impl Turn {
    /// From when its latency counts, if it is sent `now` on a connection that has been free since `free`.
    ///
    /// The time for which it was due while the connection was busy is the server's. The time for which it was due
    /// while the connection was free is not: a timer was late.
    pub(crate) fn latency_start(&self, free: Duration, now: Duration) -> Duration {
        let waited = self.due.map(|due| free.saturating_sub(due));
        now.saturating_sub(waited.unwrap_or_default())
    }
}

#[cfg(test)]
mod tests {
    use super::super::options::tests::parse;
    use super::*;

    fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    fn turns(schedule: &Schedule, client: usize, now: Duration) -> Vec<Turn> {
        let next = |turn: &Turn| schedule.next(client, Some(turn.number), now);
        std::iter::successors(schedule.next(client, None, now), next).collect()
    }

    #[test]
    fn a_count_is_rounded_up_to_whole_pipelines() {
        let schedule = Schedule::new(&parse("-n 10 -P 4").load);
        assert_eq!(turns(&schedule, 0, ms(0)).len(), 3);
        assert_eq!(turns(&schedule, 1, ms(0)), []);
    }

    #[test]
    fn a_duration_ends_the_sending() {
        let schedule = Schedule::new(&parse("--duration 2").load);
        assert!(schedule.next(0, Some(0), ms(1_999)).is_some());
        assert!(schedule.next(0, Some(1), ms(2_000)).is_none());
        assert_eq!(schedule.deadline(), Some(ms(3_000)));
    }

    #[test]
    fn due_times_do_not_depend_on_the_clock() {
        let schedule = Schedule::new(&parse("-c 2 -P 2 --rate 20 --duration 0.5").load);
        for now in [ms(0), ms(900)] {
            let due = |client| {
                turns(&schedule, client, now)
                    .into_iter()
                    .flat_map(|turn| turn.due)
            };
            assert!(due(0).eq([ms(0), ms(200), ms(400)]));
            assert!(due(1).eq([ms(100), ms(300)]));
        }
        assert_eq!(schedule.span(), ms(500));
    }

    #[test]
    fn what_was_due_before_a_stop_is_still_sent() {
        let paced = Schedule::new(&parse("-c 1 -n 1 --rate 10").load).endless();
        let closed = Schedule::new(&parse("-n 1").load).endless();
        assert!(closed.next(0, None, ms(0)).is_some() && closed.next(0, Some(0), ms(0)).is_some());
        paced.stop(ms(250));
        closed.stop(ms(250));
        assert_eq!(turns(&paced, 0, ms(900)).len(), 3);
        assert_eq!(turns(&closed, 0, ms(900)), []);
    }

    #[test]
    fn waiting_for_the_server_counts_and_a_late_timer_does_not() {
        let due = Some(ms(100));
        let turn = Turn { number: 0, due };
        assert_eq!(turn.latency_start(ms(700), ms(700)), ms(100));
        assert_eq!(turn.latency_start(ms(20), ms(101)), ms(101));
        let unpaced = Turn { due: None, ..turn };
        assert_eq!(unpaced.latency_start(ms(700), ms(701)), ms(701));
    }

    #[test]
    fn a_backlog_of_any_length_has_few_groups() {
        let short = Schedule::new(&parse("-c 2 --rate 10 -n 6").load);
        assert!(short.backlog(3).eq([(ms(300), 1), (ms(500), 1)]));
        assert_eq!(short.backlog(7).count(), 0);
        let long = Schedule::new(&parse("-c 1 --rate 1000000000 --duration 100").load);
        assert!(long.backlog(1).count() as u64 <= BACKLOG_GROUPS);
        let pipelines: u64 = long.backlog(1).map(|(_, count)| count).sum();
        assert_eq!(pipelines, 100_000_000_000 - 1);
    }
}
