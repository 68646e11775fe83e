//! Compressed bitmaps, held against strings.

use alloc::format;
use alloc::string::String;

use super::field_expiry::check;
use crate::config::{Config, ProtectedAction};
use crate::random::Random;
use crate::testing::{engine, engine_with, run};

fn draw(random: &mut Random) -> String {
    let mut pick = |words: &[&'static str]| words[random.below(words.len() as u64) as usize];
    let [key, other, third] = [(); 3].map(|()| pick(&["a", "b", "c"]));
    let offsets = ["0", "5", "64", "65500", "65535", "65536", "65540", "140000"];
    let ends = [
        "0", "1", "-1", "-9", "8190", "8192", "65535", "65537", "-70000",
    ];
    let (offset, start, end) = (pick(&offsets), pick(&ends), pick(&ends));
    let (bit, unit) = (pick(&["0", "1"]), pick(&["BIT", "BYTE"]));
    let (field, zeros) = (pick(&["u1", "i7", "u63", "i64"]), pick(&["", "ZEROS"]));
    let operation = pick(&["AND", "OR", "XOR", "DIFF", "DIFF1", "ANDOR", "ONE"]);
    match random.below(11) {
        0 | 1 => format!("SETBIT {key} {offset} {bit}"),
        2 => format!("GETBIT {key} {offset}"),
        3 => format!("BITCOUNT {key} {start} {end} {unit}"),
        4 => format!("BITPOS {key} {bit} {start} {end} {unit}"),
        5 => format!("BITPOS {key} {bit} {start}"),
        6 => format!("BITFIELD {key} GET {field} {offset} INCRBY {field} {offset} {end}"),
        7 => format!("BITFIELD_RO {key} GET {field} {offset}"),
        8 => format!("BITOP {operation} {key} {other} {third} text"),
        9 => format!("BITOP NOT {key} {other}"),
        _ => format!("BITRANGEINTARRAY {key} {start} {end} {unit} LIMIT 70 {zeros}"),
    }
}

#[test]
fn bitmaps_answer_as_strings_do() {
    let config = Config {
        enable_debug_command: ProtectedAction::Yes,
        ..Config::default()
    };
    let (plain, compressed) = (&mut engine(), &mut engine_with(config));
    compressed.state.config.bitmap_default_roaring = true;
    let random = &mut Random::new([1; 32], "bits");
    for round in 0..1500 {
        let command = match round % 100 {
            0 => "MSET text some-bits c 12345".into(),
            _ => draw(random),
        };
        assert_eq!(run(compressed, &command), run(plain, &command), "{command}");
        if round % 100 == 99 {
            // Each round ends in files of both kinds of chunks, and in steps every other time.
            let digest = run(compressed, "DEBUG DIGEST");
            assert_eq!(run(compressed, "DEBUG RELOAD"), "+OK");
            assert_eq!(run(compressed, "DEBUG DIGEST"), digest);
            compressed.state.config.long_command_step = if round % 200 == 99 { 100 } else { 0 };
            compressed.invariants();
        }
    }
    assert_eq!(run(compressed, "TYPE a"), "+bitmap");
}

#[test]
fn replicas_are_told_when_a_bitmap_is_made() {
    let e = &mut engine();
    run(e, "SET s a EX 100");
    check(
        e,
        0,
        &[
            ("CONFIG SET bitmap-default-roaring yes", "+OK", &[]),
            ("SETBIT s 0 1", ":0", &["BITCONVERT s", "SETBIT s 0 1"]),
            ("TTL s", ":100", &[]),
            ("BITRANGEINTARRAY s 0 -1", "*4 :0 :1 :2 :7", &[]),
            ("SETBIT s 4294967295 1", ":0", &["SETBIT s 4294967295 1"]),
            ("BITOP OR t s", ":536870912", &["BITROAROP OR t s"]),
            ("OBJECT ENCODING t", "$14 bitmap-roaring", &[]),
        ],
    );
    assert!(run(e, "GET s").starts_with("-WRONGTYPE"));
    assert!(e.state.keyspace.store.bytes() < 100_000);
}
