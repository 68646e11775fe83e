//! The documents that have a term, in the order of their numbers.
//!
//! A list is cut into reference-counted blocks, so a posting is inserted or removed anywhere in little time, and a clone
//! shares all but the blocks that have changed since.

use alloc::rc::Rc;
use alloc::vec::Vec;

use reprise_value::copy_on_write::make_mut;
use reprise_value::mover::Mover;

use super::DocumentId;
use crate::schema::TextFields;

/// The most postings of a block.
const BLOCK: usize = 256;

/// A term in a document.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Posting {
    pub document: DocumentId,
    /// From the highest bit: 20 of the frequency, as in a positive `f32`; 12 for the fields.
    bits: u32,
}

impl Posting {
    /// This many TEXT fields have a bit of their own. The others share the next.
    pub(crate) const OWN_FIELDS: u32 = 11;

    pub(crate) fn new(document: DocumentId, frequency: f32, fields: TextFields) -> Posting {
        let frequency = ((frequency.to_bits() + (1 << 10)) << 1) & !0xfff;
        let bits = frequency | Posting::mask(fields);
        Posting { document, bits }
    }

    /// The bits of these fields.
    pub(crate) fn mask(fields: TextFields) -> u32 {
        let has_others = fields >> Posting::OWN_FIELDS != 0;
        fields as u32 & ((1 << Posting::OWN_FIELDS) - 1)
            | u32::from(has_others) << Posting::OWN_FIELDS
    }

    /// The sum of the weights of its occurrences, to four digits.
    #[inline]
    pub(crate) fn frequency(self) -> f32 {
        f32::from_bits((self.bits & !0xfff) >> 1)
    }

    #[inline]
    pub(crate) fn is_in(self, mask: u32) -> bool {
        self.bits & mask != 0
    }
}

/// The documents that have a term, in the order of their numbers.
#[derive(Clone, Default)]
pub(crate) struct Postings {
    form: Form,
    len: u32,
}

#[derive(Clone, Default)]
enum Form {
    #[default]
    Empty,
    One(Posting),
    Few(Block),
    /// At least two blocks, each with a number that is at most its first, and above all of the block before.
    Many(Rc<Vec<(DocumentId, Block)>>),
}

/// Never empty.
type Block = Rc<Vec<Posting>>;

impl Postings {
    pub(crate) fn len(&self) -> usize {
        self.len as usize
    }

    /// The block with this index; nothing after the last.
    #[inline]
    fn block(&self, index: usize) -> &[Posting] {
        match (&self.form, index) {
            (Form::One(only), 0) => core::slice::from_ref(only),
            (Form::Few(block), 0) => block,
            (Form::Many(blocks), _) => blocks.get(index).map_or(&[], |(_, block)| block),
            _ => &[],
        }
    }

    pub(crate) fn blocks(&self) -> impl Iterator<Item = &[Posting]> {
        (0..)
            .map(|at| self.block(at))
            .take_while(|it| !it.is_empty())
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = Posting> {
        self.blocks().flatten().copied()
    }

    pub(crate) fn cursor(&self) -> Cursor<'_> {
        Cursor {
            postings: self,
            block: 0,
            rest: self.block(0),
        }
    }

    /// Inserts a posting, or replaces that of the same document and returns it.
    pub(crate) fn insert(&mut self, posting: Posting) -> Option<Posting> {
        let replaced = match &mut self.form {
            Form::Empty => {
                self.form = Form::One(posting);
                None
            }
            Form::One(only) if only.document == posting.document => {
                Some(core::mem::replace(only, posting))
            }
            Form::One(only) => {
                self.form = Form::Few(Rc::new([*only].into()));
                return self.insert(posting);
            }
            Form::Few(block) => {
                let (replaced, second) = insert_into(block, posting);
                if let Some(second) = second {
                    self.form = Form::Many(Rc::new([(0, Rc::clone(block)), second].into()));
                }
                replaced
            }
            Form::Many(blocks) => {
                let (at, blocks) = (block_of(blocks, posting.document), make_mut(blocks));
                let (replaced, second) = insert_into(&mut blocks[at].1, posting);
                if let Some(second) = second {
                    blocks.insert(at + 1, second);
                }
                replaced
            }
        };
        self.len += u32::from(replaced.is_none());
        replaced
    }

    /// Removes the posting of a document, which must exist.
    pub(crate) fn remove(&mut self, document: DocumentId) -> Posting {
        self.len -= 1;
        let removed = match &mut self.form {
            Form::Empty => unreachable!("the document has the term"),
            Form::One(only) => *only,
            Form::Few(block) => remove_from(block, document),
            Form::Many(blocks) => {
                let (at, blocks) = (block_of(blocks, document), make_mut(blocks));
                let removed = remove_from(&mut blocks[at].1, document);
                merge_with_neighbour(blocks, at);
                if let [(_, only)] = &blocks[..] {
                    self.form = Form::Few(Rc::clone(only));
                }
                removed
            }
        };
        assert_eq!(removed.document, document);
        match self.len {
            0 => self.form = Form::Empty,
            1 => self.form = Form::One(self.block(0)[0]),
            _ => {}
        }
        removed
    }

    /// Moves the block that begins with a document, if there is one.
    pub(crate) fn defrag(&mut self, document: DocumentId, mover: &mut Mover<'_>) {
        let block = match &mut self.form {
            Form::Empty | Form::One(_) => None,
            Form::Few(block) => Some(block),
            Form::Many(blocks) => {
                let at = block_of(blocks, document);
                Rc::get_mut(blocks).map(|blocks| &mut blocks[at].1)
            }
        };
        if let Some(block) = block.filter(|block| block[0].document == document)
            && let Some(block) = mover.move_counted(block)
            && mover.wants(&block[..])
        {
            *block = block.clone();
        }
    }

