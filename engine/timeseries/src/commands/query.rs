//! The commands that find their series by labels. For a whole cluster, see [`merge`](super::merge).

use alloc::vec::Vec;

use reprise_base::acl::KeyRights;
use reprise_base::resp::Output;
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::Outcome;
use reprise_keyspace::data::pace::{BYTES_PER_UNIT, LOOKUP, Pace};
use reprise_keyspace::module::query::{self, Finder, Scope};
use reprise_keyspace::store::{Collection, Object};

use super::groups::Groups;
use super::links::latest_of;
use super::merge::Part;
use super::range_options::{Query, Shown};
use super::reply;
use crate::index::{LabelIndex, Name, NameSet, Search};
use crate::range::{Range, Reader};
use crate::samples::{Capacity, Sample, Samples};
use crate::series::Series;

/// `TS.QUERYINDEX`, `TS.QUERYLABELS`, `TS.MGET`, `TS.MRANGE` and `TS.MREVRANGE`. <https://redis.io/commands/ts.mrange/>
pub(crate) fn query(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (scope, query) = (Scope::take(d), Query::parse(args)?);
    let rights = d.key_rights(args);
    let index: LabelIndex = d.keyspace.store.index(d.db).cloned().unwrap_or_default();
    let is_series = |value: &Object| Series::of(value).is_some();
    let reader = Reader::within(d.allowance_to_reply());
    query::reply(d, is_series, async move |finder, out, pace| {
        let mut search = Search::new(index, &query.filter, pace).await;
        let mut results = Results::new(&query, &scope, &rights, reader, out);
        let outcome = results.collect(&mut search, finder, pace).await;
        search.end(pace).await;
        outcome?;
        results.reply(out, pace).await
    })
}

/// The header of a reply with `len` entries.
pub(crate) fn begin_reply(out: &mut Output, shown: &Shown, len: usize) {
    match shown {
        Shown::Key => out.set(len),
        _ => reply::entries(out, len),
    }
}

/// The reply of `TS.QUERYLABELS`.
pub(crate) async fn reply_labels(out: &mut Output, mut labels: NameSet, pace: &mut Pace) {
    out.set(labels.len());
    labels.drain(pace, |label| out.bulk(label)).await;
}

/// What a query has found so far.
struct Results<'a> {
    query: &'a Query,
    scope: &'a Scope,
    rights: &'a KeyRights,
    reader: Reader,
    /// For a client: the entries and their number, or the members of groups.
    entries: Output,
    len: usize,
    groups: Groups,
    /// The names or values of labels.
    labels: NameSet,
    /// For another node.
    part: Part,
}

