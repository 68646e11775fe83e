//! Three members of a group, with connections between them.

use alloc::format;
use alloc::vec::Vec;
use reprise_test_disk::{Disk, Loss};

use crate::engine::tests::node::{Node, client, config, later};
use crate::face::{ConnId, Now};
use crate::testing::NOW;

const FIRST_PORT: u16 = 7001;

pub(crate) struct Trio {
    /// The running members.
    nodes: [Option<Node>; 3],
    /// The disks of the others.
    pub disks: [Disk; 3],
    /// Both ends of each connection.
    wires: Vec<[(usize, ConnId); 2]>,
    /// The ends of connections at which nothing arrives for now.
    pub deaf: Vec<(usize, ConnId)>,
    /// A member that nothing reaches or leaves for now.
    pub isolated: Option<usize>,
    /// Counts processes and connections, for their seeds and IDs.
    count: u32,
    now: Now,
}

impl Trio {
    /// A group whose members have all caught up.
    pub(crate) fn new() -> Trio {
        let mut trio = Trio {
            nodes: Default::default(),
            disks: Default::default(),
            wires: Vec::new(),
            deaf: Vec::new(),
            isolated: None,
            count: 0,
            now: NOW,
        };
        (0..3).for_each(|n| trio.start(n));
        trio.advance(3000);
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
        let port = FIRST_PORT + n as u16;
        let lines = format!("port {port}\ngroup 127.0.0.1:7001 127.0.0.1:7002 127.0.0.1:7003");
        let disk = core::mem::take(&mut self.disks[n]);
        self.count += 1;
        let mut seed = [0; 32];
        seed[..4].copy_from_slice(&self.count.to_le_bytes());
        let mut node = Node::seeded(config(&lines), disk, self.now, seed);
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
                let is_cut = self
                    .isolated
                    .is_some_and(|n| from != to && [from, to].contains(&n));
                if is_cut || self.node(to).closed.contains(&into) || self.deaf.contains(&(to, into))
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
        let has_deaf_end = |wire: &&[_; 2]| {
            wire.iter()
                .any(|end| self.deaf.contains(end) && !closed.contains(end))
        };
        let kept = Vec::from_iter(self.wires.iter().filter(has_deaf_end).flatten());
        closed.retain(|end| !kept.contains(&end));
        self.cut(|end| closed.contains(&end));
        has_carried
    }

    fn connect(&mut self, from: usize, conn: ConnId) {
        let to = usize::from(self.node(from).ports[&conn] - FIRST_PORT);
        if self.node(from).closed.contains(&conn) {
            return;
        }
        let Some(server) = &mut self.nodes[to] else {
            return self.node(from).lose(conn);
        };
        self.count += 1;
        server.join(self.count);
        self.node(from).open(conn);
        self.wires.push([(from, conn), (to, client(self.count))]);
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
