//! `reprise-server`: runs the engine with sockets, files, clocks and signals.
//!
//! One thread polls and executes ([`poll`]), others may read and write for it ([`threads`]), one executes disk requests
//! ([`disk`]), one resolves host names ([`connect`]). All decisions are made in the engine. The start follows Redis's,
//! with the same log lines. Under other names the same program is each of the tools ([`task`]).

mod allocator;
mod args;
mod check_system;
mod clock;
mod connect;
mod conns;
mod container;
mod cpus;
mod crash;
mod defrag;
#[cfg(test)]
mod directives;
mod disk;
mod gateways;
mod gather;
mod group_warnings;
mod image_config;
mod limits;
mod listen;
mod log;
mod mailbox;
mod manual;
mod mapped;
mod memcached;
mod memtest;
mod metrics;
mod moving;
mod oom;
mod pages;
mod poll;
mod prefault;
mod pressure;
mod programs;
mod purge;
mod report;
mod resolver;
mod signals;
mod sockets;
mod supervise;
mod sys;
mod task;
mod threads;
mod title;
mod tls;
mod yields;

use args::{LoadError, Sources};
use log::{Logger, words};
use pages::Pages;
use poll::Environment;
use reprise_engine::LogLevel;
use reprise_engine::config::file::CommandLine;
use reprise_engine::config::{Config, Supervised};
use reprise_engine::replication::{forgotten_membership, weakened_failover};
use reprise_record::Recorded;
use std::ffi::OsString;
use std::fs;
use std::io::{IsTerminal, Read};
use std::process::ExitCode;
use std::sync::Arc;
use supervise::Supervisor;
use task::{Task, Tool};
use title::Title;

#[global_allocator]
static ALLOCATOR: allocator::Allocator = allocator::Allocator;

const DEFAULT_PIDFILE: &str = "/var/run/redis.pid";

fn main() -> ExitCode {
    let mut args = std::env::args_os();
    let program = args.next().unwrap_or_default();
    let program = program.to_string_lossy().into_owned();
    let mut args: Vec<OsString> = args.collect();
    let Some(tool) = task::tool(&program, &mut args) else {
        return manual::run(args);
    };
    let (stdin, stdout) = (std::io::stdin(), std::io::stdout());
    let words: Vec<String> = args
        .iter()
        .map(|arg| arg.to_string_lossy().into())
        .collect();
    match tool {
        Tool::Benchmark => reprise_client::benchmark::run(args),
        Tool::CheckAof => reprise_cli::aof::run(&words, &mut stdin.lock(), &mut stdout.lock()),
        Tool::CheckRdb => reprise_cli::rdb::run(&words, &mut stdout.lock()),
        Tool::Cli => reprise_client::cli::run(args),
        Tool::Demo => reprise_client::demo::run(args),
        Tool::ImageConfig => image_config::run(&words),
        Tool::Memcached => perform(program, Task::of_memcached(args)),
        Tool::Move => reprise_client::moving::run(args, moving::FORMATS),
        Tool::Replay => {
            sys::allow_huge_pages(true);
            reprise_record::replay::run(args)
        }
        Tool::Sentinel => perform(program, Task::parse(args, true)),
        Tool::Server => perform(program, Task::parse(args, false)),
        Tool::Undo => reprise_client::undo::run(args, reprise_record::time::parse),
    }
}

fn perform(program: String, task: Task) -> ExitCode {
    let stdout = std::io::stdout();
    match task {
        Task::CheckSystem => return exit_code(check_system::run(&mut stdout.lock())),
        Task::TestMemory(megabytes) => {
            return exit_code(memtest::run(megabytes, &mut stdout.lock()));
        }
        Task::Help => print!("{}", args::USAGE),
        Task::Invalid(what) => {
            eprintln!("{what}");
            return ExitCode::FAILURE;
        }
        Task::Serve {
            line,
            sentinel,
            user,
        } => return ExitCode::from(serve(program, line, sentinel, user.as_deref())),
        Task::Version => print!("{}", args::version()),
    }
    ExitCode::SUCCESS
}

/// Failure if something was found, or could not be printed.
fn exit_code(good: std::io::Result<bool>) -> ExitCode {
    match good {
        Ok(true) => ExitCode::SUCCESS,
        _ => ExitCode::FAILURE,
    }
}

/// Starts the server and runs it; returns the exit code.
fn serve(program: String, line: CommandLine, sentinel: bool, user: Option<&str>) -> u8 {
    allocator::leave_purging_to_one_thread();
    let pages = Pages::without_huge_pages();
    let early = Logger::new("", LogLevel::Notice);
    if sentinel {
        early.set_role('X');
    }
    let loaded = Sources::new(line, sentinel, &early).and_then(|mut sources| {
        let config = sources.load()?;
        args::enter_directory(&config)?;
        Ok((sources, config))
    });
    let (sources, mut config) = match loaded {
        Ok(loaded) => loaded,
        Err(LoadError::Invalid { file, error }) => {
            eprint!("{}", error.in_file(file.as_deref()));
            return 1;
        }
        Err(LoadError::Unreadable(text)) => {
            early.warning(&text);
            return 1;
        }
    };
    let read = |file: &str| std::fs::read_to_string(file).ok();
    let refusal = forgotten_membership(&config, read).or_else(|| weakened_failover(&config, read));
    if let Some(why) = refusal {
        early.warning(&why);
        return 1;
    }
    let supervisor = Supervisor::find(&mut config, &early);
    if config.daemonize
        && config.supervised == Supervised::No
        && let Err(error) = sys::daemonize()
    {
        early.warning(&format!("Can't run in the background: {}", words(&error)));
        return 1;
    }
    let log = Logger::new(&config.logfile, LogLevel::Notice).with_syslog(&config);
    log.configure(&config);
    if sentinel {
        log.set_role('X');
    }
    let log = Arc::new(log);
    greet(&sources, &program, &log);
    let environment = Environment {
        sources,
        supervisor,
        title: Title::take_over(program),
        pages,
    };
    crash::install(&config, &log);
    let code = start(&mut config, environment, user, &log).unwrap_or_else(|text| {
        log.warning(&text);
        1
    });
    u8::try_from(code).unwrap_or(1)
}

