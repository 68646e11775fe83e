//! Users lose permissions while something is in progress: they get nothing more, and others do.

use crate::Engine;
use crate::client::alert;
use crate::face::ConnId;
use crate::testing::{NOW, after_ms, collect, engine, join, run, send, wait};

/// An engine with a client that is authenticated as user `u`, who has all permissions, and another one as `v`.
fn users() -> (Engine, ConnId, ConnId) {
    let mut engine = engine();
    let (u, v) = (join(&mut engine, 1), join(&mut engine, 2));
    for (conn, name) in [(u, "u"), (v, "v")] {
        run(
            &mut engine,
            &alloc::format!("ACL SETUSER {name} on nopass ~* &* +@all"),
        );
        send(&mut engine, conn, NOW, &alloc::format!("AUTH {name} x"));
    }
    (engine, u, v)
}

fn is_served(engine: &mut Engine, conn: ConnId) -> bool {
    while engine.poll_effect().is_some() {}
    let session = engine.state.sessions.clients.get(conn);
    session.is_some_and(|session| !session.is(alert::CLOSING))
}

#[test]
fn blocked_command_fails_after_its_user_lost_permission() {
    for (command, push, change) in [
        ("BLPOP k 0", "RPUSH k 1", "ACL SETUSER u resetkeys"),
        ("BLPOP k 0", "RPUSH k 1", "ACL SETUSER u -blpop"),
        ("BLPOP k 0", "RPUSH k 1", "ACL SETUSER u off"),
        (
            "BLMOVE k to LEFT LEFT 0",
            "RPUSH k 1",
            "ACL SETUSER u resetkeys ~k",
        ),
        (
            "BZMPOP 0 1 k MIN",
            "ZADD k 1 1",
            "ACL SETUSER u resetkeys %R~k",
        ),
        (
            "XREAD BLOCK 0 STREAMS k $",
            "XADD k 1-1 a b",
            "ACL SETUSER u resetkeys",
        ),
        (
            "XREADGROUP GROUP g c BLOCK 0 STREAMS k >",
            "XADD k 1-1 a b",
            "ACL SETUSER u -@stream",
        ),
    ] {
        let (mut engine, u, v) = users();
        if command.starts_with('X') {
            run(&mut engine, "XGROUP CREATE k g $ MKSTREAM");
        }
        assert_eq!(send(&mut engine, u, NOW, command), "");
        assert_eq!(send(&mut engine, v, NOW, command), "");
        run(&mut engine, change);
        run(&mut engine, push);
        let refused = collect(&mut engine, u);
        assert!(
            refused.starts_with("-NOPERM"),
            "{command}, {change}: {refused}"
        );
        let served = collect(&mut engine, v);
        assert!(
            !served.is_empty() && !served.starts_with('-'),
            "{command}: {served}"
        );
        // The connection stays open.
        assert!(is_served(&mut engine, u));
        assert_eq!(send(&mut engine, u, NOW, "PING"), "+PONG");
    }
}

#[test]
fn blocked_command_succeeds_if_still_permitted() {
    let (mut engine, u, _) = users();
    send(&mut engine, u, NOW, "BLPOP k 0");
    run(&mut engine, "ACL SETUSER u resetkeys ~k -get");
    run(&mut engine, "RPUSH k 1");
    assert_eq!(collect(&mut engine, u), "*2 $1 k $1 1");
}

#[test]
fn subscriptions_belong_to_the_user_that_subscribed() {
    let subscribed = |subscribe: &str, then: &[&str]| {
        let (mut engine, u, v) = users();
        send(&mut engine, u, NOW, "HELLO 3");
        send(&mut engine, u, NOW, subscribe);
        for command in then {
            match command.strip_prefix("u: ") {
                Some(own) => drop(send(&mut engine, u, NOW, own)),
                None => drop(run(&mut engine, command)),
            }
        }
        let stays = is_served(&mut engine, u);
        assert!(is_served(&mut engine, v));
        stays
    };
    let lost = "ACL SETUSER u resetchannels &other";
    for subscribe in ["SUBSCRIBE c", "PSUBSCRIBE c*", "SSUBSCRIBE c"] {
        assert!(subscribed(subscribe, &["u: AUTH v x"]));
        assert!(!subscribed(subscribe, &["u: AUTH v x", lost]));
        assert!(!subscribed(
            subscribe,
            &["u: AUTH v x", "u: AUTH default x", lost]
        ));
        assert!(!subscribed(subscribe, &["u: AUTH v x", "ACL DELUSER u"]));
        // Subscriptions that the new user has made are its own.
        let again = alloc::format!("u: {subscribe}");
        assert!(subscribed(
            subscribe,
            &["u: AUTH v x", &again, lost, "ACL DELUSER u"]
        ));
    }
    // As in Redis, the current user also needs the permission.
    let now = "ACL SETUSER v resetchannels";
    assert!(!subscribed("SUBSCRIBE c", &["u: AUTH v x", now]));
    assert!(subscribed(
        "SUBSCRIBE c",
        &["u: AUTH v x", "u: UNSUBSCRIBE", lost]
    ));
}

