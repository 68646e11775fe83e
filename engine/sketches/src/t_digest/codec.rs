//! t-digests in snapshots.
//!
//! ```text
//! snapshot   compression:double  min:double  max:double  capacity  centroids  buffered observations  compressions
//!            weight:double  buffered weight:double  mean:double…  weight:double…
//! ```
//!
//! What is buffered is not saved, so Redis empties its buffer first. It fails to do that for a digest with one observation.
//! That is then found only as the minimum, and a Redis that has loaded such a digest goes on with a centroid of no weight.

use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;

use reprise_base::data_type::{
    DataType, FieldReader, FieldWriter, Format, Loader, ReadResult, Saver, TypeInfo,
};

use super::TDigest;
use super::centroids::{Builder, Centroid};

pub(crate) const TYPE: TypeInfo = TypeInfo {
    name: "TDIS-TYPE",
    encoding: "raw",
    format: Format::Module { version: 0 },
    load: |version| (version == 0).then(|| Box::<TDigestLoader>::default() as _),
    expected: "the rest of a t-digest",
    damaged: "A t-digest is damaged, or too large.",
};

pub(super) fn saver(digest: Rc<TDigest>) -> Box<dyn Saver> {
    Box::new(TDigestSaver {
        digest,
        next_run: None,
        has_means: false,
    })
}

struct TDigestSaver {
    digest: Rc<TDigest>,
    /// `None` before the first fields.
    next_run: Option<usize>,
    has_means: bool,
}

impl Saver for TDigestSaver {
    fn step(&mut self, out: &mut FieldWriter<'_>) -> bool {
        let digest = &*self.digest;
        let next = self.next_run.get_or_insert_with(|| {
            out.double(digest.compression.into());
            out.double(digest.min);
            out.double(digest.max);
            out.unsigned(digest.capacity() as u64);
            out.unsigned(digest.centroids.len() as u64);
            out.unsigned(0);
            out.unsigned(digest.compressions);
            out.double(digest.weight);
            out.double(0.0);
            0
        });
        while !out.is_full() {
            let run = digest.centroids.run(*next);
            *next += 1;
            match (run, self.has_means) {
                (Some(run), false) => run.iter().for_each(|it| out.double(it.mean)),
                (None, false) => (*next, self.has_means) = (0, true),
                (Some(run), true) => run.iter().for_each(|it| out.double(it.weight)),
                (None, true) => return true,
            }
        }
        false
    }
}

#[derive(Default)]
struct TDigestLoader {
    /// Without its centroids; its compression is 0 before the first fields.
    digest: TDigest,
    /// The least and the greatest observation, as the first fields have them.
    ends: [f64; 2],
    count: usize,
    means: Vec<f64>,
    /// How many weights are read.
    weights: usize,
    centroids: Builder,
    /// The mean of the last one.
    last_mean: Option<f64>,
}

impl TDigestLoader {
    fn begin(&mut self, input: &mut FieldReader<'_, '_>) -> ReadResult<()> {
        let (compression, min, max) = (input.double()?, input.double()?, input.double()?);
        let (_capacity, count) = (input.unsigned()?, input.unsigned()?);
        let (buffered, compressions) = (input.unsigned()?, input.unsigned()?);
        let (_weight, _buffered_weight) = (input.double()?, input.double()?);
        let digest = TDigest::new(compression as u64).filter(|digest| {
            f64::from(digest.compression) == compression && count <= digest.capacity() as u64
        });
        self.digest = digest.ok_or(input.damaged())?;
        self.digest.compressions = compressions;
        (self.ends, self.count) = ([min, max], count as usize);
        if count == 0 && buffered == 1 {
            self.push(Centroid::single(min)).ok_or(input.damaged())?;
        }
        Ok(())
    }

    /// `None` if it is invalid.
    fn push(&mut self, Centroid { mean, weight }: Centroid) -> Option<()> {
        let [min, max] = self.ends;
        let has_ends = min.is_finite() && max.is_finite() && min <= max;
        // (Rounding can take a mean of Redis just beyond the ends.)
        let mean = (has_ends && mean.is_finite()).then(|| mean.clamp(min, max))?;
        let is_valid = self.last_mean.is_none_or(|last| last <= mean)
            && weight >= 1.0
            && weight == libm::trunc(weight)
            && self.digest.has_room_for(weight);
        is_valid.then(|| {
            self.digest.count(min, max, weight);
            self.centroids.push(Centroid { mean, weight });
            self.last_mean = Some(mean);
        })
    }
}

impl Loader for TDigestLoader {
    fn step(&mut self, input: &mut FieldReader<'_, '_>) -> ReadResult<bool> {
        if self.digest.compression == 0 {
            self.begin(input)?;
        } else if self.means.len() < self.count {
            self.means.push(input.double()?);
        } else {
            let (mean, weight) = (self.means[self.weights], input.double()?);
            if weight != 0.0 {
                (self.push(Centroid { mean, weight })).ok_or(input.damaged())?;
            }
            self.weights += 1;
        }
        Ok(self.weights == self.count)
    }

    fn finish(self: Box<Self>) -> Box<dyn DataType> {
        let centroids = self.centroids.finish();
        Box::new(TDigest {
            centroids,
            ..self.digest
        })
    }
}
