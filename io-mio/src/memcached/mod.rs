//! memcached's command line, as directives.

mod users;
mod values;

use crate::log::words;
use crate::sys;
use clap::{ArgAction, Parser};
use reprise_engine::config::file::CommandLine;
use reprise_engine::memcached::VERSION;
use reprise_engine::resp::quote;
use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{self, Path};
use std::time::SystemTime;
use users::Users;
use values::{Address, bytes, megabytes, number, text};

const DEFAULT_PORT: u16 = 11211;

/// The limits of `io-threads` and `memcached-max-item-size`, which memcached's options may exceed.
const THREADS_MAX: u32 = 128;
const ITEM_BYTES_MAX: u64 = 512 << 20;

/// memcached's behaviour, as far as it differs from Redis's.
const DEFAULTS: &str = "\
port 0
memcached-port 11211
bind * -::*
protected-mode no
save \"\"
dbfilename memcached.rdb
maxmemory 64mb
maxmemory-policy allkeys-adaptive
maxclients 1024
unixsocketperm 700
loglevel warning
";

/// Run a server as memcached: with its options, its protocol and its defaults
#[derive(Debug, Parser)]
#[command(name = "memcached", version = VERSION, args_override_self = true, infer_long_args = true)]
#[command(help_template = "{name} {version} (compatible: Reprise)\n{about}\n\n{all-args}")]
pub(crate) struct Options {
    /// TCP port [default: 11211]
    #[arg(short = 'p', long, value_parser = number::<u16>)]
    port: Option<u16>,
    /// UDP port [default: 0, none]
    #[arg(short = 'U', long, value_name = "PORT", value_parser = number::<u16>)]
    udp_port: Option<u16>,
    /// Listen on this Unix socket instead of the network
    #[arg(short = 's', long, value_name = "PATH", value_parser = text)]
    unix_socket: Option<String>,
    /// The permissions of the Unix socket, in octal [default: 700]
    #[arg(short = 'a', long, value_name = "MODE", value_parser = text)]
    unix_mask: Option<String>,
    /// Addresses to listen on, separated by commas; each may have a :PORT, and with -Z begin with notls: [default: all]
    #[arg(short = 'l', long, value_name = "ADDRESS")]
    listen: Vec<String>,
    /// Memory in megabytes, or with k, m or g [default: 64]
    #[arg(short = 'm', long, value_name = "MEGABYTES", value_parser = megabytes)]
    memory_limit: Option<u64>,
    /// When the memory is full, refuse to store instead of evicting
    #[arg(short = 'M', long)]
    disable_evictions: bool,
    /// The largest value, in bytes or with k or m [default: 1m]
    #[arg(short = 'I', long, value_name = "SIZE", value_parser = bytes)]
    max_item_size: Option<u64>,
    /// The most clients [default: 1024]
    #[arg(short = 'c', long, value_name = "COUNT", value_parser = number::<u32>)]
    conn_limit: Option<u32>,
    /// Length of the queue of new connections
    #[arg(short = 'b', long, value_name = "COUNT", value_parser = number::<u32>)]
    listen_backlog: Option<u32>,
    /// Threads for reading and writing
    #[arg(short = 't', long, value_name = "COUNT", value_parser = number::<u32>)]
    threads: Option<u32>,
    /// If started as root, become this user
    #[arg(short = 'u', long, value_name = "NAME", value_parser = text)]
    user: Option<String>,
    /// Clients must log in as a user of this file, whose lines are name:password
    #[arg(short = 'Y', long, value_name = "FILE", value_parser = text)]
    auth_file: Option<String>,
    /// Clients must log in as a user of the file that MEMCACHED_SASL_PWDB names, or with MEMCACHED_USERNAME and
    /// MEMCACHED_PASSWORD
    #[arg(short = 'S', long)]
    enable_sasl: bool,
    /// Speak TLS; needs -o ssl_chain_cert=FILE,ssl_key=FILE
    #[arg(short = 'Z', long)]
    enable_ssl: bool,
    /// Refuse flush_all
    #[arg(short = 'F', long)]
    disable_flush_all: bool,
    /// Refuse to list the items
    #[arg(short = 'X', long)]
    disable_dumping: bool,
    /// Obey the command shutdown
    #[arg(short = 'A', long)]
    enable_shutdown: bool,
    /// Keep the items over an orderly restart, in FILE.rdb
    #[arg(short = 'e', long, value_name = "FILE", value_parser = text)]
    memory_file: Option<String>,
    /// Run in the background
    #[arg(short = 'd', long)]
    daemon: bool,
    /// Write the process id to this file
    #[arg(short = 'P', long, value_name = "FILE", value_parser = text)]
    pidfile: Option<String>,
    /// Log more; may be repeated
    #[arg(short = 'v', long, action = ArgAction::Count)]
    verbose: u8,
    /// The protocol: ascii, binary or auto [default: auto]
    #[arg(short = 'B', long, value_name = "NAME", value_parser = text)]
    protocol: Option<String>,
    /// A file with directives, for what memcached does not have: port, replicaof, appendonly, …
    #[arg(long, value_name = "FILE")]
    config: Option<String>,
    /// Further settings, of which these have an effect: idle_timeout, ssl_chain_cert, ssl_key, ssl_ca_cert, ssl_verify_mode,
    /// ssl_ciphers, ssl_min_version
    #[arg(short = 'o', long, value_name = "OPTIONS")]
    extended: Vec<String>,
    /// Accepted without effect, as are -n, -R, -D and -N
    #[arg(short = 'f', long, value_name = "FACTOR", short_aliases = ['n', 'R', 'D', 'N'])]
    #[arg(aliases = ["slab-min-size", "max-reqs-per-event", "napi-ids"])]
    slab_growth_factor: Vec<String>,
    /// Accepted without effect, as are -L, -r, -C and -W
    #[arg(short = 'k', long, action = ArgAction::Count, short_aliases = ['L', 'r', 'C', 'W'])]
    #[arg(aliases = ["enable-largepages", "enable-coredumps", "disable-cas", "disable-watch"])]
    lock_memory: u8,
    /// memcached ignores words that are no options.
    #[arg(hide = true)]
    other_words: Vec<String>,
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
    pub(crate) fn parse_args(args: Vec<OsString>) -> Options {
        Options::parse_from([OsString::from("memcached")].into_iter().chain(args))
    }

