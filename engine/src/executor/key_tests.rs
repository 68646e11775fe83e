//! ACL: every key that a command accesses must be among the keys that were checked. The commands are generated, with
//! repeated options in any order, and with values that look like options.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::table::{Command, Handler, Index, category};
use crate::Engine;
use crate::commands::docs;
use crate::commands::docs::{Argument, ArgumentKind};
use crate::random::Random;
use crate::resp::write_command;
use crate::snapshot::digest;
use crate::snapshot::digest::Digest;
use crate::testing::{NOW, collect, engine, join, run, send};

/// All keys; the user has permission for the first half.
const KEYS: [&str; 10] = [
    "my:list",
    "my:set",
    "my:zset",
    "my:stream",
    "my:none",
    "list",
    "set",
    "zset",
    "stream",
    "none",
];

/// Arguments with a meaning in some command, besides that command's own options.
const WORDS: &[&str] = &[
    "store",
    "storedist",
    "streams",
    "keys",
    "group",
    "by",
    "get",
    "count",
    "auth",
    "auth2",
    "copy",
    "limit",
    "0",
    "1",
    "2",
    "m",
    "a",
    "b",
    "g",
    "c",
    "*",
    ">",
    "$",
    "-",
    "+",
    "#",
    "(1",
    "[a",
    "0-1",
    "",
];

/// Generates the arguments of a command from its documentation.
struct Writer {
    random: Random,
    /// The command's own options.
    tokens: Vec<&'static str>,
    /// The key, among those of the user, with a value of the command's type.
    fitting: &'static str,
    /// The number of keys in the last list of keys, and the index of the numkeys argument.
    keys: usize,
    number: Option<usize>,
    words: Vec<Vec<u8>>,
}

impl Writer {
    fn chance(&mut self, one_in: u64) -> bool {
        self.random.below(one_in) == 0
    }

    fn pick<T: Copy>(&mut self, from: &[T]) -> T {
        from[self.random.below(from.len() as u64) as usize]
    }

    fn note_tokens(&mut self, arguments: &[Argument]) {
        for argument in arguments {
            self.tokens.extend(argument.token);
            self.note_tokens(&argument.arguments);
        }
    }

    /// Writes arguments in their order; options in any order, and some repeatedly.
    fn sequence(&mut self, arguments: &[Argument]) {
        let is_option = |a: &Argument| a.optional || (a.token.is_some() && !repeats(a));
        for run in arguments.chunk_by(|a, b| is_option(a) && is_option(b)) {
            let mut order: Vec<&Argument> = run.iter().collect();
            while !order.is_empty() {
                let at = match run.len() {
                    1 => 0,
                    _ => self.random.below(order.len() as u64) as usize,
                };
                let argument = order[at];
                if !is_option(argument) || !self.chance(4) {
                    order.remove(at);
                }
                if !argument.optional || self.chance(4) {
                    self.argument(argument);
                }
            }
        }
    }

    fn argument(&mut self, argument: &Argument) {
        let (name, kind) = (argument.name.as_str(), argument.kind);
        let times = match argument.multiple {
            // Mostly as many IDs as streams.
            true if name == "id" && !self.chance(8) => self.keys,
            true => 1 + self.random.below(3) as usize,
            false => 1,
        };
        if let Some(token) = argument.token {
            self.words.push(token.into());
        }
        if kind == ArgumentKind::Key && argument.multiple {
            self.keys = times;
            if let Some(at) = self.number.take() {
                self.words[at] = format!("{times}").into();
            }
        }
        for time in 0..times {
            if time > 0 && argument.multiple_token {
                self.words.extend(argument.token.map(Into::into));
            }
            match kind {
                ArgumentKind::Block => self.sequence(&argument.arguments),
                ArgumentKind::OneOf => {
                    let at = self.random.below(argument.arguments.len() as u64) as usize;
                    self.argument(&argument.arguments[at]);
                }
                ArgumentKind::PureToken => {}
                _ => {
                    let value = self.value(name, kind);
                    self.words.push(value.into());
                }
            }
        }
    }

    fn value(&mut self, name: &str, kind: ArgumentKind) -> &'static str {
        match kind {
            _ if name == "numkeys" => {
                self.number = Some(self.words.len());
                "1"
            }
            _ if name == "group" && !self.chance(4) => "g",
            _ if name == "member" && !self.chance(4) => "a",
            _ if name == "id" => self.pick(&["0", "0-0", ">", "$", "1"]),
            ArgumentKind::Key if self.chance(3) => self.fitting,
            // Keys of others are refused before anything can go wrong.
            ArgumentKind::Key if !self.chance(3) => self.pick(&KEYS[..KEYS.len() / 2]),
            ArgumentKind::Key => self.pick(&KEYS),
            ArgumentKind::Double | ArgumentKind::Integer => self.pick(&["0", "1", "2", "10"]),
            ArgumentKind::UnixTime => "9999999999",
            _ => match self.random.below(4) {
                0 if !self.tokens.is_empty() => {
                    let tokens = core::mem::take(&mut self.tokens);
                    let token = self.pick(&tokens);
                    self.tokens = tokens;
                    token
                }
                0 | 1 => self.pick(&KEYS),
                _ => self.pick(WORDS),
            },
        }
    }
}

