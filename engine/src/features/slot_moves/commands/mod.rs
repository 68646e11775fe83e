//! The subcommands of CLUSTER that move slots as a whole: Valkey's, Redis's, and those that nodes send each other.
//!
//! [`crate::features::slot_moves`] does the work; this file checks arguments and writes replies.

pub(crate) mod trim_slots;

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::state::move_orders::Order;
use super::state::move_reports::{Progress, Report};
use super::{Context, rebalance, transfer};
use crate::client::{Pending, alert};
use crate::cluster::Cluster;
use crate::cluster::bus::MessageFlags;
use crate::cluster::ledger::Stage;
use crate::cluster::node::{Node, NodeId};
use crate::cluster::slots::SlotSet;
use crate::data::error::{CommandError, Outcome};
use crate::executor::request;
use crate::executor::server_state::Server;
use crate::face::Now;
use crate::features::acl::permission;
use crate::features::acl::permission::Permissions;
use crate::features::cluster::commands::{cluster, slot, slot_ranges};
use crate::features::peers::state::caller::Caller;
use crate::features::slot_moves;
use crate::features::slot_moves::state::Moves;
use crate::resp::Output;
use crate::value::number::parse_i64;

fn is(word: &[u8], name: &str) -> bool {
    word.eq_ignore_ascii_case(name.as_bytes())
}

fn error(text: String) -> CommandError {
    CommandError::text(format!("ERR {text}"))
}

/// Refuses a command that may block where it cannot.
fn must_be_alone(s: &Server<'_>) -> Outcome {
    match s.session.is(alert::MULTI | alert::MUTED | alert::TRUSTED) || s.session.is_script() {
        true => Err(CommandError::fixed("ERR This command cannot wait here")),
        false => Ok(()),
    }
}

/// Refuses a command that writes any key, unless the user may do that and may assign slots: `+@write` is not enough.
fn must_be_operator(s: &Server<'_>) -> Outcome {
    let (state, session) = (&*s.state, &*s.session);
    let words: [&[u8]; 4] = [b"CLUSTER", b"SETSLOT", b"0", b"STABLE"];
    let setslot = request::resolve(&words, state.index.find_original(words[0]))?;
    let has_all_keys = state
        .acl
        .user(session.user)
        .is_some_and(|user| user.ignores_keys());
    match has_all_keys && Permissions!(state).check(session, setslot, &words).is_ok() {
        true => Ok(()),
        false => Err(CommandError::fixed(
            "NOPERM This command needs the rights to all keys and to CLUSTER SETSLOT",
        )),
    }
}

/// The one node that owns all of these slots.
fn owner<'a>(
    cluster: &'a Cluster,
    slots: &SlotSet,
    several: &'static str,
) -> Result<&'a Node, CommandError> {
    let nodes = cluster.nodes();
    if let Some(slot) = slots.iter().find(|slot| !cluster.is_served(*slot)) {
        return Err(error(format!("Slot {slot} has no node served.")));
    }
    let first = slots.iter().next().and_then(|slot| nodes.slots.owner(slot));
    let node = first.map(|key| nodes.node(key));
    (node.filter(|node| slots.is_subset(&node.slots))).ok_or(CommandError::fixed(several))
}

/// Checks that this node can send these slots to the node with this name.
fn check_export(
    cluster: &Cluster,
    moves: &Moves,
    slots: &SlotSet,
    name: &[u8],
) -> Result<NodeId, CommandError> {
    let me = cluster.nodes().me().id;
    if cluster.is_replica() {
        return Err(CommandError::fixed(
            "ERR Slot migration can only be used on primary nodes.",
        ));
    }
    if owner(cluster, slots, "ERR Requested slots span multiple shards")?.id != me {
        return Err(CommandError::fixed(
            "ERR Slots are not served by this node.",
        ));
    }
    let is_offered = |slot: &u16| {
        cluster
            .ledger()
            .of_slot(*slot)
            .is_some_and(|r| r.stage == Stage::Offered)
    };
    let moving = moves.reports.first_moving(slots);
    if let Some(slot) =
        moving.or_else(|| slots.iter().find(|s| is_offered(s) || cluster.is_open(*s)))
    {
        return Err(error(format!("I am already migrating slot {slot}.")));
    }
    let Some(id) = NodeId::parse(name) else {
        return Err(CommandError::showing(&[b"ERR Invalid node name: ", name]));
    };
    match cluster.node_named(id) {
        None => Err(error(format!("Unknown node name: {id}"))),
        Some(_) if id == me => Err(CommandError::fixed("ERR Target node can not be this node.")),
        Some(node) if !node.is_primary() => {
            Err(CommandError::fixed("ERR Target node is not a master"))
        }
        Some(_) => Ok(id),
    }
}

/// `CLUSTER MIGRATESLOTS SLOTSRANGE start end [start end …] NODE node [AUTH user password] [SLOTSRANGE …]`.
/// <https://valkey.io/commands/cluster-migrateslots/>
pub(crate) fn migrateslots(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let source = cluster(s)?.nodes().me().id;
    let (mut rest, mut all, mut wanted) = (&args[2..], SlotSet::new(), Vec::new());
    while let [word, more @ ..] = rest {
        if !is(word, "slotsrange") {
            return Err(CommandError::SYNTAX);
        }
        let slots;
        (slots, rest) = leading_ranges(more)?;
        let name;
        (name, rest) = match rest {
            [word, name, more @ ..] if is(word, "node") && !slots.is_empty() => (name, more),
            _ => return Err(CommandError::SYNTAX),
        };
        let login;
        (login, rest) = match rest {
            [word, user, password, more @ ..] if is(word, "auth") => {
                (Some([user.to_vec(), password.to_vec()]), more)
            }
            _ => (None, rest),
        };
        let target = check_export(s.state.in_cluster(), &s.state.moves, &slots, name)?;
        if all.overlaps(&slots) {
            return Err(CommandError::fixed("ERR Slot ranges in migrations overlap"));
        }
        all.unite(&slots);
        wanted.push((slots, target, login));
    }
    for (slots, target, login) in wanted {
        slot_moves::order(
            &mut Context::of(s.state),
            s.now,
            slots,
            source,
            target,
            login,
        );
    }
    s.session.out.ok();
    Ok(())
}

/// The ranges of slots at the start of some words, and the other words.
fn leading_ranges<'a, 'w>(
    mut words: &'a [&'w [u8]],
) -> Result<(SlotSet, &'a [&'w [u8]]), CommandError> {
    let (mut slots, mut ranges) = (SlotSet::new(), Vec::new());
    while let [first, last, rest @ ..] = words
        && parse_i64(first).is_some()
    {
        let (first, last) = (slot(first)?, slot(last)?);
        if first > last {
            return Err(error(format!(
                "Start slot number {first} is greater than end slot number {last}."
            )));
        }
        if (first..=last).any(|slot| !slots.insert(slot)) {
            let overlaps = |(from, to): &&(u16, u16)| *from <= last && first <= *to;
            let (from, to) = ranges.iter().find(overlaps).copied().unwrap_or_default();
            return Err(error(format!(
                "Slot range {first}-{last} overlaps with previous range {from}-{to}."
            )));
        }
        ranges.push((first, last));
        words = rest;
    }
    Ok((slots, words))
}

