//! What no Sentinel may contradict later, read from what they send each other: its votes (S1), in whose name it
//! promotes a replica (S2), its config epoch (S3), and on whose word it begins a failover (S4).

use super::{Invariant, Violation};
use crate::client::node_of_address;
use crate::network::EndRef;
use crate::node::Program;
use crate::resp::{self, Reply};
use crate::time::Micros;
use std::collections::{BTreeMap, BTreeSet};

/// The ledger of all votes and failovers.
#[derive(Debug, Default)]
pub(crate) struct Sentinels {
    /// The IDs of all Sentinels, by node.
    ids: BTreeMap<u16, Vec<u8>>,
    /// How many of them must find the primary down, and at least vote for a leader.
    quorum: usize,
    /// What was sent on each connection and is not parsed yet.
    streams: BTreeMap<EndRef, Vec<u8>>,
    /// For each Sentinel and epoch: for whom it voted.
    votes: BTreeMap<(u16, i64), Vec<u8>>,
    /// The epoch for which a Sentinel last asked for votes.
    candidates: BTreeMap<u16, i64>,
    /// Who promoted a replica in each epoch.
    leaders: BTreeMap<i64, u16>,
    /// For each Sentinel: the others that have ever told it that the primary is down.
    witnesses: BTreeMap<u16, BTreeSet<u16>>,
    /// For each Sentinel and connection: the config epoch in its last hello. Those of one process may overtake each other.
    announced: BTreeMap<(u16, EndRef), u64>,
    /// For each Sentinel: the highest config epoch that its earlier processes have announced.
    bound: BTreeMap<u16, u64>,
    /// The Sentinels that have just got an order to fail over, and those whose latest failover had one.
    told: BTreeSet<u16>,
    obeying: BTreeSet<u16>,
    /// The servers that some Sentinel has found as replicas.
    found: BTreeSet<u16>,
    /// The Sentinels whose last save has failed, and those that have ended so: they may contradict themselves.
    unsaved: BTreeSet<u16>,
    forgetful: BTreeSet<u16>,
}

impl Sentinels {
    /// For these Sentinels, whose quorum is a majority.
    pub(crate) fn new(ids: BTreeMap<u16, Vec<u8>>) -> Sentinels {
        Sentinels {
            quorum: ids.len() / 2 + 1,
            ids,
            ..Sentinels::default()
        }
    }

    /// Takes the quorum that this Sentinel is configured with.
    #[must_use]
    pub(crate) fn with_quorum_of(mut self, program: Option<&Program>) -> Sentinels {
        if let Some(Program::Sentinel(directives)) = program {
            let monitor = (directives.iter()).find(|(_, line)| line.starts_with("monitor "));
            let quorum = monitor.and_then(|(_, line)| line.rsplit(' ').next()?.parse().ok());
            self.quorum = quorum.unwrap_or(self.quorum);
        }
        self
    }

    /// How many failovers there were.
    pub(crate) fn failovers(&self) -> usize {
        self.leaders.len()
    }

    /// The process of a Sentinel has ended.
    pub(crate) fn gone(&mut self, node: u16) {
        self.candidates.remove(&node);
        self.forgetful.extend(self.unsaved.take(&node));
        let own = self.announced.iter().filter(|((from, _), _)| *from == node);
        self.bound
            .insert(node, own.map(|(_, epoch)| *epoch).max().unwrap_or(0));
    }

    /// A Sentinel has logged a line. With an operator's order it needs neither witnesses nor votes.
    pub(crate) fn on_log(&mut self, node: u16, line: &str) {
        if line.starts_with("Executing user requested FAILOVER") {
            self.told.insert(node);
        } else if line.starts_with("+try-failover") {
            self.obeying.remove(&node);
            self.obeying.extend(self.told.take(&node));
        } else if line.starts_with("WARNING: Sentinel was not able to save") {
            self.unsaved.insert(node);
        } else if line.starts_with("Sentinel new configuration saved") {
            self.unsaved.remove(&node);
        } else if let Some(rest) = line.strip_prefix("+slave slave ") {
            let address = rest.split(' ').next().unwrap_or(rest);
            self.found.extend(node_of_address(address.as_bytes()));
        }
    }

    /// Whether any Sentinel has ever found this server as a replica.
    pub(crate) fn have_found(&self, server: u16) -> bool {
        self.found.contains(&server)
    }

    /// Whether the latest failover of a Sentinel was ordered.
    pub(crate) fn obeys_order(&self, node: u16) -> bool {
        self.obeying.contains(&node)
    }

