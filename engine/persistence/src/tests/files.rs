//! Which files are read at startup, and which are refused with which message.

use super::world::{World, settings, snapshot, state_after};
use crate::{FlushState, Fsync, Settings};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use reprise_base::face::DiskRequest;
use reprise_test_disk::{Disk, Fault, Loss};

const DIR: &str = "appendonlydir";
const MANIFEST: &str = "appendonlydir/appendonly.aof.manifest";

/// The journal of this many operations, and the end offset of each.
fn journal_with_operations(count: u64) -> (Vec<u8>, Vec<usize>) {
    let mut world = World::new(Settings::default(), Disk::default());
    (0..count).for_each(|_| world.operate());
    let bytes: Vec<u8> = world.journal.read(0, u64::MAX).collect::<Vec<_>>().concat();
    (
        bytes,
        world.ends.iter().map(|(end, _)| *end as usize).collect(),
    )
}

/// A disk whose manifest lists all these files; the names tell which are bases.
fn disk_with_files(files: &[(&str, &[u8])]) -> Disk {
    let mut disk = Disk::default();
    let mut manifest = String::new();
    for (index, (name, bytes)) in files.iter().enumerate() {
        disk.put(&format!("{DIR}/{name}"), bytes);
        let kind = if name.contains("base") { 'b' } else { 'i' };
        manifest += &format!("file {name} seq {} type {kind}\n", index + 1);
    }
    disk.put(MANIFEST, manifest.as_bytes());
    disk
}

fn start(files: &[(&str, &[u8])]) -> World {
    World::start(settings(Fsync::Always), disk_with_files(files))
}

fn assert_refused(world: &World, words: &str) {
    assert!(world.failed && !world.ready, "{:?}", world.log);
    assert_eq!(world.logged(words), 1, "{words}: {:?}", world.log);
}

/// The lines of the manifest, without its checksum.
fn manifest(world: &World) -> String {
    let text = world.disk.content(MANIFEST).unwrap();
    let text = String::from_utf8(text.into()).unwrap();
    text[..text.rfind("#SUM:").unwrap()].into()
}

/// A truncated end is removed from the file, and new commands follow the last complete one.
///
/// Seen in Redis: a truncated tail was skipped when loading but left in the file, and new commands were appended to it.
#[test]
fn the_last_file_truncated_at_any_byte_loads_its_complete_operations() {
    let (bytes, ends) = journal_with_operations(12);
    for cut in 0..=bytes.len() {
        let mut world = start(&[("a.incr.aof", &bytes[..cut])]);
        let whole = ends.iter().filter(|&&end| end <= cut).count() as u64;
        world.check_recovered(whole, whole, &format!("cut at {cut}"));
        let exact =
            cut == 0 || ends.contains(&cut) || bytes[..cut].ends_with(b"SELECT\r\n$1\r\n0\r\n");
        let name = "a.incr.aof";
        assert_eq!(
            world.logged(&format!("short read while loading the AOF file {name}!!!")),
            usize::from(!exact)
        );
        assert_eq!(
            world.logged(&format!(
                "AOF {name} loaded anyway because aof-load-truncated is enabled"
            )),
            usize::from(!exact)
        );
        // Commands that are appended now must be loaded after the truncated end.
        world.operate();
        world.turn();
        world.restart(Loss::All).check_recovered(
            whole + 1,
            whole + 1,
            &format!("again after {cut}"),
        );
    }
}

/// A transaction without its EXEC is not applied at all.
///
/// Seen in Redis: a transaction whose `EXEC` was cut off was partly applied when loading.
#[test]
fn an_incomplete_transaction_is_dropped_and_logged() {
    let (bytes, ends) = journal_with_operations(6);
    let inside = ends[4] + b"*1\r\n$5\r\nMULTI\r\n".len();
    let world = start(&[("a.incr.aof", &bytes[..inside])]);
    assert_eq!(
        world.logged("Revert incomplete MULTI/EXEC transaction in AOF file a.incr.aof"),
        1
    );
    assert_eq!(
        world.logged(&format!(
            "!!! Truncating the AOF a.incr.aof at offset {} !!!",
            ends[4]
        )),
        1
    );
    assert_eq!(
        world
            .disk
            .content(&format!("{DIR}/a.incr.aof"))
            .unwrap()
            .len(),
        ends[4]
    );
}

