//! `--check-system`: checks the settings of the operating system that make a server slow or unreliable.

use crate::sys;
use std::fs;
use std::io::{self, Write};

const CLOCK_SOURCE: &str = "/sys/devices/system/clocksource/clocksource0/current_clocksource";
const HUGE_PAGES: &str = "/sys/kernel/mm/transparent_hugepage/enabled";
const OVERCOMMIT: &str = "/proc/sys/vm/overcommit_memory";
const BACKLOG: &str = "/proc/sys/net/core/somaxconn";

/// A check returns what is wrong and what to do.
type Check = fn() -> Option<String>;

/// Names as in Redis, for those that it has.
const CHECKS: [(&str, Check); 5] = [
    ("slow-clocksource", slow_clock),
    ("xen-clocksource", || xen_clock(&read(CLOCK_SOURCE))),
    ("overcommit", || overcommit(&read(OVERCOMMIT))),
    ("THP", || huge_pages(&read(HUGE_PAGES))),
    ("tcp-backlog", || backlog(&read(BACKLOG))),
];

/// Runs all checks; returns whether nothing is wrong.
pub(crate) fn run(out: &mut impl Write) -> io::Result<bool> {
    let mut good = true;
    for (name, check) in CHECKS {
        write!(out, "[{name}]...")?;
        match check() {
            None => writeln!(out, "OK")?,
            Some(problem) => {
                good = false;
                writeln!(out, "WARNING:\n{problem}")?;
            }
        }
    }
    Ok(good)
}

/// The text of a file of the system; empty if this system does not have it.
fn read(path: &str) -> String {
    fs::read_to_string(path).unwrap_or_default().trim().into()
}

fn slow_clock() -> Option<String> {
    const READS: u64 = 100_000;
    /// Without a system call it takes about 30.
    const MAX_NS: u64 = 250;
    let start_us = sys::monotonic_us();
    for _ in 0..READS {
        std::hint::black_box(sys::monotonic_us());
    }
    let each_ns = (sys::monotonic_us() - start_us) * 1000 / READS;
    (each_ns > MAX_NS).then(|| {
        format!(
            "Reading the clock takes {each_ns} nanoseconds, and the server reads it for each command. Use another clock \
             source: see /sys/devices/system/clocksource/clocksource0/available_clocksource; 'tsc' is the fastest."
        )
    })
}

fn xen_clock(source: &str) -> Option<String> {
    (source == "xen").then(|| {
        format!("The clock source 'xen' is slow. To use another: echo tsc > {CLOCK_SOURCE}")
    })
}

fn overcommit(mode: &str) -> Option<String> {
    (mode == "2").then(|| {
        "The system refuses to reserve more memory than it has (vm.overcommit_memory = 2), so that the server may get \
         none while some is free. To change that: sysctl vm.overcommit_memory=1"
            .into()
    })
}

fn huge_pages(setting: &str) -> Option<String> {
    setting.contains("[always]").then(|| {
        format!(
            "Transparent huge pages are always used, which makes memory use higher for all processes that do not \
             forbid it, as the server does with 'disable-thp yes'. To change that: echo madvise > {HUGE_PAGES}"
        )
    })
}

fn backlog(most: &str) -> Option<String> {
    /// The default of `tcp-backlog`.
    const WANTED: u32 = 511;
    let most: u32 = most.parse().ok()?;
    (most < WANTED).then(|| {
        format!(
            "Only {most} connections can wait to be accepted, fewer than 'tcp-backlog' asks for. To change that: \
             sysctl net.core.somaxconn={WANTED}"
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_are_judged() {
        assert!(xen_clock("xen").is_some() && xen_clock("tsc").is_none());
        assert!(overcommit("2").is_some() && overcommit("0").is_none());
        assert!(huge_pages("[always] madvise never").is_some());
        assert!(huge_pages("always [madvise] never").is_none());
        assert!(backlog("128").is_some() && backlog("4096").is_none() && backlog("").is_none());
    }

    #[test]
    fn every_check_has_a_line() {
        let mut out = Vec::new();
        let good = run(&mut out).unwrap();
        let text = String::from_utf8(out).unwrap();
        assert_eq!(text.matches("]...").count(), CHECKS.len());
        assert_eq!(good, !text.contains("WARNING"));
    }
}