    /// Reads what a Sentinel sends to another node.
    pub(crate) fn sniff(
        &mut self,
        [node, peer]: [u16; 2],
        at: Micros,
        end: EndRef,
        bytes: &[u8],
    ) -> Option<Violation> {
        let mut stream = self.streams.remove(&end).unwrap_or_default();
        stream.extend_from_slice(bytes);
        let mut found = None;
        let mut read = 0;
        while let Ok(Some((message, length))) = resp::parse(&stream[read..]) {
            read += length;
            if let Reply::Array(words) = message {
                found = found.or_else(|| self.judge([node, peer], end, &words));
            }
        }
        stream.drain(..read);
        self.streams.insert(end, stream);
        let (invariant, text) = found?;
        let is_excused = match invariant {
            Invariant::SentinelOneVote | Invariant::SentinelEpochs => {
                self.forgetful.contains(&node)
            }
            Invariant::SentinelMajority => !self.forgetful.is_empty(),
            _ => false,
        };
        (!is_excused).then(|| Violation::new(invariant, at, text))
    }

    fn judge(
        &mut self,
        [node, peer]: [u16; 2],
        end: EndRef,
        words: &[Reply],
    ) -> Option<(Invariant, String)> {
        if let [Reply::Int(1), Reply::Bulk(_), Reply::Int(_)] = words {
            self.witnesses.entry(peer).or_default().insert(node);
        }
        match words {
            [_, Reply::Bulk(channel), Reply::Bulk(hello)] if channel == b"__sentinel__:hello" => {
                let epoch = std::str::from_utf8(hello).ok()?.rsplit(',').next()?;
                self.announces(node, end, epoch.parse().ok()?)
            }
            // The answer to a request for a vote: the last vote.
            [Reply::Int(_), Reply::Bulk(leader), Reply::Int(epoch)] if leader != b"*" => {
                self.vote(node, *epoch, leader)
            }
            [
                Reply::Bulk(_),
                Reply::Bulk(what),
                _,
                _,
                Reply::Bulk(epoch),
                Reply::Bulk(candidate),
            ] if what.eq_ignore_ascii_case(b"is-master-down-by-addr") && candidate != b"*" => {
                let epoch = std::str::from_utf8(epoch).ok()?.parse().ok()?;
                self.candidates.insert(node, epoch);
                self.vote(node, epoch, candidate)
                    .or_else(|| self.begins(node))
            }
            [Reply::Bulk(_), Reply::Bulk(no), Reply::Bulk(one)]
                if no.eq_ignore_ascii_case(b"NO") && one.eq_ignore_ascii_case(b"ONE") =>
            {
                self.promotes(node)
            }
            _ => None,
        }
    }

    fn vote(&mut self, node: u16, epoch: i64, leader: &[u8]) -> Option<(Invariant, String)> {
        let vote = self
            .votes
            .entry((node, epoch))
            .or_insert_with(|| leader.to_vec());
        (vote != leader).then(|| {
            let [first, second] = [vote, leader].map(|id| String::from_utf8_lossy(id).into_owned());
            let text =
                format!("node {node} votes in epoch {epoch} for {first}, and then for {second}");
            (Invariant::SentinelOneVote, text)
        })
    }

    fn announces(&mut self, node: u16, end: EndRef, epoch: u64) -> Option<(Invariant, String)> {
        let last = self.announced.insert((node, end), epoch);
        let before = last.max(self.bound.get(&node).copied())?;
        (epoch < before).then(|| {
            let text = format!("node {node} announces config epoch {epoch} after {before}");
            (Invariant::SentinelEpochs, text)
        })
    }

    fn begins(&self, node: u16) -> Option<(Invariant, String)> {
        let (others, all) = (
            self.witnesses.get(&node).map_or(0, BTreeSet::len),
            self.ids.len(),
        );
        (others + 1 < self.quorum && !self.obeys_order(node)).then(|| {
            let text = format!("node {node} begins a failover, but only {others} others of {all} have ever told it that the primary is down");
            (Invariant::SentinelQuorum, text)
        })
    }

