"""Starts the containers of Compose files and Kubernetes manifests. A member is a Compose service or a pod."""

import abc
import base64
import json
import re
import shutil
import signal
import subprocess
import unittest
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, TypeVar

import resp
import yaml
from containers import NO_SYNC_DELAY, Container, Host, certificates, directory, volume
from image import DEPLOY, run

CHART = DEPLOY / "helm/reprise"
PASSWORD = "it's \"a\" $HOME $(POD_NAME) `id` \\n \\ # é\nsecond line "

# A part of a YAML document.
Spec = dict[str, Any]
# Kubernetes objects by kind and name.
Objects = dict[tuple[str, str], Spec]
T = TypeVar("T", bound=Callable[..., object])


def needs(tool: str) -> Callable[[T], T]:
    return unittest.skipUnless(shutil.which(tool), f"needs {tool}")


class Member(abc.ABC):
    name: str
    probes: list[list[str]]

    @abc.abstractmethod
    def create(self) -> list[Container]: ...

    def start(self) -> None:
        """With a new address, as after `docker compose down` or a deleted pod."""
        self.host = Host(self.name)
        self.containers = self.create()
        self.main = self.containers[0]

    def remove(self, how: signal.Signals = signal.SIGKILL) -> None:
        for container in self.containers:
            container.stop(how)
        self.host.remove()

    def ready(self) -> None:
        for container, probe in zip(self.containers, self.probes, strict=False):
            container.healthy(probe)

    def client(self, port: int = 6379) -> resp.Client:
        return self.main.client(PASSWORD, port, tls="REPRISE_TLS_ENABLED" in self.main.env)


M = TypeVar("M", bound=Member)


def ready(members: list[M]) -> list[M]:
    for member in members:
        member.ready()
    return members


def recreate(members: Sequence[Member], how: signal.Signals = signal.SIGKILL) -> None:
    for member in members:
        member.remove(how)
    for member in members:
        member.start()


class Service(Member):
    def __init__(self, name: str, spec: Spec, variables: dict[str, str]) -> None:
        self.name, self.spec, self.variables = name, spec, variables
        self.mounts = {mount.split(":")[1]: volume() for mount in spec["volumes"]}
        self.probes = [spec.get("healthcheck", {}).get("test", [])[1:]]
        self.start()

    def expand(self, text: str) -> str:
        return re.sub(r"\$\{(\w+)(?::-([^}]*)|:\?[^}]*)?\}", lambda m: self.variables.get(m[1], m[2]), text)

    def create(self) -> list[Container]:
        env = {name: self.expand(value) for name, value in self.spec["environment"].items()}
        return [Container(self.host, map(self.expand, self.spec.get("command", [])), NO_SYNC_DELAY | env, self.mounts)]


def compose(name: str, **variables: str) -> list[Service]:
    services = yaml.safe_load((DEPLOY / "compose" / name).read_text())["services"]
    return [Service(name, spec, variables | {"REPRISE_PASSWORD": PASSWORD}) for name, spec in services.items()]


