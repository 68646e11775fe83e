//! Two servers differ only in what a user may not read. The user sends both the same random calls of every command: the
//! replies are equal, and the foreign data stays as it was.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use reprise_keyspace::module::definitions;

use super::calls::{Calls, FOREIGN, OWN};
use super::{Node, server, talk};
use crate::engine::tests::node::client;
use crate::executor::table::{Command, Handler, Index, Uses, flag, key};
use crate::random::Random;
use crate::registry::MODULE_TYPES;
use crate::resp::{split_words, write_command};

const MANUAL: &str = include_str!("../../../../../../docs/reference/security.md");

/// The user may do all with its keys of database 0, and with all of database 2. The other selectors must not open anything.
const RULES: &str = "~app:* &* +@all db=0,2 '(~* +@all -@admin db=2)' '(~sec:* +ping)'";

/// The commands that run the server, which the user does not get; also those of `BACKUP`, `CLUSTER` and `GROUP` in `@admin`.
const OPERATORS_COMMANDS: &str = "acl|deluser acl|load acl|save acl|setuser bgrewriteaof bgsave client|kill client|pause \
    config|rewrite config|set failover ft.config module|load module|loadex module|unload pfselftest psync replconf \
    replicaof save shutdown slaveof sync";

/// Errors that come after the parser, and that these servers cannot avoid for some commands.
const ERRORS_OF_STATE: &[&str] = &[
    "without MULTI",
    "NOTBUSY",
    "NOHISTORY",
    "only when the client is in tracking mode",
    "No samples available",
    "Unknown node",
    "is in no group",
    "no such fieldset",
];

/// Creates a key of each core type, with its name and a value that `#` is a part of.
const CORE_KEYS: &[(&str, &str)] = &[
    ("string", "SET KEY 1#"),
    ("hash", "HSET KEY 1 1 a word# tag t# pin # v aa"),
    ("list", "RPUSH KEY 1 a #"),
    ("set", "SADD KEY 1 a #"),
    ("zset", "GEOADD KEY 1 1 a 2 2 1 3 3 #"),
    ("stream", "XADD KEY 1-0 a #\nXGROUP CREATE KEY g 0"),
    ("hll", "PFADD KEY #"),
];

/// Further data of an owner, whose prefix is `^`.
const INDEXED: &str = "TS.CREATE ^series LABELS all 1 pin #
    TS.CREATE ^sum LABELS all 1
    TS.CREATERULE ^series ^sum AGGREGATION sum 100
    TS.ADD ^series 1 #
    HSET ^hash2 a word pin 1
    FT.CREATE ^index PREFIX 1 ^ SCHEMA a TEXT tag TAG v VECTOR FLAT 6 TYPE UINT8 DIM 2 DISTANCE_METRIC L2
    FT.ALIASADD ^alias ^index
    FT.DICTADD ^words word#";

/// What the user could only name by chance, and no reply may contain.
const MARK: &str = "unguessed";

/// Calls of a command that may be needed until one is accepted, and further ones after that.
const ATTEMPTS: usize = 600;
const BOLD_CALLS: usize = 8;
const BOLD_CALLS_WITHOUT_KEYS: usize = 24;

fn key_types() -> Vec<String> {
    let core = CORE_KEYS.iter().map(|(name, _)| String::from(*name));
    let of_modules = (MODULE_TYPES.iter()).map(|(_, it)| format!("type{}", it.key_letter));
    core.chain(of_modules).collect()
}

/// Creates the data of an owner; `variant` decides the values.
fn fill(node: &mut Node, prefix: &str, variant: usize) {
    let core = CORE_KEYS
        .iter()
        .map(|(name, line)| line.replace("KEY", &format!("^{name}")));
    let of_modules = MODULE_TYPES.iter().flat_map(|(_, it)| {
        (0..=variant).map(move |n| (it.grow)(&format!("{prefix}type{}", it.key_letter), n))
    });
    let lines = Vec::from_iter(core.chain([INDEXED.into()])).join("\n");
    talk(
        node,
        &lines
            .replace('^', prefix)
            .replace('#', &format!("{variant}")),
    );
    of_modules.for_each(|line| talk(node, &line));
}

