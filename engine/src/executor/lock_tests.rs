//! Requests that wait for locked keys: who is woken, in which order, and that none is lost.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::Engine;
use crate::client::Blocked;
use crate::config::{Config, DataConfig};
use crate::face::{Address, ConnId, Effect, Input};
use crate::testing::*;

/// An engine with the keys `a` and `b`, two sets whose union takes many steps, and `N` further clients.
fn server<const N: usize>() -> (Engine, [ConnId; N]) {
    let mut e = engine_with(Config {
        data: DataConfig {
            long_command_step: 10,
            ..DataConfig::default()
        },
        ..Config::default()
    });
    run(&mut e, "MSET a v b v");
    let fill = "for i = 1, 2000 do redis.call('sadd', 's', 'm' .. i) redis.call('sadd', 't', 'n' .. i) end";
    run(&mut e, &format!("EVAL \"{fill}\" 0"));
    let clients = core::array::from_fn(|n| join(&mut e, n as u32 + 1));
    (e, clients)
}

/// Runs one turn with these bytes; returns the connections that the engine then wants to open.
fn turn(e: &mut Engine, reads: &[(ConnId, &[u8])]) -> Vec<ConnId> {
    let mut turn = e.receive(reads);
    while turn.step(NOW) {}
    drop(turn);
    let effects = core::iter::from_fn(|| e.poll_effect());
    let opened = Vec::from_iter(effects.filter_map(|effect| match effect {
        Effect::Connect { conn, .. } => Some(conn),
        _ => None,
    }));
    e.quick_invariants();
    opened
}

/// Sends a MIGRATE … COPY of a key to a new target, and connects that. `None` if the command waits instead.
fn migrate(e: &mut Engine, client: ConnId, key: &str) -> Option<ConnId> {
    let port = 7000 + client.index();
    let line = format!("MIGRATE 10.0.0.1 {port} {key} 0 1000 COPY\r\n");
    let conn = turn(e, &[(client, line.as_bytes())]).pop()?;
    let [local, peer] = [1, 2].map(|host| Address::Ip(([10, 0, 0, host], 6379).into()));
    e.handle(NOW, Input::Connected { conn, local, peer });
    assert!(collect(e, conn).contains("RESTORE"));
    Some(conn)
}

/// The target acknowledges SELECT and RESTORE.
fn acknowledge(e: &mut Engine, target: ConnId) {
    turn(e, &[(target, b"+OK\r\n+OK\r\n")]);
}

/// Runs turns until nothing can go on at once.
fn finish(e: &mut Engine) {
    turn(e, &[]);
    while e.has_long_command() || e.state.sessions.clients.resuming() {
        turn(e, &[]);
    }
}

fn close(e: &mut Engine, conn: ConnId) {
    let reason = String::new();
    e.handle(NOW, Input::Closed { conn, reason });
}

/// Sends a request that has to wait; returns its queue and ticket.
fn postponed(e: &mut Engine, client: ConnId, request: &str) -> Blocked {
    assert_eq!(send(e, client, NOW, request), "", "{request}");
    place_of(e, client)
}

/// A client that is woken and has to wait again gets a new ticket.
fn place_of(e: &Engine, client: ConnId) -> Blocked {
    let session = e.state.sessions.clients.get(client).unwrap();
    assert!(session.is_postponed());
    session.blocked.as_deref().unwrap().clone()
}

#[test]
fn a_release_wakes_only_the_requests_for_its_keys() {
    let (mut e, [moves_a, moves_b, on_a, on_b, on_both]) = server();
    let target_a = migrate(&mut e, moves_a, "a").unwrap();
    let target_b = migrate(&mut e, moves_b, "b").unwrap();
    postponed(&mut e, on_a, "APPEND a 1");
    let place = postponed(&mut e, on_b, "APPEND b 1");
    postponed(&mut e, on_both, "DEL a b");

    // Neither a long write, nor the end of a pause, nor another transfer concerns the key `b`.
    assert_eq!(run(&mut e, "SUNIONSTORE d s t"), ":4000");
    run(&mut e, "CLIENT UNPAUSE");
    acknowledge(&mut e, target_a);
    finish(&mut e);
    assert_eq!(collect(&mut e, on_a), ":2");
    assert_eq!(place_of(&e, on_b), place);
    assert_eq!(collect(&mut e, on_both), "");

    acknowledge(&mut e, target_b);
    finish(&mut e);
    assert_eq!(collect(&mut e, on_b), ":2");
    assert_eq!(collect(&mut e, on_both), ":2");
}

#[test]
fn waiters_run_in_the_order_of_arrival_and_before_newcomers() {
    let (mut e, [mover, newcomer, second, first]) = server();
    let target = migrate(&mut e, mover, "a").unwrap();
    postponed(&mut e, first, "APPEND a 1");
    postponed(&mut e, second, "APPEND a 2");
    acknowledge(&mut e, target);
    let reads: [(ConnId, &[u8]); 2] = [(newcomer, b"APPEND a 3\r\n"), (second, b"PING\r\n")];
    turn(&mut e, &reads);
    assert_eq!(run(&mut e, "GET a"), "$4 v123");
}

