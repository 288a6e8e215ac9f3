/** @module-tag system */
import { expect, test } from 'vitest'
import type { ConsoleFixture } from '../../../../test/support/fixtures/console-fixture.ts'
import { playS3, type SendS3 } from '../../../../test/support/fixtures/s3-fixture.ts'
import { OffsetSpec, requireOffsets } from '../../../client/offsets.ts'
import { PartitionFetcher } from '../../../client/partition-fetcher.ts'
import { DeleteTopics } from '../../../protocol/messages/delete-topics.ts'
import { IncrementalAlterConfigs } from '../../../protocol/messages/incremental-alter-configs.ts'
import { ZERO_UUID } from '../../../protocol/schema.ts'

const rule = (topic: string, event = 's3:ObjectCreated:*', more = '') =>
  `<QueueConfiguration><Queue>arn:loggerhead:kafka:::${topic}</Queue><Event>${event}</Event>${more}</QueueConfiguration>`
const filter = (name: string, value: string) =>
  `<Filter><S3Key><FilterRule><Name>${name}</Name><Value>${value}</Value></FilterRule></S3Key></Filter>`
const notify = (s3: SendS3, ...rules: string[]) =>
  s3('PUT /photos?notification', {
    body: `<NotificationConfiguration>${rules.join('')}</NotificationConfiguration>`,
  })

async function eventsIn({ cluster: { client } }: ConsoleFixture, topic: string) {
  await client.requireTopic(topic)
  const all = client.view.topics.get(topic)!.partitions.map((_, partition) => ({ topic, partition }))
  const ends = await requireOffsets(client, all, OffsetSpec.END)
  const positions = all.map((one, index) => ({ ...one, offset: 0, endOffset: ends[index]! }))
  const events = []
  for await (const { records } of new PartitionFetcher(client, positions, {
    isolation: 'read-committed',
  }).batches())
    for (const { key, value } of records)
      events.push({ key: String(key), ...JSON.parse(String(value)).Records[0] })
  return events
}

async function gaugeOf({ cluster }: ConsoleFixture, name: string): Promise<number> {
  const text = await cluster.brokers.get(1)!.metrics()
  return Number(RegExp(`^loggerhead_s3_events_${name}{bucket="photos"} (.*)`, 'm').exec(text)?.[1])
}

test('rules choose events by name and key, and wrong rules are refused', () =>
  playS3(async (s3, fixture) => {
    await fixture.createTopic('events')
    await s3('PUT /photos')
    const refusals = [
      [rule('missing'), 'InvalidArgument'],
      [rule('__bucket.photos'), 'AccessDenied'],
      [rule('events', 's3:ObjectRestore:*'), 'InvalidArgument'],
      [rule('events', undefined, filter('infix', 'a')), 'InvalidArgument'],
      [rule('events').replace('loggerhead:kafka', 'aws:sqs'), 'InvalidArgument'],
      ['<EventBridgeConfiguration/>', 'NotImplemented'],
    ]
    for (const [xml, code] of refusals) expect((await notify(s3, xml!)).code, xml).toBe(code)
    const created = rule('events', undefined, filter('Suffix', '.png'))
    await notify(s3, created, rule('events', 's3:ObjectRemoved:Delete', filter('prefix', 'a')))
    expect((await s3('GET /photos?notification')).all('Value')).toEqual(['.png', 'a'])
    for (const method of ['PUT', 'DELETE'])
      for (const key of ['a/x%20%2B.png', 'b.txt']) await s3(`${method} /photos/${key}`)
    expect((await s3('DELETE /photos')).status).toBe(204)
    const object = { key: 'a/x+%2B.png', sequencer: expect.stringMatching(/^[\dA-F]{16}$/) }
    const eTag = 'd41d8cd98f00b204e9800998ecf8427e'
    expect((await eventsIn(fixture, 'events')).map(one => [one.key, one.eventName, one.s3.object])).toEqual([
      ['photos/a/x +.png', 'ObjectCreated:Put', { ...object, size: 0, eTag }],
      ['photos/a/x +.png', 'ObjectRemoved:Delete', object],
    ])

    await s3('PUT /photos')
    await notify(s3, created)
    await s3('PUT /photos/again.png')
    await fixture.cluster.pause(1_000)
    expect((await eventsIn(fixture, 'events')).at(-1).key).toBe('photos/again.png')
  }))

