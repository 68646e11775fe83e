//! The mixed loads. A command is a text whose words are separated by single spaces.

use super::random::{Random, Zipf};
use super::words;
use crate::Result;
use crate::data::load;
use redis::{Cmd, Connection, cmd};

/// Fills a server, in proportion to a number of keys, and returns what makes its batches.
pub(crate) type Load = fn(&mut Connection, &mut Random, u64) -> Result<Batches>;

/// Makes the next commands that an application would send together.
type Batches = Box<dyn FnMut(&mut Random) -> Vec<String>>;

/// All of them, by name.
pub(crate) const LOADS: [(&str, Load); 7] = [
    ("cache", cache),
    ("sessions", sessions),
    ("limits", limits),
    ("jobs", jobs),
    ("ranking", ranking),
    ("streams", streams),
    ("pages", pages),
];

/// Sends a command for each number below `count`.
fn fill(conn: &mut Connection, count: u64, mut command: impl FnMut(u64) -> String) -> Result<()> {
    let command = |n| Cmd::new().arg(words(&command(n))).to_owned();
    load(conn, (0..count).map(command))
}

/// Loads a script, and returns its digest.
fn script(conn: &mut Connection, source: &str) -> Result<String> {
    Ok(cmd("SCRIPT").arg("LOAD").arg(source).query(conn)?)
}

/// Strings of some 300 bytes that expire, mostly read.
fn cache(conn: &mut Connection, random: &mut Random, keys: u64) -> Result<Batches> {
    fill(conn, keys, |n| {
        format!("SET app:page:{n}:v3 {} EX 3600", random.text(300))
    })?;
    let zipf = Zipf::new(keys);
    let command = move |random: &mut Random| {
        let kind = random.below(100);
        let mut key = || format!("app:page:{}:v3", zipf.draw(random));
        match kind {
            0..70 => format!("GET {}", key()),
            70..85 => {
                let (key, value) = (key(), random.text(300));
                format!("SET {key} {value} EX {}", 600 + random.below(3000))
            }
            85..93 => format!("MGET {}", [(); 5].map(|()| key()).join(" ")),
            93..97 => format!("EXISTS {}", key()),
            _ => format!("DEL {}", key()),
        }
    };
    Ok(Box::new(move |random| {
        (0..12).map(|_| command(random)).collect()
    }))
}

/// Small hashes, each read whole and then changed in a transaction.
fn sessions(conn: &mut Connection, random: &mut Random, keys: u64) -> Result<Batches> {
    fill(conn, keys / 2, |n| {
        let token = random.text(20);
        format!("HSET app:session:{n} user {n} token {token} seen 0 path / views 0")
    })?;
    let zipf = Zipf::new(keys / 2);
    let visit = move |random: &mut Random| {
        let key = format!("app:session:{}", zipf.draw(random));
        let (seen, path) = (random.below(1 << 31), random.text(20));
        [
            format!("HGETALL {key}"),
            "MULTI".into(),
            format!("HSET {key} seen {seen} path {path}"),
            format!("HINCRBY {key} views 1"),
            format!("EXPIRE {key} 1800"),
            "EXEC".into(),
        ]
    };
    Ok(Box::new(move |random| {
        (0..2).flat_map(|_| visit(random)).collect()
    }))
}

const LIMIT: &str = "
    local now, window = tonumber(ARGV[1]), tonumber(ARGV[2])
    redis.call('zremrangebyscore', KEYS[1], 0, now - window)
    local used = redis.call('zcard', KEYS[1])
    if used >= tonumber(ARGV[3]) then return {0, used} end
    redis.call('zadd', KEYS[1], now, ARGV[4])
    redis.call('pexpire', KEYS[1], 60000)
    return {1, used + 1}";

/// A rate limiter with a sliding window, as a script.
fn limits(conn: &mut Connection, _: &mut Random, keys: u64) -> Result<Batches> {
    let (limit, zipf) = (script(conn, LIMIT)?, Zipf::new(keys / 10));
    let mut now = 10_000;
    let mut request = move |random: &mut Random| {
        now += 1;
        let (client, id) = (zipf.draw(random), random.digits(16));
        format!("EVALSHA {limit} 1 app:limit:{client} {now} 5000 50 {id}")
    };
    Ok(Box::new(move |random| {
        (0..4).map(|_| request(random)).collect()
    }))
}

