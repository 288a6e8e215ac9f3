# One container takes the place of Kafka, a schema registry, a console, etcd and MinIO.
# Only this machine can reach the ports, because most of them need no login.
services:
  loggerhead:
    image: ${LOGGERHEAD_IMAGE:-loggerhead}
    build: # Remove this when you copy the file out of the repository.
      context: ../../..
      dockerfile: docker/Dockerfile
    ports:
      - 127.0.0.1:${LOGGERHEAD_PORT:-9092}:9092 # Kafka
      - 127.0.0.1:${LOGGERHEAD_SCHEMAS_PORT:-8081}:8081 # the schema registry
      - 127.0.0.1:${LOGGERHEAD_HTTP_PORT:-9644}:9644 # the console
      - 127.0.0.1:${LOGGERHEAD_KV_PORT:-2379}:2379 # etcd
      - 127.0.0.1:${LOGGERHEAD_S3_PORT:-9000}:9000 # S3
      - 127.0.0.1:${LOGGERHEAD_EVENTS_PORT:-8082}:8082 # the event bus
    environment:
      KAFKA_LISTENERS: PLAINTEXT://:9092
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://localhost:${LOGGERHEAD_PORT:-9092}
      LOGGERHEAD_KV_LISTENERS: http://:2379
      LOGGERHEAD_S3_LISTENERS: http://:9000
      MINIO_ROOT_USER: minioadmin
      MINIO_ROOT_PASSWORD: minioadmin
      LOGGERHEAD_EVENTS_LISTENERS: http://:8082
      # Webhooks go to the host, which has an address in one of Docker's private networks.
      LOGGERHEAD_EVENTS_PUSH_ALLOWED_NETWORKS: 10.0.0.0/8,172.16.0.0/12,192.168.0.0/16
    extra_hosts:
      - host.docker.internal:host-gateway
    volumes:
      - data:/var/lib/loggerhead
    init: true

volumes:
  data:
