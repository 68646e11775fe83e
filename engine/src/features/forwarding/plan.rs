//! How a command is divided among the nodes, and how their replies become one.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use alloc::{format, vec};
use bytes::Bytes;

use super::gate::{CROSS_SLOT, division, may_share, merge_by_tips, not_in_transaction};
use super::state::cursors::Cursors;
use super::state::sweep::Sweep;
use super::state::{Defining, Gathering, Merge, Part, Target};
use super::{define, query};
use crate::client::{Multi, Session};
use crate::cluster::{Cluster, SLOTS, slot_of};
use crate::config::Config;
use crate::data::error::CommandError;
use crate::data::keyspace::Keyspace;
use crate::executor::state::view::view;
use crate::executor::table::{Command, Index, Properties, flag, tip};
use crate::features::forwarding::state::Forwarding;
use crate::features::scripting::state::Scripts;
use crate::random::Random;
use crate::resp::{RawReply, encode_command, write_command, write_word};
use crate::store::Store;
use crate::{registry, script};

view! {
    /// What the plan for a command depends on.
    pub(super) struct Planning {
        reads {
            cluster: Option<Box<Cluster>>,
            config: Config,
            forwarding: Forwarding,
            index: Index,
            keyspace: Keyspace,
            scripts: Scripts,
        }
    }
}

/// The longest request that shares a connection, in bytes.
const SHORT_BYTES: usize = 16 << 10;

const DOWN: CommandError = CommandError::fixed("CLUSTERDOWN The cluster is down");

#[derive(Clone, Debug)]
pub(super) struct Plan {
    pub parts: Vec<Part>,
    pub merge: Merge,
    /// The command must not be executed twice.
    pub writes: bool,
    /// The command's reply may take any time.
    pub blocks: bool,
    /// The command may [share](super::state::queues) a connection.
    pub is_short: bool,
    /// Further steps follow, for a command that changes definitions.
    pub defining: Option<Defining>,
}

fn first_slot<'a>(
    command: &Command,
    words: usize,
    word: impl Fn(usize) -> &'a [u8],
) -> Option<u16> {
    let mut slot = None;
    // (With contradictory arguments it has no keys.)
    let _ = command.each_key(words, &word, |i, _| {
        slot = slot.or_else(|| Some(slot_of(word(i))))
    });
    slot
}

pub(super) fn part(target: Target, words: &[&[u8]]) -> Part {
    Part {
        target,
        commands: encode_command(words).into(),
        count: 1,
        with_keys: 0,
        with_script: None,
    }
}

