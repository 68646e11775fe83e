//! Elections: a replica replaces its failed primary with the votes of a majority of the primaries.
//!
//! The replica first waits until the old primary's lease has ended, and one second for each other replica with newer
//! data. Meanwhile it asks whether it would get votes (a *trial*, which changes nothing). If so, it takes a new epoch and
//! requests votes from all nodes. A primary votes once per epoch, for a replica whose primary has failed and whose claim
//! is as new as any it knows. With a majority the replica claims the slots under the election's epoch. Epoch and vote are
//! durable before the request or the vote is sent, and the claim before it is announced or served.

use super::bus::{Body, Header, Kind, MessageFlags};
use super::deferred::Deferred;
use super::node::{NodeKey, Vote};
use super::slots::SlotSet;
use super::state::LEASE_SLACK_MS;
use super::{Cluster, NodeId};
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::cmp::Ordering;
use reprise_base::{ConnId, LogLevel, Now};

/// Every candidate waits this long: a little longer than a lease outlasts the node timeout.
const WAIT_MS: u64 = LEASE_SLACK_MS + 100;

/// The most milliseconds that it waits besides, at random, if another replica might stand at the same time.
const SPREAD_MS: u64 = 300;

/// Milliseconds that it waits for each other replica with newer data.
const RANK_MS: u64 = 1000;

/// Milliseconds between the requests of replicas of different primaries: enough to see each other's epoch.
const STAGGER_MS: u64 = 25;

/// Milliseconds between two trials.
const TRIAL_MS: u64 = 100;

/// Our current or last election. Times are monotonic milliseconds.
#[derive(Clone, Debug, Default)]
pub(super) struct Election {
    /// When to request votes, or when that was done; `None` without an election.
    at: Option<u64>,
    /// The time `at`, until it has come.
    pub wake_ms: Option<u64>,
    /// Who has said in a trial that it would vote for us, and when the last trial began.
    supporters: BTreeSet<NodeKey>,
    tried_ms: Option<u64>,
    /// How many attempts in a row have met a [`Rival::Stranger`].
    collisions: u32,
    /// Whether votes were requested.
    asked: bool,
    epoch: u64,
    /// Who has voted for us in `epoch`; each voter counts once.
    votes: BTreeSet<NodeKey>,
    rank: u64,
    /// Another replica stood for election at the same time, so that votes may have been split.
    rival: Option<Rival>,
    /// Our last attempt failed: replicas with equal data now take turns, by their ids.
    takes_turns: bool,
    /// When another replica of our primary last requested votes.
    sibling_asked_ms: Option<u64>,
    /// The last logged reason for not holding an election, and when it was logged.
    obstacle: Option<(Obstacle, u64)>,
}

/// Who else stood for election.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Rival {
    /// A replica of another failed primary, in the same or a later epoch: we soon try again in a new one.
    Stranger,
    /// A replica of our own primary. Who voted for one of us refuses the other for a while, so that a quick attempt
    /// would only split the votes again.
    Sibling,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Obstacle {
    DataAge,
    Waiting,
    Expired,
    Votes,
}

impl Election {
    /// Whether votes of this epoch still count.
    pub(super) fn is_waiting_for(&self, epoch: u64) -> bool {
        self.asked && self.epoch == epoch
    }

    /// Whether the time to request votes has just come.
    pub(super) fn wakes(&mut self, now: Now) -> bool {
        self.wake_ms.take_if(|at| now.mono_ms() >= *at).is_some()
    }

    /// Drops the election, because we have another primary now.
    pub(super) fn reset(&mut self) {
        *self = Election {
            obstacle: self.obstacle,
            ..Election::default()
        };
    }

    /// Starts over as soon as possible, because the claim in our request is outdated.
    pub(super) fn retry_soon(&mut self) {
        if self.asked {
            self.reset();
        }
    }
}

impl Cluster {
    /// The replication offset that we announce: 0 while our data does not belong to our shard.
    pub(super) fn my_offset(&self) -> u64 {
        if self.is_replica() && !self.has_synced_with_shard() {
            0
        } else {
            self.view.offset
        }
    }

