//! Finds the servers that have the data, from any one of them: a cluster's shards, or the primary that a replica or a
//! member of a group follows.

use crate::cluster::link::info_field;
use crate::cluster::view::{Entry, View};
use crate::slot::{self, SLOTS};
use crate::target::Address;

/// A primary, and its replicas.
#[derive(Clone)]
pub(crate) struct Shard {
    pub primary: Address,
    pub others: Vec<Address>,
}

/// See the module.
#[derive(Default)]
pub(crate) struct Topology {
    /// In a cluster, in the order of their lowest slots.
    pub shards: Vec<Shard>,
    /// In a cluster, the index of each slot's shard.
    owners: Vec<usize>,
}

impl Topology {
    /// By the view of the node at `entry`. Primaries without slots count, too, while they work.
    pub(crate) fn of_cluster(entry: &Address, view: &View) -> Topology {
        let address = |node: &Entry| match node.has("myself") {
            true => Some(entry.clone()),
            false => Some(node.endpoint.as_ref()?.address()),
        };
        let nodes = || view.others.iter().chain([&view.myself]);
        let mut primaries = Vec::from_iter(nodes().filter(|it| it.has("master")));
        primaries.retain(|it| !it.ranges.is_empty() || !it.has("fail") && !it.has("handshake"));
        primaries.sort_by_key(|it| it.ranges.first().map_or(SLOTS, |range| range.0));
        let (mut shards, mut owners) = (Vec::new(), vec![0; SLOTS.into()]);
        for node in primaries {
            let Some(primary) = address(node) else {
                continue;
            };
            node.slots()
                .for_each(|slot| owners[usize::from(slot)] = shards.len());
            let replicas =
                nodes().filter(|it| it.primary.as_ref() == Some(&node.id) && !it.has("fail"));
            let others = replicas.filter_map(address).collect();
            shards.push(Shard { primary, others });
        }
        Topology { shards, owners }
    }

    /// Follows the replication from `entry` up to its primary. `info_of` asks a server for INFO.
    pub(crate) fn of_replication<E: From<String>>(
        entry: &Address,
        mut info_of: impl FnMut(&Address) -> Result<String, E>,
    ) -> Result<Topology, E> {
        let (mut primary, mut others) = (entry.clone(), Vec::new());
        let mut ids = Vec::new();
        loop {
            let info = info_of(&primary)?;
            let field = |name: &str| info_field(&info, name);
            let address = |host: &str, port: &str| Address::parse(&format!("{host}:{port}"));
            if field("role") != Some("slave") {
                for replica in (0..).map_while(|n| field(&format!("slave{n}"))) {
                    let part = |name| replica.split(',').find_map(|it| it.strip_prefix(name));
                    // (A tool that reads the stream has no port.)
                    let found = part("ip=")
                        .zip(part("port=").filter(|port| *port != "0"))
                        .and_then(|(host, port)| address(host, port));
                    others.extend(found.filter(|it| !others.contains(it)));
                }
                let (shards, owners) = (vec![Shard { primary, others }], Vec::new());
                return Ok(Topology { shards, owners });
            }
            let next = field("master_host").zip(field("master_port"));
            let next = next.filter(|_| !ids.contains(&field("run_id").map(String::from)));
            ids.push(field("run_id").map(String::from));
            let lost = || format!("{primary} is a replica, and knows no primary");
            let next = next
                .and_then(|(host, port)| address(host, port))
                .ok_or_else(lost)?;
            others.push(std::mem::replace(&mut primary, next));
        }
    }

    pub(crate) fn is_cluster(&self) -> bool {
        !self.owners.is_empty()
    }

    /// In a cluster, the index of the shard that has a key.
    pub(crate) fn owner(&self, key: &[u8]) -> Option<usize> {
        self.owner_of_slot(slot::of_key(key))
    }

    /// See [`Topology::owner`].
    pub(crate) fn owner_of_slot(&self, slot: u16) -> Option<usize> {
        self.owners.get(usize::from(slot)).copied()
    }
}
