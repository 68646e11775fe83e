//! Keys as an application leaves them in a snapshot: strings of many sizes that compress or do not, small collections
//! of each type, and a few large ones. Half of the keys have a time to live. A million take some 250 MB in the file.

use crate::data::{collection, scatter};
use redis::{Cmd, cmd};
use std::io::Write;

/// One key in this many is a large collection, with these sizes in turn.
const LARGE_EVERY: u64 = 10_000;
const LARGE_SIZES: [u64; 6] = [1000, 3000, 10_000, 1000, 100_000, 300];

/// Times to live are between one and two times this many seconds.
const TTL_S: u64 = 10 * 24 * 3600;

/// Strings are cut from texts of this many bytes.
const TEXT_BYTES: usize = 2 << 20;

const FIELDS: [&str; 10] = [
    "name",
    "created_at",
    "email",
    "last_seen",
    "country",
    "visits",
    "plan",
    "score",
    "token",
    "flags",
];

/// Makes the keys.
pub(crate) struct MixedKeys {
    json: Vec<u8>,
    noise: Vec<u8>,
}

/// The random numbers of one key.
struct Random(u64);

impl Random {
    fn below(&mut self, end: u64) -> u64 {
        self.0 = scatter(self.0);
        self.0 % end
    }

    /// A number from `least` to `least << doublings`. Each doubling is as likely as the others.
    fn size(&mut self, least: u64, doublings: u64) -> u64 {
        let from = least << self.below(doublings);
        from + self.below(from)
    }

    fn cut<'a>(&mut self, text: &'a [u8], len: u64) -> &'a [u8] {
        &text[self.below(text.len() as u64 - len) as usize..][..len as usize]
    }

    fn hex(&mut self) -> String {
        format!("{:016x}", self.below(u64::MAX))
    }
}

impl MixedKeys {
    pub(crate) fn new() -> MixedKeys {
        let (mut json, mut random) = (Vec::new(), Random(0));
        while json.len() < TEXT_BYTES {
            let [id, name, cents, time] =
                [10_000_000, 3000, 50_000, 10_000_000].map(|end| random.below(end));
            let (name, time) = (scatter(name) >> 36, 1_700_000_000 + time);
            write!(json, r#"{{"id":{id},"name":"{name:x}","cents":{cents},"active":true,"created_at":{time}}},"#)
                .expect("room in a vector");
        }
        let words = (0..TEXT_BYTES as u64 / 8).map(scatter);
        let noise = words.flat_map(u64::to_le_bytes).collect();
        MixedKeys { json, noise }
    }

    /// The commands that make key number `n`.
    pub(crate) fn commands(&self, n: u64) -> Vec<Cmd> {
        let (key, mut random) = (format!("app:key:{n}"), Random(n));
        let mut commands = match n % LARGE_EVERY {
            0 => self.large(&key, n / LARGE_EVERY),
            _ => vec![self.small(&key, &mut random)],
        };
        if random.below(2) == 0 {
            commands.push(
                begin("EXPIRE", &key)
                    .arg(TTL_S + random.below(TTL_S))
                    .to_owned(),
            );
        }
        commands
    }

    fn small(&self, key: &str, random: &mut Random) -> Cmd {
        let kind = random.below(1000);
        let mut string = |text, least, doublings| {
            let len = random.size(least, doublings);
            begin("SET", key).arg(random.cut(text, len)).to_owned()
        };
        match kind {
            0..120 => string(&self.noise, 32, 5),
            120..320 => string(&self.json, 64, 5),
            320..324 => string(&self.json, 2048, 5),
            324..440 => begin("SET", key).arg(random.below(100_000)).to_owned(),
            440..720 => begin("SET", key)
                .arg(random.hex() + &random.hex())
                .to_owned(),
            720..890 => self.record(key, random),
            890..920 => several("ZADD", key, random, |command, random| {
                let score = random.below(1_000_000) as f64 / [1.0, 1000.0][kind as usize % 2];
                command
                    .arg(score)
                    .arg(format!("user:{}", random.below(10_000_000)));
            }),
            920..940 => several("SADD", key, random, |command, random| {
                command.arg(format!("tag{}", random.below(3000)));
            }),
            940..960 => several("SADD", key, random, |command, random| {
                command.arg(random.below(10_000_000));
            }),
            _ => several("RPUSH", key, random, |command, random| {
                command.arg(format!("post:{}", random.below(100_000_000)));
            }),
        }
    }

    /// A hash of texts and numbers.
    fn record(&self, key: &str, random: &mut Random) -> Cmd {
        let mut command = begin("HSET", key);
        for pair in FIELDS.chunks(2).take(2 + random.below(4) as usize) {
            let len = random.size(4, 4);
            command.arg(pair[0]).arg(random.cut(&self.json, len));
            command.arg(pair[1]).arg(random.size(1, 40));
        }
        command
    }

    fn large(&self, key: &str, number: u64) -> Vec<Cmd> {
        let kind = number as usize % 4;
        let size = LARGE_SIZES[number as usize / 4 % LARGE_SIZES.len()];
        let element = |command: &mut Cmd, n| {
            let (name, mut random) = (format!("item:{n}"), Random(number << 32 | n));
            match kind {
                0 => command.arg(name).arg(random.cut(&self.json, 30)),
                1 => command.arg(random.below(1_000_000_000)).arg(name),
                2 => command.arg(random.hex()),
                _ => command.arg(random.cut(&self.json, 80)),
            };
        };
        collection(["HSET", "ZADD", "SADD", "RPUSH"][kind], key, size, element).collect()
    }
}

fn begin(name: &str, key: &str) -> Cmd {
    let mut command = cmd(name);
    command.arg(key);
    command
}

/// A command that adds from 2 to 63 elements.
fn several(name: &str, key: &str, random: &mut Random, add: impl Fn(&mut Cmd, &mut Random)) -> Cmd {
    let mut command = begin(name, key);
    (0..random.size(2, 5)).for_each(|_| add(&mut command, random));
    command
}
