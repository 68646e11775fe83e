//! Worlds at full load: one server that is used as a cache, and gets as many requests as it can take.
//!
//! Keys and fields have short times to live, many expire at the same time, values are small or large, sets are created
//! and deleted, and most worlds have a `maxmemory` with a policy that may evict all keys, or none. There is no
//! model of the data: the server's backlog of expired keys and freed memory is checked after each of its turns.
//!
//! | invariant | |
//! |---|---|
//! | T1 | expired keys and fields are deleted within 100 ms |
//! | T2 | no command is refused for lack of memory, unless nothing may be evicted |
//! | T3 | the data exceeds `maxmemory`, less the reserve for waste, only a little; the reserve is at most half |
//! | T4 | soon after the load ends, everything is deleted and freed that was due |

use crate::checkers::{Invariant, Violation};
use crate::client::CLIENT_PORT;
use crate::disk::{Disk, DiskSettings};
use crate::marks::Marks;
use crate::network::{EndRef, LinkSettings, NetEvent, NetSettings, Network, Notice};
use crate::node::{Node, NodeContext, Program, TurnResult};
use crate::plan::{Durability, Kind, Plan};
use crate::probe::{Backlog, Standing};
use crate::resp::{self, Reply};
use crate::rng::{Concern, Rng};
use crate::time::{MS, Micros, NodeClock, Queue};
use crate::world::Outcome;
use std::collections::VecDeque;

/// How late an expired key may be deleted (T1).
const MAX_OVERDUE_MS: u64 = 100;

/// Within this many turns, the keys that a larger reserve leaves no room for are evicted (T3).
const RESERVE_TURNS: usize = 64;

/// The longest time to live of keys and fields.
const MAX_TTL_MS: u64 = 200;

/// Time after the load by which everything must be deleted and freed (T4).
const CLEANUP_TIME: Micros = (MAX_TTL_MS + 200) * MS;

const POLICIES: &[&str] = &[
    "allkeys-lru",
    "allkeys-lfu",
    "allkeys-random",
    "volatile-lru",
    "volatile-lfu",
    "volatile-random",
    "volatile-ttl",
];

/// These policies take the place of the others in some worlds.
const ADAPTIVE_POLICIES: &[&str] = &["allkeys-adaptive", "volatile-adaptive"];

/// Draws the plan of a seed. Requests are drawn while the world runs.
pub(crate) fn plan(seed: u64) -> Plan {
    let rng = &mut Rng::new(seed, Concern::Settings);
    let mut directives = vec![("save", "\"\"".into()), ("protected-mode", "no".into())];
    if rng.chance(700) {
        let kilobytes = rng.range(600, 3000);
        directives.push(("maxmemory", format!("{kilobytes}kb")));
        directives.push(("maxmemory-policy", (*rng.pick(POLICIES)).into()));
        let tenacity = if rng.chance(500) { 10 } else { rng.below(101) };
        directives.push(("maxmemory-eviction-tenacity", tenacity.to_string()));
    }
    if rng.chance(200) {
        directives.push(("appendonly", "yes".into()));
        directives.push(("appendfsync", "no".into()));
    }
    if rng.chance(100) {
        directives.push(("maxmemory-policy", "noeviction".into()));
    } else if rng.chance(400) {
        directives.push(("maxmemory-policy", (*rng.pick(ADAPTIVE_POLICIES)).into()));
    }
    if rng.chance(400) {
        directives.extend(crate::tuning::compression(rng));
    }
    Plan {
        seed,
        kind: Kind::FullLoad,
        programs: vec![Program::Engine(directives)],
        layout: None,
        clocks: vec![(0, 0)],
        durability: Durability::Nothing,
        net: NetSettings {
            link: LinkSettings {
                latency_min_us: 10,
                latency_mean_us: 20,
                bandwidth: 0,
            },
            window: 256 * 1024,
            ..NetSettings::default()
        },
        disk: DiskSettings::default(),
        clients: Vec::new(),
        acl_client: false,
        script_debug_client: false,
        apps: Vec::new(),
        drops_keys: false,
        blunders: Vec::new(),
        groups: 0,
        faults: Vec::new(),
        chaos_until: 400 * MS,
        recovery_us: CLEANUP_TIME,
        planted: None,
        clock_slack_us: 0,
        plain_nodes: Vec::new(),
        switches: Default::default(),
    }
}

#[derive(Clone, Copy, Debug)]
enum Event {
    Net(NetEvent),
    Wake,
    Disk,
}

