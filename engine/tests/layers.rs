//! The imports inside this crate go downwards, and form no large circle. Between crates Cargo sees to that.
//!
//! A module imports the modules that define what it names, by whatever `use` or re-export it gets there. It also
//! imports those whose methods it calls, where a module adds methods to a type of another one.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

/// From the lowest to the highest; parts of one line do not import each other. See [`part`].
const LAYERS: &[&[&str]] = &[
    &["face"],
    &["registry", "state"],
    &["executor"],
    &["handle"],
    &["forwarding", "memcached", "migrate"],
    &["scripting", "slot_moves"],
    &["commands"],
    &["engine"],
];

/// The features that have the executor's handle instead of the whole state.
const WITH_HANDLE: &[&str] = &["memcached", "migrate", "scripting"];

/// What is there for tests and the simulator alone.
const HARNESS: &[&str] = &["fuzz", "probe", "testing"];

/// The most modules in one circle.
const CIRCLE_MAX: usize = 5;

/// What each module imports.
type Graph = BTreeMap<String, BTreeSet<String>>;

/// The code of each module, by its path from `crate`.
#[derive(Default)]
struct Crate(BTreeMap<String, String>);

impl Crate {
    /// Adds the modules in a directory, without comments and tests.
    fn read(&mut self, dir: &Path, parent: &str) {
        for entry in fs::read_dir(dir).unwrap() {
            let path = entry.unwrap().path();
            let stem = path.file_stem().unwrap().to_str().unwrap();
            let module = match stem {
                _ if HARNESS.contains(&stem) || stem.ends_with("tests") => continue,
                "lib" | "mod" => parent.to_owned(),
                _ => format!("{parent}::{stem}"),
            };
            if path.is_dir() {
                self.read(&path, &module);
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                let text = fs::read_to_string(path).unwrap();
                let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap();
                let lines = code.lines().map(|line| line.split("//").next().unwrap());
                self.0.insert(module, Vec::from_iter(lines).join("\n"));
            }
        }
    }

    /// The module that defines what a path means in the module `at`; `at` itself if it is in another crate.
    fn resolve(&self, at: &str, path: &str) -> String {
        let (name, rest) = path.split_once("::").unwrap_or((path, ""));
        let next = match name {
            "" => return at.to_owned(),
            "crate" => name.to_owned(),
            "self" => at.to_owned(),
            "super" => parent(at).to_owned(),
            _ => format!("{at}::{name}"),
        };
        if self.0.contains_key(&next) {
            return self.resolve(&next, rest);
        }
        let statements = self.0[at].split("use ").skip(1);
        let mut used = statements.flat_map(|statement| paths(&mut { statement }));
        match used.find(|path| path.ends_with(&format!("::{name}")) && !path.starts_with(name)) {
            Some(path) => self.resolve(at, &format!("{path}::{rest}")),
            None => at.to_owned(),
        }
    }

    /// What each module imports.
    fn graph(&self) -> Graph {
        let mut graph = Graph::from_iter(self.0.keys().map(|name| (node(name), BTreeSet::new())));
        let mut add = |from: &str, to: &str| {
            if node(from) != node(to) && from != "crate" && to != "crate" {
                graph.get_mut(&node(from)).unwrap().insert(node(to));
            }
        };
        for (module, code) in &self.0 {
            let mut rest = code.as_str();
            while let Some(start) = rest.find(is_in_name) {
                rest = &rest[start..];
                for path in paths(&mut rest).iter().filter(|path| path.contains("::")) {
                    add(module, &self.resolve(module, path));
                }
            }
            for caller in self.callers_of_added_methods(module) {
                add(&caller, module);
            }
        }
        graph
    }

