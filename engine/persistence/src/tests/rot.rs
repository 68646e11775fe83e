//! Corrupted files: whatever loads must be what was written.

use super::world::{World, settings, state_after};
use crate::{Fsync, Settings};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use reprise_test_disk::{Disk, Fault, Loss};

const INCREMENT: &str = "appendonlydir/appendonly.aof.1.incr.aof";

/// Waits until checksums are written.
fn wait_for_checksums(world: &mut World) {
    for _ in 0..3 {
        world.advance_ms(1000);
        world.turn();
    }
}

fn operate(world: &mut World, count: u64) {
    for _ in 0..count {
        world.operate();
        world.turn();
    }
}

/// A server that rewrote its file once and wrote more afterwards.
fn server_after_rewrite(preamble: bool) -> World {
    let settings = Settings {
        aof_use_rdb_preamble: preamble,
        ..settings(Fsync::EverySec)
    };
    let mut world = World::start(settings, Disk::default());
    operate(&mut world, 6);
    assert!(world.begin_rewrite());
    for _ in 0..20 {
        world.turn();
        world.advance_ms(100);
    }
    assert_eq!(world.rewrites_done, 1);
    operate(&mut world, 6);
    wait_for_checksums(&mut world);
    world
}

fn contents(world: &World, path: &str) -> Vec<u8> {
    world.disk.content(path).unwrap().to_vec()
}

/// A server whose second rewrite was aborted: two increments contain data.
fn server_after_aborted_rewrite(preamble: bool) -> World {
    let mut world = server_after_rewrite(preamble);
    assert!(world.begin_rewrite());
    world
        .persistence
        .base_chunk(bytes::Bytes::from_static(b"the beginning of a base"));
    for _ in 0..4 {
        world.operate();
        world.settle();
    }
    world.persistence.abort_rewrite();
    world.settle();
    wait_for_checksums(&mut world);
    for number in [2, 3] {
        let path = format!("appendonlydir/appendonly.aof.{number}.incr.aof");
        assert!(!contents(&world, &path).is_empty());
    }
    world
}

/// Starts a server after replacing the content of one file.
fn start_with(world: &World, path: &str, bytes: &[u8]) -> World {
    let mut disk = world.disk.clone();
    disk.crash(Loss::Nothing);
    disk.put(path, bytes);
    World::start(settings(Fsync::EverySec), disk)
}

fn paths(world: &World, names: &str) -> Vec<String> {
    let all = world.disk.paths();
    let some = all.iter().filter(|path| path.ends_with(names));
    some.map(|&path| path.into()).collect()
}

/// Starts a server for each flipped bit in files with this suffix.
fn flip_each_bit(world: &World, names: &str) {
    let count = world.executed();
    let (mut refused, mut harmless) = (0, 0);
    for path in paths(world, names) {
        let bytes = contents(world, &path);
        for bit in 0..bytes.len() * 8 {
            let mut flipped = bytes.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            let found = start_with(world, &path, &flipped);
            if found.failed {
                refused += 1;
            } else {
                let context = format!("{path}, bit {bit}: {:?}", found.log);
                assert_eq!(found.state, state_after(count), "{context}");
                assert!(!found.has_unknown_data, "{context}");
                harmless += 1;
            }
        }
    }
    assert!(refused > 10 * harmless, "{refused} {harmless}");
}

#[test]
fn any_flipped_bit_is_detected_or_harmless() {
    let world = server_after_rewrite(true);
    flip_each_bit(&world, ".aof");
    flip_each_bit(&world, ".rdb");
    for preamble in [true, false] {
        let world = server_after_aborted_rewrite(preamble);
        flip_each_bit(&world, ".aof");
        flip_each_bit(&world, ".manifest");
    }
}

/// A disk that returns another sector: data of a valid form, which may announce more than follows.
#[test]
fn a_sector_of_other_data_is_detected() {
    let mut world = server_after_rewrite(true);
    for _ in 0..20 {
        operate(&mut world, 5);
        wait_for_checksums(&mut world);
    }
    let (count, path) = (world.executed(), paths(&world, ".incr.aof").pop().unwrap());
    let bytes = contents(&world, &path);
    for sector in [32, 100, 128] {
        for start in (sector..bytes.len() - sector).step_by(sector) {
            let mut changed = bytes.clone();
            changed.copy_within(0..sector, start);
            let found = start_with(&world, &path, &changed);
            let whole = found.state == state_after(count) && !found.has_unknown_data;
            assert!(
                found.failed || whole,
                "{sector} bytes at {start}: {:?}",
                found.log
            );
        }
    }
}

#[test]
fn truncation_at_any_byte_is_detected_or_harmless() {
    truncate_at_each_byte(&server_after_aborted_rewrite(true));
    truncate_at_each_byte(&server_after_aborted_rewrite(false));
}

fn truncate_at_each_byte(world: &World) {
    let count = world.executed();
    let last = paths(world, ".incr.aof").pop().unwrap();
    for path in paths(world, "") {
        let bytes = contents(world, &path);
        for len in 0..bytes.len() {
            let found = start_with(world, &path, &bytes[..len]);
            let context = format!("{path}, {len} bytes: {:?}", found.log);
            if path == last {
                // A truncated last file cannot be told from a crash, so any prefix is accepted.
                found.check_recovered(0, count, &context);
            } else if !found.failed {
                assert_eq!(found.state, state_after(count), "{context}");
                assert!(!found.has_unknown_data, "{context}");
            }
        }
    }
}

