//! What a member has heard of other servers, and who has answered at which address.

use super::stamp::Id;
use super::status::Status;
use alloc::collections::BTreeMap;
use reprise_config::{Endpoint, MAX_GROUP_MEMBERS};

/// The most servers that are remembered. Beyond that, the one that has been silent for the longest is forgotten.
const MAX_PEERS: usize = 4 * MAX_GROUP_MEMBERS;

#[derive(Debug)]
pub(crate) struct Peer {
    /// The peer's latest status.
    pub status: Status,
    /// When the status came, in monotonic microseconds.
    pub heard_us: u64,
    /// The status came within the timeout.
    pub is_present: bool,
    /// The status's process has answered a call of ours.
    has_answered: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Peers {
    by_name: BTreeMap<Id, Peer>,
    /// For each address, the last to answer there, which may be ourselves; `None` once that connection has ended.
    answers: BTreeMap<Endpoint, Option<Id>>,
}

impl Peers {
    /// Keeps a status, unless a later one of its process is here, or it came in a call while another process of that member
    /// answers ours: the calls of a dead process can still be on their way.
    pub(crate) fn hear(&mut self, now_us: u64, status: Status, mut has_answered: bool) {
        let is_reached = self.address_of(status.member(), None).is_some();
        if let Some(known) = self.by_name.get_mut(&status.member()) {
            if known.status.process == status.process {
                known.has_answered |= has_answered;
                has_answered = known.has_answered;
                if known.status.serial >= status.serial {
                    return;
                }
            } else if !has_answered && known.has_answered && known.is_present && is_reached {
                return;
            }
        }
        // A process may have taken another name.
        (self.by_name).retain(|_, peer| peer.status.process != status.process);
        if self.by_name.len() >= MAX_PEERS
            && let Some((&oldest, _)) = self.by_name.iter().min_by_key(|(_, peer)| peer.heard_us)
        {
            self.by_name.remove(&oldest);
        }
        let peer = Peer {
            status,
            heard_us: now_us,
            is_present: true,
            has_answered,
        };
        self.by_name.insert(peer.status.member(), peer);
    }

    pub(crate) fn note_answer(&mut self, address: &Endpoint, member: Option<Id>) {
        self.answers.insert(address.clone(), member);
    }

    pub(crate) fn forget_addresses_except(&mut self, called: &[Endpoint]) {
        self.answers.retain(|address, _| called.contains(address));
    }

    /// Marks the peers as absent that have been silent for `timeout_us`. Returns when the next one will be.
    pub(crate) fn expire(&mut self, now_us: u64, timeout_us: u64) -> Option<u64> {
        for peer in self.by_name.values_mut() {
            peer.is_present &= now_us < peer.heard_us + timeout_us;
        }
        let present = self.by_name.values().filter(|peer| peer.is_present);
        present.map(|peer| peer.heard_us + timeout_us).min()
    }

    pub(crate) fn known(&self, member: Id) -> Option<&Peer> {
        self.by_name.get(&member)
    }

    /// The status of a server that is present.
    pub(crate) fn get(&self, member: Id) -> Option<&Status> {
        let peer = self.known(member).filter(|peer| peer.is_present);
        peer.map(|peer| &peer.status)
    }

    pub(crate) fn present(&self) -> impl Iterator<Item = &Status> {
        let present = self.by_name.values().filter(|peer| peer.is_present);
        present.map(|peer| &peer.status)
    }

    /// Who answers at an address.
    pub(crate) fn at(&self, address: &Endpoint) -> Option<Id> {
        self.answers.get(address).copied().flatten()
    }

    /// Where a server answers: at `preferred`, if it does so there.
    pub(crate) fn address_of(&self, member: Id, preferred: Option<&Endpoint>) -> Option<&Endpoint> {
        let theirs = self.answers.iter().filter(|(_, at)| **at == Some(member));
        let addresses = theirs.map(|(address, _)| address);
        addresses.max_by_key(|address| Some(*address) == preferred)
    }
}
