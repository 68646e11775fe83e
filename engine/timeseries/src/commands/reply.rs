//! The pieces of replies, in RESP2 and RESP3.

use reprise_base::resp::Output;
use reprise_keyspace::data::error::CommandError;
use reprise_keyspace::data::pace::Pace;

use super::range_options::ShownLabels;
use crate::labels::Labels;
use crate::number::ValueText;
use crate::range::{Range, Reader};
use crate::samples::Sample;
use crate::series::Retained;

/// A time with its values.
pub(crate) fn row(out: &mut Output, time: u64, values: &[f64]) {
    out.array(1 + values.len());
    out.int(time.min(i64::MAX as u64) as i64);
    values.iter().for_each(|it| value(out, *it));
}

#[inline]
pub(crate) fn value(out: &mut Output, value: f64) {
    if out.resp3 {
        out.double(value);
    } else {
        out.raw(b"+");
        out.raw(&ValueText::new(value));
        out.raw(b"\r\n");
    }
}

pub(crate) fn sample(out: &mut Output, sample: Option<Sample>) {
    match sample {
        Some(Sample { time, value }) => row(out, time, &[value]),
        None => out.array(0),
    }
}

/// The rows of a range; returns their number. See [`Reader::read`].
pub(crate) async fn range(
    out: &mut Output,
    reader: &mut Reader,
    series: (Retained<'_>, Option<Sample>),
    range: &Range,
    pace: &mut Pace,
) -> Result<usize, CommandError> {
    let mut rows = out.blank();
    let show = |time, values: &[f64]| row(&mut rows, time, values);
    let count = reader.read(series, range, pace, show).await?;
    out.array(count);
    out.append(rows);
    Ok(count)
}

/// The header of a map, which in RESP2 is an array with an element for each entry.
pub(crate) fn entries(out: &mut Output, len: usize) {
    if out.resp3 {
        out.map(len)
    } else {
        out.array(len)
    }
}

/// Begins an entry after [`entries`], with `fields` fields behind its name.
pub(crate) fn entry(out: &mut Output, name: &[u8], fields: usize) {
    if out.resp3 {
        out.bulk(name);
        out.array(fields);
    } else {
        out.array(1 + fields);
        out.bulk(name);
    }
}

pub(crate) fn labels(out: &mut Output, labels: &Labels, shown: &ShownLabels) {
    match shown {
        ShownLabels::None => entries(out, 0),
        ShownLabels::All => {
            entries(out, labels.iter().count());
            (labels.iter()).for_each(|(name, value)| label(out, name, Some(value)));
        }
        ShownLabels::Selected(names) => {
            entries(out, names.len());
            for asked in names {
                match labels
                    .iter()
                    .find(|(name, _)| name.eq_ignore_ascii_case(asked))
                {
                    Some((name, value)) => label(out, name, Some(value)),
                    None => label(out, asked, None),
                }
            }
        }
    }
}

fn label(out: &mut Output, name: &[u8], value: Option<&[u8]>) {
    if !out.resp3 {
        out.array(2);
    }
    out.bulk(name);
    match value {
        Some(value) => out.bulk(value),
        None => out.null(),
    }
}

/// A map with one entry, whose value is a list.
pub(crate) fn named_list<'a>(
    out: &mut Output,
    name: &str,
    items: impl ExactSizeIterator<Item = &'a [u8]>,
) {
    out.map(1);
    out.bulk(name.as_bytes());
    out.bulks(items);
}
