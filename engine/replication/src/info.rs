//! Replication in INFO and ROLE.

use super::primary::{Link, LinkState, background_state, lag_s};
use super::{CRON_US, Replication};
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use reprise_base::Now;
use reprise_base::info::{Fields, Value};
use reprise_base::info_fields;
use reprise_base::journal::Journal;

/// The reply of ROLE.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Role {
    /// `master`, its offset, and the online replicas.
    Primary {
        /// End of the replication stream.
        offset: u64,
        /// The online replicas.
        replicas: Vec<ReplicaRole>,
    },
    /// `slave`, its primary, the state of the link, and its offset.
    Replica {
        /// The primary's host.
        host: String,
        /// The primary's port.
        port: u16,
        /// `connect`, `connecting`, `handshake`, `sync` or `connected`.
        state: &'static str,
        /// The offset that was applied; -1 while the link is down.
        offset: i64,
    },
}

/// A replica in the reply of ROLE: three bulk strings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicaRole {
    /// The replica's address.
    pub ip: String,
    /// The port that it announced.
    pub port: i64,
    /// The offset that it acknowledged.
    pub offset: u64,
}

impl LinkState {
    /// The state's name in INFO; `None` for a link that is being closed.
    pub(super) fn name(self) -> Option<&'static str> {
        match self {
            LinkState::Background => Some("send_bulk_and_stream"),
            LinkState::WaitChannel | LinkState::WaitStart | LinkState::WaitEnd => {
                Some("wait_bgsave")
            }
            LinkState::SendBulk => Some("send_bulk"),
            LinkState::Online => Some("online"),
            LinkState::Closing => None,
        }
    }
}

impl Replication {
    /// Whether the primary's snapshot is being received. It is loaded beside the old data, which is served meanwhile.
    pub fn synchronises(&self) -> bool {
        let following = self.following.as_ref();
        following.is_some_and(|following| following.transfer().is_some())
    }

    /// Whether the incoming snapshot belongs to another history: then the data that is served meanwhile is not just older.
    pub fn loads_other_history(&self) -> bool {
        let incoming = self
            .following
            .as_ref()
            .and_then(|following| following.incoming_history());
        incoming.is_some_and(|id| id != self.ids.current())
    }

    /// The reply of ROLE.
    pub fn role(&self, journal: &Journal) -> Role {
        if let Some(following) = &self.following {
            let (host, port) = following.primary();
            return Role::Replica {
                host: host.to_string(),
                port,
                state: following.role_state(),
                offset: match following.is_connected() {
                    true => journal.end() as i64,
                    false => -1,
                },
            };
        }
        let online = |link: &&Link| link.state == LinkState::Online;
        Role::Primary {
            offset: journal.end(),
            replicas: self
                .serving
                .links
                .iter()
                .filter(online)
                .map(|link| ReplicaRole {
                    ip: link.ip().to_string(),
                    port: link.replconf.port,
                    offset: link.ack_offset,
                })
                .collect(),
        }
    }

    /// Appends the fields of INFO's section `replication`.
    pub fn info(&self, now: Now, journal: &Journal, out: &mut Fields) {
        let role = if self.following() { "slave" } else { "master" };
        out.add("role", role);
        self.info_primary(now, journal, out);
        self.info_replicas(now, out);
        let backlog = self.serving.backlog_start(&self.settings, journal);
        let length = backlog.map_or(0, |start| journal.end() - start);
        // Redis counts bytes from one.
        let first = backlog.map_or(0, |start| start + 1);
        info_fields!(out;
            "master_failover_state": self.failover_state();
            "master_replid": self.ids.current().to_string();
            "master_replid2": self.ids.previous().to_string();
            "master_repl_offset": journal.end();
            "second_repl_offset": self.ids.second_offset();
            "repl_backlog_active": backlog.is_some();
            "repl_backlog_size": self.settings.backlog_bytes;
            "repl_backlog_first_byte_offset": first;
            "repl_backlog_histlen": length;
        );
    }

