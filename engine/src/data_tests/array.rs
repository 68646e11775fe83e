//! Array commands against recorded replies of Redis 8.8, and what differs from it.

use alloc::format;
use alloc::vec::Vec;

use crate::rdb::dump;
use crate::registry::TYPES;
use crate::testing::*;

#[test]
fn replies_and_journal_match_redis() {
    compare(include_str!("../golden/arrays.txt"));
}

#[test]
fn expressions_that_would_take_much_memory_are_refused() {
    let e = &mut engine();
    let nested = format!("{}a{}", "(".repeat(1000), ")".repeat(1000));
    for pattern in ["((a{255}){255}){255}", &nested] {
        let reply = run(e, &format!("ARGREP k - + RE {pattern}"));
        assert!(reply.contains("too large or nested too deeply"), "{reply}");
    }
    let many = run(e, &format!("ARGREP k - +{}", " EXACT a".repeat(251)));
    assert_eq!(many, "-ERR too many predicates, maximum is 250");
}

#[test]
fn holes_take_no_memory() {
    let e = &mut engine();
    run(e, "ARMSET k 0 a 4000 b 8388608 c 18446744073709551614 d");
    let usage: usize = run(e, "MEMORY USAGE k")[1..].parse().unwrap();
    assert!(usage < 256, "{usage}");
}

#[test]
fn damaged_payloads_are_refused() {
    let highest = [&[0x81][..], &[0xff; 8]].concat();
    let restore = |body: &[&[u8]]| {
        let payload: Vec<u8> = [&[28], &body.concat()[..], &[14, 0], &[0; 8]].concat();
        dump::restore(&payload, TYPES).is_ok()
    };
    assert!(restore(&[b"\x02\x00", b"\x01\x03\x01a", b"\x00\x00\x01b"]));
    for (what, body) in [
        ("no elements", &[&b"\x00\x00"[..]][..]),
        ("too few elements", &[b"\x02\x00\x00\x03\x01a"]),
        ("the cursor's flag", &[b"\x01\x02\x00\x03\x01a"]),
        ("the cursor", &[b"\x01\x01", &highest, b"\x00\x03\x01a"]),
        ("an index", &[b"\x01\x00", &highest, b"\x03\x01a"]),
        ("a long short string", &[b"\x01\x00\x00\x03\x08aaaaaaaa"]),
        ("a value's form", &[b"\x01\x00\x00\x04\x01a"]),
    ] {
        assert!(!restore(body), "{what}");
    }
}