/// Whether an argument contains one that can be repeated.
fn repeats(argument: &Argument) -> bool {
    argument.multiple || argument.arguments.iter().any(repeats)
}

/// Generates a call of a command.
fn write(command: &Command, random: Random) -> Vec<Vec<u8>> {
    let is = |categories: u64| command.categories & categories != 0;
    let mut writer = Writer {
        random,
        tokens: Vec::new(),
        fitting: match () {
            () if is(category::GEO | category::SORTEDSET) => "my:zset",
            () if is(category::STREAM) => "my:stream",
            () if is(category::SET) => "my:set",
            () => "my:list",
        },
        keys: 0,
        number: None,
        words: command.name.split('|').map(Into::into).collect(),
    };
    let arguments = docs::arguments(command.doc.syntax);
    writer.note_tokens(&arguments);
    writer.sequence(&arguments);
    if writer.chance(8) {
        let at = 1 + writer.random.below(writer.words.len() as u64) as usize;
        let word = writer.pick(WORDS);
        writer.words.insert(at, word.into());
    }
    writer.words
}

/// An engine with a value of each type for the user and for others. The user may call all commands.
fn stocked(keys: &str) -> Engine {
    let mut engine = engine();
    for prefix in ["my:", ""] {
        run(&mut engine, &format!("RPUSH {prefix}list 1 2 3"));
        run(&mut engine, &format!("SADD {prefix}set 1 2 a"));
        run(
            &mut engine,
            &format!("GEOADD {prefix}zset 1 1 a 1 1 b 2 2 store"),
        );
        run(
            &mut engine,
            &format!("XGROUP CREATE {prefix}stream g 0 MKSTREAM"),
        );
        run(&mut engine, &format!("XADD {prefix}stream 1-1 a b"));
    }
    run(
        &mut engine,
        &format!("ACL SETUSER u on nopass {keys} &* +@all"),
    );
    engine
}

/// How a command is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Way {
    Alone,
    Script,
    Transaction,
}

/// The effects of a command.
struct Effects {
    /// The keys that were looked up.
    names: BTreeSet<Vec<u8>>,
    reply: String,
    /// The keys whose values have changed.
    changed: Vec<&'static str>,
}

/// The value and the deadline of a key.
fn value(engine: &Engine, key: &str) -> Option<(Digest, Option<u64>)> {
    let store = &engine.state.keyspace.store;
    let place = store.find(0, store.hasher().key(key.as_bytes()))?;
    let entry = store.entry(0, place);
    Some((digest::of_value(entry), entry.deadline()))
}

/// Executes a command as the user whose key permissions are limited.
fn execute(words: &[Vec<u8>], way: Way, keys: &str) -> Effects {
    let mut engine = stocked(keys);
    let before = KEYS.map(|key| value(&engine, key));
    let client = join(&mut engine, 1);
    send(&mut engine, client, NOW, "AUTH u x");
    let mut sent: Vec<&[u8]> = words.iter().map(Vec::as_slice).collect();
    match way {
        Way::Alone => {}
        Way::Script => {
            let call: [&[u8]; 3] = [b"EVAL", b"return redis.call(unpack(ARGV))", b"0"];
            sent.splice(0..0, call);
        }
        Way::Transaction => {
            send(&mut engine, client, NOW, "MULTI");
        }
    }
    let mut request = Vec::new();
    write_command(&mut request, &sent);
    *engine.state.keyspace.store.looked_up.borrow_mut() = Some(BTreeSet::new());
    let reads = [(client, &request[..])];
    let mut turn = engine.receive(&reads);
    while turn.step(NOW) {}
    drop(turn);
    let mut reply = collect(&mut engine, client);
    if way == Way::Transaction {
        reply = send(&mut engine, client, NOW, "EXEC");
    }
    let names = engine
        .state
        .keyspace
        .store
        .looked_up
        .take()
        .unwrap_or_default();
    engine.invariants();
    let changed = KEYS.into_iter().zip(before);
    let changed = changed.filter(|(key, before)| value(&engine, key) != *before);
    Effects {
        names,
        reply,
        changed: changed.map(|(key, _)| key).collect(),
    }
}

