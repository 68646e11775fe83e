//! FCALL and FUNCTION: function libraries, which are stored with the data.

use alloc::rc::Rc;

use super::call;
use super::handle::Executor;
use super::libraries::{self, Policy};
use super::permit::Call;
use crate::data::error::{CommandError, Outcome};
use crate::data::help::write_help;
use crate::executor::server_state::Server;
use crate::features::monitoring::monitor;
use crate::features::scripting;
use crate::rdb::dump;
use crate::resp::Output;
use crate::script::{Kind, flag_names};
use crate::value::glob::glob_match;
use crate::value::number::parse_i64;

/// `FCALL function numkeys [key …] [arg …]`. <https://redis.io/commands/fcall/>
pub(crate) fn fcall(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    call(s, args, false)
}

/// `FCALL_RO function numkeys [key …] [arg …]`. <https://redis.io/commands/fcall_ro/>
pub(crate) fn fcall_ro(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    call(s, args, true)
}

fn call(s: &mut Server<'_>, args: &[&[u8]], read_only: bool) -> Outcome {
    monitor::show_script(s, args);
    let executor = &mut Executor::of(s.state);
    let function = (executor.own().libraries.function(args[1]))
        .ok_or(CommandError::fixed("ERR Function not found"))?;
    let function = Rc::clone(function);
    if parse_i64(args[2]).is_none() {
        return Err(CommandError::fixed("ERR Bad number of keys provided"));
    }
    let keys = call::number_of_keys(args[2], args.len() - 3)?;
    let call = Call {
        kind: Kind::Functions,
        function: function.function,
        name: &function.name,
        flags: function.flags,
        read_only,
        keys,
        words: &args[3..],
        all: args,
    };
    scripting::run(executor, s.session, s.now, &call)
}

/// `FUNCTION LOAD [REPLACE] code`. <https://redis.io/commands/function-load/>
pub(crate) fn load(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let (code, options) = args[2..]
        .split_last()
        .ok_or(CommandError::fixed("ERR Function code is missing"))?;
    for option in options {
        if !option.eq_ignore_ascii_case(b"replace") {
            return Err(CommandError::showing(&[
                b"ERR Unknown option given: ",
                crate::resp::shown(option),
            ]));
        }
    }
    let executor = &mut Executor::of(s.state);
    let limit = call::MemoryLimit::of(executor, s.session);
    let name = libraries::load(executor, code, !options.is_empty(), limit)?;
    executor.keyspace_mut().effects.dirty += 1;
    s.session.out.bulk(&name);
    Ok(())
}

/// `FUNCTION DELETE library`. <https://redis.io/commands/function-delete/>
pub(crate) fn delete(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let executor = &mut Executor::of(s.state);
    libraries::delete(executor, args[2])?;
    executor.keyspace_mut().effects.dirty += 1;
    s.session.out.ok();
    Ok(())
}

/// `FUNCTION FLUSH [ASYNC | SYNC]`. <https://redis.io/commands/function-flush/>
pub(crate) fn flush(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    if args.len() > 3 {
        return Err(CommandError::subcommand("FUNCTION", args[1]));
    }
    let known =
        |how: &&[u8]| how.eq_ignore_ascii_case(b"sync") || how.eq_ignore_ascii_case(b"async");
    if !args.get(2).is_none_or(known) {
        return Err(CommandError::fixed(
            "ERR FUNCTION FLUSH only supports SYNC|ASYNC option",
        ));
    }
    let executor = &mut Executor::of(s.state);
    libraries::flush(executor);
    executor.keyspace_mut().effects.dirty += 1;
    s.session.out.ok();
    Ok(())
}

/// `FUNCTION LIST [LIBRARYNAME pattern] [WITHCODE]`. <https://redis.io/commands/function-list/>
pub(crate) fn list(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let (mut with_code, mut pattern) = (false, None);
    let mut words = args[2..].iter();
    while let Some(word) = words.next() {
        if !with_code && word.eq_ignore_ascii_case(b"withcode") {
            with_code = true;
        } else if pattern.is_none() && word.eq_ignore_ascii_case(b"libraryname") {
            let given = words.next().ok_or(CommandError::fixed(
                "ERR library name argument was not given",
            ))?;
            pattern = Some(*given);
        } else {
            return Err(CommandError::showing(&[
                b"ERR Unknown argument ",
                crate::resp::shown(word),
            ]));
        }
    }
    let out = &mut s.session.out;
    let matches = |name: &[u8]| pattern.is_none_or(|pattern| glob_match(pattern, name, true));
    let executor = Executor::of(s.state);
    let all = executor.own().libraries.all();
    out.array(all.keys().filter(|name| matches(name)).count());
    for (name, library) in all.iter().filter(|(name, _)| matches(name)) {
        out.map(if with_code { 4 } else { 3 });
        out.bulk(b"library_name");
        out.bulk(name);
        out.bulk(b"engine");
        out.bulk(b"LUA");
        out.bulk(b"functions");
        out.array(library.functions.len());
        for function in library.functions.values() {
            out.map(3);
            out.bulk(b"name");
            out.bulk(&function.name);
            out.bulk(b"description");
            match &function.description {
                Some(text) => out.bulk(text),
                None => out.null(),
            }
            out.bulk(b"flags");
            out.set(flag_names(function.flags).count());
            flag_names(function.flags).for_each(|name| out.simple(name));
        }
        if with_code {
            out.bulk(b"library_code");
            out.bulk(&library.code);
        }
    }
    Ok(())
}

