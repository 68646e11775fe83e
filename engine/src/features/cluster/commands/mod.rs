//! CLUSTER, and the commands with which clients choose what a node answers: ASKING, READONLY, READWRITE.
//!
//! [`crate::cluster`] does the work; this file parses arguments and writes replies. A command that changes nodes.conf
//! is answered when the change is durable. Commands that move slots are answered at once, unless they take a new epoch:
//! resharding sends thousands of them, one after another.

pub(crate) mod holdings;
pub(crate) mod scan;
pub(crate) mod stats;

use alloc::format;
use alloc::string::ToString;
use alloc::vec::Vec;

use super::redirect::client_side;
use super::{slot_keys, slot_ledger};
use crate::client::{Pending, Session, alert};
use crate::cluster::ledger::Stage;
use crate::cluster::{Cluster, EndpointType, NodeInfo, SLOTS, slot_of};
use crate::data::error::{CommandError, Outcome};
use crate::data::help::write_help;
use crate::data::string::integer;
use crate::data::waiting::timeout_milliseconds;
use crate::executor::handle::Executor;
use crate::executor::server_state::{Conditions, Server};
use crate::executor::transaction;
use crate::features::migrate;
use crate::features::peers::state::caller::Caller;
use crate::features::slot_moves::{self, Context, rebalance, slot_orders};
use crate::resp::Output;
use crate::value::number::parse_i64;
use crate::value::slot_set::SlotSet;
use reprise_base::info::Fields;

const DISABLED: CommandError =
    CommandError::fixed("ERR This instance has cluster support disabled");
/// Most keys in one DEL for replicas and the append-only file.
const KEYS_PER_DEL: usize = 1000;

const INVALID_SLOT: CommandError = CommandError::fixed("ERR Invalid or out of range slot");

/// The cluster, after updating it with the server's present state.
pub(crate) fn cluster<'a>(s: &'a mut Server<'_>) -> Result<&'a mut Cluster, CommandError> {
    let view = s.state.view(s.now);
    let cluster = s.state.cluster.as_deref_mut().ok_or(DISABLED)?;
    // Actions that the cluster requested in an earlier command are only taken after the turn; until then, the server's
    // state does not show them.
    if cluster.is_quiet() {
        cluster.observe(s.now, &view);
    }
    Ok(cluster)
}

/// Refuses a client outside of cluster mode. What a node has written for its replicas or into its append-only file is
/// obeyed in any mode: data is moved out of a cluster that way.
pub(crate) fn must_be_node(s: &Server<'_>) -> Outcome {
    match s.state.cluster.is_some() || s.session.is(alert::TRUSTED) {
        true => Ok(()),
        false => Err(DISABLED),
    }
}

/// The cluster and the session, for commands that only read.
pub(crate) fn cluster_and_session<'a>(
    s: &'a mut Server<'_>,
) -> Result<(&'a Cluster, &'a mut Session), CommandError> {
    let cluster = s.state.cluster.as_deref().ok_or(DISABLED)?;
    Ok((cluster, s.session))
}

/// Whether the reply can be given later.
fn may_wait(s: &Server<'_>) -> bool {
    s.session.alerts & (alert::MULTI | alert::MUTED | alert::TRUSTED) == 0
}

/// Replies once nodes.conf has been saved with the change.
fn reply_when_durable(s: &mut Server<'_>, reply: &str, saving: bool) {
    let version = s.state.cluster.as_ref().map_or(0, |c| c.version());
    reply_when_saved(s, version, reply, saving);
}

fn reply_when_saved(s: &mut Server<'_>, version: u64, reply: &str, saving: bool) {
    let durable = s.state.cluster.as_ref().map_or(0, |c| c.durable());
    if !may_wait(s) || durable >= version {
        return s.session.out.simple(reply);
    }
    let reply = format!("+{reply}\r\n");
    let if_failed = (!saving).then_some(reply.as_bytes());
    (s.state.sessions).await_state_file(s.session, version, reply.as_bytes(), if_failed);
}

/// Replies OK once nodes.conf has been saved with the change.
fn ok_when_durable(s: &mut Server<'_>) -> Outcome {
    reply_when_durable(s, "OK", false);
    Ok(())
}

