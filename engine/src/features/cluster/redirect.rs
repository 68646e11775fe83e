//! Cluster redirections: commands on keys of another node are sent there.
//!
//! All keys of a command, or of all commands of a transaction, must be in one slot, or with `cluster-allow-cross-slot`
//! on one node. [`Cluster::route`] decides what to do with commands on a slot.

use alloc::boxed::Box;
use alloc::vec::Vec;

use crate::client::{Session, Until, alert};
use crate::cluster::{ClientSide, Cluster, Route, RouteRequest, slot_of};
use crate::config::Config;
use crate::data::error::CommandError;
use crate::data::keyspace::Keyspace;
use crate::executor::gates::{LOADING, Verdict};
use crate::executor::request::{self, Request};
use crate::executor::server_state::Conditions;
use crate::executor::state::key_locks::KeyLocks;
use crate::executor::state::view::view;
use crate::executor::table::{Command, Index, Properties, flag, key};
use crate::face::{Address, Listener, Now};
use crate::features::forwarding::gate::{self as forwardable, CROSS_SLOT_TEXT};
use crate::features::forwarding::state::Forwarding;
use crate::features::scripting::state::Scripts;
use crate::store::{SLOT_SHIFT, Store};
use crate::value::number::parse_i64;

const ACROSS_SLOTS: Route = Route::Down(CROSS_SLOT_TEXT);

view! {
    /// What decides which node executes a command.
    pub(crate) struct Routing {
        reads {
            cluster: Option<Box<Cluster>>,
            conditions: Conditions,
            config: Config,
            forwarding: Forwarding,
            index: Index,
            keyspace: Keyspace,
            locks: KeyLocks,
            scripts: Scripts,
        }
    }
}

