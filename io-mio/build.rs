//! Compiles mimalloc with blocks in steps of 8 bytes instead of 16: an entry of 40 bytes would take 48.
//!
//! `libmimalloc-sys` brings the sources and a library without that setting, and has no feature for it. Cargo links a
//! package's own library before those of its dependencies, so all calls go to this one. A test in `src/allocator.rs`
//! checks the size of blocks.

use std::env;
use std::path::PathBuf;

fn main() {
    let include = env::var_os("DEP_MIMALLOC_INCLUDE_DIR")
        .expect("libmimalloc-sys says where its sources are");
    let include = PathBuf::from(include);
    let mut build = cc::Build::new();
    if env::var_os("CARGO_FEATURE_VALGRIND").is_some() {
        build.define("MI_TRACK_VALGRIND", "1");
    }
    build
        .file(include.with_file_name("src").join("static.c"))
        .include(&include)
        .define("MI_MAX_ALIGN_SIZE", "8")
        .define("MI_DEBUG", "0")
        .flag_if_supported("-ftls-model=initial-exec")
        .warnings(false)
        .compile("reprise-mimalloc");
    println!("cargo:rerun-if-changed=build.rs");
}
