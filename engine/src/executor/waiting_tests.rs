//! Commands that end late, and requests that are postponed.

use alloc::format;
use alloc::string::String;

use crate::client::Until;
use crate::face::Input;
use crate::testing::*;

/// Redis discards these replies, too. A client that gets one takes it for the reply to its next command.
#[test]
fn a_late_reply_obeys_client_reply_off_and_skip() {
    let late = [
        "SAVE",
        "WAIT 1 10",
        "MIGRATE 10.0.0.1 7000 a 0 10",
        "EVAL \"for i = 1, 1e6 do end return 1\" 0",
    ];
    for (mode, command) in late.iter().flat_map(|it| [("OFF", it), ("SKIP", it)]) {
        let mut e = engine();
        run(&mut e, "SET a 1");
        let mut received = run(&mut e, &format!("CLIENT REPLY {mode}"));
        received += &run(&mut e, command);
        received += &wait(&mut e, conn(), after_ms(20));
        assert_eq!(received, "", "{mode}, {command}");
        let next = if mode == "OFF" { "" } else { "+PONG" };
        assert_eq!(run_at(&mut e, after_ms(20), "PING"), next, "{command}");
        assert_eq!(run_at(&mut e, after_ms(20), "CLIENT REPLY ON"), "+OK");
    }
}

#[test]
fn a_client_that_leaves_is_taken_out_of_its_queue() {
    let mut e = engine();
    let [leaves, killed, stays, waits] = [1, 2, 3, 4].map(|n| join(&mut e, n));
    let id = send(&mut e, killed, NOW, "CLIENT ID");
    send(&mut e, waits, NOW, "WAIT 1 0");
    run(&mut e, "CLIENT PAUSE 1000 WRITE");
    for client in [leaves, killed, stays] {
        assert_eq!(send(&mut e, client, NOW, "INCR n"), "");
    }
    for conn in [leaves, waits] {
        let reason = String::new();
        e.handle(NOW, Input::Closed { conn, reason });
    }
    assert_eq!(run(&mut e, &format!("CLIENT KILL ID {}", &id[1..])), ":1");
    let sessions = &e.state.sessions;
    let queue = sessions.queue(Until::StateChanges);
    assert!(queue.map(|(_, conn)| conn).eq([stays]));
    assert_eq!(sessions.replica_waits(), []);
    run(&mut e, "CLIENT UNPAUSE");
    assert_eq!(wait(&mut e, stays, NOW), ":1");
    e.invariants();
}
