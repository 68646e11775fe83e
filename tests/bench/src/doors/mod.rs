//! `doors`: what a request costs on each way into a server.

mod memcached;
mod nodes;

use crate::Result;
use crate::data::VALUE;
use crate::load::generator;
use crate::machine::Setup;
use crate::report::{log_row, medians, print_beside_best};
use crate::server::{Server, Spec, cpu_us_for_each};
use crate::workload::{RunOptions, Workload, compare};
use clap::builder::PossibleValuesParser;
use reprise_client::benchmark::Batch;
use std::thread;

#[derive(clap::Args)]
#[command(mut_arg("seconds", |seconds| seconds.default_value("1")))]
pub(crate) struct Options {
    #[command(flatten)]
    setup: Setup,
    /// Doors, separated by commas
    #[arg(long, value_delimiter = ',', value_parser = PossibleValuesParser::new(names()), default_values = names())]
    doors: Vec<String>,
    /// Keys that requests are spread over
    #[arg(long, default_value_t = 100_000, value_parser = clap::value_parser!(u64).range(1..))]
    keys: u64,
    /// memcached, as [NAME=]COMMAND: the peer for its protocol. It gets a column before the last server's
    #[arg(long, value_name = "SERVER")]
    memcached: Option<Spec>,
}

/// The load that comes through a door.
#[derive(Clone, Copy)]
struct Load {
    /// The name of a [`Workload`].
    command: &'static str,
    clients: u32,
    pipeline: u32,
}

#[derive(Clone, Copy, PartialEq)]
enum Way {
    Plain,
    Tls,
    NewConnections,
    NewTlsConnections,
    BlockedWorkers,
    Memcached,
    Cluster,
    ClusterForward,
    Follower,
}

const fn load(command: &'static str, clients: u32, pipeline: u32) -> Load {
    Load {
        command,
        clients,
        pipeline,
    }
}

const SINGLE_AND_PIPELINED: &[Load] = &[
    load("GET", 50, 1),
    load("SET", 50, 1),
    load("GET", 50, 16),
    load("SET", 50, 16),
];

const DOORS: [(&str, Way, &[Load]); 12] = [
    (
        "one-client",
        Way::Plain,
        &[load("GET", 1, 1), load("SET", 1, 1)],
    ),
    (
        "many-clients",
        Way::Plain,
        &[load("GET", 50, 1), load("SET", 50, 1)],
    ),
    (
        "pipelines",
        Way::Plain,
        &[load("GET", 50, 16), load("SET", 50, 16)],
    ),
    ("tls", Way::Tls, SINGLE_AND_PIPELINED),
    ("new-connections", Way::NewConnections, &[load("GET", 4, 1)]),
    (
        "new-tls-connections",
        Way::NewTlsConnections,
        &[load("GET", 4, 1)],
    ),
    (
        "subscribers",
        Way::Plain,
        &[load("PUBLISH_1000", 1, 1), load("PUBLISH_1000", 1, 16)],
    ),
    (
        "blocked-workers",
        Way::BlockedWorkers,
        &[load("LPUSH", 1, 1), load("LPUSH", 1, 16)],
    ),
    ("memcached", Way::Memcached, SINGLE_AND_PIPELINED),
    ("cluster", Way::Cluster, SINGLE_AND_PIPELINED),
    ("cluster-forward", Way::ClusterForward, SINGLE_AND_PIPELINED),
    ("follower", Way::Follower, SINGLE_AND_PIPELINED),
];

fn names() -> Vec<&'static str> {
    DOORS.iter().map(|(name, ..)| *name).collect()
}

pub(crate) fn run(options: &Options) -> Result<()> {
    options.setup.move_here()?;
    let mut columns = options.setup.clone();
    let before_last = columns.servers.len() - 1;
    (columns.servers).splice(before_last..before_last, options.memcached.clone());
    let is_wanted = |name: &str| options.doors.iter().any(|wanted| wanted == name);
    let mut rows = Vec::new();
    for (door, way, loads) in DOORS.into_iter().filter(|(name, ..)| is_wanted(name)) {
        for &load in loads {
            let mut costs = measure(options, way, load)?;
            if let Some(spec) = &options.memcached {
                let cost =
                    (way == Way::Memcached).then(|| memcached::peer_cost(options, spec, load));
                costs.insert(before_last, cost.transpose()?.flatten());
            }
            let name = format!(
                "{door}: {}, {}, {}",
                load.command, load.clients, load.pipeline
            );
            log_row(&name, &costs);
            rows.push((name, costs));
        }
    }
    let title = "CPU time of all of a server's processes for each request, in microseconds";
    let what = "door: command, clients, pipeline";
    print_beside_best(title, what, &columns.servers, rows.into_iter());
    Ok(())
}

/// Each server's median, in microseconds for each request.
fn measure(options: &Options, way: Way, load: Load) -> Result<Vec<Option<f64>>> {
    let (setup, workload) = (&options.setup, Workload::named(load.command)?);
    let manner = RunOptions {
        keys: options.keys,
        pipeline: load.pipeline,
        clients: load.clients,
        threads: 1,
        tls: matches!(way, Way::Tls | Way::NewTlsConnections),
        reconnects: matches!(way, Way::NewConnections | Way::NewTlsConnections),
        options: &[],
    };
    let each = |cost: &dyn Fn(&Spec) -> Result<f64>| {
        Ok(medians(setup, |spec| Ok([cost(spec)?]))?.into_flattened())
    };
    match way {
        Way::Plain | Way::Tls | Way::NewConnections | Way::NewTlsConnections => {
            let found = compare(setup, workload, &manner)?;
            Ok(found.into_iter().map(|[cost, _rate]| cost).collect())
        }
        Way::BlockedWorkers => {
            let jobs = workload.requests(setup, &manner)?;
            each(&|spec| job_cost(setup, spec, load, jobs))
        }
        Way::Memcached => each(&|spec| memcached::cost(options, spec, load)),
        Way::Cluster => each(&|spec| nodes::cluster_cost(options, spec, load, false)),
        Way::ClusterForward => each(&|spec| {
            let forwards = has_directive(setup, spec, "cluster-forward")?;
            nodes::cluster_cost(options, spec, load, forwards)
        }),
        Way::Follower => each(&|spec| nodes::follower_cost(options, spec, load)),
    }
}

fn has_directive(setup: &Setup, spec: &Spec, name: &str) -> Result<bool> {
    Server::start(setup, spec, &[])?.has_directive(name)
}

/// The cost of a job that is pushed to a list on which 50 workers wait.
fn job_cost(setup: &Setup, spec: &Spec, load: Load, jobs: u64) -> Result<f64> {
    let server = Server::start(setup, spec, &[])?;
    let Load {
        clients, pipeline, ..
    } = load;
    let jobs = jobs.next_multiple_of(pipeline.into());
    let producers = generator(
        server.port,
        &format!("-c {clients} -P {pipeline} -n {jobs}"),
    )?;
    let workers = generator(server.port, &format!("--fast -c 50 -n {jobs}"))?;
    // The workers end only when they have got all jobs, or when the server has gone.
    let workers =
        thread::spawn(move || workers.run(&[Batch::default().with(&["BRPOP", "jobs", "0"])]));
    cpu_us_for_each(&[server], || {
        producers.run(&[Batch::default().with(&[load.command, "jobs", VALUE])])?;
        Ok(workers.join().map_err(|_| "a thread broke")??.answered)
    })
}