    /// Makes the directives, and changes the user. With TLS it returns the user instead: the key may be for root alone,
    /// and is read first. An error is a line for standard error.
    pub(crate) fn prepare(&self) -> Result<(CommandLine, Option<String>), String> {
        for word in self.other_words.iter().filter(|word| !word.is_empty()) {
            eprintln!("'{word}' is no option, and is ignored.");
        }
        let mut lines = self.directives()?;
        let mut users = Users::default();
        if let Some(file) = &self.auth_file {
            users.read(file, false)?;
        }
        if self.enable_sasl {
            users.read_environment()?;
        }
        users.declare(&mut lines);
        let later_user = self.user.clone().filter(|_| self.enable_ssl);
        if let (Some(user), None) = (&self.user, &later_user) {
            become_user(user)?;
        }
        if let Some(file) = &self.memory_file {
            keep_items(&mut lines, Path::new(&format!("{file}.rdb")))
                .map_err(|error| format!("Can't use {file}.rdb: {}", words(&error)))?;
        } else if self.config.is_none() {
            // Without a name for its snapshot, a cache does not look into its directory.
            lines.add("dbfilename", &[""]);
        }
        sys::stop_on_sigusr1()
            .map_err(|error| format!("Can't handle signals: {}", words(&error)))?;
        let line = CommandLine {
            options: lines.0,
            ..CommandLine::default()
        };
        Ok((line, later_user))
    }

