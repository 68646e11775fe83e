//! Vector sets in snapshots: data of a module named `vectorset`, as Redis 8 writes it.
//!
//! ```text
//! value     dim:u elements:u (M << 8 | quantisation):u flags:u
//!           (flag 1) input-dim:u matrix:s               dim rows of input-dim floats
//!           elements times element
//! element   name:s (flag 2) attributes:s vector:s n:u, n times u:
//!           id, version << 24 | level, then for each level from 0 on
//!               links, most links, that many ids, farthest link's distance << 32 | its index
//!           and finally range << 32 | norm
//! u, s      an unsigned field, a string field
//! ```
//!
//! Distances, range and norm are the bits of a float. The quantisation is 0 (floats), 1 (8 bits) or 2 (one bit). All
//! links go both ways, which is checked. We write ids from 1 on without gaps; Redis does not always. An element may have
//! any number of links: a graph with too many is repaired when it has been read.

use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;

use hashbrown::HashMap;
use reprise_base::data_type::{
    DataType, FieldReader, FieldWriter, Loader, ReadError, ReadResult, Saver,
};
use reprise_base::rdb::RdbErrorKind;
use reprise_vector::graph::MAX_LEVEL;
use reprise_vector::{Code, Links, M, Projection, Quantisation, Shape, VectorSet};

use crate::value::{StoredSet, VECTOR_SET};

const VERSION: u64 = 1;

const HAS_PROJECTION: u64 = 1;
const HAS_ATTRIBUTES: u64 = 2;

/// More dimensions would make integer sums overflow.
const MAX_DIM: u64 = (1 << 17) - 1;

/// The most numbers of an element that are read in one step.
const NUMBERS_PER_STEP: u64 = 256;

/// The longest list of links that is scanned; a longer one is searched in a sorted copy.
const MAX_SCANNED_LINKS: usize = 128;

/// A set that is being written, and the number of its parts that are done.
struct SetSaver(Rc<StoredSet>, usize);

pub(crate) fn saver(set: Rc<StoredSet>) -> Box<dyn Saver> {
    Box::new(SetSaver(set, 0))
}

impl Saver for SetSaver {
    fn step(&mut self, out: &mut FieldWriter<'_>) -> bool {
        write_parts(&self.0, &mut self.1, out)
    }
}

/// Writes the next parts: the head, the rows of the projection, then the elements. Returns whether all are written.
fn write_parts(set: &VectorSet, written: &mut usize, out: &mut FieldWriter<'_>) -> bool {
    let projection = set.shape().projection.as_ref();
    let rows = projection.map_or(0, |_| set.shape().dim);
    while !out.is_full() {
        match (*written, projection) {
            (0, _) => write_head(set, out),
            (row, Some(projection)) if row <= rows => {
                out.raw(&projection.row(row - 1).collect::<Vec<_>>());
            }
            (part, _) if part - rows <= set.len() => {
                write_element(set, (part - rows - 1) as u32, out);
            }
            _ => return true,
        }
        *written += 1;
    }
    false
}

fn write_head(set: &VectorSet, out: &mut FieldWriter<'_>) {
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
    let config = (shape.m as u64) << 8 | quantisation;
    for number in [shape.dim as u64, set.len() as u64, config, flags] {
        out.unsigned(number);
    }
    if let Some(projection) = &shape.projection {
        out.unsigned(projection.input as u64);
        out.begin_string(projection.input * shape.dim * size_of::<f32>());
    }
}

fn write_element(set: &VectorSet, number: u32, out: &mut FieldWriter<'_>) {
    let element = set.element(number);
    out.string(&element.name);
    if set.described() > 0 {
        out.string(element.attributes.as_deref().unwrap_or_default());
    }
    let code = set.code(number);
    // Not compressed: vectors look random.
    let vector = code.to_bytes();
    out.begin_string(vector.len());
    out.raw(&vector);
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
    out.unsigned(numbers.len() as u64);
    numbers.into_iter().for_each(|number| out.unsigned(number));
}

/// Decodes a vector set, element by element.
#[derive(Default)]
struct Builder {
    set: VectorSet,
    begun: bool,
    has_attributes: bool,
    /// Elements that follow.
    left: u64,
    /// The ids that the file gives the elements so far.
    ids: Vec<u32>,
    /// Whether each of these ids is its element's position.
    in_order: bool,
    /// Links to later elements for which no link back has been read yet.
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

fn damaged() -> ReadError {
    ReadError::Invalid(RdbErrorKind::Corrupt(VECTOR_SET.damaged))
}

pub(crate) fn loader() -> Box<dyn Loader> {
    Box::<Builder>::default()
}

impl Loader for Builder {
    fn step(&mut self, input: &mut FieldReader<'_, '_>) -> ReadResult<bool> {
        if !self.begun {
            self.head(input)?;
            self.begun = true;
        } else if let Some(partial) = &mut self.partial {
            let count = partial.left.min(NUMBERS_PER_STEP);
            let numbers = (0..count).map(|_| input.unsigned());
            (partial.numbers).append(&mut numbers.collect::<ReadResult<_>>()?);
            partial.left -= count;
            if let Some(complete) = self.partial.take_if(|partial| partial.left == 0) {
                self.add(complete)?;
            }
        } else if self.left > 0 {
            self.partial = Some(self.begin_element(input)?);
            self.left -= 1;
        } else {
            self.check_links()?;
            self.set.repair();
            return Ok(true);
        }
        Ok(false)
    }

    fn finish(self: Box<Self>) -> Box<dyn DataType> {
        Box::new(StoredSet(self.set))
    }
}

impl Builder {
    fn head(&mut self, input: &mut FieldReader<'_, '_>) -> ReadResult<()> {
        let dim = input.unsigned()?;
        let elements = input.unsigned()?;
        let config = input.unsigned()?;
        let flags = input.unsigned()?;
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
            let columns = usize::try_from(input.unsigned()?).map_err(|_| damaged())?;
            let matrix = Projection::from_bytes(columns, dim, &input.string()?);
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

    fn begin_element(&self, input: &mut FieldReader<'_, '_>) -> ReadResult<PartialElement> {
        let name = input.string()?;
        let attributes = match self.has_attributes {
            true => input.string()?,
            false => Vec::new(),
        };
        Ok(PartialElement {
            name,
            attributes,
            vector: input.string()?,
            numbers: Vec::new(),
            left: input.unsigned()?,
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

    /// Checks that each link of an element to an earlier one has a link back, and counts the unanswered links.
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