fn draws(seed: u32) -> Random {
    let mut bytes = [0; 32];
    bytes[..4].copy_from_slice(&seed.to_le_bytes());
    Random::new(bytes, "keys")
}

fn quoted(words: &[Vec<u8>]) -> String {
    let quoted = words
        .iter()
        .map(|word| format!("\"{}\"", word.escape_ascii()));
    quoted.collect::<Vec<_>>().join(" ")
}

#[test]
fn accessed_keys_were_checked_by_acl() {
    let index = Index::default();
    let commands: Vec<&Command> = (index.all().iter())
        .filter(|command| !matches!(command.handler, Handler::Container))
        .copied()
        .collect();
    // How often a command with options accessed several keys and succeeded.
    let mut several: BTreeMap<&str, u32> = BTreeMap::new();
    for seed in 0..3000_u32 {
        let mut random = draws(seed);
        let parsed: Vec<&Command> = (commands.iter().copied())
            .filter(|command| command.key_parser.is_some())
            .collect();
        let from = if seed % 4 == 0 { &commands } else { &parsed };
        let command = from[random.below(from.len() as u64) as usize];
        let way = [Way::Alone, Way::Script, Way::Transaction][random.below(3) as usize];
        let words = write(command, random);
        let shown = format!("seed {seed}, {way:?}: {}", quoted(&words));
        let Effects { names, reply, .. } = execute(&words, way, "~my:*");
        let mut checked = BTreeSet::new();
        let _ = command.each_key(
            words.len(),
            |i| &words[i],
            |i, _| {
                checked.insert(words[i].clone());
            },
        );
        for name in &names {
            assert!(
                name.starts_with(b"my:"),
                "{shown} looked up {}",
                name.escape_ascii()
            );
            assert!(
                checked.contains(name),
                "{shown} looked up {}",
                name.escape_ascii()
            );
        }
        if command.key_parser.is_some() && names.len() > 1 && !reply.contains("-ERR") {
            *several.entry(command.name).or_default() += 1;
        }
    }
    for name in [
        "sort",
        "georadius",
        "georadiusbymember",
        "xread",
        "xreadgroup",
    ] {
        let times = several.get(name).copied().unwrap_or(0);
        assert!(
            times > 2,
            "{name} got through with several keys {times} times"
        );
    }
}

/// (As in Redis, XREADGROUP counts as reading.)
#[test]
fn read_only_key_permission_allows_no_change() {
    let index = Index::default();
    let commands: Vec<&Command> = (index.all().iter())
        .filter(|command| !command.keys.is_empty() && command.name != "xreadgroup")
        .copied()
        .collect();
    for seed in 0..1000 {
        let mut random = draws(seed);
        let command = commands[random.below(commands.len() as u64) as usize];
        let words = write(command, random);
        let Effects { changed, reply, .. } = execute(&words, Way::Alone, "%R~*");
        let shown = format!("seed {seed}: {}", quoted(&words));
        assert!(changed.is_empty(), "{shown} changed {changed:?}: {reply}");
    }
}

#[test]
fn getkeys_follows_command_options() {
    let mut engine = engine();
    let mut keys = |line: &str| {
        let reply = run(&mut engine, &format!("COMMAND GETKEYS {line}"));
        let words: Vec<&str> = reply.split(' ').skip(2).step_by(2).collect();
        words.join(" ")
    };
    // The last of several STORE options counts, and values are not parsed as options.
    assert_eq!(keys("SORT k STORE a STORE b"), "k b");
    assert_eq!(keys("SORT k BY store STORE a GET store"), "k a");
    assert_eq!(keys("SORT_RO k BY store"), "k");
    let circle = "GEORADIUS k 1 1 1 m";
    assert_eq!(
        keys(&format!("{circle} STORE a STOREDIST b STORE c")),
        "k c"
    );
    assert_eq!(
        keys("GEORADIUSBYMEMBER k store 1 m STOREDIST store"),
        "k store"
    );
    assert_eq!(keys("XREADGROUP GROUP g streams STREAMS a b > >"), "a b");
    assert_eq!(keys("XREADGROUP COUNT 1 GROUP streams c STREAMS a >"), "a");
    assert_eq!(keys("MIGRATE h 1 \"\" 0 9 AUTH keys KEYS keys a"), "keys a");
    assert_eq!(keys("MIGRATE h 1 k 0 9 AUTH keys"), "k");
    // If the options are invalid, the keys are those that Redis finds.
    assert_eq!(keys("SORT k BY store nonsense STORE a"), "k a");
    assert_eq!(keys("XREAD STREAMS a b 0"), "a");
}
