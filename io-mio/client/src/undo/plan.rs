//! Gets a plan for each shard, from the server that has the most of the changes.

use super::options::Selection;
use super::servers::Servers;
use super::{Failure, Outcome, show};
use crate::resp::Value;
use crate::target::Address;
use crate::topology::Shard;

/// How far the times of one change may be apart on a primary and its replica.
const LAG_US: u64 = 1_000_000;

/// How far apart a command that was sent to all shards may reach them.
const ROUND_US: u64 = 60_000_000;

/// A number in a reply; 0 for nil.
pub(crate) fn number(reply: &Value, name: &str) -> u64 {
    (reply.field(name).and_then(Value::integer)).map_or(0, i64::unsigned_abs)
}

/// A string in a reply; empty for nil.
pub(crate) fn text<'a>(reply: &'a Value, name: &str) -> &'a [u8] {
    reply.field(name).and_then(Value::bytes).unwrap_or_default()
}

pub(crate) fn list<'a>(reply: &'a Value, name: &str) -> &'a [Value] {
    reply.field(name).and_then(Value::items).unwrap_or_default()
}

pub(crate) struct Plan {
    /// The index of its shard.
    pub shard: usize,
    /// The server that has it.
    pub planner: Address,
    pub reply: Value,
}

impl Plan {
    pub(crate) fn number(&self, name: &str) -> u64 {
        number(&self.reply, name)
    }

    pub(crate) fn latest(&self) -> &Value {
        self.reply.field("latest").unwrap_or(&Value::Null)
    }

    /// Visits the pages of its items, for as long as the visitor says so.
    pub(crate) fn pages(
        &self,
        servers: &mut Servers,
        options: &[&str],
        mut visit: impl FnMut(&mut Servers, &[Value]) -> Outcome<bool>,
    ) -> Outcome {
        let (id, mut cursor) = (String::from_utf8_lossy(text(&self.reply, "plan")), 0);
        loop {
            let words =
                ["UNDO", "NEXT", &id, &cursor.to_string(), "COUNT", "1000"].map(String::from);
            let words = Vec::from_iter(
                words
                    .iter()
                    .map(String::as_str)
                    .chain(options.iter().copied()),
            );
            let page = servers.query(&self.planner, &words)?;
            cursor = number(&page, "next");
            if !visit(servers, list(&page, "items"))? || cursor == 0 {
                return Ok(());
            }
        }
    }

    /// The label of the undo that it takes back, if it is one.
    pub(crate) fn undoes(&self) -> &[u8] {
        text(self.latest(), "undo")
    }

    /// Whether the plan's change is of a kind that clients send to all shards.
    fn is_for_all_shards(&self) -> bool {
        text(self.latest(), "scope") != b"keys"
            || text(self.latest(), "command").starts_with(b"ft.drop")
    }

    /// Whether the plan's change is a part of the newest one, which is another shard's.
    fn belongs_to(&self, newest: &Plan) -> bool {
        if !newest.undoes().is_empty() {
            return self.undoes() == newest.undoes();
        }
        let distance = |name| newest.number(name).abs_diff(self.number("last"));
        self.is_for_all_shards()
            && newest.is_for_all_shards()
            && distance("last") <= ROUND_US.min(distance("previous"))
    }
}

pub(crate) struct Plans {
    pub all: Vec<Plan>,
    /// The label of their writes.
    pub label: String,
    pub warnings: Vec<String>,
    /// No shard has failed to make one.
    pub is_whole: bool,
}

impl Plans {
    pub(crate) fn sum(&self, name: &str) -> u64 {
        self.all.iter().map(|plan| plan.number(name)).sum()
    }

    /// How many items are to be carried out.
    pub(crate) fn steps(&self) -> u64 {
        self.sum("restore") + self.sum("delete")
    }

    pub(crate) fn newest(&self) -> Option<&Plan> {
        self.all.iter().max_by_key(|plan| plan.number("last"))
    }

    /// Each shard has planned its own last change. Keeps those that are one with the last of all.
    fn keep_last_change(&mut self, now_us: u64) {
        self.all.sort_by_key(|plan| plan.number("last"));
        let Some(newest) = self.all.pop() else { return };
        self.all.retain(|plan| {
            let has_change = plan.number("changes") > 0;
            if has_change && !plan.belongs_to(&newest) && plan.is_for_all_shards() {
                let (server, time) = (&plan.planner, show::time(plan.number("last"), now_us));
                let warning = format!(
                    "{server} is left out: its last such change was at {time}. --since takes it in."
                );
                self.warnings.push(warning);
            }
            has_change && plan.belongs_to(&newest)
        });
        self.all.push(newest);
        self.all.sort_by_key(|plan| plan.shard);
    }
}

/// What the other servers of a shard know of the changes: their replies to UNDO COUNT.
type Known = Vec<(Address, Value)>;

