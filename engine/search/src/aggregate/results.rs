//! The rows that an aggregation has made, and their replies.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use reprise_base::resp::Output;
use reprise_keyspace::data::pace::Pace;

use super::held::{Row, free, memory_of, spend};
use super::plan::{Column, shown_values};
use crate::expression::{Value, number_text};

#[derive(Default)]
pub(crate) struct Results {
    pub columns: Vec<Column>,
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
        if !out.resp3 {
            out.array(1 + count);
            out.int(self.total as i64);
            for _ in 0..count {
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
            out.map(2);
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

    /// Replies the next row as a map.
    pub(crate) async fn reply_row(&mut self, out: &mut Output, pace: &mut Pace) {
        let row = self.pop().unwrap_or_default();
        let mut count = 0;
        for _ in shown_values(&self.columns, &row) {
            count += 1;
            pace.spend(1 + self.columns.len() / 4).await;
        }
        out.map(count);
        for (name, value) in shown_values(&self.columns, &row) {
            for value in [name].into_iter().chain(value.walk()) {
                let start = out.position();
                match value {
                    Value::Number(number) => out.bulk(&number_text(*number)),
                    Value::Text(text) => out.bulk(text),
                    Value::List(list) if list.is_map => out.map(list.items.len() / 2),
                    Value::List(list) => out.array(list.items.len()),
                    Value::Null => out.null(),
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
