//! Connections: opening, accepting and closing them, and routing their bytes.

use alloc::boxed::Box;
use alloc::string::String;

use super::Engine;
use crate::client::{Blocked, Pending, Session, alert};
use crate::engine::admission;
use crate::executor::execute::Watching;
use crate::face::{Address, ConnId, Effect, Listener, Now};
use crate::features::forwarding::state::relays::BATCH_BYTES;
use crate::features::long_commands::LongWork;
use crate::features::peers::driver::links::LinkKind;
use crate::features::{forwarding, memcached};

/// For this many milliseconds after its last request, a client that has closed its side waits for the disk or for replicas.
/// They may never answer, and clients that have given up must not pile up meanwhile.
const HALF_CLOSED_MS: u64 = 5000;

impl Engine {
    /// Opens a connection.
    pub(crate) fn open_link(&mut self, host: String, port: u16, kind: LinkKind) -> ConnId {
        let conn = self.links.next_id();
        self.connect(conn, host, port, kind);
        conn
    }

    /// Opens a connection whose ID its user has chosen.
    pub(crate) fn connect(&mut self, conn: ConnId, host: String, port: u16, kind: LinkKind) {
        self.links.add(conn, kind);
        self.guard_login(conn, (&host, port), kind);
        self.require_proof(conn, &host, port, kind);
        let config = &self.state.config;
        let tls = match kind {
            LinkKind::Primary | LinkKind::PrimarySnapshot | LinkKind::Sentinel => {
                config.tls_replication
            }
            LinkKind::Call if config.declares_group() => config.tls_replication,
            // Keys are migrated to another node of the cluster.
            LinkKind::Bus | LinkKind::Target | LinkKind::Call => config.tls_cluster,
        };
        self.state.pending.outbox.push_back(Effect::Connect {
            conn,
            host,
            port,
            tls,
        });
    }

    /// Closes a connection of any kind, at once.
    pub(crate) fn close(&mut self, conn: ConnId) {
        self.group.proofs.forget(conn);
        if self.links.remove(conn) == Some(LinkKind::Primary) {
            // Discard what it has sent and we have not applied: it must not mix with the next primary's stream.
            self.end_stream();
        }
        self.remove_client(conn);
        self.state.pending.outbox.push_back(Effect::Close { conn });
    }

    /// Closes the connections that commands and limits have marked for closing.
    pub(crate) fn close_marked_clients(&mut self, now: Now) {
        while let Some(conn) = self.state.sessions.clients.next_doomed() {
            if self.is_link(conn) || self.state.sessions.clients.get(conn).is_some() {
                self.closed(now, conn, "");
                if !conn.is_remote() {
                    self.state.pending.outbox.push_back(Effect::Close { conn });
                }
            }
        }
    }

    pub(crate) fn connected(&mut self, now: Now, conn: ConnId, peer: &Address, local: &Address) {
        self.group.hellos.on_connected(conn, peer);
        if self.holds_for_confirmation(now, conn, (peer, local))
            || self.asks_for_proof(conn, peer, local)
        {
            return;
        }
        match self.links.kind(conn) {
            None => {}
            Some(LinkKind::Primary | LinkKind::PrimarySnapshot) => {
                self.links.opened(conn, peer, local);
                self.state
                    .replication
                    .connected(now, &mut self.state.keyspace.journal, conn);
            }
            Some(LinkKind::Bus) => self.bus_connected(now, conn, peer, local),
            Some(LinkKind::Sentinel) => self.sentinel_connected(now, conn, peer, local),
            Some(LinkKind::Call | LinkKind::Target) => self.state.calls.on_connected(conn),
        }
    }

