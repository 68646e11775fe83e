//! Maps hashes to segments: a tree of directories, usually only one.
//!
//! A directory is indexed by `bits` hash bits, which follow the `base` bits that lead to it. A segment of lower depth
//! has several adjacent places. If one directory is not enough, a place refers to a child directory.
//!
//! A directory doubles when a segment with only one place splits. It halves when nothing in it has only one place. A
//! child directory whose segments have merged into one is removed.

use alloc::vec;
use alloc::vec::Vec;

/// Maximum number of hash bits resolved by one directory.
pub(super) const DIRECTORY_BITS: u32 = 14;

/// A place in a directory: a segment or a child directory.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Node(u32);

impl Node {
    const BELOW: u32 = 1 << 31;

    fn directory(index: usize) -> Node {
        Node(index as u32 | Node::BELOW)
    }

    #[inline]
    fn below(self) -> Option<usize> {
        (self.0 & Node::BELOW != 0).then_some((self.0 & !Node::BELOW) as usize)
    }
}

struct Directory {
    /// Number of hash bits resolved above this directory.
    base: u32,
    /// The value of those bits, as the high bits of a hash.
    prefix: u64,
    /// Number of hash bits resolved by this directory.
    bits: u32,
    /// Number of places whose target has no other place: segments of full depth, and child directories.
    alone: u32,
    places: Vec<Node>,
}

impl Directory {
    #[inline]
    fn place(&self, hash: u64) -> usize {
        (((hash << self.base) >> 1) >> (63 - self.bits)) as usize
    }

    /// The places of the target with `depth` bits that `hash` leads to.
    fn span(&self, hash: u64, depth: u32) -> core::ops::Range<usize> {
        let len = 1usize << (self.bits - (depth - self.base));
        let first = self.place(hash) & !(len - 1);
        first..first + len
    }

    fn count_exclusive(&self) -> u32 {
        let pairs = self.places.as_chunks().0.iter();
        let alone = pairs.filter(|[even, odd]| even != odd).count() * 2;
        alone as u32
    }
}

/// The tree of directories; the first one is the root.
pub(super) struct Directories {
    all: Vec<Directory>,
    /// Memory of all directories, except for the root itself and its first place.
    pub bytes: usize,
}

impl Directories {
    /// A directory that maps all hashes to segment 0.
    pub(crate) fn new() -> Directories {
        Directories::even(0)
    }

    /// A directory in which the first `bits` bits of a hash (at most [`DIRECTORY_BITS`]) are the segment's number.
    pub(crate) fn even(bits: u32) -> Directories {
        let places: Vec<Node> = (0..1 << bits).map(Node).collect();
        Directories {
            bytes: (places.len() - 1) * size_of::<Node>(),
            all: vec![Directory {
                base: 0,
                prefix: 0,
                bits,
                alone: if bits > 0 { 1 << bits } else { 0 },
                places,
            }],
        }
    }

    /// The segment for a hash.
    #[inline(always)]
    pub(crate) fn find(&self, hash: u64) -> usize {
        let mut directory = &self.all[0];
        loop {
            let node = directory.places[directory.place(hash)];
            match node.below() {
                None => return node.0 as usize,
                Some(below) => directory = &self.all[below],
            }
        }
    }

    /// Updates the directory after segment `low`, of depth `depth` before, was split: the upper half of its places now
    /// refers to segment `high`.
    pub(crate) fn split(&mut self, hash: u64, depth: u32, low: usize, high: usize) {
        let d = self.directory(hash);
        let below = Node::directory(self.all.len());
        let directory = &mut self.all[d];
        if depth == directory.base + directory.bits {
            if directory.bits == DIRECTORY_BITS {
                let place = directory.place(hash);
                directory.places[place] = below;
                self.all.push(Directory {
                    base: depth,
                    prefix: first(hash, depth),
                    bits: 1,
                    alone: 2,
                    places: vec![Node(low as u32), Node(high as u32)],
                });
                self.bytes += size_of::<Directory>() + 2 * size_of::<Node>();
                return;
            }
            self.bytes += directory.places.len() * size_of::<Node>();
            directory.places = directory.places.iter().flat_map(|&n| [n, n]).collect();
            directory.bits += 1;
            directory.alone = 0;
        }
        let span = directory.span(hash, depth);
        directory.places[span.start + span.len() / 2..span.end].fill(Node(high as u32));
        if depth + 1 == directory.base + directory.bits {
            directory.alone += 2;
        }
    }

    /// Updates the directory after two sibling segments of depth `depth` were merged into segment `into`.
    pub(crate) fn merge(&mut self, hash: u64, depth: u32, into: usize) {
        let d = self.directory(hash);
        let directory = &mut self.all[d];
        let span = directory.span(hash, depth - 1);
        directory.places[span].fill(Node(into as u32));
        if depth == directory.base + directory.bits {
            directory.alone -= 2;
        }
        while directory.alone == 0 && directory.bits > 0 {
            directory.places = directory.places.iter().copied().step_by(2).collect();
            directory.bits -= 1;
            directory.alone = directory.count_exclusive();
            self.bytes -= directory.places.len() * size_of::<Node>();
        }
        if d > 0 && directory.bits == 0 {
            self.remove(d);
        }
    }

    /// Updates the directory after the segment of depth `depth` for this hash got number `to`.
    pub(crate) fn renumber(&mut self, hash: u64, depth: u32, to: usize) {
        let d = self.directory(hash);
        let span = self.all[d].span(hash, depth);
        self.all[d].places[span].fill(Node(to as u32));
    }

    /// The directory that refers directly to the segment for a hash.
    fn directory(&self, hash: u64) -> usize {
        let mut d = 0;
        while let Some(below) = self.all[d].places[self.all[d].place(hash)].below() {
            d = below;
        }
        d
    }

    /// Removes a child directory with only one place.
    fn remove(&mut self, d: usize) {
        self.redirect(d, self.all[d].places[0]);
        let last = self.all.len() - 1;
        if d != last {
            self.redirect(last, Node::directory(d));
        }
        self.all.swap_remove(d);
        self.bytes -= size_of::<Directory>() + size_of::<Node>();
    }

    /// Replaces references to a child directory by `node`.
    fn redirect(&mut self, d: usize, node: Node) {
        let prefix = self.all[d].prefix;
        let mut above = 0;
        loop {
            let place = self.all[above].place(prefix);
            match self.all[above].places[place].below() {
                Some(below) if below == d => return self.all[above].places[place] = node,
                Some(below) => above = below,
                None => return,
            }
        }
    }

    /// Checks the directories' consistency.
    pub(crate) fn invariants(&self) {
        let places: usize = self.all.iter().map(|d| d.places.len()).sum();
        let below = self.all.len() - 1;
        assert_eq!(
            self.bytes,
            (places - 1) * size_of::<Node>() + below * size_of::<Directory>()
        );
        for (index, directory) in self.all.iter().enumerate() {
            assert_eq!(directory.places.len(), 1 << directory.bits);
            assert!(
                index == 0 || directory.bits > 0,
                "a directory below has something to tell apart"
            );
            if directory.bits > 0 {
                assert_eq!(directory.alone, directory.count_exclusive());
                assert!(directory.alone > 0, "a directory is no larger than it must");
            }
        }
    }

    #[cfg(test)]
    pub(crate) fn len(&self) -> usize {
        self.all.len()
    }
}

/// The smallest hash with the same first `depth` bits.
pub(super) fn first(hash: u64, depth: u32) -> u64 {
    match depth {
        0 => 0,
        depth => hash >> (64 - depth) << (64 - depth),
    }
}
