# A primary, two replicas and three sentinels. Clients in this network ask sentinel-1 to sentinel-3 for `mymaster`.
#   docker build -f deploy/Dockerfile -t reprise .
#   REPRISE_PASSWORD=secret docker compose -f deploy/compose/sentinel.yaml up -d
# server-1 begins as the primary. At each start a server asks the sentinels what it is.
name: reprise-sentinel

x-container: &container
  image: ${REPRISE_IMAGE:-reprise}
  restart: unless-stopped

x-group: &group
  REPRISE_MASTER_SET: mymaster
  REPRISE_MASTER_PASSWORD: ${REPRISE_PASSWORD:?choose a password}
  REPRISE_SENTINEL_PASSWORD: ${REPRISE_PASSWORD}
  REPRISE_SENTINEL_HOST: sentinel-1 sentinel-2 sentinel-3

x-server: &server
  <<: *container
  command: [reprise-server]
  # So the sentinels also stop last.
  depends_on: [sentinel-1, sentinel-2, sentinel-3]
  # A maximum: the last snapshot must fit in.
  stop_grace_period: 10m

x-server-environment: &server-environment
  <<: *group
  REPRISE_PASSWORD: ${REPRISE_PASSWORD}
  REPRISE_AOF_ENABLED: "yes"

x-sentinel: &sentinel
  <<: *container
  command: [reprise-sentinel]

x-sentinel-environment: &sentinel-environment
  <<: *group
  REPRISE_MASTER_HOST: server-1
  REPRISE_SENTINEL_SERVERS: server-1 server-2 server-3
  REPRISE_SENTINEL_ANNOUNCE_HOSTNAMES: "yes"
  REPRISE_SENTINEL_DOWN_AFTER_MILLISECONDS: ${DOWN_AFTER_MILLISECONDS:-5000}
  REPRISE_SENTINEL_FAILOVER_TIMEOUT: ${FAILOVER_TIMEOUT:-15000}

services:
  server-1:
    <<: *server
    environment: {<<: *server-environment, REPRISE_REPLICA_IP: server-1}
    ports: ["127.0.0.1:6379:6379"]
    volumes: ["server-1:/data"]
  server-2:
    <<: *server
    environment: {<<: *server-environment, REPRISE_REPLICA_IP: server-2}
    ports: ["127.0.0.1:6380:6379"]
    volumes: ["server-2:/data"]
  server-3:
    <<: *server
    environment: {<<: *server-environment, REPRISE_REPLICA_IP: server-3}
    ports: ["127.0.0.1:6381:6379"]
    volumes: ["server-3:/data"]
  sentinel-1:
    <<: *sentinel
    environment: {<<: *sentinel-environment, REPRISE_SENTINEL_ANNOUNCE_IP: sentinel-1}
    ports: ["127.0.0.1:26379:26379"]
    volumes: ["sentinel-1:/data"]
  sentinel-2:
    <<: *sentinel
    environment: {<<: *sentinel-environment, REPRISE_SENTINEL_ANNOUNCE_IP: sentinel-2}
    ports: ["127.0.0.1:26380:26379"]
    volumes: ["sentinel-2:/data"]
  sentinel-3:
    <<: *sentinel
    environment: {<<: *sentinel-environment, REPRISE_SENTINEL_ANNOUNCE_IP: sentinel-3}
    ports: ["127.0.0.1:26381:26379"]
    volumes: ["sentinel-3:/data"]

volumes:
  server-1:
  server-2:
  server-3:
  sentinel-1:
  sentinel-2:
  sentinel-3:
