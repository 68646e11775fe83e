//! Decides when to use I/O threads, and moves connections from busy to idle ones.
//!
//! I/O threads are worthwhile when the engine's thread is busy and has many sockets in each turn: then reading and
//! writing take most of its time, and batches are large enough to wake another thread for. One busy client is served
//! best by a single thread, and so are many idle ones. Where threads have to share CPUs, each batch also costs changes of
//! thread, which only far more clients make up for, and only if executing is a small part of the work, unlike in
//! pipelines.

use reprise_engine::ThreadReport;

/// Interval at which the load of the engine's thread is measured, in microseconds.
const WINDOW_US: u64 = 20_000;
/// The engine's thread is busy if it works for this many thousandths of the interval; with [`MANY_CLIENTS`] active
/// connections, whose requests queue behind each other, from less on.
const BUSY: u64 = 700;
const BUSY_WITH_MANY_CLIENTS: u64 = 450;
/// I/O threads are worthwhile from this average number of sockets in a turn.
const MIN_SOCKETS: u64 = 3;
/// Where threads share CPUs: active connections from which on they are used, and below which no longer.
const MANY_CLIENTS: u64 = 128;
const STILL_MANY_CLIENTS: u64 = 100;
/// Where threads share CPUs, in thousandths: they are used while executing takes less than this part of a single
/// thread's time, and until the engine's thread has this part of the load of all.
const EXECUTING: u64 = 180;
const ENGINE_PART: u32 = 330;
/// Total load that a single thread can handle well, in thousandths.
const LIGHT_LOAD: u32 = 400;
/// Number of measurements (ten a second) with little load after which I/O threads are no longer used; and the same for
/// few clients.
const CALM_MEASUREMENTS: u32 = 20;
const FEW_CLIENTS_MEASUREMENTS: u32 = 4;
/// Minimum load of a thread from which connections are moved, and minimum difference to the thread that gets them.
const HEAVY_LOAD: u32 = 700;
const MIN_LOAD_GAP: u32 = 250;

/// Connections to move from one thread to another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Shift {
    /// Index of the busiest thread.
    pub from: usize,
    /// Index of the least busy thread.
    pub to: usize,
    /// Number of connections that are still to be moved.
    pub left: u64,
}

/// Decides when to use I/O threads, and moves connections from busy to idle ones.
#[derive(Debug, Default)]
pub(crate) struct Balance {
    /// Whether I/O threads serve connections.
    pub spread: bool,
    /// Whether I/O threads always serve connections (`io-threads-always-active`).
    always: bool,
    /// Whether the I/O threads share CPUs with each other or with clients.
    shares_cpus: bool,
    /// Connections to move now.
    pub shift: Option<Shift>,
    since_us: u64,
    busy_us: u64,
    executing_us: u64,
    /// The part of the busy time that was spent executing, in thousandths: a moving average over intervals.
    executing: u64,
    turns: u64,
    active: u64,
    calm: u32,
    /// A bit for each connection (some share one) that was read or written since the last measurement.
    recent: [u64; 16],
}

impl Balance {
    /// Sets whether I/O threads always serve connections, or only when that is worthwhile.
    pub(crate) fn set_always(&mut self, always: bool) {
        self.always = always;
        self.spread |= always;
    }

    /// Sets whether the threads share CPUs with each other or with clients.
    pub(crate) fn set_shares_cpus(&mut self, shares_cpus: bool) {
        self.shares_cpus = shares_cpus;
    }

    /// Whether I/O threads serve connections on CPUs that they share.
    pub(crate) fn is_crowded(&self) -> bool {
        self.spread && self.shares_cpus
    }

    /// Records time that the engine's thread spent executing requests.
    pub(crate) fn executed(&mut self, took_us: u64) {
        self.executing_us += took_us;
    }

    /// Records a turn of the engine's thread: its end, its duration, and the number of sockets that it read or wrote.
    pub(crate) fn turn(&mut self, now_us: u64, took_us: u64, active: usize) {
        self.busy_us += took_us;
        self.turns += 1;
        self.active += active as u64;
        let window_us = now_us.saturating_sub(self.since_us);
        if window_us < WINDOW_US {
            return;
        }
        let many_clients = self.recent_connections() >= MANY_CLIENTS;
        let executing = std::mem::take(&mut self.executing_us) * 1000 / self.busy_us.max(1);
        self.executing = (3 * self.executing + executing.min(1000)) / 4;
        let pays = !self.shares_cpus || many_clients && self.executing.max(executing) < EXECUTING;
        let many = self.active >= self.turns * MIN_SOCKETS && pays;
        let busy = if many_clients {
            BUSY_WITH_MANY_CLIENTS
        } else {
            BUSY
        };
        if many && self.busy_us * 1000 >= window_us * busy {
            (self.spread, self.calm) = (true, 0);
        }
        (self.since_us, self.busy_us, self.turns, self.active) = (now_us, 0, 0, 0);
    }

    /// Records that the connection with this index was read or written.
    #[inline]
    pub(crate) fn note_active(&mut self, index: usize) {
        self.recent[index / 64 % self.recent.len()] |= 1 << (index % 64);
    }

    fn recent_connections(&self) -> u64 {
        self.recent
            .iter()
            .map(|word| u64::from(word.count_ones()))
            .sum()
    }

