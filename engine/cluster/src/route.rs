//! Decides which node must execute a command.

use super::ledger::Stage;
use super::node::{Node, NodeKey};
use super::settings::EndpointType;
use super::slots::SlotSet;
use super::state::State;
use super::{ClientSide, Cluster, Offer};
use alloc::string::{String, ToString};
use reprise_base::Now;

/// What routing needs to know about a command, or about all commands of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct RouteRequest {
    /// The slot of all its keys. The caller must refuse keys in different slots (CROSSSLOT).
    pub slot: u16,
    /// Whether the command may write.
    pub write: bool,
    /// Whether the command has more than one key.
    pub multi_key: bool,
    /// Whether the command is MIGRATE, which works on both sides of a slot's migration.
    pub migrate: bool,
    /// Whether all its keys are channels, as those of SPUBLISH, SSUBSCRIBE and SUNSUBSCRIBE are.
    pub pubsub_shard: bool,
    /// Whether the client has sent READONLY.
    pub readonly_session: bool,
    /// Whether the client has just sent ASKING, or the command is RESTORE-ASKING.
    pub asking: bool,
    /// How many of its keys exist here. Needed only if [`Cluster::is_open`] returns true.
    pub keys_here: usize,
    /// How many of its keys do not exist here.
    pub keys_missing: usize,
    /// How the client is connected: that decides which address it is told.
    pub client: ClientSide,
}

/// Which node must execute a command. Texts are error replies without the leading minus.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Route {
    /// This node.
    Local,
    /// Another node, also for later commands on this slot (`MOVED`).
    Moved(Endpoint),
    /// Another node, only this time and after ASKING (`ASK`).
    Ask(Endpoint),
    /// None at the moment: the keys are on two nodes.
    TryAgain,
    /// None, with this error.
    Down(&'static str),
}

/// The node to which clients are redirected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Endpoint {
    /// The command's slot.
    pub slot: u16,
    /// Host name or address; empty if the client should use its current one.
    pub host: String,
    /// Port.
    pub port: u16,
}

impl Route {
    /// None for a moment, because the slot or a key is changing hands. A command that can wait should.
    pub const CHANGING_HANDS: Route = Route::Down("TRYAGAIN The slot is changing hands");

    /// The error reply; `None` if this node executes the command.
    pub fn error(&self) -> Option<String> {
        Some(match self {
            Route::Local => return None,
            Route::Moved(to) => alloc::format!("MOVED {} {}:{}", to.slot, to.host, to.port),
            Route::Ask(to) => alloc::format!("ASK {} {}:{}", to.slot, to.host, to.port),
            Route::TryAgain => {
                "TRYAGAIN Multiple keys request during rehashing of slot".to_string()
            }
            Route::Down(text) => text.to_string(),
        })
    }
}

const DOWN: Route = Route::Down("CLUSTERDOWN The cluster is down");
const DOWN_WRITES: Route =
    Route::Down("CLUSTERDOWN The cluster is down and only accepts read commands");
const OWNER_UNKNOWN: Route =
    Route::Down("CLUSTERDOWN The slot was offered to a node that does not answer");
const UNBOUND: Route = Route::Down("CLUSTERDOWN Hash slot not served");

impl Cluster {
    /// Whether a slot is migrating or importing: then the request must contain the numbers of existing and missing
    /// keys.
    pub fn is_open(&self, slot: u16) -> bool {
        let table = &self.nodes.slots;
        table.importing.contains_key(&slot) || table.migrating.contains_key(&slot)
    }

    /// Whether this node is moving a slot's keys to another, one by one.
    pub fn is_migrating(&self, slot: u16) -> bool {
        self.nodes.slots.migrating.contains_key(&slot)
    }

    /// The first of these slots that [is migrating](Self::is_migrating).
    pub fn first_migrating(&self, slots: core::ops::Range<u16>) -> Option<u16> {
        Some(*self.nodes.slots.migrating.range(slots).next()?.0)
    }

    /// The slots of this node that are not moving.
    pub fn settled_slots(&self) -> SlotSet {
        let (mut slots, table) = (self.nodes.me().slots.clone(), &self.nodes.slots);
        let offered = self.ledger().slots_in(Stage::Offered);
        let offered = (offered.iter()).filter(|slot| self.offer_of(*slot) != Offer::Open);
        let open = table.importing.keys().chain(table.migrating.keys());
        for slot in offered.chain(open.copied()) {
            slots.remove(slot);
        }
        slots
    }

