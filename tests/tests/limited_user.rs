//! Users with few rights try every command that the server lists, on every way in. A real Redis with the same users is
//! asked the same.

use reprise_tests::commands::{self, Command};
use reprise_tests::content::content;
use reprise_tests::server::{Launch, subject_is_oracle};
use reprise_tests::{Conn, Server, Value, peers, subject};

/// Data of two owners, and users.
const SETUP: &[&str] = &[
    "SET mine text",
    "SET yours text",
    "SET mine:string text",
    "SET yours:string text",
    "RPUSH mine:list 1 2 3",
    "RPUSH yours:list 1 2 3",
    "SADD mine:set 1 2 a",
    "SADD yours:set 1 2 a",
    "GEOADD mine:zset 1 1 a 2 2 b",
    "GEOADD yours:zset 1 1 a 2 2 b",
    "XADD mine:stream 1-1 a b",
    "XADD yours:stream 1-1 a b",
    "XGROUP CREATE mine:stream g 0",
    "XGROUP CREATE yours:stream g 0",
    "ACL SETUSER reader on nopass ~mine &news +get",
    "ACL SETUSER caller on nopass ~mine &news +get +multi +exec +eval +fcall",
    "ACL SETUSER talker on nopass &news +publish +spublish +subscribe +ssubscribe +psubscribe +multi +exec +eval +fcall",
    "ACL SETUSER tenant on nopass ~mine:* &news +@all",
];

/// A function that does what its arguments say.
const LIBRARY: &str = "#!lua name=library\n\
    redis.register_function('call', function(keys, args) return redis.call(unpack(args)) end)";

/// What everybody may call, whatever the rules say.
const FOR_EVERYBODY: [&str; 4] = ["auth", "hello", "quit", "reset"];

fn start(launch: Launch) -> Server {
    let server = launch.set("enable-module-command", "yes").start();
    let mut conn = server.conn();
    for line in SETUP {
        conn.ok(line);
    }
    assert!(!conn.cmd(&["FUNCTION", "LOAD", LIBRARY]).is_error());
    server
}

/// How a command comes in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Way {
    Alone,
    Resp3,
    Transaction,
    Script,
    Function,
}

const WAYS: [Way; 5] = [
    Way::Alone,
    Way::Resp3,
    Way::Transaction,
    Way::Script,
    Way::Function,
];

impl Way {
    fn is_scripted(self) -> bool {
        matches!(self, Way::Script | Way::Function)
    }

    /// What a user is answered, on a connection of its own.
    fn ask<A: AsRef<str>>(self, server: &Server, user: &str, words: &[A]) -> Value {
        let mut conn = server.conn();
        let words: Vec<&str> = words.iter().map(AsRef::as_ref).collect();
        let login = match self {
            Way::Resp3 => format!("HELLO 3 AUTH {user} x"),
            _ => format!("AUTH {user} x"),
        };
        conn.ok(&login);
        match self {
            Way::Alone | Way::Resp3 => conn.cmd(&words),
            Way::Transaction => in_transaction(&mut conn, &words),
            Way::Script => conn.cmd(
                &[
                    &["EVAL", "return redis.call(unpack(ARGV))", "0"],
                    &words[..],
                ]
                .concat(),
            ),
            Way::Function => conn.cmd(&[&["FCALL", "call", "0"], &words[..]].concat()),
        }
    }
}

/// The refusal to queue a command, or what came of it.
fn in_transaction(conn: &mut Conn, words: &[&str]) -> Value {
    conn.ok("MULTI");
    let queued = conn.cmd(words);
    let done = conn.run("EXEC");
    if is_refused(&queued) {
        assert!(done.text().starts_with("EXECABORT"), "{words:?}: {done:?}");
    }
    if queued.is_error() {
        return queued;
    }
    done.items().first().cloned().unwrap_or(done)
}

/// Whether a user's rights were not enough. (Transactions and scripts take some commands from nobody.)
fn is_refused(reply: &Value) -> bool {
    const REFUSALS: [&str; 6] = [
        "NOPERM ",
        "ERR ACL failure in script: ",
        "EXECABORT Transaction discarded because of: NOPERM ",
        "ERR Command not allowed inside a transaction",
        "ERR The user executing the script can't ",
        "ERR This Redis command is not allowed from script",
    ];
    let text = reply.text();
    reply.is_error() && REFUSALS.iter().any(|refusal| text.starts_with(refusal))
}

/// The subject, a Redis if there is one, and what they do not agree on or should not do.
struct Trial {
    subject: Server,
    oracle: Option<Server>,
    /// What the oracle has.
    known: Vec<String>,
    faults: Vec<String>,
}

