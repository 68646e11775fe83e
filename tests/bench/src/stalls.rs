//! `stalls`: how long other clients wait while one executes a long command.

use crate::Result;
use crate::data::{collection, load, strings};
use crate::machine::Setup;
use crate::report::{Table, medians};
use crate::server::{Server, connect, longest_turn};
use redis::Connection;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

#[derive(clap::Args)]
pub(crate) struct Options {
    #[command(flatten)]
    setup: Setup,
    /// Elements of each collection; there are twice as many keys
    #[arg(long, default_value_t = 500_000, value_parser = clap::value_parser!(u64).range(10..))]
    elements: u64,
}

/// Only what Redis 7.0 has, too. The order matters: the last commands delete data that the others need.
const COMMANDS: &[&str] = &[
    "KEYS nothing*",
    "KEYS key:0*",
    "SCAN 0 COUNT 1000000",
    "SMEMBERS set",
    "SRANDMEMBER set 200000",
    "HSCAN hash 0 COUNT 1000000",
    "BITCOUNT bits",
    "LCS text text2",
    "HGETALL hash",
    "LRANGE list 0 -1",
    "SORT set LIMIT 0 10",
    "SORT list ALPHA BY key:* LIMIT 0 10",
    "SORT list ALPHA BY key:* STORE sorted",
    "ZUNIONSTORE union 2 zset zset2",
    "MULTI; ZUNIONSTORE union 2 zset zset2; EXPIRE union 999; EXEC",
    "EVAL \"return redis.call('zunionstore', 'union', 2, 'zset', 'zset2')\" 0",
    "MULTI; DEL union; ZUNIONSTORE union 2 zset zset2; EXEC",
    "MULTI; HGETALL hash; EXEC",
    "GEOSEARCH places FROMLONLAT 5 5 BYRADIUS 2000 km COUNT 10",
    "XREAD STREAMS stream 0",
    "SUNIONSTORE copy set",
    "COPY hash hash2",
    "DUMP zset",
    "DUMP stream",
    "XREADGROUP GROUP group one COUNT 200000 STREAMS stream >",
    "XPENDING stream group - + 200000",
    "XAUTOCLAIM stream group other 0 0 COUNT 200000",
    "XINFO STREAM stream FULL COUNT 200000",
    "XGROUP DELCONSUMER stream group other",
    "XTRIM stream MAXLEN 10",
    "SPOP set 200000",
    "ZPOPMIN zset 200000",
    "LPOS list none",
    "LREM list 0 none",
    "RPOP list 200000",
    "LTRIM list 0 9",
    "ZREMRANGEBYRANK zset2 1 -2",
    "DEL union",
    "DEL zset zset2",
    "FLUSHALL",
];

fn fill(conn: &mut Connection, elements: u64) -> Result<()> {
    load(
        conn,
        collection("SADD", "set", elements, |set, n| {
            set.arg(n * 7919);
        }),
    )?;
    load(
        conn,
        collection("HSET", "hash", elements, |hash, n| {
            hash.arg(format!("field{n}")).arg(n);
        }),
    )?;
    load(
        conn,
        collection("RPUSH", "list", elements, |list, n| {
            list.arg(format!("item{n}"));
        }),
    )?;
    for key in ["zset", "zset2"] {
        load(
            conn,
            collection("ZADD", key, elements, |set, n| {
                set.arg(n).arg(format!("member{n}"));
            }),
        )?;
    }
    load(
        conn,
        collection("GEOADD", "places", elements, |places, n| {
            let [longitude, latitude] = [n % 1000, n / 1000 % 1000].map(|n| n as f64 / 100.0);
            places.arg(longitude).arg(latitude).arg(n);
        }),
    )?;
    let entry = |n| redis::cmd("XADD").arg(("stream", "*", "field", n)).clone();
    load(conn, (0..elements).map(entry))?;
    redis::cmd("XGROUP")
        .arg(("CREATE", "stream", "group", 0))
        .exec(conn)?;
    let texts = (
        "text",
        "some words".repeat(1000),
        "text2",
        "other ones".repeat(1000),
    );
    redis::cmd("MSET").arg(texts).exec(conn)?;
    let last_bit = (elements * 1000).min(u32::MAX.into());
    redis::cmd("SETBIT").arg(("bits", last_bit, 1)).exec(conn)?;
    load(conn, strings(2 * elements, "value"))
}

