//! The comparison: sends the same commands to the subject and to a real Redis or Valkey, and compares all replies.
//!
//! Commands are made from the grammar in the oracle's COMMAND DOCS, so a new command of the subject is compared without
//! changes here. The tables have what the grammar cannot say: how to compare replies that may differ
//! ([`table::POLICIES`]), which commands are left out and why ([`table::EXCUSED`]), which differences are intended
//! (`allowed::ALLOWED`), and the values to draw from ([`pool`]).
//!
//! Where Redis and Valkey disagree, the subject follows Redis: so a difference to Valkey counts only if Redis does not
//! answer like the subject.
//!
//! There are few keys, so that types conflict, and values are close to the limits. Each script starts with empty
//! servers, uses RESP2 or RESP3, and ends with a comparison of all keys. A script that shows a difference is shrunk to
//! the shortest one that still does.

mod allowed;
pub mod grammar;
pub(crate) mod policy;
pub mod pool;
pub mod run;
pub mod script;
pub mod shrink;
pub mod table;
mod witness;

use grammar::Grammar;
pub use run::Pair;
use script::{Script, ScriptStep};
use std::collections::BTreeMap;
use std::fmt;

use crate::peers::{self, Maker, Release};
use crate::resp::Value;
use crate::server::{Launch, Server, subject};

/// The first step at which the replies differ.
#[derive(Clone, Debug)]
pub struct Difference {
    /// Index of the step in the script.
    pub step: usize,
    /// What the server under test answered.
    pub subject: Value,
    /// What the real server answered.
    pub oracle: Value,
}

/// A difference, with the shortest script that shows one.
pub struct Finding {
    /// The server that answers differently.
    pub oracle: Release,
    /// The seed of the original script.
    pub seed: u64,
    /// The shortened script.
    pub script: Script,
    /// The difference that it shows.
    pub difference: Difference,
}

impl Finding {
    /// The command whose replies differ; findings are grouped by it.
    pub fn command(&self) -> String {
        if self
            .difference
            .oracle
            .text()
            .starts_with("ERR unknown command")
        {
            return "(unknown)".to_owned();
        }
        match self.script.steps.get(self.difference.step) {
            Some(ScriptStep::Command { args, .. }) => {
                String::from_utf8_lossy(args.first().map_or(b"", Vec::as_slice)).to_lowercase()
            }
            _ => String::new(),
        }
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (oracle, protocol) = (self.oracle, self.script.protocol);
        writeln!(f, "{oracle}, seed {} in RESP{protocol}:", self.seed)?;
        for (at, step) in self
            .script
            .steps
            .iter()
            .enumerate()
            .take(self.difference.step + 1)
        {
            writeln!(f, "  {at}. {step}")?;
        }
        let short = |value: &Value| format!("{value:?}").chars().take(2000).collect::<String>();
        writeln!(f, "  subject: {}", short(&self.difference.subject))?;
        write!(f, "  oracle:  {}", short(&self.difference.oracle))
    }
}

/// The result of a comparison.
pub struct Outcome {
    /// The real server.
    pub oracle: Release,
    /// Number of compared commands, by name.
    pub compared: BTreeMap<String, u64>,
    /// Commands that only the oracle has.
    pub absent: Vec<String>,
    /// Shortened differences, at most one for each command.
    pub findings: Vec<Finding>,
}

/// Starts a server for the comparison. Redis ends blocking commands in its cron, so that runs often.
pub fn launch(server: Launch) -> Server {
    let server = server.set("hz", "500").set("loglevel", "notice");
    // (The witness of a server that is rarely asked is silent for long.)
    let server = server.set("repl-timeout", "86400");
    // (Valkey has other defaults, with which it writes UNLINK instead of DEL to its replicas.)
    server
        .set("lazyfree-lazy-expire", "no")
        .set("lazyfree-lazy-server-del", "no")
        .start()
}

/// Servers that run for a comparison of the server under test with a real one.
pub struct Bench {
    /// The two servers to compare.
    pub pair: Pair,
    _servers: Vec<Server>,
}

impl Bench {
    /// Starts them; for a comparison with Valkey also each Redis that there is. With `witnessed`, keyspace events and
    /// replicated commands are compared, too.
    pub fn start(peer: Launch, witnessed: bool) -> Bench {
        let mut servers = Vec::new();
        let mut pair = |peer: Launch| {
            let (subject, peer) = (launch(subject()), launch(peer));
            let pair = Pair::new(subject.port(), peer.port());
            servers.extend([subject, peer]);
            if witnessed { pair.witnessed() } else { pair }
        };
        let mut compared = pair(peer);
        if compared.release.maker == Maker::Valkey {
            for redis in peers::every_redis() {
                compared = compared.following(pair(redis));
            }
        }
        Bench {
            pair: compared,
            _servers: servers,
        }
    }
}

/// Compares two servers with scripts from successive seeds, until `count` commands were compared or `limit` commands
/// showed differences. With `only`, uses commands whose names begin with one of these.
pub fn compare(pair: &Pair, seed: u64, count: u64, limit: usize, only: &[String]) -> Outcome {
    let grammar = Grammar::learn(pair, only);
    let mut outcome = Outcome {
        oracle: pair.release,
        compared: BTreeMap::new(),
        absent: grammar.absent.clone(),
        findings: Vec::new(),
    };
    let mut seed = seed;
    let mut done = 0;
    while done < count && outcome.findings.len() < limit {
        let script = script::generate(&grammar, seed);
        for step in &script.steps {
            if let ScriptStep::Command { row, .. } = step {
                *outcome.compared.entry(row.clone()).or_default() += 1;
                done += 1;
            }
        }
        if let Some(difference) = pair.run(&script) {
            let (script, difference) = shrink::shrink(pair, script, difference);
            let finding = Finding {
                oracle: pair.release,
                seed,
                script,
                difference,
            };
            if outcome
                .findings
                .iter()
                .all(|known| known.command() != finding.command())
            {
                outcome.findings.push(finding);
            }
        }
        seed += 1;
    }
    outcome
}
