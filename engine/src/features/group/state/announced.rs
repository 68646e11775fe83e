//! What a member of a group has told the clients of Sentinel, and the messages that bring them up to date.
//!
//! ```text
//! +switch-master            group old-host old-port new-host new-port
//! ±sdown ±odown             'master' group host port
//! ±sdown +slave +sentinel   ('slave' | 'sentinel') name host port '@' group host port        with the leader's address
//! ```

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use crate::client::Scope;
use crate::config::Endpoint;
use crate::face::Now;
use crate::replication::{Group, MemberView};

/// A channel and a message.
pub(crate) type Message = (&'static str, String);

/// What has been announced of the group. Times are monotonic microseconds.
#[derive(Debug, Default)]
pub(crate) struct Announced {
    /// The latest leader that this server has known.
    pub leader: Option<Leader>,
    /// The members at the last comparison, and when the next one is due.
    members: Vec<MemberView>,
    next_us: u64,
}

/// A leader as clients know it.
#[derive(Clone, Debug)]
pub(crate) struct Leader {
    pub address: Endpoint,
    pub term: u64,
    /// Since when it is the one.
    pub since_us: u64,
    /// Since when there is none.
    pub lost_us: Option<u64>,
    /// Since when it counts as down: a `group-timeout` later. Most elections are over by then, and some clients would pause
    /// for a second.
    pub down_us: Option<u64>,
}

/// Whether each member publishes this channel for itself, to subscribers of this kind.
pub(crate) fn is_own_channel(scope: Scope, channel: &[u8]) -> bool {
    let is_state = matches!(channel, b"+sdown" | b"-sdown" | b"+odown" | b"-odown");
    let is_news = matches!(channel, b"+switch-master" | b"+slave" | b"+sentinel");
    scope != Scope::Shard && (is_state || is_news)
}

/// A member's name in the form of a sentinel's ID, which has 40 digits.
pub(crate) fn sentinel_id(name: &str) -> String {
    match name {
        "" => String::new(),
        name => format!("{name:0>40}"),
    }
}

/// The name of a member as a sentinel. An empty seat has only its address.
pub(crate) fn sentinel_name(member: &MemberView) -> String {
    match member.name.is_empty() {
        true => member.address.to_string(),
        false => sentinel_id(&member.name),
    }
}

/// Whether clients are told of a member as a replica of this leader.
pub(crate) fn is_replica(member: &MemberView, leader: Option<&Endpoint>) -> bool {
    member.role != "witness" && Some(&member.address) != leader
}

impl Announced {
    /// The latest leader, also if that has changed since the last update.
    pub(crate) fn current_leader(&self, now: Now, group: &Group) -> Option<Leader> {
        let Some((address, term)) = group.leader() else {
            let mut last = self.leader.clone()?;
            let down_us = *last.lost_us.get_or_insert(now.mono_us) + group.settings().timeout_us();
            last.down_us = (down_us <= now.mono_us).then_some(down_us);
            return Some(last);
        };
        let same = self.leader.as_ref().filter(|last| last.address == *address);
        Some(Leader {
            address: address.clone(),
            term,
            since_us: same.map_or(now.mono_us, |last| last.since_us),
            lost_us: None,
            down_us: None,
        })
    }

    /// What is to be published for the group with this name. Of other changes than the leader's, that is told within a heartbeat.
    pub(crate) fn update(&mut self, now: Now, group: &Group, name: &str) -> Vec<Message> {
        let known = self.leader.as_ref().filter(|last| last.lost_us.is_none());
        let is_same = group.leader() == known.map(|last| (&last.address, last.term));
        let mut messages = Vec::new();
        if is_same && now.mono_us < self.next_us {
            return messages;
        }
        self.next_us = now.mono_us + group.settings().heartbeat_us();
        let Some(leader) = self.current_leader(now, group) else {
            return messages;
        };
        let last = self.leader.replace(leader.clone());
        let (at, view) = (place(&leader.address), group.view(now));
        let mut before = core::mem::replace(&mut self.members, view.members);
        let is_new = (last.as_ref()).is_none_or(|last| last.address != leader.address);
        if is_new {
            // Also of the first leader: a client may have subscribed when this server could name none.
            let from = place(last.as_ref().map_or(&leader.address, |last| &last.address));
            messages.push(("+switch-master", format!("{name} {from} {at}")));
        } else if last.is_some_and(|last| last.down_us.is_some() != leader.down_us.is_some()) {
            let channels = match leader.down_us {
                Some(_) => ["+sdown", "+odown"],
                None => ["-sdown", "-odown"],
            };
            messages.extend(channels.map(|channel| (channel, format!("master {name} {at}"))));
        }
        for member in &self.members {
            let known = before.iter().position(|m| m.address == member.address);
            let was_present = known.map(|index| before.swap_remove(index).is_present);
            let about = |kind: &str, id: String| {
                format!("{kind} {id} {} @ {name} {at}", place(&member.address))
            };
            if is_replica(member, Some(&leader.address)) {
                // Like a sentinel, it names the replicas anew for each primary. Some clients hear of a failover only so.
                let was_present = was_present.filter(|_| !is_new);
                let channels = changes("+slave", was_present, member.is_present);
                messages.extend(channels.map(|c| (c, about("slave", member.address.to_string()))));
            }
            if !member.is_me {
                let channels = changes("+sentinel", was_present, member.is_present);
                messages.extend(channels.map(|c| (c, about("sentinel", sentinel_name(member)))));
            }
        }
        // Sentinel has no message for one that is forgotten, but clients have to stop reading there.
        for member in before {
            if member.is_present && is_replica(&member, Some(&leader.address)) {
                let address = &member.address;
                let about = format!("slave {address} {} @ {name} {at}", place(address));
                messages.push(("+sdown", about));
            }
        }
        messages
    }
}

/// The channels for an instance; `was_present` is `None` for a new one.
fn changes(
    when_new: &'static str,
    was_present: Option<bool>,
    is_present: bool,
) -> impl Iterator<Item = &'static str> {
    let presence = if is_present { "-sdown" } else { "+sdown" };
    let has_changed = was_present.unwrap_or(true) != is_present;
    (was_present.is_none().then_some(when_new).into_iter()).chain(has_changed.then_some(presence))
}

fn place(address: &Endpoint) -> String {
    format!("{} {}", address.host, address.port)
}