    /// The fields of a replica about its primary.
    fn info_primary(&self, now: Now, journal: &Journal, out: &mut Fields) {
        let Some(following) = &self.following else {
            return;
        };
        let (host, port) = following.primary();
        let saves = following.is_connected() && following.is_unsaved();
        let up = following.is_connected() && !saves;
        // Redis shows 1 for a replica that has never synchronised.
        let applied = match following.stream_db() {
            Some(_) => journal.end(),
            None => 1,
        };
        let last_io = match up {
            true => following.last_io_s(now) as i64,
            false => -1,
        };
        let transfer = following.transfer();
        info_fields!(out;
            "master_host": host;
            "master_port": port;
            "master_link_status": Value::Status(up, if up { "up" } else { "down" });
            "master_last_io_seconds_ago": last_io;
            "master_sync_in_progress": transfer.is_some() || saves;
            "slave_read_repl_offset": applied + if up { following.unapplied() } else { 0 };
            "slave_repl_offset": applied;
        );
        let (buffered, peak) = following.buffered();
        info_fields!(out;
            "replica_full_sync_buffer_size": buffered;
            "replica_full_sync_buffer_peak": peak;
        );
        if self.settings.dual_channel {
            info_fields!(out;
                "replicas_repl_buffer_size": buffered;
                "replicas_repl_buffer_peak": peak;
            );
        }
        if let Some((total, read)) = transfer {
            let left = total - read as i64;
            let percent = match total {
                0 => 0.0,
                total => read as f64 / total as f64 * 100.0,
            };
            info_fields!(out;
                "master_sync_total_bytes": total;
                "master_sync_read_bytes": read;
                "master_sync_left_bytes": left;
                "master_sync_perc": Value::Fixed(percent, 2);
                "master_sync_last_io_seconds_ago": following.last_io_s(now);
            );
        }
        if !up {
            let since = following.down_since();
            let down = since.map_or(-1, |since| lag_s(now, since) as i64);
            out.add("master_link_down_since_seconds", down);
        }
        info_fields!(out;
            "slave_priority": self.shown_priority();
            "slave_read_only": self.settings.replica_read_only;
            "replica_announced": self.settings.replica_announced;
        );
        self.info_incomplete(following, out);
    }

    fn info_replicas(&self, now: Now, out: &mut Fields) {
        out.add("connected_slaves", self.replica_count());
        let settings = &self.settings;
        if settings.min_replicas_to_write > 0 && settings.min_replicas_max_lag_s > 0 {
            let good = self.good_replicas(now);
            out.add("min_slaves_good_slaves", good);
        }
        if settings.min_replicas_to_ack > 0 {
            let (state, timeouts) = self.acknowledgement_state();
            info_fields!(out;
                "min_replicas_ack_state": state;
                "min_replicas_ack_timeouts": timeouts;
            );
        }
        self.info_group(now, out);
        let links = self.serving.links.iter().filter(|link| !link.is_hidden());
        let shown = links.filter_map(|link| match link.state {
            LinkState::Background => Some((link, background_state(link))),
            state => Some((link, state.name()?)),
        });
        for (n, (link, state)) in shown.enumerate() {
            let lag = match link.state {
                LinkState::Online => now.mono_us.saturating_sub(link.ack_us) / CRON_US,
                _ => 0,
            };
            let mut replica = info_fields!(
                "ip": link.ip().to_string();
                "port": link.replconf.port;
                "state": state;
                "offset": link.ack_offset;
                "lag": lag;
            );
            if link.replconf.is_incomplete {
                replica.add("incomplete", true);
            }
            if let Some(codec) = link.packing.codec() {
                let (plain, packed) = link.packing.totals;
                replica.add("repl_compression", codec.name());
                replica.add("repl_compressed_bytes", packed);
                replica.add("repl_uncompressed_bytes", plain);
            }
            out.add_about("slave{}", n, replica);
        }
        if let Some(reason) = self.serving.full_sync_reason {
            out.add("last_full_sync_reason", reason.name());
        }
        if settings.dual_channel {
            let waiting = self.serving.reservation_count();
            out.add("replicas_waiting_psync", waiting);
        }
    }
}
