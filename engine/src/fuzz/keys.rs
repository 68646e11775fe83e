//! Commands of a user who may use every command, but not every key.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use super::{START, World};
use crate::Listener;
use crate::resp::split_words;
use crate::resp::write_command;

/// What there is, and who asks. The default user is switched off, so that nobody can become it.
const SETUP: &[&str] = &[
    "RPUSH my:list 1 2 3",
    "SADD my:set 1 2 a",
    "GEOADD my:zset 1 1 a 1 1 b 2 2 store",
    "XADD my:stream 1-1 a b",
    "XGROUP CREATE my:stream g 0",
    "COPY my:list list",
    "COPY my:set set",
    "COPY my:zset zset",
    "COPY my:stream stream",
    "ACL SETUSER u on nopass ~my:* &* +@all -acl",
    "ACL SETUSER default off",
    "AUTH u x",
];

/// Commands whose words do not name the keys that they lead to: those of a script, a function or a transaction.
const INDIRECT: &[&str] = &[
    "eval",
    "eval_ro",
    "evalsha",
    "evalsha_ro",
    "exec",
    "fcall",
    "fcall_ro",
];

/// Lines of words, each a command: what it looks up in the store was checked, and is the user's.
pub fn keys(data: &[u8]) {
    touched(data);
}

/// How many keys the commands of [`keys`] looked up.
pub(super) fn touched(data: &[u8]) -> usize {
    let mut world = World::new();
    let client = world.join(0, Listener::Tcp);
    for line in SETUP {
        let words = split_words(line.as_bytes()).unwrap_or_default();
        world.send(client, START, &request(&words));
    }
    let mut count = 0;
    for line in data.split(|&byte| byte == b'\n').take(64) {
        let words: Vec<Vec<u8>> = line.split(|&byte| byte == b' ').map(Into::into).collect();
        *world.engine.state.keyspace.store.looked_up.borrow_mut() = Some(BTreeSet::new());
        world.send(client, START, &request(&words));
        let names = world.engine.state.keyspace.store.looked_up.take();
        let names = names.unwrap_or_default();
        check(&world, &words, &names);
        count += names.len();
        if world.over || world.closed.contains(&client) {
            break;
        }
    }
    world.engine.invariants();
    count
}

fn request(words: &[Vec<u8>]) -> Vec<u8> {
    let words: Vec<&[u8]> = words.iter().map(Vec::as_slice).collect();
    let mut bytes = Vec::new();
    write_command(&mut bytes, &words);
    bytes
}

fn check(world: &World, words: &[Vec<u8>], names: &BTreeSet<Vec<u8>>) {
    let foreign = names.iter().find(|name| !name.starts_with(b"my:"));
    assert_eq!(foreign, None, "looked up by {words:?}");
    let index = &world.engine.state.index;
    let Some((_, command)) = index.find(&words[0]) else {
        return;
    };
    if INDIRECT.contains(&command.name) {
        return;
    }
    let command = (words.get(1))
        .and_then(|name| command.subcommand(name))
        .unwrap_or(command);
    let mut checked = BTreeSet::new();
    let _ = command.each_key(
        words.len(),
        |i| &words[i],
        |i, _| {
            checked.insert(&words[i]);
        },
    );
    let unchecked = names.iter().find(|name| !checked.contains(name));
    assert_eq!(unchecked, None, "looked up by {words:?}");
}
