//! Clients that wait for their replies, while the servers work.

use alloc::string::String;
use alloc::vec::Vec;

use super::Trio;
use crate::engine::tests::node::client;

/// A server, and the number of a client there.
type Client = (usize, u32);

impl Trio {
    /// Connects a new client to a server.
    pub(crate) fn client(&mut self, n: usize) -> Client {
        (n, self.join(n))
    }

    /// Returns the reply as soon as it is there, whatever is still under way between the servers.
    pub(crate) fn send(&mut self, (n, number): Client, line: &str) -> String {
        let mut reply = self.node(n).send(number, line);
        for _ in 0..2000 {
            if !reply.is_empty() || self.is_closed((n, number)) {
                break;
            }
            if !self.carry() {
                self.advance(20);
            }
            reply = self.node(n).heard(number);
        }
        reply
    }

    pub(crate) fn is_closed(&mut self, (n, number): Client) -> bool {
        self.node(n).closed.contains(&client(number))
    }

    /// Sends commands that are separated by semicolons on a new connection. Returns the last reply.
    pub(crate) fn run(&mut self, n: usize, lines: &str) -> String {
        let client = self.client(n);
        let replies = lines.split(';').map(|line| self.send(client, line.trim()));
        Vec::from_iter(replies).pop().unwrap()
    }

    /// Checks that each server which can be reached gives a reply with this text.
    #[track_caller]
    pub(crate) fn all_say(&mut self, lines: &str, text: &str) {
        for n in Vec::from_iter(self.reachable()) {
            let reply = self.run(n, lines);
            assert!(reply.contains(text), "{n}: {lines} => {reply}");
        }
    }
}
