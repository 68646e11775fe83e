//! Assigning, moving and routing slots.

use super::world::{TIMEOUT, World};
use super::*;

fn route(world: &World, host: usize, request: RouteRequest) -> Route {
    world.c(host).route(world.now(), &request)
}

fn error(world: &World, host: usize, request: RouteRequest) -> alloc::string::String {
    route(world, host, request).error().unwrap_or_default()
}

#[test]
fn redis_cli_can_move_a_slot() {
    let mut world = World::new(3, 21);
    world.create(3);
    let [zero, one] = [0, 1].map(|host| world.id(host));
    let get = RouteRequest {
        slot: 7,
        ..RouteRequest::default()
    };
    assert_eq!(route(&world, 0, get), Route::Local);
    assert_eq!(error(&world, 1, get), "MOVED 7 10.0.0.0:6379");

    world
        .order(1, |c, now| c.set_slot_importing(now, 7, zero.as_bytes()))
        .unwrap();
    world
        .order(0, |c, now| c.set_slot_migrating(now, 7, one.as_bytes()))
        .unwrap();
    assert!(
        world
            .my_line(0)
            .ends_with(&alloc::format!("0-5460 [7->-{one}]")),
        "{}",
        world.my_line(0)
    );
    assert!(
        world
            .my_line(1)
            .ends_with(&alloc::format!("5461-10921 [7-<-{zero}]")),
        "{}",
        world.my_line(1)
    );
    assert!(world.c(0).is_open(7) && world.c(1).is_open(7) && !world.c(2).is_open(7));

    let here = RouteRequest {
        keys_here: 1,
        ..get
    };
    let gone = RouteRequest {
        keys_missing: 1,
        ..get
    };
    let both = RouteRequest {
        keys_here: 1,
        keys_missing: 1,
        multi_key: true,
        ..get
    };
    let try_again = "TRYAGAIN Multiple keys request during rehashing of slot";
    assert_eq!(route(&world, 0, here), Route::Local);
    assert_eq!(error(&world, 0, gone), "ASK 7 10.0.0.1:6379");
    assert_eq!(error(&world, 0, both), try_again);
    assert_eq!(
        route(
            &world,
            0,
            RouteRequest {
                pubsub_shard: true,
                ..gone
            }
        ),
        Route::Local
    );
    assert_eq!(
        route(
            &world,
            0,
            RouteRequest {
                migrate: true,
                ..gone
            }
        ),
        Route::Local
    );
    assert_eq!(error(&world, 1, gone), "MOVED 7 10.0.0.0:6379");
    assert_eq!(
        route(
            &world,
            1,
            RouteRequest {
                asking: true,
                ..gone
            }
        ),
        Route::Local
    );
    assert_eq!(
        error(
            &world,
            1,
            RouteRequest {
                asking: true,
                ..both
            }
        ),
        try_again
    );

    let refused = world
        .order(0, |c, now| c.set_slot_node(now, 7, one.as_bytes(), 3))
        .unwrap_err();
    let text = b"ERR Can't assign hashslot 7 to a different node while I still hold keys for this hash slot.";
    assert_eq!(refused.0, text);
    let before = world.c(1).nodes().me().config_epoch;
    world
        .order(1, |c, now| c.set_slot_node(now, 7, one.as_bytes(), 5))
        .unwrap();
    world
        .order(0, |c, now| c.set_slot_node(now, 7, one.as_bytes(), 0))
        .unwrap();
    assert!(
        world.c(1).nodes().me().config_epoch > before,
        "the new owner's claim needs a new epoch"
    );
    world.until(2000, "all know", |w| {
        w.settled() && (0..3).all(|host| w.owner(host, 7) == Some(1))
    });
    assert!(!world.my_line(0).contains('[') && !world.my_line(1).contains('['));
    world.run(5 * TIMEOUT);
    assert_eq!(world.owner(2, 7), Some(1), "the migration was undone");
}

