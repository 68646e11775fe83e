//! Suggestions: texts with scores, which complete what somebody has begun to type. They are keys of their own, of
//! Redis's type `trietype0`, and have nothing to do with indexes.

pub(crate) mod commands;
mod complete;
mod rdb;

use alloc::boxed::Box;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;

use reprise_base::data_type::{DataType, Mover, Purpose, Saver, ShowElement, TypeInfo};
use reprise_keyspace::module::ModuleType;
use reprise_keyspace::store::RegisteredCollection;
use reprise_value::ordered_map::OrderedMap;
use reprise_value::size_class::size_class;

/// What the module registers.
pub(crate) const TYPE: ModuleType = ModuleType {
    info: &rdb::SUGGESTIONS,
    key_letter: 'U',
    lua_reader: "return call('FT.SUGGET', key, '', 'MAX', 1000000, 'WITHSCORES', 'WITHPAYLOADS')",
    grow,
    large: 2500,
    fuzz_commands: &[
        "FT.SUGLEN k",
        "FT.SUGGET k a FUZZY WITHSCORES WITHPAYLOADS",
        "FT.SUGADD k abc 1.5 INCR PAYLOAD p",
        "FT.SUGGET k \"\" MAX 100 TRIM",
        "FT.SUGDEL k abc",
    ],
};

/// With a payload that a snapshot cannot compress.
fn grow(key: &str, n: usize) -> String {
    let noise = |at: u64| {
        (n as u64 * 16 + at + 1)
            .wrapping_pow(3)
            .wrapping_mul(0x9e37_79b9_7f4a_7c15)
    };
    let payload = String::from_iter((0..14).map(|at| format!("{:016x}", noise(at))));
    format!("FT.SUGADD {key} Word{n} {} PAYLOAD {payload}", n % 7 + 1)
}

/// A text in lower case, and as it was given. Both are one allocation if they are equal.
type Name = (Rc<[u8]>, Rc<[u8]>);

/// The value of a key.
#[derive(Clone, Debug, Default)]
pub(crate) struct Suggestions {
    all: OrderedMap<Name, Suggestion>,
    /// The memory of texts and payloads.
    bytes: usize,
    /// How far defragmentation has come.
    defragmented: Option<Name>,
}

#[derive(Clone, Debug)]
struct Suggestion {
    /// Never NaN.
    score: f32,
    /// Never empty.
    payload: Option<Rc<[u8]>>,
}

fn name_of(text: &[u8]) -> Name {
    let (folded, text): Name = (crate::text::folded(text)[..].into(), text.into());
    (
        if folded == text {
            Rc::clone(&text)
        } else {
            folded
        },
        text,
    )
}

fn bytes_of((folded, text): &Name, suggestion: &Suggestion) -> usize {
    let owned = [
        Some(text),
        (folded != text).then_some(folded),
        suggestion.payload.as_ref(),
    ];
    (owned
        .into_iter()
        .flatten()
        .map(|it| size_class(16 + it.len())))
    .sum()
}

impl Suggestions {
    fn put(&mut self, name: Name, suggestion: Suggestion) {
        self.bytes += bytes_of(&name, &suggestion);
        if let Some(old) = self.all.insert(name.clone(), suggestion) {
            self.bytes -= bytes_of(&name, &old);
        }
    }

    fn remove(&mut self, name: &Name) {
        if let Some(old) = self.all.remove(name) {
            self.bytes -= bytes_of(name, &old);
        }
    }
}

impl RegisteredCollection for Suggestions {}

impl DataType for Suggestions {
    fn info(&self) -> &'static TypeInfo {
        &rdb::SUGGESTIONS
    }

    fn len(&self) -> usize {
        self.all.len()
    }

    fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    fn memory(&self) -> usize {
        self.all.memory_bytes() + self.bytes
    }

    fn copy(&self) -> Box<dyn DataType> {
        Box::new(self.clone())
    }

    fn digest(&self, add: &mut dyn FnMut(&[&[u8]])) {
        for ((_, text), suggestion) in self.all.iter() {
            let payload = suggestion.payload.as_deref().unwrap_or_default();
            add(&[text, &suggestion.score.to_le_bytes(), payload]);
        }
    }

    fn digest_structure(&self, _: &mut dyn FnMut(&[&[u8]])) {}

    fn allocations(&self) -> usize {
        2 * self.all.len()
    }

    fn free_step(&mut self, budget: usize) -> bool {
        /// A leaf of the tree with its texts.
        const LEAF_ALLOCATIONS: usize = 64;
        self.bytes = 0;
        self.all.free_step(budget / LEAF_ALLOCATIONS)
    }

    /// A part is one suggestion. A number cannot say which is next, so the value remembers that.
    fn defrag(&mut self, from: usize, mover: &mut Mover<'_>) -> Option<usize> {
        let next = match self.defragmented.take().filter(|_| from > 0) {
            Some(last) => self.all.iter_after(&last).next(),
            None => self.all.first(),
        };
        let (copy, mut chosen) = (name_of(&next?.0.1), None);
        // The bounds in the tree go on sharing the name with its leaf.
        let mut move_name = |name: &mut Name, mover: &mut Mover<'_>| {
            if *name == copy {
                let choose = || {
                    if mover.wants(&*name.1) {
                        copy.clone()
                    } else {
                        name.clone()
                    }
                };
                *name = chosen.get_or_insert_with(choose).clone();
            }
        };
        if let Some(Suggestion {
            payload: Some(payload),
            ..
        }) = self.all.defrag(&copy, mover, &mut move_name)
        {
            mover.move_slice(payload);
        }
        self.defragmented = Some(copy);
        Some(from + 1)
    }

    fn save(self: Rc<Self>, _: &[u8], _: Purpose) -> Box<dyn Saver> {
        rdb::saver(self)
    }

    fn preview(&self, most: usize, show: &mut ShowElement<'_>) {
        for ((_, text), suggestion) in self.all.iter().take(most) {
            show(text, Some(format!("{}", suggestion.score).as_bytes()));
        }
    }

    fn invariants(&self) {
        self.all.invariants();
        let mut bytes = 0;
        for (name, suggestion) in self.all.iter() {
            assert!(*name == name_of(&name.1) && !suggestion.score.is_nan());
            bytes += bytes_of(name, suggestion);
        }
        assert_eq!(bytes, self.bytes);
    }
}