/// Replies OK to a command that moves slots: at once, unless the node took a new epoch or has a slot to claim first.
fn ok_when_epoch_durable(s: &mut Server<'_>) -> Outcome {
    let version = s.state.cluster.as_ref().map_or(0, |c| c.epoch_version());
    reply_when_saved(s, version, "OK", false);
    Ok(())
}

pub(crate) fn slot(word: &[u8]) -> Result<u16, CommandError> {
    let slot = parse_i64(word).and_then(|n| u16::try_from(n).ok());
    slot.filter(|&n| n < SLOTS).ok_or(INVALID_SLOT)
}

/// The slots of this node or of the primary that it replicates.
pub(crate) fn slots_of_shard(s: &mut Server<'_>) -> Result<SlotSet, CommandError> {
    let (cluster, _) = cluster_and_session(s)?;
    let nodes = cluster.nodes();
    let primary = nodes
        .primary_of(nodes.my_key())
        .and_then(|key| nodes.get(key));
    Ok(primary.map_or_else(SlotSet::new, |node| node.slots.clone()))
}

/// The number of keys in all databases.
fn key_count(s: &Server<'_>) -> usize {
    let databases = s.state.keyspace.store.databases().iter();
    databases.map(|database| database.len()).sum()
}

/// `CLUSTER ADDSLOTS slot [slot …]`. <https://redis.io/commands/cluster-addslots/>
pub(crate) fn addslots(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let now = s.now;
    let cluster = cluster(s)?;
    cluster.add_slots(now, &single_slots(&args[2..])?)?;
    ok_when_epoch_durable(s)
}

/// `CLUSTER DELSLOTS slot [slot …]`. <https://redis.io/commands/cluster-delslots/>
pub(crate) fn delslots(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let now = s.now;
    let cluster = cluster(s)?;
    cluster.delete_slots(now, &single_slots(&args[2..])?)?;
    ok_when_epoch_durable(s)
}

fn single_slots(words: &[&[u8]]) -> Result<Vec<(u16, u16)>, CommandError> {
    let pair = |word: &&[u8]| slot(word).map(|n| (n, n));
    words.iter().map(pair).collect()
}

/// `CLUSTER ADDSLOTSRANGE start end [start end …]`. <https://redis.io/commands/cluster-addslotsrange/>
pub(crate) fn addslotsrange(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let now = s.now;
    let cluster = cluster(s)?;
    cluster.add_slots(now, &slot_ranges("cluster|addslotsrange", &args[2..])?)?;
    ok_when_epoch_durable(s)
}

/// `CLUSTER DELSLOTSRANGE start end [start end …]`. <https://redis.io/commands/cluster-delslotsrange/>
pub(crate) fn delslotsrange(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let now = s.now;
    let cluster = cluster(s)?;
    cluster.delete_slots(now, &slot_ranges("cluster|delslotsrange", &args[2..])?)?;
    ok_when_epoch_durable(s)
}

pub(crate) fn slot_ranges(command: &str, words: &[&[u8]]) -> Result<Vec<(u16, u16)>, CommandError> {
    let (pairs, odd) = words.as_chunks::<2>();
    if !odd.is_empty() {
        return Err(CommandError::text(format!(
            "ERR wrong number of arguments for '{command}' command"
        )));
    }
    let pair = |[first, last]: &[&[u8]; 2]| Ok((slot(first)?, slot(last)?));
    pairs.iter().map(pair).collect()
}

/// `CLUSTER FLUSHSLOTS`. <https://redis.io/commands/cluster-flushslots/>
pub(crate) fn flushslots(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    let (now, keys) = (s.now, key_count(s));
    cluster(s)?.flush_slots(now, keys)?;
    ok_when_durable(s)
}