    fn promotes(&mut self, node: u16) -> Option<(Invariant, String)> {
        if self.obeys_order(node) {
            return None;
        }
        let Some(&epoch) = self.candidates.get(&node) else {
            let text = format!("node {node} promotes a replica though it never asked for votes");
            return Some((Invariant::SentinelMajority, text));
        };
        let leader = *self.leaders.entry(epoch).or_insert(node);
        if leader != node {
            let text = format!("nodes {leader} and {node} both promote a replica in epoch {epoch}");
            return Some((Invariant::SentinelMajority, text));
        }
        let id = self.ids.get(&node)?;
        let voters = self.ids.keys().filter(|&&voter| {
            let vote = self.votes.get(&(voter, epoch));
            vote == Some(id)
        });
        let votes = voters.count();
        (votes <= self.ids.len() / 2 || votes < self.quorum).then(|| {
            let all = self.ids.len();
            let text = format!(
                "node {node} promotes a replica with {votes} of {all} votes in epoch {epoch}"
            );
            (Invariant::SentinelMajority, text)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::network::ConnRef;

    fn three() -> Sentinels {
        let ids = (4..7).map(|node| (node, vec![b'0' + node as u8; 40]));
        Sentinels::new(ids.collect())
    }

    fn send(checker: &mut Sentinels, way: [u16; 2], bytes: Vec<u8>) -> Option<Invariant> {
        let conn = ConnRef::for_test(u32::from(way[0] * 10 + way[1]));
        let end = EndRef { conn, side: 0 };
        // In two pieces, as the network delivers it.
        let (one, two) = bytes.split_at(bytes.len() / 2);
        let found = checker.sniff(way, 0, end, one);
        let found = found.or(checker.sniff(way, 0, end, two));
        found.map(|violation| violation.invariant)
    }

    fn request(words: &[&str]) -> Vec<u8> {
        let mut bytes = Vec::new();
        resp::encode_request(&mut bytes, words);
        bytes
    }

    fn asks(id: &str) -> Vec<u8> {
        let line = format!(
            "SENTINEL is-master-down-by-addr 10.0.0.1 6379 1 {}",
            id.repeat(40)
        );
        request(&Vec::from_iter(line.split(' ')))
    }

    fn opinion(is_down: bool) -> Vec<u8> {
        format!("*3\r\n:{}\r\n$1\r\n*\r\n:0\r\n", u8::from(is_down)).into_bytes()
    }

    #[test]
    fn a_leader_needs_a_majority_of_single_votes() {
        let checker = &mut three();
        let vote =
            |id: &str| format!("*3\r\n:1\r\n$40\r\n{}\r\n:1\r\n", id.repeat(40)).into_bytes();
        let promotes = || request(&["SLAVEOF", "NO", "ONE"]);
        let minority = Some(Invariant::SentinelMajority);
        assert_eq!(send(checker, [5, 4], opinion(true)), None);
        assert_eq!(send(checker, [4, 1], promotes()), minority);
        assert_eq!(send(checker, [4, 5], asks("4")), None);
        assert_eq!(send(checker, [4, 1], promotes()), minority);
        assert_eq!(send(checker, [5, 4], vote("4")), None);
        assert_eq!(send(checker, [4, 1], promotes()), None);
        assert_eq!(
            send(checker, [5, 6], vote("6")),
            Some(Invariant::SentinelOneVote)
        );
        assert_eq!(send(checker, [6, 5], asks("6")), None);
        assert_eq!(send(checker, [6, 1], promotes()), minority);
    }

    #[test]
    fn an_order_excuses_one_failover_of_one_sentinel() {
        let checker = &mut three();
        let promotes = || request(&["SLAVEOF", "NO", "ONE"]);
        let minority = Some(Invariant::SentinelMajority);
        checker.on_log(4, "Executing user requested FAILOVER of 'primary'");
        checker.on_log(4, "+try-failover master primary");
        assert_eq!(send(checker, [4, 1], promotes()), None);
        assert_eq!(send(checker, [5, 1], promotes()), minority);
        checker.on_log(4, "+try-failover master primary");
        assert_eq!(send(checker, [4, 1], promotes()), minority);
    }

    #[test]
    fn a_failover_needs_the_word_of_a_quorum() {
        let after = |way, is_down| {
            let checker = &mut three();
            send(checker, way, opinion(is_down));
            send(checker, [4, 5], asks("4"))
        };
        assert_eq!(after([5, 4], true), None);
        assert_eq!(after([5, 4], false), Some(Invariant::SentinelQuorum));
        assert_eq!(after([5, 6], true), Some(Invariant::SentinelQuorum));
    }

    #[test]
    fn a_config_epoch_goes_back_neither_on_a_connection_nor_by_a_restart() {
        let hello = |epoch: u64| {
            let text = format!("10.0.0.5,6379,id,9,primary,10.0.0.1,6379,{epoch}");
            request(&["PUBLISH", "__sentinel__:hello", &text])
        };
        let (checker, back) = (&mut three(), Some(Invariant::SentinelEpochs));
        assert_eq!(send(checker, [4, 0], hello(3)), None);
        assert_eq!(send(checker, [4, 1], hello(2)), None);
        assert_eq!(send(checker, [4, 1], hello(1)), back);
        checker.gone(4);
        assert_eq!(send(checker, [4, 2], hello(2)), back);
        assert_eq!(send(checker, [5, 2], hello(2)), None);
    }
}
