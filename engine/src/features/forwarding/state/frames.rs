//! What a member and its leader say to each other on a [tunnel](crate::features::forwarding::leader), after `GROUP TUNNEL`.
//!
//! ```text
//! frame := length head tail     the length of head and tail, as four bytes with the lowest first
//! head  := Up | Down            in postcard's encoding
//! tail  := bytes                only after the heads that say so
//! ```
//!
//! The member chooses a *handle* for each client, and never uses it again on that tunnel. Frames for unknown handles are ignored.

use alloc::boxed::Box;
use alloc::vec::Vec;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::acl::Acl;
use crate::client::fieldsets::Fieldsets;
use crate::client::{Scope, Session, alert};
use crate::face::{Address, Listener};

/// Longer requests and replies are divided, so that nobody copies them at once and other clients get their turn.
pub(crate) const TAIL_MAX: usize = 256 << 10;

/// A frame from the member to the leader.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Up {
    /// The requests of a batch follow. Each has the next number, and the first `receipts` of them need a receipt.
    Batch {
        handle: u64,
        number: u64,
        receipts: u64,
        /// The client has sent CLIENT CACHING before the first.
        caching: bool,
        /// The first was blocked at another leader, and times out after this many microseconds.
        left_us: Option<u64>,
        /// The only request is a part of a transaction: the leader is to say whether it would queue it.
        asks_to_queue: bool,
    },
    /// The tail has bytes of requests.
    Requests(u64),
    /// A client has connected. Its profile follows.
    Open(u64, Box<Opening>),
    Profile(u64, Box<Profile>),
    /// The client has subscribed to the name in the tail, before its session at the leader was opened.
    Subscribed(u64, Scope),
    /// The client has turned tracking on before that.
    Tracks(u64, Box<crate::client::tracking::Mode>),
    /// The client has sent MONITOR before that.
    Monitors(u64),
    /// The client has watched the key in the tail, of this database, before that.
    Watches(u64, usize),
    Unwatch(u64),
    Close(u64),
    /// All clients are open that the member had when the tunnel began. They have had the messages up to this offset, of the history
    /// whose replication ID is the tail.
    Ready(u64),
    /// The tail is the replication ID of the history that the question's offset belongs to.
    Ask(Question),
    /// The leader is to execute no more requests, to send the replies that it owes, and to end the tunnel.
    Leave,
    Heartbeat,
}

/// What makes a leader refuse commands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Refusal {
    /// A script has run for too long.
    Busy,
    /// It is out of memory.
    Full,
}

/// A frame from the leader to the member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Down {
    /// The tail ends the reply to the client's next request.
    Reply(u64),
    /// The tail ends messages for the client.
    Messages(u64),
    /// The tail is a part of a reply or of messages.
    Part(u64),
    /// The client's next request is blocked, at most for this many microseconds. Unless the tail is empty, it is a request that would
    /// wait for the same elsewhere.
    Blocked(u64, Option<u64>),
    /// The leader has closed the client.
    Closed(u64),
    /// The leader takes requests from now on. It has opened the clients before this offset of the journal, which is committed.
    Welcome(u64),
    /// The journal is committed up to this offset. Commands that are still blocked have no effect before it. The frames so far
    /// have all messages up to it, and no others.
    Progress(u64),
    /// The tail is the replication ID of the history that the leader's offsets belong to, from now on.
    History,
    /// The answer to [`Up::Ask`]. The tail has the receipts; all there are from this offset of the journal on.
    Receipts {
        known_from: u64,
    },
    /// Why the leader may refuse commands from now on that a member would queue or answer itself.
    MayRefuse(Option<Refusal>),
    /// The last frame, after which the member closes the tunnel. Unless a reply is lost, no request without one was executed.
    Bye {
        has_lost_reply: bool,
    },
    Heartbeat,
}

/// Asks for the receipts of the requests with these numbers, none of which has an effect before the offset `since`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Question {
    pub since: u64,
    pub lowest: u64,
    pub highest: u64,
}

/// What never changes about a client.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Opening {
    pub id: u64,
    pub age_ms: u64,
    /// The client has subscribed while its member had no leader.
    pub is_late: bool,
    pub listener: Listener,
    pub peer: Address,
    pub local: Address,
}

/// What a client has set for its connection, by commands that its member executes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Profile {
    /// `None` until the client has authenticated.
    pub user: Option<Box<[u8]>>,
    pub db: usize,
    pub resp3: bool,
    pub no_touch: bool,
    pub no_evict: bool,
    pub name: Box<[u8]>,
    pub lib_name: Box<[u8]>,
    pub lib_ver: Box<[u8]>,
    pub fieldsets: Fieldsets,
}

fn user_of<'a>(acl: &'a Acl, session: &Session) -> Option<&'a [u8]> {
    (!session.is(alert::UNAUTHENTICATED)).then(|| acl.name(session.user))
}

impl Profile {
    pub(crate) fn of(acl: &Acl, session: &Session) -> Profile {
        Profile {
            user: user_of(acl, session).map(Box::from),
            db: session.db,
            resp3: session.out.resp3,
            no_touch: session.no_touch,
            no_evict: session.no_evict,
            name: session.name.clone(),
            lib_name: session.lib_name.clone(),
            lib_ver: session.lib_ver.clone(),
            fieldsets: session.fieldsets.clone(),
        }
    }

    /// Whether [`Profile::of`] would give this one.
    pub(crate) fn is_of(&self, acl: &Acl, session: &Session) -> bool {
        (self.db, self.resp3) == (session.db, session.out.resp3)
            && (self.no_touch, self.no_evict) == (session.no_touch, session.no_evict)
            && self.user.as_deref() == user_of(acl, session)
            && (&self.name, &self.lib_name) == (&session.name, &session.lib_name)
            && (&self.lib_ver, &self.fieldsets) == (&session.lib_ver, &session.fieldsets)
    }
}

/// The bytes of a tunnel are no frames.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Malformed;

/// Appends the beginning of a frame. Its tail of `tail_len` bytes has to follow.
pub(crate) fn write_head(bytes: &mut Vec<u8>, head: &impl Serialize, tail_len: usize) {
    let start = bytes.len();
    bytes.extend_from_slice(&[0; 4]);
    postcard::to_extend(head, &mut *bytes).expect("heads are plain data");
    let len = u32::try_from(bytes.len() - start - 4 + tail_len).expect("requests are shorter");
    bytes[start..start + 4].copy_from_slice(&len.to_le_bytes());
}

/// Appends a frame.
pub(crate) fn write(bytes: &mut Vec<u8>, head: &impl Serialize, tail: &[u8]) {
    write_head(bytes, head, tail.len());
    bytes.extend_from_slice(tail);
}

/// Takes the first frame off `bytes`, if it is complete.
pub(crate) fn read<'a, Head: DeserializeOwned>(
    bytes: &mut &'a [u8],
) -> Result<Option<(Head, &'a [u8])>, Malformed> {
    let split = (bytes.split_first_chunk())
        .and_then(|(len, rest)| rest.split_at_checked(u32::from_le_bytes(*len) as usize));
    let Some((frame, rest)) = split else {
        return Ok(None);
    };
    *bytes = rest;
    (postcard::take_from_bytes(frame).map(Some)).map_err(|_| Malformed)
}