/// `CLUSTER FLUSHSLOT slot [ASYNC | SYNC]`: deletes the keys of a slot in all databases. (Large values are always freed
/// in small steps.) <https://valkey.io/commands/cluster-flushslot/>
pub(crate) fn flushslot(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    must_be_node(s)?;
    let slot = slot(args[2])?;
    match args {
        [_, _, _] => {}
        [_, _, _, word]
            if word.eq_ignore_ascii_case(b"async") || word.eq_ignore_ascii_case(b"sync") => {}
        [_, _, _, _] => return Err(CommandError::SYNTAX),
        _ => return Err(CommandError::subcommand("CLUSTER", args[1])),
    }
    s.state.keyspace.effects.nothing();
    if let Ok(ledger) = cluster(s).map(Cluster::ledger_mut)
        && (ledger.of_slot(slot)).is_some_and(|record| record.stage == Stage::Importing)
    {
        // The import of this slot is no longer whole, and fails.
        ledger.forget_slot(slot);
    }
    let slots = [slot].into_iter().collect();
    for db in 0..s.state.keyspace.store.databases().len() {
        let keys = slot_keys::keys_in(&s.state.keyspace.store, db, &slots, usize::MAX);
        migrate::delete_moved(&mut Executor::of(s.state), db, &keys);
        s.state.keyspace.effects.dirty += keys.len() as u64;
        for keys in keys.chunks(KEYS_PER_DEL) {
            s.state.keyspace.effects.also(db, &migrate::del(keys));
        }
    }
    s.session.out.ok();
    Ok(())
}

/// `CLUSTER SETSLOT slot IMPORTING node | MIGRATING node | NODE node | STABLE [TIMEOUT milliseconds]`.
/// <https://redis.io/commands/cluster-setslot/>
pub(crate) fn setslot(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let now = s.now;
    let is = |name: &[u8]| args[3].eq_ignore_ascii_case(name);
    if s.session.is(alert::TRUSTED) {
        // A Valkey passes the command on to its replicas. We hear on the bus what comes of it.
        s.session.out.ok();
        return Ok(());
    }
    let (args, timeout) = match args.split_at_checked(if is(b"stable") { 4 } else { 5 }) {
        Some((order, [word, rest @ ..])) if word.eq_ignore_ascii_case(b"timeout") => {
            (order, Some(rest))
        }
        _ => (args, None),
    };
    if cluster(s)?.is_replica() {
        if args.len() == 5 && is(b"node") && cluster(s)?.ignores_setslot_node(now) {
            s.session.out.ok();
            return Ok(());
        }
        return Err(CommandError::fixed(
            "ERR Please use SETSLOT only with masters.",
        ));
    }
    let slot = slot(args[2])?;
    let deadline = match timeout {
        None => None,
        Some([ms]) => Some(timeout_milliseconds(ms, now)?.unwrap_or(u64::MAX)),
        Some([]) => return Err(CommandError::fixed("ERR Missing timeout value")),
        Some(_) => return Err(CommandError::SYNTAX),
    };
    if !slot_ledger::has_newest_data(&s.state.replication, s.state.cluster.as_deref()) {
        // This node may have been replaced, and would take an epoch above that of its successor.
        return Err(CommandError::fixed(slot_orders::NO_REPLICAS));
    }
    let owns = |s: &Server<'_>| s.state.in_cluster().nodes().me().slots.contains(slot);
    let was_owner = owns(s);
    match args.get(4) {
        Some(id) if args.len() == 5 && is(b"migrating") => {
            cluster(s)?.set_slot_migrating(now, slot, id)?;
            if s.state.keyspace.store.slot_size(slot) > 0 {
                cluster(s)?.flush(now);
            }
        }
        Some(id) if args.len() == 5 && is(b"importing") => {
            if slot_moves::has_old_keys(
                s.state.in_cluster(),
                &s.state.moves,
                &s.state.keyspace.store,
                slot,
            ) {
                // A key that was deleted on the source meanwhile would be back.
                return Err(CommandError::text(format!(
                    "ERR I still have a copy of hash slot {slot} from a migration. Try again when that has ended"
                )));
            }
            cluster(s)?.set_slot_importing(now, slot, id)?;
        }
        Some(id) if args.len() == 5 && is(b"node") => {
            let keys = s.state.keyspace.store.slot_size(slot);
            cluster(s)?.set_slot_node(now, slot, id, keys)?;
        }
        None if is(b"stable") => cluster(s)?.set_slot_stable(now, slot)?,
        _ => {
            return Err(CommandError::fixed(
                "ERR Invalid CLUSTER SETSLOT action or number of arguments. Try CLUSTER HELP",
            ));
        }
    }
    // Where no write may be lost, an owner must know after a crash whether missing keys are on another node: it must
    // neither forget a move nor find one again that was cancelled.
    let must_be_durable = s.state.is(Conditions::STRICT) && was_owner && owns(s);
    if must_be_durable {
        cluster(s)?.flush(now);
    }
    match s.session.is(alert::MULTI) {
        true => transaction::depends_on_data(s.session),
        false if s.state.is_data_frozen() => {}
        false => slot_ledger::journal_marks(
            s.state.cluster.as_deref_mut(),
            &mut s.state.keyspace,
            &mut s.state.replication,
        ),
    }
    let version = match must_be_durable {
        true => s.state.in_cluster().version(),
        false => s.state.in_cluster().epoch_version(),
    };
    match deadline.filter(|_| may_wait(s)) {
        Some(until_us) => slot_orders::await_replicas(s, version, until_us),
        // A failed save is an error: after OK, a tool moves keys or tells other nodes.
        None => reply_when_saved(s, version, "OK", true),
    }
    Ok(())
}

