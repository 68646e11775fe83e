//! ACL: manage users, read the log of denials, load and save the ACL file.

pub(crate) mod roles;

use alloc::vec::Vec;

use super::permission::{AllSessions, Permissions};
use super::{permission, revocation};
use crate::acl::{Acl, DEFAULT, Denied, Grants, Selector, has_spaces};
use crate::client::{Pending, alert};
use crate::config::{AclPubsubDefault, Config};
use crate::data::error::{CommandError, Outcome};
use crate::data::help::write_help;
use crate::data::string::integer;
use crate::executor::request;
use crate::executor::server_state::{PendingWork, Server};
use crate::executor::state::requests::DeferredRequest;
use crate::face::LogLevel;
use crate::features::settings::commands::{self as settings, Change};
use crate::features::settings::state::Reply;
use crate::registry::CATEGORIES;
use crate::resp::{Output, c_string, shown};

/// The most bits that ACL GENPASS accepts.
const MAX_GENPASS_BITS: i64 = 4096;

/// Whether new users may access all channels (`acl-pubsub-default`).
pub(crate) fn all_channels(config: &Config) -> bool {
    config.acl_pubsub_default == AclPubsubDefault::AllChannels
}

/// Logs a warning for each rule that allows a command only with a certain first argument, which is deprecated.
pub(crate) fn warn_of_first_arg_rules<'a>(
    acl: &Acl,
    config: &Config,
    pending: &mut PendingWork,
    rules: impl Iterator<Item = &'a [u8]>,
) {
    for rule in rules.filter(|rule| !rule.is_empty()) {
        if acl.catalogue().is_first_arg(rule) {
            let text = alloc::format!(
                "Deprecation warning: Allowing a first arg of an otherwise blocked command is a misuse of ACL and may \
                 get disabled in the future (offender: {})",
                crate::resp::user_data(rule)
            );
            pending.log(config, LogLevel::Warning, text);
        }
    }
}

/// `ACL SETUSER username [rule …]`: all or nothing. <https://redis.io/commands/acl-setuser/>
pub(crate) fn setuser(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let name = args[2];
    let rules = &settings::cluster::without_repeats(s, name, &args[3..])[..];
    if has_spaces(name) {
        return Err(CommandError::fixed(
            "ERR Usernames can't contain spaces or null characters",
        ));
    }
    s.state.acl.all_channels = all_channels(&s.state.config);
    settings::check_edit(s, &[name], |acl| _ = acl.set(name, rules))?;
    let for_group = Change::of_users(s, &[name]);
    let acl = &mut s.state.acl;
    let wanted_authentication = acl.wants_authentication();
    let change = (acl.set(name, rules)).map_err(|why| CommandError::showing(&[b"ERR ", &why]))?;
    let open = acl.wants_authentication() == wanted_authentication;
    if let Some(before) = &change.before
        && settings::may_be_repeat(s)
    {
        s.state.acl.drop_repeated_selectors(change.user, before);
    }
    warn_of_first_arg_rules(
        &s.state.acl,
        &s.state.config,
        &mut s.state.pending,
        rules.iter().copied(),
    );
    if let (Some(before), Some(after)) = (change.before, s.state.acl.user(change.user)) {
        let settled = before.is_all_powerful() == after.is_all_powerful()
            && before.is_enabled() == after.is_enabled();
        if !settled || !open {
            AllSessions!(s.state).update_permissions(Some(s.session));
        }
        revocation::after_change(
            &Permissions!(s.state),
            &mut s.state.sessions,
            Some(s.session),
            change.user,
            &before,
        );
    }
    settings::finish(s, for_group, Reply::Ok);
    Ok(())
}

