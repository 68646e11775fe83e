//! Sends the steps of the plans to the servers that have their keys.

use super::plan::{Plan, Plans, list, number, text};
use super::servers::Servers;
use super::{Failure, Outcome, show};
use crate::cluster::console;
use crate::resp::Value;
use crate::target::Address;
use signal_hook::consts::{SIGINT, SIGTERM};
use signal_hook::flag;
use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

const PROGRESS: Duration = Duration::from_secs(1);

/// The most redirections that a step follows.
const HOPS: usize = 8;

/// What has become of the items so far.
pub(crate) struct Tally {
    pub restored: u64,
    pub deleted: u64,
    /// Items that were as wanted already.
    pub done: u64,
    /// Items that were written meanwhile.
    pub changed: u64,
    /// Of those that are restored: some of their elements were written meanwhile.
    pub partly: u64,
    total: u64,
    is_verbose: bool,
    shown: Instant,
}

impl Tally {
    pub(crate) fn new(total: u64, is_verbose: bool) -> Tally {
        Tally {
            restored: 0,
            deleted: 0,
            done: 0,
            changed: 0,
            partly: 0,
            total,
            is_verbose,
            shown: Instant::now(),
        }
    }

    fn leave_alone(&mut self, item: &Value, why: &str) {
        if self.is_verbose || self.changed < show::KEPT_SHOWN {
            show::item(item, "left alone", why.as_bytes());
        }
        self.changed += 1;
    }

    /// Counts an item by the replies to its steps. `has_moved`: they were sent to another shard than the one that planned them.
    fn add(&mut self, item: &Value, replies: &[Value], has_moved: bool) {
        let when = if has_moved {
            "since its slot has moved"
        } else {
            "during the undo"
        };
        let all = || replies.iter().map(|it| it.bytes().unwrap_or_default());
        let mut others = all().filter(|it| *it != b"DONE");
        let first = others.next().unwrap_or(b"DONE");
        let reply = if others.all(|it| it == first) {
            first
        } else {
            b"PARTLY"
        };
        let count = match reply {
            b"PARTLY" => {
                if self.is_verbose || self.partly < show::KEPT_SHOWN {
                    let note = format!("some of its elements were written {when}");
                    show::item(item, "in part", note.as_bytes());
                }
                self.partly += 1;
                &mut self.restored
            }
            b"CHANGED" if has_option(item, b"SOURCE") => {
                return self.leave_alone(item, &format!("it or its source was written {when}"));
            }
            b"CHANGED" => return self.leave_alone(item, &format!("it was written {when}")),
            b"DONE" => &mut self.done,
            b"EXPIRED" => &mut self.deleted,
            _ if text(item, "action") == b"delete" => &mut self.deleted,
            _ => &mut self.restored,
        };
        *count += 1;
    }

    fn show_progress(&mut self) {
        if self.shown.elapsed() >= PROGRESS {
            self.shown = Instant::now();
            let so_far = self.restored + self.deleted + self.done + self.changed;
            console::note(format!(
                "{so_far} of {} ({}%)",
                self.total,
                so_far * 100 / self.total.max(1)
            ));
        }
    }
}

pub(crate) fn run(servers: &mut Servers, plans: &Plans, tally: &mut Tally) -> Outcome {
    // The first signal lets the steps that are under way end; a second one ends the program.
    let is_interrupted = Arc::new(AtomicBool::new(false));
    for signal in [SIGINT, SIGTERM] {
        let _ = flag::register_conditional_default(signal, Arc::clone(&is_interrupted));
        let _ = flag::register(signal, Arc::clone(&is_interrupted));
    }
    let mut run = Run {
        tally,
        is_interrupted,
        defined: HashSet::new(),
        label: &plans.label,
    };
    // A key whose slot has moved may have changes on both shards, of which the later ones must be undone first.
    let mut with_moved = Vec::new();
    for plan in &plans.all {
        if run.pass(servers, plan, false)? {
            with_moved.push(plan);
        }
    }
    (with_moved.into_iter()).try_for_each(|plan| run.pass(servers, plan, true).map(drop))
}