/// `CLUSTER BUMPEPOCH`. <https://redis.io/commands/cluster-bumpepoch/>
pub(crate) fn bumpepoch(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    let (now, caller) = (s.now, Caller::of(s.session));
    cluster(s)?;
    if may_wait(s) && slot_moves::epoch_bumps::postpone(&mut Context::of(s.state), now, caller) {
        s.session.begin_pending(Pending::Cluster);
        return Ok(());
    }
    match s.state.in_cluster_mut().bump_config_epoch(now) {
        (true, epoch) => reply_when_durable(s, &format!("BUMPED {epoch}"), false),
        (false, epoch) => s.session.out.simple(&format!("STILL {epoch}")),
    }
    Ok(())
}

/// `CLUSTER SET-CONFIG-EPOCH epoch`. <https://redis.io/commands/cluster-set-config-epoch/>
pub(crate) fn set_config_epoch(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let now = s.now;
    let cluster = cluster(s)?;
    cluster.set_config_epoch(now, integer(args[2])?)?;
    ok_when_durable(s)
}

/// `CLUSTER SAVECONFIG`. <https://redis.io/commands/cluster-saveconfig/>
pub(crate) fn saveconfig(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    let now = s.now;
    cluster(s)?.save_config(now);
    reply_when_durable(s, "OK", true);
    Ok(())
}

/// `CLUSTER MEET ip port [bus-port]`. <https://redis.io/commands/cluster-meet/>
pub(crate) fn meet(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let now = s.now;
    let cluster = cluster(s)?;
    if args.len() > 5 {
        return Err(CommandError::subcommand("CLUSTER", args[1]));
    }
    let port = |what: &[u8], word: &[u8]| {
        parse_i64(word).ok_or_else(|| {
            CommandError::showing(&[b"ERR Invalid ", what, b" port specified: ", word])
        })
    };
    let base = port(b"base", args[3])?;
    let bus = args.get(4).map(|word| port(b"bus", word)).transpose()?;
    cluster.meet(now, args[2], base, bus)?;
    s.session.out.ok();
    Ok(())
}

/// `CLUSTER FORGET node`. <https://redis.io/commands/cluster-forget/>
pub(crate) fn forget(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let now = s.now;
    cluster(s)?.forget_node(now, args[2])?;
    ok_when_durable(s)
}

/// `CLUSTER REPLICATE node | NO ONE`. <https://redis.io/commands/cluster-replicate/>
pub(crate) fn replicate(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let (now, keys) = (s.now, key_count(s));
    match args[2..] {
        [id] => cluster(s)?.replicate(now, id, keys)?,
        [no, one] if no.eq_ignore_ascii_case(b"no") && one.eq_ignore_ascii_case(b"one") => {
            cluster(s)?.replicate_no_one(now)?;
        }
        _ => {
            return Err(CommandError::fixed(
                "ERR wrong number of arguments for 'cluster|replicate' command",
            ));
        }
    }
    ok_when_durable(s)
}

