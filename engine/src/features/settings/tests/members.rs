//! Servers on the ports from 7000 on, with a network between them.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use reprise_test_disk::{Disk, Loss};

use crate::config::Config;
use crate::engine::tests::node::{Node, client, config};
use crate::face::{Address, ConnId, Input, Listener, Now};
use crate::testing::NOW;

const STEP_MS: u64 = 10;

pub(super) struct Members {
    pub nodes: Vec<Node>,
    /// Each line that the servers start with.
    lines: Vec<String>,
    is_up: Vec<bool>,
    /// No byte leaves or reaches this server, but its connections stay.
    pub cut_off: Option<usize>,
    /// The two ends of each connection.
    wires: Vec<[(usize, ConnId); 2]>,
    /// Counts connections and processes.
    count: u32,
    now: Now,
}

/// A client's connection to a member.
#[derive(Clone, Copy)]
pub(super) struct Client {
    at: usize,
    number: u32,
}

impl Members {
    /// A group of as many members as there are texts, which begin their configuration files.
    pub(super) fn start(lines: &[&str]) -> Members {
        Members::start_on(lines, &Disk::default)
    }

    pub(super) fn start_on(lines: &[&str], disk: &dyn Fn() -> Disk) -> Members {
        let mut group = Members {
            nodes: Vec::new(),
            lines: lines.iter().map(|it| String::from(*it)).collect(),
            is_up: Vec::from_iter(lines.iter().map(|_| true)),
            cut_off: None,
            wires: Vec::new(),
            count: 0,
            now: NOW,
        };
        for at in 0..lines.len() {
            let node = group.process(at, disk());
            group.nodes.push(node);
        }
        group.settle();
        group
    }

    pub(super) fn config(&self, at: usize, more: &str) -> Config {
        let addresses = (0..self.lines.len()).map(|at| format!("127.0.0.1:{}", 7000 + at));
        let (addresses, lines) = (Vec::from_iter(addresses).join(","), &self.lines[at]);
        config(&format!(
            "port {}\ngroup {addresses}\n{lines}\n{more}",
            7000 + at
        ))
    }

    fn process(&mut self, at: usize, disk: Disk) -> Node {
        self.count += 1;
        let mut seed = [7; 32];
        seed[..4].copy_from_slice(&self.count.to_le_bytes());
        let mut node = Node::seeded(self.config(at, ""), disk, self.now, seed);
        node.settle();
        node
    }

    pub(super) fn kill(&mut self, at: usize) {
        self.is_up[at] = false;
        self.nodes[at].disk.crash(Loss::All);
        self.exchange();
    }

    /// Starts a server that was killed, with its disk.
    pub(super) fn revive(&mut self, at: usize) {
        let disk = core::mem::take(&mut self.nodes[at].disk);
        (self.nodes[at], self.is_up[at]) = (self.process(at, disk), true);
    }

    pub(super) fn restart_all(&mut self) {
        let all = 0..self.nodes.len();
        all.clone().for_each(|at| self.kill(at));
        all.for_each(|at| self.revive(at));
        self.settle();
    }

    pub(super) fn leader(&self) -> Option<usize> {
        let serves = |node: &Node| {
            node.engine
                .state
                .replication
                .group()
                .serves_for_us(self.now)
                > 0
        };
        self.reachable().find(|at| serves(&self.nodes[*at]))
    }

    /// The leader, and then the others.
    pub(super) fn roles(&self) -> [usize; 3] {
        let leader = self.leader().expect("a leader");
        [leader, (leader + 1) % 3, (leader + 2) % 3]
    }

    fn reachable(&self) -> impl Iterator<Item = usize> {
        (0..self.nodes.len()).filter(|at| self.is_up[*at] && self.cut_off != Some(*at))
    }

    /// Waits until there is a leader, and all that can be reached count as its members.
    pub(super) fn settle(&mut self) {
        for _ in 0..300 {
            self.advance(100);
            let view = |at: usize| {
                self.nodes[at]
                    .engine
                    .state
                    .replication
                    .group()
                    .view(self.now)
            };
            let is_whole = self.leader().map(view).is_some_and(|view| {
                let members = view.members.iter();
                let sound = members.filter(|it| {
                    it.is_present && (it.votes || it.role == "witness") && !it.is_behind
                });
                sound.count() == self.reachable().count()
            });
            if is_whole {
                return self.advance(300);
            }
        }
        panic!("{:#?}", Vec::from_iter(self.nodes.iter().map(|it| &it.log)));
    }