/// `CLUSTER GETSLOTMIGRATIONS`. <https://valkey.io/commands/cluster-getslotmigrations/>
pub(crate) fn getslotmigrations(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    let me = cluster(s)?.nodes().me().id;
    let (reports, out) = (&s.state.moves.reports, &mut s.session.out);
    out.array(reports.iter().count());
    for report in reports.iter() {
        let order = &report.order;
        let operation = if order.target == me {
            "IMPORT"
        } else {
            "EXPORT"
        };
        out.map(12);
        texts(
            out,
            &[
                ("name", order.id.as_str()),
                ("operation", operation),
                ("slot_ranges", &order.slots.text()),
            ],
        );
        texts(
            out,
            &[
                ("target_node", order.target.as_str()),
                ("source_node", order.source.as_str()),
            ],
        );
        let times = [
            ("create_time", report.created_ms),
            ("last_update_time", report.changed_ms),
            ("last_ack_time", report.heard_ms),
        ];
        numbers(out, &times.map(|(name, ms)| (name, ms / 1000)));
        texts(
            out,
            &[
                ("state", state(report.progress).0),
                ("message", &report.error),
            ],
        );
        numbers(
            out,
            &[
                ("cow_size", 0),
                ("remaining_repl_size", report.waiting_bytes as u64),
            ],
        );
    }
    Ok(())
}

/// The name of a state in Valkey's replies, and in Redis's.
fn state(progress: Progress) -> (&'static str, &'static str) {
    let same = |name| (name, name);
    match progress {
        Progress::Connecting => same("connecting"),
        Progress::Copying => same("copying"),
        Progress::MovingKeys => same("moving-keys"),
        Progress::Preparing => same("preparing"),
        Progress::HandingOver => same("handing-over"),
        Progress::Succeeded => ("success", "completed"),
        Progress::Failed => same("failed"),
        Progress::Cancelled => ("cancelled", "canceled"),
    }
}

fn texts(out: &mut Output, fields: &[(&str, &str)]) {
    for (name, value) in fields {
        out.bulk(name.as_bytes());
        out.bulk(value.as_bytes());
    }
}

fn numbers(out: &mut Output, fields: &[(&str, u64)]) {
    for (name, value) in fields {
        out.bulk(name.as_bytes());
        out.int(*value as i64);
    }
}

/// Cancels the running migrations that `is_meant` selects; returns their number.
fn cancel(cx: &mut Context<'_>, now: Now, is_meant: impl Fn(&Report) -> bool) -> usize {
    let meant = cx
        .moves
        .reports
        .iter()
        .filter(|report| report.is_running() && is_meant(report));
    let ids: Vec<NodeId> = meant.map(|report| report.order.id).collect();
    ids.into_iter()
        .filter(|id| slot_moves::cancel(cx, now, *id))
        .count()
}

/// `CLUSTER CANCELSLOTMIGRATIONS`. <https://valkey.io/commands/cluster-cancelslotmigrations/>
pub(crate) fn cancelslotmigrations(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    let me = cluster(s)?.nodes().me().id;
    if cancel(&mut Context::of(s.state), s.now, |report| {
        report.order.target != me
    }) == 0
    {
        return Err(CommandError::fixed("ERR No migrations ongoing"));
    }
    s.session.out.ok();
    Ok(())
}

/// `CLUSTER MIGRATION IMPORT start end [start end …] | CANCEL ID id | CANCEL ALL | STATUS ID id | STATUS ALL`.
/// <https://redis.io/commands/cluster-migration/>
pub(crate) fn migration(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    const UNKNOWN: CommandError = CommandError::fixed("ERR unknown argument");
    let me = cluster(s)?.nodes().me().id;
    if is(args[2], "import") {
        return begin_import(s, me, &args[3..]);
    }
    let id = match args[3..] {
        [word] if is(word, "all") => None,
        [word, id] if is(word, "id") => Some(id),
        _ => return Err(UNKNOWN),
    };
    let is_meant = |report: &Report| id.is_none_or(|id| id == report.order.id.as_bytes());
    if is(args[2], "cancel") {
        s.session
            .out
            .int(cancel(&mut Context::of(s.state), s.now, is_meant) as i64);
        return Ok(());
    }
    if !is(args[2], "status") {
        return Err(UNKNOWN);
    }
    let (reports, out) = (s.state.moves.reports.iter(), &mut s.session.out);
    let reports: Vec<&Report> = reports.filter(|report| is_meant(report)).collect();
    out.array(reports.len());
    for report in reports {
        let order = &report.order;
        let operation = if order.target == me {
            "import"
        } else {
            "migrate"
        };
        out.map(12);
        texts(
            out,
            &[("id", order.id.as_str()), ("slots", &order.slots.text())],
        );
        texts(
            out,
            &[
                ("source", order.source.as_str()),
                ("dest", order.target.as_str()),
            ],
        );
        texts(
            out,
            &[
                ("operation", operation),
                ("state", state(report.progress).1),
                ("last_error", &report.error),
            ],
        );
        numbers(
            out,
            &[
                ("retries", 0),
                ("create_time", report.created_ms),
                ("start_time", report.created_ms),
            ],
        );
        out.bulk(b"end_time");
        out.int(if report.is_running() {
            -1
        } else {
            report.changed_ms as i64
        });
        numbers(out, &[("write_pause_ms", report.paused_us / 1000)]);
    }
    Ok(())
}

