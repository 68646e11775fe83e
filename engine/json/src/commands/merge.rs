//! `JSON.MERGE`: JSON Merge Patch, RFC 7396.

use alloc::boxed::Box;

use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::options::wrong_arity;
use reprise_keyspace::data::pace::LOOKUP;

use super::call::Call;
use super::editor::{Editor, Plan, Spelling, other_bytes};
use super::errors::TOO_DEEP;
use super::run;
use super::set::{Destination, Options, check_format};
use super::targets::is_number_element;
use crate::format::parse::Rounding;
use crate::path::is_root;
use crate::value::{Built, Edit, Kind, Node, PathStep, Position, Trash, Value};
use crate::work::{LimitError, Work};

/// `JSON.MERGE key path value`. <https://redis.io/commands/json.merge/>
pub(super) fn merge(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    for option in args[4..].chunks(2) {
        if !option[0].eq_ignore_ascii_case(b"format") {
            return Err(CommandError::SYNTAX);
        }
        check_format(option.get(1).ok_or_else(|| wrong_arity(args))?)?;
    }
    run::write(d, args, "json.merge", plan_merge)
}

async fn plan_merge(mut call: Call<'_>) -> Result<Plan, CommandError> {
    let (document, path) = (call.slots[0].optional()?, call.args[2]);
    let patch = call.json(call.args[3], Rounding::None).await?;
    let destination = Destination::find(&mut call, path, document, Options::default()).await?;
    let targets = &destination.targets;
    let is_portable = destination.is_portable(&patch, &call) && !targets.may_have_number_element();
    let mut spelling = Spelling::unless(is_portable);
    let (mut editor, bytes) = (Editor::new(document, call.rules), other_bytes(call.args));
    let mut is_merged = if document.is_some() && is_root(path) {
        (merge_at(&[], &patch, &mut editor, &mut call).await?).is_some()
    } else if destination.has_room(&patch, &call) {
        // As in Redis, a new value keeps its members that are null.
        let filling = (&patch, call.args[3]);
        (destination.create(filling, &mut editor, (&mut spelling, bytes), &mut call)).await?
    } else {
        return Err(TOO_DEEP);
    };
    let is_object = patch.node.value().kind() == Kind::Object;
    for steps in targets.list.iter().map(|target| targets.steps(target)) {
        let Some(is_element) = merge_at(steps, &patch, &mut editor, &mut call).await? else {
            continue;
        };
        let path = steps.iter().copied();
        if is_element {
            // (An object is merged into the null that takes the number's place.)
            let value = if is_object { b"null" } else { call.args[3] };
            (spelling.note_as(path.clone(), Some(value), bytes, &mut call)).await?;
        }
        if is_object || !is_element {
            spelling.note(path, bytes, &mut call).await?;
        }
        is_merged = true;
    }
    match is_merged {
        true => call.out.ok(),
        false => call.out.null(),
    }
    Ok(Plan {
        change: editor.finish()?,
        paths: spelling.0,
    })
}

/// Returns whether the value was a [number in an array](is_number_element). `None` if it is gone, or if the patch would be nested too deeply there.
async fn merge_at(
    steps: &[PathStep<'_>],
    patch: &Built,
    editor: &mut Editor<'_>,
    call: &mut Call<'_>,
) -> Result<Option<bool>, CommandError> {
    let at = editor.locate(steps, call).await?;
    let Some(at) = at.filter(|_| steps.len() + patch.depth < call.rules.depth_limit) else {
        return Ok(None);
    };
    let is_element = is_number_element(steps, at.value);
    let (merged, position) = (
        merged(Some(at.value), patch.node.value(), &mut call.work).await?,
        at.position,
    );
    editor.edit(position, Edit::Replace(merged));
    Ok(Some(is_element))
}

/// The result shares with `target` what the patch leaves as it is.
async fn merged(
    target: Option<Value<'_>>,
    patch: Value<'_>,
    work: &mut Work,
) -> Result<Node, LimitError> {
    if patch.kind() != Kind::Object {
        return Ok(patch.into());
    }
    let target = target.filter(|target| target.kind() == Kind::Object);
    let mut node = target.map_or_else(|| Node::empty(Kind::Object), Node::from);
    for (name, patch) in patch
        .items()
        .filter_map(|member| Some((member.name?, member.value)))
    {
        work.spend(3 * LOOKUP + name.size() / 16).await?;
        let (old, mut position) = (node.value().follow(PathStep::Name(name)), Position::new());
        let edit = match (old, patch.kind()) {
            (None, Kind::Null) => continue,
            (Some((index, _)), Kind::Null) => Edit::RemoveMember(index),
            (None, _) => Edit::AddMember(name.into(), Box::pin(merged(None, patch, work)).await?),
            (Some((index, old)), _) => {
                position.push(index);
                Edit::Replace(Box::pin(merged(Some(old.value), patch, work)).await?)
            }
        };
        node.edit(&position, &edit, &mut Trash::default());
    }
    Ok(node)
}
