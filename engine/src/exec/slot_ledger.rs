//! Journals the [ledger](crate::cluster::ledger) of the slots that are changing hands, which is a part of the data.

use super::parts::Parts;
use crate::cluster::ledger;

/// Whether this primary has the newest data of its shard. With `min-replicas-to-ack` that is certain only when its
/// replicas follow it, and not while it follows another server itself: right after its election, or to fetch data.
pub(crate) fn leads(parts: &Parts) -> bool {
    let is_elected = || parts.cluster.as_ref().is_some_and(|c| !c.is_replica());
    let is_unready = || parts.replication.following() && is_elected();
    parts.config.min_replicas_to_ack == 0 || parts.replication.has_quorum() && !is_unready()
}

/// After `CLUSTER SETSLOT`: replicas get the slot's mark before anything that follows from it.
pub(crate) fn journal_marks(parts: &mut Parts) {
    if !parts.in_cluster().is_replica() && leads(parts) && !parts.is_data_frozen() {
        journal_ledger(parts);
    }
}

/// Journals the ledger if it has changed. Returns the offset that has to be safe for it.
pub(crate) fn journal_ledger(parts: &mut Parts) -> u64 {
    let change = parts.in_cluster_mut().ledger_mut().take_change();
    if let Some(text) = change.filter(|_| parts.keyspace.effects.wanted) {
        let journal = &mut parts.keyspace.journal;
        journal.append_command(&ledger::command(&text));
        parts.replication.request_acks();
    }
    parts.keyspace.journal.data_end()
}
