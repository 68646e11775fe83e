//! A module that only unit tests have, for what vector sets do not need of the contract: two types, one of them with an
//! RDB type of its own; an ACL category; keys without elements; a long string in steps; defragmentation.
//!
//! Its value is a text in pieces.

mod index;

use alloc::boxed::Box;
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;

use reprise_base::data_type::{
    DataType, FieldReader, FieldWriter, Format, Loader, LongString, Mover, Purpose, ReadResult,
    Saver, ShowElement, TypeInfo,
};
use reprise_keyspace::command_spec::at;
use reprise_keyspace::command_spec::key::{ACCESS, INSERT, RO, RW};
use reprise_keyspace::data::collection::{Reading, edit, find, read};
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::Outcome;
use reprise_keyspace::module::{AcrossKeys, Module, ModuleType};
use reprise_keyspace::module_commands;
use reprise_keyspace::store::RegisteredCollection;

pub(crate) const MODULE: Module = Module {
    name: "example",
    types: &[
        ModuleType {
            info: &TAGGED,
            key_letter: 'E',
            lua_reader: "return call('TAGGED.GET', key)",
            grow: |key, n| format!("TAGGED.APPEND {key} {n:>0200}"),
            large: 3000,
            fuzz_commands: &["TAGGED.APPEND k more", "TAGGED.GET k"],
        },
        ModuleType {
            info: &NATIVE,
            key_letter: 'N',
            lua_reader: "return call('NATIVE.GET', key)",
            grow: |key, n| format!("NATIVE.APPEND {key} {n:>0200}"),
            large: 3000,
            fuzz_commands: &["NATIVE.APPEND k more", "NATIVE.GET k"],
        },
    ],
    commands: module_commands! {
        "tagged.append" 3 [WRITE DENYOOM FAST] [WRITE FAST "example"] [at(1, RW | INSERT)] [] append::<false>
            => "TAGGED.APPEND" "1.0.0" "O(1)" "Adds to a text." "key text";
        "tagged.get" 2 [READONLY] [READ SLOW "example"] [at(1, RO | ACCESS)] [] get::<false>
            => "TAGGED.GET" "1.0.0" "O(N) with N bytes." "Reads a text." "key";
        "native.append" 3 [WRITE DENYOOM FAST] [WRITE FAST "example"] [at(1, RW | INSERT)] [] append::<true>
            => "NATIVE.APPEND" "1.0.0" "O(1)" "Adds to a text." "key text";
        "native.get" 2 [READONLY] [READ SLOW "example"] [at(1, RO | ACCESS)] [] get::<true>
            => "NATIVE.GET" "1.0.0" "O(N) with N bytes." "Reads a text." "key";
    },
    across_keys: AcrossKeys {
        index: Some(index::HashLengths::boxed),
        ..AcrossKeys::NONE
    },
    group: "example",
    upper_case_errors: false,
    write_patterns: &["TAGGED.APPEND @E $value", "NATIVE.APPEND @N $value"],
    read_patterns: &["(TAGGED.GET @E|NATIVE.GET @N)"],
    fuzz_targets: &[],
    web_view: r#"export default [{ name: "example-T" }, { name: "example" }];"#,
};

const TAGGED: TypeInfo = TypeInfo {
    name: "example-T",
    encoding: "raw",
    format: Format::Module { version: 2 },
    load: |version| matches!(version, 1 | 2).then(loader::<false>),
    expected: "the rest of a text",
    damaged: "A text is damaged.",
};

const NATIVE: TypeInfo = TypeInfo {
    name: "example",
    format: Format::Native {
        rdb_type: 63,
        rdb_version: 14,
    },
    load: |_| Some(loader::<true>()),
    ..TAGGED
};

const PIECE_BYTES: usize = 256;

#[derive(Clone, Debug, Default)]
struct Text<const IS_NATIVE: bool> {
    pieces: Vec<Rc<[u8]>>,
    len: usize,
}