pub(crate) fn make(servers: &mut Servers, selection: &Selection) -> Outcome<Plans> {
    let mut plans = Plans {
        all: Vec::new(),
        label: format!("undo-{:08x}", fastrand::u32(..)),
        warnings: Vec::new(),
        is_whole: true,
    };
    let (entry, shards) = (
        servers.target.address.clone(),
        servers.topology.shards.clone(),
    );
    let planning = Planning {
        selection,
        label: plans.label.clone(),
    };
    let mut begun = Vec::new();
    for (index, shard) in shards.iter().enumerate() {
        // From here on it notes written keys, also for the plans of others.
        let watched = servers.query(&shard.primary, &["UNDO", "WATCH"]);
        let (planner, known) = match selection.has_id {
            true if shard.primary == entry || shard.others.contains(&entry) => (&entry, Vec::new()),
            true => continue,
            false => (
                &shard.primary,
                ask(servers, &shard.others, selection, &mut plans.warnings),
            ),
        };
        let sent = watched.and_then(|_| planning.send(servers, planner));
        begun.push((index, planner, known, sent));
    }
    let mut failures = Vec::new();
    for (index, planner, known, sent) in begun {
        let plan = sent.and_then(|()| receive(servers, index, planner));
        match planning.improve(servers, (index, &shards[index]), &known, plan) {
            Ok(plan) => plans.all.push(plan),
            Err(failure) => failures.push(failure),
        }
    }
    let is_fatal = |it: &Failure| plans.all.is_empty() || it.has_code("NOPERM");
    if let Some(at) = failures.iter().position(is_fatal) {
        return Err(failures.swap_remove(at));
    }
    plans.is_whole = failures.is_empty();
    (plans.warnings).extend(
        failures
            .iter()
            .map(|it| format!("A shard is left out. {}", it.text())),
    );
    if selection.is_last() {
        plans.keep_last_change(selection.now_us);
    }
    Ok(plans)
}

fn ask(
    servers: &mut Servers,
    others: &[Address],
    selection: &Selection,
    warnings: &mut Vec<String>,
) -> Known {
    let words = selection.command(&["UNDO", "COUNT"]);
    let sent = Vec::from_iter(others.iter().map(|other| servers.send(other, &words)));
    let mut known = Vec::new();
    for (other, sent) in others.iter().zip(sent) {
        match sent.and_then(|()| servers.reply(other)) {
            Ok(reply) => known.push((other.clone(), reply)),
            // (The second is what a witness says.)
            Err(failure) if failure.has_code("NOHISTORY") || failure.has_code("MASTERDOWN") => {}
            Err(failure) => warnings.push(format!("A replica was not asked. {}", failure.text())),
        }
    }
    known
}

fn receive(servers: &mut Servers, shard: usize, planner: &Address) -> Outcome<Plan> {
    Ok(Plan {
        shard,
        planner: planner.clone(),
        reply: servers.reply(planner)?,
    })
}

struct Planning<'a> {
    selection: &'a Selection,
    label: String,
}

impl Planning<'_> {
    fn send(&self, servers: &mut Servers, planner: &Address) -> Outcome {
        let mut words = self
            .selection
            .command(&["UNDO", "PLAN", "LABEL", &self.label]);
        words.extend(self.selection.overwrites.then(|| "OVERWRITE".into()));
        servers.send(planner, &words)
    }

    /// The primary's plan, or that of a server which was recording while the primary was not.
    fn improve(
        &self,
        servers: &mut Servers,
        (index, shard): (usize, &Shard),
        known: &Known,
        plan: Outcome<Plan>,
    ) -> Outcome<Plan> {
        let own = match &plan {
            Ok(plan) => plan.reply.clone(),
            Err(failure) if failure.has_code("NOHISTORY") => Value::Null,
            Err(_) => return plan,
        };
        let has_more = |other: &Value| match self.selection.is_last() {
            true => number(other, "last") > number(&own, "last") + LAG_US,
            false => plan.is_err() || number(other, "changes") > number(&own, "changes"),
        };
        let was_missed = |other: &Value| {
            number(&own, "changes") == 0 || number(other, "first") < number(&own, "unbroken-since")
        };
        let candidates = known
            .iter()
            .filter(|(_, it)| has_more(it) && was_missed(it));
        let best = candidates.max_by_key(|(_, it)| (number(it, "changes"), number(it, "last")));
        let Some(planner) = best.map(|it| it.0.clone()) else {
            return plan;
        };
        // The primary's watch has become its plan, and has ended if that has failed.
        if plan.is_err() {
            servers.query(&shard.primary, &["UNDO", "WATCH"])?;
        }
        let sent = servers
            .query(&planner, &["UNDO", "WATCH"])
            .and_then(|_| self.send(servers, &planner));
        match sent.and_then(|()| receive(servers, index, &planner)) {
            Ok(better) if has_more(&better.reply) => Ok(better),
            _ => plan,
        }
    }
}