    fn directives(&self) -> Result<Lines, String> {
        let mut lines = Lines(DEFAULTS.into());
        lines.add_some("include", self.config.as_ref());
        lines.add_some("memcached-udp-port", self.udp_port);
        let addresses = Address::all(&self.listen)?;
        if let Some(path) = &self.unix_socket {
            lines.add("memcached-unixsocket", &[&self.path(path)]);
            lines.add("memcached-port", &["0"]);
            lines.add("memcached-udp-port", &["0"]);
        }
        self.add_addresses(&mut lines, &addresses);
        if self.enable_ssl {
            self.add_tls(&mut lines, &addresses)?;
        } else if addresses.iter().any(|address| address.verifies.is_some()) {
            return Err("An address with btls: or mtls: needs -Z.".into());
        }
        lines.add_some("unixsocketperm", self.unix_mask.as_ref());
        lines.add_some("maxmemory", self.memory_limit);
        lines.add_some(
            "maxmemory-policy",
            self.disable_evictions.then_some("noeviction"),
        );
        let item_bytes = self.max_item_size.map(|bytes| bytes.min(ITEM_BYTES_MAX));
        lines.add_some("memcached-max-item-size", item_bytes);
        lines.add_some("memcached-protocol", self.protocol.as_ref());
        lines.add_some("memcached-dump", self.disable_dumping.then_some("no"));
        lines.add_some("memcached-shutdown", self.enable_shutdown.then_some("yes"));
        lines.add_some("maxclients", self.conn_limit);
        lines.add_some("tcp-backlog", self.listen_backlog);
        lines.add_some("timeout", self.extended("idle_timeout"));
        lines.add_some(
            "io-threads",
            self.threads.map(|count| count.min(THREADS_MAX)),
        );
        if self.disable_flush_all {
            lines.add("rename-command", &["flushdb", ""]);
        }
        lines.add_some("daemonize", self.daemon.then_some("yes"));
        lines.add_some("pidfile", self.pidfile.as_ref().map(|file| self.path(file)));
        let mut level = ["notice", "verbose", "debug"]
            .into_iter()
            .take(self.verbose.into());
        lines.add_some("loglevel", level.next_back());
        Ok(lines)
    }

    /// The last value that `-o` has for a name.
    fn extended(&self, name: &str) -> Option<&str> {
        let options = self.extended.iter().flat_map(|options| options.split(','));
        (options.rev()).find_map(|option| option.trim().strip_prefix(name)?.strip_prefix('='))
    }

    /// A path that stays right when `-e` changes the working directory.
    fn path(&self, path: &str) -> String {
        match self.memory_file.as_ref().map(|_| path::absolute(path)) {
            Some(Ok(absolute)) => absolute.to_string_lossy().into(),
            _ => path.into(),
        }
    }

    /// The first address decides on the port. Those that differ from it get listeners of their own.
    fn add_addresses(&self, lines: &mut Lines, addresses: &[Address]) {
        let service = |address: &Address| {
            (
                address.port.or(self.port),
                self.enable_ssl && !address.is_plain,
            )
        };
        let (port, has_tls) = addresses
            .first()
            .map_or((self.port, self.enable_ssl), service);
        let (bound, others): (Vec<_>, Vec<_>) =
            (addresses.iter()).partition(|address| service(address) == (port, has_tls));
        if !bound.is_empty() {
            let hosts: Vec<_> = bound.iter().map(|address| &address.host[..]).collect();
            lines.add("bind", &hosts);
        }
        if self.unix_socket.is_some() {
            return;
        }
        if has_tls {
            lines.add("memcached-port", &["0"]);
            lines.add_some("memcached-tls-port", port.or(Some(DEFAULT_PORT)));
        } else {
            lines.add_some("memcached-port", port);
        }
        let entry = |address: &&Address| {
            let (port, has_tls) = service(address);
            let prefix = if has_tls { "tls:" } else { "" };
            format!(
                "{prefix}[{}]:{}",
                address.host,
                port.unwrap_or(DEFAULT_PORT)
            )
        };
        if !others.is_empty() {
            let entries: Vec<_> = others.iter().map(entry).collect();
            lines.add("memcached-listen", &[&entries.join(" ")]);
        }
    }

    fn add_tls(&self, lines: &mut Lines, addresses: &[Address]) -> Result<(), String> {
        let file = |name| self.extended(name).map(|file| self.path(file));
        let certificate = file("ssl_chain_cert");
        if certificate.is_none() && self.config.is_none() {
            return Err("-Z needs a certificate: -o ssl_chain_cert=FILE,ssl_key=FILE".into());
        }
        lines.add_some("tls-cert-file", certificate.as_ref());
        lines.add_some("tls-key-file", file("ssl_key").or(certificate));
        lines.add_some("tls-ca-cert-file", file("ssl_ca_cert"));
        lines.add_some("tls-ciphers", self.extended("ssl_ciphers"));
        match self
            .extended("ssl_min_version")
            .map(str::to_lowercase)
            .as_deref()
        {
            Some("3" | "tlsv1.3") => lines.add("tls-protocols", &["TLSv1.3"]),
            None | Some("0" | "1" | "2" | "tlsv1.0" | "tlsv1.1" | "tlsv1.2") => {}
            Some(_) => return Err("ssl_min_version must be 0, 1, 2 or 3.".into()),
        }
        let by_mode = match self.extended("ssl_verify_mode") {
            // A certificate of a file of directives keeps that file's setting.
            None if self.extended("ssl_chain_cert").is_none() => None,
            None | Some("0") => Some("no"),
            Some("1") => Some("optional"),
            Some("2" | "3") => Some("yes"),
            Some(_) => return Err("ssl_verify_mode must be 0, 1, 2 or 3.".into()),
        };
        let mut settings = (addresses.iter().filter(|address| !address.is_plain)).map(|address| {
            (address.verifies.map(|must| if must { "yes" } else { "no" })).or(by_mode)
        });
        let setting = settings.next().unwrap_or(by_mode);
        if settings.any(|other| other != setting) {
            return Err("All addresses with TLS must ask for certificates in the same way.".into());
        }
        lines.add_some("tls-auth-clients", setting);
        Ok(())
    }
}

