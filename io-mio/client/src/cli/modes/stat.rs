//! `--stat`: a line of figures from INFO for each interval.

use super::sampler::Sampler;
use crate::cli::failure::Result;
use crate::cli::{format, output};
use crate::resp::Value;
use crate::target::Target;
use std::thread;
use std::time::Duration;

const HEADING: &str = "\
------- data ------ --------------------- load -------------------- - child -
keys       mem      clients blocked requests            connections          ";
const LINES_PER_HEADING: u64 = 20;

/// Runs for ever.
pub(crate) fn run(target: &Target, interval: Option<Duration>) -> Result {
    let mut sampler = Sampler::connect(target)?;
    let mut requests_before = None;
    for count in 0.. {
        let info = match sampler.ask("INFO")? {
            Value::Error(text) => {
                return Err(format!("ERROR: {}", String::from_utf8_lossy(&text)).into());
            }
            reply => reply.text().ok_or("ERROR: the reply to INFO is no text")?,
        };
        if count % LINES_PER_HEADING == 0 {
            output::print_line(HEADING)?;
        }
        let requests = field(&info, "total_commands_processed");
        let growth = requests.saturating_sub(requests_before.replace(requests).unwrap_or(requests));
        output::print_line(format!(
            "{:<11}{:<8} {:<8}{:<8}{:<19} {:<12}{}",
            keys(&info),
            format::size(field(&info, "used_memory")),
            field(&info, "connected_clients"),
            field(&info, "blocked_clients"),
            format!("{requests} (+{growth})"),
            field(&info, "total_connections_received"),
            activity(&info),
        ))?;
        thread::sleep(interval.unwrap_or(Duration::from_secs(1)));
    }
    Ok(())
}

/// Zero if it is missing, as most are on a sentinel.
fn field(info: &str, name: &str) -> u64 {
    let mut fields = info.lines().filter_map(|line| line.split_once(':'));
    let found = fields.find(|(known, _)| *known == name);
    found.and_then(|(_, value)| value.parse().ok()).unwrap_or(0)
}

/// The sum over the lines `db0:keys=3,expires=…`.
fn keys(info: &str) -> u64 {
    let count = |line: &str| {
        let (_, rest) = line.strip_prefix("db")?.split_once(":keys=")?;
        rest.split(',').next()?.parse().ok()
    };
    info.lines().filter_map(count).fold(0, u64::saturating_add)
}

fn activity(info: &str) -> String {
    let kinds = [
        ("rdb_bgsave_in_progress", "SAVE"),
        ("aof_rewrite_in_progress", "AOF"),
        ("loading", "LOAD"),
    ];
    let running = kinds.iter().filter(|(name, _)| field(info, name) != 0);
    running
        .map(|(_, label)| *label)
        .collect::<Vec<_>>()
        .join("+")
}