impl<const IS_NATIVE: bool> Text<IS_NATIVE> {
    fn append(&mut self, text: &[u8]) {
        self.pieces.extend(text.chunks(PIECE_BYTES).map(Rc::from));
        self.len += text.len();
    }
}

fn append<const IS_NATIVE: bool>(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[1]);
    let found = find::<Text<IS_NATIVE>>(d, key)?;
    edit(d, key, found, |text: &mut Text<IS_NATIVE>| {
        text.append(args[2])
    });
    d.out.ok();
    Ok(())
}

fn get<const IS_NATIVE: bool>(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let Reading { value, out, .. } = read::<Text<IS_NATIVE>>(d, args[1])?;
    match value {
        Some(text) => out.bulk(&text.pieces.concat()),
        None => out.null(),
    }
    Ok(())
}

impl<const IS_NATIVE: bool> RegisteredCollection for Text<IS_NATIVE> {}

impl<const IS_NATIVE: bool> DataType for Text<IS_NATIVE> {
    fn info(&self) -> &'static TypeInfo {
        if IS_NATIVE { &NATIVE } else { &TAGGED }
    }

    fn len(&self) -> usize {
        self.len
    }

    fn is_empty(&self) -> bool {
        false
    }

    fn memory(&self) -> usize {
        self.len + 32 * self.pieces.len()
    }

    fn copy(&self) -> Box<dyn DataType> {
        Box::new(self.clone())
    }

    fn digest(&self, add: &mut dyn FnMut(&[&[u8]])) {
        add(&[&self.pieces.concat()]);
    }

    fn digest_structure(&self, _: &mut dyn FnMut(&[&[u8]])) {}

    fn allocations(&self) -> usize {
        self.pieces.len()
    }

    fn free_step(&mut self, budget: usize) -> bool {
        self.pieces
            .truncate(self.pieces.len().saturating_sub(budget));
        self.pieces.is_empty()
    }

    fn defrag(&mut self, from: usize, mover: &mut Mover<'_>) -> Option<usize> {
        mover.move_slice(self.pieces.get_mut(from)?);
        Some(from + 1)
    }

    fn save(self: Rc<Self>, _: &[u8], _: Purpose) -> Box<dyn Saver> {
        Box::new(TextSaver(self, None))
    }

    fn preview(&self, most: usize, show: &mut ShowElement<'_>) {
        (self.pieces.iter().take(most)).for_each(|piece| show(piece, None));
    }

    fn invariants(&self) {
        assert_eq!(self.len, self.pieces.iter().map(|piece| piece.len()).sum());
    }
}

/// With the index of the next piece, once the length is written.
struct TextSaver<const IS_NATIVE: bool>(Rc<Text<IS_NATIVE>>, Option<usize>);

impl<const IS_NATIVE: bool> Saver for TextSaver<IS_NATIVE> {
    fn step(&mut self, out: &mut FieldWriter<'_>) -> bool {
        let TextSaver(text, next) = self;
        let next = next.get_or_insert_with(|| {
            out.begin_string(text.len);
            0
        });
        while *next < text.pieces.len() && !out.is_full() {
            out.raw(&text.pieces[*next]);
            *next += 1;
        }
        *next == text.pieces.len()
    }
}

#[derive(Default)]
struct TextLoader<const IS_NATIVE: bool>(Text<IS_NATIVE>, LongString);

fn loader<const IS_NATIVE: bool>() -> Box<dyn Loader> {
    Box::<TextLoader<IS_NATIVE>>::default()
}

impl<const IS_NATIVE: bool> Loader for TextLoader<IS_NATIVE> {
    fn step(&mut self, input: &mut FieldReader<'_, '_>) -> ReadResult<bool> {
        input.long_string(&mut self.1, |piece| self.0.append(piece))
    }

    fn finish(self: Box<Self>) -> Box<dyn DataType> {
        Box::new(self.0)
    }
}