/// The plan for a client's command.
pub(super) fn of(
    cx: &Planning<'_>,
    session: &Session,
    command: &'static Command,
    args: &[&[u8]],
) -> Result<Plan, CommandError> {
    let cluster = cx.cluster.as_deref().expect("cluster mode");
    let mut plan = Plan {
        parts: Vec::new(),
        merge: Merge::Same,
        writes: command.flags & (flag::WRITE | flag::MAY_REPLICATE) != 0,
        blocks: command.flags & flag::BLOCKING != 0,
        is_short: false,
        defining: None,
    };
    let watched = cx
        .forwarding
        .watches
        .get(&session.conn)
        .map(|watch| watch.slot);
    let slot = first_slot(command, args.len(), |i| args[i]);
    // A node that has just joined may not have heard of all shards yet. Definitions reach the others later.
    let served_slots = || {
        let needs_all =
            cx.config.cluster_require_full_coverage && !command.has(Properties::DEFINES);
        let least = if needs_all { SLOTS } else { 1 };
        (Some(query::served_slots(cluster)).filter(|slots| slots.len() >= least)).ok_or(DOWN)
    };
    match division(command) {
        _ if command.is(flag::EXEC) => {
            let multi = session
                .multi
                .as_deref()
                .expect("it was checked as a transaction");
            let (part, slot) = transaction(cx, multi, (args, slot), watched)?;
            if session.watched.iter().any(|key| slot_of(&key.key) != slot) {
                return Err(CROSS_SLOT);
            }
            plan.writes = multi.flags & (flag::WRITE | flag::MAY_REPLICATE) != 0;
            match session.watched.is_empty() {
                true => plan.parts.push(part),
                false => plan.merge = Merge::Abort,
            }
        }
        _ if command.is(flag::ALL_SHARDS) && command.has_tip(tip::SPECIAL_ROUTE) => {
            let number = core::str::from_utf8(args[1])
                .ok()
                .and_then(|text| text.parse().ok());
            let cursor = number.and_then(|number| cx.forwarding.cursors.text(number));
            let cursor = cursor.ok_or(CommandError::fixed("ERR invalid cursor"))?;
            let words = [&[&b"CLUSTERSCAN"[..], &cursor], &args[2..]].concat();
            plan.parts
                .push(part(Target::Slot(slot_of(&cursor)), &words));
            plan.merge = Merge::Scan;
        }
        _ if command.has(Properties::QUERY | Properties::DEFINES) => {
            let slots = served_slots()?;
            let defines = command.has(Properties::DEFINES);
            let gathering =
                match defines && !deletes_keys(&cx.keyspace.store, session, command, args) {
                    true => define::check(cluster, args),
                    false => Gathering::new(args, slots),
                };
            plan.merge = Merge::Query(Box::new(gathering));
            plan.defining = defines.then(|| Defining::new(args));
        }
        _ if command.is(flag::ALL_SHARDS) => {
            let merge = merge_by_tips(command).unwrap_or(Merge::Concatenate);
            let sweep = Sweep::new(args, merge, served_slots()?, cluster);
            plan.merge = Merge::Sweep(Box::new(sweep));
        }
        Some((step, merge)) => {
            if !(args.len() - 1).is_multiple_of(step) {
                return Err(crate::executor::request::wrong_arity(command));
            }
            (plan.parts, plan.merge) = divide(args, step, merge);
        }
        None => {
            let watches = command.has(Properties::WATCHES);
            let slot = slot.ok_or(CommandError::SYNTAX)?;
            if watches && watched.is_some_and(|watched| watched != slot) {
                return Err(CROSS_SLOT);
            }
            let mut only = part(Target::Slot(slot), args);
            only.with_script = with_script(cx.scripts, command, args).map(Bytes::from);
            plan.parts.push(only);
            plan.merge = if watches { Merge::Watch } else { Merge::Same };
        }
    }
    plan.is_short = may_share(command)
        && matches!(&plan.parts[..], [only] if only.commands.len() <= SHORT_BYTES);
    Ok(plan)
}

fn deletes_keys(store: &Store, session: &Session, command: &Command, args: &[&[u8]]) -> bool {
    let (module, _) = registry::find_command(command.name).expect("it is a module's");
    let definitions = module.across_keys.definitions.expect("it changes them");
    (definitions.deletes_keys)(store, session.db, args)
}

/// One command for each slot.
fn divide(args: &[&[u8]], step: usize, mut merge: Merge) -> (Vec<Part>, Merge) {
    let mut by_slot: BTreeMap<u16, (Vec<&[u8]>, Vec<usize>)> = BTreeMap::new();
    for (position, words) in args[1..].chunks(step).enumerate() {
        let (command, positions) =
            (by_slot.entry(slot_of(words[0]))).or_insert_with(|| (vec![args[0]], Vec::new()));
        command.extend(words);
        positions.push(position);
    }
    let parts = by_slot
        .iter()
        .map(|(slot, (words, _))| part(Target::Slot(*slot), words))
        .collect();
    if let Merge::Gather(all) = &mut merge {
        all.extend(by_slot.into_values().map(|(_, positions)| positions));
    }
    (parts, merge)
}

/// An EVALSHA as EVAL, if this node has the script: the client has loaded it only here.
pub(super) fn with_script(scripts: &Scripts, command: &Command, args: &[&[u8]]) -> Option<Vec<u8>> {
    if !command.has(Properties::SCRIPT_BY_DIGEST) {
        return None;
    }
    let name = name_with_script(command);
    let script = scripts.cache.get(&script::sha_of(args[1])?)?;
    Some(encode_command(
        &[&[name, &script.body], &args[2..]].concat(),
    ))
}

/// The command that does the same as this one, but takes its script itself instead of the digest.
pub(super) fn name_with_script(command: &Command) -> &'static [u8] {
    match command.is(flag::READONLY) {
        true => b"EVAL_RO",
        false => b"EVAL",
    }
}