/// `ACL DELUSER username [username …]`. <https://redis.io/commands/acl-deluser/>
pub(crate) fn deluser(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let names = &args[2..];
    if names.contains(&DEFAULT) {
        return Err(CommandError::fixed(
            "ERR The 'default' user cannot be removed",
        ));
    }
    settings::check_edit(s, names, |acl| {
        names.iter().for_each(|it| _ = acl.remove(it))
    })?;
    // Also a user that only the files of other members have.
    let for_group = Change::of_users(s, names);
    let gone: Vec<_> = (names.iter())
        .filter_map(|name| s.state.acl.remove(name))
        .collect();
    revocation::after_removal(&mut AllSessions!(s.state), Some(s.session), &gone);
    settings::finish(s, for_group, Reply::Count(gone.len() as i64));
    Ok(())
}

/// `ACL GETUSER username`. <https://redis.io/commands/acl-getuser/>
pub(crate) fn getuser(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let acl = &s.state.acl;
    let out = &mut s.session.out;
    let Some(user) = acl.find(args[2]).and_then(|id| acl.user(id)) else {
        out.null();
        return Ok(());
    };
    // Valkey has `roles` for every user, Redis for none; here it is left out if it is empty.
    let roles = Vec::from_iter(user.role_names());
    out.map(2 + grant_fields(user.own()) + usize::from(!roles.is_empty()));
    out.bulk(b"flags");
    out.set(user.flags().count());
    user.flags().for_each(|flag| out.bulk(flag.as_bytes()));
    out.bulk(b"passwords");
    out.array(user.passwords().count());
    user.passwords().for_each(|hash| out.bulk(hash.as_bytes()));
    write_grants(out, user.own());
    if !roles.is_empty() {
        out.bulk(b"roles");
        out.bulks(roles);
    }
    Ok(())
}

/// The number of fields that [`write_grants`] writes.
fn grant_fields(grants: &Grants) -> usize {
    selector_fields(grants.root()) + 1
}

/// Writes the fields of a map that describe the permissions of a user or role.
fn write_grants(out: &mut Output, grants: &Grants) {
    write_selector(out, grants.root());
    out.bulk(b"selectors");
    out.array(grants.selectors().len());
    for selector in grants.selectors() {
        out.map(selector_fields(selector));
        write_selector(out, selector);
    }
}

/// Valkey has `databases` for every selector, Redis for none; here it is left out if all are allowed.
fn selector_fields(selector: &Selector) -> usize {
    3 + usize::from(selector.database_rules().is_some())
}

fn write_selector(out: &mut Output, selector: &Selector) {
    let rules = |write: fn(&Selector, &mut Vec<u8>)| {
        let mut line = Vec::new();
        write(selector, &mut line);
        line
    };
    out.bulk(b"commands");
    out.bulk(&rules(Selector::write_command_rules));
    out.bulk(b"keys");
    out.bulk(&rules(Selector::write_key_rules));
    out.bulk(b"channels");
    out.bulk(&rules(Selector::write_channel_rules));
    if let Some(rule) = selector.database_rules() {
        out.bulk(b"databases");
        out.bulk(&rule);
    }
}

/// `ACL DIGEST`, of Valkey 9.2. <https://valkey.io/commands/acl-digest/>
pub(crate) fn digest(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    s.session.out.bulk(s.state.acl.digest().as_bytes());
    Ok(())
}

/// `ACL LIST`. <https://redis.io/commands/acl-list/>
pub(crate) fn list(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    let lines = s.state.acl.lines();
    s.session.out.bulks(lines);
    Ok(())
}

/// `ACL USERS`. <https://redis.io/commands/acl-users/>
pub(crate) fn users(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    s.session.out.array(s.state.acl.len());
    s.state
        .acl
        .iter()
        .for_each(|(name, _)| s.session.out.bulk(name));
    Ok(())
}

/// `ACL WHOAMI`. <https://redis.io/commands/acl-whoami/>
pub(crate) fn whoami(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    s.session.out.bulk(s.state.acl.name(s.session.user));
    Ok(())
}

