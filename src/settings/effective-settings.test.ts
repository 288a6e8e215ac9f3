import { expect, test } from 'vitest'
import { ManualClock } from '../../test/support/fakes/manual-clock.ts'
import { type LogFields, silentLogger } from '../base/logger.ts'
import { RetentionClock } from '../base/retention-clock.ts'
import { Subscribers } from '../base/subscribers.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { ConfigResourceCode, MetadataImage } from '../cluster/metadata/metadata-image.ts'
import { LogCleaner } from '../storage/directory/log-cleaner.ts'
import { ProducerLimit } from '../storage/log/producers/producer-limit.ts'
import { SettingsAgreement } from './agreement.ts'
import { EffectiveSettings, IgnoredSettings } from './effective-settings.ts'
import { loadConfig } from './load.ts'
import { PartitionSettings, propagateSettings } from './reconfigurables.ts'

function openSettings(overrides: Record<string, string> = {}) {
  const metadata = new MetadataImage()
  const settings = new EffectiveSettings(loadConfig({ overrides }), metadata)
  const set = (resourceName: string, values: Record<string, string>) =>
    metadata.replay({
      type: 'config',
      resourceType: ConfigResourceCode.BROKER,
      resourceName,
      value: new Map(Object.entries(values)),
    })
  return { settings, set }
}

test('the precedence is this broker, all brokers, the start, the default', () => {
  const { settings, set } = openSettings({ 'message.max.bytes': '1' })
  expect(settings.value('message.max.bytes')).toBe(1)
  set('', { 'message.max.bytes': '2' })
  expect(settings.value('message.max.bytes')).toBe(2)
  set('1', { 'message.max.bytes': '3' })
  expect(settings.value('message.max.bytes')).toBe(3)
  set('9', { 'message.max.bytes': '4' })
  expect(settings.text('message.max.bytes')).toBe('3')
  set('1', {})
  set('', {})
  expect(settings.text('message.max.bytes')).toBe('1')
  expect(settings.text('log.segment.bytes')).toBe('1073741824')
})

test('skips a stored value that this version does not allow', () => {
  const { settings, set } = openSettings()
  set('', { 'log.segment.bytes': '2000000', 'num.partitions': '7' })
  set('1', { 'log.segment.bytes': 'much' })
  expect(settings.value('log.segment.bytes')).toBe(2_000_000)
  expect(settings.value('num.partitions')).toBe(1)
})

test('keeps an unknown setting', () => {
  const { settings, set } = openSettings({ 'my.own': 'start' })
  expect(settings.text('my.own')).toBe('start')
  set('', { 'my.own': 'later' })
  expect(settings.text('my.own')).toBe('later')
})

function openFollowers(stored: Record<string, string> = {}) {
  const metadata = new MetadataImage()
  const settings = new EffectiveSettings(loadConfig(), metadata)
  const agreement = new SettingsAgreement(settings, metadata)
  const topics = new PartitionSettings(agreement, silentLogger)
  const clock = new ManualClock()
  const cleaner = new LogCleaner({
    directories: [],
    clock,
    time: new RetentionClock(clock),
    logger: silentLogger,
    backoffMs: 1,
    keyBytesMax: 1,
  })
  const producers = { expirationMs: 1, limit: new ProducerLimit(1) }
  let reconfigured = 0
  const cluster = {
    onConfigsChanged: new Subscribers<[resourceType: number, resourceName: string]>(),
    announceDirectories() {},
    partitions: { reconfigureAll: () => reconfigured++ },
  }
  const set = (resourceType: number, resourceName: string, values: Record<string, string>) => {
    const value = new Map(Object.entries(values))
    metadata.replay({ type: 'config', resourceType, resourceName, value })
    cluster.onConfigsChanged.notify(resourceType, resourceName)
  }
  if (Object.keys(stored).length > 0) set(ConfigResourceCode.BROKER, '', stored)
  let rereads = 0
  const certificates = { reread: async () => void rereads++ }
  propagateSettings(settings, agreement, {
    cluster: cluster as unknown as Cluster,
    topics,
    cleaner,
    producers,
    certificates,
  })
  reconfigured = 0
  return { set, topics, cleaner, producers, reconfigured: () => reconfigured, rereads: () => rereads }
}

