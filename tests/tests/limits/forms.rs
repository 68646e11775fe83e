//! Forms of commands that only one of Redis and Valkey accepts.

use reprise_tests::{peers, subject};

#[test]
fn forms_of_valkey_are_answered_as_by_valkey() {
    let Some(valkey) = peers::valkey() else {
        return;
    };
    let (ours, theirs) = (subject().start(), valkey.start());
    for command in [
        "SET s foobar",
        "BITCOUNT s 1",
        "BITCOUNT s -2",
        "BITCOUNT s -100",
        "BITCOUNT s 100",
        "BITCOUNT s x",
        "BITCOUNT none 1",
        "HSET h never 1 late 2 soon 3",
        "BITCOUNT h 1",
        "HEXPIREAT h 9000000000 FIELDS 1 late",
        "HEXPIREAT h 7000000000 FIELDS 1 soon",
        "HEXPIREAT h 8000000000 XX LT FIELDS 3 never late soon",
        "HEXPIREAT h 7500000000 GT XX FIELDS 3 never late soon",
        "HEXPIREAT h 7600000000 LT XX LT FIELDS 3 never late soon",
        "HEXPIRETIME h FIELDS 3 never late soon",
        "HSETEX h XX XX FIELDS 1 new 4",
        "PFDEBUG SIMD on",
        "PFDEBUG SIMD off",
    ] {
        assert_eq!(ours.run(command), theirs.run(command), "{command}");
    }
}
