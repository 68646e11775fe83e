//! Popular clients: redis-cli, redis-benchmark, the `redis` crate, those of other languages; and applications that use them.

use redis::{Commands, Connection, RedisResult};
use reprise_tests::clients::{self, Program, go, interpreter, node, python, python_in};
use reprise_tests::cluster::Cluster;
use reprise_tests::skip::installed;
use reprise_tests::{Server, oracle, subject};
use std::collections::{BTreeSet, HashMap};
use std::io::Write;
use std::process::{Command, Stdio};

/// Runs redis-cli, which is installed together with redis-server.
fn cli(server: &Server, args: &[&str], input: &str) -> String {
    let mut child = Command::new("redis-cli")
        .args(["-p", &server.port().to_string()])
        .args(args)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .expect("redis-cli");
    child
        .stdin
        .take()
        .expect("its input")
        .write_all(input.as_bytes())
        .expect("redis-cli reads");
    let output = child.wait_with_output().expect("redis-cli ends");
    String::from_utf8_lossy(&output.stdout)
        .trim_end()
        .to_owned()
}

#[test]
fn redis_cli_works() {
    if oracle().is_none() {
        return;
    }
    let server = subject().start();
    assert_eq!(cli(&server, &["SET", "key", "value"], ""), "OK");
    assert_eq!(cli(&server, &["GET", "key"], ""), "value");
    assert_eq!(cli(&server, &["-3", "HSET", "h", "f", "v"], ""), "1");
    assert_eq!(
        cli(&server, &["-3", "--json", "HGETALL", "h"], ""),
        r#"{"f":"v"}"#
    );
    assert_eq!(
        cli(&server, &[], "MULTI\nINCR n\nINCR n\nEXEC\n"),
        "OK\nQUEUED\nQUEUED\n1\n2"
    );
    assert_eq!(cli(&server, &["-n", "3", "SET", "other", "1"], ""), "OK");
    assert_eq!(cli(&server, &["-n", "3", "DBSIZE"], ""), "1");
    assert_eq!(cli(&server, &["-x", "SET", "from input"], "piped"), "OK");
    assert_eq!(cli(&server, &["GET", "from input"], ""), "piped");
}

/// `redis-cli --ldb` must print the same as with Redis, and the script's changes are kept or discarded in the same way.
#[test]
fn redis_cli_debugs_scripts() {
    let Some(oracle) = oracle() else {
        return;
    };
    let servers = [subject().start(), oracle.start()];
    let script = std::env::temp_dir().join(format!("debugged-{}.lua", std::process::id()));
    let text = "local t = {KEYS[1], {x = 1.5}}\n\
                local n = redis.call('incrby', KEYS[1], ARGV[1])\n\
                for i = 1, 2 do n = n + i end\n\
                redis.breakpoint()\n\
                redis.debug(n, t)\n\
                return redis.call('get', t)\n";
    std::fs::write(&script, text).expect("a script");
    let args = [script.to_str().expect("a path"), "k", ",", "5"];
    let commands = "step\nprint\nstep\nprint t\nbreak 5\nlist\ncontinue\ntrace\neval KEYS[1]\n\
                    redis get k\nredis nosuch\nnonsense\ncontinue\ncontinue\nquit\n";
    for (mode, kept) in [("--ldb", "0"), ("--ldb-sync-mode", "1")] {
        let [ours, theirs] = servers.each_ref().map(|server| {
            let args = [&[mode, "--eval"], &args[..]].concat();
            let shown = cli(server, &args, commands);
            assert_eq!(cli(server, &["EXISTS", "k"], ""), kept, "{mode}");
            shown.replace(&server.port().to_string(), "PORT")
        });
        assert_eq!(ours, theirs, "{mode}");
        assert!(
            ours.contains("<debug> line 5: 8, {\"k\"; {[\"x\"]=1.5}}"),
            "{ours}"
        );
    }
    let _ = std::fs::remove_file(script);
}