    pub(crate) fn closed(&mut self, now: Now, conn: ConnId, reason: &str) {
        if self.links.kind(conn) == Some(LinkKind::Primary) {
            self.catch_up_with_stream(now);
        }
        self.group.proofs.forget(conn);
        let kind = self.links.remove(conn);
        self.remove_client(conn);
        if kind == Some(LinkKind::Bus) {
            self.with_cluster(now, |cluster| cluster.on_closed(now, conn));
        } else if kind == Some(LinkKind::Sentinel) {
            self.with_sentinel(now, |sentinel| sentinel.on_closed(now, conn, reason));
        } else if kind == Some(LinkKind::Call) {
            self.state.calls.on_closed(conn, reason);
        } else if kind == Some(LinkKind::Target) {
            self.state.calls.on_closed(conn, reason);
            self.read_targets(now);
        } else {
            self.state
                .replication
                .closed(now, &mut self.state.keyspace.journal, conn, reason);
            // (What has arrived may still have to be applied.)
            if kind == Some(LinkKind::Primary) && !self.state.replication.link_up() {
                self.end_stream();
            }
        }
    }

    /// Whether a client waits for the server's own work, which Redis does before it reads on: for a long command, a
    /// snapshot or a sync, but not for keys or the end of a pause. If the client closes its side of the connection,
    /// report that only afterwards: it expects its requests to be executed and answered. Ask between two turns.
    pub fn works_for(&self, conn: ConnId) -> bool {
        let state = &self.state;
        let Some(session) = state.sessions.clients.get(conn) else {
            return false;
        };
        let is_patient = self.now.mono_ms() < session.active_ms + HALF_CLOSED_MS;
        self.holds_up(conn)
            || state.suspended.runs_for(conn)
            || match session.blocked.as_deref() {
                None => is_patient && session.out.waits_for().is_some(),
                Some(Blocked::Keys(_) | Blocked::Script | Blocked::Wait { .. }) => false,
                Some(Blocked::Pending(reason)) => match reason {
                    Pending::Backup | Pending::Migrate | Pending::Reload | Pending::Save => true,
                    Pending::AclFile
                    | Pending::ConfigRewrite
                    | Pending::ConfigSet
                    | Pending::History
                    | Pending::StateFile => is_patient,
                    Pending::Forwarded => is_patient && state.forwarding.works_for(conn),
                    Pending::Cluster | Pending::Group | Pending::Shutdown => false,
                },
                Some(Blocked::Postponed(..)) => {
                    state.is_in_foreground_save()
                        || self.files.save_wanted
                        || session.memcached.cursor.is_some()
                        || is_patient && session.must_read_first()
                }
                Some(Blocked::Steps) => true,
            }
    }

    /// Whether requests that a client has sent are waiting for a long command, for memory or for the next turn, and for
    /// nothing else.
    #[inline]
    pub(crate) fn holds_up(&self, conn: ConnId) -> bool {
        let clients = &self.state.sessions.clients;
        (!self.state.long.is_empty()
            || clients.resuming()
            || self
                .state
                .is(crate::executor::server_state::Conditions::BACKPRESSURE))
            && (clients.get(conn)).is_some_and(|session| session.is_held_up)
    }

    /// Whether a client has sent enough behind a request that is being forwarded.
    #[inline]
    pub(crate) fn has_forwarding_backlog(&self, conn: ConnId) -> bool {
        self.state.forwarding.works_for(conn)
            && (self.state.sessions.clients.get(conn)).is_some_and(|s| s.query.len() >= BATCH_BYTES)
    }

    /// Whether a long command is going on in steps.
    #[inline]
    pub fn has_long_command(&self) -> bool {
        !self.state.long.is_empty()
    }

    /// Whether a connection is a link between servers, not a client's.
    pub(crate) fn is_link(&self, conn: ConnId) -> bool {
        self.links.kind(conn).is_some()
    }