    /// The memory, which follows from the length alone, with the room that blocks have on average.
    pub(crate) fn memory(&self) -> usize {
        match self.len() {
            0 | 1 => 0,
            len => 48 + len * (size_of::<Posting>() + 2),
        }
    }

    /// Frees up to `budget` blocks that no clone has; returns whether the rest can be dropped at once.
    pub(crate) fn free_step(&mut self, budget: &mut usize) -> bool {
        let Form::Many(blocks) = &mut self.form else {
            return true;
        };
        Rc::get_mut(blocks).is_none_or(|blocks| {
            let freed = blocks.len().min(*budget);
            blocks.truncate(blocks.len() - freed);
            *budget -= freed;
            blocks.is_empty()
        })
    }

    pub(crate) fn invariants(&self) {
        assert_eq!(self.iter().count(), self.len());
        assert!(self.iter().is_sorted_by(|a, b| a.document < b.document));
        assert!(
            self.iter()
                .all(|it| self.cursor().seek(it.document) == Some(it))
        );
    }
}

fn block_of(blocks: &[(DocumentId, Block)], document: DocumentId) -> usize {
    blocks.partition_point(|it| it.0 <= document).max(1) - 1
}

/// Returns the replaced posting, and the block that has been split off.
fn insert_into(
    block: &mut Block,
    posting: Posting,
) -> (Option<Posting>, Option<(DocumentId, Block)>) {
    let block = make_mut(block);
    let at = match block.last() {
        Some(last) if last.document < posting.document => block.len(),
        _ => match block.binary_search_by_key(&posting.document, |it| it.document) {
            Ok(at) => return (Some(core::mem::replace(&mut block[at], posting)), None),
            Err(at) => at,
        },
    };
    if at == BLOCK {
        return (None, Some((posting.document, Rc::new([posting].into()))));
    }
    if block.len() == block.capacity() {
        block.reserve_exact((block.len() / 3 + 1).min(BLOCK - block.len()).max(1));
    }
    block.insert(at, posting);
    let second = (block.len() > BLOCK).then(|| {
        let second = block.split_off(BLOCK / 2);
        block.shrink_to_fit();
        (second[0].document, Rc::new(second))
    });
    (None, second)
}

fn remove_from(block: &mut Block, document: DocumentId) -> Posting {
    let block = make_mut(block);
    let removed = block.remove(block.partition_point(|it| it.document < document));
    if block.len() <= block.capacity() / 2 {
        block.shrink_to_fit();
    }
    removed
}

fn merge_with_neighbour(blocks: &mut Vec<(DocumentId, Block)>, at: usize) {
    let second = at.max(1);
    let (a, b) = (blocks[second - 1].1.len(), blocks[second].1.len());
    if a.min(b) == 0 || a + b <= BLOCK / 2 {
        let (_, postings) = blocks.remove(second);
        let first = make_mut(&mut blocks[second - 1].1);
        first.reserve_exact(b);
        first.extend_from_slice(&postings);
    }
}

/// Looks up documents in rising order.
pub(crate) struct Cursor<'a> {
    postings: &'a Postings,
    block: usize,
    rest: &'a [Posting],
}

impl Cursor<'_> {
    /// The posting of a document, whose number is not below that of the last call.
    #[inline]
    pub(crate) fn seek(&mut self, document: DocumentId) -> Option<Posting> {
        if self.rest.last().is_none_or(|last| last.document < document) {
            let Form::Many(blocks) = &self.postings.form else {
                return None;
            };
            let further = gallop(&blocks[self.block + 1..], |it| it.0 <= document);
            if further == 0 {
                return None;
            }
            self.block += further;
            self.rest = &blocks[self.block].1;
        }
        self.rest = &self.rest[gallop(self.rest, |it| it.document < document)..];
        self.rest
            .first()
            .copied()
            .filter(|it| it.document == document)
    }
}

/// Like `partition_point`, but faster the nearer that is to the start.
#[inline]
pub(crate) fn gallop<T>(items: &[T], is_before: impl Fn(&T) -> bool) -> usize {
    let (mut start, mut end) = (0, 1);
    while end <= items.len() && is_before(&items[end - 1]) {
        (start, end) = (end, 2 * end);
    }
    start + items[start..(end - 1).min(items.len())].partition_point(is_before)
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::collections::BTreeMap;
    use reprise_base::random::Random;

    #[test]
    fn a_list_agrees_with_a_map_and_its_clones_stay_as_they_were() {
        let random = &mut Random::new([1; 32], "postings");
        let (mut postings, mut model) = (Postings::default(), BTreeMap::new());
        for inserted_of_8 in [8, 4, 1, 7, 0] {
            let before = (postings.clone(), model.clone());
            for round in 0..6000 {
                let document = match inserted_of_8 {
                    0 | 8 => round % 2000,
                    _ => random.below(2000) as u32,
                };
                if random.below(8) < inserted_of_8 {
                    let posting = Posting::new(document, round as f32, 1);
                    assert_eq!(posting.frequency(), round as f32);
                    assert_eq!(postings.insert(posting), model.insert(document, posting));
                } else if let Some(expected) = model.remove(&document) {
                    assert_eq!(postings.remove(document), expected);
                }
            }
            for (postings, model) in [(&postings, &model), (&before.0, &before.1)] {
                postings.invariants();
                assert!(postings.iter().eq(model.values().copied()));
                for stride in [1, 7, 600] {
                    let mut cursor = postings.cursor();
                    let mut documents = (0..2100).step_by(stride);
                    assert!(documents.all(|it| cursor.seek(it) == model.get(&it).copied()));
                }
            }
        }
        assert_eq!(postings.memory(), 0);
    }
}
