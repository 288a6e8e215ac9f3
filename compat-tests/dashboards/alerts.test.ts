/**
 * Tests when each alert of `docker/monitoring/alerts.yaml` fires and when it ends. `promtool` computes this
 * from invented metrics, so that a test of ten minutes takes no time.
 */
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { runOrThrow } from '../../test/support/harness/process.ts'
import { monitoring, prometheusMissing } from './prometheus.ts'

interface Fault {
  /** Minutes after which the alert fires. */
  after: number
  /** The values of each metric: normally, and during the fault. `0+1` grows by 1 in a minute. */
  metrics: Readonly<Record<string, readonly [normal: string, faulty: string]>>
}

const DAY = 86_400

const faults: Readonly<Record<string, Fault>> = {
  BrokerDown: {
    after: 1,
    metrics: { up: ['1', '0'], kafka_controller_kafkacontroller_activecontrollercount: ['1', '1'] },
  },
  NoController: { after: 1, metrics: { kafka_controller_kafkacontroller_activecontrollercount: ['1', '0'] } },
  PartitionsWithoutLeader: {
    after: 1,
    metrics: { kafka_controller_kafkacontroller_offlinepartitionscount: ['0', '3'] },
  },
  PartitionsRefuseWrites: {
    after: 1,
    metrics: { kafka_server_replicamanager_underminisrpartitioncount: ['0', '3'] },
  },
  ReplicasMissing: {
    after: 5,
    metrics: { kafka_server_replicamanager_underreplicatedpartitions: ['0', '3'] },
  },
  BrokersSeparated: { after: 1, metrics: { loggerhead_peer_up: ['1', '0'] } },
  LogDirectoryOffline: { after: 0, metrics: { loggerhead_log_directory_offline: ['0', '1'] } },
  LogDamaged: { after: 0, metrics: { loggerhead_logs_damaged: ['0', '1'] } },
  TieredStorageFails: { after: 10, metrics: { loggerhead_remote_problem: ['0', '1'] } },
  HistoryUnreadable: {
    after: 6,
    metrics: { kafka_server_brokertopicmetrics_remotefetcherrors_total: ['0', '0+1'] },
  },
  UploadsLag: { after: 5, metrics: { loggerhead_remote_upload_lag_seconds: ['200', '4000'] } },
  DiskFilling: { after: 5, metrics: { loggerhead_disk_alert: ['0', '1'] } },
  DiskFull: { after: 0, metrics: { loggerhead_disk_refusing: ['0', '1'] } },
  BackupTooOld: {
    after: 5,
    metrics: { loggerhead_backup_age_seconds: ['86000', '94000'], loggerhead_backup_scheduled: ['1', '1'] },
  },
  KeyValueStoreFull: {
    after: 5,
    metrics: { loggerhead_kv_bytes: ['80', '95'], loggerhead_kv_quota_bytes: ['100', '100'] },
  },
  GroupStuck: {
    after: 15,
    metrics: {
      kafka_consumergroup_current_offset_sum: ['0+5', '50'],
      kafka_consumergroup_current_offset: ['0+5', '50'],
      kafka_consumergroup_lag: ['7', '7'],
      kafka_consumergroup_lag_sum: ['7', '7'],
      kafka_consumergroup_members: ['1', '1'],
    },
  },
  QueueStuck: {
    after: 15,
    metrics: {
      loggerhead_share_group_oldest_unfinished_seconds: ['0', '0+60'],
      kafka_consumergroup_current_offset_sum: ['0+5', '50'],
      kafka_consumergroup_current_offset: ['0+5', '50'],
      kafka_consumergroup_lag: ['0', '7'],
      kafka_consumergroup_members: ['1', '1'],
    },
  },
  DeadLettersNotWritten: { after: 5, metrics: { loggerhead_share_group_unwritten_dead_letters: ['0', '2'] } },
  SubscriptionStuck: { after: 15, metrics: { loggerhead_events_push_state: ['0', '1'] } },
  SubscriptionLosesRecords: {
    after: 1,
    metrics: { loggerhead_events_push_lost_records_total: ['0', '0+1'] },
  },
  BucketEventsLate: { after: 5, metrics: { loggerhead_s3_events_delay_seconds: ['0', '90'] } },
  SchemasNotWritable: { after: 5, metrics: { loggerhead_schemas_writable: ['1', '0'] } },
  CertificateNotRenewed: { after: 15, metrics: { loggerhead_tls_certificate_problem: ['0', '1'] } },
  CertificateExpiring: {
    after: 5,
    metrics: {
      loggerhead_tls_file_expiry_timestamp_seconds: [`${20 * DAY}`, `${10 * DAY}`],
      loggerhead_tls_file_lifetime_seconds: [`${90 * DAY}`, `${90 * DAY}`],
    },
  },
  CertificateExpired: {
    after: 0,
    metrics: { loggerhead_tls_file_expiry_timestamp_seconds: [`${DAY}`, '1'] },
  },
  LimitReached: { after: 1, metrics: { loggerhead_limit_hits_total: ['0', '0+1'] } },
}

/** In every test, the fault begins after 10 minutes, lasts for 30, and is then gone for 30. */
const [BEGIN, LASTS] = [10, 30]

