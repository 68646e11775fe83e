//! One program, many names: what it does depends on the name by which it is called, or on a subcommand.

use crate::memcached::Options as MemcachedOptions;
use reprise_engine::config::file::CommandLine;
use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt;
use std::path::Path;

/// A program that this one can be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Tool {
    /// `reprise benchmark`.
    Benchmark,
    /// `reprise check aof`.
    CheckAof,
    /// `reprise check rdb`.
    CheckRdb,
    /// `reprise cli`.
    Cli,
    /// `reprise demo`.
    Demo,
    /// `reprise image-config`.
    ImageConfig,
    /// `reprise memcached`.
    Memcached,
    /// `reprise move`.
    Move,
    /// `reprise replay`.
    Replay,
    /// `reprise sentinel`.
    Sentinel,
    /// `reprise server`.
    Server,
    /// `reprise undo`.
    Undo,
}

/// The subcommand of each tool. With hyphens it ends the tool's own name: `reprise-check-rdb`, `redis-check-rdb`.
const SUBCOMMANDS: [(Tool, &[&str]); 12] = [
    (Tool::Benchmark, &["benchmark"]),
    (Tool::CheckAof, &["check", "aof"]),
    (Tool::CheckRdb, &["check", "rdb"]),
    (Tool::Cli, &["cli"]),
    (Tool::Demo, &["demo"]),
    (Tool::ImageConfig, &["image-config"]),
    (Tool::Memcached, &["memcached"]),
    (Tool::Move, &["move"]),
    (Tool::Replay, &["replay"]),
    (Tool::Sentinel, &["sentinel"]),
    (Tool::Server, &["server"]),
    (Tool::Undo, &["undo"]),
];

/// The tool for a program's name and arguments, from which a subcommand is removed. `None` for `reprise` without the
/// subcommand of a tool; any unknown name is the server's.
pub(crate) fn tool(program: &str, args: &mut Vec<OsString>) -> Option<Tool> {
    let name = Path::new(program).file_name().unwrap_or_default();
    let name = format!("-{}", name.to_string_lossy());
    if name == "-reprise" {
        let is_first = |words: &[&str]| args.get(..words.len()).is_some_and(|first| first == words);
        let (tool, words) = SUBCOMMANDS.into_iter().find(|(_, words)| is_first(words))?;
        args.drain(..words.len());
        return Some(tool);
    }
    // A server may well be called `reprise-demo`.
    let is_named =
        |words: &[&str]| words != ["demo"] && name.ends_with(&format!("-{}", words.join("-")));
    let named = SUBCOMMANDS.into_iter().find(|(_, words)| is_named(words));
    Some(named.map_or(Tool::Server, |(tool, _)| tool))
}

/// What the server's command line asks for.
pub(crate) enum Task {
    /// Check the settings of the operating system.
    CheckSystem,
    /// Print the usage.
    Help,
    /// Print this message, and fail.
    Invalid(String),
    /// Run the server.
    Serve {
        /// The files and options.
        line: CommandLine,
        /// In Sentinel mode.
        sentinel: bool,
        /// Whom to become once the keys for TLS are read.
        user: Option<String>,
    },
    /// Test this many megabytes of memory.
    TestMemory(usize),
    /// Print the version.
    Version,
}

const NO_MEGABYTES: &str = "\
Please specify the amount of memory to test in megabytes.
Example: reprise-server --test-memory 4096
";

impl Task {
    /// Parses the arguments of a server or a sentinel.
    pub(crate) fn parse(args: Vec<OsString>, is_sentinel: bool) -> Task {
        let sentinel = is_sentinel || args.iter().any(|arg| arg == "--sentinel");
        let args: Vec<Vec<u8>> = args.into_iter().map(OsString::into_vec).collect();
        match args.first().map(Vec::as_slice) {
            Some(b"-v" | b"--version") => Task::Version,
            Some(b"-h" | b"--help") => Task::Help,
            Some(b"--check-system") => Task::CheckSystem,
            Some(b"--test-memory") => {
                let megabytes = args
                    .get(1)
                    .and_then(|text| str::from_utf8(text).ok()?.parse().ok());
                match megabytes {
                    Some(megabytes) if megabytes > 0 && args.len() == 2 => {
                        Task::TestMemory(megabytes)
                    }
                    _ => Task::Invalid(NO_MEGABYTES.into()),
                }
            }
            _ => {
                let args: Vec<&[u8]> = args.iter().map(Vec::as_slice).collect();
                let line = CommandLine::parse(&args);
                Task::Serve {
                    line,
                    sentinel,
                    user: None,
                }
            }
        }
    }

    /// Parses memcached's arguments, and changes to the user that they name unless that has to wait.
    pub(crate) fn of_memcached(args: Vec<OsString>) -> Task {
        match MemcachedOptions::parse_args(args).prepare() {
            Ok((line, user)) => Task::Serve {
                line,
                user,
                sentinel: false,
            },
            Err(why) => Task::Invalid(why),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(args: &[&str]) -> Vec<OsString> {
        args.iter().map(OsString::from).collect()
    }

    #[test]
    fn names_and_subcommands_choose_the_tool() {
        for (program, args, expected) in [
            (
                "/usr/bin/redis-check-aof",
                &["file"][..],
                Some(Tool::CheckAof),
            ),
            ("valkey-check-rdb", &["file"], Some(Tool::CheckRdb)),
            ("/opt/redis-sentinel", &["file"], Some(Tool::Sentinel)),
            (
                "/opt/redis-sentinel/redis-server",
                &["file"],
                Some(Tool::Server),
            ),
            ("redis-cli", &["file"], Some(Tool::Cli)),
            ("memcached", &["file"], Some(Tool::Memcached)),
            ("reprise-demo", &["file"], Some(Tool::Server)),
            ("anything", &["file"], Some(Tool::Server)),
            ("./reprise", &["check", "rdb", "file"], Some(Tool::CheckRdb)),
            ("reprise", &["benchmark", "file"], Some(Tool::Benchmark)),
            ("reprise", &["file"], None),
        ] {
            let mut args = words(args);
            assert_eq!(tool(program, &mut args), expected, "{program}");
            assert_eq!(args, ["file"]);
        }
    }

    #[test]
    fn command_lines_are_parsed() {
        let parse = |args: &[&str]| Task::parse(words(args), false);
        assert!(matches!(parse(&["-v"]), Task::Version));
        assert!(matches!(parse(&["--help"]), Task::Help));
        assert!(matches!(parse(&["--check-system"]), Task::CheckSystem));
        assert!(matches!(
            parse(&["--test-memory", "7"]),
            Task::TestMemory(7)
        ));
        for wrong in [
            &["--test-memory"][..],
            &["--test-memory", "0"],
            &["--test-memory", "x"],
        ] {
            assert!(matches!(parse(wrong), Task::Invalid(_)));
        }
        let Task::Serve { line, sentinel, .. } = parse(&["a.conf", "--sentinel"]) else {
            panic!("it is to serve");
        };
        assert!(sentinel && line.file.as_deref() == Some("a.conf"));
    }
}