    /// Receives bytes of a link between servers; ignores other connections.
    pub(crate) fn receive_link(&mut self, conn: ConnId, bytes: &[u8]) {
        match self.links.kind(conn) {
            None => {}
            // (A server says nothing before it is asked.)
            Some(_) if self.links.unconfirmed.contains_key(&conn) => {}
            Some(_) if self.group.proofs.is_due(conn) => self.receive_proof(self.now, conn, bytes),
            Some(LinkKind::Primary | LinkKind::PrimarySnapshot) => {
                self.state.stats.replication_in += bytes.len() as u64;
                self.state.replication.receive(
                    self.now,
                    &mut self.state.keyspace.journal,
                    conn,
                    bytes,
                );
                self.run_replication_actions(self.now);
            }
            Some(LinkKind::Bus) => {
                let now = self.now;
                self.with_cluster(now, |cluster| cluster.on_bytes(now, conn, bytes));
                self.release_confirmed(now);
            }
            Some(LinkKind::Sentinel) => {
                let now = self.now;
                self.with_sentinel(now, |sentinel| sentinel.on_received(now, conn, bytes));
            }
            Some(LinkKind::Target) => {
                self.state.suspended.transfers.on_progress(conn, self.now);
                self.state.calls.on_bytes(conn, bytes);
                self.read_targets(self.now);
            }
            Some(LinkKind::Call) => self.state.calls.on_bytes(conn, bytes),
        }
    }

    pub(crate) fn accepted(
        &mut self,
        now: Now,
        conn: ConnId,
        listener: Listener,
        peer: Address,
        local: Address,
    ) {
        let state = &mut self.state;
        let bus = state.cluster.as_ref().map_or(0, |c| c.connections());
        let refusal = admission::refusal(
            &state.config,
            state.acl.is_open() && !self.group.hellos.leads_to(&peer),
            &peer,
            state.sessions.clients.len() - state.forwarding.remotes.len(),
            bus,
        );
        let id = state.sessions.clients.take_id();
        let needs_password = admission::needs_password(&state.config, listener, &local);
        let mut session = Session::new(id, conn, listener, peer, local, now);
        session.needs_password = needs_password;
        match refusal {
            Some(error) => {
                state.stats.rejected_connections += 1;
                match listener {
                    Listener::Memcached => memcached::refuse_connection(&mut session.out, error),
                    _ => session.out.error(error),
                }
                session.set(alert::CLOSING, true);
            }
            None => {
                state.stats.connections += 1;
                crate::features::acl::permission::begin(&state.acl, &mut session);
                state.group.settings.logins.note(&session, || None);
            }
        }
        state.sessions.clients.add(session);
        state.sessions.clients.queue_output(conn);
        forwarding::note_change(state, conn);
    }

    pub(crate) fn remove_client(&mut self, conn: ConnId) {
        let Some(mut session) = self.state.sessions.clients.remove(conn) else {
            return;
        };
        if session.is(alert::TUNNEL) {
            self.end_tunnel(conn);
        } else if conn.is_remote() {
            let state = &mut self.state;
            let has_writes = (state.forwarding.receipts).has_unmarked(&state.keyspace.journal);
            let remotes = &mut state.forwarding.remotes;
            forwarding::remote::on_removed(remotes, &state.suspended, &session, has_writes);
        }
        let transaction = self.state.suspended.transaction.as_mut();
        match transaction.filter(|t| t.conn == conn && t.gone.is_none()) {
            // A transaction that has begun is completed without its client.
            Some(transaction) => {
                session.blocked = None;
                transaction.gone = Some(session);
            }
            None => self.release_session(session),
        }
    }

    /// Releases what a closed session holds: its transaction, blocked command, subscriptions, MONITOR and tracking.
    pub(crate) fn release_session(&mut self, mut session: Box<Session>) {
        crate::executor::execute::discard(&mut Watching!(self.state), &mut session);
        (self.state.sessions).cancel_wait(&mut self.state.keyspace.watches.waits, &mut session);
        crate::features::long_commands::forget(&mut LongWork!(self.state), session.conn);
        forwarding::forget(
            &mut self.state.forwarding,
            &mut self.state.calls,
            session.conn,
        );
        self.state.group.settings.logins.forget(session.conn);
        (self.state.undo).forget(&mut self.state.keyspace, session.id);
        crate::features::pubsub::forget(
            &mut self.state.sessions,
            &mut self.state.keyspace,
            &mut session,
        );
        crate::features::monitoring::monitor::forget(&mut self.state.sessions, &mut session);
        crate::features::tracking::forget(&mut self.state.keyspace.watches.tracking, &mut session);
    }
}
