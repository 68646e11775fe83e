//! `--lru-test`: uses the server as a cache, and prints each second how many reads have found their key.

use crate::cli::failure::Result;
use crate::cli::output;
use crate::connection::Connection;
use crate::resp::Value;
use crate::target::Target;
use std::iter;
use std::time::{Duration, Instant};

const PERIOD: Duration = Duration::from_secs(1);
const PIPELINE: usize = 250;
/// With this power law, a fifth of the keys get four fifths of the requests.
const EXPONENT: f64 = 7.2;

/// Runs for ever, on the keys `lru:1` to `lru:KEYS`.
pub(crate) fn run(target: &Target, keys: u64) -> Result {
    let mut connection = Connection::session(target)?;
    loop {
        let (start, mut hits, mut misses) = (Instant::now(), 0_u64, 0_u64);
        while start.elapsed() < PERIOD {
            write_batch(&mut connection, keys)?;
            (0..PIPELINE).for_each(|_| connection.send(&["GET", &random_key(keys)]));
            for _ in 0..PIPELINE {
                match connection.receive()? {
                    Value::Error(text) => output::warn(text),
                    Value::Null => misses += 1,
                    _ => hits += 1,
                }
            }
        }
        let gets = hits + misses;
        let [hit_share, miss_share] = [hits, misses].map(|n| 100.0 * n as f64 / gets.max(1) as f64);
        output::print_line(format!(
            "{gets} Gets/sec | Hits: {hits} ({hit_share:.2}%) | Misses: {misses} ({miss_share:.2}%)"
        ))?;
    }
}

/// A write that is refused shows as a miss later.
fn write_batch(connection: &mut Connection, keys: u64) -> Result {
    for _ in 0..PIPELINE {
        let value: String = iter::repeat_with(fastrand::alphabetic).take(5).collect();
        connection.send(&["SET", &random_key(keys), &value]);
    }
    for _ in 0..PIPELINE {
        connection.receive()?;
    }
    Ok(())
}

/// Low numbers are the popular ones.
fn random_key(keys: u64) -> String {
    let rank = (1.0 - fastrand::f64().powf(1.0 / EXPONENT)) * keys as f64;
    format!("lru:{}", (rank.ceil() as u64).max(1))
}