struct Run<'a> {
    tally: &'a mut Tally,
    is_interrupted: Arc<AtomicBool>,
    /// The definitions that have had their turn. All shards of a cluster have the same.
    defined: HashSet<(Vec<u8>, u64, Vec<u8>)>,
    label: &'a str,
}

impl Run<'_> {
    /// Carries out either the keys that have moved to other shards, or all else. Returns whether it has skipped any.
    fn pass(&mut self, servers: &mut Servers, plan: &Plan, takes_moved: bool) -> Outcome<bool> {
        let mut has_skipped = false;
        plan.pages(servers, &[], |servers, items| {
            let mut keys: BTreeMap<(usize, u64), Vec<&Value>> = BTreeMap::new();
            for item in items {
                let is_key = text(item, "kind") == b"key";
                let owner = servers
                    .topology
                    .owner(text(item, "name"))
                    .filter(|_| is_key)
                    .unwrap_or(plan.shard);
                match (owner != plan.shard) == takes_moved {
                    false => has_skipped = true,
                    true if is_key => keys
                        .entry((owner, number(item, "db")))
                        .or_default()
                        .push(item),
                    true => self.define(servers, plan, item)?,
                }
            }
            for ((owner, db), mut items) in keys {
                let place = (&servers.topology.shards[owner].primary.clone(), db);
                if takes_moved {
                    // The slot may have been at any of them.
                    for other in (0..servers.topology.shards.len()).filter(|it| *it != plan.shard) {
                        let other = (&servers.topology.shards[other].primary.clone(), db);
                        self.skip_counters_undone_before(servers, other, &mut items)?;
                    }
                }
                self.restore(servers, place, &items, takes_moved)?;
            }
            self.tally.show_progress();
            match self.is_interrupted.load(Ordering::Relaxed) {
                true => Err(Failure::Other("Interrupted".into())),
                false => Ok(true),
            }
        })?;
        Ok(has_skipped)
    }

    /// Libraries are each shard's own. Definitions go to the primary with the lowest slot, which keeps them.
    fn define(&mut self, servers: &mut Servers, plan: &Plan, item: &Value) -> Outcome {
        let (kind, db) = (text(item, "kind"), number(item, "db"));
        let is_library = kind == b"library";
        let primary = servers.topology.shards[if is_library { plan.shard } else { 0 }]
            .primary
            .clone();
        let mut reply = Value::Simple("DONE".into());
        if is_library
            || self
                .defined
                .insert((kind.into(), db, text(item, "name").into()))
        {
            for step in steps(item) {
                servers.send_all(&primary, db, [&step[..]].into_iter())?;
                reply = servers.reply(&primary).map_err(|it| about(item, &it))?;
                if reply.bytes() == Some(b"CHANGED") {
                    break;
                }
            }
        }
        self.tally.add(item, &[reply], false);
        Ok(())
    }

    /// A plan does not know what earlier undos have done at the nodes to which a key has moved, and the increments of others may have
    /// brought a counter back to the number that it left with. So this asks one of them.
    fn skip_counters_undone_before(
        &mut self,
        servers: &mut Servers,
        (node, db): (&Address, u64),
        items: &mut Vec<&Value>,
    ) -> Outcome {
        let counters = items.iter().filter(|it| has_option(it, b"RECEIPT"));
        let names = Vec::from_iter(counters.flat_map(|it| [b"NAME", text(it, "name")]));
        let (db, mut undone, mut before) = (db.to_string(), HashSet::new(), Vec::new());
        let head = [
            "HISTORY", "CHANGES", "COMMAND", "undo", "DB", &db, "COUNT", "1000",
        ];
        let mut has_more = !names.is_empty();
        while has_more {
            let from = [b"BEFORE", &before[..]]
                .into_iter()
                .filter(|_| !before.is_empty());
            let words = head
                .into_iter()
                .map(str::as_bytes)
                .chain(names.iter().copied());
            let page = match servers.query(node, &Vec::from_iter(words.chain(from))) {
                Err(failure) if failure.has_code("NOHISTORY") || failure.has_code("NOPERM") => {
                    let why = format!(
                        "its slot has moved, and {node} cannot tell whether its increments were taken back before. \
                         --overwrite restores it"
                    );
                    let counters = items.extract_if(.., |it| has_option(it, b"RECEIPT"));
                    counters.for_each(|item| self.tally.leave_alone(item, &why));
                    return Ok(());
                }
                page => page?,
            };
            let earlier = list(&page, "changes").iter();
            let earlier = earlier.filter(|it| text(it, "undo") != self.label.as_bytes());
            let keys = earlier
                .flat_map(|it| list(it, "effects"))
                .flat_map(|it| list(it, "keys"));
            undone.extend(keys.filter_map(Value::bytes).map(Vec::from));
            before = text(&page, "next").to_vec();
            has_more = !before.is_empty();
        }
        for item in items.extract_if(.., |it| undone.contains(text(it, "name"))) {
            self.tally.leave_alone(
                item,
                "an earlier undo has written it since its slot has moved",
            );
        }
        Ok(())
    }

    fn restore(
        &mut self,
        servers: &mut Servers,
        (primary, db): (&Address, u64),
        items: &[&Value],
        have_moved: bool,
    ) -> Outcome {
        let all = Vec::from_iter(items.iter().map(|item| Vec::from_iter(steps(item))));
        servers.send_all(primary, db, all.iter().flatten().map(Vec::as_slice))?;
        let replies = Vec::from_iter(all.iter().flatten().map(|_| servers.reply(primary)));
        let (mut replies, mut outcome) = (replies.into_iter(), Ok(()));
        for (item, steps) in items.iter().zip(&all) {
            let own = Vec::from_iter(steps.iter().zip(&mut replies).map(|(step, reply)| {
                reply.or_else(|failure| redirect(servers, (primary, db), step, failure))
            }));
            match Outcome::<Vec<_>>::from_iter(own) {
                Ok(replies) => self.tally.add(item, &replies, have_moved),
                Err(failure) => outcome = outcome.and(Err(about(item, &failure))),
            }
        }
        outcome
    }
}

