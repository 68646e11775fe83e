//! Compiles the Lua beside this file.

use std::env;

fn main() {
    let mut build = cc::Build::new();
    // Valgrind sees a use after free only in blocks that have gone back to the allocator.
    if env::var("PROFILE").is_ok_and(|profile| profile == "debug") {
        build.define("LUAI_MAXSPARE", "1024");
    }
    build
        .include("lua-5.1.5")
        .file("src/all.c")
        .define("LUA_USE_POSIX", None)
        // Nothing replaces Lua's functions at run time, so they may be inlined.
        .flag("-fvisibility=hidden")
        .warnings(false)
        // Whole, because the linker may come to `mlua` after this library.
        .link_lib_modifier("+whole-archive")
        .compile("lua5.1");
    println!("cargo:rerun-if-changed=lua-5.1.5");
    println!("cargo:rerun-if-changed=src");
}
