//! COMMAND: the command table, for clients.

use alloc::vec::Vec;

use super::docs;
use super::docs::{Argument, Doc};
use crate::data::error::{CommandError, Outcome};
use crate::data::help::write_help;
use crate::executor::server_state::Server;
use crate::executor::table::{Begin, Command, Find, Index, KeySpec, flag, key};
use crate::features::acl::permission::key_flags as key_flags_in;
use crate::registry::CATEGORIES;
use crate::resp::Output;
use crate::value::glob::glob_match;

/// Finds a command, or a subcommand (`container|name`), by the name that clients use, in any case.
fn named(index: &Index, name: &[u8]) -> Option<&'static Command> {
    let bar = memchr::memchr(b'|', name);
    let (_, command) = index.find(&name[..bar.unwrap_or(name.len())])?;
    match bar {
        Some(bar) => command.subcommand(&name[bar + 1..]),
        None => Some(command),
    }
}

/// `COMMAND`. <https://redis.io/commands/command/>
pub(crate) fn all(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    let index = &s.state.index;
    (s.state.command_infos).reply(&mut s.session.out, |out| {
        out.array(index.callable().len());
        (index.callable()).for_each(|command| write_info(out, command));
    });
    Ok(())
}

/// `COMMAND COUNT`. <https://redis.io/commands/command-count/>
pub(crate) fn count(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    let commands = s.state.index.callable().len();
    s.session.out.int(commands as i64);
    Ok(())
}

/// `COMMAND INFO [name …]`. <https://redis.io/commands/command-info/>
pub(crate) fn info(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    if args.len() == 2 {
        return all(s, args);
    }
    let out = &mut s.session.out;
    out.array(args.len() - 2);
    for name in &args[2..] {
        match named(&s.state.index, name) {
            Some(command) => write_info(out, command),
            None => out.null(),
        }
    }
    Ok(())
}

fn write_names<B: Copy + Into<u64>>(out: &mut Output, all: &[(B, &str)], set: B, prefix: &str) {
    let names = all
        .iter()
        .filter(|(bit, _)| set.into() & (*bit).into() != 0);
    let count = names.clone().count();
    out.set(count);
    for (_, name) in names {
        (["+", prefix, name, "\r\n"].iter()).for_each(|part| out.raw(part.as_bytes()));
    }
}

/// First key, last key and step, which older clients use instead of key specifications: one range that covers as many
/// keys as possible.
fn legacy_range(command: &Command) -> (i64, i64, i64) {
    let mut found: Option<(i64, i64, i64)> = None;
    for spec in command.keys {
        let (Begin::Index(first), Find::Range { last, step, .. }) = (spec.begin, spec.find) else {
            continue;
        };
        let first = first as i64;
        let last = i64::from(last) + if last >= 0 { first } else { 0 };
        match &mut found {
            None => found = Some((first, last, step as i64)),
            Some((_, end, _)) if *end == first - 1 => *end = last,
            Some(_) => break,
        }
    }
    found.unwrap_or((0, 0, 0))
}

fn write_flags(out: &mut Output, command: &Command) {
    // (Redis 7.0 does not show the flag `may_replicate`.)
    let flags = command.flags & !flag::MAY_REPLICATE;
    let module = crate::registry::find_command(command.name).map(|(module, _)| module.name);
    let is_of_module = module
        .is_some_and(|name| crate::features::modules::commands::named(name.as_bytes()).is_some());
    let mut names = Vec::new();
    for (bit, name) in flag::NAMES {
        names.extend((flags & bit != 0).then_some(*name));
        if *bit == flag::DENYOOM && is_of_module {
            names.push("module");
        }
    }
    out.set(names.len());
    names.iter().for_each(|name| out.simple(name));
}

fn write_info(out: &mut Output, command: &Command) {
    out.array(10);
    out.bulk(command.name.as_bytes());
    out.int(i64::from(command.arity));
    write_flags(out, command);
    let (first, last, step) = legacy_range(command);
    out.int(first);
    out.int(last);
    out.int(step);
    write_names(out, CATEGORIES, command.categories, "@");
    out.set(command.tips.len());
    (command.tips.iter()).for_each(|tip| out.bulk(tip.as_bytes()));
    out.set(command.keys.len());
    command
        .keys
        .iter()
        .for_each(|spec| write_key_spec(out, command, spec));
    if command.subcommands.is_empty() {
        out.set(0);
    } else {
        out.array(command.subcommands.len());
        command
            .subcommands
            .iter()
            .for_each(|sub| write_info(out, sub));
    }
}

