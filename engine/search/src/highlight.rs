//! HIGHLIGHT and SUMMARIZE of FT.SEARCH: marks the words of a text that a query has matched, and cuts the text down to
//! the passages around them.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::cmp::Reverse;
use core::ops::Range;

use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::pace::{LOOKUP, Pace};

use crate::schema::Definition;
use crate::text::{Language, tokens};
use crate::words::{OUT_OF_BOUNDS, Words, bad_arguments, quoting};

/// The longest tag or separator.
const MARK_BYTES_MAX: usize = 256;

/// The longest text that marks may make.
const TEXT_BYTES_MAX: usize = 512 << 20;

/// Matches belong to one passage if at most this many words are between them.
const GAP_MAX: usize = 8;

/// Units of finding a word and its stem, and testing them.
const WORD: usize = 2 * LOOKUP;

/// Both options of a search.
#[derive(Default)]
pub(crate) struct Highlighting {
    tags: Vec<(Fields, Tags)>,
    summaries: Vec<(Fields, Summary)>,
}

/// The fields to which an option applies; none stands for all.
type Fields = BTreeSet<Box<[u8]>>;

type Tags = [Box<[u8]>; 2];

struct Summary {
    passages: usize,
    /// The words of a passage besides its matches.
    context: usize,
    separator: Box<[u8]>,
}

/// A word of a text.
struct WordSpan {
    span: Range<usize>,
    is_match: bool,
}

impl Highlighting {
    /// Reads HIGHLIGHT or SUMMARIZE, if one of them is next.
    pub(crate) fn take_option(&mut self, words: &mut Words<'_>) -> Result<bool, CommandError> {
        if words.take("HIGHLIGHT") {
            let (fields, mut tags) = (take_fields(words)?, [b"<b>"[..].into(), b"</b>"[..].into()]);
            if words.take("TAGS") {
                tags = [take_mark(words, "TAGS")?, take_mark(words, "TAGS")?];
            }
            self.tags.push((fields, tags));
        } else if words.take("SUMMARIZE") {
            self.summaries
                .push((take_fields(words)?, Summary::parse(words)?));
        } else {
            return Ok(false);
        }
        match self.tags.len() + self.summaries.len() > crate::schema::TextFields::BITS as usize * 2
        {
            true => Err(CommandError::fixed(
                "SEARCH_LIMIT_OVER HIGHLIGHT and SUMMARIZE are given too often",
            )),
            false => Ok(true),
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.tags.is_empty() && self.summaries.is_empty()
    }

    /// Refuses fields that the index does not have.
    pub(crate) fn check(&self, definition: &Definition) -> Outcome {
        let lists = (self.tags.iter().map(|it| &it.0)).chain(self.summaries.iter().map(|it| &it.0));
        match lists
            .flatten()
            .find(|name| definition.field(name).is_none())
        {
            Some(name) => Err(quoting(
                "SEARCH_QUERY_BAD Property `",
                name,
                "` is not in schema",
            )),
            None => Ok(()),
        }
    }

    /// What clients see of the value of a TEXT field. `is_match` gets its words in lower case.
    pub(crate) async fn apply(
        &self,
        field: &[u8],
        (text, language): (Vec<u8>, Language),
        is_match: impl Fn(&[u8]) -> bool,
        pace: &mut Pace,
    ) -> Result<Vec<u8>, CommandError> {
        let (tags, summary) = (setting(&self.tags, field), setting(&self.summaries, field));
        if tags.is_none() && summary.is_none() {
            return Ok(text);
        }
        let mut places = Vec::<WordSpan>::new();
        for token in tokens(&text, language) {
            let (span, is_match) = (token.span, is_match(&token.word));
            match places.last_mut() {
                // Chinese characters have nothing between them.
                Some(last) if is_match && last.is_match && last.span.end == span.start => {
                    last.span.end = span.end
                }
                _ => places
                    .extend((is_match || summary.is_some()).then_some(WordSpan { span, is_match })),
            }
            pace.spend_on(WORD, &token.word).await;
        }
        let mut writer = Writer {
            text: &text,
            tags,
            joins_lines: summary.is_some(),
            shown: Vec::new(),
        };
        let Some(summary) = summary else {
            writer.write(0..text.len(), &places, pace).await?;
            return Ok(writer.shown);
        };
        let passages = summary.passages(&text, &places, pace).await;
        if passages.is_empty() {
            let end = places
                .get(summary.context)
                .map_or(text.len(), |next| next.span.start);
            writer
                .write(0..text[..end].trim_ascii_end().len(), &[], pace)
                .await?;
        }
        for passage in passages {
            let places = &places[passage];
            let span = places[0].span.start..places[places.len() - 1].span.end;
            writer.write(span, places, pace).await?;
            writer.shown.extend(&summary.separator);
        }
        Ok(writer.shown)
    }
}

/// The last that names the field, or else the last for all fields.
fn setting<'a, T>(all: &'a [(Fields, T)], field: &[u8]) -> Option<&'a T> {
    let named = all.iter().rfind(|(fields, _)| fields.contains(field));
    Some(
        &named
            .or_else(|| all.iter().rfind(|(fields, _)| fields.is_empty()))?
            .1,
    )
}

