//! Makes a member of a group a sentinel for its clients: gives it the command, and publishes the messages.

use crate::client::Scope;
use crate::engine::Engine;
use crate::executor::delivery::Delivery;
use crate::executor::table::Index;
use crate::face::Now;
use crate::features::pubsub;

impl Engine {
    /// For a server that is given `group` while it runs.
    pub(crate) fn add_commands_of_members(&mut self) {
        let state = &mut self.state;
        if state.config.declares_group() && state.index.find_original(b"sentinel").is_none() {
            state.index = Index::of_member(&state.config.renamed_commands);
            (state.stats.commands).resize_with(state.index.all().len(), Default::default);
            state.acl.reveal_commands();
            self.take_client_ids_of_member();
        }
    }

    /// Each member tells its own subscribers what it sees, so nothing of this is journalled.
    pub(crate) fn announce_group(&mut self, now: Now) {
        let state = &mut self.state;
        let group = state.replication.group();
        for (channel, message) in
            (state.group.announced).update(now, group, &state.config.group_name)
        {
            let (channel, message) = (channel.as_bytes(), message.as_bytes());
            pubsub::deliver(
                &mut Delivery!(state),
                None,
                now,
                Scope::Channel,
                channel,
                message,
            );
        }
    }
}
