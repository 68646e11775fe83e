//! Finds what is in the way of a move, and what would not come along. It changes nothing.

use super::handover::{SEAL, UNSEAL};
use super::side::{Node, Scan, Side};
use super::{Failure, Job, Outcome, definitions, quoted, say, series};
use crate::cluster::console::Tone;
use crate::connection::Error;
use std::collections::{BTreeMap, BTreeSet};

/// The commands that the tool needs, with their arguments in lower case. `k` stands for any key.
#[rustfmt::skip]
const AT_SOURCE: &[&str] = &[
    "ACL LIST", "CLIENT PAUSE 0 write", "CLIENT UNPAUSE", "CONFIG GET x", "CONFIG SET x y", "DBSIZE", "DUMP k", "EXISTS k", "MODULE LIST",
    "PSYNC ? -1", "PTTL k", "REPLCONF capa eof", "ROLE", "SCAN 0", "SELECT 0", "TYPE k",
];
#[rustfmt::skip]
const AT_SOURCE_FROM_7: &[&str] = &["BLESS GET k", "BLESS SCAN 0 no-evict", "FUNCTION DUMP", "PEXPIRETIME k"];
#[rustfmt::skip]
const AT_TARGET: &[&str] = &[
    "ACL LIST", "ACL SETUSER x", "BLESS CLEAR k no-evict", "BLESS SET k no-evict", "CONFIG GET x", "DUMP k", "FLUSHALL", "FT._LIST",
    "FUNCTION FLUSH", "FUNCTION LIST", "FUNCTION RESTORE x", "MODULE LIST", "PEXPIRETIME k", "RESTORE k 0 x", "SCAN 0", "SELECT 0",
    "UNLINK k",
];

/// The directives whose names begin like this decide what becomes of data.
#[rustfmt::skip]
const GOVERNING: &[&str] = &[
    "appendfsync", "appendonly", "bf-", "cf-", "maxmemory-policy", "notify-keyspace-events", "proto-max-bulk-len", "search-default-",
    "stream-idmp-", "ts-compaction-policy", "ts-duplicate-policy", "ts-ignore-", "ts-retention-policy",
];

/// Valkey's modules that have nothing that Reprise lacks.
const HARMLESS_MODULES: [&str; 2] = ["json", "lua"];

const MOST_CLOCK_DIFFERENCE_MS: u64 = 2000;

#[derive(Default)]
struct Findings {
    errors: Vec<String>,
    /// `--force` overrules these.
    warnings: Vec<String>,
    notes: Vec<String>,
}

/// Prints what it finds, and fails if that forbids the move.
pub(super) fn run(job: &mut Job) -> Outcome {
    for side in [&job.source, &job.target] {
        say(Tone::Plain, describe(side));
    }
    let mut found = Findings::default();
    found.servers(&job.source, &job.target);
    if found.errors.is_empty() {
        let is_new = job.source.nodes[0].version() >= vec![7];
        let newer = if is_new { AT_SOURCE_FROM_7 } else { &[] };
        found.rights(&job.source, &[AT_SOURCE, newer].concat())?;
        found.rights(&job.target, AT_TARGET)?;
        found.replication(&job.source)?;
    }
    if found.errors.is_empty() {
        found.room(job)?;
        found.directives(&mut job.source, &mut job.target)?;
        found.contents(job)?;
        let [notes, warnings] = (job.users).check(&mut job.source, &mut job.target, job.formats)?;
        found.notes.extend(notes);
        found.warnings.extend(warnings);
    }
    for (tone, kind, lines) in [
        (Tone::Plain, "Note", &found.notes),
        (Tone::Warning, "Warning", &found.warnings),
        (Tone::Bad, "Error", &found.errors),
    ] {
        (lines.iter()).for_each(|line| say(tone, format!("{kind}: {line}.")));
    }
    let verdict = match (&found.errors[..], &found.warnings[..]) {
        ([_, ..], _) => "Nothing was changed.",
        (_, [_, ..]) if !job.options.force => {
            "Nothing was changed. --force goes on in spite of warnings."
        }
        _ => return Ok(()),
    };
    Err(Failure::Fatal(verdict.into()))
}

fn describe(side: &Side) -> String {
    let node = &side.nodes[0];
    let versions = [
        ("Reprise", "reprise_version"),
        ("Valkey", "valkey_version"),
        ("Redis", "redis_version"),
    ];
    let mut known = versions
        .into_iter()
        .map(|(name, field)| (name, node.field(field)));
    let (product, version) = known.find(|it| !it.1.is_empty()).unwrap_or_default();
    let form = match side.topology.is_cluster() {
        true => format!("cluster of {} shards", side.nodes.len()),
        false if side.is_group() => "group".into(),
        false => "server".into(),
    };
    let (name, address, keys) = (side.name, &node.address, side.keys());
    format!("The {name} is a {form} of {product} {version} at {address}, with {keys} keys.")
}

