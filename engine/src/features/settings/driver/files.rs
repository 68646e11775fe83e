//! What `ACL LOAD` and SIGHUP do to the settings of a group or cluster.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use crate::acl::{Acl, DEFAULT};
use crate::client::Pending;
use crate::engine::Engine;
use crate::face::ConnId;
use crate::features::settings::commands::{self, Change, may_journal};
use crate::features::settings::state::Reply;
use crate::features::settings::state::record::Item;

impl Engine {
    /// Before a reload of edited files: the change of the items that the group has set, if this server leads. Otherwise the
    /// next start would undo the edit.
    pub(crate) fn begin_edit(&self) -> Option<Change> {
        let entries = self.state.group.settings.whole().entries;
        let items = entries.into_iter().map(|(item, _)| item);
        (may_journal(&self.state) || self.state.group.settings.are_of_cluster)
            .then(|| Change::of(&self.state, items))
    }

    /// After that reload.
    pub(crate) fn end_edit(&mut self, change: Option<Change>) {
        if let Some(change) = change {
            (change.only_differences(&self.state)).share(&mut self.state, 0, self.now);
        }
    }

    /// Before `ACL LOAD` replaces the users of a group by `fresh`.
    ///
    /// # Errors
    /// It must not do so.
    pub(crate) fn begin_load_for_group(&self, fresh: &Acl) -> Result<Change, Vec<u8>> {
        let state = &self.state;
        if !state.group.settings.are_of_cluster {
            if !may_journal(state) {
                return Err(b"The group's leader is changing, paused or busy: try again".into());
            }
            commands::keep_members_in(state, fresh)?;
        }
        let names = BTreeSet::from_iter(state.acl.iter().chain(fresh.iter()).map(|(name, _)| name));
        // The members' files go on giving `default` its password, unless this one changes it.
        let stays =
            |name: &[u8]| name == DEFAULT && state.acl.default_user() == fresh.default_user();
        let names = names.into_iter().filter(|name| !stays(name));
        let roles = BTreeSet::from_iter(state.acl.roles().chain(fresh.roles()).map(|it| it.0));
        let roles = roles.into_iter().map(|name| Item::Role(name.into()));
        let users = names.map(|name| Item::User(name.into()));
        Ok(Change::of(state, roles.chain(users)))
    }

    /// Has the client of that `ACL LOAD` wait for the members.
    pub(crate) fn await_loaded_users(&mut self, conn: ConnId) {
        let state = &mut self.state;
        if let Some(mut session) = state.sessions.clients.take(conn) {
            if session.awaits(Pending::AclFile) {
                commands::await_members(state, &mut session, Reply::Ok);
            }
            state.sessions.clients.put(session);
        }
    }
}
