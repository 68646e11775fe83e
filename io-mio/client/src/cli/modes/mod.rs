//! The modes in which the tool sends commands of its own choosing.

mod intrinsic;
mod latency;
mod lru;
mod pipe;
pub(crate) mod rdb;
pub(crate) mod replica;
mod sampler;
pub(crate) mod snapshot;
mod spectrum;
mod stat;

use super::arguments::Invocation;
use super::failure::Result;
use super::keyspace::{self, Measure};

/// Runs the mode that the options name; `None` if they name none. Of several, the same one wins as in redis-cli.
pub(crate) fn run(invocation: &Invocation) -> Option<Result> {
    let Invocation {
        options,
        target,
        format,
        ..
    } = invocation;
    let (measure, transfer, keys) = (&options.measure, &options.transfer, &options.keys);
    let interval = options.commands.interval();
    Some(if measure.latency_history {
        latency::run_history(target, *format, interval)
    } else if measure.latency {
        latency::run(target, *format, interval)
    } else if measure.latency_dist {
        spectrum::run(target, interval, measure.mono)
    } else if transfer.replica {
        replica::run(target)
    } else if let Some(path) = &transfer.rdb {
        rdb::run(target, path, rdb::Content::Everything)
    } else if let Some(path) = &transfer.functions_rdb {
        rdb::run(target, path, rdb::Content::Functions)
    } else if transfer.pipe {
        pipe::run(target, transfer.pipe_timeout)
    } else if keys.bigkeys {
        keyspace::biggest::run(invocation, Measure::Length)
    } else if keys.memkeys || keys.memkeys_samples.is_some() {
        keyspace::biggest::run(invocation, Measure::Memory(keys.memkeys_samples))
    } else if keys.keystats || keys.keystats_samples.is_some() {
        keyspace::statistics::run(invocation)
    } else if keys.hotkeys || keys.hotkeys_count.is_some() {
        keyspace::hottest::run(invocation)
    } else if measure.stat {
        stat::run(target, interval)
    } else if keys.scan {
        keyspace::list(invocation)
    } else if let Some(keys) = measure.lru_test {
        lru::run(target, keys)
    } else {
        intrinsic::run(measure.intrinsic_latency?)
    })
}
