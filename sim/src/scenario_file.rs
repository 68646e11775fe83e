//! Scenario files: a whole plan in [RON](https://github.com/ron-rs/ron), with comments that say it in words.
//!
//! A seed stands for another world as soon as the generators change. A scenario file does not.

use crate::apps::AppPlan;
use crate::blunders::Blunder;
use crate::checkers::{Invariant, Violation};
use crate::client::ClientSettings;
use crate::disk::DiskSettings;
use crate::faults::{CLIENTS_BIT, Fault};
use crate::layout::Layout;
use crate::marks;
use crate::network::NetSettings;
use crate::node::Program;
use crate::plan::{ClientPlan, Durability, Kind, Plan, TimedOperation};
use crate::switches::Switches;
use crate::time::Micros;
use crate::toy::ToyBug;
use crate::workload;
use serde::{Deserialize, Deserializer, Serialize};
use std::path::{Path, PathBuf};
use std::{fs, io};

/// The folder whose scenarios `cargo test` runs.
pub const DIRECTORY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/scenarios");

/// The content of a scenario file.
#[derive(Clone, Debug, PartialEq)]
pub struct Scenario {
    /// The world. It has a planted bug if only that bug breaks the invariant.
    pub plan: Plan,
    /// The invariant that it broke when it was found.
    pub breaks: Invariant,
    /// The coverage mark that shows its fault, if no planted bug does.
    pub reaches: Option<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    breaks: String,
    planted: Option<String>,
    reaches: Option<String>,
    faults: Vec<(Micros, Fault)>,
    #[serde(default)]
    blunders: Vec<Blunder>,
    operations: Vec<TimedOperation>,
    chaos_until: Micros,
    kind: Kind,
    seed: u64,
    layout: Option<Layout>,
    nodes: Vec<Node>,
    clients: Vec<ClientSettings>,
    groups: u16,
    net: NetSettings,
    disk: DiskSettings,
    durability: Durability,
    recovery_us: u64,
    clock_slack_us: u64,
    #[serde(default)]
    plain_nodes: Vec<u16>,
    #[serde(default)]
    acl_client: bool,
    #[serde(default)]
    script_debug_client: bool,
    #[serde(default)]
    apps: Vec<AppPlan>,
    #[serde(default)]
    drops_keys: bool,
    #[serde(default)]
    unchecked: Vec<String>,
}

#[derive(Serialize, Deserialize)]
struct Node {
    clock: (i64, i64),
    runs: Runs,
}

/// A [`Program`], with its directives as lines.
#[derive(Serialize, Deserialize)]
enum Runs {
    Engine(Vec<String>),
    Sentinel(Vec<String>),
    Toy(Option<ToyBug>),
}

/// The files of [`DIRECTORY`], in order.
///
/// # Errors
/// It cannot be listed.
pub fn all() -> io::Result<Vec<PathBuf>> {
    let entries = fs::read_dir(DIRECTORY)?.map(|entry| Ok(entry?.path()));
    let mut paths = entries.collect::<io::Result<Vec<_>>>()?;
    paths.sort();
    Ok(paths)
}

/// Reads a scenario file.
///
/// # Errors
/// It cannot be read or is no scenario; the message begins with its path.
pub fn read(path: &Path) -> io::Result<Scenario> {
    let text = fs::read_to_string(path).map_err(|error| error.to_string());
    let scenario = text.and_then(|text| parse(&text));
    scenario.map_err(|error| io::Error::other(format!("{}: {error}", path.display())))
}

