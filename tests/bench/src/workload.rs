//! The measured commands, and their data.

use crate::Result;
use crate::client::{Load, RANDOM};
use crate::crowd::Crowd;
use crate::data::{VALUE, collection, load, scatter, strings};
use crate::machine::Setup;
use crate::server::{Server, Spec, connect, info, new_dir};
use redis::{Connection, cmd};
use std::time::{Duration, Instant};
use std::{fs, thread};

/// A command that clients repeat.
pub struct Workload {
    pub name: &'static str,
    words: &'static [&'static str],
    /// [`RANDOM`] is less than this; 0 stands for the number of keys.
    range: u64,
    /// Creates the data. Called with the number of keys and of requests.
    fill: fn(&mut Connection, u64, u64) -> Result<()>,
    /// Maximum number of requests, because of memory or time.
    pub most: u64,
    /// Additional connections, and the line that each of them sends.
    crowd: Option<(usize, &'static str)>,
}

const KEY: &str = "key:__rand_int__";
const MEMBER: &str = "element:__rand_int__";
const SMALL: u64 = 100_000;
const SCRIPT: &str = "return redis.call('GET', KEYS[1])";
const LIBRARY: &str = "#!lua name=bench\nredis.register_function('bench_get', \
                       function(keys) return redis.call('GET', keys[1]) end)";

const PLAIN: Workload = Workload {
    name: "",
    words: &[],
    range: 0,
    fill: |_, _, _| Ok(()),
    most: 20_000_000,
    crowd: None,
};

/// The default workloads of `reprise-bench commands`.
pub const USUAL: [&str; 11] = [
    "SET",
    "GET",
    "INCR",
    "LPUSH",
    "LPOP",
    "SADD",
    "HSET",
    "ZADD",
    "ZPOPMIN",
    "LRANGE_100",
    "MSET_10",
];

/// All workloads.
pub static WORKLOADS: &[Workload] = &[
    Workload {
        name: "SET",
        words: &["SET", KEY, VALUE],
        fill: fill_strings,
        ..PLAIN
    },
    Workload {
        name: "GET",
        words: &["GET", KEY],
        fill: fill_strings,
        ..PLAIN
    },
    Workload {
        name: "INCR",
        words: &["INCR", "counter:__rand_int__"],
        fill: fill_counters,
        ..PLAIN
    },
    Workload {
        name: "LPUSH",
        words: &["LPUSH", "list", VALUE],
        most: 3_000_000,
        ..PLAIN
    },
    Workload {
        name: "LPOP",
        words: &["LPOP", "list"],
        fill: |c, _, n| fill_list(c, n),
        most: 1_500_000,
        ..PLAIN
    },
    Workload {
        name: "SADD",
        words: &["SADD", "set", MEMBER],
        ..PLAIN
    },
    Workload {
        name: "HSET",
        words: &["HSET", "hash", MEMBER, VALUE],
        ..PLAIN
    },
    Workload {
        name: "ZADD",
        words: &["ZADD", "zset", RANDOM, MEMBER],
        ..PLAIN
    },
    Workload {
        name: "ZPOPMIN",
        words: &["ZPOPMIN", "zset"],
        fill: |c, _, n| fill_sorted_set(c, n),
        most: 1_000_000,
        ..PLAIN
    },
    Workload {
        name: "LRANGE_100",
        words: &["LRANGE", "list", "0", "99"],
        fill: |c, _, _| fill_list(c, 500),
        ..PLAIN
    },
    Workload {
        name: "MSET_10",
        words: &[
            "MSET", KEY, VALUE, KEY, VALUE, KEY, VALUE, KEY, VALUE, KEY, VALUE, KEY, VALUE, KEY,
            VALUE, KEY, VALUE, KEY, VALUE, KEY, VALUE,
        ],
        fill: fill_strings,
        ..PLAIN
    },
    Workload {
        name: "SADD_SMALL",
        words: &["SADD", "set:__rand_int__", MEMBER],
        range: SMALL,
        most: 2_000_000,
        ..PLAIN
    },
    Workload {
        name: "HSET_SMALL",
        words: &["HSET", "hash:__rand_int__", MEMBER, "value"],
        range: SMALL,
        most: 2_000_000,
        ..PLAIN
    },
    Workload {
        name: "ZADD_SMALL",
        words: &["ZADD", "zset:__rand_int__", RANDOM, MEMBER],
        range: SMALL,
        most: 2_000_000,
        ..PLAIN
    },
    Workload {
        name: "ZRANK",
        words: &["ZRANK", "zset", MEMBER],
        fill: |c, n, _| fill_sorted_set(c, n),
        ..PLAIN
    },
    Workload {
        name: "ZRANGEBYSCORE_10",
        words: &["ZRANGEBYSCORE", "zset", RANDOM, "+inf", "LIMIT", "0", "10"],
        fill: |c, n, _| fill_sorted_set(c, n),
        ..PLAIN
    },
    Workload {
        name: "XADD",
        words: &["XADD", "stream", "*", "field", VALUE],
        most: 3_000_000,
        ..PLAIN
    },
    Workload {
        name: "EVAL",
        words: &["EVAL", SCRIPT, "1", KEY],
        fill: fill_strings,
        ..PLAIN
    },
    Workload {
        name: "FCALL",
        words: &["FCALL", "bench_get", "1", KEY],
        fill: fill_function,
        ..PLAIN
    },
    Workload {
        name: "PUBLISH_1000",
        words: &["PUBLISH", "news", VALUE],
        crowd: Some((1000, "SUBSCRIBE news")),
        ..PLAIN
    },
    Workload {
        name: "INFO_10000",
        words: &["INFO"],
        crowd: Some((10_000, "PING")),
        ..PLAIN
    },
    Workload {
        name: "CLIENT_LIST_10000",
        words: &["CLIENT", "LIST"],
        crowd: Some((10_000, "PING")),
        ..PLAIN
    },
];

