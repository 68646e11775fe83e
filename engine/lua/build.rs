//! Compiles the Lua beside this file.

use std::fs;
use std::path::PathBuf;

const SOURCES: &str = "lua-5.1.5";

fn main() {
    let entries = fs::read_dir(SOURCES).expect("the sources are beside this file");
    let paths = entries.map(|entry| entry.expect("the sources can be listed").path());
    let mut files: Vec<PathBuf> = paths
        .filter(|path| path.extension().is_some_and(|end| end == "c"))
        .collect();
    files.sort();
    cc::Build::new()
        .include(SOURCES)
        .files(files)
        .define("LUA_USE_POSIX", None)
        .flag_if_supported("-fno-common")
        .warnings(false)
        // Whole, because the linker may come to `mlua` after this library.
        .link_lib_modifier("+whole-archive")
        .compile("lua5.1");
    println!("cargo:rerun-if-changed={SOURCES}");
}
