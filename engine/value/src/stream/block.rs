//! A block: consecutive entries of a stream in one listpack, in Redis's format, so that snapshots can copy it
//! unchanged.
//!
//! ```text
//! block   live | deleted | n | field … n times | 0 | entry …
//! entry   flags | ms | seq | value … n times | pieces              with SAME_FIELDS
//!         flags | ms | seq | k | (field | value) … k times | pieces
//! ```
//!
//! Each word is an entry of the listpack. `ms` and `seq` are relative to the block's id (modulo 2⁶⁴), which is the id
//! of its first entry and stored outside of the block. The field names at the start are those of the first entry;
//! entries with the same names have the flag `SAME_FIELDS` and omit them. `pieces` is the number of preceding words
//! of the entry, for backward iteration; the 0 before the first entry ends it.
//!
//! Deleted entries remain with the flag `DELETED`. `live` and `deleted` count the entries of each kind.

use smallvec::SmallVec;

use super::id::StreamId;
use crate::listpack::{Entry, Iter, Listpack, Malformed, Pos};
use crate::number::parse_i64;

/// The entry was deleted.
const DELETED: i64 = 1;
/// The entry has the same fields as the block's header.
const SAME_FIELDS: i64 = 2;

/// Consecutive entries, always in valid format and with correct counters.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Block {
    list: Listpack,
}

/// A stream entry.
#[derive(Clone, Debug)]
pub struct Item<'a> {
    /// The entry's id.
    pub id: StreamId,
    /// Number of fields.
    pub len: usize,
    flags: i64,
    /// Position of its flags.
    at: Pos,
    /// The field names in the block's header, if the entry uses them.
    names: Option<Iter<'a>>,
    /// The entry's fields and values, or only its values.
    body: Iter<'a>,
}

impl<'a> Item<'a> {
    /// Whether the entry is deleted.
    #[inline]
    pub(crate) fn is_deleted(&self) -> bool {
        self.flags & DELETED != 0
    }

    /// The entry's fields and values.
    #[inline]
    pub fn pairs(&self) -> Pairs<'a> {
        Pairs {
            left: self.len,
            names: self.names.clone(),
            body: self.body.clone(),
        }
    }
}

/// Iterates over the fields and values of an entry.
#[derive(Clone, Debug)]
pub struct Pairs<'a> {
    left: usize,
    names: Option<Iter<'a>>,
    body: Iter<'a>,
}

impl<'a> Iterator for Pairs<'a> {
    type Item = (Entry<'a>, Entry<'a>);

    #[inline(always)]
    fn next(&mut self) -> Option<Self::Item> {
        self.left = self.left.checked_sub(1)?;
        let field = match &mut self.names {
            Some(names) => names.next()?,
            None => self.body.next()?,
        };
        Some((field, self.body.next()?))
    }
}

/// The header of a block.
struct Head<'a> {
    live: i64,
    deleted: i64,
    fields: usize,
    names: Iter<'a>,
    /// The words from the first entry on.
    items: Iter<'a>,
}

impl Block {
    /// An empty block for entries with these fields. The first entry must be added immediately.
    pub fn new(pairs: &[&[u8]]) -> Block {
        let mut list = Listpack::new();
        let fields = pairs.as_chunks::<2>().0.iter().map(|pair| pair[0]);
        // Reserves space for the first entry.
        let room = 64 + pairs.iter().map(|text| text.len() + 4).sum::<usize>();
        list.append_with(room, |w| {
            w.int(0);
            w.int(0);
            w.int(fields.len() as i64);
            fields.for_each(|field| w.text(field));
            w.int(0);
        });
        Block { list }
    }

    /// Checks untrusted bytes completely and converts them.
    pub fn from_bytes(bytes: alloc::vec::Vec<u8>) -> Result<Block, Malformed> {
        let block = Block {
            list: Listpack::from_bytes(bytes)?,
        };
        block.check().ok_or(Malformed)?;
        Ok(block)
    }

