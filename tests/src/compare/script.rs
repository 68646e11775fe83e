//! Scripts of random commands on two connections: mostly valid ones, some with an error.

use super::grammar::{Grammar, Row};
use super::pool::{self, Draw, SHORT_MS};
use crate::resp::quote;
use std::fmt;

/// A sequence of commands that starts with empty databases and new connections.
#[derive(Clone, Debug)]
pub struct Script {
    /// The protocol version for HELLO, 2 or 3.
    pub protocol: u8,
    /// Whether active expiry is off: expired keys remain until a command accesses them.
    pub lazy: bool,
    /// The steps.
    pub steps: Vec<ScriptStep>,
}

/// A step, which is executed on both servers.
#[derive(Clone, Debug)]
pub enum ScriptStep {
    /// Send a command and compare the replies.
    Command {
        /// The connection, 0 or 1.
        conn: usize,
        /// The grammar row from which it was made; empty for none.
        row: String,
        /// All of its words.
        args: Vec<Vec<u8>>,
    },
    /// Compare the content of all databases.
    Audit,
    /// Nothing: the command or audit that was here shows an intended difference.
    Omitted,
    /// Wait until keys with a time to live of `SHORT_MS` have expired.
    Expire,
}

impl fmt::Display for ScriptStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ScriptStep::Command { conn, args, .. } => {
                let plain = |arg: &Vec<u8>| {
                    !arg.is_empty() && arg.iter().all(|b| b.is_ascii_graphic() && *b != b'"')
                };
                let words: Vec<String> = args
                    .iter()
                    .map(|arg| {
                        if plain(arg) {
                            String::from_utf8_lossy(arg).into_owned()
                        } else {
                            quote(arg)
                        }
                    })
                    .collect();
                write!(
                    f,
                    "{}{}",
                    if *conn == 0 {
                        ""
                    } else {
                        "(second connection) "
                    },
                    words.join(" ")
                )
            }
            ScriptStep::Audit => write!(f, "(audit of all keys)"),
            ScriptStep::Omitted => write!(f, "(left out)"),
            ScriptStep::Expire => write!(f, "(wait for short expiries)"),
        }
    }
}

impl Script {
    /// Leaves a step out; with an EXEC, its whole transaction.
    pub(crate) fn omit(&mut self, at: usize) {
        let start = self.multi_of(at).unwrap_or(at);
        self.steps[start..=at].fill(ScriptStep::Omitted);
    }

    /// If this step is an EXEC, has the commands of its transaction executed one by one, and returns true.
    pub(crate) fn take_apart(&mut self, at: usize) -> bool {
        let Some(start) = self.multi_of(at) else {
            return false;
        };
        (self.steps[start], self.steps[at]) = (ScriptStep::Omitted, ScriptStep::Omitted);
        true
    }

    /// The MULTI that belongs to this step, if it is an EXEC.
    fn multi_of(&self, at: usize) -> Option<usize> {
        let sender = |step: &ScriptStep, name: &[u8]| match step {
            ScriptStep::Command { conn, args, .. }
                if args.len() == 1 && args[0].eq_ignore_ascii_case(name) =>
            {
                Some(*conn)
            }
            _ => None,
        };
        let conn = sender(&self.steps[at], b"exec")?;
        self.steps[..at]
            .iter()
            .rposition(|step| sender(step, b"multi") == Some(conn))
    }

    /// Whether keys expire while it runs, at times that differ between the servers.
    pub(crate) fn is_timed(&self) -> bool {
        !self.lazy
            && self.steps.iter().any(|step| match step {
                ScriptStep::Command { args, .. } => {
                    args.iter().any(|arg| arg == SHORT_MS.as_bytes())
                        || args.windows(2).any(|pair| {
                            matches!(&pair[0].to_ascii_uppercase()[..], b"EXAT" | b"PXAT")
                        })
                        || is_brief(args)
                }
                ScriptStep::Audit | ScriptStep::Expire | ScriptStep::Omitted => false,
            })
    }
}

/// Whether a key or field expires after a moment, as it may in a spoiled command: PSETEX key 4 1000000.
fn is_brief(args: &[Vec<u8>]) -> bool {
    let is = |at: usize, word: &str| args[at].eq_ignore_ascii_case(word.as_bytes());
    let is_milliseconds = |at: usize| {
        is(at - 1, "PX")
            || at == 2
                && ["PSETEX", "PEXPIRE", "HPEXPIRE"]
                    .iter()
                    .any(|name| is(0, name))
    };
    let is_few = |at: usize| matches!(args[at][..], [b'1'..=b'9'] | [b'1'..=b'9', b'0'..=b'9']);
    (1..args.len()).any(|at| is_few(at) && is_milliseconds(at))
}