    /// Advances a replica's election, if there is a reason for one.
    pub(super) fn advance_election(&mut self, now: Now) {
        if self.group.is_active() {
            return self.advance_claim(now);
        }
        let at = now.mono_ms();
        let manual = self.manual.may_start();
        if !self.is_needed(manual) {
            if !self.manual.in_progress() {
                // The primary may get a new lease: if it fails again, the whole wait begins anew.
                self.election.reset();
            }
            self.election.obstacle = None;
            return;
        }
        if !manual && !self.data_qualifies() {
            return self.log_obstacle(now, Obstacle::DataAge);
        }
        let timeout = (self.settings.node_timeout_ms * 2).max(2000);
        let age = self.election.at.map(|asked| at.saturating_sub(asked));
        let retry_after = match self.election.rival.filter(|_| self.election.asked) {
            Some(Rival::Stranger) => (200 << self.election.collisions.min(8)).min(timeout),
            Some(Rival::Sibling) => timeout,
            None => timeout * 2,
        };
        if age.is_none_or(|age| age > retry_after)
            || (manual && !self.election.asked && !self.manual.scheduled)
        {
            return self.schedule(now, manual);
        }
        if !self.election.asked && !manual {
            self.update_rank();
            let is_bound = self
                .promised_until_ms()
                .is_some_and(|until| at < until + WAIT_MS);
            if !self.passes_trial(now) || is_bound {
                self.election.at = self.election.at.max(Some(at));
                return self.log_obstacle(now, Obstacle::Waiting);
            }
        }
        match self.election.at {
            Some(start) if at < start => return self.log_obstacle(now, Obstacle::Waiting),
            Some(start) if at - start > timeout => {
                return self.log_obstacle(now, Obstacle::Expired);
            }
            _ => {}
        }
        if !self.election.asked {
            return self.ask_for_votes();
        }
        if self.election.votes.len() >= self.quorum() {
            self.win(now);
        } else {
            self.log_obstacle(now, Obstacle::Votes);
        }
    }

    /// Advances the claim of a [group](super::group_shard)'s leader to its shard's slots. It has no rival and waits for no
    /// lease, so it asks at once, and again with growing pauses.
    fn advance_claim(&mut self, now: Now) {
        let Some(needs_votes) = self.claim_needs_votes(now) else {
            return self.election.reset();
        };
        if !needs_votes {
            let text = "Taking over the master: this node leads the shard's group.";
            self.log(LogLevel::Warning, text.into());
            self.take_unvoted_epoch();
            self.replace_primary(now);
        } else if self.election.asked && self.election.votes.len() >= self.quorum() {
            self.win(now);
        } else if self.election.at.is_none_or(|at| now.mono_ms() >= at) {
            let pause_ms = TRIAL_MS << self.election.collisions.min(6);
            self.election.collisions += 1;
            self.election.at = Some(now.mono_ms() + pause_ms + self.random_below(pause_ms));
            self.election.wake_ms = self.election.at;
            // Voters have to know whom we follow, and in which shard.
            self.pong_all(now);
            self.ask_for_votes();
        }
    }

    /// Whether a majority of the primaries is neither suspected nor failed.
    pub(super) fn reaches_majority(&self) -> bool {
        let nodes = self.nodes.iter().map(|(_, node)| node);
        let working = nodes.filter(|node| node.votes() && !node.failed() && !node.suspected());
        working.count() >= self.quorum()
    }

    /// Whether a node's vote counts in our election.
    fn is_voter(&self, key: NodeKey) -> bool {
        self.nodes.get(key).is_some_and(|node| node.votes())
    }

    /// Whether a node is another replica of our primary.
    fn is_sibling(&self, key: NodeKey) -> bool {
        let primary = self.nodes.me().primary;
        primary.is_some()
            && self
                .nodes
                .get(key)
                .is_some_and(|node| node.primary == primary)
    }

    /// Whether enough voters would vote for us; if not, asks those who have not said so. Redis cannot be asked, and is
    /// assumed to, unless it may be bound to another replica.
    fn passes_trial(&mut self, now: Now) -> bool {
        let may_be_bound = self.voters_may_be_bound(now);
        let (mut supporters, mut others) = (0, Vec::new());
        for (key, node) in self.nodes.iter().filter(|(key, _)| self.is_voter(*key)) {
            let is_assumed = !node.has_said(MessageFlags::REPRISE)
                && !node.failed()
                && !node.suspected()
                && !may_be_bound;
            match self.election.supporters.contains(&key) || is_assumed {
                true => supporters += 1,
                // A Redis that has taken over the address would cast its real vote.
                false => others.extend(
                    (self.proven_link(key))
                        .filter(|_| !node.failed() && node.has_said(MessageFlags::REPRISE)),
                ),
            }
        }
        let passes = supporters >= self.quorum();
        let is_due = (self.election.tried_ms).is_none_or(|at| now.mono_ms() - at >= TRIAL_MS);
        if !passes
            && is_due
            && let Some(packet) = self.flagged_packet(MessageFlags::TRIAL, Body::AuthRequest)
        {
            self.election.tried_ms = Some(now.mono_ms());
            for conn in others {
                self.send(conn, Kind::AuthRequest, packet.clone());
            }
        }
        passes
    }

