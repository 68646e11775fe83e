//! XREAD, and what it shares with XREADGROUP.
//!
//! A blocked command is executed again when one of its streams has changed.

mod group;

pub use group::xreadgroup;

use alloc::boxed::Box;
use alloc::vec::Vec;

use smallvec::SmallVec;

use super::{part_of, reply_item, strict_id};
use crate::client::{Null, WaitKind};
use crate::data::collection;
use crate::data::context::Data;
use crate::data::error::{CommandError, Outcome};
use crate::data::keys::ParsedKeys;
use crate::data::keyword::is_keyword;
use crate::data::long::{self, Values};
use crate::data::pace::Pace;
use crate::data::string::integer;
use crate::data::waiting::{Wait, timeout_milliseconds};
use crate::face::Now;
use crate::resp::Output;
use crate::store::Collection;
use crate::value::number::parse_i64;
use crate::value::stream::{Entries, Stream, StreamId};

/// Something for each stream of a request.
type PerStream<T> = SmallVec<T, 4>;

/// What MAXCOUNT and MAXSIZE leave for the rest of the reply.
struct Allowance {
    entries: u64,
    bytes: u64,
    /// Whether nothing was written yet: one entry is always allowed.
    is_fresh: bool,
}

impl Allowance {
    fn new(r: &Request<'_, '_>) -> Allowance {
        Allowance {
            entries: r.most.unwrap_or(u64::MAX),
            bytes: r.most_bytes.unwrap_or(u64::MAX),
            is_fresh: true,
        }
    }

    /// Calls `write` to write an entry. Takes it back and returns false if it is not allowed.
    fn write(&mut self, out: &mut Output, write: impl FnOnce(&mut Output)) -> bool {
        if self.entries == 0 {
            return false;
        }
        let start = out.position();
        write(out);
        let bytes = out.position() - start;
        if bytes > self.bytes && !self.is_fresh {
            out.truncate(start);
            self.entries = 0;
            return false;
        }
        self.is_fresh = false;
        self.entries -= 1;
        self.bytes = self.bytes.saturating_sub(bytes);
        true
    }
}

/// The arguments.
struct Request<'k, 'a> {
    /// BLOCK: the time at which to give up, see [`timeout_milliseconds`]. `None`: do not block.
    block: Option<Option<u64>>,
    /// 0: no limit.
    count: u64,
    /// The names of group and consumer.
    group: Option<(&'a [u8], &'a [u8])>,
    noack: bool,
    /// CLAIM: deliver first what has been pending for this long, in milliseconds.
    claim_ms: Option<i64>,
    /// MAXCOUNT: the greatest number of entries of all streams.
    most: Option<u64>,
    /// MAXSIZE: the greatest size of all entries in the reply.
    most_bytes: Option<u64>,
    keys: &'k [&'a [u8]],
    ids: &'k [&'a [u8]],
}

