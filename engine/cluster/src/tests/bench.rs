//! One node without a network or timers. A test plays all others, and so can aim at one rule, and at one millisecond.

use super::disk::Disk;
use super::*;
use crate::bus::{Body, Header, Packet};
use crate::slots::SlotSet;
use alloc::format;
use alloc::vec::Vec;

pub(crate) const TIMEOUT: u64 = 2000;

/// Nodes are numbered in the order of their names. Primaries are 0 to 9, and the replicas of primary 0 begin here.
pub(crate) const REPLICA: usize = 10;
pub(crate) const SIBLING: usize = 11;
pub(crate) const THIRD: usize = 12;
/// A replica of primary 1.
pub(crate) const STRANGER: usize = 20;

/// Of the data of all replicas.
pub(crate) const OFFSET: u64 = 500;

pub(crate) struct Bench {
    pub c: Cluster,
    pub now: Now,
    pub log: Vec<String>,
    pub decisions: Vec<Decision>,
    pub sent: Vec<Sent>,
    /// The disk does not answer.
    pub stalls: bool,
    requests: VecDeque<reprise_base::DiskRequest>,
    disk: Disk,
}

/// A packet of the node.
#[derive(Clone, Debug)]
pub(crate) struct Sent {
    pub to: NodeId,
    pub kind: Kind,
    pub message: MessageFlags,
    pub bytes: bytes::Bytes,
}

pub(crate) fn id(node: usize) -> NodeId {
    NodeId::parse(format!("{:040x}", node + 1).as_bytes()).unwrap()
}

/// The slots of a primary, whose epoch is its number plus one.
pub(crate) fn slots_of(primary: usize) -> SlotSet {
    (100 * primary as u16..100 * (primary as u16 + 1)).collect()
}

impl Bench {
    /// Node `me` among three primaries, of which the first has two replicas.
    pub(crate) fn new(me: usize) -> Bench {
        Bench::with(me, 3, &[REPLICA, SIBLING, STRANGER])
    }

    /// Node `me` among `primaries` primaries and the `replicas`. All have just answered it, and it serves.
    pub(crate) fn with(me: usize, primaries: usize, replicas: &[usize]) -> Bench {
        let line = |node: usize| {
            let role = match node {
                ..REPLICA => format!(
                    "master - 0 0 {} connected {}",
                    node + 1,
                    slots_of(node).text()
                ),
                _ => format!("slave {} 0 0 0 connected", id(node / REPLICA - 1)),
            };
            let flag = if node == me { "myself," } else { "" };
            format!("{} 10.0.0.{node}:6379@16379 {flag}{role}\n", id(node))
        };
        let all = (0..primaries).chain(replicas.iter().copied());
        let text: String = all.clone().map(line).collect();
        let settings = Settings {
            node_timeout_ms: TIMEOUT,
            repl_ping_period_ms: 1000,
            require_full_coverage: false,
            ..Settings::default()
        };
        let now = Now {
            mono_us: 100_000_000,
            unix_us: 1_700_000_000_000_000,
        };
        let mut bench = Bench {
            c: Cluster::new(settings, [me as u8; 32], 0, now),
            now,
            log: Vec::new(),
            decisions: Vec::new(),
            sent: Vec::new(),
            stalls: false,
            requests: VecDeque::new(),
            disk: Disk::with_nodes_conf(&text),
        };
        bench.c.start(now, Some(&text)).unwrap();
        bench.run(Cluster::reconnect);
        for node in all {
            let shard = id(100
                + if node < REPLICA {
                    node
                } else {
                    node / REPLICA - 1
                });
            let node = bench.node(node);
            (node.says, node.shard) = (Some(MessageFlags::REPRISE), Some(shard));
            (node.lease, node.ping_sent, node.repl_offset) = (Some(now.mono_ms()), None, OFFSET);
        }
        (bench.c.links.values_mut()).for_each(|link| link.has_answered = true);
        bench.c.health = state::Health::default();
        bench.observe(OFFSET, Some(0));
        bench.run(Cluster::update_state);
        bench.forget();
        bench
    }

    pub(crate) fn key(&self, node: usize) -> NodeKey {
        self.c.nodes.find(&id(node)).unwrap()
    }

    pub(crate) fn node(&mut self, node: usize) -> &mut Node {
        self.c.nodes.node_mut(self.key(node))
    }

    pub(crate) fn owns(&self, node: usize, slot: u16) -> bool {
        self.c.nodes.slots.owner(slot) == Some(self.key(node))
    }

    pub(crate) fn follows(&self, node: usize) -> bool {
        self.c.nodes.me().primary == Some(self.key(node))
    }

    pub(crate) fn epoch(&self) -> u64 {
        self.c.nodes.me().config_epoch
    }