/// Draws the requests.
struct Load {
    rng: Rng,
    /// Frequencies: SET with a short time to live, HSETEX, large values, keys with the same deadline, sets that are
    /// created and deleted.
    weights: [u64; 5],
    max_ttl_ms: u64,
    longest_value: u64,
    largest: u64,
    /// Keys with a common deadline expire at multiples of this interval.
    deadline_interval_ms: u64,
    hashes: u64,
    commands: u64,
    /// Whether some commands use an earlier key again. Under an adaptive policy, new keys alone would all go one way.
    revisits: bool,
}

impl Load {
    fn new(seed: u64, maxmemory: u64, policy: &str) -> Load {
        let mut rng = Rng::new(seed, Concern::Load);
        let mut weights = [0; 5];
        weights.fill_with(|| if rng.chance(400) { 0 } else { rng.range(1, 10) });
        weights[0] += 1;
        // Large values: they would soon fill the memory.
        weights[2] = weights[2].min(1);
        if policy.starts_with("volatile") {
            // A volatile policy evicts only keys with a time to live; hashes whose fields expire have none.
            weights[1] = 0;
        }
        Load {
            weights,
            // Keys must live long enough for the data to reach `maxmemory`.
            max_ttl_ms: match maxmemory {
                0 => rng.log_range(5, MAX_TTL_MS),
                _ => MAX_TTL_MS,
            },
            longest_value: if maxmemory > 0 { 1000 } else { 200 },
            largest: rng.log_range(10_000, maxmemory.max(1 << 20) / 32),
            deadline_interval_ms: rng.range(50, 200),
            hashes: rng.log_range(1, 1000),
            commands: 0,
            revisits: ADAPTIVE_POLICIES.contains(&policy),
            rng,
        }
    }

    /// Appends commands to `out` and returns their number.
    fn command(&mut self, now_ms: u64, out: &mut Vec<u8>) -> usize {
        self.commands += 1;
        let (n, rng) = (self.commands, &mut self.rng);
        let life = rng.range(1, self.max_ttl_ms).to_string();
        let value = value(n, rng.log_range(1, self.longest_value) as usize);
        let mut draw = rng.below(self.weights.iter().sum());
        let kind = self.weights.iter().position(|weight| {
            let found = draw < *weight;
            draw = draw.wrapping_sub(*weight);
            found
        });
        let mut say = |words: &[&[u8]]| resp::encode_request(out, words);
        let is_revisit = self.revisits && rng.chance(400);
        let back = if is_revisit {
            rng.log_range(1, 10_000)
        } else {
            0
        };
        let name = n.saturating_sub(back).to_string();
        match kind {
            _ if is_revisit && rng.chance(700) => say(&[b"GET", name.as_bytes()]),
            Some(1) => {
                let key = format!("hash{}", n % self.hashes);
                let start: [&[u8]; 5] =
                    [b"HSETEX", key.as_bytes(), b"PX", life.as_bytes(), b"FIELDS"];
                say(&[&start[..], &[b"1", name.as_bytes(), &value]].concat());
            }
            Some(2) if rng.chance(50) => {
                let value = vec![b'l'; rng.range(5000, self.largest) as usize];
                say(&[b"SET", name.as_bytes(), &value, b"PX", life.as_bytes()]);
            }
            Some(3) => {
                // Only shortly before the deadline, or more keys would expire at once than can be deleted in time.
                let moment = (now_ms / self.deadline_interval_ms + 1) * self.deadline_interval_ms;
                let moment = moment.min(now_ms + 50).to_string();
                say(&[b"SET", name.as_bytes(), &value, b"PXAT", moment.as_bytes()]);
            }
            Some(4) if rng.chance(20) => {
                let members: Vec<String> = (0..200).map(|i| format!("{n}:{i}")).collect();
                let mut words: Vec<&[u8]> = vec![b"SADD", b"set"];
                words.extend(members.iter().map(|member| member.as_bytes()));
                say(&words);
                say(&[b"DEL", b"set"]);
                return 2;
            }
            _ => say(&[b"SET", name.as_bytes(), &value, b"PX", life.as_bytes()]),
        }
        1
    }
}

/// Seven in eight values are text that a dictionary helps to compress; the others cannot be compressed.
fn value(n: u64, len: usize) -> Vec<u8> {
    const TEXT: &[u8] = b"{\"name\":\"Quick brown fox\",\"jumps\":[over, the, lazy, dog],\"id\":";
    let noise = |at: usize| {
        ((n << 16 | at as u64)
            .wrapping_pow(2)
            .wrapping_mul(0x9E37_79B9_7F4A_7C15)
            >> 56) as u8
    };
    let byte = |at: usize| match TEXT.get(at % (TEXT.len() + 6)) {
        _ if n.is_multiple_of(8) => noise(at),
        Some(byte) => *byte,
        None => b'0' + noise(at) % 10,
    };
    (0..len).map(byte).collect()
}

