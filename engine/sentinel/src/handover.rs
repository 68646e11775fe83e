//! A failover in which the primary takes part: it pauses writes until the chosen replica has all of them, and then the
//! two swap roles (`FAILOVER TO`).

use super::failover::{Failover, FailoverStage, Mode};
use super::group::GroupId;
use super::instance::{Instance, InstanceId};
use super::links::Question;
use super::{Sentinel, info};
use alloc::format;
use alloc::string::{String, ToString};
use reprise_base::LogLevel;
use reprise_base::resp::RawReply;

impl Sentinel {
    /// Has the primary hand over to the chosen replica, with clients' writes paused. False if that has to wait.
    pub(super) fn begin_handover(&mut self, id: GroupId, failover: &Failover) -> bool {
        let replica = failover.promoted.and_then(|id| self.instances.get(&id));
        let (Some(group), Some(replica)) = (self.groups.get(&id), replica) else {
            return false;
        };
        if (failover.refused_ms).is_some_and(|at| self.elapsed(at) < self.periods.ping) {
            return false;
        }
        let left_ms = (group.failover_timeout_ms).saturating_sub(self.elapsed(failover.since_ms));
        let left = left_ms.max(1).to_string();
        let host = self.host_known_to_primary(id, replica);
        let port = replica.address.port.to_string();
        let to = [b"FAILOVER", b"TO".as_slice(), host.as_bytes()];
        let to = [&to[..], &[port.as_bytes(), b"TIMEOUT", left.as_bytes()]].concat();
        let pause: [&[u8]; 4] = [b"CLIENT", b"PAUSE", left.as_bytes(), b"WRITE"];
        self.send_transaction(group.primary, Question::Handover, &[&pause, &to])
    }

    /// The replica's host as the primary's INFO spells it. `FAILOVER TO` compares texts, and resolves no name.
    fn host_known_to_primary(&self, id: GroupId, replica: &Instance) -> String {
        let text = (self.watched_primary(id)).and_then(|primary| primary.server.info.as_deref());
        let text = String::from_utf8_lossy(text.unwrap_or_default());
        let is_replica = |(host, port): &(&str, i64)| {
            u16::try_from(*port).is_ok_and(|port| self.is_at(&replica.address, host, port))
        };
        let listed = info::parse(&text).replicas.into_iter().find(is_replica);
        (listed.map_or(self.shown(&replica.address), |(host, _)| host)).into()
    }

    /// The primary's reply to the transaction of [`Sentinel::begin_handover`].
    pub(super) fn on_handover_reply(&mut self, primary: InstanceId, reply: RawReply<'_>) {
        // EXEC itself fails if the server lacks one of the commands, or our user may not send it.
        let is_discarded = reply.error().is_some();
        let error = (reply.error()).or_else(|| reply.elements().iter().find_map(|r| r.error()));
        let (Some(error), Some(id)) = (error, self.instances.get(&primary).map(|p| p.group)) else {
            return;
        };
        if !is_discarded {
            self.ask(primary, Question::Nothing, &[b"CLIENT", b"UNPAUSE"]);
        }
        let failover = self.groups.get_mut(&id).and_then(|g| g.failover.as_mut());
        let Some(failover) =
            failover.filter(|f| f.by_handover && f.step == FailoverStage::WaitPromotion)
        else {
            return;
        };
        // The replica may be about to come online.
        failover.step = FailoverStage::Promote;
        if failover.refused_ms.replace(self.now_ms).is_none() {
            let text = format!(
                "The primary does not hand over ({}). It needs a replica that is online, and must allow FAILOVER, \
                 CLIENT PAUSE and CLIENT UNPAUSE. SENTINEL FAILOVER name FORCE promotes a replica without it, and can lose writes",
                error.escape_ascii()
            );
            self.log(LogLevel::Warning, text);
        }
        if is_discarded {
            self.give_up(id, "-failover-abort-no-handover");
        }
    }

    /// Whether this server is paused for our handover. A PUBLISH would wait there, and so would all that we send after it,
    /// also the end of the pause.
    pub(super) fn has_paused(&self, id: InstanceId) -> bool {
        let group = (self.instances.get(&id)).and_then(|server| self.groups.get(&server.group));
        let failover = group
            .filter(|group| group.primary == id)
            .and_then(|group| group.failover.as_ref());
        failover.is_some_and(|f| f.by_handover && f.step == FailoverStage::WaitPromotion)
    }

    /// Whether a plain `SENTINEL FAILOVER` waits for a primary that is down.
    pub(super) fn handover_lost_primary(&self, id: GroupId, failover: &Failover) -> bool {
        failover.by_handover
            && failover.mode == Mode::Forced
            && self.watched_primary(id).is_some_and(|primary| primary.down)
    }

    /// Goes on with a failover as if the primary had been down from the start.
    pub(super) fn promote_without_handover(&mut self, id: GroupId) {
        if let Some(failover) = self.groups.get_mut(&id).and_then(|g| g.failover.as_mut()) {
            failover.by_handover = false;
        }
        self.enter_step(id, FailoverStage::Promote);
    }

    /// After a handover: has a server save its new role, and its clients look for the primary.
    pub(super) fn end_handover(&mut self, id: InstanceId) {
        self.send_transaction(
            id,
            Question::Nothing,
            &[
                &[b"CONFIG", b"REWRITE"],
                &[b"CLIENT", b"KILL", b"TYPE", b"normal"],
                &[b"CLIENT", b"KILL", b"TYPE", b"pubsub"],
                &[b"CLIENT", b"UNPAUSE"],
            ],
        );
    }
}