/// `CLUSTER FAILOVER [FORCE | TAKEOVER]`. <https://redis.io/commands/cluster-failover/>
pub(crate) fn failover(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    if s.session.is(alert::TRUSTED) {
        // A Valkey that shuts down tells all its replicas which of them is to take over (`REPLICAID`): always a Valkey.
        s.session.out.ok();
        return Ok(());
    }
    let (now, caller) = (s.now, Caller::of(s.session));
    cluster(s)?;
    let (force, takeover) = match args {
        [_, _] => (false, false),
        [_, _, word] if word.eq_ignore_ascii_case(b"force") => (true, false),
        [_, _, word] if word.eq_ignore_ascii_case(b"takeover") => (true, true),
        [_, _, _] => return Err(CommandError::SYNTAX),
        _ => return Err(CommandError::subcommand("CLUSTER", args[1])),
    };
    if takeover
        && may_wait(s)
        && slot_moves::takeover::postpone(&mut Context::of(s.state), now, caller)
    {
        s.session.begin_pending(Pending::Cluster);
        return Ok(());
    }
    s.state.in_cluster_mut().failover(now, force, takeover)?;
    s.session.out.ok();
    Ok(())
}

/// `CLUSTER RESET [HARD | SOFT]`. <https://redis.io/commands/cluster-reset/>
pub(crate) fn reset(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let (now, keys) = (s.now, key_count(s));
    let cluster = cluster(s)?;
    let hard = match args {
        [_, _] => false,
        [_, _, word] if word.eq_ignore_ascii_case(b"hard") => true,
        [_, _, word] if word.eq_ignore_ascii_case(b"soft") => false,
        [_, _, _] => return Err(CommandError::SYNTAX),
        _ => return Err(CommandError::subcommand("CLUSTER", args[1])),
    };
    let was_primary = !cluster.is_replica();
    cluster.reset(now, hard, keys)?;
    // It must not bring this cluster's users into another.
    s.state.group.settings.forget();
    // (A replica leaves its group when its data is deleted.)
    if was_primary {
        (s.state.replication).reset_group(now, &mut s.state.keyspace.journal);
    }
    ok_when_durable(s)
}

/// `CLUSTER COUNT-FAILURE-REPORTS node`. <https://redis.io/commands/cluster-count-failure-reports/>
pub(crate) fn count_failure_reports(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let now = s.now;
    let reports = cluster(s)?.failure_reports(now, args[2])?;
    s.session.out.int(reports as i64);
    Ok(())
}

/// `CLUSTER KEYSLOT key`. <https://redis.io/commands/cluster-keyslot/>
pub(crate) fn keyslot(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let (_, session) = cluster_and_session(s)?;
    session.out.int(i64::from(slot_of(args[2])));
    Ok(())
}

/// `CLUSTER COUNTKEYSINSLOT slot`. <https://redis.io/commands/cluster-countkeysinslot/>
pub(crate) fn countkeysinslot(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    cluster_and_session(s)?;
    let slot = integer(args[2])?;
    if !(0..i64::from(SLOTS)).contains(&slot) {
        return Err(CommandError::fixed("ERR Invalid slot"));
    }
    transaction::depends_on_data(s.session);
    let count = (s.state.keyspace.store).slot_size_in(s.session.db, slot as u16);
    s.session.out.int(count as i64);
    Ok(())
}

/// `CLUSTER GETKEYSINSLOT slot count`. <https://redis.io/commands/cluster-getkeysinslot/>
pub(crate) fn getkeysinslot(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    cluster_and_session(s)?;
    let (slot, limit) = (integer(args[2])?, integer(args[3])?);
    let (Some(slot), Ok(limit)) = (
        u16::try_from(slot).ok().filter(|&n| n < SLOTS),
        usize::try_from(limit),
    ) else {
        return Err(CommandError::fixed("ERR Invalid slot or number of keys"));
    };
    transaction::depends_on_data(s.session);
    let next = migrate::next_database_of_moving_slot(&Executor::of(s.state), s.session, slot);
    let db = next.unwrap_or(s.session.db);
    let keys = s.state.keyspace.store.some_slot_keys(db, slot, limit);
    s.session.out.bulks(keys);
    Ok(())
}

