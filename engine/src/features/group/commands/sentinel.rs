//! SENTINEL at a member of a group, which answers as a sentinel of that group would.
//!
//! The leader is the primary, the others with data are its replicas, and all members are sentinels. During an election a
//! member names the last leader, as Sentinel does, and marks it as down if that takes long: clients try again. When it has been
//! down for `group-command-timeout`, the member names none: it may be cut off from the majority, and clients ask the next one.
//!
//! Some clients ask a sentinel what it is as they ask the primary. Only `group-sentinel-port` can tell what they expect.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use crate::config::{Config, Endpoint};
use crate::data::error::{CommandError, Outcome};
use crate::data::help::write_help;
use crate::executor::server_state::Server;
use crate::face::Now;
use crate::features::group::commands as group;
use crate::features::group::gate::is_on_sentinel_port;
use crate::features::group::state::announced::{Leader, is_replica, sentinel_id, sentinel_name};
use crate::features::sentinel::commands::{
    enough_votes, failover_order, write_fields, write_instances,
};
use crate::replication::{GroupOrder, GroupView, MemberView};
use crate::sentinel::Field;

/// Predis asks the next sentinel only after this code. It and Redisson take a null for a wrong name, and give up.
const UNKNOWN_LEADER: CommandError =
    CommandError::fixed("IDONTKNOW This member knows of no leader of its group: see GROUP STATUS");

/// Refuses `HELLO` on that port while no leader can be named. Lettuce asks only the first sentinel that accepts it.
pub(crate) fn check_hello(s: &Server<'_>) -> Outcome {
    match is_on_sentinel_port(&s.state.config, s.session) && named_leader(s).is_none() {
        true => Err(UNKNOWN_LEADER),
        false => Ok(()),
    }
}

/// `SENTINEL GET-MASTER-ADDR-BY-NAME name`, `SENTINEL GET-PRIMARY-ADDR-BY-NAME name`.
pub(crate) fn get_master_addr_by_name(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    if check_name(s, args).is_err() {
        s.session.out.null_array();
        return Ok(());
    }
    let Leader { address, .. } = named_leader(s).ok_or(UNKNOWN_LEADER)?;
    let out = &mut s.session.out;
    out.array(2);
    out.bulk(address.host.as_bytes());
    out.bulk_int(address.port.into());
    Ok(())
}

/// `SENTINEL MASTERS`, `SENTINEL PRIMARIES`.
pub(crate) fn masters(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    let primary = Report::of(s).primary();
    write_instances(&mut s.session.out, primary.as_slice());
    Ok(())
}

/// `SENTINEL MASTER name`, `SENTINEL PRIMARY name`.
pub(crate) fn master(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    check_name(s, args)?;
    let primary = Report::of(s).primary().ok_or(UNKNOWN_LEADER)?;
    write_fields(&mut s.session.out, &primary);
    Ok(())
}

/// `SENTINEL REPLICAS name`, `SENTINEL SLAVES name`.
pub(crate) fn replicas(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    check_name(s, args)?;
    let report = Report::of(s);
    let replicas: Vec<_> = report.replicas().map(|m| report.replica(m)).collect();
    write_instances(&mut s.session.out, &replicas);
    Ok(())
}

/// `SENTINEL SENTINELS name`.
pub(crate) fn sentinels(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    check_name(s, args)?;
    let report = Report::of(s);
    // A client that needs this port would take the others' usual ports for those of data servers.
    let needs_port = is_on_sentinel_port(&s.state.config, s.session);
    let describe = |member: &MemberView| {
        let mut member = member.clone();
        if needs_port {
            member.address.port = member.sentinel_port?;
        }
        Some(report.sentinel(&member))
    };
    let sentinels: Vec<_> = report.others().filter_map(describe).collect();
    write_instances(&mut s.session.out, &sentinels);
    Ok(())
}

