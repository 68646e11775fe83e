//! The [ledger](crate::cluster::ledger) of the slots that are changing hands is a part of the data: it is journalled and
//! loaded with that.

use crate::cluster::{Cluster, DataState, ledger};
use crate::data::keyspace::Keyspace;
use crate::executor::server_state::{Conditions, ServerState};
use crate::face::{LogLevel, Now};
use crate::replication::Replication;

/// Whether this node may take its data for its shard's newest. With `group-shards`, a primary has to lead for that.
pub(crate) fn has_newest_data(replication: &Replication, cluster: Option<&Cluster>) -> bool {
    let group = replication.group();
    !group.is_active() || cluster.is_none_or(Cluster::is_replica) || group.is_established()
}

/// [`has_newest_data`] for this server.
pub(crate) fn leads(state: &ServerState) -> bool {
    has_newest_data(&state.replication, state.cluster.as_deref())
}

/// After `CLUSTER SETSLOT`: replicas get the slot's mark before anything that follows from it.
pub(crate) fn journal_marks(state: &mut ServerState) {
    let may_journal = leads(state) && !state.is_data_frozen();
    if let Some(cluster) = (state.cluster.as_deref_mut()).filter(|c| may_journal && !c.is_replica())
    {
        journal_ledger(cluster, &mut state.keyspace, &mut state.replication);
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
pub(crate) fn data_state(state: &ServerState) -> DataState {
    match state.is(Conditions::LOADING) {
        true => DataState::Loading,
        false if leads(state) => DataState::Current,
        false => DataState::Unconfirmed,
    }
}

/// Takes the ledger that our files have.
pub(crate) fn load_ledger(state: &mut ServerState, text: &[u8]) {
    if let Some(cluster) = &mut state.cluster
        && !cluster.ledger_mut().load(text)
    {
        let text = "The data has an invalid list of the slots that are changing hands";
        state.log(LogLevel::Warning, text);
    }
}

/// Takes the ledger that another node has sent. One that has been elected may still get the last data of its shard.
pub(crate) fn receive_ledger(state: &mut ServerState, now: Now, text: &[u8]) {
    load_ledger(state, text);
    if let Some(cluster) = state
        .cluster
        .as_mut()
        .filter(|cluster| !cluster.is_replica())
    {
        cluster.inherit_open_slots(now);
    }
}