#[test]
fn redis_cli_pipe_scan_and_latency_modes_work() {
    if oracle().is_none() {
        return;
    }
    let server = subject().start();
    let commands: String = (0..5_000).map(|n| format!("SET key:{n} {n}\r\n")).collect();
    let report = cli(&server, &["--pipe"], &commands);
    assert!(report.ends_with("errors: 0, replies: 5000"), "{report}");
    let keys: BTreeSet<String> = cli(&server, &["--scan", "--pattern", "key:*"], "")
        .lines()
        .map(str::to_owned)
        .collect();
    assert_eq!(keys.len(), 5_000);
    let sizes = cli(&server, &["--bigkeys"], "");
    assert!(sizes.contains("5000 strings"), "{sizes}");
    let memory = cli(&server, &["--memkeys"], "");
    assert!(memory.contains("5000 strings"), "{memory}");
}

#[test]
fn redis_benchmark_works() {
    if oracle().is_none() {
        return;
    }
    let server = subject().start();
    let port = server.port().to_string();
    let args = [
        "-p",
        &port,
        "-t",
        "ping,set,get,incr,mset,hset",
        "-n",
        "2000",
        "-c",
        "20",
        "-P",
        "8",
        "-r",
        "100",
        "--csv",
    ];
    let output = Command::new("redis-benchmark")
        .args(args)
        .output()
        .expect("redis-benchmark");
    let report = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{report}");
    for test in [
        "PING_INLINE",
        "PING_MBULK",
        "SET",
        "GET",
        "INCR",
        "HSET",
        "MSET (10 keys)",
    ] {
        assert!(
            report.contains(&format!("\"{test}\",")),
            "no line for {test}:\n{report}"
        );
    }
}

fn connect(server: &Server, protocol: &str) -> Connection {
    let url = format!("redis://127.0.0.1:{}/?protocol={protocol}", server.port());
    redis::Client::open(url)
        .and_then(|client| client.get_connection())
        .expect("a connection")
}

#[test]
fn redis_crate_works_with_both_protocols() -> RedisResult<()> {
    for protocol in ["resp2", "resp3"] {
        let server = subject().start();
        let mut conn = connect(&server, protocol);
        conn.set::<_, _, ()>("key", "value")?;
        assert_eq!(conn.get::<_, String>("key")?, "value");
        assert_eq!(conn.get::<_, Option<String>>("none")?, None);
        assert_eq!(conn.incr::<_, _, i64>("n", 5)?, 5);
        conn.hset_multiple::<_, _, _, ()>("h", &[("a", 1), ("b", 2)])?;
        let hash: HashMap<String, i64> = conn.hgetall("h")?;
        assert_eq!(
            hash,
            HashMap::from([("a".into(), 1), ("b".into(), 2)]),
            "{protocol}"
        );
        assert_eq!(
            conn.mget::<_, Vec<Option<String>>>(&["key", "none"])?,
            [Some("value".into()), None]
        );
        let wrong = conn.incr::<_, _, i64>("key", 1).expect_err("not a number");
        assert!(
            wrong
                .to_string()
                .contains("value is not an integer or out of range"),
            "{wrong}"
        );
        conn.set_ex::<_, _, ()>("brief", 1, 100)?;
        assert!((1..=100).contains(&conn.ttl::<_, i64>("brief")?));
    }
    Ok(())
}

#[test]
fn redis_crate_pipelines_scans_and_transactions_work() -> RedisResult<()> {
    let server = subject().start();
    let mut conn = connect(&server, "resp2");
    let mut pipe = redis::pipe();
    for n in 0..1_000 {
        pipe.set(format!("key:{n}"), n).ignore();
    }
    pipe.exec(&mut conn)?;
    let found = conn.scan_match::<_, String>("key:*")?;
    let found = found.collect::<Result<BTreeSet<_>, _>>()?;
    assert_eq!(found.len(), 1_000);
    let (a, b): (i64, i64) = redis::pipe()
        .atomic()
        .incr("n", 1)
        .incr("n", 1)
        .query(&mut conn)?;
    assert_eq!((a, b), (1, 2));

    // Two connections increment one number under WATCH: no increment is lost.
    let mut other = connect(&server, "resp2");
    std::thread::scope(|threads| {
        for conn in [&mut conn, &mut other] {
            threads.spawn(move || {
                for _ in 0..100 {
                    redis::transaction(conn, &["n"], |conn, pipe| {
                        let n: i64 = conn.get("n")?;
                        pipe.set("n", n + 1).query::<Option<((),)>>(conn)
                    })
                    .expect("a transaction");
                }
            });
        }
    });
    assert_eq!(conn.get::<_, i64>("n")?, 202);
    Ok(())
}

