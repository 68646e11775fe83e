//! The dictionaries for the values of one type: when one is trained, when it takes over, and when an old one goes.
//!
//! The first values are compressed with an empty dictionary, and are the samples for the first real one. Another is trained
//! when the ratio has changed, and now and then in any case. It takes over if it is better on samples that it has not seen.

use alloc::rc::Rc;
use alloc::vec::Vec;

use super::codec::{Context, Dictionary, Encoder, Expander};
use super::training::{HeldOut, Training};
use super::work;
use crate::data_type::FlatForm;

/// The most windows between two trainings. A window has as many bytes as a training takes.
const WINDOWS_MAX: u32 = 64;

/// Train earlier if the ratio of a window differs from the expected ratio by more than that divided by this.
const RETRAIN_DRIFT_DIVISOR: usize = 8;

/// A new dictionary has to save the compressed size divided by this.
const MIN_GAIN_DIVISOR: usize = 20;

/// With more old dictionaries than this, the one with the fewest values is retired.
const OLD_MAX: usize = 8;

/// Retire a dictionary that costs more bytes than this per value.
const BYTES_PER_VALUE_MAX: usize = 256;

/// After this many values in a row were not worth compressing, only one in `TRIED_AMONG` is tried.
const FAILURES_MAX: u32 = 256;
const TRIED_AMONG: u32 = 16;

/// Lengths before and after compression.
#[derive(Clone, Copy, Default)]
struct Tally {
    plain: usize,
    compressed: usize,
}

impl Tally {
    fn add(&mut self, plain: usize, compressed: usize) {
        self.plain += plain;
        self.compressed += compressed;
    }

    fn per_mille(self) -> usize {
        self.compressed * 1000 / self.plain.max(1)
    }
}

enum Renewal {
    Watching {
        window: Tally,
        windows: u32,
        /// `None` until a window has shown it.
        expected: Option<Tally>,
    },
    Training(Training),
    Trial {
        candidate: Encoder,
        held_out: HeldOut,
        current_tally: Tally,
        candidate_tally: Tally,
    },
}

impl Renewal {
    fn watching(expected: Option<Tally>) -> Renewal {
        Renewal::Watching {
            window: Tally::default(),
            windows: 0,
            expected,
        }
    }
}

/// The dictionaries for the values of one type.
pub(crate) struct Family {
    current: Encoder,
    /// The earlier dictionaries that still have values.
    old: Vec<Rc<Dictionary>>,
    renewal: Renewal,
    /// Windows that must pass before a training. They double with each that was in vain.
    pause: u32,
    /// A dictionary has taken over, or was retired: all entries have to be looked at.
    wants_sweep: bool,
    /// The values in a row that were not worth compressing, and the length of the longest.
    failures: (u32, usize),
}

impl Family {
    /// A family whose first training takes `sample_bytes`; with `None` there is none.
    pub(crate) fn new(
        form: Option<&'static FlatForm>,
        expander: &Rc<Expander>,
        sample_bytes: Option<usize>,
    ) -> Family {
        Family {
            current: Encoder::new(form, &[], expander),
            old: Vec::new(),
            renewal: match sample_bytes {
                Some(bytes) => Renewal::Training(Training::new(bytes)),
                None => Renewal::watching(None),
            },
            pause: 1,
            wants_sweep: false,
            failures: (0, 0),
        }
    }

    pub(crate) fn current(&self) -> &Rc<Dictionary> {
        &self.current.dictionary
    }

    pub(crate) fn is_for(&self, form: Option<&'static FlatForm>) -> bool {
        self.current().form.map(|it| it.info.name) == form.map(|it| it.info.name)
    }

    /// The number of its trained dictionaries.
    pub(crate) fn len(&self) -> usize {
        let all = self.old.iter().chain([self.current()]);
        all.filter(|dictionary| !dictionary.is_empty()).count()
    }

    pub(crate) fn memory(&self) -> usize {
        let of = |encoder: &Encoder| encoder.memory + encoder.dictionary.memory;
        let renewal = match &self.renewal {
            Renewal::Watching { .. } => 0,
            Renewal::Training(training) => training.memory(),
            Renewal::Trial { candidate, .. } => of(candidate),
        };
        of(&self.current) + renewal + self.old.iter().map(|it| it.memory).sum::<usize>()
    }

    /// Whether a value of this length is passed over, since the last ones have all failed. Samples are still taken.
    pub(crate) fn passes_over(&self, len: usize) -> bool {
        let (count, longest) = self.failures;
        let is_sampling = matches!(&self.renewal, Renewal::Training(it) if it.wants_samples());
        count > FAILURES_MAX && !count.is_multiple_of(TRIED_AMONG) && len <= longest && !is_sampling
    }

