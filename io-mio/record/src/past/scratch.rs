//! A scratch engine that has only some keys, and gets only the changes that they depend on.
//!
//! A pass backwards finds the keys that a selected one got its value from, as by RENAME or SUNIONSTORE, and selects them up to
//! that command. Links between time series are in the values, so they are found by trial runs.

use super::selection::{Position, Prefilter, Selection};
use super::snapshot::{self, Cursor, Piece};
use super::span::{Base, Log, Span};
use super::thin::Thinner;
use super::{Error, EventId, Past, RecordedChange, Side};
use crate::footprint::{Class, Footprint};
use crate::index::{ChangeSegment, has};
use reprise_engine::Engine;
use reprise_engine::changes::{Cause, Effect};
use reprise_engine::rdb::record;
use std::collections::HashSet;
use std::ops::Range;

/// The memory that is left is looked at whenever a scratch engine has grown by this many bytes.
const CHECKED_BYTES: u64 = 1 << 20;

/// A change that concerns the selected keys is about to be applied, or has been.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ChangePhase {
    Before,
    /// In between: the same for its effect with this index.
    Effect(usize, Side),
    After,
}

type Observer<'a> = &'a mut dyn FnMut(ChangePhase, &RecordedChange<'_>, &mut Engine) -> bool;

/// A snapshot, and the changes after it up to some point.
pub(super) struct Stretch<'a> {
    pub past: &'a Past,
    pub span: &'a Span,
    pub base: Base,
    pub log: Log<'a>,
    pub numbers: Range<u64>,
    pub segments: &'a [ChangeSegment],
}

impl<'a> Stretch<'a> {
    /// From a snapshot to the change with this number.
    pub(crate) fn new(
        past: &'a Past,
        span: &'a Span,
        base: Base,
        last: u64,
    ) -> Result<Self, Error> {
        let numbers = base.snapshot().after.saturating_add(1)..last.saturating_add(1);
        if base.snapshot().after > last {
            return Err(span.no_values());
        }
        Ok(Stretch {
            past,
            span,
            base,
            log: span.log(past)?,
            segments: span.segments(past, &numbers)?,
            numbers,
        })
    }

    /// The selected keys as they are at the end; `None` if the observer has stopped.
    pub(crate) fn play(
        &mut self,
        mut selection: Selection<'_>,
        observer: Observer<'_>,
    ) -> Result<Option<Engine>, Error> {
        let mut engine = loop {
            self.select_sources(&mut selection)?;
            let mut engine = self.load(&selection)?;
            let mut links = HashSet::new();
            for (db, name) in engine.all_keys() {
                links.extend(links_of(&engine, db, &name));
            }
            let may_link = |segment: &ChangeSegment| segment.has & has::LINK != 0;
            if links.is_empty() && !self.segments.iter().any(may_link) {
                break engine;
            }
            self.find_links(&mut engine, &selection, &mut links)?;
            let mut has_grown = false;
            for pair in links {
                let until = pair.iter().filter_map(|name| selection.until(name)).max();
                for name in &pair {
                    has_grown |= until.is_some_and(|until| selection.add(name, until));
                }
            }
            if !has_grown {
                drop(engine);
                break self.load(&selection)?;
            }
        };
        let is_whole = self.apply(&mut engine, &selection, false, observer)?;
        Ok(is_whole.then_some(engine))
    }

