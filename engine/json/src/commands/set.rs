//! `JSON.SET` and `JSON.MSET`, and where they and `JSON.MERGE` put a value.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;

use reprise_base::config::NotifyEvents;
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::keyspace::deletion;
use reprise_keyspace::data::options::wrong_arity;
use reprise_keyspace::data::string_options::{TimeUnit, parse_deadline};
use reprise_keyspace::store::Key;
use reprise_value::number::ItoaBuffer;

use super::call::Call;
use super::editor::{Change, Editor, Plan, Spelled, Spelling};
use super::errors::{NOT_AT_ROOT, TOO_DEEP};
use super::gaps::{Filling, Gap, node_within, text_within};
use super::run;
use super::targets::Targets;
use crate::Document;
use crate::format::parse::Rounding;
use crate::path::{Followed, is_root};
use crate::value::{Built, Edit, Kind, Node, Position, Precision, TextBuf, Value};

/// The options of JSON.SET that concern the document.
#[derive(Clone, Copy, Default)]
pub(super) struct Options {
    /// XX: the path must have a match; NX: it must not.
    exists: Option<bool>,
    rounding: Rounding,
    /// MKPATH.
    makes_parents: bool,
}

/// What becomes of the key's time to live.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Expiry {
    Keep,
    Persist,
    /// In Unix milliseconds.
    At(u64),
}

const PRECISIONS: [(&str, Precision); 4] = [
    ("BF16", Precision::Brain),
    ("FP16", Precision::Half),
    ("FP32", Precision::Single),
    ("FP64", Precision::Double),
];

fn parse_options(d: &Data<'_>, args: &[&[u8]]) -> Result<(Options, Option<Expiry>), CommandError> {
    let (mut o, mut expiry, mut words) = (Options::default(), None, args[4..].iter());
    while let Some(word) = words.next() {
        let is = |name: &str| word.eq_ignore_ascii_case(name.as_bytes());
        if (is("nx") || is("xx")) && o.exists.is_none() {
            o.exists = Some(is("xx"));
        } else if is("mkpath") {
            o.makes_parents = true;
        } else if is("format") {
            check_format(words.next().ok_or_else(|| wrong_arity(args))?)?;
        } else if is("fpha") {
            let name = words.next().ok_or_else(|| wrong_arity(args))?;
            let named = PRECISIONS
                .iter()
                .find(|it| name.eq_ignore_ascii_case(it.0.as_bytes()));
            o.rounding =
                Rounding::All(named.ok_or(CommandError::fixed("ERR invalid FPHA type"))?.1);
        } else if (is("keepttl") || is("persist")) && expiry.is_none() {
            expiry = Some(if is("persist") {
                Expiry::Persist
            } else {
                Expiry::Keep
            });
        } else if let Some(unit) = TimeUnit::named(word).filter(|_| expiry.is_none()) {
            let time = words.next().ok_or(CommandError::SYNTAX)?;
            expiry = Some(Expiry::At(parse_deadline(d, time, unit, "json.set")?));
        } else {
            return Err(CommandError::SYNTAX);
        }
    }
    Ok((o, expiry))
}

/// The value of the option FORMAT, which says how a value is written.
pub(super) fn check_format(name: &[u8]) -> Outcome {
    match name {
        b"JSON" | b"STRING" => Ok(()),
        b"BSON" => Err(CommandError::fixed("ERR FORMAT BSON is not supported")),
        _ => Err(CommandError::fixed("ERR wrong format")),
    }
}