fn parse<'k, 'a>(
    args: &'k [&'a [u8]],
    grouped: bool,
    now: Now,
) -> Result<Request<'k, 'a>, CommandError> {
    let mut r = Request {
        block: None,
        count: 0,
        group: None,
        noack: false,
        claim_ms: None,
        most: None,
        most_bytes: None,
        keys: &[],
        ids: &[],
    };
    let mut at = 1;
    while at < args.len() {
        let word = args[at];
        let more = args.len() - 1 - at;
        if more >= 1 && is_keyword(word, b"block") {
            at += 1;
            r.block = Some(timeout_milliseconds(args[at], now)?);
        } else if more >= 1 && is_keyword(word, b"count") {
            at += 1;
            r.count = u64::try_from(integer(args[at])?).unwrap_or(0);
        } else if more >= 1 && is_keyword(word, b"streams") {
            let rest = &args[at + 1..];
            if rest.len() % 2 == 1 {
                return Err(CommandError::fixed(if grouped {
                    "ERR Unbalanced 'xreadgroup' list of streams: for each stream key an ID or '>' must be specified."
                } else {
                    "ERR Unbalanced 'xread' list of streams: for each stream key an ID, '+', or '$' must be specified."
                }));
            }
            (r.keys, r.ids) = rest.split_at(rest.len() / 2);
            break;
        } else if more >= 1 && is_keyword(word, b"maxcount") {
            at += 1;
            r.most = Some(positive(
                args[at],
                "ERR MAXCOUNT must be a positive integer",
            )?);
        } else if more >= 1 && is_keyword(word, b"maxsize") {
            at += 1;
            r.most_bytes = Some(positive(
                args[at],
                "ERR MAXSIZE must be a positive integer",
            )?);
        } else if more >= 1 && is_keyword(word, b"claim") {
            if !grouped {
                return Err(CommandError::fixed(
                    "ERR The CLAIM option is only supported by XREADGROUP. You called XREAD instead.",
                ));
            }
            at += 1;
            let idle_ms = parse_i64(args[at]).ok_or(CommandError::fixed(
                "ERR min-idle-time is not an integer or out of range",
            ))?;
            if idle_ms < 0 {
                return Err(CommandError::fixed(
                    "ERR min-idle-time must be a positive integer",
                ));
            }
            r.claim_ms = Some(idle_ms);
        } else if more >= 2 && is_keyword(word, b"group") {
            if !grouped {
                return Err(CommandError::fixed(
                    "ERR The GROUP option is only supported by XREADGROUP. You called XREAD instead.",
                ));
            }
            r.group = Some((args[at + 1], args[at + 2]));
            at += 2;
        } else if is_keyword(word, b"noack") {
            if !grouped {
                return Err(CommandError::fixed(
                    "ERR The NOACK option is only supported by XREADGROUP. You called XREAD instead.",
                ));
            }
            r.noack = true;
        } else {
            return Err(CommandError::SYNTAX);
        }
        at += 1;
    }
    if r.keys.is_empty() {
        return Err(CommandError::SYNTAX);
    }
    if grouped && r.group.is_none() {
        return Err(CommandError::fixed(
            "ERR Missing GROUP option for XREADGROUP",
        ));
    }
    if r.most.is_some_and(|most| most < r.count) {
        return Err(CommandError::fixed(
            "ERR MAXCOUNT must be greater than or equal to COUNT",
        ));
    }
    Ok(r)
}

fn positive(arg: &[u8], error: &'static str) -> Result<u64, CommandError> {
    let number = parse_i64(arg).and_then(|number| u64::try_from(number).ok());
    let number = number.filter(|number| *number > 0);
    number.ok_or(CommandError::fixed(error))
}

/// The key positions of XREAD and XREADGROUP.
fn keys(args: &[&[u8]], grouped: bool) -> Option<ParsedKeys> {
    let r = parse(args, grouped, Now::default()).ok()?;
    let ids_at = args.len() - r.ids.len();
    Some([(ids_at - r.keys.len()..ids_at, 0)].into_iter().collect())
}

/// The key positions of XREAD.
pub fn xread_keys(args: &[&[u8]]) -> Option<ParsedKeys> {
    keys(args, false)
}

/// The key positions of XREADGROUP.
pub fn xreadgroup_keys(args: &[&[u8]]) -> Option<ParsedKeys> {
    keys(args, true)
}

