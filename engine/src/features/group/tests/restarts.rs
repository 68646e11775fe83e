//! What a member has to fetch after a crash.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use reprise_test_disk::{Disk, Loss};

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
    trio.advance(2000);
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

/// The path and the content of the last increment.
fn last_increment(disk: &Disk) -> (String, Vec<u8>) {
    let path = (disk.paths().into_iter()).rfind(|path| path.ends_with(".incr.aof"));
    let path = path.unwrap();
    (path.into(), disk.content(path).unwrap().into())
}

#[test]
fn a_follower_fetches_only_what_it_has_missed() {
    let (mut trio, [_, follower, _]) = group();
    // First its file ends with a ping, and then it has a new base.
    for (before, idle_ms, loss) in [
        ("PING", 11_000, Loss::Nothing),
        ("BGREWRITEAOF", 500, Loss::All),
    ] {
        trio.node(follower).run(before);
        trio.advance(idle_ms);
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

/// Cuts the last increment of a member that is down after this text, which follows the word `torn`.
fn tear(disk: &mut Disk, last_text: &str) {
    let (path, content) = last_increment(disk);
    let text = String::from_utf8(content).unwrap();
    let from = text.find("torn").unwrap();
    let len = from + text[from..].find(last_text).unwrap() + last_text.len();
    disk.put(&path, &text.as_bytes()[..len]);
}

#[test]
fn a_torn_write_is_continued_after_its_last_whole_command() {
    for last_text in ["tor", "torn\r\n", "EXEC\r\n", "#HISTORY:"] {
        let (mut trio, [_, follower, _]) = group();
        trio.write("EVAL \"redis.call('select', 3) redis.call('incr', 'n') return redis.call('rpush', 'list', 'torn')\" 0");
        trio.write("EVAL \"redis.call('select', 3) return redis.call('incr', 'n')\" 0");
        trio.kill(follower, Loss::Nothing);
        tear(&mut trio.disks[follower], last_text);
        trio.start(follower);
        assert_eq!(full_syncs(&mut trio), 0, "{last_text}");
    }
}

/// Lets the leader execute these commands, of which nobody hears before it is killed and replaced.
fn depose(trio: &mut Trio, leader: usize, lines: &str) {
    assert_eq!(trio.node(leader).run(lines), "");
    trio.kill(leader, Loss::Nothing);
    trio.advance(3000);
    trio.write("RPUSH list other");
}

/// Checks that a member has gone back with so many rewrites, and that its files have followed.
fn assert_went_back(trio: &mut Trio, member: usize, rewrites: &str) {
    assert_eq!(full_syncs(trio), 0);
    let node = trio.node(member);
    assert_eq!(node.logged("never committed are discarded"), 1);
    assert_eq!(node.info("aof_rewrites"), rewrites);
    node.engine.invariants();
    let name = node.info("group_myid");
    trio.kill(member, Loss::All);
    trio.start(member);
    assert_eq!(full_syncs(trio), 0);
    assert_eq!(trio.node(member).info("group_myid"), name);
}

#[test]
fn a_deposed_leader_goes_back_to_the_last_shared_mark() {
    for (before, torn_after) in [
        ("PING", None),
        ("PING", Some("torn\r\n")),
        ("BGREWRITEAOF", None),
    ] {
        let (mut trio, [leader, ..]) = group();
        trio.write(before);
        trio.advance(500);
        depose(&mut trio, leader, "RPUSH list torn");
        if let Some(text) = torn_after {
            tear(&mut trio.disks[leader], text);
        }
        trio.start(leader);
        assert_went_back(&mut trio, leader, "0");
    }
}

#[test]
fn users_go_back_with_the_data() {
    let (mut trio, [leader, ..]) = group();
    trio.write("ACL SETUSER kept");
    depose(&mut trio, leader, "ACL SETUSER lost");
    trio.start(leader);
    trio.advance(2000);
    let node = trio.node(leader);
    node.run("CLIENT FORWARD OFF");
    assert_eq!(node.run("ACL USERS"), "*2 $7 default $4 kept");
    assert_went_back(&mut trio, leader, "0");
}

/// A start would not know whether a shortened append-only file is later than the snapshot.
#[test]
fn a_file_is_rewritten_and_not_cut_if_a_snapshot_has_the_lost_writes() {
    let (mut trio, [leader, ..]) = group();
    let other = trio.join(leader);
    assert_eq!(trio.node(leader).run("RPUSH list lost"), "");
    trio.node(leader).send(other, "BGSAVE");
    trio.node(leader).advance(200);
    trio.kill(leader, Loss::Nothing);
    trio.advance(3000);
    trio.start(leader);
    assert_went_back(&mut trio, leader, "1");
}

#[test]
fn a_deposed_leader_gets_all_data_if_its_base_has_the_lost_writes() {
    let (mut trio, [leader, ..]) = group();
    let other = trio.join(leader);
    assert_eq!(trio.node(leader).run("RPUSH list lost"), "");
    trio.node(leader).send(other, "BGREWRITEAOF");
    trio.node(leader).advance(200);
    trio.kill(leader, Loss::Nothing);
    trio.advance(3000);
    trio.start(leader);
    assert_eq!(full_syncs(&mut trio), 1);
}

#[test]
fn a_leader_that_was_cut_off_drops_its_writes_or_pings_without_a_rewrite() {
    for has_write in [true, false] {
        let (mut trio, [leader, ..]) = group();
        let rewrites = trio.node(leader).info("aof_rewrites");
        let writer = trio.join(leader);
        trio.cut_off = Some(leader);
        match has_write {
            true => assert_eq!(trio.node(leader).send(writer, "RPUSH list lost"), ""),
            false => (trio.node(leader).engine.state.keyspace.journal)
                .append_keepalive(b"*1\r\n$4\r\nPING\r\n"),
        }
        trio.advance(3000);
        trio.write("RPUSH list other");
        trio.cut_off = None;
        assert_eq!(full_syncs(&mut trio), 0);
        let node = trio.node(leader);
        assert_eq!(node.logged("are discarded"), usize::from(has_write));
        assert_eq!(node.info("aof_rewrites"), rewrites);
        trio.kill(leader, Loss::All);
        trio.start(leader);
        assert_eq!(full_syncs(&mut trio), 0);
    }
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

/// Kills a follower, and writes much more than the backlog holds.
fn far_behind() -> (Trio, [usize; 3]) {
    let (mut trio, members @ [_, follower, _]) = group();
    trio.advance(2000);
    trio.kill(follower, Loss::All);
    for n in 0..3 {
        if n != follower {
            trio.node(n).run("CONFIG SET repl-backlog-size 16kb");
        }
    }
    for n in 0..40 {
        trio.write(&format!("RPUSH list {n}{}", "v".repeat(10_000)));
    }
    (trio, members)
}

#[test]
fn what_the_backlog_lacks_is_read_from_the_file() {
    for changes_leader in [false, true] {
        let (mut trio, [_, follower, _]) = far_behind();
        if changes_leader {
            trio.write("GROUP HANDOVER");
            trio.advance(3000);
        }
        trio.start(follower);
        assert_eq!(full_syncs(&mut trio), 0);
        let leader = trio.leader();
        assert_eq!(trio.node(leader).logged("from the append-only file"), 1);
        let journal = &trio.node(leader).engine.state.keyspace.journal;
        assert!(journal.end() - journal.start() < 200_000);
    }
}

#[test]
fn a_member_gets_all_data_if_the_file_cannot_give_what_it_lacks() {
    for obstacle in [
        "BGREWRITEAOF",
        "CONFIG SET client-output-buffer-limit \"replica 500kb 0 0\"",
        "",
    ] {
        let (mut trio, [leader, follower, _]) = far_behind();
        let node = trio.node(leader);
        if obstacle.is_empty() {
            let (path, mut content) = last_increment(&node.disk);
            let at = content.len() / 2;
            let value = content[at..].windows(4).position(|it| it == b"vvvv");
            content[at + value.unwrap()] = b'w';
            node.disk.put(&path, &content);
        } else {
            trio.write(obstacle);
        }
        trio.advance(1000);
        trio.start(follower);
        assert_eq!(full_syncs(&mut trio), 1, "{obstacle}");
        assert_eq!(
            trio.node(leader).logged("it is damaged"),
            usize::from(obstacle.is_empty())
        );
    }
}