#[test]
fn monitor_ends_with_its_permission() {
    for (then, stays) in [
        (&["ACL SETUSER u -monitor"][..], false),
        (&["ACL SETUSER u -@admin"], false),
        (&["u: AUTH v x", "ACL SETUSER u -monitor"], false),
        (&["u: AUTH v x", "ACL DELUSER u"], false),
        (&["ACL SETUSER u resetkeys ~a*"], false),
        (&["ACL SETUSER u db=0"], false),
        (
            &[
                "ACL SETUSER u -get resetkeys %R~*",
                "ACL SETUSER v -monitor",
            ],
            true,
        ),
    ] {
        let (mut engine, u, _) = users();
        send(&mut engine, u, NOW, "MONITOR");
        for command in then {
            match command.strip_prefix("u: ") {
                Some(own) => drop(send(&mut engine, u, NOW, own)),
                None => drop(run(&mut engine, command)),
            }
        }
        assert_eq!(is_served(&mut engine, u), stays, "{then:?}");
    }
}

#[test]
fn replica_is_disconnected_after_losing_permission() {
    let (mut engine, u, _) = users();
    send(&mut engine, u, NOW, "PSYNC ? -1");
    run(&mut engine, "ACL SETUSER u -sync");
    assert!(is_served(&mut engine, u));
    run(&mut engine, "ACL SETUSER u -psync");
    assert!(!is_served(&mut engine, u));
}

#[test]
fn exec_does_not_reveal_changes_of_forbidden_keys() {
    for (change, reply) in [("PING", "*1 +OK"), ("ACL SETUSER u resetkeys ~mine", "*-1")] {
        let (mut engine, u, _) = users();
        send(&mut engine, u, NOW, "WATCH k");
        run(&mut engine, change);
        send(&mut engine, u, NOW, "MULTI");
        send(&mut engine, u, NOW, "SET mine 1");
        assert_eq!(send(&mut engine, u, NOW, "EXEC"), reply);
    }
}

#[test]
fn operations_of_a_deleted_user_have_no_permissions() {
    let (mut engine, u, _) = users();
    run(&mut engine, "SET k secret");
    send(&mut engine, u, NOW, "MULTI");
    send(&mut engine, u, NOW, "ACL DELUSER u");
    send(&mut engine, u, NOW, "GET k");
    let reply = send(&mut engine, u, NOW, "EXEC");
    assert!(reply.starts_with("*2 :1 -NOPERM"), "{reply}");
    assert!(!is_served(&mut engine, u));
}

#[test]
fn bcast_tracking_sends_only_permitted_keys() {
    let (mut engine, u, v) = users();
    for conn in [u, v] {
        send(&mut engine, conn, NOW, "HELLO 3");
        send(&mut engine, conn, NOW, "CLIENT TRACKING ON BCAST");
    }
    let mut told = |rules: &str| {
        run(&mut engine, &alloc::format!("ACL SETUSER u {rules}"));
        run(&mut engine, "MSET a 1 b 1");
        [u, v].map(|conn| wait(&mut engine, conn, after_ms(0)))
    };
    let both = ">2 $10 invalidate *2 $1 a $1 b";
    assert_eq!(told("~*"), [both; 2]);
    let a = ">2 $10 invalidate *1 $1 a";
    assert_eq!(told("resetkeys %R~a* %W~b*"), [a, both]);
    assert_eq!(told("resetkeys ~other"), ["", both]);
    assert_eq!(told("(+@all ~a)"), [a, both]);
}

/// Seen in Redis: queued and blocked commands ran after another client had deleted their user.
#[test]
fn what_a_deleted_user_has_left_waiting_is_not_executed() {
    for (waiting, rest) in [
        (["MULTI", "LPOP k"], "EXEC"),
        (["PING", "BLPOP k 0"], "LPOP k"),
    ] {
        let (mut engine, u, v) = users();
        waiting
            .iter()
            .for_each(|line| drop(send(&mut engine, u, NOW, line)));
        for line in ["MULTI", "ACL DELUSER u", "RPUSH k 1", "EXEC"] {
            send(&mut engine, v, NOW, line);
        }
        send(&mut engine, u, NOW, rest);
        assert_eq!(run(&mut engine, "LLEN k"), ":1", "{waiting:?}");
    }
}
