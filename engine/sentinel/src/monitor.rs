//! The periodic requests to each instance: PING, INFO and hello messages.

use super::Sentinel;
use super::group::GroupId;
use super::instance::{InstanceId, Kind};
use super::links::{Channel, LinkId, Question};
use reprise_base::resp::RawReply;

/// INFO is asked so often if something is happening to a replica.
const INFO_SOON_MS: u64 = 1000;

impl Sentinel {
    /// How long a group waits between two pings.
    pub(super) fn ping_period(&self, group: GroupId) -> u64 {
        let down_after = self.groups.get(&group).map(|group| group.down_after_ms);
        self.periods.ping.min(down_after.unwrap_or(u64::MAX))
    }

    /// Sends a PING.
    pub(super) fn ping(&mut self, id: InstanceId) {
        if !self.ask(id, Question::Ping, &[b"PING"]) {
            return;
        }
        let link = self.instances.get(&id).map(|instance| instance.link);
        if let Some(link) = link.and_then(|link| self.links.get_mut(&link)) {
            link.pinged_ms = Some(self.now_ms);
            link.ping_unanswered_ms.get_or_insert(self.now_ms);
        }
    }

    /// Sends the requests that are due.
    pub(super) fn send_periodic_requests(&mut self, id: InstanceId) {
        let (Some(instance), Some(link)) = (self.instances.get(&id), self.link_of(id)) else {
            return;
        };
        if !link.is_connected(instance.kind) || !link.keeps_up() {
            return;
        }
        let period = self.ping_period(instance.group);
        let info_due = instance.is_server()
            && !link.awaits(id, Question::Info)
            && (self.current_info_ms(id))
                .is_none_or(|at| self.elapsed(at) > self.info_period(instance.group, id));
        let ping_due = self.elapsed(link.answered_ms) > period
            && link
                .pinged_ms
                .is_none_or(|at| self.elapsed(at) > period / 2);
        let greet_due = self.elapsed(instance.greeted_ms) > self.periods.publish
            && !link.awaits(id, Question::Publish);
        if info_due {
            self.ask(id, Question::Info, &[b"INFO"]);
        }
        if ping_due {
            self.ping(id);
        }
        if greet_due {
            self.greet(id);
        }
    }

    /// When a server last sent INFO, unless that was on an earlier connection: it may have restarted in another role since.
    pub(super) fn current_info_ms(&self, id: InstanceId) -> Option<u64> {
        let since_ms = self.link_of(id)?.connected_since_ms(Channel::Commands)?;
        let info_ms = self.instances.get(&id)?.server.info_ms;
        info_ms.filter(|at| *at > since_ms)
    }

    /// INFO is asked more often of replicas during a failover, and of those that have lost their primary: they may be
    /// promoted, by us or by others, and the age of their data matters.
    fn info_period(&self, group: GroupId, id: InstanceId) -> u64 {
        let busy = (self.groups.get(&group)).is_some_and(|g| g.down || g.failover.is_some());
        let soon = self.instances.get(&id).is_some_and(|instance| {
            instance.kind == Kind::Replica && (busy || instance.server.primary_link_down_ms != 0)
        });
        match soon {
            true => INFO_SOON_MS.min(self.periods.info),
            false => self.periods.info,
        }
    }

    /// The reply to a PING of an instance. All users of the link benefit.
    pub(super) fn on_pong(&mut self, link: LinkId, id: InstanceId, reply: RawReply<'_>) {
        let now_ms = self.now_ms;
        let Some(link) = self.links.get_mut(&link) else {
            return;
        };
        link.answered_ms = now_ms;
        let Some(text) = reply.status().or(reply.error()) else {
            return;
        };
        let begins = |word: &[u8]| text.starts_with(word);
        if begins(b"PONG") || begins(b"LOADING") || begins(b"MASTERDOWN") {
            link.available_ms = now_ms;
            link.ping_unanswered_ms = None;
            if let Some(instance) = self.instances.get_mut(&id)
                && begins(b"PONG")
            {
                instance.server.rebooted_ms = None;
            }
        } else if begins(b"BUSY")
            && let Some(instance) = self.instances.get_mut(&id)
            && instance.down
            && !instance.script_killed
        {
            instance.script_killed = true;
            self.ask(id, Question::Nothing, &[b"SCRIPT", b"KILL"]);
        }
    }
}
