//! The requests that a connection sends together, encoded once; their placeholders are overwritten in place.
//!
//! All connections of a thread send from the same bytes, so memory does not grow with their number. That works because
//! a random number depends only on the seed, the number of the pipeline and the place in it: a connection whose write
//! was cut short gets the same digits again when it goes on.

use super::nodes::Tag;
use crate::resp;
use memchr::memmem;

const NUMBER: &[u8] = b"__rand_int__";
const TAG: &[u8] = b"{tag}";

/// At most this many placeholders are filled for one write, because the socket may take only a part.
const PLACES_PER_WRITE: usize = 2_048;

/// Requests that are sent together, with their placeholders.
#[derive(Clone, Default)]
pub struct Batch {
    pub(super) bytes: Vec<u8>,
    requests: u64,
}

impl Batch {
    /// One request that is encoded already.
    pub(super) fn single(bytes: Vec<u8>) -> Batch {
        Batch { bytes, requests: 1 }
    }

    /// Appends a command.
    #[must_use]
    pub fn with(mut self, command: &[impl AsRef<[u8]>]) -> Batch {
        resp::encode(&mut self.bytes, command);
        self.requests += 1;
        self
    }
}

/// The pipelines of a test, which are sent in turn. There is at least one.
#[derive(Clone)]
pub(crate) struct Pipelines(pub Vec<Pipeline>);

impl Pipelines {
    /// The one that is sent when the test counts this number.
    pub(crate) fn get(&mut self, number: u64) -> &mut Pipeline {
        let index = number % self.0.len() as u64;
        &mut self.0[index as usize]
    }
}

/// The bytes of a pipeline, and where its placeholders are.
#[derive(Clone)]
pub(crate) struct Pipeline {
    bytes: Vec<u8>,
    /// In the order of their offsets.
    places: Vec<Placeholder>,
    /// How many of them are for numbers.
    numbers: u64,
    keyspace: u64,
    seed: u64,
    /// How many replies it gets.
    pub requests: u64,
    /// Whether the numbers count up, from pipeline to pipeline.
    pub is_sequential: bool,
}

/// What distinguishes one sending of the pipeline from the others.
#[derive(Clone, Copy)]
pub(crate) struct Variant {
    /// Counts the pipelines of a test.
    pub number: u64,
    /// For all keys.
    pub tag: Tag,
}

/// The bytes from `start` to `end` are overwritten: by a tag or by a number, according to their length.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Placeholder {
    start: usize,
    end: usize,
    /// Counts the places of its kind.
    rank: u64,
}

impl Pipeline {
    /// A batch, repeated `times` times. Without a `keyspace` and outside a `cluster`, the placeholders are ordinary text.
    pub(crate) fn new(
        batch: &Batch,
        times: usize,
        keyspace: Option<u64>,
        cluster: bool,
        seed: u64,
    ) -> Pipeline {
        let bytes = batch.bytes.repeat(times);
        let place = |start, len, rank| Placeholder {
            start,
            end: start + len,
            rank,
        };
        let mut places = Vec::new();
        if keyspace.is_some() {
            places.extend(
                memmem::find_iter(&bytes, NUMBER)
                    .zip(0..)
                    .map(|(at, rank)| place(at, NUMBER.len(), rank)),
            );
        }
        let numbers = places.len() as u64;
        if cluster {
            places.extend(
                memmem::find_iter(&bytes, TAG)
                    .zip(0..)
                    .map(|(at, rank)| place(at + 1, size_of::<Tag>(), rank)),
            );
        }
        places.sort_unstable();
        Pipeline {
            bytes,
            places,
            keyspace: keyspace.unwrap_or(0).max(1),
            seed,
            numbers,
            requests: batch.requests * times as u64,
            is_sequential: false,
        }
    }

    /// The number of bytes.
    pub(crate) fn len(&self) -> usize {
        self.bytes.len()
    }

