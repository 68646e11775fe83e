//! Client-side caching, compared with Redis 7.0: who gets invalidation messages, and when.

use crate::face::{ConnId, Input};
use crate::testing::*;

fn resp3(engine: &mut crate::Engine, conn: ConnId) {
    send(engine, conn, NOW, "HELLO 3");
}

/// Invalidations caused by a transaction come after its reply.
#[test]
fn reader_gets_one_invalidation_and_others_none() {
    let mut engine = engine();
    let (a, b) = (join(&mut engine, 1), join(&mut engine, 2));
    resp3(&mut engine, a);
    resp3(&mut engine, b);
    assert_eq!(send(&mut engine, a, NOW, "CLIENT TRACKING ON"), "+OK");
    send(&mut engine, b, NOW, "CLIENT TRACKING ON");
    send(&mut engine, a, NOW, "MGET k l");
    run(&mut engine, "SET k 1");
    run(&mut engine, "SET k 2");
    run(&mut engine, "SET other 2");
    let told = ">2 $10 invalidate *1 $1 k";
    assert_eq!(collect(&mut engine, a), told);
    assert_eq!(collect(&mut engine, b), "");
    // Invalidations caused by the client itself come after the reply; in a transaction, after EXEC's.
    send(&mut engine, a, NOW, "GET k");
    let told = "+OK >2 $10 invalidate *1 $1 k";
    assert_eq!(send(&mut engine, a, NOW, "SET k 3"), told);
    send(&mut engine, a, NOW, "MULTI");
    send(&mut engine, a, NOW, "GET l");
    send(&mut engine, a, NOW, "INCR l");
    send(&mut engine, a, NOW, "GET k");
    let told = "*3 _ :1 $1 3 >2 $10 invalidate *1 $1 l";
    assert_eq!(send(&mut engine, a, NOW, "EXEC"), told);
    assert!(
        run(&mut engine, "INFO stats").contains("tracking_total_keys:1 tracking_total_items:1")
    );
}

#[test]
fn expired_and_flushed_keys_are_invalidated() {
    let mut engine = engine();
    let a = join(&mut engine, 1);
    resp3(&mut engine, a);
    send(&mut engine, a, NOW, "CLIENT TRACKING ON");
    run(&mut engine, "SET k v PX 10");
    send(&mut engine, a, NOW, "GET k");
    let told = wait(&mut engine, a, after_ms(200));
    assert_eq!(told, ">2 $10 invalidate *1 $1 k");
    send(&mut engine, a, NOW, "GET k");
    run(&mut engine, "FLUSHDB");
    assert_eq!(collect(&mut engine, a), ">2 $10 invalidate _");
    run(&mut engine, "SET k v");
    assert_eq!(collect(&mut engine, a), "");
    assert!(run(&mut engine, "INFO stats").contains("tracking_total_keys:0"));
}

#[test]
fn a_flush_is_announced_in_the_protocol_of_the_listener() {
    for (tracks, listens, null) in [("HELLO 3", "HELLO 2", " $-1"), ("HELLO 2", "HELLO 3", " _")] {
        let mut engine = engine();
        let (a, b) = (join(&mut engine, 1), join(&mut engine, 2));
        let id = send(&mut engine, b, NOW, "CLIENT ID");
        send(&mut engine, b, NOW, listens);
        send(&mut engine, b, NOW, "SUBSCRIBE __redis__:invalidate");
        send(&mut engine, a, NOW, tracks);
        let on = alloc::format!("CLIENT TRACKING ON REDIRECT {}", &id[1..]);
        send(&mut engine, a, NOW, &on);
        run(&mut engine, "FLUSHALL");
        let told = collect(&mut engine, b);
        assert!(told.ends_with(null), "{told}");
    }
}

#[test]
fn resp2_invalidations_are_redirected_to_a_channel() {
    let mut engine = engine();
    let (a, b) = (join(&mut engine, 1), join(&mut engine, 2));
    let id = send(&mut engine, b, NOW, "CLIENT ID");
    send(&mut engine, b, NOW, "SUBSCRIBE __redis__:invalidate");
    let on = alloc::format!("CLIENT TRACKING ON REDIRECT {}", &id[1..]);
    assert_eq!(send(&mut engine, a, NOW, &on), "+OK");
    assert_eq!(send(&mut engine, a, NOW, "CLIENT GETREDIR"), id);
    send(&mut engine, a, NOW, "GET k");
    run(&mut engine, "SET k 1");
    let told = "*3 $7 message $20 __redis__:invalidate *1 $1 k";
    assert_eq!(collect(&mut engine, b), told);
    run(&mut engine, "FLUSHALL");
    let told = "*3 $7 message $20 __redis__:invalidate $-1";
    assert_eq!(collect(&mut engine, b), told);
    // The client that it redirects to disconnects.
    send(&mut engine, a, NOW, "HELLO 3");
    send(&mut engine, a, NOW, "GET k");
    let reason = Default::default();
    engine.handle(NOW, Input::Closed { conn: b, reason });
    run(&mut engine, "SET k 1");
    let told = alloc::format!(">2 $21 tracking-redir-broken {id}");
    assert_eq!(collect(&mut engine, a), told);
    let info =
        alloc::format!("%3 $5 flags ~2 $2 on $15 broken_redirect $8 redirect {id} $8 prefixes *0");
    assert_eq!(send(&mut engine, a, NOW, "CLIENT TRACKINGINFO"), info);
}

