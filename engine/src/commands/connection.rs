//! Commands on the connection: authentication, protocol version, database.

use crate::acl::DEFAULT;
use crate::client::{ReplyMode, Session, alert};
use crate::data::error::{CommandError, Outcome};
use crate::data::string::integer;
use crate::executor::execute;
use crate::executor::execute::Watching;
use crate::executor::server_state::{Conditions, Server};
use crate::features::acl::permission;
use crate::features::group::commands::sentinel::check_hello;
use crate::features::group::gate::{forwards, is_on_sentinel_port};
use crate::resp::is_plain_name;
use crate::value::number::parse_i64;

/// `PING [message]`. <https://redis.io/commands/ping/>
pub(crate) fn ping(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let subscribed = s.session.is(alert::SUBSCRIBED);
    let out = &mut s.session.out;
    if subscribed && !out.resp3 && args.len() <= 2 {
        // With subscriptions in RESP2, PONG has the form of a message.
        out.array(2);
        out.bulk(b"pong");
        out.bulk(args.get(1).copied().unwrap_or_default());
        return Ok(());
    }
    match args {
        [_] => s.session.out.raw(b"+PONG\r\n"),
        [_, message] => s.session.out.bulk(message),
        _ => {
            return Err(CommandError::fixed(
                "ERR wrong number of arguments for 'ping' command",
            ));
        }
    }
    Ok(())
}

/// `ECHO message`. <https://redis.io/commands/echo/>
pub(crate) fn echo(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    s.session.out.bulk(args[1]);
    Ok(())
}

/// `HELLO [protover [AUTH username password] [SETNAME clientname]]`. An invalid option prevents all effects; of repeated
/// ones the last counts. <https://redis.io/commands/hello/>
pub(crate) fn hello(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let protocol = match args.get(1) {
        None => None,
        Some(version) => match parse_i64(version) {
            Some(version @ 2..=3) => Some(version),
            Some(_) => return Err(CommandError::fixed("NOPROTO unsupported protocol version")),
            None => {
                return Err(CommandError::fixed(
                    "ERR Protocol version is not an integer or out of range",
                ));
            }
        },
    };
    let (mut login, mut name) = (None, None);
    let mut rest = args.get(2..).unwrap_or_default();
    loop {
        rest = match rest {
            [] => break,
            [word, user, password, more @ ..] if word.eq_ignore_ascii_case(b"auth") => {
                login = Some((user, password));
                more
            }
            [word, new, more @ ..] if word.eq_ignore_ascii_case(b"setname") => {
                check_name(new)?;
                name = Some(new);
                more
            }
            [word, ..] => {
                return Err(CommandError::showing(&[
                    b"ERR Syntax error in HELLO option '",
                    word,
                    b"'",
                ]));
            }
        }
    }
    if let Some((user, password)) = login {
        permission::authenticate(s, args[0], user, password)?;
    }
    if !s.session.authenticated {
        return Err(CommandError::fixed(
            "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> \
             <pass> option can be used to authenticate the client and select the RESP protocol version at the same time",
        ));
    }
    check_hello(s)?;
    if let Some(name) = name {
        set_name(s.session, name)?;
    }
    if let Some(protocol) = protocol {
        s.session.out.resp3 = protocol == 3;
    }
    let cluster = s.state.config.cluster_enabled;
    // A member of a group takes writes, if it passes its client on to the leader.
    let takes_writes = s.state.config.declares_group() && forwards(s.session);
    let replica = s.state.is(Conditions::REPLICA) && !takes_writes;
    let id = s.session.id;
    let is_sentinel = s.state.sentinel.is_some() || is_on_sentinel_port(&s.state.config, s.session);
    let out = &mut s.session.out;
    out.map(if is_sentinel { 6 } else { 7 });
    out.bulk(b"server");
    out.bulk(b"redis");
    out.bulk(b"version");
    out.bulk(crate::REDIS_VERSION.as_bytes());
    out.bulk(b"proto");
    out.int(if out.resp3 { 3 } else { 2 });
    out.bulk(b"id");
    out.int(id as i64);
    out.bulk(b"mode");
    out.bulk(match (is_sentinel, cluster) {
        (true, _) => b"sentinel",
        (false, true) => b"cluster",
        (false, false) => b"standalone",
    });
    if !is_sentinel {
        out.bulk(b"role");
        out.bulk(if replica { b"replica" } else { b"master" });
    }
    out.bulk(b"modules");
    match is_sentinel {
        true => out.array(0),
        false => crate::features::modules::commands::write_list(out),
    }
    Ok(())
}

