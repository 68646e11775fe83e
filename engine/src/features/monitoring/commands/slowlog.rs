//! SLOWLOG and COMMANDLOG: the commands that show and reset [the logs](crate::features::monitoring::state::slowlog).

use crate::data::error::{CommandError, Outcome};
use crate::data::help::write_help;
use crate::data::string::integer;
use crate::executor::server_state::Server;
use crate::features::monitoring::state::logs::Logs;
use crate::features::monitoring::state::slowlog::SlowLog;
use crate::resp::Output;

/// `SLOWLOG GET [count]`. <https://redis.io/commands/slowlog-get/>
pub(crate) fn get(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let count = match args {
        [_, _] => 10,
        [_, _, count] => integer(count)
            .ok()
            .filter(|&n| n >= -1)
            .ok_or(CommandError::fixed(
                "ERR count should be greater than or equal to -1",
            ))?,
        _ => return Err(CommandError::subcommand("SLOWLOG", args[1])),
    };
    write(
        &mut s.session.out,
        &s.state.logs.slow_log,
        count,
        Form::SlowLog,
    );
    Ok(())
}

/// The fields of an entry: Valkey's six, or Redis's eight.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Form {
    CommandLog,
    SlowLog,
}

/// Writes the latest `count` entries; all if it is negative.
fn write(out: &mut Output, log: &SlowLog, count: i64, form: Form) {
    let entries = &log.entries;
    let count = usize::try_from(count)
        .unwrap_or(usize::MAX)
        .min(entries.len());
    out.array(count);
    for entry in entries.iter().take(count) {
        out.array(if form == Form::SlowLog { 8 } else { 6 });
        out.int(entry.id as i64);
        out.int(entry.unix_s as i64);
        out.int(entry.value as i64);
        out.bulks(&entry.words);
        out.bulk(&entry.peer);
        out.bulk(&entry.name);
        if form == Form::SlowLog {
            out.int(entry.word_count as i64);
            // The CPU time, for which the engine has no clock. To Redis's clients 0 means that it was not measured.
            out.int(0);
        }
    }
}

/// `SLOWLOG LEN`. <https://redis.io/commands/slowlog-len/>
pub(crate) fn len(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    s.session
        .out
        .int(s.state.logs.slow_log.entries.len() as i64);
    Ok(())
}

/// `SLOWLOG RESET`. <https://redis.io/commands/slowlog-reset/>
pub(crate) fn reset(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    s.state.logs.slow_log.entries.clear();
    s.session.out.ok();
    Ok(())
}

/// The log with this name, COMMANDLOG's last argument.
fn log_by_name<'a>(logs: &'a mut Logs, kind: &[u8]) -> Result<&'a mut SlowLog, CommandError> {
    match kind.to_ascii_lowercase().as_slice() {
        b"slow" => Ok(&mut logs.slow_log),
        b"large-request" => Ok(&mut logs.large_requests),
        b"large-reply" => Ok(&mut logs.large_replies),
        _ => Err(CommandError::fixed(
            "ERR type should be one of the following: slow, large-request, large-reply",
        )),
    }
}

/// `COMMANDLOG GET count SLOW | LARGE-REQUEST | LARGE-REPLY`, of Valkey 8.1.
/// <https://valkey.io/commands/commandlog-get/>
pub(crate) fn command_get(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let [_, _, count, kind] = args else {
        return Err(CommandError::subcommand("COMMANDLOG", args[1]));
    };
    let count = integer(count)
        .ok()
        .filter(|&n| n >= -1)
        .ok_or(CommandError::fixed(
            "ERR count should be greater than or equal to -1",
        ))?;
    write(
        &mut s.session.out,
        log_by_name(&mut s.state.logs, kind)?,
        count,
        Form::CommandLog,
    );
    Ok(())
}

/// `COMMANDLOG LEN SLOW | LARGE-REQUEST | LARGE-REPLY`. <https://valkey.io/commands/commandlog-len/>
pub(crate) fn command_len(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let len = log_by_name(&mut s.state.logs, args[2])?.entries.len();
    s.session.out.int(len as i64);
    Ok(())
}

/// `COMMANDLOG RESET SLOW | LARGE-REQUEST | LARGE-REPLY`. <https://valkey.io/commands/commandlog-reset/>
pub(crate) fn command_reset(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    log_by_name(&mut s.state.logs, args[2])?.entries.clear();
    s.session.out.ok();
    Ok(())
}

/// `COMMANDLOG HELP`. <https://valkey.io/commands/commandlog-help/>
pub(crate) fn command_help(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    write_help(&mut s.session.out, "COMMANDLOG", COMMANDLOG_HELP);
    Ok(())
}

/// `SLOWLOG HELP`. <https://redis.io/commands/slowlog-help/>
pub(crate) fn help(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    write_help(&mut s.session.out, "SLOWLOG", HELP);
    Ok(())
}

const HELP: &[&str] = &[
    "GET [<count>]",
    "    Return top <count> entries from the slowlog (default: 10, -1 mean all).",
    "    Entries are made of:",
    "    id, timestamp, time in microseconds, arguments array, client IP and port,",
    "    client name, number of arguments, CPU time (always 0: it is not measured)",
    "LEN",
    "    Return the length of the slowlog.",
    "RESET",
    "    Reset the slowlog.",
];

const COMMANDLOG_HELP: &[&str] = &[
    "GET <count> <type>",
    "    Return top <count> entries of the specified <type> from the commandlog (-1 mean all).",
    "    Entries are made of:",
    "    id, timestamp,",
    "        time in microseconds for type of slow,",
    "        or size in bytes for type of large-request,",
    "        or size in bytes for type of large-reply",
    "    arguments array, client IP and port,",
    "    client name",
    "LEN <type>",
    "    Return the length of the specified type of commandlog.",
    "RESET <type>",
    "    Reset the specified type of commandlog.",
];
