//! A connection for the modes that watch a server for a long time, and outlast its restarts.

use crate::cli::failure::Result;
use crate::cli::output;
use crate::connection::{Connection, Error};
use crate::resp::Value;
use crate::target::Target;
use std::thread;
use std::time::{Duration, Instant};

const RETRY_PAUSE: Duration = Duration::from_secs(1);
const PING_PAUSE: Duration = Duration::from_millis(10);
const ERASE: &str = "\r\x1b[0K";

/// See the module.
pub(crate) struct Sampler<'a> {
    target: &'a Target,
    connection: Connection,
}

impl Sampler<'_> {
    /// The first connection must succeed.
    pub(crate) fn connect(target: &Target) -> Result<Sampler<'_>> {
        let connection = Connection::session(target)?;
        Ok(Sampler { target, connection })
    }

    /// The reply to a command, which may be an error. Connects again until there is one.
    pub(crate) fn ask(&mut self, command: &str) -> Result<Value> {
        loop {
            self.connection.send(&[command]);
            match self.connection.receive() {
                Err(Error::Closed | Error::Io(_)) => self.reconnect()?,
                other => return Ok(other?),
            }
        }
    }

    /// After a short pause, the time that a PING takes.
    pub(crate) fn time_ping(&mut self) -> Result<Duration> {
        thread::sleep(PING_PAUSE);
        let start = Instant::now();
        self.ask("PING")?;
        Ok(start.elapsed())
    }

    fn reconnect(&mut self) -> Result {
        for attempt in 1_u64.. {
            output::print(format!("{ERASE}Reconnecting... {attempt}\r"))?;
            thread::sleep(RETRY_PAUSE);
            match Connection::session(self.target) {
                Ok(connection) => {
                    self.connection = connection;
                    break;
                }
                Err(Error::Connect { .. } | Error::Closed | Error::Io(_)) => {}
                Err(error) => return Err(error.into()),
            }
        }
        output::print(ERASE)
    }
}
