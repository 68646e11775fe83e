//! The subscriptions that a witness holds at its leader, for its own subscribers.

use alloc::boxed::Box;
use alloc::collections::{BTreeSet, VecDeque};
use alloc::vec::Vec;

use crate::client::Scope;
use crate::face::ConnId;

/// A channel or pattern.
pub(crate) type Name = (Scope, Box<[u8]>);

/// See [`crate::features::forwarding::leader`].
#[derive(Default)]
pub(crate) struct WitnessFeed {
    /// The connection to the leader.
    pub call: Option<ConnId>,
    /// What has been subscribed to on it.
    pub names: BTreeSet<Name>,
    /// What clients have subscribed to since that was last looked at.
    pub new_names: Vec<Name>,
    /// The requests that were sent on it, and how many of them are answered.
    pub requests: u64,
    pub answers: u64,
    /// Clients whose confirmations are held back. In `clients` each has the number of answers that it waits for.
    pub new_clients: Vec<ConnId>,
    pub clients: VecDeque<(ConnId, u64)>,
    /// When all subscriptions are next compared with those of the clients, in monotonic microseconds.
    pub next_us: u64,
}
