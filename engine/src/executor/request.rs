//! A request, the command that it names, and the flags that hold for it.

use smallvec::SmallVec;

use alloc::format;
use alloc::vec::Vec;

use super::table::{Command, Index, Properties, flag};
use crate::client::Session;
use crate::data::error::CommandError;
use crate::features::scripting::state::Scripts;
use crate::resp::{Arg, Partial, shown};
use crate::script;

/// A decoded request.
#[derive(Clone, Copy)]
pub(crate) struct Request<'a> {
    /// The command's name and arguments; at least one word.
    pub args: &'a [&'a [u8]],
    /// The request's bytes, if they are canonical RESP: they can be journalled as they are.
    pub raw: Option<&'a [u8]>,
    /// The command and its number, if the name is known.
    pub command: Option<(usize, &'static Command)>,
    /// The hash of the first key, if it was already computed.
    pub first_hash: Option<u64>,
}

impl<'a> Request<'a> {
    /// A request of which only the words are known.
    #[inline]
    pub(crate) fn new(args: &'a [&'a [u8]], command: Option<(usize, &'static Command)>) -> Self {
        Request {
            args,
            raw: None,
            command,
            first_hash: None,
        }
    }
}

/// Calls `execute` with the words at these places of a request.
#[inline(always)]
pub(crate) fn with_words<R>(
    places: &[Arg],
    bytes: &[u8],
    execute: impl FnOnce(&[&[u8]]) -> R,
) -> R {
    let word = |place: Arg| place.of(bytes);
    let (two, three, four, mut few, many): (_, _, _, _, Vec<_>);
    execute(match *places {
        [a, b] => {
            two = [word(a), word(b)];
            &two
        }
        [a, b, c] => {
            three = [word(a), word(b), word(c)];
            &three
        }
        [a, b, c, d] => {
            four = [word(a), word(b), word(c), word(d)];
            &four
        }
        _ if places.len() <= 12 => {
            few = [bytes; 12];
            for (at, place) in places.iter().enumerate() {
                few[at] = word(*place);
            }
            &few[..places.len()]
        }
        _ => {
            many = places.iter().copied().map(word).collect();
            &many
        }
    })
}

