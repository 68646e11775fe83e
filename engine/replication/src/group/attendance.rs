//! Which members a leader hears, and what follows from that for its reads and its roster.
//!
//! Nothing keeps the others from being promoted at any time, so there are no leases. But they have no quorum without
//! one of the members that a commit needs. While the leader hears those, it has no successor, or only since a moment.

use super::Role;
use super::leader::member_of;
use super::stamp::{Id, Roster, Stamp};
use crate::Replication;
use crate::primary::{Link, LinkState, Serving};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use reprise_base::Now;
use reprise_base::config::Endpoint;
use reprise_base::journal::Journal;

/// A replica acknowledges each second. After so many microseconds without that it is absent.
const SILENCE_US: u64 = 1_500_000;

/// Reads wait for so long before they fail: the leader itself may have stood still, or a link be about to come back.
const PATIENCE_US: u64 = 1_000_000;

/// The time between two roll calls.
const ROLL_CALL_US: u64 = 500_000;

/// What becomes of a read at a primary.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reads {
    /// It is executed.
    Serve,
    /// It waits, since the primary may have a successor.
    Wait,
    /// That has lasted too long.
    Refuse,
}

/// See the module's documentation. Times are monotonic microseconds.
#[derive(Debug)]
pub struct Attendance {
    /// The members that have had a link in this term.
    seen: BTreeMap<Id, Seen>,
    touch: Touch,
    /// The absent members were not running a moment before this time.
    down_until_us: u64,
    /// When the next roll call is due, while reads depend on them.
    roll_call_us: Option<u64>,
}

/// What the last link of a member has shown.
#[derive(Debug)]
pub struct Seen {
    pub address: Endpoint,
    /// Its name in a cluster.
    node: Option<[u8; 40]>,
    pub heard_us: u64,
    pub offset: u64,
    is_linked: bool,
    /// It has acknowledged data on that link, and is not incomplete.
    pub has_data: bool,
}

/// Whether the leader hears the members that a commit needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Touch {
    Until(u64),
    /// It does not, and gives up at this time.
    Doubted(u64),
    Lost,
}

impl Seen {
    pub fn is_present(&self, now_us: u64) -> bool {
        now_us < self.present_until_us()
    }

    fn present_until_us(&self) -> u64 {
        match self.is_linked {
            true => self.heard_us + SILENCE_US,
            false => 0,
        }
    }

    fn is_same_server(&self, other: &Seen) -> bool {
        self.node.is_some() && self.node == other.node
            || self.address.port != 0 && self.address == other.address
    }

    fn note(&mut self, link: &Link, now_us: u64) {
        if self.address.host != link.ip() {
            self.address.host = link.ip().into();
        }
        self.address.port = u16::try_from(link.replconf.port).unwrap_or(0);
        self.heard_us = match link.state {
            LinkState::Online => link.ack_us,
            // It says nothing while it gets a snapshot.
            _ if link.pending == 0 => now_us,
            _ => link.progress_us,
        };
        (self.node, self.offset, self.is_linked) = (link.replconf.node, link.ack_offset, true);
        self.has_data = link.confirmed_offset() > 0 && !link.replconf.is_incomplete;
    }
}

impl Attendance {
    pub fn new(now_us: u64) -> Attendance {
        Attendance {
            seen: BTreeMap::new(),
            touch: Touch::Until(now_us + SILENCE_US),
            down_until_us: 0,
            roll_call_us: None,
        }
    }

    pub fn of(&self, member: Id) -> Option<&Seen> {
        self.seen.get(&member)
    }

    /// Looks at the links.
    pub fn update(&mut self, now_us: u64, stamp: &Stamp, serving: &Serving) {
        self.seen
            .retain(|id, seen| core::mem::take(&mut seen.is_linked) || stamp.names(*id));
        // Of a member's two links, the later is the live one.
        for link in &serving.links {
            let Some(member) = member_of(link) else {
                continue;
            };
            let seen = self.seen.entry(member.promise.member).or_insert(Seen {
                address: endpoint("", 0),
                node: None,
                heard_us: 0,
                offset: 0,
                is_linked: false,
                has_data: false,
            });
            seen.note(link, now_us);
        }
        let heard_until_us = self.heard_until_us(stamp);
        self.touch = match (heard_until_us.max(self.down_until_us), self.touch) {
            (until_us, _) if now_us < until_us => Touch::Until(until_us),
            (_, Touch::Until(_)) => Touch::Doubted(now_us + PATIENCE_US),
            (_, Touch::Doubted(until_us)) if now_us < until_us => Touch::Doubted(until_us),
            _ => Touch::Lost,
        };
        // Once touch is lost, a successor may have come and gone.
        let needs_roll_call = now_us >= heard_until_us && self.touch != Touch::Lost;
        self.roll_call_us = needs_roll_call.then(|| self.roll_call_us.unwrap_or(now_us));
    }

