//! The password between the nodes of a cluster: which ones the bus asks for, and when a node may log in at another.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use super::Engine;
use super::links::{LinkKind, Unconfirmed};
use crate::acl::{Acl, User, UserId};
use crate::cluster::Key;
use crate::config::Config;
use crate::face::{Address, ConnId, Now};

/// The passwords that admit a node to the bus: `masterauth`, and those of the users who may send CLUSTER MEET, beginning
/// with `default`. `None` if the server has no password, or if anybody may send that command and there is no `masterauth`
/// to protect.
fn bus_keys(config: &Config, acl: &Acl) -> Option<Vec<Key>> {
    let meet = acl.catalogue().find(b"cluster|meet")?;
    let may_meet = |user: &&User| {
        let mut selectors = core::iter::once(user.root()).chain(user.selectors());
        user.is_enabled() && selectors.any(|selector| selector.permits_command(meet))
    };
    let users = || acl.by_id().map(|(_, user)| user);
    let is_open = (acl.user(UserId::DEFAULT).filter(may_meet)).is_some_and(User::needs_no_password)
        || users().all(|user| user.passwords().next().is_none());
    if is_open && config.masterauth.is_empty() {
        return None;
    }
    let mut peer = User::new(false);
    peer.set_password(&config.masterauth);
    let holders = core::iter::once(&peer).chain(users().filter(may_meet));
    let mut seen = BTreeSet::new();
    let keys = holders.flat_map(User::passwords).map(Key);
    Some(keys.filter(|key| seen.insert(key.clone())).collect())
}

impl Engine {
    /// Tells the cluster the current passwords. Called when the configuration changes, and before each new link of the bus.
    pub(super) fn update_bus_keys(&mut self, now: Now) {
        if self.parts.cluster.is_some() {
            let keys = bus_keys(&self.parts.config, &self.parts.acl);
            self.with_cluster(now, |cluster| cluster.set_keys(now, keys));
        }
    }

    /// Notes a new link on which this node will send its password, if the bus has to confirm who is at that address.
    pub(super) fn guard_login(&mut self, conn: ConnId, (host, port): (&str, u16), kind: LinkKind) {
        let logs_in = matches!(
            kind,
            LinkKind::Primary | LinkKind::PrimarySnapshot | LinkKind::Call
        );
        let parts = &self.parts;
        if logs_in
            && !parts.config.password_for_peers().is_empty()
            && (parts.cluster.as_ref()).is_some_and(|cluster| cluster.must_confirm(host, port))
        {
            let link = Unconfirmed {
                host: host.into(),
                port,
                established: None,
            };
            self.links.unconfirmed.insert(conn, link);
        }
    }

    /// A link is established. True if its user is not to know that before the member there has answered on the bus.
    pub(super) fn holds_for_confirmation(
        &mut self,
        now: Now,
        conn: ConnId,
        (peer, local): (&Address, &Address),
    ) -> bool {
        let Some(link) = self.links.unconfirmed.get_mut(&conn) else {
            return false;
        };
        link.established = Some((now.mono_ms(), peer.clone(), local.clone()));
        let (host, port) = (link.host.clone(), link.port);
        self.with_cluster(now, |cluster| cluster.confirm(now, &host, port));
        true
    }

    /// Hands the links that the bus has confirmed to their users.
    pub(super) fn release_confirmed(&mut self, now: Now) {
        let Some(cluster) = &self.parts.cluster else {
            return;
        };
        let is_confirmed = |_: &ConnId, link: &mut Unconfirmed| {
            (link.established.as_ref())
                .is_some_and(|(at_ms, ..)| cluster.has_confirmed(&link.host, link.port, *at_ms))
        };
        let confirmed = self.links.unconfirmed.extract_if(.., is_confirmed);
        let confirmed: Vec<_> = confirmed
            .filter_map(|(conn, link)| Some((conn, link.established?)))
            .collect();
        for (conn, (_, peer, local)) in confirmed {
            self.connected(now, conn, &peer, &local);
            self.run_replication_actions(now);
        }
    }
}