/// A whole transaction, with its slot. `exec` has the words of EXEC, and `slot` is that of their first key. `watched` is the slot of
/// the keys which the client watches on another node.
fn transaction(
    cx: &Planning<'_>,
    multi: &Multi,
    (exec, mut slot): (&[&[u8]], Option<u16>),
    watched: Option<u16>,
) -> Result<(Part, u16), CommandError> {
    let (mut commands, mut with_keys) = (Vec::new(), usize::from(slot.is_some()));
    write_command(&mut commands, &[b"MULTI"]);
    for queued in &multi.queue {
        let command = cx.index.all()[usize::from(queued.number)];
        let words: Vec<&[u8]> = queued
            .args
            .iter()
            .map(|arg| arg.of(&queued.request))
            .collect();
        let own = first_slot(command, words.len(), |i| words[i]);
        let works_anywhere = command.has(Properties::ANY_NODE) || command.is(flag::SCRIPT);
        if own.is_none() && !works_anywhere || command.has(Properties::BOUND_TO_NODE) {
            return Err(not_in_transaction(command));
        }
        slot = slot.or(own);
        with_keys += usize::from(own.is_some());
        // (A failure inside of the transaction could not be made good.)
        commands.extend(
            with_script(cx.scripts, command, &words)
                .as_deref()
                .unwrap_or(&queued.request),
        );
    }
    write_command(&mut commands, &[&[&b"EXEC"[..]], &exec[1..]].concat());
    let slot = slot
        .or(watched)
        .filter(|slot| watched.is_none_or(|watched| watched == *slot));
    let slot = slot.ok_or(CROSS_SLOT)?;
    let part = Part {
        target: Target::Slot(slot),
        commands: commands.into(),
        count: multi.queue.len() + 2,
        with_keys,
        with_script: None,
    };
    Ok((part, slot))
}

/// The reply of a transaction whose watched keys have changed.
pub(super) fn aborted(resp3: bool) -> Bytes {
    Bytes::from_static(if resp3 { b"_\r\n" } else { b"*-1\r\n" })
}

pub(super) fn error(text: &str) -> Bytes {
    format!("-{}\r\n", crate::resp::one_line(text)).into()
}

pub(super) fn invalid_reply() -> Bytes {
    error("ERR A node's reply is not valid")
}

fn array(elements: &[&[u8]]) -> Vec<u8> {
    let mut reply = format!("*{}\r\n", elements.len()).into_bytes();
    elements
        .iter()
        .for_each(|element| reply.extend_from_slice(element));
    reply
}

/// The client's reply; `None` if those of the nodes are not what they should be.
pub(super) fn merge(
    cursors: &mut Cursors,
    random: &mut Random,
    merge: &Merge,
    replies: &[Bytes],
) -> Option<Bytes> {
    let raw = || replies.iter().map(|reply| RawReply(reply));
    if let Some(error) = raw().position(|reply| reply.error().is_some()) {
        return Some(replies[error].clone());
    }
    Some(Bytes::from(match merge {
        Merge::Same | Merge::Watch | Merge::Abort => return replies.first().cloned(),
        Merge::Query(_) | Merge::Sweep(_) => unreachable!("it is merged round by round"),
        Merge::Sum => {
            let sum = raw().try_fold(0i64, |sum, reply| sum.checked_add(reply.integer()?))?;
            format!(":{sum}\r\n").into_bytes()
        }
        Merge::Concatenate => {
            let elements = raw().flat_map(RawReply::elements).map(|element| element.0);
            array(&elements.collect::<Vec<_>>())
        }
        Merge::Gather(positions) => {
            let mut all: Vec<&[u8]> = vec![&[]; positions.iter().map(Vec::len).sum()];
            for (reply, positions) in raw().zip(positions) {
                let elements = Some(reply.elements()).filter(|e| e.len() == positions.len())?;
                (elements.iter().zip(positions)).for_each(|(element, at)| all[*at] = element.0);
            }
            array(&all)
        }
        Merge::Scan => {
            let [cursor, keys] = raw().next()?.elements()[..] else {
                return None;
            };
            let word = random.word();
            let number = cursors.number(cursor.text()?, word);
            let mut cursor = Vec::new();
            write_word(&mut cursor, format!("{number}").as_bytes());
            array(&[&cursor, keys.0])
        }
    }))
}