/// `FUNCTION STATS`. <https://redis.io/commands/function-stats/>
pub(crate) fn stats(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let executor = Executor::of(s.state);
    // After FCALL and the function's name come another client's keys and values.
    let user = s.session.limited_user(executor.acl());
    let shown_words = match user.is_none_or(|user| user.key_rights(None, args).reads_all()) {
        true => usize::MAX,
        false => 2,
    };
    let out = &mut s.session.out;
    let scripts = executor.own();
    out.map(2);
    out.bulk(b"running_script");
    match &executor.suspended().script {
        None => out.null(),
        Some(running) => {
            out.map(3);
            out.bulk(b"name");
            out.bulk(&running.name);
            out.bulk(b"command");
            out.bulks(&running.words[..shown_words.min(running.words.len())]);
            out.bulk(b"duration_ms");
            let micros = s.now.mono_us.saturating_sub(running.start.mono_us);
            out.int((micros / 1000) as i64);
        }
    }
    engines(
        out,
        scripts.libraries.all().len(),
        scripts.libraries.functions(),
    );
    Ok(())
}

fn engines(out: &mut Output, libraries: usize, functions: usize) {
    out.bulk(b"engines");
    out.map(1);
    out.bulk(b"LUA");
    out.map(2);
    out.bulk(b"libraries_count");
    out.int(libraries as i64);
    out.bulk(b"functions_count");
    out.int(functions as i64);
}

/// `FUNCTION KILL`. <https://redis.io/commands/function-kill/>
pub(crate) fn kill(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    scripting::kill(&mut Executor::of(s.state), Kind::Functions)?;
    s.session.out.ok();
    Ok(())
}

/// `FUNCTION DUMP`. <https://redis.io/commands/function-dump/>
pub(crate) fn dump(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    let payload = dump::dump_functions(Executor::of(s.state).keyspace().store.functions());
    s.session.out.bulk(&payload);
    Ok(())
}

/// `FUNCTION RESTORE payload [FLUSH | APPEND | REPLACE]`. <https://redis.io/commands/function-restore/>
pub(crate) fn restore(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    if args.len() > 4 {
        return Err(CommandError::subcommand("FUNCTION", args[1]));
    }
    let policy = match args.get(3) {
        None => Policy::Append,
        Some(word) if word.eq_ignore_ascii_case(b"append") => Policy::Append,
        Some(word) if word.eq_ignore_ascii_case(b"replace") => Policy::Replace,
        Some(word) if word.eq_ignore_ascii_case(b"flush") => Policy::Flush,
        Some(_) => {
            return Err(CommandError::fixed(
                "ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.",
            ));
        }
    };
    let codes = dump::restore_functions(args[2]).map_err(|error| match error {
        dump::DumpError::Footer => {
            CommandError::fixed("ERR DUMP payload version or checksum are wrong")
        }
        dump::DumpError::Format => CommandError::fixed("ERR given type is not a function"),
    })?;
    let executor = &mut Executor::of(s.state);
    let limit = call::MemoryLimit::of(executor, s.session);
    libraries::restore(executor, &codes, policy, limit)?;
    executor.keyspace_mut().effects.dirty += 1;
    s.session.out.ok();
    Ok(())
}

/// `FUNCTION HELP`. <https://redis.io/commands/function-help/>
pub(crate) fn help(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    write_help(&mut s.session.out, "FUNCTION", HELP);
    Ok(())
}

const HELP: &[&str] = &[
    "LOAD [REPLACE] <FUNCTION CODE>",
    "    Create a new library with the given library name and code.",
    "DELETE <LIBRARY NAME>",
    "    Delete the given library.",
    "LIST [LIBRARYNAME PATTERN] [WITHCODE]",
    "    Return general information on all the libraries:",
    "    * Library name",
    "    * The engine used to run the Library",
    "    * Functions list",
    "    * Library code (if WITHCODE is given)",
    "    It also possible to get only function that matches a pattern using LIBRARYNAME argument.",
    "STATS",
    "    Return information about the current function running:",
    "    * Function name",
    "    * Command used to run the function",
    "    * Duration in MS that the function is running",
    "    If no function is running, return nil",
    "    In addition, returns a list of available engines.",
    "KILL",
    "    Kill the current running function.",
    "FLUSH [ASYNC|SYNC]",
    "    Delete all the libraries.",
    "    When called without the optional mode argument, the behavior is determined by the",
    "    lazyfree-lazy-user-flush configuration directive. Valid modes are:",
    "    * ASYNC: Asynchronously flush the libraries.",
    "    * SYNC: Synchronously flush the libraries.",
    "DUMP",
    "    Return a serialized payload representing the current libraries, can be restored using FUNCTION RESTORE command",
    "RESTORE <PAYLOAD> [FLUSH|APPEND|REPLACE]",
    "    Restore the libraries represented by the given payload, it is possible to give a restore policy to",
    "    control how to handle existing libraries (default APPEND):",
    "    * FLUSH: delete all existing libraries.",
    "    * APPEND: appends the restored libraries to the existing libraries. On collision, abort.",
    "    * REPLACE: appends the restored libraries to the existing libraries, On collision, replace the old",
    "      libraries with the new libraries (notice that even on this option there is a chance of failure",
    "      in case of functions name collision with another library).",
];