fn begin_import(s: &mut Server<'_>, target: NodeId, words: &[&[u8]]) -> Outcome {
    let mut slots = SlotSet::new();
    for (first, last) in slot_ranges("cluster|migration", words)? {
        if first > last {
            return Err(error(format!(
                "start slot number {first} is greater than end slot number {last}"
            )));
        }
        if let Some(slot) = (first..=last).find(|slot| !slots.insert(*slot)) {
            return Err(error(format!("Slot {slot} specified multiple times")));
        }
    }
    let cluster = s.state.in_cluster();
    if cluster.is_replica() {
        return Err(CommandError::fixed(
            "ERR slot migration not allowed on replica.",
        ));
    }
    let source = owner(
        cluster,
        &slots,
        "ERR slots belong to different source nodes",
    )?
    .id;
    if source == target {
        return Err(CommandError::fixed(
            "ERR this node is already the owner of the slot range",
        ));
    }
    if let Some(slot) = s.state.moves.reports.first_moving(&slots) {
        return Err(error(format!("overlapping import exists for slot {slot}")));
    }
    let id = slot_moves::order(
        &mut Context::of(s.state),
        s.now,
        slots,
        source,
        target,
        None,
    );
    s.session.out.bulk(id.as_bytes());
    Ok(())
}

/// `CLUSTER DRAIN [CANCEL]`, of Reprise: this primary gives all its slots to the others, and takes none.
pub(crate) fn drain(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let cluster = cluster(s)?;
    let drains = match args[2..] {
        [] => true,
        [word] if is(word, "cancel") => false,
        _ => return Err(CommandError::SYNTAX),
    };
    if cluster.is_replica() {
        return Err(CommandError::fixed(
            "ERR A replica has no slots to give away",
        ));
    }
    let nodes = cluster.nodes();
    let takes = |node: &Node| {
        node.votes() && node.id != nodes.me().id && !node.has_said(MessageFlags::DRAINS)
    };
    if drains && !cluster.settings().balances && !nodes.by_name().any(takes) {
        return Err(CommandError::fixed(
            "ERR No other primary could take the slots",
        ));
    }
    cluster.ledger_mut().set_drains(drains);
    s.session.out.ok();
    Ok(())
}

fn name(word: &[u8]) -> Result<NodeId, CommandError> {
    NodeId::parse(word).ok_or(CommandError::SYNTAX)
}

fn slots(word: &[u8]) -> Result<SlotSet, CommandError> {
    (SlotSet::parse(word).filter(|slots| !slots.is_empty())).ok_or(CommandError::SYNTAX)
}

/// `CLUSTER SYNCSLOTS …`, by which Valkey and Redis move whole slots among themselves. Their replicas are told of it, but
/// get the keys by ordinary commands.
pub(crate) fn syncslots(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    crate::features::cluster::commands::must_be_node(s)?;
    if !s.session.is(alert::TRUSTED) {
        return Err(CommandError::fixed(
            "ERR CLUSTER SYNCSLOTS is not supported: order the migration on this node, which is a Reprise",
        ));
    }
    s.session.out.ok();
    Ok(())
}

