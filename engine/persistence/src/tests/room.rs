//! Small disks, and increments that take nothing more.

use super::crash::LOSSES;
use super::world::{World, settings};
use crate::{Fsync, Settings};
use alloc::format;
use reprise_test_disk::{Disk, Fault, Loss};

const MEGABYTE: u64 = 1 << 20;

/// About 50 kB of writes in one turn, unless they have to wait. False if they are refused.
fn write(world: &mut World) -> bool {
    let is_open = world.persistence.write_gate().is_none();
    if is_open && !world.persistence.lacks_room() {
        world.ends.clear();
        (0..1000).for_each(|_| world.operate());
    }
    world.turn();
    world.advance_ms(10);
    is_open
}

fn with_capacity(settings: Settings, bytes: u64) -> World {
    let mut world = World::start(settings, Disk::default());
    world.disk.capacity = Some(bytes);
    world
}

/// Seen in Redis: the log filled a small disk before its first automatic rewrite, and writes were refused for ever.
#[test]
fn a_small_disk_takes_any_amount_of_writes() {
    for fsync in [Fsync::Always, Fsync::EverySec] {
        let mut world = with_capacity(settings(fsync), MEGABYTE);
        while world.journal.sealed() < 3 * MEGABYTE {
            assert!(write(&mut world) && !world.exited, "{:?}", world.log);
        }
        assert!(world.logged("disk space") >= 2, "{:?}", world.log);
        let (released, executed) = (world.released, world.executed());
        (world.restart(Loss::Nothing)).check_recovered(released, executed, "killed");
    }
}

#[test]
fn writes_wait_for_a_slow_rewrite_instead_of_taking_its_room() {
    let mut world = with_capacity(settings(Fsync::EverySec), MEGABYTE);
    (world.hold, world.pace) = (true, 1);
    let mut waits = 0;
    for _ in 0..300 {
        assert!(write(&mut world), "{:?}", world.log);
        while world.answer_append() {}
        waits += u64::from(world.persistence.lacks_room());
    }
    assert!(waits > 0 && world.rewrites_done >= 2, "{:?}", world.log);
    assert!(world.journal.sealed() > MEGABYTE);
}

#[test]
fn no_early_rewrite_with_enough_space_or_against_the_operators_will() {
    for (percentage, capacity) in [(100, 10 * MEGABYTE), (0, MEGABYTE)] {
        let settings = Settings {
            aof_rewrite_percentage: percentage,
            ..settings(Fsync::EverySec)
        };
        let mut world = with_capacity(settings, capacity);
        for _ in 0..30 {
            write(&mut world);
            assert!(!world.persistence.lacks_room());
        }
        assert_eq!(world.logged("rewriting started"), 0);
    }
}

/// A server whose increment has reached the largest size of a file, and the number of writes that it has acknowledged.
fn with_failing_increment(bytes: u64, operations: u64) -> (World, u64) {
    let mut world = World::start(settings(Fsync::EverySec), Disk::default());
    world.disk.file_limit = Some(bytes);
    loop {
        let acknowledged = world.executed();
        world.ends.clear();
        (0..operations).for_each(|_| world.operate());
        world.settle();
        if world.persistence.write_gate().is_some() {
            return (world, acknowledged);
        }
    }
}

fn run(world: &mut World, turns: usize) {
    for _ in 0..turns {
        world.turn();
        world.advance_ms(100);
    }
}

#[test]
fn a_rewrite_heals_an_increment_that_takes_nothing_more() {
    let (mut world, _) = with_failing_increment(MEGABYTE / 2, 1000);
    run(&mut world, 30);
    assert_eq!(world.persistence.write_gate(), None, "{:?}", world.log);
    world.operate();
    run(&mut world, 15);
    let executed = world.executed();
    (world.restart(Loss::All)).check_recovered(executed, executed, "healed");
}

#[test]
fn a_crash_or_fault_while_it_is_healed_loses_nothing() {
    for (after, fails) in (0..70).flat_map(|after| [(after, false), (after, true)]) {
        let (mut world, acknowledged) = with_failing_increment(1000, 3);
        let at = world.disk.operations + after;
        match fails {
            true => world.disk.faults = [(at, Fault::Full)].into(),
            false => world.crash_at = Some(at),
        }
        world.persistence.schedule_rewrite();
        run(&mut world, 30);
        assert!(after < 69 || world.rewrites_done == 1, "{:?}", world.log);
        let is_synced = world.persistence.synced_offset() > Some(0);
        for loss in LOSSES {
            let mut disk = world.disk.clone();
            (disk.faults, disk.file_limit) = Default::default();
            disk.crash(loss);
            let must = match is_synced || loss == Loss::Nothing {
                true => acknowledged,
                false => 0,
            };
            let context = format!("{after} {fails} {loss:?}");
            let again = World::start(settings(Fsync::EverySec), disk);
            again.check_recovered(must, world.executed(), &context);
        }
    }
}

#[test]
fn an_increment_that_recovers_is_continued_although_the_rewrite_has_failed() {
    let (mut world, _) = with_failing_increment(1000, 3);
    // The manifest fits, but not the base.
    (0..100).for_each(|n| _ = world.state.insert(format!("a key of no operation {n}"), n));
    world.persistence.schedule_rewrite();
    run(&mut world, 130);
    assert_eq!((world.rewrites_done, world.rewrites_aborted), (0, 1));
    world.disk.file_limit = None;
    run(&mut world, 15);
    assert_eq!(world.persistence.write_gate(), None);
    assert_eq!(world.rewrites_done, 0);
}