fn take_fields(words: &mut Words<'_>) -> Result<Fields, CommandError> {
    let names = if words.take("FIELDS") {
        words.list("FIELDS")?
    } else {
        &[]
    };
    Ok(names
        .iter()
        .map(|name| name.strip_prefix(b"@").unwrap_or(name).into())
        .collect())
}

fn take_mark(words: &mut Words<'_>, option: &str) -> Result<Box<[u8]>, CommandError> {
    let mark = Some(words.value(option)?).filter(|it| it.len() <= MARK_BYTES_MAX);
    Ok(mark
        .ok_or_else(|| bad_arguments(option, "It is longer than 256 bytes"))?
        .into())
}

impl Summary {
    fn parse(words: &mut Words<'_>) -> Result<Summary, CommandError> {
        let mut summary = Summary {
            passages: 3,
            context: 20,
            separator: b"... "[..].into(),
        };
        loop {
            if words.take("FRAGS") {
                summary.passages = words.count("FRAGS")?;
                if summary.passages == 0 {
                    return Err(bad_arguments("FRAGS", OUT_OF_BOUNDS));
                }
            } else if words.take("LEN") {
                summary.context = words.count("LEN")?;
            } else if words.take("SEPARATOR") {
                summary.separator = take_mark(words, "SEPARATOR")?;
            } else {
                return Ok(summary);
            }
        }
    }

    /// The passages with the most different matches, in the order of the text, as ranges of `places`.
    async fn passages(
        &self,
        text: &[u8],
        places: &[WordSpan],
        pace: &mut Pace,
    ) -> Vec<Range<usize>> {
        let mut all: Vec<Cluster> = Vec::new();
        let mut seen = BTreeSet::new();
        for (at, place) in places.iter().enumerate() {
            pace.spend(if place.is_match { WORD } else { 1 }).await;
            if !place.is_match {
                continue;
            }
            let is_near = |last: &Cluster| {
                at - last.places.end <= GAP_MAX
                    && at - last.places.start - last.matches <= self.context
            };
            if !all.last().is_some_and(is_near) {
                seen.clear();
                all.push(Cluster {
                    places: at..at,
                    matches: 0,
                    different: 0,
                });
            }
            seen.insert(crate::text::lower_case(&text[place.span.clone()]));
            let last = all.last_mut().expect("there is one now");
            (last.places.end, last.matches, last.different) =
                (at + 1, last.matches + 1, seen.len());
        }
        let (wanted, rank) = (self.passages.min(all.len()), |it: &Cluster| {
            (Reverse((it.different, it.matches)), it.places.start)
        });
        pace.sort(&mut all, 0..wanted, |a, b| rank(a).cmp(&rank(b)))
            .await;
        all.truncate(wanted);
        pace.sort(&mut all, 0..wanted, |a, b| {
            a.places.start.cmp(&b.places.start)
        })
        .await;
        let mut passages: Vec<Range<usize>> = Vec::new();
        for (at, cluster) in all.iter().enumerate() {
            let around = self.context - (cluster.places.len() - cluster.matches);
            let start = cluster
                .places
                .start
                .saturating_sub(around / 2)
                .max(passages.last().map_or(0, |last| last.end));
            let limit = all
                .get(at + 1)
                .map_or(places.len(), |next| next.places.start);
            passages.push(start..(cluster.places.end + around.div_ceil(2)).min(limit));
            pace.spend(1).await;
        }
        passages
    }
}