fn fill_strings(conn: &mut Connection, keys: u64, _: u64) -> Result<()> {
    load(conn, strings(keys, VALUE))
}

fn fill_counters(conn: &mut Connection, keys: u64, _: u64) -> Result<()> {
    let counter = |n| {
        cmd("SET")
            .arg(format!("counter:{n:012}"))
            .arg(1000)
            .to_owned()
    };
    load(conn, (0..keys).map(counter))
}

fn fill_list(conn: &mut Connection, items: u64) -> Result<()> {
    load(
        conn,
        collection("RPUSH", "list", items, |command, _| {
            command.arg(VALUE);
        }),
    )
}

fn fill_sorted_set(conn: &mut Connection, members: u64) -> Result<()> {
    load(
        conn,
        collection("ZADD", "zset", members, |command, n| {
            command
                .arg(scatter(n) % members)
                .arg(format!("element:{n:012}"));
        }),
    )
}

fn fill_function(conn: &mut Connection, keys: u64, _: u64) -> Result<()> {
    cmd("FUNCTION").arg("LOAD").arg(LIBRARY).exec(conn)?;
    fill_strings(conn, keys, 0)
}

/// Waits for the rewrites of an append-only file that the filling has caused: they are no cost of the measured requests.
fn await_rewrites(conn: &mut Connection) -> Result<()> {
    // Servers decide ten times a second whether to begin one, also right after another.
    let (mut quiet_rounds, start) = (0, Instant::now());
    while quiet_rounds < 3 && info(conn, "persistence", "aof_enabled")? == "1" {
        if start.elapsed() > Duration::from_secs(600) {
            return Err("the append-only file is still being rewritten after ten minutes".into());
        }
        thread::sleep(Duration::from_millis(100));
        let rewrites = info(conn, "persistence", "aof_rewrite_in_progress")? == "1";
        quiet_rounds = if rewrites { 0 } else { quiet_rounds + 1 };
    }
    Ok(())
}

/// How to run a workload.
#[derive(Clone, Copy, Debug)]
pub struct RunOptions<'a> {
    pub keys: u64,
    pub pipeline: u32,
    pub clients: u32,
    /// Threads of redis-benchmark.
    pub threads: u32,
    pub tls: bool,
    /// Options for the server.
    pub options: &'a [&'a str],
}

/// A server with the data for a workload.
pub struct Prepared {
    pub server: Server,
    port: u16,
    _crowd: Option<Crowd>,
}

