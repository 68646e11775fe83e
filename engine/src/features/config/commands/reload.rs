//! Applies the directives that were edited before a SIGHUP. Those that can change at run time are changed as by
//! CONFIG SET; the log names the others.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::vec::Vec;

use super::apply_changes;
use crate::config::{Config, Directive, ReplicaOf};
use crate::executor::server_state::{Conditions, ServerState};
use crate::executor::state::requests::PendingConfigChange;
use crate::face::{Effect, LogLevel};

/// Gives the `edited` directives their values in `fresh`, and reads certificates again. Returns the directives that
/// cannot be changed now.
pub(crate) fn reload(
    state: &mut ServerState,
    fresh: &Config,
    edited: &[&Directive],
) -> Vec<&'static str> {
    // The primary can change without CONFIG SET, so take its address from the replication state.
    let primary = state.replication.primary();
    state.config.replicaof = ReplicaOf(primary.map(|(host, port)| (host.into(), port)));
    let mut groups: BTreeMap<&str, Vec<&'static str>> = BTreeMap::new();
    let mut refused = Vec::new();
    for directive in edited {
        let name = directive.name;
        let fixed = match name {
            _ if directive.is_same(&state.config, fresh) => continue,
            "replicaof" if state.config.declares_group() || state.config.cluster_enabled => {
                continue;
            }
            // The file may be half written. This is not tried again: the password may have moved to the users.
            "requirepass" if fresh.requirepass.is_empty() => {
                let text = "Directive requirepass stays: only CONFIG SET or a restart removes it.";
                state.log(LogLevel::Warning, text);
                continue;
            }
            "replicaof" => Some("REPLICAOF changes it"),
            _ if directive.is_immutable() => Some("the new value counts from the next start"),
            _ if directive.is_fixed_while_loading() && state.is(Conditions::LOADING) => {
                Some("data is being loaded: try again")
            }
            _ => refusal_by_group(name, &state.config, fresh),
        };
        match fixed {
            Some(why) => {
                let text = format!("Directive {name} cannot be reloaded: {why}.");
                state.log(LogLevel::Warning, text);
                refused.push(name);
            }
            None => groups.entry(group(directive)).or_default().push(name),
        }
    }
    if fresh.renamed_commands != state.config.renamed_commands {
        let text = "Lines with rename-command cannot be reloaded: they count from the next start.";
        state.log(LogLevel::Warning, text);
    }
    state.config.is_everysec_chosen |= fresh.is_everysec_chosen;
    state.config.included.clone_from(&fresh.included);
    let changed: Vec<&str> = groups.values().flatten().copied().collect();
    let text = match changed[..] {
        [] => "Configuration reloaded: nothing to change".into(),
        _ => format!("Configuration reloaded: {}", changed.join(", ")),
    };
    state.log(LogLevel::Notice, text);
    // Certificate files may have new contents under the same names.
    if !state.config.tls_cert_file.is_empty() && !groups.contains_key("tls") {
        let before = Box::new(state.config.clone());
        apply_changes(state, None, Vec::from(["tls-cert-file"]), Some(before));
    } else if groups.is_empty() {
        // The runtime expects an answer even if nothing changes.
        let names = Vec::new();
        state
            .pending
            .outbox
            .push_back(Effect::Reconfigured { names });
        state.pending.config_changes.push_back(PendingConfigChange {
            conn: None,
            names: Vec::new(),
            before: None,
            answered: None,
        });
    }
    for names in groups.into_values() {
        let before = Box::new(state.config.clone());
        state.config.restore(fresh, &names);
        apply_changes(state, None, names, Some(before));
    }
    refused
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