/// Reads the text of a scenario file.
///
/// # Errors
/// What is wrong with it.
pub fn parse(text: &str) -> Result<Scenario, String> {
    let mut file: File = ron::from_str(text).map_err(|error| error.to_string())?;
    file.check()?;
    file.blunders.sort_by_key(|blunder| blunder.at_us);
    let invariant = |name: &String| {
        Invariant::of_name(name).ok_or_else(|| format!("there is no invariant {name}"))
    };
    let breaks = invariant(&file.breaks)?;
    let client = |settings| ClientPlan {
        settings,
        ops: Vec::new(),
    };
    let mut plan = Plan {
        seed: file.seed,
        kind: file.kind,
        clocks: file.nodes.iter().map(|node| node.clock).collect(),
        programs: file
            .nodes
            .into_iter()
            .map(|node| node.runs.into())
            .collect(),
        layout: file.layout,
        durability: file.durability,
        net: file.net,
        disk: file.disk,
        clients: file.clients.into_iter().map(client).collect(),
        acl_client: file.acl_client,
        script_debug_client: file.script_debug_client,
        apps: file.apps,
        drops_keys: file.drops_keys,
        groups: file.groups,
        faults: file.faults,
        blunders: file.blunders,
        chaos_until: file.chaos_until,
        recovery_us: file.recovery_us,
        planted: file.planted.map(|name| &*name.leak()),
        clock_slack_us: file.clock_slack_us,
        plain_nodes: file.plain_nodes,
        switches: Switches {
            unchecked: file
                .unchecked
                .iter()
                .map(invariant)
                .collect::<Result<_, _>>()?,
            ..Switches::default()
        },
    };
    file.operations.sort_by_key(|op| op.at_us);
    plan.set_operations(&file.operations);
    Ok(Scenario {
        plan,
        breaks,
        reaches: file.reaches,
    })
}

impl File {
    /// Whether all nodes, clients and marks exist that it names.
    fn check(&self) -> Result<(), String> {
        let nodes = self.nodes.len();
        if !(1..=usize::from(CLIENTS_BIT)).contains(&nodes) {
            return Err(format!("a world has 1 to {CLIENTS_BIT} nodes"));
        }
        if let Some(mark) = self.reaches.as_ref().filter(|mark| !marks::exists(mark)) {
            return Err(format!("there is no mark {mark}"));
        }
        if self.clients.is_empty() && self.kind != Kind::FullLoad {
            return Err("a world needs a client, for its audit".into());
        }
        let fits = |layout: &Layout| {
            usize::from(layout.nodes()) == nodes
                && layout.replicas_of.iter().all(|of| *of < layout.primaries)
        };
        if !self.layout.as_ref().is_none_or(fits) {
            return Err(format!("the layout does not fit the {nodes} nodes"));
        }
        for (_, fault) in &self.faults {
            if let Some(node) = fault
                .nodes()
                .into_iter()
                .find(|node| usize::from(*node) >= nodes)
            {
                return Err(format!("there is no node {node}: {fault}"));
            }
        }
        let mut receivers = self.blunders.iter().map(|blunder| blunder.node);
        if let Some(node) = receivers.find(|node| usize::from(*node) >= nodes) {
            return Err(format!("there is no node {node} for a blunder"));
        }
        match self
            .operations
            .iter()
            .find(|op| usize::from(op.client) >= self.clients.len())
        {
            Some(op) => Err(format!("there is no client {}", op.client)),
            None => Ok(()),
        }
    }
}

/// The text of the file for a plan that causes this violation.
pub fn write(plan: &Plan, violation: &Violation) -> String {
    let faults = (plan.faults.iter()).map(|fault| format!("// {}\n{}", fault.1, one_line(fault)));
    let operations = plan.operations().into_iter().map(|op| {
        let commands = workload::commands(&op.after(0), op.client, 0);
        let commands: Vec<Vec<u8>> = commands.iter().map(|argv| argv.join(&b' ')).collect();
        match op.act {
            workload::Act::Audit | workload::Act::Garbage => one_line(&op),
            _ => format!(
                "// {}\n{}",
                commands.join(&b"; "[..]).escape_ascii(),
                one_line(&op)
            ),
        }
    });
    let nodes = (plan.programs.iter().zip(&plan.clocks)).map(|(program, &clock)| {
        one_line(&Node {
            clock,
            runs: program.into(),
        })
    });
    let unchecked = plan.switches.unchecked.iter().map(|one| one.name());
    let fields = [
        ("breaks", one_line(&violation.invariant.name())),
        ("planted", one_line(&plan.planted)),
        ("reaches", "None".into()),
        ("faults", list(faults)),
        ("blunders", list(plan.blunders.iter().map(one_line))),
        ("operations", list(operations)),
        ("apps", list(plan.apps.iter().map(one_line))),
        ("chaos_until", one_line(&plan.chaos_until)),
        ("kind", one_line(&plan.kind)),
        ("seed", one_line(&plan.seed)),
        ("layout", one_line(&plan.layout)),
        ("nodes", list(nodes)),
        (
            "clients",
            list(plan.clients.iter().map(|client| one_line(&client.settings))),
        ),
        ("groups", one_line(&plan.groups)),
        ("net", one_line(&plan.net)),
        ("disk", one_line(&plan.disk)),
        ("durability", one_line(&plan.durability)),
        ("recovery_us", one_line(&plan.recovery_us)),
        ("clock_slack_us", one_line(&plan.clock_slack_us)),
        ("drops_keys", one_line(&plan.drops_keys)),
        ("plain_nodes", one_line(&plan.plain_nodes)),
        ("acl_client", one_line(&plan.acl_client)),
        ("script_debug_client", one_line(&plan.script_debug_client)),
        ("unchecked", one_line(&Vec::from_iter(unchecked))),
    ];
    let fields = fields
        .into_iter()
        .map(|(name, value)| format!("{name}: {value}"));
    let summary = violation.to_string();
    format!(
        "// {}\n(\n{})\n",
        summary.lines().next().unwrap_or_default(),
        indented(fields)
    )
}

