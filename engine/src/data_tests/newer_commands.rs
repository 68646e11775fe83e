//! Commands and options that Redis 8.8 lacks: their replies, and what older replicas get in their place.

use alloc::format;

use super::field_expiry::check;
use crate::testing::{NOW, after_ms, collect, conn, effects_of, engine, join, run, run_at, send};

#[test]
fn members_move_between_sorted_sets() {
    check(
        &mut engine(),
        0,
        &[
            ("ZMOVE a b MIN", "*-1", &[]),
            ("ZADD a 1 w 2 x 3 y 4 z", ":4", &["ZADD a 1 w 2 x 3 y 4 z"]),
            ("ZMOVE a a MIN", "*-1", &[]),
            (
                "ZMOVE a b MAX",
                "*1 *2 $1 z $1 4",
                &["ZREM a z", "ZADD b 4 z"],
            ),
            (
                "ZMOVE a b BYSCORE (1 +inf COUNT 1",
                "*1 *2 $1 x $1 2",
                &["ZREM a x", "ZADD b 2 x"],
            ),
            ("ZMOVEMEMBER a b XX MEMBERS 1 w", "*-1", &[]),
            (
                "ZMOVEMEMBER a b NX MEMBERS 3 y y none",
                "*1 *2 $1 y $1 3",
                &["ZREM a y", "ZADD b 3 y"],
            ),
            (
                "ZMOVE a b MIN COUNT 0",
                "-ERR count should be greater than 0",
                &[],
            ),
            (
                "BZMOVE a b MIN 0 COUNT 9",
                "*1 *2 $1 w $1 1",
                &["ZREM a w", "ZADD b 1 w"],
            ),
            ("EXISTS a", ":0", &[]),
            ("ZCARD b", ":4", &[]),
        ],
    );
}

#[test]
fn a_blocked_move_wakes_those_who_wait_for_its_destination() {
    let e = &mut engine();
    let (mover, popper) = (join(e, 1), join(e, 2));
    assert_eq!(send(e, popper, NOW, "BZPOPMIN b 0"), "");
    assert_eq!(send(e, mover, NOW, "BZMOVE a b MIN 0"), "");
    assert_eq!(send(e, conn(), NOW, "ZADD a 1 m"), ":1");
    assert_eq!(collect(e, mover), "*1 *2 $1 m $1 1");
    assert_eq!(collect(e, popper), "*3 $1 b $1 m $1 1");
}

#[test]
fn hashes_are_imported_with_the_fields_of_their_connection() {
    let e = &mut engine();
    assert_eq!(
        run(e, "HIMPORT PREPARE s a a"),
        "-ERR duplicate field name in fieldset"
    );
    assert_eq!(run(e, "HIMPORT PREPARE s name id"), "+OK");
    run(e, "HSETEX h EX 9 FIELDS 1 old v");
    assert!(run(e, "HIMPORT SET h s x").starts_with("-ERR value count"));
    let effects = effects_of(e, "HIMPORT SET h s x 7");
    assert!(
        matches!(&effects[..], [only] if only.starts_with("RESTORE h 0 \\x10") && only.ends_with("REPLACE"))
    );
    assert_eq!(run(e, "HGETALL h"), "*4 $2 id $1 7 $4 name $1 x");
    let other = join(e, 1);
    assert_eq!(
        send(e, other, NOW, "HIMPORT SET h s x 7"),
        "-ERR no such fieldset"
    );
    assert_eq!([(); 2].map(|()| run(e, "HIMPORT DISCARD s")), [":1", ":0"]);
    run(e, "HIMPORT PREPARE s f");
    run(e, "RESET");
    assert_eq!(run(e, "HIMPORT DISCARDALL"), ":0");
    e.invariants();
}

#[test]
fn lrm_evicts_what_was_not_changed_however_often_it_is_read() {
    for (policy, lasting) in [("allkeys-lrm", ":0"), ("volatile-lrm", ":1")] {
        let e = &mut engine();
        run(
            e,
            &format!("CONFIG SET maxmemory 300kb maxmemory-samples 64 maxmemory-policy {policy}"),
        );
        for command in [
            "SET lasting v",
            "SET read v EX 9999",
            "SADD changed m",
            "EXPIRE changed 9999",
        ] {
            run(e, command);
        }
        for n in 1..600 {
            let set = format!("SET k{n} {} EX 9999", "v".repeat(1000));
            for command in ["GET read", "SADD changed n", "SREM changed n", &set] {
                assert!(!run_at(e, after_ms(n * 1000), command).starts_with('-'));
            }
        }
        let found = ["read", "changed", "lasting"].map(|key| run(e, &format!("EXISTS {key}")));
        assert_eq!(found, [":0", ":1", lasting], "{policy}");
        assert_eq!(run(e, "SISMEMBER changed m"), ":1");
    }
}

#[test]
fn valkeys_options_tell_a_missing_key_and_replace_one() {
    check(
        &mut engine(),
        0,
        &[
            ("SISMEMBER k m XX", ":-1", &[]),
            ("ZRANGEBYLEX k - + XX", "*-1", &[]),
            ("SADD k m", ":1", &["SADD k m"]),
            ("SISMEMBER k other XX", ":0", &[]),
            ("COPY k k DB 1", ":1", &["COPY k k DB 1"]),
            ("MOVE k 1", ":0", &[]),
            ("MOVE k 1 REPLACE", ":1", &["DEL k", "MOVE k 1"]),
            ("ZADD k 1 m", ":1", &["ZADD k 1 m"]),
            ("ZRANGE k 5 6 XX", "*0", &[]),
        ],
    );
}

#[test]
fn info_counts_the_blessed_keys() {
    let e = &mut engine();
    run(e, "MSET a 1 b 2");
    run(e, "BLESS SET a NO-EVICT");
    assert!(run(e, "INFO stats").contains("blessed_keys:1"));
}

/// All scripts run in one session, whoever calls them.
#[test]
fn the_fieldsets_of_a_script_end_with_it() {
    let e = &mut engine();
    let (prepare, set) = (
        "redis.call('himport', 'prepare', 's', 'f')",
        "redis.call('himport', 'set', 'h', 's', 1)",
    );
    assert_eq!(run(e, &format!("EVAL \"{prepare} return {set}\" 0")), "+OK");
    assert!(run(e, &format!("EVAL \"{set}\" 0")).contains("no such fieldset"));
}

#[test]
fn no_group_has_read_more_than_xsetid_says_was_added() {
    let e = &mut engine();
    for command in [
        "XADD x 1 f v",
        "XADD x MAXLEN 1 2 f v",
        "XGROUP CREATE x g $ ENTRIESREAD 2",
        "XSETID x 2 ENTRIESADDED 1",
    ] {
        assert!(!run(e, command).starts_with('-'));
    }
    assert!(run(e, "XINFO GROUPS x").ends_with("entries-read :1 $3 lag :0"));
}

#[test]
fn the_last_items_of_an_array_reach_past_its_holes() {
    let e = &mut engine();
    for (change, items) in [
        ("ARINSERT a w x y z", "*4 $1 w $1 x $1 y $1 z"),
        ("ARDEL a 1", "*4 $1 w $-1 $1 y $1 z"),
        ("ARDEL a 3", "*3 $1 w $-1 $1 y"),
        (
            "ARSET a 2000000 far",
            "-ERR count exceeds maximum of 1000000 items",
        ),
    ] {
        run(e, change);
        assert_eq!(run(e, "ARLASTITEMS a 1000001"), items);
    }
}
