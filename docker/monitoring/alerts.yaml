# Alert rules for Prometheus. Each alert says in its summary what is wrong, and in its description what to do.
# `critical` means that clients get errors or soon will; `warning` can wait for the next morning.
groups:
  - name: loggerhead
    rules:
      - alert: BrokerDown
        expr: up{job="loggerhead"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not answer."
          description: The other brokers do its work. Start it again before a second one fails.

      # If all brokers are down, nobody reports the count.
      - alert: NoController
        expr: >-
          (
          sum by (job) (kafka_controller_kafkacontroller_activecontrollercount)
          or 0 * sum by (job) (up{job="loggerhead"})
          ) != 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The cluster has {{ $value }} controllers instead of one.
          description: A majority of the brokers must run and reach each other. Start those that are down.

      # A broker that is cut off knows no leaders. Its view counts only if there is no controller.
      - alert: PartitionsWithoutLeader
        expr: >-
          (
          max by (job) (
          kafka_controller_kafkacontroller_offlinepartitionscount
          and kafka_controller_kafkacontroller_activecontrollercount == 1
          )
          or max by (job) (kafka_controller_kafkacontroller_offlinepartitionscount)
          ) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions can be neither written nor read."
          description: "`loggerhead cluster health` names them. Start the brokers that have their replicas."

      - alert: PartitionsRefuseWrites
        expr: sum by (job) (kafka_server_replicamanager_underminisrpartitioncount) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions have fewer replicas in sync than min.insync.replicas."
          description: Start the brokers that are down.

      - alert: ReplicasMissing
        expr: sum by (job) (kafka_server_replicamanager_underreplicatedpartitions) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} partitions lack replicas."
          description: "`loggerhead cluster health` says which. A broker is down, or too slow to follow."

      # A broker that is down has its own alert.
      - alert: BrokersSeparated
        expr: min by (job, instance) (loggerhead_peer_up) == 0 unless on (job) up == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot reach another broker, although both run."
          description: Check the network between the brokers, and whether they have the same secret.

      - alert: LogDirectoryOffline
        expr: loggerhead_log_directory_offline == 1
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot use {{ $labels.directory }}."
          description: The log of the broker has the error of the disk. Repair the disk, and start the broker again.

      - alert: LogDamaged
        expr: loggerhead_logs_damaged > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.instance }} have damaged records."
          description: "`loggerhead check` names them. Other replicas of these partitions go on without this one."

      - alert: TieredStorageFails
        expr: loggerhead_remote_problem == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has a problem with its bucket."
          description: "`loggerhead cluster health` says which. Until it is solved, new records may stay on the disk."

      - alert: HistoryUnreadable
        expr: increase(kafka_server_brokertopicmetrics_remotefetcherrors_total[2m]) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot read old records from its bucket."
          description: "`loggerhead cluster health` says why. `loggerhead remote check` finds missing and damaged objects."

      # A store that is too slow fails no request.
      - alert: UploadsLag
        expr: loggerhead_remote_upload_lag_seconds > 3600 unless loggerhead_remote_problem == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Records on {{ $labels.instance }} have waited more than an hour for their upload."
          description: The store or the network is slower than the producers, or a setting delays the uploads.

      - alert: DiskFilling
        expr: loggerhead_disk_alert == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The disk of {{ $labels.directory }} on {{ $labels.instance }} is nearly full.
          description: Delete topics, shorten their retention, or add space.

      - alert: DiskFull
        expr: loggerhead_disk_refusing == 1
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} refuses writes, because {{ $labels.directory }} has no space left."
          description: Consumers can still read. Delete topics, shorten their retention, or add space.

      # 26 hours suit a daily schedule.
      - alert: BackupTooOld
        expr: loggerhead_backup_age_seconds > 93600 and loggerhead_backup_scheduled == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has had no good backup for {{ $value | humanizeDuration }}."
          description: Check that its schedule runs. The output of `loggerhead backup` says why it fails.

      - alert: KeyValueStoreFull
        expr: loggerhead_kv_bytes / loggerhead_kv_quota_bytes > 0.9
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The key-value store on {{ $labels.instance }} uses {{ $value | humanizePercentage }} of its quota.
          description: Delete keys and compact the history, or raise loggerhead.kv.quota.bytes.

      # The offsets have not moved, although records were waiting two minutes ago. A lag of 1 does not count:
      # it is the commit marker after the last record of a transaction. A group that began at the end has a
      # lag where it has never committed. That counts only if it grows. Aborted records do not count either.
      # Their metric has a gap between the last scrape of a partition's leader and the first one of the next.
      - alert: GroupStuck
        expr: >-
          max by (job, consumergroup, topic) (kafka_consumergroup_current_offset_sum)
          == max by (job, consumergroup, topic) (kafka_consumergroup_current_offset_sum offset 10m)
          and on (job, consumergroup, topic) (
          (kafka_consumergroup_lag offset 2m > 1 and kafka_consumergroup_current_offset offset 2m)
          or max by (job, consumergroup, topic) (kafka_consumergroup_lag_sum offset 2m)
          > max by (job, consumergroup, topic) (kafka_consumergroup_lag_sum offset 10m)
          )
          and on (job, consumergroup) kafka_consumergroup_members > 0
          unless on (job, consumergroup) loggerhead_share_group_oldest_unfinished_seconds
          unless max by (job, consumergroup, topic) (
          kafka_consumergroup_lag - on (job, topic, partition) group_left ()
          max by (job, topic, partition) (last_over_time(loggerhead_partition_aborted_tail_offsets[2m]))
          or kafka_consumergroup_lag
          ) <= 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The group {{ $labels.consumergroup }} has members, but commits nothing in {{ $labels.topic }}.
          description: There are new records. Its consumers may fail at the same record again and again.

      # A queue that works off a backlog has old records too, but its start offset moves.
      # GROUP.redrive only remembers which dead letters were sent back.
      - alert: QueueStuck
        expr: >-
          max by (job, consumergroup, topic) (
          loggerhead_share_group_oldest_unfinished_seconds{consumergroup!~".*[.]redrive"} >= 600
          and changes(kafka_consumergroup_current_offset[10m]) == 0
          )
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: A job of {{ $labels.consumergroup }} in {{ $labels.topic }} is unfinished after {{ $value | humanizeDuration }}.
          description: The share group has no workers, or the job hangs or fails again and again. Delete the group if nobody needs it.

      - alert: DeadLettersNotWritten
        expr: sum by (job, consumergroup) (loggerhead_share_group_unwritten_dead_letters) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The share group {{ $labels.consumergroup }} keeps {{ $value }} records whose dead letters cannot be written.
          description: The log event dead-letter-failed says why. The queue stops when such records fill its window.

      - alert: SubscriptionStuck
        expr: max by (job, subscription) (loggerhead_events_push_state{state!~"active|paused"}) == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The subscription {{ $labels.subscription }} has been held up for 15 minutes.
          description: Usually its sink is down, and loggerhead subscription describe says why. Its events wait only as long as their topic keeps them.

      # The count moves with the subscription. increase() would miss a loss that a broker finds as it takes over.
      - alert: SubscriptionLosesRecords
        expr: >-
          max by (job, subscription) (loggerhead_events_push_lost_records_total) > (
          max by (job, subscription) (last_over_time(loggerhead_events_push_lost_records_total[60m] offset 10m))
          or 0 * max by (job, subscription) (loggerhead_events_push_lost_records_total)
          )
        labels: { severity: warning }
        annotations:
          summary: Records were deleted before the subscription {{ $labels.subscription }} had delivered them.
          description: Repair its sink, raise its concurrency, or raise the retention of its topics.

      - alert: BucketEventsLate
        expr: max by (job, bucket) (loggerhead_s3_events_delay_seconds) > 60
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Notifications of the bucket {{ $labels.bucket }} have waited for {{ $value | humanizeDuration }}.
          description: The log event blob-upkeep-failed of its leader says why. With 100,000 of them, the bucket refuses writes.

      - alert: SchemasNotWritable
        expr: min by (job) (loggerhead_schemas_writable) == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The schema registry takes no writes.
          description: The log event schemas-not-writable has the remedy. Producers with a new schema fail until then.

      # No number of days fits here, because such a certificate may last only for one.
      - alert: CertificateNotRenewed
        expr: max by (job, source, problem) (loggerhead_tls_certificate_problem) == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The certificate from {{ $labels.source }} is {{ $labels.problem }}.
          description: loggerhead certificate list says why. Clients cannot connect by a name without a valid certificate.

      # A short-lived certificate counts only in the last quarter of its life, when its renewal is overdue.
      - alert: CertificateExpiring
        expr: >-
          loggerhead_tls_file_expiry_timestamp_seconds - time()
          < clamp_max(loggerhead_tls_file_lifetime_seconds / 4, 14 * 86400)
          unless loggerhead_tls_file_expiry_timestamp_seconds{store="keystore"} <= time()
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.subject }} in the {{ $labels.store }} of {{ $labels.listener }} on {{ $labels.instance }} has {{ $value | humanizeDuration }} left."
          description: Replace the file, or remove an authority that is no longer used. The broker needs no restart.

      - alert: CertificateExpired
        expr: loggerhead_tls_file_expiry_timestamp_seconds{store="keystore"} <= time()
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.subject }} in the keystore of {{ $labels.listener }} on {{ $labels.instance }} has expired."
          description: New connections fail. Replace the file. The broker needs no restart.

      # Well-behaved clients reach the limits that are left out, and lose nothing. In the order of the lines:
      # a timeout after which a client reconnects, backpressure, caches, and limits that have their own alert.
      - alert: LimitReached
        expr: >-
          sum by (job, instance, limit) (increase(loggerhead_limit_hits_total{
          limit!~"connections.max.idle.ms",
          limit!~"loggerhead.requests.memory.bytes|loggerhead.responses.memory.bytes",
          limit!~"loggerhead.kv.connections.memory.bytes",
          limit!~"loggerhead.events.delivery.memory.bytes|loggerhead.events.push.connections.max",
          limit!~"max.incremental.fetch.session.cache.slots|loggerhead.open.files.max",
          limit!~"loggerhead.disk.reserve.bytes"
          }[10m])) > 0
        labels: { severity: warning }
        annotations:
          summary: Clients of {{ $labels.instance }} have reached {{ $labels.limit }}.
          description: docs/reference/limits.md says what follows, and when to raise it.
