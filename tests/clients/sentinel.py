"""Follows a failover with redis-py: writes through the Sentinels on the given ports until the primary is another one."""

import os
import sys
import time

import redis
from redis.sentinel import Sentinel

password = os.environ.get("REPRISE_PASSWORD")
addresses = [("127.0.0.1", int(port)) for port in sys.argv[1:]]
sentinels = Sentinel(addresses, min_other_sentinels=2, sentinel_kwargs={"socket_timeout": 1, "password": password})
primary = sentinels.master_for("mymaster", socket_timeout=1, password=password)
replica = sentinels.slave_for("mymaster", socket_timeout=1, password=password)
first = sentinels.discover_master("mymaster")
assert len(sentinels.discover_slaves("mymaster")) > 0
assert replica.info("replication")["role"] == "slave"
assert replica.get("nothing") is None

deadline = time.monotonic() + 60
while True:
    assert time.monotonic() < deadline, "the primary is still the same"
    try:
        primary.set("ready:python", "1")
        if sentinels.discover_master("mymaster") != first:
            break
    except redis.RedisError:
        time.sleep(0.05)
assert primary.set("followed:python", "1")
print("all is well")
