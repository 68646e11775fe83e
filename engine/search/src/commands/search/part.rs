//! FT.SEARCH in a cluster: each shard replies its best hits, and the node that was asked ranks them all.
//!
//! ```text
//! part      an array of bulk strings: the summary, then the rows
//! summary   total, k of KNN, norm, whether the order is by score, whether sort keys are marked as texts
//! row       key, the number of WITHRAWIDS (only with that option), score, distance of KNN, number to sort by, text to sort by, payload, explanation, (name, value)…
//! ```
//!
//! Each of these items is its length plus 1 in eight bytes, then its bytes; or a 0 if it is absent. Numbers are doubles.
//! All is little-endian.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::cmp::Ordering;

use bytes::Bytes;
use reprise_base::resp::{Output, RawReply};
use reprise_keyspace::data::error::Outcome;
use reprise_keyspace::data::pace::Pace;
use reprise_keyspace::module::query::Reply;

use super::options::{Options, Page};
use super::rank::{SortKey, keep_first};
use super::row::{self, Row};
use crate::commands::INVALID_PART;
use crate::query::{Request, key_order};
use crate::text::Word;

/// What a shard says of all its hits.
#[derive(Clone, Copy, Default)]
pub(super) struct Summary {
    pub total: usize,
    pub k: Option<usize>,
    /// See [`Hits::norm`](crate::query::Hits::norm).
    pub norm: Option<f64>,
    pub is_by_score: bool,
    /// See [`Page::has_text_keys`].
    pub has_text_keys: bool,
}

pub(super) fn reply(out: &mut Output, summary: Summary, (len, rows): (usize, Output)) {
    let mut items = Writer::default();
    items.number(Some(summary.total as f64));
    items.number(summary.k.map(|k| k as f64));
    items.number(summary.norm);
    items.bytes(summary.is_by_score.then_some(b""));
    items.bytes(summary.has_text_keys.then_some(b""));
    out.array(1 + len);
    out.bulk(&items.0);
    out.append(rows);
}

pub(super) fn write_row(row: &Row, out: &mut Output) {
    let (number, text) = match &row.sort_key {
        SortKey::Missing => (None, None),
        SortKey::Number(number) => (Some(*number), None),
        SortKey::Text(text) => (None, Some(&text[..])),
    };
    let mut items = Writer::default();
    items.bytes(Some(&row.key));
    if row.raw_id.is_some() {
        items.number(row.raw_id);
    }
    [Some(row.score), row.distance, number]
        .into_iter()
        .for_each(|it| items.number(it));
    [text, row.payload.as_deref(), row.explanation.as_deref()]
        .into_iter()
        .for_each(|it| items.bytes(it));
    for (name, value) in &row.fields {
        items.bytes(Some(name));
        items.bytes(value.as_deref());
    }
    out.bulk(&items.0);
}

/// `words` are the query and those after it. No page goes beyond `most` hits.
pub(crate) fn merge(
    words: &[&[u8]],
    most: u64,
    parts: Vec<Bytes>,
    mut out: Output,
    mut pace: Pace,
) -> Reply {
    let page = Options::parse(words, Request::plain(words[0]))
        .and_then(|mut it| it.limit(most).map(|()| it.page));
    Box::pin(async move {
        merge_parts(page?, &parts, &mut out, &mut pace).await?;
        Ok(out)
    })
}

async fn merge_parts(
    mut page: Page,
    parts: &[Bytes],
    out: &mut Output,
    pace: &mut Pace,
) -> Outcome {
    let (mut all, mut rows) = (Summary::default(), Vec::new());
    for part in parts {
        let items = RawReply(part).array().ok_or(INVALID_PART)?;
        let mut items = items.into_iter().map(|it| it.bulk().map(Reader));
        let summary = (items.next().flatten().and_then(Reader::summary)).ok_or(INVALID_PART)?;
        for item in items {
            let mut row = item.and_then(|it| it.row(page)).ok_or(INVALID_PART)?;
            pace.spend(row.units()).await;
            row.score *= summary.norm.unwrap_or(1.0);
            // The number makes rows differ, whatever a node sends.
            rows.push((row, rows.len()));
        }
        all = Summary {
            total: all.total.saturating_add(summary.total),
            norm: [all.norm, summary.norm]
                .into_iter()
                .flatten()
                .reduce(f64::max),
            ..summary
        };
    }
    page.has_text_keys = all.has_text_keys;
    let by_key =
        |a: &(Row, usize), b: &(Row, usize)| key_order(&a.0.key, &b.0.key).then(a.1.cmp(&b.1));
    if let Some(k) = all.k {
        all.total = all.total.min(k);
        keep_first(
            &mut rows,
            k,
            |a, b| by_distance(&a.0, &b.0).then_with(|| by_key(a, b)),
            pace,
        )
        .await;
    }
    let compare = |a: &(Row, usize), b: &(Row, usize)| {
        let order = match all.is_by_score {
            true => (b.0.score.total_cmp(&a.0.score)).then_with(|| by_distance(&a.0, &b.0)),
            false => a.0.sort_key.compare(&b.0.sort_key, page.is_descending),
        };
        order.then_with(|| by_key(a, b))
    };
    keep_first(&mut rows, page.end(), compare, pace).await;
    let (mut shown, len) = (out.blank(), rows.len().saturating_sub(page.offset));
    for (mut row, _) in rows.into_iter().skip(page.offset) {
        row.score /= all.norm.unwrap_or(1.0);
        row.reply(page, &mut shown);
        pace.spend(row.units()).await;
    }
    row::reply(out, page, all.total, (len, shown));
    Ok(())
}

