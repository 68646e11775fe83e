//! Commands that remove values, or their content.

use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::options::wrong_arity;

use super::call::Call;
use super::editor::{Change, Editor, Located, Plan, Spelling, other_bytes};
use super::run;
use super::targets::{Order, Targets, change_targets};
use crate::path::is_root;
use crate::value::{Edit, Node, Number, PathStep, Value};

/// `JSON.DEL key [path]`, and `JSON.FORGET`. <https://redis.io/commands/json.del/>
pub(super) fn del(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    run::write(d, args, "json.del", plan_deletion)
}

async fn plan_deletion(mut call: Call<'_>) -> Result<Plan, CommandError> {
    let (path, document) = (call.optional_path(), call.slots[0].optional()?);
    let Some(document) = document.filter(|_| !is_root(path)) else {
        call.out.int(document.is_some().into());
        let change = document.map(|_| Change::Delete);
        return Ok(Plan {
            change,
            paths: None,
        });
    };
    let mut targets = Targets::find(&mut call, path, document.root()).await?;
    targets.keep_outermost(&mut call).await;
    let mut editor = Editor::new(Some(document), call.rules);
    let (mut spelling, mut left_in_root) =
        (Spelling::unless(targets.is_portable), document.root().len());
    for target in &targets.list {
        let steps = targets.steps(target);
        let located = editor.locate(steps, &mut call).await?;
        let mut position = located.expect("no earlier deletion has moved it").position;
        let edit = match (position.pop(), steps.last()) {
            (Some(index), Some(PathStep::Index(_))) => Edit::RemoveElement(index),
            (Some(index), _) => Edit::RemoveMember(index),
            (None, _) => unreachable!("only the root's own path matches it"),
        };
        left_in_root -= usize::from(position.is_empty());
        editor.edit(position, edit);
        spelling
            .note(steps.iter().copied(), other_bytes(call.args), &mut call)
            .await?;
    }
    call.out.int(targets.list.len() as i64);
    Ok(Plan {
        // As in Redis, the key goes with the last item of its root.
        change: editor.finish()?.map(|change| {
            if left_in_root == 0 {
                Change::Delete
            } else {
                change
            }
        }),
        paths: spelling.0,
    })
}

/// `JSON.CLEAR key [path]`: empties arrays and objects, and makes numbers 0. <https://redis.io/commands/json.clear/>
pub(super) fn clear(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    if args.len() > 3 {
        return Err(wrong_arity(args));
    }
    run::write(d, args, "json.clear", async |mut call: Call<'_>| {
        let applies = |value: Value<'_>| match value.number() {
            Some(number) => number.to_f64() != 0.0,
            None => value.item(0).is_some(),
        };
        let change = &mut |at: &Located<'_>| {
            let cleared = match at.value.is_container() {
                true => Node::empty(at.value.kind()),
                false => Number::Int(0).into(),
            };
            Ok((Some(Edit::Replace(cleared)), ()))
        };
        let (path, root) = (call.optional_path(), call.slots[0].existing()?.root());
        let targets = Targets::find(&mut call, path, root).await?;
        let (plan, answers) = change_targets(
            &mut call,
            targets,
            (applies, Order::OfMatches),
            Some(b"0"),
            change,
        )
        .await?;
        call.out.int(answers.all.iter().flatten().count() as i64);
        Ok(plan)
    })
}
