//! `memory`: memory for each element.

use crate::Result;
use crate::data::{VALUE, collection, collections, load, scatter, strings};
use crate::load::with_crowd;
use crate::machine::Setup;
use crate::report::{Table, medians};
use crate::server::{Server, Spec, info};
use redis::{Cmd, Connection};
use std::thread;
use std::time::Duration;

#[derive(clap::Args)]
pub(crate) struct Options {
    #[command(flatten)]
    setup: Setup,
    /// Elements of each kind; there are a hundredth as many connections
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u64).range(100..=100_000_000))]
    elements: u64,
}

/// A kind of data: its name, the number of elements that count as one, and the function that creates it.
type Kind = (&'static str, u64, fn(&mut Connection, u64) -> Result<()>);

const KINDS: &[Kind] = &[
    ("string of 16 bytes", 1, |conn, n| {
        load(conn, strings(n, &VALUE[..16]))
    }),
    ("string of 100 bytes", 1, |conn, n| {
        load(conn, strings(n, VALUE))
    }),
    ("hash of 10 fields", 10, |conn, n| {
        load(
            conn,
            collections("HSET", n, 10, |hash, n| {
                hash.arg(format!("field{}", n % 10))
                    .arg(format!("value{:06}", n % 1_000_000));
            }),
        )
    }),
    ("hash of 10 fields that no other has", 10, |conn, n| {
        load(
            conn,
            collections("HSET", n, 10, |hash, n| {
                hash.arg(format!("f{:05x}", n % 0x10_0000))
                    .arg(format!("value{:06}", n % 1_000_000));
            }),
        )
    }),
    ("sorted set of 20 members", 20, |conn, n| {
        load(
            conn,
            collections("ZADD", n, 20, |set, n| {
                set.arg(scatter(n) % 1_000_000)
                    .arg(format!("member:{:04}", n % 20));
            }),
        )
    }),
    ("set of 10 members", 10, |conn, n| {
        load(
            conn,
            collections("SADD", n, 10, |set, n| {
                set.arg(format!("member:{n:010}"));
            }),
        )
    }),
    ("list of 10 items", 10, |conn, n| {
        load(
            conn,
            collections("RPUSH", n, 10, |list, n| {
                list.arg(format!("item:{n:010}"));
            }),
        )
    }),
    ("stream of 10 entries", 10, |conn, n| {
        load(
            conn,
            (0..n * 10).map(move |n| entry(&format!("stream:{}", n / 10), n)),
        )
    }),
    ("field of a large hash", 1, |conn, n| {
        load(
            conn,
            collection("HSET", "h", n, |hash, n| {
                hash.arg(format!("field:{n:010}"))
                    .arg(format!("value:{n:010}"));
            }),
        )
    }),
    ("member of a large sorted set", 1, |conn, n| {
        load(
            conn,
            collection("ZADD", "z", n, |set, n| {
                set.arg(scatter(n) % 1_000_000_000)
                    .arg(format!("element:{n:012}"));
            }),
        )
    }),
    ("integer of a large set", 1, |conn, n| {
        load(
            conn,
            collection("SADD", "s", n, |set, n| {
                set.arg(scatter(n) >> 1);
            }),
        )
    }),
    ("item of a long list", 1, |conn, n| {
        load(
            conn,
            collection("RPUSH", "l", n, |list, n| {
                list.arg(format!("item:{n:015}"));
            }),
        )
    }),
    ("random item of a long list", 1, |conn, n| {
        load(
            conn,
            collection("RPUSH", "l", n, |list, n| {
                list.arg(format!("{:016x}{:04x}", scatter(n), scatter(!n) >> 48));
            }),
        )
    }),
    ("entry of a long stream", 1, |conn, n| {
        load(conn, (0..n).map(|n| entry("x", n)))
    }),
];

fn entry(key: &str, n: u64) -> Cmd {
    let mut command = redis::cmd("XADD");
    command
        .arg(key)
        .arg(format!("{}-0", n + 1))
        .arg("field")
        .arg(format!("value:{n:010}"));
    command
}

pub(crate) fn run(options: &Options) -> Result<()> {
    let setup = &options.setup;
    setup.move_here()?;
    let mut table = Table::new("one …", &setup.servers);
    for (name, elements, fill) in KINDS {
        let count = options.elements / elements;
        let taken = medians(setup, |spec| {
            let server = Server::start(setup, spec, &[])?;
            let empty = server.settled_memory()?;
            fill(&mut server.connect()?, count)?;
            let full = server.settled_memory()?;
            Ok([full.saturating_sub(empty) as f64 / count as f64])
        })?;
        table.row(*name, &taken, 0);
    }
    let left = medians(setup, |spec| thinned_out(options, spec))?;
    table.row("string of 300 bytes, nine in ten deleted", &left, 0);
    let connections = (options.elements / 100) as usize;
    let taken = medians(setup, |spec| {
        let most = (connections + 100).to_string();
        let server = Server::start(setup, spec, &["--maxclients", &most])?;
        let empty = server.settled_memory()?;
        let full = with_crowd(setup.port, connections, &["PING"], || {
            server.settled_memory()
        })?;
        Ok([full.saturating_sub(empty) as f64 / connections as f64])
    })?;
    table.row("idle connection", &taken, 0);
    table.print("Bytes of memory for one …, as the system counts them");
    let mut table = Table::new("when", &setup.servers);
    table.row("nine in ten strings were deleted", &left, 1);
    table.print("Resident memory for each byte of used_memory");
    Ok(())
}

/// Some time after most keys were deleted: the memory for each that is left, and for each byte of `used_memory`.
fn thinned_out(options: &Options, spec: &Spec) -> Result<[f64; 2]> {
    let server = Server::start(&options.setup, spec, &[])?;
    let (empty, mut conn) = (server.settled_memory()?, server.connect()?);
    load(&mut conn, strings(options.elements, &VALUE.repeat(3)))?;
    let gone = (0..options.elements).filter(|n| !scatter(*n).is_multiple_of(10));
    load(
        &mut conn,
        gone.map(|n| redis::cmd("DEL").arg(format!("key:{n:012}")).clone()),
    )?;
    let left: u64 = redis::cmd("DBSIZE").query(&mut conn)?;
    thread::sleep(Duration::from_secs_f64(options.setup.seconds * 2.0));
    let taken = server.settled_memory()?.saturating_sub(empty);
    let resident: f64 = info(&mut conn, "memory", "used_memory_rss")?.parse()?;
    let used: f64 = info(&mut conn, "memory", "used_memory")?.parse()?;
    Ok([taken as f64 / left.max(1) as f64, resident / used])
}
