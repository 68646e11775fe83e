//! The writes of an undo. Each takes effect only if its key or library is still as the plan has seen it, so a plan may come from
//! another server, and may be carried out twice. They are journalled as commands that Redis knows.

use alloc::format;
use alloc::vec::Vec;
use reprise_keyspace::module::definitions;

use super::element_steps::{self, Elements};
use crate::acl::Context;
use crate::client::alert;
use crate::data::context::Data;
use crate::data::error::{CommandError, Outcome};
use crate::data::item::Versions;
use crate::data::{bless, field_expiry, generic, hash};
use crate::executor::request;
use crate::executor::server_state::Server;
use crate::executor::table::Properties;
use crate::features::acl::permission;
use crate::features::acl::permission::Audit;
use crate::features::modules::commands::query;
use crate::features::scripting::function;
use crate::features::undo::state::{
    Fingerprint, Guards, Sighting, digest_of_words, is_label, is_receipt,
};
use crate::snapshot::restore::restore as restore_key;
use crate::store::{ItemMeta, Object, Signal};
use crate::value::number::{ItoaBuffer, parse_i64};

/// The words of `UNDO RESTORE`.
pub(super) struct RestoreArguments<'a> {
    pub key: &'a [u8],
    label: &'a [u8],
    pub plan: &'a [u8],
    /// `None` for `*`: anything that was written before the guard began.
    pub expected: Option<Fingerprint>,
    wanted: Fingerprint,
    payload: &'a [u8],
    /// The plan has seen every write up to the beginning of its guard.
    pub is_exact: bool,
    /// The flags of a memcached item.
    flags: Option<u32>,
    /// The key is never evicted.
    is_blessed: bool,
    /// If there are any, only these fields of a hash are restored, and the fingerprints are theirs.
    fields: Vec<Field<'a>>,
    /// A receipt that is recorded beside the label.
    receipt: Option<&'a [u8]>,
    /// The source of a compaction, and what that must be: a compaction goes back only after its source has.
    source: Option<(&'a [u8], Fingerprint)>,
    /// If there are any, only these elements are undone, each if it is as expected.
    elements: Option<Elements<'a>>,
}

/// A field of a hash as it should be.
struct Field<'a> {
    name: &'a [u8],
    /// `None` if there should be no such field.
    value: Option<&'a [u8]>,
    /// In Unix milliseconds.
    deadline: Option<&'a [u8]>,
}