/// Whether a command has one key, and this node plainly serves it. Then [`check`] would return `None`.
#[inline]
pub(crate) fn is_plainly_local(
    cluster: Option<&Cluster>,
    now: Now,
    (command, request): (&Command, &Request<'_>),
) -> bool {
    let (Some(hash), Some(cluster)) = (request.first_hash, cluster) else {
        return false;
    };
    command.has_one_key()
        && !command.is(flag::ALL_SHARDS | flag::EXEC)
        && !command.has(Properties::DEFINES)
        && cluster.serves_everything_on(now, (hash >> SLOT_SHIFT) as u16)
}

/// What becomes of a command in cluster mode; `None` if that is up to the other gates.
#[inline(never)]
pub(crate) fn check(
    cx: &Routing<'_>,
    session: &Session,
    now: Now,
    command: &'static Command,
    request: &Request<'_>,
) -> Option<Verdict> {
    let route = route(cx, session, now, command, request).unwrap_or(Route::Local);
    let forwards = forwardable::is_on(cx.config, session);
    if route == Route::Local && !forwards {
        return None;
    }
    let is_queued = session.is(alert::MULTI) && !command.is(flag::UNQUEUED);
    let is_doomed =
        session.multi.as_ref().is_none_or(|multi| multi.aborted) && command.is(flag::EXEC);
    let is_misplaced = session.is(alert::MULTI) && command.has(Properties::WATCHES);
    if route == Route::Local {
        if is_queued && command.is(flag::ALL_SHARDS) {
            return Some(Verdict::Refuse(forwardable::not_in_transaction(command)));
        }
        let is_for_other_shards = match command.is(flag::EXEC) {
            true => !is_doomed && cx.forwarding.is_watching(session.conn),
            // (A primary passes definitions on when it executes the command, which a replica would refuse.)
            false if command.has(Properties::DEFINES) => {
                !is_queued && cx.conditions.intersects(Conditions::REPLICA)
            }
            false => command.is(flag::ALL_SHARDS),
        };
        return is_for_other_shards.then_some(Verdict::Forward);
    }
    let waits = route == Route::CHANGING_HANDS;
    Some(
        match waits
            || forwards && forwardable::is_possible(command, is_queued, route == ACROSS_SLOTS)
        {
            false => Verdict::Redirect(CommandError::text(route.error()?)),
            // Only EXEC has to know where a transaction's keys are; or the command fails wherever they are.
            true if is_queued || is_doomed || is_misplaced => Verdict::Pass,
            true if waits => Verdict::Later(Until::StateChanges),
            true => Verdict::Forward,
        },
    )
}

/// The error that redirects the client; `None` if this node executes the command.
pub(crate) fn redirect(
    cx: &Routing<'_>,
    session: &Session,
    now: Now,
    command: &'static Command,
    request: &Request<'_>,
) -> Option<CommandError> {
    let route = route(cx, session, now, command, request)?;
    route.error().map(CommandError::text)
}

/// Which node has to execute a command; `None` if it has no keys.
fn route(
    cx: &Routing<'_>,
    session: &Session,
    now: Now,
    command: &'static Command,
    request: &Request<'_>,
) -> Option<Route> {
    let cluster = cx.cluster.as_deref()?;
    let mut keys = KeyScan {
        cluster,
        store: &cx.keyspace.store,
        locks: cx.locks,
        db: session.db,
        now,
        slot: None,
        first_key: None,
        has_channel: false,
        migrating: false,
        multi_key: false,
        other_slots: Vec::new(),
        present: 0,
        missing: 0,
        lacks_key_in_transit: false,
    };
    let mut flags = match session.is(alert::READONLY) {
        // A replica must not take a script that declares that it may write.
        true => request::effective_flags(cx.scripts, command, request.args),
        false => command.flags,
    };
    if command.is(flag::EXEC) {
        let multi = session.multi.as_ref()?;
        flags |= multi.flags & flag::WRITE;
        keys.add(command, request.args.len(), |i| request.args[i], None);
        for queued in &multi.queue {
            let command = *cx.index.all().get(usize::from(queued.number))?;
            let word = |i: usize| queued.args[i].of(&queued.request);
            if command.is(flag::SELECT)
                && let Some(db) = parse_i64(word(1)).and_then(|db| usize::try_from(db).ok())
                && db < cx.keyspace.store.databases().len()
            {
                keys.db = db;
            }
            keys.add(command, queued.args.len(), word, None);
        }
    } else {
        let word = |i: usize| request.args[i];
        keys.add(command, request.args.len(), word, request.first_hash);
    }
    let slot = keys.slot?;
    // As in Redis, an unassigned slot is reported before CROSSSLOT.
    let cross_slot = !keys.other_slots.is_empty() && cluster.is_served(slot);
    if cross_slot && (!cx.config.cluster_allow_cross_slot || keys.has_channel) {
        return Some(ACROSS_SLOTS);
    }
    // A blocked command was already accepted: it keeps waiting while its slot is being migrated.
    let waits = session.blocked.is_some();
    let route = RouteRequest {
        slot,
        write: flags & flag::WRITE != 0,
        multi_key: keys.multi_key,
        migrate: command.has_key(key::SENT),
        // A transaction's keys get none of the exceptions for its channels.
        pubsub_shard: keys.has_channel && keys.first_key.is_none(),
        readonly_session: session.is(alert::READONLY),
        asking: waits || session.is(alert::ASKING) || flags & flag::ASKING != 0,
        keys_here: keys.present,
        // XREADGROUP waits only for streams that exist, so a missing one may have moved, with its groups.
        keys_missing: match waits && !command.has_key(key::CONSUMED) {
            true => 0,
            false => keys.missing,
        },
        client: client_side(session),
    };
    if cross_slot {
        return Some(route_all(cluster, now, &route, &keys.other_slots));
    }
    Some(match cluster.route(now, &route) {
        // A transaction's channels may be refused where its reads are not.
        Route::Local if keys.has_channel && !route.pubsub_shard => {
            let channels = RouteRequest {
                pubsub_shard: true,
                ..route
            };
            cluster.route(now, &channels)
        }
        // The key may be among those that are not loaded yet.
        Route::Ask(_)
            if cx
                .conditions
                .intersects(Conditions::LOADING | Conditions::AWAITS_DATA) =>
        {
            Route::Down(LOADING)
        }
        // The target would say that the key does not exist, or accept a write, and then receive the old value.
        Route::Ask(_) if keys.lacks_key_in_transit => Route::CHANGING_HANDS,
        route => route,
    })
}

/// Which node has to execute a command on several slots.
#[cold]
fn route_all(cluster: &Cluster, now: Now, first: &RouteRequest, others: &[u16]) -> Route {
    let common = cluster.route(now, first);
    for &slot in core::iter::once(&first.slot).chain(others) {
        let route = match cluster.is_open(slot) {
            true => Route::TryAgain,
            false => cluster.route(now, &RouteRequest { slot, ..*first }),
        };
        match (&common, &route) {
            (Route::Local, Route::Local) => {}
            (Route::Moved(a), Route::Moved(b)) if (&a.host, a.port) == (&b.host, b.port) => {}
            (_, Route::Down(_) | Route::TryAgain) => return route,
            _ => return ACROSS_SLOTS,
        }
    }
    common
}

/// How the client is connected: a cluster may have other addresses and ports for clients of another kind.
pub(crate) fn client_side(session: &Session) -> ClientSide {
    ClientSide {
        plain: session.listener != Listener::Tls,
        ipv6: matches!(&session.peer, Address::Ip(peer) if peer.ip().to_canonical().is_ipv6()),
    }
}

/// What was found out about the keys so far.
struct KeyScan<'a> {
    cluster: &'a Cluster,
    store: &'a Store,
    locks: &'a KeyLocks,
    /// The database of the keys that are added next.
    db: usize,
    now: Now,
    /// The slot of the first key or sharded channel.
    slot: Option<u16>,
    first_key: Option<&'a [u8]>,
    has_channel: bool,
    /// The slot is being migrated or imported.
    migrating: bool,
    /// There are at least two different keys.
    multi_key: bool,
    /// The slots of the keys that are not in the first one.
    other_slots: Vec<u16>,
    present: usize,
    missing: usize,
    /// A missing key has expired, or was evicted, after MIGRATE began to send it.
    lacks_key_in_transit: bool,
}