#[test]
fn a_moved_slot_stays_if_the_source_fails_at_once() {
    // The old owner's replica does not know of the move when it takes over.
    // Seen in Redis: a slot that had just moved could fall back to its old owner when that one failed over.
    for seed in 0..2 {
        let mut world = World::new(6, seed);
        world.create(3);
        let one = world.id(1);
        world.open_slot(7, 0, 1);
        world.run(500);
        world
            .order(1, |c, now| c.set_slot_node(now, 7, one.as_bytes(), 0))
            .unwrap();
        world
            .order(0, |c, now| c.set_slot_node(now, 7, one.as_bytes(), 0))
            .unwrap();
        world.crash(0);
        world.until(4 * TIMEOUT, "the replica takes over", |w| w.writable(3, 8));
        world.until(5 * TIMEOUT, "the moved slot is the new owner's", |w| {
            (1..6).all(|host| w.owner(host, 7) == Some(1)) && w.writable(1, 7)
        });
    }
}

/// A primary without slots becomes a replica.
///
/// Seen in Redis: a primary that gave away its last slot by `SETSLOT` stayed an empty primary, because the news over
/// the bus found nothing left to take.
#[test]
fn a_primary_without_slots_follows_the_new_owner() {
    let mut world = World::new(4, 23);
    world.create(3); // 3 is 0's replica
    let [zero, one] = [0, 1].map(|host| world.id(host));
    let slots: alloc::vec::Vec<u16> = world.c(0).nodes().me().slots.iter().collect();
    for slot in slots.iter().copied() {
        world
            .order(1, |c, now| c.set_slot_importing(now, slot, zero.as_bytes()))
            .unwrap();
    }
    for slot in slots {
        world
            .order(1, |c, now| c.set_slot_node(now, slot, one.as_bytes(), 0))
            .unwrap();
        let _ = world.order(0, |c, now| c.set_slot_node(now, slot, one.as_bytes(), 0));
    }
    world.until(5 * TIMEOUT, "0 and its replica follow 1", |w| {
        w.hosts[0].following == Some(1) && w.hosts[3].following == Some(1) && w.settled()
    });
}

/// An import was left open, and the slot goes elsewhere.
#[test]
fn an_importer_learns_that_the_slot_has_gone_to_a_third_shard() {
    let mut world = World::new(3, 24);
    world.create(3);
    world.run(TIMEOUT);
    let [zero, two] = [0, 2].map(|host| world.id(host));
    for host in [1, 2] {
        let import = world.order(host, |c, now| c.set_slot_importing(now, 7, zero.as_bytes()));
        import.unwrap();
    }
    // The source's packet without the slot comes first.
    for host in [0, 2] {
        let assign = world.order(host, |c, now| c.set_slot_node(now, 7, two.as_bytes(), 0));
        assign.unwrap();
        world.run(TIMEOUT);
    }
    assert!((0..3).all(|host| world.owner(host, 7) == Some(2)));
    assert!(world.my_line(1).ends_with(&alloc::format!("[7-<-{zero}]")));
}

#[test]
fn an_import_survives_a_failover_of_the_source() {
    let mut world = World::new(6, 24);
    world.create(3);
    let [zero, one] = [0, 1].map(|host| world.id(host));
    world
        .order(1, |c, now| c.set_slot_importing(now, 7, zero.as_bytes()))
        .unwrap();
    world
        .order(0, |c, now| c.set_slot_migrating(now, 7, one.as_bytes()))
        .unwrap();
    world.run(500);
    world.crash(0);
    world.until(5 * TIMEOUT, "the importer knows the new source", |w| {
        w.writable(3, 7) && w.owner(1, 7) == Some(3)
    });
    world.until(2 * TIMEOUT, "and is up", |w| {
        w.c(1).state(w.now()) == State::Ok
    });
    assert!(
        world
            .my_line(1)
            .contains(&alloc::format!("[7-<-{}]", world.id(3))),
        "{}",
        world.my_line(1)
    );
}

