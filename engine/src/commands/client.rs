//! CLIENT: inspect and control connections.

use alloc::vec::Vec;

use super::client_filter::Filter;
use super::connection::set_name;
use crate::client::{Blocked, ReplyMode, Session, alert};
use crate::data::error::{CommandError, Outcome};
use crate::data::help::write_help;
use crate::data::string::integer;
use crate::data::waiting::timeout_milliseconds;
use crate::executor::blocking;
use crate::executor::describe::{ClientFacts, LINE};
use crate::executor::server_state::Server;
use crate::executor::state::requests::Pause;
use crate::executor::state::sessions::Answer;
use crate::face::ConnId;
use crate::resp::{c_string, is_plain_name};

/// All clients by ID, including the one that runs the command and the link to our primary.
fn all_clients<'a>(s: &'a Server<'_>) -> Vec<&'a Session> {
    let mut all: Vec<&Session> = s.state.sessions.clients.iter().collect();
    for session in [Some(&*s.session), s.state.sessions.primary.as_deref()]
        .into_iter()
        .flatten()
    {
        let at = all.partition_point(|other| other.id < session.id);
        all.insert(at, session);
    }
    all
}

/// `CLIENT ID`. <https://redis.io/commands/client-id/>
pub(crate) fn id(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    s.session.out.int(s.session.id as i64);
    Ok(())
}

/// `CLIENT INFO`. <https://redis.io/commands/client-info/>
pub(crate) fn info(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    s.session.word_bytes = args.iter().map(|word| word.len()).sum();
    let mut line = Vec::with_capacity(LINE);
    ClientFacts!(s.state).write_line(&mut line, s.session, s.now);
    line.push(b'\n');
    s.session.word_bytes = 0;
    s.session.out.verbatim(&line);
    Ok(())
}

/// `CLIENT LIST [filter value …]`. <https://redis.io/commands/client-list/>
pub(crate) fn list(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    s.session.word_bytes = args.iter().map(|word| word.len()).sum();
    let listed = lines(s, args);
    s.session.word_bytes = 0;
    s.session.out.verbatim(&listed?);
    Ok(())
}

fn lines(s: &Server<'_>, args: &[&[u8]]) -> Result<Vec<u8>, CommandError> {
    let filter = Filter::parse(&ClientFacts!(s.state), &args[2..], false)?;
    let own = s.session.id;
    let mut chosen: Vec<&Session> = all_clients(s)
        .into_iter()
        .filter(|c| {
            !(filter.skip_self && c.id == own) && filter.matches(&ClientFacts!(s.state), c, s.now)
        })
        .collect();
    if let ids @ [_, ..] = filter.ids() {
        // In the order of the arguments, and as often.
        let matching = core::mem::take(&mut chosen);
        let with_id = |id: &i64| matching.iter().find(|c| c.id as i64 == *id).copied();
        chosen = ids.iter().filter_map(with_id).collect();
    }
    let mut text = Vec::with_capacity(chosen.len() * LINE);
    for client in chosen {
        ClientFacts!(s.state).write_line(&mut text, client, s.now);
        text.push(b'\n');
    }
    Ok(text)
}

/// `CLIENT SETNAME name`. <https://redis.io/commands/client-setname/>
pub(crate) fn setname(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    set_name(s.session, args[2])?;
    s.session.out.ok();
    Ok(())
}

/// `CLIENT GETNAME`. <https://redis.io/commands/client-getname/>
pub(crate) fn getname(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    if s.session.name.is_empty() {
        s.session.out.null();
    } else {
        s.session.out.bulk(&s.session.name);
    }
    Ok(())
}

