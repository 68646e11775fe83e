//! Compiles mimalloc with finer sizes of blocks.
//!
//! - Up to 64 bytes they are in steps of 8 instead of 16: an entry of 40 bytes would take 48. That is a setting.
//! - From 256 bytes to 4 KiB, where most cached values are, they are those of the engine's `fine_size_class`. With four sizes
//!   for each power of two, such values would waste a tenth on average, and up to a fifth. That takes [`edits`] of a copy of
//!   the sources, whose version is pinned for it.
//!
//! `libmimalloc-sys` brings the sources and a library without these changes. Cargo links a package's own library before those
//! of its dependencies, so all calls go to this one. A test in `src/allocator.rs` checks the size of blocks.

use std::path::{Path, PathBuf};
use std::{env, fs};

/// The file, a text that is in it once, and what takes its place. Sizes are in words of 8 bytes. The 16 sizes above 32 words
/// and up to 512 become 56, so the numbers of all larger ones rise by 40.
fn edits() -> [(&'static str, &'static str, String); 6] {
    let sizes = (36..=128).step_by(4);
    let sizes = sizes.chain((136..=256).step_by(8).chain((272..=512).step_by(16)));
    [
        (
            "src/heap/process.c",
            "QNULL(    40), QNULL(    48), QNULL(    56), QNULL(    64), QNULL(    80), QNULL(    96), \
             QNULL(   112), QNULL(   128), /* 24 */ \\\n    \
             QNULL(   160), QNULL(   192), QNULL(   224), QNULL(   256), QNULL(   320), QNULL(   384), \
             QNULL(   448), QNULL(   512),",
            Vec::from_iter(sizes.map(|words| format!("QNULL({words}),"))).concat(),
        ),
        (
            "src/alloc/page-queue.c",
            "    wsize--;\n",
            "if (wsize > 32 && wsize <= 128) return 8 + (wsize + 3) / 4;
             if (wsize > 128 && wsize <= 256) return 24 + (wsize + 7) / 8;
             if (wsize > 256 && wsize <= 512) return 40 + (wsize + 15) / 16;
             wsize--;\n"
                .into(),
        ),
        (
            "src/alloc/page-queue.c",
            "& 0x03)) - 3;",
            "& 0x03)) - 3 + (wsize >= 512 ? 40 : 0);".into(),
        ),
        (
            "include/mimalloc-stats.h",
            "MI_BIN_SINGLETON        (73U)",
            "MI_BIN_SINGLETON (113U)".into(),
        ),
        (
            "include/mimalloc/config.h",
            "MI_BIN_SINGLETON != 73U",
            "MI_BIN_SINGLETON != 113U".into(),
        ),
        // The number of the largest size that shares pages, 512 KiB.
        (
            "include/mimalloc/config.h",
            "MI_MAX_SINGLETON_BIN   (60)",
            "MI_MAX_SINGLETON_BIN (100)".into(),
        ),
    ]
}

fn copy_tree(from: &Path, to: &Path) -> std::io::Result<()> {
    if !from.is_dir() {
        // (Without the permissions: the sources may be read-only.)
        return fs::write(to, fs::read(from)?);
    }
    fs::create_dir_all(to)?;
    fs::read_dir(from)?.try_for_each(|entry| {
        let name = entry?.file_name();
        copy_tree(&from.join(&name), &to.join(&name))
    })
}

fn main() -> std::io::Result<()> {
    let include = env::var_os("DEP_MIMALLOC_INCLUDE_DIR")
        .expect("libmimalloc-sys says where its sources are");
    let copy = PathBuf::from(env::var_os("OUT_DIR").expect("Cargo sets it")).join("mimalloc");
    for part in ["include", "src"] {
        copy_tree(&Path::new(&include).with_file_name(part), &copy.join(part))?;
    }
    for (file, old, new) in edits() {
        let text = fs::read_to_string(copy.join(file))?.replace('\r', "");
        assert_eq!(text.matches(old).count(), 1, "mimalloc's {file}: {old}");
        fs::write(copy.join(file), text.replace(old, &new))?;
    }
    let mut build = cc::Build::new();
    if env::var_os("CARGO_FEATURE_VALGRIND").is_some() {
        build.define("MI_TRACK_VALGRIND", "1");
    }
    build
        .file(copy.join("src/static.c"))
        .include(copy.join("include"))
        .define("MI_MAX_ALIGN_SIZE", "8")
        // Blocks of up to 512 KiB share pages. Otherwise each above 80 KiB would take a multiple of 64 KiB.
        .define("MI_ENABLE_LARGE_PAGES", "1")
        // Free memory goes back to the system also where it is only a part of a huge page.
        .define("MI_DEFAULT_ALLOW_THP", "1")
        .define("MI_DEBUG", "0")
        .define("MI_STATS", "0")
        .define("MI_PROFILE", "0")
        .define("MI_NO_CXX_NEW_HANDLER", "1")
        .flag_if_supported("-ftls-model=initial-exec")
        .warnings(false)
        .compile("reprise-mimalloc");
    println!("cargo:rerun-if-changed=build.rs");
    Ok(())
}
