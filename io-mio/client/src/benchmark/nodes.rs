//! The nodes that get requests, and hash tags that lead to their slots.

use crate::slot::{self, SLOTS};
use crate::target::Address;
use std::sync::LazyLock;

/// What stands in place of `tag` in `{tag}`. A shorter tag is filled up with `}`.
pub(crate) type Tag = [u8; 3];

/// A single server, or a primary of a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Node {
    /// Empty outside a cluster.
    pub id: String,
    /// Where clients connect.
    pub address: Address,
    /// A hash tag for each of the node's slots.
    pub tags: Vec<Tag>,
    /// `None` if it does not tell.
    pub persistence: Option<Persistence>,
}

/// The directives that the report shows, because they affect its figures.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Persistence {
    /// The value of `save`.
    pub save: String,
    /// The value of `appendonly`.
    pub appendonly: String,
}

impl Node {
    /// A server that is no cluster.
    pub(crate) fn single(address: Address) -> Node {
        Node {
            id: String::new(),
            address,
            tags: Vec::new(),
            persistence: None,
        }
    }
}

/// The primaries in the reply to CLUSTER NODES from the node at `asked`; `None` if it is malformed.
pub(crate) fn primaries(reply: &str, asked: &Address) -> Option<Vec<Node>> {
    let mut nodes = Vec::new();
    for line in reply.lines() {
        let fields: Vec<&str> = line.split(' ').collect();
        let ([id, address, flags, ..], ranges) = fields.split_first_chunk::<8>()?;
        let has_flag = |name| flags.split(',').any(|flag| flag == name);
        if !has_flag("master") || has_flag("noaddr") {
            continue;
        }
        let address = match Address::parse(address.split(['@', ',']).next()?)? {
            // A node that has met no other does not know its address.
            Address::Tcp(host, _) if host.is_empty() => asked.clone(),
            address => address,
        };
        nodes.push(Node {
            id: id.to_string(),
            tags: tags(ranges)?,
            ..Node::single(address)
        });
    }
    Some(nodes)
}

fn tags(ranges: &[&str]) -> Option<Vec<Tag>> {
    let mut tags = Vec::new();
    // Brackets are around slots that are being moved.
    for range in ranges.iter().filter(|range| !range.starts_with('[')) {
        let (first, last) = range.split_once('-').unwrap_or((range, range));
        tags.extend(TAGS.get(first.parse::<usize>().ok()?..=last.parse().ok()?)?);
    }
    Some(tags)
}

/// For each slot, the first of the shortest tags of digits and letters. In this order, they are redis-benchmark's.
static TAGS: LazyLock<Vec<Tag>> = LazyLock::new(|| {
    const ALPHABET: &[u8] = b"0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
    const NONE: Tag = [b'}'; 3];
    let mut tags = vec![NONE; SLOTS.into()];
    for len in 1..=NONE.len() {
        for mut number in 0..ALPHABET.len().pow(len as u32) {
            let mut tag = NONE;
            for byte in tag[..len].iter_mut().rev() {
                *byte = ALPHABET[number % ALPHABET.len()];
                number /= ALPHABET.len();
            }
            let known = &mut tags[usize::from(slot::of_key(&tag[..len]))];
            if *known == NONE {
                *known = tag;
            }
        }
    }
    tags
});

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_slot_has_a_tag() {
        assert_eq!(TAGS[..3], [*b"06S", *b"Qi}", *b"5L5"]);
        for (slot, tag) in (0..SLOTS).zip(TAGS.iter()) {
            assert_eq!(slot::of_key(&[b"key:{", &tag[..], b"}"].concat()), slot);
        }
    }

    #[test]
    fn primaries_are_found_with_the_slots_that_they_own() {
        let asked = Address::Tcp("seed".into(), 1);
        let reply = "a :7000@17000 myself,master - 0 0 1 connected 0-1 5 [5->-b]\n\
                     b ::1:7001@17001,name master - 0 0 2 connected [5-<-a]\n\
                     c 10.0.0.1:7002@17002 slave a 0 0 1 connected\n";
        let nodes = primaries(reply, &asked).unwrap();
        assert_eq!(nodes.len(), 2);
        assert_eq!(nodes[0].address, asked);
        assert_eq!(nodes[0].tags, [TAGS[0], TAGS[1], TAGS[5]]);
        assert_eq!(nodes[1].address, Address::Tcp("::1".into(), 7001));
        assert!(nodes[1].tags.is_empty());
        for reply in ["a b", "a h:1 master - 0 0 1 connected 0-16384"] {
            assert_eq!(primaries(reply, &asked), None);
        }
    }
}