fn by_distance(a: &Row, b: &Row) -> Ordering {
    (a.distance.unwrap_or(0.0)).total_cmp(&b.distance.unwrap_or(0.0))
}

#[derive(Default)]
struct Writer(Vec<u8>);

impl Writer {
    fn bytes(&mut self, item: Option<&[u8]>) {
        self.0
            .extend(item.map_or(0, |it| it.len() as u64 + 1).to_le_bytes());
        self.0.extend_from_slice(item.unwrap_or_default());
    }

    fn number(&mut self, item: Option<f64>) {
        self.bytes(item.map(f64::to_le_bytes).as_ref().map(|it| &it[..]));
    }
}

/// Reads a shard's part. The methods give `None` for what no shard writes.
struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    fn bytes(&mut self) -> Option<Option<&'a [u8]>> {
        match u64::from_le_bytes(self.0.split_off(..8)?.try_into().ok()?) {
            0 => Some(None),
            len => self.0.split_off(..usize::try_from(len - 1).ok()?).map(Some),
        }
    }

    fn number(&mut self) -> Option<Option<f64>> {
        match self.bytes()? {
            Some(bytes) => Some(Some(f64::from_le_bytes(bytes.try_into().ok()?))),
            None => Some(None),
        }
    }

    fn summary(mut self) -> Option<Summary> {
        Some(Summary {
            total: self.number()?? as usize,
            k: self.number()?.map(|k| k as usize),
            norm: self.number()?,
            is_by_score: self.bytes()?.is_some(),
            // A node of an earlier release ends before it.
            has_text_keys: self.bytes().flatten().is_some(),
        })
    }

    fn row(mut self, page: Page) -> Option<Row> {
        let mut row = Row {
            key: self.bytes()??.into(),
            raw_id: if page.with_raw_ids {
                self.number()?
            } else {
                None
            },
            score: self.number()??,
            distance: self.number()?,
            sort_key: match (self.number()?, self.bytes()?) {
                (Some(number), _) => SortKey::Number(number),
                (None, Some(text)) => SortKey::Text(Word::from(text)),
                (None, None) => SortKey::Missing,
            },
            payload: self.bytes()?.map(Vec::from),
            explanation: self.bytes()?.map(Vec::from),
            fields: Vec::new(),
        };
        while !self.0.is_empty() {
            row.fields
                .push((self.bytes()??.into(), self.bytes()?.map(Vec::from)));
        }
        Some(row)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::string::String;
    use reprise_keyspace::data::pace::at_once;

    /// Each hit is its key, its score, its distance and its number to sort by.
    fn part(summary: Summary, hits: &[(&str, f64, f64, f64)]) -> Bytes {
        let (mut out, mut rows) = (Output::default(), Output::default());
        for &(key, score, distance, number) in hits {
            let row = Row {
                key: key.as_bytes().into(),
                raw_id: None,
                score,
                distance: summary.k.map(|_| distance),
                sort_key: SortKey::Number(number),
                payload: None,
                explanation: None,
                fields: Vec::new(),
            };
            write_row(&row, &mut rows);
        }
        reply(&mut out, summary, (hits.len(), rows));
        out.take_back(0).into()
    }

    fn merged(words: &str, parts: &[Bytes]) -> String {
        let words = Vec::from_iter(words.split(' ').map(str::as_bytes));
        let mut out = at_once(merge(
            &words,
            100,
            parts.into(),
            Output::default(),
            Pace::new(5),
        ))
        .unwrap();
        let text = String::from_utf8(out.take_back(0)).unwrap();
        Vec::from_iter(text.lines().filter(|line| !line.starts_with(['*', '$']))).join(" ")
    }

    #[test]
    fn the_nearest_of_all_shards_are_sorted() {
        let summary = Summary {
            total: 2,
            k: Some(2),
            ..Summary::default()
        };
        let parts = [
            part(summary, &[("far", 0.0, 5.0, 9.0), ("a", 0.0, 1.0, 1.0)]),
            part(summary, &[("tied", 0.0, 2.0, 8.0), ("b", 0.0, 2.0, 2.0)]),
        ];
        assert_eq!(merged("q NOCONTENT SORTBY n DESC", &parts), ":2 b a");
    }

    #[test]
    fn scores_are_divided_by_the_highest_of_all_shards() {
        let summary = |norm| Summary {
            total: 10,
            k: None,
            norm,
            is_by_score: true,
            has_text_keys: false,
        };
        let parts = [
            part(summary(Some(2.0)), &[("a", 1.0, 0.0, 0.0)]),
            part(
                summary(Some(8.0)),
                &[("b", 1.0, 0.0, 0.0), ("c", 0.5, 0.0, 0.0)],
            ),
            part(summary(None), &[("d", 0.0, 0.0, 0.0)]),
        ];
        assert_eq!(
            merged("q NOCONTENT WITHSCORES LIMIT 1 2", &parts),
            ":30 c 0.5 a 0.25"
        );
    }
}
