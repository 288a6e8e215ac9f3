import { describe, expect, test } from 'vitest'
import { Compression } from '../protocol/compression.ts'
import { DEFAULT_LOG_SETTINGS } from '../storage/log/log-settings.ts'
import { loadConfig } from './load.ts'
import { keepsAcksSynced, logSettingsOf, parseTopicSettings, partitionRulesOf } from './topic-settings.ts'

const config = loadConfig()
const parse = (name: string, value: string | null) => parseTopicSettings(config, [{ name, value }])

/** Returns the settings that a partition uses, given the settings of the broker and of the topic. */
function settingsOf(broker: Record<string, string | number | boolean>, topic: Record<string, string> = {}) {
  const settings = loadConfig({ overrides: broker })
  const wanted = Object.entries(topic).map(([name, value]) => ({ name, value }))
  const overrides = parseTopicSettings(settings, wanted)
  return {
    log: logSettingsOf(settings, overrides),
    rules: partitionRulesOf(settings, overrides),
    keepsAcksSynced: keepsAcksSynced(settings, overrides),
  }
}

test('the log has Kafka’s defaults, but syncs before each ack', () => {
  expect(settingsOf({}).log).toEqual(DEFAULT_LOG_SETTINGS)
})

test('the rules for producers have Kafka’s defaults', () => {
  expect(settingsOf({}).rules).toEqual({
    batchBytesMax: 1_048_588,
    decompressedRecordBytesMax: 2_147_483_639,
    requireKeys: false,
    timestampBeforeMaxMs: Infinity,
    timestampAfterMaxMs: 3_600_000,
    stampsAppendTime: false,
    codec: undefined,
    compressionLevel: undefined,
    minInsyncReplicas: 1,
  })
})

test('a setting of the topic takes precedence over the one of the broker', () => {
  const broker = {
    'log.segment.bytes': 2_000_000,
    'compression.type': 'zstd',
    'log.cleanup.policy': 'compact,delete',
  }
  const { log, rules } = settingsOf(broker, { 'compression.type': 'gzip' })
  expect(log).toMatchObject({ segmentBytes: 2_000_000, isCompacted: true, isDeleted: true })
  expect(rules).toMatchObject({ codec: Compression.gzip, requireKeys: true })
})

test.each([
  [{}, '-1', undefined],
  [{}, '0', 0],
  [{}, '-2', 604_800_000],
  [{ 'log.retention.hours': 1 }, '-2', 3_600_000],
  [{ 'log.retention.hours': -1 }, '-2', undefined],
])('with the broker settings %o, finished jobs with the limit %s expire after %s ms', (broker, limit, ms) => {
  const topic = { 'retention.ms': '-1', 'loggerhead.finished.retention.ms': limit }
  expect(settingsOf(broker, topic).log.finishedRetentionMs).toBe(ms)
})

test('the level belongs to the compression of the topic', () => {
  const levels = { 'compression.gzip.level': '4', 'compression.zstd.level': '5' }
  const levelOf = (type: string, topic: Record<string, string> = levels) =>
    settingsOf({ 'compression.type': type }, topic).rules.compressionLevel
  expect(['gzip', 'zstd', 'lz4', 'producer'].map(type => levelOf(type))).toEqual([4, 5, undefined, undefined])
  expect(levelOf('gzip', {}), 'the default of gzip').toBeUndefined()
})

test('a timestamp of the broker needs no limits', () => {
  expect(settingsOf({}, { 'message.timestamp.type': 'LogAppendTime' }).rules).toMatchObject({
    stampsAppendTime: true,
    timestampBeforeMaxMs: Infinity,
    timestampAfterMaxMs: Infinity,
  })
})

test('a compacted topic closes a segment before the maximum compaction lag', () => {
  const lag = { 'max.compaction.lag.ms': '5000' }
  expect(settingsOf({}, { ...lag, 'cleanup.policy': 'compact' }).log.segmentMs).toBe(5_000)
  expect(settingsOf({}, lag).log.segmentMs).toBe(604_800_000)
})

test.each([
  [{ 'log.retention.hours': 5 }, 18_000_000],
  [{ 'log.retention.hours': 5, 'log.retention.minutes': 3 }, 180_000],
  [{ 'log.retention.minutes': 3, 'log.retention.ms': 70 }, 70],
  [{ 'log.retention.hours': -1 }, -1],
])('the smallest unit of a time takes precedence: %o', (overrides, retentionMs) => {
  expect(settingsOf(overrides).log.retentionMs).toBe(retentionMs)
})

test('reads the synonyms of rolling and flushing', () => {
  const overrides = { 'log.roll.hours': 2, 'log.roll.jitter.hours': 1, 'log.flush.scheduler.interval.ms': 9 }
  expect(settingsOf(overrides).log).toMatchObject({
    segmentMs: 7_200_000,
    segmentJitterMs: 3_600_000,
    syncEveryMs: 9,
  })
})

test('returns the settings of a client in Kafka’s spelling', () => {
  const wanted = [
    { name: 'cleanup.policy', value: ' compact , delete' },
    { name: 'max.compaction.lag.ms', value: '007' },
    { name: 'min.cleanable.dirty.ratio', value: '0.500' },
    { name: 'leader.replication.throttled.replicas', value: '0:1,1:2' },
  ]
  expect([...parseTopicSettings(config, wanted).values()]).toEqual(['compact,delete', '7', '0.5', '0:1,1:2'])
})

