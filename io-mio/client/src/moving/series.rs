//! The compaction rules of time series, which DUMP leaves out.

use super::side::Side;
use super::{Outcome, Words, quoted};
use crate::resp::Value;
use crate::slot;
use std::collections::{BTreeSet, HashSet};

/// The reply of TYPE.
pub(super) const TYPE: &str = "TSDB-TYPE";

/// What TS.INFO tells of a series.
#[derive(Default)]
struct Links {
    source: Option<Vec<u8>>,
    /// Each with its destination, and the words after `AGGREGATION`.
    rules: Vec<(Vec<u8>, Words)>,
}

/// Sources, with all their destinations.
pub(super) struct Families {
    /// The sources come first: a destination that is read after its source is gone has all that this has written to it.
    pub keys: Vec<Vec<u8>>,
    sources: Vec<(Vec<u8>, Links)>,
}

/// Those of the keys that are series.
pub(super) fn among(side: &mut Side, keys: Vec<Vec<u8>>) -> Outcome<Vec<Vec<u8>>> {
    (keys.iter()).for_each(|key| side.send(key, &[b"TYPE", &key[..]]));
    let types = keys.into_iter().zip(side.replies()?);
    let series = types.filter(|(_, name)| name.bytes() == Some(TYPE.as_bytes()));
    Ok(series.map(|(key, _)| key).collect())
}

/// Those of the keys that are at either end of a rule, and the other ends.
pub(super) fn linked(side: &mut Side, keys: &[Vec<u8>]) -> Outcome<Vec<Vec<u8>>> {
    let mut all = Vec::new();
    for (key, links) in keys.iter().zip(links_of(side, keys)?) {
        for other in links
            .rules
            .into_iter()
            .map(|rule| rule.0)
            .chain(links.source)
        {
            all.extend([key.clone(), other]);
        }
    }
    Ok(all)
}

impl Families {
    /// Those to which these keys belong now.
    pub(super) fn of(source: &mut Side, keys: &[Vec<u8>]) -> Outcome<Families> {
        let mut members = BTreeSet::from_iter(keys.iter().cloned());
        let links = links_of(source, &Vec::from_iter(members.iter().cloned()))?;
        members.extend(links.into_iter().filter_map(|it| it.source));
        let members = Vec::from_iter(members);
        let links = members.iter().cloned().zip(links_of(source, &members)?);
        let sources = Vec::from_iter(links.filter(|(_, links)| !links.rules.is_empty()));
        let destinations = sources
            .iter()
            .flat_map(|it| &it.1.rules)
            .map(|rule| &rule.0);
        let all = (sources.iter().map(|it| &it.0)).chain(destinations);
        let mut seen = HashSet::new();
        let keys = all.chain(&members).filter(|key| seen.insert(*key));
        let keys = keys.cloned().collect();
        Ok(Families { keys, sources })
    }

    /// Fails if the target cannot have one of the rules.
    pub(super) fn check_slots(&self, target: &Side) -> Result<(), String> {
        for (source, links) in self.sources.iter().filter(|_| target.topology.is_cluster()) {
            let mut destinations = links.rules.iter().map(|rule| &rule.0);
            if let Some(other) = destinations.find(|it| slot::of_key(it) != slot::of_key(source)) {
                return Err(format!(
                    "The compaction rule from {} to {} needs both in one slot: rename them with a common {{tag}}",
                    quoted(source),
                    quoted(other)
                ));
            }
        }
        Ok(())
    }

    /// Makes the rules among the `present` keys, which have just been restored.
    pub(super) fn link(&self, target: &mut Side, present: &[Vec<u8>]) -> Outcome {
        let present: HashSet<&Vec<u8>> = present.iter().collect();
        let sources = Vec::from_iter(self.sources.iter().filter(|it| present.contains(&it.0)));
        for (source, links) in &sources {
            for (destination, rule) in links.rules.iter().filter(|it| present.contains(&it.0)) {
                let mut words: Vec<&[u8]> =
                    vec![b"TS.CREATERULE", source, destination, b"AGGREGATION"];
                words.extend(rule.iter().map(Vec::as_slice));
                target.send(source, &words);
            }
        }
        if let Some(why) = target.attempts()?.into_iter().find_map(Result::err) {
            return Err(format!("A compaction rule could not be made: {why}").into());
        }
        // A new rule knows no earlier samples. Writing the last one again makes it aggregate their bucket.
        (sources.iter()).for_each(|(key, _)| target.send(key, &[b"TS.GET", &key[..]]));
        for ((key, _), last) in sources.iter().zip(target.attempts()?) {
            if let Some([time, value]) = last.as_ref().ok().and_then(Value::items) {
                let (time, value) = (word(time), word(value));
                let words: [&[u8]; 6] = [b"TS.ADD", key, &time, &value, b"ON_DUPLICATE", b"FIRST"];
                target.send(key, &words);
            }
        }
        target.replies().map(drop)
    }
}

/// A key that is no series has none.
fn links_of(side: &mut Side, keys: &[Vec<u8>]) -> Outcome<Vec<Links>> {
    (keys.iter()).for_each(|key| side.send(key, &[b"TS.INFO", &key[..]]));
    let rule = |rule: &Value| match rule.items()? {
        [destination, duration, aggregator, alignment @ ..] => {
            let words = [aggregator, duration].into_iter().chain(alignment);
            Some((word(destination), words.map(word).collect()))
        }
        _ => None,
    };
    let links = |info: Value| Links {
        source: (info.field("sourceKey")).and_then(|key| Some(key.bytes()?.to_vec())),
        rules: (info
            .field("rules")
            .and_then(Value::items)
            .into_iter()
            .flatten())
        .filter_map(rule)
        .collect(),
    };
    let replies = side.attempts()?.into_iter().map(|reply| match reply {
        Err(why) if why.starts_with("NOPERM") => Err(super::Failure::Fatal(why)),
        reply => Ok(reply.map(links).unwrap_or_default()),
    });
    replies.collect()
}

fn word(value: &Value) -> Vec<u8> {
    match value {
        Value::Integer(number) => number.to_string().into(),
        other => other.bytes().unwrap_or_default().to_vec(),
    }
}