#[test]
fn a_client_with_one_long_write_after_another_lets_a_waiter_in() {
    let (mut e, [busy, waiter]) = server();
    let store: &[u8] = b"SUNIONSTORE d s t\r\n";
    turn(&mut e, &[(busy, store)]);
    postponed(&mut e, waiter, "SADD s new");
    while e.has_long_command() {
        turn(&mut e, &[]);
    }
    turn(&mut e, &[(busy, store)]);
    assert_eq!(collect(&mut e, waiter), ":1");
    finish(&mut e);
    assert_eq!(collect(&mut e, busy), ":4000 :4001");
}

#[test]
fn overlapping_transfers_do_not_keep_a_script_waiting() {
    let (mut e, [moves_a, moves_b, scripted]) = server();
    let target = migrate(&mut e, moves_a, "a").unwrap();
    postponed(&mut e, scripted, "EVAL return(1) 0");
    assert_eq!(migrate(&mut e, moves_b, "b"), None);
    acknowledge(&mut e, target);
    assert_eq!(turn(&mut e, &[]).len(), 1, "the second transfer begins");
    assert_eq!(collect(&mut e, scripted), ":1");
}

#[test]
fn a_waiter_for_a_long_write_is_served_whatever_happens_meanwhile() {
    type Event = fn(&mut Engine, ConnId);
    let events: [(Event, &str); 6] = [
        (close, ":1"),
        (|e, _| _ = send(e, conn(), NOW, "CLIENT KILL ID 2"), ":1"),
        (|e, _| _ = send(e, conn(), NOW, "FLUSHDB"), ":1"),
        (|e, _| _ = send(e, conn(), NOW, "SWAPDB 0 1"), ":1"),
        (
            |e, _| _ = send(e, conn(), NOW, "CLIENT PAUSE 1000 WRITE"),
            ":1",
        ),
        (
            |e, _| _ = send(e, conn(), NOW, "REPLICAOF 10.0.0.2 7000"),
            "-READONLY",
        ),
    ];
    for (n, (event, reply)) in events.into_iter().enumerate() {
        let (mut e, [writer, leaves, waiter]) = server();
        assert_eq!(send(&mut e, writer, NOW, "CLIENT ID"), ":2");
        assert_eq!(send(&mut e, writer, NOW, "SUNIONSTORE d s t"), "");
        postponed(&mut e, leaves, "SADD s new");
        postponed(&mut e, waiter, "SADD s new");
        close(&mut e, leaves);
        event(&mut e, writer);
        finish(&mut e);
        send(&mut e, conn(), NOW, "CLIENT UNPAUSE");
        finish(&mut e);
        let received = collect(&mut e, waiter);
        assert!(received.starts_with(reply), "event {n}: {received}");
        assert_eq!(e.state.sessions.awaited_events().count(), 0);
    }
}

#[test]
fn a_waiter_for_a_transfer_is_served_whatever_happens_meanwhile() {
    for (event, reply) in [
        ("CLIENT KILL ID 2", ":2"),
        ("CLIENT PAUSE 1000 WRITE", ":2"),
        ("REPLICAOF 10.0.0.2 7000", "-READONLY"),
    ] {
        let (mut e, [mover, waiter, flusher]) = server();
        let target = migrate(&mut e, mover, "a").unwrap();
        postponed(&mut e, waiter, "APPEND a 1");
        postponed(&mut e, flusher, "FLUSHDB");
        send(&mut e, conn(), NOW, event);
        acknowledge(&mut e, target);
        send(&mut e, conn(), NOW, "CLIENT UNPAUSE");
        finish(&mut e);
        let received = collect(&mut e, waiter);
        assert!(received.starts_with(reply), "{event}: {received}");
        assert_ne!(collect(&mut e, flusher), "", "{event}");
    }
}

#[test]
fn a_blocked_command_is_served_when_a_long_write_releases_its_destination() {
    let (mut e, [blocked, writer, pusher]) = server();
    let fill = "for i = 1, 2000 do redis.call('rpush', 'l', i) end";
    run(&mut e, &format!("EVAL \"{fill}\" 0"));
    assert_eq!(send(&mut e, blocked, NOW, "BLMOVE from l LEFT RIGHT 0"), "");
    assert_eq!(send(&mut e, writer, NOW, "SORT l STORE d"), "");
    assert_eq!(send(&mut e, pusher, NOW, "RPUSH from 7"), ":1");
    assert_eq!(collect(&mut e, blocked), "");
    finish(&mut e);
    assert_eq!(collect(&mut e, writer), ":2000");
    assert_eq!(collect(&mut e, blocked), "$1 7");
}