    /// Who may call the methods that a module adds to other modules' types.
    fn callers_of_added_methods(&self, module: &str) -> Vec<String> {
        let mut callers = Vec::new();
        for block in self.0[module].split("\nimpl ").skip(1) {
            let owner = self.resolve(module, name(&mut { block }));
            let methods = block
                .split("\n}")
                .next()
                .unwrap()
                .split("\n    pub")
                .skip(1);
            for method in methods.filter(|_| owner != module) {
                let Some(mut method) = method.strip_prefix("(super) fn ") else {
                    // It is for all who have the type.
                    let head = method.split('{').next().unwrap();
                    callers.extend(head.contains("self").then(|| owner.clone()));
                    continue;
                };
                let method = name(&mut method);
                let calls = |(other, code): &(&String, &String)| {
                    other.starts_with(parent(module))
                        && code.contains(&format!(".{method}("))
                        && !code.contains(&format!("fn {method}("))
                };
                callers.extend(self.0.iter().filter(calls).map(|(other, _)| other.clone()));
            }
        }
        callers
    }
}

fn parent(module: &str) -> &str {
    module.rsplit_once("::").unwrap().0
}

/// A module's name in the graph. The files of `engine` and the features' drivers are the methods of two types that drive
/// each other, and count as one module.
fn node(module: &str) -> String {
    let module = module.trim_start_matches("crate::");
    match part(module) {
        "engine" => "engine".to_owned(),
        _ => module.to_owned(),
    }
}

/// The part of [`LAYERS`] that a module belongs to. Inside a feature the module's name decides. A feature's other
/// modules are a part of their own if the feature is listed, and else the executor may call them.
fn part(module: &str) -> &str {
    let names = Vec::from_iter(module.split("::"));
    let is_listed = |name: &str| LAYERS.iter().any(|layer| layer.contains(&name));
    match names[..] {
        ["engine", ..] | ["features", _, "driver", ..] => "engine",
        ["executor", "state", ..] | ["features", _, "state", ..] => "state",
        ["features", _, "commands", ..] => "commands",
        ["features", _, "gate", ..] => "executor",
        ["executor", "handle", ..] => "handle",
        ["features", feature, ..] if is_listed(feature) => feature,
        ["features", ..] => "executor",
        _ => names[0],
    }
}

fn is_in_name(c: char) -> bool {
    c.is_alphanumeric() || c == '_'
}

/// Takes the name at the beginning of a text.
fn name<'a>(text: &mut &'a str) -> &'a str {
    let name;
    (name, *text) = text.split_at(text.find(|c| !is_in_name(c)).unwrap_or(text.len()));
    name
}

/// Takes the path at the beginning of a text, or the paths of a list such as `a::{b, c::d}`.
fn paths(text: &mut &str) -> Vec<String> {
    let first = name(text);
    let Some(rest) = text.strip_prefix("::") else {
        return vec![first.to_owned()];
    };
    *text = rest;
    let mut tails = Vec::new();
    if !text.starts_with('{') {
        tails = paths(text);
    }
    while rest.starts_with('{') && text.starts_with(['{', ',']) {
        *text = text[1..].trim_start();
        tails.extend(paths(text).into_iter().filter(|tail| !tail.is_empty()));
        *text = &text[text.find([',', '}']).unwrap()..];
    }
    *text = &text[usize::from(rest.starts_with('{'))..];
    let join = |tail: String| match tail.as_str() {
        "self" => first.to_owned(),
        _ => format!("{first}::{tail}"),
    };
    tails.into_iter().map(join).collect()
}

/// The imports that do not go downwards.
fn wrong_imports(graph: &Graph) -> Vec<String> {
    let layer = |node: &str| {
        let layer = LAYERS.iter().position(|layer| layer.contains(&part(node)));
        layer.unwrap_or_else(|| panic!("{node} is in no layer"))
    };
    let all = (graph.iter()).flat_map(|(from, imports)| imports.iter().map(move |to| (from, to)));
    let wrong = all.filter(|(from, to)| layer(from) <= layer(to) && part(from) != part(to));
    wrong
        .map(|(from, to)| format!("{from} imports {to}"))
        .collect()
}

