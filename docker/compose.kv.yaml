# Opens the key-value store of compose.yaml to this machine and to the other containers of the project:
# `docker compose -f docker/compose.yaml -f docker/compose.kv.yaml up`.
services:
  loggerhead:
    ports:
      - 127.0.0.1:${LOGGERHEAD_KV_PORT:-2379}:2379
    environment:
      LOGGERHEAD_KV_LISTENERS: http://:2379
