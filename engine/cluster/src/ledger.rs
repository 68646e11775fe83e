//! The ledger: slots that are changing hands, between this shard and another one.
//!
//! It is a part of the data. It travels in the journal, the append-only file and snapshots, so whoever has a shard's
//! keys, after a restart or a failover, also knows which of them it may serve.
//! `docs/internals/resharding.md` has the argument.
//!
//! ```text
//! ledger := ['drains;'] [entry {';' entry}]            with `drains` the shard gives all its slots away
//! entry  := stage ' ' migration ' ' node slots         a record
//!         | step ' ' node slots                        a mark, of slots that move key by key
//! slots  := {' ' (slot | first '-' last)}
//! ```
//!
//! In the journal it is the command `REPLCONF GETACK * SLOTS ledger`, of which Redis and Valkey read no more than
//! `GETACK`. In a snapshot it is the aux field [`reprise_base::rdb::LEDGER_AUX`].

use super::marks::{Mark, MarkKind};
use super::node::NodeId;
use super::series;
use super::slots::SlotSet;
use alloc::string::String;
use alloc::vec::Vec;

const COMMAND: [&[u8]; 4] = [b"REPLCONF", b"GETACK", b"*", b"SLOTS"];

const DRAINS: &str = "drains;";

/// How far a migration has got, on this side.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// The target may have taken the slots. Nobody serves them here without knowing that it has not.
    Offered,
    /// The slots' keys are arriving. This ends with the connection that brings them.
    Importing,
    /// The slots are this shard's, whatever the source claims.
    Taken,
    /// The import has failed, and its keys are to be deleted.
    Dropped,
}

const STAGES: [(Stage, &str); 4] = [
    (Stage::Offered, "offered"),
    (Stage::Importing, "importing"),
    (Stage::Taken, "taken"),
    (Stage::Dropped, "dropped"),
];

const STEPS: [(MarkKind, &str); 3] = [
    (MarkKind::Migrating, "going-to"),
    (MarkKind::Importing, "coming-from"),
    (MarkKind::Imported, "came-from"),
];

/// One migration, and perhaps earlier ones of its series.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// The migration's name, which has the form of a node's.
    pub id: NodeId,
    /// How far the migration has got.
    pub stage: Stage,
    /// The primary on the other side when it began.
    pub peer: NodeId,
    /// The migration's slots that have not been moved again since.
    pub slots: SlotSet,
}

/// The slots that are changing hands between this shard and others. A slot is in one record; or in a `taken` one and a later
/// `offered` one, until it is known that the next target has taken it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Ledger {
    records: Vec<Record>,
    marks: Vec<Mark>,
    drains: bool,
    /// The ledger has changed here, and the journal does not have that yet.
    is_dirty: bool,
    /// Counts all changes.
    version: u64,
}

impl Ledger {
    /// All records, the oldest first.
    pub fn records(&self) -> &[Record] {
        &self.records
    }

    /// The record of a migration.
    pub fn get(&self, id: NodeId) -> Option<&Record> {
        self.records.iter().find(|record| record.id == id)
    }

    /// The records `taken` that answer a question about a migration and some slots. Either side may have joined the
    /// records of a series, so these are also those of later migrations, and of earlier ones that have such slots.
    pub fn taken_for(&self, id: NodeId, slots: &SlotSet) -> impl Iterator<Item = &Record> {
        self.records.iter().filter(move |record| {
            let is_of_series = series::has_both(record.id, id);
            let answers = is_of_series && (record.id > id || record.slots.overlaps(slots));
            record.stage == Stage::Taken && (record.id == id || answers)
        })
    }

    /// Makes one record of those of a series that are `at_rest`. It has the last one's name, which is returned for each join.
    pub(super) fn join(&mut self, at_rest: impl Fn(&Record) -> bool) -> Vec<NodeId> {
        let mut joined = Vec::new();
        for record in core::mem::take(&mut self.records) {
            let is_earlier = |other: &&mut Record| {
                series::has_both(other.id, record.id)
                    && other.id < record.id
                    && (other.stage, other.peer) == (record.stage, record.peer)
                    && at_rest(other)
                    && at_rest(&record)
            };
            match self.records.iter_mut().find(is_earlier) {
                Some(earlier) => {
                    earlier.id = record.id;
                    earlier.slots.unite(&record.slots);
                    joined.push(record.id);
                    self.touch();
                }
                None => self.records.push(record),
            }
        }
        joined
    }

    /// The latest record that has a slot.
    #[inline]
    pub fn of_slot(&self, slot: u16) -> Option<&Record> {
        self.records.iter().rfind(|r| r.slots.contains(slot))
    }

    /// Whether this shard has just taken a slot.
    pub fn has_taken(&self, slot: u16) -> bool {
        (self.records.iter()).any(|r| r.stage == Stage::Taken && r.slots.contains(slot))
    }

    /// The slots of all records in a stage.
    pub fn slots_in(&self, stage: Stage) -> SlotSet {
        let mut slots = SlotSet::new();
        let records = self.records.iter().filter(|record| record.stage == stage);
        records.for_each(|record| slots.unite(&record.slots));
        slots
    }

    /// Whether the shard gives all its slots away (CLUSTER DRAIN).
    pub fn drains(&self) -> bool {
        self.drains
    }

    /// Begins or ends that.
    pub fn set_drains(&mut self, drains: bool) {
        self.drains = drains;
        self.touch();
    }

    /// Whether the ledger says nothing.
    pub fn is_empty(&self) -> bool {
        self.records.is_empty() && self.marks.is_empty() && !self.drains
    }

    /// A number that changes with the records.
    pub fn version(&self) -> u64 {
        self.version
    }

    /// Adds a record, which takes its slots from earlier ones. But an offer may fail, and what was taken must then still
    /// be defended against its source.
    pub fn add(&mut self, record: Record) {
        for earlier in &mut self.records {
            if (earlier.stage, record.stage) != (Stage::Taken, Stage::Offered) {
                earlier.slots.subtract(&record.slots);
            }
        }
        for mark in &mut self.marks {
            mark.slots.subtract(&record.slots);
        }
        self.marks.retain(|mark| !mark.slots.is_empty());
        self.records.push(record);
        self.touch();
    }

    /// The slots that move key by key, or have done so a moment ago.
    pub fn marks(&self) -> &[Mark] {
        &self.marks
    }

    /// The mark that has a slot.
    pub(crate) fn mark_of(&self, slot: u16) -> Option<&Mark> {
        self.marks.iter().find(|mark| mark.slots.contains(slot))
    }

    /// Whether a record or a mark has a slot.
    pub fn mentions(&self, slot: u16) -> bool {
        self.of_slot(slot).is_some() || self.mark_of(slot).is_some()
    }

    /// Replaces the mark of a slot.
    pub fn mark(&mut self, slot: u16, step: MarkKind, peer: NodeId) {
        self.unmark(slot);
        match (self.marks.iter_mut()).find(|mark| (mark.step, mark.peer) == (step, peer)) {
            Some(mark) => mark.slots.extend([slot]),
            None => {
                let slots = SlotSet::from_iter([slot]);
                self.marks.push(Mark { step, peer, slots });
            }
        }
        self.touch();
    }

    /// Removes the mark of a slot.
    pub(crate) fn unmark(&mut self, slot: u16) {
        if self.marks.iter_mut().any(|mark| mark.slots.remove(slot)) {
            self.marks.retain(|mark| !mark.slots.is_empty());
            self.touch();
        }
    }

    /// The target of a migration has taken its slots, so earlier records no longer concern them.
    pub fn pass_on(&mut self, id: NodeId) {
        let Some(at) = self.records.iter().position(|record| record.id == id) else {
            return;
        };
        let (earlier, rest) = self.records.split_at_mut(at);
        if earlier.iter().any(|r| r.slots.overlaps(&rest[0].slots)) {
            (earlier.iter_mut()).for_each(|record| record.slots.subtract(&rest[0].slots));
            self.touch();
        }
    }

    /// Changes the stage of a migration.
    pub fn set_stage(&mut self, id: NodeId, stage: Stage) {
        for record in self.records.iter_mut().filter(|record| record.id == id) {
            record.stage = stage;
        }
        self.touch();
    }

    /// Removes the record of a migration.
    pub fn remove(&mut self, id: NodeId) {
        self.records.retain(|record| record.id != id);
        self.touch();
    }

    /// An operator has decided about a slot, which overrules any record.
    pub fn forget_slot(&mut self, slot: u16) {
        while self.records.iter_mut().any(|r| r.slots.remove(slot)) {
            self.touch();
        }
    }

    /// Forgets everything.
    pub fn clear(&mut self) {
        if !self.is_empty() {
            self.records.clear();
            self.marks.clear();
            self.set_drains(false);
        }
    }

    /// Has the ledger journalled again.
    pub fn touch(&mut self) {
        self.is_dirty = true;
        self.version += 1;
    }

    /// The text for the journal, if that lacks a change.
    pub fn take_change(&mut self) -> Option<String> {
        core::mem::take(&mut self.is_dirty).then(|| self.text())
    }

    /// The whole ledger as text.
    pub fn text(&self) -> String {
        let record = |record: &Record| {
            let stage = STAGES.iter().find(|(stage, _)| *stage == record.stage);
            let stage = stage.map_or("", |(_, name)| name);
            let mut text = alloc::format!("{stage} {} {}", record.id, record.peer);
            record.slots.write_ranges(&mut text);
            text
        };
        let mark = |mark: &Mark| {
            let step = STEPS.iter().find(|(step, _)| *step == mark.step);
            let mut text = alloc::format!("{} {}", step.map_or("", |(_, name)| name), mark.peer);
            mark.slots.write_ranges(&mut text);
            text
        };
        let entries = self.records.iter().map(record);
        let entries: Vec<String> = entries.chain(self.marks.iter().map(mark)).collect();
        String::from(if self.drains { DRAINS } else { "" }) + &entries.join(";")
    }