impl Findings {
    fn servers(&mut self, source: &Side, target: &Side) {
        for node in &source.nodes {
            let address = &node.address;
            if node.version() < vec![6, 2] {
                (self.errors).push(format!(
                    "{address} is older than Redis 6.2, and cannot pause its writers"
                ));
            } else if node.version() < vec![6, 2, 7] {
                (self.warnings).push(format!(
                    "Before Redis 6.2.7 scripts can write after the handover: stop them at {address} first"
                ));
            }
            if (target.nodes.iter()).any(|it| it.field("run_id") == node.field("run_id")) {
                (self.errors).push(format!(
                    "The target is the source at {address}, or its replica"
                ));
            }
        }
        for node in &target.nodes {
            if node.field("reprise_version").is_empty() || node.field("redis_mode") == "sentinel" {
                (self.errors).push(format!("{} is no data server of Reprise", node.address));
            }
        }
        let difference_ms = source.now_ms().abs_diff(target.now_ms());
        if difference_ms > MOST_CLOCK_DIFFERENCE_MS {
            (self.warnings).push(format!(
                "The clocks differ by {difference_ms} ms, so keys would expire that much earlier or later"
            ));
        }
    }

    /// A server checks the rights for a command when it queues that in a transaction, which is never executed.
    fn rights(&mut self, side: &Side, commands: &[&str]) -> Outcome {
        for login in side.primaries() {
            let (mut node, mut lacking) = (Node::open(&login)?, Vec::new());
            let user = login.user.as_deref().unwrap_or(b"default");
            // (No transaction may have this one.)
            let dry_run = node.attempt(&[b"ACL", &b"DRYRUN"[..], user, b"PSYNC", b"?", b"-1"])?;
            let may_not_sync = dry_run.is_ok_and(|reply| reply.bytes() != Some(b"OK"));
            node.query(&["MULTI"])?;
            for line in commands {
                let mut words = Vec::from_iter(line.split(' '));
                let is_refused = match node.connection.query(&words) {
                    // A server without BLESS has no blessings.
                    Err(Error::Server(why)) => {
                        why.starts_with("NOPERM")
                            || why.starts_with("ERR unknown") && words[0] != "BLESS"
                    }
                    _ => false,
                };
                if is_refused || may_not_sync && words[0] == "PSYNC" {
                    words.retain(|word| word.starts_with(|first: char| first.is_ascii_uppercase()));
                    lacking.push(words.join(" "));
                }
            }
            if !lacking.is_empty() {
                (self.errors).push(format!(
                    "At {}, the user {} needs all keys and these commands: {}",
                    login.address,
                    quoted(user),
                    lacking.join(", ")
                ));
            }
        }
        Ok(())
    }

    /// A group's stream has its users, so the right to PSYNC is not enough. A member says so before it looks at the offset.
    fn replication(&mut self, source: &Side) -> Outcome {
        for login in source.primaries().filter(|_| source.is_group()) {
            if let Err(why) = Node::open(&login)?.attempt(&["PSYNC", "?", "none"])?
                && let Some(why) = why.strip_prefix("NOPERM ")
            {
                self.errors.push(format!("{} says: {why}", login.address));
            }
        }
        Ok(())
    }

    /// Whether the target is empty, and large enough.
    fn room(&mut self, job: &mut Job) -> Outcome {
        let (source, target) = (&job.source, &mut job.target);
        let (mut is_empty, mut room) = (target.keys() == 0, 0);
        for node in &mut target.nodes {
            is_empty &= definitions::count_indexes(node)? == 0
                && node.query(&["FUNCTION", "LIST"])?.items() == Some(&[]);
            let limit = Some(node.number("maxmemory")).filter(|limit| *limit > 0);
            room += limit.unwrap_or(node.number("total_system_memory"));
        }
        if !is_empty && !job.options.replace {
            (self.errors)
                .push("The target has keys, functions or indexes. --replace deletes them".into());
        }
        let needed = source
            .total("used_memory")
            .saturating_sub(source.total("used_memory_startup"));
        if needed > room && room > 0 {
            let [needed, room] = [needed, room].map(|bytes| bytes.div_ceil(1 << 20));
            (self.warnings).push(format!(
                "The target may be too small: it has room for {room} MB, and the source uses {needed} MB"
            ));
        }
        let directive = match target.topology.is_cluster() {
            true => "cluster-databases",
            false => "databases",
        };
        let count = target.nodes[0].setting(directive)?;
        if let Some(db) = source
            .databases()
            .last()
            .filter(|db| u64::from(**db) >= count)
        {
            (self.errors).push(format!(
                "The source has keys in database {db}, but the target has {directive} {count}"
            ));
        }
        Ok(())
    }