/// Number of commands in a script.
const LENGTH: usize = 60;

/// The script of a seed.
pub fn generate(grammar: &Grammar, seed: u64) -> Script {
    let mut draw = Draw::new(seed);
    let mut script = Script {
        protocol: if draw.chance(50) { 3 } else { 2 },
        lazy: draw.chance(30),
        steps: Vec::new(),
    };
    // Swarm testing: the share of invalid commands differs, so some scripts are long runs of valid commands.
    let wrong = *draw.pick(&[0, 5, 20, 50]);
    let second = *draw.pick(&[0, 0, 10, 40]);
    let transactions = *draw.pick(&[0, 3, 10]);
    let favourites: Vec<&Row> = (0..6).map(|_| grammar.draw(&mut draw)).collect();
    let favoured = *draw.pick(&[0, 30, 70]);
    let mut in_multi = [false; 2];
    let mut short_in_multi = [false; 2];
    for _ in 0..LENGTH {
        let conn = usize::from(draw.chance(second));
        let row = match draw.chance(favoured) {
            true => *draw.pick(&favourites),
            false => grammar.draw(&mut draw),
        };
        let mut args = match row.name.as_str() {
            _ if draw.chance(transactions) => vec![if in_multi[conn] {
                b"EXEC".to_vec()
            } else {
                b"MULTI".to_vec()
            }],
            "command|getkeys" | "command|getkeysandflags" => {
                let mut args = row.command(&mut draw);
                args.extend(grammar.draw(&mut draw).command(&mut draw));
                args
            }
            "acl|dryrun" => {
                let mut args = row.command(&mut draw);
                args.truncate(3);
                args.extend(grammar.draw(&mut draw).command(&mut draw));
                args
            }
            _ => row.command(&mut draw),
        };
        if draw.chance(wrong) {
            spoil(&mut draw, row.words(), row.blocks(), &mut args);
        }
        let expires = args.iter().any(|arg| arg == SHORT_MS.as_bytes());
        let word = args[0].to_ascii_uppercase();
        let ends = matches!(word.as_slice(), b"EXEC" | b"DISCARD" | b"RESET" | b"QUIT");
        let settle = if ends {
            expires || short_in_multi[conn]
        } else {
            expires
        };
        in_multi[conn] = (in_multi[conn] || word == b"MULTI") && !ends;
        short_in_multi[conn] = (short_in_multi[conn] || expires) && in_multi[conn];
        let name = if args.len() == 1 && args[0] == b"MULTI" {
            "multi"
        } else {
            &row.name
        };
        script.steps.push(ScriptStep::Command {
            conn,
            row: name.to_owned(),
            args,
        });
        if settle || draw.chance(1) {
            script.steps.push(ScriptStep::Expire);
        }
    }
    script.steps.extend([ScriptStep::Expire, ScriptStep::Audit]);
    script
}

/// Makes a command invalid, or at least unusual.
fn spoil(draw: &mut Draw, words: usize, blocks: bool, args: &mut Vec<Vec<u8>>) {
    let at = words.min(args.len()) + draw.below(args.len().saturating_sub(words).max(1));
    match draw.below(if blocks { 3 } else { 9 }) {
        0 => drop(args.pop()),
        1 => args.truncate(draw.below(args.len()).max(1)),
        2 => args[0].push(b'X'),
        3 => args.push(pool::nonsense(draw)),
        4 if at < args.len() => drop(args.remove(at)),
        5 if at < args.len() => args.insert(at, args[at].clone()),
        6 if at < args.len() => args[at] = pool::nonsense(draw),
        7 if at < args.len() => {
            let with = args.len() - 1;
            args.swap(at, with);
        }
        _ => args.insert(
            at.min(args.len()),
            draw.pick(&[
                "NX",
                "XX",
                "GET",
                "EX",
                "PX",
                "COUNT",
                "MATCH",
                "WITHVALUES",
                "x",
            ])
            .as_bytes()
            .to_vec(),
        ),
    }
    if args.is_empty() {
        args.push(b"PING".to_vec());
    }
}
