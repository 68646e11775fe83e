//! HOTKEYS: the commands that start, stop and show [a session](crate::features::monitoring::state::hotkeys).

use alloc::boxed::Box;
use alloc::vec::Vec;

use crate::cluster::Cluster;
use crate::data::error::{CommandError, Outcome};
use crate::data::help::write_help;
use crate::data::string::integer;
use crate::executor::server_state::{Process, Server};
use crate::features::monitoring::state::hot_windows::{HotKey, HotWindows};
use crate::features::monitoring::state::hotkeys::{Counters, Hotkeys, Options, Usage};
use crate::resp::Output;
use crate::value::slot::SLOTS;

fn cpu(process: &Process) -> (f64, f64) {
    let report = &process.memory_report;
    (report.cpu_user, report.cpu_sys)
}

/// `HOTKEYS START METRICS count [CPU] [NET] [COUNT k] [DURATION seconds] [SAMPLE ratio] [SLOTS count slot [slot …]]`.
/// <https://redis.io/commands/hotkeys-start/>
pub(crate) fn start(s: &mut Server<'_>, args: &[&[u8]]) -> Outcome {
    let now = s.now;
    if (s.state.logs.hotkeys.as_ref()).is_some_and(|session| session.is_active(now)) {
        return Err(CommandError::fixed(
            "ERR hotkey tracking session already in progress",
        ));
    }
    let options = parse(s.state.cluster.as_deref(), &args[2..])?;
    s.state.logs.hotkeys = Some(Box::new(Hotkeys {
        options,
        started: now,
        stopped: None,
        cpu_from: cpu(&s.state.process),
        cpu_to: None,
        commands: 0,
        all: Usage::default(),
        in_slots: Usage::default(),
        sampled: Usage::default(),
        by_time: Counters::default(),
        by_bytes: Counters::default(),
    }));
    s.state.logs.counts_keys = true;
    s.session.out.ok();
    Ok(())
}

fn is(word: &[u8], name: &str) -> bool {
    word.eq_ignore_ascii_case(name.as_bytes())
}

/// A number within these bounds, or the error.
fn number(word: &[u8], min: i64, max: i64, error: &'static str) -> Result<u64, CommandError> {
    let found = integer(word).ok().filter(|n| (min..=max).contains(n));
    Ok(found.ok_or(CommandError::fixed(error))? as u64)
}

fn parse(cluster: Option<&Cluster>, args: &[&[u8]]) -> Result<Options, CommandError> {
    const MISSING: CommandError = CommandError::fixed("ERR METRICS parameter is required");
    let [word, metrics, rest @ ..] = args else {
        return Err(MISSING);
    };
    if !is(word, "metrics") {
        return Err(MISSING);
    }
    let metrics = number(metrics, 1, 2, "ERR METRICS count must be > 0 and <= 2")? as usize;
    let mut options = Options {
        cpu: false,
        net: false,
        count: 10,
        duration_s: None,
        sample: 1,
        slots: Vec::new(),
    };
    if rest.len() < metrics {
        return Err(CommandError::fixed(
            "ERR METRICS count does not match number of metric types provided",
        ));
    }
    let (names, mut rest) = rest.split_at(metrics);
    for name in names {
        let (chosen, twice) = if is(name, "cpu") {
            (&mut options.cpu, "ERR METRICS CPU defined more than once!")
        } else if is(name, "net") {
            (&mut options.net, "ERR METRICS NET defined more than once!")
        } else {
            return Err(CommandError::fixed(
                "ERR METRICS no valid metrics passed. Supported: CPU|NET",
            ));
        };
        if core::mem::replace(chosen, true) {
            return Err(CommandError::fixed(twice));
        }
    }
    while let [word, value, after @ ..] = rest {
        rest = after;
        if is(word, "count") {
            let error = "ERR COUNT must be between 1 and 64";
            options.count = number(value, 1, 64, error)? as usize;
        } else if is(word, "duration") {
            let error = "ERR DURATION must be between 1 and 1000000";
            options.duration_s = Some(number(value, 1, 1_000_000, error)?);
        } else if is(word, "sample") {
            let error = "ERR SAMPLE ratio must be positive";
            options.sample = number(value, 1, i64::MAX, error)?;
        } else if is(word, "slots") {
            rest = parse_slots(cluster, value, after, &mut options.slots)?;
        } else {
            return Err(CommandError::SYNTAX);
        }
    }
    match rest {
        [] => Ok(options),
        _ => Err(CommandError::SYNTAX),
    }
}

