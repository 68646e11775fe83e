//! `PHPREFIXES`: the paths with which a text begins.

use alloc::vec::Vec;

use reprise_keyspace::data::collection::read;
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::long;
use reprise_keyspace::data::options::is;
use reprise_keyspace::data::pace::{BYTES_PER_UNIT, LOOKUP};
use reprise_keyspace::store::Collection;

use crate::fields::Text;
use crate::path_hash::PathHash;
use crate::read::{reply_all, reply_value};
use crate::words::{self, Words, at_least, once};

#[derive(Default)]
struct Options {
    /// LENGTHS: a path is replied as its length.
    lengths: Option<()>,
    exclude_self: Option<()>,
    shown: Option<Shown>,
    count: Option<usize>,
    path_len_max: Option<usize>,
}

/// The fields that are replied with each path.
enum Shown {
    All,
    Named(Vec<Text>),
}

impl Options {
    fn parse(mut rest: Words<'_>) -> Result<Options, CommandError> {
        let mut o = Options::default();
        while let Some(word) = rest.first() {
            if is(word, "FIELDS") {
                let names = words::fields(&mut rest, 1)?.iter();
                once(
                    &mut o.shown,
                    Shown::Named(names.map(|name| Text::from(*name)).collect()),
                )?;
                continue;
            }
            rest = &rest[1..];
            match &word.to_ascii_uppercase()[..] {
                b"LENGTHS" => once(&mut o.lengths, ()),
                b"EXCLUDESELF" => once(&mut o.exclude_self, ()),
                b"WITHVALUES" => once(&mut o.shown, Shown::All),
                b"COUNT" => once(&mut o.count, at_least(1, words::value(&mut rest)?)?),
                b"MAXPATHLEN" => once(&mut o.path_len_max, at_least(0, words::value(&mut rest)?)?),
                _ => Err(CommandError::SYNTAX),
            }?;
        }
        Ok(o)
    }
}

/// `PHPREFIXES key query [LENGTHS] [WITHVALUES | FIELDS count field …] [COUNT count] [MAXPATHLEN bytes] [EXCLUDESELF]`.
/// The longest path comes first.
pub(crate) fn phprefixes(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let o = Options::parse(&args[3..])?;
    if read::<PathHash>(d, args[1])?.value.is_none() {
        d.out.array(0);
        return Ok(());
    }
    let (query, mut allowance) = (Text::from(args[2]), d.allowance_to_reply());
    // Its work grows with the number of FIELDS, too, so even a small value may need steps.
    let view = long::view(d, args[1]);
    long::begin_reply(d, view, async move |values, out, pace| {
        let value = values[0]
            .and_then(PathHash::of)
            .expect("its type was checked");
        let (mut matches, mut count) = (out.blank(), 0);
        let len_max = query.len().checked_sub(o.exclude_self.is_some().into());
        let mut len_max = len_max.map(|len| len.min(o.path_len_max.unwrap_or(len)));
        while let Some(len) = len_max.filter(|_| Some(count) != o.count)
            && let Some((path, fields)) = value.longest_prefix(&query[..len], pace).await
        {
            (len_max, count) = (path.len().checked_sub(1), count + 1);
            if o.shown.is_some() {
                matches.array(2);
            }
            match o.lengths {
                Some(()) => matches.int(path.len() as i64),
                None => matches.bulk(path),
            }
            match &o.shown {
                None => {}
                Some(Shown::All) => reply_all(&mut matches, fields, pace).await,
                Some(Shown::Named(names)) => {
                    matches.array(names.len());
                    for name in names {
                        let bytes = reply_value(&mut matches, Some(fields), name);
                        allowance.grow_by(size_of::<u64>() + bytes)?;
                        pace.spend_on(LOOKUP + bytes / BYTES_PER_UNIT, name).await;
                    }
                }
            }
        }
        out.array(count);
        out.append(matches);
        Ok(())
    })
}
