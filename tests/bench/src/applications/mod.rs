//! `applications`: what a command costs under loads as applications make them, with the settings of production.

mod loads;
mod random;

use crate::Result;
use crate::data::VALUE;
use crate::load::{RANDOM, generator};
use crate::machine::Setup;
use crate::report::{figure, geometric_mean, log_row, print_beside_best, ratio_to_best};
use crate::server::{Server, Spec, cpu_us_for_each, info};
use clap::builder::PossibleValuesParser;
use loads::{LOADS, Load};
use random::Random;
use redis::cmd;
use reprise_client::benchmark::comparison::medians;
use reprise_client::benchmark::{Batch, Measurement};
use std::slice;

#[derive(clap::Args)]
pub(crate) struct Options {
    #[command(flatten)]
    setup: Setup,
    /// Loads, separated by commas
    #[arg(long, value_delimiter = ',', value_parser = PossibleValuesParser::new(names()), default_values = names())]
    loads: Vec<String>,
    /// Batches in one run, instead of --seconds. The first tenth is not measured
    #[arg(long, default_value_t = 20_000, value_parser = clap::value_parser!(u32).range(10..=1_000_000))]
    batches: u32,
    /// Keys of the largest loads. The others, and the memory of the full cache, are in proportion
    #[arg(long, default_value_t = 200_000, value_parser = clap::value_parser!(u32).range(100..))]
    keys: u32,
}

/// SET of new keys, each of which evicts another. It is no mix of commands, and no part of the mean.
const FULL_CACHE: &str = "full-cache";

const PRODUCTION: &str = "--appendonly yes --auto-aof-rewrite-percentage 0 --maxmemory 2gb";
const USER: &str = "app on >secret ~app:* &app:* +@all -@dangerous";

fn names() -> Vec<&'static str> {
    let mixed = LOADS.iter().map(|(name, _)| *name);
    mixed.chain([FULL_CACHE]).collect()
}

fn words(text: &str) -> Vec<&str> {
    text.split(' ').collect()
}

/// Starts a server with these settings, and with `allkeys-lru` unless its command names a policy.
fn start(options: &Options, spec: &Spec, settings: &str) -> Result<Server> {
    let mut settings = words(settings);
    if !spec.has_option("--maxmemory-policy") {
        settings.extend(["--maxmemory-policy", "allkeys-lru"]);
    }
    Server::start(&options.setup, spec, &settings)
}

/// Microseconds of CPU time for each command that `send` sends.
fn cost(server: &Server, send: impl FnOnce() -> Result<Measurement>) -> Result<f64> {
    let mut conn = server.connect()?;
    let errors = info(&mut conn, "stats", "total_error_replies")?;
    let cpu_us = cpu_us_for_each(slice::from_ref(server), || Ok(send()?.answered))?;
    // The generator does not look into the reply to EXEC.
    if info(&mut conn, "stats", "total_error_replies")? != errors {
        return Err("a command in a transaction got an error".into());
    }
    Ok(cpu_us)
}

/// Each of 32 connections of a limited user sends one batch, and waits for its replies.
fn mixed_cost(options: &Options, spec: &Spec, load: Load) -> Result<f64> {
    let server = start(options, spec, PRODUCTION)?;
    let mut conn = server.connect()?;
    cmd("ACL").arg("SETUSER").arg(words(USER)).exec(&mut conn)?;
    let mut random = Random::default();
    let mut commands = load(&mut conn, &mut random, options.keys.into())?;
    let add = |batch: Batch, command: &String| batch.with(&words(command));
    let batches: Vec<Batch> = (0..options.batches)
        .map(|_| commands(&mut random).iter().fold(Batch::default(), add))
        .collect();
    let send = |batches: &[Batch]| -> Result<Measurement> {
        let manner = format!("--fast -c 32 -n {}", batches.len());
        let clients = generator(server.port, &manner)?.beginning_with(&["AUTH", "app", "secret"]);
        Ok(clients.run(batches)?)
    };
    let (warm_up, measured) = batches.split_at(batches.len() / 10);
    send(warm_up)?;
    cost(&server, || send(measured))
}

/// Eight connections send 64 SETs at a time to a cache of 200 MB, without a file or a user.
fn full_cache_cost(options: &Options, spec: &Spec) -> Result<f64> {
    // An empty server needs some of it.
    let megabytes = (options.keys / 1000).max(4);
    let settings = format!("--maxmemory {megabytes}mb");
    let server = start(options, spec, &settings)?;
    let set = [Batch::default().with(&["SET", &format!("key:{RANDOM}"), VALUE])];
    let send = |requests: u32, seed: u32| -> Result<Measurement> {
        let manner = format!("--fast -c 8 -P 64 -r 2000000000 -n {requests} --seed {seed}");
        Ok(generator(server.port, &manner)?.run(&set)?)
    };
    // The values alone are a quarter of the memory in each round.
    let mut conn = server.connect()?;
    for round in 1..=8 {
        send(megabytes * 2700, round)?;
        if info(&mut conn, "stats", "evicted_keys")? != "0" {
            return cost(&server, || send(options.batches * 64, 0));
        }
    }
    Err("it evicts nothing".into())
}

/// The geometric mean of the mixed loads' ratios, and the worst of all.
fn summary(ratios: &[(&str, f64)]) -> Option<String> {
    let (name, worst) = ratios.iter().max_by(|a, b| a.1.total_cmp(&b.1))?;
    let mixed = ratios.iter().filter(|(name, _)| *name != FULL_CACHE);
    let mean = geometric_mean(mixed.map(|(_, ratio)| *ratio));
    Some(format!(
        "Geometric mean of the mixed loads: {}. Worst: {worst:.2} ({name}).",
        figure(mean)
    ))
}

pub(crate) fn run(options: &Options) -> Result<()> {
    let Setup { servers, runs, .. } = &options.setup;
    options.setup.move_here()?;
    let (mut rows, mut ratios) = (Vec::new(), Vec::new());
    for name in &options.loads {
        let found = medians(*runs, servers.len(), |_, server| {
            let spec = &servers[server];
            let cost = match LOADS.iter().find(|(known, _)| known == name) {
                Some((_, load)) => mixed_cost(options, spec, *load),
                None => full_cache_cost(options, spec),
            };
            (cost.map(|cost| [Some(cost)])).map_err(|e| format!("{}, {name}: {e}", spec.name))
        })?;
        let costs = found.into_flattened();
        ratios.extend(ratio_to_best(&costs).map(|ratio| (name.as_str(), ratio)));
        log_row(name, &costs);
        rows.push((name, costs));
    }
    let title = "CPU time of the server for each command, in microseconds";
    print_beside_best(title, "load", servers, rows.into_iter());
    if let Some(summary) = summary(&ratios) {
        println!("\n{summary}");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_full_cache_may_be_the_worst_but_is_not_in_the_mean() {
        let text = summary(&[("cache", 0.25), (FULL_CACHE, 3.0), ("jobs", 1.0)]);
        let expected = "Geometric mean of the mixed loads: 0.50. Worst: 3.00 (full-cache).";
        assert_eq!(text.as_deref(), Some(expected));
        assert_eq!(summary(&[]), None);
    }
}
