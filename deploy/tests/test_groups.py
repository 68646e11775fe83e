"""Groups: in the image, the Compose file, the chart and the Debian package."""

import re
import shlex
import signal
import socket
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any, TypeVar

import resp
from containers import WAIT_SECONDS, Case, Container, Host, directory, eventually, volume
from deployments import Member, Spec, before_upgrade, compose, install, needs, ready, recreate, release, upgrade
from image import DEPLOY

# No member is taken for absent because the machine is slow.
TIMEOUT = "3000"
CHART: Spec = {"architecture": "group", "configuration": f"group-timeout {TIMEOUT}"}
READY = ["reprise-healthcheck", "ready"]
M = TypeVar("M", bound=Member)


def healths(client: resp.Client) -> dict[str, str]:
    """By address."""
    members: Any = client.pairs("GROUP", "STATUS")["members"]
    return {member[1]: member[member.index("health") + 1] for member in members}


def leader(members: Sequence[M]) -> M:
    def look() -> M | None:
        return next((member for member in members if member.client().info()["group_state"] == "leader"), None)

    return eventually("a leader", look)


def whole(members: Sequence[M]) -> M:
    """Waits until the group has these members and no others, and all are well. Returns its leader."""
    expected = {f"{member.name}:6379": "ok" for member in members}
    eventually("the group is whole", lambda: all(healths(member.client()) == expected for member in members))
    return leader(members)


def write(members: Sequence[Member], key: str) -> None:
    """Through each of them."""
    for index, member in enumerate(members):
        eventually(f"a write through {member.name}", lambda: member.client()("SET", f"{key}{index}", "kept"))


def assert_kept(members: Sequence[Member], *keys: str) -> None:
    for member in members:
        values = eventually(f"{member.name} answers", lambda: member.client()("MGET", *(f"{key}0" for key in keys)))
        assert values == ["kept"] * len(keys), values


def gauges(server: Container) -> dict[str, str]:
    return dict(re.findall(r"^redis_(?:replication_group_)?(\w+)\S* (\S+)$", server.metrics(), re.M))


class GroupInImage(Case):
    def test_member_without_a_leader_is_healthy_but_not_ready(self) -> None:
        env = {"REPRISE_GROUP_MEMBERS": "alone,missing:7000", "REPRISE_GROUP_COMMAND_TIMEOUT": "1234", "REDIS_MASTER_SET": "cache"}
        member = Container(Host("alone"), ["--replica-serve-stale-data no"], env).healthy()
        self.assertEqual(member.exec("reprise-healthcheck", "live").returncode, 0)
        eventually("it says why", lambda: "missing:7000 does not answer" in member.exec(*READY).stderr)
        self.assertEqual(member.exec(*READY).returncode, 1)
        expected = {"group": "alone:6379 missing:7000", "group-name": "cache", "group-command-timeout": "1234", "appendfsync": "always"}
        self.assertEqual({name: member.client().config(name) for name in expected}, expected)
        self.assertLessEqual({"has_leader": "0", "is_leader": "0", "absent_members": "2"}.items(), gauges(member).items())
        self.assertNotRegex(member.log(), "WARNING.*(appendfsync|loopback)")

    def test_server_with_a_snapshot_becomes_a_member(self) -> None:
        first = Container(Host("first")).healthy()
        first.client()("SET", "key", "kept")
        first.client()("CONFIG", "REWRITE")
        env = {"REPRISE_GROUP_MEMBERS": "first second", "REPRISE_GROUP_TIMEOUT": TIMEOUT}
        second = Container(Host("second"), env=env)
        for member in [first.restart(**env), second]:
            member.healthy(READY)
        self.assertEqual(eventually("a read", lambda: second.client()("MGET", "key")), ["kept"])
        self.assertEqual(first.client().config("appendfsync"), "always")

    def test_directives_of_a_single_server_are_reported(self) -> None:
        files = directory({"redis.conf": "bind 127.0.0.1\nappendfsync everysec\n"})
        member = Container(Host("old"), ["/etc/redis/redis.conf"], {"REPRISE_GROUP_MEMBERS": "old other"}, {"/etc/redis:ro": files})
        member.healthy()
        self.assertIn("listens on loopback only", member.log())
        self.assertIn("'appendfsync' is not 'always'", member.log())
        local = Container(Host("local"), ["--bind 127.0.0.1"], {"REPRISE_GROUP_MEMBERS": "localhost 127.0.0.1:7000"}).healthy()
        self.assertNotIn("loopback", local.log())


