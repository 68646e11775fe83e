//! No module imports one of a higher layer, and siblings do not import each other.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

/// From the lowest to the highest; modules of one line are siblings.
const LAYERS: &[&[&str]] = &[
    &["value"],
    &["resp"],
    &["memcached"],
    &["acl"],
    &["config"],
    &["face"],
    &["certificates"],
    &["saver", "store"],
    &["journal", "changes"],
    &["rdb"],
    &[
        "persistence",
        "replication",
        "cluster",
        "sentinel",
        "script",
    ],
    &["client"],
    &["data"],
    &["snapshot"],
    &["registry"],
    &["exec"],
    &["command"],
    &["turn", "engine"],
];

/// What all may use, and what is there for tests alone.
const OPEN: &[&str] = &["random", "planted", "siphash"];
const TESTS: &[&str] = &["fuzz", "probe", "testing", "lib"];

fn layer(module: &str) -> Option<usize> {
    LAYERS.iter().position(|layer| layer.contains(&module))
}

/// A file's code, without comments and without the tests at its end.
fn code(path: &Path) -> String {
    let text = fs::read_to_string(path).unwrap();
    let end = text.find("#[cfg(test)]\nmod tests {");
    let code = text[..end.unwrap_or(text.len())].lines();
    let line = |line: &str| line.split("//").next().unwrap_or_default().to_owned() + "\n";
    code.map(line).collect()
}

/// The modules of the crate that the code names.
fn named(code: &str) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    for (at, path) in code.match_indices("crate::") {
        let rest = &code[at + path.len()..];
        let of_a_list = rest
            .strip_prefix('{')
            .and_then(|list| list.split('}').next());
        let names = of_a_list.map_or(vec![rest], |list| list.split(',').collect());
        for name in names {
            let name = name.trim_start();
            let end = name.find(|c: char| !c.is_alphanumeric() && c != '_');
            found.insert(name[..end.unwrap_or(name.len())].to_owned());
        }
    }
    found
}

fn visit(dir: &Path, module: &str, wrong: &mut Vec<String>) {
    for entry in fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        let stem = path.file_stem().unwrap().to_str().unwrap().to_owned();
        let module = if module.is_empty() { &stem } else { module };
        if TESTS.contains(&module) || stem == "tests" || stem.ends_with("_tests") {
            continue;
        }
        if path.is_dir() {
            visit(&path, module, wrong);
            continue;
        }
        if path.extension().is_none_or(|extension| extension != "rs") {
            continue;
        }
        let own = layer(module);
        assert!(
            own.is_some() || OPEN.contains(&module),
            "{module} is in no layer"
        );
        for other in named(&code(&path)).iter().filter(|other| *other != module) {
            let up = layer(other) >= own.or(Some(0)) && layer(other).is_some();
            if up && !(own == Some(LAYERS.len() - 1) && layer(other) == own) {
                wrong.push(format!("{} imports {other}", path.display()));
            }
        }
    }
}

#[test]
fn no_module_imports_a_higher_layer() {
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    let mut wrong = Vec::new();
    visit(&source, "", &mut wrong);
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}