/// Parses the slots after SLOTS; returns the words after them.
fn parse_slots<'a>(
    cluster: Option<&Cluster>,
    count: &[u8],
    rest: &'a [&'a [u8]],
    slots: &mut Vec<u16>,
) -> Result<&'a [&'a [u8]], CommandError> {
    let cluster = cluster.ok_or(CommandError::fixed(
        "ERR SLOTS parameter cannot be used in non-cluster mode",
    ))?;
    let error = "ERR SLOTS count must be between 1 and 16384";
    let count = number(count, 1, SLOTS.into(), error)? as usize;
    if rest.len() < count {
        return Err(CommandError::fixed("ERR not enough slot numbers provided"));
    }
    let (numbers, rest) = rest.split_at(count);
    for word in numbers {
        let last = i64::from(SLOTS) - 1;
        let slot = number(word, 0, last, "ERR Invalid or out of range slot")? as u16;
        if !cluster.nodes().me().slots.contains(slot) {
            let text = alloc::format!("ERR slot {slot} not handled by this node");
            return Err(CommandError::text(text.into_bytes()));
        }
        match slots.binary_search(&slot) {
            Ok(_) => return Err(CommandError::fixed("ERR duplicate slot number")),
            Err(place) => slots.insert(place, slot),
        }
    }
    Ok(rest)
}

/// `HOTKEYS STOP`: null if no session is running. <https://redis.io/commands/hotkeys-stop/>
pub(crate) fn stop(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    let (now, cpu) = (s.now, cpu(&s.state.process));
    match &mut s.state.logs.hotkeys {
        Some(session) if session.is_active(now) => {
            session.stopped = Some(now);
            session.cpu_to = Some(cpu);
            s.state.logs.counts_keys = false;
            s.session.out.ok();
        }
        _ => s.session.out.null(),
    }
    Ok(())
}

/// `HOTKEYS RESET`. <https://redis.io/commands/hotkeys-reset/>
pub(crate) fn reset(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    let now = s.now;
    if (s.state.logs.hotkeys.as_ref()).is_some_and(|session| session.is_active(now)) {
        return Err(CommandError::fixed(
            "ERR hotkey tracking session in progress, stop tracking first",
        ));
    }
    s.state.logs.hotkeys = None;
    s.state.logs.hot_windows = HotWindows::default();
    s.session.out.ok();
    Ok(())
}