/// The largest sets of modules that all import each other, directly or not.
fn circles(graph: &Graph) -> BTreeSet<Vec<&str>> {
    let reach = |start: &String| {
        let (mut found, mut todo) = (BTreeSet::new(), Vec::from_iter(&graph[start]));
        while let Some(next) = todo.pop() {
            if found.insert(next.as_str()) {
                todo.extend(&graph[next]);
            }
        }
        found
    };
    let reached = BTreeMap::from_iter(graph.keys().map(|node| (node.as_str(), reach(node))));
    let circle = |(node, all): (&&str, &BTreeSet<_>)| {
        Vec::from_iter(
            all.iter()
                .copied()
                .filter(|other| reached[other].contains(node)),
        )
    };
    (reached.iter().map(circle))
        .filter(|circle| !circle.is_empty())
        .collect()
}

/// The lines that name the whole state, except to make a handle of it in a command.
fn uses_of_whole_state(code: &str) -> Vec<&str> {
    let allowed = ["Executor::of(s.state)", "mod state", "state::"];
    let uses_it = |line: &&str| {
        let rest = (allowed.iter()).fold(line.to_string(), |rest, text| rest.replace(text, ""));
        let mut names = rest.split(|c| !is_in_name(c));
        !line.starts_with("use ") && names.any(|name| ["state", "ServerState"].contains(&name))
    };
    code.lines().filter(uses_it).collect()
}

fn source_of_engine() -> Crate {
    let mut source = Crate::default();
    source.read(&Path::new(env!("CARGO_MANIFEST_DIR")).join("src"), "crate");
    source
}

#[test]
fn no_module_imports_a_higher_layer() {
    let graph = source_of_engine().graph();
    assert!(graph["executor::execute"].contains("executor::gates"));
    assert_eq!(wrong_imports(&graph), [""; 0]);
}

#[test]
fn no_circle_of_imports_is_large() {
    let graph = source_of_engine().graph();
    for circle in circles(&graph) {
        println!("a circle: {}", circle.join(", "));
        assert!(circle.len() <= CIRCLE_MAX, "{} modules", circle.len());
    }
}

#[test]
fn features_with_a_handle_leave_the_rest_of_the_state_alone() {
    let source = source_of_engine();
    for feature in WITH_HANDLE {
        let modules = (source.0.iter()).filter(|(module, _)| part(&node(module)) == *feature);
        let code = String::from_iter(modules.map(|(_, code)| format!("{code}\n")));
        assert!(code.contains("Executor<"), "{feature}");
        assert_eq!(uses_of_whole_state(&code), [""; 0], "{feature}");
    }
    let sly = "fn f(all: &mut ServerState)\ng(s.state)\nlet x = Executor::of(s.state);";
    assert_eq!(uses_of_whole_state(sly).len(), 2);
}

#[test]
fn imports_are_found_however_they_are_written() {
    let files = [
        ("", ""),
        ("::executor", "pub use b::B;"),
        ("::executor::a", "use super::{self as up, B};"),
        (
            "::executor::b",
            "use crate::{registry::{S}, executor::{self}};\nfn f() { executor::c::g() }",
        ),
        ("::executor::c", "fn g() { s.added() }"),
        (
            "::executor::d",
            "use crate::registry::S;\nimpl S {\n    pub(super) fn added(&self) { super::a::h() }\n}",
        ),
        (
            "::commands",
            "use crate::registry::S;\nimpl S {\n    pub fn for_all(&self) {}\n}",
        ),
        ("::registry", "pub struct S;"),
    ];
    let files = files.map(|(module, code)| (format!("crate{module}"), code.to_owned()));
    let graph = Crate(files.into()).graph();
    assert_eq!(wrong_imports(&graph), ["registry imports commands"]);
    let in_exec = vec![
        "executor",
        "executor::a",
        "executor::b",
        "executor::c",
        "executor::d",
    ];
    assert_eq!(
        circles(&graph),
        [in_exec, vec!["commands", "registry"]].into()
    );
}
