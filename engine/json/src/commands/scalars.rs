//! Commands that change numbers, booleans and strings.

use alloc::vec::Vec;

use reprise_base::resp::Output;
use reprise_keyspace::data::collection;
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};

use super::call::{Call, Slot};
use super::editor::{Located, Plan};
use super::errors::expected;
use super::get::short_text;
use super::reply::{self, Shown};
use super::run;
use super::targets::{Order, change_each, change_or_create};
use crate::Document;
use crate::format::parse::leading_number;
use crate::format::print::Style;
use crate::path::{is_legacy, simple};
use crate::value::{Edit, Kind, Node, Number, Overwrite, PathStep, Value, View};

#[derive(Clone, Copy, Debug)]
enum Operation {
    Add,
    Multiply,
    Power,
}

impl Operation {
    /// Two integers give an integer; anything else gives a float.
    #[inline]
    fn apply(self, a: Number, b: Number) -> Result<Number, CommandError> {
        if let (Number::Int(a), Number::Int(b)) = (a, b) {
            let result = match self {
                Operation::Add => a.checked_add(b),
                Operation::Multiply => a.checked_mul(b),
                Operation::Power => u32::try_from(b).ok().and_then(|b| a.checked_pow(b)),
            };
            return result
                .map(Number::Int)
                .ok_or(CommandError::fixed("ERR numeric overflow"));
        }
        let x = match self {
            Operation::Add => a.to_f64() + b.to_f64(),
            Operation::Multiply => a.to_f64() * b.to_f64(),
            Operation::Power => libm::pow(a.to_f64(), b.to_f64()),
        };
        (x.is_finite().then_some(Number::Float(x)))
            .ok_or(CommandError::fixed("ERR result is not a number"))
    }

    fn event(self) -> &'static str {
        match self {
            Operation::Add => "json.numincrby",
            Operation::Multiply => "json.nummultby",
            Operation::Power => "json.numpowby",
        }
    }
}

/// `JSON.NUMINCRBY key path number`. <https://redis.io/commands/json.numincrby/>
pub(super) fn numincrby(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    calculate(d, args, Operation::Add)
}

/// `JSON.NUMMULTBY key path number`. <https://redis.io/commands/json.nummultby/>
pub(super) fn nummultby(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    calculate(d, args, Operation::Multiply)
}

/// `JSON.NUMPOWBY key path number`.
pub(super) fn numpowby(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    calculate(d, args, Operation::Power)
}

#[inline(always)]
fn calculate(d: &mut Data<'_>, args: &[&[u8]], operation: Operation) -> Outcome {
    let key = d.first_key(args[1]);
    let place = d.lookup_write(key);
    let slot = run::slot(&d.keyspace.store, d.db, place);
    let Some((result, overwrite)) = calculate_in_place(slot, args, operation) else {
        let plan = async move |call: Call<'_>| plan_calculation(call, operation).await;
        return run::write_found(d, args, (key, place), operation.event(), plan);
    };
    collection::edit(d, key, place, |document: &mut Document| {
        document.0.overwrite(&overwrite)
    });
    run::notify(d, operation.event(), key);
    if d.out.resp3 {
        d.out.array(1);
        reply::number(d.out, result);
    } else {
        d.out
            .bulk(short_text(View::Number(result), args[2]).bytes());
    }
    Ok(())
}

/// Calculates in place: for a simple path in a small document, if the result takes as many bytes as the number.
#[inline]
fn calculate_in_place(
    slot: Slot<'_>,
    args: &[&[u8]],
    operation: Operation,
) -> Option<(Number, Overwrite)> {
    let Slot::Document(document) = slot else {
        return None;
    };
    let mut is_element = false;
    let value = simple::find(args[2], document.root(), |step| {
        is_element = matches!(step, PathStep::Index(_))
    })?;
    // The floats of an array may have a precision.
    let number = value
        .number()
        .filter(|it| !(is_element && matches!(it, Number::Float(_))))?;
    let (operand, _) = leading_number(args[3]).filter(|(_, len)| *len == args[3].len())?;
    let result = operation.apply(number, operand).ok()?;
    Some((result, document.0.overwriting(value, result)?))
}

