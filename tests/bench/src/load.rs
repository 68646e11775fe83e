//! Load on the server under test. All of it comes from the generator of `reprise benchmark`.

use crate::Result;
use reprise_client::benchmark::Generator;

/// The generator replaces this by a number of twelve digits in each request.
pub(crate) const RANDOM: &str = "__rand_int__";

/// A generator for a port of this machine, with these options of `reprise benchmark`.
pub(crate) fn generator(port: u16, options: &str) -> Result<Generator> {
    Ok(Generator::new(&format!(
        "-h 127.0.0.1 -p {port} {options}"
    ))?)
}

/// Calls `work` while there are `connections` further connections, each of which has sent this command.
pub(crate) fn with_crowd<T>(
    port: u16,
    connections: usize,
    command: &[&str],
    work: impl FnOnce() -> Result<T>,
) -> Result<T> {
    generator(port, &format!("--fast -c {connections}"))?.hold_during(command, work)?
}
