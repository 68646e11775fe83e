"""Builds the image's files by following the last stage of the Dockerfile, on the machine's busybox."""

import functools
import json
import os
import re
import shutil
import subprocess
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

DEPLOY = Path(__file__).resolve().parent.parent
SCRATCH = Path(os.environ["DEPLOY_SCRATCH"])
PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"


@dataclass
class Image:
    root: Path
    env: dict[str, str] = field(default_factory=lambda: {"PATH": PATH})
    user: str = "0:0"
    workdir: str = "/"
    entrypoint: list[str] = field(default_factory=list)
    healthcheck: list[str] = field(default_factory=list)


def run(*command: object, **options: Any) -> str:
    done = subprocess.run(list(map(str, command)), capture_output=True, text=True, **options)
    assert done.returncode == 0, f"{command}:\n{done.stdout}{done.stderr}"
    return str(done.stdout)


def copy(source: str | Path, root: Path, target: str) -> None:
    path = root / target.lstrip("/")
    path.parent.mkdir(parents=True, exist_ok=True)
    (shutil.copytree if Path(source).is_dir() else shutil.copy)(source, path)


def copy_program(source: str, root: Path, target: str) -> None:
    """The image's binaries are static. Those of a test may need libraries."""
    copy(source, root, target)
    libraries = subprocess.run(["ldd", source], capture_output=True, text=True).stdout
    for library in re.findall(r"(/\S+) \(0x", libraries):
        copy(library, root, library)


def busybox_base(root: Path) -> None:
    copy_program(str(shutil.which("busybox")), root, "/bin/busybox")
    for applet in set(run("busybox", "--list").split()) - {"busybox"}:
        os.link(root / "bin/busybox", root / "bin" / applet)
    for name in ["etc", "tmp", "proc", "dev"]:
        (root / name).mkdir()
    (root / "tmp").chmod(0o1777)
    (root / "etc/passwd").write_text("root:x:0:0::/root:/bin/sh\n")


@functools.cache
def build() -> Image:
    os.umask(0o022)
    image = Image(SCRATCH / "image")
    busybox_base(image.root)
    stage = (DEPLOY / "Dockerfile").read_text().rsplit("\nFROM ", 1)[1]
    assert stage.startswith("busybox:")
    for instruction, rest in re.findall(r"^([A-Z]+) (.*)", stage, re.M):
        words = rest.split()
        match instruction:
            case "COPY" if words[:2] == ["--from=build", "/licences"]:
                pass  # deploy/packages/check tests them, in the packages.
            case "COPY" if words[0] == "--from=build":
                copy_program(os.environ["DEPLOY_SERVER"], image.root, words[2])
            case "COPY":
                copy(DEPLOY.parent / words[0], image.root, words[1] + (Path(words[0]).name if words[1].endswith("/") else ""))
            case "RUN":
                run("chroot", image.root, "/bin/sh", "-c", rest, env=image.env)
            case "ENV":
                image.env.update(word.split("=", 1) for word in words)
            case "USER" | "WORKDIR":
                setattr(image, instruction.lower(), rest)
            case "ENTRYPOINT" | "HEALTHCHECK":
                setattr(image, instruction.lower(), json.loads(rest[rest.index("[") :]))
            case _:
                assert instruction in ["VOLUME", "EXPOSE", "STOPSIGNAL"], instruction
    if cli := os.environ["DEPLOY_CLI"]:
        copy_program(cli, image.root, "/opt/cli")
        for link in image.root.glob("usr/local/bin/*-cli"):
            link.unlink()
            link.symlink_to("/opt/cli")
    return image