/// The `notes` of key specifications in COMMAND INFO.
const KEY_NOTES: &[(&str, &str)] = &[
    ("set", "RW and ACCESS due to the optional `GET` argument"),
    ("getex", "RW and UPDATE because it changes the TTL"),
    ("hgetex", "RW and UPDATE because it changes the TTL"),
    (
        "bitfield",
        "This command allows both access and modification of the key",
    ),
    (
        "xadd",
        "UPDATE instead of INSERT because of the optional trimming feature",
    ),
    (
        "pfcount",
        "RW because it may change the internal representation of the key, and propagate to replicas",
    ),
    (
        "eval",
        "We cannot tell how the keys will be used so we assume the worst, RW and UPDATE",
    ),
    (
        "eval_ro",
        "We cannot tell how the keys will be used so we assume the worst, RO and ACCESS",
    ),
    (
        "fcall",
        "We cannot tell how the keys will be used so we assume the worst, RW and UPDATE",
    ),
    (
        "fcall_ro",
        "We cannot tell how the keys will be used so we assume the worst, RO and ACCESS",
    ),
];

fn key_notes(command: &Command, spec: &KeySpec) -> Option<&'static str> {
    match spec.begin {
        _ if command.is(flag::EXEC) => Some("The keys of the conditions, each after its keyword"),
        Begin::Unknown(None) => Some(
            "For the optional BY/GET keyword. It is marked 'unknown' because the key names derive from the content of the key we sort",
        ),
        Begin::Unknown(Some(_)) => Some(
            "For the optional STORE keyword. It is marked 'unknown' because the keyword can appear anywhere in the argument array",
        ),
        _ => KEY_NOTES
            .iter()
            .find(|(name, _)| *name == command.name)
            .map(|(_, notes)| *notes),
    }
}

fn write_key_spec(out: &mut Output, command: &Command, spec: &KeySpec) {
    let notes = key_notes(command, spec);
    out.map(3 + usize::from(notes.is_some()));
    if let Some(notes) = notes {
        out.bulk(b"notes");
        out.bulk(notes.as_bytes());
    }
    out.bulk(b"flags");
    key_flags(out, spec.flags);
    out.bulk(b"begin_search");
    match spec.begin {
        Begin::Index(index) => write_search(out, "index", &[("index", Word::Int(index as i64))]),
        Begin::Keyword(word, from) => write_search(
            out,
            "keyword",
            &[
                ("keyword", Word::Text(word)),
                ("startfrom", Word::Int(from.into())),
            ],
        ),
        Begin::Unknown(_) => write_search(out, "unknown", &[]),
    }
    out.bulk(b"find_keys");
    match (spec.begin, spec.find) {
        (Begin::Unknown(_), _) => write_search(out, "unknown", &[]),
        (_, Find::Range { last, step, limit }) => write_search(
            out,
            "range",
            &[
                ("lastkey", Word::Int(last.into())),
                ("keystep", Word::Int(step as i64)),
                ("limit", Word::Int(limit as i64)),
            ],
        ),
        (_, Find::Numbered { step }) => write_search(
            out,
            "keynum",
            &[
                ("keynumidx", Word::Int(0)),
                ("firstkey", Word::Int(1)),
                ("keystep", Word::Int(step as i64)),
            ],
        ),
    }
}

enum Word {
    Int(i64),
    Text(&'static str),
}

/// One half of a key specification: `begin_search` or `find_keys`.
fn write_search(out: &mut Output, kind: &str, spec: &[(&str, Word)]) {
    out.map(2);
    out.bulk(b"type");
    out.bulk(kind.as_bytes());
    out.bulk(b"spec");
    out.map(spec.len());
    for (name, value) in spec {
        out.bulk(name.as_bytes());
        match value {
            Word::Int(n) => out.int(*n),
            Word::Text(text) => out.bulk(text.as_bytes()),
        }
    }
}

fn key_flags(out: &mut Output, flags: u16) {
    let set = || key::NAMES.iter().filter(|(bit, _)| flags & bit != 0);
    out.set(set().count());
    set().for_each(|(_, name)| out.simple(name));
}

/// `COMMAND DOCS [name …]`. <https://redis.io/commands/command-docs/>
pub(crate) fn docs(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let (index, out) = (&s.state.index, &mut s.session.out);
    let write = |out: &mut Output, wanted: Vec<&Command>| {
        out.map(wanted.len());
        wanted.iter().for_each(|command| write_doc(out, command));
    };
    match &args[2..] {
        [] => (s.state.command_docs).reply(out, |out| write(out, index.callable().collect())),
        some => write(
            out,
            some.iter().filter_map(|name| named(index, name)).collect(),
        ),
    }
    Ok(())
}

fn write_doc(out: &mut Output, command: &Command) {
    out.bulk(command.name.as_bytes());
    let doc = command.doc;
    let arguments = docs::arguments(doc.syntax);
    let fields = 3
        + 2 * usize::from(doc.deprecated.is_some())
        + [
            !doc.complexity.is_empty(),
            doc_flags(doc).next().is_some(),
            !doc.history.is_empty(),
            !arguments.is_empty(),
            !command.subcommands.is_empty(),
        ]
        .into_iter()
        .filter(|&present| present)
        .count();
    out.map(fields);
    let mut pair = |name: &str, value: &str| {
        if !value.is_empty() {
            out.bulk(name.as_bytes());
            out.bulk(value.as_bytes());
        }
    };
    pair("summary", doc.summary);
    pair("since", doc.since);
    pair("group", doc.group);
    pair("complexity", doc.complexity);
    if doc_flags(doc).next().is_some() {
        out.bulk(b"doc_flags");
        out.set(doc_flags(doc).count());
        doc_flags(doc).for_each(|name| out.simple(name));
    }
    if let Some((since, replacement)) = doc.deprecated {
        for text in ["deprecated_since", since, "replaced_by", replacement] {
            out.bulk(text.as_bytes());
        }
    }
    if !doc.history.is_empty() {
        out.bulk(b"history");
        out.set(doc.history.len());
        for (version, change) in doc.history {
            out.array(2);
            out.bulk(version.as_bytes());
            out.bulk(change.as_bytes());
        }
    }
    if !arguments.is_empty() {
        out.bulk(b"arguments");
        write_arguments(out, &arguments);
    }
    if !command.subcommands.is_empty() {
        out.bulk(b"subcommands");
        out.map(command.subcommands.len());
        command
            .subcommands
            .iter()
            .for_each(|sub| write_doc(out, sub));
    }
}

fn doc_flags(doc: &Doc) -> impl Iterator<Item = &'static str> {
    let deprecated = doc.deprecated.map(|_| "deprecated");
    deprecated.into_iter().chain(doc.flags.iter().copied())
}

fn write_arguments(out: &mut Output, arguments: &[Argument]) {
    out.array(arguments.len());
    for argument in arguments {
        let flags = [
            (argument.optional, "optional"),
            (argument.multiple, "multiple"),
            (argument.multiple_token, "multiple_token"),
        ];
        let flags: Vec<&str> = flags.iter().filter(|f| f.0).map(|f| f.1).collect();
        let texts = [
            ("token", argument.token),
            ("since", argument.since),
            ("deprecated_since", argument.deprecated_since),
        ];
        let present = texts.iter().filter(|t| t.1.is_some()).count();
        let display = argument.kind.has_display_text();
        let others = [
            display,
            argument.key_spec_index.is_some(),
            !flags.is_empty(),
            !argument.arguments.is_empty(),
        ];
        out.map(2 + present + others.iter().filter(|&&p| p).count());
        out.bulk(b"name");
        out.bulk(argument.name.as_bytes());
        out.bulk(b"type");
        out.bulk(argument.kind.name().as_bytes());
        if display {
            out.bulk(b"display_text");
            out.bulk(
                argument
                    .display
                    .as_ref()
                    .unwrap_or(&argument.name)
                    .as_bytes(),
            );
        }
        if let Some(index) = argument.key_spec_index {
            out.bulk(b"key_spec_index");
            out.int(index as i64);
        }
        for (name, text) in texts {
            if let Some(text) = text {
                out.bulk(name.as_bytes());
                out.bulk(text.as_bytes());
            }
        }
        if !flags.is_empty() {
            out.bulk(b"flags");
            out.set(flags.len());
            flags.iter().for_each(|name| out.simple(name));
        }
        if !argument.arguments.is_empty() {
            out.bulk(b"arguments");
            write_arguments(out, &argument.arguments);
        }
    }
}

/// `COMMAND LIST [FILTERBY MODULE name | ACLCAT category | PATTERN pattern]`.
/// <https://redis.io/commands/command-list/>
pub(crate) fn list(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let is = |word: &[u8], name: &str| word.eq_ignore_ascii_case(name.as_bytes());
    let matches: &dyn Fn(&Command) -> bool = match &args[2..] {
        [] => &|_| true,
        [word, what, name] if is(word, "filterby") && is(what, "module") => {
            let own = crate::features::modules::commands::named(name)
                .map_or(&[][..], |module| module.commands);
            &move |command| own.iter().any(|it| it.name == command.name)
        }
        [word, what, wanted] if is(word, "filterby") && is(what, "aclcat") => {
            let of_name = |c: &&(u64, &str)| wanted.eq_ignore_ascii_case(c.1.as_bytes());
            let bit = CATEGORIES.iter().find(of_name).map_or(0, |c| c.0);
            &move |command| command.categories & bit != 0
        }
        [word, what, pattern] if is(word, "filterby") && is(what, "pattern") => {
            &|command| glob_match(pattern, command.name.as_bytes(), true)
        }
        _ => return Err(CommandError::SYNTAX),
    };
    let found: Vec<&str> = (s.state.index.callable())
        .flat_map(|command| core::iter::once(command).chain(command.subcommands))
        .filter(|command| matches(command))
        .map(|command| command.name)
        .collect();
    s.session.out.bulks(found);
    Ok(())
}

