//! Hello messages: how sentinels find each other, and how they hear of a new primary.
//!
//! Every sentinel publishes them to a channel of each server, which all sentinels of the group subscribe to, and sends
//! them to the other sentinels, for which that PUBLISH is a command of its own.
//!
//! ```text
//! message := ip ',' port ',' id ',' current epoch ','                    the sentinel
//!            name ',' ip ',' port ',' config epoch                       the primary, in its view
//! ```
//!
//! Of two views the one with the higher config epoch is right. A message has the epochs of the last version of the
//! configuration file that was saved: while the file can be written, what a crash could take back is not told.

use super::address::Address;
use super::group::{Group, GroupId};
use super::instance::{Instance, InstanceId, Kind};
use super::links::Question;
use super::{Refused, Sentinel};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString};
use reprise_base::resp::RawReply;
use reprise_base::{LogLevel, Now};
use reprise_value::number::parse_i64;

/// The channel.
pub(crate) const CHANNEL: &str = "__sentinel__:hello";

/// What hello messages say of us and our groups.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Claims {
    epoch: u64,
    /// For each group: host, port and config epoch.
    groups: BTreeMap<GroupId, (String, u16, u64)>,
}

impl Claims {
    /// Whether the others should be told at once. A new epoch alone is no reason: a sentinel that heard of it before the
    /// request for its vote could stand in the next one, and both candidates would be elected.
    pub(super) fn has_news_since(&self, old: &Claims) -> bool {
        self.groups != old.groups
    }
}

/// A message, parsed.
struct Hello<'a> {
    ip: &'a str,
    port: i64,
    id: &'a str,
    epoch: u64,
    group: &'a str,
    primary: (&'a str, i64),
    config_epoch: u64,
}

fn parse(text: &str) -> Option<Hello<'_>> {
    let mut words = text.split(',');
    let mut next = || words.next();
    let number = |word: &str| parse_i64(word.as_bytes());
    let epoch = |word: &str| word.parse::<u64>().ok();
    let hello = Hello {
        ip: next()?,
        port: number(next()?)?,
        id: next()?,
        epoch: epoch(next()?)?,
        group: next()?,
        primary: (next()?, number(next()?)?),
        config_epoch: epoch(next()?)?,
    };
    words.next().is_none().then_some(hello)
}

impl Sentinel {
    /// What a hello message may say once the present state is saved.
    pub(super) fn claims(&self) -> Claims {
        let claim = |(id, group): (&GroupId, &Group)| {
            let address = self.current_address(group)?;
            let host = self.shown(address).to_string();
            Some((*id, (host, address.port, group.config_epoch)))
        };
        Claims {
            epoch: self.current_epoch,
            groups: self.groups.iter().filter_map(claim).collect(),
        }
    }

    /// Sends a hello message to an instance.
    pub(super) fn greet(&mut self, id: InstanceId) {
        if self.has_paused(id) {
            return;
        }
        let (Some(instance), Some(link)) = (self.instances.get(&id), self.link_of(id)) else {
            return;
        };
        let ip = match &*self.options.announce_ip {
            "" => link.local_ip(),
            announced => Some(announced),
        };
        let port = match self.options.announce_port {
            0 => self.settings.own_port(),
            port => port,
        };
        let claims = self.saves.claims();
        let (Some(ip), Some(claims), Some(group)) = (ip, claims, self.groups.get(&instance.group))
        else {
            return;
        };
        let Some((host, primary_port, config_epoch)) = claims.groups.get(&instance.group) else {
            return;
        };
        let message = format!(
            "{ip},{port},{},{},{},{host},{primary_port},{config_epoch}",
            self.my_id, claims.epoch, group.name
        );
        let words = [
            b"PUBLISH".as_slice(),
            CHANNEL.as_bytes(),
            message.as_bytes(),
        ];
        if self.ask(id, Question::Publish, &words)
            && let Some(instance) = self.instances.get_mut(&id)
        {
            instance.greeted_ms = self.now_ms;
        }
    }

