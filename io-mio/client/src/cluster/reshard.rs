//! `reshard`: moves a number of slots to one primary. It asks for what the options leave open.

use super::arguments::Invocation;
use super::check::{self, Detail};
use super::console::{self, say};
use super::failure::{Failure, Outcome, succeed_if};
use super::members::Cluster;
use super::moves::{Mover, Progress};
use super::options::Options;
use super::{plan, wait};
use crate::slot::SLOTS;

pub(crate) fn run(invocation: &Invocation<'_>) -> Outcome {
    let options = invocation.options;
    let mut cluster = invocation.cluster()?;
    if check::problems(&cluster, options, Detail::WithNodes)? > 0 {
        let text = "*** Please fix your cluster problems before resharding";
        return Err(Failure::Stderr(text.into()));
    }
    let count = slot_count(options)?;
    let target = target(&cluster, options)?;
    let sources = sources(&cluster, options, target)?;
    let table = table(&cluster, &sources, count);
    say!(Plain, "\nReady to move {count} slots.");
    print_nodes(&cluster, "Source nodes", &sources);
    print_nodes(&cluster, "Destination node", &[target]);
    print_table(&cluster, &table);
    if !options.accepts_plans() {
        let question = "Do you want to proceed with the proposed reshard plan (yes/no)? ";
        succeed_if(console::ask(question).is_some_and(|answer| answer == "yes"))?;
    }
    let mut mover = Mover::new(options, Progress::Lines);
    for (source, slots) in &table {
        mover.move_slots(&mut cluster, *source, target, slots)?;
    }
    wait::for_agreement(&cluster);
    Ok(())
}

fn answer(question: &str) -> Outcome<String> {
    let ended = || Failure::Stderr("\n*** The input has ended, operation aborted.".into());
    console::ask(question).ok_or_else(ended)
}

fn slot_count(options: &Options) -> Outcome<usize> {
    if let Some(count @ 1..) = options.cluster_slots {
        return Ok(count as usize);
    }
    let question = format!("How many slots do you want to move (from 1 to {SLOTS})? ");
    loop {
        if let Ok(count @ 1..=SLOTS) = answer(&question)?.parse() {
            return Ok(count.into());
        }
    }
}

fn target(cluster: &Cluster, options: &Options) -> Outcome<usize> {
    if let Some(id) = &options.cluster_to {
        return primary(cluster, id);
    }
    loop {
        let id = answer("What is the receiving node ID? ")?;
        if !id.is_empty() {
            return primary(cluster, &id);
        }
    }
}

fn primary(cluster: &Cluster, id: &str) -> Outcome<usize> {
    match cluster.find(id) {
        Some(index) if cluster.nodes[index].is_primary() => Ok(index),
        _ => Err(Failure::Stdout(format!(
            "*** The specified node ({id}) is not known or not a master, please retry."
        ))),
    }
}

fn sources(cluster: &Cluster, options: &Options, target: usize) -> Outcome<Vec<usize>> {
    let mut given = (options.cluster_from.as_ref()).map(|list| list.split_terminator(','));
    if given.is_none() {
        say!(
            Plain,
            "Please enter all the source node IDs.\n  \
             Type 'all' to use all the nodes as source nodes for the hash slots.\n  \
             Type 'done' once you entered all the source nodes IDs."
        );
    }
    let mut sources = Vec::new();
    loop {
        let word = match &mut given {
            Some(words) => words.next().unwrap_or("done").to_owned(),
            None => answer(&format!("Source node #{}: ", sources.len() + 1))?,
        };
        if word == "all" {
            sources = cluster.primaries().map(|(index, _)| index).collect();
            sources.retain(|source| *source != target);
        }
        if word == "all" || word == "done" {
            break;
        }
        match primary(cluster, &word)? {
            source if source == target => say!(
                Bad,
                "*** It is not possible to use the target node as source node."
            ),
            source if sources.contains(&source) => {}
            source => sources.push(source),
        }
    }
    if sources.is_empty() {
        let text = "*** No source nodes given, operation aborted.";
        return Err(Failure::Stderr(text.into()));
    }
    Ok(sources)
}

/// Each source with the slots that it gives: its lowest.
fn table(cluster: &Cluster, sources: &[usize], count: usize) -> Vec<(usize, Vec<u16>)> {
    let slots = |index: usize| &cluster.nodes[sources[index]].slots;
    let sizes: Vec<usize> = (0..sources.len()).map(|i| slots(i).len()).collect();
    let row = |(index, share): (usize, usize)| {
        let lowest = slots(index).iter().copied().take(share);
        (sources[index], lowest.collect())
    };
    let shares = plan::reshard::shares(&sizes, count);
    shares.into_iter().map(row).collect()
}

fn print_nodes(cluster: &Cluster, heading: &str, nodes: &[usize]) {
    say!(Plain, "  {heading}:");
    for &node in nodes {
        for line in cluster.describe(&cluster.nodes[node]).lines() {
            say!(Plain, "    {line}");
        }
    }
}

fn print_table(cluster: &Cluster, table: &[(usize, Vec<u16>)]) {
    say!(Plain, "  Resharding plan:");
    for (source, slots) in table {
        let id = cluster.nodes[*source].id();
        for slot in slots {
            say!(Plain, "    Moving slot {slot} from {id}");
        }
    }
}