fn steps(item: &Value) -> impl Iterator<Item = Vec<&[u8]>> {
    let all = list(item, "steps").iter().filter_map(Value::items);
    all.map(|words| words.iter().filter_map(Value::bytes).collect())
}

/// Whether the step of a key has this word among its options.
fn has_option(item: &Value, option: &[u8]) -> bool {
    steps(item).next().is_some_and(|words| {
        let fixed = if words.get(1) == Some(&&b"DELETE"[..]) {
            6
        } else {
            8
        };
        words.iter().skip(fixed).any(|word| *word == option)
    })
}

fn about(item: &Value, failure: &Failure) -> Failure {
    Failure::Other(format!("{} (at {})", failure.text(), show::name(item)))
}

/// Follows MOVED and ASK. Any other failure stays.
fn redirect(
    servers: &mut Servers,
    (from, db): (&Address, u64),
    step: &[&[u8]],
    mut failure: Failure,
) -> Outcome<Value> {
    for _ in 0..HOPS {
        let (is_asking, Failure::Refused(reply, _)) = (failure.has_code("ASK"), &failure) else {
            break;
        };
        let named = reply.rsplit(' ').next().and_then(Address::parse);
        let address = match (
            named.filter(|_| is_asking || failure.has_code("MOVED")),
            from,
        ) {
            (None, _) => break,
            (Some(Address::Tcp(host, port)), Address::Tcp(same, _)) if host.is_empty() => {
                Address::Tcp(same.clone(), port)
            }
            (Some(address), _) => address,
        };
        let asking: &[&[u8]] = &[b"ASKING"];
        servers.send_all(
            &address,
            db,
            is_asking.then_some(asking).into_iter().chain([step]),
        )?;
        let asked = is_asking.then(|| servers.reply(&address));
        match (servers.reply(&address), asked.transpose()) {
            (Ok(reply), _) => return Ok(reply),
            (_, Err(refusal)) => return Err(refusal),
            (Err(next), _) => failure = next,
        }
    }
    Err(failure)
}