    /// Records the load of the engine's thread (`home`) and of the I/O threads, and decides again.
    pub(crate) fn measured(&mut self, home: &ThreadReport, others: &[ThreadReport]) {
        let all = home.load_permille + others.iter().map(|t| t.load_permille).sum::<u32>();
        let enough = if self.shares_cpus {
            STILL_MANY_CLIENTS
        } else {
            MIN_SOCKETS
        };
        let few = (1..enough).contains(&self.recent_connections());
        self.recent.fill(0);
        let pipelined =
            self.shares_cpus && all >= LIGHT_LOAD && home.load_permille * 1000 > all * ENGINE_PART;
        self.calm = match all {
            // (A few clients can keep the threads busy, but each request then waits for two changes of thread.)
            _ if few || pipelined => self.calm + CALM_MEASUREMENTS / FEW_CLIENTS_MEASUREMENTS,
            ..LIGHT_LOAD => self.calm + 1,
            _ => 0,
        };
        if self.calm >= CALM_MEASUREMENTS {
            self.spread = self.always;
        }
        self.shift = self.spread.then(|| shift(others)).flatten();
    }
}

/// The connections to move from the busiest to the least busy thread.
fn shift(threads: &[ThreadReport]) -> Option<Shift> {
    let numbered = || threads.iter().zip(1..);
    let (most, from) = numbered().max_by_key(|(thread, _)| thread.load_permille)?;
    let (least, to) = numbered().min_by_key(|(thread, _)| thread.load_permille)?;
    let gap = most.load_permille - least.load_permille;
    if most.load_permille < HEAVY_LOAD || gap < MIN_LOAD_GAP || most.clients < 2 {
        return None;
    }
    let left = most.clients * u64::from(gap) / u64::from(2 * most.load_permille);
    Some(Shift { from, to, left })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn load(load_permille: u32, clients: u64) -> ThreadReport {
        ThreadReport {
            load_permille,
            clients,
            ..ThreadReport::default()
        }
    }

    /// A tenth of a second with turns of 100 microseconds each.
    fn turns(balance: &mut Balance, now_us: &mut u64, busy_us: u64, active: usize) {
        for _ in 0..1000 {
            *now_us += 100;
            balance.turn(*now_us, busy_us, active);
        }
    }

    #[test]
    fn threads_are_used_for_many_busy_clients() {
        let (mut balance, mut now_us) = (Balance::default(), 0);
        turns(&mut balance, &mut now_us, 95, 1);
        assert!(!balance.spread, "one client");
        turns(&mut balance, &mut now_us, 30, 10);
        assert!(!balance.spread, "little to do");
        turns(&mut balance, &mut now_us, 95, 10);
        assert!(balance.spread);
        // The I/O threads now have the load that the engine's thread had.
        for _ in 0..100 {
            turns(&mut balance, &mut now_us, 20, 10);
            (0..10).for_each(|index| balance.note_active(index));
            balance.measured(&load(200, 0), &[load(600, 10), load(600, 10)]);
        }
        assert!(balance.spread && balance.shift.is_none());
        for _ in 0..CALM_MEASUREMENTS {
            assert!(balance.spread);
            (0..10).for_each(|index| balance.note_active(index));
            balance.measured(&load(50, 0), &[load(50, 10), load(50, 10)]);
        }
        assert!(!balance.spread);
        // The only client left keeps its thread busy.
        balance.spread = true;
        balance.calm = 0;
        for _ in 0..FEW_CLIENTS_MEASUREMENTS {
            assert!(balance.spread);
            balance.note_active(7);
            balance.measured(&load(400, 0), &[load(0, 10), load(600, 10)]);
        }
        assert!(!balance.spread);
    }

    #[test]
    fn threads_that_share_cpus_need_more_clients() {
        let (mut balance, mut now_us) = (Balance::default(), 0);
        balance.set_shares_cpus(true);
        for (clients, used) in [
            (50, false),
            (110, false),
            (200, true),
            (110, true),
            (50, false),
        ] {
            for _ in 0..FEW_CLIENTS_MEASUREMENTS {
                (0..clients).for_each(|index| balance.note_active(index));
                turns(&mut balance, &mut now_us, 55, 10);
                balance.measured(&load(100, 0), &[load(600, 10)]);
            }
            assert_eq!(balance.spread, used, "{clients} clients");
        }
    }

    #[test]
    fn threads_that_share_cpus_are_not_used_for_pipelines() {
        let (mut balance, mut now_us) = (Balance::default(), 0);
        balance.set_shares_cpus(true);
        for (executing_us, used) in [(35, false), (8, true), (35, false)] {
            for _ in 0..FEW_CLIENTS_MEASUREMENTS {
                (0..200).for_each(|index| balance.note_active(index));
                for _ in 0..1000 {
                    now_us += 100;
                    balance.executed(executing_us);
                    balance.turn(now_us, 90, 10);
                }
                balance.measured(&load(executing_us as u32 * 12, 0), &[load(600, 200)]);
            }
            assert_eq!(balance.spread, used, "{executing_us}");
        }
    }

    #[test]
    fn connections_move_away_from_a_busy_thread() {
        let gone = |threads: &[ThreadReport]| shift(threads);
        assert_eq!(gone(&[load(900, 40), load(850, 2)]), None);
        assert_eq!(gone(&[load(500, 40), load(100, 2)]), None);
        assert_eq!(gone(&[load(900, 1), load(100, 2)]), None, "one client");
        let shift = Shift {
            from: 2,
            to: 3,
            left: 15,
        };
        assert_eq!(
            gone(&[load(400, 9), load(1000, 40), load(250, 2)]),
            Some(shift)
        );
    }
}
