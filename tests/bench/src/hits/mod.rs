//! `hits`: how often a cache misses the requests of a trace, and how well it estimates that for other sizes.
//!
//! The server is used as applications use a cache: GET, and after a miss SET. The first quarter of the trace is not counted.

mod models;
mod trace;

use crate::Result;
use crate::machine::Setup;
use crate::server::{Server, Spec, info, new_dir};
use redis::{Connection, cmd, pipe};
use reprise_client::benchmark::comparison::table;
use std::collections::HashSet;
use std::thread;
use std::time::{Duration, Instant};

#[derive(clap::Args)]
pub(crate) struct Options {
    #[command(flatten)]
    setup: Setup,
    #[command(flatten)]
    trace: trace::Options,
    /// Keys that the cache holds
    #[arg(long, default_value_t = 25_000, value_parser = clap::value_parser!(u32).range(100..))]
    keys: u32,
    /// Values of maxmemory-policy, separated by commas
    #[arg(
        long,
        value_delimiter = ',',
        default_value = "allkeys-lru,allkeys-lfu,allkeys-adaptive"
    )]
    policies: Vec<String>,
    /// Also compare the server's estimate with runs at a quarter, half, twice and four times the memory
    #[arg(long)]
    estimate: bool,
}

/// The other sizes, in percent.
const PERCENTS: [u64; 4] = [25, 50, 200, 400];

const VALUE: [u8; 100] = [b'v'; 100];

/// What one server made of the trace.
struct Run {
    miss_ratio: f64,
    /// The mean number of its keys.
    keys: usize,
    maxmemory: u64,
    /// The server's estimates of the hit ratio, by [`PERCENTS`], if they were asked for.
    estimates: Vec<f64>,
}

/// Reads keys, and sets those that are missing. Returns their number.
fn serve(conn: &mut Connection, keys: &[u32]) -> Result<usize> {
    let name = |key: &u32| format!("key:{key:012}");
    let (mut first, mut second, mut written) = (pipe(), pipe(), HashSet::new());
    for key in keys {
        first.get(name(key));
    }
    let found: Vec<Option<Vec<u8>>> = first.query(conn)?;
    for (key, _) in keys.iter().zip(found).filter(|(_, value)| value.is_none()) {
        match written.insert(key) {
            true => second.set_ex(name(key), &VALUE[..], 100_000),
            false => second.get(name(key)),
        };
    }
    if !written.is_empty() {
        second.exec(conn)?;
    }
    Ok(written.len())
}

/// One policy of one server, on one trace.
struct Case<'a> {
    options: &'a Options,
    spec: &'a Spec,
    policy: &'a str,
    trace: &'a [u32],
}

impl Case<'_> {
    /// Plays the trace over `--seconds`. With a `maxmemory` of 0, the limit is set when the cache has `--keys`.
    fn play(&self, port: u16, mut maxmemory: u64) -> Result<Run> {
        let Options { setup, keys, .. } = self.options;
        let asks_estimates = self.options.estimate && maxmemory == 0;
        let limit = maxmemory.to_string();
        let settings = ["--maxmemory-policy", self.policy, "--maxmemory", &limit];
        let server = Server::start_on(setup, self.spec, &settings, port, new_dir()?)?;
        let mut conn = server.connect()?;
        let batch = (*keys as usize / 200).clamp(5, 200);
        let (warm_up, counted) = self.trace.split_at(self.trace.len() / 4);
        let (began, mut sent, mut misses, mut sizes) = (Instant::now(), 0, 0, Vec::new());
        for part in [warm_up, counted] {
            cmd("CONFIG").arg("RESETSTAT").exec(&mut conn)?;
            (misses, sizes) = (0, Vec::new());
            for (number, batch) in part.chunks(batch).enumerate() {
                let due = setup.seconds * sent as f64 / self.trace.len() as f64;
                thread::sleep(Duration::from_secs_f64(due).saturating_sub(began.elapsed()));
                sent += batch.len();
                misses += serve(&mut conn, batch)?;
                if maxmemory == 0 || number % 50 == 0 {
                    let held: u32 = cmd("DBSIZE").query(&mut conn)?;
                    sizes.extend((number % 50 == 0).then_some(held as usize));
                    if maxmemory == 0 && held >= *keys {
                        maxmemory = info(&mut conn, "memory", "used_memory")?.parse()?;
                        let setting = ("SET", "maxmemory", maxmemory);
                        cmd("CONFIG").arg(setting).exec(&mut conn)?;
                    }
                }
            }
            if maxmemory == 0 {
                return Err("the first quarter of the trace does not fill the cache".into());
            }
        }
        let mut estimates = Vec::new();
        for percent in PERCENTS.iter().filter(|_| asks_estimates) {
            estimates.push(estimate(&mut conn, *percent, counted.len(), misses)?);
        }
        Ok(Run {
            miss_ratio: misses as f64 / counted.len() as f64,
            keys: sizes.iter().sum::<usize>() / sizes.len(),
            maxmemory,
            estimates,
        })
    }

    /// By how many points the estimates exceed the hit ratios that their sizes achieve.
    fn errors(&self, run: &Run) -> Result<Vec<f64>> {
        thread::scope(|scope| {
            let ports = self.options.setup.port..;
            let play = |(port, percent): (u16, u64)| {
                let maxmemory = run.maxmemory * percent / 100;
                scope.spawn(move || self.play(port, maxmemory).map_err(|e| e.to_string()))
            };
            let others = Vec::from_iter(ports.zip(PERCENTS).map(play));
            let mut errors = Vec::new();
            for (other, estimate) in others.into_iter().zip(&run.estimates) {
                let other = other.join().map_err(|_| "a run has failed")??;
                errors.push(100.0 * (estimate - (1.0 - other.miss_ratio)));
            }
            Ok(errors)
        })
    }
}

/// The hit ratio that the server estimates, for the `requests` that had these `misses`.
fn estimate(conn: &mut Connection, percent: u64, requests: usize, misses: usize) -> Result<f64> {
    // The server takes in the last reads within 10 ms.
    thread::sleep(Duration::from_millis(50));
    let mut at = |percent| -> Result<f64> {
        let field = format!("hit_ratio_at_{percent}pct_memory");
        Ok(info(conn, "hitratios", &field)?.parse()?)
    };
    // The server counts each miss of a key that a batch asks for twice.
    let gain = at(percent)? - at(100)?;
    Ok(1.0 - misses as f64 / requests as f64 + gain)
}

pub(crate) fn run(options: &Options) -> Result<()> {
    options.setup.move_here()?;
    let trace = trace::read(&options.trace)?;
    let mut rows = Vec::new();
    for spec in &options.setup.servers {
        for policy in &options.policies {
            let case = Case {
                options,
                spec,
                policy,
                trace: &trace,
            };
            let run = case.play(options.setup.port, 0)?;
            let mut row = vec![spec.name.clone(), policy.clone(), run.keys.to_string()];
            row.push(format!("{:.4}", run.miss_ratio));
            for model in [models::lru, models::s3_fifo] {
                let ratio = models::miss_ratio(model, &trace, run.keys);
                row.push(format!("{:.3}", run.miss_ratio / ratio));
            }
            if options.estimate {
                row.extend(case.errors(&run)?.iter().map(|e| format!("{e:+.1}")));
            }
            rows.push(row);
        }
    }
    let mut head = vec!["server", "policy", "keys", "misses", "÷ LRU", "÷ S3-FIFO"];
    if options.estimate {
        head.extend(["error at 25 %", "50 %", "200 %", "400 %"]);
    }
    print!("{}", table(&head, &rows, head.len()));
    Ok(())
}