fn write_hot_keys(out: &mut Output, keys: &[HotKey<'_>]) {
    out.array(keys.len());
    for hot in keys {
        out.map(3);
        out.bulk(b"key");
        out.bulk(hot.key);
        out.bulk(b"db");
        out.int(hot.db.into());
        out.bulk(b"qps");
        out.int(hot.per_second as i64);
    }
}

/// `HOTKEYS GET`: the result of a session or, without one, that of `hotkeys-top-k`. <https://redis.io/commands/hotkeys-get/>
pub(crate) fn get(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    let (now, cpu) = (s.now, cpu(&s.state.process));
    if let Some(session) = &mut s.state.logs.hotkeys
        && !session.is_active(now)
    {
        session.cpu_to.get_or_insert(cpu);
    }
    let out = &mut s.session.out;
    let Some(session) = &s.state.logs.hotkeys else {
        match s.state.config.hotkeys_top_k {
            0 => out.null(),
            _ => write_hot_keys(out, &s.state.logs.hot_windows.top(&s.state.config, now)),
        }
        return Ok(());
    };
    let options = &session.options;
    let has_slots = !options.slots.is_empty();
    let has_samples = has_slots && options.sample > 1;
    let end_us = session.end(now).unwrap_or(now.mono_us);
    let cpu_to = session.cpu_to.unwrap_or(cpu);
    let milliseconds = |from: f64, to: f64| ((to - from).max(0.0) * 1000.0) as u64;
    // Name, whether it is shown, value.
    let before = [
        ("tracking-active", true, u64::from(session.is_active(now))),
        ("sample-ratio", true, options.sample),
    ];
    let after = [
        (
            "sampled-commands-selected-slots-us",
            has_samples,
            session.sampled.micros,
        ),
        (
            "all-commands-selected-slots-us",
            has_slots,
            session.in_slots.micros,
        ),
        ("all-commands-all-slots-us", true, session.all.micros),
        (
            "net-bytes-sampled-commands-selected-slots",
            has_samples,
            session.sampled.bytes,
        ),
        (
            "net-bytes-all-commands-selected-slots",
            has_slots,
            session.in_slots.bytes,
        ),
        ("net-bytes-all-commands-all-slots", true, session.all.bytes),
        (
            "collection-start-time-unix-ms",
            true,
            session.started.unix_us / 1000,
        ),
        (
            "collection-duration-ms",
            true,
            end_us.saturating_sub(session.started.mono_us) / 1000,
        ),
        (
            "total-cpu-time-user-ms",
            options.cpu,
            milliseconds(session.cpu_from.0, cpu_to.0),
        ),
        (
            "total-cpu-time-sys-ms",
            options.cpu,
            milliseconds(session.cpu_from.1, cpu_to.1),
        ),
        ("total-net-bytes", options.net, session.sampled.bytes),
    ];
    let lists = [
        ("by-cpu-time-us", options.cpu, &session.by_time),
        ("by-net-bytes", options.net, &session.by_bytes),
    ];
    let shown = after.iter().filter(|field| field.1).count();
    let lists = || lists.iter().filter(|list| list.1);
    out.array(1);
    out.map(before.len() + 1 + shown + lists().count());
    write_fields(out, &before);
    out.bulk(b"selected-slots");
    write_slots(
        out,
        &selected_slots(s.state.cluster.as_deref(), &options.slots),
    );
    write_fields(out, &after);
    for (name, _, counters) in lists() {
        out.bulk(name.as_bytes());
        let top = counters.top(options.count);
        out.array(top.len() * 2);
        for (key, sum) in top {
            out.bulk(key);
            out.int(sum as i64);
        }
    }
    Ok(())
}

fn write_fields(out: &mut Output, fields: &[(&str, bool, u64)]) {
    for (name, _, value) in fields.iter().filter(|field| field.1) {
        out.bulk(name.as_bytes());
        out.int(*value as i64);
    }
}

/// The slots whose keys are counted, as ranges: those chosen, or all of this server.
fn selected_slots(cluster: Option<&Cluster>, chosen: &[u16]) -> Vec<(u16, u16)> {
    if chosen.is_empty() {
        return match cluster {
            Some(cluster) => cluster.nodes().me().slots.ranges(),
            None => Vec::from([(0, SLOTS - 1)]),
        };
    }
    let mut ranges: Vec<(u16, u16)> = Vec::new();
    for &slot in chosen {
        match ranges.last_mut() {
            Some((_, last)) if *last + 1 == slot => *last = slot,
            _ => ranges.push((slot, slot)),
        }
    }
    ranges
}

fn write_slots(out: &mut Output, ranges: &[(u16, u16)]) {
    out.array(ranges.len());
    for &(first, last) in ranges {
        out.array(1 + usize::from(first != last));
        out.int(first.into());
        if first != last {
            out.int(last.into());
        }
    }
}

/// `HOTKEYS HELP`. <https://redis.io/commands/hotkeys-help/>
pub(crate) fn help(s: &mut Server<'_>, _: &[&[u8]]) -> Outcome {
    write_help(&mut s.session.out, "HOTKEYS", HELP);
    Ok(())
}

const HELP: &[&str] = &[
    "START <METRICS count [CPU] [NET]> [COUNT k] [DURATION duration] [SAMPLE ratio] [SLOTS count slot...]",
    "    Start to count the use of keys.",
    "    * METRICS count [CPU] [NET]",
    "        What to count, and how many of these follow:",
    "        - CPU: the time of commands on a key",
    "        - NET: the bytes of their requests and replies",
    "    * COUNT k",
    "        How many keys GET shows. Default: 10",
    "    * DURATION duration",
    "        Stop after this many seconds. Default: only STOP ends it",
    "    * SAMPLE ratio",
    "        Count one of this many commands. Default: 1",
    "    * SLOTS count slot...",
    "        Count only keys of these slots, in a cluster. Default: all slots",
    "STOP",
    "    Stop counting. GET still shows the result.",
    "GET",
    "    Show the keys that were used most.",
    "RESET",
    "    Forget the result. Counting must have been stopped.",
];
