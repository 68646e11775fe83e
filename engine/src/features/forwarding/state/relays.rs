//! The requests that a member of a group passes on to its [leader](crate::features::forwarding), or keeps until there is one.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::string::String;
use alloc::vec::Vec;
use bytes::Bytes;

use super::pool::Lease;
use super::witness_feed::WitnessFeed;
use crate::face::ConnId;
use crate::features::long_commands::state::KeptRequest;
use crate::features::peers::state::calls::Peer;
use crate::memcached::Frame;
use crate::resp::{Output, RawReply};
use crate::script::Sha;

/// A client is not read while it has sent this many bytes that wait behind its relay.
pub(crate) const BATCH_BYTES: usize = 1 << 20;

/// All such requests.
#[derive(Default)]
pub(crate) struct Relays {
    pub by_client: BTreeMap<ConnId, Relay>,
    /// Where they went when they were last looked at.
    pub route: Route,
    /// Whether changes of the data have reached this server then.
    pub hears_changes: bool,
    /// The scripts that the leader has been given.
    pub sent_scripts: BTreeSet<Sha>,
    /// Scripts that clients have sent, for this server's own cache.
    pub scripts_to_keep: Vec<Bytes>,
    /// At a witness: where its subscribers' messages come from.
    pub feed: WitnessFeed,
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
    pub(crate) fn leads_to(&self, lease: &Lease) -> bool {
        matches!(self, Route::There(peer, _) if peer == lease.peer())
    }
}

/// Requests that one client has sent in a row. Times are monotonic microseconds.
pub(crate) struct Relay {
    /// The requests that have no reply yet.
    pub entries: VecDeque<Entry>,
    /// The connection on which all of them are under way.
    pub lease: Option<Lease>,
    /// How many replies of the first have come, and the first error among them, if it is a transaction.
    pub replies: usize,
    pub early_error: Option<Bytes>,
    /// The first is blocked at the leader.
    pub is_blocked: bool,
    /// The client has a cache.
    pub tracks: bool,
    pub since_us: u64,
    /// When they may be sent again, and when they fail if no leader has taken them.
    pub retry_us: u64,
    pub deadline_us: u64,
    /// The connection no longer leads to the leader: until when its replies are awaited.
    pub patience_us: Option<u64>,
    /// Why the last attempt has failed.
    pub obstacle: Option<String>,
}

/// One request.
pub(crate) struct Entry {
    pub request: Relayed,
    /// The request must not be executed twice.
    pub writes: bool,
    /// The script that it gives to the leader.
    pub script: Option<Sha>,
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

impl Relays {
    /// Whether a client's invalidations have to wait: a reply that is under way may be older than they are.
    pub(crate) fn holds_invalidations(&self, conn: ConnId) -> bool {
        (self.by_client.get(&conn)).is_some_and(|r| r.tracks && r.lease.is_some() && !r.is_blocked)
    }

    /// Whether a client waits for replies that do not depend on other clients.
    pub(crate) fn works_for(&self, conn: ConnId) -> bool {
        (self.by_client.get(&conn)).is_some_and(|relay| !relay.is_blocked)
    }
}

/// What a member tells another about a forwarded request, besides the reply. These are pushes in any protocol, which no
/// script can forge.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Note<'a> {
    /// The request was not executed, and nothing else on this connection will be.
    Refused,
    /// The request is blocked. Unless these bytes are empty, they are a request that would wait for the same elsewhere.
    Blocked(&'a [u8]),
    /// The reply begins or goes on with these bytes.
    Part(&'a [u8]),
}

const REFUSED: &[u8] = b">1\r\n+refused\r\n";
const BLOCKED: &[u8] = b">2\r\n+blocked\r\n";
const PART: &[u8] = b">2\r\n+part\r\n";

impl<'a> Note<'a> {
    pub(crate) fn write(self, out: &mut Output) {
        let (head, bytes) = match self {
            Note::Refused => return out.raw(REFUSED),
            Note::Blocked(request) => (BLOCKED, request),
            Note::Part(bytes) => (PART, bytes),
        };
        out.raw(head);
        out.bulk(bytes);
    }

    /// `None` if it is a reply.
    pub(crate) fn parse(reply: &'a [u8]) -> Option<Note<'a>> {
        let after = |head| RawReply(reply.strip_prefix(head)?).bulk();
        (after(BLOCKED).map(Note::Blocked))
            .or_else(|| after(PART).map(Note::Part))
            .or((reply == REFUSED).then_some(Note::Refused))
    }
}
