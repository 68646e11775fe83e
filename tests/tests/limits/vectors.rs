//! Vector sets with many equal vectors.

use super::{numbered, send_all};
use reprise_tests::files::copy;
use reprise_tests::server::Server;
use reprise_tests::{Value, peers, subject};
use std::fs;

/// More than the 16,384 links that Redis loads.
const TOO_MANY_FOR_REDIS: usize = 17_000;

/// Checks the set `v`, whose elements are numbered from 1 on: here, and in Redis after it has loaded our snapshot.
fn assert_usable(server: &Server, elements: usize) {
    let check = |server: &Server| {
        assert_eq!(server.run("VCARD v"), Value::Int(elements as i64));
        for element in (1..50).chain([elements]) {
            for level in server.ok(&format!("VLINKS v {element}")).items() {
                assert!(level.items().len() <= 32, "too many links of {element}");
            }
        }
        assert_eq!(server.ok("VSIM v ELE 7 COUNT 500").items().len(), 500);
    };
    check(server);
    server.ok("SAVE");
    if let Some(redis) = peers::redis() {
        check(&redis.start_with(|dir| copy(&server.path("dump.rdb"), &dir.join("dump.rdb"))));
    }
    for element in 1..50 {
        assert_eq!(server.run(&format!("VREM v {element}")), Value::Int(1));
    }
    assert_eq!(server.ok("VSIM v ELE 77 COUNT 500").items().len(), 500);
}

#[test]
fn equal_vectors_get_few_links() {
    let server = subject().start();
    let commands = numbered("VADD v VALUES 3 1 2 3 #", TOO_MANY_FOR_REDIS);
    send_all(&mut server.conn(), commands);
    assert_usable(&server, TOO_MANY_FOR_REDIS);
}

/// A vector set of equal vectors, as a snapshot has it after its key, in which all elements are linked to the first.
fn star(elements: u64) -> Vec<u8> {
    fn unsigned(out: &mut Vec<u8>, numbers: &[u64]) {
        for number in numbers {
            match u8::try_from(*number) {
                Ok(small @ ..64) => out.extend([2, small]),
                _ => out.extend([2, 0x81].into_iter().chain(number.to_be_bytes())),
            }
        }
    }
    fn text(out: &mut Vec<u8>, text: &[u8]) {
        out.extend([5, text.len() as u8]);
        out.extend(text);
    }
    const MODULE: u64 = 0xBDE7_2DA2_BB1E_B400;
    let mut out = vec![0x81];
    out.extend(MODULE.to_be_bytes());
    unsigned(&mut out, &[1, elements, 16 << 8, 0]);
    for id in 1..=elements {
        text(&mut out, id.to_string().as_bytes());
        text(&mut out, &1f32.to_le_bytes());
        let links: Vec<u64> = if id == 1 {
            (2..=elements).collect()
        } else {
            vec![1]
        };
        let count = links.len() as u64;
        unsigned(&mut out, &[count + 6, id, 1 << 24, count, count.max(32)]);
        unsigned(&mut out, &links);
        unsigned(&mut out, &[0, u64::from(1f32.to_bits())]);
    }
    out.push(0);
    out
}

/// A snapshot with a [`star`] at the key `v`, without a checksum.
fn snapshot(elements: usize) -> Vec<u8> {
    [
        b"REDIS0010\xFE\x00\x07\x01v",
        &star(elements as u64)[..],
        b"\xFF",
        &[0; 8],
    ]
    .concat()
}

#[test]
fn snapshot_with_a_hub_is_repaired() {
    const ELEMENTS: usize = 270_000;
    let file = snapshot(ELEMENTS);
    let server = subject().start_with(|dir| fs::write(dir.join("dump.rdb"), &file).unwrap());
    assert_usable(&server, ELEMENTS);
}

#[test]
fn append_only_file_with_a_hub_is_repaired() {
    let server = subject().set("appendonly", "yes").start_with(|dir| {
        let dir = dir.join("appendonlydir");
        fs::create_dir(&dir).unwrap();
        let base = "appendonly.aof.1.base.rdb";
        fs::write(dir.join(base), snapshot(TOO_MANY_FOR_REDIS)).unwrap();
        let manifest = format!("file {base} seq 1 type b\n");
        fs::write(dir.join("appendonly.aof.manifest"), manifest).unwrap();
    });
    assert_usable(&server, TOO_MANY_FOR_REDIS);
}

#[test]
fn payload_with_a_hub_is_repaired() {
    let server = subject().set("enable-debug-command", "yes").start();
    server.ok("DEBUG SET-SKIP-CHECKSUM-VALIDATION 1");
    let payload = [
        &[7],
        &star(TOO_MANY_FOR_REDIS as u64)[..],
        &[10, 0],
        &[0; 8],
    ]
    .concat();
    assert!(
        server
            .conn()
            .cmd(&[&b"RESTORE"[..], b"v", b"0", &payload])
            .is_ok()
    );
    assert_usable(&server, TOO_MANY_FOR_REDIS);
}