/// `CLUSTER MYID`. <https://redis.io/commands/cluster-myid/>
pub(crate) fn myid(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    let (cluster, session) = cluster_and_session(s)?;
    session.out.bulk(cluster.my_name().as_bytes());
    Ok(())
}

/// `CLUSTER MYSHARDID`. <https://redis.io/commands/cluster-myshardid/>
pub(crate) fn myshardid(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    let (cluster, session) = cluster_and_session(s)?;
    session.out.bulk(cluster.my_shard().as_bytes());
    Ok(())
}

/// `CLUSTER INFO`. <https://redis.io/commands/cluster-info/>
pub(crate) fn info(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    let now = s.now;
    let (cluster, _) = cluster_and_session(s)?;
    let (mut fields, decider) = (Fields::default(), rebalance::decider(cluster));
    cluster.info(now, &mut fields);
    let (reports, forwarding) = (s.state.moves.reports.iter(), &s.state.forwarding);
    let running = reports.filter(|report| report.is_running()).count();
    if running > 0 {
        fields.add("cluster_slot_migration_active_tasks", running);
    }
    if let Some(id) = decider {
        fields.add("cluster_rebalance_decider", id.to_string());
    }
    let differences = s.state.group.settings.rounds.differences.keys();
    let differing = differences
        .filter(|id| s.state.in_cluster().node_named(**id).is_some())
        .count();
    if differing > 0 {
        fields.add("cluster_nodes_with_other_users", differing);
    }
    if forwarding.commands > 0 {
        fields.add("cluster_forwarded_commands", forwarding.commands);
        fields.add("cluster_forward_retries", forwarding.retries);
    }
    s.session.out.verbatim(fields.to_string().as_bytes());
    Ok(())
}

/// `CLIENT FORWARD ON | OFF`, of Reprise: whether a cluster node or a member of a group forwards for this connection.
pub(crate) fn client_forward(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    if !s.state.config.declares_group() {
        cluster_and_session(s)?;
    }
    let session = &mut *s.session;
    session.forwards = match args[2].to_ascii_lowercase().as_slice() {
        b"on" => Some(true),
        b"off" => Some(false),
        _ => return Err(CommandError::SYNTAX),
    };
    session.out.ok();
    Ok(())
}

/// `CLUSTER NODES`. <https://redis.io/commands/cluster-nodes/>
pub(crate) fn nodes(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    let (cluster, session) = cluster_and_session(s)?;
    let text = cluster.nodes_text(client_side(session));
    session.out.verbatim(text.as_bytes());
    Ok(())
}

/// `CLUSTER REPLICAS node`. <https://redis.io/commands/cluster-replicas/>
pub(crate) fn replicas(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let (cluster, session) = cluster_and_session(s)?;
    let lines = cluster.replicas(args[2], client_side(session))?;
    session.out.bulks(lines);
    Ok(())
}

/// `CLUSTER SLAVES node`: the old name of REPLICAS. <https://redis.io/commands/cluster-slaves/>
pub(crate) fn slaves(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    replicas(s, args)
}

/// `CLUSTER SLOTS`. <https://redis.io/commands/cluster-slots/>
pub(crate) fn slots(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    let (cluster, session) = cluster_and_session(s)?;
    let ranges = cluster.slot_ranges(client_side(session));
    let preferred = cluster.settings().preferred_endpoint;
    let out = &mut session.out;
    out.array(ranges.len());
    for range in &ranges {
        out.array(2 + range.nodes.len());
        out.int(i64::from(range.first));
        out.int(i64::from(range.last));
        for node in &range.nodes {
            write_slots_node(out, node, preferred);
        }
    }
    Ok(())
}

