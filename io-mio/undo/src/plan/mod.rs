//! Works out what takes changes back.
//!
//! One pass through the changes, from the first chosen one to the end, gives each key a [`track`]: at which point it was right,
//! and who has written it since. [`keys`] and [`definitions`] then compare the values at these points, and write [`items`] to a
//! file. The engine notes all keys that are written after the pass, so none is missed. Many keys are divided into
//! [shares](share), each with a pass of its own. Of a hash that is too large to copy, only the [`fields`] are looked at that
//! changes name. A key that others have written, too, is undone by its [`elements`] if its type allows that.

mod compactions;
mod definitions;
mod elements;
mod fields;
mod items;
mod keys;
mod pass;
mod share;
mod track;

pub(crate) use items::Plan;

use crate::describe::{self, Map};
use crate::failure::Result;
use crate::receipt::Position;
use crate::request::Request;
use crate::select::Selector;
use items::Draft;
use pass::Pass;
use reprise_engine::resp::Output;
use reprise_engine::undo::Rights;
use reprise_record::past::{Key, Past, Point};
use reprise_record::{Directory, time};
use share::Share;

/// How much earlier than by its primary's clock a key may expire by a replica's.
const SKEW_MS: u64 = 1000;

/// `UNDO PLAN`. Its files are in this directory.
pub(crate) fn make(
    past: &Past,
    request: &Request<'_>,
    dir: &Directory,
    out: &mut Output,
) -> Result<Plan> {
    let (selector, question) = (Selector::new(request), request.question);
    let choice = selector.choose(past)?;
    let mut share = Share::first(past);
    let mut pass = Pass::run(past, &choice, &mut share)?;
    let label = format!("undo-{}", question.plan);
    let mut draft = Draft::new(request.label.unwrap_or(label.as_bytes()), dir)?;
    let problems = past.problems();
    draft.is_exact = question.is_recorded && problems.is_empty();
    // An index with SKIPINITIALSCAN finds only the keys that come after it.
    definitions::add(past, &selector, &pass, &mut draft)?;
    keys::add(past, &choice, (&mut pass, share), &mut draft)?;

    let (counts, mut map) = (draft.counts, Map::new(out, 16));
    map.text("plan", Some(&question.plan));
    map.text("label", Some(draft.label));
    map.number("changes", Some(pass.changes));
    map.number("first", pass.chosen.map(|it| it[0].unix_us));
    map.number("last", pass.chosen.map(|it| it[1].unix_us));
    write_latest(past, request, &pass, map.field("latest"))?;
    map.number("previous", choice.previous_us);
    map.number("restore", Some(counts.restore));
    map.number("delete", Some(counts.delete));
    map.number("keep", Some(counts.keep));
    map.number("partial", Some(counts.partial));
    map.number("expired", Some(counts.expired));
    map.number("unchanged", Some(counts.unchanged));
    map.number("unbroken-since", Some(unbroken_since_us(past, &pass)));
    map.number("unattributed", Some(pass.unattributed));
    map.list("warnings", &warnings(past, request, &draft, problems));
    draft.finish()
}

/// Refuses the plan unless its user may restore a key, or else delete it.
fn check_rights(rights: &Rights, key: Key<'_>, restores: bool) -> Result {
    let is_allowed = match restores {
        true => rights.may_restore(key.db, key.name),
        false => rights.may_delete(key.db, key.name),
    };
    is_allowed.then_some(()).ok_or_else(|| {
        "NOPERM This undo has keys that the user may not restore. Limit it to the user's own keys".into()
    })
}

fn write_latest(past: &Past, request: &Request<'_>, pass: &Pass, out: &mut Output) -> Result {
    let mut fields = None;
    if let Some([_, Position { id, .. }]) = pass.chosen {
        let (from, to, question) = (Point::Before(id), Point::After(id), request.question);
        past.changes(
            &Default::default(),
            from,
            to,
            reprise_record::past::Order::Oldest,
            &mut |found| {
                fields = Some(describe::change(found, &question.rights, question.resp3));
                false
            },
        )?;
    }
    match fields {
        Some(fields) => {
            out.map(describe::FIELDS);
            out.raw(&fields);
        }
        None => out.null(),
    }
    Ok(())
}

fn unbroken_since_us(past: &Past, pass: &Pass) -> u64 {
    let last_gap_us = past.gaps().last().map_or(0, |gap| gap.until_us);
    past.start_us().max(last_gap_us).max(pass.loaded_us)
}

fn warnings(
    past: &Past,
    request: &Request<'_>,
    draft: &Draft<'_>,
    problems: Vec<String>,
) -> Vec<String> {
    let mut all = Vec::from_iter(
        problems
            .iter()
            .map(|it| format!("A part of the recording was skipped: {it}.")),
    );
    if !request.question.rights.may_read_all(request.db) {
        all.push("Only keys that this user may read are undone.".into());
    }
    if !request.question.is_recorded {
        all.push(
            "Recording has stopped, so the latest changes are not known. INFO recording says why."
                .into(),
        );
    }
    if request
        .since_us
        .is_some_and(|since_us| since_us < past.start_us())
    {
        all.push(format!(
            "The recording goes back only to {}.",
            time::show(past.start_us())
        ));
    }
    let counted = [
        (
            draft.counts.partial,
            "Keys that are undone only in part, because other clients have written them, too",
        ),
        (draft.counts.overwritten, "Later writes are overwritten"),
    ];
    all.extend(
        (counted.iter().filter(|it| it.0 > 0)).map(|(count, what)| format!("{what}: {count}.")),
    );
    all
}