#[test]
fn aof_load_truncated_no_refuses_a_truncated_file() {
    let (bytes, _) = journal_with_operations(4);
    let cut = &bytes[..bytes.len() - 1];
    let strict = Settings {
        load_truncated: false,
        ..settings(Fsync::Always)
    };
    let world = World::start(strict, disk_with_files(&[("a.incr.aof", cut)]));
    assert_refused(
        &world,
        "Unexpected end of file reading the append only file a.incr.aof. You can: 1) Make a backup of your AOF file, \
         then use reprise-check-aof --fix <filename.manifest>. 2) Alternatively you can set the 'aof-load-truncated' \
         configuration option to yes and restart the server.",
    );
    assert_eq!(world.disk.content(&format!("{DIR}/a.incr.aof")), Some(cut));
}

#[test]
fn only_the_last_nonempty_file_may_be_truncated() {
    let (bytes, ends) = journal_with_operations(6);
    let cut = &bytes[..bytes.len() - 1];
    let world = start(&[("a.incr.aof", cut), ("b.incr.aof", &bytes)]);
    assert_refused(
        &world,
        "Fatal error: the truncated file is not the last file",
    );
    assert_eq!(world.disk.content(&format!("{DIR}/a.incr.aof")), Some(cut));
    let world = start(&[("a.incr.aof", cut), ("b.incr.aof", b"")]);
    world.check_recovered(5, 5, "behind it is nothing");
    assert_eq!(
        world
            .disk
            .content(&format!("{DIR}/a.incr.aof"))
            .unwrap()
            .len(),
        ends[4]
    );
}

/// A power failure can leave zeros at the end; any other bytes there are damage.
///
/// Seen in Redis: after a power failure files end in zeros instead of being short, and could not be loaded.
#[test]
fn trailing_zeros_in_the_last_file_count_as_truncation() {
    let (bytes, ends) = journal_with_operations(9);
    for cut in 0..=bytes.len() {
        for zeros in [1, 2, 5000] {
            let mut file = bytes[..cut].to_vec();
            file.resize(cut + zeros, 0);
            let world = start(&[("a.incr.aof", &file)]);
            let whole = ends.iter().filter(|&&end| end <= cut).count() as u64;
            world.check_recovered(whole, whole, &format!("{zeros} zeros from {cut}"));
        }
    }
    // Zeros are refused in an earlier file, and when other bytes follow them.
    let mut file = bytes.clone();
    file.resize(bytes.len() + 100, 0);
    let world = start(&[("a.incr.aof", &file), ("b.incr.aof", &bytes)]);
    assert_refused(
        &world,
        "Bad file format reading the append only file a.incr.aof",
    );
    file.extend_from_slice(&bytes);
    let world = start(&[("a.incr.aof", &file)]);
    assert_refused(
        &world,
        "Bad file format reading the append only file a.incr.aof",
    );
    file[bytes.len()..].fill(0);
    file.resize(3 << 20, 0);
    file.push(b'*');
    assert_refused(
        &start(&[("a.incr.aof", &file)]),
        "Bad file format reading the append only file a.incr.aof",
    );
}

#[test]
fn damage_in_the_middle_is_refused_with_redis_messages() {
    let (mut bytes, ends) = journal_with_operations(6);
    bytes[ends[2]] = b'!';
    assert_refused(
        &start(&[("a.incr.aof", &bytes)]),
        "Bad file format reading the append only file a.incr.aof",
    );
    assert_refused(
        &start(&[("a.incr.aof", b"*1\r\n$4\r\nNOPE\r\n")]),
        "Unknown command '\u{fdd0}NOPE\u{fdd1}' reading the append only file a.incr.aof",
    );
}

