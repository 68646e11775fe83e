//! The demo's application: a shop's visitors, some hundred commands a second.
//!
//! It only reads the sample data, and writes under `live:`. So an undo brings back all of the sample.

use super::sample::{CUSTOMERS, PRODUCTS};
use super::{connect, reply_within};
use crate::connection::Error;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

const PAUSE: Duration = Duration::from_millis(25);

/// Longer than a server lets a command wait for a leader.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Uses one server until it fails, and then the next.
pub(crate) fn run(ports: [u16; 3], stop: &AtomicBool) {
    for port in ports.into_iter().cycle() {
        if visit(port, stop).is_ok() || stop.load(Ordering::Relaxed) {
            return;
        }
        thread::sleep(PAUSE);
    }
}

fn visit(port: u16, stop: &AtomicBool) -> Result<(), Error> {
    let mut connection = connect(port, "shop")?;
    while !stop.load(Ordering::Relaxed) {
        // Low numbers are popular.
        let popular = |count: u32| fastrand::u32(1..=fastrand::u32(1..=count));
        let (customer, product) = (popular(CUSTOMERS), popular(PRODUCTS));
        let commands = [
            format!("HGETALL customer:{customer}"),
            format!("JSON.GET product:{product}"),
            format!("GET price:{product}"),
            format!("GET live:session:{customer}"),
            format!("SET live:session:{customer} product:{product} EX 10"),
            format!("ZINCRBY live:views 1 product:{product}"),
            "INCR live:visits".into(),
        ];
        for command in &commands {
            connection.send(&Vec::from_iter(command.split(' ')));
        }
        for _ in &commands {
            // An error reply is no reason to stop: the user may have changed any key.
            reply_within(&mut connection, TIMEOUT)?;
        }
        thread::sleep(PAUSE);
    }
    Ok(())
}
