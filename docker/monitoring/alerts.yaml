# Prometheus alert rules. Each summary states the problem, and each description tells you what to do.
# `critical` means that clients are getting errors or soon will; `warning` can wait until the next morning.
groups:
  - name: loggerhead
    rules:
      - alert: BrokerDown
        expr: up{job="loggerhead"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is not responding."
          description: The other brokers have taken over its work. Restart it before a second one fails.

      # If all brokers are down, nothing reports the count.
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
          description: A majority of the brokers must be running and able to reach each other. Start those that are down.

      # An isolated broker sees no leaders, so its view is used only if there is no controller.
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
          summary: "{{ $value }} partitions have no leader and are unavailable."
          description: "`loggerhead cluster health` lists them. Start the brokers that hold their replicas."

      - alert: PartitionsRefuseWrites
        expr: sum by (job) (kafka_server_replicamanager_underminisrpartitioncount) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions have fewer in-sync replicas than min.insync.replicas."
          description: Start the brokers that are down.

      - alert: ReplicasMissing
        expr: sum by (job) (kafka_server_replicamanager_underreplicatedpartitions) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} partitions are under-replicated."
          description: "`loggerhead cluster health` lists them. A broker is down or cannot keep up."

      # A broker that is down has its own alert.
      - alert: BrokersSeparated
        expr: min by (job, instance) (loggerhead_peer_up) == 0 unless on (job) up == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot reach another broker, although both are running."
          description: Check the network between the brokers, and that they use the same cluster secret.

      - alert: LogDirectoryOffline
        expr: loggerhead_log_directory_offline == 1
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot use {{ $labels.directory }}."
          description: See the broker's log for the disk error. Repair the disk, then restart the broker.

      - alert: LogDamaged
        expr: loggerhead_logs_damaged > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions on {{ $labels.instance }} contain corrupt records."
          description: "`loggerhead check` lists them. The other replicas of these partitions continue without this one."

      - alert: TieredStorageFails
        expr: loggerhead_remote_problem == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has a problem with its bucket."
          description: "`loggerhead cluster health` shows the cause. Until it is fixed, new records may stay on local disk."

      - alert: HistoryUnreadable
        expr: increase(kafka_server_brokertopicmetrics_remotefetcherrors_total[2m]) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot read old records from its bucket."
          description: "`loggerhead cluster health` shows the cause. `loggerhead remote check` finds missing and corrupt objects."

      # A slow object store causes no failed requests, so it needs an alert of its own.
      - alert: UploadsLag
        expr: loggerhead_remote_upload_lag_seconds > 3600 unless loggerhead_remote_problem == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Records on {{ $labels.instance }} have been waiting more than an hour to be uploaded."
          description: The object store or the network cannot keep up with the producers, or a setting is delaying uploads.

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
          summary: "{{ $labels.instance }} is rejecting writes because {{ $labels.directory }} is out of space."
          description: Consumers can still read. Delete topics, shorten their retention, or add space.

      # 26 hours suit a daily schedule.
      - alert: BackupTooOld
        expr: loggerhead_backup_age_seconds > 93600 and loggerhead_backup_scheduled == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has had no successful backup for {{ $value | humanizeDuration }}."
          description: Check that the scheduled backup runs, and see the output of `loggerhead backup` for the cause.

      - alert: KeyValueStoreFull
        expr: loggerhead_kv_bytes / loggerhead_kv_quota_bytes > 0.9
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The key-value store on {{ $labels.instance }} uses {{ $value | humanizePercentage }} of its quota.
          description: Delete keys and compact the history, or raise loggerhead.kv.quota.bytes.

      # Fires if the offsets have not moved although records were waiting two minutes ago. A lag of 1 is
      # ignored, because it is the commit marker of a transaction. A group that started at the end shows lag
      # in partitions where it has never committed, so such lag counts only if it grows. Aborted records are
      # ignored too; their metric has a short gap when the leader of a partition changes.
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
          summary: The group {{ $labels.consumergroup }} has members but is not committing offsets in {{ $labels.topic }}.
          description: New records are waiting. Check whether its consumers keep failing on the same record.

      # A queue that is working through a backlog also has old records, but its start offset advances.
      # GROUP.redrive only tracks which dead letters were redriven.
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
          description: The share group has no workers, or the job is hanging or keeps failing. Delete the group if it is no longer needed.

      - alert: DeadLettersNotWritten
        expr: sum by (job, consumergroup) (loggerhead_share_group_unwritten_dead_letters) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The share group {{ $labels.consumergroup }} is holding {{ $value }} records whose dead letters cannot be written.
          description: See the log event dead-letter-failed for the cause. The queue stops once such records fill its window.

      - alert: SubscriptionStuck
        expr: max by (job, subscription) (loggerhead_events_push_state{state!~"active|paused"}) == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The subscription {{ $labels.subscription }} has been stalled for 15 minutes.
          description: Usually its sink is down. Run `loggerhead subscription describe` for the cause. Undelivered events are kept only for the retention of their topic.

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
          description: Fix its sink, increase its concurrency, or extend the retention of its topics.

      - alert: BucketEventsLate
        expr: max by (job, bucket) (loggerhead_s3_events_delay_seconds) > 60
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Notifications of the bucket {{ $labels.bucket }} have been pending for {{ $value | humanizeDuration }}.
          description: See the log event blob-upkeep-failed on its leader for the cause. At 100,000 pending notifications, the bucket rejects writes.

      - alert: SchemasNotWritable
        expr: min by (job) (loggerhead_schemas_writable) == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The schema registry is rejecting writes.
          description: See the log event schemas-not-writable for the remedy. Until it is fixed, producers with a new schema fail.

      # There is no threshold in days, because an automatic certificate may be valid for only one day.
      - alert: CertificateNotRenewed
        expr: max by (job, source, problem) (loggerhead_tls_certificate_problem) == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The certificate from {{ $labels.source }} is {{ $labels.problem }}.
          description: Run `loggerhead certificate list` for the cause. Clients cannot connect to a name that has no valid certificate.

      # A short-lived certificate counts only in the last quarter of its life, when its renewal is overdue.
      - alert: CertificateExpiring
        expr: >-
          loggerhead_tls_file_expiry_timestamp_seconds - time()
          < clamp_max(loggerhead_tls_file_lifetime_seconds / 4, 14 * 86400)
          unless loggerhead_tls_file_expiry_timestamp_seconds{store="keystore"} <= time()
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.subject }} in the {{ $labels.store }} of {{ $labels.listener }} on {{ $labels.instance }} expires in {{ $value | humanizeDuration }}."
          description: Replace the file, or remove the CA certificate if it is no longer used. No restart is required.

      - alert: CertificateExpired
        expr: loggerhead_tls_file_expiry_timestamp_seconds{store="keystore"} <= time()
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.subject }} in the keystore of {{ $labels.listener }} on {{ $labels.instance }} has expired."
          description: New connections fail. Replace the file; no restart is required.

      # The excluded limits are harmless for well-behaved clients to reach. In order, they are:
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
          description: docs/reference/limits.md describes the consequences and when to raise the limit.
