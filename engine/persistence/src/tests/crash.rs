//! Crashes and disk faults at each single disk operation, with rewrites, restarts and `appendonly` switched on and
//! off.

use super::world::{World, settings};
use crate::{Fsync, Settings};
use alloc::format;
use alloc::vec::Vec;
use reprise_test_disk::{Disk, Fault, Loss};

pub(super) const LOSSES: [Loss; 8] = [
    Loss::Nothing,
    Loss::All,
    Loss::Chance(1),
    Loss::Chance(2),
    Loss::Chance(3),
    Loss::Chance(4),
    Loss::Chance(5),
    Loss::Chance(6),
];

/// Writes all the time and rewrites the file twice; returns early when the world crashes.
fn write_with_rewrites(world: &mut World) {
    for step in 0..40 {
        if world.crashed() || !world.ready {
            return;
        }
        world.operate();
        if step == 8 || step == 22 {
            world.begin_rewrite();
        }
        world.turn();
        world.advance_ms(150);
    }
}

fn operations_of(settings: &Settings, life: fn(&mut World)) -> u64 {
    let mut world = World::start(settings.clone(), Disk::default());
    life(&mut world);
    assert!(!world.failed && !world.exited);
    world.disk.operations
}

/// Number of operations that must survive under `everysec`: those that ended at least two seconds ago.
fn operations_older_than_2s(world: &World) -> u64 {
    let before = world.executed() - world.ends.len() as u64;
    before
        + world
            .ends
            .iter()
            .filter(|(_, at)| at + 2_000_000 <= world.now.mono_us)
            .count() as u64
}

/// After a power failure at any operation the log has no gap, and no listed file is missing (D2).
///
/// Seen in Redis: the old increment of the append-only file was not synced before the next one began.
#[test]
fn acknowledged_writes_survive_a_crash_at_any_disk_operation() {
    for fsync in [Fsync::Always, Fsync::EverySec, Fsync::No] {
        let settings = settings(fsync);
        let total = operations_of(&settings, write_with_rewrites);
        assert!(total > 60, "{total}");
        for crash_at in 0..=total {
            for loss in LOSSES {
                let mut world =
                    World::start_crashing(settings.clone(), Disk::default(), Some(crash_at));
                write_with_rewrites(&mut world);
                assert!(!world.failed && !world.exited);
                let (executed, released, old) = (
                    world.executed(),
                    world.released,
                    operations_older_than_2s(&world),
                );
                let must = match (fsync, loss) {
                    (Fsync::Always, _) | (_, Loss::Nothing) => released,
                    (Fsync::EverySec, _) => old,
                    (Fsync::No, _) => 0,
                };
                let context = format!("{fsync:?} crash at {crash_at} losing {loss:?}");
                let mut again = world.restart(loss);
                again.check_recovered(must, executed, &context);
                // Continue writing: new data must follow the truncated end without loss.
                let before = again.executed();
                again.operate();
                again.operate();
                again.turn();
                again.advance_ms(1500);
                again.turn();
                let third = again.restart(Loss::All);
                third.check_recovered(
                    if fsync == Fsync::No { 0 } else { before + 2 },
                    before + 2,
                    &context,
                );
            }
        }
    }
}

/// Switches the append-only file on, off and on again while running.
fn toggle_append_only(world: &mut World) {
    for step in 0..50 {
        if world.crashed() || !world.ready {
            return;
        }
        world.operate();
        match step {
            4 | 34 => world
                .persistence
                .set_append_only(true, world.journal.sealed()),
            24 => world
                .persistence
                .set_append_only(false, world.journal.sealed()),
            _ => {}
        }
        world.turn();
        world.advance_ms(150);
    }
}

#[test]
fn toggling_appendonly_survives_a_crash_at_any_disk_operation() {
    let settings = Settings {
        append_only: false,
        ..settings(Fsync::Always)
    };
    let total = operations_of(&settings, toggle_append_only);
    assert!(total > 60, "{total}");
    for crash_at in 0..=total {
        for loss in LOSSES {
            let mut world =
                World::start_crashing(settings.clone(), Disk::default(), Some(crash_at));
            toggle_append_only(&mut world);
            let rewrites = world.rewrites_done;
            let info = world.persistence.info(world.now, 0);
            // Replies depend on the file only once its base is complete and in use.
            let promised = info.aof_enabled && world.persistence.synced_offset().is_some();
            let (executed, released) = (world.executed(), world.released);
            let disk = {
                let mut disk = world.disk;
                disk.crash(loss);
                disk
            };
            let on = Settings {
                append_only: true,
                ..settings.clone()
            };
            let again = World::start(on, disk);
            let must = if promised && rewrites > 0 {
                released
            } else {
                0
            };
            again.check_recovered(
                must,
                executed,
                &format!("crash at {crash_at} losing {loss:?}"),
            );
        }
    }
}

