//! Commands that tell something about values.
//!
//! With a legacy path they reply for the first match. What they say if the key or the match is missing differs from
//! command to command, as in Redis.

use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::keys::ParsedKeys;
use reprise_keyspace::data::options::wrong_arity;
use smallvec::SmallVec;

use super::call::{Call, Selected};
use super::errors::{NO_ARRAY, NO_KEY, NO_OBJECT, NO_PATH, PROJECTION, expected, integer};
use super::run;
use crate::path::{Numbers, are_equal, is_legacy};
use crate::value::{Kind, Number, Value, View};

/// The reply where there is nothing to tell: null, or this error.
type Otherwise = Option<CommandError>;

/// What a command replies for what.
struct Cases {
    /// The kind of values that it is for, if not all; and the error for a legacy path to another.
    kind: Option<(Kind, fn() -> CommandError)>,
    /// Without the key.
    no_key: Otherwise,
    /// Without the key, for a legacy path.
    no_key_legacy: Otherwise,
    /// The reply for a legacy path without a match. If this is null, so is the reply for an invalid one.
    no_match: Otherwise,
}

/// Has `write` reply for the matches of a path.
async fn tell(
    call: &mut Call<'_>,
    path: &[u8],
    cases: Cases,
    write: impl AsyncFn(&mut Call<'_>, Value<'_>) -> Outcome,
) -> Outcome {
    let otherwise = |call: &mut Call<'_>, error: Otherwise| {
        error.map_or(Ok(()), Err)?;
        call.out.null();
        Ok(())
    };
    let Some(document) = call.slots[0].optional()? else {
        return otherwise(
            call,
            if is_legacy(path) {
                cases.no_key_legacy
            } else {
                cases.no_key
            },
        );
    };
    let values = match call.try_select(path, document.root()).await? {
        Ok(Selected::Matches(values)) => Ok(values),
        Ok(Selected::Computed(_)) => return Err(PROJECTION),
        Err(invalid) => Err(invalid),
    };
    let misfit = |value: Value<'_>| cases.kind.filter(|(kind, _)| *kind != value.kind());
    if is_legacy(path) {
        let values = if cases.no_match.is_none() {
            values.unwrap_or_default()
        } else {
            values?
        };
        return match values.first().map(|first| (*first, misfit(*first))) {
            None => otherwise(call, cases.no_match),
            Some((_, Some((_, error)))) => Err(error()),
            Some((first, None)) => write(call, first).await,
        };
    }
    let values = values?;
    call.out.array(values.len());
    for value in values {
        match misfit(value) {
            Some(_) => call.out.null(),
            None => write(call, value).await?,
        }
        call.work.spend(2).await?;
    }
    Ok(())
}

/// `JSON.TYPE key [path]`. <https://redis.io/commands/json.type/>
pub(super) fn type_of(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    const CASES: Cases = Cases {
        kind: None,
        no_key: None,
        no_key_legacy: None,
        no_match: None,
    };
    run::read(d, args, async |mut call: Call<'_>| {
        if call.out.resp3 {
            call.out.array(1);
        }
        let path = call.optional_path();
        tell(&mut call, path, CASES, reply_type).await
    })
}

async fn reply_type(call: &mut Call<'_>, value: Value<'_>) -> Outcome {
    let name = match value.view() {
        View::Null => "null",
        View::Bool(_) => "boolean",
        View::Number(Number::Float(_)) => "number",
        View::Number(_) => "integer",
        View::String(_) => "string",
        View::Array => "array",
        View::Object => "object",
    };
    call.out.bulk(name.as_bytes());
    Ok(())
}

/// `JSON.STRLEN key [path]`: the bytes of strings. <https://redis.io/commands/json.strlen/>
pub(super) fn strlen(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    run::read(d, args, async |call: Call<'_>| {
        let cases = Cases {
            kind: Some((Kind::String, || expected("string"))),
            no_key: Some(NO_KEY),
            no_key_legacy: None,
            no_match: Some(NO_PATH),
        };
        tell_lengths(call, cases).await
    })
}

/// `JSON.ARRLEN key [path]`. <https://redis.io/commands/json.arrlen/>
pub(super) fn arrlen(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    run::read(d, args, async |call: Call<'_>| {
        let cases = Cases {
            kind: Some((Kind::Array, || NO_ARRAY)),
            no_key: Some(NO_KEY),
            no_key_legacy: None,
            no_match: Some(NO_PATH),
        };
        tell_lengths(call, cases).await
    })
}

/// `JSON.OBJLEN key [path]`. <https://redis.io/commands/json.objlen/>
pub(super) fn objlen(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    run::read(d, args, async |call: Call<'_>| {
        let cases = Cases {
            kind: Some((Kind::Object, || expected("object"))),
            no_key: Some(NO_OBJECT),
            no_key_legacy: None,
            no_match: None,
        };
        tell_lengths(call, cases).await
    })
}

