//! Vector sets in snapshots: data of a module named `vectorset`, as Redis 8 writes it.
//!
//! ```text
//! value     module:length dim:u elements:u (M << 8 | quantisation):u flags:u
//!           (flag 1) input-dim:u matrix:s               dim rows of input-dim floats
//!           elements times element, 0
//! element   name:s (flag 2) attributes:s vector:s n:u, n times u:
//!           id, version << 24 | level, then for each level from 0 on
//!               links, most links, that many ids, farthest link's distance << 32 | its index
//!           and finally range << 32 | norm
//! u         2 length                  s   5 string
//! ```
//!
//! Distances, range and norm are the bits of a float. The quantisation is 0 (floats), 1 (8 bits) or 2 (one bit). All
//! links go both ways, which is checked. We write ids from 1 on without gaps; Redis does not always. An element may have
//! any number of links: a graph with too many is repaired when it has been read.

use alloc::boxed::Box;
use alloc::vec::Vec;

use hashbrown::HashMap;

use super::decode::foreign_type;
use super::encode::Encoder;
use super::event::Value;
use super::kind;
use super::reader::{ReadResult, Reader, corrupt};
use super::steps::InSteps;
use crate::value::vector::graph::MAX_LEVEL;
use crate::value::vector::{Code, Links, M, Projection, Quantisation, Shape, VectorSet};

/// The module's name, nine letters of six bits, and the version 0 of its format.
const MODULE: u64 = 0xBDE7_2DA2_BB1E_B400;

const VERSION: u64 = 1;

const HAS_PROJECTION: u64 = 1;
const HAS_ATTRIBUTES: u64 = 2;

/// More dimensions would make integer sums overflow.
const MAX_DIM: u64 = (1 << 17) - 1;

/// So many of an element's numbers are read in one step.
const NUMBERS_PER_STEP: u64 = 256;

/// More links than these are searched in a sorted copy.
const MAX_SCANNED_LINKS: usize = 128;

mod op {
    pub const END: u64 = 0;
    pub const UNSIGNED: u64 = 2;
    pub const STRING: u64 = 5;
}

/// Progress in writing a vector set: parts written so far. The set must not change between the steps.
#[derive(Clone, Copy, Debug, Default)]
pub struct VectorPosition(usize);

impl VectorPosition {
    /// Writes up to about `bytes` more bytes; returns whether the set is complete.
    pub fn step(&mut self, set: &VectorSet, out: &mut Encoder, bytes: usize) -> bool {
        let rows = match set.shape().projection {
            Some(_) => set.shape().dim,
            None => 0,
        };
        let end = out.pending().saturating_add(bytes);
        while out.pending() < end {
            match self.0 {
                0 => write_head(set, out),
                row if row <= rows => {
                    let projection = set.shape().projection.iter();
                    projection.for_each(|projection| {
                        out.raw(&projection.row(row - 1).collect::<Vec<_>>())
                    });
                }
                part if part - rows <= set.len() => {
                    write_element(set, (part - rows - 1) as u32, out);
                }
                _ => {
                    out.length(op::END);
                    return true;
                }
            }
            self.0 += 1;
        }
        false
    }
}

fn unsigned(out: &mut Encoder, number: u64) {
    out.length(op::UNSIGNED);
    out.length(number);
}

fn text(out: &mut Encoder, text: &[u8]) {
    out.length(op::STRING);
    out.string(text);
}

/// Writes a string without trying to compress it: vectors look random.
fn blob(out: &mut Encoder, bytes: &[u8]) {
    out.length(op::STRING);
    out.length(bytes.len() as u64);
    out.raw(bytes);
}

fn write_head(set: &VectorSet, out: &mut Encoder) {
    let shape = set.shape();
    let quantisation = match shape.quantisation {
        Quantisation::None => 0,
        Quantisation::Q8 => 1,
        Quantisation::Binary => 2,
    };
    let mut flags = 0;
    if shape.projection.is_some() {
        flags |= HAS_PROJECTION;
    }
    if set.described() > 0 {
        flags |= HAS_ATTRIBUTES;
    }
    out.length(MODULE);
    let config = (shape.m as u64) << 8 | quantisation;
    for number in [shape.dim as u64, set.len() as u64, config, flags] {
        unsigned(out, number);
    }
    if let Some(projection) = &shape.projection {
        unsigned(out, projection.input as u64);
        out.length(op::STRING);
        out.length((projection.input * shape.dim * size_of::<f32>()) as u64);
    }
}