/// The manifest lists no increment afterwards, so that each one that is left would count as newer.
#[test]
fn a_rewrite_with_appendonly_off_survives_a_crash_at_any_disk_operation() {
    fn rewrite_while_off(world: &mut World) {
        for step in 0..12 {
            if world.crashed() {
                return;
            }
            match step {
                0..3 => world.operate(),
                3 => (world.persistence).set_append_only(false, world.journal.sealed()),
                5 => assert!(world.begin_rewrite()),
                _ => {}
            }
            world.turn();
        }
        assert!(world.crashed() || world.rewrites_done == 1);
    }
    let settings = settings(Fsync::Always);
    for crash_at in 0..=operations_of(&settings, rewrite_while_off) {
        for loss in LOSSES {
            let mut world =
                World::start_crashing(settings.clone(), Disk::default(), Some(crash_at));
            rewrite_while_off(&mut world);
            let (released, executed) = (world.released, world.executed());
            let context = format!("crash at {crash_at} losing {loss:?}");
            world.disk.crash(loss);
            World::start(settings.clone(), world.disk)
                .check_recovered(released, executed, &context);
        }
    }
}

/// Acknowledged writes survive any disk fault, and the error state clears (D4).
#[test]
fn disk_faults_lose_no_acknowledged_writes() {
    for fsync in [Fsync::Always, Fsync::EverySec, Fsync::No] {
        let settings = settings(fsync);
        let total = operations_of(&settings, write_with_rewrites);
        let opening = World::start(settings.clone(), Disk::default())
            .disk
            .operations;
        for fault in [Fault::Full, Fault::Io] {
            for at in 0..=total {
                let disk = Disk::failing(at, fault);
                let mut world = World::start(settings.clone(), disk);
                let context = format!("{fsync:?} {fault:?} at {at}");
                if world.failed {
                    assert!(at <= opening, "{context}");
                    continue;
                }
                write_with_rewrites(&mut world);
                let (executed, released) = (world.executed(), world.released);
                if world.exited {
                    assert_eq!(fsync, Fsync::Always, "{context}");
                    for loss in LOSSES {
                        let mut again = World::start(settings.clone(), Disk::default());
                        again.disk = world.disk.clone();
                        again
                            .restart(loss)
                            .check_recovered(released, executed, &context);
                    }
                    continue;
                }
                // The disk works again: the error clears, and everything becomes durable.
                for _ in 0..40 {
                    world.turn();
                    world.advance_ms(200);
                }
                assert_eq!(
                    world.persistence.write_gate(),
                    None,
                    "{context}: {:?}",
                    world.log
                );
                assert!(!world.persistence.rewriting(), "{context}");
                let must = if fsync == Fsync::No { 0 } else { executed };
                world
                    .restart(Loss::All)
                    .check_recovered(must, executed, &context);
            }
        }
    }
}

#[test]
fn consecutive_disk_faults_lose_no_acknowledged_writes() {
    let settings = settings(Fsync::EverySec);
    let total = operations_of(&settings, write_with_rewrites);
    let opening = World::start(settings.clone(), Disk::default())
        .disk
        .operations;
    for (at, many) in (opening + 1..=total).flat_map(|at| [2, 3, 5, 8].map(|many| (at, many))) {
        let mut world = World::start(settings.clone(), Disk::default());
        world.disk.faults = (at..at + many).map(|at| (at, Fault::Io)).collect();
        write_with_rewrites(&mut world);
        let context = format!("{many} faults from {at}");
        let executed = world.executed();
        // Only the process dies, so all written data and all files are still there.
        let mut copy = World::start(settings.clone(), Disk::default());
        copy.disk = world.disk.clone();
        copy.restart(Loss::Nothing)
            .check_recovered(0, executed, &context);
        // Long enough for a rewrite that is delayed after three failures.
        for _ in 0..100 {
            world.turn();
            world.advance_ms(1000);
        }
        assert_eq!(world.persistence.write_gate(), None, "{context}");
        world
            .restart(Loss::All)
            .check_recovered(executed, executed, &context);
    }
}

/// Under `everysec` and `no`, too, the files must load: what a failed sync left behind is not damage.
#[test]
fn a_crash_after_a_disk_fault_loses_no_acknowledged_writes() {
    for fsync in [Fsync::Always, Fsync::EverySec, Fsync::No] {
        crash_after_a_fault(fsync);
    }
}

fn crash_after_a_fault(fsync: Fsync) {
    let settings = settings(fsync);
    let total = operations_of(&settings, write_with_rewrites);
    for fault in [Fault::Full, Fault::Io] {
        for at in (0..=total).step_by(3) {
            for crash_at in (at..=total + 10).step_by(5) {
                let disk = Disk::failing(at, fault);
                let mut world = World::start_crashing(settings.clone(), disk, Some(crash_at));
                if world.failed {
                    continue;
                }
                write_with_rewrites(&mut world);
                if fsync != Fsync::Always && world.failed_sync.is_some_and(|(_, passed)| passed) {
                    // As after a power failure that leaves a hole, the start may be refused.
                    continue;
                }
                let released = match fsync {
                    Fsync::Always => world.released,
                    Fsync::EverySec | Fsync::No => 0,
                };
                let executed = world.executed();
                let context = format!("{fsync:?}, {fault:?} at {at}, crash at {crash_at}");
                let disk = world.disk;
                for loss in LOSSES {
                    let mut lost = disk.clone();
                    lost.faults.clear();
                    lost.crash(loss);
                    // The next start may crash as well; the one after it must recover.
                    let next = lost.operations + (at + crash_at) % 12;
                    let start = World::start_crashing(settings.clone(), lost, Some(next));
                    let mut again = start.restart(loss);
                    again.check_recovered(released, executed, &context);
                    let before = again.executed();
                    again.operate();
                    again.turn();
                    again.advance_ms(1500);
                    again.turn();
                    again
                        .restart(Loss::Nothing)
                        .check_recovered(before + 1, before + 1, &context);
                }
            }
        }
    }
}

#[test]
fn a_crash_during_recovery_loses_no_data() {
    let settings = settings(Fsync::Always);
    let mut world = World::start(settings.clone(), Disk::default());
    write_with_rewrites(&mut world);
    let executed = world.executed();
    let mut torn = world.disk;
    torn.crash(Loss::All);
    // The last file ends in the middle of a transaction.
    let last = torn
        .paths()
        .into_iter()
        .rfind(|path| path.ends_with(".incr.aof"))
        .unwrap();
    let mut bytes = torn.content(last).unwrap().to_vec();
    bytes.truncate(bytes.len() - 3);
    let last = alloc::string::String::from(last);
    torn.put(&last, &bytes);
    let reference = World::start(settings.clone(), torn.clone());
    let kept = reference.executed();
    assert!(kept < executed && kept + 3 > executed);
    for crash_at in 0..=reference.disk.operations {
        for loss in LOSSES {
            let mut disk = torn.clone();
            disk.operations = 0;
            let world = World::start_crashing(settings.clone(), disk, Some(crash_at));
            let again = world.restart(loss);
            again.check_recovered(kept, kept, &format!("{crash_at} {loss:?}"));
        }
    }
}

/// The last second is synced even without further writes, and while a rewrite makes no progress.
///
/// Seen in Redis: with `everysec` the last second was never synced if no more writes came.
#[test]
fn everysec_syncs_without_further_writes() {
    for rewriting in [false, true] {
        let mut world = World::start(settings(Fsync::EverySec), Disk::default());
        if rewriting {
            // The first piece of the snapshot never arrives.
            assert!(world.begin_rewrite());
            (0..20).for_each(|_| world.settle());
        }
        world.advance_ms(100);
        world.operate();
        world.settle();
        assert_eq!(world.persistence.rewriting(), rewriting);
        let due = world.persistence.deadline().expect("a sync is due");
        assert!(due <= world.now.mono_us + 1_000_000);
        world.now.mono_us = due;
        world.settle();
        assert_eq!(
            world.persistence.synced_offset(),
            Some(world.journal.sealed()),
            "{rewriting}"
        );
        assert_eq!(world.persistence.deadline(), None);
        world.restart(Loss::All).check_recovered(1, 1, "idle");
    }
}

