//! The reply of a query with `GROUPBY`.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use reprise_base::resp::Output;
use reprise_keyspace::data::error::Outcome;
use reprise_keyspace::data::pace::Pace;

use super::range_options::{Query, Shown, ShownLabels};
use super::reply;
use crate::index::Name;
use crate::labels::Labels;
use crate::range::{Range, Reader};
use crate::reduce::reduce;
use crate::samples::Samples;
use crate::series::Retained;

/// By the value of the label.
#[derive(Default)]
pub(crate) struct Groups(BTreeMap<Box<[u8]>, Group>);

#[derive(Default)]
struct Group {
    keys: Vec<Name>,
    /// What the query has read of each key.
    members: Vec<Samples>,
}

impl Groups {
    /// Members come in the order of their keys.
    pub(crate) fn add(&mut self, group: &[u8], key: Name, samples: Samples) {
        let Group { keys, members } = self.0.entry(group.into()).or_default();
        keys.push(key);
        members.push(samples);
    }

    pub(crate) async fn reply(self, query: &Query, out: &mut Output, pace: &mut Pace) -> Outcome {
        let Shown::Groups(range, label, reducer) = &query.shown else {
            unreachable!("only such a query has groups");
        };
        let shown = Range {
            reverse: range.reverse,
            count: range.count,
            ..Range::ALL
        };
        let needed = if range.reverse {
            usize::MAX
        } else {
            range.count
        };
        reply::entries(out, self.0.len());
        for (value, Group { keys, members }) in self.0 {
            let (sources, name) = (keys.join(&b","[..]), reducer.name().as_bytes());
            let labels: [(&[u8], &[u8]); 3] = [
                (label, &value),
                (b"__reducer__", name),
                (b"__source__", &sources),
            ];
            // RESP3 has fields for the last two.
            let has_fields = out.resp3 && matches!(query.labels, ShownLabels::All);
            let labels = Labels::from_iter(labels.into_iter().take(if has_fields { 1 } else { 3 }));
            let fields = if out.resp3 { 4 } else { 2 };
            reply::entry(out, &[label, &b"="[..], &value].concat(), fields);
            reply::labels(out, &labels, &query.labels);
            if out.resp3 {
                reply::named_list(out, "reducers", [name].into_iter());
                reply::named_list(out, "sources", keys.iter().map(|key| &**key));
            }
            let samples = &reduce(&members, *reducer, needed, pace).await;
            let series = (Retained { samples, oldest: 0 }, None);
            reply::range(out, &mut Reader::default(), series, &shown, pace).await?;
            for (member, _key) in members.into_iter().zip(keys) {
                pace.spend(4 * member.stored_chunks()).await;
            }
        }
        Ok(())
    }
}
