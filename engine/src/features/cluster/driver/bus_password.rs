//! The password between the nodes of a cluster: which ones the bus asks for, and when a node may log in at another.

use alloc::vec::Vec;

use crate::engine::Engine;
use crate::face::{Address, ConnId, Now};
use crate::features::peers::driver::links::{LinkKind, Unconfirmed};
use crate::features::peers::peer_keys;
use crate::features::settings::state::members_user;

impl Engine {
    /// Tells the cluster the current passwords. Called when the configuration changes, and before each new link of the bus.
    pub(crate) fn update_bus_keys(&mut self, now: Now) {
        if self.state.cluster.is_some() {
            let (config, acl, meet) = (&self.state.config, &self.state.acl, b"cluster|meet");
            let settings = &self.state.group.settings;
            let is_withdrawn =
                settings.have_withdrawn(acl, members_user(config), &config.masterauth);
            let keys = (!peer_keys::needs_none(config, acl, meet)).then(|| {
                let masterauth = if is_withdrawn {
                    &[][..]
                } else {
                    &config.masterauth[..]
                };
                let mut keys = peer_keys::accepted(masterauth, acl, meet);
                // A node that was away while the password changed may return at another address.
                keys.extend(settings.keys().filter_map(peer_keys::of_password));
                keys
            });
            self.with_cluster(now, |cluster| cluster.set_keys(now, keys));
        }
    }

    /// Notes a new link on which this node will send its password or its users, if the bus has to confirm who is at that address.
    pub(crate) fn guard_login(&mut self, conn: ConnId, (host, port): (&str, u16), kind: LinkKind) {
        let logs_in = matches!(
            kind,
            LinkKind::Primary | LinkKind::PrimarySnapshot | LinkKind::Call
        );
        let state = &self.state;
        if logs_in
            && !(state.config.password_for_peers().is_empty() && state.group.settings.is_empty())
            && (state.cluster.as_ref()).is_some_and(|cluster| cluster.must_confirm(host, port))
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
    pub(crate) fn holds_for_confirmation(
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
    pub(crate) fn release_confirmed(&mut self, now: Now) {
        let Some(cluster) = &self.state.cluster else {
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