    /// Whether the pipeline's keys follow the slots of the node that they are sent to.
    pub(crate) fn has_tags(&self) -> bool {
        self.places.iter().any(Placeholder::is_tag)
    }

    /// A random number for choosing the slot of a pipeline.
    pub(crate) fn slot_choice(&self, number: u64) -> fastrand::Rng {
        random(!self.seed, number)
    }

    /// The bytes to write after the first `sent`: all that are left, or a large part.
    pub(crate) fn unsent(&mut self, variant: Variant, sent: usize) -> &[u8] {
        let first = self.places.partition_point(|place| place.end <= sent);
        let last = self.places.len().min(first + PLACES_PER_WRITE);
        let earlier = variant.number.wrapping_mul(self.places.len() as u64);
        for (place, index) in self.places[first..last].iter().zip(first as u64..) {
            let bytes = &mut self.bytes[place.start..place.end];
            if place.is_tag() {
                bytes.copy_from_slice(&variant.tag);
            } else if self.is_sequential {
                let count = variant
                    .number
                    .wrapping_mul(self.numbers)
                    .wrapping_add(place.rank);
                write_digits(bytes, count % self.keyspace);
            } else {
                let mut random = random(self.seed, earlier.wrapping_add(index));
                write_digits(bytes, random.u64(..self.keyspace));
            }
        }
        let end = self.places.get(last).map_or(self.len(), |next| next.start);
        &self.bytes[sent..end]
    }
}

impl Placeholder {
    fn is_tag(&self) -> bool {
        self.end - self.start == size_of::<Tag>()
    }
}

/// The generator for one position in a sequence. The odd factor spreads neighbouring positions over all states.
fn random(seed: u64, position: u64) -> fastrand::Rng {
    fastrand::Rng::with_seed(seed.wrapping_add(position.wrapping_mul(0x9e37_79b9_7f4a_7c15)))
}

fn write_digits(digits: &mut [u8], mut number: u64) {
    for digit in digits.iter_mut().rev() {
        *digit = b'0' + (number % 10) as u8;
        number /= 10;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    const REQUEST: &[u8] = b"k:{tag}:__rand_int__\n";

    fn variant(number: u64) -> Variant {
        let tag = *b"ab}";
        Variant { number, tag }
    }

    #[test]
    fn placeholders_are_replaced_only_if_asked_for() {
        let sent = |keyspace, cluster| {
            let mut pipeline =
                Pipeline::new(&Batch::single(REQUEST.into()), 1, keyspace, cluster, 1);
            pipeline.unsent(variant(0), 0).to_vec()
        };
        assert_eq!(sent(None, false), REQUEST);
        assert_eq!(sent(Some(0), false), b"k:{tag}:000000000000\n");
        assert_eq!(sent(None, true), b"k:{ab}}:__rand_int__\n");
    }

    #[test]
    fn numbers_cover_the_keyspace() {
        let mut pipeline = Pipeline::new(&Batch::single(NUMBER.into()), 2, Some(50), false, 7);
        let mut seen = BTreeSet::new();
        for number in 0..500 {
            let numbers = pipeline.unsent(variant(number), 0).chunks(NUMBER.len());
            seen.extend(numbers.map(|digits| String::from_utf8(digits.into()).unwrap()));
        }
        assert_eq!(seen, (0..50).map(|key| format!("{key:012}")).collect());
    }

    #[test]
    fn a_short_write_goes_on_with_the_same_bytes_after_other_connections() {
        let send = |piece: usize| {
            let mut pipeline = Pipeline::new(
                &Batch::single(REQUEST.into()),
                1_500,
                Some(1 << 39),
                true,
                7,
            );
            let mut sent = Vec::new();
            while sent.len() < pipeline.len() {
                sent.extend(pipeline.unsent(variant(1), sent.len()).iter().take(piece));
                pipeline.unsent(variant(2), sent.len().saturating_sub(30));
            }
            sent
        };
        let whole = send(usize::MAX);
        assert!(!whole.contains(&b'_'));
        assert_eq!(send(1_000), whole);
    }
}