impl<'a> Results<'a> {
    fn new(
        query: &'a Query,
        scope: &'a Scope,
        rights: &'a KeyRights,
        reader: Reader,
        out: &Output,
    ) -> Results<'a> {
        Results {
            query,
            scope,
            rights,
            reader,
            entries: out.blank(),
            len: 0,
            groups: Groups::default(),
            labels: NameSet::default(),
            part: Part::default(),
        }
    }

    async fn collect(&mut self, search: &mut Search, finder: &Finder, pace: &mut Pace) -> Outcome {
        loop {
            let mut keys = Vec::new();
            while keys.len() < Finder::batch(pace)
                && let Some(key) = search.next(pace).await
            {
                let counts = self.rights.may_read(&key) && self.scope.includes(&key);
                keys.extend(counts.then_some(key));
            }
            if keys.is_empty() {
                return Ok(());
            }
            let values = finder.values(&keys, pace).await;
            let latest = self.latest(&keys, &values, finder, pace).await;
            for (at, (key, value)) in keys.into_iter().zip(values).enumerate() {
                let Some(value) = value else { continue };
                let series = Series::of(&value).expect("only series are wanted");
                let compared = series.labels.bytes().len() / BYTES_PER_UNIT + 1;
                pace.spend(self.query.filter.len() * compared).await;
                if self.query.filter.accepts(&series.labels) {
                    self.add(key, series, latest.get(at).copied().flatten(), pace)
                        .await?;
                }
                pace.free(value).await;
            }
        }
    }

    /// With `LATEST`, the open bucket of each of these series.
    async fn latest(
        &self,
        keys: &[Name],
        values: &[Option<Object>],
        finder: &Finder,
        pace: &mut Pace,
    ) -> Vec<Option<Sample>> {
        if !self.query.latest {
            return Vec::new();
        }
        let sources = values
            .iter()
            .map(|value| Series::of(value.as_ref()?)?.source())
            .map(|source| source.filter(|name| self.rights.may_read(name)));
        let names = Vec::from_iter(sources.clone().flatten().cloned());
        let mut found = finder.values(&names, pace).await.into_iter();
        let of_key = |(key, source): (&Name, Option<&Name>)| {
            let source = source.and_then(|_| found.next()?)?;
            latest_of(Series::of(&source)?, key)
        };
        keys.iter().zip(sources).map(of_key).collect()
    }

    async fn add(
        &mut self,
        key: Name,
        series: &Series,
        latest: Option<Sample>,
        pace: &mut Pace,
    ) -> Outcome {
        let (out, retained) = (&mut self.entries, (series.retained(), latest));
        let start = out.position();
        match &self.query.shown {
            Shown::Key => out.bulk(&key),
            Shown::Labels(wanted) => {
                for (name, value) in series.labels.iter() {
                    match wanted {
                        None => _ = self.labels.add(name, pace).await,
                        Some(wanted) if **wanted == *name => _ = self.labels.add(value, pace).await,
                        Some(_) => pace.spend(1).await,
                    }
                }
                return Ok(());
            }
            Shown::LastSample => {
                reply::entry(out, &key, 2);
                reply::labels(out, &series.labels, &self.query.labels);
                reply::sample(out, latest.or(series.samples.last()));
            }
            Shown::Range(range) => {
                reply::entry(out, &key, 2 + usize::from(out.resp3));
                reply::labels(out, &series.labels, &self.query.labels);
                if out.resp3 {
                    let all = (range.aggregation.as_ref()).map_or(&[][..], |it| &it.aggregators);
                    reply::named_list(
                        out,
                        "aggregators",
                        all.iter().map(|it| it.name().as_bytes()),
                    );
                }
                let rows = reply::range(out, &mut self.reader, retained, range, pace).await?;
                if rows == 0 && self.query.excludes_empty {
                    out.truncate(start);
                    pace.spend_on(LOOKUP, series.labels.bytes()).await;
                    return Ok(());
                }
            }
            Shown::Groups(range, label, _) => {
                let Some((_, group)) = series.labels.iter().find(|(name, _)| **name == **label)
                else {
                    return Ok(());
                };
                let mut samples = Samples::default();
                let show = |time, values: &[f64]| {
                    samples.put(
                        Sample {
                            time,
                            value: values[0],
                        },
                        Capacity::LARGEST,
                    )
                };
                self.reader
                    .read(retained, &member_range(range), pace, show)
                    .await?;
                match self.scope.is_part {
                    true => self.part.add_member(&key, group, &samples, pace).await,
                    false => self.groups.add(group, key, samples),
                }
                return Ok(());
            }
        }
        self.len += 1;
        let bytes = (out.position() - start) as usize;
        if self.scope.is_part {
            let blank = out.blank();
            self.part.add_entry(&key, core::mem::replace(out, blank));
        }
        // (The rows of a range are counted already.)
        let own_bytes = bytes.min(key.len() + series.labels.bytes().len());
        pace.spend(LOOKUP + own_bytes / BYTES_PER_UNIT).await;
        Ok(())
    }

    async fn reply(mut self, out: &mut Output, pace: &mut Pace) -> Outcome {
        if self.scope.is_part {
            let add = |label: &[u8]| self.part.add_entry(label, out.blank());
            self.labels.drain(pace, add).await;
            self.part.reply(out);
        } else if let Shown::Labels(_) = self.query.shown {
            reply_labels(out, self.labels, pace).await;
        } else if let Shown::Groups(..) = self.query.shown {
            self.groups.reply(self.query, out, pace).await?;
        } else {
            begin_reply(out, &self.query.shown, self.len);
            out.append(self.entries);
        }
        Ok(())
    }
}

/// What a group needs of a member. As in Redis, members are read forwards, and only the result is reversed. One sample beyond
/// the count keeps the order in which the others are reduced.
fn member_range(range: &Range) -> Range {
    Range {
        reverse: false,
        count: if range.reverse {
            usize::MAX
        } else {
            range.count.saturating_add(1)
        },
        ..range.clone()
    }
}