/// The keys in a command's arguments, with their access flags.
fn keys_of<'a>(index: &Index, args: &[&'a [u8]]) -> Result<Vec<(&'a [u8], u16)>, CommandError> {
    let invalid = CommandError::fixed("ERR Invalid command specified");
    let mut command = named(index, args[0])
        .filter(|c| !c.name.contains('|'))
        .ok_or(invalid.clone())?;
    if !command.subcommands.is_empty()
        && let Some(name) = args.get(1)
    {
        command = command.subcommand(name).ok_or(invalid)?;
    }
    // Sharded channels are found like keys, but are not keys.
    if command
        .keys
        .iter()
        .all(|spec| spec.flags & key::NOT_KEY != 0)
    {
        return Err(CommandError::fixed("ERR The command has no key arguments"));
    }
    if !command.arity_ok(args.len()) {
        return Err(CommandError::fixed(
            "ERR Invalid number of arguments specified for command",
        ));
    }
    let flags = |flags: u16| key_flags_in(command, args, flags);
    let mut found = Vec::new();
    let invalid = CommandError::fixed("ERR Invalid arguments specified for command");
    let counted = command.each_key(
        args.len(),
        |i| args[i],
        |at, f| found.push((args[at], flags(f))),
    );
    if counted.is_err() {
        return match command.flags & flag::NO_MANDATORY_KEYS {
            0 => Err(invalid),
            _ => Ok(Vec::new()),
        };
    }
    // If the table does not determine the keys, Redis uses a function of the command, which returns no flags, and the
    // destination last.
    let uses_fallback = |spec: &KeySpec| spec.counts_loosely(args.len(), |i| args[i]);
    if command.keys.iter().any(uses_fallback) && !found.is_empty() {
        found.iter_mut().for_each(|(_, flags)| *flags = 0);
        found.rotate_left(command.keys.len() - 1);
    }
    // PFMERGE without sources: Redis reports an error here.
    let is_missing = |spec: &KeySpec| matches!(spec.begin, Begin::Index(i) if i >= args.len());
    let none = found.is_empty() && command.flags & flag::NO_MANDATORY_KEYS == 0;
    if none || command.keys.iter().any(is_missing) {
        return Err(invalid);
    }
    Ok(found)
}

/// `COMMAND GETKEYS command [arg …]`. <https://redis.io/commands/command-getkeys/>
pub(crate) fn getkeys(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let keys = keys_of(&s.state.index, &args[2..])?;
    s.session.out.bulks(keys.iter().map(|(key, _)| key));
    Ok(())
}

/// `COMMAND GETKEYSANDFLAGS command [arg …]`. <https://redis.io/commands/command-getkeysandflags/>
pub(crate) fn getkeysandflags(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let keys = keys_of(&s.state.index, &args[2..])?;
    let out = &mut s.session.out;
    out.array(keys.len());
    for (key, flags) in keys {
        out.array(2);
        out.bulk(key);
        key_flags(out, flags);
    }
    Ok(())
}

/// `COMMAND HELP`. <https://redis.io/commands/command-help/>
pub(crate) fn help(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    write_help(&mut s.session.out, "COMMAND", HELP);
    Ok(())
}

const HELP: &[&str] = &[
    "(no subcommand)",
    "    Return details about all Redis commands.",
    "COUNT",
    "    Return the total number of commands in this Redis server.",
    "LIST",
    "    Return a list of all commands in this Redis server.",
    "INFO [<command-name> ...]",
    "    Return details about multiple Redis commands.",
    "    If no command names are given, documentation details for all",
    "    commands are returned.",
    "DOCS [<command-name> ...]",
    "    Return documentation details about multiple Redis commands.",
    "    If no command names are given, documentation details for all",
    "    commands are returned.",
    "GETKEYS <full-command>",
    "    Return the keys from a full Redis command.",
    "GETKEYSANDFLAGS <full-command>",
    "    Return the keys and the access flags from a full Redis command.",
];

#[cfg(test)]
mod tests {
    use crate::testing::*;

    #[test]
    fn commands_that_are_a_modules_in_redis_have_its_flag() {
        let e = &mut engine();
        assert!(run(e, "COMMAND INFO vadd").contains(" *3 +write +denyoom +module :1 "));
        assert!(run(e, "COMMAND INFO bf.exists").contains(" *3 +readonly +module +fast :1 "));
        assert!(!run(e, "COMMAND INFO arset get").contains("+module"));
    }
}
