//! Reads the command line by the rules of redis-cli, and decides with the environment where to connect and how to print.
//!
//! Those rules are not clap's: an option's value is the next word whatever it looks like, and the first other word
//! ends the options, except for the cluster manager. So the words are sorted here first, and clap gets `option=value`.

use super::failure::{Failure, Result};
use super::format::Format;
use super::options::{Options, OutputOptions, SessionOptions};
use super::output;
use super::words::Word;
use crate::target::{Family, Target};
use crate::{password, variables};
use clap::{Arg, ArgMatches, Command, FromArgMatches};
use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::OsStringExt;

/// What the command line asks for.
pub(crate) enum Request {
    /// `--help`, or `-h` without a host.
    Help,
    /// `--version`.
    Version,
    /// Anything else.
    Work(Box<Invocation>),
}

/// A checked command line.
pub(crate) struct Invocation {
    /// The options as they were given.
    pub options: Options,
    /// The command, or the arguments of a script or of the cluster manager.
    pub words: Vec<Word>,
    /// The server. It has RESP3 only after `-3`.
    pub target: Target,
    /// The last format that was named, or the default.
    pub format: Format,
}

/// Reads the arguments after the program's name. May ask for the password.
pub(crate) fn parse(args: Vec<OsString>) -> Result<Request> {
    let mut command = super::command();
    command.build();
    let (named, words) = sort(&command, args)?;
    let explain = |error: clap::Error| error.to_string().trim_end().to_owned();
    let parser = command.no_binary_name(true);
    let matches = parser.try_get_matches_from(named).map_err(explain)?;
    let options = Options::from_arg_matches(&matches).map_err(explain)?;
    if options.help {
        return Ok(Request::Help);
    }
    if options.version {
        return Ok(Request::Version);
    }
    check_combinations(&options)?;
    Ok(Request::Work(Box::new(Invocation {
        words,
        target: target(&options)?,
        format: format(&options.output, &matches),
        options,
    })))
}

/// Separates the options, each joined with its value, from the other words.
fn sort(command: &Command, args: Vec<OsString>) -> Result<(Vec<OsString>, Vec<Word>)> {
    let (mut named, mut words) = (Vec::new(), Vec::new());
    let mut args = args.into_iter().peekable();
    let mut manages_cluster = false;
    while let Some(arg) = args.next() {
        if !is_option(&arg) {
            let mut run = vec![arg];
            while let Some(word) = args.next_if(|next| !manages_cluster || !is_option(next)) {
                run.push(word);
            }
            if words.is_empty() {
                words.extend(run.into_iter().map(OsString::into_vec));
            } else {
                output::warn(format!("Warning: ignoring '{}'", run[0].display()));
            }
            continue;
        }
        let unrecognized = || {
            let arg = arg.display();
            format!("Unrecognized option or bad number of args for: '{arg}'")
        };
        let option = find(command, &arg).ok_or_else(unrecognized)?;
        manages_cluster |= option.get_long() == Some("cluster");
        let most_values = option.get_num_args().map_or(0, |range| range.max_values());
        if most_values == 0 || arg.as_encoded_bytes().contains(&b'=') {
            named.push(arg);
            continue;
        }
        let join = |value: OsString| [arg.as_os_str(), &value].join(OsStr::new("="));
        match args.next() {
            Some(value) => named.push(join(value)),
            None if arg == "-h" => named.push("--help".into()),
            None => return Err(unrecognized().into()),
        }
        // Only `--cluster-weight` has more values, and they are `node=weight`.
        let is_weight =
            |next: &OsString| !is_option(next) && next.as_encoded_bytes().contains(&b'=');
        while let Some(value) = args.next_if(|next| most_values > 1 && is_weight(next)) {
            named.push(join(value));
        }
    }
    Ok((named, words))
}

fn is_option(arg: &OsStr) -> bool {
    arg.as_encoded_bytes().starts_with(b"-")
}

/// The option that is written `-x`, `--long` or `--long=value`.
fn find<'a>(command: &'a Command, arg: &OsStr) -> Option<&'a Arg> {
    let text = arg.to_string_lossy();
    let long = (text.strip_prefix("--")).and_then(|long| long.split('=').next());
    command.get_arguments().find(|option| match long {
        Some(long) => {
            let aliases = option.get_all_aliases().unwrap_or_default();
            option.get_long() == Some(long) || aliases.contains(&long)
        }
        None => (option.get_short()).is_some_and(|short| text == format!("-{short}")),
    })
}

