//! Receipts, which keep an increment from being taken back twice.
//!
//! A counter's value does not tell whose increments it still has. So a step that takes some back is recorded with a word that
//! says which changes its plan has chosen, and a later plan leaves those out. Replicas get the word with the step's author.
//!
//! ```text
//! receipt := "undo:" first-id ":" last-id ":" last-time ":" first-offset ":" last-offset ":" client ":" command
//! ```
//!
//! The client and the command are those of the plan's filter, in hexadecimal. Ids count only in the recording that has the last
//! change at that time. In any other, replication offsets tell the same changes.

use crate::failure::Result;
use crate::request::Request;
use crate::select::Selector;
use reprise_engine::changes::Change;
use reprise_engine::undo::{Question, is_receipt};
use reprise_record::past::{EventId, Filter, Order, Past, Point, RecordedChange};
use std::str::FromStr;

/// The receipt of a change that is a step of an undo, if it has one.
pub(crate) fn receipt_of<'a>(change: &Change<'a>) -> Option<&'a [u8]> {
    let mut scripts = change.scripts.split(|byte| *byte == b' ');
    scripts.find(|word| is_receipt(word))
}

/// Where a change is.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Position {
    pub id: EventId,
    pub unix_us: u64,
    pub offset: u64,
}

impl Position {
    pub(crate) fn of(found: &RecordedChange<'_>) -> Position {
        Position {
            id: found.id,
            unix_us: found.change.unix_us,
            offset: found.change.offset,
        }
    }
}

/// The changes that a plan has chosen.
#[derive(Debug, PartialEq)]
pub(crate) struct Receipt {
    ids: [EventId; 2],
    last_us: u64,
    offsets: [u64; 2],
    client: Vec<u8>,
    command: Vec<u8>,
}

impl Receipt {
    /// The changes from the first to the last that have this client and this command. Empty ones stand for any.
    pub(crate) fn new([first, last]: [Position; 2], client: &[u8], command: &[u8]) -> Receipt {
        Receipt {
            ids: [first.id, last.id],
            last_us: last.unix_us,
            offsets: [first.offset, last.offset],
            client: client.into(),
            command: command.into(),
        }
    }

    pub(crate) fn word(&self) -> String {
        let hex = |bytes: &[u8]| String::from_iter(bytes.iter().map(|it| format!("{it:02x}")));
        let ([first, last], [from, to]) = (self.ids, self.offsets);
        let (unix_us, client, command) = (self.last_us, hex(&self.client), hex(&self.command));
        format!("undo:{first}:{last}:{unix_us}:{from}:{to}:{client}:{command}")
    }

    fn parse(word: &[u8]) -> Option<Receipt> {
        fn next<'a, T: FromStr>(parts: &mut impl Iterator<Item = &'a str>) -> Option<T> {
            parts.next()?.parse().ok()
        }
        let bytes = |hex: &str| {
            let byte = |at| u8::from_str_radix(hex.get(at..at + 2)?, 16).ok();
            (0..hex.len()).step_by(2).map(byte).collect::<Option<_>>()
        };
        let parts = &mut str::from_utf8(word).ok()?.split(':').skip(1);
        Some(Receipt {
            ids: [next(parts)?, next(parts)?],
            last_us: next(parts)?,
            offsets: [next(parts)?, next(parts)?],
            client: bytes(parts.next()?)?,
            command: bytes(parts.next()?)?,
        })
    }
}

/// The receipts of the steps that a plan has come across, as far as they can be understood. Each has a number.
pub(crate) struct Receipts<'a> {
    question: &'a Question,
    all: Vec<Known<'a>>,
}

struct Known<'a> {
    word: &'a [u8],
    receipt: Receipt,
    /// The receipt's ids are those of this recording.
    is_own: bool,
}

impl<'a> Receipts<'a> {
    /// Each word comes with the replication offset of a step that has it.
    pub(crate) fn read(
        past: &Past,
        question: &'a Question,
        words: impl Iterator<Item = (&'a [u8], u64)>,
    ) -> Result<Receipts<'a>> {
        let mut all = Vec::new();
        for (word, offset) in words {
            let Some(mut receipt) = Receipt::parse(word) else {
                continue;
            };
            let (last, mut is_own) = (past.resolve(receipt.ids[1]), false);
            let (from, to) = (Point::Before(last), Point::After(last));
            past.changes(&Filter::default(), from, to, Order::Oldest, &mut |found| {
                is_own = found.id == last && found.change.unix_us == receipt.last_us;
                false
            })?;
            receipt.ids = [past.resolve(receipt.ids[0]), last];
            // Offsets stand still while nobody reads the journal, and begin anew with a new history of replication.
            if is_own || receipt.offsets[0] <= receipt.offsets[1] && receipt.offsets[1] < offset {
                all.push(Known {
                    word,
                    receipt,
                    is_own,
                });
            }
        }
        Ok(Receipts { question, all })
    }

    /// The number of a step's receipt.
    pub(crate) fn number_of(&self, change: &Change<'_>) -> Option<usize> {
        let word = receipt_of(change)?;
        self.all.iter().position(|it| it.word == word)
    }

    /// The numbers of the receipts whose plans have chosen a change.
    pub(crate) fn covering(&self, found: &RecordedChange<'_>) -> Vec<usize> {
        let covers = |Known {
                          receipt, is_own, ..
                      }: &Known<'_>| {
            let is_within = match is_own {
                true => (receipt.ids[0]..=receipt.ids[1]).contains(&found.id),
                false => (receipt.offsets[0]..=receipt.offsets[1]).contains(&found.change.offset),
            };
            is_within && {
                let mut request = Request::blank(self.question);
                [request.client, request.command] = [&receipt.client, &receipt.command]
                    .map(|it| (!it.is_empty()).then_some(&it[..]));
                Selector::new(&request).undoes(found)
            }
        };
        Vec::from_iter((0..self.all.len()).filter(|at| covers(&self.all[*at])))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_receipt_is_read_back_and_a_damaged_one_is_not() {
        let at = |change| Position {
            id: EventId { file: 3, change },
            unix_us: 1000 + change,
            offset: 50 * change,
        };
        let receipt = Receipt::new([at(1), at(9)], b"[::1]:80 \xff", b"");
        let word = receipt.word();
        assert!(is_receipt(word.as_bytes()));
        assert_eq!(Receipt::parse(word.as_bytes()), Some(receipt));
        for len in 0..word.len() {
            assert_eq!(Receipt::parse(&word.as_bytes()[..len]), None);
        }
    }
}