fn one_line(value: &impl Serialize) -> String {
    let config = ron::ser::PrettyConfig::new().depth_limit(0);
    ron::ser::to_string_pretty(value, config).expect("plain data can be written")
}

fn list(items: impl Iterator<Item = String>) -> String {
    match indented(items) {
        items if items.is_empty() => "[]".into(),
        items => format!("[\n{items}]"),
    }
}

fn indented(items: impl Iterator<Item = String>) -> String {
    items
        .map(|item| format!("    {},\n", item.replace('\n', "\n    ")))
        .collect()
}

impl From<&Program> for Runs {
    fn from(program: &Program) -> Runs {
        let lines = |directives| {
            crate::node::config_text(directives)
                .lines()
                .map(String::from)
                .collect()
        };
        match program {
            Program::Engine(directives) => Runs::Engine(lines(directives)),
            Program::Sentinel(directives) => Runs::Sentinel(lines(directives)),
            Program::Toy(bug) => Runs::Toy(*bug),
        }
    }
}

impl From<Runs> for Program {
    fn from(runs: Runs) -> Program {
        let directive = |line: String| {
            let line: &'static str = line.leak();
            let (name, value) = line.split_once(' ').unwrap_or((line, ""));
            (name, value.to_owned())
        };
        match runs {
            Runs::Engine(lines) => Program::Engine(lines.into_iter().map(directive).collect()),
            Runs::Sentinel(lines) => Program::Sentinel(lines.into_iter().map(directive).collect()),
            Runs::Toy(bug) => Program::Toy(bug),
        }
    }
}

/// Reads a text that is never freed: faults are `Copy`, and a process reads few files.
pub(crate) fn leaked<'de, D: Deserializer<'de>>(from: D) -> Result<&'static str, D::Error> {
    Ok(String::deserialize(from)?.leak())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenario;

    fn text(plan: &Plan) -> String {
        write(
            plan,
            &Violation::new(Invariant::Descent, 7, "two\nlines".into()),
        )
    }

    #[test]
    fn plans_of_all_kinds_are_read_as_they_were_written() {
        for (seed, kind) in (1..).zip(Kind::ALL) {
            let mut plan = scenario::plan(seed, kind);
            plan.planted = Some("VotesTwice");
            let (text, breaks) = (text(&plan), Invariant::Descent);
            assert!(
                parse(&text)
                    == Ok(Scenario {
                        plan,
                        breaks,
                        reaches: None
                    }),
                "{text}"
            );
        }
    }

    #[test]
    fn names_of_things_that_do_not_exist_are_refused() {
        let mut plan = scenario::plan(1, Kind::Always);
        plan.faults = vec![(1, Fault::Promote { node: 0 })];
        for (right, wrong, error) in [
            ("Promote(node: 0)", "Promote(node: 1)", "there is no node 1"),
            ("client: 0", "client: 9", "there is no client 9"),
            ("\"descent\"", "\"decent\"", "there is no invariant decent"),
            (
                "reaches: None",
                "reaches: Some(\"moth\")",
                "there is no mark moth",
            ),
            ("groups:", "gropus:", "gropus"),
        ] {
            let refusal = parse(&text(&plan).replace(right, wrong)).err();
            assert!(
                refusal.as_ref().is_some_and(|text| text.contains(error)),
                "{wrong}: {refusal:?}"
            );
        }
    }
}