/// Matches that are near each other.
struct Cluster {
    /// From the first to the last.
    places: Range<usize>,
    matches: usize,
    different: usize,
}

struct Writer<'a> {
    text: &'a [u8],
    tags: Option<&'a Tags>,
    /// Line ends and runs of blanks become one space.
    joins_lines: bool,
    shown: Vec<u8>,
}

impl Writer<'_> {
    /// Writes a part of the text, which has these words.
    async fn write(
        &mut self,
        mut span: Range<usize>,
        places: &[WordSpan],
        pace: &mut Pace,
    ) -> Outcome {
        for place in places {
            self.copy(span.start..place.span.start, pace).await;
            let tags = self.tags.filter(|_| place.is_match);
            self.shown
                .extend(tags.into_iter().flat_map(|[open, _]| open));
            self.copy(place.span.clone(), pace).await;
            self.shown
                .extend(tags.into_iter().flat_map(|[_, close]| close));
            span.start = place.span.end;
            if self.shown.len() > TEXT_BYTES_MAX {
                return Err(CommandError::TOO_LONG);
            }
        }
        self.copy(span, pace).await;
        Ok(())
    }

    async fn copy(&mut self, span: Range<usize>, pace: &mut Pace) {
        let piece = &self.text[span];
        for run in piece.chunk_by(|a, b| {
            !self.joins_lines || a.is_ascii_whitespace() == b.is_ascii_whitespace()
        }) {
            match self.joins_lines && run[0].is_ascii_whitespace() {
                true => self.shown.push(b' '),
                false => self.shown.extend_from_slice(run),
            }
        }
        pace.spend_on(2, piece).await;
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::String;

    use reprise_keyspace::data::pace::at_once;

    use super::*;

    /// The words that begin with `x` match.
    fn shown(options: &str, text: &str) -> String {
        let options = Vec::from_iter(options.split(' ').map(str::as_bytes));
        let (mut highlighting, words) = (Highlighting::default(), &mut Words(&options));
        while highlighting.take_option(words).unwrap() {}
        assert!(words.is_empty());
        let pace = &mut Pace::new(10);
        let shown = highlighting.apply(
            b"body",
            (text.into(), Language::default()),
            |word| word[0] == b'x',
            pace,
        );
        String::from_utf8(at_once(shown).unwrap()).unwrap()
    }

    #[test]
    fn matches_get_the_tags_of_their_field() {
        let text = " Xa, b\n\nxc.";
        assert_eq!(shown("HIGHLIGHT", text), " <b>Xa</b>, b\n\n<b>xc</b>.");
        assert_eq!(shown("HIGHLIGHT FIELDS 1 title", text), text);
        assert_eq!(
            shown("HIGHLIGHT FIELDS 1 body TAGS [ ] HIGHLIGHT", text),
            " [Xa], b\n\n[xc]."
        );
    }

    #[test]
    fn a_summary_has_the_best_passages_in_their_order() {
        let text = "a b x1 c d e f g h i j k l x2 x2 m n o p q r s t u v x3,\n  x4 w y";
        assert_eq!(
            shown("SUMMARIZE LEN 2", text),
            "b x1 c... l x2 x2 m... v x3, x4 w... "
        );
        assert_eq!(
            shown(
                "SUMMARIZE FRAGS 1 LEN 3 SEPARATOR | HIGHLIGHT TAGS [ ]",
                text
            ),
            "v [x3], [x4] w y|"
        );
        assert_eq!(
            shown("SUMMARIZE FRAGS 2 LEN 0", text),
            "x2 x2... x3, x4... "
        );
        let whole = shown("SUMMARIZE LEN 1000 SEPARATOR |", text);
        assert_eq!(
            whole,
            "a b x1 c d e f g h i j k l|x2 x2 m n o p q r s t u v|x3, x4 w y|"
        );
    }

    #[test]
    fn a_summary_without_matches_is_the_beginning() {
        assert_eq!(shown("SUMMARIZE LEN 2", "a,\nb. c d"), "a, b.");
        assert_eq!(shown("SUMMARIZE", ""), "");
    }
}
