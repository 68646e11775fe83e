//! XADD; XTRIM, which removes old entries; XSETID, which sets a stream's counters.

use alloc::vec::Vec;

use smallvec::SmallVec;

use super::long_trim::{Progress, remove_many_blocks};
use super::{edit, journal_forgotten, journal_ids, limits, parse_references, reply_id, strict_id};
use super::{edit_for, idempotency};
use crate::config::NotifyEvents;
use crate::data::collection;
use crate::data::collection::find;
use crate::data::context::{Data, Overdue};
use crate::data::error::{CommandError, Outcome};
use crate::data::keyword::is_keyword;
use crate::data::string::integer;
use crate::store::{Key, Place, Signal};
use crate::value::listpack::SAFE_BYTES;
use crate::value::number::ItoaBuffer;
use crate::value::stream::{
    Entries, IdText, Idempotency, Keep, MessageKey, Name, References, Stream, StreamId, Trim,
};

/// The ID argument of XADD.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum NewId {
    /// `*`: generated from the clock.
    Auto,
    /// `ms-*`: only the sequence number is generated.
    AutoSequence(u64),
    /// An explicit ID.
    Explicit(StreamId),
}

/// How a producer names a message, so that it is not added twice.
#[derive(Clone, Copy)]
struct Message<'a> {
    producer: &'a [u8],
    /// `None` with IDMPAUTO: a hash of its contents.
    name: Option<&'a [u8]>,
}

/// The options of XADD and XTRIM.
struct Options<'a> {
    /// Index of XADD's ID argument; for XTRIM, the number of arguments.
    id_at: usize,
    id: NewId,
    no_mkstream: bool,
    trim: Option<Trim>,
    /// Index of the trimming threshold among the arguments.
    trim_at: usize,
    /// What happens to trimmed entries that groups refer to, and the index of the option.
    references: Option<(References, usize)>,
    message: Option<Message<'a>>,
}

impl Options<'_> {
    fn references(&self) -> References {
        self.references
            .map_or(References::Keep, |(references, _)| references)
    }
}

/// Parses IDMP or IDMPAUTO and the names after it; returns the number of names, too.
fn parse_message<'a>(args: &[&'a [u8]]) -> Option<Result<(Message<'a>, usize), CommandError>> {
    let (message, count, error) = match *args {
        [word, producer, ..] if is_keyword(word, b"idmpauto") => {
            let name = None;
            let empty = "ERR syntax error, IDMPAUTO requires a non-empty producer ID";
            let error = producer.is_empty().then_some(empty);
            (Message { producer, name }, 1, error)
        }
        [word, producer, name, ..] if is_keyword(word, b"idmp") => {
            let error = match (producer.is_empty(), name.is_empty()) {
                (true, _) => Some("ERR syntax error, IDMP requires a non-empty producer ID"),
                (_, true) => Some("ERR syntax error, IDMP requires a non-empty idempotent ID"),
                _ => None,
            };
            let name = Some(name);
            (Message { producer, name }, 2, error)
        }
        _ => return None,
    };
    Some(match error {
        Some(error) => Err(CommandError::fixed(error)),
        None => Ok((message, count)),
    })
}