/// `XREAD [COUNT count] [MAXCOUNT count] [MAXSIZE bytes] [BLOCK milliseconds] STREAMS key [key …] id [id …]`.
/// <https://redis.io/commands/xread/>
pub fn xread(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let r = parse(args, false, d.now)?;
    let keys: PerStream<_> = r.keys.iter().map(|key| d.key(key)).collect();
    let mut from = PerStream::new();
    for (key, id) in keys.iter().zip(r.ids) {
        let entries = match d.lookup_read(*key) {
            Some(place) => Some(&collection::of::<Stream>(d.value(place))?.entries),
            None => None,
        };
        from.push(match *id {
            b"$" => entries.map_or(StreamId::MIN, |entries| entries.last_id),
            // The last entry.
            b"+" => match entries.and_then(Entries::last_valid_id) {
                Some(last) => last.prev().unwrap_or_default(),
                None => entries.map_or(StreamId::MIN, |entries| entries.last_id),
            },
            b">" => {
                return Err(CommandError::fixed(
                    "ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.",
                ));
            }
            id => strict_id(id)?,
        });
    }
    let (most, units) = (limit(r.count), d.read_units());
    let (mut has_news, mut may_be_long) = (false, false);
    for (key, after) in keys.iter().zip(&from) {
        let Some(place) = d.lookup_read(*key) else {
            continue;
        };
        let stream = collection::of::<Stream>(d.value(place))?;
        if has_entries_after(stream, *after) {
            let len = stream.entries.len() as usize;
            has_news = true;
            may_be_long |= long::exceeds(units / 4, most.min(len), len, stream.memory_bytes());
        }
    }
    let allowance = Allowance::new(&r);
    if may_be_long {
        let keys: Vec<Box<[u8]>> = r.keys.iter().map(|&key| key.into()).collect();
        return long::reply(d, r.keys, async move |values, out, pace| {
            let keys: Vec<&[u8]> = keys.iter().map(|key| &**key).collect();
            reply_news((&keys, values, &from), most, allowance, out, pace).await;
            Ok(())
        });
    }
    if has_news {
        return long::reply_at_once(d, r.keys, async |values, out, pace| {
            reply_news((r.keys, values, &from), most, allowance, out, pace).await;
        });
    }
    if r.block.is_none() {
        d.out.null_array();
        return Ok(());
    }
    // `$` and `+` become the current last IDs, so that the repeated command returns only newer entries.
    let mut words: Vec<Vec<u8>> = args.iter().map(|word| word.to_vec()).collect();
    let ids_at = words.len() - from.len();
    for (word, id) in words[ids_at..].iter_mut().zip(&from) {
        *word = id.text().to_vec();
    }
    block_or_reply_null(d, &r, WaitKind::Stream, Some(words));
    Ok(())
}

/// Called when there is nothing to reply: blocks, if BLOCK was given.
fn block_or_reply_null(
    d: &mut Data<'_>,
    r: &Request<'_, '_>,
    kind: WaitKind,
    instead: Option<Vec<Vec<u8>>>,
) {
    match r.block {
        Some(until_us) => d.block(Wait {
            keys: r.keys,
            kind,
            until_us,
            null: Null::Array,
            instead,
        }),
        None => d.out.null_array(),
    }
}

/// Replies a stream with `count` entries, which are in `part`.
fn reply_stream(out: &mut Output, key: &[u8], count: usize, part: Output) {
    // (Three headers, and the end of the key's line.)
    out.expect(key.len() + 48 + part.position() as usize);
    if !out.resp3 {
        out.array(2);
    }
    out.bulk(key);
    out.array(count);
    out.append(part);
}

/// The greatest number of entries to reply; COUNT 0 sets no limit.
fn limit(count: u64) -> usize {
    match usize::try_from(count) {
        Ok(0) | Err(_) => usize::MAX,
        Ok(count) => count,
    }
}

fn has_entries_after(stream: &Stream, id: StreamId) -> bool {
    stream.entries.last_valid_id().is_some_and(|last| last > id)
}

/// The reply of XREAD: at most `most` entries of each stream that come after its ID.
async fn reply_news(
    (keys, values, from): (&[&[u8]], &Values<'_>, &[StreamId]),
    most: usize,
    mut allowance: Allowance,
    out: &mut Output,
    pace: &mut Pace,
) {
    let (mut body, mut served) = (out.blank(), 0);
    for ((key, value), after) in keys.iter().zip(values).zip(from) {
        let stream = value.and_then(Stream::of);
        let Some((stream, start)) = stream
            .filter(|s| has_entries_after(s, *after))
            .zip(after.next())
        else {
            continue;
        };
        let (mut part, mut count) = (part_of(&body), 0);
        for item in stream.entries.range(start, StreamId::MAX).take(most) {
            let before = part.position();
            if !allowance.write(&mut part, |out| reply_item(out, &item)) {
                break;
            }
            count += 1;
            pace.spend((part.position() - before) as usize / 8).await;
        }
        if count > 0 {
            served += 1;
            reply_stream(&mut body, key, count, part);
        }
    }
    finish(out, served, body);
}

/// Replies `body`, which has `served` streams.
fn finish(out: &mut Output, served: usize, body: Output) {
    if out.resp3 {
        out.map(served);
    } else {
        out.array(served);
    }
    out.append(body);
}