/** Returns a test for promtool, which checks the alerts at four moments. */
function timeline(alertname: string, { after, metrics }: Fault) {
  const labels = '{job="loggerhead",instance="kafka-1:9644",store="keystore"}'
  const alertsAt = (minute: number, names: readonly string[]) => ({
    expr: 'count by (alertname) (ALERTS{alertstate="firing"})',
    eval_time: `${minute}m`,
    exp_samples: names.map(name => ({ labels: `{alertname="${name}"}`, value: 1 })),
  })
  return {
    interval: '1m',
    input_series: Object.entries(metrics).map(([name, [normal, faulty]]) => ({
      series: name + labels,
      values: `${normal}x${BEGIN - 1} ${faulty}x${LASTS - 1} ${normal}x${LASTS}`,
    })),
    promql_expr_test: [
      alertsAt(BEGIN + after - 1, []),
      alertsAt(BEGIN + after + 1, [alertname]),
      alertsAt(BEGIN + LASTS - 1, [alertname]),
      alertsAt(BEGIN + 2 * LASTS, []),
    ],
  }
}

/** Returns a test of a group that has read one partition, and has never committed for a second one. */
function withoutCommit(lag: string, firing: readonly object[]) {
  const series = {
    'members{}': '1x30',
    'current_offset{partition="0"}': '50x30',
    'current_offset_sum{}': '50x30',
    'lag{partition="0"}': '0x30',
    'lag{partition="1"}': lag,
    'lag_sum{}': lag,
  }
  return {
    interval: '1m',
    input_series: Object.entries(series).map(([name, values]) => ({
      series: `kafka_consumergroup_${name}`,
      values,
    })),
    promql_expr_test: [
      { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: '30m', exp_samples: firing },
    ],
  }
}

/** Returns a test of a queue without members, whose oldest record is an hour old. */
function oldQueue(startOffset: string, firing: readonly object[]) {
  return {
    interval: '1m',
    input_series: [
      { series: 'loggerhead_share_group_oldest_unfinished_seconds', values: '3600x30' },
      { series: 'kafka_consumergroup_current_offset', values: startOffset },
    ],
    promql_expr_test: [
      { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: '30m', exp_samples: firing },
    ],
  }
}

/** Returns a test in which exactly these alerts are ever pending or firing within 40 minutes. */
function story(series: Readonly<Record<string, string>>, ...names: string[]) {
  const exp_samples = names.map(name => ({ labels: `{alertname="${name}"}`, value: 1 }))
  return {
    interval: '1m',
    input_series: Object.entries(series).map(([series, values]) => ({ series, values })),
    promql_expr_test: [
      { expr: 'group by (alertname) (count_over_time(ALERTS[41m]))', eval_time: '40m', exp_samples },
    ],
  }
}

/** Returns the series of a group with one member and one partition. */
function group(offset: string, lag: string) {
  const series = { members: '1x40', current_offset: offset, current_offset_sum: offset, lag, lag_sum: lag }
  return Object.fromEntries(Object.entries(series).map(([name, all]) => [`kafka_consumergroup_${name}`, all]))
}

const lostOn = (instance: string) => `loggerhead_events_push_lost_records_total{instance="${instance}"}`

const timeoutMs = 150_000

test.skipIf(prometheusMissing)(
  'each alert fires in time, alone, and ends after its fault',
  async () => {
    const rules = join(monitoring, 'alerts.yaml')
    const names = [...(await readFile(rules, 'utf8')).matchAll(/alert: (\w+)/g)].map(([, name]) => name)
    expect(Object.keys(faults)).toEqual(names)
    const folder = await mkdtemp(join(tmpdir(), 'loggerhead-compat-alerts-'))
    const file = join(folder, 'tests.yaml')
    const tests = [
      ...Object.entries(faults).map(([name, fault]) => timeline(name, fault)),
      withoutCommit('7x30', []), // the group has begun at the end
      withoutCommit('7+1x30', [{ labels: '{alertname="GroupStuck"}', value: 1 }]),
      oldQueue('50+5x30', []), // it works off a backlog
      oldQueue('50x30', [{ labels: '{alertname="QueueStuck"}', value: 1 }]),
      story(group('5x20 9x19', '0x19 4 0x19')), // records arrive after a long pause, and are read
      story(group('5x40', '1x40')), // only the marker of a transaction is left
      story({ ...group('5x40', '1x19 6x20'), loggerhead_partition_aborted_tail_offsets: '_x20 5x20' }),
      story({ ...group('5x40', '8x40'), loggerhead_partition_aborted_tail_offsets: '5x40' }, 'GroupStuck'),
      // The partition gets another leader.
      story({ ...group('5x40', '6x40'), loggerhead_partition_aborted_tail_offsets: '5x19 stale 5x19' }),
      story(group('_x19 5 9+4x19', '_x19 7x20')), // a new group works off a backlog
      story({ 'up{job="loggerhead"}': '0x40' }, 'BrokerDown', 'NoController'),
      // The broker that takes over finds the loss before its first scrape.
      story({ [lostOn('1')]: '0x19 stale', [lostOn('2')]: '_x20 8x20' }, 'SubscriptionLosesRecords'),
      // A certificate for one day is no reason for an alert.
      story({
        loggerhead_tls_file_expiry_timestamp_seconds: `${DAY / 2}x40`,
        loggerhead_tls_file_lifetime_seconds: `${DAY}x40`,
      }),
    ]
    // JSON is valid YAML.
    await writeFile(file, JSON.stringify({ rule_files: [rules], evaluation_interval: '1m', tests }))
    await runOrThrow('promtool', ['test', 'rules', file], { timeoutMs })
    await rm(folder, { recursive: true })
  },
  2 * timeoutMs,
)