/// `-u`. An error is a line for the log.
pub(crate) fn become_user(user: &str) -> Result<(), String> {
    sys::become_user(user)
        .map_err(|error| format!("Can't become the user {user}: {}", words(&error)))
}

/// `-e`: saves a snapshot at an orderly stop, for the next start. No later start may load it: after a crash its items would be
/// out of date. So its time is set to 0 now, and one with that time is deleted.
fn keep_items(lines: &mut Lines, file: &Path) -> io::Result<()> {
    match File::open(file) {
        Ok(old) if old.metadata()?.modified()? == SystemTime::UNIX_EPOCH => fs::remove_file(file)?,
        Ok(fresh) => fresh.set_modified(SystemTime::UNIX_EPOCH)?,
        Err(error) if error.kind() == ErrorKind::NotFound => {}
        Err(error) => return Err(error),
    }
    let file = path::absolute(file)?;
    lines.add_some("dir", file.parent().map(Path::display));
    lines.add_some("dbfilename", file.file_name().map(|name| name.display()));
    lines.add("shutdown-on-sigterm", &["save"]);
    lines.add("shutdown-on-sigint", &["save"]);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The lines after the defaults. In `args`, `~` is a space inside an argument.
    fn directives(args: &str) -> Result<String, String> {
        let args = args.split(' ').map(|arg| arg.replace('~', " ").into());
        let options = Options::parse_args(args.collect());
        let lines = String::from_utf8(options.directives()?.0).unwrap();
        Ok(lines[DEFAULTS.len()..].replace('"', "").replace('\n', "; "))
    }

    #[test]
    fn options_become_directives() {
        for (args, expected) in [
            (
                "-m 64 -p 1 -p 2 -l 127.0.0.1 -l ::1 -I 2M -vv -f 1.1 -o modern -L -k",
                "bind 127.0.0.1 ::1; memcached-port 2; maxmemory 67108864; memcached-max-item-size 2097152; loglevel verbose; ",
            ),
            (
                "-m 1.5G -I 1024m",
                "maxmemory 1610612736; memcached-max-item-size 536870912; ",
            ),
            (
                "--memory-l=2Mi -t 256",
                "maxmemory 2097152; io-threads 128; ",
            ),
            (
                "-o~modern,idle_timeout=5 -B~binary",
                "memcached-protocol binary; timeout 5; ",
            ),
            ("-l [::1]:7,db:7;db:7", "bind ::1 db; memcached-port 7; "),
            (
                "-l a:7,proto[ascii]:b:8,::1",
                "bind a; memcached-port 7; memcached-listen [b]:8 [::1]:11211; ",
            ),
            (
                "-Z -l mtls:a,notls:b:8 -o ssl_chain_cert=c -o ssl_min_version=3",
                "bind a; memcached-port 0; memcached-tls-port 11211; memcached-listen [b]:8; tls-cert-file c; \
                 tls-key-file c; tls-protocols TLSv1.3; tls-auth-clients yes; ",
            ),
        ] {
            assert_eq!(directives(args).as_deref(), Ok(expected), "{args}");
        }
        for refused in [
            "-l a:b",
            "-l mtls:a",
            "-Z",
            "-Z -o ssl_chain_cert=c,ssl_verify_mode=4",
            "-Z -o ssl_chain_cert=c -l a:1,mtls:a:2",
        ] {
            assert!(directives(refused).is_err(), "{refused}");
        }
    }
}