async fn tell_lengths(mut call: Call<'_>, cases: Cases) -> Outcome {
    async fn reply_length(call: &mut Call<'_>, value: Value<'_>) -> Outcome {
        call.out
            .int(value.text().map_or_else(|| value.len(), |text| text.len()) as i64);
        Ok(call.work.spend(value.lookup_units()).await?)
    }
    let path = call.optional_path();
    tell(&mut call, path, cases, reply_length).await
}

/// `JSON.OBJKEYS key [path]`. <https://redis.io/commands/json.objkeys/>
pub(super) fn objkeys(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    async fn reply_names(call: &mut Call<'_>, object: Value<'_>) -> Outcome {
        call.out.array(object.len());
        for name in object.items().filter_map(|member| member.name) {
            call.reply_string(name).await?;
        }
        Ok(())
    }
    run::read(d, args, async |mut call: Call<'_>| {
        let cases = Cases {
            kind: Some((Kind::Object, || NO_OBJECT)),
            no_key: Some(NO_KEY),
            no_key_legacy: None,
            no_match: None,
        };
        let path = call.optional_path();
        tell(&mut call, path, cases, reply_names).await
    })
}

/// `JSON.ARRINDEX key path value [start [stop]]`. <https://redis.io/commands/json.arrindex/>
pub(super) fn arrindex(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    run::read(d, args, find_element)
}

async fn find_element(mut call: Call<'_>) -> Outcome {
    let args = call.args;
    let bound = |at: usize| args.get(at).map_or(Ok(0), |word| integer(word));
    let (start, stop) = (bound(4)?, bound(5)?);
    if args.len() > 6 {
        return Err(wrong_arity(args));
    }
    let wanted = call.operand(args[3]).await?.node;
    let cases = Cases {
        kind: Some((Kind::Array, || expected("array"))),
        no_key: Some(NO_PATH),
        no_key_legacy: Some(NO_PATH),
        no_match: Some(NO_PATH),
    };
    let reply_index = async |call: &mut Call<'_>, array: Value<'_>| {
        let len = array.len() as i64;
        let start = if start < 0 {
            len + start
        } else {
            start.min(len - 1)
        }
        .max(0);
        let stop = if stop <= 0 { len + stop } else { stop };
        call.work.spend(array.lookup_units()).await?;
        for (index, element) in (start..stop).zip(array.items_from(start as usize)) {
            if are_equal(
                element.value,
                wanted.value(),
                Numbers::ByKindAndValue,
                &mut call.work,
            )
            .await?
            {
                call.out.int(index);
                return Ok(());
            }
        }
        call.out.int(-1);
        Ok(())
    };
    tell(&mut call, args[2], cases, reply_index).await
}

/// `JSON.DEBUG MEMORY key [path]`, `JSON.DEBUG HELP`. <https://redis.io/commands/json.debug/>
pub(super) fn debug(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    if args[1].eq_ignore_ascii_case(b"help") {
        let lines = [
            "MEMORY <key> [path] - reports memory usage",
            "HELP                - this message",
        ];
        d.out.bulks(lines.iter());
        return Ok(());
    }
    if args[1].eq_ignore_ascii_case(b"defrag_info") {
        return Err(CommandError::fixed(
            "ERR JSON.DEBUG DEFRAG_INFO is not supported: see the active_defrag fields of INFO stats",
        ));
    }
    if !args[1].eq_ignore_ascii_case(b"memory") {
        return Err(CommandError::fixed(
            "ERR unknown subcommand - try `JSON.DEBUG HELP`",
        ));
    }
    let keys = args.get(2..3).ok_or_else(|| wrong_arity(args))?;
    let place = d.lookup_read(d.key(keys[0]));
    run::read_found(d, args, (keys, &[place]), tell_memory)
}

async fn tell_memory(mut call: Call<'_>) -> Outcome {
    async fn reply_memory(call: &mut Call<'_>, value: Value<'_>) -> Outcome {
        call.out.int(value.memory() as i64);
        Ok(())
    }
    const CASES: Cases = Cases {
        kind: None,
        no_key: None,
        no_key_legacy: None,
        no_match: Some(NO_PATH),
    };
    let path = call.args.get(3).copied().unwrap_or(b".");
    match call.slots[0].optional()? {
        Some(_) => tell(&mut call, path, CASES, reply_memory).await?,
        None if is_legacy(path) => call.out.int(0),
        None => call.out.array(0),
    }
    Ok(())
}

/// Clients are told of no key, as by Redis.
pub(super) fn debug_keys(args: &[&[u8]]) -> Option<ParsedKeys> {
    let has_key = args.len() > 2 && args[1].eq_ignore_ascii_case(b"memory");
    Some(if has_key {
        SmallVec::from([(2..3, 0)])
    } else {
        SmallVec::new()
    })
}