    fn check(&self) -> Option<()> {
        let head = self.head()?;
        let (mut live, mut deleted) = (0i64, 0i64);
        let mut words = head.items;
        while words.pos().is_some() {
            let flags = words.next_int()?;
            words.next_int()?;
            words.next_int()?;
            let same = flags & SAME_FIELDS != 0;
            let fields = if same {
                head.fields as i64
            } else {
                words.next_int()?
            };
            let texts = fields.checked_mul(if same { 1 } else { 2 })?;
            // An excessive count reaches the end of the listpack, so this takes at most as many steps as there are
            // words.
            for _ in 0..texts {
                words.next()?;
            }
            let pieces = texts.checked_add(if same { 3 } else { 4 })?;
            let right = fields >= 0 && (0..=127).contains(&flags);
            if !right || words.next_int()? != pieces {
                return None;
            }
            *(if flags & DELETED != 0 {
                &mut deleted
            } else {
                &mut live
            }) += 1;
        }
        (live == head.live && deleted == head.deleted && live + deleted > 0).then_some(())
    }

    #[inline(always)]
    fn head(&self) -> Option<Head<'_>> {
        let mut words = self.list.iter();
        let live = words.next_int()?;
        let deleted = words.next_int()?;
        let fields = usize::try_from(words.next_int()?).ok()?;
        let names = words.clone();
        words.pass(fields);
        (words.next_int()? == 0).then_some(Head {
            live,
            deleted,
            fields,
            names,
            items: words,
        })
    }

    /// The block in Redis's format.
    #[inline]
    pub fn bytes(&self) -> &[u8] {
        self.list.bytes()
    }

    /// Heap memory.
    #[inline]
    pub(crate) fn memory_bytes(&self) -> usize {
        // Besides the listpack: the block itself in its `Rc`.
        self.list.memory_bytes() + size_of::<Block>() + 16
    }

    /// Number of entries that were not deleted.
    #[inline]
    pub(crate) fn live(&self) -> u64 {
        self.list.iter().next_int().unwrap_or(0) as u64
    }

    /// Number of entries, including deleted ones.
    #[inline]
    pub(crate) fn total(&self) -> u64 {
        let mut words = self.list.iter();
        let live = words.next_int().unwrap_or(0);
        let deleted = words.next_int().unwrap_or(0);
        (live + deleted) as u64
    }

    /// Appends an entry; `base` is the block's id.
    pub fn append(&mut self, base: StreamId, id: StreamId, pairs: &[&[u8]]) {
        let (pairs, _) = pairs.as_chunks::<2>();
        let (mut words, fields) = (self.list.iter(), pairs.len() as i64);
        let live = words.next_int().unwrap_or(0);
        words.pass(1);
        let same = words.next_int() == Some(fields)
            && pairs.iter().all(|[field, _]| match words.next() {
                Some(Entry::Str(name)) => name == *field,
                Some(Entry::Int(n)) => parse_i64(field) == Some(n),
                None => false,
            });
        let room =
            |[field, value]: &[&[u8]; 2]| value.len() + 4 + if same { 0 } else { field.len() + 4 };
        let room = 16 + pairs.iter().map(room).sum::<usize>();
        self.list.append_with(room, |w| {
            w.int(if same { SAME_FIELDS } else { 0 });
            w.int(id.ms.wrapping_sub(base.ms) as i64);
            w.int(id.seq.wrapping_sub(base.seq) as i64);
            if !same {
                w.int(fields);
            }
            for [field, value] in pairs {
                if !same {
                    w.text(field);
                }
                w.text(value);
            }
            w.int(if same { fields + 3 } else { fields * 2 + 4 });
        });
        if let Some(first) = self.list.first() {
            self.list.replace_int(first, live + 1);
        }
    }

    /// All entries in order, including deleted ones; `base` is the block's id.
    #[inline]
    pub fn items(&self, base: StreamId) -> Items<'_> {
        let head = self.head().expect("a block has a header");
        Items {
            list: &self.list,
            base,
            fields: head.fields,
            names: head.names,
            rest: head.items,
            end: self.list.last(),
        }
    }

    /// Deletes the entries for which `which` returns `Some(true)`, from the start until it returns `None`. Returns
    /// their number.
    pub fn delete(
        &mut self,
        base: StreamId,
        mut which: impl FnMut(&Item<'_>) -> Option<bool>,
    ) -> u64 {
        let mut marks = SmallVec::<_, 4>::new();
        for item in self.items(base) {
            if item.is_deleted() {
                // Already deleted entries only matter for where to stop.
                if which(&item).is_none() {
                    break;
                }
                continue;
            }
            match which(&item) {
                Some(true) => marks.push((item.at, item.flags)),
                Some(false) => {}
                None => break,
            }
        }
        for (at, flags) in &marks {
            // The new flags also take one byte, so no position changes.
            self.list.replace_int(*at, flags | DELETED);
        }
        let gone = marks.len() as i64;
        let counts = self.head().map(|h| (h.live, h.deleted));
        if let (Some((live, deleted)), Some(first)) = (counts, self.list.first())
            && gone > 0
        {
            self.list.replace_int(first, live - gone);
            if let Some(second) = self.list.next(first) {
                self.list.replace_int(second, deleted + gone);
            }
        }
        gone as u64
    }
}

/// Iterates over the entries of a block from either end. Iterators from both ends do not stop when they meet.
#[derive(Clone, Debug)]
pub struct Items<'a> {
    list: &'a Listpack,
    base: StreamId,
    fields: usize,
    names: Iter<'a>,
    rest: Iter<'a>,
    /// The last word of the next entry from the end.
    end: Option<Pos>,
}

impl<'a> Items<'a> {
    /// Skips the entries below `start`, up to the first one that is not.
    pub(super) fn skip_below(&mut self, start: StreamId) {
        let (mut rest, mut words) = (self.rest.clone(), self.rest.clone());
        while self.read(&mut words).is_some_and(|item| item.id < start) {
            rest = words.clone();
        }
        self.rest = rest;
    }

    /// Like [`Items::skip_below`], but searches from the end. It may skip more deleted entries, or fewer: only the
    /// others are in order.
    pub(super) fn skip_below_from_end(&mut self, start: StreamId) {
        let mut end = self.end;
        while let Some(at) = end.and_then(|end| self.start_of(end)) {
            let mut words = self.list.iter_from(at);
            if (self.read_id(&mut words))
                .is_some_and(|(flags, id)| id < start && flags & DELETED == 0)
            {
                self.rest = self.list.iter_from(at);
                self.next();
                return;
            }
            end = self.list.prev(at);
        }
    }

    /// The position of the entry whose last word is at `end`; `None` for the last word of the header.
    #[inline(always)]
    fn start_of(&self, end: Pos) -> Option<Pos> {
        match self.list.iter_from(end).next_int()? {
            0 => None,
            pieces => (0..pieces).try_fold(end, |at, _| self.list.prev(at)),
        }
    }

    /// Reads the flags and the id of the entry at the start of `words`.
    #[inline(always)]
    fn read_id(&self, words: &mut Iter<'a>) -> Option<(i64, StreamId)> {
        let flags = words.next_int()?;
        let ms = self.base.ms.wrapping_add(words.next_int()? as u64);
        let seq = self.base.seq.wrapping_add(words.next_int()? as u64);
        Some((flags, StreamId { ms, seq }))
    }

    /// Reads the entry at the start of `words` and skips it.
    #[inline(always)]
    fn read(&self, words: &mut Iter<'a>) -> Option<Item<'a>> {
        let at = words.pos()?;
        let (flags, id) = self.read_id(words)?;
        let same = flags & SAME_FIELDS != 0;
        let len = if same {
            self.fields
        } else {
            usize::try_from(words.next_int()?).ok()?
        };
        let body = words.clone();
        words.pass(if same { len + 1 } else { len * 2 + 1 });
        Some(Item {
            id,
            len,
            flags,
            at,
            names: same.then(|| self.names.clone()),
            body,
        })
    }
}

impl<'a> Iterator for Items<'a> {
    type Item = Item<'a>;

    #[inline(always)]
    fn next(&mut self) -> Option<Item<'a>> {
        let mut words = self.rest.clone();
        let item = self.read(&mut words);
        self.rest = words;
        item
    }
}

impl DoubleEndedIterator for Items<'_> {
    fn next_back(&mut self) -> Option<Self::Item> {
        let at = self.start_of(self.end?)?;
        self.end = self.list.prev(at);
        let mut words = self.list.iter_from(at);
        self.read(&mut words)
    }
}
