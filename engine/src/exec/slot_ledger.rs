//! The [ledger](crate::cluster::ledger) of the slots that are changing hands is a part of the data: it is journalled and
//! loaded with that.

use super::parts::{Conditions, Parts};
use crate::cluster::{Cluster, DataState, ledger};
use crate::config::Config;
use crate::data::keyspace::Keyspace;
use crate::face::{LogLevel, Now};
use crate::replication::Replication;

/// Whether this primary has the newest data of its shard. With `min-replicas-to-ack` that is certain only when its
/// replicas follow it, and not while it follows another server itself: right after its election, or to fetch data. With
/// `group-shards` it has to lead.
pub(crate) fn has_newest_data(
    config: &Config,
    replication: &Replication,
    cluster: Option<&Cluster>,
) -> bool {
    let is_elected = || cluster.is_some_and(|c| !c.is_replica());
    let is_unready = || replication.following() && is_elected();
    let group = replication.declared_group();
    if group.is_active() {
        return !is_elected() || group.is_established();
    }
    config.min_replicas_to_ack == 0 || replication.has_quorum() && !is_unready()
}

/// [`has_newest_data`] for this server.
pub(crate) fn leads(parts: &Parts) -> bool {
    has_newest_data(&parts.config, &parts.replication, parts.cluster.as_deref())
}

/// After `CLUSTER SETSLOT`: replicas get the slot's mark before anything that follows from it.
pub(crate) fn journal_marks(parts: &mut Parts) {
    let may_journal = leads(parts) && !parts.is_data_frozen();
    if let Some(cluster) = (parts.cluster.as_deref_mut()).filter(|c| may_journal && !c.is_replica())
    {
        journal_ledger(cluster, &mut parts.keyspace, &mut parts.replication);
    }
}

/// Journals the ledger if it has changed. Returns the offset that has to be safe for it.
pub(crate) fn journal_ledger(
    cluster: &mut Cluster,
    keyspace: &mut Keyspace,
    replication: &mut Replication,
) -> u64 {
    let change = cluster.ledger_mut().take_change();
    if let Some(text) = change.filter(|_| keyspace.effects.wanted) {
        let journal = &mut keyspace.journal;
        journal.append_command(&ledger::command(&text));
        replication.request_acks();
    }
    keyspace.journal.data_end()
}

/// What the cluster has to know about the data.
pub(crate) fn data_state(parts: &Parts) -> DataState {
    match parts.is(Conditions::LOADING) {
        true => DataState::Loading,
        false if leads(parts) => DataState::Current,
        false => DataState::Unconfirmed,
    }
}

/// Takes the ledger that our files have.
pub(crate) fn load_ledger(parts: &mut Parts, text: &[u8]) {
    if let Some(cluster) = &mut parts.cluster
        && !cluster.ledger_mut().load(text)
    {
        let text = "The data has an invalid list of the slots that are changing hands";
        parts.log(LogLevel::Warning, text);
    }
}

/// Takes the ledger that another node has sent. One that has been elected may still get the last data of its shard.
pub(crate) fn receive_ledger(parts: &mut Parts, now: Now, text: &[u8]) {
    load_ledger(parts, text);
    if let Some(cluster) = parts
        .cluster
        .as_mut()
        .filter(|cluster| !cluster.is_replica())
    {
        cluster.inherit_open_slots(now);
    }
}
