//! memcached's command line, as directives.

use crate::log::words;
use crate::sys;
use clap::{ArgAction, Parser};
use reprise_engine::config::file::CommandLine;
use reprise_engine::memcached::VERSION;
use reprise_engine::resp::quote;
use std::ffi::OsString;
use std::net::SocketAddr;

/// memcached's behaviour, as far as it differs from Redis's.
const DEFAULTS: &str = "\
port 0
memcached-port 11211
bind * -::*
protected-mode no
save \"\"
dbfilename memcached.rdb
maxmemory 64mb
maxmemory-policy allkeys-lru
maxclients 1024
unixsocketperm 700
loglevel warning
";

/// Run a server as memcached: with its options, its protocol and its defaults
#[derive(Debug, Parser)]
#[command(name = "memcached", version = VERSION, args_override_self = true)]
#[command(help_template = "{name} {version} (compatible: Reprise)\n{about}\n\n{all-args}")]
pub struct Options {
    /// TCP port [default: 11211]
    #[arg(short = 'p', long)]
    port: Option<u16>,
    /// UDP port [default: 0, none]
    #[arg(short = 'U', long, value_name = "PORT")]
    udp_port: Option<u16>,
    /// Listen on this Unix socket instead of the network
    #[arg(short = 's', long, value_name = "PATH")]
    unix_socket: Option<String>,
    /// Its permissions, in octal [default: 700]
    #[arg(short = 'a', long, value_name = "MODE")]
    unix_mask: Option<String>,
    /// Addresses to listen on, separated by commas [default: all]
    #[arg(short = 'l', long, value_name = "ADDRESS", value_delimiter = ',')]
    listen: Vec<String>,
    /// Memory in megabytes [default: 64]
    #[arg(short = 'm', long, value_name = "MEGABYTES")]
    memory_limit: Option<u32>,
    /// When the memory is full, refuse to store instead of evicting
    #[arg(short = 'M', long)]
    disable_evictions: bool,
    /// The largest value, in bytes or with k or m [default: 1m]
    #[arg(short = 'I', long, value_name = "SIZE")]
    max_item_size: Option<String>,
    /// The most clients [default: 1024]
    #[arg(short = 'c', long, value_name = "COUNT")]
    conn_limit: Option<u32>,
    /// Length of the queue of new connections
    #[arg(short = 'b', long, value_name = "COUNT")]
    listen_backlog: Option<u32>,
    /// Threads for reading and writing
    #[arg(short = 't', long, value_name = "COUNT")]
    threads: Option<u32>,
    /// If started as root, become this user
    #[arg(short = 'u', long, value_name = "NAME")]
    user: Option<String>,
    /// Clients must log in as a user of this file, whose lines are name:password
    #[arg(short = 'Y', long, value_name = "FILE")]
    auth_file: Option<String>,
    /// Refuse flush_all
    #[arg(short = 'F', long)]
    disable_flush_all: bool,
    /// Run in the background
    #[arg(short = 'd', long)]
    daemon: bool,
    /// Write the process id to this file
    #[arg(short = 'P', long, value_name = "FILE")]
    pidfile: Option<String>,
    /// Log more; may be repeated
    #[arg(short = 'v', long, action = ArgAction::Count)]
    verbose: u8,
    /// Only the text and meta protocols are spoken
    #[arg(short = 'B', long, value_parser = ["ascii", "auto"])]
    protocol: Option<String>,
    /// A file with directives, for what memcached does not have: port, replicaof, appendonly, …
    #[arg(long, value_name = "FILE")]
    config: Option<String>,
    /// Of these only idle_timeout=SECONDS has an effect; -f, -n, -R and -D have none
    #[arg(short = 'o', long, value_name = "OPTIONS", short_aliases = ['f', 'n', 'R', 'D'])]
    #[arg(aliases = ["slab-growth-factor", "slab-min-size", "max-reqs-per-event"])]
    extended: Vec<String>,
    /// Accepted without effect, as are -L, -r, -C, -X and -W
    #[arg(short = 'k', long, action = ArgAction::Count, short_aliases = ['L', 'r', 'C', 'X', 'W'])]
    #[arg(aliases = ["enable-largepages", "enable-coredumps", "disable-cas", "disable-dumping", "disable-watch"])]
    lock_memory: u8,
}

/// Lines of a configuration.
struct Lines(Vec<u8>);

impl Lines {
    fn add(&mut self, name: &str, values: &[&str]) {
        self.0.extend(name.as_bytes());
        for value in values {
            self.0.push(b' ');
            quote(&mut self.0, value.as_bytes());
        }
        self.0.push(b'\n');
    }

    fn add_some(&mut self, name: &str, value: Option<impl ToString>) {
        if let Some(value) = value {
            self.add(name, &[&value.to_string()]);
        }
    }
}

impl Options {
    /// Parses the arguments after the program's name; ends the process for help and for errors.
    pub fn parse_args(args: Vec<OsString>) -> Options {
        Options::parse_from([OsString::from("memcached")].into_iter().chain(args))
    }