    /// Whether voters may still refuse us after a failed attempt, because they have voted for another replica since. If
    /// we asked now, the others would be bound to us in its next attempt, and so on for ever. Both count from its request,
    /// so the better one asks first.
    fn voters_may_be_bound(&self, now: Now) -> bool {
        let wait = self.vote_pause_ms() + WAIT_MS + self.election.rank * RANK_MS;
        self.election.takes_turns
            && (self.election.sibling_asked_ms).is_some_and(|at| now.mono_ms() < at + wait)
    }

    /// For how long a node that has voted for a replica refuses the others of the same primary.
    fn vote_pause_ms(&self) -> u64 {
        self.settings.node_timeout_ms * 2
    }

    /// A voter has said that it would vote for us.
    pub(super) fn on_trial_vote(&mut self, voter: NodeKey) {
        self.todo.failover |= self.election.supporters.insert(voter);
    }

    /// Whether our primary must be replaced, and we may do so.
    fn is_needed(&self, manual: bool) -> bool {
        let me = self.nodes.me();
        let Some(primary) = me
            .primary
            .and_then(|key| self.nodes.get(key))
            .filter(|_| me.is_replica())
        else {
            return false;
        };
        !primary.slots.is_empty()
            && (manual || (primary.failed() && !self.settings.replica_no_failover))
    }

    /// Whether our data allows an election without an operator's command: it must belong to the shard, be no
    /// older than the validity factor allows, and be complete if another replica's is.
    fn data_qualifies(&self) -> bool {
        let timeout = self.settings.node_timeout_ms;
        let factor = self.settings.replica_validity_factor;
        if self.view.offset == super::View::INCOMPLETE_OFFSET && self.has_better_sibling() {
            return false;
        }
        if self.settings.no_empty_promotion && self.my_offset() == 0 {
            return false;
        }
        if factor == 0 {
            // The operator wants a failover at any price, but another replica with data has precedence.
            return self.has_synced_with_shard() || !self.has_better_sibling();
        }
        // The time until the failure was agreed does not count.
        let limit =
            (timeout.saturating_mul(factor)).saturating_add(self.settings.repl_ping_period_ms);
        let age = self
            .view
            .data_age_ms
            .map(|age| if age > timeout { age - timeout } else { age });
        self.has_synced_with_shard() && age.is_some_and(|age| age <= limit)
    }

    fn siblings(&self) -> impl Iterator<Item = &super::node::Node> {
        let me = self.nodes.my_key();
        let primary = self.nodes.me().primary.and_then(|key| self.nodes.get(key));
        let replicas = primary
            .map(|node| node.replicas.as_slice())
            .unwrap_or_default();
        replicas
            .iter()
            .filter(move |key| **key != me)
            .filter_map(|key| self.nodes.get(*key))
    }

    fn has_better_sibling(&self) -> bool {
        let mine = self.my_offset();
        self.siblings()
            .any(|node| node.repl_offset > mine && !node.failed() && !is_excluded(node))
    }

    /// The number of other replicas with newer data, or with the same and a better priority.
    fn rank(&self) -> u64 {
        let (mine, id) = (self.my_offset(), self.my_id());
        let first_in_turn = |node: &super::node::Node| {
            let is_first = match node.replica_priority.cmp(&self.settings.replica_priority) {
                Ordering::Equal => self.election.takes_turns && node.id < id,
                order => order.is_lt(),
            };
            is_first && node.repl_offset == mine && !node.failed()
        };
        self.siblings()
            .filter(|node| !is_excluded(node))
            .filter(|node| node.repl_offset > mine || first_in_turn(node))
            .count() as u64
    }

    /// The position of our primary among the failed ones, by name. Their replicas take turns, so that they do not
    /// request votes in the same epoch.
    fn failed_primary_rank(&self) -> u64 {
        let Some(mine) = self.nodes.me().primary.and_then(|key| self.nodes.get(key)) else {
            return 0;
        };
        self.nodes
            .iter()
            .filter(|(_, node)| node.votes() && node.failed() && node.id < mine.id)
            .count() as u64
    }

