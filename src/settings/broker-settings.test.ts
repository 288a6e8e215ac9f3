import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { listFiles, SourceFile } from '../../test/support/harness/source-files.ts'
import { isOnlyForAuthorizer } from './authorizer-settings.ts'
import { settingsTable } from './broker-settings.ts'
import type { Setting } from './setting.ts'
import { findTopicSetting, topicSettings } from './topic-settings.ts'

interface KafkaSetting {
  name: string
  type: string
  default: string | null
  valid?: string
  dynamic?: boolean
}

const kafka: { broker: KafkaSetting[]; topic: KafkaSetting[] } = JSON.parse(
  readFileSync(new URL('testdata/kafka-settings.json', import.meta.url), 'utf8'),
)
/** Returns whether Kafka's broker does not define this setting. */
const own = (name: string) => name.startsWith('loggerhead.') || isOnlyForAuthorizer(name)

/**
 * Settings for which Loggerhead's table has a minimum, but Kafka's table has none. Kafka checks their minimum
 * elsewhere.
 */
const boundedHere = new Set([
  'log.cleaner.dedupe.buffer.size',
  'log.flush.interval.ms',
  'log.flush.scheduler.interval.ms',
  'log.retention.hours',
  'log.retention.minutes',
  'log.retention.ms',
  'log.roll.jitter.ms',
  'log.roll.ms',
])

test('has all broker settings of Kafka, and otherwise only our own', () => {
  const names = [...settingsTable.keys()].filter(name => !own(name))
  expect(names).toEqual(kafka.broker.map(({ name }) => name).sort())
})

test('has all topic settings of Kafka', () => {
  expect(
    Object.keys(topicSettings)
      .filter(name => !own(name))
      .sort(),
  ).toEqual(kafka.topic.map(({ name }) => name).sort())
})

test('broker settings have the type and default of Kafka, and are dynamic where Kafka’s are', () => {
  for (const expected of kafka.broker) {
    const { setting } = settingsTable.get(expected.name)!
    expect({ name: expected.name, ...factsOf(setting) }).toEqual({
      name: expected.name,
      type: expected.type,
      default: expected.default,
      dynamic: expected.dynamic ?? false,
    })
  }
})

test('topic settings have the type and default of Kafka', () => {
  for (const { name, type, default: fallback } of kafka.topic) {
    const facts = factsOf(findTopicSetting(name)!.setting)
    expect({ name, type: facts.type, default: facts.default }).toEqual({ name, type, default: fallback })
  }
})

test('settings have the range of Kafka', () => {
  const rows = [
    ...kafka.broker.map(row => ({ row, setting: settingsTable.get(row.name)!.setting })),
    ...kafka.topic.map(row => ({ row, setting: findTopicSetting(row.name)!.setting })),
  ]
  for (const { row, setting } of rows) {
    for (const [text, isAllowed] of boundaries(row)) {
      expect([row.name, text, setting.parse(text) !== undefined]).toEqual([row.name, text, isAllowed])
    }
  }
})

test('defaults differ from Kafka’s only where `kafka` says so', () => {
  const differences = [...settingsTable.values()]
    .filter(({ setting }) => setting.kafkaDefault !== undefined)
    .map(({ name, setting }) => `${name} ${setting.kafkaDefault} -> ${setting.default}`)
  expect(differences).toEqual([
    'group.consumer.assignment.interval.ms 1000 -> 0',
    'group.consumer.heartbeat.interval.ms 5000 -> 1000',
    'group.consumer.max.size 2147483647 -> 5000',
    'group.consumer.min.heartbeat.interval.ms 5000 -> 100',
    'group.consumer.min.session.timeout.ms 45000 -> 1000',
    'group.max.size 2147483647 -> 1000',
    'group.share.assignment.interval.ms 1000 -> 0',
    'group.share.heartbeat.interval.ms 5000 -> 1000',
    'group.share.max.size 200 -> 1000',
    'group.share.min.heartbeat.interval.ms 5000 -> 100',
    'group.share.min.record.lock.duration.ms 15000 -> 1000',
    'group.share.min.session.timeout.ms 45000 -> 1000',
    'group.streams.assignment.interval.ms 1000 -> 0',
    'group.streams.heartbeat.interval.ms 5000 -> 1000',
    'group.streams.max.size 2147483647 -> 5000',
    'group.streams.min.heartbeat.interval.ms 5000 -> 100',
    'group.streams.min.session.timeout.ms 45000 -> 1000',
    'listeners PLAINTEXT://:9092 -> PLAINTEXT://localhost:9092',
    'log.dir /tmp/kafka-logs -> ./data',
    'log.flush.interval.messages 9223372036854775807 -> 1',
    'max.connection.creation.rate 2147483647 -> 200',
    'max.connections 2147483647 -> 10000',
    'max.connections.per.ip 2147483647 -> 5000',
    'node.id null -> 1',
    'offsets.topic.replication.factor 3 -> 1',
    'process.roles null -> broker,controller',
    'remote.log.manager.task.interval.ms 30000 -> 5000',
    'sasl.enabled.mechanisms GSSAPI -> SCRAM-SHA-256,SCRAM-SHA-512',
    'share.coordinator.state.topic.min.isr 2 -> 1',
    'share.coordinator.state.topic.replication.factor 3 -> 1',
    'transaction.state.log.min.isr 2 -> 1',
    'transaction.state.log.replication.factor 3 -> 1',
  ])
})

