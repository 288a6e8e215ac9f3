# docs/guides/kubernetes.md describes how to use the chart.

# The number of brokers, at least 3. Before you lower it, run `loggerhead cluster remove`.
replicas: 3

image:
  repository: loggerhead
  # Empty: the appVersion of the chart.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# Settings of the brokers, as in server.properties. They override those of the chart.
settings: {}
# More environment variables of the brokers, as in a container. Use them for settings that are secret.
env: []

# A Secret whose key `cluster-secret` lets the brokers recognize each other. Empty: the chart makes one.
existingSecret: ""

# Topics, schemas, users, ACLs and quotas that the brokers create at their start; see docs/guides/apply.md.
apply:
  # The file of `loggerhead apply`, as text (--set-file) or as a map. A change restarts the brokers one by one.
  declaration: null
  # The schema files that it refers to: name → text.
  files: {}
  # A Secret with passwords. Each key becomes the file /etc/loggerhead/passwords/KEY.
  existingSecret: ""

tls:
  # Turns on TLS for all ports, with certificates that the cluster's own authority issues and renews.
  enabled: false
  # A Secret with a certificate of yours. It turns on TLS too.
  existingSecret: ""
  # The entry with the private key and the certificate, in one PEM file.
  keystore: tls-combined.pem
  # The entry with the authority.
  truststore: ca.crt
  # A Secret with that entry, for the ServiceMonitor and the hook. Empty: existingSecret.
  authoritySecret: ""

schemas:
  # Serves the schema registry on port 8081.
  enabled: true

console:
  # Serves the console on the port for metrics. Unset: true, unless networkPolicy.clients keeps clients out.
  enabled: null

kv:
  # Serves the key-value store to clients of etcd on port 2379.
  enabled: false

events:
  # Serves the event bus on port 8082: topics over HTTP, streams and webhooks.
  enabled: false

s3:
  # Serves Amazon's S3 API on port 9000. Clients need a key: loggerhead s3 key create.
  enabled: false

volumes:
  # Serves volumes over NBD on port 10809. With TLS, clients must use STARTTLS.
  enabled: false

files:
  # Serves file systems over NFSv3 on port 2049, always without TLS.
  enabled: false

# Kubernetes does not let an upgrade change these.
storage:
  size: 20Gi
  # Empty: the default class.
  className: ""

backup:
  # Makes backups with a CronJob. Needs existingClaim.
  enabled: false
  # A PersistentVolumeClaim for the backups. For several brokers, it must be ReadWriteMany.
  existingClaim: ""
  schedule: "0 3 * * *"
  # The number of good backups of each broker that are kept.
  keep: 7
  # The brokers to back up. If there are more brokers than replicas, list all.
  brokers: [1]
  # A path in the claim, or "." for its newest backup. While it is set, Jobs restore it, and no broker runs.
  restore: ""
  resources:
    requests:
      cpu: 100m
      memory: 256Mi

# There is no limit for the CPU, because a throttled broker misses heartbeats.
resources:
  requests:
    cpu: 500m
    memory: 1Gi

# For clients outside of Kubernetes. Each pod gets a Service, and tells these clients to use POD.DOMAIN:9094.
# If `settings` has loggerhead.acme.http.port, these Services also forward port 80 to it.
external:
  # Empty: no access from outside.
  domain: ""
  annotations: {}
  loadBalancerSourceRanges: []

scaleDownCheck:
  # Environment variables with which the check logs in, such as LOGGERHEAD_USER and LOGGERHEAD_PASSWORD.
  env: []

networkPolicy:
  enabled: false
  # Who may use the ports for clients, and the port for metrics. The entries are those of `from` in a
  # NetworkPolicy. Empty: everybody.
  clients: []
  monitoring: []

# Needs the Prometheus Operator.
serviceMonitor:
  enabled: false
  labels: {}
  # A Secret with the entries `username` and `password`. With ACLs, Prometheus must log in.
  existingSecret: ""

clusterDomain: cluster.local
podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""
# The user of the image. On OpenShift, set the three ids to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
