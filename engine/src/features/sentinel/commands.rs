//! The commands of a server in Sentinel mode: SENTINEL, and those that have another meaning there.
//!
//! [`crate::sentinel`] does the work; this file parses arguments and writes replies. A command that changes the
//! configuration file is answered when the file is in place.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::gate as sentinel_gate;
use crate::config::Access;
use crate::data::error::{CommandError, Outcome};
use crate::data::help::write_help;
use crate::data::string::integer;
use crate::executor::server_state::Server;
use crate::face::Now;
use crate::features::config::commands::apply_changes;
use crate::features::sentinel::gate::Strangers;
use crate::resp::{Output, one_line};
use crate::sentinel::{Field, Order, Sentinel, Simulated};
use crate::value::number::parse_i64;
use reprise_base::info::{Fields, Value};
use reprise_base::info_fields;

const NOT_A_SENTINEL: CommandError = CommandError::fixed("ERR This instance is not a sentinel");
const NOT_SAVED: &[u8] = b"-ERR Failed to save config file. Check server logs.\r\n";

fn sentinel<'a>(s: &'a mut Server<'_>) -> Result<&'a mut Sentinel, CommandError> {
    s.state.sentinel.as_deref_mut().ok_or(NOT_A_SENTINEL)
}

/// Sends `reply` once the configuration file contains this version, or `if_failed` if it cannot be written.
fn reply_when_saved(s: &mut Server<'_>, version: u64, reply: &[u8], if_failed: &[u8]) {
    match s.state.sentinel.as_deref() {
        Some(sentinel) if !sentinel.is_tried(version) => {}
        Some(sentinel) if !sentinel.is_durable(version) => return s.session.out.raw(if_failed),
        _ => return s.session.out.raw(reply),
    }
    (s.state.sessions).await_state_file(s.session, version, reply, Some(if_failed));
}

/// Replies OK once the configuration file contains the change.
fn ok_when_saved(s: &mut Server<'_>) -> Outcome {
    let version = sentinel(s)?.version();
    reply_when_saved(s, version, b"+OK\r\n", NOT_SAVED);
    Ok(())
}

pub(crate) fn write_fields(out: &mut Output, fields: &[Field]) {
    out.map(fields.len());
    for (name, value) in fields {
        out.bulk(name.as_bytes());
        out.bulk(value.as_bytes());
    }
}

pub(crate) fn write_instances(out: &mut Output, instances: &[Vec<Field>]) {
    out.array(instances.len());
    instances
        .iter()
        .for_each(|fields| write_fields(out, fields));
}

/// `SENTINEL MASTERS`, `SENTINEL PRIMARIES`.
pub(crate) fn masters(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    let now = s.now;
    let primaries = sentinel(s)?.primaries(now);
    write_instances(&mut s.session.out, &primaries);
    Ok(())
}

/// `SENTINEL MASTER name`, `SENTINEL PRIMARY name`.
pub(crate) fn master(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let now = s.now;
    let primary = sentinel(s)?.primary(now, args[2])?;
    write_fields(&mut s.session.out, &primary);
    Ok(())
}

/// `SENTINEL REPLICAS name`, `SENTINEL SLAVES name`.
pub(crate) fn replicas(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let now = s.now;
    let replicas = sentinel(s)?.replicas(now, args[2])?;
    write_instances(&mut s.session.out, &replicas);
    Ok(())
}

/// `SENTINEL SENTINELS name`.
pub(crate) fn sentinels(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let now = s.now;
    let sentinels = sentinel(s)?.sentinels(now, args[2])?;
    write_instances(&mut s.session.out, &sentinels);
    Ok(())
}

/// `SENTINEL MYID`.
pub(crate) fn myid(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    let id = String::from(sentinel(s)?.id());
    s.session.out.bulk(id.as_bytes());
    Ok(())
}

/// `SENTINEL GET-MASTER-ADDR-BY-NAME name`, `SENTINEL GET-PRIMARY-ADDR-BY-NAME name`.
pub(crate) fn get_master_addr_by_name(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let sentinel = s.state.sentinel.as_deref().ok_or(NOT_A_SENTINEL)?;
    let out = &mut s.session.out;
    match sentinel.primary_address(args[2]) {
        None => out.null_array(),
        Some((host, port)) => {
            out.array(2);
            out.bulk(host.as_bytes());
            out.bulk_int(port.into());
        }
    }
    Ok(())
}