class ComposeGroup(Case):
    def test_failover(self) -> None:
        members = ready(compose("group.yaml", GROUP_TIMEOUT=TIMEOUT))
        old = whole(members)
        write(members, "before")
        old.remove()
        write([member for member in members if member != old], "after")
        old.start()

        old = whole(members)
        old.remove(signal.SIGTERM)
        self.assertIn("Handing the group over", old.main.log())
        old.start()
        whole(members)
        recreate(members)
        whole(members)
        assert_kept(members, "before", "after")


@needs("helm")
class ChartGroup(Case):
    def test_update_with_tls(self) -> None:
        values: Spec = CHART | {"tls": {"enabled": True, "existingSecret": "certificates"}, "group": {"name": "cache"}}
        pods = ready(install(**values))
        old = whole(pods)
        write(pods, "key")
        self.assertRaisesRegex(resp.Error, "NOAUTH", old.main.client(tls=True), "PING")
        for pod in pods:
            self.assertEqual(pod.client()("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "cache"), [old.name, "6379"])
        self.assertEqual(old.pre_stop().returncode, 0)
        self.assertNotEqual(leader(pods), old)

        pods = upgrade(pods, **values, commonConfiguration="timeout 99")
        whole(pods)
        assert_kept(pods, "key")
        self.assertEqual({(pod.client().config("timeout"), pod.client().config("appendfsync")) for pod in pods}, {("99", "always")})


@needs("helm")
class ChartGroupWithWitness(Case):
    def test_two_members_lose_one(self) -> None:
        pods = ready(install(**CHART, group={"members": 2}, witness={"enabled": True}, metrics={"enabled": True}))
        *members, witness = pods
        objects = witness.objects
        self.assertEqual([pod for pod in pods if pod.is_selected(objects["Service", "r-reprise"]["spec"])], members)
        budget = {"selector": objects["PodDisruptionBudget", "r-reprise"]["spec"]["selector"]["matchLabels"]}
        self.assertTrue(all(pod.is_selected(budget) for pod in pods))
        old = whole(pods)
        write(members, "key")
        for pod in pods:
            expected = {"has_leader": "1", "is_leader": str(int(pod == old)), "spare_members": "1", "absent_members": "0"}
            eventually("it has heard that all have caught up", lambda: expected.items() <= gauges(pod.main).items())
        self.assertNotIn("master_link_up", gauges(witness.main))
        # Its clients see the group's keys, but it has none.
        self.assertIn("db0", witness.client().info())
        keys = [re.findall(r'_db_keys{db="db0"} [1-9]', pod.main.metrics()) for pod in (old, witness)]
        self.assertEqual([len(lines) for lines in keys], [1, 0])

        old.remove()
        assert_kept([member for member in members if member != old], "key")
        # The group now depends on one server, and not on the witness.
        self.assertEqual(witness.pre_stop().stderr, "")
        old.start()

        old = whole(pods)
        witness.remove()
        eventually("it is missed", lambda: old.client().info()["group_absent_members"] == "1")
        with ThreadPoolExecutor() as pool:
            stopping = pool.submit(old.pre_stop)
            eventually("it waits", lambda: "sleep 0.5" in old.main.exec("ps", "-o", "args").stdout)
            self.assertEqual(leader(members), old)
            witness.start()
            self.assertEqual(stopping.result().returncode, 0)
        self.assertIn("waiting: for the absent members", stopping.result().stderr)
        self.assertNotEqual(whole(pods), old)


@needs("helm")
class ChartGroupChangesSize(Case):
    def test_grows_and_shrinks(self) -> None:
        pods = ready(install(**CHART))
        whole(pods)
        write(pods, "three")
        pods = upgrade(pods, **CHART, group={"members": 5})
        if whole(pods) != pods[4]:
            eventually("the last pod leads", lambda: leader(pods).client()("GROUP", "HANDOVER", f"{pods[4].name}:6379"))
        write(pods, "five")
        self.assertEqual(pods[0].client().info()["group_quorum"], "3")

        before_upgrade(release(CHART))
        eventually("a removed pod gets no clients", lambda: pods[4].main.exec(*READY).returncode == 1)
        pods = upgrade(pods, **CHART)
        whole(pods).remove()
        assert_kept([pod for pod in pods if pod.main.pid()], "three", "five")

    def test_job_holds_up_no_update_of_a_broken_group(self) -> None:
        values: Spec = CHART | {"tls": {"enabled": True, "existingSecret": "certificates"}}
        self.assertIn("no member answers", before_upgrade(release(values)))
        pods = ready(install(**values))
        self.assertRegex(before_upgrade(release(values | {"group": {"members": 4}})), r"GROUP ADD r-reprise-member-3\S+: OK")
        self.assertRegex(before_upgrade(release(values)), r"GROUP REMOVE r-reprise-member-3\S+: OK")
        whole(pods)
        for pod in pods[:2]:
            pod.remove()
        eventually("there is no leader", lambda: pods[2].client().info()["group_has_leader"] == "0")
        self.assertEqual(before_upgrade(release(values)), "")


class DebianGroup(Case):
    """The unit's command with the package's configuration, and this test in the place of systemd."""

    def start(self, name: str) -> Container:
        text = (DEPLOY / "packages/debian/reprise.conf").read_text()
        text = re.sub(r"^# (group |bind |requirepass the-same)", r"\1", text, flags=re.M) + f"group-timeout {TIMEOUT}\n"
        [command] = re.findall(r"^ExecStart=(.*)", (DEPLOY / "reprise-server.service").read_text(), re.M)
        run = volume()
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
            systemd.settimeout(WAIT_SECONDS)
            systemd.bind(str(run / "notify"))
            (run / "notify").chmod(0o666)
            mounts = {"/etc/reprise": volume({"reprise.conf": text}), "/var/lib/reprise": volume(), "/run": run}
            without_image = ["env", "-i", "PATH=/usr/local/bin", "NOTIFY_SOCKET=/run/notify"]
            server = Container(Host(name), [*without_image, *shlex.split(command)], mounts=mounts)
            while "READY=1" not in (message := systemd.recv(4096).decode()):
                pass
        self.assertEqual(message, "STATUS=Ready to accept connections\nREADY=1\n")
        return server

    def test_unit_starts_alone_and_hands_over(self) -> None:
        # Each is ready before the next one exists.
        servers = {server: server.client("the-same-on-all-members") for server in map(self.start, ["db1", "db2", "db3"])}
        eventually("the group is whole", lambda: all(set(healths(client).values()) == {"ok"} for client in servers.values()))
        old = next(server for server, client in servers.items() if client.info()["group_state"] == "leader")
        eventually("a write", lambda: servers[old]("SET", "key", "kept"))
        self.assertEqual(servers[old].config("appendfsync"), "always")
        self.assertNotRegex(old.log(), "WARNING.*(appendfsync|loopback)")
        self.assertEqual(old.stop(signal.SIGTERM), 0)
        self.assertIn("Handing the group over", old.log())
        del servers[old]
        for client in servers.values():
            self.assertEqual(eventually("a read", lambda: client("MGET", "key")), ["kept"])
