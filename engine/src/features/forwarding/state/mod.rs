//! The [forwarded](crate::features::forwarding) commands that are under way, and their connections.

pub(crate) mod cursors;
pub(crate) mod frames;
pub(crate) mod pool;
pub(crate) mod queues;
pub(crate) mod receipts;
pub(crate) mod relays;
pub(crate) mod remotes;
pub(crate) mod spreading;
pub(crate) mod sweep;

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::string::String;
use alloc::vec::Vec;
use bytes::Bytes;
use reprise_keyspace::module::definitions::{Command, Version};
use reprise_keyspace::module::query::KeyDigest;

use crate::changes::Author;
use crate::cluster::node::NodeId;
use crate::face::ConnId;
use crate::features::peers::state::calls::Calls;
use crate::value::slot_set::SlotSet;
use cursors::Cursors;
use pool::{Identity, Lease, Pool};
use queues::Queues;
use receipts::Receipts;
use relays::Relays;
use remotes::Remotes;
use spreading::Spreading;
use sweep::Sweep;

/// All forwarded commands.
#[derive(Default)]
pub(crate) struct Forwarding {
    /// By the client's connection.
    pub(crate) requests: BTreeMap<ConnId, Box<Request>>,
    /// In a group, these instead.
    pub(crate) relays: Relays,
    /// At a group's leader: the clients of the other members.
    pub(crate) remotes: Remotes,
    pub(crate) receipts: Receipts,
    /// Questions to one node, by the client's connection.
    pub(crate) node_calls: BTreeMap<ConnId, NodeCall>,
    /// Clients whose requests have yet to be sent.
    pub(crate) new: Vec<ConnId>,
    pub(crate) queues: Queues,
    /// Clients that watch keys on other nodes.
    pub(crate) watches: BTreeMap<ConnId, Watch>,
    pub(crate) pool: Pool,
    pub(crate) cursors: Cursors,
    pub(crate) spreading: Spreading,
    /// When requests are next looked at, in monotonic microseconds.
    pub(crate) next_us: u64,
    /// Some request waits for its next round.
    pub(crate) has_retries: bool,
    /// Commands that were forwarded, and rounds after the first.
    pub(crate) commands: u64,
    pub(crate) retries: u64,
}

/// A [question to one node](crate::features::forwarding::node_call).
pub(crate) struct NodeCall {
    pub lease: Lease,
    /// When the client gets an error, in monotonic microseconds.
    pub deadline_us: u64,
    /// For a command that may block: the node of the cluster, which has time for as long as it has not failed.
    pub blocks_at: Option<NodeId>,
}

/// Keys that a client watches on another node.
pub(crate) struct Watch {
    /// The keys' slot; 0 in a group.
    pub slot: u16,
    /// In a cluster, the connection that watches them; `None` if it was lost, so that the transaction must fail.
    pub lease: Option<Lease>,
}

impl Forwarding {
    pub(crate) fn new(seed: [u8; 32]) -> Forwarding {
        Forwarding {
            relays: Relays::new(seed),
            ..Forwarding::default()
        }
    }

    /// Has the requests looked at no later than at this time, in monotonic microseconds.
    pub(crate) fn look_again_at(&mut self, due_us: u64) {
        (self.has_retries, self.next_us) = (true, self.next_us.min(due_us));
    }

    /// Whether a client waits for the reply to a forwarded command that does not block.
    #[inline]
    pub(crate) fn works_for(&self, conn: ConnId) -> bool {
        self.relays.works_for(conn) || self.requests.get(&conn).is_some_and(|it| !it.blocks)
    }

    /// Whether a client watches keys on another node.
    pub(crate) fn is_watching(&self, conn: ConnId) -> bool {
        self.watches.contains_key(&conn)
    }

    /// Nobody can tell whether a client's watched keys have changed: its transaction is to fail.
    pub(crate) fn spoil_watch(&mut self, conn: ConnId) {
        let (slot, lease) = (0, None);
        self.watches.insert(conn, Watch { slot, lease });
    }

    /// A client's keys on another node are watched no more.
    #[inline]
    pub(crate) fn unwatch(&mut self, calls: &mut Calls, conn: ConnId) {
        if !self.watches.is_empty()
            && let Some(lease) = self.watches.remove(&conn).and_then(|watch| watch.lease)
        {
            calls.close(lease.call);
        }
    }

    /// When [`crate::features::forwarding::advance`] is due, if that is before the timer of the cluster or group.
    pub(crate) fn deadline(&self) -> Option<u64> {
        self.has_retries.then_some(self.next_us)
    }

    /// Checks that each connection that works for a client has a request that will release it.
    pub(crate) fn invariants(&self) {
        for (call, client) in self.queues.all() {
            let mut legs = (self.requests.get(&client).into_iter()).flat_map(|it| &it.legs);
            assert!(
                legs.any(|leg| leg.call == call),
                "a forwarded command has left a connection behind"
            );
        }
    }
}

/// One forwarded command.
pub(crate) struct Request {
    pub states: Vec<State>,
    pub merge: Merge,
    pub writes: bool,
    pub blocks: bool,
    /// In its first round it may [share](queues) a connection.
    pub is_short: bool,
    pub defining: Option<Defining>,
    pub identity: Identity,
    pub author: Author,
    /// The connections of this round.
    pub legs: Vec<Leg>,
    pub rounds: u32,
    /// In how many earlier rounds a node has held the command, and whether in this one.
    pub holds: u32,
    pub is_held: bool,
    /// How many more rounds may follow at once; none after a reply that names no other node.
    pub quick_rounds: u32,
    /// How long the next pause is, in microseconds.
    pub pause_us: u64,
    /// When this round began, when the next one does if this one is over, and when the client gets an error (monotonic
    /// microseconds).
    pub sent_us: u64,
    pub next_us: Option<u64>,
    pub deadline_us: u64,
    /// The connection on which the client has watched keys, until it is used.
    pub watch: Option<Lease>,
    /// The command depends on that connection.
    pub is_watched: bool,
    /// Why the last round has not been enough.
    pub obstacle: String,
}

/// A part, and how far it has got.
pub(crate) struct State {
    pub part: Part,
    /// Where it was redirected to, and whether by ASK.
    pub redirect: Option<(NodeId, bool)>,
    pub reply: Option<Bytes>,
}

/// The parts that were sent to one node.
pub(crate) struct Leg {
    pub call: ConnId,
    pub node: NodeId,
    /// Each part with the number of replies that it still lacks.
    pub waiting: VecDeque<(usize, usize)>,
    /// An error that the first of these parts has got before its last reply.
    pub early_error: Option<Bytes>,
    /// How many of that part's commands the node has answered with ASK.
    pub asks: usize,
}

/// Who has to execute a part.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Target {
    /// The owner of a slot.
    Slot(u16),
    /// This primary, or its successor.
    Shard(NodeId),
    /// The [keeper](crate::features::forwarding::define) of definitions.
    Keeper,
}

/// Commands for one node, of which the last one has the reply.
#[derive(Clone, Debug)]
pub(crate) struct Part {
    pub target: Target,
    pub commands: Bytes,
    pub count: usize,
    /// In a transaction: how many commands have keys.
    pub with_keys: usize,
    /// What to send instead if the node lacks a script.
    pub with_script: Option<Bytes>,
}

/// How far a [query](crate::features::forwarding::query) has got.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Gathering {
    /// The client's command.
    pub request: Vec<u8>,
    /// The slots that it is about.
    pub slots: SlotSet,
    /// The query is only about definitions, and does without failed shards.
    pub skips_failed: bool,
    /// The version of the definitions from which the parts are made.
    pub version: Option<Version>,
    /// The slots of which keys may be missing.
    pub left: SlotSet,
    /// The slots of `left` that move key by key.
    pub open: BTreeMap<u16, OpenSlot>,
    /// The keys of open slots that have counted, in order.
    pub counted: Vec<KeyDigest>,
    pub parts: Vec<Bytes>,
    /// The first error that a module has given in place of its part.
    pub error: Option<Bytes>,
}

/// How far a command that [changes definitions](crate::features::forwarding::define) has got.
#[derive(Clone, Debug)]
pub(crate) struct Defining {
    pub words: Command,
    pub step: DefiningStep,
}

#[derive(Clone, Debug)]
pub(crate) enum DefiningStep {
    Before,
    AtKeeper,
    /// With the keeper's reply.
    After(Bytes),
}

/// A slot that its owner was migrating when it answered a query.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct OpenSlot {
    pub source: NodeId,
    /// The source's config epoch then.
    pub epoch: u64,
    pub target: NodeId,
    pub has_target_answered: bool,
}

impl OpenSlot {
    /// Who is asked next.
    pub(crate) fn next_node(&self) -> NodeId {
        match self.has_target_answered {
            true => self.source,
            false => self.target,
        }
    }
}

/// How the replies of the parts become the client's.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Merge {
    /// There is one, or all are the same.
    Same,
    Sum,
    Concatenate,
    /// Each is an array, whose elements belong at these positions.
    Gather(Vec<Vec<usize>>),
    /// The reply is CLUSTERSCAN's, for a SCAN.
    Scan,
    /// The replies are the parts of a module's query, and decide what the next round asks.
    Query(Box<Gathering>),
    /// The replies tell which slots a command on all keys has reached, and decide what the next round asks.
    Sweep(Box<Sweep>),
    /// The reply is WATCH's: the connection is kept for the transaction.
    Watch,
    /// The transaction fails without being sent, since a watched key has moved.
    Abort,
}
