//! For equal options, commands, data and output equal those of `redis-benchmark`.

use crate::tool::{all_calls, benchmark, original, shape, start};
use reprise_tests::content::content;
use reprise_tests::subject;

/// The tests of Redis 7.0, which lacks XADD.
const TESTS: &str =
    "ping,set,get,incr,lpush,rpush,lpop,rpop,sadd,hset,spop,zadd,zpopmin,lrange,mset";

/// Runs each line with both tools, each on its own server.
fn assert_same(lines: &[&str]) {
    let servers = [subject().start(), subject().start()];
    for line in lines {
        let Some(theirs) = original(servers[1].port(), line) else {
            return;
        };
        let commands = [benchmark(servers[0].port(), line), theirs];
        let mut seen = servers.iter().zip(commands).map(|(server, mut command)| {
            let mut attempts = 0..20;
            let outcome = loop {
                server.ok("FLUSHALL");
                server.ok("CONFIG RESETSTAT");
                let outcome = start(&mut command).finish();
                // Redis's tool fails if its timer fires right after a last pipeline that has gone beyond -n.
                let is_theirs = server.port() == servers[1].port();
                if !(is_theirs
                    && (outcome.out.clone() + &outcome.err).contains("All clients disconnected"))
                    || attempts.next().is_none()
                {
                    break outcome;
                }
            };
            let calls = all_calls(server);
            (
                outcome.code,
                shape(&outcome.out),
                calls,
                content(&mut server.conn()),
            )
        });
        assert_eq!(seen.next(), seen.next(), "{line}");
    }
}

#[test]
fn all_tests_in_each_format() {
    let line = |format| format!("-c 3 -n 30 -t {TESTS} {format}");
    assert_same(&[&line("-d 40"), &line("-q -r 1"), &line("--csv -q")]);
}

#[test]
fn tests_whose_data_the_next_would_remove() {
    assert_same(&[
        "-c 2 -n 9 -q -t sadd,zadd,RPUSH -d 0",
        "-c 2 -n 9 -q -t zadd -r 0",
    ]);
}

#[test]
fn pipelines_threads_and_sessions() {
    assert_same(&[
        "-c 4 -n 40 -P 5 -t incr",
        "-c 1 -n 10 -P 4 -t incr",
        "-c 4 -n 40 --threads 2 -t incr",
        "-c 3 -n 30 --dbnum 2 -3 --enable-tracking -t set,get -q",
        "-c 1 -n 10 -k 0 --dbnum 1 -t incr --precision 1",
    ]);
}

#[test]
fn commands_of_the_user() {
    assert_same(&[
        "-c 2 -n 10 incrby n:__rand_int__ -3",
        "-c 2 -n 10 -q -r 1 -t get rpush __rand_int__ a__rand_int____rand_int__b {tag}",
        "-c 2 -n 10 --csv echo --help",
        "-c 1 -n 10 --csv incr",
    ]);
}
