# Scrapes the three brokers of docker/compose.cluster.yaml.
global:
  scrape_interval: 5s
  evaluation_interval: 5s

rule_files:
  - alerts.yaml

scrape_configs:
  - job_name: loggerhead
    static_configs:
      - targets: [kafka-1:9644, kafka-2:9644, kafka-3:9644]