/// The backlog of a full disk is written once there is space, whatever its size.
///
/// Seen in Redis: a write that was cut short by a full disk stayed in the file; or a large backlog was never written.
#[test]
fn a_large_backlog_is_written_once_the_disk_has_space() {
    let without_rewrites = Settings {
        aof_rewrite_percentage: 0,
        ..settings(Fsync::EverySec)
    };
    let mut world = World::start(without_rewrites, Disk::default());
    let next = world.disk.operations + 1;
    world.disk.faults = (next..next + 6).map(|at| (at, Fault::Full)).collect();
    let value = alloc::vec![b'7'; 3 << 20];
    for _ in 0..10 {
        world.journal.select(0);
        world.journal.append_command(&[b"SET", b"n", &value]);
        world.journal.seal();
        world.turn();
    }
    assert!(world.persistence.write_gate().is_some());
    for _ in 0..40 {
        world.advance_ms(1000);
        world.turn();
    }
    assert_eq!(world.persistence.write_gate(), None, "{:?}", world.log);
    assert_eq!(
        world.persistence.synced_offset(),
        Some(world.journal.sealed())
    );
    let path = "appendonlydir/appendonly.aof.1.incr.aof";
    let bytes = world.disk.content(path).unwrap();
    let whole = bytes.windows(6).filter(|piece| piece == b"\r\n*3\r\n");
    assert_eq!(whole.count(), 10);
}

/// After any fault while `appendonly` is switched on it ends up on and complete, or off.
///
/// Seen in Redis: errors while the append-only file was being switched on left an incomplete set of files.
#[test]
fn appendonly_yes_with_disk_faults_ends_complete_or_off() {
    let off = Settings {
        append_only: false,
        ..settings(Fsync::EverySec)
    };
    let total = operations_of(&off, toggle_append_only);
    let opening = World::start(off.clone(), Disk::default()).disk.operations;
    let (mut on, mut refused) = (0, 0);
    for fault in [Fault::Full, Fault::Io] {
        for (at, many) in (opening + 1..=total).flat_map(|at| [1, 2, 5].map(|many| (at, many))) {
            let context = format!("{many} {fault:?} from {at}");
            let mut world = World::start(off.clone(), Disk::default());
            world.disk.faults = (at..at + many).map(|at| (at, fault)).collect();
            for step in 0..20 {
                world.operate();
                if step == 4 {
                    let sealed = world.journal.sealed();
                    world.persistence.set_append_only(true, sealed);
                }
                world.turn();
                world.advance_ms(150);
            }
            // Long enough for delayed attempts.
            for _ in 0..150 {
                world.turn();
                world.advance_ms(1000);
            }
            let info = world.persistence.info(world.now, 0);
            // (The client that asked for it gets an error, and it stays off.)
            if !info.aof_enabled || world.persistence.take_lock_refusal().is_some() {
                refused += 1;
                continue;
            }
            on += 1;
            assert_eq!(world.persistence.write_gate(), None, "{context}");
            let synced = world.persistence.synced_offset();
            assert_eq!(synced, Some(world.journal.sealed()), "{context}");
            let executed = world.executed();
            let mut disk = world.disk;
            disk.faults.clear();
            disk.crash(Loss::All);
            let again = World::start(settings(Fsync::EverySec), disk);
            again.check_recovered(executed, executed, &context);
        }
    }
    assert!(on > 50, "{on} on, {refused} off");
}

/// No reply is sent before the sync that covers its write.
///
/// Seen in Redis: with `always`, some replies left before the sync.
#[test]
fn always_holds_replies_until_the_sync_and_batches_writes() {
    use reprise_base::face::DiskRequest;
    let mut world = World::start(settings(Fsync::Always), Disk::default());
    world.hold = true;
    world.operate();
    world.turn();
    assert_eq!(world.released, 0);
    let held: Vec<_> = world.held().into_iter().cloned().collect();
    assert!(
        matches!(
            held[..],
            [DiskRequest::Write { .. }, DiskRequest::Sync { .. }]
        ),
        "{held:?}"
    );
    (0..10).for_each(|_| {
        world.operate();
        world.turn();
    });
    assert_eq!(world.held().len(), 2, "one write and sync under way");
    world.answer_held(1);
    assert_eq!(
        (world.released, world.held().len()),
        (0, 1),
        "written is not durable"
    );
    world.answer_held(1);
    assert_eq!(
        (world.released, world.held().len()),
        (1, 2),
        "the ten go together"
    );
    world.answer_held(2);
    assert_eq!(world.released, 11);
}

#[test]
fn replies_wait_until_the_kernel_has_the_write() {
    for fsync in [Fsync::EverySec, Fsync::No] {
        let mut world = World::start(settings(fsync), Disk::default());
        world.hold = true;
        // However close they follow each other.
        for count in 1..500 {
            world.operate();
            world.turn();
            assert_eq!(world.released, count - 1);
            assert!(world.answer_append());
            assert_eq!(world.released, count);
        }
        (world.restart(Loss::Nothing)).check_recovered(499, 499, "killed");
    }
}

