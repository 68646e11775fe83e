//! The items for what is not in keys: libraries of functions, and the indexes, aliases and dictionaries of search.

use super::items::{Action, Draft, Item, Words};
use super::pass::Pass;
use crate::failure::{Failure, Result};
use crate::select::Selector;
use reprise_engine::undo::digest_of_words;
use reprise_record::past::{Past, Point, Target};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Library,
    Index,
    Alias,
    Dictionary,
}

type Name = (Kind, usize, Vec<u8>);

/// A library's code, the command that makes an index or an alias, or the words of a dictionary.
type All = BTreeMap<Name, Words>;

/// A definition that the chosen changes have changed.
struct Changed {
    wanted: Option<Words>,
    after: Option<Words>,
}

pub(crate) fn add(
    past: &Past,
    selector: &Selector<'_>,
    pass: &Pass,
    draft: &mut Draft<'_>,
) -> Result {
    let request = selector.request;
    let rows = match (request.to, pass.definitions.first()) {
        (_, None) => return Ok(()),
        _ if !request.keys.is_empty() => return Ok(()),
        (Some(to), _) => vec![(to, Point::End)],
        (None, _) => pass.definitions.clone(),
    };
    let mut changed: BTreeMap<Name, Changed> = BTreeMap::new();
    for (before, after) in rows {
        let (before, after) = (read(past, selector, before)?, read(past, selector, after)?);
        for name in BTreeSet::from_iter(before.keys().chain(after.keys())) {
            let (mut wanted, after) = (before.get(name).cloned(), after.get(name).cloned());
            if wanted == after {
                continue;
            }
            if let Some(earlier) = changed
                .remove(name)
                .filter(|it| request.overwrites || it.after == wanted)
            {
                wanted = earlier.wanted;
            }
            changed.insert(name.clone(), Changed { wanted, after });
        }
    }
    changed.retain(|_, it| it.wanted != it.after);
    if changed.is_empty() {
        return Ok(());
    }
    let end = read(past, selector, Point::End)?;
    // An alias goes before its index does, and comes after it.
    let mut changed = Vec::from_iter(changed);
    changed.sort_by_key(|(name, it)| !(name.0 == Kind::Alias && it.wanted.is_none()));
    let mut aliases = end.clone();
    for (name, Changed { wanted, after }) in &changed {
        let found = end.get(name);
        if found == wanted.as_ref() {
            draft.counts.unchanged += 1;
            continue;
        }
        // (An undo that was cut short may have dropped an index and not made it again.)
        let is_as_left = found == after.as_ref() || found.is_none() && pass.undo_has_defined;
        let mut item = Item {
            kind: ["library", "index", "alias", "dictionary"][name.0 as usize],
            db: name.1,
            name: &name.2,
            value_type: "",
            action: if wanted.is_some() {
                Action::Restore
            } else {
                Action::Delete
            },
            note: None,
            steps: Vec::new(),
            is_exact: false,
            elements: Default::default(),
        };
        if is_as_left || request.overwrites {
            draft.counts.overwritten += u64::from(!is_as_left);
            item.steps = steps(name, wanted.as_ref(), &mut aliases, draft);
        } else {
            (item.action, item.note) = (Action::Keep, Some("it has changed since".into()));
        }
        check_rights(selector, name, &item.steps)?;
        draft.add(item)?;
    }
    Ok(())
}

fn read(past: &Past, selector: &Selector<'_>, at: Point) -> Result<All> {
    let (definitions, mut all) = (past.definitions(at)?, All::new());
    if selector.has_target(Target::Functions) {
        let libraries = definitions.libraries.into_iter();
        all.extend(libraries.map(|(name, code)| ((Kind::Library, 0, name), vec![code])));
    }
    for (db, words) in definitions.indexes {
        let (kind, kept) = match words.first().map(Vec::as_slice) {
            _ if words.len() < 2 || !selector.has_target(Target::Definitions(db)) => continue,
            Some(b"FT.CREATE") => (Kind::Index, 0),
            Some(b"FT.ALIASADD") => (Kind::Alias, 0),
            Some(b"FT.DICTADD") => (Kind::Dictionary, 2),
            _ => continue,
        };
        (all.entry((kind, db, words[1].clone())).or_default()).extend_from_slice(&words[kept..]);
    }
    Ok(all)
}