impl Trial {
    fn new() -> Trial {
        let oracle = peers::redis().map(start);
        let known = oracle.iter().flat_map(|o| commands::all(&mut o.conn()));
        let known = known.map(|command| command.name).collect();
        Trial {
            subject: start(subject()),
            oracle,
            known,
            faults: Vec::new(),
        }
    }

    fn commands(&self) -> Vec<Command> {
        commands::all(&mut self.subject.conn())
    }

    /// Asks both; `refused` says whether the user's rights should be too few.
    fn expect<A: AsRef<str>>(&mut self, way: Way, user: &str, words: &[A], refused: bool) {
        let ours = way.ask(&self.subject, user, words);
        let shown: Vec<&str> = words.iter().map(AsRef::as_ref).collect();
        let shown = format!("{user}, {way:?}: {}", shown.join(" "));
        if is_refused(&ours) != refused {
            self.faults.push(format!("{shown}: {ours:?}"));
        }
        let called = words[0].as_ref().to_lowercase();
        let subcommand = format!("{called}|{}", words.get(1).map_or("", AsRef::as_ref));
        let is_known = self.known.contains(&called) || self.known.contains(&subcommand);
        let Some(oracle) = self.oracle.as_ref().filter(|_| is_known) else {
            return;
        };
        let theirs = way.ask(oracle, user, words);
        if is_refused(&theirs) != is_refused(&ours) || (refused && theirs != ours) {
            self.faults
                .push(format!("{shown}: {ours:?}, but Redis: {theirs:?}"));
        }
    }

    #[track_caller]
    fn end(self) {
        assert!(self.faults.is_empty(), "{}", self.faults.join("\n"));
    }
}

#[test]
fn who_may_call_one_command_calls_no_other() {
    let mut trial = Trial::new();
    let commands = trial.commands();
    assert!(commands.len() > 300, "{}", commands.len());
    for way in WAYS {
        let (user, rules) = match way {
            Way::Alone | Way::Resp3 => ("reader", &["get"][..]),
            _ => ("caller", &["get", "multi", "exec", "eval", "fcall"][..]),
        };
        for command in &commands {
            let name = command.name.as_str();
            // A member proves the password before it logs in, and never in a transaction.
            let is_proof = name == "group|prove" && !matches!(way, Way::Transaction);
            let free = FOR_EVERYBODY.contains(&name) || rules.contains(&name) || is_proof;
            let refused = name != "get" && (way.is_scripted() || !free);
            trial.expect(way, user, &command.call("mine").words, refused);
        }
        trial.expect(way, user, &["GET", "yours"], true);
        let got = way.ask(&trial.subject, user, &["GET", "mine"]);
        assert_eq!(got.text(), "text", "{way:?}");
    }
    trial.end();
}

#[test]
fn who_may_use_one_channel_reaches_no_other() {
    let mut trial = Trial::new();
    for way in WAYS {
        for command in ["PUBLISH", "SPUBLISH"] {
            trial.expect(way, "talker", &[command, "news", "text"], false);
            trial.expect(way, "talker", &[command, "secrets", "text"], true);
        }
    }
    for way in [Way::Alone, Way::Resp3] {
        for command in ["SUBSCRIBE", "SSUBSCRIBE", "PSUBSCRIBE"] {
            trial.expect(way, "talker", &[command, "news"], false);
            trial.expect(way, "talker", &[command, "secrets"], true);
            trial.expect(way, "talker", &[command, "news", "secrets"], true);
        }
        trial.expect(way, "talker", &["PSUBSCRIBE", "new*"], true);
    }
    trial.end();
}

/// Calls whose options name a foreign key. (Two blanks are an empty word, PORT is the server's own.)
const FOREIGN_KEYS: &[&str] = &[
    "BITOP AND mine:x mine:string yours:string",
    "BLMPOP 0.01 2 mine:none yours:list LEFT",
    "COPY mine:string yours:x DB 0 REPLACE",
    "EVAL return{redis.call('get',KEYS[1])} 2 mine:string yours:string",
    "GEORADIUS mine:zset 1 1 10 km STORE yours:x",
    "GEORADIUSBYMEMBER mine:zset a 10 km COUNT 1 STOREDIST yours:x",
    "GEOSEARCHSTORE mine:x yours:zset FROMMEMBER a BYRADIUS 10 km ASC",
    "LMPOP 2 mine:none yours:list LEFT COUNT 2",
    "MIGRATE 127.0.0.1 PORT yours:list 0 10",
    "MIGRATE 127.0.0.1 PORT  0 10 AUTH keys KEYS mine:list yours:list",
    "SET yours:string text XX GET",
    "SORT mine:list BY nosort GET # STORE yours:x",
    "SORT mine:list STORE mine:x STORE yours:x",
    "XREAD COUNT 1 STREAMS mine:stream yours:stream 0 0",
    "XREADGROUP GROUP g c COUNT 1 STREAMS mine:stream yours:stream > >",
    "ZUNIONSTORE mine:x 2 mine:zset yours:zset WEIGHTS 1 2",
];