    /// Whether a slot has an owner.
    pub fn is_served(&self, slot: u16) -> bool {
        self.nodes.slots.owner(slot).is_some()
    }

    /// Whether [`Cluster::route`] gives [`Route::Local`] for any command on this slot.
    #[inline]
    pub fn serves_everything_on(&self, now: Now, slot: u16) -> bool {
        self.nodes.slots.owner(slot) == Some(self.nodes.my_key())
            && !self.promotion_pending()
            && self.state(now) == State::Ok
            && self.offer_of(slot) == Offer::Open
            && !self.is_open(slot)
    }

    /// Decides which node must execute a command.
    pub fn route(&self, now: Now, request: &RouteRequest) -> Route {
        let slot = request.slot;
        let me = self.nodes.my_key();
        let Some(owner) = self.nodes.slots.owner(slot) else {
            return UNBOUND;
        };
        if let Some(down) = self.refuse_when_down(now, owner, request) {
            return down;
        }
        match self.offer_of(slot) {
            Offer::Open => {}
            Offer::Undecided => return Route::CHANGING_HANDS,
            Offer::Overdue => return OWNER_UNKNOWN,
            Offer::Taken(id) => {
                let moved = |key| Route::Moved(self.endpoint(key, request));
                return self.nodes.find(&id).map_or(OWNER_UNKNOWN, moved);
            }
        }
        let migrating = self
            .nodes
            .slots
            .migrating
            .get(&slot)
            .filter(|_| owner == me);
        let importing = migrating.is_none() && self.nodes.slots.importing.contains_key(&slot);
        if (migrating.is_some() || importing) && request.migrate {
            return Route::Local;
        }
        let missing = request.keys_missing > 0 && !request.pubsub_shard;
        if let Some(target) = migrating.filter(|_| missing) {
            // Some keys are here and some are not, so neither node has all of them.
            return if request.keys_here > 0 {
                Route::TryAgain
            } else {
                Route::Ask(self.endpoint(*target, request))
            };
        }
        if importing && request.asking {
            return if request.multi_key && missing {
                Route::TryAgain
            } else {
                Route::Local
            };
        }
        let may_read =
            request.pubsub_shard || request.readonly_session && !self.may_lack_keys_of(slot);
        if owner == me || self.reads_here(owner, request.write, may_read) {
            return Route::Local;
        }
        Route::Moved(self.endpoint(owner, request))
    }

    fn refuse_when_down(&self, now: Now, owner: NodeKey, request: &RouteRequest) -> Option<Route> {
        // Our own claim counts for clients once it is durable.
        if owner == self.nodes.my_key() && self.promotion_pending() {
            return Some(DOWN);
        }
        if self.state(now) == State::Ok {
            return None;
        }
        if request.pubsub_shard {
            return (!self.settings.allow_pubsubshard_when_down).then_some(DOWN);
        }
        match (self.settings.allow_reads_when_down, request.write) {
            (false, _) => Some(DOWN),
            (true, true) => Some(DOWN_WRITES),
            (true, false) => None,
        }
    }

    /// Whether a replica may have only a part of a slot's keys. It hears of a new owner on the bus, and so maybe before
    /// the keys have arrived in the replication stream, or after their deletion has begun.
    fn may_lack_keys_of(&self, slot: u16) -> bool {
        (self.ledger().of_slot(slot)).is_some_and(|record| record.stage != Stage::Taken)
    }

    fn reads_here(&self, owner: NodeKey, write: bool, allowed: bool) -> bool {
        allowed && !write && self.is_replica() && self.nodes.me().primary == Some(owner)
    }

    fn endpoint(&self, key: NodeKey, request: &RouteRequest) -> Endpoint {
        let node = self.nodes.node(key);
        Endpoint {
            slot: request.slot,
            host: self.preferred_endpoint(node, request.client).into(),
            port: node.port_for(request.client, self.settings.tls_cluster),
        }
    }

    /// The host of a node in replies to clients.
    pub(super) fn preferred_endpoint<'a>(&self, node: &'a Node, client: ClientSide) -> &'a str {
        match self.settings.preferred_endpoint {
            EndpointType::Ip => node.ip_for(client),
            EndpointType::Hostname if node.hostname.is_empty() => "?",
            EndpointType::Hostname => &node.hostname,
            EndpointType::Unknown => "",
        }
    }
}