#[test]
fn a_repair_is_recommended_only_for_the_last_file() {
    let base = snapshot(&state_after(4), true).concat();
    let garbage = [&base, &b"garbage"[..]].concat();
    let world = start(&[("a.base.rdb", &garbage), ("a.incr.aof", b"")]);
    assert_refused(&world, "It repairs only the last file");
    assert_eq!(world.logged("--fix"), 0);
    let world = start(&[("a.base.rdb", &base), ("a.incr.aof", b"garbage")]);
    assert_refused(&world, "what --fix would cut off");
}

/// Each refusal names the file, the offset, what was expected there and what to do, and changes nothing.
#[test]
fn refusals_name_file_offset_and_remedy() {
    let (mut bytes, ends) = journal_with_operations(6);
    let whole = bytes.clone();
    bytes[ends[2]] = b'!';
    let base = snapshot(&state_after(4), true).concat();
    let mut flipped = base.clone();
    flipped[60] ^= 1;
    let aof = "reprise-check-aof appendonlydir/appendonly.aof.manifest";
    let word = whole.len() - b"$1\r\n6\r\n*1\r\n$4\r\nEXEC\r\n".len();
    let mut long = whole.clone();
    long[word + 1] = b'0';
    for (name, content, at, expected, help) in [
        (
            "a.incr.aof",
            &bytes,
            ends[2] as u64,
            "expected a command: '*'",
            aof,
        ),
        (
            "a.incr.aof",
            &long,
            word as u64 + 4,
            "expected the line's end behind a word",
            aof,
        ),
        (
            "a.base.rdb",
            &flipped,
            0,
            "expected ",
            "reprise-check-rdb appendonlydir/a.base.rdb",
        ),
        (
            "a.base.rdb",
            &base[..40].to_vec(),
            0,
            "expected ",
            "reprise-check-rdb appendonlydir/a.base.rdb",
        ),
    ] {
        let disk = disk_with_files(&[(name, content), ("z.incr.aof", &whole)]);
        let world = World::start(settings(Fsync::Always), disk);
        assert!(world.failed, "{name} at {at}");
        let path = format!("appendonlydir/{name}, at offset ");
        let lines: Vec<&String> = world
            .log
            .iter()
            .map(|(_, text)| text)
            .filter(|text| text.starts_with(&path))
            .collect();
        assert_eq!(lines.len(), 1, "{:?}", world.log);
        let line = lines[0];
        assert!(line.contains(expected) && line.contains(help), "{line}");
        assert!(
            at == 0 || line.contains(&format!("at offset {at}: ")),
            "{at}: {line}"
        );
        assert_eq!(
            world.disk.content(&format!("{DIR}/{name}")),
            Some(&content[..])
        );
    }
}

#[test]
fn missing_listed_files_are_refused() {
    let mut disk = Disk::default();
    disk.put(
        MANIFEST,
        b"file a.base.rdb seq 1 type b\nfile a.incr.aof seq 1 type i\n",
    );
    disk.put(
        "appendonlydir/a.base.rdb",
        &snapshot(&state_after(3), true).concat(),
    );
    let world = World::start(settings(Fsync::Always), disk);
    assert_refused(
        &world,
        "Unable to obtain the AOF file a.incr.aof length. stat: No such file or directory",
    );
}

#[test]
fn an_invalid_manifest_is_refused_even_with_appendonly_no() {
    for append_only in [true, false] {
        let mut disk = Disk::default();
        disk.put(MANIFEST, b"file a seq 1 type x\n");
        let world = World::start(
            Settings {
                append_only,
                ..Settings::default()
            },
            disk,
        );
        assert_refused(&world, "*** FATAL AOF MANIFEST FILE ERROR ***");
        assert_eq!(world.logged("Reading the manifest file, at line 1"), 1);
        assert_eq!(world.logged(">>> 'file a seq 1 type x'"), 1);
        assert_eq!(world.logged("Unknown AOF file type"), 1);
    }
}