    /// Makes the directives, and changes the user. An error is a line for standard error.
    pub fn prepare(&self) -> Result<CommandLine, String> {
        let mut lines = self.directives()?;
        if let Some(file) = &self.auth_file {
            let text = std::fs::read_to_string(file)
                .map_err(|error| format!("Can't read {file}: {}", words(&error)))?;
            add_users(&mut lines, &text).map_err(|why| format!("{file}: {why}"))?;
        }
        if let Some(user) = &self.user {
            sys::become_user(user)
                .map_err(|error| format!("Can't become the user {user}: {}", words(&error)))?;
        }
        Ok(CommandLine {
            options: lines.0,
            ..CommandLine::default()
        })
    }

    fn directives(&self) -> Result<Lines, String> {
        let mut lines = Lines(DEFAULTS.into());
        lines.add_some("include", self.config.as_ref());
        lines.add_some("memcached-port", self.port);
        lines.add_some("memcached-udp-port", self.udp_port);
        self.add_addresses(&mut lines)?;
        if let Some(path) = &self.unix_socket {
            lines.add("memcached-unixsocket", &[path]);
            lines.add("memcached-port", &["0"]);
            lines.add("memcached-udp-port", &["0"]);
        }
        lines.add_some("unixsocketperm", self.unix_mask.as_ref());
        lines.add_some(
            "maxmemory",
            self.memory_limit.map(|limit| format!("{limit}mb")),
        );
        lines.add_some(
            "maxmemory-policy",
            self.disable_evictions.then_some("noeviction"),
        );
        // In directives, `k` and `m` alone are powers of ten.
        let binary = |size: &String| size.to_lowercase().replace('k', "kb").replace('m', "mb");
        lines.add_some(
            "memcached-max-item-size",
            self.max_item_size.as_ref().map(binary),
        );
        lines.add_some("maxclients", self.conn_limit);
        lines.add_some("tcp-backlog", self.listen_backlog);
        let mut extended = self.extended.iter().flat_map(|options| options.split(','));
        lines.add_some(
            "timeout",
            extended.find_map(|option| option.strip_prefix("idle_timeout=")),
        );
        lines.add_some("io-threads", self.threads);
        if self.disable_flush_all {
            lines.add("rename-command", &["flushdb", ""]);
        }
        lines.add_some("daemonize", self.daemon.then_some("yes"));
        lines.add_some("pidfile", self.pidfile.as_ref());
        let mut level = ["notice", "verbose", "debug"]
            .into_iter()
            .take(self.verbose.into());
        lines.add_some("loglevel", level.next_back());
        Ok(lines)
    }

    /// An address may name its port, if all have the same.
    fn add_addresses(&self, lines: &mut Lines) -> Result<(), String> {
        let split = |entry: &String| match (entry.parse::<SocketAddr>(), entry.split_once(':')) {
            (Ok(address), _) => (address.ip().to_string(), Some(address.port())),
            (_, Some((host, port))) if port.parse::<u16>().is_ok() => {
                (host.into(), port.parse().ok())
            }
            _ => (entry.trim_matches(['[', ']']).into(), None),
        };
        let (hosts, ports): (Vec<String>, Vec<_>) = self.listen.iter().map(split).unzip();
        let Some(port) = ports.first() else {
            return Ok(());
        };
        if ports.iter().any(|other| other != port) {
            return Err("All addresses of -l must have the same port.".into());
        }
        lines.add(
            "bind",
            &hosts.iter().map(String::as_str).collect::<Vec<_>>(),
        );
        lines.add_some("memcached-port", *port);
        Ok(())
    }
}

fn add_users(lines: &mut Lines, text: &str) -> Result<(), &'static str> {
    let text = text.trim_start_matches('\u{feff}');
    let users = text
        .lines()
        .filter(|line| !line.is_empty())
        .map(|line| line.split_once(':'));
    let users = users
        .collect::<Option<Vec<_>>>()
        .filter(|users| !users.is_empty());
    let users = users.ok_or("it must have lines of the form name:password")?;
    if users.iter().all(|(name, _)| *name != "default") {
        lines.add("user", &["default", "off"]);
    }
    for (name, password) in users {
        lines.add(
            "user",
            &[name, "on", &format!(">{password}"), "~*", "&*", "+@all"],
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The lines after the defaults.
    fn directives(args: &str) -> Result<String, String> {
        let options = Options::parse_args(args.split(' ').map(OsString::from).collect());
        let lines = String::from_utf8(options.directives()?.0).unwrap();
        Ok(lines[DEFAULTS.len()..].replace('"', "").replace('\n', "; "))
    }

    #[test]
    fn options_become_directives() {
        assert_eq!(
            directives("-m 64 -p 1 -p 2 -l 127.0.0.1 -l ::1 -I 2M -vv -f 1.1 -o modern -L -k")
                .unwrap(),
            "memcached-port 2; bind 127.0.0.1 ::1; maxmemory 64mb; memcached-max-item-size 2mb; loglevel verbose; "
        );
        assert_eq!(
            directives("-l [::1]:7,db:7").unwrap(),
            "bind ::1 db; memcached-port 7; "
        );
        assert!(directives("-l a:7,b:8").is_err());
    }
}