/// Runs a program of `clients/` with a server of its own, if there is an interpreter.
#[track_caller]
fn run(interpreter: Option<Command>, file: &str) {
    if let Some(interpreter) = interpreter {
        let server = subject().start();
        Program::start(interpreter, file, &[server.port()]).succeeds();
    }
}

#[test]
fn redis_py_works() {
    run(python(&["redis"]), "smoke.py");
}

#[test]
fn python_applications_work() {
    let modules = ["celery", "django", "flask_session", "redis", "rq"];
    run(python(&modules), "applications.py");
}

/// Runs a program of `clients/search/`, which needs this module.
#[track_caller]
fn run_search(module: &str, file: &str) {
    run(python_in("REPRISE_PYTHON_SEARCH", &[module]), file);
}

#[test]
fn langchain_works() {
    run_search("langchain_redis", "search/with_langchain.py");
}

#[test]
fn langgraph_works() {
    run_search("langgraph.store.redis", "search/with_langgraph.py");
}

#[test]
fn redis_om_works() {
    run_search("redis_om", "search/with_redis_om.py");
}

#[test]
fn redisvl_works() {
    run_search("redisvl", "search/with_redisvl.py");
}

#[test]
fn redisvl_and_langgraph_work_in_a_cluster() {
    let modules = ["langgraph.checkpoint.redis"];
    let (Some(_), Some(python)) = (oracle(), python_in("REPRISE_PYTHON_SEARCH", &modules)) else {
        return;
    };
    let cluster = Cluster::create((0..3).map(|_| subject()).collect(), 0);
    let port = cluster.running().next().expect("a node").port();
    Program::start(python, "search/in_cluster.py", &[port]).succeeds();
}

#[test]
fn llama_index_works() {
    let modules = ["llama_index.vector_stores.redis"];
    let python = python_in("REPRISE_PYTHON_LLAMA_INDEX", &modules);
    run(python, "search/with_llama_index.py");
}

#[test]
fn node_clients_and_applications_work() {
    let packages = [
        "bullmq",
        "connect-redis",
        "express",
        "express-session",
        "ioredis",
        "redis",
        "redlock",
    ];
    run(node(&packages), "applications.js");
}

#[test]
fn bullmq_does_each_job_once() {
    run(node(&["bullmq", "ioredis"]), "bullmq.js");
}

#[test]
fn sidekiq_does_each_job_once() {
    run(
        interpreter("ruby", "Sidekiq", &["-rsidekiq", "-e1"]),
        "sidekiq.rb",
    );
}

#[test]
fn phpredis_and_predis_work() {
    let probe = ["-r", "new Redis(); require 'Predis/Autoloader.php';"];
    run(
        interpreter("php", "phpredis and Predis", &probe),
        "smoke.php",
    );
}

#[test]
fn redis_rb_works() {
    run(
        interpreter("ruby", "redis-rb", &["-rredis", "-e1"]),
        "smoke.rb",
    );
}

#[test]
fn redis_pm_works() {
    run(
        interpreter("perl", "Redis.pm", &["-MRedis", "-e1"]),
        "smoke.pl",
    );
}

#[test]
fn redis_lua_works() {
    run(
        interpreter("lua5.1", "redis-lua", &["-e", "require 'redis'"]),
        "smoke.lua",
    );
}

#[test]
fn go_redis_and_redigo_work() {
    run(
        go(&["gopkg.in/redis.v5", "github.com/gomodule/redigo"]),
        "smoke.go",
    );
}

/// Many other clients are based on it.
#[test]
fn hiredis_works() {
    let probe = ["-E", "-include", "hiredis/hiredis.h", "-xc", "/dev/null"];
    if !installed("hiredis", "cc", &probe) {
        return;
    }
    let server = subject().start();
    let program = server.path("smoke");
    let compiled = Command::new("cc")
        .arg(clients::path("smoke.c"))
        .args(["-Wall", "-Wextra", "-Werror", "-lhiredis", "-o"])
        .arg(&program)
        .status();
    assert!(compiled.expect("cc").success());
    Program::spawn(Command::new(program), &[server.port()]).succeeds();
}
