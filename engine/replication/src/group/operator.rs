//! What an operator sees of a group that is not declared, and can order: INFO, `GROUP STATUS`, `REMOVE` and `JOIN`.

use super::attendance::{Reads, Seen, endpoint};
use super::declared::{GroupView, MemberView};
use super::leader::member_of;
use super::message::Memory;
use super::stamp::{Id, Roster, Stamp, parse};
use super::{Group, Role};
use crate::Replication;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt::{self, Write};
use reprise_base::journal::Journal;
use reprise_base::{Now, info_lines};

impl Group {
    fn members(&self) -> Vec<Id> {
        let rosters = self.me.stamp.iter().flat_map(Stamp::rosters);
        let mut members: Vec<Id> = rosters.flat_map(Roster::members).copied().collect();
        members.sort_unstable();
        members.dedup();
        members
    }

    /// Why this primary serves no data, or turns a replica away.
    fn obstacle(&self, now_us: u64) -> Option<String> {
        match &self.role {
            Role::Candidate(candidate) => Some(match candidate.absent(&self.me) {
                Some(absent) => format!(
                    "acknowledged writes may be on members that do not follow this server ({absent})"
                ),
                None => "too few replicas follow this server".into(),
            }),
            Role::Fetching(source) => {
                Some(format!("{}:{} has newer data", source.host, source.port))
            }
            Role::Leader(leader) if leader.reads(now_us) == Reads::Refuse => {
                Some("so many members are away that they may have another primary".into())
            }
            _ => (self.latecomer.as_ref()).and_then(|latecomer| latecomer.problem(now_us)),
        }
    }
}

impl Replication {
    /// The group as this server sees it; `None` if it is in none, or in a declared one.
    #[doc(hidden)]
    pub fn inferred_group(&self, now: Now) -> Option<GroupView> {
        let (group, stamp) = (&self.group, self.group.me.stamp.as_ref());
        let promise = group.me.file.wanted();
        let promise = promise.filter(|_| !group.declared.is_active())?;
        let describe = |id| (id, self.describe_member(now, id, promise.member));
        let members: Vec<(Id, MemberView)> = group.members().into_iter().map(describe).collect();
        // A follower hears only its primary, and assumes the best of the others.
        let counts = |member: &MemberView| match &group.role {
            Role::None if !member.is_me && member.role != "leader" => true,
            _ => member.is_present && member.is_intact,
        };
        let spare = |roster: &Roster| {
            let sound = (members.iter()).filter(|(id, m)| roster.contains(*id) && counts(m));
            sound.count().saturating_sub(roster.quorum())
        };
        let rosters = stamp.into_iter().flat_map(Stamp::rosters);
        let spare = rosters.map(spare).min().unwrap_or(0);
        let leader = members.iter().find(|(_, member)| member.role == "leader");
        Some(GroupView {
            state: match group.role {
                Role::None => "follower",
                Role::Candidate(_) => "candidate",
                Role::Fetching(_) => "fetching",
                Role::Leader(_) => "leader",
            },
            name: promise.member.to_string(),
            term: promise.term.number,
            leader: leader.map(|(_, leader)| leader.address.clone()),
            obstacle: group.obstacle(now.mono_us),
            quorum: stamp.map_or(0, |stamp| stamp.roster.quorum()),
            spare: spare.min(self.spare_members()),
            members: members.into_iter().map(|(_, member)| member).collect(),
            ..GroupView::default()
        })
    }

    fn describe_member(&self, now: Now, id: Id, me: Id) -> MemberView {
        let group = &self.group;
        let has_led = id == group.me.position().term.leader;
        let leads = match group.role {
            Role::Leader(_) => has_led,
            Role::None => has_led && id != me,
            Role::Candidate(_) | Role::Fetching(_) => false,
        };
        let mut view = MemberView {
            address: endpoint("", 0),
            name: id.to_string(),
            role: if leads { "leader" } else { "follower" },
            is_me: id == me,
            votes: (group.me.stamp.iter().flat_map(Stamp::rosters)).all(|r| r.contains(id)),
            is_present: false,
            is_intact: false,
            is_willing: true,
            silent_ms: None,
            offset: 0,
        };
        match (&group.role, self.primary()) {
            _ if id == me => (view.is_present, view.is_intact) = (true, group.me.is_intact()),
            (Role::Leader(leader), _) => {
                if let Some(seen) = leader.attendance.of(id) {
                    (view.address, view.offset) = (seen.address.clone(), seen.offset);
                    (view.is_present, view.is_intact) =
                        (seen.is_present(now.mono_us), seen.has_data);
                    view.silent_ms = Some(now.mono_us.saturating_sub(seen.heard_us) / 1000);
                }
            }
            (Role::Candidate(candidate), _) => {
                if let Some(vote) = candidate.vote_of(id) {
                    (view.is_present, view.is_intact) = (true, vote.memory == Memory::Intact);
                }
            }
            (_, Some((host, port))) if leads && self.link_up() => {
                view.address = endpoint(host, port);
                (view.is_present, view.is_intact) = (true, true);
            }
            _ => {}
        }
        view
    }

