//! The [ledger](crate::cluster::ledger) of the slots that are changing hands is a part of the data: it is journalled and
//! loaded with that.

use alloc::boxed::Box;

use crate::cluster::{Cluster, DataState, ledger};
use crate::config::Config;
use crate::data::keyspace::Keyspace;
use crate::executor::server_state::{Conditions, PendingWork};
use crate::executor::state::view::view;
use crate::face::{LogLevel, Now};
use crate::replication::Replication;

view! {
    /// What loading the ledger needs.
    pub(crate) struct Ledger {
        reads { config: Config }
        writes { cluster: Option<Box<Cluster>>, pending: PendingWork }
    }
}

/// Whether this node may take its data for its shard's newest. With `group-shards`, a primary has to lead for that.
pub(crate) fn has_newest_data(replication: &Replication, cluster: Option<&Cluster>) -> bool {
    let group = replication.group();
    !group.is_active() || cluster.is_none_or(Cluster::is_replica) || group.is_established()
}

/// After `CLUSTER SETSLOT`: replicas get the slot's mark before anything that follows from it. The data must not be frozen.
pub(crate) fn journal_marks(
    cluster: Option<&mut Cluster>,
    keyspace: &mut Keyspace,
    replication: &mut Replication,
) {
    if let Some(cluster) = cluster
        && !cluster.is_replica()
        && has_newest_data(replication, Some(cluster))
    {
        journal_ledger(cluster, keyspace, replication);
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
pub(crate) fn data_state(
    conditions: Conditions,
    replication: &Replication,
    cluster: Option<&Cluster>,
) -> DataState {
    match conditions.intersects(Conditions::LOADING) {
        true => DataState::Loading,
        false if has_newest_data(replication, cluster) => DataState::Current,
        false => DataState::Unconfirmed,
    }
}

/// Loads the ledger from our files.
pub(crate) fn load_ledger(cx: &mut Ledger<'_>, text: &[u8]) {
    if let Some(cluster) = cx.cluster
        && !cluster.ledger_mut().load(text)
    {
        let text = "The data has an invalid list of the slots that are changing hands";
        cx.pending.log(cx.config, LogLevel::Warning, text);
    }
}

/// Loads the ledger that another node has sent. A node that has been elected may still get the last data of its shard.
pub(crate) fn receive_ledger(cx: &mut Ledger<'_>, now: Now, text: &[u8]) {
    load_ledger(cx, text);
    if let Some(cluster) = cx.cluster.as_mut().filter(|cluster| !cluster.is_replica()) {
        cluster.inherit_open_slots(now);
    }
}
