# One server, on 127.0.0.1:6379; its metrics on 127.0.0.1:9121.
#   docker build -f deploy/Dockerfile -t reprise .
#   REPRISE_PASSWORD=secret docker compose -f deploy/compose/single.yaml up -d
name: reprise

services:
  reprise:
    image: ${REPRISE_IMAGE:-reprise}
    restart: unless-stopped
    # A maximum: the last snapshot must fit in.
    stop_grace_period: 10m
    environment:
      REPRISE_PASSWORD: ${REPRISE_PASSWORD:?choose a password}
      REPRISE_AOF_ENABLED: "yes"
    ports: ["127.0.0.1:6379:6379", "127.0.0.1:9121:9121"]
    volumes: ["data:/data"]

volumes:
  data:
