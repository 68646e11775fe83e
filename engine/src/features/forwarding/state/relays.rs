//! A member's side of its [tunnel](crate::features::forwarding::leader): the clients that the leader knows, and their requests.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::string::String;
use alloc::vec::Vec;
use bytes::{Bytes, BytesMut};

use super::frames::{self, Profile, Up};
use crate::face::ConnId;
use crate::features::long_commands::state::KeptRequest;
use crate::features::peers::state::calls::{Calls, Peer};
use crate::memcached::Frame;
use crate::random::Random;
use crate::script::Sha;

/// A client is not read while it has sent this many bytes that wait behind a forwarded request.
pub(crate) const BATCH_BYTES: usize = 1 << 20;

/// The requests that a member passes on to its leader, or keeps until there is one.
#[derive(Default)]
pub(crate) struct Relays {
    pub by_client: BTreeMap<ConnId, Box<Relay>>,
    /// Where they went when they were last looked at.
    pub route: Route,
    /// Since when no leader is known to serve, in monotonic microseconds; and whether that is no longer than an election may take.
    pub unserved_us: Option<u64>,
    pub expects_leader: bool,
    pub tunnel: Option<Tunnel>,
    /// When the next tunnel may be opened, in monotonic microseconds.
    pub retry_us: u64,
    /// Why the last tunnel on this route has ended, and whether the leader has refused it.
    pub obstacle: Option<String>,
    pub is_refused: bool,
    /// This server's subscribers have had the messages up to this offset of this replication history.
    pub heard: (Vec<u8>, u64),
    /// Those that have subscribed since, without a leader.
    pub late_subscribers: BTreeSet<ConnId>,
    /// This server leads, and gives its clients their messages and invalidations itself.
    pub hears_here: bool,
    /// The history in which the oldest requests that are in doubt were sent.
    pub history_in_doubt: Vec<u8>,
    /// The process is about to exit, and opens no more tunnels.
    pub is_leaving: bool,
    /// Names this process to the leader.
    pub origin: u64,
    /// The number of the next request. It begins at random, so no other request in the group has it.
    pub next_number: u64,
    /// Clients that are new, or have executed a command here.
    pub changed: Vec<ConnId>,
    /// The scripts that the leader has been given.
    pub sent_scripts: BTreeSet<Sha>,
    /// Scripts that clients have sent, for this server's own cache.
    pub scripts_to_keep: Vec<Bytes>,
}

/// Where commands on data are executed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum Route {
    /// There is no leader, or it does not answer.
    #[default]
    Nowhere,
    /// This server leads, but may not serve now.
    HereLater,
    Here,
    /// At the leader of this term.
    There(Peer, u64),
}

impl Route {
    pub(crate) fn is_here(&self) -> bool {
        matches!(self, Route::Here | Route::HereLater)
    }
}

/// The connection to a leader. Times are monotonic microseconds.
pub(crate) struct Tunnel {
    pub call: ConnId,
    /// The route for which it was opened.
    pub route: Route,
    /// The last offset that the leader has called committed; `None` until it takes requests.
    pub committed: Option<u64>,
    /// The replication ID of the history that this offset belongs to.
    pub history: Vec<u8>,
    /// The offset with which it has begun to take them.
    pub welcomed_at: u64,
    /// The leader knows the clients that this server had when the tunnel began.
    pub is_ready: bool,
    /// How often the leader has said up to where it has sent all messages.
    pub progress: u64,
    /// See [`Down::MayRefuse`](frames::Down::MayRefuse).
    pub may_refuse: Option<frames::Refusal>,
    /// The leader was asked to end the tunnel.
    pub is_ending: bool,
    pub heard_us: u64,
    pub sent_us: u64,
    /// The beginning of a frame that has arrived.
    pub received: BytesMut,
    /// The frames of this turn.
    pub unsent: Vec<u8>,
    pub mirrors: BTreeMap<ConnId, Mirror>,
    pub by_handle: BTreeMap<u64, ConnId>,
    pub next_handle: u64,
}

/// What the leader knows of a client.
pub(crate) struct Mirror {
    pub handle: u64,
    pub profile: Profile,
    /// The [alerts](crate::client::alert) by which its session there gets messages, and whether that tracks keys; `None` if it has
    /// to be opened anew.
    pub listens: Option<(u32, bool)>,
    pub watches: Watches,
    /// The tunnel's `progress` when the client last got output.
    pub output_at: Option<u64>,
    /// What has arrived of an incomplete reply or message.
    pub parts: Vec<u8>,
}

/// How a client's session at the leader watches its keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Watches {
    None,
    /// Since their `WATCH`.
    Kept,
    /// Only since the tunnel began.
    Restored,
    /// Not all of them.
    Lost,
}

impl Tunnel {
    pub(crate) fn send(&mut self, head: &Up, tail: &[u8]) {
        frames::write(&mut self.unsent, head, tail);
    }

