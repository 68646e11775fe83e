//! Suggestions in snapshots and DUMP payloads.
//!
//! ```text
//! value        count:unsigned suggestion…
//! suggestion   text:string score:double payload:string (from version 1) documents:unsigned (from version 2)
//! ```
//!
//! Each string ends with a NUL that is no part of it, and an empty payload stands for none. The number of documents means
//! nothing here. So version 1 is written, which every Redis with search reads.

use alloc::boxed::Box;
use alloc::rc::Rc;

use reprise_base::data_type::{
    DataType, FieldReader, FieldWriter, Format, Loader, ReadResult, Saver, TypeInfo,
};

use super::{Name, Suggestion, Suggestions, name_of};

const WITH_PAYLOADS: u16 = 1;
const WITH_DOCUMENTS: u16 = 2;

pub(crate) const SUGGESTIONS: TypeInfo = TypeInfo {
    name: "trietype0",
    encoding: "raw",
    format: Format::Module {
        version: WITH_PAYLOADS,
    },
    load: loader,
    expected: "the rest of a set of suggestions",
    damaged: "A set of suggestions is damaged.",
};

pub(crate) fn saver(value: Rc<Suggestions>) -> Box<dyn Saver> {
    Box::new(Saving { value, last: None })
}

struct Saving {
    value: Rc<Suggestions>,
    /// The one with which the last step ended.
    last: Option<Name>,
}

impl Saver for Saving {
    fn step(&mut self, out: &mut FieldWriter<'_>) -> bool {
        let all = &self.value.all;
        let rest = match &self.last {
            Some(last) => all.iter_after(last),
            None => {
                out.unsigned(all.len() as u64);
                all.iter()
            }
        };
        for (name, suggestion) in rest {
            write_string(out, &name.1);
            out.double(suggestion.score.into());
            write_string(out, suggestion.payload.as_deref().unwrap_or_default());
            if out.is_full() {
                self.last = Some(name.clone());
                return false;
            }
        }
        true
    }
}

fn write_string(out: &mut FieldWriter<'_>, text: &[u8]) {
    out.begin_string(text.len() + 1);
    out.raw(text);
    out.raw(&[0]);
}

fn loader(version: u16) -> Option<Box<dyn Loader>> {
    let loading = Loading {
        value: Suggestions::default(),
        version,
        left: None,
    };
    (version <= WITH_DOCUMENTS).then(|| Box::new(loading) as _)
}

struct Loading {
    value: Suggestions,
    version: u16,
    /// How many suggestions follow, once that is known.
    left: Option<u64>,
}

impl Loader for Loading {
    fn step(&mut self, input: &mut FieldReader<'_, '_>) -> ReadResult<bool> {
        let Some(left) = self.left else {
            return Ok(*self.left.insert(input.unsigned()?) == 0);
        };
        let (text, score) = (input.string()?, input.double()? as f32);
        let payload = match self.version >= WITH_PAYLOADS {
            true => input.string()?,
            false => [0].into(),
        };
        if self.version >= WITH_DOCUMENTS {
            input.unsigned()?;
        }
        let ([text @ .., _], [payload @ .., _], false) = (&text[..], &payload[..], score.is_nan())
        else {
            return Err(input.damaged());
        };
        let payload = (!payload.is_empty()).then(|| payload.into());
        self.value.put(name_of(text), Suggestion { score, payload });
        Ok(*self.left.insert(left - 1) == 0)
    }

    fn finish(self: Box<Self>) -> Box<dyn DataType> {
        Box::new(self.value)
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use reprise_base::data_type::{AnyValue, Purpose};
    use reprise_base::rdb::Value;
    use reprise_base::rdb::dump::{self, Pieces, Shape};

    use super::*;

    static TYPES: &[&TypeInfo] = &[&SUGGESTIONS];

    /// The type and the module's id without its last byte, which has the version.
    const HEAD: &[u8] = b"\x07\x81\xb6\xb8\x9e\xb7\x2a\x5e\xd0";

    /// A count of one, the text `Ab` and the score 1.5.
    const START: &[u8] = b"\x02\x01\x05\x03Ab\0\x04\0\0\0\0\0\0\xf8\x3f";

    /// A payload without a checksum.
    fn restored(version: u8, fields: &[&[u8]]) -> Option<Suggestions> {
        let payload = [HEAD, &[version], &fields.concat(), b"\0\x0b\0", &[0; 8]].concat();
        let Value::Module(value) = dump::restore(&payload, TYPES).ok()? else {
            panic!("it has a core type");
        };
        value.invariants();
        value.downcast::<Suggestions>().cloned()
    }

    fn written(value: Suggestions) -> Vec<u8> {
        let mut pieces = Pieces::new(Shape::Registered(&SUGGESTIONS), true);
        let value = AnyValue::holding(value);
        let mut saving = reprise_base::data_type::Saving::new(value, b"k", Purpose::Dump);
        while !saving.step(&mut pieces.encoder, 1) {}
        pieces.end().concat()
    }

    #[test]
    fn three_versions_are_read_and_the_second_is_written() {
        let (none, some): (&[u8], &[u8]) = (b"\x05\x01\0", b"\x05\x02p\0");
        for (version, rest, payload) in [
            (0, &[][..], none),
            (1, &[some], some),
            (2, &[none, b"\x02\x07"], none),
        ] {
            let value = restored(version, &[START, &rest.concat()]).unwrap();
            assert!(written(value).starts_with(&[HEAD, &[1], START, payload, &[0]].concat()));
        }
        assert!(restored(3, &[START, none]).is_none());
        assert!(restored(1, &[START, b"\x05\0"]).is_none());
        assert!(restored(0, &[&START[..START.len() - 1], b"\x7f"]).is_none());
    }
}
