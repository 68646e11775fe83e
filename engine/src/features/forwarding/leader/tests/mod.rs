//! Clients at the followers of a group of three.

mod clients;
mod failover;
mod messages;

use alloc::string::String;
use alloc::vec::Vec;

use crate::face::ConnId;
use crate::features::group::tests::trio::Trio;
use crate::resp::write_command;

/// A client's member, and its number there.
type Client = (usize, u32);

struct Group {
    trio: Trio,
    leader: usize,
    followers: [usize; 2],
}

impl Group {
    fn new() -> Group {
        let mut trio = Trio::new();
        let leader = trio.leader();
        Group {
            trio,
            leader,
            followers: [(leader + 1) % 3, (leader + 2) % 3],
        }
    }

    fn connect(&mut self, member: usize) -> Client {
        (member, self.trio.join(member))
    }

    /// A new client at each follower.
    fn clients(&mut self) -> [Client; 2] {
        self.followers.map(|member| self.connect(member))
    }

    /// Sends commands at once, which `|` separates, and lets a moment pass.
    fn send(&mut self, (member, n): Client, lines: &str) {
        let mut bytes = Vec::new();
        for line in lines.split('|') {
            write_command(
                &mut bytes,
                &Vec::from_iter(line.split(' ').map(str::as_bytes)),
            );
        }
        let conn = crate::engine::tests::node::client(n);
        self.trio.node(member).receive(conn, &bytes);
        self.trio.advance(40);
    }

    fn heard(&mut self, (member, n): Client) -> String {
        self.trio.node(member).heard(n)
    }

    fn run(&mut self, client: Client, lines: &str) -> String {
        self.send(client, lines);
        self.heard(client)
    }

    fn is_closed(&mut self, (member, n): Client) -> bool {
        let conn = crate::engine::tests::node::client(n);
        self.trio.node(member).closed.contains(&conn)
    }

    /// A follower's end of its tunnel.
    fn tunnel(&mut self, member: usize) -> (usize, ConnId) {
        let relays = &self.trio.node(member).engine.state.forwarding.relays;
        (member, relays.tunnel.as_ref().expect("it has one").call)
    }

    /// A follower's end of its replication stream.
    fn stream(&mut self, member: usize) -> (usize, ConnId) {
        let primary = &self.trio.node(member).engine.state.sessions.primary;
        (member, primary.as_ref().expect("it has one").conn)
    }

    /// From now on these ends at both followers get nothing.
    fn deafen(&mut self, end: fn(&mut Group, usize) -> (usize, ConnId)) {
        let ends = self.followers.map(|member| end(self, member));
        self.trio.deaf.extend(ends);
    }

    fn kill_leader(&mut self) {
        self.trio.kill(self.leader, reprise_test_disk::Loss::All);
        self.trio.advance(2500);
    }

    fn hand_over(&mut self) {
        let operator = self.connect(self.followers[0]);
        self.send(operator, "GROUP HANDOVER");
        self.trio.advance(500);
        assert_eq!(self.heard(operator), "+OK");
    }
}
