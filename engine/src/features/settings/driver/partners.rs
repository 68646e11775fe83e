//! Exchanges settings with the other nodes of a cluster.
//!
//! A node asks all others in a [round](crate::features::settings::state::Settings::rounds), and when its users have changed
//! otherwise. It asks one that has a new link on the bus, since that may have been away. While it has settings, it also asks
//! one in each second, in turn: a node may fail when it has told only some. A node without users and passwords asks nobody.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::cluster::Cluster;
use crate::cluster::node::{Flags, Node, NodeId};
use crate::engine::Engine;
use crate::executor::server_state::ServerState;
use crate::face::{ConnId, LogLevel, Now};
use crate::features::peers::state::calls::{Calls, Ended, Greeting, Peer, reply_timeout_us};
use crate::features::settings::commands::cluster::{Summary, compare, note_difference};
use crate::features::settings::state::record::Record;
use crate::resp::RawReply;

/// Times are monotonic microseconds. The partners are chosen anew this often.
const PERIOD_US: u64 = 100_000;

/// A round does without a node that has not answered for this long.
const PATIENCE_US: u64 = 1_000_000;

/// For this long after a round, a change needs no other before it.
const FRESH_US: u64 = 1_000_000;

/// A connection that was not used for this long is closed.
const IDLE_US: u64 = 5_000_000;

/// The pause after a failure doubles up to this.
const LONGEST_PAUSE_US: u64 = 30_000_000;

#[derive(Default)]
pub(super) struct Partners {
    all: BTreeMap<NodeId, Partner>,
    next_us: u64,
    /// Some partner has not answered yet.
    is_busy: bool,
    /// The revision of the users when the partners were chosen.
    revision: u64,
    /// Counts the seconds, to tell whose turn it is.
    turn: usize,
}

/// Another node that has not failed.
struct Partner {
    peer: Peer,
    /// The last link of the bus on which it has answered.
    link: Option<ConnId>,
    call: Option<ConnId>,
    asked: Option<Question>,
    /// When it was last asked; when it is next, if that is needed; and the pause after its next failure.
    asked_us: u64,
    due_us: Option<u64>,
    pause_us: u64,
    /// The last round in which it has taken part.
    round: u64,
    /// The fingerprint that it has told last.
    fingerprint: Option<u64>,
    /// It runs Redis, Valkey or an earlier release.
    is_foreign: bool,
}

#[derive(Clone, Copy)]
struct Question {
    round: u64,
    has_record: bool,
}

enum Failure {
    /// It does not let this node in, for this reason.
    Refused(String),
    Foreign,
    /// It is away, or busy.
    Passing,
}

impl Partners {
    /// Whether all other nodes that share users are there, and have the settings with this fingerprint.
    pub(super) fn all_have(&self, cluster: &Cluster, fingerprint: u64) -> bool {
        let has = |it: &Partner| it.is_foreign || it.fingerprint == Some(fingerprint);
        others(cluster).all(|node| self.all.get(&node.id).is_some_and(has))
    }

    fn choose(&mut self, state: &mut ServerState, is_tick: bool) {
        let (cluster, calls) = (
            state.cluster.as_deref().expect("cluster mode"),
            &mut state.calls,
        );
        let is_there = |node: &&Node| {
            !node
                .flags
                .any(Flags::PFAIL.with(Flags::FAIL).with(Flags::NOADDR))
        };
        let has_changed =
            core::mem::replace(&mut self.revision, state.acl.revision()) != state.acl.revision();
        let settings = &state.group.settings;
        let mut earlier = core::mem::take(&mut self.all);
        for node in others(cluster).filter(is_there) {
            let peer = Peer::of(node);
            let is_same = earlier.get(&node.id).is_some_and(|it| it.peer == peer);
            let known = is_same.then(|| earlier.remove(&node.id)).flatten();
            let mut partner = known.unwrap_or_else(|| Partner::new(peer));
            if node.link.is_some() && node.link != partner.link && node.ping_sent.is_none() {
                (partner.link, partner.due_us, partner.is_foreign) = (node.link, Some(0), false);
            }
            // (Otherwise each node would pass each change on to all.)
            if has_changed && settings.is_empty() {
                partner.due_us = Some(0);
            }
            self.all.insert(node.id, partner);
        }
        earlier.values_mut().for_each(|it| it.hang_up(calls));
        if is_tick && !settings.is_empty() && !self.all.is_empty() {
            // Each node begins after itself, so that they ask different ones.
            self.turn += 1;
            let at = (self.all.range(..cluster.my_id()).count() + self.turn) % self.all.len();
            let partner = self.all.values_mut().nth(at).expect("there are as many");
            partner.due_us.get_or_insert(0);
        }
    }
}

fn others(cluster: &Cluster) -> impl Iterator<Item = &Node> {
    (cluster.nodes().by_name()).filter(|node| node.id != cluster.my_id() && !node.in_handshake())
}

impl Partner {
    fn new(peer: Peer) -> Partner {
        Partner {
            peer,
            link: None,
            call: None,
            asked: None,
            asked_us: 0,
            due_us: None,
            pause_us: PERIOD_US,
            round: 0,
            fingerprint: None,
            is_foreign: false,
        }
    }

    fn hang_up(&mut self, calls: &mut Calls) {
        if let Some(call) = self.call.take() {
            calls.close(call);
        }
    }

