# Runs a cluster of three brokers: `docker compose -f docker/compose.cluster.yaml up`.
#
# Programs on this machine connect to localhost:9092, localhost:9093 or localhost:9094. Other containers of
# the Compose project connect to kafka-1:19092, kafka-2:19092 or kafka-3:19092. The schema registry is on
# localhost:8081, and on port 8081 of each broker. The console is at http://localhost:9644. The ports are not
# published to other machines, because the brokers do not authenticate clients.
#
# The brokers authenticate each other with a shared secret. Set your own LOGGERHEAD_CLUSTER_SECRET if
# untrusted programs can reach the project's network.
#
# With `--profile dashboards`, Grafana shows the cluster at http://localhost:3000 (user admin, password admin).
# Only this machine can reach it.
name: loggerhead-cluster

x-broker: &broker
  image: ${LOGGERHEAD_IMAGE:-loggerhead}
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

x-environment: &environment
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_LISTENERS: PLAINTEXT://:9092,INTERNAL://:19092,CONTROLLER://:9093
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT
  KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka-1:9093,2@kafka-2:9093,3@kafka-3:9093
  KAFKA_DEFAULT_REPLICATION_FACTOR: 3
  KAFKA_MIN_INSYNC_REPLICAS: 2
  LOGGERHEAD_CLUSTER_SECRET: ${LOGGERHEAD_CLUSTER_SECRET:-only for development}

x-monitoring: &monitoring
  profiles: [dashboards]
  cap_drop:
    - ALL
  security_opt:
    - no-new-privileges:true
  restart: unless-stopped

services:
  kafka-1:
    <<: *broker
    # Only this service builds the image, because Compose would otherwise build it three times. The others do
    # not look for it in a registry.
    build:
      context: ..
      dockerfile: docker/Dockerfile
    ports:
      - 127.0.0.1:${LOGGERHEAD_PORT_1:-9092}:9092
      - 127.0.0.1:${LOGGERHEAD_HTTP_PORT:-9644}:9644
      - 127.0.0.1:${LOGGERHEAD_SCHEMAS_PORT:-8081}:8081
    environment:
      <<: *environment
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://localhost:${LOGGERHEAD_PORT_1:-9092},INTERNAL://kafka-1:19092
    volumes:
      - data-1:/var/lib/loggerhead

  kafka-2:
    <<: *broker
    pull_policy: never
    ports:
      - 127.0.0.1:${LOGGERHEAD_PORT_2:-9093}:9092
    environment:
      <<: *environment
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://localhost:${LOGGERHEAD_PORT_2:-9093},INTERNAL://kafka-2:19092
    volumes:
      - data-2:/var/lib/loggerhead

  kafka-3:
    <<: *broker
    pull_policy: never
    ports:
      - 127.0.0.1:${LOGGERHEAD_PORT_3:-9094}:9092
    environment:
      <<: *environment
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://localhost:${LOGGERHEAD_PORT_3:-9094},INTERNAL://kafka-3:19092
    volumes:
      - data-3:/var/lib/loggerhead

  prometheus:
    <<: *monitoring
    image: prom/prometheus:v3.7.3
    ports:
      - ${LOGGERHEAD_DASHBOARDS_HOST:-127.0.0.1}:${LOGGERHEAD_PROMETHEUS_PORT:-9090}:9090
    volumes:
      - ./monitoring/prometheus.yaml:/etc/prometheus/prometheus.yml:ro
      - ./monitoring/alerts.yaml:/etc/prometheus/alerts.yaml:ro
      - prometheus:/prometheus

  grafana:
    <<: *monitoring
    image: grafana/grafana:12.3.1
    ports:
      - ${LOGGERHEAD_DASHBOARDS_HOST:-127.0.0.1}:${LOGGERHEAD_GRAFANA_PORT:-3000}:3000
    environment:
      GF_SECURITY_ADMIN_PASSWORD: ${LOGGERHEAD_GRAFANA_PASSWORD:-admin}
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/loggerhead/dashboards/cluster.json
      GF_ANALYTICS_REPORTING_ENABLED: "false"
    volumes:
      - ./monitoring/grafana-source.yaml:/etc/grafana/provisioning/datasources/loggerhead.yaml:ro
      - ./monitoring/grafana-dashboards.yaml:/etc/grafana/provisioning/dashboards/loggerhead.yaml:ro
      - ./monitoring/dashboards:/etc/loggerhead/dashboards:ro
      - grafana:/var/lib/grafana

volumes:
  data-1:
  data-2:
  data-3:
  prometheus:
  grafana:
