# docker build -f deploy/Dockerfile -t reprise .
# docker run -p 127.0.0.1:6379:6379 -v reprise-data:/data -e REPRISE_PASSWORD=secret reprise
# The manual is docs/reference/containers.md.
FROM rust:1.100-bookworm AS build
# For profile-guided optimisation.
RUN rustup component add llvm-tools
WORKDIR /src
COPY . .
RUN binary=$(deploy/packages/build-static) && cp "$binary" /reprise
RUN mkdir /licences && cp LICENSE-* /licences && deploy/packages/licences >/licences/LICENSE-THIRD-PARTY

FROM busybox:1-musl
COPY --from=build /reprise /usr/local/bin/reprise
COPY --from=build /licences /usr/share/doc/reprise
COPY deploy/docker-entrypoint.sh /usr/local/lib/reprise/
COPY deploy/image /usr/local/lib/reprise/image
RUN /usr/local/lib/reprise/image/install
# Defaults, which a configuration file, other variables and options override.
ENV REPRISE_DEFAULT_METRICS_PORT=9121 REPRISE_DEFAULT_PROTECTED_MODE=no
# Servers that are started without the entrypoint get the password and other limits of access from this script.
ENV REPRISE_ACCESS_SCRIPT=/usr/local/lib/reprise/image/access
USER 999:999
WORKDIR /data
VOLUME /data
# Clients, cluster bus, sentinel, metrics.
EXPOSE 6379 16379 26379 9121
# SIGTERM hands a group over, waits for the replicas and saves a snapshot.
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=10s --timeout=5s --start-period=5m CMD ["reprise-healthcheck"]
# The server accepts connections from outside the container: set a password, or do not publish the port.
ENTRYPOINT ["docker-entrypoint.sh"]