impl Workload {
    /// The workload with this name.
    pub fn named(name: &str) -> Result<&'static Workload> {
        let found = WORKLOADS
            .iter()
            .find(|workload| workload.name.eq_ignore_ascii_case(name));
        found.ok_or_else(|| format!("there is no workload {name}").into())
    }

    /// Starts a server with the data for `requests` requests.
    pub fn prepare(
        &self,
        setup: &Setup,
        spec: &Spec,
        manner: &RunOptions<'_>,
        requests: u64,
    ) -> Result<Prepared> {
        let mut options = manner.options.to_vec();
        if self.crowd.is_some() {
            options.extend(["--maxclients", "12000"]);
        }
        let dir = new_dir()?;
        let tls = [dir.path().join("tls.crt"), dir.path().join("tls.key")];
        let [certificate, key] = tls
            .each_ref()
            .map(|path| path.to_string_lossy().into_owned());
        let secure_port = (setup.port + 2).to_string();
        if manner.tls {
            let made = rcgen::generate_simple_self_signed(["localhost".to_owned()])?;
            fs::write(&certificate, made.cert.pem())?;
            fs::write(&key, made.signing_key.serialize_pem())?;
            options.extend(["--tls-port", &secure_port, "--tls-auth-clients", "no"]);
            options.extend(["--tls-cert-file", &certificate, "--tls-key-file", &key]);
            options.extend(["--tls-ca-cert-file", &certificate]);
        }
        let server = Server::start_on(setup, spec, &options, setup.port, dir)?;
        let mut conn = connect(setup.port)?;
        (self.fill)(&mut conn, manner.keys, requests)?;
        await_rewrites(&mut conn)?;
        let crowd = self
            .crowd
            .map(|(count, line)| Crowd::open(setup.port, count, line));
        // Detects unknown commands, which redis-benchmark does not.
        let mut once = redis::Cmd::new();
        for word in self.words {
            once.arg(word.replace(RANDOM, "000000000000"));
        }
        once.exec(&mut conn)?;
        Ok(Prepared {
            server,
            port: if manner.tls {
                setup.port + 2
            } else {
                setup.port
            },
            _crowd: crowd.transpose()?,
        })
    }

    /// Sends requests to a prepared server. Returns the requests per second.
    pub fn send(
        &self,
        setup: &Setup,
        on: &Prepared,
        manner: &RunOptions<'_>,
        requests: u64,
    ) -> Result<f64> {
        let load = Load {
            port: on.port,
            tls: manner.tls,
            clients: manner.clients,
            threads: manner.threads,
            pipeline: manner.pipeline,
            range: if self.range == 0 {
                manner.keys
            } else {
                self.range
            },
            words: self.words,
        };
        load.run(setup, requests)
    }

    /// The number of requests for a run of the wanted length, measured on the first server that has the command.
    pub fn requests(&self, setup: &Setup, manner: &RunOptions<'_>) -> Result<u64> {
        let in_flight = u64::from(manner.clients * manner.pipeline);
        let mut problem = None;
        for spec in &setup.servers {
            match self.rate(setup, spec, manner, in_flight) {
                Ok(rate) => {
                    let requests = (rate * setup.seconds) as u64;
                    return Ok(requests.clamp(in_flight, self.most.max(in_flight)));
                }
                Err(error) => problem = Some(error),
            }
        }
        Err(problem.unwrap_or_else(|| "no server".into()))
    }

    /// The approximate number of requests per second. The start of redis-benchmark dominates short runs, so the runs
    /// grow until the rate no longer rises.
    fn rate(
        &self,
        setup: &Setup,
        spec: &Spec,
        manner: &RunOptions<'_>,
        in_flight: u64,
    ) -> Result<f64> {
        const HIGHEST: f64 = 10_000_000.0;
        let most = self.most.min((setup.seconds * 1_000_000.0) as u64);
        let on = self.prepare(setup, spec, manner, most)?;
        let (mut requests, mut sent, mut last) = (in_flight, 0, 0.0);
        loop {
            // A run of less than a millisecond has an infinite rate.
            let rate = self.send(setup, &on, manner, requests)?.min(HIGHEST);
            sent += requests;
            let long = requests as f64 / rate >= setup.seconds / 4.0;
            if long && rate < 1.5 * last || sent + 5 * requests > most {
                return Ok(rate);
            }
            (requests, last) = (requests * 5, rate);
        }
    }
}

/// The result of a run.
#[derive(Clone, Copy, Debug)]
pub struct Sample {
    /// CPU time of the server for each request, in microseconds.
    pub cpu_us: f64,
    /// Requests per second.
    pub rate: f64,
}

/// A run with a fresh server.
pub fn measure(
    setup: &Setup,
    spec: &Spec,
    workload: &Workload,
    manner: &RunOptions<'_>,
    requests: u64,
) -> Result<Sample> {
    let on = workload.prepare(setup, spec, manner, requests)?;
    let before = on.server.cpu()?;
    let rate = workload.send(setup, &on, manner, requests)?;
    let cpu = on.server.cpu()? - before;
    Ok(Sample {
        cpu_us: cpu * 1e6 / requests as f64,
        rate,
    })
}

/// Runs on all servers, alternately. Returns the medians; `None` for a server that fails.
pub fn compare(
    setup: &Setup,
    workload: &Workload,
    manner: &RunOptions<'_>,
) -> Result<Vec<Option<Sample>>> {
    let requests = workload.requests(setup, manner)?;
    crate::schedule::medians(setup, |spec| {
        let sample = measure(setup, spec, workload, manner, requests)?;
        Ok([sample.cpu_us, sample.rate])
    })
    .map(|all| {
        let sample = |[cpu_us, rate]: [f64; 2]| Sample { cpu_us, rate };
        all.into_iter().map(|medians| medians.map(sample)).collect()
    })
}