/// `CLUSTER TRANSFER …`, which the source of a migration sends to its target: see [`crate::features::slot_moves`].
pub(crate) fn transfer(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let target = cluster(s)?.nodes().me().id;
    must_be_alone(s)?;
    must_be_operator(s)?;
    match args[2..] {
        [word, id, source, ranges] if is(word, "begin") => {
            let (id, source, slots) = (name(id)?, name(source)?, slots(ranges)?);
            transfer::begin(
                s,
                Order {
                    id,
                    slots,
                    source,
                    target,
                    login: None,
                },
            )
        }
        [word, commands] if is(word, "data") => transfer::data(s, commands),
        [word] if is(word, "prepare") => transfer::prepare(s),
        [word] if is(word, "take") => transfer::take(s),
        [word, id, ranges] if is(word, "outcome") => {
            transfer::outcome(s, name(id)?, &slots(ranges)?)
        }
        _ => Err(CommandError::SYNTAX),
    }
}

/// `CLUSTER PEER …`, which nodes send each other:
///
/// - `PUSH id target slots` begins a migration, and is answered at its end;
/// - `WEIGHTS MEMORY | LOAD` is for `cluster-rebalance`;
/// - `HOLDINGS slots importable` is for commands on [all keys](crate::features::forwarding::sweep);
/// - `USER name` has the connection work with a user's rights, for commands that are forwarded.
pub(crate) fn peer(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let source = cluster(s)?.nodes().me().id;
    must_be_alone(s)?;
    match args[2..] {
        [word, id, target, ranges] if is(word, "push") => {
            let (id, slots) = (name(id)?, slots(ranges)?);
            let target = check_export(s.state.in_cluster(), &s.state.moves, &slots, target)?;
            if s.state.moves.reports.get(id).is_some() {
                return Err(error(format!("There is a migration {id} already")));
            }
            let caller = Some(Caller::of(s.session));
            slot_moves::start(
                &mut Context::of(s.state),
                s.now,
                Order {
                    id,
                    slots,
                    source,
                    target,
                    login: None,
                },
                caller,
            );
            s.session.begin_pending(Pending::Cluster);
        }
        [word, measure]
            if is(word, "weights") && (is(measure, "memory") || is(measure, "load")) =>
        {
            let weights = rebalance::weights(
                s.state.in_cluster(),
                &s.state.keyspace.store,
                &s.state.stats,
                is(measure, "load"),
            );
            s.session.out.bulk(weights.as_bytes());
        }
        [word, slots, importable] if is(word, "holdings") => {
            crate::features::cluster::commands::holdings::answer(s, slots, importable)?;
        }
        [word, user] if is(word, "user") => {
            act_for(s, user, "node that has the key")?;
            s.session.out.ok();
        }
        _ => return Err(CommandError::SYNTAX),
    }
    Ok(())
}

/// Gives the connection of another server the rights of a user. `role` is what this server is to that one.
pub(crate) fn act_for(s: &mut Server<'_>, user: &[u8], role: &str) -> Outcome {
    if s.session.is(alert::LIMITED) {
        return Err(NOT_ALL_RIGHTS);
    }
    let unknown = || {
        CommandError::showing(&[
            b"NOPERM User ",
            user,
            b" is not enabled on the ",
            role.as_bytes(),
        ])
    };
    s.session.user = s.state.acl.find_enabled(user).ok_or_else(unknown)?;
    s.session.acts_for_client = true;
    permission::update_session(&s.state.acl, s.session);
    Ok(())
}

pub(crate) const NOT_ALL_RIGHTS: CommandError =
    CommandError::fixed("NOPERM Only a user with all rights can act for another one");
