//! The lists of words that FT.SPELLCHECK may include or exclude, with FT.DICTADD, FT.DICTDEL and FT.DICTDUMP.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;

use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::Outcome;
use reprise_keyspace::data::long::{self, Views};
use reprise_keyspace::module::definitions::Command;
use reprise_value::ordered_map::OrderedMap;
use reprise_value::size_class::size_class;

use crate::catalog;
use crate::text::Word;

/// Words as they were given. Clones are cheap.
pub(crate) type Dictionary = OrderedMap<Word, ()>;

/// The dictionaries of a database. None is empty.
#[derive(Clone, Default)]
pub(crate) struct Dictionaries {
    all: BTreeMap<Box<[u8]>, Dictionary>,
    bytes: usize,
}

impl Dictionaries {
    pub(crate) fn get(&self, name: &[u8]) -> Option<&Dictionary> {
        self.all.get(name)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// The commands that make them, each of which is short. They are made as they are taken.
    pub(crate) fn commands(&self) -> impl Iterator<Item = Command> + use<> {
        const WORDS: usize = 256;
        self.all.clone().into_iter().flat_map(|(name, words)| {
            let mut next = Some(Word::new());
            core::iter::from_fn(move || {
                let mut rest = words.iter_from(&next.take()?).map(|(word, ())| word);
                let mut command = alloc::vec![b"FT.DICTADD".into(), name.to_vec()];
                command.extend(rest.by_ref().take(WORDS).map(|word| word.to_vec()));
                next = rest.next().cloned();
                Some(command)
            })
        })
    }

    /// Returns whether the word is new.
    pub(crate) fn add(&mut self, name: &[u8], word: &[u8]) -> bool {
        if !self.all.contains_key(name) {
            self.all.insert(name.into(), Dictionary::default());
            self.bytes += name_bytes(name);
        }
        let words = self.all.get_mut(name).expect("it exists now");
        let is_new = words.insert(word.into(), ()).is_none();
        self.bytes += usize::from(is_new) * word_bytes(word);
        is_new
    }

    /// Returns whether the word was there.
    pub(crate) fn remove(&mut self, name: &[u8], word: &[u8]) -> bool {
        let Some(words) = self.all.get_mut(name) else {
            return false;
        };
        let was_there = words.remove(word).is_some();
        self.bytes -= usize::from(was_there) * word_bytes(word);
        if words.is_empty() {
            self.all.remove(name);
            self.bytes -= name_bytes(name);
        }
        was_there
    }

    pub(crate) fn memory(&self) -> usize {
        self.bytes
    }

    /// Frees about `budget` allocations; returns whether they were the last. Nothing else may be done with it afterwards.
    pub(crate) fn free_step(&mut self, budget: usize) -> bool {
        if let Some(mut last) = self.all.last_entry()
            && last.get_mut().free_step(budget)
        {
            last.remove();
        }
        self.all.is_empty()
    }
}

fn name_bytes(name: &[u8]) -> usize {
    /// A dictionary's entry, and the root of its tree.
    const DICTIONARY_BYTES: usize = 128;
    DICTIONARY_BYTES + size_class(name.len())
}

fn word_bytes(word: &[u8]) -> usize {
    let is_inline = word.len() <= Word::inline_size();
    size_of::<Word>() * 3 / 2 + if is_inline { 0 } else { size_class(word.len()) }
}

/// `FT.DICTADD dictionary word…`
pub(crate) fn add(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    change(d, args, Dictionaries::add)
}

/// `FT.DICTDEL dictionary word…`
pub(crate) fn delete(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    change(d, args, Dictionaries::remove)
}

fn change(
    d: &mut Data<'_>,
    args: &[&[u8]],
    change: fn(&mut Dictionaries, &[u8], &[u8]) -> bool,
) -> Outcome {
    let changed = catalog::change(d, args, |catalog| {
        let words = args[2..].iter();
        Ok(words
            .filter(|word| change(&mut catalog.dictionaries, args[1], word))
            .count())
    })?;
    d.out.int(changed as i64);
    Ok(())
}

/// `FT.DICTDUMP dictionary`
pub(crate) fn dump(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let words = catalog::of(d).and_then(|it| it.dictionaries.get(args[1]));
    let (words, views) = (
        words.cloned().unwrap_or_default(),
        Views::new(d.db, &[], &[]),
    );
    long::begin_reply(d, views, async move |_, out, pace| {
        out.set(words.len());
        pace.reply_each(out, words.len(), words.iter(), |out, (word, ())| {
            out.bulk(word)
        })
        .await;
        Ok(())
    })
}