fn is_for_operators(command: &Command) -> bool {
    OPERATORS_COMMANDS
        .split_whitespace()
        .any(|name| name == command.name)
        || command.is(flag::ADMIN) && ["backup", "cluster", "group"].contains(&command.first_name())
}

/// Client 0 has all rights.
fn start(is_cluster: bool, variant: usize, more_rules: &str) -> Node {
    let mut node = server(match is_cluster {
        true => "cluster-enabled yes",
        false => "slowlog-log-slower-than 0\nlong-command-step 300",
    });
    if is_cluster {
        talk(&mut node, "CLUSTER ADDSLOTSRANGE 0 16383");
        node.advance(3000);
    } else {
        talk(&mut node, "SELECT 1");
        fill(&mut node, OWN, variant);
        talk(&mut node, "SELECT 0");
    }
    fill(&mut node, FOREIGN, variant);
    let commands = Index::default();
    let withheld = commands.all().iter().filter(|it| is_for_operators(it));
    let withheld = String::from_iter(withheld.map(|it| format!(" -{}", it.name)));
    let lines = format!(
        "HSET {FOREIGN}{MARK}{variant} a 'secret{variant} {MARK}' tag {MARK} pin {variant}
         FT.CREATE {OWN}mixed PREFIX 2 {OWN} {FOREIGN} SCHEMA a TEXT tag TAG
         FT.CREATE {FOREIGN}mixed SCHEMA a TEXT
         FT.CREATE {MARK}{variant} PREFIX 1 {FOREIGN} SCHEMA a TEXT
         FT.SYNUPDATE {FOREIGN}index {MARK} word {MARK}{variant}
         FT.DICTADD {FOREIGN}words secret{variant} {MARK}
         TS.CREATE {FOREIGN}{MARK}:source
         SCRIPT LOAD 'return 1'
         ACL SETUSER app on nopass {RULES} {more_rules}{withheld}"
    );
    talk(&mut node, &lines);
    if variant == 1 {
        let more = format!(
            "SET {FOREIGN}new {MARK} EX 99999
             FT.ALTER {FOREIGN}index SCHEMA ADD extra TEXT
             DEBUG POPULATE 40 {FOREIGN}{MARK}"
        );
        talk(&mut node, &more);
    }
    node
}

/// Gives the user the same data on both servers, whatever it has done.
fn renew_own_data(node: &mut Node, variant: usize) {
    node.engine.state.keyspace.random = Random::of_text("own", "data");
    let keys = super::plain(&node.run("KEYS app:*"));
    for line in [
        format!("DEL {OWN}none {keys}"),
        format!("FT._DROPINDEXIFX {OWN}index"),
        "FT._DROPINDEXIFX new".into(),
        format!("FT._ALIASDELIFX {OWN}alias"),
    ] {
        talk(node, &line);
    }
    fill(node, OWN, 2);
    let source = format!("{FOREIGN}{MARK}:source");
    let lines = format!(
        "DEL {source}
         TS.CREATE {source}
         TS.CREATE {OWN}linked LABELS all 1
         TS.CREATERULE {source} {OWN}linked AGGREGATION last 100
         TS.ADD {source} 1 {variant}
         FUNCTION LOAD REPLACE \"#!lua name=own\\nredis.register_function{{function_name='exists', flags={{'no-writes'}}, \
            callback=function(_, args) return redis.call('exists', args[1]) end}}\"
         FUNCTION LOAD REPLACE \"#!lua name=other\\nredis.register_function('other', function() end)\"
         SCRIPT LOAD 'return 1'"
    );
    talk(node, &lines);
}