test('the value for one listener comes before that for all of them, from wherever it is', () => {
  const metadata = new MetadataImage()
  const config = loadConfig({
    overrides: { 'listener.name.a.ssl.client.auth': 'required', 'ssl.client.auth': 'requested' },
  })
  const settings = new EffectiveSettings(config, metadata)
  const valueFor = (listener: string) => settings.valueFor(listener, 'ssl.client.auth')
  expect([valueFor('A'), valueFor('B')]).toEqual(['required', 'requested'])
  expect([settings.hasOwn('A', 'ssl.client.auth'), settings.hasOwn('B', 'ssl.client.auth')]).toEqual([
    true,
    false,
  ])
  const value = new Map([['listener.name.b.ssl.client.auth', 'none']])
  metadata.replay({ type: 'config', resourceType: ConfigResourceCode.BROKER, resourceName: '1', value })
  expect([valueFor('A'), valueFor('B'), settings.hasOwn('B', 'ssl.client.auth')]).toEqual([
    'required',
    'none',
    true,
  ])
})

test('stored settings are in force after a start', () => {
  const { cleaner, producers } = openFollowers({
    'log.cleaner.backoff.ms': '70',
    'producer.id.expiration.ms': '80',
  })
  expect([cleaner.backoffMs, producers.expirationMs]).toEqual([70, 80])
})

test('a changed broker setting reaches compaction, producers and the defaults of topics', () => {
  const { set, topics, cleaner, producers, reconfigured, rereads } = openFollowers()
  expect(topics.of('a', new Map()).log.segmentBytes).toBe(1_073_741_824)
  set(ConfigResourceCode.BROKER, '1', {
    'log.cleaner.dedupe.buffer.size': '2000000',
    'producer.id.expiration.ms': '80',
    'log.segment.bytes': '2000000',
  })
  expect([cleaner.keyBytesMax, producers.expirationMs, reconfigured()]).toEqual([2_000_000, 80, 1])
  expect(rereads()).toBe(1)
  expect(topics.of('a', new Map()).log.segmentBytes).toBe(2_000_000)
})

test('a changed topic setting does not reach them', () => {
  const { set, reconfigured } = openFollowers()
  set(ConfigResourceCode.TOPIC, 'a', { 'segment.bytes': '2000000' })
  expect(reconfigured()).toBe(0)
})

const unsynced = new Map([['flush.messages', '9223372036854775807']])

test('warns once that acks stay synced', () => {
  const warned: unknown[] = []
  const logger = { ...silentLogger, warn: (fields: LogFields) => void warned.push(fields.topic) }
  const topics = new PartitionSettings({ all: [loadConfig()] }, logger)
  expect(topics.of('a', unsynced).log.syncEveryRecords).toBe(1)
  topics.of('b', unsynced)
  expect(warned).toEqual(['a'])
})

test('topics without settings of their own share one result', () => {
  const topics = new PartitionSettings({ all: [loadConfig()] }, silentLogger)
  const first = topics.of('a', new Map())
  expect(topics.of('b', new Map())).toBe(first)
  topics.forgetDefaults()
  expect(topics.of('b', new Map())).not.toBe(first)
  expect(topics.of('b', new Map())).toEqual(first)
})

function openIgnored() {
  const warned: unknown[] = []
  const ignored = new IgnoredSettings({ ...silentLogger, warn: fields => void warned.push(fields.setting) })
  return { warned, ignored }
}

test('warns once of an ignored broker setting, without its value', () => {
  const { warned, ignored } = openIgnored()
  const wanted = new Map([
    ['message.max.bytes', '5'],
    ['num.io.threads', '9'],
    ['my.own', 'x'],
  ])
  ignored.warnOfBroker(wanted)
  ignored.warnOfBroker(wanted)
  expect(warned).toEqual(['num.io.threads', 'my.own'])
})

test('warns once of an ignored topic setting', () => {
  const { warned, ignored } = openIgnored()
  const wanted = new Map([
    ['preallocate', 'true'],
    ['retention.ms', '5'],
    ['compression.lz4.level', '5'],
  ])
  ignored.warnOfTopic('events', wanted)
  ignored.warnOfTopic('others', wanted)
  expect(warned).toEqual(['preallocate', 'compression.lz4.level'])
})
