//! CLUSTER FAILOVER: a manual failover, which loses no writes.
//!
//! The replica asks its primary to pause (MFSTART). The primary pauses writes and sends its final offset in a packet
//! with the PAUSED flag. Once the replica has applied everything up to there, it starts an election, in which the
//! others vote although the primary works. FORCE skips the primary, and TAKEOVER the election as well. A manual
//! failover is aborted if it takes longer than `cluster-manual-failover-timeout`.
//!
//! A primary that restarts forgets its pause. So the replica stands only while such packets keep coming, which keeps
//! the promise unless one of them, or the replica's victory, is delayed until the primary serves again.

use super::bus::{Body, Kind};
use super::node::NodeKey;
use super::state::WRITABLE_MS;
use super::{Cluster, Decision};
use alloc::format;
use reprise_base::{LogLevel, Now};

/// For how long a packet with the PAUSED flag counts: a primary sends ten a second, and one that has restarted accepts
/// no writes for longer than this.
const PAUSE_KNOWN_MS: u64 = WRITABLE_MS / 2;

/// A manual failover, on the replica or the primary. Times are monotonic milliseconds.
#[derive(Clone, Debug, Default)]
pub(super) struct Manual {
    end: Option<u64>,
    /// On the primary: writes are paused for it.
    pauses: bool,
    /// On the primary: the replica that asked for it, unless that has been forgotten.
    pub(super) replica: Option<NodeKey>,
    /// On the replica: what it knows of the primary's pause.
    pause: Option<Pause>,
    /// On the replica: the order was FORCE.
    is_forced: bool,
    can_start: bool,
    /// Whether the replica's election was started.
    pub(super) scheduled: bool,
}

#[derive(Clone, Copy, Debug)]
struct Pause {
    /// The primary's final offset.
    offset: u64,
    /// When the last packet with the PAUSED flag arrived.
    heard: u64,
}

impl Manual {
    /// Whether one is running.
    pub(super) fn in_progress(&self) -> bool {
        self.end.is_some()
    }

    /// Whether the replica may start its election now.
    pub(super) fn may_start(&self) -> bool {
        self.end.is_some() && self.can_start
    }
}

impl Cluster {
    /// Starts a manual failover on a replica. `forced`: without the primary.
    pub(super) fn begin_manual(&mut self, now: Now, forced: bool) {
        self.reset_manual();
        self.election.reset();
        self.manual.end = Some(now.mono_ms() + self.settings.manual_failover_timeout_ms);
        if forced {
            self.log(
                LogLevel::Warning,
                "Forced failover user request accepted.".into(),
            );
            (self.manual.is_forced, self.manual.can_start) = (true, true);
            self.todo.failover = true;
            return;
        }
        self.log(
            LogLevel::Warning,
            "Manual failover user request accepted.".into(),
        );
        let conn = self
            .nodes
            .me()
            .primary
            .and_then(|key| self.nodes.get(key))
            .and_then(|node| node.link);
        if let (Some(conn), Some(packet)) = (conn, self.durable_packet(Body::MfStart)) {
            self.send(conn, Kind::MfStart, packet);
        }
    }

    /// Handles a replica's request that we pause writes. It may not know yet that we are a replica ourselves.
    pub(super) fn on_mfstart(&mut self, now: Now, replica: NodeKey) {
        let me = self.nodes.my_key();
        let is_ours = (self.nodes.get(replica)).is_some_and(|node| node.primary == Some(me));
        if !is_ours || self.is_replica() {
            return;
        }
        self.reset_manual();
        let (at, limit_ms) = (now.mono_ms(), self.settings.manual_failover_timeout_ms);
        self.manual.end = Some(at + limit_ms);
        (self.manual.pauses, self.manual.replica) = (true, Some(replica));
        self.decide(Decision::PauseWrites {
            until_ms: at + 2 * limit_ms,
        });
        let id = self.nodes.node(replica).id;
        self.log(
            LogLevel::Warning,
            format!("Manual failover requested by replica {id}."),
        );
    }

    /// Writes are paused: send the replica our offset. Not earlier, because a write made after that would be lost.
    pub(super) fn announce_pause(&mut self, now: Now) {
        let conn = self
            .manual
            .replica
            .and_then(|key| self.nodes.get(key))
            .and_then(|node| node.link);
        if let Some(conn) = conn {
            self.ping(now, conn, Kind::Ping);
        }
    }

    /// Our primary sent its final offset in a packet with the PAUSED flag.
    pub(super) fn on_paused_offset(&mut self, now: Now, primary: NodeKey, offset: u64) {
        let awaited = self.manual.in_progress() && !self.manual.is_forced && self.is_replica();
        if !awaited || self.nodes.me().primary != Some(primary) {
            return;
        }
        let heard = now.mono_ms();
        if let Some(pause) = &mut self.manual.pause {
            pause.heard = heard;
            return;
        }
        self.manual.pause = Some(Pause { offset, heard });
        self.todo.manual = true;
        self.log(
            LogLevel::Warning,
            format!("Received replication offset for paused master manual failover: {offset}"),
        );
    }

    /// Starts the election once we have applied the primary's offset. More is fine: whatever we applied beyond it
    /// came from the primary, too.
    pub(super) fn advance_manual(&mut self) {
        let Some(Pause { offset, .. }) = self
            .manual
            .pause
            .filter(|_| self.is_replica() && self.manual.in_progress())
        else {
            return;
        };
        // Offsets compare only within one history. A primary that has no backlog yet is at 0, whatever data it has.
        let is_linked =
            self.replicates_own_shard() && self.view.synced && self.view.data_age_ms == Some(0);
        let has_all = is_linked && self.view.offset >= offset;
        if !self.manual.can_start && has_all {
            self.manual.can_start = true;
            self.log(
                LogLevel::Warning,
                "All master replication stream processed, manual failover can start.".into(),
            );
            self.todo.failover = true;
        }
    }

    /// Aborts a manual failover after its time limit, and suspends one whose primary may have forgotten its pause.
    pub(super) fn expire_manual(&mut self, now: Now) {
        let at = now.mono_ms();
        if self.manual.end.is_some_and(|end| end < at) {
            self.log(LogLevel::Warning, "Manual failover timed out.".into());
            self.reset_manual();
        }
        let is_stale = |pause: &mut Pause| pause.heard + PAUSE_KNOWN_MS < at;
        if self.manual.pause.take_if(is_stale).is_some() {
            self.manual.can_start = false;
            self.log(
                LogLevel::Warning,
                "Manual failover suspended: the master no longer says that it is paused.".into(),
            );
        }
    }

    /// Ends a manual failover, if there is one.
    pub(super) fn reset_manual(&mut self) {
        if self.manual.pauses {
            self.decide(Decision::Unpause);
        }
        if self.manual.scheduled {
            // Votes for a forced election do not count for a normal one.
            self.election.reset();
        }
        self.manual = Manual::default();
    }
}