#[test]
fn writes_pass_a_slow_sync_which_is_reported() {
    let mut world = World::start(settings(Fsync::EverySec), Disk::default());
    world.advance_ms(1500);
    world.hold = true;
    for count in 1..=6 {
        world.operate();
        world.turn();
        assert!(world.answer_append());
        assert_eq!((world.released, world.held().len()), (count, 1), "the sync");
        world.advance_ms(500);
    }
    assert_eq!(world.logged("Asynchronous AOF fsync is taking too long"), 1);
    let info = world.persistence.info(world.now, 0).aof.unwrap();
    assert_eq!((info.delayed_fsync, info.pending_fsync), (1, 1));
    assert_eq!(world.persistence.deadline(), None);
    world.answer_held(1);
    assert_eq!(world.persistence.synced_offset(), Some(world.ends[0].0));
    (world.restart(Loss::Nothing)).check_recovered(6, 6, "killed");
}

#[test]
fn a_first_base_is_completed_although_writes_pass_every_sync() {
    let off = Settings {
        append_only: false,
        ..settings(Fsync::EverySec)
    };
    let mut world = World::start(off, Disk::default());
    world.persistence.set_append_only(true, 0);
    (world.hold, world.pace) = (true, 1);
    while world.rewrites_done == 0 {
        assert!(world.executed() < 200, "{:?}", world.log);
        world.operate();
        world.settle();
        world.answer_append();
        world.advance_ms(100);
        world.turn();
    }
    let (released, executed) = (world.released, world.executed());
    world.persistence.configure(settings(Fsync::EverySec));
    (world.restart(Loss::Nothing)).check_recovered(released, executed, "killed");
}

/// The size of the oldest request that the disk has not answered, if that is a write.
fn held_write(world: &World) -> Option<usize> {
    match world.held().first()? {
        reprise_base::DiskRequest::Write { data, .. } => {
            Some(data.iter().map(|piece| piece.len()).sum())
        }
        _ => None,
    }
}

#[test]
fn a_kill_between_the_pieces_of_a_backlog_leaves_whole_commands() {
    for pieces in 2..4 {
        let settings = Settings {
            load_truncated: false,
            // (So the disk gets only writes, and no questions about its space.)
            aof_rewrite_percentage: 0,
            ..settings(Fsync::EverySec)
        };
        let mut world = World::start(settings, Disk::default());
        world.hold = true;
        world.journal.select(0);
        for _ in 0..30 {
            (world.journal).append_command(&[b"SET", &alloc::vec![b'k'; 1_500_000], b"1"]);
            world.journal.seal();
            world.settle();
        }
        world.answer_held(pieces);
        assert!(held_write(&world).is_some_and(|bytes| bytes < 9 << 20));
        assert!(world.restart(Loss::Nothing).ready, "{pieces}");
    }
}

/// D2: writes at the start of a rewrite wait no longer for the disk than others.
#[test]
fn starting_a_rewrite_does_not_delay_writes() {
    let longest_wait_ms = |rewrites: bool| {
        let mut world = World::start(settings(Fsync::EverySec), Disk::default());
        world.operate();
        world.turn();
        (world.hold, world.pace) = (true, 1);
        let mut longest = 0;
        for step in 0..100 {
            if rewrites && step == 10 {
                world.begin_rewrite();
            }
            world.operate();
            world.advance_ms(400);
            world.settle();
            while world.answer_append() {}
            world.turn();
            let synced = world.persistence.synced_offset().unwrap();
            let oldest = world.ends.iter().find(|(end, _)| *end > synced);
            longest = longest.max(oldest.map_or(0, |(_, at)| world.now.mono_us - at) / 1000);
        }
        assert_eq!(world.rewrites_done, u64::from(rewrites));
        longest
    };
    let (quiet, rewriting) = (longest_wait_ms(false), longest_wait_ms(true));
    assert!(rewriting <= quiet + 4500, "{rewriting} ms after {quiet} ms");
}