test.each([
  ['nosuch', '1', 'Unknown topic config name: nosuch'],
  ['__proto__', '1', 'Unknown topic config name: __proto__'],
  ['retention.ms', null, 'Null value not supported for topic configs: retention.ms'],
  [
    'retention.ms',
    'abc',
    'Invalid value abc for configuration retention.ms: must be a whole number from -1 to 9223372036854775807',
  ],
  [
    'segment.bytes',
    '100',
    'Invalid value 100 for configuration segment.bytes: must be a whole number from 1048576 to 2147483647',
  ],
  [
    'cleanup.policy',
    'keep',
    'Invalid value keep for configuration cleanup.policy: must be a comma-separated list of compact, delete',
  ],
  [
    'compression.gzip.level',
    '0',
    'Invalid value 0 for configuration compression.gzip.level: must be a whole number from 1 to 9, or -1',
  ],
  [
    'flush.messages',
    '9223372036854775808',
    'Invalid value 9223372036854775808 for configuration flush.messages: must be a whole number',
  ],
  [
    'index.interval.bytes',
    '1.5',
    'Invalid value 1.5 for configuration index.interval.bytes: must be a whole number',
  ],
  ['preallocate', 'maybe', 'Invalid value maybe for configuration preallocate: must be true or false'],
  [
    'min.cleanable.dirty.ratio',
    'NaN',
    'Invalid value NaN for configuration min.cleanable.dirty.ratio: must be a number from 0 to 1',
  ],
  ['leader.replication.throttled.replicas', 'x', 'must be * or a comma-separated list of PARTITION:BROKER'],
])('refuses %s=%s with INVALID_CONFIG', (name, value, message) => {
  expect(() => parse(name, value)).toThrow(
    expect.objectContaining({ code: 40, message: expect.stringContaining(message) }),
  )
})

test('refuses a minimum compaction lag above the maximum', () => {
  const wanted = [
    { name: 'min.compaction.lag.ms', value: '10' },
    { name: 'max.compaction.lag.ms', value: '5' },
  ]
  expect(() => parseTopicSettings(config, wanted)).toThrow(
    'min.compaction.lag.ms=10 exceeds max.compaction.lag.ms=5',
  )
})

describe('a partition', () => {
  const LONG_MAX = '9223372036854775807'
  const syncsOf = (broker: Record<string, string | number | boolean>, topic: Record<string, string> = {}) => {
    const { log, keepsAcksSynced } = settingsOf(broker, topic)
    return [log.syncEveryRecords, log.syncEveryMs, keepsAcksSynced]
  }

  test('always syncs before each ack in a cluster', () => {
    const cluster = {
      'node.id': 1,
      'controller.quorum.voters': '1@a:9093,2@b:9093,3@c:9093',
      'controller.listener.names': 'CONTROLLER',
      listeners: 'PLAINTEXT://a:9092,CONTROLLER://a:9093',
      'loggerhead.unsynced.acks.enable': true,
    }
    expect(syncsOf(cluster)).toEqual([1, Infinity, false])
    for (const count of ['100', LONG_MAX])
      expect(syncsOf(cluster, { 'flush.messages': count })).toEqual([1, Infinity, true])
    expect(syncsOf({ ...cluster, 'loggerhead.dev': true })).toEqual([1, Infinity, false])
  })

  test('syncs before each ack by default', () => {
    expect(syncsOf({})).toEqual([1, Infinity, false])
    expect(syncsOf({ 'loggerhead.unsynced.acks.enable': true }), 'allowed, but not set').toEqual([
      1,
      Infinity,
      false,
    ])
  })

  test('syncs after a number of records, as Kafka does', () => {
    expect(syncsOf({ 'log.flush.interval.messages': '1000' })).toEqual([1000, Infinity, false])
    expect(syncsOf({}, { 'flush.messages': '5', 'flush.ms': '100' })).toEqual([5, 100, false])
  })

  test('syncs before each ack when unsynced acks are set, but not allowed', () => {
    expect(syncsOf({ 'log.flush.interval.messages': LONG_MAX })).toEqual([1, Infinity, true])
    expect(syncsOf({}, { 'flush.messages': LONG_MAX, 'flush.ms': '1000' })).toEqual([1, 1000, true])
  })

  test('leaves syncs to the operating system when unsynced acks are set and allowed', () => {
    const wanted = { 'log.flush.interval.messages': LONG_MAX }
    expect(syncsOf({ ...wanted, 'loggerhead.unsynced.acks.enable': true })).toEqual([
      Infinity,
      Infinity,
      false,
    ])
    expect(syncsOf({ ...wanted, 'loggerhead.dev': true })).toEqual([Infinity, Infinity, false])
    expect(syncsOf({ 'loggerhead.dev': true })).toEqual([Infinity, Infinity, false])
  })

  test('syncs before each ack in development mode when its topic asks for it', () => {
    expect(syncsOf({ 'loggerhead.dev': true }, { 'flush.messages': '1' })).toEqual([1, Infinity, false])
  })
})

test("a queue's own retention.ms replaces that of the broker for its finished jobs too", () => {
  const topic = { 'retention.ms': '2592000000', 'loggerhead.finished.retention.ms': '-2' }
  expect(settingsOf({}, topic).log).toMatchObject({
    retentionMs: 2_592_000_000,
    finishedRetentionMs: undefined,
  })
})
