# Builds the Loggerhead image. See docs/guides/docker.md for how to use it.
#
#   docker build -f docker/Dockerfile -t loggerhead .
#
# This file uses only basic instructions, so that every builder supports it. NODE_IMAGE may be any Debian
# image that has Node, npm and bash.
ARG NODE_IMAGE=node:26-slim

FROM ${NODE_IMAGE} AS build
WORKDIR /build
COPY package.json package-lock.json ./
RUN npm ci --ignore-scripts --no-audit --no-fund --loglevel=error
COPY tsconfig.json ./
COPY scripts scripts
COPY src src
COPY ui ui
# npm would keep a tool that a dependency names as an optional peer, as valibot does with TypeScript.
RUN node scripts/build.ts --without-types \
 && npm pkg delete devDependencies \
 && npm prune --omit=dev --ignore-scripts --no-audit --no-fund --loglevel=error

FROM ${NODE_IMAGE}
LABEL org.opencontainers.image.title="Loggerhead" \
      org.opencontainers.image.description="A Kafka broker for people who build on Node" \
      org.opencontainers.image.licenses="Apache-2.0"

# A new volume inherits the owner and mode of its mount point, so the image contains the directories that
# Compose files for other images mount or write to. They are writable by all users, because those files and
# some platforms choose a different user id, and a container has only one user. Other images run commands in
# /, so the `opt` link in the working directory makes paths such as ./opt/kafka/bin work.
RUN useradd --uid 10001 --user-group --home-dir /var/lib/loggerhead --no-create-home --shell /usr/sbin/nologin loggerhead \
 && mkdir -p /mnt/shared/config /etc/confluent /etc/kafka/docker \
 && for folder in /var/lib/loggerhead /var/lib/kafka /var/lib/kafka/data /bitnami /bitnami/kafka /bitnami/kafka/data \
      /tmp/kafka-logs /tmp/kraft-combined-logs /opt/kafka /opt/kafka/config /opt/bitnami/kafka \
      /opt/bitnami/kafka/config /etc/kafka/secrets /var/log/kafka /backups; do \
      mkdir -p "$folder" && chown loggerhead:0 "$folder" && chmod 777 "$folder" || exit 1; \
    done \
 && ln -s /opt /var/lib/loggerhead/opt

COPY package.json LICENSE /opt/loggerhead/
COPY bin /opt/loggerhead/bin
COPY --from=build /build/node_modules /opt/loggerhead/node_modules
COPY --from=build /build/dist /opt/loggerhead/dist
COPY docker/server.properties /etc/loggerhead/
COPY docker/entrypoint docker/health docker/kafka-tool docker/settings /opt/loggerhead/docker/
# These scripts and tools have the same paths as in other Kafka images, so software written for those images
# works with this one.
COPY docker/run /etc/kafka/docker/run
COPY --chown=10001:0 docker/confluent /etc/confluent/docker
# Health checks for Confluent's image expect that sh is bash, for example in `echo > /dev/tcp/localhost/9092`.
RUN ln -s /opt/loggerhead/bin/loggerhead.js /usr/local/bin/loggerhead && loggerhead --version \
 && ln -sf bash /bin/sh \
 && mkdir -p /opt/kafka/bin /opt/bitnami/kafka/bin /opt/bitnami/scripts/kafka \
 && for tool in cub kafka-acls kafka-broker-api-versions kafka-cluster kafka-configs kafka-console-consumer \
      kafka-console-producer kafka-consumer-groups kafka-metadata-quorum kafka-storage kafka-topics \
      kafka-server-start; do \
      for folder in /bin /usr/bin /opt/kafka/bin /opt/bitnami/kafka/bin; do \
        ln -sf /opt/loggerhead/docker/kafka-tool "$folder/$tool" \
          && ln -sf /opt/loggerhead/docker/kafka-tool "$folder/$tool.sh" || exit 1; \
      done; \
    done \
 && for folder in /opt/bitnami/scripts/kafka ''; do \
      ln -s /opt/loggerhead/docker/entrypoint "$folder/entrypoint.sh" \
        && ln -s /etc/kafka/docker/run "$folder/run.sh" || exit 1; \
    done \
 && ln -s /etc/confluent/docker/ensure /opt/bitnami/scripts/kafka/setup.sh \
 && ln -s /opt/loggerhead/docker/entrypoint /__cacert_entrypoint.sh \
 && for tool in dub keytool nc; do \
      command -v "$tool" || ln -s /opt/loggerhead/docker/kafka-tool "/usr/local/bin/$tool" || exit 1; \
    done

# With these thresholds, the C library returns freed memory to the system immediately. Containers often have
# little memory. docs/reference/load.md has the measurements.
ENV MALLOC_MMAP_THRESHOLD_=131072 MALLOC_TRIM_THRESHOLD_=131072
USER 10001
WORKDIR /var/lib/loggerhead
VOLUME /var/lib/loggerhead
EXPOSE 2049 8081 9000 9092 9644 10809
HEALTHCHECK --interval=5s --timeout=4s --start-period=5m --retries=3 CMD ["/opt/loggerhead/docker/health"]
ENTRYPOINT ["/opt/loggerhead/docker/entrypoint"]
CMD ["start"]