/// `CLIENT SETINFO LIB-NAME name | LIB-VER version`, of Redis 7.2.
/// <https://redis.io/commands/client-setinfo/>
pub(crate) fn setinfo(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let option = args[2].to_ascii_lowercase();
    let field = match option.as_slice() {
        b"lib-name" => &mut s.session.lib_name,
        b"lib-ver" => &mut s.session.lib_ver,
        _ => {
            return Err(CommandError::showing(&[
                b"ERR Unrecognized option '",
                args[2],
                b"'",
            ]));
        }
    };
    let value = c_string(args[3]);
    if !is_plain_name(value) {
        return Err(CommandError::showing(&[
            b"ERR ",
            args[2],
            b" cannot contain spaces, newlines or special characters.",
        ]));
    }
    *field = value.into();
    s.session.out.ok();
    Ok(())
}

/// `CLIENT KILL addr`, or `CLIENT KILL filter value [filter value …]`.
/// <https://redis.io/commands/client-kill/>
pub(crate) fn kill(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let old_form = args.len() == 3;
    let filter = if old_form {
        Filter::by_address(args[2])
    } else {
        Filter::parse(&ClientFacts!(s.state), &args[2..], true)?
    };
    let own = s.session.id;
    // The links that hold a group together are not among "all clients".
    let spared = match s.state.config.declares_group() && !filter.may_mean_servers() {
        true => alert::MEMBER | alert::REPLICA,
        false => 0,
    };
    let condemned: Vec<(u64, ConnId)> = all_clients(s)
        .into_iter()
        .filter(|c| {
            // (A tunnel stands for clients that the filter may spare.)
            filter.matches(&ClientFacts!(s.state), c, s.now)
                && !(filter.skip_self && c.id == own)
                && !c.is(spared)
                && (!c.is(alert::TUNNEL) || old_form || !filter.ids().is_empty())
        })
        .map(|c| (c.id, c.conn))
        .collect();
    let count = condemned.len() as i64;
    for (id, conn) in condemned {
        if id == own {
            s.session.set(alert::CLOSING, true);
        } else {
            s.state.replication.condemn(s.now, conn);
            s.state.sessions.clients.doom(conn);
        }
    }
    match (old_form, count) {
        (true, 0) => return Err(CommandError::fixed("ERR No such client")),
        (true, _) => s.session.out.ok(),
        (false, _) => s.session.out.int(count),
    }
    Ok(())
}

/// `CLIENT REPLY ON | OFF | SKIP`. <https://redis.io/commands/client-reply/>
pub(crate) fn reply(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let session = &mut *s.session;
    // In a transaction the setting applies from here on; earlier replies are already in the output.
    let here = session.out.position();
    match args[2].to_ascii_lowercase().as_slice() {
        b"on" => {
            if session.reply_mode != ReplyMode::On && !session.is(alert::REPLICA) {
                session.out.truncate(session.muted_from);
            }
            session.reply_mode = ReplyMode::On;
            session.out.ok();
        }
        b"off" => {
            if session.reply_mode == ReplyMode::On {
                session.muted_from = here;
            }
            session.reply_mode = ReplyMode::Off;
        }
        b"skip" => session.skip_next |= session.reply_mode != ReplyMode::Off,
        _ => return Err(CommandError::SYNTAX),
    }
    session.set(alert::MUTED, true);
    Ok(())
}

/// `CLIENT NO-EVICT ON | OFF`. <https://redis.io/commands/client-no-evict/>
pub(crate) fn no_evict(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    s.session.no_evict = match args[2].to_ascii_lowercase().as_slice() {
        b"on" => true,
        b"off" => false,
        _ => return Err(CommandError::SYNTAX),
    };
    s.session.out.ok();
    Ok(())
}

/// `CLIENT NO-TOUCH ON | OFF`, of Redis 7.2. <https://redis.io/commands/client-no-touch/>
pub(crate) fn no_touch(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    s.session.no_touch = match args[2].to_ascii_lowercase().as_slice() {
        b"on" => true,
        b"off" => false,
        _ => return Err(CommandError::SYNTAX),
    };
    s.session.out.ok();
    Ok(())
}

