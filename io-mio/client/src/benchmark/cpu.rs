//! The CPU time that a server has used, from INFO.

use super::server::Server;
use crate::connection::Connection;
use std::thread;
use std::time::{Duration, Instant};

/// A figure that stays the same for this long is taken as it is.
const REFRESH_WAIT: Duration = Duration::from_millis(500);
const PAUSE: Duration = Duration::from_millis(10);

/// The seconds of all nodes together, if each tells them.
///
/// Reprise measures them ten times a second, and not when it is asked. Its first answer would lack the end of a test, so
/// this waits until the answer changes, which on Redis it does at once.
pub(crate) fn seconds(server: &Server) -> Option<f64> {
    let mut nodes = Vec::new();
    for node in server.nodes() {
        let mut connection = server.log_in(&node.address).ok()?;
        let first = ask(&mut connection)?;
        nodes.push((connection, first));
    }
    let deadline = Instant::now() + REFRESH_WAIT;
    let fresh = |(mut connection, first)| loop {
        let seconds = ask(&mut connection)?;
        if seconds != first || Instant::now() >= deadline {
            return Some(seconds);
        }
        thread::sleep(PAUSE);
    };
    nodes.into_iter().map(fresh).sum()
}

fn ask(connection: &mut Connection) -> Option<f64> {
    let info = connection.query(&["INFO", "cpu"]).ok()?.text()?;
    let field = |name| -> Option<f64> {
        let value = info.lines().find_map(|line| line.strip_prefix(name))?;
        value.parse().ok()
    };
    Some(field("used_cpu_sys:")? + field("used_cpu_user:")?)
}
