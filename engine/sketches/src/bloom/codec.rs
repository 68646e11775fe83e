//! Bloom filters in snapshots, and the first chunk of `BF.SCANDUMP`.
//!
//! ```text
//! snapshot     items  sub-filters  options (from version 2 on)  expansion (from 4 on)  sub-filter…
//! sub-filter   capacity  error rate:double  hashes  bits per item:double  bits  log2 of bits (both from 1 on)
//!              bitmap:string  items
//!
//! header       items:u64  sub-filters:u32  options:u32  expansion:u32  sub-filter…            all little-endian
//! sub-filter   bytes:u64  bits:u64  items:u64  error rate:f64  bits per item:f64  hashes:u32  capacity:u64  log2 of bits:u8
//! ```

use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;

use reprise_base::data_type::{
    DataType, FieldReader, FieldWriter, Format, Loader, ReadResult, Saver, TypeInfo,
};
use reprise_keyspace::data::allowance::Allowance;

use super::shape::{Claimed, Shape};
use super::{ANY_NUMBER_OF_BITS, Bloom, HASHES_OF_64_BITS, NONSCALING};
use crate::filter::field;
use crate::paged::{BytesLoader, BytesSaver};

const VERSION: u16 = 4;

pub(crate) const TYPE: TypeInfo = TypeInfo {
    name: "MBbloom--",
    encoding: "raw",
    format: Format::Module { version: VERSION },
    load: |version| (version <= VERSION).then(|| loader(version)),
    expected: "the rest of a Bloom filter",
    damaged: "A Bloom filter is damaged, or too large.",
};

pub(super) fn header(bloom: &Bloom) -> Vec<u8> {
    let mut header = Vec::from(bloom.items.to_le_bytes());
    let numbers = [bloom.filters.len() as u32, bloom.options, bloom.expansion];
    header.extend(numbers.map(u32::to_le_bytes).as_flattened());
    for shape in bloom.filters.iter().map(|filter| &filter.shape) {
        let sizes = [shape.bits / 8, shape.bits, shape.items];
        header.extend(sizes.map(u64::to_le_bytes).as_flattened());
        header.extend(shape.error_rate.to_le_bytes());
        header.extend(shape.bits_per_item.to_le_bytes());
        header.extend(shape.hashes.to_le_bytes());
        header.extend(shape.capacity.to_le_bytes());
        header.push(shape.log2_bits);
    }
    header
}

impl Bloom {
    /// A filter without bits; `None` if the header is invalid, or the filter too large.
    pub(crate) fn of_header(mut header: &[u8], allowance: &mut Allowance) -> Option<Bloom> {
        let rest = &mut header;
        let items = u64::from_le_bytes(field(rest)?);
        let [count, options, expansion] =
            [field(rest)?, field(rest)?, field(rest)?].map(u32::from_le_bytes);
        let mut bloom = Bloom::without_sub_filters(options.into(), expansion.into())?;
        for _ in 0..count {
            let bytes = u64::from_le_bytes(field(rest)?);
            let shape = Shape::checked(Claimed {
                bits: u64::from_le_bytes(field(rest)?),
                items: u64::from_le_bytes(field(rest)?),
                error_rate: f64::from_le_bytes(field(rest)?),
                bits_per_item: f64::from_le_bytes(field(rest)?),
                hashes: u32::from_le_bytes(field(rest)?).into(),
                capacity: u64::from_le_bytes(field(rest)?),
                log2_bits: u8::from_le_bytes(field(rest)?).into(),
            });
            (bloom.push(shape.filter(|shape| shape.bits / 8 == bytes)?, allowance)).ok()?;
        }
        (count > 0 && rest.is_empty() && bloom.items == items).then_some(bloom)
    }

    fn without_sub_filters(options: u64, expansion: u64) -> Option<Bloom> {
        let known = ANY_NUMBER_OF_BITS | HASHES_OF_64_BITS | NONSCALING;
        Some(Bloom {
            options: u32::try_from(options).ok().filter(|it| it & !known == 0)?,
            expansion: expansion.try_into().ok()?,
            ..Bloom::default()
        })
    }
}

pub(super) fn saver(bloom: Rc<Bloom>) -> Box<dyn Saver> {
    Box::new(BloomSaver {
        bloom,
        next: 0,
        bitmap: None,
    })
}