/// `CLIENT IMPORT-SOURCE ON | OFF`, of Valkey 8.1. <https://valkey.io/commands/client-import-source/>
pub(crate) fn import_source(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    s.session.imports = match args[2].to_ascii_lowercase().as_slice() {
        b"off" => false,
        _ if !s.state.config.import_mode => {
            return Err(CommandError::fixed("ERR Server is not in import mode"));
        }
        b"on" => true,
        _ => return Err(CommandError::SYNTAX),
    };
    s.session.out.ok();
    Ok(())
}

/// `CLIENT CAPA capability [capability …]`, of Valkey 8.0. Unknown capabilities are ignored.
/// <https://valkey.io/commands/client-capa/>
pub(crate) fn capa(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    s.session.goes_elsewhere |= args[2..]
        .iter()
        .any(|c| c.eq_ignore_ascii_case(b"redirect"));
    s.session.out.ok();
    Ok(())
}

/// `CLIENT UNBLOCK id [TIMEOUT | ERROR]`. <https://redis.io/commands/client-unblock/>
pub(crate) fn unblock(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let with_error = match args {
        [_, _, _] => false,
        [_, _, _, how] if how.eq_ignore_ascii_case(b"timeout") => false,
        [_, _, _, how] if how.eq_ignore_ascii_case(b"error") => true,
        [_, _, _, _] => {
            return Err(CommandError::fixed(
                "ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR",
            ));
        }
        _ => {
            return Err(CommandError::subcommand("CLIENT", args[1]));
        }
    };
    let id = integer(args[2])?;
    let state = &mut *s.state;
    let conn = u64::try_from(id)
        .ok()
        .and_then(|id| state.sessions.clients.by_id(id));
    let mut done = false;
    if let Some(conn) = conn
        && let Some(session) = state.sessions.clients.get_mut(conn)
        && matches!(session.blocked.as_deref(), Some(Blocked::Keys(_)))
    {
        if with_error {
            let error = "UNBLOCKED client unblocked via CLIENT UNBLOCK";
            blocking::refuse(state, conn, s.now, error);
        } else {
            blocking::give_up(state, conn, s.now);
        }
        done = true;
    } else if let Some(conn) = conn
        && let Some(session) = state.sessions.clients.get(conn)
        && let Some(&Blocked::Wait { wish, .. }) = session.blocked.as_deref()
    {
        let reached = crate::features::replication::commands::wait_state(
            &wish,
            &state.replication,
            &state.persistence,
        );
        let answer = match with_error {
            true => Answer::Error(b"UNBLOCKED client unblocked via CLIENT UNBLOCK"),
            false => Answer::With(&|out| wish.answer(reached, out)),
        };
        state.sessions.answer(&mut state.stats, conn, answer);
        done = true;
    }
    s.session.out.int(i64::from(done));
    Ok(())
}

/// `CLIENT PAUSE timeout [WRITE | ALL]`. <https://redis.io/commands/client-pause/>
pub(crate) fn pause(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let all = match args {
        [_, _, _] => true,
        [_, _, _, mode] if mode.eq_ignore_ascii_case(b"all") => true,
        [_, _, _, mode] if mode.eq_ignore_ascii_case(b"write") => false,
        [_, _, _, _] => {
            return Err(CommandError::fixed(
                "ERR CLIENT PAUSE mode must be WRITE or ALL",
            ));
        }
        _ => return Err(CommandError::subcommand("CLIENT", args[1])),
    };
    let until_us = timeout_milliseconds(args[2], s.now)?.unwrap_or(s.now.mono_us);
    let now_ms = s.now.mono_ms();
    // An active pause is not shortened, and its stricter mode stays in force.
    let before = s
        .state
        .pauses
        .pause
        .filter(|before| before.until_ms > now_ms);
    let (least_ms, held_all) = before.map_or((0, false), |before| (before.until_ms, before.all));
    s.state.pauses.pause = Some(Pause {
        until_ms: (until_us / 1000).max(least_ms),
        all: all || held_all,
    });
    s.state.update_pause();
    s.session.out.ok();
    Ok(())
}

