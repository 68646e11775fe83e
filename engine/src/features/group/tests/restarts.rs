//! What a member has to fetch after a crash.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use reprise_test_disk::Loss;

use super::trio::Trio;

/// A group with some data, its leader and its two followers.
fn group() -> (Trio, [usize; 3]) {
    let mut trio = Trio::new();
    trio.write("SELECT 2");
    trio.write("RPUSH list first");
    let leader = trio.leader();
    trio.node(leader).run("CONFIG RESETSTAT");
    (trio, [0, 1, 2].map(|n| (leader + n) % 3))
}

/// Waits until all have the same data, and returns how many full synchronisations the leader has served.
fn full_syncs(trio: &mut Trio) -> u32 {
    trio.advance(5000);
    trio.write("RPUSH list last");
    let data = [0, 1, 2].map(|n| {
        let node = trio.node(n);
        (node.run("DEBUG DIGEST"), node.info("master_repl_offset"))
    });
    assert!(
        data[0].0.starts_with('+') && data.iter().all(|it| *it == data[0]),
        "{data:?}"
    );
    let leader = trio.leader();
    trio.node(leader).info("sync_full").parse().unwrap()
}

/// The path and the content of the last increment of a member that is down.
fn last_increment(trio: &Trio, n: usize) -> (String, Vec<u8>) {
    let disk = &trio.disks[n];
    let path = (disk.paths().into_iter()).rfind(|path| path.ends_with(".incr.aof"));
    let path = path.unwrap();
    (path.into(), disk.content(path).unwrap().into())
}

#[test]
fn a_follower_fetches_only_what_it_has_missed() {
    let (mut trio, [_, follower, _]) = group();
    // The second time it has received nothing but pings, and the third time it has a new base.
    for (loss, before) in [
        (Loss::Nothing, "PING"),
        (Loss::All, "PING"),
        (Loss::All, "BGREWRITEAOF"),
    ] {
        trio.node(follower).run(before);
        trio.advance(11_000);
        trio.kill(follower, loss);
        trio.write("RPUSH list missed");
        trio.start(follower);
        assert_eq!(full_syncs(&mut trio), 0, "{before}");
    }
}

#[test]
fn members_continue_with_a_new_leader() {
    for n in 0..2 {
        let (mut trio, members @ [leader, ..]) = group();
        trio.kill(members[n], Loss::All);
        if n != 0 {
            trio.write("GROUP HANDOVER");
        }
        trio.advance(3000);
        assert_ne!(trio.leader(), leader);
        trio.write("RPUSH list missed");
        trio.start(members[n]);
        assert_eq!(full_syncs(&mut trio), 0);
    }
}

#[test]
fn members_that_have_all_crashed_get_the_rest_from_the_next_leaders_file() {
    let (mut trio, [_, behind, _]) = group();
    trio.kill(behind, Loss::All);
    trio.write("RPUSH list missed");
    // The history changes its ID with each leader.
    trio.write("GROUP HANDOVER");
    trio.advance(3000);
    for _ in 0..2 {
        trio.write("SELECT 3");
        trio.write("RPUSH list missed");
        let others = (0..3).filter(|n| *n != behind);
        others.clone().for_each(|n| trio.kill(n, Loss::All));
        others.for_each(|n| trio.start(n));
        trio.advance(5000);
    }
    trio.start(behind);
    assert_eq!(full_syncs(&mut trio), 0);
}

#[test]
fn a_leader_that_has_crashed_with_a_write_of_its_own_gets_all_data() {
    let (mut trio, [leader, ..]) = group();
    assert_eq!(trio.node(leader).run("RPUSH list lost"), "");
    trio.kill(leader, Loss::Nothing);
    trio.advance(3000);
    trio.write("RPUSH list other");
    trio.start(leader);
    assert_eq!(full_syncs(&mut trio), 1);
}

#[test]
fn a_file_that_is_cut_anywhere_never_leads_to_other_data() {
    let mut outcomes = Vec::new();
    for cut in (1..330).step_by(30) {
        let (mut trio, [_, follower, _]) = group();
        (0..3).for_each(|n| trio.write(&format!("RPUSH list {n}")));
        trio.kill(follower, Loss::Nothing);
        let (path, content) = last_increment(&trio, follower);
        trio.disks[follower].put(&path, &content[..content.len() - cut]);
        trio.start(follower);
        outcomes.push(full_syncs(&mut trio));
    }
    assert!(
        outcomes.contains(&0) && outcomes.contains(&1),
        "{outcomes:?}"
    );
}

#[test]
fn a_leader_whose_file_lacks_what_its_followers_got_does_not_continue() {
    let (mut trio, [leader, ..]) = group();
    trio.write("EVAL \"redis.set_repl(redis.REPL_REPLICA) return redis.call('incr', 'k')\" 0");
    trio.kill(leader, Loss::Nothing);
    trio.advance(3000);
    trio.start(leader);
    assert_eq!(full_syncs(&mut trio), 1);
}
