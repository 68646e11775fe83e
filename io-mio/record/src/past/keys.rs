//! All keys at a point, in bounded memory.
//!
//! Those that no change has touched since the snapshot are passed on as it is read. The others are divided by their hashes
//! into shares, each of which fits into a scratch engine.

use super::changes::Keys;
use super::scratch::Stretch;
use super::selection::{Selection, end_of};
use super::snapshot::{self, Piece};
use super::{Error, Key, Past, Point, State};
use crate::footprint::{Class, Footprint};
use crate::index::filter::Token;
use crate::index::has;
use reprise_engine::rdb::record;
use reprise_engine::{Engine, Now};
use std::collections::{HashMap, HashSet};
use std::ops::Range;

/// About the most bytes of records and commands for one share, and of untouched records that are loaded together.
const SHARE_BYTES: u64 = if cfg!(test) { 4 << 10 } else { 64 << 20 };
const BATCH_BYTES: usize = if cfg!(test) { 1 << 10 } else { 2 << 20 };

/// A share has at most the memory that is left divided by this: values take more there than in records.
const SPARE_PARTS: u64 = 6;

/// What a key takes besides.
const KEY_BYTES: u64 = 64;

/// Shares consist of these.
const BUCKETS: usize = 4096;

/// The set of touched keys has this many bits for each change, within these bounds.
const BITS_PER_CHANGE: u64 = 32;
const BITS: Range<u64> = 1 << 16..1 << 28;

/// The keys whose hashes are in some buckets.
pub(super) struct Share(Range<usize>);

impl Share {
    pub(crate) fn has(&self, name: &[u8]) -> bool {
        self.0.contains(&bucket(name))
    }
}

/// The most bytes of records and commands for one share.
fn share_bytes(past: &Past) -> u64 {
    SHARE_BYTES.min(past.spare_bytes() / SPARE_PARTS)
}

fn bucket(name: &[u8]) -> usize {
    (Token::key(name).0 >> 32) as usize % BUCKETS
}

/// What a pass through the changes tells about some keys.
pub(super) struct Shares {
    /// How much memory those in each bucket may need.
    sizes: Vec<u64>,
    /// A bit for the hash of each that is written.
    touched: Vec<u64>,
    /// Where the databases of the snapshot are in the end, if they have moved: `None` if they were flushed.
    moves: HashMap<usize, Option<usize>>,
    is_flushed: bool,
}

impl Shares {
    /// The shares of some keys.
    pub(crate) fn of(
        stretch: &mut Stretch<'_>,
        selection: &Selection<'_>,
    ) -> Result<Vec<Share>, Error> {
        // If all keys would fit together, the files need not be read to find that these do.
        let records = stretch.base.snapshot().segments.iter().map(|it| it.len);
        let all_bytes: u64 = records
            .chain(stretch.segments.iter().map(|it| it.len))
            .sum();
        let fits = |keys| all_bytes + KEY_BYTES * keys as u64 <= share_bytes(stretch.past);
        if selection.listed_count().is_some_and(fits) {
            return Ok(vec![Share(0..BUCKETS)]);
        }
        let (mut shares, mut last) = (Shares::read(stretch, selection)?, 0);
        stretch.base.visit(
            (stretch.past, stretch.span),
            &|filter| selection.may_be_in(false, filter),
            &mut |piece| {
                match piece {
                    Piece::Key(key) if selection.until(key.name).is_none() => return Ok(false),
                    Piece::Key(key) => last = shares.add_key(key.name),
                    Piece::Record(part) => shares.sizes[last] += part.len() as u64,
                }
                Ok(true)
            },
        )?;
        Ok(shares.divide(stretch.past))
    }

    fn read(stretch: &mut Stretch<'_>, selection: &Selection<'_>) -> Result<Shares, Error> {
        let count = stretch.numbers.end - stretch.numbers.start;
        let bits = count
            .saturating_mul(BITS_PER_CHANGE)
            .clamp(BITS.start, BITS.end);
        let mut shares = Shares {
            sizes: vec![0; BUCKETS],
            touched: vec![0; bits as usize / 64],
            moves: HashMap::new(),
            is_flushed: false,
        };
        let (log, prefilter, mut bytes) = (&mut stretch.log, selection.prefilter(), Vec::new());
        for segment in stretch.segments {
            if segment.has & has::WHOLESALE == 0
                && !selection.may_be_in(false, || log.filter(segment))
            {
                continue;
            }
            let mut footprint = Footprint::default();
            log.read(segment, &prefilter, &mut bytes, |number, change| {
                for effect in change
                    .effects
                    .iter()
                    .filter(|it| stretch.numbers.contains(&number) && !selection.is_beside(it))
                {
                    footprint.read(effect, false);
                    shares.add_effect(&footprint, effect.request.len(), selection);
                }
                Ok(true)
            })?;
        }
        Ok(shares)
    }