#[test]
fn files_and_notes_are_read_in_order() {
    let (bytes, ends) = journal_with_operations(9);
    let base = snapshot(&state_after(4), true).concat();
    let mut second = b"#TS:1700000000\r\n".to_vec();
    second.extend_from_slice(&bytes[ends[5]..]);
    let files: [(&str, &[u8]); 3] = [
        ("a.base.rdb", &base),
        ("b.incr.aof", &bytes[ends[3]..ends[5]]),
        ("c.incr.aof", &second),
    ];
    let world = start(&files);
    world.check_recovered(9, 9, "all");
    assert_eq!(world.logged("Reading RDB base file on AOF loading..."), 1);
    assert_eq!(world.logged("RDB is base AOF"), 1);
    assert_eq!(
        world.logged("DB loaded from base file a.base.rdb: 0.000 seconds"),
        1
    );
    assert_eq!(
        world.logged("DB loaded from incr file b.incr.aof: 0.000 seconds"),
        1
    );
    assert_eq!(
        world.logged("DB loaded from append only file: 0.000 seconds"),
        1
    );
    assert_eq!(
        world.logged("Opening AOF incr file c.incr.aof on server start"),
        1
    );
    let info = world.persistence.info(world.now, 0);
    let sizes = info.aof.unwrap();
    let total: usize = files.iter().map(|(_, bytes)| bytes.len()).sum();
    assert_eq!(
        (sizes.current_size, sizes.base_size),
        (total as u64, base.len() as u64)
    );
    assert_eq!(info.rdb_last_load_keys_loaded, state_after(4).len() as u64);
}

#[test]
fn a_truncated_base_is_refused() {
    let (bytes, _) = journal_with_operations(1);
    let base = snapshot(&state_after(4), true).concat();
    for cut in 5..base.len() {
        let world = start(&[("a.base.rdb", &base[..cut]), ("b.incr.aof", &bytes)]);
        assert_refused(
            &world,
            "Short read or OOM loading DB. Unrecoverable error, aborting now.",
        );
    }
    let mut flipped = base.clone();
    flipped[60] ^= 1;
    assert!(start(&[("a.base.rdb", &flipped)]).failed);
    let mut other = base;
    other[5..9].copy_from_slice(b"0099");
    other.last_chunk_mut::<8>().unwrap().fill(0);
    // Valkey's snapshots have another magic string.
    let valkey = b"VALKEY080\xfe\x00\x00\x01n\xc0\x05\xff\0\0\0\0\0\0\0\0";
    let world = start(&[("a.base.rdb", valkey)]);
    assert_eq!((world.failed, world.executed()), (false, 5));
    let world = start(&[("a.base.rdb", &other)]);
    assert_refused(&world, "Can't handle RDB format version 99");
    assert_eq!(
        world.logged("Error reading the RDB base file a.base.rdb, AOF loading aborted"),
        1
    );
}

#[test]
fn a_corrupt_end_is_cut_off_if_it_is_small_enough() {
    let (mut bytes, ends) = journal_with_operations(6);
    let damage = ends[3] + 1;
    bytes[damage] = b'x';
    let tail = (bytes.len() - ends[3]) as u64;
    let begin = |corrupt_tail_max| {
        let settings = Settings {
            corrupt_tail_max,
            ..settings(Fsync::Always)
        };
        World::start(settings, disk_with_files(&[("a.incr.aof", &bytes)]))
    };
    assert_refused(
        &begin(tail - 1),
        "Bad file format reading the append only file",
    );
    let world = begin(tail);
    world.check_recovered(4, 4, "without the corrupt end");
    assert_eq!(
        world.logged("loaded anyway because aof-load-corrupt-tail-max-size is enabled"),
        1
    );
}