/// A connection that always has commands in flight.
struct Client {
    end: EndRef,
    /// Number of commands sent at once.
    batch: usize,
    unsent: Vec<u8>,
    awaited: usize,
}

struct World<'p> {
    plan: &'p Plan,
    now: Micros,
    queue: Queue<Event>,
    net: Network,
    node: Node,
    cpu: Rng,
    load: Load,
    clients: Vec<Client>,
    maxmemory: u64,
    /// The reserve for waste after each of the last turns, and whether keys were evicted while there was one.
    reserves: VecDeque<u64>,
    has_evicted_for_waste: bool,
    answered: usize,
    refused: usize,
    events: u64,
    trace: u64,
    last: Backlog,
    violations: Vec<Violation>,
}

/// Runs a plan of the kind [`Kind::FullLoad`].
pub(crate) fn run(plan: &Plan) -> Outcome {
    let mut world = World::new(plan);
    let end = plan.chaos_until + plan.recovery_us;
    while world.violations.is_empty() && world.now < end {
        world.deliver_notices();
        let Some((at, event)) = world.queue.pop() else {
            break;
        };
        world.now = at;
        world.events += 1;
        world.handle_event(event);
        world
            .violations
            .retain(|found| plan.checks(found.invariant));
    }
    world.finish()
}

