# Runs one broker for development: `docker compose -f docker/compose.yaml up`.
#
# Programs on this machine connect to localhost:9092. Other containers of the Compose project connect to
# loggerhead:19092. The schema registry is on port 8081 of the same hosts. The ports are not published to
# other machines, because the broker has no authentication.
#
# Add `-f docker/compose.kv.yaml` to serve etcd clients on port 2379.
name: loggerhead

services:
  loggerhead:
    image: ${LOGGERHEAD_IMAGE:-loggerhead}
    build:
      context: ..
      dockerfile: docker/Dockerfile
    ports:
      - 127.0.0.1:${LOGGERHEAD_PORT:-9092}:9092
      - 127.0.0.1:${LOGGERHEAD_HTTP_PORT:-9644}:9644
      - 127.0.0.1:${LOGGERHEAD_SCHEMAS_PORT:-8081}:8081
    environment:
      KAFKA_LISTENERS: PLAINTEXT://:9092,INTERNAL://:19092
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://localhost:${LOGGERHEAD_PORT:-9092},INTERNAL://loggerhead:19092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,INTERNAL:PLAINTEXT
    volumes:
      - data:/var/lib/loggerhead
    read_only: true
    tmpfs:
      - /tmp
    cap_drop:
      - ALL
    security_opt:
      - no-new-privileges:true
    init: true
    restart: unless-stopped
    stop_grace_period: 30s

volumes:
  data:
