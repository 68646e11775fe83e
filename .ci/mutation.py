"""Builds the unit tests of a crate with many changes to its code, of which the variable CHANGE switches one on.

All changes go into one patched copy of the checkout, which is built once: each is a copy of a function's body.
"""

import json
import os
import re
import resource
import subprocess
import sys
import tomllib
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
WORK = Path(os.environ.get("CARGO_TARGET_DIR", ROOT / "target")).resolve() / "mutation"
COPY = WORK / "checkout"
CARGO = os.environ.get("CARGO", "cargo")
# The first failure ends the tests.
SWITCH = """
extern crate std;
fn change() -> usize {
    static CHANGE: std::sync::OnceLock<usize> = std::sync::OnceLock::new();
    *CHANGE.get_or_init(|| {
        let report = std::panic::take_hook();
        std::panic::set_hook(std::boxed::Box::new(move |panic| {
            report(panic);
            std::process::exit(1)
        }));
        std::env::var("CHANGE").unwrap().parse().unwrap()
    })
}
"""
# As rustfmt lays functions out.
FUNCTION = re.compile(r"^( *)(?:pub(?:\(\w+\))? )?fn (\w+)", re.MULTILINE)


@dataclass(frozen=True)
class Change:
    name: str
    file: str
    start: int
    end: int
    text: str
    # The test that must fail. Without one any may.
    case: str | None = None

    def function(self) -> tuple[str, int, int]:
        """The name of the function that it is in, and where the body of that begins and ends."""
        text = source(self.file)
        head = list(FUNCTION.finditer(text[: self.start]))[-1]
        return head[2], text.index("{\n", head.end()) + 2, text.index(f"\n{head[1]}}}", head.end())


@dataclass(frozen=True)
class Failure:
    test: str
    reason: str


def source(file: str) -> str:
    return (ROOT / file).read_text()


def table(file: str) -> dict[str, list[dict[str, str]]]:
    return tomllib.loads(source(file))


def rules(listed: list[dict[str, str]], files: list[str]) -> list[Change]:
    """Each has a name, its code (`is`), and the code `without` it."""
    changes = []
    for rule in listed:
        pattern = r"\s+".join(map(re.escape, rule["is"].split()))
        places = [(file, match) for file in files for match in re.finditer(pattern, source(file))]
        if len(places) != 1:
            sys.exit(f"the code of the rule '{rule['name']}' is in {len(places)} places")
        file, match = places[0]
        changes.append(Change(rule["name"], file, match.start(), match.end(), rule["without"], rule.get("case")))
    return changes


def mutants(crate: str, files: list[str], *options: str) -> list[Change]:
    """Those that cargo-mutants lists in functions."""
    command = ["cargo", "mutants", "--list", "--json", f"--package=reprise-{crate}", *options]
    listed = json.loads(subprocess.check_output(command + [f"--file={file}" for file in files], cwd=ROOT))

    def offset(file: str, place: dict[str, int]) -> int:
        return sum(map(len, source(file).splitlines(keepends=True)[: place["line"] - 1])) + place["column"] - 1

    changes = []
    for mutant in filter(lambda mutant: mutant["function"], listed):
        file, span = mutant["file"], mutant["span"]
        name = mutant["name"].removeprefix(f"engine/{crate}/src/")
        changes.append(Change(name, file, offset(file, span["start"]), offset(file, span["end"]), mutant["replacement"]))
    return changes


def write(file: str, content: bytes) -> None:
    """Leaves an equal file alone, so that Cargo does not build it again."""
    path = COPY / file
    if not path.exists() or path.read_bytes() != content:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content)


def patch(file: str, changes: dict[int, Change]) -> dict[int, int]:
    """Writes a file with its changes, and returns the number of the change in each line that is one."""
    text = source(file)
    inserts = []
    for number, change in changes.items():
        if change.file == file:
            _, start, end = change.function()
            body = re.sub(r"//.*|\n", " ", text[start : change.start] + change.text + text[change.end : end])
            inserts.append((start, f"if crate::change() == {number} {{ return {{ {body} }}; }}\n"))
    for start, line in sorted(inserts, reverse=True):
        text = text[:start] + line + text[start:]
    write(file, text.encode())
    matches = (re.match(r"if crate::change\(\) == (\d+)", line) for line in text.splitlines())
    return {line: int(match[1]) for line, match in enumerate(matches, 1) if match}


def build(crate: str, changes: dict[int, Change], are_mutants: bool, what: list[str] | None = None) -> str:
    """Returns the program with the crate's tests, or `what` these arguments of Cargo build. Removes the mutants that do not compile."""
    root, changed = f"engine/{crate}/src/lib.rs", {change.file for change in changes.values()}
    files = subprocess.check_output(["git", "ls-files", "-co", "--exclude-standard"], cwd=ROOT, text=True)
    for file in files.splitlines():
        if file not in [*changed, root] and (ROOT / file).is_file():
            write(file, (ROOT / file).read_bytes())
    write(root, (source(root) + SWITCH).encode())
    command = [CARGO, *(what or ["test", f"--package=reprise-{crate}", "--lib", "--no-run"])]
    command += ["--quiet", "--message-format=json", f"--target-dir={WORK / 'target'}"]
    while True:
        lines = {file: patch(file, changes) for file in changed}
        result = subprocess.run(command, cwd=COPY, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        messages = [json.loads(line) for line in result.stdout.splitlines() if line.startswith("{")]
        if result.returncode == 0:
            return str(next(message["executable"] for message in messages if message.get("executable")))
        errors = [m["message"] for m in messages if m.get("message", {}).get("level") == "error"]
        spans = [span for error in errors for span in error["spans"]]
        numbers = (lines.get(span["file_name"], {}).get(span["line_start"]) for span in spans)
        broken = {number for number in numbers if number and are_mutants}
        if not broken:
            sys.exit("".join(error["rendered"] for error in errors) or result.stdout)
        for number in broken:
            del changes[number]


def run(command: list[str], number: int, cpu_seconds: int) -> subprocess.CompletedProcess[str]:
    """Runs a program with this change."""
    return subprocess.run(
        command,
        env={**os.environ, "CHANGE": str(number), "RUST_BACKTRACE": "0"},
        preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_CPU, (cpu_seconds, cpu_seconds)),
        capture_output=True,
        text=True,
        check=False,
    )


def failure(program: str, number: int, tests: list[str], cpu_seconds: int) -> Failure | None:
    """The first of these tests that fails with this change."""
    result = run([program, "--test-threads=1", "--nocapture", *tests], number, cpu_seconds)
    if result.returncode == 0:
        return None
    reason = re.search(r"panicked at .*\n(.*)", result.stderr)
    return Failure(re.findall(r"^test (\S+) \.\.\.", result.stdout, re.MULTILINE)[-1], reason[1] if reason else "it does not end")


def excuse(change: Change, harmless: list[dict[str, str]]) -> str | None:
    """Why no test has to notice a mutant. An entry has its function, a part of its name or changed line, and the reason."""
    line = source(change.file)[: change.start].rpartition("\n")[2] + change.text
    line += source(change.file)[change.end :].partition("\n")[0]
    entries = (entry for entry in harmless if entry["in"] == change.function()[0])
    return next((entry["why"] for entry in entries if entry["code"] in f"{change.name} {line}"), None)