    fn schedule(&mut self, now: Now, manual: bool) {
        let at = now.mono_ms();
        let has_collided = self.election.asked && self.election.rival == Some(Rival::Stranger);
        self.election.collisions = if has_collided {
            self.election.collisions + 1
        } else {
            0
        };
        self.election.takes_turns = self.election.asked && !has_collided;
        let stagger = self.failed_primary_rank().min(40) * STAGGER_MS;
        let delay = if manual {
            self.election.rank = 0;
            self.manual.scheduled = true;
            0
        } else if has_collided {
            // (The lease has ended, and it is our turn in the shard.)
            stagger << self.election.collisions.min(4)
        } else {
            self.election.rank = self.rank();
            let is_alone = self
                .siblings()
                .all(|node| node.failed() || is_excluded(node));
            let spread = if is_alone {
                0
            } else {
                self.random_below(SPREAD_MS)
            };
            WAIT_MS + spread + self.election.rank * RANK_MS + stagger
        };
        self.election.at = Some(at + delay);
        self.election.wake_ms = self.election.at;
        self.election.supporters.clear();
        self.election.asked = false;
        self.election.rival = None;
        self.election.votes.clear();
        let text = format!(
            "Start of election delayed for {delay} milliseconds (rank #{}, offset {}).",
            self.election.rank,
            self.my_offset()
        );
        self.log(LogLevel::Warning, text);
        self.pong_siblings(now);
        if manual {
            self.advance_election(now);
        }
    }

    fn update_rank(&mut self) {
        let rank = self.rank();
        let Some(worse) = rank
            .checked_sub(self.election.rank)
            .filter(|worse| *worse > 0)
        else {
            return;
        };
        self.election.at = self.election.at.map(|at| at + worse * RANK_MS);
        self.election.rank = rank;
        let text = format!(
            "Replica rank updated to #{rank}, added {} milliseconds of delay.",
            worse * RANK_MS
        );
        self.log(LogLevel::Warning, text);
    }

    fn ask_for_votes(&mut self) {
        self.current_epoch = self.current_epoch.saturating_add(1);
        let epoch = self.current_epoch;
        self.election.epoch = epoch;
        self.election.asked = true;
        self.election.votes.clear();
        self.log(
            LogLevel::Warning,
            format!("Starting a failover election for epoch {epoch}."),
        );
        let message = if self.manual.in_progress() || self.group.is_active() {
            MessageFlags::FORCE_ACK
        } else {
            MessageFlags::default()
        };
        let packet = self.packet(&self.claims(), message, Body::AuthRequest);
        self.todo.update_state = true;
        let version = self.touch(true);
        self.defer(version, Deferred::AuthRequest { epoch, packet });
    }

    /// Handles a vote. It counts only in the epoch in which it was given.
    pub(super) fn on_vote(&mut self, voter: NodeKey, epoch: u64) {
        if self.election.is_waiting_for(epoch) && self.is_voter(voter) {
            self.election.votes.insert(voter);
            self.todo.failover = true;
        }
    }

    fn win(&mut self, now: Now) {
        self.log(
            LogLevel::Warning,
            "Failover election won: I'm the new master.".into(),
        );
        let epoch = self.election.epoch;
        if self.nodes.me().config_epoch < epoch {
            self.nodes.me_mut().config_epoch = epoch;
            let text = format!("configEpoch set to {epoch} after successful failover");
            self.log(LogLevel::Warning, text);
        }
        self.replace_primary(now);
    }

    /// Takes the primary's slots under our config epoch, which is a new one. Not those that it has given up: they would be
    /// taken from a new owner that we have yet to hear, and that one would delete their keys.
    pub(super) fn replace_primary(&mut self, now: Now) {
        let me = self.nodes.my_key();
        let Some(old) = self.nodes.me().primary else {
            return;
        };
        self.nodes.make_primary(me);
        self.nodes.forget_successors(me);
        self.data_origin.on_promotion();
        let mut given_up = self.nodes.node(old).slots.clone();
        given_up.intersect(&self.nodes.slots.unclaimed);
        self.drop_channels(given_up.iter().collect());
        self.nodes.assign_all(&given_up, None);
        let slots = self.nodes.node(old).slots.clone();
        self.nodes.assign_all(&slots, Some(me));
        self.inherit_open_slots(now);
        self.election.reset();
        let version = self.touch(true);
        self.defer(version, Deferred::Promotion);
        self.defer(version, Deferred::Pong);
        self.reset_manual();
        self.update_state(now);
    }

