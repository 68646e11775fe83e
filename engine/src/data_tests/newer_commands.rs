//! Commands and options that Redis 8.8 lacks: their replies, and what older replicas get in their place.

use super::field_expiry::check;
use crate::testing::{NOW, collect, conn, engine, join, send};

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
