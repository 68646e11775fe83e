"""The image on its own: arguments, environment, restarts and the health check."""

import itertools
import signal
import socket
from pathlib import Path
from typing import Any

import resp
from containers import NO_SYNC_DELAY, Case, Container, Host, certificates, directory, eventually, names, publish_names, volume
from deployments import PASSWORD
from image import PATH

numbers = itertools.count()
TLS = {"ENABLED": "yes", "CERT_FILE": "/tls/tls.crt", "KEY_FILE": "/tls/tls.key", "CA_FILE": "/tls/ca.crt"}


def start(*args: str, mounts: dict[str, Path] | None = None, host: Host | None = None, read_only: bool = False, **env: str) -> Container:
    return Container(host or Host(f"host-{next(numbers)}"), args, env, mounts, read_only)


def serve(*args: str, **options: Any) -> Container:
    return start(*args, **options).healthy()


def assert_config(client: resp.Client, expected: dict[str, str]) -> None:
    found = {name: client.config(name) for name in expected}
    assert found == expected, found


class Arguments(Case):
    def test_defaults(self) -> None:
        server = serve()
        assert_config(server.client(), {"dir": "/data", "appendonly": "yes", "protected-mode": "no"})
        self.assertIn("redis_up 1", server.metrics())
        self.assertEqual(server.exec("id", "-un").stdout, "reprise\n")
        server.client()("SET", "key", "kept")
        self.assertEqual(server.stop(signal.SIGTERM), 0)
        self.assertEqual(server.restart().client()("GET", "key"), "kept")
        for family in ["reprise", "redis", "valkey"]:
            self.assertEqual(server.exec(f"{family}-check-rdb", "dump.rdb").returncode, 0)
            self.assertEqual(server.exec(f"{family}-cli", "GET", "key").stdout, "kept\n")

    def test_options_in_every_form(self) -> None:
        options = ["--maxmemory 128mb", "--save", "--requirepass", PASSWORD, "--port", "7000", "--masterauth", "--dashes"]
        for program in [[], ["redis-server"], ["/usr/local/bin/valkey-server"], ["reprise", "server"]]:
            server = serve(*program, *options)
            assert_config(server.client(PASSWORD, 7000), {"maxmemory": "134217728", "save": "", "masterauth": "--dashes"})
            self.assertIn("redis_up 1", server.metrics())

    def test_memcached(self) -> None:
        def ask(container: Container, port: int, request: bytes) -> bytes:
            with socket.create_connection((container.host.address, port), 20) as connection:
                connection.sendall(request + b"\r\nquit\r\n")
                return connection.makefile("rb").read()

        for args in [["memcached", "-m", "99"], ["-m 99"], ["--memory-limit=99"]]:
            self.assertIn(b"maxbytes 103809024", ask(serve(*args), 11211, b"stats settings"))
        for script in ["/run.sh", "/opt/bitnami/scripts/memcached/run.sh"]:
            server = serve(
                script,
                "-c77",
                MEMCACHED_PORT_NUMBER="7000",
                MEMCACHED_CACHE_SIZE="99",
                MEMCACHED_MAX_CONNECTIONS="55",
                MEMCACHED_EXTRA_FLAGS="-M -I 2m",
                MEMCACHED_USERNAME="app",
                MEMCACHED_PASSWORD="pw",
            )
            self.assertIn(b"unauthenticated", ask(server, 7000, b"get k"))
            settings = ask(server, 7000, b"set login 0 0 6\r\napp pw\r\nstats settings")
            for line in [b"maxbytes 103809024", b"maxconns 77", b"evictions off", b"item_size_max 2097152"]:
                self.assertIn(line, settings)

    def test_other_programs(self) -> None:
        for args, output in [(["echo", "hello"], "hello"), (["--version"], "Reprise"), (["redis-server", "-v"], "Reprise")]:
            container = start(*args)
            self.assertEqual(container.wait(), 0)
            self.assertIn(output, container.log())
        self.assertEqual(serve("sh", "-c", "exec redis-server --port 7001 --requirepass a").client("a", 7001)("PING"), "PONG")

    def test_servers_that_a_shell_starts_are_open_to_other_containers(self) -> None:
        for shell, program in [("sh", "redis-server"), ("/bin/bash", "redis-stack-server")]:
            self.assertEqual(serve(shell, "-c", f"exec {program} --appendonly yes").client()("PING"), "PONG")
        closed = serve("sh", "-c", "exec redis-server --protected-mode yes")
        self.assertRaisesRegex(resp.Error, "DENIED", closed.client(), "PING")

    def test_servers_that_a_shell_starts_ask_for_the_password(self) -> None:
        command = "echo 'user default on >old +@all' >redis.conf && exec redis-server redis.conf"
        server = serve("sh", "-c", command, REPRISE_PASSWORD=PASSWORD, REDIS_DISABLE_COMMANDS="KEYS")
        self.assertRaisesRegex(resp.Error, "NOAUTH", server.client(), "PING")
        assert_config(server.client(PASSWORD), {"masterauth": PASSWORD})
        self.assertRaisesRegex(resp.Error, "unknown command", server.client(PASSWORD), "KEYS", "*")
        server = serve("sh", "-c", "exec reprise server --requirepass option", REDIS_PASSWORD="variable")
        self.assertEqual(server.client("option")("PING"), "PONG")
        sentinel = serve("sh", "-c", "touch s.conf && exec redis-sentinel s.conf", REPRISE_PASSWORD="a")
        self.assertRaisesRegex(resp.Error, "NOAUTH", sentinel.client(port=26379), "PING")

    def test_an_empty_password_starts_no_open_server(self) -> None:
        for args in [[], ["redis-sentinel"], ["sh", "-c", "exec redis-server"]]:
            container = start(*args, REPRISE_PASSWORD="")
            self.assertEqual(container.wait(), 1)
            self.assertIn("REPRISE_PASSWORD is empty", container.log())
        serve("sh", "-c", "exec redis-server --requirepass a", REDIS_PASSWORD="")
        serve("sh", "-c", "exec redis-server", REDIS_PASSWORD="", ALLOW_EMPTY_PASSWORD="yes")

    def test_commands_of_other_images(self) -> None:
        mounts = {"/redis-stack.conf:ro": directory({"f": "timeout 4\n"}) / "f"}
        for program in [["/run.sh"], ["/entrypoint.sh"], ["redis-stack-server"], ["redis-server", ""]]:
            server = serve(*program, "--hz", "20", mounts=mounts, REDIS_ARGS="--requirepass it's")
            assert_config(server.client("it's"), {"timeout": "4", "hz": "20"})

    def test_variables_of_redis_stacks_modules(self) -> None:
        server = serve(REDISBLOOM_ARGS="INITIAL_SIZE 400", REDISTIMESERIES_ARGS="COMPACTION_POLICY max:1M:1h;min:2M:1h")
        assert_config(server.client(), {"bf-initial-size": "400", "ts-compaction-policy": "max:1M:1h;min:2M:1h"})
        assert_config(serve(REDISEARCH_ARGS="DEFAULT_DIALECT 2").client(), {"search-default-dialect": "2"})

    def test_variables_of_bitnamis_cluster(self) -> None:
        env = {"REDIS_NODES": "a;b;c", "REDIS_CLUSTER_ANNOUNCE_TLS_PORT": "7001", "REDIS_TLS_PORT": "7000"}
        env |= {f"REDIS_TLS_{name}": value for name, value in TLS.items()}
        server = serve(mounts={"/tls:ro": certificates()}, REDIS_PORT_NUMBER="6379", **env)
        expected = {"cluster-seeds": "a:7000 b:7000 c:7000", "cluster-announce-tls-port": "7001", "tls-port": "7000"}
        assert_config(server.client(), expected)

    def test_file_then_environment_then_options(self) -> None:
        text = "\ufefftimeout 1\r\nport 1\r\ninclude /etc/redis/more/*.conf\r\nmetrics-port 9000\r\nsave 1 1\r\n"
        files = directory({"redis.conf": text, "more/a b.conf": "databases 3\nrequirepass 'from \\'a\\' file'\n"})
        env = {"REDIS_PORT_NUMBER": "7000", "REDIS_ARGS": "--timeout 2 --maxclients 50", "REDIS_RDB_POLICY": "9#1 3#10"}
        server = serve("redis-server", "/etc/redis/redis.conf", "--timeout", "3", mounts={"/etc/redis:ro": files}, **env)
        client = server.client("from 'a' file", 7000)
        assert_config(client, {"timeout": "3", "maxclients": "50", "databases": "3", "save": "9 1 3 10"})
        self.assertIn("redis_up 1", server.metrics(9000))
        self.assertNotIn("WRONGPASS", client("INFO", "errorstats"))
        (files / "redis.conf").write_text(text + "maxmemory 1000000000\n")
        server.exec("kill", "-HUP", "1")
        eventually("it reads the file again", lambda: client.config("maxmemory") == "1000000000")

    def test_writable_file_is_rewritten_in_place(self) -> None:
        files = volume({"redis.conf": "port 7000\n", "sentinel.conf": "sentinel monitor m 127.0.0.1 1 2\n"})
        server = serve("/etc/redis/redis.conf", "--timeout", "7", mounts={"/etc/redis": files})
        server.client(port=7000)("CONFIG", "REWRITE")
        self.assertIn("timeout 7", (files / "redis.conf").read_text())
        serve("/etc/redis/sentinel.conf", "--sentinel", mounts={"/etc/redis": files})
        eventually("it saves its state", lambda: "sentinel myid" in (files / "sentinel.conf").read_text())
        server.restart(REDIS_PASSWORD=PASSWORD)
        self.assertRaisesRegex(resp.Error, "NOAUTH", server.client(port=7000), "PING")
        self.assertEqual(server.client(PASSWORD, 7000)("PING"), "PONG")

    def test_file_that_is_mounted_alone(self) -> None:
        server = serve("redis.conf", mounts={"/data": volume({"redis.conf": ""}), "/data/redis.conf": volume({"f": "timeout 4\n"}) / "f"})
        self.assertEqual(server.client()("CONFIG", "REWRITE"), "OK")

    def test_nothing_is_writable(self) -> None:
        server = serve("--save", "", mounts={"/data": directory()}, read_only=True, REDIS_PASSWORD="a")
        self.assertEqual(server.client("a")("SET", "key", 1), "OK")
        self.assertIn("may be lost", server.log())
        self.assertIn("nothing can be saved: change its owner", server.log())

    def test_two_servers_in_one_network(self) -> None:
        first = serve()
        self.assertIn("9121 is in use", serve("--port", "7000", host=first.host).log())


