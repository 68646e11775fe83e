//! A hit with all that is replied of it, and the reply in RESP2 and RESP3.

use alloc::rc::Rc;
use alloc::vec::Vec;

use reprise_base::resp::Output;
use reprise_keyspace::data::pace::BYTES_PER_UNIT;
use reprise_value::number::write_f64;

use super::content::Fields;
use super::options::Page;
use super::rank::SortKey;

#[derive(Debug, PartialEq)]
pub(super) struct Row {
    pub key: Rc<[u8]>,
    /// For WITHRAWIDS: the document's number on its node, from 1.
    pub raw_id: Option<f64>,
    pub score: f64,
    /// The distance that KNN has found.
    pub distance: Option<f64>,
    pub sort_key: SortKey,
    pub payload: Option<Vec<u8>>,
    /// A value that is the same in RESP2 and RESP3.
    pub explanation: Option<Vec<u8>>,
    pub fields: Fields,
}

impl Row {
    /// The work of copying it.
    pub(crate) fn units(&self) -> usize {
        let fields = self
            .fields
            .iter()
            .map(|(name, value)| name.len() + value.as_ref().map_or(0, Vec::len));
        let others = [&self.payload, &self.explanation]
            .into_iter()
            .flatten()
            .map(Vec::len);
        let bytes = self.key.len() + fields.chain(others).sum::<usize>();
        8 + 2 * self.fields.len() + bytes / BYTES_PER_UNIT
    }

    pub(crate) fn reply(&self, page: Page, out: &mut Output) {
        let name = |out: &mut Output, name| {
            if out.resp3 {
                out.simple(name);
            }
        };
        if out.resp3 {
            out.map(values_of_row(page) + 1);
        }
        name(out, "id");
        out.bulk(&self.key);
        if page.with_raw_ids {
            name(out, "raw_id");
            out.int(self.raw_id.unwrap_or(0.0) as i64);
        }
        if page.with_scores {
            name(out, "score");
            self.reply_score(out);
        }
        if page.with_payloads {
            name(out, "payload");
            optional(out, self.payload.as_deref());
        }
        if page.with_sort_keys {
            name(out, "sortkey");
            optional(out, self.sort_key_text(page).as_deref());
        }
        if page.with_content {
            name(out, "extra_attributes");
            out.map(self.fields.len());
            for (name, value) in &self.fields {
                out.bulk(name);
                optional(out, value.as_deref());
            }
        }
        if out.resp3 {
            out.simple("values");
            out.array(0);
        }
    }

    fn reply_score(&self, out: &mut Output) {
        let Some(explanation) = &self.explanation else {
            return out.double(self.score);
        };
        out.array(2);
        out.double(self.score);
        out.raw(explanation);
    }

    fn sort_key_text(&self, page: Page) -> Option<Vec<u8>> {
        match &self.sort_key {
            SortKey::Missing => None,
            SortKey::Number(number) => {
                let mut text = Vec::from(if page.has_text_keys { b"$" } else { b"#" });
                write_f64(&mut text, *number);
                Some(text)
            }
            SortKey::Text(text) => Some([b"$", &text[..]].concat()),
        }
    }
}

/// The whole reply, around `len` rows.
pub(super) fn reply(out: &mut Output, page: Page, total: usize, (len, rows): (usize, Output)) {
    if !out.resp3 {
        out.array(1 + len * values_of_row(page));
        out.int(total as i64);
        return out.append(rows);
    }
    out.map(5);
    out.simple("attributes");
    out.array(0);
    out.simple("format");
    out.simple("STRING");
    out.simple("results");
    out.array(len);
    out.append(rows);
    out.simple("total_results");
    out.int(total as i64);
    out.simple("warning");
    out.array(0);
}

fn values_of_row(page: Page) -> usize {
    let options = [
        page.with_raw_ids,
        page.with_scores,
        page.with_payloads,
        page.with_sort_keys,
        page.with_content,
    ];
    1 + options.into_iter().map(usize::from).sum::<usize>()
}

fn optional(out: &mut Output, bytes: Option<&[u8]>) {
    match bytes {
        Some(bytes) => out.bulk(bytes),
        None => out.null(),
    }
}