/// `JSON.SET key path value [NX | XX] [FPHA type] [MKPATH] [EX s | PX ms | EXAT s | PXAT ms | KEEPTTL | PERSIST]`.
/// <https://redis.io/commands/json.set/>
pub(super) fn set(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (options, expiry) = parse_options(d, args)?;
    let key = d.first_key(args[1]);
    let place = d.lookup_write(key);
    let plan = async move |call: Call<'_>| plan_set(call, options).await;
    let planned = run::plan(d, args, (&args[1..2], &[place]), plan)?;
    let Some(Plan {
        change: Some(change),
        paths,
    }) = planned
    else {
        return Ok(());
    };
    run::commit(d, (key, place), change);
    run::notify(d, "json.set", key);
    if paths.is_none() && expiry.is_none() && !options.makes_parents {
        return Ok(());
    }
    let is_chosen =
        |it: &&(_, Precision)| matches!(options.rounding, Rounding::All(chosen) if chosen == it.1);
    let fpha = PRECISIONS
        .iter()
        .find(is_chosen)
        .map(|it| [&b"FPHA"[..], it.0.as_bytes()]);
    let spelled =
        (paths.iter().flatten()).map(|it| (&it.path[..], it.value.as_deref().unwrap_or(args[3])));
    for (path, value) in spelled.chain(paths.is_none().then_some((args[2], args[3]))) {
        run::journal(
            d,
            &[args[0], args[1], path, value],
            fpha.as_slice().as_flattened(),
        );
    }
    apply_expiry(d, key, expiry.unwrap_or(Expiry::Keep));
    Ok(())
}

/// Does what `PEXPIREAT` or `PERSIST` would, and journals that.
fn apply_expiry(d: &mut Data<'_>, key: Key<'_>, expiry: Expiry) {
    let (place, entry) = d
        .keyspace
        .store
        .find_entry(d.db, key)
        .expect("it has just been set");
    match expiry {
        Expiry::At(at) if at <= d.now.unix_ms() && d.obeys_past_deadlines() => {
            d.delete(key, place);
            run::journal(
                d,
                &[deletion(d.config.lazyfree_lazy_expire), key.bytes],
                &[],
            );
        }
        Expiry::At(at) => {
            d.set_deadline(key, place, Some(at));
            d.notify(NotifyEvents::GENERIC, "expire", key.bytes);
            run::journal(
                d,
                &[b"PEXPIREAT", key.bytes, &ItoaBuffer::new(at as i64)],
                &[],
            );
        }
        Expiry::Persist if entry.deadline().is_some() => {
            d.set_deadline(key, place, None);
            d.notify(NotifyEvents::GENERIC, "persist", key.bytes);
            run::journal(d, &[b"PERSIST", key.bytes], &[]);
        }
        Expiry::Persist | Expiry::Keep => {}
    }
}

async fn plan_set(mut call: Call<'_>, options: Options) -> Result<Plan, CommandError> {
    let (document, [_, key, path, text, ..]) = (call.slots[0].optional()?, call.args) else {
        unreachable!("the arity is checked");
    };
    let value = call.json(text, options.rounding).await?;
    let mut destination = Destination::find(&mut call, path, document, options).await?;
    destination.targets.keep_outermost(&mut call).await;
    if destination.makes_parents() && !destination.has_room(&value, &call) {
        return Err(TOO_DEEP);
    }
    let mut spelling = Spelling::unless(destination.is_portable(&value, &call));
    let mut editor = Editor::new(document, call.rules);
    let journal = (&mut spelling, key.len() + text.len());
    match destination
        .put((&value, text), &mut editor, journal, &mut call)
        .await?
    {
        true => call.out.ok(),
        false => call.out.null(),
    }
    Ok(Plan {
        change: editor.finish()?,
        paths: spelling.0,
    })
}

/// Where a value is put; nowhere, if it has none of these.
pub(super) struct Destination<'a> {
    /// In place of the document, within objects with these names.
    root: Option<Rc<[TextBuf]>>,
    /// In place of these values.
    pub targets: Targets<'a>,
    /// Into new members.
    gaps: Vec<Gap<'a>>,
}