class Environment(Case):
    def test_passwords_stay_data(self) -> None:
        mounts = {"/run/secrets:ro": directory({"password": PASSWORD + "\n"})}
        for env in [{"REDIS_PASSWORD": PASSWORD}, {"VALKEY_PASSWORD_FILE": "/run/secrets/password"}]:
            server = serve("--set-proc-title", "no", mounts=mounts, ALLOW_EMPTY_PASSWORD="no", **env)
            self.assertEqual(server.client(PASSWORD).config("requirepass"), PASSWORD)
            self.assertNotIn("NOAUTH", server.client(PASSWORD)("INFO", "errorstats"))
            self.assertNotIn("second line", server.exec("ps", "-o", "args").stdout + server.log())
            self.assertEqual(server.exec("find", "reprise-config", "-perm", "+077").stdout, "")

    def test_settings(self) -> None:
        server = serve(
            mounts={"/acl:ro": directory({"users": "user default on >b ~* +@all\nuser app on >c\n"})},
            REDIS_ACLFILE="/acl/users",
            REDIS_AOF_ENABLED="True",
            REDIS_RDB_POLICY_DISABLED="yes",
            REDIS_DISABLE_COMMANDS="FLUSHALL,FLUSHDB",
            REPRISE_IO_THREADS="2",
            REDIS_IO_THREADS="3",
            REDIS_EXTRA_FLAGS="--availability-zone 'a $b *'\n--maxmemory-policy allkeys-lru",
            REDIS_REPLICA_PORT="tcp://10.0.0.9:6379",
        )
        client = server.client("b")
        assert_config(client, {"appendonly": "yes", "save": "", "io-threads": "2", "availability-zone": "a $b *"})
        self.assertEqual(sorted(client("ACL", "USERS")), ["app", "default"])
        self.assertRaisesRegex(resp.Error, "unknown command", client, "FLUSHDB")

    def test_one_password_for_servers_and_sentinels(self) -> None:
        primary = serve(mounts={"/acl:ro": directory({"users": "user app on >c\n"})}, REDIS_ACLFILE="/acl/users", REPRISE_PASSWORD=PASSWORD)
        self.assertRaisesRegex(resp.Error, "NOAUTH", primary.client(), "PING")
        env: dict[str, Any] = {"REPRISE_MASTER_HOST": primary.host.name, "REPRISE_PASSWORD": PASSWORD}
        closed = serve("redis-sentinel", **env)
        self.assertRaisesRegex(resp.Error, "NOAUTH", closed.client(port=26379), "PING")
        eventually("it logs in", lambda: closed.client(PASSWORD, 26379).pairs("SENTINEL", "MASTER", "mymaster")["runid"])
        opened = serve("redis-sentinel", REPRISE_SENTINEL_PASSWORD="", ALLOW_EMPTY_PASSWORD="yes", **env)
        self.assertEqual(opened.client(port=26379)("PING"), "PONG")
        replica = serve(REPRISE_SENTINEL_HOST=f"{closed.host.name} {opened.host.name}", REPRISE_PASSWORD=PASSWORD)
        self.assertEqual(replica.client(PASSWORD).info()["master_host"], primary.host.address)

    def test_paths_of_bitnami(self) -> None:
        files, data = directory({"redis.conf": "timeout 1\ndatabases 2\n", "overrides.conf": "timeout 2\n"}), volume()
        mounts = {"/bitnami/redis/data": data, "/opt/bitnami/redis/mounted-etc:ro": files}
        server = serve("/opt/bitnami/scripts/redis/run.sh", mounts=mounts, ALLOW_EMPTY_PASSWORD="yes")
        assert_config(server.client(), {"dir": "/bitnami/redis/data", "appendonly": "yes", "timeout": "2", "databases": "2"})

    def test_replica_over_tls(self) -> None:
        tls: dict[str, Any] = {f"REDIS_TLS_{name}": value for name, value in TLS.items()} | {"mounts": {"/tls:ro": certificates()}}
        primary = serve(REDIS_REPLICATION_MODE="master", REDIS_PASSWORD=PASSWORD, REDIS_TLS_PORT_NUMBER="7000", **NO_SYNC_DELAY, **tls)
        self.assertEqual(primary.client(PASSWORD, 7000, tls=True).config("port"), "0")
        env = {"REPLICATION_MODE": "replica", "PRIMARY_HOST": primary.host.name, "PRIMARY_PORT_NUMBER": "7000"}
        env |= {"PRIMARY_PASSWORD": PASSWORD, "REPLICA_IP": "outside", "REPLICA_PORT": "1234", "PORT_NUMBER": "6380"}
        options: dict[str, Any] = {f"VALKEY_{name}": value for name, value in env.items()}
        replica = start(**options, **tls)
        replica.healthy(["reprise-healthcheck", "ready"])
        self.assertEqual(replica.client(port=6380).info()["master_link_status"], "up")
        self.assertIn("ip=outside,port=1234", primary.client(PASSWORD, 7000, tls=True).info()["slave0"])

    def test_wrong_values_are_errors(self) -> None:
        host, mounts = Host("wrong"), {"/acl:ro": directory({"users": "user app on >c\n", "empty": ""})}
        for env, message in [
            ({"REDIS_PORT_NUMBER": "65536"}, "REDIS_PORT_NUMBER must be a port"),
            ({"VALKEY_AOF_ENABLED": "maybe"}, "VALKEY_AOF_ENABLED must be yes or no"),
            ({"REDIS_RDB_POLICY": "900"}, "REDIS_RDB_POLICY must be pairs"),
            ({"REDIS_IO_THREADS": "many"}, "REDIS_IO_THREADS must be a number"),
            ({"REDIS_REPLICATION_MODE": "boss"}, "REDIS_REPLICATION_MODE must be"),
            ({"REDIS_REPLICATION_MODE": "slave"}, "needs REPRISE_MASTER_HOST"),
            ({"REDIS_REPLICATION_MODE": "slave", "REDIS_MASTER_HOST": "a\nport 1"}, "REDIS_MASTER_HOST must be a host"),
            ({"REDIS_PASSWORD_FILE": "/missing"}, "REDIS_PASSWORD_FILE: cannot read"),
            ({"REDIS_PASSWORD_FILE": "/acl/empty"}, "is empty"),
            ({"ALLOW_EMPTY_PASSWORD": "no", "REDIS_ACLFILE": "/acl/users"}, "no password is set"),
            ({"ALLOW_EMPTY_PASSWORD": "no"}, "no password is set"),
            ({"REDIS_TLS_ENABLED": "yes"}, "TLS needs"),
            ({"REDIS_ARGS": "--save '"}, "REDIS_ARGS: a quote is not closed"),
            ({"REDIS_ARGS": "--no-such 1"}, "Bad directive"),
            ({"REDIS_DATA_DIR": "/etc"}, "cannot write to /etc"),
            ({"REDIS_SENTINEL_QUORUM": "two"}, "REDIS_SENTINEL_QUORUM must be a number"),
            ({"REDIS_SENTINEL_HOST": "a|b"}, "REDIS_SENTINEL_HOST must be a list of hosts"),
            ({"REDIS_NODES": "a b c", "REDIS_CLUSTER_CREATOR": "yes"}, "need 6 hosts"),
            ({"REPRISE_GROUP_MEMBERS": "a|b"}, "REPRISE_GROUP_MEMBERS must be a list of hosts"),
            ({"REPRISE_GROUP_MEMBERS": " , "}, "REPRISE_GROUP_MEMBERS names no host"),
            ({"REPRISE_GROUP_MEMBERS": "a b a"}, "a:6379 is named twice"),
            ({"REPRISE_GROUP_MEMBERS": "a", "REPRISE_GROUP_WITNESS": "maybe"}, "REPRISE_GROUP_WITNESS must be yes or no"),
            ({"REPRISE_GROUP_MEMBERS": "a", "REDIS_AOF_ENABLED": "no"}, "needs its append-only file"),
            ({"REPRISE_GROUP_MEMBERS": "a", "REDIS_REPLICATION_MODE": "master"}, "REDIS_REPLICATION_MODE cannot be set beside"),
            ({"REPRISE_GROUP_MEMBERS": "a", "REDIS_SENTINEL_HOST": "b"}, "REDIS_SENTINEL_HOST cannot be set beside"),
        ]:
            with self.subTest(env):
                container = Container(host, env=env, mounts=mounts)
                self.assertEqual(container.wait(), 1)
                self.assertIn(message, container.log())

    def test_health_check(self) -> None:
        serve("--port", "0", "--unixsocket", "/tmp/socket")
        replica = serve("--replicaof", "127.0.0.1", "1", "--bind", "127.0.0.2")
        self.assertIn("has not reached its primary", replica.exec("reprise-healthcheck", "ready").stderr)
        replica.exec("reprise-cli", "-h", "127.0.0.2", "CONFIG", "SET", "replica-serve-stale-data", "no")
        self.assertIn("MASTERDOWN", replica.exec("reprise-healthcheck").stderr)
        self.assertEqual(replica.exec("reprise-healthcheck", "live").returncode, 0)
        waiting = start(REDIS_SENTINEL_HOST="127.0.0.1")
        eventually("it waits", lambda: "waiting" in waiting.log())
        self.assertNotEqual(waiting.exec("reprise-healthcheck", "live").returncode, 0)
        self.assertEqual(waiting.stop(signal.SIGTERM), 143)