#[test]
fn snapshots_of_unknown_versions_can_be_allowed() {
    let mut base = snapshot(&state_after(4), false).concat();
    base[5..9].copy_from_slice(b"0099");
    let settings = Settings {
        any_rdb_version: true,
        rdb_checksum: false,
        ..settings(Fsync::Always)
    };
    let world = World::start(settings, disk_with_files(&[("a.base.rdb", &base)]));
    assert_eq!((world.failed, world.executed()), (false, 4));
}

#[test]
fn a_snapshot_followed_by_commands_is_loaded() {
    let (bytes, ends) = journal_with_operations(6);
    let mut file = snapshot(&state_after(4), false).concat();
    file.extend_from_slice(&bytes[ends[3]..]);
    let mut disk = Disk::default();
    disk.put("appendonly.aof", &file);
    let world = World::start(settings(Fsync::Always), disk);
    world.check_recovered(6, 6, "preamble");
    assert_eq!(world.logged("Reading RDB preamble from AOF file..."), 1);
    assert_eq!(world.logged("Reading the remaining AOF tail..."), 1);
    let moved = "Successfully migrated an old-style AOF file (appendonly.aof) into the AOF directory (appendonlydir).";
    assert_eq!(world.logged(moved), 1);
    let expected =
        "file appendonly.aof seq 1 type b\nfile appendonly.aof.1.incr.aof seq 1 type i\n";
    assert_eq!(manifest(&world), expected);
    world
        .restart(Loss::All)
        .check_recovered(6, 6, "after the move");
}

#[test]
fn upgrading_an_old_style_aof_survives_a_crash_at_any_operation() {
    let (bytes, _) = journal_with_operations(5);
    let mut old = Disk::default();
    old.put("appendonly.aof", &bytes);
    let total = World::start(settings(Fsync::Always), old.clone())
        .disk
        .operations;
    for crash_at in 0..=total {
        for loss in [Loss::Nothing, Loss::All] {
            let world = World::start_crashing(settings(Fsync::Always), old.clone(), Some(crash_at));
            world
                .restart(loss)
                .check_recovered(5, 5, &format!("{crash_at} {loss:?}"));
        }
    }
}

#[test]
fn an_old_style_aof_is_ignored_if_there_is_a_manifest() {
    let (bytes, _) = journal_with_operations(5);
    let mut disk = disk_with_files(&[("appendonly.aof", &bytes)]);
    disk.put("appendonly.aof", b"another's");
    World::start(settings(Fsync::Always), disk).check_recovered(5, 5, "the inner one counts");
}

#[test]
fn a_new_server_creates_an_empty_aof() {
    let world = World::start(settings(Fsync::EverySec), Disk::default());
    assert!(world.ready);
    let expected = "file appendonly.aof.1.base.rdb seq 1 type b\nfile appendonly.aof.1.incr.aof seq 1 type i\n";
    assert_eq!(manifest(&world), expected);
    assert_eq!(
        world.logged("Creating AOF base file appendonly.aof.1.base.rdb on server start"),
        1
    );
    assert_eq!(
        world.logged("Creating AOF incr file appendonly.aof.1.incr.aof on server start"),
        1
    );
    let mut world = world.restart(Loss::All);
    assert!(world.begin_rewrite());
    (0..10).for_each(|_| world.turn());
    assert_eq!(world.rewrites_done, 1);
    let expected = "file appendonly.aof.2.base.rdb seq 2 type b\nfile appendonly.aof.2.incr.aof seq 2 type i\n";
    assert_eq!(manifest(&world), expected);
    let files = [
        "appendonlydir/appendonly.aof.2.base.rdb",
        "appendonlydir/appendonly.aof.2.incr.aof",
        MANIFEST,
    ];
    let (markers, parts): (Vec<_>, Vec<_>) =
        (world.disk.paths().into_iter()).partition(|path| path.ends_with(".snapshot"));
    assert_eq!(parts, files, "the old ones are gone");
    assert_eq!(markers.len(), 2, "the snapshot's, and the manifest's");
}

