"""A preprocessor for mdBook: links to files outside of docs/ lead to the repository, since the site does not have them."""

import json
import posixpath
import re
import sys
import tomllib
from pathlib import Path
from typing import Any

MANIFEST = tomllib.loads((Path(__file__).resolve().parent.parent / "Cargo.toml").read_text())
REPOSITORY = MANIFEST["workspace"]["package"]["repository"]


def rewritten(text: str, page: str) -> str:
    def link(found: re.Match[str]) -> str:
        target = posixpath.normpath(posixpath.join("docs", posixpath.dirname(page), found[1]))
        return found[0] if target.startswith("docs/") else f"]({REPOSITORY}/blob/HEAD/{target})"

    return re.sub(r"\]\((\.\./[^)\s]+)\)", link, text)


def rewrite(items: list[Any]) -> None:
    for item in items:
        if isinstance(item, dict) and (chapter := item.get("Chapter")):
            chapter["content"] = rewritten(chapter["content"], chapter["path"])
            rewrite(chapter["sub_items"])


# mdBook first asks, with arguments, whether a renderer is supported.
if len(sys.argv) == 1:
    _, book = json.load(sys.stdin)
    rewrite(book["items"])
    json.dump(book, sys.stdout)
