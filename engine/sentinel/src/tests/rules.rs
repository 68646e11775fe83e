//! The rules of elections and failovers, one by one: a test changes what one sentinel knows, and calls it.

use super::world::{DOWN_AFTER, TIMEOUT, World};
use crate::Order;
use crate::failover::FailoverStage;
use crate::group::{Group, GroupId};
use crate::instance::{Instance, InstanceId, Kind};
use crate::links::{Channel, Link};
use crate::{Action, Sentinel};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use reprise_base::Now;
use reprise_base::resp::RawReply;

/// One sentinel that has been taken out of its world: nobody answers it, and its clock stands still.
struct Bench {
    s: Sentinel,
    id: GroupId,
    primary: InstanceId,
    replica: InstanceId,
    others: Vec<InstanceId>,
}

impl Bench {
    fn new(sentinels: usize) -> Bench {
        let mut world = World::new(sentinels, 2);
        world.run(5000);
        let awaits = |s: &Sentinel| s.links.values().any(|link| link.unanswered() > 0);
        world.until(5000, |w| !w.hosts[0].sentinel.as_ref().is_some_and(awaits));
        let mut s = world.hosts[0].sentinel.take().unwrap();
        // (Far from 0, so that tests can date things back.)
        s.now_ms += 1_000_000;
        s.links
            .values_mut()
            .for_each(|link| link.available_ms = s.now_ms);
        s.instances
            .values_mut()
            .for_each(|i| i.server.info_ms = Some(s.now_ms));
        let (&id, group) = s.groups.iter().next().unwrap();
        let (primary, replica, others) =
            (group.primary, group.replicas[0], group.sentinels.clone());
        Bench {
            s,
            id,
            primary,
            replica,
            others,
        }
    }

    /// A bench whose sentinel has just begun a failover, in epoch 1, and not saved that yet.
    fn standing(sentinels: usize) -> Bench {
        let mut bench = Bench::new(sentinels);
        bench.instance(bench.primary).down = true;
        bench.group().down = true;
        bench.s.start_failover_if_needed(bench.id);
        bench
    }

    fn now(&self) -> Now {
        let (mono_us, unix_us) = (self.s.now_ms * 1000, 0);
        Now { mono_us, unix_us }
    }

    fn group(&mut self) -> &mut Group {
        self.s.groups.get_mut(&self.id).unwrap()
    }

    fn instance(&mut self, id: InstanceId) -> &mut Instance {
        self.s.instances.get_mut(&id).unwrap()
    }

    fn link(&mut self, id: InstanceId) -> &mut Link {
        self.s.links.get_mut(&self.s.instances[&id].link).unwrap()
    }

    fn step(&mut self) -> Option<FailoverStage> {
        self.group().failover.as_ref().map(|failover| failover.step)
    }

    fn save(&mut self) {
        self.s.settle();
        self.s.begin_save();
        self.s.on_saved(self.now());
    }

    /// Lets time pass, and goes on with the failover.
    fn pass(&mut self, ms: u64) -> Option<FailoverStage> {
        self.s.now_ms += ms;
        self.s.advance_failover(self.id);
        self.step()
    }

    /// Another sentinel says that the primary is down, and for whom it has voted in which epoch.
    fn hear(&mut self, other: usize, leader: &str, epoch: u64) {
        let answer = format!("*3\r\n:1\r\n${}\r\n{leader}\r\n:{epoch}\r\n", leader.len());
        (self.s).on_opinion(self.others[other], RawReply(answer.as_bytes()));
    }

    fn get_vote(&mut self, other: usize) {
        self.hear(other, &self.s.my_id.clone(), 1);
    }

    /// The vote that it gives when it is asked for one in this epoch.
    fn ask(&mut self, candidate: &str, epoch: i64) -> Option<(String, u64)> {
        let opinion = self
            .s
            .opinion(self.now(), "10.0.1.1", 6379, epoch, candidate);
        opinion.unwrap().vote
    }

    /// How many of the requests and lines of the log since the last call contain this text.
    fn count(&mut self, text: &str) -> usize {
        let has_text = |action: &Action| match action {
            Action::Send { bytes, .. } => String::from_utf8_lossy(bytes).contains(text),
            Action::Log { text: line, .. } => line.contains(text),
            _ => false,
        };
        core::iter::from_fn(|| self.s.poll_action())
            .filter(has_text)
            .count()
    }
}

fn other(digit: &str) -> String {
    digit.repeat(40)
}

#[test]
fn a_leader_needs_a_majority_and_the_quorum() {
    for sentinels in 1..=5 {
        for quorum in 1..=sentinels {
            let mut bench = Bench::standing(sentinels);
            bench.group().quorum = quorum as u64;
            for votes in 1..=sentinels {
                let is_enough = votes > sentinels / 2 && votes >= quorum;
                assert_eq!(bench.s.is_elected(bench.id, 1), is_enough);
                if votes < sentinels {
                    bench.get_vote(votes - 1);
                }
            }
        }
    }
}

#[test]
fn votes_for_others_do_not_count() {
    let mut bench = Bench::standing(3);
    bench.hear(0, &other("1"), 1);
    assert!(!bench.s.is_elected(bench.id, 1));
    bench.get_vote(0);
    let me = bench.s.my_id.clone();
    for (leader, epoch, is_elected) in [
        (me.clone(), 1, true),
        (other("1"), 1, false),
        (me, 2, false),
    ] {
        (bench.group().leader, bench.group().leader_epoch) = (Some(leader), epoch);
        assert_eq!(bench.s.is_elected(bench.id, 1), is_elected);
    }
}

#[test]
fn a_sentinel_votes_once_in_an_epoch_and_in_no_older_one() {
    let mut bench = Bench::new(3);
    bench.s.see_epoch(bench.id, 5);
    assert_eq!(bench.count("+new-epoch 5"), 1);
    let version = bench.s.version();
    assert_eq!(bench.ask(&other("1"), 4), None);
    bench.s.see_epoch(bench.id, 5);
    assert_eq!(bench.s.version(), version);
    assert_eq!(bench.ask(&other("1"), 5), Some((other("1"), 5)));
    assert!(bench.s.version() > version, "the vote has to be saved");
    assert_eq!(bench.ask(&other("2"), 5), Some((other("1"), 5)));
    assert_eq!(bench.ask(&other("2"), 6), Some((other("2"), 6)));
}

#[test]
fn a_sentinel_in_tilt_calls_nobody_down_and_leads_nothing() {
    let mut bench = Bench::standing(3);
    bench.save();
    for tilt in [None, Some(bench.s.now_ms)] {
        bench.s.tilt = tilt;
        let opinion = bench.s.opinion(bench.now(), "10.0.1.1", 6379, 1, "*");
        assert_eq!(opinion.unwrap().down, tilt.is_none());
    }
    bench.get_vote(0);
    assert_eq!(bench.step(), Some(FailoverStage::WaitStart));
}

#[test]
fn after_a_vote_or_an_attempt_the_next_attempt_waits_for_two_timeouts() {
    for has_stood in [false, true] {
        let mut bench = if has_stood {
            Bench::standing(3)
        } else {
            Bench::new(3)
        };
        bench.ask(&other("1"), 1);
        (bench.group().down, bench.group().failover) = (true, None);
        for (ms, lines, stands) in [
            (5000, 1, false),
            (2 * TIMEOUT - 5001, 0, false),
            (1001, 0, true),
        ] {
            bench.s.now_ms += ms;
            bench.s.start_failover_if_needed(bench.id);
            assert_eq!(bench.step().is_some(), stands);
            assert_eq!(
                bench.count("I will not start a failover of main for 6 seconds"),
                lines
            );
        }
    }
}

#[test]
fn of_ordered_failovers_only_a_coordinated_one_needs_votes() {
    for (order, step) in [
        (Order::Plain, FailoverStage::SelectReplica),
        (Order::Force, FailoverStage::SelectReplica),
        (Order::Coordinated, FailoverStage::WaitStart),
    ] {
        let mut bench = Bench::new(3);
        (bench.s.fail_over(bench.now(), b"main", order)).unwrap();
        bench.save();
        assert_eq!(bench.pass(0), Some(step));
    }
}

