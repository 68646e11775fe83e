//! Whether an instance is down: in our opinion (SDOWN), and in that of enough sentinels (ODOWN).

use super::Sentinel;
use super::failover::{FailoverStage, Mode};
use super::group::GroupId;
use super::instance::{InstanceId, Kind};
use super::links::{Channel, Question};
use alloc::format;
use alloc::string::{String, ToString};
use reprise_base::LogLevel;
use reprise_base::resp::RawReply;

impl Sentinel {
    /// Decides whether an instance is down in our opinion.
    pub(super) fn check_instance(&mut self, id: InstanceId) {
        self.drop_dead_connections(id);
        let is_down = self.seems_down(id);
        let now_ms = self.now_ms;
        let Some(instance) = self.instances.get_mut(&id) else {
            return;
        };
        if instance.down == is_down {
            return;
        }
        instance.down = is_down;
        if is_down {
            instance.down_since_ms = Some(now_ms);
            self.event(LogLevel::Warning, "+sdown", Some(id), "");
        } else {
            instance.script_killed = false;
            self.event(LogLevel::Warning, "-sdown", Some(id), "");
        }
    }

    fn seems_down(&self, id: InstanceId) -> bool {
        let (Some(instance), Some(link)) = (self.instances.get(&id), self.link_of(id)) else {
            return false;
        };
        let Some(group) = self.groups.get(&instance.group) else {
            return false;
        };
        let silent_since = match link.ping_unanswered_ms {
            None if !link.is_connected(instance.kind) => Some(link.available_ms),
            since => since,
        };
        let silent = silent_since.is_some_and(|at| self.elapsed(at) > group.down_after_ms);
        // A primary that has become a replica, seen in two INFO, is none that clients could use.
        let server = &instance.server;
        let demoted = instance.kind == Kind::Primary
            && server.role == Kind::Replica
            && self.elapsed(server.role_ms) > group.down_after_ms + self.periods.info * 2;
        let rebooted =
            (server.rebooted_ms).is_some_and(|at| self.elapsed(at) > group.reboot_down_after_ms);
        silent || demoted || rebooted
    }

    /// Closes connections that seem open but carry nothing, so that new ones are opened.
    fn drop_dead_connections(&mut self, id: InstanceId) {
        let (Some(instance), Some(link)) = (self.instances.get(&id), self.link_of(id)) else {
            return;
        };
        let Some(group) = self.groups.get(&instance.group) else {
            return;
        };
        let old = |channel| {
            let since = link.connected_since_ms(channel);
            since.is_some_and(|at| self.elapsed(at) > self.periods.min_reconnect)
        };
        let half = group.down_after_ms / 2;
        let no_pong = old(Channel::Commands)
            && (link.ping_unanswered_ms).is_some_and(|at| self.elapsed(at) > half)
            && self.elapsed(link.answered_ms) > half;
        let no_hello =
            old(Channel::Hello) && self.elapsed(link.heard_ms) > self.periods.publish * 3;
        let link = instance.link;
        if no_pong {
            self.disconnect_channel(link, Channel::Commands);
        }
        if no_hello {
            self.disconnect_channel(link, Channel::Hello);
        }
    }

    /// Decides whether enough sentinels agree that the primary is down.
    pub(super) fn check_quorum(&mut self, id: GroupId) {
        let now_ms = self.now_ms;
        let agree = self.sentinels_that_agree(id);
        let Some(group) = self.groups.get_mut(&id) else {
            return;
        };
        let (primary, quorum) = (group.primary, group.quorum);
        let is_down = agree >= quorum;
        if group.down == is_down {
            return;
        }
        group.down = is_down;
        if is_down {
            group.down_since_ms = Some(now_ms);
            group.lacked_replica = false;
            let text = format!(" #quorum {agree}/{quorum}");
            self.event(LogLevel::Warning, "+odown", Some(primary), &text);
        } else {
            self.event(LogLevel::Warning, "-odown", Some(primary), "");
        }
    }