test('defaults are allowed, and written as they are reported', () => {
  const settings = [...settingsTable.values(), ...Object.values(topicSettings)].map(({ setting }) => setting)
  for (const setting of settings.filter(setting => setting.default !== null)) {
    expect(setting.parse(setting.default!)?.text).toBe(setting.default)
  }
})

test('each setting with an effect is read somewhere', () => {
  /** No code reads these settings by name. They only take effect as synonyms of other settings. */
  const indirect = [
    'log.flush.scheduler.interval.ms',
    'log.retention.hours',
    'log.retention.minutes',
    'log.roll.hours',
    'log.roll.jitter.hours',
  ]
  const sources = listFiles('src')
    .filter(path => path.endsWith('.ts') && !path.endsWith('.test.ts'))
    .filter(path => !/\/(authorizer|broker|loggerhead|tls)-settings\.ts$/.test(path))
    .map(path => new SourceFile(path).code)
  const unread = [...settingsTable.values()]
    .filter(({ ignored, name }) => !ignored && !sources.some(code => code.includes(`'${name}'`)))
    .map(({ name }) => name)
    // `group-settings` puts these names together from the type of a group.
    .filter(name => !/^group\.(consumer|share|streams)\..*\.(interval|timeout)\.ms$/.test(name))
  expect(unread).toEqual(indirect)
})

test('each setting with an effect has a description', () => {
  const undescribed = [...settingsTable.values()].filter(({ ignored, setting }) => !ignored && !setting.doc)
  expect(undescribed.map(({ name }) => name)).toEqual([])
})

function factsOf(setting: Setting) {
  const kafkaDefault = setting.kafkaDefault === undefined ? setting.default : setting.kafkaDefault
  return { type: setting.type, default: kafkaDefault, dynamic: setting.dynamic }
}

/**
 * Returns test values for a Kafka setting, at the ends of its allowed range and just outside. Each comes with
 * a flag that says whether Kafka allows the value.
 */
function boundaries({ name, type, valid = '' }: KafkaSetting): [string, boolean][] {
  const range = /^\[(-?\d+),\.\.\.(?:,(-?\d+))?\](?: or (-?\d+))?$/.exec(valid)
  if (range) {
    const [, min, max, or] = range
    const checks: [string, boolean][] = [
      [min!, true],
      [String(Number(min) - (type === 'DOUBLE' ? 0.01 : or ? 1 : 1)), false],
    ]
    if (max) checks.push([max, true], [String(Number(max) + 1), false])
    if (or) checks.push([or, true])
    return checks
  }
  const bits = { SHORT: 15n, INT: 31n, LONG: 63n }[type]
  if (bits) {
    const limit = 1n << bits
    const least: [string, boolean][] = boundedHere.has(name) ? [] : [[String(-limit), true]]
    return [...least, [String(-limit - 1n), false], [String(limit - 1n), true], [String(limit), false]]
  }
  const words = /^(\(case insensitive\) )?\[([A-Za-z].*)\]$/.exec(valid)
  if (!words)
    return type === 'BOOLEAN'
      ? [
          ['TRUE', true],
          ['yes', false],
        ]
      : []
  const one = words[2]!.split(', ')[0]!
  return [
    [one, true],
    [one.toUpperCase(), Boolean(words[1]) || one === one.toUpperCase()],
    ['nonsense', false],
  ]
}
