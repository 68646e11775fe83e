//! Reads encoding 0, of RedisJSON 1: a field or two for each value. `u`, `i`, `d` and `s` are the kinds of fields.
//!
//! ```text
//! value    u 1                    null            u 16  s "1" or "0"       true or false
//!          u 2   s                string          u 32  u n, n members     object
//!          u 4   d                double          u 64  u n, n values      array
//!          u 8   i                integer
//! member   u 128  s name, value
//! ```

use alloc::boxed::Box;
use alloc::vec::Vec;

use reprise_base::data_type::{DataType, FieldReader, Loader, ReadResult};

use crate::Document;
use crate::value::{Builder, DEPTH_LIMIT, Kind, Number, Unfit};

pub(super) struct NodeLoader {
    builder: Builder,
    /// For each open array or object, the items that it still lacks.
    lacking: Vec<u64>,
    /// Whether the next value's name has been read.
    has_name: bool,
}

impl NodeLoader {
    pub(super) fn new() -> NodeLoader {
        NodeLoader {
            builder: Builder::new(DEPTH_LIMIT, 512),
            lacking: Vec::new(),
            has_name: false,
        }
    }

    fn begin(&mut self, kind: Kind, items: u64) -> Result<(), Unfit> {
        self.builder.begin(kind)?;
        self.lacking.push(items);
        Ok(())
    }
}

fn utf8(input: &mut FieldReader<'_, '_>) -> ReadResult<Vec<u8>> {
    let text = input.string()?;
    str::from_utf8(&text).or(Err(input.damaged()))?;
    Ok(text)
}

impl Loader for NodeLoader {
    fn step(&mut self, input: &mut FieldReader<'_, '_>) -> ReadResult<bool> {
        let (depth, tag) = (self.lacking.len(), input.unsigned()?);
        if (tag == 128) != (self.builder.open() == Some(Kind::Object) && !self.has_name) {
            return Err(input.damaged());
        }
        let mut added = Ok(());
        match tag {
            1 => self.builder.null(),
            2 => self.builder.owned_string(utf8(input)?),
            4 => {
                let x = Some(input.double()?).filter(|x| x.is_finite());
                added = self
                    .builder
                    .number(Number::Float(x.ok_or(input.damaged())?));
            }
            8 => added = self.builder.number(Number::Int(input.unsigned()? as i64)),
            16 => self.builder.bool(input.string()?.starts_with(b"1")),
            32 => added = self.begin(Kind::Object, input.unsigned()?),
            64 => added = self.begin(Kind::Array, input.unsigned()?),
            128 => self.builder.name(&utf8(input)?),
            _ => return Err(input.damaged()),
        }
        added.or(Err(input.damaged()))?;
        self.has_name = tag == 128;
        if !self.has_name && depth > 0 {
            self.lacking[depth - 1] -= 1;
        }
        while self.lacking.pop_if(|lacking| *lacking == 0).is_some() {
            self.builder.end();
        }
        Ok(self.builder.is_complete())
    }

    fn finish(self: Box<Self>) -> Box<dyn DataType> {
        Box::new(Document(self.builder.finish().node))
    }
}