fn write_element(set: &VectorSet, number: u32, out: &mut Encoder) {
    let element = set.element(number);
    text(out, &element.name);
    if set.described() > 0 {
        text(out, element.attributes.as_deref().unwrap_or_default());
    }
    let code = set.code(number);
    blob(out, &code.to_bytes());
    let graph = set.graph();
    let top = graph.level(number);
    let mut numbers = Vec::with_capacity(64);
    numbers.extend([u64::from(number) + 1, VERSION << 24 | top as u64]);
    for level in 0..=top {
        let links = graph.links(number, level);
        let (farthest, distance) = set.farthest_link(number, level);
        let most = if level == 0 {
            2 * set.shape().m
        } else {
            set.shape().m
        };
        numbers.extend([links.len() as u64, most.max(links.len()) as u64]);
        numbers.extend(links.iter().map(|id| u64::from(*id) + 1));
        numbers.push(u64::from(distance.to_bits()) << 32 | u64::from(farthest));
    }
    let range = match code {
        Code::Q8 { range, .. } => range.to_bits(),
        _ => 0,
    };
    numbers.push(u64::from(range) << 32 | u64::from(element.norm.to_bits()));
    unsigned(out, numbers.len() as u64);
    numbers.into_iter().for_each(|number| unsigned(out, number));
}

/// Decodes a vector set, element by element.
#[derive(Default)]
pub(super) struct Builder {
    set: VectorSet,
    begun: bool,
    has_attributes: bool,
    /// Elements that follow.
    left: u64,
    /// The ids of the elements so far, if one of them is not that of its place.
    ids: Vec<u32>,
    in_order: bool,
    /// Links to elements that follow, minus those that these had in return.
    unanswered: usize,
    /// Sorted copies of long lists of links, by element and level.
    sorted_links: HashMap<(u32, usize), Vec<u32>>,
    /// The element whose numbers are being read.
    partial: Option<PartialElement>,
}

struct PartialElement {
    name: Vec<u8>,
    attributes: Vec<u8>,
    vector: Vec<u8>,
    numbers: Vec<u64>,
    /// Numbers that follow.
    left: u64,
}

/// The numbers that describe an element's place in the graph.
struct Numbers(alloc::vec::IntoIter<u64>);

impl Numbers {
    fn number(&mut self) -> ReadResult<u64> {
        self.0.next().ok_or_else(damaged)
    }

    /// An id, from 0 on.
    fn id(&mut self) -> ReadResult<u32> {
        let id = self
            .number()?
            .checked_sub(1)
            .and_then(|id| u32::try_from(id).ok());
        id.ok_or_else(damaged)
    }

    fn links(&mut self) -> ReadResult<Links> {
        let (count, _most) = (self.number()?, self.number()?);
        if count > self.0.len() as u64 {
            return Err(damaged());
        }
        let ids = (0..count)
            .map(|_| self.id())
            .collect::<ReadResult<Vec<u32>>>()?;
        let mut sorted = ids.clone();
        sorted.sort_unstable();
        if sorted.windows(2).any(|pair| pair[0] == pair[1]) {
            return Err(damaged());
        }
        let farthest = self.number()?;
        let distance = f32::from_bits((farthest >> 32) as u32);
        Ok(Links::new(&ids, (farthest as u32, distance)))
    }
}

fn damaged() -> super::reader::ReadError {
    corrupt("Vector set integrity check failed.")
}

fn read_unsigned(reader: &mut Reader<'_>) -> ReadResult<u64> {
    match reader.length()? {
        op::UNSIGNED => reader.length(),
        _ => Err(damaged()),
    }
}

fn read_text(reader: &mut Reader<'_>) -> ReadResult<Vec<u8>> {
    match reader.length()? {
        op::STRING => reader.string(),
        _ => Err(damaged()),
    }
}

impl InSteps for Builder {
    fn step(&mut self, reader: &mut Reader<'_>) -> ReadResult<bool> {
        if !self.begun {
            self.head(reader)?;
            self.begun = true;
        } else if let Some(partial) = &mut self.partial {
            let count = partial.left.min(NUMBERS_PER_STEP);
            let numbers = (0..count).map(|_| read_unsigned(reader));
            (partial.numbers).append(&mut numbers.collect::<ReadResult<_>>()?);
            partial.left -= count;
            if let Some(complete) = self.partial.take_if(|partial| partial.left == 0) {
                self.add(complete)?;
            }
        } else if self.left > 0 {
            self.partial = Some(self.begin_element(reader)?);
            self.left -= 1;
        } else {
            if reader.length()? != op::END {
                return Err(damaged());
            }
            self.check_links()?;
            self.set.repair();
            return Ok(true);
        }
        Ok(false)
    }

    fn value(self: Box<Self>) -> Value {
        Value::Vectors(Box::new(self.set))
    }

    fn expected(&self) -> &'static str {
        "the elements of a vector set"
    }
}

