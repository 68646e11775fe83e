//! Runs one test: divides its connections among threads, shows their progress, and adds up what they have measured.

use super::client::{Client, Tolerance};
use super::error::Error;
use super::latency::Measurement;
use super::options::{Format, Load, Options};
use super::pipeline::{Batch, Pipeline, Pipelines};
use super::progress::{self, Counters, Progress};
use super::rhythm::Rhythm;
use super::schedule::Schedule;
use super::server::Server;
use super::suite::Test;
use super::worker::{Job, Worker};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::time::Instant;
use std::{io, iter, slice, thread};

/// The threads that the report names; `None` for "multi-thread: no".
pub(crate) fn threads(options: &Options, server: &Server) -> Option<usize> {
    let one_per_node = || server.is_cluster().then(|| server.nodes().len());
    options.load.threads().or_else(one_per_node)
}

/// The threads that have connections.
pub(crate) fn workers(options: &Options, server: &Server) -> usize {
    let threads = threads(options, server).unwrap_or(1);
    threads.min(options.load.clients as usize)
}

/// The connections for one test.
pub(crate) fn connect<'a>(options: &Options, server: &'a Server) -> Result<Vec<Client<'a>>, Error> {
    let numbers = 0..options.load.clients as usize;
    let decodes = Rhythm::of(options) == Rhythm::RedisBenchmark;
    numbers
        .map(|number| Client::connect(server, number, decodes))
        .collect()
}

/// Runs the test for the time of `--warmup`, on connections of its own.
pub(crate) fn warm_up(
    options: &Options,
    server: &Server,
    test: &Test,
    seed: u64,
) -> Result<(), Error> {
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
pub(crate) fn run(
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
    let progress = Progress::on_terminal(&test.title);
    let progress = progress.filter(|_| options.output.format() != Format::Csv);
    Run::new(load, options, server, slice::from_ref(&test.batch), seed).finish(clients, progress)
}

/// A test that is ready to begin.
pub(crate) struct Run {
    /// What the threads share.
    pub job: Job,
    /// Empty, with the resolution of its latencies.
    pub total: Measurement,
    pipelines: Pipelines,
    threads: usize,
}

/// Where each thread sends its result when it ends.
type Results = Receiver<Result<(), Error>>;

impl Run {
    /// Encodes a pipeline for each of the batches, of which there must be one or more.
    pub(crate) fn new(
        load: &Load,
        options: &Options,
        server: &Server,
        batches: &[Batch],
        seed: u64,
    ) -> Run {
        let (times, cluster) = (load.pipeline as usize, server.is_cluster());
        let pipeline = |batch| {
            let mut pipeline = Pipeline::new(batch, times, options.keyspace, cluster, seed);
            pipeline.is_sequential = options.sequential;
            pipeline
        };
        let pipelines: Vec<_> = batches.iter().map(pipeline).collect();
        let job = Job {
            schedule: Schedule::new(load),
            rhythm: Rhythm::of(options),
            keep_alive: load.keep_alive != 0,
            counts_own_delay: false,
            // After a redirection, the next pipeline can do better only if its keys have `{tag}`.
            tolerance: match pipelines.iter().all(Pipeline::has_tags) {
                true => Tolerance::Redirections,
                false => Tolerance::None,
            },
        };
        Run {
            job,
            total: Measurement::new(options.output.digits()),
            pipelines: Pipelines(pipelines),
            threads: workers(options, server),
        }
    }

    /// Runs to the end of its schedule.
    pub(crate) fn finish(
        self,
        clients: Vec<Client<'_>>,
        progress: Option<Progress>,
    ) -> Result<Measurement, Error> {
        let span = self.job.schedule.span();
        let (mut total, ()) = self.run(clients, |_, began, results, counters| {
            supervise(results, progress, began, counters)
        })?;
        // The last pipeline has its interval too; without it, a short test would seem faster than its rate.
        total.elapsed = total.elapsed.max(span);
        Ok(total)
    }

    /// Runs for as long as `work` takes.
    pub(crate) fn during<T>(
        mut self,
        clients: Vec<Client<'_>>,
        work: impl FnOnce() -> T,
    ) -> Result<(Measurement, T), Error> {
        self.job.schedule = self.job.schedule.endless();
        self.run(clients, |job, began, results, _| {
            let done = work();
            job.schedule.stop(began.elapsed());
            results.iter().try_for_each(|result| result).map(|()| done)
        })
    }

    /// Starts the threads, and then calls `wait`. Its error stops them all.
    fn run<T>(
        mut self,
        clients: Vec<Client<'_>>,
        wait: impl FnOnce(&Job, Instant, &Results, &[Counters]) -> Result<T, Error>,
    ) -> Result<(Measurement, T), Error> {
        let pipelines = iter::repeat_n(self.pipelines, self.threads);
        let (mut workers, wakers): (Vec<_>, Vec<_>) =
            iter::zip(divide(clients, self.threads), pipelines)
                .map(|(clients, pipelines)| {
                    Worker::new(&self.job, clients, pipelines, self.total.clone())
                })
                .collect::<io::Result<_>>()
                .map_err(Error::System)?;
        let counters: Vec<_> = workers.iter().map(|_| Counters::default()).collect();
        let (sender, results) = mpsc::channel();
        let began = Instant::now();
        let done = thread::scope(|scope| {
            let started =
                iter::zip(&mut workers, &counters).try_for_each(move |(worker, counters)| {
                    let sender = sender.clone();
                    let work = move || drop(sender.send(worker.run(began, counters)));
                    thread::Builder::new().spawn_scoped(scope, work).map(drop)
                });
            (started.map_err(Error::System))
                .and_then(|()| wait(&self.job, began, &results, &counters))
                .inspect_err(|_| wakers.iter().for_each(|waker| drop(waker.wake())))
        })?;
        for worker in &workers {
            self.total.merge(worker.measurement());
        }
        Ok((self.total, done))
    }
}

fn divide(clients: Vec<Client<'_>>, threads: usize) -> Vec<Vec<Client<'_>>> {
    let mut shares: Vec<_> = iter::repeat_with(Vec::new).take(threads).collect();
    for client in clients {
        shares[client.number % threads].push(client);
    }
    shares
}

/// Returns when all threads have finished, or one has failed.
fn supervise(
    results: &Results,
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