    /// `GROUP REMOVE`, with a member's name or its last address. It is certain to take effect once the journal is
    /// acknowledged up to its end.
    ///
    /// # Errors
    /// Nothing was done.
    #[doc(hidden)]
    pub fn remove_member(
        &mut self,
        now: Now,
        journal: &mut Journal,
        which: &[u8],
    ) -> Result<(), &'static str> {
        let (members, to_ack) = (self.group.members(), self.settings.min_replicas_to_ack);
        let is_acknowledged = self.has_quorum();
        let (serving, _, mut cx) = self.split(now, journal);
        let (Role::Leader(leader), Some(stamp)) = (&mut cx.group.role, &mut cx.group.me.stamp)
        else {
            return Err("ERR Only a primary that has its quorum can remove a member");
        };
        let seen = |id: Id| leader.attendance.of(id);
        let is_there = |id: Id| {
            id == stamp.position.term.leader || seen(id).is_some_and(|s| s.is_present(now.mono_us))
        };
        let is_at = |seen: &Seen| seen.address.to_string().as_bytes() == which;
        let named = (members.into_iter())
            .filter(|id| parse(which) == Ok(*id) || seen(*id).is_some_and(is_at));
        let member = (named.min_by_key(|id| is_there(*id)))
            .ok_or("ERR The group has no such member: see GROUP STATUS")?;
        if is_there(member) {
            return Err("ERR That member is there, and would be added again. Stop it first");
        }
        let there = stamp.roster.members().iter().filter(|id| is_there(**id));
        if there.count() < stamp.roster.copies() || !is_acknowledged {
            return Err("NOREPLICAS Too few of the other members are there");
        }
        if stamp.next.is_some() || !leader.marks.allow_change() || serving.holds_stream() {
            return Err("TRYAGAIN The members of the group are changing");
        }
        let rest = stamp.roster.members().iter().filter(|id| **id != member);
        let roster = Roster::new(rest.copied().collect(), to_ack);
        leader.marks.begin_change(stamp, roster, cx.journal);
        (cx.out).notice(format!(
            "GROUP REMOVE: {member} leaves the replication group"
        ));
        // Its link may not have been found dead yet.
        let links = serving.links.iter();
        let links =
            links.filter(|link| member_of(link).is_some_and(|m| m.promise.member == member));
        for conn in links.map(|link| link.conn).collect::<Vec<_>>() {
            serving.disconnect(&mut cx, conn);
        }
        serving.check_snapshot_replicas(&mut cx);
        Ok(())
    }

    /// `GROUP JOIN`: this replica's data may be replaced by that of a group that has begun without it.
    ///
    /// # Errors
    /// It is not waiting for any primary.
    #[doc(hidden)]
    pub fn yield_to_primary(&mut self) -> Result<(), &'static str> {
        if self.primary().is_none() || self.link_up() {
            return Err("ERR This server is no replica that waits for its primary's data");
        }
        self.group.is_sent_away = true;
        (self.out).warning("GROUP JOIN: the primary's group may replace this server's data");
        Ok(())
    }

    /// The group's fields of INFO.
    pub(crate) fn info_group(&self, now: Now, out: &mut String) -> fmt::Result {
        if self.group.declared.is_active() {
            return self.info_declared_group(now, out);
        }
        let Some(view) = self.inferred_group(now) else {
            return Ok(());
        };
        let members = self.group.me.stamp.as_ref();
        let members = members.map_or(&[][..], |stamp| stamp.roster.members());
        let links = self.serving.online_servers();
        let outsiders = links
            .filter(|link| !member_of(link).is_some_and(|m| members.contains(&m.promise.member)));
        let names: Vec<String> = members.iter().map(ToString::to_string).collect();
        info_lines!(out;
            "group_state:{}", view.state;
            "group_term:{}", view.term;
            "group_myid:{}", view.name;
            "group_members:{}", names.join(",");
            "group_quorum:{}", view.quorum;
            "group_spare_members:{}", view.spare;
            "group_outsiders:{}", outsiders.count();
        )
    }
}