async fn plan_calculation(mut call: Call<'_>, operation: Operation) -> Result<Plan, CommandError> {
    let (path, operand) = (call.args[2], call.operand(call.args[3]).await);
    let operand = operand.and_then(|it| {
        it.node
            .value()
            .number()
            .ok_or(CommandError::fixed("bad input number"))
    });
    let change = &mut |at: &Located<'_>| {
        let result =
            match operation.apply(at.value.number().expect("it applies"), operand.clone()?)? {
                Number::Float(x) => Number::Float(at.precision.round(x).unwrap_or(x)),
                integer => integer,
            };
        Ok((Some(Edit::Replace(result.into())), result))
    };
    let applies = |value: Value<'_>| value.kind() == Kind::Number;
    let seed = matches!(operation, Operation::Add).then_some(&b"0"[..]);
    let (plan, answers) =
        change_or_create(&mut call, (path, seed), (applies, Order::OfMatches), change).await?;
    let none = CommandError::fixed("ERR Path does not exist or does not contains a number");
    if call.out.resp3 {
        // The reply is a list for legacy paths, too.
        call.reply_answers((b"$", none), &answers, |out, it| reply::number(out, *it))
            .await?;
    } else if is_legacy(path) {
        call.out
            .bulk(short_text(View::Number(*answers.last().ok_or(none)?), path).bytes());
    } else {
        let mut nodes = Vec::with_capacity(answers.all.len());
        for answer in &answers.all {
            nodes.push(answer.map(Node::from).unwrap_or_default());
            call.work.pace.spend(2).await;
        }
        let values: Vec<_> = nodes.iter().map(Node::value).collect();
        call.reply_text(Shown::List(&values), Style::default())
            .await?;
    }
    Ok(plan)
}

/// `JSON.TOGGLE key path`. <https://redis.io/commands/json.toggle/>
pub(super) fn toggle(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    run::write(d, args, "json.toggle", async |mut call: Call<'_>| {
        let (path, applies) = (call.args[2], |value: Value<'_>| value.kind() == Kind::Bool);
        let change = &mut |at: &Located<'_>| {
            let new = at.value.view() == View::Bool(false);
            Ok((Some(Edit::Replace(new.into())), new))
        };
        let (plan, answers) =
            change_each(&mut call, path, (applies, Order::OfMatches), change).await?;
        let write = |out: &mut Output, new: &bool| match is_legacy(path) {
            true => out.bulk(if *new { b"true" } else { b"false" }),
            false => out.int((*new).into()),
        };
        let none = CommandError::fixed("ERR Path does not exist or not a bool");
        call.reply_answers((path, none), &answers, write).await?;
        Ok(plan)
    })
}

/// `JSON.STRAPPEND key [path] string`. <https://redis.io/commands/json.strappend/>
pub(super) fn strappend(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    run::write(d, args, "json.strappend", async |mut call: Call<'_>| {
        let (path, text) = match *call.args {
            [_, _, path, text, ..] => (path, text),
            _ => (&b"."[..], call.args[2]),
        };
        let end = call.operand(text).await;
        let change = &mut |at: &Located<'_>| {
            let end = &end.as_ref().map_err(Clone::clone)?.node;
            let len = |value: Value<'_>| {
                value
                    .text()
                    .map(|text| text.len())
                    .ok_or_else(|| expected("string"))
            };
            let new_len = len(at.value)? + len(end.value())?;
            Ok((Some(Edit::Append(end.clone())), new_len))
        };
        let applies = |value: Value<'_>| value.kind() == Kind::String;
        let (plan, answers) = change_or_create(
            &mut call,
            (path, Some(b"\"\"")),
            (applies, Order::OfMatches),
            change,
        )
        .await?;
        let none = CommandError::fixed("ERR Path does not exist or not a string");
        call.reply_answers((path, none), &answers, reply::count)
            .await?;
        Ok(plan)
    })
}
