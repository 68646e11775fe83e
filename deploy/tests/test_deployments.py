"""The Compose files, the manifest and each architecture of the chart, through failures and new addresses."""

import signal
from collections.abc import Sequence
from typing import TypeVar

import resp
from containers import Case, eventually
from deployments import Member, Spec, apply, compose, install, needs, parse, ready, recreate, secret
from image import DEPLOY

TLS = {"enabled": True, "existingSecret": "certificates"}
SENTINEL = {"enabled": True, "downAfterMilliseconds": 2000, "failoverTimeout": 4000}
KEYS = [f"key{n}" for n in range(20)]
Layout = dict[str, tuple[str, list[str]]]
M = TypeVar("M", bound=Member)


def settled(servers: Sequence[M]) -> M:
    """Waits until one server is the primary and the others follow it. Returns that one."""

    def look() -> M | None:
        infos = {server: server.client().info() for server in servers}
        primaries = [server for server, info in infos.items() if info["role"] == "master"]
        following = [info.get("master_host") for info in infos.values() if info.get("master_link_status") == "up"]
        return primaries[0] if len(primaries) == 1 and following == [primaries[0].name] * (len(servers) - 1) else None

    return eventually("one primary with its replicas", look)


def write(servers: Sequence[Member], key: str) -> None:
    eventually("a write", lambda: settled(servers).client()("SET", key, "kept"))
    assert_kept(servers, key)


def assert_kept(servers: Sequence[Member], key: str) -> None:
    for server in servers:
        eventually(f"{server.name} has {key}", lambda: server.client()("GET", key) == "kept")


def agreed(servers: Sequence[M], sentinels: Sequence[Member]) -> M:
    """Waits until the sentinels know each other, and name the primary. Returns that one."""

    def look() -> M | None:
        primary = settled(servers)
        views = [sentinel.client(26379).pairs("SENTINEL", "MASTER", "mymaster") for sentinel in sentinels]
        facts = {(view["ip"], view["flags"], view["num-other-sentinels"], view["num-slaves"]) for view in views}
        return primary if facts == {(primary.name, "master", "2", "2")} else None

    return eventually("the sentinels agree", look)


def assert_returns_as_replica(server: Member) -> None:
    """Looks at the first answer, before sentinels could have corrected the role."""
    assert eventually("it answers", lambda: server.client().info())["role"] == "slave"


class Single(Case):
    def check(self, server: Member) -> None:
        server.ready()
        server.client()("SET", "key", "kept")
        server.client()("CONFIG", "SET", "timeout", 77)
        server.client()("CONFIG", "REWRITE")
        self.assertIn("redis_up 1", server.main.metrics())
        self.assertRaisesRegex(resp.Error, "NOAUTH", server.main.client(), "PING")
        recreate([server], signal.SIGTERM)
        server.ready()
        self.assertEqual((server.client()("GET", "key"), server.client().config("timeout")), ("kept", "77"))

    def test_compose(self) -> None:
        self.check(*compose("single.yaml"))

    def test_manifest(self) -> None:
        self.check(*apply(parse((DEPLOY / "kubernetes.yaml").read_text()) | secret("reprise", "password")))

    @needs("helm")
    def test_chart(self) -> None:
        self.check(*install(auth={"existingSecret": "mine", "existingSecretPasswordKey": "key"}, metrics={"enabled": True}))

    @needs("helm")
    def test_chart_without_password(self) -> None:
        [pod] = ready(install(auth={"enabled": False}, extraFlags=["--maxmemory 1gb"], disableCommands=["KEYS"]))
        self.assertEqual(pod.main.client().config("maxmemory"), str(2**30))
        self.assertRaisesRegex(resp.Error, "unknown command", pod.main.client(), "KEYS", "*")
        self.assertRaises(ConnectionRefusedError, pod.main.metrics)

    @needs("helm")
    def test_chart_with_replicas(self) -> None:
        pods = ready(install(architecture="replication", replica={"replicaCount": 2, "configuration": "timeout 99"}))
        write(pods, "key")
        self.assertEqual([pod.client().config("timeout") for pod in pods], ["0", "99", "99"])
        for name, selected in [("master", pods[:1]), ("replicas", pods[1:])]:
            service = pods[0].objects["Service", f"r-reprise-{name}"]["spec"]
            self.assertEqual([pod for pod in pods if pod.is_selected(service)], selected)
        recreate(pods[:1], signal.SIGTERM)
        self.assertEqual(settled(pods), pods[0])
        assert_kept(pods, "key")


class ComposeSentinel(Case):
    def test_failover(self) -> None:
        members = ready(compose("sentinel.yaml", DOWN_AFTER_MILLISECONDS="2000", FAILOVER_TIMEOUT="4000"))
        servers, sentinels = members[:3], members[3:]
        write(servers, "before")
        old = agreed(servers, sentinels)
        old.remove()
        write([server for server in servers if server != old], "after")
        old.start()
        assert_returns_as_replica(old)
        assert_kept(servers, "after")

        agreed(servers, sentinels)
        recreate(members, signal.SIGTERM)
        agreed(servers, sentinels)
        assert_kept(servers, "before")
        assert_kept(servers, "after")


@needs("helm")
class ChartSentinel(Case):
    def test_failover_and_hand_over_with_tls(self) -> None:
        pods = ready(install(architecture="replication", sentinel=SENTINEL, tls=TLS, metrics={"enabled": True}))
        self.assertIn('redis_mode="sentinel"', pods[0].main.metrics(9122))
        write(pods, "before")
        # Back before the sentinels have noticed.
        old = agreed(pods, pods)
        recreate([old])
        assert_returns_as_replica(old)
        assert_kept(pods, "before")

        old = agreed(pods, pods)
        eventually("it hands over", lambda: old.pre_stop().returncode == 0)
        self.assertEqual(old.client().info()["role"], "slave")
        write(pods, "after")


@needs("helm")
class ChartSentinelWithoutVolumes(Case):
    def test_empty_pods_do_not_empty_the_others(self) -> None:
        pods = ready(install(architecture="replication", sentinel=SENTINEL, persistence={"enabled": False}))
        write(pods, "key")
        old = agreed(pods, pods)
        # One pod is left with the data, and with the only sentinel that remembers anything.
        recreate([old, next(pod for pod in pods if pod != old)])
        assert_returns_as_replica(old)
        agreed(pods, pods)
        assert_kept(pods, "key")


def layout(node: Member) -> Layout | None:
    """For each node: its name, its primary's name and its slots. None while one is not reached."""
    lines = [line.split() for line in node.client()("CLUSTER", "NODES").splitlines()]
    if all(words[7] == "connected" and "fail" not in words[2] for words in lines):
        return {words[0]: (words[3], words[8:]) for words in lines}
    return None


def whole(nodes: Sequence[Member]) -> Layout:
    """Waits until all nodes see the same primaries, each with one synchronised replica. Returns the layout."""

    def look() -> Layout | None:
        first, *others = map(layout, nodes)
        links = [node.client().info().get("master_link_status") for node in nodes]
        states = {node.client().info("CLUSTER", "INFO")["cluster_state"] for node in nodes}
        if not first or any(other != first for other in others) or states != {"ok"}:
            return None
        owners = sorted(name for name, (_, slots) in first.items() if slots)
        followed = sorted(primary for primary, _ in first.values() if primary != "-")
        return first if len(first) == len(nodes) == 2 * links.count("up") and owners == followed else None

    return eventually("the cluster is whole", look)


def routed(nodes: Sequence[Member], *command: str) -> object:
    """As a cluster client: follows MOVED, by host name."""
    try:
        return nodes[0].client()(*command)
    except resp.Error as error:
        if owners := [node for node in nodes if str(error).endswith(f" {node.name}:6379")]:
            return owners[0].client()(*command)
        raise


def assert_cluster_has_keys(nodes: Sequence[Member]) -> None:
    eventually("all keys", lambda: all(routed(nodes, "GET", key) == "kept" for key in KEYS))


def check_cluster(nodes: list[M]) -> None:
    ready(nodes)
    whole(nodes)
    eventually("each shard can spare a node", lambda: all(node.client().info()["group_spare_members"] == "1" for node in nodes))
    for key in KEYS:
        eventually("a write", lambda: routed(nodes, "SET", key, "kept"))
    eventually("replicas have all", lambda: in_step(nodes))

    old = next(node for node in nodes if node.client().info()["role"] == "master")
    old.remove()
    assert_cluster_has_keys([node for node in nodes if node != old])
    old.start()
    before = whole(nodes)
    assert old.client().info()["role"] == "slave"

    recreate(nodes, signal.SIGTERM)
    assert whole(nodes).keys() == before.keys()
    assert_cluster_has_keys(nodes)
    assert "the cluster is formed" not in nodes[0].main.log()


def in_step(nodes: Sequence[Member]) -> bool:
    counts = [node.client().info().get("db0", "keys=0,") for node in nodes]
    return sum(int(count.split(",")[0].removeprefix("keys=")) for count in counts) == 2 * len(KEYS)


class ComposeCluster(Case):
    def test_forms_and_survives(self) -> None:
        nodes = compose("cluster.yaml", NODE_TIMEOUT="3000")
        check_cluster(nodes)
        self.assertEqual(nodes[0].client()("MGET", *KEYS), ["kept"] * len(KEYS))


@needs("helm")
class ChartCluster(Case):
    def test_forms_and_survives_with_tls(self) -> None:
        pods = install(architecture="cluster", tls=TLS, configuration="cluster-node-timeout 3000")
        check_cluster(pods)
        primary = next(pod for pod in pods if pod.client().info()["role"] == "master")
        eventually("it hands over", lambda: primary.pre_stop().returncode == 0)
        self.assertEqual(primary.client().info()["role"], "slave")
        assert_cluster_has_keys(pods)


@needs("helm")
class ChartClusterGrows(Case):
    def test_added_pods_get_slots(self) -> None:
        values: Spec = {"architecture": "cluster", "configuration": "cluster-rebalance-rate 16384"}
        pods = ready(install(cluster={"nodes": 3, "replicas": 0}, **values))
        for key in KEYS:
            eventually("a write", lambda: routed(pods, "SET", key, "kept"))
        pods += ready(install(skip=3, cluster={"nodes": 4, "replicas": 0}, **values))
        eventually("four primaries", lambda: pods[0].client().info("CLUSTER", "INFO")["cluster_size"] == "4")
        assert_cluster_has_keys(pods)
