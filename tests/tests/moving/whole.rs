//! All that comes along besides plain keys.

use super::{Form, Move, Site, assert_same, url};
use reprise_tests::content::{content, fill};
use reprise_tests::server::{free_port, subject_is_oracle};
use reprise_tests::tls::Authority;
use reprise_tests::wait::{SOON, until};
use reprise_tests::{Value, peers, subject};

fn run(site: &Site, line: &str) -> Value {
    let reply = site.client().cmd(&Vec::from_iter(line.split(' ')));
    assert!(!reply.is_error(), "{line}: {reply:?}");
    reply
}

#[test]
fn values_of_all_sizes_arrive_from_redis_and_valkey() {
    let peers = peers::redis().into_iter().chain(peers::valkey());
    for launch in peers.filter(|_| !subject_is_oracle()) {
        let (source, target) = (launch.start(), subject().start());
        fill(&mut source.conn(), 1);
        Move::start(&url(&source), &url(&target), &[]).succeeds();
        assert_same(&content(&mut source.conn()), &content(&mut target.conn()));
    }
}

#[test]
fn fields_may_expire_at_any_moment() {
    let Some((source, target)) =
        Site::start(Form::Server, peers::redis).zip(Site::of_reprise(Form::Server))
    else {
        return;
    };
    let mut conn = source.entry().conn();
    conn.ok("DEBUG SET-ACTIVE-EXPIRE 0");
    conn.ok("HSETEX all PX 1 FIELDS 1 gone 1");
    conn.ok("HSETEX some PX 1 FIELDS 1 gone 1");
    conn.ok("HSETEX some EX 1000 FIELDS 1 kept 1");
    let mut tool = Move::following(&source.url(), &target.url());
    for n in 0..200 {
        conn.ok(&format!(
            "HSETEX busy{} PX {} FIELDS 1 f{n} 1",
            n % 3,
            1 + n % 7
        ));
    }
    tool.succeeds();
    for line in [
        "HGETALL all",
        "HGETALL some",
        "HPEXPIRETIME some FIELDS 1 kept",
    ] {
        assert_eq!(run(&target, line), conn.run(line), "{line}");
    }
}

#[test]
fn functions_indexes_users_and_rules_reach_all_shards() {
    let Some((source, target)) =
        Site::of_reprise(Form::Server).zip(Site::of_reprise(Form::Cluster))
    else {
        return;
    };
    let load = |name: &str| {
        let code = format!(
            "#!lua name={name}\nredis.register_function('{name}', function() return 7 end)"
        );
        assert!(!source.client().cmd(&["FUNCTION", "LOAD", &code]).is_error());
    };
    load("early");
    for line in [
        "FT.CREATE books PREFIX 1 book: SCHEMA title TEXT v VECTOR HNSW 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2",
        "FT.SYNUPDATE books g boat ship",
        "FT.ALIASADD library books",
        "HSET book:1 title boat v aaaa",
        "JSON.SET document $ [1,2]",
        "VADD vectors VALUES 2 1 2 a",
        "BF.ADD seen a",
        "SET precious 1",
        "BLESS SET precious NO-EVICT",
        "TS.CREATE {t}raw",
        "TS.CREATE {t}sums",
        "TS.CREATERULE {t}raw {t}sums AGGREGATION sum 10",
        "TS.ADD {t}raw 1 1",
        "TS.CREATE {u}raw",
        "TS.CREATE {u}sums",
        "TS.CREATERULE {u}raw {u}sums AGGREGATION sum 10",
        "ACL SETUSER ann on >secret ~book:* +get (~other +set)",
        "ACL SETROLE past +get ~*",
        "ACL SETUSER gone on role=past",
    ] {
        run(&source, line);
    }
    let mut tool = Move::following(&source.url(), &target.url());
    load("late");
    for line in [
        "HSET book:2 title ship",
        "TS.ADD {t}raw 11 2",
        "TS.ADD {t}raw 12 3",
        "ACL SETROLE reader +@read ~book:*",
        "ACL SETUSER bob on nopass role=reader",
        "ACL DELUSER gone",
        "ACL DELROLE past",
        "BLESS SET seen NO-EVICT",
    ] {
        run(&source, line);
    }
    // The destination changes by a rule that has ended before the tool looks.
    let script = "redis.call('ts.madd', KEYS[1], 1, 5, KEYS[1], 11, 6) redis.call('del', KEYS[1])";
    source.client().cmd(&["EVAL", script, "1", "{u}raw"]);
    let said = tool.succeeds();
    assert!(!said.contains("Starting again"), "{said}");
    for line in [
        "JSON.GET document",
        "VEMB vectors a",
        "BF.EXISTS seen a",
        "ACL ROLES",
        "ACL GETROLE reader",
        "BLESS GET precious",
        "BLESS GET seen",
        "TS.RANGE {u}sums - +",
    ] {
        assert_eq!(run(&target, line), run(&source, line), "{line}");
    }
    run(&target, "TS.ADD {t}raw 21 0");
    let sums = run(&target, "TS.RANGE {t}sums - +").items();
    assert_eq!(
        Vec::from_iter(sums.iter().map(|it| it.items()[1].text())),
        ["1", "5"]
    );
    for node in &target.servers.nodes {
        assert_eq!(node.run("FUNCTION LIST").items().len(), 2);
        assert_eq!(node.run("ACL LIST"), run(&source, "ACL LIST"));
        until(SOON, "both books are found", || {
            node.run("FT.SEARCH library ship NOCONTENT").items().first() == Some(&Value::Int(2))
        });
    }
}

