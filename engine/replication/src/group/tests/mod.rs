//! One member of three, whose peers a test plays. So it can aim at one rule, and at one microsecond.

mod disks;
mod elections;
mod founding;
mod leading;
mod leases;
mod slack;

use super::lease::LONGEST_US;
use super::member::Member;
use super::message::Report;
use super::stamp::{Id, Position, Stamp, Term};
use super::status::{Fitness, Status};
use super::voter::Role;
use super::{Facts, GroupOrder, GroupSettings};
use crate::{Action, Replication, Settings};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use reprise_base::Now;
use reprise_base::journal::Journal;

/// The member under test, and the others.
const A: Id = Id(1);
const B: Id = Id(2);
const C: Id = Id(3);

const TIMEOUT_US: u64 = 600_000;
const COMMAND_TIMEOUT_US: u64 = 3_000_000;

struct Bench {
    replication: Replication,
    journal: Journal,
    now: Now,
    facts: Facts,
    /// Up to where A's disk has the journal, if it does not keep up.
    synced: Option<u64>,
    /// What B and C say in each turn, unless they are silent.
    others: [Status; 2],
    silent: Vec<Id>,
    log: Vec<String>,
}

fn term(number: u64, leader: Id) -> Term {
    Term { number, leader }
}

impl Bench {
    /// All have the data of B's first term, and see no leader. A has just started. `c` is the seat of C.
    fn with_seat(c: &str) -> Bench {
        let stamp = format!("{A} 1.{B}.0 2/{A},{B},{C} = 0 {A}@a:1,{B}@b:2,{c}");
        let status = |id: Id, address: &str, flags: &str| {
            let text = format!(
                "process={id};serial=0;sent=0;lease=0;name={id};term=1.{B};offset=0;is=intact,{flags};\
                 address={address};stamp={stamp}"
            );
            text.parse().unwrap()
        };
        let now = Now {
            mono_us: 100_000_000,
            unix_us: 1_700_000_000_000_000,
        };
        let mut replication = Replication::new(Settings::default(), [0; 32], now);
        replication.group.configure(GroupSettings {
            addresses: Vec::from(["a:1", "b:2", "c:3"].map(|text| text.parse().unwrap())),
            timeout_us: TIMEOUT_US,
            command_timeout_us: COMMAND_TIMEOUT_US,
            may_lead: true,
            ..GroupSettings::default()
        });
        replication.start_in_group(now);
        replication.apply_mark(stamp.as_bytes());
        let record = format!("name {A}\nterm 1.{B}\nfloor 1.{B}.0\ncomplete yes");
        replication.group.read = Some((record.parse().ok(), Vec::new()));
        let part = if c.starts_with('w') {
            "witness"
        } else {
            "willing"
        };
        let mut bench = Bench {
            replication,
            journal: Journal::new(0),
            now,
            facts: Facts {
                disk_works: true,
                is_quiet: true,
                ..Facts::default()
            },
            synced: None,
            others: [status(B, "b:2", "willing"), status(C, "c:3", part)],
            silent: Vec::from([B, C]),
            log: Vec::new(),
        };
        bench.turn();
        bench
    }

    fn started() -> Bench {
        Bench::with_seat(&format!("{C}@c:3"))
    }

    /// A is bound by no lease, and hears the others.
    fn idle() -> Bench {
        Bench::started().wait_for_leases()
    }

    fn wait_for_leases(mut self) -> Bench {
        self.silent.clear();
        self.pass(LONGEST_US);
        self
    }

    /// A has won the second term, and nobody has acknowledged its first mark.
    fn elected(mut self) -> Bench {
        self.others.iter_mut().for_each(|s| s.supports = Some(A));
        self.turn();
        for status in &mut self.others {
            (status.ballot.term, status.lease_us) = (term(2, A), 1 << 40);
        }
        self.turn();
        assert!(self.leads());
        self
    }

    fn leader() -> Bench {
        let mut bench = Bench::idle().elected();
        bench.acknowledge(&[B, C]);
        assert!(bench.serves());
        bench
    }

    fn member(&mut self) -> &mut Member {
        self.replication.group.member.as_mut().unwrap()
    }

    fn other(&mut self, id: Id) -> &mut Status {
        &mut self.others[usize::from(id == C)]
    }

    fn own(&mut self) -> Status {
        let now = self.now;
        self.member().status(now).unwrap()
    }

    fn leads(&self) -> bool {
        self.replication.group.leads()
    }

    fn serves_for_us(&self) -> u64 {
        self.replication.group.serves_for_us(self.now)
    }

    fn serves(&self) -> bool {
        self.serves_for_us() > 0
    }

    fn logged(&self, text: &str) -> bool {
        self.log.iter().any(|line| line.contains(text))
    }

    /// The others speak, and A does all that follows. Its own file takes no time.
    fn turn(&mut self) {
        let (now, replication) = (self.now, &mut self.replication);
        for status in (self.others.iter_mut()).filter(|s| !self.silent.contains(&s.member())) {
            status.serial += 1;
            let (from, text) = (status.address.as_ref(), status.to_string());
            (replication.group.hear(now, from, text.as_bytes())).unwrap();
        }
        for _ in 0..3 {
            replication.set_synced(self.synced.or(Some(self.journal.end())));
            replication.update_group(now, &mut self.journal, self.facts);
            let group = &mut replication.group;
            let member = group.member.as_mut().unwrap();
            member.voter.on_saved(member.voter.record().clone());
            member.peers.note_answer(&"a:1".parse().unwrap(), Some(A));
            (group.is_stirred, group.saving) = (true, None);
        }
        for action in replication.out.0.drain(..) {
            if let Action::Log { text, .. } = action {
                self.log.push(text);
            }
        }
    }

    fn pass(&mut self, us: u64) {
        self.now.mono_us += us;
        self.now.unix_us += us;
        self.turn();
    }

    fn write(&mut self) {
        self.journal.append_command(&[b"SET", b"k", b"v"]);
        self.turn();
    }

    /// Has `members` acknowledge A's whole journal.
    fn acknowledge(&mut self, members: &[Id]) {
        for &member in members {
            let report = Report {
                position: Position::default(),
                member,
                group: A,
                term: term(2, A),
            };
            let serving = &mut self.replication.serving;
            serving.pretend_link(self.now, member.0, report, self.journal.end());
        }
        self.turn();
    }

    fn order(&mut self, order: GroupOrder) {
        self.replication.order_group(self.now, 1, order);
        self.turn();
    }

    /// Another member stands for this term, or leads in it.
    fn promote(&mut self, id: Id, number: u64, role: Role) {
        let status = self.other(id);
        (status.ballot.term, status.ballot.role) = (term(number, id), role);
        status.supports = Some(id);
    }

    fn stamp_of(&mut self, id: Id) -> &mut Stamp {
        self.other(id).ballot.stamp.as_mut().unwrap()
    }

    fn set_fitness(&mut self, fitness: [Fitness; 2]) {
        [self.others[0].fitness, self.others[1].fitness] = fitness;
    }
}
