//! Commands that reply values.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::keys::ParsedKeys;
use reprise_keyspace::data::options::wrong_arity;
use reprise_keyspace::store::Place;
use smallvec::SmallVec;

use super::call::{Call, Selected, Slot};
use super::errors::{FORMAT_IN_RESP2, NO_PATH, REPLY_FORMAT};
use super::reply::{Format, Nesting, Shown};
use super::run;
use crate::format::print::{self, ShortText, Sink, Style};
use crate::path::{is_legacy, simple};
use crate::value::{Value, View};

/// The most bytes of INDENT, NEWLINE or SPACE. A line with all its indents is written in one step.
const SPACING_MAX: usize = 1024;

/// The options of JSON.GET, which may be anywhere among its paths.
struct Options<'a> {
    paths: SmallVec<&'a [u8], 2>,
    style: Style<'a>,
    format: Format,
}

#[derive(Clone, Copy)]
enum Keyword {
    Format,
    Indent,
    Newline,
    NoEscape,
    Space,
}

impl Keyword {
    #[inline]
    fn named(word: &[u8]) -> Option<Keyword> {
        const ALL: [(&str, Keyword); 5] = [
            ("format", Keyword::Format),
            ("indent", Keyword::Indent),
            ("newline", Keyword::Newline),
            ("noescape", Keyword::NoEscape),
            ("space", Keyword::Space),
        ];
        word.first().filter(|first| first.is_ascii_alphabetic())?;
        (ALL.iter()
            .find(|it| word.eq_ignore_ascii_case(it.0.as_bytes())))
        .map(|it| it.1)
    }
}