impl Builder {
    fn head(&mut self, reader: &mut Reader<'_>) -> ReadResult<()> {
        if reader.length()? != MODULE {
            return Err(foreign_type(kind::MODULE_2));
        }
        let dim = read_unsigned(reader)?;
        let elements = read_unsigned(reader)?;
        let config = read_unsigned(reader)?;
        let flags = read_unsigned(reader)?;
        let m = (config >> 8 & 0xFFFF) as usize;
        let quantisation = match config & 0xFF {
            0 => Quantisation::None,
            1 => Quantisation::Q8,
            2 => Quantisation::Binary,
            _ => return Err(damaged()),
        };
        let known = HAS_PROJECTION | HAS_ATTRIBUTES;
        if !(1..=MAX_DIM).contains(&dim) || elements == 0 || !M.contains(&m) || flags & !known != 0
        {
            return Err(damaged());
        }
        let dim = dim as usize;
        let mut projection = None;
        if flags & HAS_PROJECTION != 0 {
            let input = usize::try_from(read_unsigned(reader)?).map_err(|_| damaged())?;
            let matrix = Projection::from_bytes(input, dim, &read_text(reader)?);
            projection = Some(matrix.ok_or_else(damaged)?);
        }
        (self.left, self.in_order) = (elements, true);
        self.has_attributes = flags & HAS_ATTRIBUTES != 0;
        self.set = VectorSet::new(Shape {
            dim,
            quantisation,
            m,
            projection,
        });
        Ok(())
    }

    fn begin_element(&self, reader: &mut Reader<'_>) -> ReadResult<PartialElement> {
        let name = read_text(reader)?;
        let attributes = match self.has_attributes {
            true => read_text(reader)?,
            false => Vec::new(),
        };
        Ok(PartialElement {
            name,
            attributes,
            vector: read_text(reader)?,
            numbers: Vec::new(),
            left: read_unsigned(reader)?,
        })
    }

    fn add(&mut self, element: PartialElement) -> ReadResult<()> {
        let PartialElement {
            name,
            attributes,
            vector,
            numbers,
            ..
        } = element;
        let mut numbers = Numbers(numbers.into_iter());
        let id = numbers.id()?;
        let version_and_level = numbers.number()?;
        if version_and_level >> 24 != VERSION {
            return Err(damaged());
        }
        let ground = numbers.links()?;
        let mut above = Vec::new();
        for _ in 0..version_and_level & 0xFF_FFFF {
            above.push(numbers.links()?);
        }
        // Nothing would use more levels.
        above.truncate(MAX_LEVEL);
        let last = numbers.number()?;
        let (range, norm) = ((last >> 32) as u32, last as u32);
        let shape = self.set.shape();
        let code = Code::from_bytes(
            &vector,
            shape.quantisation,
            shape.dim,
            f32::from_bits(range),
        );
        let code = (code.ok_or_else(damaged)?, f32::from_bits(norm));
        if numbers.0.len() > 0 || !self.set.restore(&name, code, &attributes, ground, above) {
            return Err(damaged());
        }
        let number = self.set.len() as u32 - 1;
        self.ids.push(id);
        self.in_order &= id == number;
        if self.in_order {
            self.answer(number)?;
        }
        Ok(())
    }

    /// Checks that the links of an element to earlier ones are all of those that they have to it.
    fn answer(&mut self, number: u32) -> ReadResult<()> {
        let graph = self.set.graph();
        let links_back = |other, level| match graph.links(other, level) {
            links if links.len() <= MAX_SCANNED_LINKS => links.contains(&number),
            _ => (self.sorted_links.get(&(other, level)))
                .is_some_and(|sorted| sorted.binary_search(&number).is_ok()),
        };
        let (earlier, later) = (graph.count_links_by(number, links_back)).ok_or_else(damaged)?;
        for level in 0..=graph.level(number) {
            if graph.links(number, level).len() > MAX_SCANNED_LINKS {
                let mut sorted = graph.links(number, level).to_vec();
                sorted.sort_unstable();
                self.sorted_links.insert((number, level), sorted);
            }
        }
        self.unanswered = self.unanswered.checked_sub(earlier).ok_or_else(damaged)? + later;
        Ok(())
    }

    fn check_links(&mut self) -> ReadResult<()> {
        if !self.in_order {
            let numbers: HashMap<u32, u32> = self.ids.iter().copied().zip(0..).collect();
            let renumber = |id| numbers.get(&id).copied();
            if numbers.len() < self.ids.len() || !self.set.renumber_links(&renumber) {
                return Err(damaged());
            }
            self.unanswered = 0;
            for number in 0..self.set.len() as u32 {
                self.answer(number)?;
            }
        }
        (self.unanswered == 0).then_some(()).ok_or_else(damaged)
    }
}