    /// Handles a replica's request for our vote.
    pub(super) fn on_vote_request(&mut self, now: Now, candidate: NodeKey, request: &Header<'_>) {
        let is_trial = request.message.any(MessageFlags::TRIAL);
        if !is_trial && self.is_sibling(candidate) {
            self.election.sibling_asked_ms = Some(now.mono_ms());
        }
        if self.election.asked && !is_trial {
            if self.is_sibling(candidate) {
                self.election.rival = Some(Rival::Sibling);
            } else if request.current_epoch >= self.election.epoch {
                self.election.rival.get_or_insert(Rival::Stranger);
            }
        }
        // Only primaries with slots can vote, and only they count for the quorum.
        if !self.nodes.me().votes() {
            return;
        }
        match self.refusal(now, candidate, request) {
            Some(_) if is_trial => {}
            None if is_trial => {
                let packet = self.flagged_packet(MessageFlags::TRIAL, Body::AuthAck);
                if let Some((conn, packet)) = self.link_for_vote(candidate).zip(packet) {
                    self.send(conn, Kind::AuthAck, packet);
                }
            }
            Some(why) => {
                let shown = self.nodes.node(candidate).shown();
                self.log(
                    LogLevel::Warning,
                    format!("Failover auth denied to {shown}: {why}"),
                );
            }
            None => self.vote(now, candidate),
        }
    }

    /// A vote does not name its candidate, so whoever gets it counts it.
    pub(super) fn link_for_vote(&self, candidate: NodeKey) -> Option<ConnId> {
        self.proven_link(candidate)
            .or(self.nodes.get(candidate)?.inbound)
    }

    /// Our own link to a node, once that has answered. Until then it may end at another that has taken over the address.
    fn proven_link(&self, node: NodeKey) -> Option<ConnId> {
        let has_answered =
            |conn: &ConnId| self.links.get(conn).is_some_and(|link| link.has_answered);
        self.nodes.get(node)?.link.filter(has_answered)
    }

    fn vote(&mut self, now: Now, candidate: NodeKey) {
        let epoch = self.current_epoch;
        self.last_vote_epoch = epoch;
        if let Some(primary) = self.nodes.node(candidate).primary {
            self.nodes.node_mut(primary).voted = Some(Vote {
                at: now.mono_ms(),
                candidate,
            });
        }
        let mut claims = self.advertised.clone().unwrap_or_else(|| self.claims());
        claims.current_epoch = epoch; // the epoch of this vote
        let packet = self.packet(&claims, MessageFlags::default(), Body::AuthAck);
        let version = self.touch(true);
        self.defer(version, Deferred::Vote { candidate, packet });
        let shown = self.nodes.node(candidate).shown();
        self.log(
            LogLevel::Warning,
            format!("Failover auth granted to {shown} for epoch {epoch}"),
        );
    }

    fn refusal(&mut self, now: Now, candidate: NodeKey, request: &Header<'_>) -> Option<String> {
        let forced = request.message.any(MessageFlags::FORCE_ACK);
        // (A trial has no epoch yet.)
        let is_real = !request.message.any(MessageFlags::TRIAL);
        if is_real && request.current_epoch < self.current_epoch {
            let (theirs, ours) = (request.current_epoch, self.current_epoch);
            return Some(format!("reqEpoch ({theirs}) < curEpoch({ours})"));
        }
        if is_real && self.last_vote_epoch >= self.current_epoch {
            return Some(format!("already voted for epoch {}", self.current_epoch));
        }
        let node = self.nodes.node(candidate);
        if node.is_primary() {
            return Some("it is a master node".into());
        }
        let Some(key) = node.primary else {
            return Some("I don't know its master".into());
        };
        let primary = self.nodes.node(key);
        if !primary.failed() && !forced {
            return Some("its master is up".into());
        }
        // Leaders may follow each other at any pace.
        let is_leader = forced && self.stands_for_group(node, primary);
        if is_leader && (node.shard.zip(primary.shard)).is_some_and(|(one, other)| one != other) {
            return Some("its master has gone to another shard".into());
        }
        let pause = self.vote_pause_ms();
        if let Some(vote) = (primary.voted).filter(|vote| vote.candidate != candidate && !is_leader)
        {
            let left = (vote.at + pause).saturating_sub(now.mono_ms());
            if left > 0 {
                return Some(format!(
                    "can't vote about this master before {left} milliseconds"
                ));
            }
        }
        if request.offset == 0
            && !forced
            && let Some(better) = self.better_replica(candidate, key)
        {
            return Some(format!("it has no data, but replica {better} has"));
        }
        self.newer_claim(candidate, request)
    }

