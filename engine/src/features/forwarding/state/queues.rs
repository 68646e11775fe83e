//! The clients that wait for replies on each connection to another node.
//!
//! Mostly that is one. But the short commands of one turn share a connection, and with it the system calls of both nodes.
//! `CLUSTER AUTHOR` tells the node that a command is `SHARED`. The node refuses one that would be postponed, or is a long read,
//! and that is sent again on a connection of its own. A large reply, or a write that goes on in steps, still delays the others.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;
use bytes::Bytes;

use super::pool::{Identity, Lease};
use crate::cluster::node::NodeId;
use crate::face::ConnId;
use crate::features::peers::state::calls::{Calls, Ended};

/// The connections that are in use.
#[derive(Default)]
pub(crate) struct Queues {
    by_call: BTreeMap<ConnId, Queue>,
    /// The connections that further commands of this turn may join.
    joinable: BTreeMap<Lane, Vec<ConnId>>,
}

/// What commands on one connection have in common, besides their [`Identity`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Lane {
    pub node: NodeId,
    /// The reply to a write may wait for a disk or for replicas, which reads need not.
    pub writes: bool,
}

struct Queue {
    lease: Lease,
    /// In the order of their replies. `None` has given up, and its reply is dropped.
    clients: VecDeque<Option<ConnId>>,
}

impl Queues {
    /// A client sends commands on a connection that was idle. With a lane, others may join it.
    pub(crate) fn begin(&mut self, lease: Lease, client: ConnId, lane: Option<Lane>) {
        if let Some(lane) = lane {
            self.joinable.entry(lane).or_default().push(lease.call);
        }
        let clients = VecDeque::from([Some(client)]);
        self.by_call.insert(lease.call, Queue { lease, clients });
    }

    /// Lets a client send one command behind those of others, if there is such a connection.
    pub(crate) fn join(
        &mut self,
        lane: Lane,
        identity: &Identity,
        client: ConnId,
    ) -> Option<ConnId> {
        self.joinable.get(&lane)?.iter().copied().find(|call| {
            let queue = self.by_call.get_mut(call);
            let queue = queue.filter(|queue| queue.lease.serves(identity));
            queue.map(|it| it.clients.push_back(Some(client))).is_some()
        })
    }

    /// The commands of this turn are sent.
    pub(crate) fn end_turn(&mut self) {
        self.joinable.clear();
    }

    /// The clients that wait on a connection, in order.
    pub(crate) fn clients(&self, call: ConnId) -> impl Iterator<Item = ConnId> {
        let queue = self.by_call.get(&call).into_iter();
        queue.flat_map(|queue| queue.clients.iter().flatten().copied())
    }

    /// All connections, each with each of its clients.
    pub(crate) fn all(&self) -> impl Iterator<Item = (ConnId, ConnId)> {
        (self.by_call.keys()).flat_map(|&call| self.clients(call).map(move |it| (call, it)))
    }

    /// Takes a client's next reply, if that has arrived and those before it are taken.
    pub(crate) fn reply(
        &mut self,
        calls: &mut Calls,
        call: ConnId,
        client: ConnId,
    ) -> Result<Option<Bytes>, Ended> {
        let clients = &mut self.by_call.get_mut(&call).expect("it waits").clients;
        while clients[0].is_none() && calls.reply(call)?.is_some() {
            clients.pop_front();
        }
        match clients[0] == Some(client) {
            true => calls.reply(call),
            false => Ok(None),
        }
    }

    /// The first client of a connection has all its replies. Returns the connection if no others are due.
    pub(crate) fn finish(&mut self, calls: &mut Calls, call: ConnId) -> Option<Lease> {
        let clients = &mut self.by_call.get_mut(&call)?.clients;
        clients.pop_front();
        if clients.is_empty() {
            return self.by_call.remove(&call).map(|queue| queue.lease);
        }
        self.close_if_unused(calls, call);
        None
    }

    /// A client waits no more. The connection is closed unless others do, which ends a command that blocks there.
    pub(crate) fn give_up(&mut self, calls: &mut Calls, call: ConnId, client: ConnId) {
        let places = self.by_call.get_mut(&call).into_iter();
        let mut places = places.flat_map(|queue| &mut queue.clients);
        if let Some(place) = places.find(|place| **place == Some(client)) {
            *place = None;
            self.close_if_unused(calls, call);
        }
    }

    fn close_if_unused(&mut self, calls: &mut Calls, call: ConnId) {
        if self.clients(call).next().is_none() {
            self.by_call.remove(&call);
            calls.close(call);
        }
    }
}