fn write_slots_node(out: &mut Output, node: &NodeInfo, preferred: EndpointType) {
    out.array(4);
    match &node.endpoint {
        Some(endpoint) => out.bulk(endpoint.as_bytes()),
        None => out.null(),
    }
    out.int(i64::from(node.port));
    out.bulk(node.id.as_bytes());
    let ip = (preferred != EndpointType::Ip).then_some(("ip", &node.ip));
    let named = preferred != EndpointType::Hostname && !node.hostname.is_empty();
    let hostname = named.then_some(("hostname", &node.hostname));
    let more: Vec<_> = [ip, hostname].into_iter().flatten().collect();
    out.map(more.len());
    for (name, value) in more {
        out.bulk(name.as_bytes());
        out.bulk(value.as_bytes());
    }
}

/// `CLUSTER SHARDS`. <https://redis.io/commands/cluster-shards/>
pub(crate) fn shards(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    let (cluster, session) = cluster_and_session(s)?;
    let shards = cluster.shards(client_side(session));
    let out = &mut session.out;
    out.array(shards.len());
    for shard in &shards {
        out.map(2);
        out.bulk(b"slots");
        out.array(shard.slots.len() * 2);
        for &(first, last) in &shard.slots {
            out.int(i64::from(first));
            out.int(i64::from(last));
        }
        out.bulk(b"nodes");
        out.array(shard.nodes.len());
        for node in &shard.nodes {
            write_shards_node(out, node);
        }
    }
    Ok(())
}

fn write_shards_node(out: &mut Output, node: &NodeInfo) {
    let ports = [("port", node.plain_port), ("tls-port", node.tls_port)];
    let ports = ports.iter().filter(|(_, port)| *port != 0);
    let named = !node.hostname.is_empty();
    out.map(6 + ports.clone().count() + usize::from(named));
    out.bulk(b"id");
    out.bulk(node.id.as_bytes());
    for (name, port) in ports {
        out.bulk(name.as_bytes());
        out.int(i64::from(*port));
    }
    out.bulk(b"ip");
    out.bulk(node.ip.as_bytes());
    out.bulk(b"endpoint");
    out.bulk(node.endpoint.as_deref().unwrap_or_default().as_bytes());
    if named {
        out.bulk(b"hostname");
        out.bulk(node.hostname.as_bytes());
    }
    out.bulk(b"role");
    out.bulk(if node.replica { b"replica" } else { b"master" });
    out.bulk(b"replication-offset");
    out.int(node.offset as i64);
    out.bulk(b"health");
    out.bulk(node.health.name().as_bytes());
}

/// `CLUSTER LINKS`. <https://redis.io/commands/cluster-links/>
///
/// The sizes of the send buffers are measured ten times a second, so they may be slightly out of date.
pub(crate) fn links(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    let (cluster, session) = cluster_and_session(s)?;
    let links = cluster.link_infos();
    let out = &mut session.out;
    out.array(links.len());
    for link in links {
        out.map(6);
        out.bulk(b"direction");
        out.bulk(if link.inbound { b"from" } else { b"to" });
        out.bulk(b"node");
        out.bulk(link.node.as_bytes());
        out.bulk(b"create-time");
        out.int(link.create_time_ms as i64);
        out.bulk(b"events");
        out.bulk(if link.unsent > 0 { b"rw" } else { b"r" });
        for name in [&b"send-buffer-allocated"[..], b"send-buffer-used"] {
            out.bulk(name);
            out.int(link.unsent as i64);
        }
    }
    Ok(())
}

/// `CLUSTER HELP`. <https://redis.io/commands/cluster-help/>
pub(crate) fn help(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    let (_, session) = cluster_and_session(s)?;
    write_help(&mut session.out, "CLUSTER", HELP);
    Ok(())
}

/// `ASKING`. <https://redis.io/commands/asking/>
pub(crate) fn asking(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    cluster_and_session(s)?;
    set_flag(s, alert::ASKING, true)
}

/// `READONLY`. As in Valkey it also works outside clusters, for clients with `CLIENT CAPA redirect`.
/// <https://redis.io/commands/readonly/>
pub(crate) fn readonly(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    set_flag(s, alert::READONLY, true)
}

/// `READWRITE`. <https://redis.io/commands/readwrite/>
pub(crate) fn readwrite(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    set_flag(s, alert::READONLY, false)
}

fn set_flag(s: &mut Server<'_>, what: u32, on: bool) -> Outcome {
    s.session.set(what, on);
    s.session.out.ok();
    Ok(())
}

