import { expect, test } from 'vitest'
import { findUnit, toPlainNumber } from '../protocol/setting-units.ts'
import { settingsTable } from './broker-settings.ts'
import { groupSettings } from './group-settings.ts'
import { loadConfig } from './load.ts'
import { topicSettings } from './topic-settings.ts'

test.each([
  ['retention.bytes', '4GiB', '4294967296'],
  ['retention.bytes', '4G', '4294967296'],
  ['retention.bytes', '4GB', '4294967296'],
  ['retention.bytes', '4Gi', '4294967296'],
  ['retention.bytes', ' 1.5 kib ', '1536'],
  ['retention.bytes', '100B', '100'],
  ['log.cleaner.dedupe.buffer.size', '1M', '1048576'],
  ['leader.replication.throttled.rate', '50MiB/s', '52428800'],
  ['producer_byte_rate', '1MiB', '1048576'],
  ['retention.ms', '7d', '604800000'],
  ['retention.ms', '1m', '60000'],
  ['retention.ms', '1.1h', '3960000'],
  ['retention.ms', '1d12h', '129600000'],
  ['retention.ms', '250ms', '250'],
  ['quota.window.size.seconds', '2m', '120'],
  ['offsets.retention.minutes', '2h', '120'],
  ['log.retention.hours', '7d', '168'],
])('%s=%s is %s', (name, text, plain) => expect(toPlainNumber(name, text)).toBe(plain))

test.each([
  ['retention.ms', '-1'],
  ['flush.ms', '9223372036854775807'],
  ['log.cleaner.io.max.bytes.per.second', '1.7976931348623157E308'],
  ['retention.ms', 'forever'],
  ['group.max.size', '1K'],
  ['ssl.key.password', '7d'],
])('%s=%s is left to the rules of the setting', (name, text) => expect(toPlainNumber(name, text)).toBe(text))

test.each([
  ['retention.bytes', '30m', 'must be bytes, or a size in KiB'],
  ['retention.bytes', '7d', 'must be bytes, or a size in KiB'],
  ['retention.bytes', '1MiB/s', 'must be bytes, or a size in KiB'],
  ['retention.bytes', '0.1KiB', 'must be a whole number of bytes'],
  ['retention.bytes', '9000PiB', 'must be less than 2^53 bytes'],
  ['retention.ms', '1M', 'must be milliseconds, or a duration in ms'],
  ['retention.ms', '4GiB', 'must be milliseconds, or a duration in ms'],
  ['retention.ms', '-1d', 'must be milliseconds, or a duration in ms'],
  ['retention.ms', '1h30', 'must be milliseconds, or a duration in ms'],
  ['log.retention.hours', '90m', 'must be a whole number of hours'],
])('%s=%s is refused', (name, text, problem) => {
  expect(() => toPlainNumber(name, text)).toThrow(`${name}=${text}: ${problem}`)
})

test('only numbers have a unit, and every number that names a size or a time has one', () => {
  const all = [
    ...settingsTable.values(),
    ...Object.entries(topicSettings).map(([name, { setting }]) => ({ name, setting })),
    ...Object.entries(groupSettings).map(([name, setting]) => ({ name, setting })),
  ]
  const wrong = all.filter(({ name, setting }) =>
    /^(?:INT|LONG|SHORT|DOUBLE)$/.test(setting.type)
      ? /\b(?:bytes|ms|seconds|minutes|hours|timeout|time)\b/.test(name) && !findUnit(name)
      : findUnit(name),
  )
  expect(wrong.map(({ name }) => name)).toEqual([])
})

test('files, variables, options and programs may use units, and the broker reports plain numbers', () => {
  const config = loadConfig({
    files: [{ path: 'server.properties', text: 'log.retention.hours=7d' }],
    env: { KAFKA_LOG_RETENTION_BYTES: '4GiB' },
    flags: [{ name: 'listener.name.plaintext.connections.max.reauth.ms', text: '1h', flag: '--set' }],
    overrides: { 'loggerhead.journal.bytes': '8MiB' },
  })
  expect(config.text('log.retention.hours')).toBe('168')
  expect(config.text('log.retention.bytes')).toBe('4294967296')
  expect(config.valueFor('PLAINTEXT', 'connections.max.reauth.ms')).toBe(3_600_000)
  expect(config.value('loggerhead.journal.bytes')).toBe(8 << 20)
})

test('a start names the value as it was written, if it is out of range or not whole', () => {
  const env = { KAFKA_LOG_RETENTION_HOURS: '90m', KAFKA_LOG_SEGMENT_BYTES: '4GiB' }
  expect(() => loadConfig({ env })).toThrow(
    'log.retention.hours=90m (KAFKA_LOG_RETENTION_HOURS): must be a whole number of hours\n' +
      'log.segment.bytes=4GiB (KAFKA_LOG_SEGMENT_BYTES): is 4294967296 bytes, but must be a whole number from 1048576 to 2147483647',
  )
})