    /// A value was compressed, or was left as it is.
    pub(crate) fn note_outcome(&mut self, len: usize, is_compressed: bool) {
        let (count, longest) = self.failures;
        self.failures = match is_compressed {
            true => (0, 0),
            false => (count.wrapping_add(1), longest.max(len)),
        };
    }

    /// The frame for a value, with the current dictionary. A training that this begins takes `sample_bytes`; with `None` it
    /// begins none.
    pub(crate) fn compress(
        &mut self,
        context: &mut Context,
        value: &[u8],
        sample_bytes: Option<usize>,
    ) -> Vec<u8> {
        let frame = context.compress(&self.current, value);
        match &mut self.renewal {
            Renewal::Watching {
                window,
                windows,
                expected,
            } => {
                window.add(value.len(), frame.len());
                if let Some(sample_bytes) = sample_bytes
                    && window.plain >= sample_bytes
                {
                    let found = core::mem::take(window);
                    let expected = expected.get_or_insert(found).per_mille();
                    let has_changed =
                        found.per_mille().abs_diff(expected) > expected / RETRAIN_DRIFT_DIVISOR;
                    *windows += 1;
                    if *windows >= if has_changed { self.pause } else { WINDOWS_MAX } {
                        self.renewal = Renewal::Training(Training::new(sample_bytes));
                    }
                }
            }
            Renewal::Training(training) if training.wants_samples() => training.add_sample(value),
            Renewal::Training(_) | Renewal::Trial { .. } => {}
        }
        frame
    }

    /// Whether [`Family::train`] has something to do.
    pub(crate) fn is_training(&self) -> bool {
        match &self.renewal {
            Renewal::Watching { .. } => false,
            Renewal::Training(training) => !training.wants_samples(),
            Renewal::Trial { .. } => true,
        }
    }

    /// Does a step of its training. Returns the work, and whether a new dictionary has taken over.
    pub(crate) fn train(
        &mut self,
        context: &mut Context,
        expander: &Rc<Expander>,
    ) -> (usize, bool) {
        match &mut self.renewal {
            Renewal::Training(training) => {
                if let Some(len) = training.search_part() {
                    return (work::search(len), false);
                }
            }
            Renewal::Trial {
                candidate,
                held_out,
                current_tally,
                candidate_tally,
            } => {
                if let Some(sample) = held_out.pop() {
                    let len = sample.len();
                    current_tally.add(len, context.compress(&self.current, &sample).len());
                    candidate_tally.add(len, context.compress(candidate, &sample).len());
                    return (2 * work::compress(len), false);
                }
            }
            Renewal::Watching { .. } => return (0, false),
        }
        match core::mem::replace(&mut self.renewal, Renewal::watching(None)) {
            Renewal::Training(training) => {
                if let Some((trained, held_out)) = training.finish() {
                    let work = 2 * work::compress(held_out.len());
                    self.renewal = Renewal::Trial {
                        candidate: Encoder::new(self.current().form, &trained, expander),
                        held_out,
                        current_tally: Tally::default(),
                        candidate_tally: Tally::default(),
                    };
                    return (work, false);
                }
            }
            Renewal::Trial {
                candidate,
                current_tally: Tally { compressed, .. },
                candidate_tally,
                ..
            } if candidate_tally.compressed < compressed - compressed / MIN_GAIN_DIVISOR => {
                let old = core::mem::replace(&mut self.current, candidate);
                self.old.push(old.dictionary);
                self.renewal = Renewal::watching(Some(candidate_tally));
                (self.pause, self.wants_sweep, self.failures) = (1, true, (0, 0));
                return (work::LOOK, true);
            }
            Renewal::Trial { .. } | Renewal::Watching { .. } => {}
        }
        self.pause = (2 * self.pause).min(WINDOWS_MAX);
        (work::LOOK, false)
    }

    /// Frees the old dictionaries that have no values, and retires those that are not worth keeping. Returns whether all
    /// entries have to be looked at.
    pub(crate) fn tidy(&mut self) -> bool {
        let values = |dictionary: &&Rc<Dictionary>| Rc::strong_count(dictionary) - 1;
        self.old.retain(|dictionary| values(&dictionary) > 0);
        let kept = self.old.iter().filter(|it| !it.is_retired.get());
        let surplus = (kept.clone().min_by_key(values)).filter(|_| kept.clone().count() > OLD_MAX);
        let wasteful =
            kept.filter(|it| it.is_empty() || it.memory > values(it) * BYTES_PER_VALUE_MAX);
        for dictionary in wasteful.chain(surplus) {
            dictionary.is_retired.set(true);
            self.wants_sweep = true;
        }
        core::mem::take(&mut self.wants_sweep)
    }

    /// Whether any value needs one of its dictionaries.
    pub(crate) fn has_values(&self) -> bool {
        !self.old.is_empty() || Rc::strong_count(self.current()) > 1
    }
}