impl<'a> Destination<'a> {
    pub(super) async fn find(
        call: &mut Call<'_>,
        path: &[u8],
        document: Option<&'a Document>,
        options: Options,
    ) -> Result<Destination<'a>, CommandError> {
        let mut to = Destination {
            root: None,
            targets: Targets::none(),
            gaps: Vec::new(),
        };
        if is_root(path) || document.is_none() && options.exists == Some(true) {
            let is_allowed = (options.exists).is_none_or(|exists| exists == document.is_some());
            to.root = is_allowed.then(Rc::default);
            return Ok(to);
        }
        let Some(root) = document.map(Document::root) else {
            if !options.makes_parents && !call.rules.creates_paths {
                return Err(NOT_AT_ROOT);
            }
            let empty = Node::empty(Kind::Object);
            let names = (follow(call, path, empty.value()).await).and_then(|it| names(it.missing));
            to.root = Some(names.map_err(|error| {
                if options.makes_parents {
                    error
                } else {
                    NOT_AT_ROOT
                }
            })?);
            return Ok(to);
        };
        if options.exists != Some(false) {
            to.targets = Targets::find(call, path, root).await?;
        }
        if options.exists != Some(true) && call.rules.fills_gaps_beside(&to.targets) {
            to.gaps = Box::pin(Gap::all(call, path, root)).await?;
        }
        if !to.targets.list.is_empty() || !to.gaps.is_empty() || options.exists == Some(true) {
            return Ok(to);
        }
        let Followed {
            steps,
            value,
            missing,
            is_portable,
        } = follow(call, path, root).await?;
        if missing.len() > 1 && !options.makes_parents && missing[missing.len() - 1].is_some() {
            return Ok(to);
        }
        let names = names(missing)?;
        if !names.is_empty() && value.kind() == Kind::Object {
            to.gaps.push(Gap {
                object: steps,
                is_plain: is_portable && names.len() == 1,
                names,
                matches_before: 0,
            });
        }
        Ok(to)
    }

    /// Whether it makes what Redis makes only with `json-auto-create-deep-paths`.
    fn makes_parents(&self) -> bool {
        self.root.as_ref().is_some_and(|names| !names.is_empty())
            || self.gaps.iter().any(|gap| !gap.is_plain)
    }

    /// Whether the value is nested too deeply in none of its new places.
    pub(super) fn has_room(&self, value: &Built, call: &Call<'_>) -> bool {
        let depth = self.root.as_ref().map_or(0, |names| names.len());
        depth + value.depth < call.rules.depth_limit
            && self.gaps.iter().all(|gap| gap.has_room(value, call))
    }

    /// Whether the command would do the same in Redis, and under another limit of nesting.
    pub(super) fn is_portable(&self, value: &Built, call: &Call<'_>) -> bool {
        // Redis may find a place for a path that has none here, while another of a JSON.MSET puts its value.
        let has_place =
            self.root.is_some() || !self.targets.list.is_empty() || !self.gaps.is_empty();
        has_place
            && self.has_room(value, call)
            && self.targets.depth + value.depth < call.rules.depth_limit
            && self.targets.is_portable
            && !self.makes_parents()
    }

    /// Returns whether the value was put anywhere. As in Redis, it is not where it would be nested too deeply.
    pub(super) async fn put(
        &self,
        filling @ (value, _): Filling<'_>,
        editor: &mut Editor<'_>,
        (spelling, other_bytes): (&mut Spelling, usize),
        call: &mut Call<'_>,
    ) -> Result<bool, CommandError> {
        let mut is_put = self
            .create(filling, editor, (spelling, other_bytes), call)
            .await?;
        for steps in self
            .targets
            .list
            .iter()
            .map(|target| self.targets.steps(target))
        {
            let at = editor.locate(steps, call).await?.map(|at| at.position);
            if let Some(position) = at.filter(|at| at.len() + value.depth < call.rules.depth_limit)
            {
                editor.edit(position, Edit::Replace(value.node.clone()));
                (spelling.note(steps.iter().copied(), other_bytes, call)).await?;
                is_put = true;
            }
        }
        Ok(is_put)
    }

    /// Like `put`, without the targets.
    pub(super) async fn create(
        &self,
        filling @ (value, text): Filling<'_>,
        editor: &mut Editor<'_>,
        (spelling, other_bytes): (&mut Spelling, usize),
        call: &mut Call<'_>,
    ) -> Result<bool, CommandError> {
        if !self.has_room(value, call) {
            return Ok(false);
        }
        let Some(names) = &self.root else {
            let mut is_put = false;
            for gap in &self.gaps {
                let journal = (&mut *spelling, other_bytes);
                is_put |= Box::pin(gap.fill(filling, !gap.is_plain, editor, journal, call)).await?;
            }
            return Ok(is_put);
        };
        // An earlier path of a JSON.MSET may have created the document.
        if !names.is_empty() && editor.locate(&[], call).await?.is_some() {
            let gap = Gap {
                object: Vec::new(),
                names: Rc::clone(names),
                matches_before: 0,
                is_plain: false,
            };
            return Box::pin(gap.fill(filling, true, editor, (spelling, other_bytes), call)).await;
        }
        editor.edit(
            Position::new(),
            Edit::Replace(node_within(names, &value.node)),
        );
        let text = (!names.is_empty()).then(|| text_within(names, text));
        spelling
            .note_as([], text.as_deref(), other_bytes, call)
            .await?;
        Ok(true)
    }
}