/// All foreign keys with their values, and all foreign definitions.
fn foreign_data(node: &mut Node) -> Vec<String> {
    let mut all = Vec::new();
    for (db, pattern) in [(1, "*"), (0, "sec:*")] {
        if node.run(&format!("SELECT {db}")) != "+OK" {
            continue;
        }
        let keys = super::plain(&node.run(&format!("KEYS {pattern}")));
        let keys = Vec::from_iter(BTreeSet::from_iter(keys.split(' '))).join(" ");
        all.extend([node.run(&format!("DEBUG DIGEST-VALUE {keys}")), keys]);
        let store = &node.engine.state.keyspace.store;
        let commands = definitions::all(store).flat_map(|(_, it)| (it.commands)(store, db));
        let lines = commands.map(|words| String::from_utf8_lossy(&words.join(&b' ')).into_owned());
        all.extend(lines.filter(|line| db == 1 || line.contains(FOREIGN)));
    }
    all
}

/// How a call is sent.
#[derive(Clone, Copy, Debug)]
enum Way {
    Alone,
    Resp3,
    Transaction,
    Script,
}

/// The replies to a call, on a connection of its own.
fn ask(node: &mut Node, way: Way, call: &[String]) -> String {
    let bytes = |word: &String| match word.starts_with('"') {
        true => split_words(word.as_bytes()).unwrap().remove(0),
        false => word.clone().into_bytes(),
    };
    let call = Vec::from_iter(call.iter().map(bytes));
    let call = Vec::from_iter(call.iter().map(Vec::as_slice));
    let mut request = Vec::new();
    match way {
        Way::Alone | Way::Resp3 => write_command(&mut request, &call),
        Way::Transaction => {
            let commands: [&[&[u8]]; 3] = [&[b"MULTI"], &call, &[b"EXEC"]];
            (commands.iter()).for_each(|words| write_command(&mut request, words));
        }
        Way::Script => {
            let eval: [&[u8]; 3] = [b"EVAL", b"return redis.pcall(unpack(ARGV))", b"0"];
            write_command(&mut request, &[&eval[..], &call].concat());
        }
    }
    node.join(1);
    let version = if matches!(way, Way::Resp3) { 3 } else { 2 };
    node.send(1, &format!("HELLO {version} AUTH app x"));
    node.engine.state.keyspace.random = Random::of_text("call", "data");
    node.receive(client(1), &request);
    let reply = node.heard(1);
    // MIGRATE holds its keys until it fails.
    while let Some(conn) = node.asked_for.pop_front() {
        node.lose(conn);
    }
    node.heard(1);
    if !core::mem::take(&mut node.closed).contains(&client(1)) {
        node.lose(client(1));
        node.closed.clear();
    }
    reply
}

/// The commands whose replies may depend on foreign keys: the manual lists them.
fn about_the_whole_server() -> BTreeSet<String> {
    let (_, rest) = MANUAL
        .split_once("**Figures of the whole server**")
        .unwrap();
    let quoted = rest.lines().next().unwrap().split('`').skip(1).step_by(2);
    quoted
        .map(|it| it.to_lowercase().replace(' ', "|"))
        .collect()
}

struct Trial {
    nodes: [Node; 2],
    may_differ: BTreeSet<String>,
    /// The first fault of each command.
    faults: BTreeMap<&'static str, String>,
    /// The commands that have got past their parser; and the others, with their last call and reply.
    accepted: BTreeSet<&'static str>,
    unaccepted: BTreeMap<&'static str, String>,
}

impl Trial {
    fn new(is_cluster: bool, more_rules: &str) -> Trial {
        Trial {
            nodes: [0, 1].map(|variant| start(is_cluster, variant, more_rules)),
            may_differ: about_the_whole_server(),
            faults: BTreeMap::new(),
            accepted: BTreeSet::new(),
            unaccepted: BTreeMap::new(),
        }
    }