/// `CLIENT UNPAUSE`. <https://redis.io/commands/client-unpause/>
pub(crate) fn unpause(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    s.state.pauses.pause = None;
    s.state.update_pause();
    s.session.out.ok();
    Ok(())
}

/// `CLIENT HELP`. <https://redis.io/commands/client-help/>
pub(crate) fn help(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    write_help(&mut s.session.out, "CLIENT", HELP);
    Ok(())
}

const HELP: &[&str] = &[
    "CACHING (YES|NO)",
    "    Enable/disable tracking of the keys for next command in OPTIN/OPTOUT modes.",
    "CAPA <option> [<option> ...]",
    "    Declare capabilities of the client. Options are:",
    "    * REDIRECT",
    "      The client follows redirections from a replica to its primary.",
    "GETREDIR",
    "    Return the client ID we are redirecting to when tracking is enabled.",
    "GETNAME",
    "    Return the name of the current connection.",
    "ID",
    "    Return the ID of the current connection.",
    "IMPORT-SOURCE (ON|OFF)",
    "    Mark the connection as the source of an import, which sees expired keys.",
    "INFO",
    "    Return information about the current client connection.",
    "KILL <ip:port>",
    "    Kill connection made from <ip:port>.",
    "KILL <option> <value> [<option> <value> [...]]",
    "    Kill connections. Options are those of LIST, and:",
    "    * SKIPME (YES|NO)",
    "      Skip killing current connection (default: yes).",
    "LIST [<option> <value> [...]]",
    "    Return information about client connections. Options:",
    "    * ADDR (<ip:port>|<unixsocket>:0)",
    "      Connections made from the specified address.",
    "    * LADDR (<ip:port>|<unixsocket>:0)",
    "      Connections made to the specified local address.",
    "    * IP <ip>",
    "      Connections made from the specified IP address.",
    "    * TYPE (NORMAL|MASTER|REPLICA|PUBSUB)",
    "      Connections of the specified type.",
    "    * USER <username>",
    "      Connections authenticated by <username>.",
    "    * ID <client-id> [<client-id> ...]",
    "      Connections with these client IDs.",
    "    * MAXAGE <seconds>, IDLE <seconds>",
    "      Connections that are at least so old, or idle for so long.",
    "    * NAME <name>, LIB-NAME <name>, LIB-VER <version>, DB <index>",
    "      Connections with this name, client library or database.",
    "    * FLAGS <flags>, CAPA <capabilities>",
    "      Connections with all of these letters in the field of this name.",
    "    * NOT-<option> <value>",
    "      Connections that the option would not select; not for MAXAGE and IDLE.",
    "    * SKIPME (YES|NO)",
    "      Skip the current connection (default: no).",
    "UNPAUSE",
    "    Stop the current client pause, resuming traffic.",
    "PAUSE <timeout> [WRITE|ALL]",
    "    Suspend all, or just write, clients for <timeout> milliseconds.",
    "REPLY (ON|OFF|SKIP)",
    "    Control the replies sent to the current connection.",
    "SETNAME <name>",
    "    Assign the name <name> to the current connection.",
    "SETINFO <option> <value>",
    "    Set client meta attr. Options are:",
    "    * LIB-NAME: the client lib name.",
    "    * LIB-VER: the client lib version.",
    "UNBLOCK <clientid> [TIMEOUT|ERROR]",
    "    Unblock the specified blocked client.",
    "TRACKING (ON|OFF) [REDIRECT <id>] [BCAST] [PREFIX <prefix> [...]]",
    "         [OPTIN] [OPTOUT] [NOLOOP]",
    "    Control server assisted client side caching.",
    "TRACKINGINFO",
    "    Report tracking status for the current connection.",
    "NO-EVICT (ON|OFF)",
    "    Protect current client connection from eviction.",
    "NO-TOUCH (ON|OFF)",
    "    Will not touch LRU/LFU stats when this mode is on.",
];
