//! Replies that wait for replicas: `min-replicas-to-ack` and `min-replicas-ack-timeout`.
//!
//! The primary asks for an acknowledgement (REPLCONF GETACK) behind the writes of each turn. A reply may leave once
//! `min-replicas-to-ack` replicas have acknowledged the journal up to its command. A server that has just become a primary
//! shows nothing before they have acknowledged what it found, either: a journal that begins at 0 gets a PING for that,
//! because an acknowledgement of 0 says that nothing is durable yet. If that takes longer than the time-out, replies leave
//! alone until the replicas have caught up. In a [group](super::group), replies wait for its majority instead.

use super::{Action, Replication};
use reprise_base::Now;
use reprise_base::journal::Journal;

/// Whether replicas keep up with the writes that wait for them.
#[derive(Debug, Default)]
pub(super) struct Acknowledgements {
    /// Enough replicas have had the journal up to here, and still have it when they are gone.
    acked: u64,
    /// An offset that was not acknowledged yet when it was the end of the data, and when that was, in monotonic
    /// microseconds. While writes keep coming, this shows whether the replicas still follow.
    mark: Option<(u64, u64)>,
    /// Replies leave alone since then, in monotonic microseconds.
    alone_since_us: Option<u64>,
    /// How often replies have begun to leave alone.
    timeouts: u64,
}

/// The offset that replicas have to acknowledge before everything can be shown. (They are asked by keepalives after it,
/// which need no acknowledgement themselves.)
pub fn to_acknowledge(journal: &Journal) -> u64 {
    journal.data_end().max(1)
}

impl Replication {
    /// Replies to commands up to this journal offset may be sent, as far as the replicas are concerned.
    pub fn allowed_replies(&self) -> u64 {
        // Replies that waited when we became a replica must never leave. During a reload it takes long until they are
        // dropped.
        let is_demotion = |action: &Action| matches!(action, Action::Demoted);
        let is_member = self.group.is_active();
        if (self.settings.min_replicas_to_ack > 0 || is_member)
            && self.out.0.iter().any(is_demotion)
        {
            return 0;
        }
        if is_member {
            return self.group.committed();
        }
        match self.waits_for_replicas() && self.acknowledgements.alone_since_us.is_none() {
            true => self.acknowledgements.acked,
            false => u64::MAX,
        }
    }

    /// Whether replies wait for replicas.
    fn waits_for_replicas(&self) -> bool {
        self.settings.min_replicas_to_ack > 0 && self.following.is_none()
    }

    /// Counts the acknowledgements that have arrived, and gives up waiting after the time-out. Call it between turns.
    pub fn update_acknowledgements(&mut self, now: Now, journal: &Journal) {
        if !self.waits_for_replicas() {
            return self.forget_acknowledgements();
        }
        let acked = self.serving.acked_by(self.settings.min_replicas_to_ack);
        let state = &mut self.acknowledgements;
        state.acked = state.acked.max(acked);
        let acked = state.acked;
        let end = to_acknowledge(journal);
        let (marked, since_us) = state.mark.unwrap_or((end, now.mono_us));
        state.mark = if acked < marked {
            Some((marked, since_us))
        } else {
            if let Some(since_us) = state.alone_since_us.take() {
                let ms = now.mono_us.saturating_sub(since_us) / 1000;
                self.out.notice(alloc::format!(
                    "Replicas acknowledge writes again, after {ms} milliseconds in which replies did not wait for them"
                ));
            }
            (acked < end).then_some((end, now.mono_us))
        };
        let timeout_us = self.settings.min_replicas_ack_timeout_ms * 1000;
        let late = |&(_, since_us): &(u64, u64)| now.mono_us.saturating_sub(since_us) >= timeout_us;
        if timeout_us > 0 && state.alone_since_us.is_none() && state.mark.as_ref().is_some_and(late)
        {
            state.alone_since_us = Some(now.mono_us);
            state.timeouts += 1;
            self.out.warning(alloc::format!(
                "Fewer than {} replicas have acknowledged writes for {} milliseconds: \
                 replies do not wait for them until they have caught up",
                self.settings.min_replicas_to_ack,
                self.settings.min_replicas_ack_timeout_ms
            ));
        }
    }

    /// Forgets what was acknowledged, after a change of the number of replicas that replies wait for.
    pub(super) fn recount_acknowledgements(&mut self) {
        (self.acknowledgements.acked, self.acknowledgements.mark) = (0, None);
    }

    /// This server follows a primary: its history is another one now.
    fn forget_acknowledgements(&mut self) {
        self.acknowledgements = Acknowledgements {
            timeouts: self.acknowledgements.timeouts,
            ..Acknowledgements::default()
        };
    }

    /// When the time-out is reached, in monotonic microseconds.
    pub(super) fn acknowledgement_deadline(&self) -> Option<u64> {
        let state = &self.acknowledgements;
        let timeout_ms = self.settings.min_replicas_ack_timeout_ms;
        let (_, since_us) =
            (state.mark).filter(|_| timeout_ms > 0 && state.alone_since_us.is_none())?;
        Some(since_us + timeout_ms * 1000)
    }

    /// Whether enough replicas are connected for a write to be acknowledged at all. With a time-out, that is no
    /// condition: the write is answered late.
    pub(super) fn can_be_acknowledged(&self) -> bool {
        let connected = self.serving.online_replicas() >= self.settings.min_replicas_to_ack;
        self.settings.min_replicas_ack_timeout_ms > 0 || self.group.is_active() || connected
    }

    /// For INFO: `waiting` for replicas or `alone`, and how often the time-out was reached.
    pub(super) fn acknowledgement_state(&self) -> (&'static str, u64) {
        let state = &self.acknowledgements;
        let alone = state.alone_since_us.is_some();
        (if alone { "alone" } else { "waiting" }, state.timeouts)
    }
}