class Restarts(Case):
    def test_rewritten_settings_stay_until_they_are_given_anew(self) -> None:
        files = directory({"redis.conf": "timeout 1\nmaxclients 100\nhash-max-ziplist-entries 1\nsave 9 9\n"})
        server = serve("/etc/redis/redis.conf", mounts={"/etc/redis:ro": files}, REDIS_PASSWORD="old")
        changes = {"timeout": "2", "maxclients": "200", "hash-max-listpack-entries": "2", "save": "8 8"}
        server.client("old")("CONFIG", "SET", *itertools.chain(*changes.items()))
        server.client("old")("ACL", "SETUSER", "default", "-flushall")
        server.client("old")("ACL", "SETUSER", "app", "on", ">app")
        server.client("old")("CONFIG", "REWRITE")
        assert_config(server.restart().client("old"), changes)

        (files / "redis.conf").write_text("timeout 1\nmaxclients 300\nhash-max-ziplist-entries 3\n")
        client = server.restart(REDIS_PASSWORD=PASSWORD).client(PASSWORD)
        assert_config(client, {"timeout": "2", "maxclients": "300", "hash-max-listpack-entries": "3", "masterauth": PASSWORD})
        self.assertNotEqual(client.config("save"), "8 8")
        self.assertIn("app", client("ACL", "USERS"))
        self.assertRaisesRegex(resp.Error, "NOPERM", client, "FLUSHALL")
        self.assertRaisesRegex(resp.Error, "WRONGPASS", server.client("old"), "PING")
        client("CONFIG", "REWRITE")
        self.assertEqual(server.restart().client(PASSWORD)("PING"), "PONG")
        self.assertEqual(server.restart(REDIS_PASSWORD="", ALLOW_EMPTY_PASSWORD="yes").client()("PING"), "PONG")

    def test_password_changes_in_an_included_file(self) -> None:
        files = directory({"redis.conf": "include /etc/redis/secret\n", "secret": "requirepass old\n"})
        server = serve("/etc/redis/redis.conf", mounts={"/etc/redis:ro": files})
        server.client("old")("CONFIG", "REWRITE")
        (files / "secret").write_text('requirepass "n\\x65w \\"one\\""\n')
        self.assertEqual(server.restart().client('new "one"')("PING"), "PONG")
        self.assertRaisesRegex(resp.Error, "WRONGPASS", server.client("old"), "PING")

    def test_roles_stay(self) -> None:
        first = serve(**NO_SYNC_DELAY)
        second = serve(REDIS_REPLICATION_MODE="slave", REDIS_MASTER_HOST=first.host.name, **NO_SYNC_DELAY)
        for server, primary in [(second, ["NO", "ONE"]), (first, [second.host.name, "6379"])]:
            server.client()("REPLICAOF", *primary)
            server.client()("CONFIG", "REWRITE")
        self.assertEqual(second.restart().client().info()["role"], "master")
        self.assertEqual(first.restart().client().info()["master_host"], second.host.name)
        self.assertEqual(second.restart(REDIS_MASTER_HOST="other").client().info()["master_host"], "other")

    def test_sentinel_keeps_its_state_and_takes_changes(self) -> None:
        text = "sentinel monitor m 127.0.0.1 %d %d\nsentinel down-after-milliseconds m %d\n"
        files = directory({"s.conf": text % (1, 2, 40000)})
        sentinel = serve("redis-sentinel", "/etc/redis/s.conf", mounts={"/etc/redis:ro": files})
        client = sentinel.client(port=26379)
        name = client("SENTINEL", "MYID")
        # What a failover leaves in the file.
        client("SENTINEL", "REMOVE", "m")
        client("SENTINEL", "MONITOR", "m", "127.0.0.1", 2, 2)
        for given, expected in [((1, 3, 50000), ("2", "3", "50000")), ((3, 3, 50000), ("3", "3", "50000"))]:
            (files / "s.conf").write_text(text % given)
            sentinel.restart()
            group = client.pairs("SENTINEL", "MASTER", "m")
            self.assertEqual((group["port"], group["quorum"], group["down-after-milliseconds"]), expected)
        (files / "s.conf").write_text("sentinel monitor other 127.0.0.1 1 2\n")
        sentinel.restart()
        self.assertEqual([group[1] for group in client("SENTINEL", "MASTERS")], ["other"])
        self.assertEqual(client("SENTINEL", "MYID"), name)

    def test_sentinel_from_the_environment(self) -> None:
        primary = serve(REDIS_PASSWORD=PASSWORD)
        env = {"REDIS_MASTER_SET": "m", "REDIS_MASTER_HOST": primary.host.name, "REDIS_MASTER_PASSWORD": "wrong"}
        sentinel = serve(REDIS_SENTINEL_PORT_NUMBER="7000", REDIS_SENTINEL_PASSWORD="old", **env)
        sentinel.client("old", 7000)("SENTINEL", "FLUSHCONFIG")
        client = sentinel.restart(REDIS_MASTER_PASSWORD=PASSWORD, REDIS_SENTINEL_PASSWORD=PASSWORD).client(PASSWORD, 7000)
        eventually("it logs in", lambda: client.pairs("SENTINEL", "MASTER", "m")["runid"])
        self.assertRaisesRegex(resp.Error, "WRONGPASS", sentinel.client("old", 7000), "PING")
        replica = serve(REDIS_REPLICATION_MODE="slave", REDIS_SENTINEL_HOST=f"{sentinel.host.name}:7000",
                        REDIS_SENTINEL_MASTER_NAME="m", REDIS_SENTINEL_PASSWORD=PASSWORD)
        self.assertEqual(replica.client().info()["master_host"], primary.host.address)

    def test_primary_knows_itself_by_another_name(self) -> None:
        sentinel = serve("redis-sentinel", REDIS_MASTER_HOST="alias", REDIS_SENTINEL_ANNOUNCE_HOSTNAMES="yes")
        host = Host("container")
        names["alias"] = host.address
        publish_names()
        self.assertEqual(serve(host=host, REDIS_SENTINEL_HOST=sentinel.host.name).client().info()["role"], "master")