/// `ACL CAT [category]`. <https://redis.io/commands/acl-cat/>
pub(crate) fn cat(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let out = &mut s.session.out;
    let catalogue = s.state.acl.catalogue();
    match args {
        [_, _] => {
            out.array(CATEGORIES.len());
            CATEGORIES
                .iter()
                .for_each(|(_, name)| out.bulk(name.as_bytes()));
        }
        [_, _, name] => {
            let category = catalogue.category(name).ok_or_else(|| {
                CommandError::showing(&[b"ERR Unknown category '", shown(name), b"'"])
            })?;
            let members: Vec<&str> = (catalogue.rows())
                .filter(|(number, _)| category.members.has(*number))
                .map(|(_, row)| row.name)
                .collect();
            out.bulks(members);
        }
        _ => return Err(CommandError::subcommand("ACL", args[1])),
    }
    Ok(())
}

/// `ACL DRYRUN username command [arg …]`. <https://redis.io/commands/acl-dryrun/>
pub(crate) fn dryrun(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let (name, words) = (args[2], &args[3..]);
    let user =
        s.state.acl.find(name).ok_or_else(|| {
            CommandError::showing(&[b"ERR User '", c_string(name), b"' not found"])
        })?;
    let (number, command) = request::find(&s.state.index, words).ok_or_else(|| {
        let name = c_string(words[0]);
        CommandError::showing(&[b"ERR Command '", name, b"' not found"])
    })?;
    if !command.arity_ok(words.len()) {
        return Err(request::wrong_arity(command));
    }
    let verdict = Permissions!(s.state).verdict((user, s.session.db), (number, command), words);
    let (acl, db) = (&s.state.acl, s.session.db);
    let limited = crate::acl::LimitedUser { acl, id: user };
    let foreign = permission::definitions_refusal(&s.state.keyspace, (limited, db), command, words);
    let out = &mut s.session.out;
    let word = |at: usize| c_string(words.get(at).copied().unwrap_or_default());
    let no = &[b"User ", c_string(name), b" has no permissions to "].concat()[..];
    match verdict {
        Ok(()) => match foreign {
            None => out.ok(),
            Some(it) => out.bulk(&[no, b"access the keys of '", word(it.at), b"'"].concat()),
        },
        Err(Denied::Command) => {
            let name = command.name.as_bytes();
            out.bulk(&[no, b"run the '", name, b"' command"].concat());
        }
        Err(Denied::Database(at)) => out.bulk(&[no, b"access database ", word(at)].concat()),
        Err(Denied::Key(0)) => out.bulk(&[no, b"access all keys"].concat()),
        Err(Denied::Key(at)) => out.bulk(&[no, b"access the '", word(at), b"' key"].concat()),
        Err(Denied::Channel(at)) => {
            out.bulk(&[no, b"access the '", word(at), b"' channel"].concat());
        }
    }
    Ok(())
}

/// `ACL GENPASS [bits]`. <https://redis.io/commands/acl-genpass/>
pub(crate) fn genpass(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let bits = match args {
        [_, _] => 256,
        [_, _, bits] => integer(bits)?,
        _ => return Err(CommandError::subcommand("ACL", args[1])),
    };
    if !(1..=MAX_GENPASS_BITS).contains(&bits) {
        return Err(CommandError::fixed(
            "ERR ACL GENPASS argument must be the number of bits for the output password, a positive number up to 4096",
        ));
    }
    let random = &mut s.state.keyspace.random;
    let password: Vec<u8> = (0..(bits + 3) / 4)
        .map(|_| b"0123456789abcdef"[random.below(16) as usize])
        .collect();
    s.session.out.bulk(&password);
    Ok(())
}

