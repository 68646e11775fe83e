//! The commands of `reprise-sim`, as a user types them.

use reprise_sim::node::Program;
use reprise_sim::plan::Kind;
use reprise_sim::toy::ToyBug;
use reprise_sim::{scenario, scenario_file, world};
use std::fs;
use std::path::Path;
use std::process::Command;

/// The exit code, and all that was printed.
fn run(line: &str, paths: &[(&str, &Path)]) -> (i32, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_reprise-sim"));
    command.args(line.split(' '));
    for (option, path) in paths {
        command.arg(option).arg(path);
    }
    let output = command.output().expect("the program runs");
    let text = String::from_utf8([output.stdout, output.stderr].concat()).expect("text");
    (output.status.code().expect("no signal"), text)
}

#[test]
fn a_swarm_counts_its_worlds_by_kind_and_names_the_marks_that_they_missed() {
    let (code, text) = run("swarm --kind toy,nosync --worlds 6 --jobs 2 --seed 1", &[]);
    assert_eq!(code, 0, "{text}");
    let missing = text.split_once("never reached: ");
    assert!(missing.is_some_and(|(_, marks)| marks.contains("vote.granted")));
    for kind in ["nosync", "toy"] {
        assert!(
            text.lines()
                .any(|line| line.split_whitespace().take(2).eq([kind, "3"])),
            "{text}"
        );
    }
}

#[test]
fn a_number_of_worlds_has_a_time_limit_only_if_one_is_given() {
    for (options, limit, is_whole) in [
        ("--worlds 40", "no time limit", true),
        ("--worlds 1000000 --seconds 0", "at most 0ns", false),
    ] {
        let (code, text) = run(
            &format!("swarm --kind toy --jobs 1 {options} --seed 1"),
            &[],
        );
        assert!(code == 0 && text.contains(limit), "{text}");
        let has_all = |line: &str| line.split_whitespace().take(2).eq(["toy", "40"]);
        assert!(!is_whole || text.lines().any(has_all), "{text}");
    }
}

#[test]
fn marks_that_are_never_reached_are_named() {
    let (code, text) = run("marks --kind toy --worlds 1 --seed 1", &[]);
    let missing = text
        .lines()
        .find(|line| line.starts_with("never reached: "));
    assert!(
        missing.is_some_and(|line| line.contains("vote.granted")),
        "{text}"
    );
    assert_eq!(code, 14);
}

#[test]
fn a_failing_scenario_is_shrunk_to_one_that_fails_and_can_be_drawn() {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR"));
    let [large, small, page] =
        ["large.ron", "small.ron", "world.html"].map(|name| folder.join(name));
    let mut plan = scenario::plan(2, Kind::Toy);
    let bug = ToyBug::DropsAnIncrement;
    plan.programs = vec![Program::Toy(Some(bug))];
    let violations = world::run(&plan, Default::default()).violations;
    fs::write(&large, scenario_file::write(&plan, &violations[0])).expect("a file");

    assert_eq!(
        run(
            "--shrink 100",
            &[("--scenario", &large), ("--save", &small)]
        )
        .0,
        11
    );
    let length = |path| fs::metadata(path).expect("it was written").len();
    assert!(length(&small) < length(&large));
    assert_eq!(
        run("--story", &[("--scenario", &small), ("--html", &page)]).0,
        11
    );
    assert!(
        fs::read_to_string(&page)
            .expect("a page")
            .contains("linearizability (D1)")
    );
}

#[test]
fn a_missing_scenario_is_named() {
    let (code, text) = run("--story", &[("--scenario", Path::new("no-such.ron"))]);
    assert!(code == 1 && text.contains("no-such.ron"), "{text}");
}

#[test]
fn switches_take_faults_out_and_unknown_names_are_refused() {
    let has_faults = |switches| {
        !run(&format!("--kind always --seed 2{switches}"), &[])
            .1
            .contains(" 0 faults,")
    };
    assert!(has_faults("") && has_faults(" --without latency"));
    assert!(!has_faults(" --only latency,pipelining"));
    let (code, text) = run("swarm --without crashes", &[]);
    assert!(code == 2 && text.contains("power-failure"), "{text}");
}