#[test]
fn bcast_covers_prefixes_and_noloop_skips_own_changes() {
    let mut engine = engine();
    let a = join(&mut engine, 1);
    resp3(&mut engine, a);
    let on = "CLIENT TRACKING ON BCAST PREFIX a: PREFIX b NOLOOP";
    send(&mut engine, a, NOW, on);
    run(&mut engine, "MSET a:2 x a:1 x a x b1 x");
    let told = ">2 $10 invalidate *2 $3 a:1 $3 a:2 >2 $10 invalidate *1 $2 b1";
    assert_eq!(collect(&mut engine, a), told);
    assert_eq!(send(&mut engine, a, NOW, "MSET a:1 x b1 x"), "+OK");
    let overlaps = send(
        &mut engine,
        a,
        NOW,
        "CLIENT TRACKING ON BCAST PREFIX c PREFIX bx",
    );
    assert_eq!(
        overlaps,
        "-ERR Prefix \\'bx\\' overlaps with an existing prefix \\'b\\'. Prefixes for a single client must not overlap."
    );
    assert_eq!(send(&mut engine, a, NOW, "RESET"), "+RESET");
    assert!(run(&mut engine, "INFO everything").contains("tracking_clients:0"));
}

#[test]
fn optin_and_optout_select_the_tracked_keys() {
    let mut engine = engine();
    let a = join(&mut engine, 1);
    resp3(&mut engine, a);
    send(&mut engine, a, NOW, "CLIENT TRACKING ON OPTIN");
    send(&mut engine, a, NOW, "GET k");
    send(&mut engine, a, NOW, "CLIENT CACHING YES");
    send(&mut engine, a, NOW, "GET l");
    send(&mut engine, a, NOW, "GET m");
    // In a transaction this applies until EXEC.
    send(&mut engine, a, NOW, "CLIENT CACHING YES");
    send(&mut engine, a, NOW, "MULTI");
    assert_eq!(send(&mut engine, a, NOW, "GET n"), "+QUEUED");
    send(&mut engine, a, NOW, "EXEC");
    run(&mut engine, "MSET k 1 l 1 m 1 n 1");
    let told = collect(&mut engine, a);
    assert!(told.contains("$1 l") && !told.contains("$1 k") && !told.contains("$1 m"));
}

#[test]
fn scripts_track_the_keys_that_they_read() {
    let mut engine = engine();
    let a = join(&mut engine, 1);
    resp3(&mut engine, a);
    send(&mut engine, a, NOW, "CLIENT TRACKING ON NOLOOP");
    send(
        &mut engine,
        a,
        NOW,
        "EVAL \"redis.call('set', 'x', 1)\" 1 k",
    );
    assert!(run(&mut engine, "INFO stats").contains("tracking_total_keys:0"));
    send(&mut engine, a, NOW, "EVAL \"redis.call('get', 'x')\" 1 k");
    run(&mut engine, "MSET k 1 x 1");
    assert_eq!(collect(&mut engine, a), ">2 $10 invalidate *1 $1 x");
    // Changes by a script count as its caller's.
    send(&mut engine, a, NOW, "GET k");
    let reply = send(
        &mut engine,
        a,
        NOW,
        "EVAL \"return redis.call('incr', 'k')\" 1 k",
    );
    assert_eq!(reply, ":2");
}

/// Invalidations of keys that are removed from the full tracking table do not interrupt a reply, either.
#[test]
fn full_tracking_table_invalidates_keys() {
    let mut engine = engine();
    let a = join(&mut engine, 1);
    resp3(&mut engine, a);
    run(&mut engine, "CONFIG SET tracking-table-max-keys 1");
    send(&mut engine, a, NOW, "CLIENT TRACKING ON");
    assert_eq!(send(&mut engine, a, NOW, "MGET k l"), "*2 _ _");
    // Before the reply, which has not begun yet.
    assert_eq!(
        send(&mut engine, a, NOW, "PING"),
        ">2 $10 invalidate *1 $1 k +PONG"
    );
    assert_eq!(send(&mut engine, a, NOW, "PING"), "+PONG");
}

/// CLIENT REPLY OFF does not suppress invalidations.
#[test]
fn client_reply_off_keeps_invalidations() {
    let mut engine = engine();
    let a = join(&mut engine, 1);
    resp3(&mut engine, a);
    send(&mut engine, a, NOW, "CLIENT TRACKING ON");
    send(&mut engine, a, NOW, "GET k");
    send(&mut engine, a, NOW, "CLIENT REPLY OFF");
    run(&mut engine, "SET k 1");
    // (Nothing was sent yet when replies are turned on again.)
    let told = send(&mut engine, a, NOW, "CLIENT REPLY ON");
    assert_eq!(told, ">2 $10 invalidate *1 $1 k +OK");
}

/// EXEC writes the length of its reply before its commands run.
#[test]
fn an_invalidation_that_is_due_at_exec_waits_for_the_whole_reply() {
    let mut engine = engine();
    let reader = join(&mut engine, 1);
    for line in ["HELLO 3", "CLIENT TRACKING ON", "GET k", "MULTI", "PING"] {
        send(&mut engine, reader, NOW, line);
    }
    engine
        .state
        .keyspace
        .watches
        .tracking
        .touch_by_server(0, b"k");
    let told = "*1 +PONG >2 $10 invalidate *1 $1 k";
    assert_eq!(send(&mut engine, reader, NOW, "EXEC"), told);
}
