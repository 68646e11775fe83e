//! `reprise` itself: its help, and manual pages and shell completions, which are made from the options of the tools.

use crate::{args, memcached};
use clap::{Arg, ArgAction, ArgMatches, Command, CommandFactory, ValueHint, value_parser};
use clap_complete::Shell;
use reprise_engine::config::Config;
use std::ffi::OsString;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// Runs `reprise` with arguments that name no tool.
pub(crate) fn run(args: Vec<OsString>) -> ExitCode {
    let matches = command().get_matches_from([OsString::from("reprise")].into_iter().chain(args));
    let written = match matches.subcommand() {
        Some(("completions", matches)) => write_completions(matches),
        Some(("manual", matches)) => {
            (matches.get_one::<PathBuf>("DIR")).map_or(Ok(()), |dir| write_pages(dir))
        }
        _ => command().print_help(),
    };
    match written {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
            eprintln!("reprise: {}", crate::log::words(&error));
            ExitCode::FAILURE
        }
        _ => ExitCode::SUCCESS,
    }
}

fn command() -> Command {
    let check = Command::new("check")
        .about("Check the files of a stopped server")
        .subcommand_required(true)
        .subcommands([check_rdb(), check_aof()]);
    let shell = Arg::new("SHELL")
        .required(true)
        .value_parser(value_parser!(Shell));
    let completions = Command::new("completions").about("Print completions for a shell");
    let dir = Arg::new("DIR")
        .required(true)
        .value_parser(value_parser!(PathBuf));
    let manual = Command::new("manual").about("Write manual pages into a directory");
    Command::new("reprise")
        .version(env!("CARGO_PKG_VERSION"))
        .about("A Redis-compatible data-structure server, and its tools")
        .after_help("Each tool also runs by its own name, as a link: reprise-cli, redis-cli, valkey-cli, memcached.")
        .arg_required_else_help(true)
        .subcommand(reprise_client::demo::command())
        .subcommand(server("server").about("Run a server").after_long_help(args::USAGE))
        .subcommand(server("sentinel").about("Run a sentinel, which replaces failed primaries"))
        .subcommand(reprise_client::cli::command().name("cli"))
        .subcommand(reprise_client::benchmark::command().name("benchmark"))
        .subcommand(check)
        .subcommand(reprise_client::moving::command())
        .subcommand(reprise_client::undo::command())
        .subcommand(reprise_record::replay::command())
        .subcommand(memcached::Options::command())
        .subcommand(completions.arg(shell))
        .subcommand(manual.arg(dir))
}

fn file(help: &'static str) -> Arg {
    Arg::new("FILE").help(help).value_hint(ValueHint::FilePath)
}

fn flag(name: &'static str, help: &'static str) -> Arg {
    Arg::new(name)
        .long(name)
        .help(help)
        .action(ArgAction::SetTrue)
}

/// Each directive is an option.
fn server(name: &'static str) -> Command {
    let directive = |name| Arg::new(name).long(name).value_name("VALUE").num_args(1..);
    Command::new(name)
        .arg(file(
            "A configuration file as Redis has them; - reads one from standard input",
        ))
        .arg(flag(
            "check-system",
            "Check the settings of the operating system",
        ))
        .arg(
            directive("test-memory")
                .value_name("MEGABYTES")
                .help("Test so much memory"),
        )
        .next_help_heading("Directives")
        .args(Config::names().map(directive))
}

fn check_rdb() -> Command {
    Command::new("rdb")
        .about("Read a snapshot as a server would, and say where it is damaged")
        .arg(file("The snapshot"))
        .arg(flag(
            "stats",
            "Show keys, elements and bytes by type, and the largest keys",
        ))
}

fn check_aof() -> Command {
    let time = Arg::new("TIME").long("truncate-to-timestamp");
    Command::new("aof")
        .about("Read an append-only file as a server would, and say where it is damaged")
        .arg(file("The manifest, or a single file"))
        .arg(flag(
            "fix",
            "Cut the last file off where it is damaged, after saying what that drops and asking",
        ))
        .arg(flag(
            "accept-edits",
            "Take files that were changed on purpose as they are",
        ))
        .arg(time.help("Cut off what was written after this Unix time"))
}

/// The tools that have a name of their own, by that name.
fn programs() -> Vec<Command> {
    let named = |name, tool: Command| tool.name(name).display_name(name).bin_name(name);
    let subcommand = |name| command().find_subcommand(name).cloned().unwrap_or_default();
    vec![
        command(),
        named("reprise-server", subcommand("server")),
        named("reprise-sentinel", subcommand("sentinel")),
        named("reprise-cli", subcommand("cli")),
        named("reprise-benchmark", subcommand("benchmark")),
        named("reprise-memcached", subcommand("memcached")),
        named("reprise-check-rdb", check_rdb()),
        named("reprise-check-aof", check_aof()),
    ]
}

fn write_completions(matches: &ArgMatches) -> io::Result<()> {
    let shell = matches.get_one("SHELL").copied().unwrap_or(Shell::Bash);
    let mut text = Vec::new();
    // A file for zsh completes one program.
    let count = if shell == Shell::Zsh { 1 } else { usize::MAX };
    for mut program in programs().into_iter().take(count) {
        let name = program.get_name().to_owned();
        clap_complete::generate(shell, &mut program, name, &mut text);
    }
    io::stdout().write_all(&text)
}

fn write_pages(dir: &Path) -> io::Result<()> {
    std::fs::create_dir_all(dir)?;
    let write = |program| clap_mangen::Man::new(program).generate_to(dir).map(drop);
    programs().into_iter().try_for_each(write)
}

#[cfg(test)]
mod tests {
    #[test]
    fn options_of_all_tools_are_consistent() {
        super::programs()
            .into_iter()
            .for_each(clap::Command::debug_assert);
    }
}
