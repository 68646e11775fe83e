"""What other tools say of the files, what the chart renders, and the metrics that monitoring uses."""

import base64
import http.server
import json
import os
import re
import threading

import yaml
from containers import NO_SYNC_DELAY, Case, Container, Host, bridge, certificates, directory, eventually
from deployments import CHART, Spec, needs, parse, template
from image import DEPLOY, run

MONITORING = DEPLOY / "monitoring"
METRICS = {"enabled": True, "serviceMonitor": {"enabled": True}, "prometheusRule": {"enabled": True}}
ARCHITECTURES: list[Spec] = [
    {},
    {"architecture": "group"},
    {"architecture": "group", "group": {"members": 2}, "witness": {"enabled": True}, "metrics": METRICS},
    {"architecture": "replication"},
    {"architecture": "replication", "sentinel": {"enabled": True}, "metrics": METRICS},
    {"architecture": "cluster", "tls": {"enabled": True, "existingSecret": "tls"}},
]


def dashboard_queries() -> list[str]:
    panels = json.loads((MONITORING / "dashboard.json").read_text())["panels"]
    return [target["expr"] for panel in panels for target in panel.get("targets", [])]


def check_rules(groups: list[Spec]) -> None:
    run("promtool", "check", "rules", "--lint=none", directory({"rules": json.dumps({"groups": groups})}) / "rules")


class Monitoring(Case):
    def test_servers_export_every_metric(self) -> None:
        primary = Container(Host("primary"), ["--appendonly yes", "--min-replicas-to-ack 1"], NO_SYNC_DELAY).healthy()
        replica = Container(Host("replica"), ["--replicaof primary 6379"]).healthy()
        tls = ["--tls-port 6380", "--tls-cert-file /tls/tls.crt", "--tls-key-file /tls/tls.key", "--tls-auth-clients no"]
        node = Container(Host("node"), ["--cluster-enabled yes", *tls], mounts={"/tls:ro": certificates()}).healthy()
        member = Container(Host("member"), ["--group member:6379"]).healthy()
        eventually("a write", lambda: primary.client()("SET", "key", 1))
        primary.exec("reprise-cli", "NO-SUCH-COMMAND")
        exported: dict[str, set[str]] = {}
        for name, labels in re.findall(r"^(redis_\w+)(\{.*\})? ", "".join(s.metrics() for s in [primary, replica, node, member]), re.M):
            exported.setdefault(name, {"job", "instance"}).update(re.findall(r'(\w+)="', labels))
        text = (MONITORING / "dashboard.json").read_text() + (MONITORING / "alerts.yaml").read_text()
        used = re.findall(r"\b(redis_(?!mode)\w+)(\{[^}]*\})?", text)
        self.assertGreater(len(used), 50)
        for name, labels in used:
            self.assertIn(name, exported.keys())
            self.assertLessEqual(set(re.findall(r"(\w+)[=!]", labels)), exported[name], name)

    @needs("promtool")
    def test_alerts_fire(self) -> None:
        run("promtool", "check", "rules", MONITORING / "alerts.yaml")
        run("promtool", "test", "rules", DEPLOY / "tests/alerts.yaml")

    @needs("promtool")
    def test_dashboard_queries_parse(self) -> None:
        rules = [{"record": "r", "expr": query.replace("$__rate_interval", "1m")} for query in dashboard_queries()]
        check_rules([{"name": "dashboard", "rules": rules}])


class Linters(Case):
    @needs("shellcheck")
    def test_shellcheck(self) -> None:
        scripts = [path for path in (DEPLOY / "image").iterdir() if path.read_text().startswith("#!/bin/sh")]
        run("shellcheck", "--external-sources", "--check-sourced", DEPLOY / "docker-entrypoint.sh", *scripts)

    @needs("docker-compose")
    def test_compose_files(self) -> None:
        for path in (DEPLOY / "compose").glob("*.yaml"):
            command = ["docker-compose", "--file", path, "config", "--format", "json"]
            services = json.loads(run(*command, env=os.environ | {"REPRISE_PASSWORD": "a"}))["services"].values()
            self.assertEqual({port["host_ip"] for service in services for port in service["ports"]}, {"127.0.0.1"})

    @needs("kubernetes-validate")
    @needs("helm")
    def test_objects_match_the_schemas_of_kubernetes(self) -> None:
        for manifest in [(DEPLOY / "kubernetes.yaml").read_text(), *map(template, ARCHITECTURES)]:
            report = run("kubernetes-validate", "--strict", directory({"all.yaml": manifest}) / "all.yaml")
            # An object of an unknown kind only gets a warning.
            built_in = [kind for kind, _ in parse(manifest) if kind not in ["ServiceMonitor", "PrometheusRule"]]
            self.assertEqual(report.count(" passed for "), len(built_in), report)