const PUT_JOB: &str = "
    local job = cjson.decode(ARGV[1])
    local id = redis.call('incr', KEYS[1] .. ':id')
    redis.call('hset', KEYS[1] .. ':' .. id, 'name', job.name, 'data', cjson.encode(job.data), 'tries', 0)
    redis.call('lpush', KEYS[1] .. ':wait', id)
    redis.call('xadd', KEYS[1] .. ':events', 'maxlen', '~', 1000, '*', 'event', 'added', 'id', id)
    return id";

const TAKE_JOB: &str = "
    local id = redis.call('rpoplpush', KEYS[1] .. ':wait', KEYS[1] .. ':active')
    if not id then return false end
    local key = KEYS[1] .. ':' .. id
    redis.call('hincrby', key, 'tries', 1)
    local all = redis.call('hgetall', key)
    redis.call('lrem', KEYS[1] .. ':active', -1, id)
    redis.call('del', key)
    return all";

/// Queues whose scripts decode and encode JSON: one job is put, and one taken.
fn jobs(conn: &mut Connection, _: &mut Random, _: u64) -> Result<Batches> {
    let (put, take) = (script(conn, PUT_JOB)?, script(conn, TAKE_JOB)?);
    Ok(Box::new(move |random| {
        let (queue, to) = (random.below(8), random.text(20));
        let item = |()| {
            let (id, price) = (random.below(1_000_000), random.below(9999) as f64 / 100.0);
            format!(r#"{{"id":{id},"price":{price}}}"#)
        };
        let items = [(); 5].map(item).join(",");
        let job = format!(r#"{{"name":"mail","data":{{"to":"{to}","items":[{items}]}}}}"#);
        vec![
            format!("EVALSHA {put} 1 app:queue{queue} {job}"),
            format!("EVALSHA {take} 1 app:queue{queue}"),
        ]
    }))
}

/// One large sorted set: a player scores, and sees the own rank and the best ten.
fn ranking(conn: &mut Connection, random: &mut Random, keys: u64) -> Result<Batches> {
    fill(conn, keys, |n| {
        format!("ZADD app:board {} player{n}", random.below(1_000_000))
    })?;
    let zipf = Zipf::new(keys);
    let play = move |random: &mut Random| {
        let (player, points) = (zipf.draw(random), 1 + random.below(49));
        [
            format!("ZINCRBY app:board {points} player{player}"),
            format!("ZREVRANK app:board player{player}"),
            "ZREVRANGE app:board 0 9 WITHSCORES".into(),
        ]
    };
    Ok(Box::new(move |random| {
        (0..3).flat_map(|_| play(random)).collect()
    }))
}

/// Capped streams: five events are added, and read by a group.
fn streams(conn: &mut Connection, _: &mut Random, _: u64) -> Result<Batches> {
    fill(conn, 8, |n| {
        format!("XGROUP CREATE app:events{n} g $ MKSTREAM")
    })?;
    Ok(Box::new(|random| {
        let key = format!("app:events{}", random.below(8));
        let add = |_| {
            let body = random.text(100);
            format!("XADD {key} MAXLEN ~ 10000 * kind click body {body}")
        };
        let read = format!("XREADGROUP GROUP g c COUNT 5 NOACK STREAMS {key} >");
        (0..5).map(add).chain([read]).collect()
    }))
}

/// Strings of some 30 kB, one at a time; one in twenty is written.
fn pages(conn: &mut Connection, random: &mut Random, keys: u64) -> Result<Batches> {
    let bodies = [(); 50].map(|()| random.text(30_000));
    let set = move |page: u64, random: &mut Random| {
        format!("SET app:html:{page} {}", bodies[random.below(50) as usize])
    };
    fill(conn, keys / 100, |page| set(page, random))?;
    let zipf = Zipf::new(keys / 100);
    Ok(Box::new(move |random| {
        let page = zipf.draw(random) as u64;
        match random.below(20) {
            0 => vec![set(page, random)],
            _ => vec![format!("GET app:html:{page}")],
        }
    }))
}