#[test]
fn slot_assignment_errors_match_redis() {
    let mut world = World::new(1, 25);
    world.run(50);
    let mut order = |order: &dyn Fn(&mut Cluster, Now) -> Result<(), Refused>| {
        world
            .order(0, |c, now| order(c, now))
            .map_err(|refused| refused.0)
    };
    order(&|c, now| c.add_slots(now, &[(0, 5), (9, 9)])).unwrap();
    let refused = |text: &str| Err(text.into());
    assert_eq!(
        order(&|c, now| c.add_slots(now, &[(10, 12), (5, 5)])),
        refused("ERR Slot 5 is already busy")
    );
    assert_eq!(
        order(&|c, now| c.add_slots(now, &[(10, 12), (12, 13)])),
        refused("ERR Slot 12 specified multiple times")
    );
    assert_eq!(
        order(&|c, now| c.delete_slots(now, &[(10, 10)])),
        refused("ERR Slot 10 is already unassigned")
    );
    assert_eq!(
        order(&|c, now| c.add_slots(now, &[(12, 11)])),
        refused("ERR start slot number 12 is greater than end slot number 11")
    );
    order(&|c, now| c.delete_slots(now, &[(1, 2)])).unwrap();
    assert_eq!(
        order(&|c, now| c.flush_slots(now, 1)),
        refused("ERR DB must be empty to perform CLUSTER FLUSHSLOTS.")
    );
    assert!(
        world.my_line(0).ends_with("connected 0 3-5 9"),
        "{}",
        world.my_line(0)
    );
}

#[test]
fn reads_on_replicas_and_in_a_failed_cluster() {
    let mut world = World::new(6, 26);
    world.create(3);
    let get = RouteRequest {
        slot: 3,
        ..RouteRequest::default()
    };
    let set = RouteRequest { write: true, ..get };
    // A replica serves reads of its own primary's slots to clients that have sent READONLY.
    assert_eq!(error(&world, 3, get), "MOVED 3 10.0.0.0:6379");
    assert_eq!(
        route(
            &world,
            3,
            RouteRequest {
                readonly_session: true,
                ..get
            }
        ),
        Route::Local
    );
    assert_eq!(
        error(
            &world,
            3,
            RouteRequest {
                readonly_session: true,
                ..set
            }
        ),
        "MOVED 3 10.0.0.0:6379"
    );
    assert_eq!(
        route(
            &world,
            3,
            RouteRequest {
                pubsub_shard: true,
                ..get
            }
        ),
        Route::Local
    );
    // Without a majority nothing is served, or only reads.
    world.crash(1);
    world.crash(2);
    world.crash(4);
    world.crash(5);
    world.until(3 * TIMEOUT, "0 is down", |w| {
        error(w, 0, get) == "CLUSTERDOWN The cluster is down"
    });
    world.until(3 * TIMEOUT, "and knows", |w| {
        w.decided(0, &Decision::StateChanged { ok: false })
    });
    let mut settings = world.hosts[0].settings.clone();
    settings.allow_reads_when_down = true;
    world.order(0, |c, now| c.set_settings(now, settings));
    assert_eq!(route(&world, 0, get), Route::Local);
    assert_eq!(
        error(&world, 0, set),
        "CLUSTERDOWN The cluster is down and only accepts read commands"
    );
    assert_eq!(
        route(
            &world,
            0,
            RouteRequest {
                pubsub_shard: true,
                ..get
            }
        ),
        Route::Local
    );
}

#[test]
fn a_replica_sends_readers_to_its_primary_while_it_may_have_a_part_of_a_slot() {
    let mut world = World::formed(3, 21);
    world.until(10_000, "the cluster is up", World::settled);
    let read = RouteRequest {
        slot: 7,
        readonly_session: true,
        ..RouteRequest::default()
    };
    let subscribe = RouteRequest {
        pubsub_shard: true,
        ..read
    };
    let (id, moved) = (world.id(1), "MOVED 7 10.0.0.0:6379");
    for (stage, answer) in [("importing", moved), ("taken", ""), ("offered", moved)] {
        let text = alloc::format!("{stage} {id} {id} 7");
        assert!(world.order(3, |c, _| c.ledger_mut().load(text.as_bytes())));
        assert_eq!(error(&world, 3, read), answer, "{stage}");
        assert_eq!(
            route(&world, 3, RouteRequest { slot: 8, ..read }),
            Route::Local
        );
        assert_eq!(route(&world, 3, subscribe), Route::Local);
    }
}