/// `SENTINEL IS-MASTER-DOWN-BY-ADDR ip port epoch runid`, sent by other sentinels: whether the primary is down, and our
/// vote. That is saved before it is sent, if the file can be written.
pub(crate) fn is_master_down_by_addr(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let (now, port, epoch) = (s.now, integer(args[3])?, integer(args[4])?);
    let text = String::from_utf8_lossy;
    let (host, candidate) = (text(args[2]), text(args[5]));
    let opinion = sentinel(s)?.opinion(now, &host, port, epoch, &candidate)?;
    let down = u8::from(opinion.down);
    let reply = match &opinion.vote {
        Some((leader, epoch)) => {
            format!(
                "*3\r\n:{down}\r\n${}\r\n{leader}\r\n:{epoch}\r\n",
                leader.len()
            )
        }
        None => format!(
            "*3\r\n:{down}\r\n$1\r\n*\r\n:{}\r\n",
            opinion.forgotten_epoch
        ),
    };
    reply_when_saved(s, opinion.version, reply.as_bytes(), reply.as_bytes());
    Ok(())
}

/// `SENTINEL CKQUORUM name`.
pub(crate) fn ckquorum(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let sentinel = sentinel(s)?;
    let usable = sentinel.check_votes(args[2])?;
    let warning = sentinel.save_error().map_or_else(String::new, |why| {
        let why = one_line(why);
        format!(". WARNING: this Sentinel cannot save its configuration: {why}")
    });
    s.session.out.simple(&(enough_votes(usable) + &warning));
    Ok(())
}

/// The reply to CKQUORUM if all is well.
pub(crate) fn enough_votes(usable: usize) -> String {
    format!("OK {usable} usable Sentinels. Quorum and failover authorization can be reached")
}

/// `SENTINEL RESET pattern`.
pub(crate) fn reset(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let now = s.now;
    let count = sentinel(s)?.reset(now, args[2]);
    s.session.out.int(count as i64);
    Ok(())
}

/// `SENTINEL FAILOVER name [COORDINATED | FORCE]`. COORDINATED is Valkey's, FORCE is Reprise's.
pub(crate) fn failover(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let now = s.now;
    let order = failover_order(args)?;
    sentinel(s)?.fail_over(now, args[2], order)?;
    s.session.out.ok();
    Ok(())
}

/// Parses the option of `SENTINEL FAILOVER`.
pub(crate) fn failover_order(args: &[&[u8]]) -> Result<Order, CommandError> {
    match args {
        [_, _, _] => Ok(Order::Plain),
        [_, _, _, word] if word.eq_ignore_ascii_case(b"coordinated") => Ok(Order::Coordinated),
        [_, _, _, word] if word.eq_ignore_ascii_case(b"force") => Ok(Order::Force),
        [_, _, _, _] => Err(CommandError::SYNTAX),
        _ => Err(CommandError::fixed(
            "ERR wrong number of arguments for 'sentinel|failover' command",
        )),
    }
}

/// `SENTINEL MONITOR name ip port quorum`.
pub(crate) fn monitor(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let now = s.now;
    let quorum = parse_i64(args[5]).ok_or(CommandError::fixed("ERR Invalid quorum"))?;
    let port = parse_i64(args[4]).ok_or(CommandError::fixed("ERR Invalid port"))?;
    sentinel(s)?.monitor(now, args[2], args[3], port, quorum)?;
    ok_when_saved(s)
}

/// `SENTINEL REMOVE name`.
pub(crate) fn remove(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let now = s.now;
    sentinel(s)?.remove(now, args[2])?;
    ok_when_saved(s)
}

/// `SENTINEL FLUSHCONFIG`.
pub(crate) fn flushconfig(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    let now = s.now;
    sentinel(s)?.flush(now);
    ok_when_saved(s)
}

/// `SENTINEL SET name option value [option value …]`.
pub(crate) fn set(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let now = s.now;
    sentinel(s)?.set(now, args[2], &args[3..])?;
    ok_when_saved(s)
}

