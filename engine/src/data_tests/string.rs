//! Commands on strings that Redis 7.0 does not have, against recorded replies of later versions.

use crate::testing::*;

#[test]
fn conditions_digests_and_increments_match_redis_8() {
    compare(include_str!("../golden/strings.txt"));
}

#[test]
fn conditions_on_values_need_read_permission() {
    let mut e = engine();
    let u = join(&mut e, 1);
    run(&mut e, "ACL SETUSER u on nopass %W~k +@all");
    send(&mut e, u, NOW, "AUTH u x");
    assert_eq!(send(&mut e, u, NOW, "SET k secret"), "+OK");
    for command in [
        "SET k new IFNE secret",
        "SET k new IFDEQ 0000000000000000",
        "SET k new IFDNE 0000000000000000",
        "DELEX k IFEQ secret",
        "DIGEST k",
        "INCREX k",
    ] {
        let reply = send(&mut e, u, NOW, command);
        assert!(reply.starts_with("-NOPERM"), "{command}: {reply}");
    }
    assert_eq!(send(&mut e, u, NOW, "DELEX k"), ":1");
}

/// The deadline of an expired key that a replica hides is not that of the number that replaces it.
#[test]
fn numbers_that_replace_hidden_keys_do_not_expire() {
    let mut e = engine();
    e.state.config.replica_read_only = false;
    for key in ["a", "b", "c"] {
        run(&mut e, &alloc::format!("SET {key} 5 PX 1"));
    }
    run(&mut e, "REPLICAOF 10.0.0.1 7000");
    let mut now = NOW;
    now.unix_us += 100_000;
    assert_eq!(run_at(&mut e, now, "INCR a"), ":1");
    assert_eq!(run_at(&mut e, now, "INCRBYFLOAT b 1.5"), "$3 1.5");
    assert_eq!(run_at(&mut e, now, "INCREX c"), "*2 :1 :1");
    assert_eq!(run_at(&mut e, now, "MGET a b c"), "*3 $1 1 $3 1.5 $1 1");
    e.invariants();
}
