//! FT.ADD, FT.GET, FT.MGET and FT.DEL, which are older than indexes that follow their keys. They are commands on hashes.

use alloc::vec::Vec;

use reprise_base::resp::Output;
use reprise_keyspace::data::collection::find;
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::long::{self, Views};
use reprise_keyspace::data::pace::LOOKUP;
use reprise_keyspace::data::{generic, hash};
use reprise_keyspace::store::{Object, Place, ValueRef};
use reprise_value::hash::Hash;
use reprise_value::number::parse_f64;

use crate::catalog;
use crate::expression::KeyFilter;
use crate::schema::{Definition, Special};
use crate::source::Source;
use crate::text::Language;
use crate::words::{Words, quoting};

/// The words of FT.ADD after the key.
#[derive(Default)]
struct Addition<'a> {
    replaces: bool,
    is_partial: bool,
    must_exist: bool,
    condition: Option<KeyFilter>,
    /// Names and values in turn.
    fields: Vec<&'a [u8]>,
}

impl<'a> Addition<'a> {
    fn parse(
        words: &mut Words<'a>,
        definition: &'a Definition,
    ) -> Result<Addition<'a>, CommandError> {
        const BAD_SCORE: CommandError =
            CommandError::fixed("SEARCH_ADD_ARGS Score must be between 0 and 1");
        const NO_FIELDS: CommandError = CommandError::fixed("SEARCH_ADD_ARGS No field list found");
        let (mut addition, mut special) = (Addition::default(), Vec::new());
        let text = words.value("the score")?;
        let score = (parse_f64(text).filter(|it| (0.0..=1.0).contains(it))).ok_or(BAD_SCORE)?;
        loop {
            let option = words.next().ok_or(NO_FIELDS)?;
            match &option.to_ascii_uppercase()[..] {
                b"FIELDS" => break,
                b"REPLACE" => addition.replaces = true,
                b"PARTIAL" => addition.is_partial = true,
                b"NOCREATE" => addition.must_exist = true,
                // As in Redis: only what is saved can be indexed.
                b"NOSAVE" => {}
                b"IF" => addition.condition = Some(KeyFilter::parse(words.value("IF")?)?),
                b"PAYLOAD" => special.push((Special::Payload, words.value("PAYLOAD")?)),
                b"LANGUAGE" => {
                    let language = Language::parse(words.value("LANGUAGE")?)?;
                    special.push((Special::Language, language.name().as_bytes()));
                }
                _ => {
                    return Err(quoting(
                        "SEARCH_ADD_ARGS Unknown keyword `",
                        option,
                        "` provided",
                    ));
                }
            }
        }
        addition.condition.iter().try_for_each(KeyFilter::check)?;
        if words.is_empty() || words.0.len() % 2 == 1 {
            return Err(CommandError::fixed(
                "SEARCH_ADD_ARGS Fields must be specified in FIELD VALUE pairs",
            ));
        }
        if score != definition.score || addition.is_partial {
            special.push((Special::Score, text));
        }
        let special = (special.into_iter())
            .flat_map(|(which, value)| [definition.special_name(which), value]);
        addition.fields = words.chain(special).collect();
        Ok(addition)
    }
}

fn object<'a>(d: &'a Data<'_>, place: Place) -> Option<&'a Object> {
    match d.value(place) {
        ValueRef::Object(object) => Some(object),
        _ => None,
    }
}

/// `FT.ADD index key score [option …] FIELDS name value …`. It is journalled as DEL and HSET.
pub(crate) fn add(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let definition = catalog::definition(d, args[1])?;
    let (addition, key) = (
        Addition::parse(&mut Words(&args[3..]), &definition)?,
        d.key(args[2]),
    );
    match find::<Hash>(d, key)? {
        None if addition.must_exist => {
            return Err(CommandError::fixed(
                "SEARCH_DOC_NOT_FOUND Document does not exist",
            ));
        }
        None => {}
        Some(_) if !addition.replaces => {
            return Err(CommandError::fixed(
                "SEARCH_DOCUMENT_EXISTS Document already exists",
            ));
        }
        Some(place) => {
            let source = object(d, place).and_then(|it| Source::of(it, d.due_before()));
            let fails = |(condition, source)| !definition.satisfies(condition, args[2], source);
            if addition.condition.as_ref().zip(source).is_some_and(fails) {
                d.out.simple("NOADD");
                return Ok(());
            }
            if !addition.is_partial {
                d.delete(key, place);
                d.keyspace.effects.instead(d.db, &[b"DEL", args[2]]);
            }
        }
    }
    let words = [&[b"HSET", args[2]], &addition.fields[..]].concat();
    hash::hmset(d, &words)?;
    d.keyspace.effects.instead(d.db, &words);
    Ok(())
}

/// `FT.DEL index key [DD]`. It deletes the key in either form.
pub(crate) fn delete(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    catalog::definition(d, args[1])?;
    let options = &mut Words(&args[3..]);
    options.take("DD");
    if !options.is_empty() {
        return Err(options.unknown());
    }
    let (words, before) = ([b"DEL", args[2]], d.keyspace.effects.begin_part());
    generic::del(d, &words)?;
    d.keyspace.effects.end_part(before, d.db, &words);
    Ok(())
}

/// `FT.GET index key`
pub(crate) fn get(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    reply_documents(d, args, |_, _| {})
}

/// `FT.MGET index key …`
pub(crate) fn get_many(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    d.check_repeated_keys(&args[2..])?;
    reply_documents(d, args, Output::array)
}

/// Replies the fields of each key, or null if the index does not cover it.
fn reply_documents(d: &mut Data<'_>, args: &[&[u8]], begin: fn(&mut Output, usize)) -> Outcome {
    let (definition, due_before) = (catalog::definition(d, args[1])?, d.due_before());
    let documents = Vec::from_iter(args[2..].iter().map(|key| {
        let place = d.lookup_read(d.key(key))?;
        let object = object(d, place)?;
        (definition.covers(key) && definition.accepts(key, Source::of(object, due_before)?))
            .then(|| object.clone())
    }));
    long::begin_reply(d, Views::new(d.db, &[], &[]), async move |_, out, pace| {
        begin(out, documents.len());
        for document in documents {
            pace.spend(LOOKUP).await;
            let Some(document) = document else {
                out.null();
                continue;
            };
            let source = Source::of(&document, due_before).expect("the index covers it");
            let mut fields = source.load_all(1, pace).await;
            fields.retain(|(name, _)| !definition.is_special(name));
            out.array(2 * fields.len());
            for (name, value) in fields {
                out.bulk(&name);
                out.bulk(&value);
                pace.spend_on(4, &value).await;
            }
            pace.free(document).await;
        }
        Ok(())
    })
}