#[test]
fn who_may_use_some_keys_reaches_no_others() {
    let mut trial = Trial::new();
    let digest = trial.subject.ok("DEBUG DIGEST");
    let mut calls: Vec<Vec<String>> = Vec::new();
    let mut with_keys = 0;
    for command in trial.commands() {
        // One option of these commands rules out another: see above.
        if ["georadiusbymember", "migrate"].contains(&command.name.as_str()) {
            continue;
        }
        let call = command.call("mine:none");
        with_keys += usize::from(!call.keys.is_empty());
        for foreign in &call.keys {
            let mut words = call.words.clone();
            words[*foreign] = "yours:list".to_owned();
            calls.push(words);
        }
    }
    assert!(with_keys > 150, "{with_keys}");
    let port = trial.subject.port().to_string();
    let more = FOREIGN_KEYS.iter().map(|line| line.replace("PORT", &port));
    calls.extend(more.map(|line| line.split(' ').map(str::to_owned).collect()));
    for words in &calls {
        for way in WAYS {
            trial.expect(way, "tenant", words, true);
        }
        let now = trial.subject.ok("DEBUG DIGEST");
        assert_eq!(now, digest, "changed by {words:?}");
    }
    trial.end();
}

#[test]
fn who_may_use_some_keys_calls_every_command_on_them() {
    let mut trial = Trial::new();
    for command in trial.commands() {
        let call = command.call("mine:none");
        if command.name != "migrate" && !call.keys.is_empty() {
            trial.expect(Way::Alone, "tenant", &call.words, false);
        }
    }
    trial.end();
}

/// Commands that reach beyond the keys that they name, and do for a limited user what they do in Redis.
const ACROSS_KEYS: &[&str] = &[
    "DBSIZE",
    "SORT mine:list GET #",
    "SORT mine:list BY yours:*",
    "SORT mine:list GET yours:*",
    "SORT mine:list GET mine:*",
    "SORT_RO mine:list BY yours:* GET #",
    "EVAL return{redis.pcall('get','yours:string')} 0",
    "EVAL return{redis.pcall('sort','mine:list','by','yours:*')} 0",
    "EVAL_RO return{redis.call('dbsize')} 0",
    "MOVE yours:string 1",
    "MOVE mine:string 1",
];

#[test]
fn commands_across_all_keys_do_what_redis_does() {
    let trial = Trial::new();
    let Some(oracle) = &trial.oracle else { return };
    let ask = |server: &Server, line: &str| {
        let words: Vec<&str> = line.split(' ').collect();
        sorted(Way::Alone.ask(server, "tenant", &words))
    };
    for line in ACROSS_KEYS {
        let (ours, theirs) = (ask(&trial.subject, line), ask(oracle, line));
        assert_eq!(ours, theirs, "{line}");
        let held = [&trial.subject, oracle].map(|server| content(&mut server.conn()));
        assert_eq!(held[0], held[1], "{line}");
    }
}

#[test]
fn who_may_use_some_keys_neither_lists_nor_flushes_others() {
    if subject_is_oracle() {
        return;
    }
    let server = start(subject());
    let digest = server.ok("DEBUG DIGEST");
    for way in WAYS {
        for line in ["KEYS *", "SCAN 0 COUNT 1000", "RANDOMKEY"] {
            let reply = way.ask(&server, "tenant", &Vec::from_iter(line.split(' ')));
            let shown = format!("{reply:?}");
            assert!(
                shown.contains("mine:") && !shown.contains("yours"),
                "{way:?} {line}: {shown}"
            );
        }
        for words in [&["FLUSHDB"][..], &["FLUSHALL"], &["SWAPDB", "0", "1"]] {
            let reply = way.ask(&server, "tenant", words);
            assert!(is_refused(&reply), "{way:?} {words:?}: {reply:?}");
        }
    }
    assert_eq!(server.ok("DEBUG DIGEST"), digest);
}

/// Lists in an order of their own.
fn sorted(value: Value) -> Value {
    match value {
        Value::Array(items) => {
            let mut items: Vec<Value> = items.into_iter().map(sorted).collect();
            items.sort();
            Value::Array(items)
        }
        other => other,
    }
}
