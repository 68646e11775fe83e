# A group of three members, which elects its leader. Any member serves any client.
#   docker build -f deploy/Dockerfile -t reprise .
#   REPRISE_PASSWORD=secret docker compose -f deploy/compose/group.yaml up -d
# Clients in this network use member-1 to member-3, also as the sentinels of `mymaster`, on port 6379. From the host, use a
# plain client on any of 127.0.0.1:6379 to 6381.
name: reprise-group

x-member: &member
  image: ${REPRISE_IMAGE:-reprise}
  restart: unless-stopped
  # A maximum: the handover and the last snapshot must fit in.
  stop_grace_period: 10m
  environment:
    REPRISE_PASSWORD: ${REPRISE_PASSWORD:?choose a password}
    REPRISE_GROUP_MEMBERS: member-1 member-2 member-3
    REPRISE_GROUP_TIMEOUT: ${GROUP_TIMEOUT:-600}

services:
  member-1:
    <<: *member
    ports: ["127.0.0.1:6379:6379"]
    volumes: ["member-1:/data"]
  member-2:
    <<: *member
    ports: ["127.0.0.1:6380:6379"]
    volumes: ["member-2:/data"]
  member-3:
    <<: *member
    ports: ["127.0.0.1:6381:6379"]
    volumes: ["member-3:/data"]

volumes:
  member-1:
  member-2:
  member-3:
