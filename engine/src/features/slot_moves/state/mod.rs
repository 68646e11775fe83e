//! The [migrations of slots](crate::features::slot_moves) in which this node has a part.

pub(crate) mod move_orders;
pub(crate) mod move_reports;

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::string::String;
use alloc::vec::Vec;
use bytes::Bytes;

use crate::client::Session;
use crate::cluster::Offer;
use crate::cluster::node::NodeId;
use crate::cluster::slots::SlotSet;
use crate::config::ShutdownFlags;
use crate::face::{ConnId, Now};
use crate::features::peers::state::caller::Caller;
use crate::features::peers::state::calls::Peer;
use crate::snapshot::slots::SlotCopy;
use move_orders::{Order, Orders};
use move_reports::Reports;

/// The migrations in which this node has a part.
pub(crate) struct Moves {
    /// The migrations that were ordered here and have begun, until they have ended or the ledger has taken over.
    pub(crate) jobs: Vec<Job>,
    /// The migrations whose keys arrive here.
    pub(crate) imports: Vec<Import>,
    /// What this primary does about each record of the ledger.
    pub(crate) watches: BTreeMap<NodeId, Watch>,
    /// Slots of other shards whose keys are being deleted.
    pub(crate) trimming: SlotSet,
    /// Our slots that were offered when the records were last looked at.
    pub(crate) offered: SlotSet,
    pub(crate) takeovers: VecDeque<Takeover>,
    pub(crate) epoch_bumps: VecDeque<EpochBump>,
    pub(crate) slot_orders: Vec<SlotOrder>,
    pub(crate) retirement: Option<Retirement>,
    pub(crate) reports: Reports,
    pub(crate) rebalancer: Rebalancer,
    /// The versions of the ledger and of the cluster's state when the records were last looked at.
    pub(crate) seen: Option<(u64, u64)>,
    /// The version of a ledger with marks that are to be forgotten, and since when it has been that one.
    pub(crate) old_marks: Option<(u64, u64)>,
    pub(crate) next_period_us: u64,
    pub(crate) orders: Orders,
    /// Commands that are blocked on keys may have to be redirected now, or can be served again.
    pub(crate) has_changed_offers: bool,
    /// Decisions of the rebalancer that this node's subscribers have yet to get.
    pub(crate) announcements: Vec<String>,
}

impl Moves {
    pub(crate) fn new(seed: [u8; 32]) -> Moves {
        Moves {
            jobs: Vec::new(),
            imports: Vec::new(),
            watches: BTreeMap::new(),
            trimming: SlotSet::new(),
            offered: SlotSet::new(),
            takeovers: VecDeque::new(),
            epoch_bumps: VecDeque::new(),
            slot_orders: Vec::new(),
            retirement: None,
            reports: Reports::default(),
            rebalancer: Rebalancer::default(),
            seen: None,
            old_marks: None,
            next_period_us: 0,
            orders: Orders::new(seed),
            has_changed_offers: false,
            announcements: Vec::new(),
        }
    }

    /// Has the records of the ledger looked at in this turn.
    pub(crate) fn look_at_records(&mut self) {
        self.seen = None;
    }

    /// From which offset on the journal is needed.
    pub(crate) fn needed_from(&self) -> Option<u64> {
        self.exports().filter_map(Export::needed_from).min()
    }

    pub(crate) fn exports(&self) -> impl Iterator<Item = &Export> {
        self.jobs.iter().filter_map(|job| match &job.work {
            Work::Export(export) => Some(&**export),
            _ => None,
        })
    }
}

/// A migration that was ordered here.
pub(crate) struct Job {
    pub order: Order,
    pub work: Work,
}

pub(crate) enum Work {
    /// The kind of server that the nodes run is not known yet.
    Waiting,
    /// This node is the source.
    Export(Box<Export>),
    /// The source was asked on this connection, and answers at the end.
    Request(ConnId),
    ByKeys(Box<ByKeys>),
}

/// The source's side of a migration.
pub(crate) struct Export {
    pub call: ConnId,
    pub phase: Phase,
    pub unanswered: VecDeque<Message>,
    /// When the target last answered or nothing was unanswered, and when something was last sent (monotonic
    /// microseconds).
    pub heard_us: u64,
    pub sent_us: u64,
    pub copy: SlotCopy,
    /// Up to where the journal was read, and the database that it has selected there.
    pub offset: u64,
    pub db: usize,
    /// The store's count of flushes when the copy began.
    pub flushes: u64,
}

impl Export {
    pub(crate) fn is_handing_over(&self) -> bool {
        matches!(self.phase, Phase::HandingOver(_))
    }