/// The stream of a Reprise goes on in the database that it has selected.
#[test]
fn a_write_to_another_database_needs_no_select() {
    let Some((source, target)) = Site::of_reprise(Form::Group).zip(Site::of_reprise(Form::Server))
    else {
        return;
    };
    let mut conn = source.entry().conn();
    conn.ok("SELECT 2");
    conn.ok("INCR count");
    let mut tool = Move::following(&source.url(), &target.url());
    conn.ok("INCR count");
    tool.succeeds();
    assert_same(&source.content(), &target.content());
}

#[test]
fn both_sides_may_need_a_login_and_tls() {
    let Some(redis) = peers::redis().filter(|_| !subject_is_oracle()) else {
        return;
    };
    let (authority, tls_port) = (Authority::new(), free_port());
    authority.issue("server");
    let source = redis
        .set("requirepass", "old")
        .login("default", "old")
        .start();
    let target = authority.serve(subject(), "server", tls_port).start();
    target.ok("ACL SETUSER mover on >n@w ~* +@all");
    source.ok("SET key 1");
    let from = format!("redis://:old@127.0.0.1:{}", source.port());
    let to = format!("rediss://mover:n%40w@127.0.0.1:{tls_port}");
    let said = Move::start(&from, &to, &["--cacert", &authority.file("ca.crt")]).succeeds();
    assert!(said.contains("keeps its own user 'default'"), "{said}");
    assert_eq!(target.run("GET key"), Value::bulk("1"));
}

#[test]
fn an_index_that_changes_meanwhile_moves_from_cluster_to_cluster() {
    let Some((source, target)) =
        Site::of_reprise(Form::Cluster).zip(Site::of_reprise(Form::Cluster))
    else {
        return;
    };
    run(&source, "FT.CREATE old SCHEMA a TAG");
    run(&source, "FT.CREATE kept SCHEMA a TAG");
    run(&source, "HSET key a x b y");
    let mut tool = Move::following(&source.url(), &target.url());
    run(&source, "FT.DROPINDEX old");
    run(&source, "FT.ALTER kept SCHEMA ADD b TAG");
    tool.succeeds();
    for node in &target.servers.nodes {
        assert_eq!(node.run("FT._LIST"), source.entry().run("FT._LIST"));
        assert_eq!(
            node.run("FT.SEARCH kept @b:{y} NOCONTENT").items()[0],
            Value::Int(1)
        );
    }
}