impl<'a> KeyScan<'a> {
    /// Adds the keys of a command with `words` words; the first key's hash may be known.
    fn add(
        &mut self,
        command: &Command,
        words: usize,
        word: impl Fn(usize) -> &'a [u8],
        first_hash: Option<u64>,
    ) {
        let is_channel = command.has_shard_channel();
        self.has_channel |= is_channel;
        // If the arguments are contradictory there are no keys: the command will fail.
        let _ = command.each_key(words, &word, |i, _| {
            let key = word(i);
            if self.first_key != Some(key) {
                self.add_slot_of(key, first_hash);
                match self.first_key {
                    _ if is_channel => {}
                    Some(_) => self.multi_key = true,
                    None => self.first_key = Some(key),
                }
            }
            if self.migrating {
                self.count(command, key);
            }
        });
    }

    fn add_slot_of(&mut self, key: &[u8], first_hash: Option<u64>) {
        match self.slot {
            None => {
                // In cluster mode a hash begins with the slot.
                let slot =
                    first_hash.map_or_else(|| slot_of(key), |hash| (hash >> SLOT_SHIFT) as u16);
                debug_assert_eq!(slot, slot_of(key));
                self.slot = Some(slot);
                self.migrating = self.cluster.is_open(slot);
            }
            Some(slot) => {
                self.other_slots
                    .extend(Some(slot_of(key)).filter(|other| *other != slot));
            }
        }
    }

    /// Counts a key of an open slot as present or missing.
    fn count(&mut self, command: &Command, key: &[u8]) {
        let is_here = match command.has_key(key::NOT_KEY) {
            // Channels do not move before their slot does.
            true if command.has_shard_channel() => true,
            true => !super::scan_cursor::is_for_target(key, self.cluster, self.store.hasher()),
            false => self.is_here(key),
        };
        if is_here {
            self.present += 1;
        } else {
            self.missing += 1;
            let key = self.store.hasher().key(key);
            self.lacks_key_in_transit |= self.locks.transfer_of(self.db, key).is_some();
        }
    }

    fn is_here(&self, key: &[u8]) -> bool {
        let place = self.store.find(self.db, self.store.hasher().key(key));
        let deadline = place.map(|place| self.store.entry(self.db, place).deadline());
        deadline.is_some_and(|at| at.is_none_or(|at| at >= self.now.unix_ms()))
    }
}