class RoleOfAnEmptyPrimary(Case):
    """A script takes the client's place, and plays a sentinel and the replicas `empty` and `full`."""

    CLIENT = """#!/bin/sh
    if [ -e /tmp/promoted ]; then primary=full epoch=1; else primary=old epoch=0; fi
    case $* in
        *REPLICAS*) %s ;;
        *'-h sentinel'*) printf '%%s\\n' config-epoch $epoch num-slaves 2 down-after-milliseconds 9 failover-timeout 9 $primary 6379 ;;
        *'-h empty'*) echo role:slave ;;
        *'-h full'*) %s ;;
        *) echo 'Could not connect to Redis: Connection refused' ;;
    esac
    """

    def check(self, replicas: str, full: str) -> None:
        programs = directory({"reprise-cli": self.CLIENT % (replicas, full)})
        (programs / "reprise-cli").chmod(0o755)
        server = start(mounts={"/played:ro": programs}, PATH=f"/played:{PATH}", REDIS_SENTINEL_HOST="sentinel", REDIS_REPLICA_IP="old")
        self.assertEqual(eventually("it answers", lambda: server.client().info()).get("master_host"), "full")

    def test_an_append_only_file_counts_as_data(self) -> None:
        data = volume()
        first = serve(mounts={"/data": data})
        first.client()("SET", "key", "kept")
        first.stop(signal.SIGKILL)
        programs = directory({"reprise-cli": self.CLIENT % (r"printf 'name\n%s:6379\n' full", "echo 'Error: timed out'")})
        (programs / "reprise-cli").chmod(0o755)
        mounts = {"/played:ro": programs, "/data": data}
        server = start(mounts=mounts, PATH=f"/played:{PATH}", REDIS_SENTINEL_HOST="sentinel", REDIS_REPLICA_IP="old")
        eventually("it is the primary again", lambda: server.client()("GET", "key") == "kept")

    def test_failover_between_two_questions(self) -> None:
        self.check(r"touch /tmp/promoted && printf 'name\n%s:6379\n' empty old", "echo role:master")

    def test_replica_with_data_answers_late(self) -> None:
        self.check(r"printf 'name\n%s:6379\n' empty full", "touch /tmp/promoted && echo 'Error: timed out'")