class KubernetesApi(http.server.BaseHTTPRequestHandler):
    """As much as `helm template` needs to look up installed objects."""

    KINDS = {
        group: [{"name": f"{kind.lower()}s", "kind": kind, "namespaced": True, "verbs": ["get"]} for kind in kinds]
        for group, kinds in {"v1": ["Secret", "ConfigMap", "Service"], "apps/v1": ["StatefulSet"]}.items()
    }
    OWNED = {
        "labels": {"app.kubernetes.io/managed-by": "Helm"},
        "annotations": {"meta.helm.sh/release-name": "r", "meta.helm.sh/release-namespace": "default"},
    }
    REPLIES: dict[str, Spec] = {
        "/version": {"major": "1", "minor": "30", "gitVersion": "v1.30.0"},
        "/api": {"kind": "APIVersions", "versions": ["v1"]},
        "/apis": {"kind": "APIGroupList", "groups": [{"name": "apps", "versions": [{"groupVersion": "apps/v1", "version": "v1"}]}]},
        "/api/v1": {"kind": "APIResourceList", "groupVersion": "v1", "resources": KINDS["v1"]},
        "/apis/apps/v1": {"kind": "APIResourceList", "groupVersion": "apps/v1", "resources": KINDS["apps/v1"]},
        "/api/v1/namespaces/default/secrets/r-reprise": {
            "apiVersion": "v1",
            "kind": "Secret",
            "metadata": OWNED,
            "data": {"redis-password": base64.b64encode(b"old").decode()},
        },
    }

    def do_GET(self) -> None:
        reply = self.REPLIES.get(self.path.split("?")[0])
        self.send_response(200 if reply else 404)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(reply).encode())

    def log_message(self, format: str, *args: object) -> None:
        pass