#[test]
fn an_increment_begins_with_select() {
    let mut world = World::start(settings(Fsync::EverySec), Disk::default());
    world.operate();
    assert!(world.begin_rewrite());
    (0..10).for_each(|_| world.turn());
    // After a torn first write the SELECT must be completed or repeated.
    let at = world.disk.operations;
    world.disk.faults = (at..at + 2).map(|at| (at, Fault::Full)).collect();
    world.operate();
    world.turn();
    world.advance_ms(1001);
    (0..3).for_each(|_| world.turn());
    world.operate();
    (0..3).for_each(|_| world.turn());
    let file = "appendonlydir/appendonly.aof.2.incr.aof";
    let text = String::from_utf8(world.disk.content(file).unwrap().into()).unwrap();
    let (previous, text) = text.split_once("\r\n").unwrap();
    assert!(previous.starts_with("#PREV:1:"));
    assert!(text.starts_with("*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n*3\r\n$3\r\nSET"));
    assert_eq!(text.matches("SELECT").count(), 1);
    world
        .restart(Loss::Nothing)
        .check_recovered(3, 3, "after the rewrite");
}

/// A crash during the switch to a first base has left that base, and an increment whose number is not the next one.
#[test]
fn files_of_an_interrupted_switch_are_never_taken_for_damage() {
    let mut world = World::start(settings(Fsync::Always), Disk::default());
    world.operate();
    world.turn();
    for name in ["2.base.rdb", "3.incr.aof"] {
        let path = format!("{DIR}/appendonly.aof.{name}");
        world.disk.put(&path, b"left behind");
    }
    let mut world = world.restart(Loss::All);
    assert!(world.begin_rewrite());
    for _ in 0..20 {
        world.turn();
    }
    assert_eq!(world.logged("AOF rewrite finished successfully"), 1);
    world.operate();
    world.turn();
    world.restart(Loss::All).check_recovered(2, 2, "leftovers");
}

#[test]
fn a_rewrite_with_appendonly_off_leaves_no_increment_that_is_taken_for_damage() {
    let mut world = World::start(settings(Fsync::Always), Disk::default());
    for name in ["2.base.rdb", "3.incr.aof"] {
        let path = format!("{DIR}/appendonly.aof.{name}");
        world.disk.put(&path, b"left behind");
    }
    let off = Settings {
        append_only: false,
        ..settings(Fsync::Always)
    };
    world.disk.crash(Loss::All);
    let mut world = World::start(off, world.disk);
    world.operate();
    assert!(world.begin_rewrite());
    for _ in 0..20 {
        world.turn();
    }
    world.disk.crash(Loss::All);
    let kept = format!("{DIR}/appendonly.aof.3.incr.aof.stray");
    assert_eq!(world.disk.content(&kept), Some(&b"left behind"[..]));
    World::start(settings(Fsync::Always), world.disk).check_recovered(1, 1, "leftovers");
}

#[test]
fn aof_use_rdb_preamble_no_writes_the_first_base_as_commands() {
    let plain = Settings {
        aof_use_rdb_preamble: false,
        ..settings(Fsync::Always)
    };
    let mut world = World::start(plain, Disk::default());
    assert_eq!(
        world
            .disk
            .content("appendonlydir/appendonly.aof.1.base.aof"),
        Some(&[][..])
    );
    world.operate();
    world.turn();
    world.restart(Loss::All).check_recovered(1, 1, "plain");
}

#[test]
fn timestamps_are_written_once_a_second() {
    let timed = Settings {
        aof_timestamps: true,
        ..settings(Fsync::Always)
    };
    let mut world = World::start(timed, Disk::default());
    for _ in 0..5 {
        world.operate();
        world.turn();
        world.advance_ms(400);
    }
    let file = world
        .disk
        .content("appendonlydir/appendonly.aof.1.incr.aof")
        .unwrap();
    let text = String::from_utf8(file.into()).unwrap();
    assert!(text.starts_with("#TS:1700000000\r\n*2\r\n$6\r\nSELECT"));
    assert_eq!(text.matches("#TS:").count(), 2);
    assert_eq!(text.matches("#TS:1700000001\r\n*").count(), 1);
    world.restart(Loss::All).check_recovered(5, 5, "notes");
}