    fn advance(&mut self, state: &mut ServerState, id: NodeId, now: Now) {
        if let Some(question) = self.asked
            && let Err(failure) = self.read(state, id, question, now)
        {
            self.fail(state, id, failure, now);
            (self.asked, self.round) = (None, question.round);
        }
        if self.asked.is_some() || self.is_foreign {
            return;
        }
        let is_idle = now.mono_us >= self.asked_us + IDLE_US;
        if self
            .call
            .is_some_and(|call| is_idle || state.calls.has_ended(call))
        {
            self.hang_up(&mut state.calls);
        }
        if self.round < state.group.settings.rounds.wanted
            || self.due_us.is_some_and(|us| now.mono_us >= us)
        {
            self.ask(state, now);
        }
    }

    fn ask(&mut self, state: &mut ServerState, now: Now) {
        let (ours, me) = (Summary::of(state), state.in_cluster().my_id());
        // Only a node that has understood the question on this connection gets hashes.
        let has_record = self.call.is_some() && self.fingerprint != Some(ours.fingerprint);
        let (summary, settings) = (ours.text(), &state.group.settings);
        let record = has_record.then(|| settings.whole().text());
        let mut words: Vec<&[u8]> =
            Vec::from([&b"CLUSTER"[..], b"USERS", me.as_bytes(), summary.as_bytes()]);
        words.extend(record.as_deref());
        let open = || (state.calls).open(self.peer.clone(), Greeting::of_node(&state.config));
        let call = *self.call.get_or_insert_with(open);
        state.calls.send(call, &words);
        let round = settings.rounds.wanted;
        (self.asked, self.asked_us, self.due_us) =
            (Some(Question { round, has_record }), now.mono_us, None);
    }

    fn read(
        &mut self,
        state: &mut ServerState,
        id: NodeId,
        question: Question,
        now: Now,
    ) -> Result<(), Failure> {
        let reply = match state.calls.reply(self.call.expect("it was asked")) {
            Ok(Some(reply)) => reply,
            Ok(None) if now.mono_us < self.asked_us + reply_timeout_us(&state.config) => {
                return Ok(());
            }
            Err(Ended::Refused(why)) => return Err(Failure::of(&why)),
            Ok(None) | Err(_) => return Err(Failure::Passing),
        };
        if let Some(error) = RawReply(&reply).error() {
            return Err(Failure::of(&String::from_utf8_lossy(error)));
        }
        let (theirs, record) = parse(RawReply(&reply)).ok_or(Failure::Passing)?;
        let ours = compare(state, id, theirs, record);
        (self.asked, self.pause_us, self.fingerprint) = (None, PERIOD_US, Some(theirs.fingerprint));
        match question.has_record || ours.fingerprint == theirs.fingerprint {
            true => self.round = question.round,
            false => self.ask(state, now),
        }
        Ok(())
    }

    fn fail(&mut self, state: &mut ServerState, id: NodeId, failure: Failure, now: Now) {
        self.hang_up(&mut state.calls);
        (self.due_us, self.fingerprint) = (Some(now.mono_us + self.pause_us), None);
        self.pause_us = (2 * self.pause_us).min(LONGEST_PAUSE_US);
        let difference = match failure {
            Failure::Passing => return,
            Failure::Foreign => {
                self.is_foreign = true;
                if !state.group.settings.is_empty() {
                    state.log(
                        LogLevel::Notice,
                        format!("Node {id} cannot share users: send it ACL commands itself"),
                    );
                }
                None
            }
            Failure::Refused(why) => {
                state.log(
                    LogLevel::Verbose,
                    format!("Node {id} refuses an exchange of users: {why}"),
                );
                Some(
                    "does not let this node compare users: masteruser needs its password and all rights there",
                )
            }
        };
        note_difference(state, id, difference);
    }
}

impl Failure {
    fn of(error: &str) -> Failure {
        match error.split(' ').next() {
            Some("DENIED" | "NOAUTH" | "NOPERM" | "WRONGPASS") => Failure::Refused(error.into()),
            _ if error.to_ascii_lowercase().starts_with("err unknown") => Failure::Foreign,
            _ => Failure::Passing,
        }
    }
}

fn parse(reply: RawReply<'_>) -> Option<(Summary, Record)> {
    let [summary, record] = reply.array()?[..] else {
        return None;
    };
    Summary::parse(summary.bulk()?).zip(Record::parse(record.bulk()?))
}

impl Engine {
    /// Asks the nodes that are due, takes their replies, and ends rounds. `is_tick`: a second has passed.
    pub(super) fn exchange_users(&mut self, now: Now, is_tick: bool) {
        let is_wanted = self.state.group.settings.rounds.is_under_way();
        let is_due = is_tick || now.mono_us >= self.settings.partners.next_us;
        let is_needed = !self.settings.partners.all.is_empty() || self.has_users();
        let (partners, state) = (&mut self.settings.partners, &mut self.state);
        if is_due && is_needed || is_wanted && !partners.is_busy {
            partners.next_us = now.mono_us + PERIOD_US;
            partners.choose(state, is_tick);
        } else if !partners.is_busy {
            return;
        }
        (partners.all.iter_mut()).for_each(|(id, partner)| partner.advance(state, *id, now));
        let asked = || partners.all.values().filter(|it| it.asked.is_some());
        let rounds = &mut state.group.settings.rounds;
        let awaited = asked().filter(|it| now.mono_us < it.asked_us + PATIENCE_US);
        let ended = awaited.map(|it| it.round).min().unwrap_or(rounds.wanted);
        partners.is_busy = asked().next().is_some();
        if ended > rounds.ended {
            (rounds.ended, rounds.fresh_until_us) = (ended, now.mono_us + FRESH_US);
            state.retry_waiting_commands();
        }
    }
}
