//! The table of commands, and `help`, which prints it.

use super::arguments::Invocation;
use super::console::say;
use super::failure::{Failure, Outcome};
use super::{backup, broadcast, check, create, fix, import, membership, rebalance, reshard};
use std::ops::RangeInclusive;

struct Command {
    name: &'static str,
    arguments: &'static str,
    argument_count: RangeInclusive<usize>,
    purpose: &'static str,
    /// Without `--cluster-`.
    options: &'static [&'static str],
    run: fn(&Invocation<'_>) -> Outcome,
}

const ANY: usize = usize::MAX;
const ONE_NODE: &str = "host:port | host port";

const COMMANDS: [Command; 13] = [
    Command {
        name: "create",
        arguments: "host:port ...",
        argument_count: 1..=ANY,
        purpose: "Make a cluster of empty nodes",
        options: &["replicas N", "yes"],
        run: create::run,
    },
    Command {
        name: "check",
        arguments: ONE_NODE,
        argument_count: 1..=ANY,
        purpose: "Look for disagreement, open slots and slots without an owner",
        options: &["search-multiple-owners"],
        run: check::run,
    },
    Command {
        name: "info",
        arguments: ONE_NODE,
        argument_count: 1..=ANY,
        purpose: "Count the keys, slots and replicas of each primary",
        options: &[],
        run: check::info,
    },
    Command {
        name: "fix",
        arguments: ONE_NODE,
        argument_count: 1..=ANY,
        purpose: "Repair what check finds",
        options: &[
            "search-multiple-owners",
            "fix-with-unreachable-masters",
            "replace",
        ],
        run: fix::run,
    },
    Command {
        name: "reshard",
        arguments: ONE_NODE,
        argument_count: 1..=ANY,
        purpose: "Move a number of slots to one primary",
        options: &[
            "from ID,...|all",
            "to ID",
            "slots N",
            "yes",
            "by-keys",
            "timeout MS",
            "pipeline N",
            "replace",
        ],
        run: reshard::run,
    },
    Command {
        name: "rebalance",
        arguments: ONE_NODE,
        argument_count: 1..=ANY,
        purpose: "Give each primary its share of the slots",
        options: &[
            "weight ID=WEIGHT ...",
            "use-empty-masters",
            "threshold PERCENT",
            "simulate",
            "by-keys",
            "timeout MS",
            "pipeline N",
            "replace",
        ],
        run: rebalance::run,
    },
    Command {
        name: "add-node",
        arguments: "new_host:new_port host:port",
        argument_count: 2..=2,
        purpose: "Add an empty node",
        options: &["slave", "master-id ID"],
        run: membership::add,
    },
    Command {
        name: "del-node",
        arguments: "host:port ID",
        argument_count: 2..=2,
        purpose: "Remove a node that has no slots",
        options: &[],
        run: membership::remove,
    },
    Command {
        name: "call",
        arguments: "host:port command [argument ...]",
        argument_count: 2..=ANY,
        purpose: "Send a command to every node",
        options: &["only-masters", "only-replicas"],
        run: broadcast::call,
    },
    Command {
        name: "set-timeout",
        arguments: "host:port milliseconds",
        argument_count: 2..=2,
        purpose: "Set and save cluster-node-timeout on every node",
        options: &[],
        run: broadcast::set_timeout,
    },
    Command {
        name: "import",
        arguments: "host:port",
        argument_count: 1..=1,
        purpose: "Move the keys of a single server into the cluster",
        options: &[
            "from host:port",
            "from-user NAME",
            "from-pass PASSWORD",
            "from-askpass",
            "from-tls",
            "copy",
            "replace",
        ],
        run: import::run,
    },
    Command {
        name: "backup",
        arguments: "host:port directory",
        argument_count: 2..=2,
        purpose: "Save a snapshot of each primary, and the list of nodes",
        options: &[],
        run: backup::run,
    },
    Command {
        name: "help",
        arguments: "",
        argument_count: 0..=ANY,
        purpose: "Print this list",
        options: &[],
        run: help,
    },
];

/// Runs the command that the options name.
pub(crate) fn run(invocation: &Invocation<'_>) -> Outcome {
    let name = invocation.options.cluster_command.as_deref();
    let Some(command) = COMMANDS.iter().find(|command| Some(command.name) == name) else {
        return Err(Failure::Stderr("Unknown --cluster subcommand".into()));
    };
    if !command.argument_count.contains(&invocation.args.len()) {
        let text = "[ERR] Wrong number of arguments for specified --cluster sub command";
        return Err(Failure::Stderr(text.into()));
    }
    (command.run)(invocation)
}

fn help(_: &Invocation<'_>) -> Outcome {
    say!(Plain, "Cluster Manager Commands:");
    for command in &COMMANDS {
        let usage = format!("  {:<14} {}", command.name, command.arguments);
        say!(Plain, "{}\n{:17}{}", usage.trim_end(), "", command.purpose);
        for option in command.options {
            say!(Plain, "{:17}--cluster-{option}", "");
        }
    }
    say!(
        Plain,
        "\nExcept in create, host:port is any node of the cluster that answers. --help explains the options."
    );
    // redis-cli ends with 1 here.
    Err(Failure::Reported)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::Options;
    use clap::Args;
    use std::collections::BTreeSet;

    #[test]
    fn help_names_exactly_the_options_that_exist() {
        let parser = Options::augment_args(clap::Command::new("test"));
        let longs = parser.get_arguments().filter_map(clap::Arg::get_long);
        let existing: BTreeSet<_> = longs.filter_map(|l| l.strip_prefix("cluster-")).collect();
        let listed = COMMANDS.iter().flat_map(|command| command.options);
        let listed: BTreeSet<_> = listed.filter_map(|text| text.split(' ').next()).collect();
        assert_eq!(listed, existing);
    }
}
