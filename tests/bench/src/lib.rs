//! `reprise-bench`: compares Redis-compatible servers on one machine, in one run.
//!
//! Each result is a ratio to the first server. Servers are measured alternately, each time freshly started with the
//! same data, and tables show medians. So other work on the machine hardly matters. The load, the rounds and the
//! tables are those of `reprise benchmark`.

mod applications;
mod cluster;
mod commands;
mod compression;
mod data;
mod doors;
mod every;
mod files;
mod hits;
mod limit;
mod load;
mod machine;
mod memory;
mod page;
mod replication;
mod report;
mod server;
mod snapshot;
mod stalls;
mod steady;
mod threads;
mod workload;

use clap::{Parser, Subcommand};
use std::process::ExitCode;

/// The result of a measurement. Errors are shown to the user as they are.
type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

/// Compares Redis-compatible servers on one machine: CPU, memory, latency, files, threads.
///
/// Servers are given as [NAME=]COMMAND, for example
///
///   reprise-bench commands redis-server 'ours=target/release/reprise-server --io-threads 1'
///
/// Port, directory and what a measurement needs are added to the command. Ratios are to the first server. Results are
/// Markdown tables on standard output. Needs Linux and util-linux.
#[derive(Parser)]
#[command(version, verbatim_doc_comment)]
struct Arguments {
    #[command(subcommand)]
    measurement: Measurement,
}

#[derive(Subcommand)]
enum Measurement {
    /// CPU time for each command under the loads of applications. Here the ratio is of the last server to the best other
    Applications(applications::Options),
    /// CPU time of every command on small and large values, beside the best other server; exit code 1 if one fails on the last
    Every(every::Options),
    /// CPU time of a request on each way in: pipelines, TLS, new connections, subscribers, workers, memcached, clusters, groups
    Doors(doors::Options),
    /// CPU time and throughput of a few common commands, from many clients on a million keys
    Commands(commands::Options),
    /// Memory for each element of strings, hashes, lists, sets, sorted sets and streams, and for each connection
    Memory(memory::Options),
    /// Misses of a cache on a trace, beside those of LRU and S3-FIFO; the error of its estimate for other sizes
    Hits(hits::Options),
    /// Memory of JSON values with and without value-compression, and the CPU time to read them
    Compression(compression::Options),
    /// Peak memory of a cache in relation to maxmemory, while the lengths of values change and during a full synchronisation
    Limit(limit::Options),
    /// Latency, longest turn and peak memory during BGSAVE, BGREWRITEAOF and a full synchronisation
    Snapshot(snapshot::Options),
    /// CPU time of SAVE, of loading, and of SET with each policy of the append-only file
    Files(files::Options),
    /// Time of a full synchronisation and of a failover by sentinels; CPU time of writes with replicas
    Replication(replication::Options),
    /// Time to move slots and to replace a primary in a cluster; latency of clients during the move
    Cluster(cluster::Options),
    /// CPU time of the main thread, the busiest and all threads for each request
    Threads(threads::Options),
    /// Whether expiry, eviction and freeing keep up with clients at full load; exit code 1 if not
    Steady(steady::Options),
    /// How long other clients wait during one long command
    Stalls(stalls::Options),
    /// Measures the figures of a Markdown page anew, as its comments say: that is how docs/reference/performance.md is made
    Page(page::Options),
}

/// Runs the measurement that the command line names.
pub fn run() -> ExitCode {
    let done = match Arguments::parse().measurement {
        Measurement::Applications(options) => applications::run(&options),
        Measurement::Every(options) => every::run(&options),
        Measurement::Doors(options) => doors::run(&options),
        Measurement::Commands(options) => commands::run(&options),
        Measurement::Memory(options) => memory::run(&options),
        Measurement::Hits(options) => hits::run(&options),
        Measurement::Compression(options) => compression::run(&options),
        Measurement::Limit(options) => limit::run(&options),
        Measurement::Snapshot(options) => snapshot::run(&options),
        Measurement::Files(options) => files::run(&options),
        Measurement::Replication(options) => replication::run(&options),
        Measurement::Cluster(options) => cluster::run(&options),
        Measurement::Threads(options) => threads::run(&options),
        Measurement::Steady(options) => steady::run(&options),
        Measurement::Stalls(options) => stalls::run(&options),
        Measurement::Page(options) => page::run(&options),
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("reprise-bench: {error}");
            ExitCode::FAILURE
        }
    }
}