test('events wait for a deleted topic, show in the metrics, and end with their rules', () =>
  playS3(async (s3, fixture) => {
    const { cluster } = fixture
    const loseTopic = async (key: string) => {
      await cluster.ask(1, DeleteTopics, {
        topics: [{ name: 'events', topicId: ZERO_UUID }],
        timeoutMs: 5_000,
      })
      await s3(`PUT /photos/${key}`)
      await cluster.pause(90_000)
    }
    await fixture.createTopic('events')
    await s3('PUT /photos')
    await notify(s3, rule('events'))
    await s3('PUT /photos/early')
    await cluster.pause(1_000)
    await loseTopic('late')
    expect(await gaugeOf(fixture, 'waiting')).toBe(1)
    expect(await gaugeOf(fixture, 'delay_seconds')).toBeCloseTo(90, 0)
    await fixture.createTopic('events')
    await cluster.pause(31_000)
    expect((await eventsIn(fixture, 'events')).map(({ key }) => key)).toEqual(['photos/late'])
    expect(await gaugeOf(fixture, 'waiting')).toBe(0)

    await loseTopic('dropped')
    for (const key of ['early', 'late', 'dropped']) await s3(`DELETE /photos/${key}`)
    expect((await s3('DELETE /photos')).code).toBe('OperationAborted')
    await notify(s3)
    expect((await s3('DELETE /photos')).status).toBe(204)
  }))

test('a topic that refuses records neither fills nor delays another, and gets its events later', () =>
  playS3(async (s3, fixture) => {
    const { cluster } = fixture
    const limit = (value: string) =>
      cluster.ask(1, IncrementalAlterConfigs, {
        validateOnly: false,
        resources: [
          {
            resourceType: 2,
            resourceName: 'bad',
            configs: [{ name: 'max.message.bytes', configOperation: 0, value }],
          },
        ],
      })
    const keysIn = async (topic: string) => (await eventsIn(fixture, topic)).map(({ key }) => key)
    for (const topic of ['good', 'bad']) await fixture.createTopic(topic, 1)
    await limit('100')
    await s3('PUT /photos')
    await notify(s3, rule('good'), rule('bad', undefined, filter('prefix', '1')))
    const keys = Array.from({ length: 20 }, (_, at) => `photos/${at}`)
    for (const key of keys) await s3(`PUT /${key}`)
    await cluster.pause(10_000)
    expect(await keysIn('good')).toEqual(keys)
    expect(cluster.partitionOn(1, 'good').log.aborted.isEmpty).toBe(true)
    expect(await gaugeOf(fixture, 'waiting')).toBe(11)

    await cluster.brokers.get(1)!.close()
    await cluster.start(1)
    await limit('1000000')
    await cluster.pause(10_000)
    expect(await keysIn('bad')).toEqual(keys.filter(key => key.includes('/1')))
    expect(await keysIn('good')).toEqual(keys)
    expect(await gaugeOf(fixture, 'waiting')).toBe(0)
  }))

test('each change has one event, although the leader dies or is cut off at every step of a delivery', () =>
  playS3(
    async (s3, fixture) => {
      const { cluster } = fixture
      await fixture.createTopic('events', 2)
      await s3('PUT /photos')
      await s3('PUT /photos?versioning', {
        body: '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>',
      })
      await notify(s3, rule('events'))
      for (let delayMs = 0; delayMs < 60; delayMs += 4) {
        await s3('PUT /photos/a')
        await cluster.pause(1_000)
        const leader = cluster.leadersOf('__bucket.photos', 1)[0]!
        await s3('PUT /photos/b')
        await cluster.pause(delayMs)
        const { network } = cluster.simulation
        const dies = delayMs % 8 === 0
        if (dies) cluster.hosts.get(leader)!.cutPower()
        else
          for (const id of cluster.nodes) if (id !== leader) network.cut(`broker-${leader}`, `broker-${id}`)
        await cluster.pause(5_000)
        if (dies) await cluster.start(leader)
        else network.heal()
        await cluster.pause(3_000)
      }
      await cluster.pause(45_000)
      const events = await eventsIn(fixture, 'events')
      for (const key of ['a', 'b']) {
        const versions = (await s3(`GET /photos?versions&prefix=${key}`)).all('VersionId').reverse()
        const own = events.filter(one => one.key === `photos/${key}`)
        expect(own.map(one => one.s3.object.versionId)).toEqual(versions)
        expect(versions).toHaveLength(15)
      }
    },
    { brokers: 3 },
  ))