#[test]
fn only_a_primary_that_is_up_and_has_that_role_is_asked_to_hand_over() {
    for (is_down, role, by_handover) in [
        (false, Kind::Primary, true),
        (true, Kind::Primary, false),
        (false, Kind::Replica, false),
    ] {
        let mut bench = Bench::new(3);
        let primary = bench.instance(bench.primary);
        (primary.down, primary.server.role) = (is_down, role);
        (bench.s.fail_over(bench.now(), b"main", Order::Plain)).unwrap();
        let failover = bench.group().failover.as_ref().unwrap();
        assert_eq!(failover.by_handover, by_handover, "{is_down} {role:?}");
    }
}

#[test]
fn votes_are_asked_for_once_and_only_when_the_own_one_is_saved() {
    let mut bench = Bench::standing(3);
    let me = bench.s.my_id.clone();
    bench.s.ask_for_votes(bench.id, 0);
    assert_eq!(bench.count("is-master-down"), 0);
    bench.s.ask_others(bench.id, true);
    assert_eq!(bench.count(&format!("{me}\r\n")), 0);
    bench.save();
    assert_eq!(bench.count(&format!("\r\n{me}\r\n")), 2);
    bench.s.ask_for_votes(bench.id, bench.s.version());
    assert_eq!(bench.count("is-master-down"), 0);
    bench.get_vote(0);
    assert_eq!(bench.step(), Some(FailoverStage::SelectReplica));
    bench.s.ask_for_votes(bench.id, 0);
    assert_eq!(bench.count("is-master-down"), 0);
    bench.s.ask_others(bench.id, true);
    assert_eq!(bench.count(&format!("\r\n{me}\r\n")), 0);
}

#[test]
fn nobody_leads_before_its_epoch_is_saved() {
    let mut bench = Bench::standing(1);
    assert_eq!(bench.pass(1), Some(FailoverStage::WaitStart));
    bench.save();
    assert_eq!(bench.pass(0), Some(FailoverStage::SelectReplica));
}

#[test]
fn others_are_asked_about_a_primary_that_is_down_once_a_second_and_one_question_at_a_time() {
    let mut bench = Bench::new(2);
    for (is_down, answered_ms, asks) in [
        (false, 1000, 0),
        (true, 999, 0),
        (true, 1000, 1),
        (true, 2000, 0),
    ] {
        bench.instance(bench.primary).down = is_down;
        bench.instance(bench.others[0]).peer.answered_ms = bench.s.now_ms - answered_ms;
        bench.s.ask_others(bench.id, false);
        assert_eq!(bench.count("is-master-down"), asks);
    }
}

#[test]
fn the_quorum_needs_our_own_opinion_and_recent_ones_of_others() {
    let mut bench = Bench::new(3);
    (0..2).for_each(|other| bench.hear(other, "*", 0));
    for (is_down, ms, expected) in [(false, 0, false), (true, 5000, true), (true, 1, false)] {
        bench.instance(bench.primary).down = is_down;
        bench.s.now_ms += ms;
        bench.s.ask_others(bench.id, false);
        bench.s.check_quorum(bench.id);
        assert_eq!(bench.group().down, expected);
    }
}

#[test]
fn each_vote_is_logged_once() {
    let mut bench = Bench::standing(5);
    (0..3).for_each(|_| bench.get_vote(0));
    assert_eq!(bench.count(" voted for "), 1);
}

#[test]
fn a_primary_is_down_after_its_time_of_silence_as_a_replica_or_of_loading() {
    type Since = fn(&mut Bench, u64);
    let cases: [(u64, Since); 4] = [
        (DOWN_AFTER, |b, at| {
            b.link(b.primary).ping_unanswered_ms = Some(at)
        }),
        (DOWN_AFTER, |b, at| {
            b.s.disconnect_channel(b.s.instances[&b.primary].link, Channel::Hello);
            b.link(b.primary).available_ms = at;
        }),
        (DOWN_AFTER + 20_000, |b, at| {
            let server = &mut b.instance(b.primary).server;
            (server.role, server.role_ms) = (Kind::Replica, at);
        }),
        (3000, |b, at| {
            b.group().reboot_down_after_ms = 3000;
            b.instance(b.primary).server.rebooted_ms = Some(at);
        }),
    ];
    for (limit_ms, since) in cases {
        let mut bench = Bench::new(1);
        let now_ms = bench.s.now_ms;
        bench.link(bench.primary).heard_ms = now_ms;
        bench.link(bench.primary).answered_ms = now_ms;
        bench.link(bench.primary).available_ms = 0;
        bench.s.check_instance(bench.primary);
        assert!(!bench.instance(bench.primary).down, "no ping is unanswered");
        for (ms, is_down) in [(limit_ms, false), (limit_ms + 1, true)] {
            since(&mut bench, now_ms - ms);
            bench.s.check_instance(bench.primary);
            assert_eq!(bench.instance(bench.primary).down, is_down);
        }
    }
}

