//! FT.SPELLCHECK: for each word of a query that no document has, the similar words that some have.
//!
//! Only the documents that the user may read count, so no word of another one is shown.
//!
//! ```text
//! a shard's part   documents, then for each word of the query: count (similar word, its documents)…
//! ```

pub(crate) mod dictionaries;

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::cmp::Reverse;

use bytes::Bytes;
use reprise_base::resp::Output;
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::pace::{LOOKUP, Pace};
use reprise_keyspace::module::query::Reply;

pub(crate) use dictionaries::Dictionaries;
use dictionaries::Dictionary;

use crate::aggregate::part::{INVALID, PartReader, PartWriter};
use crate::catalog;
use crate::expression::Value;
use crate::query::{Kind, Query, Request, View};
use crate::schema::TextFields;
use crate::text::{Pattern, Word, edit_distance, lower_case};
use crate::words::{Words, quoting};

const DISTANCE_MAX: usize = 4;
const WORDS_MAX: usize = 1024;
const DICTIONARIES_MAX: usize = 64;
const SUGGESTIONS_MAX: usize = 1 << 20;

/// `FT.SPELLCHECK index query [DISTANCE edits] [TERMS INCLUDE|EXCLUDE dictionary]… [DIALECT dialect]`
pub(crate) fn spellcheck(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let mut check = Check::parse(d, args)?;
    catalog::query(
        d,
        args[1],
        check.timeout_ms,
        async move |view, _, out, pace| {
            check.search(view, pace).await?;
            match view.scope.is_part {
                true => check.write(out, pace).await,
                false => check.reply(out, pace).await?,
            }
            Ok(())
        },
    )
}

/// See [`Merge`](reprise_keyspace::module::query::Merge).
pub(crate) fn merge(
    d: &mut Data<'_>,
    args: &[&[u8]],
    parts: Vec<Bytes>,
    mut out: Output,
    mut pace: Pace,
) -> Reply {
    let check = Check::parse(d, args);
    Box::pin(async move {
        let mut check = check?;
        for part in &parts {
            check.read(PartReader::new(part)?, &mut pace).await?;
        }
        check.reply(&mut out, &mut pace).await?;
        Ok(out)
    })
}

struct Check {
    /// The query's root is replaced for each word whose documents are counted.
    query: Query,
    /// The words of the query, each once, with the fields in which it is looked for.
    words: Vec<(Word, TextFields)>,
    distance: usize,
    /// FULLSCOREINFO: the reply has the number of all documents, and scores are not divided by it.
    shows_counts: bool,
    included: Vec<Dictionary>,
    excluded: Vec<Dictionary>,
    timeout_ms: Option<u64>,
    found: Suggestions,
}

#[derive(Default)]
struct Suggestions {
    documents: usize,
    /// For each word, the similar ones with the numbers of their documents. One that is correct is among its own.
    similar: Vec<BTreeMap<Word, usize>>,
    /// The number of words in `similar`.
    len: usize,
}

impl Suggestions {
    fn add(&mut self, at: usize, word: &[u8], documents: usize) -> Outcome {
        *self.similar[at].entry(word.into()).or_default() += documents;
        self.len += 1;
        match self.len > SUGGESTIONS_MAX {
            true => Err(CommandError::fixed(
                "SEARCH_LIMIT_OVER There are more than 1048576 similar words",
            )),
            false => Ok(()),
        }
    }
}

impl Check {
    fn parse(d: &mut Data<'_>, args: &[&[u8]]) -> Result<Check, CommandError> {
        let (definition, mut request) = (
            catalog::definition(d, args[1])?,
            Request::new(args[2], d.config),
        );
        let (words, mut distance, mut included, mut excluded) =
            (&mut Words(&args[3..]), 1, Vec::new(), Vec::new());
        let mut shows_counts = false;
        while !words.is_empty() {
            if words.take("FULLSCOREINFO") {
                shows_counts = true;
            } else if words.take("DISTANCE") {
                let valid = words
                    .count("DISTANCE")
                    .ok()
                    .filter(|it| (1..=DISTANCE_MAX).contains(it));
                distance = valid.ok_or(CommandError::fixed(
                    "bad distance given, distance must be a natural number between 1 to 4",
                ))?;
            } else if words.take("TERMS") {
                let list = match () {
                    () if words.take("INCLUDE") => &mut included,
                    () if words.take("EXCLUDE") => &mut excluded,
                    () => {
                        return Err(CommandError::fixed(
                            "bad format, exclude/include operation was not given",
                        ));
                    }
                };
                let name = words.value("TERMS")?;
                let dictionary = catalog::of(d).and_then(|it| it.dictionaries.get(name));
                list.push(
                    dictionary
                        .cloned()
                        .ok_or_else(|| quoting("Dict does not exist: ", name, ""))?,
                );
                if list.len() > DICTIONARIES_MAX {
                    return Err(CommandError::fixed(
                        "SEARCH_LIMIT_OVER More than 64 dictionaries are given",
                    ));
                }
            } else if !request.take_option(words)? {
                return Err(words.unknown());
            }
        }
        let mut query = Query::parse(&request, &definition)?;
        let words = distinct_words(&query)?;
        (query.nearest, query.scorer) = (None, None);
        let found = Suggestions {
            similar: alloc::vec![BTreeMap::new(); words.len()],
            ..Suggestions::default()
        };
        Ok(Check {
            query,
            words,
            distance,
            shows_counts,
            included,
            excluded,
            timeout_ms: request.timeout_ms,
            found,
        })
    }

