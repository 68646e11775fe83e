//! Writes that commute with those of the other clients: each has elements and keys of its own, and all add to the same counters.

use reprise_sim::rng::Rng;

/// The clients that write. Their names also name what is their own.
pub(crate) const WRITERS: [&str; 3] = ["job", "cron", "shop"];

/// What all begin with. The keys with an `anchor` are never empty, so the job may change their deadlines.
pub(crate) const FIRST_DATA: &str = r#"MSET n 100 f 0.5
HSET h anchor 1 n 100 n2 0 job0 a cron0 b shop0 c
HSET loose job0 a shop0 c
SADD s anchor job0 cron0 shop0
ZADD z 5000 n 100 job0 200 cron0 300 shop0
PEXPIREAT z 4000000000000
JSON.SET j $ {"n":100,"rows":[{"v":0},{"v":0},{"v":0}],"job":{"k0":1},"cron":{"k0":1},"shop":{"k0":1}}
TS.CREATE raw DUPLICATE_POLICY last
TS.CREATE sums
TS.CREATERULE raw sums AGGREGATION sum 10
TS.MADD raw 1 1 raw 11 2 raw 21 3"#;

/// `@` is the writer's name, `#` a digit up to 2, `%` an amount, `^` the writer's number (an index in a path) and `~` one of its scores.
const PATTERNS: &[&str] = &[
    "INCR n",
    "INCR n",
    "INCRBY n %",
    "HINCRBY h n %",
    "ZINCRBY z %.5 n",
    "JSON.NUMINCRBY j $.n %",
    "HSET h @# v# @# w#",
    "HDEL h @#",
    "HSETEX h PXAT 400000000000# FIELDS 1 @# v#",
    "HINCRBY h @-count %",
    "HSET loose @# v#",
    "HDEL loose @0 @1 @2",
    "SADD s @# @#",
    "SREM s @#",
    "SMOVE s moved @#",
    "ZADD z ~ @#",
    "ZREM z @#",
    "ZREMRANGEBYSCORE z ^00 ~",
    "JSON.SET j $.@.k# {\"x\":#}",
    "JSON.SET j $.@ {\"k#\":#,\"list\":[#]}",
    "JSON.MERGE j $ {\"@\":{\"k#\":null,\"m\":#}}",
    "JSON.DEL j $.@.k#",
    "JSON.SET j $.rows[^].v #",
    "SET @:text v#",
    "RPUSH @:list v#",
    "DEL @:text @:list",
];

/// The journal has the results of these, so only the name of the client's command tells that they are increments.
const ALONE: &[&str] = &["INCRBYFLOAT f %.25", "HINCRBYFLOAT h n2 %.25"];

/// Only the first writer sends these.
const OF_JOB: &[&str] = &[
    "PEXPIREAT h 400000000000#",
    "PERSIST z",
    "TS.ADD raw ^# %",
    "TS.ADD raw 1## %",
    "TS.DEL raw # ^#",
];

/// A command of a writer, or the commands of a transaction.
pub(crate) fn draw(writer: usize, rng: &mut Rng) -> Vec<String> {
    let patterns = match rng.below(10) {
        0 => vec![*rng.pick(ALONE)],
        1 | 2 if writer == 0 => vec![*rng.pick(OF_JOB)],
        3 => vec!["MULTI", *rng.pick(PATTERNS), *rng.pick(PATTERNS), "EXEC"],
        _ => vec![*rng.pick(PATTERNS)],
    };
    Vec::from_iter(patterns.into_iter().map(|it| fill(it, writer, rng)))
}

fn fill(pattern: &str, writer: usize, rng: &mut Rng) -> String {
    let first_number = usize::from(!pattern.starts_with("JSON"));
    let parts = pattern.chars().map(|sign| match sign {
        '@' => WRITERS[writer].into(),
        '#' => rng.below(3).to_string(),
        '%' => rng.range_i64(-3, 3).to_string(),
        '^' => (writer + first_number).to_string(),
        '~' => (100 * (writer as u64 + 1) + rng.below(4)).to_string(),
        other => other.to_string(),
    });
    parts.collect()
}