    fn select_sources(&mut self, selection: &mut Selection<'_>) -> Result<(), Error> {
        let mut bytes = Vec::new();
        for segment in self.segments.iter().rev() {
            let has_sources = segment.has & has::SOURCE != 0;
            if !has_sources || !selection.may_be_in(true, || self.log.filter(segment)) {
                continue;
            }
            let mut effects: Vec<(Position, Effect<'_>)> = Vec::new();
            self.log.read(
                segment,
                &Prefilter::default(),
                &mut bytes,
                |number, change| {
                    if self.numbers.contains(&number) {
                        let all = change.effects.iter().enumerate();
                        effects.extend(all.map(|(at, effect)| ((number, at), *effect)));
                    }
                    Ok(true)
                },
            )?;
            let mut footprint = Footprint::default();
            for (position, effect) in effects.into_iter().rev() {
                footprint.read(&effect, false);
                if !footprint.has_sources()
                    || !footprint.written().any(|it| selection.needs(it, position))
                {
                    continue;
                }
                for (name, _) in footprint.keys() {
                    selection.add(name, position);
                }
                for prefix in footprint.source_prefixes() {
                    selection.add_prefix(prefix, position);
                }
            }
        }
        Ok(())
    }

    fn load(&mut self, selection: &Selection<'_>) -> Result<Engine, Error> {
        let (from, base) = ((self.past, self.span), &mut self.base);
        let beginning = base.beginning(self.span, selection.has_definitions)?;
        let mut thinner = (selection.fields).map(|fields| Thinner::new(fields, &beginning));
        let mut cursor = Cursor::default();
        let records = std::iter::from_fn(|| {
            let mut bytes = Vec::new();
            let may_have = |filter: &mut dyn FnMut() -> Vec<u8>| selection.may_be_in(false, filter);
            let has_more = base.visit_segment(&mut cursor, from, &may_have, &mut |piece| {
                match (piece, &mut thinner) {
                    (Piece::Key(key), _) if selection.until(key.name).is_none() => {
                        return Ok(false);
                    }
                    (Piece::Key(key), thinner) => {
                        record::select(&mut bytes, key.db);
                        thinner.iter_mut().for_each(|it| it.begin(key));
                    }
                    (Piece::Record(part), Some(thinner)) => thinner.add(part, &mut bytes),
                    (Piece::Record(part), None) => bytes.extend_from_slice(part),
                }
                Ok(true)
            });
            let part = has_more.map(|has_more| (has_more || !bytes.is_empty()).then_some(bytes));
            part.transpose()
        });
        let mut engine = snapshot::load(from, [Ok(beginning)].into_iter().chain(records))?;
        for (db, request) in thinner.iter().flat_map(|it| &it.deadlines) {
            let (db, cause) = (*db, Cause::Request);
            (engine.apply(self.span.header.now, &Effect { db, cause, request }))
                .map_err(|why| self.span.unreadable(why))?;
        }
        Ok(engine)
    }

    /// Adds the links that the selected keys ever have.
    fn find_links(
        &mut self,
        engine: &mut Engine,
        selection: &Selection<'_>,
        links: &mut HashSet<[Vec<u8>; 2]>,
    ) -> Result<bool, Error> {
        self.apply(engine, selection, true, &mut |step, found, engine| {
            for effect in found
                .change
                .effects
                .iter()
                .filter(|_| step == ChangePhase::After)
            {
                let footprint = Footprint::of(effect, false);
                for db in footprint.databases() {
                    links.extend(footprint.written().flat_map(|it| links_of(engine, db, it)));
                }
            }
            true
        })
    }

    /// False if the observer has stopped. In a trial, commands may fail.
    fn apply(
        &mut self,
        engine: &mut Engine,
        selection: &Selection<'_>,
        is_trial: bool,
        observer: Observer<'_>,
    ) -> Result<bool, Error> {
        let (span, prefilter, mut bytes) = (self.span, selection.prefilter(), Vec::new());
        let always = has::WHOLESALE | (u8::from(selection.has_definitions) * has::DEFINITION);
        let (past, mut checked_bytes) = (self.past, engine.data_bytes());
        for segment in self.segments {
            if segment.has & always == 0 && !selection.may_be_in(false, || self.log.filter(segment))
            {
                continue;
            }
            let mut footprint = Footprint::default();
            let goes_on = self
                .log
                .read(segment, &prefilter, &mut bytes, |number, change| {
                    let id = EventId {
                        file: span.number,
                        change: number,
                    };
                    let (is_masked, mut has_begun) = (false, false);
                    let found = RecordedChange {
                        id,
                        change,
                        is_masked,
                    };
                    let effects = change
                        .effects
                        .iter()
                        .filter(|_| self.numbers.contains(&number));
                    for (at, effect) in effects.enumerate() {
                        if !prefilter.may_concern(segment, effect) || selection.is_beside(effect) {
                            continue;
                        }
                        footprint.read(effect, false);
                        let is_needed = |name: &[u8]| selection.needs(name, (number, at));
                        let is_applied = match footprint.class {
                            Class::Functions | Class::Definitions => selection.has_definitions,
                            class => class.is_wholesale() || footprint.written().any(is_needed),
                        };
                        if !is_applied {
                            continue;
                        }
                        if !std::mem::replace(&mut has_begun, true)
                            && !observer(ChangePhase::Before, &found, engine)
                        {
                            return Ok(false);
                        }
                        let restricted = (footprint.restricted(is_needed))
                            .or_else(|| selection.fields?.request(&footprint));
                        let request = restricted.as_deref().unwrap_or(effect.request);
                        // A short command may make much data, and a long one is copied.
                        if engine.data_bytes() + request.len() as u64
                            > checked_bytes + CHECKED_BYTES
                        {
                            past.check_step(request.len() as u64)?;
                            checked_bytes = engine.data_bytes();
                        }
                        if !observer(ChangePhase::Effect(at, Side::Before), &found, engine) {
                            return Ok(false);
                        }
                        let applied =
                            engine.apply(span.time(change.unix_us), &Effect { request, ..*effect });
                        if let (Err(why), false) = (applied, is_trial) {
                            return Err(
                                span.unreadable(format!("change {id} cannot be applied: {why}"))
                            );
                        }
                        if !observer(ChangePhase::Effect(at, Side::After), &found, engine) {
                            return Ok(false);
                        }
                    }
                    Ok(!has_begun || observer(ChangePhase::After, &found, engine))
                })?;
            if !goes_on {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

fn links_of(engine: &Engine, db: usize, name: &[u8]) -> Vec<[Vec<u8>; 2]> {
    let others = engine.linked_keys(db, name).into_iter();
    others.map(|other| [name.into(), other]).collect()
}
