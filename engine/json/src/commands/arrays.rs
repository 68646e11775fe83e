//! Commands that change arrays.

use alloc::vec::Vec;

use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::options::wrong_arity;

use super::call::{Call, Rules};
use super::editor::{Located, Plan};
use super::errors::{FORMAT_IN_RESP2, NO_ARRAY, REPLY_FORMAT, TOO_DEEP, integer};
use super::reply::{self, Format};
use super::run;
use super::targets::{Order, change_each, change_or_create};
use crate::format::parse::Rounding;
use crate::format::print::Style;
use crate::path::{Origin, is_legacy};
use crate::value::{Edit, Kind, Node, Value};

fn is_array(value: Value<'_>) -> bool {
    value.kind() == Kind::Array
}

/// `JSON.ARRAPPEND key path value [value …]`. <https://redis.io/commands/json.arrappend/>
pub(super) fn arrappend(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    if args.len() < 4 {
        return Err(wrong_arity(args));
    }
    run::write(d, args, "json.arrappend", async |call: Call<'_>| {
        let texts = &call.args[3..];
        plan_insertion(call, None, texts).await
    })
}

/// `JSON.ARRINSERT key path index value [value …]`. <https://redis.io/commands/json.arrinsert/>
pub(super) fn arrinsert(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let index = integer(args[3])?;
    run::write(d, args, "json.arrinsert", async move |call: Call<'_>| {
        let texts = &call.args[4..];
        plan_insertion(call, Some(index), texts).await
    })
}

/// Without an index, at the end.
async fn plan_insertion(
    mut call: Call<'_>,
    index: Option<i64>,
    texts: &[&[u8]],
) -> Result<Plan, CommandError> {
    let (mut nodes, mut depth) = (Vec::with_capacity(texts.len()), 0);
    for text in texts {
        let built = call.json(text, Rounding::None).await?;
        depth = depth.max(built.depth);
        nodes.push(built.node);
    }
    let (path, depth_limit) = (call.args[2], call.rules.depth_limit);
    let change = &mut |at: &Located<'_>| {
        let len = at.value.len();
        let before = match index {
            None => Some(len),
            Some(index @ 0..) => usize::try_from(index).ok().filter(|index| *index <= len),
            Some(from_end) => usize::try_from(len as i64 + from_end).ok(),
        };
        let before = before.ok_or(CommandError::fixed("ERR index out of bounds"))?;
        if at.position.len() + 1 + depth >= depth_limit {
            return Err(TOO_DEEP);
        }
        Ok((Some(Edit::Insert(before, nodes.clone())), len + nodes.len()))
    };
    let order = if index.is_some() {
        Order::Sorted
    } else {
        Order::OfMatches
    };
    let seed = matches!(index, None | Some(0)).then_some(&b"[]"[..]);
    let (plan, answers) =
        change_or_create(&mut call, (path, seed), (is_array, order), change).await?;
    call.reply_answers((path, NO_ARRAY), &answers, reply::count)
        .await?;
    Ok(plan)
}

/// `JSON.ARRTRIM key path start stop`. <https://redis.io/commands/json.arrtrim/>
pub(super) fn arrtrim(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (start, stop) = (integer(args[3])?, integer(args[4])?);
    run::write(d, args, "json.arrtrim", async move |mut call: Call<'_>| {
        let change = &mut |at: &Located<'_>| {
            let len = at.value.len();
            let kept = match start < len as i64 && len > 0 {
                true => Some(clamped(start, len)..clamped(stop, len) + 1),
                false => None,
            };
            let kept = kept.filter(|kept| !kept.is_empty()).unwrap_or(0..0);
            Ok((Some(Edit::Keep(kept.clone())), kept.len()))
        };
        let path = call.args[2];
        let (plan, answers) =
            change_each(&mut call, path, (is_array, Order::Sorted), change).await?;
        call.reply_answers((path, NO_ARRAY), &answers, reply::count)
            .await?;
        Ok(plan)
    })
}

/// The element nearest to an index, in an array that has any. A negative index counts from the end.
fn clamped(index: i64, len: usize) -> usize {
    if index < 0 { len as i64 + index } else { index }.clamp(0, len as i64 - 1) as usize
}

/// `JSON.ARRPOP key [FORMAT format] [path [index]]`. <https://redis.io/commands/json.arrpop/>
pub(super) fn arrpop(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (format, path_at) = match args[2..] {
        [word, name, ..] if word.eq_ignore_ascii_case(b"format") => match Format::named(name)? {
            Format::String => return Err(REPLY_FORMAT),
            _ if !d.out.resp3 && Rules::of(d).origin == Origin::Client => {
                return Err(FORMAT_IN_RESP2);
            }
            format => (format, 4),
        },
        _ => (Format::Strings, 2),
    };
    let plan = async move |call: Call<'_>| plan_pop(call, format, path_at).await;
    let key = d.first_key(args[1]);
    let place = d.lookup_write(key);
    if let Some(Plan {
        change: Some(change),
        paths,
    }) = run::plan(d, args, (&args[1..2], &[place]), plan)?
    {
        run::commit(d, (key, place), change);
        run::notify(d, "json.arrpop", key);
        // A replica of Redis would refuse FORMAT.
        let rest = &args[path_at..];
        match paths {
            Some(paths) => (paths.iter())
                .for_each(|it| run::journal(d, &[args[0], args[1], &it.path], &rest[1..])),
            None if path_at > 2 => run::journal(d, &args[..2], rest),
            None => {}
        }
    }
    Ok(())
}

async fn plan_pop(
    mut call: Call<'_>,
    format: Format,
    path_at: usize,
) -> Result<Plan, CommandError> {
    let path = call.args.get(path_at).copied().unwrap_or(b".");
    // As in Redis, an index that is no integer stands for the last element.
    let index = (call.args.get(path_at + 1)).map_or(-1, |word| integer(word).unwrap_or(-1));
    if is_legacy(path) && format != Format::Strings {
        return Err(CommandError::fixed(
            "Legacy paths are supported only with FORMAT STRINGS",
        ));
    }
    let change = &mut |at: &Located<'_>| {
        let len = at.value.len();
        let index = (len > 0).then(|| clamped(index, len));
        let popped = index.and_then(|index| at.value.item(index));
        Ok((
            index.map(Edit::RemoveElement),
            popped.map(|it| Node::from(it.value)),
        ))
    };
    let (plan, answers) = change_each(&mut call, path, (is_array, Order::Sorted), change).await?;
    let replied: Vec<Option<&Node>> = match is_legacy(path) {
        true => alloc::vec![answers.last().ok_or(NO_ARRAY)?.as_ref()],
        false => {
            call.out.array(answers.all.len());
            answers.all.iter().map(|it| it.as_ref()?.as_ref()).collect()
        }
    };
    for popped in replied {
        match popped {
            Some(node) => {
                call.reply_value(node.value(), format, Style::default())
                    .await?
            }
            None => call.out.null(),
        }
        call.work.spend(1).await?;
    }
    Ok(plan)
}
