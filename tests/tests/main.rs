//! The black-box tests. They are one program, which is compiled and linked once: `cargo test -p reprise-tests tls::` runs
//! a module.

mod access;
mod aggregations;
mod certificates;
mod clients;
mod cluster;
mod cluster_cli;
mod compare;
mod config_files;
mod configure;
mod demo;
mod exchange;
mod forward;
mod full_sync;
mod group;
mod group_forward;
mod limited_user;
mod limits;
mod memcached;
mod memory_limit;
mod migrate;
mod moving;
mod newest_peers;
mod operate;
mod own_files;
mod peer_streams;
mod persistence;
mod protocol;
mod record;
mod released;
mod replication;
mod resharding;
mod search;
mod sentinel;
mod sentinel_commands;
mod server;
mod threads;
mod time_series;
mod tls;
mod twemproxy;
mod undo;
mod upkeep;

use std::fs;
use std::path::{Path, PathBuf};

/// Cargo does not look for files here: one that no `mod` names would never run.
#[test]
fn each_file_is_a_module() {
    for source in sources().iter().filter(|path| !path.ends_with("main.rs")) {
        let module = match source.ends_with("mod.rs") {
            true => source.parent().unwrap().to_owned(),
            false => source.with_extension(""),
        };
        let folder = module.parent().unwrap();
        let parents = [
            folder.join("main.rs"),
            folder.join("mod.rs"),
            folder.with_extension("rs"),
        ];
        let parent = parents
            .iter()
            .find_map(|path| fs::read_to_string(path).ok());
        let line = format!("mod {};", module.file_name().unwrap().display());
        assert!(
            parent.unwrap().lines().any(|found| found == line),
            "no `{line}` for {source:?}"
        );
    }
}

#[test]
fn each_client_program_is_run() {
    let tests: String = sources()
        .iter()
        .map(|path| fs::read_to_string(path).unwrap())
        .collect();
    let folder = reprise_tests::clients::path("");
    for path in files(&folder) {
        let name = path.strip_prefix(&folder).unwrap().to_str().unwrap();
        let lists_libraries = name == "package.json" || name.contains("requirements");
        let is_imported = name == "search/common.py" || name.contains("__pycache__");
        assert!(
            lists_libraries || is_imported || tests.contains(&format!("{name:?}")),
            "no test runs {name}"
        );
    }
}

/// The source files of these tests.
fn sources() -> Vec<PathBuf> {
    let mut sources = files(&Path::new(env!("CARGO_MANIFEST_DIR")).join("tests"));
    sources.retain(|path| path.extension().is_some_and(|end| end == "rs"));
    assert!(!sources.is_empty());
    sources
}

/// The files in a folder and below it.
fn files(folder: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().path());
    let below = |path: PathBuf| {
        if path.is_dir() {
            files(&path)
        } else {
            vec![path]
        }
    };
    paths.flat_map(below).collect()
}
