# See docs/guides/kubernetes.md for how to use this chart.

# Number of brokers, at least 3. Before you scale down, run `loggerhead cluster remove`.
replicas: 3

image:
  repository: loggerhead
  # Defaults to the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# Broker settings, as in server.properties. They override the chart's own.
settings: {}
# Extra environment variables for the brokers, in container syntax. Use them for secret settings.
env: []

# Secret whose `cluster-secret` key the brokers authenticate each other with. If empty, one is generated.
existingSecret: ""

# Topics, schemas, users, ACLs and quotas that the brokers create at startup; see docs/guides/apply.md.
apply:
  # The file for `loggerhead apply`, as text (--set-file) or a map. Changes cause a rolling restart.
  declaration: null
  # Schema files that it references, as a map from file name to content.
  files: {}
  # Secret with passwords. Each key is mounted as /etc/loggerhead/passwords/KEY.
  existingSecret: ""

tls:
  # Enables TLS on all ports, with certificates that the cluster's own CA issues and renews.
  enabled: false
  # Secret with your own certificate. Setting it also enables TLS.
  existingSecret: ""
  # Key in that Secret with the private key and the certificate, as one PEM file.
  keystore: tls-combined.pem
  # Key in that Secret with the CA certificate.
  truststore: ca.crt
  # Secret with the CA certificate, for the ServiceMonitor and the hook. Defaults to existingSecret.
  authoritySecret: ""

schemas:
  # Serves the schema registry on port 8081.
  enabled: true

console:
  # Serves the console on the metrics port. Defaults to true, unless networkPolicy.clients restricts access.
  enabled: null

kv:
  # Serves the key-value store to etcd clients on port 2379.
  enabled: false

events:
  # Serves the event bus on port 8082: topics over HTTP, streams and webhooks.
  enabled: false

s3:
  # Serves the S3 API on port 9000. Create access keys with `loggerhead s3 key create`.
  enabled: false

volumes:
  # Serves volumes over NBD on port 10809. With TLS, clients must use STARTTLS.
  enabled: false

files:
  # Serves file systems over NFSv3 on port 2049, always without TLS.
  enabled: false

# Kubernetes does not allow these values to change in an upgrade.
storage:
  size: 20Gi
  # If empty, the default storage class is used.
  className: ""

backup:
  # Takes backups with a CronJob. Requires existingClaim.
  enabled: false
  # PersistentVolumeClaim for the backups. To back up several brokers, it must be ReadWriteMany.
  existingClaim: ""
  schedule: "0 3 * * *"
  # Number of successful backups to keep per broker.
  keep: 7
  # Brokers to back up. Each partition must have a replica on one of them, so list all if there are over three.
  brokers: [1]
  # Backup to restore: a path in the claim, or "." for the newest. While it is set, Jobs restore the backup
  # and no broker runs.
  restore: ""
  # Required if retention would immediately delete restored records: "keep" removes the limits of their
  # topics, and "delete" accepts that.
  expired: ""
  # Restores backups that are incomplete or corrupt, or have no common point in time.
  partial: false
  resources:
    requests:
      cpu: 100m
      memory: 256Mi

# There is no CPU limit, because a throttled broker misses heartbeats.
resources:
  requests:
    cpu: 500m
    memory: 1Gi

# Access from outside Kubernetes. Each pod gets a Service and advertises POD.DOMAIN:9094 to external clients.
# If `settings` contains loggerhead.acme.http.port, these Services also forward port 80 to it.
external:
  # If empty, external access is disabled.
  domain: ""
  annotations: {}
  # Required unless the listener EXTERNAL authenticates its clients.
  loadBalancerSourceRanges: []

scaleDownCheck:
  # Environment variables with credentials for the check, such as LOGGERHEAD_USER and LOGGERHEAD_PASSWORD.
  env: []

networkPolicy:
  enabled: false
  # Who can reach the client ports and the metrics port, written like `from` in a NetworkPolicy. An empty list
  # allows everyone.
  clients: []
  monitoring: []

# Requires the Prometheus Operator.
serviceMonitor:
  enabled: false
  labels: {}
  # Secret with the keys `username` and `password`. If clients must authenticate, Prometheus needs it to see
  # the names of topics and groups, and with ACLs to see any metrics.
  existingSecret: ""

clusterDomain: cluster.local
podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""
# The image's user. On OpenShift, set all three ids to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
