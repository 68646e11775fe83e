"""The first block of docs/guides/containers.md, with the runtime of these tests in Docker's place."""

import argparse
import re
import shlex

from containers import Case, Container, Host, eventually, volume
from image import DEPLOY

GUIDE = DEPLOY.parent / "docs/guides/containers.md"


def docker_arguments(command: str) -> argparse.Namespace:
    """Refuses all of Docker's commands and options that this test would not carry out."""
    docker = argparse.ArgumentParser("docker")
    commands = docker.add_subparsers(dest="command", required=True)
    build, run, execute, restart = (commands.add_parser(name) for name in ["build", "run", "exec", "restart"])
    build.add_argument("-f", dest="file", required=True)
    build.add_argument("-t", dest="image", required=True)
    build.add_argument("context", choices=["."])
    run.add_argument("-d", action="store_true", required=True)
    run.add_argument("--name", required=True)
    run.add_argument("-p", choices=["127.0.0.1:6379:6379"])
    run.add_argument("-v", dest="volumes", action="append", default=[])
    run.add_argument("image")
    execute.add_argument("name")
    restart.add_argument("name")
    for parser in [run, execute]:
        parser.add_argument("-e", dest="env", action="append", default=[])
        parser.add_argument("rest", nargs=argparse.REMAINDER)
    program, *words = shlex.split(command)
    assert program == "docker", command
    return docker.parse_args(words)


class Guide(Case):
    def test_first_block(self) -> None:
        kind, *lines = GUIDE.read_text().split("```")[1].splitlines()
        self.assertEqual(kind, "sh")
        images: set[str] = set()
        containers: dict[str, Container] = {}
        checked = 0
        for line in lines:
            until = re.fullmatch(r"until (.*); do sleep 1; done +# (.*)", line)
            args = docker_arguments(until[1] if until else line)
            match args.command:
                case "build":
                    self.assertEqual(DEPLOY.parent / args.file, DEPLOY / "Dockerfile")
                    images.add(args.image)
                case "run":
                    self.assertIn(args.image, images)
                    env = dict(setting.split("=", 1) for setting in args.env)
                    mounts = {mount.split(":")[1]: volume() for mount in args.volumes}
                    containers[args.name] = Container(Host(args.name), args.rest, env, mounts).healthy()
                case "restart":
                    containers[args.name].restart()
                case _:
                    assert until, f"this does not say what it prints: {line}"
                    printed = eventually(line, lambda: containers[args.name].exec("env", *args.env, *args.rest).stdout)
                    self.assertEqual(printed.strip(), until[2])
                    checked += 1
        self.assertGreater(checked, 0)
