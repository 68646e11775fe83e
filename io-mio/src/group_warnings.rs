//! Warns of directives that a file written for a single server often has, and that weaken or break a group.

use reprise_engine::config::{AppendFsync, Config, Endpoint};
use std::net::IpAddr;

/// The lines for the log at startup. `is_reachable`: the server listens on more than loopback.
pub(crate) fn of(config: &Config, is_reachable: bool) -> Vec<String> {
    let mut warnings = Vec::new();
    let members = config.group.endpoints();
    if let Some(member) = (members.iter()).find(|member| !is_reachable && !is_loopback(member)) {
        warnings.push(format!(
            "WARNING: the group has a member at {member}, but this server listens on loopback only. Members on other \
             machines cannot reach it: add its address to 'bind'."
        ));
    }
    if config.is_group_member() && config.appendfsync != AppendFsync::Always {
        warnings.push(
            "WARNING: 'appendfsync' is not 'always', so this member acknowledges writes that are not on its disk. A \
             power failure of several members can lose them."
                .into(),
        );
    }
    warnings
}

fn is_loopback(member: &Endpoint) -> bool {
    member.host == "localhost" || (member.host.parse()).is_ok_and(|ip: IpAddr| ip.is_loopback())
}
