//! `reprise demo`: a group of three with sample data, some load and the web page, for a first try.
//!
//! `members` runs the servers and cleans up after them, `sample` has the data, and `load` is the application.

mod load;
mod members;
mod sample;

use crate::connection::{Connection, Error};
use crate::target::{Address, Family, Target};
use clap::{CommandFactory, Parser};
use members::Members;
use signal_hook::consts::{SIGHUP, SIGINT, SIGQUIT, SIGTERM};
use std::ffi::OsString;
use std::io::{self, Write};
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

/// How often the members are looked at.
const TICK: Duration = Duration::from_millis(100);

/// How long the group may take to elect a leader and take the data.
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// Run a group of three servers with sample data, some load and the web page, until Ctrl-C
#[derive(Parser)]
#[command(name = "demo", bin_name = "reprise demo")]
struct Options {
    /// The servers take the first three free ports from this one
    #[arg(short, long, default_value_t = 7379, value_parser = clap::value_parser!(u16).range(1..))]
    port: u16,
    /// The servers' web pages take the first three free ports from this one
    #[arg(long, value_name = "PORT", default_value_t = 8379, value_parser = clap::value_parser!(u16).range(1..))]
    http_port: u16,
}

/// The options, for help and completions.
pub fn command() -> clap::Command {
    Options::command()
}

/// Runs the demo with these arguments. The running program must also be the server.
pub fn run(args: Vec<OsString>) -> ExitCode {
    let options = Options::parse_from([OsString::from("demo")].into_iter().chain(args));
    let stop = Arc::new(AtomicBool::new(false));
    for signal in [SIGHUP, SIGINT, SIGQUIT, SIGTERM] {
        // If that fails, the signal ends the process, and the watchdog cleans up.
        let _ = signal_hook::flag::register(signal, Arc::clone(&stop));
    }
    match show(&options, &stop) {
        Ok(()) => {
            say("\nThe servers have stopped, and their files are deleted.");
            ExitCode::SUCCESS
        }
        Err(why) => {
            eprintln!("reprise demo: {why}");
            ExitCode::FAILURE
        }
    }
}

fn show(options: &Options, stop: &Arc<AtomicBool>) -> Result<(), String> {
    let is_stopped = || stop.load(Ordering::Relaxed);
    let mut members = Members::start(options.port, options.http_port)?;
    let began = Instant::now();
    let ports = members.ports();
    let mut failure = None;
    // On a busy machine the first leader may lose its majority while it takes the data.
    let (mut leader, keys) = loop {
        members.check_start()?;
        if let Some(leader) = members.leader() {
            match fill(ports[leader], failure.is_some()) {
                Ok(keys) => break (leader, keys),
                Err(error) => failure = Some(format!("cannot write the sample data: {error}")),
            }
        }
        if is_stopped() {
            return Ok(());
        }
        if began.elapsed() > START_TIMEOUT {
            let why = failure.unwrap_or_else(|| "the group has no leader".into());
            return Err(format!("{why}\n{}", members.log(0)));
        }
        thread::sleep(TICK);
    };
    introduce(&members, leader, keys);

    let load_stop = Arc::clone(stop);
    thread::spawn(move || load::run(ports, &load_stop));
    while !is_stopped() {
        thread::sleep(TICK);
        members.restart_ended()?;
        if let Some(new) = members.leader().filter(|new| *new != leader) {
            leader = new;
            let (port, pid) = (ports[leader], members.pid(leader));
            say(&format!("The leader is now {port}, process {pid}."));
        }
    }
    Ok(())
}

/// Returns the number of keys.
fn fill(port: u16, has_failed_before: bool) -> Result<i64, Error> {
    let mut connection = connect(port, "demo-setup")?;
    if has_failed_before {
        sample::clear(&mut connection)?;
    }
    sample::write(&mut connection)
}

fn introduce(members: &Members, leader: usize, keys: i64) {
    let [a, b, c] = members.ports();
    // A follower, so that what the user has opened outlives the leader.
    let follower = usize::from(leader == 0);
    let (port, page) = (members.ports()[follower], members.http_port(follower));
    let (leader_port, pid) = (members.ports()[leader], members.pid(leader));
    say(&format!(
        "\
A group of three runs on the ports {a}, {b} and {c}, with {keys} keys of every type and a little load.
The leader is {leader_port}, process {pid}. Any Redis client can use any of the three.

Look around:
    http://localhost:{page}
    reprise cli -p {port} json.get product:1
    reprise cli -p {port} ft.search products 'red lamp'

Kill the leader. Another takes over, and no acknowledged write is lost:
    kill -9 {pid}
    reprise cli -p {port} group status

Delete everything, and get it back:
    reprise cli -p {port} flushall
    reprise undo -p {port} --command flushall

Ctrl-C stops the servers and deletes their files in {dir}.
",
        dir = members.dir().display()
    ));
}

/// Prints a line. The demo goes on if nobody reads it.
fn say(text: &str) {
    let _ = writeln!(io::stdout(), "{text}");
}

fn connect(port: u16, name: &str) -> Result<Connection, Error> {
    let mut connection = Connection::open(&Target {
        address: Address::Tcp("127.0.0.1".into(), port),
        user: None,
        password: None,
        name: None,
        db: 0,
        resp3: false,
        connect_timeout: Some(Duration::from_secs(1)),
        family: Family::V4,
        tls: None,
    })?;
    connection.send(&["CLIENT", "SETNAME", name]);
    reply_within(&mut connection, Duration::from_secs(5))?;
    Ok(connection)
}

/// The next reply. A server that the user has frozen must not hold the demo up.
fn reply_within(connection: &mut Connection, time: Duration) -> Result<crate::resp::Value, Error> {
    let reply = connection.receive_within(time)?;
    reply.ok_or(Error::Io(io::ErrorKind::TimedOut.into()))
}