/// `AUTH [username] password`. <https://redis.io/commands/auth/>
pub(crate) fn auth(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    match args {
        _ if crate::features::settings::commands::keys::admits_member(s, args) => {}
        [_, _] if s.state.acl.is_open() => {
            return Err(CommandError::fixed(
                "ERR AUTH <password> called without any password configured for the default user. Are you sure your \
                 configuration is correct?",
            ));
        }
        [word, password] => permission::authenticate(s, word, DEFAULT, password)?,
        [word, user, password] => permission::authenticate(s, word, user, password)?,
        _ => return Err(CommandError::SYNTAX),
    }
    s.session.out.ok();
    Ok(())
}

/// `QUIT`. <https://redis.io/commands/quit/>
pub(crate) fn quit(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    s.session.out.ok();
    s.session.set(alert::CLOSING, true);
    Ok(())
}

/// `RESET`: returns the connection to its initial state. <https://redis.io/commands/reset/>
pub(crate) fn reset(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    if s.session.alerts & (alert::REPLICA | alert::TRUSTED) != 0 {
        return Err(CommandError::fixed(
            "ERR can only reset normal client connections",
        ));
    }
    execute::discard(&mut Watching!(s.state), s.session);
    crate::features::pubsub::forget(&mut s.state.sessions, &mut s.state.keyspace, s.session);
    crate::features::monitoring::monitor::forget(&mut s.state.sessions, s.session);
    crate::features::tracking::forget(&mut s.state.keyspace.watches.tracking, s.session);
    let session = &mut *s.session;
    session.db = 0;
    session.name = Default::default();
    session.reply_mode = ReplyMode::On;
    session.skip_next = false;
    session.no_touch = false;
    session.fieldsets.discard_all();
    session.dirty_reads = false;
    session.forwards = None;
    session.imports = false;
    session.no_evict = false;
    session.goes_elsewhere = false;
    session.out.resp3 = false;
    session.set(alert::ASKING | alert::READONLY | alert::MUTED, false);
    permission::begin(&s.state.acl, session);
    s.state.group.settings.logins.note(session, || None);
    session.out.simple("RESET");
    Ok(())
}

/// `SELECT index`. <https://redis.io/commands/select/>
pub(crate) fn select(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let index = integer(args[1])?;
    if i32::try_from(index).is_err() {
        return Err(CommandError::fixed(
            "ERR value is out of range, value must between -2147483648 and 2147483647",
        ));
    }
    let databases = s.state.keyspace.store.databases().len();
    if s.state.config.cluster_enabled && databases == 1 && index != 0 {
        return Err(CommandError::fixed(
            "ERR SELECT is not allowed in cluster mode",
        ));
    }
    s.session.db = usize::try_from(index)
        .ok()
        .filter(|&db| db < databases)
        .ok_or(CommandError::DB_INDEX)?;
    s.session.out.ok();
    Ok(())
}

/// Sets the client's name; an empty one removes it.
///
/// # Errors
/// The name contains characters that would break the format of CLIENT LIST.
pub(crate) fn set_name(session: &mut Session, name: &[u8]) -> Outcome {
    check_name(name)?;
    session.name = name.into();
    Ok(())
}

fn check_name(name: &[u8]) -> Outcome {
    match is_plain_name(name) {
        true => Ok(()),
        false => Err(CommandError::fixed(
            "ERR Client names cannot contain spaces, newlines or special characters.",
        )),
    }
}
