//! Commands and options that Redis 8.8 lacks: their replies, and what older replicas get in their place.

use super::field_expiry::check;
use crate::testing::{NOW, collect, conn, effects_of, engine, join, run, send};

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