    pub(crate) fn needed_from(&self) -> Option<u64> {
        matches!(self.phase, Phase::Copying | Phase::Preparing(_)).then_some(self.offset)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Phase {
    Beginning,
    Copying,
    /// The record `offered` ends at this offset of the journal.
    Preparing(u64),
    /// TAKE was sent then, in monotonic microseconds.
    HandingOver(u64),
}

/// The subcommands of `CLUSTER TRANSFER` that an export sends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Message {
    Begin,
    Data,
    Prepare,
    Take,
}

/// A migration from or to a Redis or Valkey.
pub(crate) struct ByKeys {
    pub source: ConnId,
    pub target: ConnId,
    pub target_address: Peer,
    /// The slots that have not moved yet, the last one first.
    pub left: Vec<u16>,
    pub open: Vec<u16>,
    pub round: Round,
    pub expected: usize,
    pub replies: Vec<Bytes>,
    /// When the round began or last got a reply, in monotonic microseconds.
    pub heard_us: u64,
}

/// The commands that were sent last, one for each open slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Round {
    Importing,
    Migrating,
    Listing,
    Moving,
    TellingTarget,
    TellingSource,
}

/// Keys that arrive on one connection.
pub(crate) struct Import {
    pub id: NodeId,
    pub slots: SlotSet,
    pub source: Caller,
    /// Executes the source's commands as a replica would: what has expired by our clock is still there.
    pub session: Box<Session>,
    pub awaits: Option<Awaited>,
    /// When the source last sent something, in monotonic microseconds.
    pub heard_us: u64,
    /// The store's count of flushes when the first key arrived.
    pub flushes: Option<u64>,
    /// Why it cannot go on.
    pub error: Option<String>,
}

/// What the source's last command waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Awaited {
    /// Keys that were left in the slots have been deleted.
    Room,
    /// The journal is safe up to here.
    Safety(u64),
    /// We own the slots.
    Claim,
}

/// What is known about a record beyond the data. Times are monotonic microseconds.
#[derive(Debug)]
pub(crate) struct Watch {
    /// Since when the record has been in its stage, as far as this primary is concerned.
    pub since_us: u64,
    /// Since when the map of slots has agreed with it.
    pub calm_since_us: Option<u64>,
    /// When it was last looked at, its slots had changed hands and nothing was left to do.
    pub is_at_rest: bool,
    /// `taken`: the journal has to be safe up to here before the slots are claimed.
    pub unsafe_to: Option<u64>,
    /// A record that was found in the data may be outdated, as in a backup, and must not take slots from a node that
    /// serves them. So it has no claims of its own: the source has to ask for the outcome first, or a leader of this
    /// node's group has to own the slots.
    pub own_claims: Option<u32>,
    pub is_asked: bool,
    /// `offered`: what happens to commands, the question that is under way, and when the last one began or ended.
    pub offer: Offer,
    pub question: Option<(ConnId, NodeId)>,
    pub asked_us: Option<u64>,
}

impl Watch {
    /// Whether it waits for something other than time.
    pub(crate) fn waits(&self) -> bool {
        self.unsafe_to.is_some() || self.question.is_some()
    }

    /// The source has asked for the outcome, so it still waits for our claim.
    pub(crate) fn on_question(&mut self) {
        self.is_asked = true;
    }
}

/// A `CLUSTER FAILOVER TAKEOVER` that waits. It is carried out even if its caller leaves.
#[derive(Debug)]
pub(crate) struct Takeover {
    pub caller: Caller,
    pub until_us: u64,
}

/// A `CLUSTER BUMPEPOCH` that waits. It is carried out even if its caller leaves.
#[derive(Debug)]
pub(crate) struct EpochBump {
    pub caller: Caller,
    pub since: Now,
}

/// A `CLUSTER SETSLOT … TIMEOUT` whose reply waits.
#[derive(Debug)]
pub(crate) struct SlotOrder {
    pub caller: Caller,
    /// What the replicas have to acknowledge, once the mark is in the journal.
    pub offset: Option<u64>,
    /// The version of nodes.conf that has to be durable, too.
    pub version: u64,
    pub until_us: u64,
}

/// A shutdown that has yet to begin.
#[derive(Debug)]
pub(crate) struct Retirement {
    pub flags: ShutdownFlags,
    pub is_by_signal: bool,
    /// The connection to the replica, and when we stop waiting for it (monotonic microseconds).
    pub failover: Option<(ConnId, u64)>,
}

/// What each node has reported for its slots.
pub(crate) type Figures = BTreeMap<NodeId, BTreeMap<u16, u64>>;

/// The state of this node's decisions on which slots move.
#[derive(Debug, Default)]
pub(crate) struct Rebalancer {
    pub activity: Activity,
    /// Nothing new begins before this time, in monotonic microseconds.
    pub next_us: u64,
    /// Since when each primary without slots has been one.
    pub empty_since_us: BTreeMap<NodeId, u64>,
    /// For `load`: the CPU times at the beginning of the window.
    pub earlier: Option<Figures>,
}

impl Rebalancer {
    /// Whether it waits for something other than time.
    pub(crate) fn is_busy(&self) -> bool {
        !matches!(self.activity, Activity::None)
    }
}

#[derive(Debug, Default)]
pub(crate) enum Activity {
    #[default]
    None,
    /// Nodes were asked then (monotonic microseconds) for the weights of their slots; some have answered.
    Weighing(Vec<(NodeId, ConnId)>, Figures, u64),
    /// A node was told then to become a replica.
    Assigning(ConnId, u64),
    Moving(NodeId),
}
