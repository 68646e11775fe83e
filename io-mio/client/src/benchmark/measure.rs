//! Runs one test: divides its connections among threads, shows their progress, and adds up what they have measured.

use super::client::Client;
use super::error::Error;
use super::latency::Measurement;
use super::options::{Format, Load, Options};
use super::pipeline::Pipeline;
use super::progress::{self, Counters, Progress};
use super::rhythm::Rhythm;
use super::schedule::Schedule;
use super::server::Server;
use super::suite::Test;
use super::worker::{Job, Worker};
use mio::Waker;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::time::Instant;
use std::{io, iter, thread};

/// The threads that the report names; `None` for "multi-thread: no".
pub fn threads(options: &Options, server: &Server) -> Option<usize> {
    let one_per_node = || server.is_cluster().then(|| server.nodes().len());
    options.load.threads().or_else(one_per_node)
}

/// The threads that have connections.
pub fn workers(options: &Options, server: &Server) -> usize {
    let threads = threads(options, server).unwrap_or(1);
    threads.min(options.load.clients as usize)
}

/// The connections for one test.
pub fn connect<'a>(options: &Options, server: &'a Server) -> Result<Vec<Client<'a>>, Error> {
    let numbers = 0..options.load.clients as usize;
    let decodes = Rhythm::of(options) == Rhythm::RedisBenchmark;
    numbers
        .map(|number| Client::connect(server, number, decodes))
        .collect()
}

/// Runs the test for the time of `--warmup`, on connections of its own.
pub fn warm_up(options: &Options, server: &Server, test: &Test, seed: u64) -> Result<(), Error> {
    match options.load.for_warmup() {
        Some(load) => run_with(
            &load,
            options,
            server,
            connect(options, server)?,
            test,
            !seed,
        )
        .map(drop),
        None => Ok(()),
    }
}

/// Runs the test. The same seed gives the same keys.
pub fn run(
    options: &Options,
    server: &Server,
    clients: Vec<Client<'_>>,
    test: &Test,
    seed: u64,
) -> Result<Measurement, Error> {
    run_with(&options.load, options, server, clients, test, seed)
}

fn run_with(
    load: &Load,
    options: &Options,
    server: &Server,
    clients: Vec<Client<'_>>,
    test: &Test,
    seed: u64,
) -> Result<Measurement, Error> {
    let (size, cluster) = (load.pipeline as usize, server.is_cluster());
    let mut pipeline = Pipeline::new(&test.request, size, options.keyspace, cluster, seed);
    pipeline.is_sequential = options.sequential;
    let job = Job {
        schedule: Schedule::new(load),
        rhythm: Rhythm::of(options),
        pipeline_size: load.pipeline.into(),
        keep_alive: load.keep_alive != 0,
        allows_redirections: pipeline.has_tags(),
    };
    let mut total = Measurement::new(options.output.digits());
    let shares = divide(clients, workers(options, server));
    let pipelines = iter::repeat_n(pipeline, shares.len());
    let (mut workers, wakers): (Vec<_>, Vec<_>) = iter::zip(shares, pipelines)
        .map(|(clients, pipeline)| Worker::new(&job, clients, pipeline, total.clone()))
        .collect::<io::Result<_>>()
        .map_err(Error::System)?;

    let progress = Progress::on_terminal(&test.title);
    let progress = progress.filter(|_| options.output.format() != Format::Csv);
    run_workers(&mut workers, &wakers, progress)?;
    for worker in &workers {
        total.merge(worker.measurement());
    }
    // The last pipeline has its interval too; without it, a short test would seem faster than its rate.
    total.elapsed = total.elapsed.max(job.schedule.span());
    Ok(total)
}

fn divide(clients: Vec<Client<'_>>, threads: usize) -> Vec<Vec<Client<'_>>> {
    let mut shares: Vec<_> = iter::repeat_with(Vec::new).take(threads).collect();
    for client in clients {
        shares[client.number % threads].push(client);
    }
    shares
}

/// The first error stops all threads.
fn run_workers(
    workers: &mut [Worker<'_>],
    wakers: &[Waker],
    progress: Option<Progress>,
) -> Result<(), Error> {
    let counters: Vec<_> = workers.iter().map(|_| Counters::default()).collect();
    let (sender, results) = mpsc::channel();
    let began = Instant::now();
    thread::scope(|scope| {
        let started = iter::zip(workers, &counters).try_for_each(move |(worker, counters)| {
            let sender = sender.clone();
            let work = move || drop(sender.send(worker.run(began, counters)));
            thread::Builder::new().spawn_scoped(scope, work).map(drop)
        });
        let result = (started.map_err(Error::System))
            .and_then(|()| supervise(&results, progress, began, &counters));
        if result.is_err() {
            wakers.iter().for_each(|waker| drop(waker.wake()));
        }
        result
    })
}

/// Returns when all threads have finished, or one has failed.
fn supervise(
    results: &Receiver<Result<(), Error>>,
    progress: Option<Progress>,
    began: Instant,
    counters: &[Counters],
) -> Result<(), Error> {
    let Some(mut progress) = progress else {
        return results.iter().collect();
    };
    loop {
        match results.recv_timeout(progress::INTERVAL) {
            Ok(result) => result?,
            Err(RecvTimeoutError::Timeout) => progress.show(began.elapsed(), counters),
            Err(RecvTimeoutError::Disconnected) => return Ok(()),
        }
    }
}