    /// Until when we have heard the members that a commit needs.
    fn heard_until_us(&self, stamp: &Stamp) -> u64 {
        let until = |id: Id| match id == stamp.position.term.leader {
            true => u64::MAX,
            false => self.of(id).map_or(0, Seen::present_until_us),
        };
        let of_roster = |roster: &Roster| {
            let ends = || roster.members().iter().map(|id| until(*id));
            let is_met = |end: &u64| ends().filter(|other| other >= end).count() >= roster.copies();
            ends().filter(is_met).max().unwrap_or(0)
        };
        stamp.rosters().map(of_roster).min().unwrap_or(0)
    }

    pub fn reads(&self, now_us: u64) -> Reads {
        match self.touch {
            Touch::Until(until_us) if now_us < until_us => Reads::Serve,
            Touch::Until(_) | Touch::Doubted(_) => Reads::Wait,
            Touch::Lost => Reads::Refuse,
        }
    }

    /// When time alone changes something for reads that wait.
    pub fn deadline(&self) -> Option<u64> {
        match self.touch {
            Touch::Doubted(until_us) => self.roll_call_us.map(|at_us| at_us.min(until_us)),
            _ => self.roll_call_us,
        }
    }

    /// The addresses of all absent members, if it is time to find out whether any of them runs.
    fn poll_roll_call(&mut self, now_us: u64, stamp: &Stamp) -> Option<Vec<Endpoint>> {
        *self.roll_call_us.as_mut().filter(|at| now_us >= **at)? = now_us + ROLL_CALL_US;
        let others = stamp.rosters().flat_map(Roster::members);
        let others = others.filter(|id| **id != stamp.position.term.leader);
        let absent = (others.map(|id| self.of(*id)))
            .filter(|seen| !seen.is_some_and(|seen| seen.is_present(now_us)));
        // The end of a process closes its link. One that has fallen silent may be behind a firewall that refuses for it.
        let address = |seen: &Seen| (!seen.is_linked).then(|| seen.address.clone());
        absent.map(|seen| address(seen?)).collect()
    }

    /// Each host has refused the roll call that began at this time.
    fn on_all_down(&mut self, called_us: u64) {
        if self.roll_call_us.is_some() {
            self.down_until_us = called_us + SILENCE_US;
        }
    }

    /// Whether a member's server is back under another name, and has the data: it has lost its files, or changed its port.
    pub fn is_replaced(&self, member: Id) -> bool {
        self.of(member).is_some_and(|old| {
            let mut ready = self.seen.values().filter(|s| s.is_linked && s.has_data);
            !old.is_linked && ready.any(|new| new.is_same_server(old))
        })
    }
}

impl Replication {
    /// What becomes of a read now, as far as a group that is not declared is concerned.
    #[doc(hidden)]
    pub fn reads(&self, now: Now) -> Reads {
        match &self.group.role {
            Role::Leader(leader)
                if self.settings.wants_group() && !self.group.has_earlier_rules =>
            {
                leader.reads(now.mono_us)
            }
            _ => Reads::Serve,
        }
    }

    /// After a write that may have had no effect: makes the acknowledgement of the data's end show that we had no
    /// successor until now. It does nothing if there can be none, or if no write could be acknowledged.
    #[doc(hidden)]
    pub fn confirm(&mut self, journal: &mut Journal) {
        let can_be_replaced = |stamp: &Stamp| stamp.rosters().any(|roster| roster.copies() > 1);
        let is_needed = self.group.me.stamp.as_ref().is_some_and(can_be_replaced)
            && !self.group.has_earlier_rules;
        let may = is_needed && self.has_quorum() && !self.serving.holds_stream();
        if let (Role::Leader(leader), Some(stamp), true) =
            (&mut self.group.role, &mut self.group.me.stamp, may)
        {
            leader.confirm(stamp, journal);
        }
    }

    /// Addresses to connect to. If the host of each refuses, call [`Replication::on_members_down`].
    #[doc(hidden)]
    #[must_use]
    pub fn poll_roll_call(&mut self, now: Now) -> Option<Vec<Endpoint>> {
        match (&mut self.group.role, &self.group.me.stamp) {
            (Role::Leader(leader), Some(stamp)) => (leader.attendance)
                .poll_roll_call(now.mono_us, stamp)
                .filter(|_| !self.group.has_earlier_rules),
            _ => None,
        }
    }

    /// No server was running at the addresses of the roll call that began at this monotonic time. So none is a successor.
    #[doc(hidden)]
    pub fn on_members_down(&mut self, called_us: u64) {
        if let Role::Leader(leader) = &mut self.group.role {
            leader.attendance.on_all_down(called_us);
        }
    }
}

/// An address as a peer has given it. The host is empty if it is not known.
pub fn endpoint(host: &str, port: u16) -> Endpoint {
    let mut endpoint = Endpoint::of_node(host, false);
    endpoint.port = port;
    endpoint
}