    /// Replaces the entries by those of a text from our primary or our files. If it is not valid there are none, and
    /// the result is false.
    pub fn load(&mut self, text: &[u8]) -> bool {
        let record = |text: &[u8]| {
            let mut words = text.splitn(4, |byte| *byte == b' ');
            let name = words.next()?;
            Some(Record {
                stage: STAGES.iter().find(|(_, n)| n.as_bytes() == name)?.0,
                id: NodeId::parse(words.next()?)?,
                peer: NodeId::parse(words.next()?)?,
                slots: SlotSet::parse(words.next().unwrap_or_default())?,
            })
        };
        let mark = |text: &[u8]| {
            let mut words = text.splitn(3, |byte| *byte == b' ');
            let name = words.next()?;
            Some(Mark {
                step: STEPS.iter().find(|(_, n)| n.as_bytes() == name)?.0,
                peer: NodeId::parse(words.next()?)?,
                slots: SlotSet::parse(words.next()?)?,
            })
        };
        let rest = text.strip_prefix(DRAINS.as_bytes());
        self.drains = rest.is_some();
        let texts = rest
            .unwrap_or(text)
            .split(|byte| *byte == b';')
            .filter(|t| !t.is_empty());
        self.records = texts.clone().filter_map(record).collect();
        self.marks = texts.clone().filter_map(mark).collect();
        let is_valid = self.records.len() + self.marks.len() == texts.count();
        if !is_valid {
            self.records.clear();
            self.marks.clear();
        }
        self.is_dirty = false;
        self.version += 1;
        is_valid
    }
}

/// The text of a ledger, if this command carries one.
pub fn text_of<'a>(command: &[&'a [u8]]) -> Option<&'a [u8]> {
    let (text, words) = command.split_last()?;
    (words == COMMAND).then_some(text)
}

/// The command that carries a ledger.
pub fn command(text: &str) -> [&[u8]; 5] {
    let [replconf, getack, any, slots] = COMMAND;
    [replconf, getack, any, slots, text.as_bytes()]
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(name: u8, stage: Stage, slots: &str) -> Record {
        let id = NodeId::parse(&[name; 40]).unwrap();
        let slots = SlotSet::parse(slots.as_bytes()).unwrap();
        Record {
            id,
            stage,
            peer: id,
            slots,
        }
    }

    #[test]
    fn a_slot_belongs_to_its_latest_record_also_after_loading() {
        let mut ledger = Ledger::default();
        ledger.add(record(b'a', Stage::Taken, "1-9 16383"));
        ledger.add(record(b'b', Stage::Dropped, "20"));
        ledger.add(record(b'c', Stage::Offered, "5-20"));
        let mut loaded = Ledger::default();
        assert!(loaded.load(ledger.take_change().unwrap().as_bytes()));
        assert_eq!(ledger.take_change(), None);
        assert_eq!(loaded.records(), ledger.records());
        assert_eq!(loaded.of_slot(5).map(|r| r.stage), Some(Stage::Offered));
        assert!(loaded.has_taken(5), "the offer may fail");
        loaded.pass_on(loaded.records()[2].id);
        assert!(loaded.has_taken(4) && loaded.has_taken(16383) && !loaded.has_taken(5));
        assert_eq!(loaded.of_slot(20).map(|r| r.stage), Some(Stage::Offered));
    }

    #[test]
    fn a_slot_has_its_latest_mark_until_it_moves_as_a_whole() {
        let (mut ledger, mut loaded) = (Ledger::default(), Ledger::default());
        let whole = record(b'a', Stage::Importing, "3");
        (1..5).for_each(|slot| ledger.mark(slot, MarkKind::Importing, whole.peer));
        ledger.mark(1, MarkKind::Imported, whole.peer);
        ledger.mark(9, MarkKind::Migrating, whole.peer);
        ledger.unmark(4);
        ledger.add(whole);
        assert!(loaded.load(ledger.take_change().unwrap().as_bytes()));
        let steps = [1, 2, 3, 4, 9].map(|slot| loaded.mark_of(slot).map(|mark| mark.step));
        let (imported, importing) = (Some(MarkKind::Imported), Some(MarkKind::Importing));
        assert_eq!(
            steps,
            [imported, importing, None, None, Some(MarkKind::Migrating)]
        );
        assert_eq!(loaded.records(), ledger.records());
    }

    #[test]
    fn damaged_texts_are_refused() {
        let mut ledger = Ledger::default();
        ledger.add(record(b'a', Stage::Taken, "1-9"));
        let text = ledger.text();
        for (good, bad) in [
            ("taken", "took"),
            ("1-9", "9-1"),
            ("9", "16384"),
            (" a", " "),
        ] {
            assert!(
                !ledger.load(text.replacen(good, bad, 1).as_bytes()),
                "{bad}"
            );
        }
        assert!(ledger.load(b"") && ledger.records().is_empty());
    }
}