#[test]
fn unassigned_slots_are_refused() {
    let mut world = World::new(1, 27);
    world.run(50);
    let get = RouteRequest {
        slot: 3,
        ..RouteRequest::default()
    };
    assert_eq!(error(&world, 0, get), "CLUSTERDOWN Hash slot not served");
}

#[test]
fn redirections_use_the_preferred_endpoint() {
    let mut world = World::new(2, 28);
    for host in 0..2 {
        world.hosts[host].settings.announce_hostname = alloc::format!("node-{host}.example.com");
        let settings = world.hosts[host].settings.clone();
        world.order(host, |c, now| c.set_settings(now, settings));
    }
    world.create(2);
    let get = RouteRequest {
        slot: 3,
        ..RouteRequest::default()
    };
    for (endpoint, text) in [
        (EndpointType::Hostname, "MOVED 3 node-0.example.com:6379"),
        (EndpointType::Unknown, "MOVED 3 :6379"),
        (EndpointType::Ip, "MOVED 3 10.0.0.0:6379"),
    ] {
        let mut settings = world.hosts[1].settings.clone();
        settings.preferred_endpoint = endpoint;
        world.order(1, |c, now| c.set_settings(now, settings));
        assert_eq!(error(&world, 1, get), text);
    }
    assert!(
        world
            .c(1)
            .nodes_text(Default::default())
            .contains(" 10.0.0.0:6379@16379,node-0.example.com master ")
    );
}

#[test]
fn keys_in_unowned_slots_claim_them_at_startup() {
    let mut world = World::new(2, 29);
    world.create(2);
    let zero = world.id(0);
    world.order(1, |c, now| c.reconcile(now, &[3, 9000]));
    assert!(world.logged(1, "I have keys for slot 3, but the slot is assigned to another node. Setting it to importing state."));
    assert!(world.my_line(1).ends_with(&alloc::format!("[3-<-{zero}]")));
}

/// The epochs of a new cluster are still being sorted out when it begins to serve.
#[test]
fn a_slot_taken_with_a_new_epoch_stays_if_its_owner_takes_one_too() {
    let mut world = World::new(3, 5);
    world.create(3);
    let one = world.id(1);
    world.order(1, |c, now| c.bump_config_epoch(now));
    world.run(TIMEOUT);
    assert!(world.order(0, |c, now| c.bump_config_epoch(now)).0);
    world
        .order(1, |c, now| c.set_slot_node(now, 7, one.as_bytes(), 0))
        .unwrap();
    world.run(4 * TIMEOUT);
    assert!((0..3).all(|host| world.owner(host, 7) == Some(1)));
}

#[test]
fn a_primary_deletes_the_keys_of_a_slot_that_another_shard_has_taken() {
    let mut world = World::new(3, 21);
    world.create(3);
    world.run(TIMEOUT);
    let taker = world.id(1);
    world.order(1, |c, now| {
        c.bump_config_epoch(now);
        c.set_slot_node(now, 7, taker.as_bytes(), 0)
            .expect("an order");
    });
    world.until(TIMEOUT, "its owner knows", |w| w.owner(0, 7) == Some(1));
    assert!(world.decided(0, &Decision::DeleteSlotKeys { slots: [7].into() }));
}

#[test]
fn a_new_replica_is_known_to_all_at_once() {
    let mut world = World::new(6, 5);
    world.create(3);
    let (replica, primary) = (world.id(3), world.id(1));
    world
        .order(3, |c, now| c.replicate(now, primary.as_bytes(), 0))
        .unwrap();
    world.run(50);
    for host in 0..6 {
        let nodes = world.c(host).nodes();
        let follows = nodes.node(nodes.find(&replica).unwrap()).primary;
        assert_eq!(follows, nodes.find(&primary), "host {host}");
    }
}