impl<'a> Field<'a> {
    /// From its name, its deadline and its value. The deadline is 0 for none, and -1 if it should not exist.
    fn parse(words: &mut impl Iterator<Item = &'a [u8]>) -> Option<Field<'a>> {
        let (name, deadline, value) = (words.next()?, words.next()?, words.next()?);
        let deadline_ms = parse_i64(deadline).filter(|ms| (-1..1 << 46).contains(ms))?;
        Some(Field {
            name,
            value: (deadline_ms >= 0).then_some(value),
            deadline: (deadline_ms > 0).then_some(deadline),
        })
    }
}

impl<'a> RestoreArguments<'a> {
    fn parse(args: &[&'a [u8]]) -> Option<RestoreArguments<'a>> {
        let &[
            _,
            _,
            key,
            label,
            plan,
            expected,
            wanted,
            payload,
            ref rest @ ..,
        ] = args
        else {
            return None;
        };
        let mut step = RestoreArguments {
            key,
            label: checked_label(label).ok()?,
            plan,
            expected: match expected {
                b"*" => None,
                text => Some(Fingerprint::parse(text)?),
            },
            wanted: Fingerprint::parse(wanted)?,
            payload,
            is_exact: false,
            flags: None,
            is_blessed: false,
            fields: Vec::new(),
            receipt: None,
            source: None,
            elements: None,
        };
        let mut options = rest.iter().copied();
        while let Some(option) = options.next() {
            match &option.to_ascii_lowercase()[..] {
                b"blessed" => step.is_blessed = true,
                b"exact" => step.is_exact = true,
                b"flags" => step.flags = Some(parse_i64(options.next()?)?.try_into().ok()?),
                b"receipt" => step.receipt = Some(options.next().filter(|it| is_receipt(it))?),
                b"source" => {
                    step.source = Some((options.next()?, Fingerprint::parse(options.next()?)?))
                }
                b"elements" => step.elements = Some(Elements::parse(&mut options)?),
                b"fields" => {
                    for _ in 0..parse_i64(options.next()?).filter(|count| *count > 0)? {
                        step.fields.push(Field::parse(&mut options)?);
                    }
                }
                _ => return None,
            }
        }
        let forms = [
            step.flags.is_some() || step.is_blessed || step.source.is_some(),
            !step.fields.is_empty(),
            step.elements.is_some(),
        ];
        (forms.iter().filter(|it| **it).count() <= 1).then_some(step)
    }
}

/// `UNDO RESTORE key label plan expected wanted payload [EXACT] [RECEIPT receipt]
/// [[FLAGS flags] [BLESSED] [SOURCE key fingerprint] | FIELDS count (field deadline value) … | ELEMENTS …]`. See [`element_steps`] for the last form.
pub(crate) fn restore(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let step = RestoreArguments::parse(args).ok_or(CommandError::SYNTAX)?;
    if let Some(elements) = &step.elements {
        let words: &[&[u8]] = match args[1].eq_ignore_ascii_case(b"delete") {
            true if elements.only_remove() => &[b"DEL", step.key],
            true => return Err(CommandError::SYNTAX),
            false => &[b"RESTORE", step.key, b"0", b"", b"REPLACE"],
        };
        check_permission(s, words)?;
        return element_steps::execute(s, &step, elements);
    }
    let deadline = ItoaBuffer::new(step.wanted.deadline_ms() as i64);
    let (words, reply): (&[&[u8]], _) = match step.wanted.at(s.now.unix_ms() + 1) {
        _ if step.wanted == Fingerprint::ABSENT => (&[b"DEL", step.key], "DELETED"),
        Fingerprint::ABSENT => (&[b"DEL", step.key], "EXPIRED"),
        _ => (
            &[
                b"RESTORE",
                step.key,
                &deadline,
                step.payload,
                b"REPLACE",
                b"ABSTTL",
            ],
            "RESTORED",
        ),
    };
    check_permission(s, words)?;
    let is_whole = words.len() == 2 || step.fields.is_empty();
    let blessing = change_of_blessing(s, &step).filter(|_| is_whole && words.len() > 2);
    if let Some(words) = &blessing {
        check_permission(s, words)?;
    }
    if let Some((source, _)) = step.source {
        // The reply tells whether a guess of its fingerprint is right.
        check_permission(s, &[&args[..2], &[source], &args[3..]].concat())?;
    }
    if let Some(obstacle) = obstacle(s, &step)? {
        s.session.out.simple(obstacle);
        return Ok(());
    }
    let start = s.session.out.position();
    let d = &mut s.state.data(s.session, s.now, None);
    match words.len() {
        2 => generic::del(d, words)?,
        _ if is_whole => restore_key(d, words)?,
        _ => restore_fields(d, &step)?,
    }
    if d.keyspace.long.begun.is_some() {
        // The value is built in steps. Then this command comes again, not the RESTORE, and checks the key anew.
        d.keyspace.long.request = None;
        return Ok(());
    }
    let has_written = d.keyspace.effects.dirty > 0;
    if has_written {
        if is_whole {
            s.state.keyspace.effects.instead(s.session.db, words);
        }
        if let Some(words) = &blessing {
            let d = &mut s.state.data(s.session, s.now, None);
            let dirty = d.keyspace.effects.begin_part();
            let change = if step.is_blessed {
                bless::set
            } else {
                bless::clear
            };
            change(d, words)?;
            d.keyspace.effects.end_part(dirty, d.db, words);
        }
        if let Some((source, _)) = step.source {
            (s.state.data(s.session, s.now, None)).note_linked_write(source, step.key);
        }
        note_write(s, &step, words.len() > 2);
    }
    s.session.out.truncate(start);
    (s.session.out).simple(if has_written || reply == "EXPIRED" {
        reply
    } else {
        "DONE"
    });
    Ok(())
}

/// The command that gives the key its wanted blessing, if it has another: RESTORE keeps that of the key which it replaces.
fn change_of_blessing<'a>(s: &Server<'_>, step: &RestoreArguments<'a>) -> Option<[&'a [u8]; 4]> {
    let store = &s.state.keyspace.store;
    let found = store.find_entry(s.session.db, store.hasher().key(step.key));
    // (An expired key is deleted first, with its blessing.)
    let found = found.filter(|(_, it)| it.deadline().is_none_or(|at| at >= s.now.unix_ms()));
    let action = if step.is_blessed { "SET" } else { "CLEAR" };
    (found.is_some_and(|(_, it)| it.is_blessed()) != step.is_blessed).then_some([
        b"BLESS",
        action.as_bytes(),
        step.key,
        b"NO-EVICT",
    ])
}

/// Writes the fields of a step, and journals that. Those that go come last, so that the hash is never empty.
fn restore_fields(d: &mut Data<'_>, step: &RestoreArguments<'_>) -> Outcome {
    let (mut set, mut delete) = (
        Vec::from([b"HSET", step.key]),
        Vec::from([b"HDEL", step.key]),
    );
    for field in &step.fields {
        match field.value {
            Some(value) => set.extend([field.name, value]),
            None => delete.push(field.name),
        }
    }
    if set.len() > 2 {
        hash::hset(d, &set)?;
        d.keyspace.effects.instead(d.db, &set);
    }
    for field in &step.fields {
        if let Some(deadline) = field.deadline {
            let words = [
                b"HPEXPIREAT",
                step.key,
                deadline,
                b"FIELDS",
                b"1",
                field.name,
            ];
            field_expiry::hpexpireat(d, &words)?;
        }
    }
    if delete.len() > 2 {
        hash::hdel(d, &delete)?;
        if d.keyspace.effects.dirty > 0 {
            d.keyspace.effects.instead(d.db, &delete);
        }
    }
    Ok(())
}

/// `UNDO DELETE key label plan expected [EXACT] [RECEIPT receipt] [ELEMENTS …]`. It is a command of its own so that it works at `maxmemory`.
pub(crate) fn delete(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let nothing: [&[u8]; 2] = [b"none", b""];
    restore(s, &[&args[..6], &nothing, &args[6..]].concat())
}

pub(super) const UNGUARDED: CommandError = CommandError::fixed(
    "ERR This server has not watched the keys since this undo was planned: run it again",
);

pub(super) fn overflow(d: &Data<'_>) -> CommandError {
    CommandError::text(format!(
        "ERR More than {} keys were written since this undo was planned: run it again",
        d.keyspace.reader::<Guards>().map_or(0, |it| it.keys_max)
    ))
}

/// The reply, if the key has to be left alone.
fn obstacle(
    s: &mut Server<'_>,
    step: &RestoreArguments<'_>,
) -> Result<Option<&'static str>, CommandError> {
    let (client, now) = (s.session.id, s.now);
    let d = &mut s.state.data(s.session, now, None);
    let (db, key) = (d.db, d.key(step.key));
    let hash = d.keyspace.store.hasher().hash(step.key);
    let sighting = (d.keyspace.reader_mut::<Guards>()).map_or(Sighting::Unguarded, |guards| {
        guards.sighting((step.plan, client), (db, hash), now)
    });
    if let Some((source, wanted)) = step.source {
        let place = d.lookup_no_stats(d.key(source));
        if Fingerprint::of(place.map(|it| d.keyspace.store.entry(db, it)))
            != wanted.at(now.unix_ms())
        {
            return Ok(Some("CHANGED"));
        }
    }
    let place = d.lookup_no_stats(key);
    let entry = place.map(|place| d.keyspace.store.entry(db, place));
    // (Guards do not hear of eviction. Some fields must not become the whole hash.)
    let is_hash = matches!(
        entry.and_then(|it| it.resident_object()),
        Some(Object::Hash(_))
    );
    if !step.fields.is_empty() && !is_hash {
        return Ok(Some("CHANGED"));
    }
    let expected = match (sighting, step.expected) {
        (Sighting::Overflow, _) => return Err(overflow(d)),
        (Sighting::Unguarded, None) => return Err(UNGUARDED),
        // The increments of others may have brought a counter back to the number that this step has taken some from.
        (Sighting::Unguarded, _) if step.receipt.is_some() => return Err(UNGUARDED),
        (Sighting::Written, _) => return Ok(Some("CHANGED")),
        // (So a large value need not be read.)
        (Sighting::Untouched, _) if step.is_exact => return Ok(None),
        (_, None) => return Ok(None),
        (_, Some(expected)) => expected,
    };
    let found = match step.fields.is_empty() {
        true => Fingerprint::of(entry),
        false => Fingerprint::of_fields(entry, step.fields.iter().map(|field| field.name)),
    };
    Ok(match found {
        _ if found == expected.at(now.unix_ms()) => None,
        _ if found == step.wanted.at(now.unix_ms()) => Some("DONE"),
        _ => Some("CHANGED"),
    })
}

/// Journals the rest of a step, and keeps it from the guards.
pub(super) fn note_write(s: &mut Server<'_>, step: &RestoreArguments<'_>, is_restored: bool) {
    let (keyspace, db) = (&mut s.state.keyspace, s.session.db);
    if let Some(guards) = keyspace.reader_mut::<Guards>() {
        guards.note_step(step.plan);
        guards.is_undoing = true;
    }
    keyspace.deliver_notices();
    if let Some(flags) = step.flags.filter(|_| is_restored) {
        // A new version: a client may have read the one in between.
        let item = ItemMeta {
            cas: Versions::default().next(s.now),
            flags,
            ..ItemMeta::default()
        };
        keyspace.write(Signal::None, |store| {
            store.set_item_by_name(db, step.key, item);
        });
        (keyspace.effects).also(db, &ItemMeta::command(&item.text(), step.key));
    }
    if let Some(guards) = keyspace.reader_mut::<Guards>() {
        guards.is_undoing = false;
    }
    add_label(s, step.label);
    step.receipt.inspect(|receipt| add_label(s, receipt));
}

/// `UNDO FUNCTION library label expected [code]`: `expected` is the [digest](digest_of_words) of its code.
pub(crate) fn function(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let (name, label, expected) = (args[2], checked_label(args[3])?, args[4]);
    let (words, reply): (&[&[u8]], _) = match args[5..] {
        [] => (&[b"FUNCTION", b"DELETE", name], "DELETED"),
        [code] => (&[b"FUNCTION", b"LOAD", b"REPLACE", code], "RESTORED"),
        _ => return Err(CommandError::SYNTAX),
    };
    check_permission(s, &[b"FUNCTION", b"LIST"])?;
    check_permission(s, words)?;
    let library = s.state.scripts.libraries.all().get(name);
    let code = library.map(|library| &library.code[..]);
    let digest = digest_of_words(code.as_ref().map(core::slice::from_ref));
    let start = s.session.out.position();
    let reply = if code == args.get(5).copied() {
        "DONE"
    } else if digest.as_bytes() != expected {
        "CHANGED"
    } else {
        match words.len() {
            3 => function::delete(s, words)?,
            _ => function::load(s, words)?,
        }
        s.state.keyspace.effects.instead(s.session.db, words);
        add_label(s, label);
        reply
    };
    s.session.out.truncate(start);
    s.session.out.simple(reply);
    Ok(())
}

/// `UNDO DEFINE label kind name expected command argument …`: `expected` is `*`, or the [digest](digest_of_words) of the
/// command that makes the definition now, which begins with `kind` and `name`.
pub(crate) fn define(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let (label, head, expected, words) =
        (checked_label(args[2])?, &args[3..5], args[5], &args[6..]);
    let (_, command) = request::resolve(words, s.state.index.find_original(words[0]))?;
    let (store, db) = (&s.state.keyspace.store, s.session.db);
    if !command.has(Properties::DEFINES)
        || definitions::all(store).any(|(_, module)| (module.deletes_keys)(store, db, words))
    {
        return Err(CommandError::SYNTAX);
    }
    check_permission(s, words)?;
    if expected != b"*" {
        // The reply tells whether a guess of any definition is right.
        let (_, step) = request::resolve(args, s.state.index.find_original(args[0]))?;
        if !super::rights(s, step).may_read_all(Some(db)) {
            return Err(CommandError::fixed(
                "NOPERM Undoing the definition of an index needs the right to read all keys",
            ));
        }
        let store = &s.state.keyspace.store;
        let mut all = definitions::all(store).flat_map(|(_, module)| (module.commands)(store, db));
        let found = all.find(|made| made.iter().take(2).eq(head));
        if digest_of_words(found.as_deref()).as_bytes() != expected {
            s.session.out.simple("CHANGED");
            return Ok(());
        }
    }
    query::define(s, words)?;
    add_label(s, label);
    if s.session.blocked.is_some() {
        let words = Vec::from_iter(words.iter().map(|word| word.to_vec()));
        s.state.undo.defining = Some((label.into(), words));
    }
    Ok(())
}

/// The keeper of a cluster's definitions has executed a command, which may be a step that it has sent itself.
pub(crate) fn note_definition(s: &mut Server<'_>, words: &[&[u8]]) {
    if let Some((label, _)) = (s.state.undo.defining).take_if(|(_, sent)| *sent == words) {
        add_label(s, &label);
    }
}

fn checked_label(label: &[u8]) -> Result<&[u8], CommandError> {
    (is_label(label).then_some(label)).ok_or(CommandError::fixed("ERR Invalid label"))
}

fn add_label(s: &mut Server<'_>, label: &[u8]) {
    if let Some(log) = &mut s.state.keyspace.effects.log {
        log.add_script(label);
    }
}

/// A step needs the rights of the command that it stands for.
fn check_permission(s: &mut Server<'_>, words: &[&[u8]]) -> Outcome {
    if !s.session.is(alert::LIMITED) {
        return Ok(());
    }
    let named = request::resolve(words, s.state.index.find_original(words[0]))?;
    let context = Context::TopLevel;
    Audit!(s.state)
        .check(s.session, s.now, named, words, context, None)
        .map_err(|denied| permission::refusal(&s.state.acl, s.session.user, denied, named.1))
}