/// `SENTINEL CKQUORUM name`.
pub(crate) fn ckquorum(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    check_name(s, args)?;
    let view = s.state.replication.group().view(s.now);
    let is_usable = |m: &&MemberView| m.is_present && m.votes && m.is_intact;
    let usable = view.members.iter().filter(is_usable).count();
    // (Before a group is founded, it has no quorum.)
    if usable < view.quorum.max(1) {
        return Err(CommandError::text(format!(
            "NOQUORUM {usable} usable Sentinels. Not enough available Sentinels to reach the specified quorum for this \
             master. Not enough available Sentinels to reach the majority and authorize a failover"
        )));
    }
    s.session.out.simple(&enough_votes(usable));
    Ok(())
}

/// `SENTINEL MYID`.
pub(crate) fn myid(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    let name = s.state.replication.group().view(s.now).name;
    if name.is_empty() {
        return Err(group::STARTING);
    }
    s.session.out.bulk(sentinel_id(&name).as_bytes());
    Ok(())
}

/// `SENTINEL FAILOVER name [COORDINATED | FORCE]`: always a handover. The reply comes when it is done.
pub(crate) fn failover(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    failover_order(args)?;
    check_name(s, args)?;
    group::order(s, GroupOrder::HandOver(None))
}

/// `SENTINEL HELP`.
pub(crate) fn help(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    write_help(&mut s.session.out, "SENTINEL", HELP);
    Ok(())
}

fn check_name(s: &Server<'_>, args: &[&[u8]]) -> Outcome {
    match args[2] == s.state.config.group_name.as_bytes() {
        true => Ok(()),
        false => Err(CommandError::fixed("ERR No such master with that name")),
    }
}

/// The leader that clients are told of.
fn named_leader(s: &Server<'_>) -> Option<Leader> {
    let group = s.state.replication.group();
    let timeout_us = u64::from(s.state.config.group_command_timeout) * 1000;
    let is_recent = |down_us: u64| s.now.mono_us < down_us + timeout_us;
    (s.state.group.announced.current_leader(s.now, group))
        .filter(|l| l.down_us.is_none_or(is_recent))
}

/// Describes the members in the fields of Sentinel.
struct Report<'a> {
    now: Now,
    config: &'a Config,
    view: GroupView,
    leader: Option<Leader>,
}