    /// How many sentinels, with us, say that the primary is down; 0 unless we do.
    fn sentinels_that_agree(&self, group: GroupId) -> u64 {
        let Some(group) = self.groups.get(&group) else {
            return 0;
        };
        let down = |id: &InstanceId| self.instances.get(id).is_some_and(|i| i.down);
        let says = |id: &&InstanceId| self.instances.get(id).is_some_and(|i| i.peer.says_down);
        match down(&group.primary) {
            true => 1 + group.sentinels.iter().filter(says).count() as u64,
            false => 0,
        }
    }

    /// Asks the other sentinels whether the primary is down if we think so, and for their votes if we want to fail it
    /// over. `now`: also those that have answered lately.
    pub(super) fn ask_others(&mut self, id: GroupId, now: bool) {
        let Some(group) = self.groups.get(&id) else {
            return;
        };
        let Some(primary) = self.instances.get(&group.primary) else {
            return;
        };
        // Our own vote is saved before we ask for others.
        let election = (group.failover.as_ref())
            .filter(|f| f.step == FailoverStage::WaitStart && self.saves.is_tried(f.version));
        let asks = primary.down || election.is_some_and(|f| f.mode == Mode::Coordinated);
        let (epoch, candidate) = match election {
            Some(failover) => (failover.epoch, self.my_id.clone()),
            None => (self.current_epoch, "*".into()),
        };
        let host = self.shown(&primary.address).to_string();
        let port = primary.address.port.to_string();
        let epoch = epoch.to_string();
        let words: [&[u8]; 6] = [
            b"SENTINEL",
            b"is-master-down-by-addr",
            host.as_bytes(),
            port.as_bytes(),
            epoch.as_bytes(),
            candidate.as_bytes(),
        ];
        for id in group.sentinels.clone() {
            self.forget_old_opinion(id);
            let (Some(peer), Some(link)) = (self.instances.get(&id), self.link_of(id)) else {
                continue;
            };
            let due = self.elapsed(peer.peer.answered_ms) >= self.periods.ask
                && !link.awaits(id, Question::IsDown);
            if asks && (now || due) {
                self.ask(id, Question::IsDown, &words);
            }
        }
    }

    fn forget_old_opinion(&mut self, id: InstanceId) {
        let now_ms = self.now_ms;
        let old_ms = self.periods.ask * 5;
        if let Some(instance) = self.instances.get_mut(&id)
            && now_ms.saturating_sub(instance.peer.answered_ms) > old_ms
        {
            instance.peer.says_down = false;
            instance.peer.vote = None;
        }
    }

    /// Another sentinel's answer: whether the primary is down, and its vote.
    pub(super) fn on_opinion(&mut self, id: InstanceId, reply: RawReply<'_>) {
        let [down, leader, epoch] = reply.elements()[..] else {
            return;
        };
        let (Some(down), Some(leader), Some(epoch)) =
            (down.integer(), leader.bulk(), epoch.integer())
        else {
            return;
        };
        let Some(instance) = self.instances.get_mut(&id) else {
            return;
        };
        let peer = &mut instance.peer;
        peer.answered_ms = self.now_ms;
        peer.says_down = down == 1;
        if leader == b"*" {
            return;
        }
        let (leader, epoch) = (String::from_utf8_lossy(leader).into_owned(), epoch as u64);
        let is_new = peer.vote_epoch != epoch;
        let text = format!("{} voted for {leader} {epoch}", instance.name);
        peer.vote = Some(leader);
        peer.vote_epoch = epoch;
        let group = instance.group;
        if is_new {
            self.log(LogLevel::Notice, text);
        }
        let votes = (self.groups.get(&group)).and_then(|group| group.failover.as_ref());
        if self.tilt.is_none() && votes.is_some_and(|f| f.step == FailoverStage::WaitStart) {
            self.advance_failover(group);
        }
    }
}