#[test]
fn an_election_is_given_up_after_the_timeout() {
    let mut bench = Bench::standing(3);
    bench.save();
    let started_ms = bench.group().failover.as_ref().unwrap().started_ms;
    assert_eq!(
        bench.pass(started_ms - bench.s.now_ms + TIMEOUT),
        Some(FailoverStage::WaitStart)
    );
    assert_eq!(bench.pass(1), None);
}

/// A bench whose sentinel has been elected, and has asked its replica for INFO.
fn elected() -> Bench {
    let mut bench = Bench::standing(1);
    bench.save();
    assert_eq!(bench.pass(0), Some(FailoverStage::SelectReplica));
    bench
}

#[test]
fn the_choice_waits_a_second_for_the_offsets_of_replicas_that_work() {
    let mut bench = elected();
    assert_eq!(bench.pass(999), Some(FailoverStage::SelectReplica));
    assert_eq!(bench.pass(1), Some(FailoverStage::WaitPromotion));

    let mut bench = elected();
    bench.instance(bench.replica).down = true;
    assert_eq!(bench.pass(0), None);

    let mut bench = Bench::new(1);
    bench
        .s
        .fail_over(bench.now(), b"main", Order::Force)
        .unwrap();
    bench.s.disconnect(bench.s.instances[&bench.replica].link);
    bench.save();
    assert_eq!(bench.pass(0), None);
}

#[test]
fn a_promotion_is_given_up_after_the_timeout() {
    let mut bench = elected();
    bench.pass(1000);
    assert_eq!(bench.pass(TIMEOUT), Some(FailoverStage::WaitPromotion));
    assert_eq!(bench.pass(1), None);
}

#[test]
fn a_replica_is_chosen_only_if_it_answers_and_its_data_is_recent() {
    type Age = fn(&mut Bench, u64);
    let info: Age = |b, ms| b.instance(b.replica).server.info_ms = Some(b.s.now_ms - ms);
    let pong: Age = |b, ms| b.link(b.replica).available_ms = b.s.now_ms - ms;
    let data: Age = |b, ms| b.instance(b.replica).server.primary_link_down_ms = ms as i64;
    let (up, down, demoted): (Age, Age, Age) = (
        |_, _| {},
        |b, at| {
            let primary = b.instance(b.primary);
            (primary.down, primary.down_since_ms) = (true, Some(at));
        },
        |b, at| {
            let server = &mut b.instance(b.primary).server;
            (server.role, server.role_ms) = (Kind::Replica, at);
        },
    );
    for (primary, age, limit_ms) in [
        (up, info, 30_000),
        (down, info, 5000),
        (up, pong, 5000),
        (up, data, 10 * DOWN_AFTER),
        (down, data, 10 * DOWN_AFTER + 700),
        (demoted, data, 10 * DOWN_AFTER + 700),
    ] {
        let mut bench = Bench::new(1);
        let since_ms = bench.s.now_ms - 700;
        primary(&mut bench, since_ms);
        for (ms, is_good) in [(limit_ms, true), (limit_ms + 1, false)] {
            age(&mut bench, ms);
            assert_eq!(bench.s.select_replica(bench.id).is_some(), is_good);
        }
    }
    let mut bench = Bench::new(1);
    bench.s.disconnect(bench.s.instances[&bench.replica].link);
    assert_eq!(bench.s.select_replica(bench.id), None);
}

/// The switch closes their connections.
#[test]
fn the_last_orders_to_replicas_leave_before_the_primary_is_switched() {
    let mut bench = elected();
    bench.pass(1000);
    bench
        .s
        .enter_step(bench.id, FailoverStage::ReconfigureReplicas);
    assert_eq!(bench.pass(TIMEOUT + 1), Some(FailoverStage::UpdateConfig));
    assert_eq!(bench.pass(0), None);
}