/// Resolves a command, or its subcommand.
///
/// # Errors
/// Unknown command or subcommand, or a wrong number of arguments; the text is Redis's.
#[inline(always)]
pub(crate) fn resolve(
    args: &[&[u8]],
    found: Option<(usize, &'static Command)>,
) -> Result<(usize, &'static Command), CommandError> {
    let (mut number, mut command) = found.ok_or_else(|| unknown_command(args))?;
    if !command.subcommands.is_empty() && args.len() > 1 {
        match command.subcommand(args[1]) {
            Some(sub) => {
                // Subcommands are numbered right after their container.
                number += 1 + command
                    .subcommands
                    .iter()
                    .position(|c| core::ptr::eq(c, sub))
                    .unwrap_or(0);
                command = sub;
            }
            None => {
                return Err(CommandError::showing(&[
                    b"ERR unknown subcommand '",
                    shown(args[1]),
                    b"'. Try ",
                    &shown(args[0]).to_ascii_uppercase(),
                    b" HELP.",
                ]));
            }
        }
    }

    if !command.arity_ok(args.len()) && !may_be_from_node(command, args.len()) {
        return Err(wrong_arity(command));
    }
    Ok((number, command))
}

/// Whether a node of the cluster may have added words to a command. Its handler checks the number of the others.
#[cold]
fn may_be_from_node(command: &Command, words: usize) -> bool {
    let is_for_shards = command.has(Properties::QUERY | Properties::DEFINES);
    is_for_shards && words > command.arity.unsigned_abs() as usize
}

/// The error for a wrong number of arguments.
pub(crate) fn wrong_arity(command: &Command) -> CommandError {
    let name = crate::registry::name_in_errors(command.name);
    CommandError::text(format!(
        "ERR wrong number of arguments for '{name}' command"
    ))
}

/// Finds a command or subcommand; `None` if either is unknown. A container without a subcommand is found, too.
pub(crate) fn find(index: &Index, args: &[&[u8]]) -> Option<(usize, &'static Command)> {
    let (number, command) = index.find(args[0])?;
    if command.subcommands.is_empty() || args.len() < 2 {
        return Some((number, command));
    }
    index.subcommand(number, args[1])
}

/// The error for an unknown command.
fn unknown_command(args: &[&[u8]]) -> CommandError {
    const MOST: usize = 128;
    let mut rest = Vec::new();
    for arg in &args[1..] {
        let Some(room) = MOST.checked_sub(rest.len()).filter(|&room| room > 0) else {
            break;
        };
        let arg = shown(arg);
        rest.push(b'\'');
        rest.extend_from_slice(&arg[..arg.len().min(room)]);
        rest.extend_from_slice(b"' ");
    }
    CommandError::showing(&[
        b"ERR unknown command '",
        shown(args[0]),
        b"', with args beginning with: ",
        &rest,
    ])
}

/// The flags of a command for the gates; for a script, those that the script declares. With conditions, EXEC is a read.
#[inline]
pub(crate) fn effective_flags(scripts: &Scripts, command: &'static Command, args: &[&[u8]]) -> u32 {
    match command.is(flag::SCRIPT) {
        true => flags_of_script(scripts, command, args),
        false if command.is(flag::EXEC) && super::exec_conditions::are_in(args) => {
            command.flags & !(flag::LOADING | flag::STALE) | flag::READONLY
        }
        false => command.flags,
    }
}

fn flags_of_script(scripts: &Scripts, command: &'static Command, args: &[&[u8]]) -> u32 {
    let declared = match args.get(1) {
        Some(sha) if command.has(Properties::SCRIPT_BY_DIGEST) => script::sha_of(sha)
            .and_then(|sha| scripts.cache.get(&sha))
            .map(|script| script.flags),
        Some(name) if command.has(Properties::SCRIPT_BY_NAME) => scripts
            .libraries
            .function(name)
            .map(|function| function.flags),
        Some(body) => script::shebang(body).ok().map(|s| s.flags),
        None => None,
    };
    match declared {
        Some(flags) if flags & script::flag::COMPATIBLE == 0 => {
            let is = |bit: u32| flags & bit != 0;
            let mut own =
                command.flags & !(flag::STALE | flag::DENYOOM | flag::WRITE | flag::MAY_REPLICATE);
            if !is(script::flag::ALLOW_OOM | script::flag::NO_WRITES) {
                own |= flag::DENYOOM;
            }
            if !is(script::flag::NO_WRITES) {
                own |= flag::WRITE;
            }
            if is(script::flag::ALLOW_STALE) {
                own |= flag::STALE;
            }
            own
        }
        _ => command.flags,
    }
}

/// The commands of a session's transaction, with their effective flags now: a function may have been replaced.
pub(crate) fn queued_commands(
    index: &Index,
    scripts: &Scripts,
    session: &Session,
) -> impl Iterator<Item = (&'static Command, u32)> {
    queued_requests(index, session)
        .map(|(command, args)| (command, effective_flags(scripts, command, &args)))
}

/// The commands of a session's transaction, with their words.
pub(crate) fn queued_requests<'a>(
    index: &Index,
    session: &'a Session,
) -> impl Iterator<Item = (&'static Command, SmallVec<&'a [u8], 8>)> {
    let queue = session.multi.iter().flat_map(|multi| &multi.queue);
    queue.map(|queued| {
        let args = queued.args.iter().map(|arg| arg.of(&queued.request));
        (index.all()[usize::from(queued.number)], args.collect())
    })
}

/// Puts requests in front of those that a session has buffered.
pub(crate) fn put_in_front(session: &mut Session, requests: Vec<u8>) {
    session.query.prepend(requests);
    forget_partial(session);
}

/// The session's buffer begins with another request than before.
pub(crate) fn forget_partial(session: &mut Session) {
    (session.partial, session.awaited_bytes) = (Partial::default(), 0);
    session.partial_args.clear();
}
