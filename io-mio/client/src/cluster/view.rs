//! What one node knows of the cluster: the reply to `CLUSTER NODES`.
//!
//! ```text
//! ID ip:port@bus[,hostname…] flags primary|- ping pong epoch link 0-99 200 [7->-ID] [300-<-ID]
//! ```

use super::arguments::Endpoint;
use crate::slot::SLOTS;
use std::collections::BTreeMap;

/// The reply.
#[derive(Debug)]
pub(crate) struct View {
    pub myself: Entry,
    /// In the order of the reply.
    pub others: Vec<Entry>,
}

/// A line of the reply of `CLUSTER NODES`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Entry {
    pub id: String,
    /// `None` if the address is not known.
    pub endpoint: Option<Endpoint>,
    pub bus_port: u16,
    pub flags: Vec<String>,
    /// The ID of the node that it replicates.
    pub primary: Option<String>,
    pub epoch: u64,
    /// First and last slots.
    pub ranges: Vec<(u16, u16)>,
    /// Slots, and the IDs of the nodes that they go to.
    pub migrating: BTreeMap<u16, String>,
    /// Slots, and the IDs of the nodes that they come from.
    pub importing: BTreeMap<u16, String>,
}

/// The slots of each node that has any. Nodes agree if theirs are equal.
pub(crate) type SlotMap = BTreeMap<String, Vec<(u16, u16)>>;

impl View {
    pub(crate) fn parse(text: &str) -> Option<View> {
        let lines = text.lines().filter(|line| !line.is_empty());
        let mut others: Vec<Entry> = lines.map(Entry::parse).collect::<Option<_>>()?;
        let myself = others.remove(others.iter().position(|entry| entry.has("myself"))?);
        Some(View { myself, others })
    }

    /// The entry of another node.
    pub(crate) fn other(&self, id: &str) -> Option<&Entry> {
        self.others.iter().find(|entry| entry.id == id)
    }

    pub(crate) fn slot_map(&self) -> SlotMap {
        let entries = self.others.iter().chain([&self.myself]);
        let owners = entries.filter(|entry| !entry.ranges.is_empty());
        (owners.map(|entry| (entry.id.clone(), entry.ranges.clone()))).collect()
    }
}

impl Entry {
    pub(crate) fn has(&self, flag: &str) -> bool {
        self.flags.iter().any(|own| own == flag)
    }

    pub(crate) fn is_replica(&self) -> bool {
        self.has("slave")
    }

    pub(crate) fn slots(&self) -> impl Iterator<Item = u16> {
        self.ranges.iter().flat_map(|&(first, last)| first..=last)
    }

    fn parse(line: &str) -> Option<Entry> {
        let words: Vec<&str> = line.split_whitespace().collect();
        let (&[id, address, flags, primary, _, _, epoch, _], slots) = words.split_first_chunk()?;
        // IDs become parts of file names.
        if !id.bytes().all(|byte| byte.is_ascii_alphanumeric()) {
            return None;
        }
        let (_, bus_port) = address.split(',').next()?.split_once('@')?;
        let mut entry = Entry {
            id: id.into(),
            endpoint: Endpoint::parse(address),
            bus_port: bus_port.parse().ok()?,
            flags: flags.split(',').map(String::from).collect(),
            primary: (primary != "-").then(|| primary.into()),
            epoch: epoch.parse().ok()?,
            ..Entry::default()
        };
        for word in slots {
            entry.add_slots(word)?;
        }
        entry.ranges.sort_unstable();
        Some(entry)
    }

    fn add_slots(&mut self, word: &str) -> Option<()> {
        let slot = |text: &str| text.parse().ok().filter(|slot| *slot < SLOTS);
        let word = word.trim_matches(['[', ']']);
        if let Some((number, target)) = word.split_once("->-") {
            self.migrating.insert(slot(number)?, target.into());
        } else if let Some((number, source)) = word.split_once("-<-") {
            self.importing.insert(slot(number)?, source.into());
        } else {
            let (first, last) = word.split_once('-').unwrap_or((word, word));
            self.ranges.push((slot(first)?, slot(last)?));
        }
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const REPLY: &str = "b ::1:7001@17001,db.example,shard-id=x slave a 0 1 3 connected\n\
        a :7000@27000 myself,master - 0 0 3 connected 200 0-99 [7->-c] [300-<-c]\n\
        c :0@0 master,fail,noaddr - 1 1 2 disconnected 300\n";

    #[test]
    fn every_kind_of_line_is_read() {
        let view = View::parse(REPLY).unwrap();
        assert_eq!(view.myself.ranges, [(0, 99), (200, 200)]);
        assert_eq!(view.myself.migrating, [(7, "c".to_owned())].into());
        assert_eq!(view.myself.importing, [(300, "c".to_owned())].into());
        assert_eq!(view.myself.bus_port, 27_000);
        let (replica, failed) = (view.other("b").unwrap(), view.other("c").unwrap());
        assert_eq!(replica.endpoint.as_ref().unwrap().host, "::1");
        assert_eq!(replica.primary.as_deref(), Some("a"));
        assert!(failed.endpoint.is_none() && failed.has("fail"));
        assert_eq!(view.slot_map().into_keys().collect::<Vec<_>>(), ["a", "c"]);
    }

    #[test]
    fn odd_replies_are_refused() {
        for (good, bad) in [
            ("myself,", ""),
            ("0-99", "0-16384"),
            ("[7->", "[x->"),
            (" 0 1 3", ""),
            ("c :0", "../c :0"),
        ] {
            assert!(View::parse(&REPLY.replace(good, bad)).is_none(), "{bad}");
        }
    }
}