/// The steps that make one as it is wanted. `now` has what the steps so far leave, and is kept up to date.
fn steps(name: &Name, wanted: Option<&Words>, now: &mut All, draft: &Draft<'_>) -> Vec<Words> {
    let (kind, db, own) = name;
    let found = match wanted {
        Some(wanted) => now.insert(name.clone(), wanted.clone()),
        None => now.remove(name),
    };
    let expected = digest_of_words(found.as_deref());
    let define = |made_by: &str, name: &[u8], expected: &str, command: Words| {
        let head = [made_by.into(), name.into(), expected.into()];
        [draft.step("DEFINE", None), head.into(), command].concat()
    };
    let command = |verb: &str, rest: &[Vec<u8>]| [&[verb.into(), own.clone()], rest].concat();
    let mut steps = Vec::new();
    match kind {
        Kind::Library => {
            let code = wanted.cloned().unwrap_or_default();
            steps.push(
                [
                    draft.step("FUNCTION", Some(own)),
                    vec![expected.into()],
                    code,
                ]
                .concat(),
            );
        }
        Kind::Index => {
            let drop = command("FT.DROPINDEX", &["_FORCEKEEPDOCS".into()]);
            steps.extend(
                found
                    .as_ref()
                    .map(|_| define("FT.CREATE", own, &expected, drop)),
            );
            steps.extend(wanted.map(|it| define("FT.CREATE", own, "none", it.clone())));
            // The index's aliases have gone with it.
            now.retain(|name, words| {
                let is_its = (name.0, name.1) == (Kind::Alias, *db) && words.get(2) == Some(own);
                if is_its && wanted.is_some() {
                    steps.push(define("FT.ALIASADD", &name.2, "none", words.clone()));
                }
                !is_its || wanted.is_some()
            });
        }
        Kind::Alias => {
            let command = match wanted {
                Some(words) => command("FT.ALIASUPDATE", &words[2..]),
                None => command("FT.ALIASDEL", &[]),
            };
            steps.push(define("FT.ALIASADD", own, &expected, command));
        }
        // Word by word, so that what is added meanwhile stays.
        Kind::Dictionary => {
            let [wanted, found] =
                [wanted, found.as_ref()].map(|it| BTreeSet::from_iter(it.into_iter().flatten()));
            for (verb, words) in [
                ("FT.DICTADD", &wanted - &found),
                ("FT.DICTDEL", &found - &wanted),
            ] {
                let words = Vec::from_iter(words.into_iter().cloned());
                steps.extend(
                    (!words.is_empty()).then(|| define(verb, own, "*", command(verb, &words))),
                );
            }
        }
    }
    steps
}

fn check_rights(selector: &Selector<'_>, (kind, db, _): &Name, steps: &[Words]) -> Result {
    let mut needed = Vec::from([if *kind == Kind::Library {
        "function|list"
    } else {
        "ft.info"
    }]);
    for step in steps {
        needed.extend(match (kind, step.len()) {
            (Kind::Library, 5) => ["undo|function", "function|delete"],
            (Kind::Library, _) => ["undo|function", "function|load"],
            _ => ["undo|define", str::from_utf8(&step[6]).unwrap_or_default()],
        });
    }
    let (rights, db) = (
        &selector.request.question.rights,
        (*kind != Kind::Library).then_some(*db),
    );
    match needed.iter().find(|command| !rights.may_run(command, db)) {
        Some(command) => Err(Failure(format!(
            "NOPERM This undo needs the right to run '{}'. Limit it to keys",
            command.to_lowercase()
        ))),
        None => Ok(()),
    }
}