#[test]
fn the_increments_of_an_aborted_rewrite_are_loaded() {
    let mut world = server_after_aborted_rewrite(true);
    let count = world.executed();
    // Repeat, with an empty increment in between.
    for round in 0..3 {
        world.begin_rewrite();
        world.settle();
        world.persistence.abort_rewrite();
        world.settle();
        world = world.restart(Loss::All);
        world.check_recovered(count + round, count + round, "left over");
        operate(&mut world, 1);
        wait_for_checksums(&mut world);
    }
}

#[test]
fn checksums_cover_a_file_before_and_after_a_restart() {
    let mut world = World::start(settings(Fsync::EverySec), Disk::default());
    operate(&mut world, 4);
    wait_for_checksums(&mut world);
    let mut world = world.restart(Loss::All);
    operate(&mut world, 4);
    wait_for_checksums(&mut world);
    let text = String::from_utf8(contents(&world, INCREMENT)).unwrap();
    assert_eq!(text.matches("#SUM:0:\r\n").count(), 1, "{text}");
    assert_eq!(text.matches("#SUM:").count(), 3, "{text}");
    flip_each_bit(&world, ".aof");
}

#[test]
fn a_value_that_looks_like_a_note_counts_for_the_checksum() {
    const NOTE: &str = "#SUM:0:\r\n";
    // Wherever the writes and the journal's chunks begin, with one of these shifts a note does there.
    for shift in 0..NOTE.len() {
        let mut world = World::start(settings(Fsync::EverySec), Disk::default());
        let key = "k".repeat(shift) + &NOTE.repeat(70_000);
        world.journal.select(0);
        (world.journal).append_command(&[b"SET", key.as_bytes(), b"7"]);
        world.journal.seal();
        wait_for_checksums(&mut world);
        let world = world.restart(Loss::All);
        assert!(world.ready && world.state.get(&key) == Some(&7), "{shift}");
    }
}

#[test]
fn commands_appended_by_another_server_are_accepted() {
    let mut world = World::start(settings(Fsync::Always), Disk::default());
    operate(&mut world, 4);
    wait_for_checksums(&mut world);
    let mut bytes = contents(&world, INCREMENT);
    let sums = bytes.len();
    operate(&mut world, 2);
    let commands: Vec<u8> = contents(&world, INCREMENT)[sums..].to_vec();
    bytes.extend_from_slice(&commands);
    world.disk.put(INCREMENT, &bytes);
    let mut world = world.restart(Loss::All);
    world.check_recovered(6, 6, "with what was appended");
    operate(&mut world, 2);
    wait_for_checksums(&mut world);
    world
        .restart(Loss::All)
        .check_recovered(8, 8, "and continued");
}

#[test]
fn a_checksum_error_names_its_offsets() {
    let world = server_after_rewrite(true);
    let path = "appendonlydir/appendonly.aof.2.incr.aof";
    let mut bytes = contents(&world, path);
    // Replace one value by another.
    let at = bytes
        .windows(5)
        .position(|piece| piece == b"$1\r\n9")
        .unwrap()
        + 4;
    bytes[at] = b'8';
    let notes: Vec<usize> = (0..bytes.len())
        .filter(|&at| bytes[at..].starts_with(b"#SUM:"))
        .collect();
    let to = *notes.iter().find(|&&note| note > at).unwrap();
    let from = notes
        .iter()
        .rev()
        .find(|&&note| note < at)
        .map_or(0, |&note| {
            let line = bytes[note..].iter().position(|&byte| byte == b'\n');
            note + line.unwrap() + 1
        });
    let mut disk = world.disk.clone();
    disk.crash(Loss::Nothing);
    disk.put(path, &bytes);
    let found = World::start(settings(Fsync::EverySec), disk);
    assert!(found.failed);
    let words = format!("the bytes from offset {from} to {to} are not those that were written");
    assert_eq!(found.logged(&words), 1, "{:?}", found.log);
    let words = "Bad checksum reading the append only file appendonly.aof.2.incr.aof";
    assert_eq!(found.logged(words), 1, "{:?}", found.log);
}

#[test]
fn a_checksum_is_retried_after_a_full_disk() {
    for fsync in [Fsync::Always, Fsync::EverySec, Fsync::No] {
        let mut world = World::start(settings(fsync), Disk::default());
        operate(&mut world, 3);
        // The next write contains only the checksum.
        let at = world.disk.operations;
        world.disk.faults = (at..at + 6).map(|at| (at, Fault::Full)).collect();
        let mut refused = 0;
        for _ in 0..20 {
            world.advance_ms(1000);
            world.turn();
            assert!(!world.exited, "{fsync:?}: nothing was promised of it");
            refused += u32::from(world.persistence.write_gate().is_some());
        }
        assert!(refused > 0, "{fsync:?}: it was not tried");
        assert_eq!(world.persistence.write_gate(), None, "{fsync:?}");
        assert!(
            world
                .persistence
                .deadline()
                .is_none_or(|at| at > world.now.mono_us),
            "{fsync:?}: there is nothing left to do"
        );
        operate(&mut world, 3);
        wait_for_checksums(&mut world);
        world
            .restart(Loss::Nothing)
            .check_recovered(6, 6, "after all");
    }
}