/// `SENTINEL CONFIG GET option [option …]`, `SENTINEL CONFIG SET option value [option value …]`.
pub(crate) fn config(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let is = |name: &[u8]| args[2].eq_ignore_ascii_case(name);
    if is(b"get") {
        let level = crate::features::monitoring::commands::info::directive_value(
            &s.state.config,
            b"loglevel",
        );
        let found = sentinel(s)?.config_get(&args[3..], &level);
        let out = &mut s.session.out;
        out.map(found.len());
        for (name, value) in found {
            out.bulk(name.as_bytes());
            out.bulk(&value);
        }
        return Ok(());
    }
    if !is(b"set") || args.len() < 5 {
        return Err(CommandError::fixed(
            "ERR Only SENTINEL CONFIG GET <param> [<param> <param> ...] / SET <param> <value> [<param> <value> ...] are \
             supported.",
        ));
    }
    let now = s.now;
    let log_level = sentinel(s)?.config_set(now, &args[3..])?;
    if let Some(level) = log_level {
        let pairs: [(&[u8], &[u8]); 1] = [(b"loglevel", level.as_bytes())];
        let changed = s.state.config.set_many(&pairs, Access::default());
        let changed = changed.map_err(|error| CommandError::text(error.reply()))?;
        apply_changes(s.state, Some(&mut *s.session), changed, None);
    }
    ok_when_saved(s)
}

/// `SENTINEL INFO-CACHE name [name …]`.
pub(crate) fn info_cache(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let sentinel = s.state.sentinel.as_deref().ok_or(NOT_A_SENTINEL)?;
    let groups = sentinel.cached_info(s.now, &args[2..]);
    let out = &mut s.session.out;
    out.array(groups.len() * 2);
    for (name, servers) in groups {
        out.bulk(name.as_bytes());
        out.array(servers.len());
        for (age_ms, info) in servers {
            out.array(2);
            out.int(age_ms as i64);
            match info {
                Some(info) => out.bulk(&info),
                None => out.null(),
            }
        }
    }
    Ok(())
}

/// `SENTINEL PENDING-SCRIPTS`.
pub(crate) fn pending_scripts(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    let sentinel = s.state.sentinel.as_deref().ok_or(NOT_A_SENTINEL)?;
    let (now_ms, out) = (s.now.mono_ms(), &mut s.session.out);
    let programs = sentinel.pending_programs();
    out.array(programs.len());
    for program in programs {
        out.map(5);
        out.bulk(b"argv");
        out.array(program.words.len());
        (program.words.iter()).for_each(|word| out.bulk(word.as_bytes()));
        let (flags, time, ms): (&[u8], &[u8], _) = match program.running {
            true => (
                b"running",
                b"run-time",
                now_ms.saturating_sub(program.at_ms),
            ),
            false => (
                b"scheduled",
                b"run-delay",
                program.at_ms.saturating_sub(now_ms),
            ),
        };
        out.bulk(b"flags");
        out.bulk(flags);
        out.bulk(b"pid");
        out.bulk_int(program.process_id.into());
        out.bulk(time);
        out.bulk_int(ms as i64);
        out.bulk(b"retry-num");
        out.bulk_int(program.tries.into());
    }
    Ok(())
}

/// `SENTINEL SIMULATE-FAILURE mode [mode …]`.
pub(crate) fn simulate_failure(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let mut simulated = Simulated::default();
    for mode in &args[2..] {
        match mode.to_ascii_lowercase().as_slice() {
            b"crash-after-election" => simulated.after_election = true,
            b"crash-after-promotion" => simulated.after_promotion = true,
            b"help" => {
                s.session.out.array(2);
                s.session.out.bulk(b"crash-after-election");
                s.session.out.bulk(b"crash-after-promotion");
                return Ok(());
            }
            _ => {
                return Err(CommandError::fixed(
                    "ERR Unknown failure simulation specified",
                ));
            }
        }
    }
    sentinel(s)?.simulate(simulated);
    s.session.out.ok();
    Ok(())
}

/// `SENTINEL DEBUG [period milliseconds …]`.
pub(crate) fn debug(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let sentinel = sentinel(s)?;
    if args.len() > 2 {
        sentinel.set_periods(&args[2..])?;
        s.session.out.ok();
        return Ok(());
    }
    let periods = sentinel.periods();
    let out = &mut s.session.out;
    out.map(periods.len());
    for (name, ms) in periods {
        out.bulk(name.as_bytes());
        out.bulk_int(ms as i64);
    }
    Ok(())
}

