//! The load generator for `reprise-bench`, which brings its own requests and uses the results itself.

use super::client::Tolerance;
use super::error::Error;
use super::idle;
use super::latency::Measurement;
use super::measure::{self, Run};
use super::options::Options;
use super::pipeline::Batch;
use super::server::Server;
use clap::Parser;

/// A server, and how to load it.
pub struct Generator {
    options: Options,
    server: Server,
    tolerance: Tolerance,
}

impl Generator {
    /// Takes options of `reprise benchmark`, separated by spaces.
    pub fn new(options: &str) -> Result<Generator, Error> {
        let words = std::iter::once("benchmark").chain(options.split_whitespace());
        let options = Options::try_parse_from(words).map_err(|e| Error::Input(e.to_string()))?;
        Ok(Generator {
            server: Server::discover(options.target()?, &options)?,
            options,
            tolerance: Tolerance::None,
        })
    }

    /// Error replies are counted, instead of ending the run.
    pub fn counting_errors(self) -> Generator {
        let tolerance = Tolerance::All;
        Generator { tolerance, ..self }
    }

    /// Each connection of a run begins with this command.
    pub fn beginning_with(mut self, command: &[&str]) -> Generator {
        let command: Vec<_> = command.iter().map(|word| word.as_bytes()).collect();
        self.server.greeting.add(&command);
        self
    }

    /// Sends the batches in turn, again and again, for `-n` or `--duration`. For `-n`, `-P` and `--rate`, a batch is
    /// one request.
    pub fn run(&self, batches: &[Batch]) -> Result<Measurement, Error> {
        Ok(self.run_after(batches, || ())?.0)
    }

    /// Like [`Generator::run`]. Calls `connected` when the connections are made, before the first request.
    pub fn run_after<T>(
        &self,
        batches: &[Batch],
        connected: impl FnOnce() -> T,
    ) -> Result<(Measurement, T), Error> {
        let clients = measure::connect(&self.options, &self.server)?;
        let done = connected();
        Ok((self.prepare(batches).finish(clients, None)?, done))
    }

    /// Sends the batches for as long as `work` takes. All requests that were due until then are waited for.
    pub fn run_during<T>(
        &self,
        batches: &[Batch],
        work: impl FnOnce() -> T,
    ) -> Result<(Measurement, T), Error> {
        let clients = measure::connect(&self.options, &self.server)?;
        self.prepare(batches).during(clients, work)
    }

    /// Sends one command on each connection, and then only reads from them for as long as `work` takes.
    pub fn hold_during<T>(self, command: &[&str], work: impl FnOnce() -> T) -> Result<T, Error> {
        let Generator {
            options, server, ..
        } = self.beginning_with(command);
        idle::hold_during(measure::connect(&options, &server)?, work)
    }

    fn prepare(&self, batches: &[Batch]) -> Run {
        let (options, seed) = (&self.options, self.options.seeds().u64(..));
        let mut run = Run::new(&options.load, options, &self.server, batches, seed);
        run.job.tolerance = run.job.tolerance.max(self.tolerance);
        // What a server does to the clients on its machine, as by taking their core for a snapshot, is measured too.
        run.job.counts_own_delay = true;
        run.total = Measurement::default();
        run
    }
}