    fn run(&mut self, commands: &[&'static Command]) {
        self.renew();
        let mut before = self.nodes.each_mut().map(foreign_data);
        for command in commands {
            match self.exercise(command, &mut Calls::new(command.name)) {
                Ok(()) => _ = self.accepted.insert(command.name),
                Err(last) => _ = self.unaccepted.insert(command.name, last),
            }
            let after = self.nodes.each_mut().map(foreign_data);
            if before != after {
                let fault = format!("{} has changed {before:?} to {after:?}", command.name);
                self.faults.insert(command.name, fault);
            }
            before = after;
            if command.may_write() || command.first_name() == "script" {
                self.renew();
            }
        }
    }

    fn renew(&mut self) {
        for (variant, node) in self.nodes.iter_mut().enumerate() {
            renew_own_data(node, variant);
        }
    }

    fn compare(&mut self, command: &'static Command, way: Way, call: &[String]) -> String {
        let replies = self.nodes.each_mut().map(|node| ask(node, way, call));
        let [first, second] = replies.each_ref().map(|reply| {
            let mut words = Vec::from_iter(reply.split(' '));
            // The order of a listing is that of a hash table, in which an index also finds its first keys.
            if ["keys", "scan", "clusterscan", "ft.aggregate"].contains(&command.name) {
                words.sort_unstable();
            }
            words
        });
        let names = [command.name, command.first_name()];
        let differs = first != second && !names.iter().any(|it| self.may_differ.contains(*it));
        if differs || replies.iter().any(|reply| reply.contains(MARK)) {
            let fault = format!("{way:?} {call:?}: {replies:?}");
            self.faults.entry(command.name).or_insert(fault);
        }
        replies[0].clone()
    }

    /// Calls a command until it gets past its parser, and then more boldly. If it never does, returns the last refusal.
    fn exercise(&mut self, command: &'static Command, calls: &mut Calls) -> Result<(), String> {
        let (types, index) = (key_types(), &self.nodes[0].engine.state.index);
        let number = index.all().iter().position(|it| it.name == command.name);
        let uses = index.shape(number.unwrap()).uses;
        let is_withheld = is_for_operators(command) || matches!(uses, Uses::AllKeys(_));
        let mut outcome = Err(String::new());
        calls.is_bold = false;
        for key_type in types.iter().cycle().take(ATTEMPTS) {
            calls.key_type.clone_from(key_type);
            let call = calls.draw(command);
            let reply = self.compare(command, Way::Alone, &call);
            if !reply.starts_with('-')
                || is_withheld && reply.starts_with("-NOPERM")
                || ERRORS_OF_STATE.iter().any(|error| reply.contains(error))
            {
                outcome = Ok(());
                break;
            }
            outcome = Err(format!("{call:?}: {reply}"));
            if reply.contains("cluster support disabled") || reply.contains("in cluster mode") {
                break;
            }
        }
        calls.is_bold = true;
        let count = match command.keys.is_empty() && command.is_on_data() {
            true => BOLD_CALLS_WITHOUT_KEYS,
            false => BOLD_CALLS,
        };
        for _ in 0..count {
            let way = calls.one_of(&[Way::Alone, Way::Resp3, Way::Transaction, Way::Script]);
            self.compare(command, way, &calls.draw(command));
        }
        outcome
    }
}

#[test]
fn no_command_shows_or_changes_foreign_data() {
    let mut commands = Index::default().all().to_vec();
    commands.retain(|command| !matches!(command.handler, Handler::Container));
    let mut alone = Trial::new(false, "");
    alone.run(&commands);
    // A cluster changes nothing for a command that only uses the keys that it names.
    commands.retain(|command| command.keys.is_empty() || command.has_key(key::NOT_KEY));
    let mut in_cluster = Trial::new(true, "");
    in_cluster.run(&commands);

    let unproven = (alone.unaccepted.iter())
        .filter(|(name, _)| !in_cluster.accepted.contains(*name))
        .map(|(_, last)| format!("no call was accepted, so add one to patterns.txt: {last}"));
    let faults = (alone.faults.values()).chain(in_cluster.faults.values());
    let faults = Vec::from_iter(faults.cloned().chain(unproven));
    assert!(faults.is_empty(), "{}", faults.join("\n"));
}

#[test]
fn the_comparison_notices_when_a_user_reaches_foreign_data() {
    let names = [
        "ft.alter",
        "ft.info",
        "ft.search",
        "keys",
        "scan",
        "ts.mget",
    ];
    let index = Index::default();
    let mut trial = Trial::new(false, "~sec:*");
    trial.run(&names.map(|name| index.find(name.as_bytes()).unwrap().1));
    assert_eq!(Vec::from_iter(trial.faults.into_keys()), names);
}