impl<'p> World<'p> {
    fn new(plan: &'p Plan) -> World<'p> {
        let seed = plan.seed;
        let disk = Disk::new(plan.disk, Rng::new(seed, Concern::Disk(0)));
        let (clock, seeds) = (NodeClock::new(0, 0), Rng::new(seed, Concern::Engine(0)));
        let mut cpu = Rng::new(seed, Concern::Cpu);
        let mut node = Node::new(0, clock, disk, plan.programs[0].clone(), seeds);
        node.slowness = cpu.log_range(1, 8) as u32;
        let count = cpu.range(1, 4) as u16;
        let mut net = Network::new(
            1 + usize::from(count),
            plan.net,
            Rng::new(seed, Concern::Network),
        );
        node.boot(0, &mut net);
        let clients = (1..=count).map(|host| Client {
            end: net.connect(0, host, 0, CLIENT_PORT),
            batch: cpu.log_range(1, 400) as usize,
            unsent: Vec::new(),
            awaited: 0,
        });
        let clients = clients.collect();
        let directive = |name| plan.programs[0].directive(name).unwrap_or("");
        let kilobytes = directive("maxmemory").trim_end_matches("kb").parse::<u64>();
        let maxmemory = kilobytes.unwrap_or(0) << 10;
        let mut queue = Queue::default();
        queue.push(0, Event::Wake);
        World {
            plan,
            now: 0,
            queue,
            net,
            node,
            cpu,
            load: Load::new(seed, maxmemory, directive("maxmemory-policy")),
            clients,
            maxmemory,
            reserves: VecDeque::from([0; RESERVE_TURNS]),
            has_evicted_for_waste: false,
            answered: 0,
            refused: 0,
            events: 0,
            trace: seed,
            last: Backlog::default(),
            violations: Vec::new(),
        }
    }

    /// Delivers the network's notices until there are none left.
    fn deliver_notices(&mut self) {
        loop {
            for (at, event) in self.net.schedule.drain(..) {
                self.queue.push(at, Event::Net(event));
            }
            let Some((host, end, notice)) = self.net.notices.pop_front() else {
                break;
            };
            match usize::from(host).checked_sub(1) {
                None => self.node.on_notice(self.now, &mut self.net, end, &notice),
                Some(client) => self.on_client_notice(client, &notice),
            }
        }
        if let Some(at) = self.node.next_wake(self.now)
            && self
                .node
                .wake_at
                .is_none_or(|wake| wake > at || wake < self.now)
        {
            self.node.wake_at = Some(at);
            self.queue.push(at, Event::Wake);
        }
    }

    /// Handles an event of a client's connection: reads replies and sends more requests.
    fn on_client_notice(&mut self, client: usize, notice: &Notice) {
        let client = &mut self.clients[client];
        if let Notice::Closed { reason } = notice {
            let text = format!("the server closed a connection: {reason}");
            self.violations
                .push(Violation::new(Invariant::NoRefusal, self.now, text));
            return;
        }
        let may_refuse = self.node.program.directive("maxmemory-policy") == Some("noeviction");
        let mut read = 0;
        while let Ok(Some((reply, len))) = resp::parse(&self.net.readable(client.end)[read..]) {
            read += len;
            client.awaited -= 1;
            match reply {
                // The server has just started.
                Reply::Error(text) if text.starts_with(b"LOADING") => {}
                Reply::Error(text) if may_refuse && text.starts_with(b"OOM") => self.refused += 1,
                Reply::Error(text) => {
                    self.refused += 1;
                    let text = String::from_utf8_lossy(&text).into_owned();
                    self.violations
                        .push(Violation::new(Invariant::NoRefusal, self.now, text));
                }
                _ => self.answered += 1,
            }
        }
        self.net.consume(client.end, read);
        if client.unsent.is_empty() && client.awaited <= client.batch / 2 {
            if self.now >= self.plan.chaos_until {
                return;
            }
            let now_ms = self.node.clock.now(self.now).unix_ms();
            for _ in 0..client.batch {
                client.awaited += self.load.command(now_ms, &mut client.unsent);
            }
        }
        let sent = self.net.send(self.now, client.end, &client.unsent, 0);
        client.unsent.drain(..sent);
    }

    fn handle_event(&mut self, event: Event) {
        match event {
            Event::Net(event) => self.net.on_event(self.now, event),
            Event::Disk => {
                let next = self.node.on_disk(self.now);
                self.queue_disk(next);
                self.node.disk.events_seen.clear();
            }
            Event::Wake if self.node.wake_at.is_none_or(|at| at == self.now) => self.wake(),
            Event::Wake => {}
        }
    }

    fn queue_disk(&mut self, due: impl IntoIterator<Item = Micros>) {
        for at in due {
            self.queue.push(at, Event::Disk);
        }
    }

    fn wake(&mut self) {
        self.node.wake_at = None;
        let mut disk_due = Vec::new();
        let mut sent = 0;
        let turned = self.node.wake(&mut NodeContext {
            now: self.now,
            net: &mut self.net,
            cpu: &mut self.cpu,
            stamp: &mut |_: Standing| 0,
            disk_due: &mut disk_due,
            sniff: &mut |_, _, bytes| sent += bytes.len() as u64,
            read: &mut |_, _, _| {},
            story: &mut |_, _| {},
        });
        self.queue_disk(disk_due);
        if turned != TurnResult::Alive {
            let text = format!("the server ended: {turned:?}");
            self.violations
                .push(Violation::new(Invariant::NoRefusal, self.now, text));
        }
        self.check_backlog();
        for word in [self.now, sent, self.last.expired, self.last.evicted] {
            self.trace = (self.trace.rotate_left(5) ^ word).wrapping_mul(0x517C_C1B7_2722_0A95);
        }
    }

    /// Checks T1 and T3 against the server's backlog, as of the start of the last turn.
    fn check_backlog(&mut self) {
        let Some(backlog) = self.node.backlog(self.now) else {
            return;
        };
        let reserve = self.node.reserve_bytes();
        self.has_evicted_for_waste |= reserve > 0 && backlog.evicted > self.last.evicted;
        self.reserves.pop_front();
        self.reserves.push_back(reserve);
        self.last = backlog;
        if backlog.overdue_ms > MAX_OVERDUE_MS {
            let text = format!("something is due for {} ms", backlog.overdue_ms);
            self.violations
                .push(Violation::new(Invariant::TimelyExpiry, self.now, text));
        }
        // One command may add a large value. The excess is evicted before the next command, or in steps.
        let budget = self.maxmemory - self.reserves.iter().min().unwrap_or(&0);
        let most = budget + self.maxmemory / 8 + 8 * self.load.largest;
        if self.maxmemory > 0 && backlog.used_bytes > most || reserve > self.maxmemory / 2 {
            let (used, limit) = (backlog.used_bytes, self.maxmemory);
            let text = format!("{used} bytes of {limit}, with a reserve of {reserve}");
            self.violations
                .push(Violation::new(Invariant::MemoryLimit, self.now, text));
        }
    }

    fn finish(mut self) -> Outcome {
        let keys = self.node.dump().map_or(0, |keys| keys.len());
        if self.violations.is_empty() && (keys > 0 || self.last.garbage_bytes > 0) {
            let text = format!(
                "{keys} keys and {} bytes of garbage are left",
                self.last.garbage_bytes
            );
            self.violations
                .push(Violation::new(Invariant::Cleanup, self.now, text));
        }
        self.node.invariants();
        let mut marks = Marks::default();
        if self.last.expired > 0 {
            marks.hit("load.expired");
        }
        if self.last.evicted > 0 {
            marks.hit("load.evicted");
            if self.load.revisits {
                marks.hit("load.evicted_adaptively");
            }
        }
        if self.last.compressed > 0 {
            marks.hit("load.compressed");
        }
        if self.has_evicted_for_waste {
            marks.hit("load.evicted_for_waste");
        }
        Outcome {
            violations: self.violations,
            trace: self.trace,
            lasted: self.now,
            events: self.events,
            fates: [self.answered, self.refused, 0],
            explained: 0,
            terms: 1,
            faults: 0,
            recovered_in: None,
            core_served_in: None,
            marks,
            story: Vec::new(),
        }
    }
}