async fn follow<'a>(
    call: &mut Call<'_>,
    path: &[u8],
    root: Value<'a>,
) -> Result<Followed<'a>, CommandError> {
    let followed = call.path(path).await?.follow(root, &mut call.work);
    followed.ok_or(CommandError::fixed("Err wrong static path"))
}

/// The missing end of a path. No element of an array is made.
fn names(missing: Vec<Option<TextBuf>>) -> Result<Rc<[TextBuf]>, CommandError> {
    (missing.into_iter().collect::<Option<_>>())
        .ok_or(CommandError::fixed("ERR array index out of range"))
}

/// What JSON.MSET does. Triples are counted from 0.
#[derive(Default)]
struct Plans {
    /// For each key that changes, its first triple.
    changes: Vec<(usize, Change)>,
    /// Each triple that has put its value, with the paths to journal it with, unless the command is as it came.
    put: Vec<(usize, Option<Vec<Spelled>>)>,
}

/// `JSON.MSET key path value [key path value …]`. <https://redis.io/commands/json.mset/>
pub(super) fn mset(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (triples, []) = args[1..].as_chunks::<3>() else {
        return Err(wrong_arity(args));
    };
    let keys: Vec<&[u8]> = triples.iter().map(|[key, ..]| *key).collect();
    for key in &keys {
        d.lookup_write(d.key(key));
    }
    // The lookup of an expired key deletes it, which may move others; so does a new key.
    let places: Vec<_> = keys
        .iter()
        .map(|key| d.lookup_no_stats(d.key(key)))
        .collect();
    let plans = run::plan(d, args, (&keys, &places), plan_sets)?.unwrap_or_default();
    for (triple, change) in plans.changes {
        let key = d.key(keys[triple]);
        let place = d.lookup_no_stats(key);
        run::commit(d, (key, place), change);
    }
    for (triple, paths) in plans.put {
        let [key, _, value] = triples[triple];
        run::notify(d, "json.mset", d.key(key));
        for Spelled { path, value: own } in paths.iter().flatten() {
            run::journal(
                d,
                &[b"JSON.SET", key, path, own.as_deref().unwrap_or(value)],
                &[],
            );
        }
    }
    Ok(())
}

/// As in Redis, all paths are evaluated before the first value is put.
async fn plan_sets(mut call: Call<'_>) -> Result<Plans, CommandError> {
    let (triples, mut found) = (call.args[1..].as_chunks::<3>().0, Vec::new());
    for ([_, path, text], slot) in triples.iter().zip(call.slots) {
        let document = slot.optional()?;
        let mut destination =
            Destination::find(&mut call, path, document, Options::default()).await?;
        destination.targets.keep_outermost(&mut call).await;
        let value = call.json(text, Rounding::None).await?;
        if document.is_none() && !destination.has_room(&value, &call) {
            return Err(TOO_DEEP);
        }
        found.push((document, destination, value));
    }
    let is_portable = found
        .iter()
        .all(|(_, to, value)| to.is_portable(value, &call));
    let (mut editors, mut plans) = (BTreeMap::new(), Plans::default());
    for (triple, (document, destination, value)) in found.iter().enumerate() {
        let ([key, _, text], mut spelling) = (triples[triple], Spelling::unless(is_portable));
        let (_, editor) =
            (editors.entry(key)).or_insert_with(|| (triple, Editor::new(*document, call.rules)));
        if destination
            .put(
                (value, text),
                editor,
                (&mut spelling, key.len() + text.len()),
                &mut call,
            )
            .await?
        {
            plans.put.push((triple, spelling.0));
        }
        call.work.pace.spend(16).await;
    }
    for (triple, editor) in editors.into_values() {
        plans
            .changes
            .extend(editor.finish()?.map(|change| (triple, change)));
    }
    plans.changes.sort_unstable_by_key(|(triple, _)| *triple);
    call.out.ok();
    Ok(plans)
}