    fn add_effect(&mut self, footprint: &Footprint<'_>, len: usize, selection: &Selection<'_>) {
        if footprint.class.is_wholesale() {
            return self.move_databases(footprint.class, &Vec::from_iter(footprint.databases()));
        }
        let each = (len / footprint.written().count().max(1)) as u64;
        for name in footprint
            .written()
            .filter(|it| selection.until(it).is_some())
        {
            let (was_touched, (word, bit)) = (self.is_touched(name), self.bit(name));
            self.touched[word] |= bit;
            if !was_touched {
                let bucket = self.add_key(name);
                self.sizes[bucket] += each;
            } else if !footprint.overwrites() {
                self.sizes[bucket(name)] += each;
            }
        }
    }

    fn move_databases(&mut self, class: Class, named: &[usize]) {
        self.is_flushed |= class == Class::FlushAll;
        for &db in named {
            self.moves.entry(db).or_insert(Some(db));
        }
        for place in self.moves.values_mut() {
            *place = match (named, *place) {
                (&[flushed], Some(db)) if db == flushed => None,
                (&[a, b], Some(db)) if db == a => Some(b),
                (&[a, b], Some(db)) if db == b => Some(a),
                (_, place) => place,
            };
        }
    }

    /// Returns its bucket.
    fn add_key(&mut self, name: &[u8]) -> usize {
        let bucket = bucket(name);
        self.sizes[bucket] += KEY_BYTES;
        bucket
    }

    fn bit(&self, name: &[u8]) -> (usize, u64) {
        let hash = Token::key(name).0;
        ((hash >> 6) as usize % self.touched.len(), 1 << (hash & 63))
    }

    /// May be true for a key that is not.
    fn is_touched(&self, name: &[u8]) -> bool {
        let (word, bit) = self.bit(name);
        self.touched[word] & bit != 0
    }

    /// The database in which an untouched key of the snapshot is in the end.
    fn destination(&self, db: usize) -> Option<usize> {
        let moved = self.moves.get(&db).copied();
        moved.unwrap_or(Some(db)).filter(|_| !self.is_flushed)
    }

    fn divide(&self, past: &Past) -> Vec<Share> {
        let most = share_bytes(past);
        let (mut shares, mut start, mut bytes) = (Vec::new(), 0, 0);
        for (bucket, size) in self.sizes.iter().enumerate() {
            if bytes > 0 && *size > 0 && bytes + size > most {
                shares.push(Share(start..bucket));
                (start, bytes) = (bucket, 0);
            }
            bytes += size;
        }
        shares.push(Share(start..BUCKETS));
        shares
    }
}