    /// Another replica of the same primary that has data and may be elected.
    fn better_replica(&self, candidate: NodeKey, primary: NodeKey) -> Option<NodeId> {
        let bad = super::node::Flags::FAIL.with(super::node::Flags::PFAIL);
        let others = self
            .nodes
            .get(primary)?
            .replicas
            .iter()
            .filter(|key| **key != candidate);
        others
            .filter_map(|key| self.nodes.get(*key))
            .find(|node| node.repl_offset > 0 && !node.flags.any(bad) && !is_excluded(node))
            .map(|node| node.id)
    }

    /// If a slot of the candidate's claim belongs to a newer claim, tells the candidate about that one. If it is its
    /// own primary's, the next attempt will succeed.
    fn newer_claim(&mut self, candidate: NodeKey, request: &Header<'_>) -> Option<String> {
        for (run, owner) in (self.nodes).claimed_runs(&SlotSet::from_bitmap(request.slots)) {
            let epoch = self.nodes.node(owner).config_epoch;
            if epoch > request.config_epoch {
                self.send_update(candidate, owner);
                return Some(format!(
                    "slot {} epoch ({epoch}) > reqEpoch ({})",
                    run.start, request.config_epoch
                ));
            }
        }
        None
    }

    /// Sends a node the slots of another one.
    pub(super) fn send_update(&mut self, to: NodeKey, about: NodeKey) {
        let Some(conn) = self.nodes.get(to).and_then(|node| node.link) else {
            return;
        };
        let Some(node) = self.nodes.get(about) else {
            return;
        };
        let (mut epoch, mut slots) = (node.config_epoch, *node.slots.bitmap());
        if about == self.nodes.my_key() {
            // About ourselves, send only what is durable. Otherwise the slots' former owner would follow us, and
            // after a crash we might follow it.
            let claims = self.advertised.as_ref();
            let Some(claims) = claims.filter(|claims| claims.primary.is_none()) else {
                return;
            };
            (epoch, slots) = (claims.config_epoch, *claims.slots.bitmap());
        }
        // Leave out slots that the node does not claim any more.
        for (byte, unclaimed) in slots.iter_mut().zip(self.nodes.slots.unclaimed.bitmap()) {
            *byte &= !unclaimed;
        }
        let body = Body::Update {
            config_epoch: epoch,
            node: node.id,
            slots: &slots,
        };
        if let Some(packet) = self.durable_packet(body) {
            self.send(conn, Kind::Update, packet);
        }
    }

    /// Logs why there is no election; the same reason only every five minutes.
    fn log_obstacle(&mut self, now: Now, obstacle: Obstacle) {
        const AGAIN_MS: u64 = 300_000;
        let at = now.mono_ms();
        let known = self.election.obstacle;
        if known
            .is_some_and(|(last, since)| last == obstacle && at.saturating_sub(since) < AGAIN_MS)
        {
            return;
        }
        let quiet = self.settings.node_timeout_ms + 5000;
        let primary = self.nodes.me().primary.and_then(|key| self.nodes.get(key));
        if primary.is_some_and(|node| node.failed() && at.saturating_sub(node.fail_time) < quiet) {
            return;
        }
        self.election.obstacle = Some((obstacle, at));
        let why = match obstacle {
            Obstacle::DataAge => {
                "Disconnected from master for longer than allowed. Please check the 'cluster-replica-validity-factor' configuration option."
            }
            Obstacle::Waiting => "Waiting the delay before I can start a new failover.",
            Obstacle::Expired => "Failover attempt expired.",
            Obstacle::Votes => "Waiting for votes, but majority still not reached.",
        };
        self.log(
            LogLevel::Warning,
            format!("Currently unable to failover: {why}"),
        );
    }
}

fn is_excluded(node: &super::node::Node) -> bool {
    node.flags.any(super::node::Flags::NOFAILOVER)
}