/// `ACL LOG [count | RESET]`. <https://redis.io/commands/acl-log/>
pub(crate) fn log(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let count = match args {
        [_, _] => 10,
        [_, _, word] if word.eq_ignore_ascii_case(b"reset") => {
            s.state.logs.acl_log.reset();
            s.session.out.ok();
            return Ok(());
        }
        [_, _, count] => usize::try_from(integer(count)?.max(0)).unwrap_or(usize::MAX),
        _ => return Err(CommandError::subcommand("ACL", args[1])),
    };
    let entries = s.state.logs.acl_log.entries();
    let out = &mut s.session.out;
    out.array(count.min(entries.len()));
    for entry in entries.iter().take(count) {
        let age_ms = s.now.unix_ms().saturating_sub(entry.updated_ms);
        out.map(10);
        out.bulk(b"count");
        out.int(entry.count as i64);
        let texts: [(&str, &[u8]); 4] = [
            ("reason", entry.reason.name().as_bytes()),
            ("context", entry.context.name().as_bytes()),
            ("object", &entry.object),
            ("username", &entry.user),
        ];
        for (name, text) in texts {
            out.bulk(name.as_bytes());
            out.bulk(text);
        }
        out.bulk(b"age-seconds");
        out.double(age_ms as f64 / 1000.0);
        out.bulk(b"client-info");
        out.bulk(&entry.client);
        // `entry-id` and the fields after it were added in Redis 7.2.
        out.bulk(b"entry-id");
        out.int(entry.id as i64);
        out.bulk(b"timestamp-created");
        out.int(entry.created_ms as i64);
        out.bulk(b"timestamp-last-updated");
        out.int(entry.updated_ms as i64);
    }
    Ok(())
}

/// `ACL LOAD`: the reply comes when the file has been read. <https://redis.io/commands/acl-load/>
pub(crate) fn load(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    request_acl_file(s, false)
}

/// `ACL SAVE`: the reply comes when the file is in place. <https://redis.io/commands/acl-save/>
pub(crate) fn save(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    request_acl_file(s, true)
}

fn request_acl_file(s: &mut Server<'_>, save: bool) -> Outcome {
    if s.state.config.aclfile.is_empty() {
        return Err(CommandError::fixed(
            "ERR This Redis instance is not configured to use an ACL file. You may want to specify users via the ACL \
             SETUSER command and then issue a CONFIG REWRITE (assuming you have a Redis configuration file set) in \
             order to store users in the Redis configuration.",
        ));
    }
    let (conn, for_group) = (s.session.conn, settings::shares_users(s.state, s.session));
    let request = DeferredRequest::AclFile {
        conn,
        save,
        for_group,
    };
    s.state.pending.requests.push_back(request);
    if s.session.is(alert::MULTI | alert::TRUSTED) {
        // A transaction cannot wait for the file; failures appear in the log.
        s.session.out.ok();
    } else {
        s.session.begin_pending(Pending::AclFile);
    }
    Ok(())
}

/// `ACL HELP`. <https://redis.io/commands/acl-help/>
pub(crate) fn help(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    write_help(&mut s.session.out, "ACL", HELP);
    Ok(())
}

const HELP: &[&str] = &[
    "CAT [<category>]",
    "    List all commands that belong to <category>, or all command categories",
    "    when no category is specified.",
    "DELROLE <role> [<role> ...]",
    "    Delete roles that no user holds.",
    "DELUSER <username> [<username> ...]",
    "    Delete a list of users.",
    "DIGEST",
    "    Return a hash of all users and roles.",
    "DRYRUN <username> <command> [<arg> ...]",
    "    Returns whether the user can execute the given command without executing the command.",
    "GETROLE <role>",
    "    Show what a role grants, and who holds it.",
    "GETUSER <username>",
    "    Get the user's details.",
    "GENPASS [<bits>]",
    "    Generate a secure 256-bit user password. The optional `bits` argument can",
    "    be used to specify a different size.",
    "LIST",
    "    Show users details in config file format.",
    "LOAD",
    "    Reload users from the ACL file.",
    "LOG [<count> | RESET]",
    "    Show the ACL log entries.",
    "ROLES",
    "    List the names of all roles.",
    "SAVE",
    "    Save the current config to the ACL file.",
    "SETROLE <role> [<rule> ...]",
    "    Create a role, or change what it grants.",
    "SETUSER <username> <attribute> [<attribute> ...]",
    "    Create or modify a user with the specified attributes.",
    "USERS",
    "    List all the registered usernames.",
    "WHOAMI",
    "    Return the current connection username.",
];