fn parse<'a>(d: &Data<'_>, args: &[&'a [u8]], is_xadd: bool) -> Result<Options<'a>, CommandError> {
    let mut o = Options {
        id_at: args.len(),
        id: NewId::Auto,
        no_mkstream: false,
        trim: None,
        trim_at: 0,
        references: None,
        message: None,
    };
    let (mut approximate, mut limit) = (false, None);
    let mut at = 2;
    while at < args.len() {
        let word = args[at];
        let more = args.len() - 1 - at;
        let by_id = is_keyword(word, b"minid");
        if is_xadd && word == b"*" {
            o.id_at = at;
            break;
        } else if more > 0 && (by_id || is_keyword(word, b"maxlen")) {
            if o.trim.is_some() {
                return Err(CommandError::fixed(
                    "ERR syntax error, MAXLEN and MINID options at the same time are not compatible",
                ));
            }
            approximate = false;
            if more >= 2 && matches!(args[at + 1], b"~" | b"=") {
                approximate = args[at + 1] == b"~";
                at += 1;
            }
            at += 1;
            let keep =
                if by_id {
                    Keep::From(strict_id(args[at])?)
                } else {
                    Keep::Newest(u64::try_from(integer(args[at])?).map_err(|_| {
                        CommandError::fixed("ERR The MAXLEN argument must be >= 0.")
                    })?)
                };
            o.trim = Some(Trim {
                keep,
                approximate,
                limit: 0,
            });
            o.trim_at = at;
        } else if more > 0 && is_keyword(word, b"limit") {
            at += 1;
            let most = u64::try_from(integer(args[at])?)
                .map_err(|_| CommandError::fixed("ERR The LIMIT argument must be >= 0."))?;
            limit = Some(most);
        } else if let (None, Some(references)) = (o.references, parse_references(word)) {
            o.references = Some((references, at));
        } else if let (true, Some(message)) = (is_xadd, parse_message(&args[at..])) {
            let (message, names) = message?;
            if o.message.replace(message).is_some() {
                return Err(CommandError::fixed(
                    "ERR syntax error, IDMP/IDMPAUTO specified multiple times",
                ));
            }
            at += names;
        } else if is_xadd && is_keyword(word, b"nomkstream") {
            o.no_mkstream = true;
        } else if is_xadd {
            o.id = match IdText::parse(word) {
                Some(IdText::AnySequence(ms)) => NewId::AutoSequence(ms),
                _ => NewId::Explicit(strict_id(word)?),
            };
            o.id_at = at;
            break;
        } else {
            return Err(CommandError::SYNTAX);
        }
        at += 1;
    }
    if limit.is_some_and(|limit| limit > 0) && o.trim.is_none() {
        return Err(CommandError::fixed(
            "ERR syntax error, LIMIT cannot be used without specifying a trimming strategy",
        ));
    }
    if !is_xadd && o.trim.is_none() {
        return Err(CommandError::fixed(
            "ERR syntax error, XTRIM must be called with a trimming strategy",
        ));
    }
    // Commands from our primary or from a file are repeated exactly: their ID is known, and LIMIT has had its effect.
    if d.overdue != Overdue::Keep {
        if o.message.is_some() && o.id != NewId::Auto {
            return Err(CommandError::fixed(
                "ERR syntax error, IDMP/IDMPAUTO can be used only with auto-generated IDs",
            ));
        }
        let most = match (limit, approximate) {
            (Some(_), false) => {
                return Err(CommandError::fixed(
                    "ERR syntax error, LIMIT cannot be used without the special ~ option",
                ));
            }
            (Some(limit), true) => limit,
            (None, true) => match d.config.stream_node_max_entries.saturating_mul(100) {
                0 => 10_000,
                most => most.min(1_000_000),
            },
            (None, false) => 0,
        };
        if let Some(trim) = &mut o.trim {
            trim.limit = most;
        }
    }
    Ok(o)
}

/// Journals the command with the generated ID, and with an exact threshold in place of approximate trimming.
fn journal(
    d: &mut Data<'_>,
    args: &[&[u8]],
    o: &Options<'_>,
    id: Option<&[u8]>,
    kept: Option<Keep>,
) {
    if !d.keyspace.effects.are_read() {
        return;
    }
    let (length, first);
    let mut words = SmallVec::<&[u8], 16>::from(args);
    if let Some(id) = id {
        words[o.id_at] = id;
    }
    match kept {
        Some(Keep::Newest(most)) => {
            length = ItoaBuffer::new(most as i64);
            words[o.trim_at] = &length;
        }
        Some(Keep::From(id)) => {
            first = id.text();
            words[o.trim_at] = &first;
        }
        None => {}
    }
    if kept.is_some() {
        words[o.trim_at - 1] = b"=";
    }
    if let Some((_, at)) = o.references {
        words.remove(at);
    }
    d.keyspace.effects.instead(d.db, &words);
}

/// What trimming did.
#[derive(Default)]
struct Trimming {
    count: u64,
    /// The threshold with which exact trimming does the same.
    exact: Option<Keep>,
    /// The pending entries that groups lost.
    forgotten: Vec<(Name, Vec<StreamId>)>,
    /// With `ACKED`: the removed entries, which need not be the oldest.
    apart: Option<Vec<StreamId>>,
}

impl Trimming {
    /// Does what is left after [`remove_many_blocks`].
    fn run(stream: &mut Stream, o: &Options<'_>, progress: Progress) -> Trimming {
        let Some(mut trim) = o.trim else {
            return Trimming::default();
        };
        trim.limit = trim.limit.saturating_sub(progress.removed);
        let references = match o.references {
            Some((references, _)) if !stream.groups.is_empty() => references,
            _ => References::Keep,
        };
        let trimmed = match references {
            References::Respect => stream.trim_acknowledged(&trim, progress.next_block),
            _ => stream.trim(&trim, references),
        };
        let mut done = Trimming {
            count: progress.removed + trimmed.count,
            exact: exact_threshold(stream, &trim),
            ..Trimming::default()
        };
        match references {
            References::Keep => {}
            References::Delete => done.forgotten = stream.forget(&trimmed.ids),
            References::Respect => done.apart = Some(trimmed.ids),
        }
        done
    }

    /// Journals the removal of single entries. XDEL sets the greatest deleted ID, which trimming does not.
    fn journal_apart(&self, d: &mut Data<'_>, key: &[u8], counters: Counters) {
        let Some(ids) = self.apart.as_ref().filter(|_| self.count > 0) else {
            return;
        };
        let effects = &mut d.keyspace.effects;
        journal_ids(effects, d.db, &[b"XDEL", key], ids);
        let words: [&[u8]; 7] = [
            b"XSETID",
            key,
            &counters.last_id.text(),
            b"ENTRIESADDED",
            &ItoaBuffer::new(counters.added as i64),
            b"MAXDELETEDID",
            &counters.max_deleted_id.text(),
        ];
        effects.instead(d.db, &words);
    }
}

/// The counters that XSETID sets.
#[derive(Clone, Copy)]
struct Counters {
    last_id: StreamId,
    added: u64,
    max_deleted_id: StreamId,
}

impl Counters {
    fn of(entries: &Entries) -> Counters {
        Counters {
            last_id: entries.last_id,
            added: entries.entries_added,
            max_deleted_id: entries.max_deleted_id,
        }
    }
}

/// The exact threshold that has the same effect as the approximate trimming did.
fn exact_threshold(stream: &Stream, trim: &Trim) -> Option<Keep> {
    trim.approximate.then(|| match trim.keep {
        Keep::Newest(_) => Keep::Newest(stream.entries.len()),
        Keep::From(_) => Keep::From(stream.entries.first_id_ever()),
    })
}

/// The ID of the new entry.
fn new_id(stream: Option<&Stream>, wanted: NewId, now_ms: u64) -> Result<StreamId, CommandError> {
    let last = stream.map_or(StreamId::MIN, |s| s.entries.last_id);
    if last == StreamId::MAX {
        return Err(CommandError::fixed(
            "ERR The stream has exhausted the last possible ID, unable to add more items",
        ));
    }
    let id = match wanted {
        NewId::Auto if now_ms > last.ms => Some(StreamId::new(now_ms, 0)),
        NewId::Auto => last.next(),
        NewId::AutoSequence(ms) if ms == last.ms => {
            (last.seq.checked_add(1)).map(|seq| StreamId::new(ms, seq))
        }
        NewId::AutoSequence(ms) => Some(StreamId::new(ms, 0)),
        NewId::Explicit(id) => Some(id),
    };
    id.filter(|id| *id > last).ok_or(CommandError::fixed(
        "ERR The ID specified in XADD is equal or smaller than the target stream top item",
    ))
}

/// If the producer added this message before: replies the ID of its entry, and returns true.
fn is_duplicate(
    d: &mut Data<'_>,
    key: Key<'_>,
    found: Option<Place>,
    message: MessageKey<'_>,
) -> bool {
    let now_ms = d.now.unix_ms();
    let stream = found.and_then(|place| collection::of::<Stream>(d.value(place)).ok());
    let idempotency = stream.and_then(|stream| stream.idempotency.as_deref());
    let known = idempotency.and_then(|idempotency| idempotency.find(message, now_ms));
    let (Some(place), Some(id)) = (found, known) else {
        return false;
    };
    count_duplicate(d, key, place);
    reply_id(d.out, id);
    true
}

fn count_duplicate(d: &mut Data<'_>, key: Key<'_>, place: Place) {
    let config = d.config;
    edit(d, key, place, |stream, _, _| {
        idempotency::of(stream, config).duplicates += 1;
    });
    d.keyspace.effects.dirty += 1;
}

/// `XADD key [NOMKSTREAM] [KEEPREF|DELREF|ACKED] [IDMPAUTO producer|IDMP producer message]
/// [MAXLEN|MINID [=|~] threshold [LIMIT count]] *|id field value [field value …]`. <https://redis.io/commands/xadd/>
pub fn xadd(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let o = parse(d, args, true)?;
    let pairs = args.get(o.id_at + 1..).unwrap_or_default();
    if pairs.is_empty() || pairs.len() % 2 == 1 {
        return Err(CommandError::wrong_arity("xadd"));
    }
    if o.id == NewId::Explicit(StreamId::MIN) {
        return Err(CommandError::fixed(
            "ERR The ID specified in XADD must be greater than 0-0",
        ));
    }
    let key = d.first_key(args[1]);
    let found = find::<Stream>(d, key)?;
    if found.is_none() && o.no_mkstream {
        d.out.null();
        return Ok(());
    }
    let hash;
    let message = match o.message {
        None => None,
        Some(Message { producer, name }) => {
            let message: &[u8] = match name {
                Some(name) => name,
                None => {
                    hash = Idempotency::name_of(pairs);
                    &hash
                }
            };
            Some(MessageKey { producer, message })
        }
    };
    if let (Some(message), NewId::Auto) = (message, o.id) {
        if is_duplicate(d, key, found, message) {
            return Ok(());
        }
        if let (Overdue::Keep, Some(place)) = (d.overdue, found) {
            // Our primary generates the IDs of new entries. So this was a duplicate there, which is forgotten here.
            count_duplicate(d, key, place);
            d.out.null();
            return Ok(());
        }
    }
    let stream = match found {
        Some(place) => Some(collection::of::<Stream>(d.value(place))?),
        None => None,
    };
    let id = new_id(stream, o.id, d.now.unix_ms())?;
    let bytes: usize = pairs.iter().map(|text| text.len()).sum();
    if bytes > SAFE_BYTES {
        return Err(CommandError::fixed(
            "ERR Elements are too large to be stored",
        ));
    }
    let progress = match found.zip(o.trim) {
        Some((place, trim)) => remove_many_blocks(d, args, (key, place), (trim, o.references()))?,
        None => Some(Progress::default()),
    };
    let Some(progress) = progress else {
        return Ok(());
    };
    let (limits, config, now_ms) = (limits(d.config), d.config, d.now.unix_ms());
    let (trimming, counters) = collection::edit::<Stream, _>(d, key, found, |stream| {
        stream.entries.append(id, pairs, &limits);
        if let Some(message) = message {
            let idempotency = idempotency::of(stream, config);
            idempotency.record(message, id, now_ms);
            idempotency.added += 1;
        }
        (
            Trimming::run(stream, &o, progress),
            Counters::of(&stream.entries),
        )
    });
    let id = id.text();
    d.out.bulk(&id);
    d.notify(NotifyEvents::STREAM, "xadd", key.bytes);
    if trimming.count > 0 {
        d.notify(NotifyEvents::STREAM, "xtrim", key.bytes);
    }
    let chosen = !matches!(o.id, NewId::Explicit(_));
    if trimming.apart.is_some() {
        journal_untrimmed(d, args, &o, &id);
        trimming.journal_apart(d, key.bytes, counters);
    } else if chosen || trimming.exact.is_some() || o.references.is_some() {
        journal(d, args, &o, chosen.then_some(&id), trimming.exact);
        let effects = &mut d.keyspace.effects;
        journal_forgotten(effects, d.db, key.bytes, &trimming.forgotten);
    }
    Ok(())
}

/// Journals an XADD without its trimming.
fn journal_untrimmed(d: &mut Data<'_>, args: &[&[u8]], o: &Options<'_>, id: &[u8]) {
    let mut words: Vec<&[u8]> = alloc::vec![&b"XADD"[..], args[1]];
    match o.message {
        None => {}
        Some(Message { producer, name }) => match name {
            Some(name) => words.extend([&b"IDMP"[..], producer, name]),
            None => words.extend([&b"IDMPAUTO"[..], producer]),
        },
    }
    words.push(id);
    words.extend(&args[o.id_at + 1..]);
    d.keyspace.effects.instead(d.db, &words);
}

/// `XTRIM key MAXLEN|MINID [=|~] threshold [LIMIT count] [KEEPREF|DELREF|ACKED]`.
/// <https://redis.io/commands/xtrim/>
pub fn xtrim(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let o = parse(d, args, false)?;
    let key = d.first_key(args[1]);
    let (Some(place), Some(trim)) = (find::<Stream>(d, key)?, o.trim) else {
        d.out.int(0);
        return Ok(());
    };
    let Some(progress) = remove_many_blocks(d, args, (key, place), (trim, o.references()))? else {
        return Ok(());
    };
    let (trimming, counters) = edit_for(d, (key, place), Signal::Watchers, |stream, _, _| {
        let trimming = Trimming::run(stream, &o, progress);
        let removed = trimming.count as usize;
        ((trimming, Counters::of(&stream.entries)), removed)
    });
    if trimming.count > 0 {
        d.notify(NotifyEvents::STREAM, "xtrim", key.bytes);
        if trimming.apart.is_some() {
            trimming.journal_apart(d, key.bytes, counters);
        } else if trimming.exact.is_some() || o.references.is_some() {
            journal(d, args, &o, None, trimming.exact);
            let effects = &mut d.keyspace.effects;
            journal_forgotten(effects, d.db, key.bytes, &trimming.forgotten);
        }
    }
    d.out.int(trimming.count as i64);
    Ok(())
}

/// `XSETID key last-id [ENTRIESADDED entries-added] [MAXDELETEDID max-deleted-id]`.
/// <https://redis.io/commands/xsetid/>
pub fn xsetid(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let id = strict_id(args[2])?;
    let (mut added, mut max_deleted) = (None, None);
    let mut words = args[3..].iter();
    while let Some(word) = words.next() {
        match words.next() {
            Some(value) if is_keyword(word, b"entriesadded") => {
                let value = u64::try_from(integer(value)?)
                    .map_err(|_| CommandError::fixed("ERR entries_added must be positive"))?;
                added = Some(value);
            }
            Some(value) if is_keyword(word, b"maxdeletedid") => {
                max_deleted = Some(strict_id(value)?);
                if max_deleted.is_some_and(|max_deleted| id < max_deleted) {
                    return Err(CommandError::fixed(
                        "ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id",
                    ));
                }
            }
            _ => return Err(CommandError::SYNTAX),
        }
    }
    let key = d.first_key(args[1]);
    let place = find::<Stream>(d, key)?.ok_or(CommandError::NO_SUCH_KEY)?;
    let entries = &collection::of::<Stream>(d.value(place))?.entries;
    if id < entries.max_deleted_id {
        return Err(CommandError::fixed(
            "ERR The ID specified in XSETID is smaller than current max_deleted_entry_id",
        ));
    }
    if !entries.is_empty() {
        if entries.last_valid_id().is_some_and(|last| id < last) {
            return Err(CommandError::fixed(
                "ERR The ID specified in XSETID is smaller than the target stream top item",
            ));
        }
        if added.is_some_and(|added| entries.len() > added) {
            return Err(CommandError::fixed(
                "ERR The entries_added specified in XSETID is smaller than the target stream length",
            ));
        }
    }
    // Only our own journal resets the ID: see `Trimming::journal_apart`.
    if d.overdue != Overdue::Keep && max_deleted.take_if(|id| id.is_zero()).is_some() {
        let options = args[3..].chunks(2);
        let others = options.filter(|option| !option[0].eq_ignore_ascii_case(b"maxdeletedid"));
        let words: Vec<&[u8]> = args[..3].iter().chain(others.flatten()).copied().collect();
        d.keyspace.effects.instead(d.db, &words);
    }
    edit(d, key, place, |stream, _, _| {
        let entries = &mut stream.entries;
        entries.last_id = id;
        entries.entries_added = added.unwrap_or(entries.entries_added);
        if let Some(max_deleted) = max_deleted {
            entries.max_deleted_id = max_deleted;
        }
        // Redis 8.12 loads no stream with a group that has read more than was added.
        let most = entries.entries_added as i64;
        let ahead = (stream.groups.iter())
            .filter(|(_, group)| added.is_some() && group.entries_read > most);
        for name in Vec::from_iter(ahead.map(|(name, _)| name.clone())) {
            stream.groups.edit(&name, |group| group.entries_read = most);
        }
    });
    d.keyspace.effects.dirty += 1;
    d.notify(NotifyEvents::STREAM, "xsetid", key.bytes);
    d.out.ok();
    Ok(())
}