class Pod(Member):
    def __init__(self, stateful_set: Spec, index: int, objects: Objects) -> None:
        spec = stateful_set["spec"]
        self.pod_name = f"{stateful_set['metadata']['name']}-{index}"
        self.name = f"{self.pod_name}.{spec['serviceName']}.default.svc.cluster.local"
        self.spec, self.objects = spec["template"]["spec"], objects
        self.labels = spec["template"]["metadata"]["labels"]
        self.claims = {claim["metadata"]["name"]: volume() for claim in spec.get("volumeClaimTemplates", [])}
        self.probes = [container["readinessProbe"]["exec"]["command"] for container in self.spec["containers"]]
        headless = objects["Service", spec["serviceName"]]["spec"]
        assert headless["clusterIP"] == "None" and self.is_selected(headless)
        # A host has its name from the start, and all pods start at once.
        assert spec["replicas"] == 1 or (headless["publishNotReadyAddresses"] and spec["podManagementPolicy"] == "Parallel")
        assert self.spec["securityContext"]["runAsUser"] == 999
        self.start()

    def is_selected(self, service: Spec) -> bool:
        return bool(service["selector"].items() <= self.labels.items())

    def create(self) -> list[Container]:
        volumes = {name: ("", path) for name, path in self.claims.items()}
        for spec in self.spec.get("volumes", []):
            if "configMap" in spec:
                volumes[spec["name"]] = ":ro", directory(self.objects["ConfigMap", spec["configMap"]["name"]]["data"])
            else:
                volumes[spec["name"]] = (":ro", certificates()) if "secret" in spec else ("", volume())
        return [self.container(spec, volumes) for spec in self.spec["containers"]]

    def container(self, spec: Spec, volumes: dict[str, tuple[str, Path]]) -> Container:
        assert "command" not in spec
        env: dict[str, str] = {}
        for variable in spec["env"]:
            env[variable["name"]] = self.value(variable, env)
        mounts = {mount["mountPath"] + volumes[mount["name"]][0]: volumes[mount["name"]][1] for mount in spec.get("volumeMounts", [])}
        return Container(self.host, spec["args"], NO_SYNC_DELAY | env, mounts, spec["securityContext"]["readOnlyRootFilesystem"])

    def value(self, variable: Spec, env: dict[str, str]) -> str:
        match variable:
            case {"value": text}:
                return re.sub(r"\$\((\w+)\)", lambda m: env[m[1]], text)
            case {"valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}:
                return self.pod_name
            case {"valueFrom": {"secretKeyRef": {"name": name, "key": key}}}:
                return base64.b64decode(self.objects["Secret", name]["data"][key]).decode()
        raise AssertionError(variable)

    def delete(self) -> None:
        hook = self.pre_stop()
        assert hook.returncode == 0, hook.stderr
        self.remove(signal.SIGTERM)

    def pre_stop(self) -> subprocess.CompletedProcess[str]:
        return self.main.exec(*self.spec["containers"][0]["lifecycle"]["preStop"]["exec"]["command"])


class JobPod(Pod):
    def __init__(self, job: Spec, objects: Objects) -> None:
        self.name = self.pod_name = job["metadata"]["name"]
        self.spec, self.objects = job["spec"]["template"]["spec"], objects
        self.labels, self.claims = job["spec"]["template"]["metadata"]["labels"], {}
        assert not any(self.is_selected(item["spec"]) for (kind, _), item in objects.items() if kind == "Service")
        self.start()


def before_upgrade(objects: Objects) -> str:
    """Runs the jobs that Helm runs before it changes anything. Returns their logs."""
    logs = ""
    for (kind, _), item in objects.items():
        if kind == "Job" and "pre-upgrade" in item["metadata"]["annotations"]["helm.sh/hook"]:
            pod = JobPod(item, objects)
            assert pod.main.wait() == 0, pod.main.log()
            logs += pod.main.log()
            pod.remove()
    return logs


def parse(manifest: str) -> Objects:
    return {(item["kind"], item["metadata"]["name"]): item for item in yaml.safe_load_all(manifest) if item}


def secret(name: str, key: str) -> Objects:
    return {("Secret", name): {"data": {key: base64.b64encode(PASSWORD.encode())}}}


def template(values: Spec, *options: str) -> str:
    return run("helm", "template", "r", CHART, "--namespace=default", "--values=-", *options, input=json.dumps(values))


def apply(objects: Objects, skip: int = 0) -> list[Pod]:
    """Starts the pods, except for the first `skip` of each set."""
    sets = [item for (kind, _), item in objects.items() if kind == "StatefulSet"]
    return [Pod(item, index, objects) for item in sets for index in range(skip, item["spec"]["replicas"])]


def release(values: Spec) -> Objects:
    return parse(template({"auth": {"password": PASSWORD}} | values)) | secret("mine", "key")


def install(skip: int = 0, **values: Any) -> list[Pod]:
    return apply(release(values), skip)


def upgrade(pods: list[Pod], **values: Any) -> list[Pod]:
    """As Kubernetes does it for one set: pods come or go, and then the old ones are replaced, from the last to the first."""
    objects = release(values)
    before_upgrade(objects)
    [spec] = [item["spec"] for (kind, _), item in objects.items() if kind == "StatefulSet"]
    for pod in pods[spec["replicas"] :]:
        pod.delete()
    kept, added = pods[: spec["replicas"]], ready(apply(objects, len(pods)))
    for pod in reversed(kept):
        pod.delete()
        pod.spec, pod.objects = spec["template"]["spec"], objects
        pod.start()
        pod.ready()
    return kept + added