    async fn search(&mut self, view: &View, pace: &mut Pace) -> Outcome {
        let query = &mut self.query;
        let mut count = async |kind: Kind, pace: &mut Pace| {
            query.root = kind.into();
            Ok::<_, CommandError>(view.run(query, pace).await?.matches.len())
        };
        self.found.documents = match view.shows_all() {
            true => view.index.len(),
            false => count(Kind::All, pace).await?,
        };
        for (at, (word, fields)) in self.words.iter().enumerate() {
            let verbatim = |word: &[u8]| Kind::Word {
                word: word.into(),
                fields: *fields,
                is_verbatim: true,
                is_phonetic: false,
            };
            if let documents @ 1.. = count(verbatim(word), pace).await? {
                self.found.add(at, word, documents)?;
                continue;
            }
            let near = Pattern::Fuzzy(word.clone(), self.distance as u8);
            for (units, found) in view.index.text.matching(&near, false) {
                pace.spend(units).await;
                if let Some((other, _)) = found.filter(|it| !it.0.is_empty())
                    && let documents @ 1.. = count(verbatim(other), pace).await?
                {
                    self.found.add(at, other, documents)?;
                }
            }
        }
        Ok(())
    }

    async fn write(self, out: &mut Output, pace: &mut Pace) {
        let mut part = PartWriter::default();
        part.count(self.found.documents);
        for similar in self.found.similar {
            part.count(similar.len());
            for (word, documents) in similar {
                part.row(&[Value::text(&word), (documents as f64).into()], pace)
                    .await;
            }
        }
        part.reply(out);
    }

    async fn read(&mut self, mut part: PartReader<'_>, pace: &mut Pace) -> Outcome {
        self.found.documents += part.count(pace).await?;
        for at in 0..self.words.len() {
            for _ in 0..part.count(pace).await? {
                let [Value::Text(word), Value::Number(documents)] = &part.row(2, pace).await?[..]
                else {
                    return Err(INVALID);
                };
                self.found.add(at, word, *documents as u32 as usize)?;
            }
        }
        Ok(())
    }

    /// Adds the similar words of the included dictionaries; returns false if the word is correct or excluded.
    async fn complete(&mut self, at: usize, pace: &mut Pace) -> Result<bool, CommandError> {
        let word = &self.words[at].0;
        pace.spend(LOOKUP * (1 + self.excluded.len())).await;
        if self.found.similar[at].contains_key(word)
            || self.excluded.iter().any(|it| it.get(word).is_some())
        {
            return Ok(false);
        }
        for (other, ()) in self.included.iter().flat_map(Dictionary::iter) {
            if is_near(word, &lower_case(other), self.distance, pace).await {
                self.found.add(at, other, 0)?;
            }
        }
        Ok(true)
    }

    async fn reply(mut self, out: &mut Output, pace: &mut Pace) -> Outcome {
        let (mut entries, mut count) = (out.blank(), 0);
        for at in 0..self.words.len() {
            if !self.complete(at, pace).await? {
                continue;
            }
            let mut similar = Vec::new();
            for (word, documents) in core::mem::take(&mut self.found.similar[at]) {
                similar.push((Reverse(documents), word));
                pace.spend(2).await;
            }
            let len = similar.len();
            pace.sort(&mut similar, 0..len, Ord::cmp).await;
            if !out.resp3 {
                entries.array(3);
                entries.bulk(b"TERM");
            }
            entries.bulk(&self.words[at].0);
            entries.array(len);
            let all = if self.shows_counts {
                1.0
            } else {
                self.found.documents.max(1) as f64
            };
            let write = |out: &mut Output, (Reverse(documents), word): (_, Word)| {
                suggestion(out, &word, documents as f64 / all)
            };
            pace.reply_each(&mut entries, len, similar.into_iter(), write)
                .await;
            count += 1;
        }
        match out.resp3 {
            true => out.map(1 + usize::from(self.shows_counts)),
            false => out.array(count + usize::from(self.shows_counts)),
        }
        if self.shows_counts {
            if out.resp3 {
                out.simple("total_docs");
            }
            out.int(self.found.documents as i64);
        }
        if out.resp3 {
            out.simple("results");
            out.map(count);
        }
        out.append(entries);
        Ok(())
    }
}

fn suggestion(out: &mut Output, word: &[u8], score: f64) {
    out.map(1);
    if out.resp3 {
        out.bulk(word);
        out.double(score);
    } else {
        out.double(score);
        out.bulk(word);
    }
}

fn distinct_words(query: &Query) -> Result<Vec<(Word, TextFields)>, CommandError> {
    let (mut words, mut places) = (Vec::new(), BTreeMap::new());
    for (word, fields) in query.words() {
        let at = *places.entry(word).or_insert(words.len());
        if at == words.len() {
            words.push((Word::from(word), 0));
        }
        words[at].1 |= fields;
        if words.len() > WORDS_MAX || word.len() > Pattern::SCANNED_MAX {
            return Err(CommandError::fixed(
                "SEARCH_LIMIT_OVER FT.SPELLCHECK takes up to 1024 words of up to 256 bytes",
            ));
        }
    }
    Ok(words)
}

async fn is_near(word: &[u8], other: &[u8], distance: usize, pace: &mut Pace) -> bool {
    pace.spend_on(2 + word.len() * other.len().min(2 * word.len()) / 16, other)
        .await;
    !other.is_empty() && edit_distance(word, other, distance).is_some()
}
