//! Trios with configuration files of their own.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use reprise_test_disk::{Disk, Loss};

use super::{BUS_OFFSET, FIRST_PORT, Trio};
use crate::config::Config;
use crate::engine::tests::node::config;
use crate::replication::Group;

pub(super) fn of_member(lines: &str) -> String {
    format!("group 127.0.0.1:7001 127.0.0.1:7002 127.0.0.1:7003\n{lines}")
}

impl Trio {
    /// A group whose members have these lines in their configuration files, and have all caught up.
    pub(crate) fn group(lines: [&str; 3]) -> Trio {
        Trio::group_on(lines, Default::default())
    }

    pub(crate) fn group_on(lines: [&str; 3], disks: [Disk; 3]) -> Trio {
        let mut trio = Trio::started(lines.map(of_member), disks);
        trio.settle();
        trio
    }

    /// A cluster that serves. The first node has slot 0, which is that of `06S`. The second has all others, and the third as its
    /// replica.
    pub(crate) fn cluster(lines: [&str; 3]) -> Trio {
        Trio::cluster_on(lines, Default::default())
    }

    pub(crate) fn cluster_on(lines: [&str; 3], mut disks: [Disk; 3]) -> Trio {
        let id = |n: usize| format!("{}", n + 1).repeat(40);
        let roles = [
            "master - 0 0 1 connected 0",
            "master - 0 0 2 connected 1-16383",
            &format!("slave {} 0 0 2 connected", id(1)),
        ];
        for (me, disk) in disks.iter_mut().enumerate() {
            let line = |n: usize| {
                let (port, myself) = (FIRST_PORT + n as u16, if n == me { "myself," } else { "" });
                let address = format!("127.0.0.1:{port}@{}", port + BUS_OFFSET);
                format!("{} {address} {myself}{}\n", id(n), roles[n])
            };
            let text = [0, 1, 2].map(line).concat() + "vars currentEpoch 2 lastVoteEpoch 0\n";
            disk.put("nodes.conf", text.as_bytes());
        }
        let common = "cluster-enabled yes\ncluster-node-timeout 2000\nrepl-diskless-sync-delay 0";
        let mut trio = Trio::started(lines.map(|own| format!("{common}\n{own}")), disks);
        trio.advance(3000);
        trio
    }

    /// A server's configuration, with further lines.
    pub(crate) fn config(&self, n: usize, more: &str) -> Config {
        let port = FIRST_PORT + n as u16;
        config(&format!("port {port}\n{}\n{more}", self.lines[n]))
    }

    /// Has all servers crash and start, and waits until they are ready.
    pub(crate) fn restart_all(&mut self) {
        (0..3).for_each(|n| self.kill(n, Loss::All));
        (0..3).for_each(|n| self.start(n));
        match self.node(0).engine.state.cluster {
            Some(_) => self.advance(3000),
            None => self.settle(),
        }
    }

    /// The leader, and then the others.
    pub(crate) fn roles(&self) -> [usize; 3] {
        let (leader, _) = self.serving().expect("there is a leader");
        [leader, (leader + 1) % 3, (leader + 2) % 3]
    }

    /// Waits until there is a leader, and all that can be reached count as its members.
    pub(crate) fn settle(&mut self) {
        for _ in 0..300 {
            self.advance(100);
            let is_whole = self.serving().is_some_and(|(_, group)| {
                let view = group.view(self.now);
                let sound = view.members.iter().filter(|it| {
                    it.is_present && (it.votes || it.role == "witness") && !it.is_behind
                });
                sound.count() == self.reachable().count()
            });
            if is_whole {
                return self.advance(300);
            }
        }
        let logs = self.nodes.iter().flatten().map(|it| &it.log);
        panic!("{:#?}", Vec::from_iter(logs));
    }

    pub(super) fn reachable(&self) -> impl Iterator<Item = usize> {
        (0..3).filter(|n| self.nodes[*n].is_some() && self.cut_off != Some(*n))
    }

    fn serving(&self) -> Option<(usize, &Group)> {
        self.reachable().find_map(|n| {
            let group = self.nodes[n].as_ref()?.engine.state.replication.group();
            (group.serves_for_us(self.now) > 0).then_some((n, group))
        })
    }
}
