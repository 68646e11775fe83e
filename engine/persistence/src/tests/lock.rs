//! Two servers with the same append-only file or directory.

use super::world::{World, settings};
use crate::{Fsync, Settings};
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use reprise_base::face::DiskRequest;
use reprise_test_disk::Disk;

const LOCK: &str = "appendonlydir/appendonly.aof.lock";

fn locked_by_others(names: &[&str]) -> Disk {
    Disk::locked_by_others(names)
}

fn settings_with_token() -> Settings {
    Settings {
        token: "0123abcd".into(),
        ..settings(Fsync::EverySec)
    }
}

#[test]
fn a_second_server_refuses_to_start_and_changes_nothing() {
    let world = World::start(settings(Fsync::Always), locked_by_others(&[LOCK]));
    assert!(world.failed);
    assert!(world.disk.paths().is_empty());
    let words = "Can't use the append-only file appendonly.aof in dir appendonlydir: another server uses it";
    assert_eq!(world.logged(words), 1, "{:?}", world.log);
}

#[test]
fn servers_with_different_appendfilename_do_not_conflict() {
    let settings = Settings {
        append_filename: "other.aof".into(),
        ..settings(Fsync::Always)
    };
    assert!(World::start(settings, locked_by_others(&[LOCK, "."])).ready);
}

#[test]
fn with_appendonly_no_a_locked_aof_is_ignored_and_unchanged() {
    let mut world = World::start(settings_with_token(), Disk::default());
    world.operate();
    world.begin_rewrite();
    for _ in 0..20 {
        world.turn();
    }
    let mut disk = world.disk;
    disk.crash(reprise_test_disk::Loss::Nothing);
    // The other server was interrupted before it could remove its history files.
    let path = "appendonlydir/appendonly.aof.manifest";
    let base = "appendonlydir/appendonly.aof.1.base.rdb";
    let text = "file appendonly.aof.2.base.rdb seq 2 type b\nfile appendonly.aof.1.base.rdb seq 1 type h\n";
    disk.put(path, text.as_bytes());
    disk.put(base, b"");
    disk.locked = [LOCK.to_string(), ".".to_string()].into();
    let off = Settings {
        append_only: false,
        ..settings_with_token()
    };
    let mut world = World::start(off, disk);
    assert!(world.ready, "{:?}", world.log);
    assert_eq!(world.disk.content(path), Some(text.as_bytes()));
    assert!(world.disk.content(base).is_some());
    // An explicit rewrite fails, and the other server's files are unchanged.
    world.begin_rewrite();
    for _ in 0..20 {
        world.turn();
    }
    assert_eq!(world.rewrites_aborted, 1);
    assert_eq!(world.logged("another server uses it"), 1, "{:?}", world.log);
    assert_eq!(world.disk.content(path), Some(text.as_bytes()));
}

/// Paths of the temporary files that a save and a rewrite write to.
fn temporary_files(locked: &[&str]) -> Vec<String> {
    let mut world = World::start(settings_with_token(), locked_by_others(locked));
    world.hold = true;
    world.begin_save();
    world.begin_rewrite();
    // (The next increment is created first.)
    let mut opened = Vec::new();
    for _ in 0..40 {
        let held: Vec<_> = world.held().into_iter().cloned().collect();
        opened.extend(paths(&held));
        world.answer_held(1);
    }
    opened.dedup();
    opened
}

fn paths(requests: &[DiskRequest]) -> Vec<String> {
    let opened = requests.iter().filter_map(|request| match request {
        DiskRequest::Open { path, .. } if path.contains("/temp-re") || path.starts_with("temp") => {
            Some(path.clone())
        }
        _ => None,
    });
    opened.collect()
}

#[test]
fn servers_sharing_a_directory_use_separate_temporary_files() {
    assert_eq!(
        temporary_files(&[]),
        ["temp-bgsave.rdb", "appendonlydir/temp-rewriteaof-bg.aof"]
    );
    assert_eq!(
        temporary_files(&["."]),
        [
            "temp-bgsave-0123abcd.rdb",
            "appendonlydir/temp-rewriteaof-bg-0123abcd.aof"
        ]
    );
}

#[test]
fn appendonly_yes_is_refused_if_another_server_has_the_lock() {
    let off = Settings {
        append_only: false,
        ..settings_with_token()
    };
    let mut world = World::start(off, locked_by_others(&[LOCK]));
    world.hold = true;
    world.persistence.set_append_only(true, 0);
    world.settle();
    assert!(world.persistence.locking());
    world.answer_held(10);
    assert!(!world.persistence.locking());
    assert!(world.persistence.take_lock_refusal().is_some());
    assert_eq!(world.persistence.take_lock_refusal(), None);
    // The engine reacts to a refusal like this.
    world.persistence.set_append_only(false, 0);
    world.hold = false;
    world.advance_ms(2000);
    world.turn();
    assert!(!world.persistence.rewriting());
    world.disk.locked.clear();
    world.persistence.set_append_only(true, 0);
    for _ in 0..20 {
        world.turn();
    }
    assert_eq!(world.persistence.take_lock_refusal(), None);
    assert_eq!(world.rewrites_done, 1, "{:?}", world.log);
}

#[test]
fn changing_dir_locks_the_new_directory_first() {
    let mut world = World::start(settings_with_token(), Disk::default());
    world.operate();
    let moved = Settings {
        dir: "/elsewhere".into(),
        ..settings_with_token()
    };
    world.disk.locked.push(LOCK.into());
    world.persistence.configure(moved);
    world.settle();
    let why = world.persistence.take_lock_refusal();
    assert!(why.is_some_and(|why| why.contains("another server uses it")));
    world.persistence.configure(settings_with_token());
    world.disk.locked.clear();
    for _ in 0..20 {
        world.turn();
        world.advance_ms(1000);
    }
    assert_eq!(world.rewrites_done, 1, "what was there is complete again");
}