/// A partial write on a full disk is truncated, and repeated once there is space.
#[test]
fn a_full_disk_refuses_writes_until_it_has_space() {
    let mut world = World::start(settings(Fsync::EverySec), Disk::default());
    let opened = world.disk.operations;
    world.disk.faults = (opened + 1..opened + 8)
        .map(|at| (at, Fault::Full))
        .collect();
    world.operate();
    world.turn();
    assert_eq!(world.released, 1, "no reply waits for space");
    let gate = world.persistence.write_gate().unwrap();
    assert_eq!(
        gate.message(),
        "MISCONF Errors writing to the AOF file: No space left on device"
    );
    assert!(!world.persistence.info(world.now, 0).aof_last_write_ok);
    assert_eq!(
        world.logged("Short write while writing to the AOF file: (nwritten="),
        1
    );
    let before = world.disk.operations;
    world.turn();
    assert_eq!(
        world.disk.operations, before,
        "no retry before a second is over"
    );
    for _ in 0..10 {
        world.advance_ms(1000);
        world.turn();
    }
    assert_eq!(world.persistence.write_gate(), None);
    assert_eq!(
        world.logged("AOF write error looks solved, Redis can write again."),
        1
    );
    world.restart(Loss::All).check_recovered(1, 1, "room again");
}

/// A later successful sync does not clear a failed one.
///
/// Seen in Redis: failed syncs were ignored, although the kernel may have discarded the data.
#[test]
fn only_a_rewrite_clears_a_failed_sync() {
    let mut world = World::start(settings(Fsync::EverySec), Disk::default());
    world.advance_ms(1500);
    world.operate();
    world
        .disk
        .faults
        .insert(world.disk.operations + 2, Fault::Io);
    world.turn();
    assert!(world.persistence.write_gate().is_some());
    assert_eq!(
        world.persistence.synced_offset(),
        Some(0),
        "nothing of it is believed"
    );
    let rewrites = world.rewrites_done;
    for _ in 0..10 {
        world.advance_ms(100);
        world.turn();
    }
    assert_eq!(world.rewrites_done, rewrites + 1, "{:?}", world.log);
    assert_eq!(world.persistence.write_gate(), None);
    world
        .restart(Loss::All)
        .check_recovered(1, 1, "after the cure");
}

#[test]
fn writes_are_refused_while_replaced_data_cannot_be_written() {
    // Wherever the first attempt fails.
    for skip in 0..12 {
        let mut world = World::start(settings(Fsync::EverySec), Disk::default());
        world.persistence.rebase(1000);
        world.journal.rebase(1000);
        world.state = super::world::state_after(5);
        let from = world.disk.operations + skip;
        world.disk.faults = (from..from + 1000).map(|at| (at, Fault::Full)).collect();
        let run = |world: &mut World| {
            for _ in 0..200 {
                world.advance_ms(100);
                world.turn();
            }
        };
        run(&mut world);
        assert!(world.persistence.write_gate().is_some(), "{skip}");
        world.disk.faults.clear();
        run(&mut world);
        assert_eq!(world.persistence.write_gate(), None, "{skip}");
        let world = world.restart(Loss::All);
        world.check_recovered(5, 5, "after the cure");
    }
}

#[test]
fn switching_the_file_off_ends_the_refusal_for_its_first_base() {
    let mut world = World::start(settings(Fsync::EverySec), Disk::default());
    world.persistence.rebase(1000);
    world.journal.rebase(1000);
    let from = world.disk.operations;
    world.disk.faults = (from..from + 1000).map(|at| (at, Fault::Full)).collect();
    let refuses = |world: &mut World| {
        for _ in 0..20 {
            world.advance_ms(100);
            world.turn();
        }
        world.persistence.write_gate().is_some()
    };
    assert!(refuses(&mut world));
    world.persistence.set_append_only(false, 1000);
    assert!(!refuses(&mut world));
    world.persistence.set_append_only(true, 1000);
    assert!(refuses(&mut world));
}

/// A shutdown waits for the disk, and reports data that cannot be made durable.
///
/// Seen in Redis: a shutdown with a full disk reported success.
#[test]
fn shutdown_waits_until_everything_is_durable() {
    use crate::FlushState;
    let mut world = World::start(settings(Fsync::No), Disk::default());
    world.operate();
    world.turn();
    assert_eq!(world.persistence.synced_offset(), Some(0));
    world.persistence.flush(&world.journal);
    assert_eq!(world.persistence.flush_state(), FlushState::Pending);
    world.settle();
    assert_eq!(world.persistence.flush_state(), FlushState::Done);
    world.operate();
    world
        .disk
        .faults
        .insert(world.disk.operations + 1, Fault::Full);
    world.persistence.flush(&world.journal);
    world.settle();
    assert_eq!(world.persistence.flush_state(), FlushState::Failed);
}
