//! Requests in random order over a slow disk, ended by one crash or by a series of them.

use super::crash::LOSSES;
use super::world::{World, settings};
use crate::{Fsync, Settings};
use alloc::format;
use reprise_test_disk::{Disk, Fault};

/// Seeded random numbers, each below the limit that is passed in.
fn dice(seed: u64) -> impl FnMut(u64) -> u64 {
    let mut word = seed.wrapping_mul(0x9E37_79B9_7F4A_7C15) | 1;
    move |limit| {
        word ^= word << 13;
        word ^= word >> 7;
        word ^= word << 17;
        word % limit
    }
}

fn random_settings(below: &mut impl FnMut(u64) -> u64) -> Settings {
    let fsync = [Fsync::Always, Fsync::EverySec, Fsync::No][below(3) as usize];
    Settings {
        append_only: below(2) == 0,
        no_fsync_on_rewrite: below(4) == 0,
        aof_timestamps: below(3) == 0,
        aof_rewrite_min_size: 500 + below(5000),
        ..settings(fsync)
    }
}

/// All requests to persistence in random order, over a disk that is slow and sometimes full. Returns how many
/// operations must survive a crash.
fn send_random_requests(world: &mut World, below: &mut impl FnMut(u64) -> u64, seed: u64) -> u64 {
    let settings = world.persistence.settings().clone();
    let fsync = settings.fsync;
    // Whether the history was replaced; and how many acknowledged writes must survive under `always`.
    let (mut rebased, mut promised_released) = (false, 0);
    for _ in 0..80 + below(200) {
        match below(40) {
            0 => {
                world.begin_rewrite();
            }
            1 | 11 => world
                .persistence
                .set_append_only(true, world.journal.sealed()),
            2 | 10 => {
                world
                    .persistence
                    .set_append_only(false, world.journal.sealed());
            }
            3 => world.persistence.abort_rewrite(),
            4 => (world.hold, world.pace) = (true, 1 + below(4) as usize),
            5 if world.held().is_empty() => world.hold = false,
            6 if fsync != Fsync::Always => {
                let from = world.disk.operations + below(10);
                world.disk.faults = (from..from + 1 + below(3))
                    .map(|at| (at, Fault::Full))
                    .collect();
            }
            7 if below(4) == 0 => {
                let offset = world.journal.end() + 1000;
                world.persistence.rebase(offset);
                world.journal.rebase(offset);
                world.state = super::world::state_after(world.executed() + 5);
                world.ends.clear();
                rebased = true;
                promised_released = 0;
            }
            8 => world.advance_ms(below(3000)),
            9 if !world.persistence.saving() => world.begin_save(),
            _ => world.operate(),
        }
        world.advance_ms(below(200));
        world.turn();
        assert!(!world.failed, "{seed}: {:?}", world.log);
        if world.crashed() {
            break;
        }
        // Only a complete file that is synced without delays gives guarantees.
        let promised = world.persistence.synced_offset().is_some() && !settings.no_fsync_on_rewrite;
        promised_released = if promised { world.released } else { 0 };
    }
    if fsync == Fsync::Always && !rebased {
        promised_released
    } else {
        0
    }
}

fn run_random_requests(seed: u64) {
    let mut below = dice(seed);
    let settings = random_settings(&mut below);
    let mut world = World::start(settings.clone(), Disk::default());
    let must = send_random_requests(&mut world, &mut below, seed);
    let executed = world.executed();
    let mut disk = world.disk;
    disk.faults.clear();
    disk.crash(LOSSES[below(8) as usize]);
    let on = Settings {
        append_only: true,
        ..settings
    };
    World::start(on, disk).check_recovered(
        must,
        executed,
        &format!("seed {seed}: {:?}", world.log),
    );
}

#[test]
fn random_requests_on_a_slow_disk_lose_no_acknowledged_writes() {
    (0..4000).for_each(run_random_requests);
}

/// Each run ends at some disk operation, and the next begins with what it has left, with `appendonly` on or off.
#[test]
fn files_of_any_series_of_crashes_are_accepted() {
    for seed in 0..3000 {
        let mut below = dice(seed);
        let (mut disk, mut most) = (Disk::default(), 0);
        for run in 0..8 {
            let crash_at = disk.operations + below(150);
            let mut world =
                World::start_crashing(random_settings(&mut below), disk, Some(crash_at));
            if !world.crashed() {
                send_random_requests(&mut world, &mut below, seed);
            }
            most = most.max(world.executed());
            disk = world.disk;
            disk.faults.clear();
            disk.crash(LOSSES[below(8) as usize]);
            let context = format!("seed {seed}, run {run}: {:?}", world.log);
            World::start(settings(Fsync::Always), disk.clone()).check_recovered(0, most, &context);
        }
    }
}
