#!/usr/bin/env python3
"""Writes every public path of a crate as a Rust file of `use` lines, from the JSON that rustdoc makes:

    cargo +nightly rustdoc -p reprise-engine --lib -- -Z unstable-options --output-format json
    tests/released/paths.py target/doc/reprise_engine.json ea066ce > tests/released/tests/paths_ea066ce.rs
"""
import json
import sys
from collections.abc import Iterator
from typing import Any

Json = dict[str, Any]

HEAD = """\
//! Every public path of `{crate}` as of `{version}`: modules, types, enum variants, functions and constants.
//! A program that names one of them goes on compiling. Written by `paths.py`.

#![allow(unused_imports, deprecated, clippy::unsafe_removed_from_name, reason = "the names only have to be there")]
"""


def paths(index: Json, item: Json, prefix: str, name: str | None = None) -> Iterator[str]:
    """The path of an item and of all public ones in it. `name` is the one that a `pub use` gives it."""
    kind, inner = next(iter(item["inner"].items()))
    if kind == "use":
        target = index.get(str(inner["id"]))
        if target is None:  # of another crate
            yield f"{prefix}::{inner['name']}"
        elif inner["is_glob"]:
            yield from children(index, target, prefix)
        else:
            yield from paths(index, target, prefix, inner["name"])
    elif kind != "impl":
        path = f"{prefix}::{name or item['name']}"
        yield path
        yield from children(index, item, path)


def children(index: Json, item: Json, path: str) -> Iterator[str]:
    """The paths of what is in a module or an enum."""
    inner = item["inner"]
    ids = inner["module"]["items"] if "module" in inner else inner.get("enum", {}).get("variants", [])
    for child in ids:
        child = index.get(str(child))
        if child and child["visibility"] in ("public", "default"):
            yield from paths(index, child, path)


def main() -> None:
    file, version = sys.argv[1:]
    with open(file) as text:
        doc = json.load(text)
    index = doc["index"]
    root = index[str(doc["root"])]
    crate = root["name"]
    print(HEAD.format(crate=crate.replace("_", "-"), version=version))
    for path in sorted(set(children(index, root, crate))):
        print(f"use {path} as _;")


if __name__ == "__main__":
    main()
