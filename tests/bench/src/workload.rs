//! The commands that many clients repeat, and their data.

use crate::Result;
use crate::data::{VALUE, collection, load, strings};
use crate::load::{RANDOM, generator, with_crowd};
use crate::machine::Setup;
use crate::report::medians;
use crate::server::{Server, Spec, connect, info, new_dir};
use redis::{Connection, cmd};
use reprise_client::benchmark::comparison::Figures;
use reprise_client::benchmark::{Batch, Generator, Measurement};
use std::time::{Duration, Instant};
use std::{fs, thread};

/// A command that clients repeat.
pub(crate) struct Workload {
    pub name: &'static str,
    words: &'static [&'static str],
    /// Creates the data. Called with the number of keys and of requests.
    fill: fn(&mut Connection, u64, u64) -> Result<()>,
    /// Maximum number of requests, because of memory or time.
    pub most: u64,
    /// Additional connections, and the command that each of them sends.
    crowd: Option<(usize, &'static [&'static str])>,
}

const KEY: &str = "key:__rand_int__";
const MEMBER: &str = "element:__rand_int__";
const SCRIPT: &str = "return redis.call('GET', KEYS[1])";

const PLAIN: Workload = Workload {
    name: "",
    words: &[],
    fill: |_, _, _| Ok(()),
    most: 20_000_000,
    crowd: None,
};

/// The default workloads of `reprise-bench commands`.
pub(crate) const USUAL: [&str; 10] = [
    "SET",
    "GET",
    "INCR",
    "LPUSH",
    "LPOP",
    "SADD",
    "HSET",
    "ZADD",
    "LRANGE_100",
    "MSET_10",
];

/// All workloads.
pub(crate) static WORKLOADS: &[Workload] = &[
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
        name: "PUBLISH_1000",
        words: &["PUBLISH", "news", VALUE],
        crowd: Some((1000, &["SUBSCRIBE", "news"])),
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
pub(crate) struct RunOptions<'a> {
    pub keys: u64,
    pub pipeline: u32,
    pub clients: u32,
    /// Threads of the generator.
    pub threads: u32,
    pub tls: bool,
    /// Whether each pipeline has a new connection.
    pub reconnects: bool,
    /// Options for the server.
    pub options: &'a [&'a str],
}

fn tls_port(setup: &Setup) -> u16 {
    setup.port + 2
}

impl Workload {
    /// The workload with this name.
    pub(crate) fn named(name: &str) -> Result<&'static Workload> {
        let found = WORKLOADS
            .iter()
            .find(|workload| workload.name.eq_ignore_ascii_case(name));
        found.ok_or_else(|| format!("there is no workload {name}").into())
    }

    /// Measures a fresh server with the data for `requests` requests.
    pub(crate) fn with_server<T>(
        &self,
        setup: &Setup,
        spec: &Spec,
        manner: &RunOptions<'_>,
        requests: u64,
        measure: impl FnOnce(&Server) -> Result<T>,
    ) -> Result<T> {
        let mut options = manner.options.to_vec();
        let dir = new_dir()?;
        let tls = [dir.path().join("tls.crt"), dir.path().join("tls.key")];
        let [certificate, key] = tls
            .each_ref()
            .map(|path| path.to_string_lossy().into_owned());
        let secure_port = tls_port(setup).to_string();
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
        match self.crowd {
            Some((count, command)) => with_crowd(setup.port, count, command, || measure(&server)),
            None => measure(&server),
        }
    }

    /// Sends this number of requests to the server.
    pub(crate) fn send(
        &self,
        setup: &Setup,
        manner: &RunOptions<'_>,
        requests: u64,
    ) -> Result<Measurement> {
        self.run(setup, manner, &format!("-n {requests}"))
    }

    /// The server's CPU time for each of this number of requests in microseconds, and thousands of them in a second.
    pub(crate) fn cost(
        &self,
        setup: &Setup,
        server: &Server,
        manner: &RunOptions<'_>,
        requests: u64,
    ) -> Result<[f64; 2]> {
        // The handshakes of TLS are no cost of the requests.
        let clients = self.clients(setup, manner, &format!("-n {requests}"))?;
        let (sent, before) = clients.run_after(&[self.batch()], || server.cpu())?;
        let cpu_us = (server.cpu()? - before?) * 1e6;
        Ok([cpu_us / sent.answered as f64, sent.throughput() / 1000.0])
    }

    fn batch(&self) -> Batch {
        Batch::default().with(self.words)
    }

    fn run(&self, setup: &Setup, manner: &RunOptions<'_>, length: &str) -> Result<Measurement> {
        Ok(self.clients(setup, manner, length)?.run(&[self.batch()])?)
    }

    /// `length` is the option that ends the run.
    fn clients(&self, setup: &Setup, manner: &RunOptions<'_>, length: &str) -> Result<Generator> {
        let RunOptions {
            keys,
            clients,
            pipeline,
            threads,
            ..
        } = manner;
        let (port, tls) = match manner.tls {
            true => (tls_port(setup), "--tls --insecure"),
            false => (setup.port, ""),
        };
        let keep_alive = u8::from(!manner.reconnects);
        let options = format!(
            "-c {clients} -P {pipeline} -k {keep_alive} --threads {threads} -r {keys} {tls} {length}"
        );
        generator(port, &options)
    }

    /// The number of requests for a run of the wanted length, from a short run on the first server that has the command.
    pub(crate) fn requests(&self, setup: &Setup, manner: &RunOptions<'_>) -> Result<u64> {
        let in_flight = u64::from(manner.clients * manner.pipeline);
        let seconds = (setup.seconds / 4.0).clamp(0.001, 1.0);
        let most = self.most.min((seconds * 4_000_000.0) as u64);
        let short_run = |_: &Server| self.run(setup, manner, &format!("--duration {seconds}"));
        let mut found = Err("no server".into());
        for spec in &setup.servers {
            found = found.or_else(|_| self.with_server(setup, spec, manner, most, short_run));
        }
        let requests = (found?.throughput() * setup.seconds) as u64;
        Ok(requests.clamp(in_flight, self.most.max(in_flight)))
    }
}

/// Each server's medians of [`Workload::cost`].
pub(crate) fn compare(
    setup: &Setup,
    workload: &Workload,
    manner: &RunOptions<'_>,
) -> Result<Vec<Figures<2>>> {
    let requests = workload.requests(setup, manner)?;
    let cost = |server: &Server| workload.cost(setup, server, manner, requests);
    medians(setup, |spec| {
        workload.with_server(setup, spec, manner, requests, cost)
    })
}