    fn directives(&mut self, source: &mut Side, target: &mut Side) -> Outcome {
        for side in [&mut *source, &mut *target] {
            for node in &mut side.nodes {
                if node.setting(SEAL.0)? == SEAL.1 {
                    (self.errors).push(format!(
                        "{} has handed over in an earlier move, and refuses writes. If its clients have not moved, send it {UNSEAL}",
                        node.address
                    ));
                }
            }
        }
        let (theirs, ours) = (source.nodes[0].config("*")?, target.nodes[0].config("*")?);
        for (name, old) in &theirs {
            let governs = GOVERNING.iter().any(|start| name.starts_with(start));
            // (Numbers may be written with other digits.)
            let differs = |new: &&String| {
                *new != old
                    && !matches!((new.parse::<f64>(), old.parse::<f64>()), (Ok(a), Ok(b)) if a == b)
            };
            if let Some(new) = ours.get(name).filter(differs).filter(|_| governs) {
                (self.notes).push(format!(
                    "{name} is '{old}' at the source, and '{new}' at the target"
                ));
            }
        }
        let is_set = |all: &BTreeMap<String, String>, name: &str, off: &str| {
            all.get(name).is_some_and(|it| it != off)
        };
        let saves = |all| is_set(all, "appendonly", "no") || is_set(all, "save", "");
        if saves(&theirs) && !saves(&ours) {
            (self.notes).push("The source saves its data, and the target does not".into());
        }
        if is_set(&theirs, "memcached-port", "0") {
            (self.warnings).push("The flags of memcached's items would not come along".into());
        }
        if is_set(&theirs, SEAL.0, "0") && source.nodes[0].field("reprise_version").is_empty() {
            (self.notes).push(format!(
                "The source counts this tool as a replica for {}",
                SEAL.0
            ));
        }
        Ok(())
    }

    /// Modules, types, indexes and rules.
    fn contents(&mut self, job: &mut Job) -> Outcome {
        let (source, target) = (&mut job.source, &mut job.target);
        let ours = definitions::modules(&mut target.nodes[0])?;
        let mut theirs = BTreeSet::new();
        for node in &mut source.nodes {
            theirs.extend(definitions::modules(node)?);
        }
        theirs.retain(|name| !HARMLESS_MODULES.contains(&name.as_str()));
        let foreign = Vec::from_iter(theirs.difference(&ours));
        (self.notes).extend(
            foreign
                .iter()
                .map(|name| format!("Reprise does not have the module {name}")),
        );
        // (Valkey's Bloom filters are of another type than those of the same module of Redis.)
        let is_valkey = !source.nodes[0].field("valkey_version").is_empty()
            && source.nodes[0].field("reprise_version").is_empty();
        if !foreign.is_empty() || is_valkey && !theirs.is_empty() {
            let mut unknown = BTreeMap::<String, (u64, Vec<u8>)>::new();
            let mut scan = Scan::of(source);
            while let Some((_, keys)) = scan.next(source, &[])? {
                (keys.iter()).for_each(|key| source.send(key, &[b"TYPE", &key[..]]));
                for (key, name) in keys.into_iter().zip(source.replies()?) {
                    let name = name
                        .text()
                        .filter(|name| name != "none" && !(job.formats.has_type)(name));
                    name.into_iter()
                        .for_each(|name| unknown.entry(name).or_insert((0, key.clone())).0 += 1);
                }
            }
            (self.errors).extend(unknown.iter().map(|(name, (count, key))| {
                format!(
                    "{count} keys, such as {}, have the type {name}, which Reprise does not have",
                    quoted(key)
                )
            }));
        }
        if theirs.contains("timeseries")
            && target.topology.is_cluster()
            && !source.topology.is_cluster()
        {
            let mut scan = Scan::of(source);
            while let Some((_, keys)) = scan.next(source, &["TYPE", series::TYPE])? {
                if let Err(why) = series::Families::of(source, &keys)?.check_slots(target) {
                    self.errors.push(why);
                    break;
                }
            }
        }
        // A move reads the definitions before it changes anything, so it need not do so twice.
        source.select(0)?;
        if job.options.check && definitions::count_indexes(&mut source.nodes[0])? > 0 {
            match definitions::read_indexes(source, job.formats, &job.interrupt) {
                Err(Failure::Fatal(why) | Failure::Disturbed(why)) => self.errors.push(why),
                other => drop(other?),
            }
        }
        Ok(())
    }
}
