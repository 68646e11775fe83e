//! The story of a world: it tells what happened, can be filtered, and changes nothing.

use reprise_sim::faults::Fault;
use reprise_sim::layout::Layout;
use reprise_sim::plan::{Kind, Plan};
use reprise_sim::story::{Event, Filter, Role, What, timeline};
use reprise_sim::time::SEC;
use reprise_sim::world::{self, Options};
use reprise_sim::{scenario, workload};

const EVERYTHING: Options = Options {
    story: true,
    messages: true,
    logs: true,
    as_replay: true,
};

/// A cluster that loses a primary for long enough that its replica is elected.
fn failover() -> Plan {
    let mut plan = scenario::own_plan(1, Kind::Cluster);
    plan.layout = Some(Layout {
        primaries: 3,
        replicas_of: vec![0, 1, 2],
    });
    plan.programs = vec![plan.programs[0].clone(); 6];
    assert!(!plan.programs[0].is_synchronous());
    let crash = Fault::Crash {
        node: 0,
        power: false,
        after: 0,
        for_us: 8 * SEC,
    };
    (plan.faults, plan.chaos_until) = (vec![(4 * SEC, crash)], 13 * SEC);
    plan
}

#[test]
fn a_failover_is_told_in_order_and_the_telling_changes_nothing() {
    let plan = failover();
    let told = world::run(&plan, EVERYTHING);
    assert_eq!(world::run_again(&plan, &told), None);
    let mut lines = told.story.iter().map(Event::to_string);
    for part in [
        "n0 is a primary of slots 0-5460 in epoch 1",
        "fault: n0 is killed and is down for 8.00 s",
        "n0 is down",
        "FAIL of n0",
        ": VOTE in epoch",
        "is a primary of slots 0-5460 in epoch",
        "n0 is a replica of n",
        "phase Over",
    ] {
        assert!(lines.any(|line| line.contains(part)), "{part}");
    }
}

#[test]
fn filters_select_operations_and_keep_what_explains_them() {
    let story = world::run(&failover(), EVERYTHING).story;
    let operations = |filter: &Filter| {
        let selected = story.iter().filter(|event| filter.admits(event));
        let ops = selected.filter_map(|event| match &event.what {
            What::Operation(op) => Some(op),
            _ => None,
        });
        ops.collect::<Vec<_>>()
    };
    let has_crash = |filter: &Filter| {
        let is_crash = |event: &Event| matches!(&event.what, What::State(0, state) if state.role == Role::Down);
        story
            .iter()
            .any(|event| filter.admits(event) && is_crash(event))
    };
    let all = operations(&Filter::default());
    let op = all
        .iter()
        .find(|op| op.conn.is_some() && op.node == 1)
        .expect("n1 is asked");
    let key = op
        .keys()
        .first()
        .map(|key| String::from_utf8_lossy(key).into_owned());
    let filters = [
        Filter {
            nodes: vec![1],
            ..Filter::default()
        },
        Filter {
            key,
            ..Filter::default()
        },
        Filter {
            slot: Some(workload::slot(op.group)),
            ..Filter::default()
        },
        Filter {
            connection: op.conn,
            ..Filter::default()
        },
    ];
    for filter in &filters {
        let some = operations(filter);
        assert!(some.len() < all.len(), "{filter:?}");
        assert!(
            some.iter().any(|other| std::ptr::eq(*other, *op)),
            "{filter:?}"
        );
        assert_eq!(has_crash(filter), filter.nodes.is_empty(), "{filter:?}");
    }
}

#[test]
fn the_page_has_a_lane_for_each_node_and_a_band_for_the_fault() {
    let plan = failover();
    let outcome = world::run(&plan, EVERYTHING);
    let page = timeline(&plan, &outcome.story);
    assert_eq!(page.lanes.len(), 6);
    let bands: Vec<_> = page
        .bands
        .iter()
        .map(|band| (band.from_us, band.until_us, &band.lanes[..]))
        .collect();
    assert_eq!(bands, [(4 * SEC, 12 * SEC, &[0][..])]);
    assert!(
        page.lanes[3]
            .states
            .iter()
            .any(|state| state.epoch > Some(3))
    );
    assert!(
        page.arrows
            .iter()
            .any(|arrow| arrow.kind == "VOTE" && arrow.to == 3 && arrow.received_us < 12 * SEC)
    );
    assert_eq!(page.operations.len(), outcome.fates.iter().sum::<usize>());
    page.write_html(std::io::sink())
        .expect("every index names a lane");
}