impl<'a> Options<'a> {
    fn parse(args: &[&'a [u8]], is_resp3: bool) -> Result<Options<'a>, CommandError> {
        let (mut paths, mut style, mut format) =
            (SmallVec::new(), Style::default(), Format::String);
        let mut words = args[2..].iter().copied();
        while let Some(word) = words.next() {
            let mut value = || match words.next() {
                Some(value) if value.len() <= SPACING_MAX => Ok(value),
                Some(_) => Err(CommandError::fixed(
                    "ERR the value of an option is too long",
                )),
                None => Err(wrong_arity(args)),
            };
            match Keyword::named(word) {
                None => paths.push(word),
                Some(Keyword::Format) if !is_resp3 && paths.is_empty() => {
                    return Err(FORMAT_IN_RESP2);
                }
                Some(Keyword::Format) => match Format::named(value()?)? {
                    Format::Strings => return Err(REPLY_FORMAT),
                    chosen => format = if is_resp3 { chosen } else { Format::String },
                },
                Some(Keyword::Indent) => style.indent = value()?,
                Some(Keyword::Newline) => style.newline = value()?,
                Some(Keyword::Space) => style.space = value()?,
                Some(Keyword::NoEscape) => {}
            }
        }
        if paths.is_empty() {
            paths.push(&b"."[..]);
        }
        Ok(Options {
            paths,
            style,
            format,
        })
    }
}

/// `JSON.GET key [INDENT indent] [NEWLINE newline] [SPACE space] [FORMAT format] [path …]`.
/// <https://redis.io/commands/json.get/>
pub(super) fn get(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let place = d.lookup_read(d.first_key(args[1]));
    if let [_, _, path] = *args
        && let Slot::Document(document) = run::slot(&d.keyspace.store, d.db, place)
        && Keyword::named(path).is_none()
        && let Some(value) = simple::find(path, document.root(), drop)
        && ShortText::fits(value)
    {
        d.out.bulk(short_text(value.view(), path).bytes());
        return Ok(());
    }
    run::read_found(d, args, (&args[1..2], &[place]), get_paths)
}

/// The text for a path whose only match is a short scalar.
#[inline(always)]
pub(super) fn short_text(value: View<'_>, path: &[u8]) -> ShortText {
    let (mut text, is_list) = (ShortText::new(), !is_legacy(path));
    if is_list {
        text.put(b"[");
    }
    print::scalar(&mut text, value);
    if is_list {
        text.put(b"]");
    }
    text
}

async fn get_paths(mut call: Call<'_>) -> Outcome {
    let Options {
        paths,
        style,
        format,
    } = Options::parse(call.args, call.out.resp3)?;
    let Some(document) = call.slots[0].optional()? else {
        call.out.null();
        return Ok(());
    };
    match (format, &paths[..]) {
        (Format::String, [path]) => {
            let selected = call.select(path, document.root()).await?;
            let values = selected.values();
            call.reply_text(Shown::of(&values, is_legacy(path)).ok_or(NO_PATH)?, style)
                .await
        }
        (Format::String, _) => get_by_path(&mut call, &paths, document.root(), style).await,
        _ => {
            call.out.array(paths.len());
            for path in paths {
                let selected = call.try_select(path, document.root()).await?;
                let values = selected.as_ref().map(Selected::values).unwrap_or_default();
                call.out.array(values.len());
                for value in values.iter() {
                    call.reply_value(*value, format, style).await?;
                }
            }
            Ok(())
        }
    }
}

/// As in Redis, an invalid path is left out.
async fn get_by_path(
    call: &mut Call<'_>,
    paths: &[&[u8]],
    root: Value<'_>,
    style: Style<'_>,
) -> Outcome {
    let are_legacy = paths.iter().all(|path| is_legacy(path));
    let (mut seen, mut found, mut matches) = (BTreeSet::new(), Vec::new(), 0);
    for &path in paths.iter().filter(|path| seen.insert(**path)) {
        if let Ok(selected) = call.try_select(path, root).await? {
            matches += selected.values().len();
            call.work.hold(matches)?;
            found.push((path, selected));
        }
    }
    let found = Vec::from_iter(
        found
            .iter()
            .map(|(path, selected)| (*path, selected.values())),
    );
    let members =
        (found.iter()).map(|(path, values)| Some((*path, Shown::of(values, are_legacy)?)));
    let members: Vec<_> = members.collect::<Option<_>>().ok_or(NO_PATH)?;
    call.reply_by_path(&members, style).await
}

/// `JSON.MGET key [key …] path`. <https://redis.io/commands/json.mget/>
pub(super) fn mget(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let keys = &args[1..args.len() - 1];
    for key in keys {
        d.lookup_read(d.key(key));
    }
    // The lookup of an expired key deletes it, which may move others.
    let places: SmallVec<_, 16> = keys
        .iter()
        .map(|key| d.lookup_no_stats(d.key(key)))
        .collect();
    if keys.len() > 1 {
        check_memory_of_keys(d, keys, &places)?;
    }
    run::read_found(d, args, (keys, &places), get_of_each)
}

/// All documents are expanded at once, and a repeated one may be replied again.
fn check_memory_of_keys(d: &Data<'_>, keys: &[&[u8]], places: &[Option<Place>]) -> Outcome {
    let mut allowance = d.allowance_to_reply();
    let entries = (keys.iter().zip(places))
        .filter_map(|(key, place)| Some((key, d.keyspace.store.entry(d.db, (*place)?))));
    let at_most = entries
        .clone()
        .map(|(_, entry)| entry.memory() + entry.cold_len());
    if !allowance.is_limited() || at_most.sum::<usize>() <= allowance.left() {
        return Ok(());
    }
    let mut seen = BTreeSet::new();
    let bytes = entries
        .map(|(key, entry)| entry.cold_len() + if seen.insert(key) { 0 } else { entry.memory() });
    allowance.take(bytes.sum())
}

async fn get_of_each(mut call: Call<'_>) -> Outcome {
    let path = call.args[call.args.len() - 1];
    call.out.array(call.slots.len());
    for slot in call.slots {
        let selected = match slot {
            Slot::Document(document) => call.try_select(path, document.root()).await?.ok(),
            Slot::Missing | Slot::OtherType => None,
        };
        let values = selected.as_ref().map(Selected::values);
        match values
            .as_ref()
            .and_then(|values| Shown::of(values, is_legacy(path)))
        {
            Some(shown) => call.reply_text(shown, Style::default()).await?,
            None => call.out.null(),
        }
    }
    Ok(())
}

/// Clients are told only of the first key, as by Redis.
pub(super) fn mget_keys(args: &[&[u8]]) -> Option<ParsedKeys> {
    Some(SmallVec::from([(1..args.len() - 1, 0)]))
}

/// `JSON.RESP key [path]`. <https://redis.io/commands/json.resp/>
pub(super) fn resp(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    run::read(d, args, async |mut call: Call<'_>| {
        let (path, Some(document)) = (call.optional_path(), call.slots[0].optional()?) else {
            call.out.null();
            return Ok(());
        };
        let selected = call.select(path, document.root()).await?;
        let values = selected.values();
        if is_legacy(path) {
            return call
                .reply_nested(*values.first().ok_or(NO_PATH)?, Nesting::Marked)
                .await;
        }
        call.out.array(values.len());
        for value in values.iter() {
            call.reply_nested(*value, Nesting::Marked).await?;
        }
        Ok(())
    })
}