impl Past {
    /// Visits the keys that exist at a point, each once and in no order: those of one database or of all, and those that
    /// [match](Keys::Pattern) or all. Memory is bounded, unless a few keys are made from very many.
    ///
    /// # Errors
    /// The point is not in the recording, or its data is not. Some keys may have been visited.
    pub fn keys(
        &self,
        db: Option<usize>,
        pattern: Option<&[u8]>,
        at: Point,
        visit: &mut dyn FnMut(State<'_>) -> bool,
    ) -> Result<(), Error> {
        let place = self.locate_data(at)?;
        let mut stretch = self.stretch(place, place.after)?;
        let (span, until) = (stretch.span, end_of(place.after));
        let keys = Keys::Pattern(pattern.unwrap_or(b"*").into());
        let mut pass_on =
            |engine: &mut Engine, now, is_due: &mut dyn FnMut(&Engine, Key<'_>) -> bool| {
                engine.all_keys().iter().all(|(in_db, name)| {
                    let key = Key { db: *in_db, name };
                    let is_wanted = db.is_none_or(|db| db == key.db) && keys.has(name);
                    !is_wanted
                        || !is_due(engine, key)
                        || visit(State {
                            past: self,
                            engine,
                            key,
                            now,
                        })
                })
            };
        if let Some(names) = keys.names() {
            let mut selection = Selection::default();
            names.iter().for_each(|name| _ = selection.add(name, until));
            let (mut engine, now) = play(&mut stretch, selection)?;
            pass_on(&mut engine, now, &mut |_, _| true);
            return Ok(());
        }

        let mut shares = Shares::read(&mut stretch, &Selection::of_group(&keys, |_| true, until))?;
        // Keys that may have been changed through their links.
        let mut linked: HashMap<Vec<u8>, HashSet<usize>> = HashMap::new();
        let goes_on = visit_untouched(&mut stretch, &mut shares, (db, &keys), &mut |engine| {
            pass_on(engine, span.header.now, &mut |engine, key| {
                let is_linked = !engine.linked_keys(key.db, key.name).is_empty();
                if is_linked {
                    linked.entry(key.name.into()).or_default().insert(key.db);
                }
                !is_linked
            })
        })?;
        if !goes_on || linked.is_empty() && shares.sizes.iter().all(|size| *size == 0) {
            return Ok(());
        }
        for share in shares.divide(self) {
            let is_left = |name: &[u8]| shares.is_touched(name) || linked.contains_key(name);
            let has = |name: &[u8]| share.has(name) && is_left(name);
            let (mut engine, now) = play(&mut stretch, Selection::of_group(&keys, has, until))?;
            let is_linked =
                |key: Key<'_>| linked.get(key.name).is_some_and(|it| it.contains(&key.db));
            let mut is_due = |_: &Engine, key: Key<'_>| {
                share.has(key.name) && (shares.is_touched(key.name) || is_linked(key))
            };
            if !pass_on(&mut engine, now, &mut is_due) {
                break;
            }
        }
        Ok(())
    }
}

/// The selected keys in the end, and the time of their last change.
fn play(stretch: &mut Stretch<'_>, selection: Selection<'_>) -> Result<(Engine, Now), Error> {
    let (span, mut unix_us) = (stretch.span, stretch.span.header.now.unix_us);
    let engine = stretch.play(selection, &mut |_, found, _| {
        unix_us = found.change.unix_us;
        true
    })?;
    Ok((engine.expect("nobody stops it"), span.time(unix_us)))
}

/// Visits the wanted keys of the snapshot that are not touched, in batches, and adds the sizes of the others to the shares.
/// False if the visitor has stopped.
fn visit_untouched(
    stretch: &mut Stretch<'_>,
    shares: &mut Shares,
    (wanted_db, keys): (Option<usize>, &Keys),
    visit: &mut dyn FnMut(&mut Engine) -> bool,
) -> Result<bool, Error> {
    let (past, span) = (stretch.past, stretch.span);
    let beginning = stretch.base.beginning(span, false)?;
    // The records that wait; and the bucket of the last key, if that is touched.
    let (mut batch, mut touched) = (beginning.clone(), None);
    let goes_on = std::cell::Cell::new(true);
    let mut pass_on = |batch: &mut Vec<u8>| {
        let records = std::mem::replace(batch, beginning.clone());
        if goes_on.get() {
            goes_on.set(visit(&mut snapshot::load(
                (past, span),
                [Ok(records)].into_iter(),
            )?));
        }
        Ok(())
    };
    (stretch.base).visit((past, span), &|_| goes_on.get(), &mut |piece| {
        match (piece, touched) {
            (Piece::Record(part), Some(bucket)) => shares.sizes[bucket] += part.len() as u64,
            (Piece::Record(part), None) => batch.extend_from_slice(part),
            (Piece::Key(key), _) if !goes_on.get() || !keys.has(key.name) => return Ok(false),
            (Piece::Key(key), _) if shares.is_touched(key.name) => {
                touched = Some(shares.add_key(key.name));
            }
            (Piece::Key(key), _) => {
                let db = shares.destination(key.db);
                let Some(db) = db.filter(|db| wanted_db.is_none_or(|it| it == *db)) else {
                    return Ok(false);
                };
                if batch.len() >= BATCH_BYTES {
                    pass_on(&mut batch)?;
                }
                record::select(&mut batch, db);
                touched = None;
            }
        }
        Ok(true)
    })?;
    pass_on(&mut batch)?;
    Ok(goes_on.get())
}
