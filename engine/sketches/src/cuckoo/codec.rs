//! Cuckoo filters in snapshots, and the first chunk of `CF.SCANDUMP`.
//!
//! ```text
//! snapshot     sub-filters  buckets  items  deletions  bucket size  iterations  expansion  sub-filter…
//! sub-filter   buckets  slots:string
//!
//! header       items:u64  buckets:u64  deletions:u64  sub-filters:u64  bucket size:u16  iterations:u16  expansion:u16
//! ```
//!
//! The header is little-endian. Before version 4, a snapshot has nothing between the items and the strings.

use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;

use reprise_base::data_type::{
    DataType, FieldReader, FieldWriter, Format, Loader, ReadResult, Saver, TypeInfo,
};
use reprise_keyspace::data::allowance::Allowance;

use super::{BUCKET_SIZE_MAX, Cuckoo, ITERATIONS_MAX, Settings};
use crate::filter::{EXPANSION_MAX, field};
use crate::paged::{BytesLoader, BytesSaver};

const VERSION: u16 = 4;

pub(super) const HEADER_BYTES: usize = 38;

pub(crate) const TYPE: TypeInfo = TypeInfo {
    name: "MBbloomCF",
    encoding: "raw",
    format: Format::Module { version: VERSION },
    load: |version| (version <= VERSION).then(|| loader(version)),
    expected: "the rest of a cuckoo filter",
    damaged: "A cuckoo filter is damaged, or too large.",
};

pub(super) fn header(cuckoo: &Cuckoo) -> Vec<u8> {
    let (settings, count) = (cuckoo.settings, cuckoo.filters.len() as u64);
    let long = [cuckoo.items, settings.buckets, cuckoo.deletions, count].map(u64::to_le_bytes);
    let short = [
        settings.bucket_size,
        settings.max_iterations,
        settings.expansion,
    ];
    let short = short.map(|number| (number as u16).to_le_bytes());
    [long.as_flattened(), short.as_flattened()].concat()
}

impl Cuckoo {
    /// A filter with free slots; `None` if the header is invalid, or the filter too large.
    pub(crate) fn of_header(mut header: &[u8], allowance: &mut Allowance) -> Option<Cuckoo> {
        let mut long = || field(&mut header).map(u64::from_le_bytes);
        let (items, buckets, deletions, count) = (long()?, long()?, long()?, long()?);
        let mut short = || field(&mut header).map(u16::from_le_bytes).map(u64::from);
        let settings = Settings {
            buckets,
            bucket_size: short()?,
            max_iterations: short()?,
            expansion: short()?,
        };
        let mut cuckoo = Cuckoo::without_sub_filters(settings, items, deletions)?;
        for _ in 0..count {
            cuckoo.grow(allowance).ok()?;
        }
        (count > 0 && header.is_empty()).then_some(cuckoo)
    }

    fn without_sub_filters(settings: Settings, items: u64, deletions: u64) -> Option<Cuckoo> {
        let is_valid = settings.buckets.is_power_of_two()
            && (1..=BUCKET_SIZE_MAX).contains(&settings.bucket_size)
            && (1..=ITERATIONS_MAX).contains(&settings.max_iterations)
            && settings.expansion <= EXPANSION_MAX
            && settings.expansion.count_ones() <= 1;
        is_valid.then(|| Cuckoo {
            settings,
            items,
            deletions,
            ..Cuckoo::default()
        })
    }
}

pub(super) fn saver(cuckoo: Rc<Cuckoo>) -> Box<dyn Saver> {
    Box::new(CuckooSaver {
        cuckoo,
        next: 0,
        slots: None,
    })
}

struct CuckooSaver {
    cuckoo: Rc<Cuckoo>,
    /// The sub-filter that is not complete, and its slots once those have begun.
    next: usize,
    slots: Option<BytesSaver>,
}

impl Saver for CuckooSaver {
    fn step(&mut self, out: &mut FieldWriter<'_>) -> bool {
        let (cuckoo, settings) = (&*self.cuckoo, self.cuckoo.settings);
        if self.next == 0 && self.slots.is_none() {
            out.unsigned(cuckoo.filters.len() as u64);
            out.unsigned(settings.buckets);
            out.unsigned(cuckoo.items);
            out.unsigned(cuckoo.deletions);
            out.unsigned(settings.bucket_size);
            out.unsigned(settings.max_iterations);
            out.unsigned(settings.expansion);
        }
        for filter in &cuckoo.filters[self.next..] {
            let slots = self.slots.get_or_insert_with(|| {
                out.unsigned(filter.shape.buckets);
                BytesSaver::default()
            });
            if out.is_full() || !slots.step(&filter.bytes, out) {
                return false;
            }
            (self.next, self.slots) = (self.next + 1, None);
        }
        true
    }
}

fn loader(version: u16) -> Box<dyn Loader> {
    Box::new(CuckooLoader {
        has_settings: version == VERSION,
        ..CuckooLoader::default()
    })
}

#[derive(Default)]
struct CuckooLoader {
    has_settings: bool,
    cuckoo: Cuckoo,
    /// The number of sub-filters; 0 before the first fields.
    count: u64,
    /// The slots of the newest sub-filter, until they are complete.
    slots: Option<BytesLoader>,
}

impl CuckooLoader {
    /// A field, or what it was before there were settings.
    fn or(&self, input: &mut FieldReader<'_, '_>, earlier: u64) -> ReadResult<u64> {
        match self.has_settings {
            true => input.unsigned(),
            false => Ok(earlier),
        }
    }

    fn begin(&mut self, input: &mut FieldReader<'_, '_>) -> ReadResult<()> {
        let (count, buckets, items) = (input.unsigned()?, input.unsigned()?, input.unsigned()?);
        let deletions = self.or(input, 0)?;
        let settings = Settings {
            buckets,
            bucket_size: self.or(input, 2)?,
            max_iterations: self.or(input, 20)?,
            expansion: self.or(input, 1)?,
        };
        let cuckoo = Cuckoo::without_sub_filters(settings, items, deletions).filter(|_| count > 0);
        (self.cuckoo, self.count) = (cuckoo.ok_or(input.damaged())?, count);
        Ok(())
    }
}

impl Loader for CuckooLoader {
    fn step(&mut self, input: &mut FieldReader<'_, '_>) -> ReadResult<bool> {
        let begun = self.cuckoo.filters.len();
        if self.count == 0 {
            self.begin(input)?;
        } else if let Some(slots) = &mut self.slots {
            if slots.step(&mut self.cuckoo.filters[begun - 1].bytes, input)? {
                self.slots = None;
                return Ok(begun as u64 == self.count);
            }
        } else {
            let buckets = self.or(input, self.cuckoo.settings.buckets)?;
            let has_grown = self.cuckoo.grow(&mut Allowance::default()).is_ok();
            if !has_grown || self.cuckoo.filters[begun].shape.buckets != buckets {
                return Err(input.damaged());
            }
            self.slots = Some(BytesLoader::default());
        }
        Ok(false)
    }

    fn finish(self: Box<Self>) -> Box<dyn DataType> {
        Box::new(self.cuckoo)
    }
}