#[test]
fn files_are_read_in_pieces() {
    let mut state = state_after(1);
    (0..200_000).for_each(|i| {
        state.insert(format!("filler:{i}"), i);
    });
    let file = snapshot(&state, false).concat();
    let mut disk = Disk::default();
    disk.put("dump.rdb", &file);
    let mut world = World::new(Settings::default(), disk);
    world.hold = true;
    world
        .persistence
        .begin_load(world.now, crate::Source::Configured);
    world.settle();
    let mut most = 0;
    while !world.held().is_empty() {
        most = most.max(
            world
                .held()
                .iter()
                .filter(|request| matches!(request, DiskRequest::Read { .. }))
                .count(),
        );
        if let Some(info) = world.persistence.info(world.now, 0).while_loading {
            assert!(info.total_bytes == 0 || info.total_bytes == file.len() as u64);
        }
        world.answer_held(1);
    }
    assert!(world.ready);
    assert_eq!((most, world.state.len()), (crate::READ_AHEAD, state.len()));
}

#[test]
fn shutdown_while_loading_does_not_wait() {
    let (bytes, _) = journal_with_operations(5);
    let mut world = World::new(
        settings(Fsync::Always),
        disk_with_files(&[("a.incr.aof", &bytes)]),
    );
    world.hold = true;
    world
        .persistence
        .begin_load(world.now, crate::Source::Configured);
    world.settle();
    assert!(world.persistence.loading() && world.persistence.info(world.now, 0).aof_enabled);
    world.persistence.flush(&world.journal);
    assert_eq!(world.persistence.flush_state(), FlushState::Done);
    assert!(!world.begin_rewrite());
}

#[test]
fn appendonly_no_loads_the_snapshot() {
    let file = snapshot(&state_after(7), false).concat();
    let mut disk = Disk::default();
    disk.put("dump.rdb", &file);
    let world = World::start(Settings::default(), disk);
    world.check_recovered(7, 7, "dump.rdb");
    assert_eq!(world.logged("DB loaded from disk: 0.000 seconds"), 1);
    assert_eq!(world.logged("Loading RDB produced by version 7.0.15"), 1);
    assert_eq!(
        world.logged("Done loading RDB, keys loaded: 3, keys expired: 0."),
        1
    );
    for cut in 0..file.len() {
        let mut disk = Disk::default();
        disk.put("dump.rdb", &file[..cut]);
        let world = World::start(Settings::default(), disk);
        assert_refused(
            &world,
            "Short read or OOM loading DB. Unrecoverable error, aborting now.",
        );
    }
    let mut disk = Disk::default();
    disk.put("dump.rdb", b"RADISH0010");
    let world = World::start(Settings::default(), disk);
    assert_refused(&world, "Wrong signature trying to load DB from file");
    assert_eq!(
        world.logged("Fatal error loading the DB: Invalid argument. Exiting."),
        1
    );
    assert!(
        World::start(Settings::default(), Disk::default()).ready,
        "no file at all is an empty data set"
    );
}

#[test]
fn a_read_error_ends_loading() {
    let (bytes, _) = journal_with_operations(5);
    let mut seen = 0;
    for at in 1..20 {
        let mut disk = disk_with_files(&[("a.incr.aof", &bytes)]);
        disk.faults.insert(at, Fault::Io);
        let world = World::start(settings(Fsync::Always), disk);
        assert_ne!(world.failed, world.ready);
        seen += world.logged(
            "Unrecoverable error reading the append only file a.incr.aof: Input/output error",
        );
    }
    assert_eq!(seen, 1);
}