@needs("helm")
class Chart(Case):
    def online(self) -> list[str]:
        """Starts the API, and returns the options with which helm asks it."""
        bridge()
        api = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), KubernetesApi))
        threading.Thread(target=api.serve_forever, daemon=True).start()
        self.addCleanup(api.shutdown)
        home = directory({"config": ""})
        os.environ["KUBECACHEDIR"] = str(home)
        return ["--dry-run=server", "--disable-openapi-validation", f"--kubeconfig={home}/config", f"--kube-apiserver=http://127.0.0.1:{api.server_port}"]

    def test_lint(self) -> None:
        for values in ARCHITECTURES:
            run("helm", "lint", "--strict", CHART, "--values", directory({"values": json.dumps(values)}) / "values")

    def test_wrong_values_are_refused(self) -> None:
        for values, message in [
            ({"architecture": "ring"}, "architecture"),
            ({"master": {"persistance": {}}}, "persistance"),
            ({"sentinel": {"enabled": True}}, "needs architecture=replication"),
            ({"architecture": "cluster", "cluster": {"nodes": 5}}, "cluster.nodes must be"),
            ({"architecture": "group", "group": {"members": 2}}, "at least 3, or 2 with witness"),
            ({"architecture": "group", "group": {"members": 16}}, "members"),
            ({"architecture": "group", "witness": {"enabled": True}}, "an even number"),
            ({"witness": {"enabled": True}}, "needs architecture=group"),
            ({"tls": {"enabled": True}}, "needs tls.existingSecret"),
        ]:
            self.assertRaisesRegex(AssertionError, f"(?s)Error.*{message}", template, values)

    def test_values_reach_the_pods(self) -> None:
        scheduling = {"nodeSelector": {"a": "b"}, "tolerations": [{"key": "c"}], "priorityClassName": "high"}
        replica = {"persistence": {"size": "1Gi", "storageClass": "-"}, "resources": {"limits": {"memory": "1Gi"}}}
        values = {"architecture": "replication", "replica": replica, "master": {"persistence": {"enabled": False}}}
        objects = parse(template(values | scheduling | {"image": {"registry": "example.com", "tag": "1"}}))
        master, replicas = (objects["StatefulSet", f"r-reprise-{name}"]["spec"] for name in ["master", "replicas"])
        self.assertNotIn("volumeClaimTemplates", master)
        claim, pod = replicas["volumeClaimTemplates"][0]["spec"], replicas["template"]["spec"]
        self.assertEqual((claim["resources"]["requests"]["storage"], claim["storageClassName"]), ("1Gi", ""))
        self.assertEqual({key: pod[key] for key in scheduling}, scheduling)
        self.assertEqual(pod["containers"][0]["resources"], replica["resources"])
        self.assertEqual(pod["containers"][0]["image"], "example.com/reprise:1")

    def test_values_of_a_release_from_before_groups_suffice(self) -> None:
        """`helm upgrade --reuse-values` does not add the new defaults."""
        values = {"auth": {"password": "a"}}
        self.assertEqual(template(values | {"group": None, "witness": None}), template(values))

    def test_generated_password_is_kept(self) -> None:
        def password(values: Spec, *options: str) -> bytes:
            objects = parse(template(values | {"pdb": {"create": False}}, *options))
            return base64.b64decode(objects["Secret", "r-reprise"]["data"]["redis-password"])

        self.assertEqual(len(password({})), 32)
        online = self.online()
        self.assertEqual(password({}, *online), b"old")
        self.assertEqual(password({"auth": {"password": "new"}}, *online), b"new")

    def test_values_add_to_the_safe_defaults(self) -> None:
        objects = parse(template({"commonConfiguration": "maxmemory 75%", "affinity": {"nodeAffinity": {}}}))
        self.assertEqual(objects["ConfigMap", "r-reprise"]["data"]["master.conf"].split(), ["appendonly", "yes", "maxmemory", "75%"])
        pod = objects["StatefulSet", "r-reprise-master"]["spec"]["template"]["spec"]
        self.assertEqual(sorted(pod["affinity"]), ["nodeAffinity", "podAntiAffinity"])

    def test_new_clusters_have_groups_and_upgrades_keep_what_is_installed(self) -> None:
        def data(values: Spec, *options: str) -> Spec:
            objects = parse(template(values | {"architecture": "cluster", "pdb": {"create": False}}, *options))
            return dict(objects["ConfigMap", "r-reprise"]["data"])

        def has_groups(values: Spec, *options: str) -> bool:
            return "group-shards yes" in data(values, *options)["cluster.conf"]

        without: list[Spec] = [
            {"cluster": {"groupShards": False}},
            {"persistence": {"enabled": False}},
            {"commonConfiguration": "maxmemory 1gb\nappendonly no"},
            {"extraFlags": ["--appendonly", "no"]},
            {"extraEnvVars": [{"name": "REPRISE_AOF_ENABLED", "value": "no"}]},
        ]
        self.assertEqual([values for values in [{}, *without] if has_groups(values)], [{}])
        online, path = self.online(), "/api/v1/namespaces/default/configmaps/r-reprise"
        self.addCleanup(KubernetesApi.REPLIES.pop, path)
        for installed, expected in [(without[0], False), ({}, True)]:
            KubernetesApi.REPLIES[path] = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": KubernetesApi.OWNED, "data": data(installed)}
            self.assertEqual(has_groups({}, *online), expected)
            self.assertTrue(has_groups({"cluster": {"groupShards": True}}, *online))

    @needs("promtool")
    def test_rules_are_limited_to_the_release(self) -> None:
        groups = parse(template({"metrics": METRICS}))["PrometheusRule", "r-reprise"]["spec"]["groups"]
        check_rules(groups)
        rules = yaml.safe_load((MONITORING / "alerts.yaml").read_text())["groups"][0]["rules"]
        self.assertEqual(len(groups[0]["rules"]), len(rules))
        for rule in groups[0]["rules"]:
            self.assertEqual(rule["expr"].count("{"), rule["expr"].count('{job="r-reprise-metrics",namespace="default"'))