    /// Sends requests; long ones by reference.
    pub(crate) fn send_requests(&mut self, calls: &mut Calls, handle: u64, requests: &Bytes) {
        if requests.len() < frames::TAIL_MAX {
            return self.send(&Up::Requests(handle), requests);
        }
        for part in requests.chunks(frames::TAIL_MAX) {
            frames::write_head(&mut self.unsent, &Up::Requests(handle), part.len());
            calls.send_encoded(self.call, core::mem::take(&mut self.unsent).into());
            calls.send_encoded(self.call, requests.slice_ref(part));
        }
    }

    /// Ends a client's session at the leader.
    pub(crate) fn close(&mut self, conn: ConnId) {
        if let Some(mirror) = self.mirrors.remove(&conn) {
            self.by_handle.remove(&mirror.handle);
            self.send(&Up::Close(mirror.handle), b"");
        }
    }

    /// Whether requests may be sent.
    pub(crate) fn is_open(&self) -> bool {
        self.committed.is_some() && !self.is_ending
    }
}

/// Requests that one client has sent in a row. Times are monotonic microseconds.
pub(crate) struct Relay {
    /// The requests that have no reply yet.
    pub entries: VecDeque<Entry>,
    pub stage: Stage,
    /// The number with which the first was sent.
    pub number: u64,
    /// How many replies of the first have come, and the first error among them, if it is a transaction.
    pub replies: u64,
    pub early_error: Option<Bytes>,
    /// The first is blocked at the leader.
    pub is_blocked: bool,
    pub since_us: u64,
    /// When they fail, unless they are under way.
    pub deadline_us: u64,
}

/// How far a relay has got. `since`: its requests have no effect before this offset of the journal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    /// No request was executed.
    Waiting,
    UnderWay {
        since: u64,
    },
    /// The tunnel has ended, and only a leader's receipts can tell what was executed.
    InDoubt {
        since: u64,
    },
}

/// One request; or a whole transaction, for its EXEC.
pub(crate) struct Entry {
    pub request: Relayed,
    /// How many requests the leader gets for it.
    pub count: u64,
    pub effect: Effect,
    /// The request is a part of a transaction, and only asks whether the leader would queue it.
    pub asks_to_queue: bool,
    pub may_block: bool,
    /// The script that it gives to the leader.
    pub script: Option<Sha>,
}

/// What a request may change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Effect {
    /// Nothing: it can be repeated.
    None,
    /// What the log has: the data, and messages. Without a receipt it has not done so.
    Journalled,
    /// Something of which the log may not know, as CLIENT KILL does.
    Other,
}

/// A request as its client has sent it.
pub(crate) enum Relayed {
    Command(KeptRequest),
    Memcached(Frame, Bytes),
}

impl Relayed {
    pub(crate) fn bytes(&self) -> &Bytes {
        match self {
            Relayed::Command(request) => &request.bytes,
            Relayed::Memcached(_, bytes) => bytes,
        }
    }
}

impl Relay {
    /// How many of the requests that the leader gets need a receipt: all up to the last write. A read that was repeated could
    /// see a write that its client has sent after it.
    pub(crate) fn receipts(&self) -> u64 {
        let entries = self.entries.iter().rev();
        let needed = entries.skip_while(|entry| entry.effect == Effect::None);
        needed.map(|entry| entry.count).sum()
    }
}

impl Relays {
    pub(crate) fn new(seed: [u8; 32]) -> Relays {
        let random = &mut Random::new(seed, "forwarding");
        Relays {
            origin: random.word() >> 1,
            next_number: random.word() >> 8,
            ..Relays::default()
        }
    }

    /// The number after which this process's clients get their IDs, so that these differ from those of other members. It is small
    /// enough for JavaScript's numbers.
    pub(crate) fn first_client_id(&self) -> u64 {
        (self.origin % ((1 << 20) - 1) + 1) << 32
    }

    /// Whether what concerns all clients of the group is sent to a leader. Otherwise this server answers for itself.
    pub(crate) fn reaches_leader(&self) -> bool {
        !self.is_refused
            && !self.route.is_here()
            && (self.tunnel.is_some() || self.route != Route::Nowhere)
    }

    /// Why the leader has to be asked before a command is queued. Otherwise it hears of a transaction only with its EXEC.
    pub(crate) fn leader_may_refuse(&self) -> Option<frames::Refusal> {
        self.tunnel.as_ref().filter(|it| it.is_open())?.may_refuse
    }

    /// Whether a client waits for replies that do not depend on other clients. Otherwise it ends as soon as it has left: sent again,
    /// its blocking command would take an element for nobody.
    pub(crate) fn works_for(&self, conn: ConnId) -> bool {
        (self.by_client.get(&conn)).is_some_and(|relay| match relay.stage {
            Stage::UnderWay { .. } => !relay.is_blocked,
            _ => !relay.entries[0].may_block,
        })
    }
}