/// Everything that may fail while starting and serving; an error becomes the last line of the log.
fn start(
    config: &mut Config,
    environment: Environment,
    user: Option<&str>,
    log: &Arc<Logger>,
) -> Result<i32, String> {
    if let Some(missing) = args::missing_state_file(config) {
        return Err(missing);
    }
    log.set_role(match config.replicaof.0 {
        _ if config.sentinel_mode => 'X',
        Some(_) => 'S',
        None => 'M',
    });
    let tls = if tls::wanted(config) {
        let failed = "Failed to configure TLS. Check logs for more info.";
        Some(tls::Tls::load(config, log).ok_or(failed)?)
    } else {
        None
    };
    user.map_or(Ok(()), memcached::become_user)?;
    for (name, why) in config.idle() {
        log.notice(&format!("Directive {name} has no effect: {why}."));
    }
    config.maxclients = limits::adjust_open_files(config.maxclients, log);
    let opened = listen::open_all(config, log).map_err(|failed| failed.0)?;
    let pidfile = write_pidfile(config);
    show_mode(config, log);
    limits::check_backlog(config.tcp_backlog, log);
    log.notice("Server initialized");

    let seed = seed().map_err(|error| format!("Can't read /dev/urandom: {}", words(&error)))?;
    let mut clock = clock::Clock::new();
    let engine = Recorded::new(config.clone(), seed, clock.now(), cpus::bind)
        .map_err(|why| format!("Can't record: {why}"))?;
    let server = poll::Server::new(engine, clock, opened, tls, environment, Arc::clone(log))
        .map_err(|error| {
            format!(
                "Failed creating the event loop. Error message: '{}'",
                words(&error)
            )
        })?;
    // After the other threads were started: they have a CPU list of their own.
    cpus::bind(&config.server_cpulist);
    let code = server.run()?;

    // A file that is left behind does no harm: the next start overwrites it.
    if let Some(pidfile) = pidfile {
        log.notice("Removing the pid file.");
        let _ = fs::remove_file(pidfile);
    }
    for socket in [&config.unixsocket, &config.memcached_unixsocket] {
        if !socket.is_empty() {
            let _ = fs::remove_file(socket);
        }
    }
    Ok(code)
}

fn greet(sources: &Sources, program: &str, log: &Logger) {
    log.warning("oO0OoO0OoO0Oo Reprise is starting oO0OoO0OoO0Oo");
    log.warning(&format!(
        "Reprise version={} (Redis version={} compatible), bits={}, commit=00000000, modified=0, pid={}, just started",
        env!("CARGO_PKG_VERSION"),
        reprise_engine::REDIS_VERSION,
        usize::BITS,
        std::process::id()
    ));
    if sources.is_empty() {
        log.warning(&format!(
            "Warning: no config file specified, using the default config. In order to specify a config file use \
             {program} /path/to/redis.conf"
        ));
    } else {
        log.notice("Configuration loaded");
    }
}

/// The logo on a terminal (and for Redis's test suite, which asks for it and waits for the process id); otherwise one
/// line.
fn show_mode(config: &Config, log: &Logger) {
    let mode = match (config.sentinel_mode, config.cluster_enabled) {
        (true, _) => "sentinel",
        (false, true) => "cluster",
        (false, false) => "standalone",
    };
    let port = if config.port == 0 {
        config.tls_port
    } else {
        config.port
    };
    let for_people =
        !config.syslog_enabled && config.logfile.is_empty() && std::io::stdout().is_terminal();
    if !for_people && !config.always_show_logo {
        log.notice(&format!("Running mode={mode}, port={port}."));
        return;
    }
    let version = env!("CARGO_PKG_VERSION");
    let redis = reprise_engine::REDIS_VERSION;
    let pid = std::process::id();
    log.raw(&format!(
        r"
     ||      /|     Reprise {version} (Redis {redis} compatible)
     ||  o  / |
     ||    /  |     Running in {mode} mode
     ||  o \  |     Port: {port}
     ||     \ |     PID: {pid}
     ||      \|

"
    ));
}

fn write_pidfile(config: &Config) -> Option<String> {
    let path = match (config.pidfile.as_str(), config.daemonize) {
        ("", false) => return None,
        // (memcached has no default, and must not take that of a Redis on the same machine.)
        ("", true) if config.port == 0 && config.tls_port == 0 && config.unixsocket.is_empty() => {
            return None;
        }
        ("", true) => DEFAULT_PIDFILE,
        (path, _) => path,
    };
    // Errors are ignored: the server works without a pidfile.
    let _ = fs::write(path, format!("{}\n", std::process::id()));
    Some(path.to_string())
}

fn seed() -> std::io::Result<[u8; 32]> {
    let mut seed = [0; 32];
    fs::File::open("/dev/urandom")?.read_exact(&mut seed)?;
    Ok(seed)
}
