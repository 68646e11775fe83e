//! Creates and deletes compaction rules.

use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::Outcome;
use reprise_keyspace::data::options::wrong_arity;

use super::links::{change, cut_dead_links, live_rules, live_source, look_up_linked};
use super::range_options::parse_aggregators;
use super::words::{Words, error, parse_time};
use super::{find_to_write, notify, series_at};
use crate::buckets::Buckets;
use crate::rule::Rule;

/// `TS.CREATERULE source destination AGGREGATION aggregator duration [alignment]`. <https://redis.io/commands/ts.createrule/>
pub(crate) fn createrule(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let words = Words::new(args, 3).after("AGGREGATION");
    let words = words.filter(|_| (6..=7).contains(&args.len()));
    let (aggregators, duration) = parse_aggregators(words.ok_or_else(|| wrong_arity(args))?)?;
    let alignment = args.get(6).map_or(Some(0), |word| parse_time(word));
    let alignment = alignment.ok_or(error!("Couldn't parse alignTimestamp"))?;
    let [aggregator] = aggregators[..] else {
        return Err(error!("CREATERULE requires exactly one aggregation type"));
    };
    let (source, destination) = (args[1], args[2]);
    if source == destination {
        return Err(error!(
            "the source key and destination key should be different"
        ));
    }
    look_up_linked(d, source);
    look_up_linked(d, destination);
    let place = find_to_write(d, d.first_key(source))?;
    if live_source(d, source, series_at(d, place)).is_some() {
        return Err(error!("the source key already has a source rule"));
    }
    let place = find_to_write(d, d.key(destination))?;
    if live_rules(d, destination, series_at(d, place))
        .next()
        .is_some()
    {
        return Err(error!("the destination key already has a dst rule"));
    }
    if live_source(d, destination, series_at(d, place)).is_some() {
        return Err(error!("the destination key already has a src rule"));
    }
    cut_dead_links(d, source, source);
    cut_dead_links(d, destination, destination);
    let rule = Rule::new(
        destination,
        aggregator,
        Buckets {
            duration,
            alignment,
        },
    );
    change(d, source, |series| {
        series.change_links(|links| links.rules.push(rule))
    });
    change(d, destination, |series| {
        series.change_links(|links| links.source = Some(source.into()));
    });
    notify(d, "ts.createrule:src", source);
    notify(d, "ts.createrule:dest", destination);
    d.out.ok();
    Ok(())
}

/// `TS.DELETERULE source destination`. <https://redis.io/commands/ts.deleterule/>
pub(crate) fn deleterule(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (source, destination) = (args[1], args[2]);
    look_up_linked(d, source);
    let place = find_to_write(d, d.first_key(source))?;
    let is_meant = |rule: &Rule| *rule.destination == *destination;
    if !live_rules(d, source, series_at(d, place)).any(is_meant) {
        return Err(error!("compaction rule does not exist"));
    }
    change(d, source, |series| {
        series.change_links(|links| links.rules.retain(|rule| !is_meant(rule)));
    });
    change(d, destination, |series| {
        series.change_links(|links| links.source = None)
    });
    notify(d, "ts.deleterule:src", source);
    notify(d, "ts.deleterule:dest", destination);
    d.out.ok();
    Ok(())
}
