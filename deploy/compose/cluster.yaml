# A cluster of three primaries and three replicas, which forms itself and loses no acknowledged write in a failover.
#   docker build -f deploy/Dockerfile -t reprise .
#   REPRISE_PASSWORD=secret docker compose -f deploy/compose/cluster.yaml up -d
# Cluster clients in this network begin at node-1:6379. The host cannot resolve the names that they are told, so the nodes
# also forward commands: from there, use a plain client on any of 127.0.0.1:7001 to 7006.
name: reprise-cluster

x-node: &node
  image: ${REPRISE_IMAGE:-reprise}
  restart: unless-stopped
  command: [--group-shards, "${GROUP_SHARDS:-yes}", --cluster-forward, "yes", --cluster-node-timeout, "${NODE_TIMEOUT:-5000}"]
  # A maximum: the last snapshot must fit in.
  stop_grace_period: 10m
  healthcheck:
    test: [CMD, reprise-healthcheck, ready]

x-environment: &environment
  REPRISE_PASSWORD: ${REPRISE_PASSWORD:?choose a password}
  REPRISE_AOF_ENABLED: "yes"
  REPRISE_NODES: node-1 node-2 node-3 node-4 node-5 node-6
  REPRISE_CLUSTER_REPLICAS: "1"
  REPRISE_CLUSTER_CREATOR: first
  REPRISE_CLUSTER_PREFERRED_ENDPOINT_TYPE: hostname

services:
  node-1:
    <<: *node
    environment: {<<: *environment, REPRISE_CLUSTER_ANNOUNCE_HOSTNAME: node-1}
    ports: ["127.0.0.1:7001:6379"]
    volumes: ["node-1:/data"]
  node-2:
    <<: *node
    environment: {<<: *environment, REPRISE_CLUSTER_ANNOUNCE_HOSTNAME: node-2}
    ports: ["127.0.0.1:7002:6379"]
    volumes: ["node-2:/data"]
  node-3:
    <<: *node
    environment: {<<: *environment, REPRISE_CLUSTER_ANNOUNCE_HOSTNAME: node-3}
    ports: ["127.0.0.1:7003:6379"]
    volumes: ["node-3:/data"]
  node-4:
    <<: *node
    environment: {<<: *environment, REPRISE_CLUSTER_ANNOUNCE_HOSTNAME: node-4}
    ports: ["127.0.0.1:7004:6379"]
    volumes: ["node-4:/data"]
  node-5:
    <<: *node
    environment: {<<: *environment, REPRISE_CLUSTER_ANNOUNCE_HOSTNAME: node-5}
    ports: ["127.0.0.1:7005:6379"]
    volumes: ["node-5:/data"]
  node-6:
    <<: *node
    environment: {<<: *environment, REPRISE_CLUSTER_ANNOUNCE_HOSTNAME: node-6}
    ports: ["127.0.0.1:7006:6379"]
    volumes: ["node-6:/data"]

volumes:
  node-1:
  node-2:
  node-3:
  node-4:
  node-5:
  node-6:
