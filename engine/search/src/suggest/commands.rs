//! FT.SUGADD, FT.SUGDEL, FT.SUGGET and FT.SUGLEN.

use reprise_base::resp::Output;
use reprise_keyspace::data::collection::{self, delete_if_empty, edit, find, read};
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::long;
use reprise_keyspace::data::pace::{LOOKUP, Pace};
use reprise_value::number::parse_f64;

use super::{Suggestion, Suggestions, name_of};
use crate::text::folded;
use crate::words::{OUT_OF_BOUNDS, Words, bad_arguments};

const TEXT_BYTES_MAX: usize = 1024;

/// TRIM drops the suggestions whose scores are this many times below the best.
const TRIM_FACTOR: f32 = 10.0;

const INVALID_SCORE: CommandError = CommandError::fixed("ERR invalid score");
const TOO_LONG: CommandError = CommandError::fixed("ERR a suggestion has at most 1024 bytes");

/// `FT.SUGADD key text score [INCR] [PAYLOAD payload]`
pub(crate) fn add(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (words, mut increments, mut payload) = (&mut Words(&args[4..]), false, None);
    while !words.is_empty() {
        if words.take("INCR") {
            increments = true;
        } else if words.take("PAYLOAD") {
            payload = Some(words.value("PAYLOAD")?).filter(|it| !it.is_empty());
        } else {
            return Err(words.unknown());
        }
    }
    let mut score = parse_f64(args[3]).ok_or(INVALID_SCORE)? as f32;
    if args[2].len() > TEXT_BYTES_MAX {
        return Err(TOO_LONG);
    }
    let (key, name) = (d.first_key(args[1]), name_of(args[2]));
    let found = find::<Suggestions>(d, key)?;
    let all = found
        .map(|place| collection::of::<Suggestions>(d.value(place)))
        .transpose()?;
    let old = all.and_then(|it| it.all.get(&name));
    score += old.filter(|_| increments).map_or(0.0, |old| old.score);
    if score.is_nan() {
        return Err(INVALID_SCORE);
    }
    let payload = payload.map(Into::into).or_else(|| old?.payload.clone());
    let len = match args[2] {
        // As in Redis, the empty text is ignored.
        [] => all.map_or(0, |it| it.all.len()),
        _ => edit(d, key, found, |all: &mut Suggestions| {
            all.put(name, Suggestion { score, payload });
            all.all.len()
        }),
    };
    d.out.int(len as i64);
    Ok(())
}

/// `FT.SUGDEL key text`
pub(crate) fn delete(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (key, name) = (d.first_key(args[1]), name_of(args[2]));
    let has_it =
        |value| collection::of(value).is_ok_and(|it: &Suggestions| it.all.get(&name).is_some());
    let found = find::<Suggestions>(d, key)?.filter(|place| has_it(d.value(*place)));
    if let Some(place) = found {
        edit(d, key, found, |all: &mut Suggestions| all.remove(&name));
        delete_if_empty::<Suggestions>(d, key, place);
    }
    d.out.int(found.is_some().into());
    Ok(())
}

/// `FT.SUGLEN key`
pub(crate) fn len(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let reading = read::<Suggestions>(d, args[1])?;
    (reading.out).int(reading.value.map_or(0, |it| it.all.len() as i64));
    Ok(())
}

/// `FT.SUGGET key prefix [FUZZY] [WITHSCORES] [WITHPAYLOADS] [MAX count] [TRIM] [OPTIMIZE]`
pub(crate) fn get(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let options = Options::parse(&mut Words(&args[3..]))?;
    if args[2].len() > TEXT_BYTES_MAX {
        return Err(TOO_LONG);
    }
    if read::<Suggestions>(d, args[1])?.value.is_none() {
        d.out.array(0);
        return Ok(());
    }
    let prefix = folded(args[2]);
    long::reply_from(d, args[1], async move |all: &Suggestions, out, pace| {
        options.reply(all, &prefix, out, pace).await;
    })
}

#[derive(Default)]
struct Options {
    is_fuzzy: bool,
    with_scores: bool,
    with_payloads: bool,
    trims: bool,
    most: usize,
}

impl Options {
    fn parse(words: &mut Words<'_>) -> Result<Options, CommandError> {
        let mut options = Options {
            most: 5,
            ..Options::default()
        };
        while !words.is_empty() {
            if words.take("FUZZY") {
                options.is_fuzzy = true;
            } else if words.take("WITHSCORES") {
                options.with_scores = true;
            } else if words.take("WITHPAYLOADS") {
                options.with_payloads = true;
            } else if words.take("TRIM") {
                options.trims = true;
            } else if words.take("MAX") {
                options.most = words.count("MAX")?;
            } else if !words.take("OPTIMIZE") {
                return Err(words.unknown());
            }
        }
        match options.most {
            0 => Err(bad_arguments("MAX", OUT_OF_BOUNDS)),
            _ => Ok(options),
        }
    }

    async fn reply(&self, all: &Suggestions, prefix: &[u8], out: &mut Output, pace: &mut Pace) {
        let mut best = all.complete(prefix, self.is_fuzzy, self.most, pace).await;
        let top = best.values().next().map_or(0.0, |(score, _)| *score);
        while self.trims
            && top > 0.0
            && best
                .values()
                .next_back()
                .is_some_and(|last| last.0 < top / TRIM_FACTOR)
        {
            best.pop_last();
            pace.spend(LOOKUP).await;
        }
        out.array(
            best.len() * (1 + usize::from(self.with_scores) + usize::from(self.with_payloads)),
        );
        let (count, best) = (best.len(), best.into_iter());
        pace.reply_each(
            out,
            count,
            best,
            |out, ((_, (_, text)), (score, suggestion))| {
                out.bulk(text);
                if self.with_scores {
                    out.double(score.into());
                }
                match &suggestion.payload {
                    _ if !self.with_payloads => {}
                    Some(payload) => out.bulk(payload),
                    None => out.null(),
                }
            },
        )
        .await;
    }
}
