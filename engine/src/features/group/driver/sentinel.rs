//! Makes a member of a group a sentinel for its clients: gives it the command, and publishes the messages.

use crate::client::Scope;
use crate::engine::Engine;
use crate::executor::table::Index;
use crate::face::Now;
use crate::features::pubsub;

impl Engine {
    /// For a server that is given `group` while it runs.
    pub(crate) fn add_commands_of_members(&mut self) {
        let parts = &mut self.parts;
        if parts.config.declares_group() && parts.index.find_original(b"sentinel").is_none() {
            parts.index = Index::of_member(&parts.config.renamed_commands);
            (parts.stats.commands).resize_with(parts.index.all().len(), Default::default);
            parts.acl.reveal_commands();
        }
    }

    /// Each member tells its own subscribers what it sees, so nothing of this is journalled.
    pub(crate) fn announce_group(&mut self, now: Now) {
        let parts = &mut self.parts;
        let group = parts.replication.group();
        for (channel, message) in (parts.announced).update(now, group, &parts.config.group_name) {
            let (channel, message) = (channel.as_bytes(), message.as_bytes());
            pubsub::deliver(parts, None, now, Scope::Channel, channel, message);
        }
    }
}
