//! Where a cluster's keys are. Two equal readings show that no key has moved between its primaries meanwhile.

use super::failure::Outcome;
use super::link::info_field;
use super::members::Cluster;
use super::moves::whole;
use super::node::Node;
use super::view::Entry;
use crate::slot::SLOTS;

/// One reading.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Placement(Vec<Holding>);

/// What one primary says of itself.
#[derive(Debug, PartialEq, Eq)]
struct Holding {
    /// Another one after a restart, which may have lost keys.
    run_id: Option<String>,
    /// The primary's role, slots and open slots, and its epoch, which shows a slot that has left and come back.
    entry: Entry,
    /// A migration that has failed leaves no other trace, but its target had copies of keys for a while.
    migrations: Vec<String>,
    /// How many keys it has in each slot that it is giving away or does not own. Keys leave these without other change.
    leaving_keys: Vec<u64>,
}

impl Placement {
    /// Asks the nodes that were primaries when the cluster was loaded.
    pub(crate) fn read(cluster: &Cluster) -> Outcome<Placement> {
        let holdings = cluster.primaries().map(|(_, node)| Holding::read(node));
        Ok(Placement(holdings.collect::<Outcome<_>>()?))
    }

    /// Why the primaries of this reading do not have each key exactly once, if that is so.
    pub(crate) fn obstacle(&self, cluster: &Cluster) -> Outcome<Option<String>> {
        if cluster.lacks_a_shard() {
            return Ok(Some("a primary that has slots does not answer".into()));
        }
        let mut claims = 0;
        for ((_, node), holding) in cluster.primaries().zip(&self.0) {
            if holding.entry != node.entry || whole::is_busy(node)? {
                return Ok(Some(format!("slots of {node} are moving")));
            }
            claims += node.slots.len();
        }
        let has_rivals = claims + cluster.uncovered().len() > SLOTS.into();
        Ok(has_rivals.then(|| "several primaries claim the same slot".into()))
    }
}

impl Holding {
    fn read(node: &Node) -> Outcome<Holding> {
        let migrations = whole::migration_names(node)?;
        let entry = node.view()?.myself;
        let may_leave = |slot: &u16| {
            entry.migrating.contains_key(slot)
                || !node.slots.contains(slot) && !entry.importing.contains_key(slot)
        };
        let slots: Vec<u16> = (0..SLOTS).filter(may_leave).collect();
        Ok(Holding {
            run_id: info_field(&node.link.text("INFO server")?, "run_id").map(String::from),
            leaving_keys: node.key_counts(&slots)?,
            entry,
            migrations,
        })
    }
}
