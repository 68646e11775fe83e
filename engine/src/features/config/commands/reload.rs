//! Decides what becomes of the directives that were edited before a SIGHUP. Those that can change at run time are changed as by
//! CONFIG SET; the log names the others.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::vec::Vec;

use crate::config::{Config, Directive};
use crate::executor::server_state::{Conditions, PendingWork};
use crate::face::LogLevel;

/// What a reload is going to do.
pub(super) struct Plan {
    /// The directives to change, in the groups that the runtime accepts or refuses together.
    pub groups: BTreeMap<&'static str, Vec<&'static str>>,
    /// The directives that cannot be changed now.
    pub refused: Vec<&'static str>,
}

/// Decides which of the `edited` directives get their values in `fresh`, and logs that.
pub(super) fn plan(
    config: &Config,
    conditions: Conditions,
    pending: &mut PendingWork,
    fresh: &Config,
    edited: &[&Directive],
) -> Plan {
    let mut groups: BTreeMap<&str, Vec<&'static str>> = BTreeMap::new();
    let mut refused = Vec::new();
    for directive in edited {
        let name = directive.name;
        let fixed = match name {
            _ if directive.is_same(config, fresh) => continue,
            "replicaof" if config.declares_group() || config.cluster_enabled => {
                continue;
            }
            // The file may be half written. This is not tried again: the password may have moved to the users.
            "requirepass" if fresh.requirepass.is_empty() => {
                let text = "Directive requirepass stays: only CONFIG SET or a restart removes it.";
                pending.log(config, LogLevel::Warning, text);
                continue;
            }
            "replicaof" => Some("REPLICAOF changes it"),
            _ if directive.is_immutable() => Some("the new value counts from the next start"),
            _ if directive.is_fixed_while_loading()
                && conditions.intersects(Conditions::LOADING) =>
            {
                Some("data is being loaded: try again")
            }
            _ => refusal_by_group(name, config, fresh),
        };
        match fixed {
            Some(why) => {
                let text = format!("Directive {name} cannot be reloaded: {why}.");
                pending.log(config, LogLevel::Warning, text);
                refused.push(name);
            }
            None => groups.entry(group(directive)).or_default().push(name),
        }
    }
    if fresh.renamed_commands != config.renamed_commands {
        let text = "Lines with rename-command cannot be reloaded: they count from the next start.";
        pending.log(config, LogLevel::Warning, text);
    }
    let changed: Vec<&str> = groups.values().flatten().copied().collect();
    let text = match changed[..] {
        [] => "Configuration reloaded: nothing to change".into(),
        _ => format!("Configuration reloaded: {}", changed.join(", ")),
    };
    pending.log(config, LogLevel::Notice, text);
    Plan { groups, refused }
}

/// Why a server that is a member of a group, or is to become one, keeps its value of a directive.
fn refusal_by_group(name: &str, running: &Config, fresh: &Config) -> Option<&'static str> {
    match name {
        "group" | "group-shards" => {
            let mut wanted = running.clone();
            (wanted.group, wanted.group_shards) = (fresh.group.clone(), fresh.group_shards);
            wanted.refusal_by_group(running).map(|(_, why)| why)
        }
        // Without `group`, the file has other defaults for these.
        "appendonly" | "appendfsync" if running.is_group_member() && !fresh.is_group_member() => {
            Some("this server is in a group, which the file does not name")
        }
        _ => None,
    }
}

/// Directives that the runtime accepts or refuses together. With separate groups, one port in use does not block other
/// changes.
fn group(directive: &Directive) -> &'static str {
    match directive.name {
        "port" | "tls-port" | "bind" => "listeners",
        name if name.starts_with("tls-") => "tls",
        name if name.starts_with("metrics-") => "metrics",
        name if name.starts_with("io-threads") => "io-threads",
        name if directive.is_outside() => name,
        _ => "",
    }
}
