//! Three members of a group, or nodes of a cluster, with connections between them.

mod clients;
mod setups;

use alloc::string::String;
use alloc::vec::Vec;
use reprise_test_disk::{Disk, Loss};

use crate::engine::tests::node::{Node, client, later};
use crate::face::{ConnId, Listener, Now};
use crate::testing::NOW;

const FIRST_PORT: u16 = 7001;

/// The port of a node's bus is this much higher.
const BUS_OFFSET: u16 = 10_000;

pub(crate) struct Trio {
    /// The running members.
    nodes: [Option<Node>; 3],
    /// The disks of the others.
    pub disks: [Disk; 3],
    /// Both ends of each connection.
    wires: Vec<[(usize, ConnId); 2]>,
    /// The ends of connections at which nothing arrives for now.
    pub deaf: Vec<(usize, ConnId)>,
    /// No byte leaves or reaches this server, but its connections stay.
    pub cut_off: Option<usize>,
    /// The configuration files, without the ports.
    pub lines: [String; 3],
    /// Counts processes and connections, for their seeds and IDs.
    count: u32,
    now: Now,
}

impl Trio {
    /// A group whose members have all caught up.
    pub(crate) fn new() -> Trio {
        let mut trio = Trio::started([""; 3].map(setups::of_member), Default::default());
        trio.advance(3000);
        trio
    }

    fn started(lines: [String; 3], disks: [Disk; 3]) -> Trio {
        let mut trio = Trio {
            nodes: Default::default(),
            disks,
            wires: Vec::new(),
            deaf: Vec::new(),
            cut_off: None,
            lines,
            count: 0,
            now: NOW,
        };
        (0..3).for_each(|n| trio.start(n));
        trio
    }

    pub(crate) fn node(&mut self, n: usize) -> &mut Node {
        self.nodes[n].as_mut().expect("it runs")
    }

    pub(crate) fn leader(&mut self) -> usize {
        let leads = |node: &mut Node| node.info("group_state") == "leader";
        let mut nodes = self.nodes.iter_mut();
        (nodes.position(|node| node.as_mut().is_some_and(leads))).expect("there is a leader")
    }

    pub(crate) fn start(&mut self, n: usize) {
        let disk = core::mem::take(&mut self.disks[n]);
        self.count += 1;
        let mut seed = [0; 32];
        seed[..4].copy_from_slice(&self.count.to_le_bytes());
        let mut node = Node::seeded(self.config(n, ""), disk, self.now, seed);
        node.settle();
        self.nodes[n] = Some(node);
    }

    pub(crate) fn kill(&mut self, n: usize, loss: Loss) {
        self.disks[n] = self.nodes[n].take().expect("it runs").disk;
        self.disks[n].crash(loss);
        self.cut(|(node, _)| node == n);
    }

    /// Connects a new client to a member.
    pub(crate) fn join(&mut self, n: usize) -> u32 {
        self.count += 1;
        let client = self.count;
        self.node(n).join(client);
        client
    }

    /// The other end of a connection.
    pub(crate) fn far_end(&self, end: (usize, ConnId)) -> (usize, ConnId) {
        let wire = self.wires.iter().find(|wire| wire.contains(&end));
        let [a, b] = *wire.expect("it is connected");
        if a == end { b } else { a }
    }

    /// Sends the leader a command, which has to succeed.
    pub(crate) fn write(&mut self, line: &str) {
        let leader = self.leader();
        let mut reply = self.node(leader).run(line);
        for _ in 0..100 {
            if reply.is_empty() {
                self.advance(20);
                reply = self.node(leader).heard(0);
            }
        }
        assert!(reply.starts_with(['+', ':', '$']), "{line}: {reply}");
    }

    pub(crate) fn advance(&mut self, ms: u64) {
        for _ in 0..ms.div_ceil(20) {
            while self.carry() {}
            self.now = later(self.now, 20);
            (self.nodes.iter_mut().flatten()).for_each(|node| node.advance(20));
        }
    }

    /// Opens and closes connections, and carries what was sent. False if nothing was.
    fn carry(&mut self) -> bool {
        for from in 0..3 {
            while let Some(conn) =
                (self.nodes[from].as_mut()).and_then(|it| it.asked_for.pop_front())
            {
                self.connect(from, conn);
            }
        }
        let mut has_carried = false;
        for [a, b] in self.wires.clone() {
            for ((from, out), (to, into)) in [(a, b), (b, a)] {
                if self.node(to).closed.contains(&into)
                    || self.deaf.contains(&(to, into))
                    || self.is_cut(from, to)
                {
                    continue;
                }
                let bytes = self.node(from).sent(out);
                if !bytes.is_empty() {
                    self.node(to).receive(into, &bytes);
                    has_carried = true;
                }
            }
        }
        let nodes = self.nodes.iter().enumerate();
        let closed = nodes.flat_map(|(n, node)| {
            node.iter()
                .flat_map(|it| &it.closed)
                .map(move |conn| (n, *conn))
        });
        let mut closed = Vec::from_iter(closed);
        // The end of a connection does not overtake its bytes.
        let has_deaf_end = |wire: &&[(usize, ConnId); 2]| {
            let is_deaf = |end| self.deaf.contains(end) || self.is_cut(wire[0].0, wire[1].0);
            wire.iter().any(|end| is_deaf(end) && !closed.contains(end))
        };
        let kept = Vec::from_iter(self.wires.iter().filter(has_deaf_end).flatten());
        closed.retain(|end| !kept.contains(&end));
        self.cut(|end| closed.contains(&end));
        has_carried
    }

    fn connect(&mut self, from: usize, conn: ConnId) {
        let port = self.node(from).ports[&conn];
        let to = usize::from(port % BUS_OFFSET - FIRST_PORT);
        if self.node(from).closed.contains(&conn) {
            return;
        }
        let is_cut = self.is_cut(from, to);
        let Some(server) = self.nodes[to].as_mut().filter(|_| !is_cut) else {
            return self.node(from).lose(conn);
        };
        self.count += 1;
        let listener = if port > BUS_OFFSET {
            Listener::Bus
        } else {
            Listener::Tcp
        };
        server.join_at(self.count, listener, port);
        self.node(from).open(conn);
        self.wires.push([(from, conn), (to, client(self.count))]);
    }

    fn is_cut(&self, one: usize, other: usize) -> bool {
        one != other && [Some(one), Some(other)].contains(&self.cut_off)
    }

    /// Ends the connections that have such an end.
    pub(crate) fn cut(&mut self, is_gone: impl Fn((usize, ConnId)) -> bool) {
        let wires = self
            .wires
            .extract_if(.., |wire| wire.iter().any(|end| is_gone(*end)));
        for (n, conn) in wires.flatten() {
            if let Some(node) = self.nodes[n]
                .as_mut()
                .filter(|it| !it.closed.contains(&conn))
            {
                node.lose(conn);
            }
        }
    }
}