    /// Calls the node, and performs its actions.
    pub(crate) fn run<T>(&mut self, call: impl FnOnce(&mut Cluster, Now) -> T) -> T {
        let result = call(&mut self.c, self.now);
        self.c.settle(self.now);
        loop {
            match self.c.poll_action() {
                Some(action) => self.perform(action),
                None if self.stalls || self.requests.is_empty() => return result,
                None => {
                    let answer = self.disk.execute(self.requests.pop_front().unwrap());
                    self.c.on_disk(self.now, answer);
                }
            }
        }
    }

    fn perform(&mut self, action: Action) {
        match action {
            Action::Connect { conn, host, .. } => self.c.on_connected(self.now, conn, &host, ""),
            Action::Send { conn, bytes } => {
                let Packet { header, body } = bus::decode(&bytes).unwrap();
                let (kind, message) = (body.kind().unwrap(), header.message);
                let to = self.c.nodes.node(self.c.links[&conn].node.unwrap()).id;
                self.sent.push(Sent {
                    to,
                    kind,
                    message,
                    bytes,
                });
            }
            Action::Disk(request) => self.requests.push_back(request),
            Action::Log { text, .. } => self.log.push(text),
            Action::Close { .. } | Action::Decision(Decision::Saved { .. }) => {}
            Action::Decision(decision) => self.decisions.push(decision),
        }
    }

    /// Whether a request waits for the disk.
    pub(crate) fn is_saving(&self) -> bool {
        !self.requests.is_empty()
    }

    /// Forgets what the node has done so far.
    pub(crate) fn forget(&mut self) {
        self.log.clear();
        self.decisions.clear();
        self.sent.clear();
    }

    /// Replication has this offset, and has heard from the primary so long ago.
    pub(crate) fn observe(&mut self, offset: u64, data_age_ms: Option<u64>) {
        let view = View {
            offset,
            synced: true,
            data_age_ms,
            writes_paused: self.c.view.writes_paused,
        };
        self.run(|c, now| c.observe(now, &view));
    }

    /// Lets time pass, and runs the timers of elections.
    pub(crate) fn pass(&mut self, ms: u64) {
        self.now.mono_us += ms * 1000;
        self.run(|c, _| c.todo.manual = true);
    }

    /// Lets time pass, millisecond by millisecond, until the node logs `text`; returns how long that took.
    pub(crate) fn until(&mut self, text: &str, limit_ms: u64) -> Option<u64> {
        let before = self.log.len();
        (1..=limit_ms).find(|_| {
            self.pass(1);
            self.log[before..].iter().any(|line| line.contains(text))
        })
    }

    pub(crate) fn logged(&self, text: &str) -> bool {
        self.log.iter().any(|line| line.contains(text))
    }

    /// Removes the packets of a kind from those that were sent, and returns them.
    pub(crate) fn take(&mut self, kind: Kind) -> Vec<Sent> {
        self.sent.extract_if(.., |sent| sent.kind == kind).collect()
    }

    /// A majority has found that a node has failed.
    pub(crate) fn fail(&mut self, node: usize) {
        let key = self.key(node);
        self.run(|c, now| c.mark_failed(now, key));
    }

    /// A packet arrives. Its header agrees with the node's map, except for `change`.
    pub(crate) fn hear(
        &mut self,
        from: usize,
        body: Body<'_>,
        change: impl FnOnce(&mut Header<'_>),
    ) {
        let (nodes, key) = (&self.c.nodes, self.key(from));
        let (node, primary) = (nodes.node(key), nodes.node(nodes.primary_of(key).unwrap()));
        let (slots, conn) = (primary.slots.clone(), node.link.unwrap());
        let mut header = Header {
            port: 6379,
            plain_port: 0,
            bus_port: 16379,
            current_epoch: self.c.current_epoch,
            config_epoch: primary.config_epoch,
            offset: node.repl_offset,
            sender: node.id,
            slots: slots.bitmap(),
            primary: node.primary.map(|_| primary.id),
            ip: "",
            flags: node.flags.only(Flags::PRIMARY.with(Flags::REPLICA)),
            down: false,
            message: MessageFlags(node.says.unwrap_or_default().0 & MessageFlags::REPRISE.0),
        };
        change(&mut header);
        self.run(|c, now| c.on_packet(now, conn, &Packet { header, body }));
    }

    /// A node asks for a vote, with these flags, in the next epoch unless it is a trial.
    pub(crate) fn request(&mut self, from: usize, flags: MessageFlags) {
        self.hear(from, Body::AuthRequest, |header| {
            header.current_epoch += u64::from(!flags.any(MessageFlags::TRIAL));
            header.message.set(flags);
        });
    }

    /// Delivers votes of `voters` for our node, in the epoch that it knows.
    pub(crate) fn votes(&mut self, voters: impl IntoIterator<Item = usize>, flags: MessageFlags) {
        for voter in voters {
            self.hear(voter, Body::AuthAck, |header| header.message.set(flags));
        }
    }
}

/// The flags of a request or vote that is no trial.
pub(crate) const REAL: MessageFlags = MessageFlags(0);
