//! What no Sentinel may contradict later, read from what they send each other: its votes (S1), and in whose name it
//! promotes a replica (S2).

use super::{Invariant, Violation};
use crate::network::EndRef;
use crate::resp::{self, Reply};
use crate::time::Micros;
use std::collections::BTreeMap;

/// The ledger of all votes and failovers.
#[derive(Debug, Default)]
pub struct Sentinels {
    /// The IDs of all Sentinels, by node.
    ids: BTreeMap<u16, Vec<u8>>,
    /// What was sent on each connection and is not parsed yet.
    streams: BTreeMap<EndRef, Vec<u8>>,
    /// For each Sentinel and epoch: for whom it voted.
    votes: BTreeMap<(u16, i64), Vec<u8>>,
    /// The epoch for which a Sentinel last asked for votes.
    candidates: BTreeMap<u16, i64>,
    /// Who promoted a replica in each epoch.
    leaders: BTreeMap<i64, u16>,
}

impl Sentinels {
    /// For these Sentinels.
    pub fn new(ids: BTreeMap<u16, Vec<u8>>) -> Sentinels {
        Sentinels {
            ids,
            ..Sentinels::default()
        }
    }

    /// How many failovers there were.
    pub fn failovers(&self) -> usize {
        self.leaders.len()
    }

    /// The process of a Sentinel has ended.
    pub fn gone(&mut self, node: u16) {
        self.candidates.remove(&node);
    }

    /// Reads what a Sentinel sends to another node.
    pub fn sniff(&mut self, node: u16, at: Micros, end: EndRef, bytes: &[u8]) -> Option<Violation> {
        let mut stream = self.streams.remove(&end).unwrap_or_default();
        stream.extend_from_slice(bytes);
        let mut found = None;
        let mut read = 0;
        while let Ok(Some((message, length))) = resp::parse(&stream[read..]) {
            read += length;
            if let Reply::Array(words) = message {
                found = found.or_else(|| self.judge(node, &words));
            }
        }
        stream.drain(..read);
        self.streams.insert(end, stream);
        let (invariant, text) = found?;
        Some(Violation::new(invariant, at, text))
    }

    fn judge(&mut self, node: u16, words: &[Reply]) -> Option<(Invariant, String)> {
        match words {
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

    fn promotes(&mut self, node: u16) -> Option<(Invariant, String)> {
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
        (votes <= self.ids.len() / 2).then(|| {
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

    #[test]
    fn second_votes_and_minorities_are_found() {
        let ids = (4..7).map(|node| (node, vec![b'0' + node as u8; 40]));
        let mut checker = Sentinels::new(ids.collect());
        let mut send = |node: u16, bytes: Vec<u8>| {
            let conn = ConnRef::for_test(u32::from(node));
            let end = EndRef { conn, side: 0 };
            // In two pieces, as the network delivers it.
            let (one, two) = bytes.split_at(bytes.len() / 2);
            let found = checker.sniff(node, 0, end, one);
            found
                .or(checker.sniff(node, 0, end, two))
                .map(|violation| violation.invariant)
        };
        let request = |words: &[&str]| {
            let mut bytes = Vec::new();
            resp::encode_request(&mut bytes, words);
            bytes
        };
        let asks = |id: &str| {
            request(&[
                "SENTINEL",
                "is-master-down-by-addr",
                "10.0.0.1",
                "6379",
                "1",
                &id.repeat(40),
            ])
        };
        let vote =
            |id: &str| format!("*3\r\n:1\r\n$40\r\n{}\r\n:1\r\n", id.repeat(40)).into_bytes();
        let promotes = || request(&["SLAVEOF", "NO", "ONE"]);
        assert_eq!(send(4, promotes()), Some(Invariant::SentinelMajority));
        assert_eq!(send(4, asks("4")), None);
        assert_eq!(send(4, promotes()), Some(Invariant::SentinelMajority));
        assert_eq!(send(5, vote("4")), None);
        assert_eq!(send(4, promotes()), None);
        assert_eq!(send(5, vote("6")), Some(Invariant::SentinelOneVote));
        assert_eq!(send(6, asks("6")), None);
        assert_eq!(send(6, promotes()), Some(Invariant::SentinelMajority));
    }
}
