//! Steps through the keys with SCAN, until their end or Ctrl-C.

use crate::cli::arguments::Invocation;
use crate::cli::failure::{Failure, Result};
use crate::cli::interrupt::Interrupt;
use crate::cli::quoting;
use crate::cli::words::{self, Word};
use crate::connection::{Connection, Error};
use crate::resp::Value;
use std::time::Duration;

/// A survey pauses for `-i` after this many steps.
pub(crate) const SURVEY_STEPS_PER_PAUSE: u64 = 100;

/// See the module.
pub(crate) struct Scanner {
    /// Between steps, it is free for questions about the keys.
    pub connection: Connection,
    /// Where the next step begins; 0 at the start and at the end.
    pub cursor: u64,
    /// What follows the cursor in the command.
    filter: Vec<Word>,
    steps: u64,
    steps_per_pause: u64,
    pause: Duration,
    interrupt: Interrupt,
}

impl Scanner {
    /// Connects, and catches Ctrl-C.
    pub(crate) fn connect(invocation: &Invocation, steps_per_pause: u64) -> Result<Scanner> {
        let options = &invocation.options.keys;
        let pattern = match (&options.pattern, &options.quoted_pattern) {
            (_, Some(quoted)) => Some(
                quoting::unquote(quoted.as_encoded_bytes())
                    .ok_or("Invalid quoted string specified for --quoted-pattern.")?,
            ),
            (plain, None) => plain.as_ref().map(|text| text.as_encoded_bytes().to_vec()),
        };
        let mut filter = pattern.map_or(Vec::new(), |glob| vec![b"MATCH".to_vec(), glob]);
        filter.extend([b"COUNT".to_vec(), options.count.to_string().into_bytes()]);
        Ok(Scanner {
            connection: Connection::session(&invocation.target)?,
            cursor: 0,
            filter,
            steps: 0,
            steps_per_pause,
            pause: invocation.options.commands.interval().unwrap_or_default(),
            interrupt: Interrupt::catch()?,
        })
    }

    /// Makes a replica in a cluster answer questions about its keys, and returns the number of keys.
    pub(crate) fn begin_survey(&mut self) -> Result<u64> {
        let size = self.connection.query(&["DBSIZE"]);
        let size = size.map_err(Failure::refused("Couldn't determine DBSIZE"))?;
        let size = size.integer().and_then(|size| size.try_into().ok());
        // If READONLY is refused but needed, the questions about the keys will fail.
        match self.connection.query(&["READONLY"]) {
            Ok(_) | Err(Error::Server(_)) => Ok(size.ok_or("Non INTEGER response from DBSIZE!")?),
            Err(error) => Err(error.into()),
        }
    }

    /// The keys of the next step, which may be none.
    pub(crate) fn next_keys(&mut self) -> Result<Option<Vec<Word>>> {
        if self.steps > 0 {
            if self.cursor != 0 && self.steps.is_multiple_of(self.steps_per_pause) {
                self.interrupt.sleep(self.pause);
            }
            if self.cursor == 0 || self.interrupt.is_pending() {
                return Ok(None);
            }
        }
        let mut command = vec![b"SCAN".to_vec(), self.cursor.to_string().into_bytes()];
        command.extend_from_slice(&self.filter);
        let reply = (self.connection.query(&command)).map_err(Failure::refused("SCAN error"))?;
        let (cursor, keys) =
            parse(&reply).ok_or("SCAN error: the reply is not a cursor and keys")?;
        self.cursor = cursor;
        self.steps += 1;
        Ok(Some(keys))
    }
}

fn parse(reply: &Value) -> Option<(u64, Vec<Word>)> {
    let [cursor, keys] = reply.items()? else {
        return None;
    };
    let keys = keys.items()?.iter().map(|key| Some(key.bytes()?.to_vec()));
    Some((
        words::number(cursor.bytes()?)?,
        keys.collect::<Option<_>>()?,
    ))
}