/// Sends commands, which semicolons separate, and discards the replies without parsing them, because that would disturb the other client.
fn execute(port: u16, command: &str) -> Result<()> {
    const LAST: &[u8] = b"+PONG\r\n";
    let mut stream = TcpStream::connect(("127.0.0.1", port))?;
    let lines = command.replace("; ", "\r\n");
    stream.write_all(format!("{lines}\r\nPING\r\n").as_bytes())?;
    let (mut buffer, mut last) = (vec![0; 256 << 10], Vec::new());
    while last != LAST {
        let count = stream.read(&mut buffer)?;
        if count == 0 || (last.is_empty() && buffer[0] == b'-') {
            return Err(format!("{command} failed").into());
        }
        last.extend_from_slice(&buffer[count.saturating_sub(LAST.len())..count]);
        last.drain(..last.len().saturating_sub(LAST.len()));
    }
    Ok(())
}

/// The longest reply time of PING while the command runs, in milliseconds.
fn longest_wait(port: u16, command: &str) -> Result<f64> {
    let over = AtomicBool::new(false);
    let mut other = connect(port)?;
    let ping = || -> redis::RedisResult<Duration> {
        let mut longest = Duration::ZERO;
        while !over.load(Ordering::Relaxed) {
            let began = Instant::now();
            redis::cmd("PING").exec(&mut other)?;
            longest = longest.max(began.elapsed());
            thread::sleep(Duration::from_micros(500));
        }
        Ok(longest)
    };
    let (done, longest) = thread::scope(|scope| {
        let pings = scope.spawn(ping);
        thread::sleep(Duration::from_millis(20));
        let done = execute(port, command);
        over.store(true, Ordering::Relaxed);
        (done, pings.join())
    });
    done?;
    let longest = longest.map_err(|_| "a thread broke")??;
    Ok(longest.as_secs_f64() * 1000.0)
}

pub(crate) fn run(options: &Options) -> Result<()> {
    let setup = &options.setup;
    setup.move_here()?;
    let found = medians(setup, |spec| {
        let server = Server::start(setup, spec, &[])?;
        let mut conn = server.connect()?;
        fill(&mut conn, options.elements)?;
        // The last turns of filling must be reported before the reset.
        longest_turn(setup, &mut conn)?;
        let mut figures = [0.0; 2 * COMMANDS.len()];
        for (figures, command) in figures.chunks_mut(2).zip(COMMANDS) {
            redis::cmd("CONFIG").arg("RESETSTAT").exec(&mut conn)?;
            figures[0] = longest_wait(server.port, command)?;
            figures[1] = longest_turn(setup, &mut conn)?;
        }
        Ok(figures)
    })?;
    let titles = [
        "Longest time that a PING of another client takes, in milliseconds",
        "Longest turn of the event loop, in milliseconds of CPU time (where INFO tells it)",
    ];
    for (figure, title) in titles.into_iter().enumerate() {
        let mut table = Table::new("while one client runs", &setup.servers);
        for (at, &command) in COMMANDS.iter().enumerate() {
            table.row(command, &found, 2 * at + figure);
        }
        table.print(title);
    }
    let summaries = Vec::from_iter(found.iter().map(|figures| {
        let mut waits = Vec::from_iter(figures.iter().step_by(2).flatten().copied());
        waits.sort_by(f64::total_cmp);
        [waits.get(waits.len() / 2).copied(), waits.last().copied()]
    }));
    let mut table = Table::new("longest wait in ms", &setup.servers);
    table.row("during the median command", &summaries, 0);
    table.row("during the worst", &summaries, 1);
    table.print("Over all these commands");
    Ok(())
}