struct BloomSaver {
    bloom: Rc<Bloom>,
    /// The sub-filter that is not complete, and its bitmap once that has begun.
    next: usize,
    bitmap: Option<BytesSaver>,
}

impl Saver for BloomSaver {
    fn step(&mut self, out: &mut FieldWriter<'_>) -> bool {
        let bloom = &*self.bloom;
        if self.next == 0 && self.bitmap.is_none() {
            out.unsigned(bloom.items);
            out.unsigned(bloom.filters.len() as u64);
            out.unsigned(bloom.options.into());
            out.unsigned(bloom.expansion.into());
        }
        for filter in &bloom.filters[self.next..] {
            let shape = &filter.shape;
            let bitmap = self.bitmap.get_or_insert_with(|| {
                out.unsigned(shape.capacity);
                out.double(shape.error_rate);
                out.unsigned(shape.hashes.into());
                out.double(shape.bits_per_item);
                out.unsigned(shape.bits);
                out.unsigned(shape.log2_bits.into());
                BytesSaver::default()
            });
            if out.is_full() || !bitmap.step(&filter.bytes, out) {
                return false;
            }
            out.unsigned(shape.items);
            (self.next, self.bitmap) = (self.next + 1, None);
        }
        true
    }
}

fn loader(version: u16) -> Box<dyn Loader> {
    Box::new(BloomLoader {
        version,
        ..BloomLoader::default()
    })
}

#[derive(Default)]
struct BloomLoader {
    version: u16,
    next: Part,
    bloom: Bloom,
    /// What the first fields have announced.
    items: u64,
    count: u64,
    bitmap: BytesLoader,
}

#[derive(Clone, Copy, Default)]
enum Part {
    #[default]
    Beginning,
    Shape,
    Bitmap,
    Items,
}

impl BloomLoader {
    /// A field that the encoding has from this version on.
    fn since(&self, version: u16, input: &mut FieldReader<'_, '_>) -> ReadResult<Option<u64>> {
        (self.version >= version)
            .then(|| input.unsigned())
            .transpose()
    }

    fn shape(&self, input: &mut FieldReader<'_, '_>) -> ReadResult<Shape> {
        let (capacity, error_rate) = (input.unsigned()?, input.double()?);
        let (hashes, bits_per_item) = (input.unsigned()?, input.double()?);
        let claimed = Claimed {
            capacity,
            items: 0,
            error_rate,
            bits_per_item,
            bits: (self.since(1, input)?).unwrap_or((capacity as f64 * bits_per_item) as u64),
            log2_bits: self.since(1, input)?.unwrap_or(0),
            hashes,
        };
        Shape::checked(claimed).ok_or(input.damaged())
    }
}

impl Loader for BloomLoader {
    fn step(&mut self, input: &mut FieldReader<'_, '_>) -> ReadResult<bool> {
        let newest = self.bloom.filters.len().saturating_sub(1);
        match self.next {
            Part::Beginning => {
                let (items, count) = (input.unsigned()?, input.unsigned()?);
                let options = self.since(2, input)?.unwrap_or(0);
                let expansion = self.since(4, input)?.unwrap_or(2);
                let bloom = Bloom::without_sub_filters(options, expansion).filter(|_| count > 0);
                self.bloom = bloom.ok_or(input.damaged())?;
                (self.items, self.count, self.next) = (items, count, Part::Shape);
            }
            Part::Shape => {
                let shape = self.shape(input)?;
                (self.bloom.push(shape, &mut Allowance::default())).map_err(|_| input.damaged())?;
                self.next = Part::Bitmap;
            }
            Part::Bitmap => {
                if (self.bitmap).step(&mut self.bloom.filters[newest].bytes, input)? {
                    self.next = Part::Items;
                }
            }
            Part::Items => {
                let (items, bloom) = (input.unsigned()?, &mut self.bloom);
                bloom.filters[newest].shape.items = items;
                bloom.items = bloom.items.checked_add(items).ok_or(input.damaged())?;
                self.next = Part::Shape;
                if bloom.filters.len() as u64 == self.count {
                    return (bloom.items == self.items)
                        .then_some(true)
                        .ok_or(input.damaged());
                }
            }
        }
        Ok(false)
    }

    fn finish(self: Box<Self>) -> Box<dyn DataType> {
        Box::new(self.bloom)
    }
}