fn check_combinations(options: &Options) -> Result {
    let (session, commands) = (&options.session, &options.commands);
    let (scripts, transfer) = (&options.scripts, &options.transfer);
    let has_socket = options.target.socket.is_some();
    let exclusive = [
        ("-c and -s", commands.follow_redirections && has_socket),
        ("-2 and -3", session.resp2 && session.resp3),
        ("-4 and -6", session.ipv4 && session.ipv6),
        (
            "-x and -X",
            commands.stdin_last && commands.stdin_tag.is_some(),
        ),
        (
            "--functions-rdb and --rdb",
            transfer.functions_rdb.is_some() && transfer.rdb.is_some(),
        ),
    ];
    if let Some((pair, _)) = exclusive.iter().find(|(_, both)| *both) {
        return Err(format!("Options {pair} are mutually exclusive.").into());
    }
    if (scripts.ldb || scripts.ldb_sync_mode) && scripts.eval.is_none() {
        return Err("Options --ldb and --ldb-sync-mode require --eval.".into());
    }
    Ok(())
}

fn target(options: &Options) -> Result<Target> {
    let (target, session) = (options.target.resolve()?, &options.session);
    Ok(Target {
        password: password(target.password, session)?,
        name: session.name.clone().map(OsString::into_vec),
        db: session.db.unwrap_or(target.db),
        resp3: session.resp3,
        connect_timeout: session.connect_timeout.filter(|time| !time.is_zero()),
        family: match (session.ipv4, session.ipv6) {
            (true, _) => Family::V4,
            (_, true) => Family::V6,
            _ => Family::Any,
        },
        ..target
    })
}

fn password(given: Option<Vec<u8>>, options: &SessionOptions) -> Result<Option<Vec<u8>>> {
    if given.is_some() && !options.no_auth_warning {
        output::warn(
            "Warning: Using a password with '-a' or '-u' option on the command line interface may not be safe.",
        );
    }
    if options.askpass {
        return password::ask("Please input password: ")
            .map_err(Failure::io("Can't read the password"));
    }
    Ok(given.or_else(|| variables::get("AUTH").map(OsString::into_vec)))
}

fn format(options: &OutputOptions, matches: &ArgMatches) -> Format {
    let formats = [
        (options.raw, "raw", Format::Raw),
        (options.no_raw, "no_raw", Format::Standard),
        (options.csv, "csv", Format::Csv),
        (options.json, "json", Format::Json),
        (options.quoted_json, "quoted_json", Format::QuotedJson),
        (options.table, "table", Format::Table),
    ];
    let given = formats.into_iter().filter(|(given, ..)| *given);
    match given.max_by_key(|(_, id, _)| matches.index_of(id)) {
        Some((.., format)) => format,
        None if output::is_terminal() => Format::Standard,
        None => Format::Raw,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sorted(line: &str) -> (String, String) {
        let mut command = crate::cli::command();
        command.build();
        let (named, words) = sort(&command, line.split(' ').map(Into::into).collect()).unwrap();
        let named = named.join(OsStr::new(" ")).into_string().unwrap();
        (named, String::from_utf8(words.join(&b' ')).unwrap())
    }

    #[test]
    fn options_follow_other_words_only_for_the_cluster_manager() {
        let pair = |named: &str, words: &str| (named.to_owned(), words.to_owned());
        assert_eq!(
            sorted("-a -x -r -1 lrange l 0 -1 --raw"),
            pair("-a=-x -r=-1", "lrange l 0 -1 --raw")
        );
        assert_eq!(
            sorted("--cluster create a:1 b:2 --verbose -a pw"),
            pair("--cluster=create --verbose -a=pw", "a:1 b:2")
        );
        assert_eq!(
            sorted("--cluster check -a pw a:1"),
            pair("--cluster=check -a=pw", "a:1")
        );
    }

    #[test]
    fn every_option_has_help() {
        let command = crate::cli::command();
        for option in command.get_arguments() {
            assert!(option.get_help().is_some(), "{}", option.get_id());
        }
        command.debug_assert();
    }
}