const HELP: &[&str] = &[
    "COUNTKEYSINSLOT <slot>",
    "    Return the number of keys in <slot>.",
    "GETKEYSINSLOT <slot> <count>",
    "    Return key names stored by current node in a slot.",
    "INFO",
    "    Return information about the cluster.",
    "KEYSLOT <key>",
    "    Return the hash slot for <key>.",
    "MYID",
    "    Return the node id.",
    "MYSHARDID",
    "    Return the node's shard id.",
    "NODES",
    "    Return cluster configuration seen by node. Output format:",
    "    <id> <ip:port@bus-port[,hostname]> <flags> <master> <pings> <pongs> <epoch> <link> <slot> ...",
    "REPLICAS <node-id>",
    "    Return <node-id> replicas.",
    "SLOTS",
    "    Return information about slots range mappings. Each range is made of:",
    "    start, end, master and replicas IP addresses, ports and ids",
    "SHARDS",
    "    Return information about slot range mappings and the nodes associated with them.",
    "ADDSLOTS <slot> [<slot> ...]",
    "    Assign slots to current node.",
    "ADDSLOTSRANGE <start slot> <end slot> [<start slot> <end slot> ...]",
    "    Assign slots which are between <start-slot> and <end-slot> to current node.",
    "BUMPEPOCH",
    "    Advance the cluster config epoch.",
    "COUNT-FAILURE-REPORTS <node-id>",
    "    Return number of failure reports for <node-id>.",
    "DELSLOTS <slot> [<slot> ...]",
    "    Delete slots information from current node.",
    "DELSLOTSRANGE <start slot> <end slot> [<start slot> <end slot> ...]",
    "    Delete slots information which are between <start-slot> and <end-slot> from current node.",
    "FAILOVER [FORCE|TAKEOVER]",
    "    Promote current replica node to being a master.",
    "FORGET <node-id>",
    "    Remove a node from the cluster.",
    "FLUSHSLOTS",
    "    Delete current node own slots information.",
    "MEET <ip> <port> [<bus-port>]",
    "    Connect nodes into a working cluster.",
    "REPLICATE (<node-id>|NO ONE)",
    "    Configure current node as replica to <node-id>, or make a replica an empty primary.",
    "RESET [HARD|SOFT]",
    "    Reset current node (default: soft).",
    "SET-CONFIG-EPOCH <epoch>",
    "    Set config epoch of current node.",
    "SETSLOT <slot> (IMPORTING <node-id>|MIGRATING <node-id>|STABLE|NODE <node-id>) [TIMEOUT <milliseconds>]",
    "    Set slot state. With TIMEOUT, wait so long for the replicas to have it.",
    "SAVECONFIG",
    "    Force saving cluster configuration on disk.",
    "LINKS",
    "    Return information about all network links between this node and its peers.",
    "    Output format is an array where each array element is a map containing attributes of a link",
    "CALL <node-id> <command> [<arg> ...]",
    "    Send another node a command that concerns it, such as INFO.",
    "SLOT-STATS (SLOTSRANGE <start slot> <end slot>|ORDERBY <metric> [LIMIT <n>] [ASC|DESC])",
    "    Return how many keys this shard's slots have, and what they use.",
    "FLUSHSLOT <slot> [ASYNC|SYNC]",
    "    Delete the keys of a slot.",
    "MIGRATESLOTS SLOTSRANGE <start slot> <end slot> [<start slot> <end slot> ...] NODE <node-id> [AUTH <user> <password>] [SLOTSRANGE ...]",
    "    Move slots of this node, with their keys, to other nodes.",
    "GETSLOTMIGRATIONS",
    "    Return the migrations that run, and the last ones that have ended.",
    "CANCELSLOTMIGRATIONS",
    "    Stop the migrations that this node has begun.",
    "MIGRATION (IMPORT <start slot> <end slot> [...]|STATUS (ID <id>|ALL)|CANCEL (ID <id>|ALL))",
    "    Move slots, with their keys, to this node; or return or stop migrations.",
    "DRAIN [CANCEL]",
    "    Give all slots of this node to the other primaries.",
];