    pub(super) fn advance(&mut self, ms: u64) {
        for _ in 0..ms / STEP_MS {
            self.now = crate::engine::tests::node::later(self.now, STEP_MS);
            for (node, _) in self.nodes.iter_mut().zip(&self.is_up).filter(|it| *it.1) {
                node.advance(STEP_MS);
            }
            while self.exchange() {}
        }
    }

    fn accept(&mut self, at: usize) -> u32 {
        self.count += 1;
        let accepted = Input::Accepted {
            conn: client(self.count),
            listener: Listener::Tcp,
            peer: address(40_000),
            local: address(7000 + at),
        };
        self.nodes[at].engine.handle(self.now, accepted);
        self.count
    }

    /// Opens and closes connections, and delivers bytes. True if there was something to do.
    fn exchange(&mut self) -> bool {
        let mut has_acted = false;
        for from in Vec::from_iter(self.reachable()) {
            while let Some(conn) = self.nodes[from].asked_for.pop_front() {
                has_acted = true;
                let to = usize::from(self.nodes[from].ports[&conn] - 7000);
                if !self.reachable().any(|at| at == to) {
                    self.nodes[from].lose(conn);
                    continue;
                }
                let accepted = client(self.accept(to));
                let (local, peer) = (address(40_000), address(7000 + to));
                let node = &mut self.nodes[from];
                (node.engine).handle(self.now, Input::Connected { conn, local, peer });
                node.settle();
                self.wires.push([(from, conn), (to, accepted)]);
            }
        }
        for [one, other] in core::mem::take(&mut self.wires) {
            let is_cut = [Some(one.0), Some(other.0)].contains(&self.cut_off);
            let mut is_open = true;
            for ((from, sent), (to, received)) in [(one, other), (other, one)] {
                if is_cut || !self.is_up[to] {
                    is_open &= self.is_up[to];
                    continue;
                }
                let bytes = self.nodes[from].sent(sent);
                if !bytes.is_empty() && self.is_up[from] {
                    self.nodes[to].receive(received, &bytes);
                    has_acted = true;
                } else if !self.is_up[from] || self.nodes[from].closed.contains(&sent) {
                    self.nodes[to].lose(received);
                    is_open = false;
                }
            }
            self.wires.extend(is_open.then_some([one, other]));
        }
        has_acted
    }

    pub(super) fn connect(&mut self, at: usize) -> Client {
        let number = self.accept(at);
        Client { at, number }
    }

    /// Returns the reply as soon as it is there, whatever is still under way between the members.
    pub(super) fn send(&mut self, Client { at, number }: Client, line: &str) -> String {
        let mut reply = self.nodes[at].send(number, line);
        for _ in 0..2000 {
            if !reply.is_empty() || self.is_closed(Client { at, number }) {
                break;
            }
            if !self.exchange() {
                self.advance(STEP_MS);
            }
            reply = self.nodes[at].heard(number);
        }
        reply
    }

    pub(super) fn is_closed(&self, Client { at, number }: Client) -> bool {
        self.nodes[at].closed.contains(&client(number))
    }

    /// Sends commands that are separated by semicolons on a new connection. Returns the last reply.
    pub(super) fn run(&mut self, at: usize, lines: &str) -> String {
        let client = self.connect(at);
        let replies = lines.split(';').map(|line| self.send(client, line.trim()));
        Vec::from_iter(replies).pop().unwrap()
    }

    /// Checks that each server which runs gives a reply with this text.
    #[track_caller]
    pub(super) fn all_say(&mut self, lines: &str, text: &str) {
        for at in Vec::from_iter(self.reachable()) {
            let reply = self.run(at, lines);
            assert!(reply.contains(text), "{at}: {lines} => {reply}");
        }
    }
}

fn address(port: usize) -> Address {
    Address::Ip(([127, 0, 0, 1], port as u16).into())
}
