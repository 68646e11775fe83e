//! The rows that an aggregation has made, and their replies.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use reprise_base::resp::Output;
use reprise_keyspace::data::pace::Pace;

use super::held::{Row, free, memory_of, spend};
use super::plan::{Column, shown_values};
use crate::expression::{Value, exact_number_text, number_text};

#[derive(Default)]
pub(crate) struct Results {
    pub columns: Vec<Column>,
    /// With WITHSORTKEYS: the slot by which the rows are sorted, if any.
    pub sort_key: Option<Option<usize>>,
    /// The rows that have not been replied yet.
    pub rows: VecDeque<Row>,
    /// How many there would be without limits.
    pub total: usize,
    /// The memory of the rows.
    pub memory: usize,
}

impl Results {
    /// Replies up to `most` rows as FT.AGGREGATE does.
    pub(crate) async fn reply(&mut self, most: usize, out: &mut Output, pace: &mut Pace) {
        let count = most.min(self.rows.len());
        let values = 1 + usize::from(self.sort_key.is_some());
        if !out.resp3 {
            out.array(1 + count * values);
            out.int(self.total as i64);
            for _ in 0..count {
                self.reply_sort_key(out);
                self.reply_row(out, pace).await;
            }
            return;
        }
        out.map(5);
        out.simple("attributes");
        out.array(0);
        out.simple("format");
        out.simple("STRING");
        out.simple("results");
        out.array(count);
        for _ in 0..count {
            out.map(1 + values);
            self.reply_sort_key(out);
            out.simple("extra_attributes");
            self.reply_row(out, pace).await;
            out.simple("values");
            out.array(0);
        }
        out.simple("total_results");
        out.int(self.total as i64);
        out.simple("warning");
        out.array(0);
    }

    /// Replies that of the next row, if it is asked for.
    fn reply_sort_key(&self, out: &mut Output) {
        let Some(slot) = self.sort_key else { return };
        if out.resp3 {
            out.simple("sortkey");
        }
        match slot.map(|slot| &self.rows[0][slot]) {
            Some(Value::Number(number)) => {
                out.bulk(&[b"#", &exact_number_text(*number)[..]].concat())
            }
            Some(Value::Text(text)) => out.bulk(&[b"$", &text[..]].concat()),
            _ => out.null(),
        }
    }

    /// Replies the next row as a map.
    pub(crate) async fn reply_row(&mut self, out: &mut Output, pace: &mut Pace) {
        let row = self.pop().unwrap_or_default();
        let mut count = 0;
        for _ in shown_values(&self.columns, &row) {
            count += 1;
            pace.spend(1 + self.columns.len() / 4).await;
        }
        out.map(count);
        let pairs = (self.columns.iter()).flat_map(|it| {
            it.shown_values(&self.columns, &row)
                .map(move |pair| (pair, it))
        });
        for ((name, whole), column) in pairs {
            for value in [name].into_iter().chain(whole.walk()) {
                let start = out.position();
                match value {
                    Value::Number(number) if column.is_exact => {
                        out.bulk(&exact_number_text(*number))
                    }
                    Value::Number(number) => out.bulk(&number_text(*number)),
                    Value::Text(text) if column.is_reply() && core::ptr::eq(value, whole) => {
                        out.raw(text)
                    }
                    Value::Text(text) => out.bulk(text),
                    Value::List(list) if list.is_map => out.map(list.items.len() / 2),
                    Value::List(list) => out.array(list.items.len()),
                    Value::Null | Value::Missing => out.null(),
                }
                spend(pace, 4, (out.position() - start) as usize).await;
            }
        }
        free(row, pace).await;
    }

    pub(crate) fn pop(&mut self) -> Option<Row> {
        let row = self.rows.pop_front()?;
        self.memory -= memory_of(&row);
        Some(row)
    }
}