/// `PUBLISH channel message` in Sentinel mode: a hello message of another sentinel.
///
/// A stranger's message is dropped without an error: a sentinel behind NAT looks like one, and would repeat it at once. Its
/// messages also come through the servers.
pub(crate) fn publish(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let now = s.now;
    if !sentinel_gate::is_stranger(&Strangers!(s.state), s.session) {
        sentinel(s)?.publish(now, args[1], args[2])?;
    }
    s.session.out.int(1);
    Ok(())
}

/// `ROLE` in Sentinel mode: the names of the groups.
pub(crate) fn role(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    let sentinel = s.state.sentinel.as_deref().ok_or(NOT_A_SENTINEL)?;
    let (names, out) = (sentinel.names(), &mut s.session.out);
    out.array(2);
    out.bulk(b"sentinel");
    out.array(names.len());
    names.for_each(|name| out.bulk(name.as_bytes()));
    Ok(())
}

/// The section of INFO.
pub(crate) fn info(sentinel: Option<&Sentinel>, now: Now, out: &mut Fields) {
    let Some(sentinel) = sentinel else {
        return;
    };
    let summary = sentinel.summary(now);
    info_fields!(out;
        "sentinel_masters": sentinel.names().len();
        "sentinel_tilt": summary.tilt_s.is_some();
        "sentinel_tilt_since_seconds": summary.tilt_s.map_or(-1, |seconds| seconds as i64);
        "sentinel_running_scripts": summary.running_programs;
        "sentinel_scripts_queue_length": summary.programs;
        "sentinel_simulate_failure_flags": summary.simulated;
    );
    for (n, line) in sentinel.status_lines().enumerate() {
        out.add_about("master{}", n, line);
    }
    info_fields!(out;
        "sentinel_total_tilt": summary.tilts;
        "sentinel_config_save_status": Value::ok_or_err(sentinel.save_error().is_none());
    );
}

/// `SENTINEL HELP`.
pub(crate) fn help(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    write_help(&mut s.session.out, "SENTINEL", HELP);
    Ok(())
}

const HELP: &[&str] = &[
    "CKQUORUM <master-name>",
    "    Check if the current Sentinel configuration is able to reach the quorum",
    "    needed to failover a master and the majority needed to authorize the",
    "    failover.",
    "CONFIG SET param value [param value ...]",
    "    Set a global Sentinel configuration parameter.",
    "CONFIG GET <param> [param param param ...]",
    "    Get global Sentinel configuration parameter.",
    "DEBUG [<param> <value> ...]",
    "    Show a list of configurable time parameters and their values (milliseconds).",
    "    Or update current configurable parameters values (one or more).",
    "GET-MASTER-ADDR-BY-NAME <master-name>",
    "    Return the ip and port number of the master with that name.",
    "FAILOVER <master-name>",
    "    Manually failover a master node without asking for agreement from other",
    "    Sentinels",
    "FLUSHCONFIG",
    "    Force Sentinel to rewrite its configuration on disk, including the current",
    "    Sentinel state.",
    "INFO-CACHE <master-name>",
    "    Return last cached INFO output from masters and all its replicas.",
    "IS-MASTER-DOWN-BY-ADDR <ip> <port> <current-epoch> <runid>",
    "    Check if the master specified by ip:port is down from current Sentinel's",
    "    point of view.",
    "MASTER <master-name>",
    "    Show the state and info of the specified master.",
    "MASTERS",
    "    Show a list of monitored masters and their state.",
    "MONITOR <name> <ip> <port> <quorum>",
    "    Start monitoring a new master with the specified name, ip, port and quorum.",
    "MYID",
    "    Return the ID of the Sentinel instance.",
    "PENDING-SCRIPTS",
    "    Get pending scripts information.",
    "REMOVE <master-name>",
    "    Remove master from Sentinel's monitor list.",
    "REPLICAS <master-name>",
    "    Show a list of replicas for this master and their state.",
    "RESET <pattern>",
    "    Reset masters for specific master name matching this pattern.",
    "SENTINELS <master-name>",
    "    Show a list of Sentinel instances for this master and their state.",
    "SET <master-name> <option> <value> [<option> <value> ...]",
    "    Set configuration parameters for certain masters.",
    "SIMULATE-FAILURE [CRASH-AFTER-ELECTION] [CRASH-AFTER-PROMOTION] [HELP]",
    "    Simulate a Sentinel crash.",
];