impl<'a> Report<'a> {
    fn of(s: &'a Server<'_>) -> Report<'a> {
        Report {
            now: s.now,
            config: &s.state.config,
            view: s.state.replication.group().view(s.now),
            leader: named_leader(s),
        }
    }

    fn replicas(&self) -> impl Iterator<Item = &MemberView> {
        let leader = self.leader.as_ref().map(|leader| &leader.address);
        (self.view.members.iter()).filter(move |member| is_replica(member, leader))
    }

    fn others(&self) -> impl Iterator<Item = &MemberView> {
        self.view.members.iter().filter(|member| !member.is_me)
    }

    fn primary(&self) -> Option<Vec<Field>> {
        let leader = self.leader.as_ref()?;
        let member = (self.view.members.iter()).find(|member| member.address == leader.address);
        let down_ms = leader.down_us.map(|down_us| self.age_ms(down_us));
        let name = self.config.group_name.clone();
        let mut fields = self.instance("master", name, &leader.address, member, down_ms);
        let replicas = self.replicas().count();
        fields.extend([
            ("config-epoch", leader.term.to_string()),
            ("num-slaves", replicas.to_string()),
            ("num-other-sentinels", self.others().count().to_string()),
            ("quorum", self.view.quorum.to_string()),
            (
                "failover-timeout",
                self.config.group_command_timeout.to_string(),
            ),
            ("parallel-syncs", replicas.max(1).to_string()),
        ]);
        Some(fields)
    }

    fn replica(&self, member: &MemberView) -> Vec<Field> {
        let mut fields = self.member("slave", member.address.to_string(), member);
        let (host, port, lost_us) = match &self.leader {
            Some(leader) => (&*leader.address.host, leader.address.port, leader.lost_us),
            None => ("?", 0, None),
        };
        let follows = self.view.leader.is_some() && member.is_present && member.votes;
        let priority = if member.is_willing { "100" } else { "0" };
        fields.extend([
            (
                "master-link-down-time",
                lost_us.map_or(0, |at| self.age_ms(at)).to_string(),
            ),
            (
                "master-link-status",
                if follows { "ok" } else { "err" }.into(),
            ),
            ("master-host", host.into()),
            ("master-port", port.to_string()),
            ("slave-priority", priority.into()),
            ("slave-repl-offset", member.offset.to_string()),
            ("replica-announced", "1".into()),
        ]);
        fields
    }

    /// Members do not tell each other's votes, so these are those of a sentinel that has not been asked.
    fn sentinel(&self, member: &MemberView) -> Vec<Field> {
        let mut fields = self.member("sentinel", sentinel_name(member), member);
        fields.extend([
            ("last-hello-message", silent_ms(Some(member)).to_string()),
            ("voted-leader", "?".into()),
            ("voted-leader-epoch", "0".into()),
        ]);
        fields
    }

    fn member(&self, kind: &str, name: String, member: &MemberView) -> Vec<Field> {
        let down_ms = silent_ms(Some(member)).saturating_sub(self.config.group_timeout.into());
        let down_ms = (!member.is_present).then_some(down_ms);
        self.instance(kind, name, &member.address, Some(member), down_ms)
    }

    /// The fields that come first. A member's status stands for a sentinel's ping, its INFO and its hello.
    fn instance(
        &self,
        kind: &str,
        name: String,
        address: &Endpoint,
        member: Option<&MemberView>,
        down_ms: Option<u64>,
    ) -> Vec<Field> {
        let flags = match (down_ms, kind) {
            (None, _) => kind.into(),
            (Some(_), "master") => "s_down,o_down,master,disconnected".into(),
            (Some(_), _) => format!("s_down,{kind},disconnected"),
        };
        let silent = silent_ms(member).to_string();
        let mut fields = Vec::from([
            ("name", name),
            ("ip", address.host.clone()),
            ("port", address.port.to_string()),
            ("runid", sentinel_id(member.map_or("", |m| &m.name))),
            ("flags", flags),
            ("link-pending-commands", "0".into()),
            ("link-refcount", "1".into()),
            ("last-ping-sent", down_ms.map_or("0", |_| &silent).into()),
            ("last-ok-ping-reply", silent.clone()),
            ("last-ping-reply", silent.clone()),
        ]);
        let primary_down_ms = down_ms.filter(|_| kind == "master");
        fields.extend(down_ms.map(|ms| ("s-down-time", ms.to_string())));
        fields.extend(primary_down_ms.map(|ms| ("o-down-time", ms.to_string())));
        let timeout = self.config.group_timeout.to_string();
        fields.push(("down-after-milliseconds", timeout));
        if kind != "sentinel" {
            let role_ms = (self.leader.as_ref()).map_or(0, |leader| self.age_ms(leader.since_us));
            fields.extend([
                ("info-refresh", silent),
                ("role-reported", kind.into()),
                ("role-reported-time", role_ms.to_string()),
            ]);
        }
        fields
    }

    fn age_ms(&self, at_us: u64) -> u64 {
        self.now.mono_us.saturating_sub(at_us) / 1000
    }
}

fn silent_ms(member: Option<&MemberView>) -> u64 {
    member.and_then(|member| member.silent_ms).unwrap_or(0)
}

const HELP: &[&str] = &[
    "CKQUORUM <group-name>",
    "    Check that enough members are there to elect a leader.",
    "FAILOVER <group-name>",
    "    Let another member lead, as GROUP HANDOVER does.",
    "GET-MASTER-ADDR-BY-NAME <group-name>",
    "    Return the host and the port of the leader.",
    "MASTER <group-name>",
    "    Show the leader.",
    "MASTERS",
    "    Show the leader, in a list.",
    "MYID",
    "    Return the ID of this member.",
    "REPLICAS <group-name>",
    "    Show the other members that have data.",
    "SENTINELS <group-name>",
    "    Show all members but this one.",
    "(Sentinel's other subcommands do not apply to a member of a group: see GROUP HELP.)",
];
