//! Moves slots as a whole, with `CLUSTER MIGRATESLOTS`. The nodes do the work; this orders it and waits.

use crate::cluster::failure::{Failure, Outcome};
use crate::cluster::node::Node;
use crate::cluster::slots::{self, Slots};
use crate::cluster::wait::Waiting;
use crate::resp::Value;

const LIST: &str = "CLUSTER GETSLOTMIGRATIONS";

/// Parts of errors by which a server refuses a user. MIGRATE may still work, since it logs in as the tool does.
const REFUSALS: [&str; 3] = ["NOAUTH", "WRONGPASS", "NOPERM"];

/// How a migration has ended, unless it has failed.
pub(crate) enum Ending {
    Moved,
    /// The migration could not begin, for this reason.
    NotPermitted(String),
}

/// What a node says of one of its migrations.
struct Report {
    name: String,
    is_export: bool,
    first_slot: Option<u16>,
    state: String,
    message: String,
}

/// Moves these slots, which are in ascending order. The time depends on the data, so it has no limit.
pub(crate) fn migrate(source: &Node, target: &Node, slots: &[u16]) -> Outcome<Ending> {
    let (ranges, id) = (slots::range_arguments(slots), target.id());
    let order = format!("CLUSTER MIGRATESLOTS SLOTSRANGE {ranges} NODE {id}");
    match source.link.run(&order) {
        Err(Failure::Refused { reply, .. }) if is_refusal(&reply) => {
            return Ok(Ending::NotPermitted(reply));
        }
        other => other?,
    };
    let what = format!("slots {} from {source} to {target}", slots::text(slots));
    let reason = match wait_for_end(source, target, slots, &what)? {
        Some(report) if report.state == "success" => return Ok(Ending::Moved),
        Some(report) if is_refusal(&report.message) => {
            return Ok(Ending::NotPermitted(report.message));
        }
        Some(report) => report.message,
        // The source keeps no reports, if cluster-slot-migration-log-max-len says so.
        None if claims_all(target, slots)? => return Ok(Ending::Moved),
        None => "the log of the source says why".into(),
    };
    Err(Failure::Stdout(format!(
        "[ERR] Could not move {what}: {reason}"
    )))
}

/// Whether the node takes part in a migration that a server leads.
pub(crate) fn is_busy(node: &Node) -> Outcome<bool> {
    Ok(reports_if_kept(node)?.iter().any(Report::is_running))
}

/// The names of the migrations that the node remembers, whether they run or have ended.
pub(crate) fn migration_names(node: &Node) -> Outcome<Vec<String>> {
    let reports = reports_if_kept(node)?.into_iter();
    Ok(reports.map(|report| report.name).collect())
}

fn reports_if_kept(node: &Node) -> Outcome<Vec<Report>> {
    match reports(node) {
        // The node does not know the command.
        Err(Failure::Refused { .. }) => Ok(Vec::new()),
        other => other,
    }
}

fn wait_for_end(
    source: &Node,
    target: &Node,
    slots: &[u16],
    what: &str,
) -> Outcome<Option<Report>> {
    let is_ours = |report: &Report| report.is_export && report.first_slot == slots.first().copied();
    let mut waiting = Waiting::begin();
    loop {
        match reports(source)?.into_iter().find(is_ours) {
            Some(report) if report.is_running() => {
                // A source that has offered the slots waits for ever for a target that is gone.
                target.serves()?;
                waiting.pause(&format!("moving {what}: {}", report.state));
            }
            ended => return Ok(ended),
        }
    }
}

/// The newest first.
fn reports(node: &Node) -> Outcome<Vec<Report>> {
    let reply = node.link.run(LIST)?;
    let parsed = |items: &[Value]| items.iter().map(Report::parse).collect();
    (reply.items().and_then(parsed)).ok_or_else(|| node.link.odd_reply(LIST))
}

fn claims_all(node: &Node, slots: &[u16]) -> Outcome<bool> {
    let own: Slots = node.view()?.myself.slots().collect();
    Ok(slots.iter().all(|slot| own.contains(slot)))
}

fn is_refusal(error: &str) -> bool {
    REFUSALS.iter().any(|word| error.contains(word))
}

impl Report {
    fn parse(fields: &Value) -> Option<Report> {
        let text = |name: &str| fields.field(name)?.text();
        let ranges = text("slot_ranges")?;
        let first_slot = ranges.split(|c: char| !c.is_ascii_digit()).next()?;
        Some(Report {
            name: text("name")?,
            is_export: text("operation")? == "EXPORT",
            first_slot: first_slot.parse().ok(),
            state: text("state")?,
            message: text("message").unwrap_or_default(),
        })
    }

    fn is_running(&self) -> bool {
        !matches!(&*self.state, "success" | "failed" | "cancelled")
    }
}