    /// Greets all instances of a group now, or as soon as they are connected.
    pub(super) fn greet_all(&mut self, group: GroupId) {
        for id in self.members(group) {
            if let Some(instance) = self.instances.get_mut(&id) {
                instance.greeted_ms = 0;
            }
            self.greet(id);
        }
    }

    /// A message of the channel that we are subscribed to.
    pub(super) fn on_message(&mut self, words: &[RawReply<'_>]) {
        if let [kind, channel, text] = words
            && let (Some(b"message"), Some(_), Some(text)) =
                (kind.bulk(), channel.bulk(), text.bulk())
        {
            self.on_hello(text);
        }
    }

    /// PUBLISH by a client, which is another sentinel.
    pub fn publish(&mut self, now: Now, channel: &[u8], message: &[u8]) -> Result<(), Refused> {
        self.begin(now);
        if channel != CHANNEL.as_bytes() {
            return Err(Refused::new(
                "Only HELLO messages are accepted by Sentinel instances.",
            ));
        }
        self.on_hello(message);
        self.settle();
        Ok(())
    }

    fn on_hello(&mut self, text: &[u8]) {
        let Some(hello) = core::str::from_utf8(text).ok().and_then(parse) else {
            return;
        };
        let Some(group) = self.find_group(hello.group.as_bytes()) else {
            return;
        };
        let epoch = hello.epoch.max(hello.config_epoch);
        if hello.id == self.my_id || !self.is_plausible(epoch) {
            return;
        }
        let sender = self.meet(group, &hello);
        self.see_epoch(group, epoch);
        if let Some(sender) = sender {
            self.hear_of_primary(group, sender, &hello);
            if let Some(sender) = self.instances.get_mut(&sender) {
                sender.peer.heard_ms = self.now_ms;
            }
        }
    }

    /// The sentinel that sent a message; it is added if it is new, and moved if it has another address than before.
    fn meet(&mut self, group: GroupId, hello: &Hello<'_>) -> Option<InstanceId> {
        let address = self.address(hello.ip, hello.port).ok()?;
        if let Some(known) = self.find_sentinel(group, hello.id) {
            if !(self.instances.get(&known)).is_some_and(|i| i.address.is(&address)) {
                let primary = self.groups.get(&group).map(|group| group.primary);
                let text = format!(" ip {} port {} for {}", hello.ip, hello.port, hello.id);
                self.event(LogLevel::Notice, "+sentinel-address-switch", primary, &text);
                self.move_sentinel(known, hello.id, address);
            }
            return Some(known);
        }
        if !super::is_id(hello.id) {
            return None;
        }
        // Another sentinel at this address is gone: this one has taken its place.
        let there = (self.members(group).into_iter()).find(|id| {
            let other = self.instances.get(id);
            other.is_some_and(|other| !other.is_server() && other.address.is(&address))
        });
        if let Some(gone) = there {
            self.event(LogLevel::Notice, "+sentinel-invalid-addr", Some(gone), "");
            let id = self.instances.get(&gone).map(|gone| gone.name.clone());
            self.forget_sentinel(&id.unwrap_or_default());
        }
        let added = self.add_sentinel(group, hello.id, address);
        self.event(LogLevel::Notice, "+sentinel", Some(added), "");
        self.touch();
        Some(added)
    }

    /// Removes a sentinel from all groups.
    fn forget_sentinel(&mut self, name: &str) {
        let groups: alloc::vec::Vec<_> = self.groups.keys().copied().collect();
        for group in groups {
            let Some(gone) = self.find_sentinel(group, name) else {
                continue;
            };
            if let Some(group) = self.groups.get_mut(&group) {
                group.sentinels.retain(|id| *id != gone);
            }
            self.remove_instance(gone);
        }
    }

    /// A sentinel has a new address, in all groups.
    fn move_sentinel(&mut self, known: InstanceId, name: &str, address: Address) {
        let mut others = 0;
        let groups: alloc::vec::Vec<_> = self.groups.keys().copied().collect();
        for group in groups {
            let Some(id) = self.find_sentinel(group, name) else {
                continue;
            };
            let Some(instance) = self.instances.get_mut(&id) else {
                continue;
            };
            instance.address = address.clone();
            let link = instance.link;
            self.disconnect(link);
            others += usize::from(id != known);
        }
        if others > 0 {
            let text = format!(" {others} additional matching instances");
            self.event(
                LogLevel::Notice,
                "+sentinel-address-update",
                Some(known),
                &text,
            );
        }
        self.touch();
    }

    /// Follows the sender's view of the primary if that is newer than ours.
    fn hear_of_primary(&mut self, id: GroupId, sender: InstanceId, hello: &Hello<'_>) {
        let (host, port) = hello.primary;
        let Ok(address) = self.address(host, port) else {
            return;
        };
        let wins_tie = self.wins_tie(id, &address, hello.config_epoch);
        let Some(group) = self.groups.get_mut(&id) else {
            return;
        };
        if group.config_epoch >= hello.config_epoch && !wins_tie {
            return;
        }
        group.config_epoch = hello.config_epoch;
        let overtaken =
            (group.failover.as_ref()).is_some_and(|ours| ours.epoch < hello.config_epoch);
        self.touch();
        let group = &self.groups[&id];
        let watched = self.instances.get(&group.primary).map(|p| &p.address);
        let Some((watched, named)) = watched.zip(self.current_address(group).cloned()) else {
            return;
        };
        // While we reconfigure replicas we name the new primary and still watch the old one. The news may be that the
        // old one is the primary again.
        if !watched.is(&address) || !named.is(&address) {
            self.event(LogLevel::Warning, "+config-update-from", Some(sender), "");
            self.switch_primary(id, address.clone());
            self.tell_clients(id, "observer", &named, &address);
        } else if overtaken {
            self.give_up(id, "-failover-abort-not-elected");
        }
    }

    /// A forced failover takes its epoch without a vote, so another failover may have the same. Each side would demote the
    /// other's primary for ever. So the one that works as a primary stays; if both do, that with the higher address.
    fn wins_tie(&self, id: GroupId, theirs: &Address, epoch: u64) -> bool {
        let is_tie = |group: &&Group| epoch > 0 && epoch == group.config_epoch;
        let Some(group) = self.groups.get(&id).filter(is_tie) else {
            return false;
        };
        // (While we reconfigure replicas, we still watch the old primary.)
        let is_open = group.failover.is_none();
        let Some(ours) = self.instances.get(&group.primary).filter(|_| is_open) else {
            return false;
        };
        let mut replicas = (group.replicas.iter()).filter_map(|id| self.instances.get(id));
        let Some(theirs) = replicas.find(|replica| replica.address.is(theirs)) else {
            // An unknown address may be another name of ours, but not if ours follows it.
            let followed = ours.server.primary.as_ref();
            return ours.server.role == Kind::Replica
                && followed.is_some_and(|(host, port)| self.is_at(theirs, host, *port));
        };
        let works = |one: &Instance| !one.down && one.server.role == Kind::Primary;
        let [place, own_place] = [theirs, ours].map(|one| (&one.address.ip, one.address.port));
        works(theirs) && (!works(ours) || place > own_place)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_have_eight_words() {
        let text = "127.0.0.1,26379,abc,3,main,::1,6379,2";
        let hello = parse(text).unwrap();
        assert_eq!(
            (hello.ip, hello.port, hello.id),
            ("127.0.0.1", 26379, "abc")
        );
        assert_eq!((hello.epoch, hello.group), (3, "main"));
        assert_eq!((hello.primary, hello.config_epoch), (("::1", 6379), 2));
        for wrong in ["", "a,b", &text[..text.len() - 2], "a,x,b,1,c,d,1,1"] {
            assert!(parse(wrong).is_none(), "{wrong}");
        }
        assert!(parse(&(text.to_string() + ",1")).is_none());
    }
}
