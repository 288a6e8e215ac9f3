/**
 * @module-tag system
 */
import { expect, test, vi } from 'vitest'
import { QueueFixture } from '../../../test/support/fixtures/queue-fixture.ts'
import { alterQuotas } from '../../client/admin/quotas.ts'
import { trimPartitions } from '../../client/topics.ts'
import { CreateAcls } from '../../protocol/messages/create-acls.ts'
import { Produce } from '../../protocol/messages/produce.ts'
import { AclOperation, AclPermission, PatternType, ResourceType } from '../../security/acl.ts'

test('an append wakes as many waiting fetches as it has work for, in the order of their arrival', () =>
  QueueFixture.play({}, async fixture => {
    const fetched: string[] = []
    for (let i = 0; i < 30; i++) {
      const worker = await fixture.worker(`w${i}`)
      void worker.fetch(1, 20_000).then(text => fetched.push(`w${i} ${text}`))
    }
    await fixture.cluster.pause(100)
    const checks = vi.spyOn(fixture.leader.context.cluster.partitions.require('jobs', 0), 'requireLeader')
    await fixture.produce(2)
    await fixture.cluster.pause(100)
    expect(fetched.sort()).toEqual(['w0 0', 'w1 1'])
    expect(checks).toHaveBeenCalledTimes(2)
  }))

test('a waiting fetch gets a record that is released, whose lock expires, or that the window has room for', () =>
  QueueFixture.play({ group: { 'share.partition.max.record.locks': 100 } }, async fixture => {
    const [a, b] = [await fixture.worker('a'), await fixture.worker('b')]
    await fixture.produce(101)
    await a.fetch(100)
    const after = async (event: () => Promise<unknown>) => {
      const fetching = b.fetch(1, 40_000)
      await fixture.cluster.pause(100)
      await event()
      return await fetching
    }
    expect(await after(() => a.send('release', 5))).toBe('5#2')
    expect(await after(() => a.send('accept', 6))).toBe('100')
    expect(await after(async () => {})).toBe('0#2')
  }))

test('a fetch for no bytes acquires nothing, but one for a single byte gets a whole batch', () =>
  QueueFixture.play({}, async fixture => {
    const worker = await fixture.worker('a')
    await fixture.produce(1)
    expect(await worker.fetch(1, 100, { maxBytes: 0 })).toBe('')
    expect(await worker.fetch(1, 100, { maxBytes: 1 })).toBe('0')
  }))

test('a closed connection releases its records at once, and its waiting fetch acquires nothing', () =>
  QueueFixture.play({}, async fixture => {
    const [a, b] = [await fixture.worker('a'), await fixture.worker('b')]
    await fixture.produce(1)
    await a.fetch()
    a.fetch(1, 20_000).catch(() => {})
    await fixture.cluster.pause(100)
    a.connection.close()
    await fixture.cluster.pause(100)
    await fixture.produce(1)
    expect(await b.fetch()).toBe('0#2 1')
  }))

test('a fetch whose client has left acquires nothing, although a Produce request keeps its session', () =>
  QueueFixture.play({}, async fixture => {
    const [a, b] = [await fixture.worker('a'), await fixture.worker('b')]
    await a.fetch()
    a.fetch(1, 20_000).catch(() => {})
    a.connection.request(Produce, { acks: 1, timeoutMs: 0, topicData: [] }).catch(() => {})
    await fixture.cluster.pause(100)
    a.connection.close()
    await fixture.cluster.pause(100)
    await fixture.produce(1)
    await fixture.cluster.pause(100)
    expect(await b.fetch(1, 1_000)).toBe('0')
  }))

test('a closed connection also releases the records of a partition that its session has forgotten', () =>
  QueueFixture.play({}, async fixture => {
    const [a, b] = [await fixture.worker('a'), await fixture.worker('b')]
    await fixture.produce(1)
    await a.fetch()
    await a.fetch(1, 0, { forgottenTopicsData: [{ topicId: fixture.topicId, partitions: [0] }] })
    expect(await b.fetch()).toBe('')
    a.connection.close()
    expect(await b.fetch(1, 1_000)).toBe('0#2')
  }))

test('each fetch begins at another partition', () =>
  QueueFixture.play({ partitions: 3 }, async fixture => {
    for (const partition of [0, 1, 2]) await fixture.produce(5, partition)
    const a = await fixture.worker('a')
    expect([await a.fetch(2), await a.fetch(2), await a.fetch(2), await a.fetch(4)]).toEqual([
      '0-1',
      '1:0-1',
      '2:0-1',
      '2-4 1:2',
    ])
  }))

test('a record that keeps failing comes without the records of other partitions', () =>
  QueueFixture.play({ partitions: 2 }, async fixture => {
    const a = await fixture.worker('a')
    await fixture.produce(1)
    for (let i = 0; i < 3; i++) await a.fetch().then(() => a.send('release', 0))
    await fixture.produce(1, 1)
    expect([await a.fetch(), await a.fetch()]).toEqual(['1:0', '0#4'])
  }))

test('a fetch reads about as much of a file as it delivers, also when many members fetch at once', () =>
  QueueFixture.play({}, async fixture => {
    for (let i = 0; i < 60; i++) await fixture.produce(Array(10).fill({ value: Buffer.alloc(1_000) }))
    await fixture.leader.close()
    await fixture.cluster.start(1)
    await fixture.whenLed('jobs')
    const workers = await Promise.all(['a', 'b', 'c', 'd', 'e'].map(id => fixture.worker(id)))
    await workers[0]!.fetch(10)
    const reads = vi.spyOn(fixture.leader.context.cluster.partitions.require('jobs', 0), 'tryRead')
    const fetched = await Promise.all(workers.map(worker => worker.fetch(20)))
    expect(fetched.sort()).toEqual(['10-29', '30-49', '50-69', '70-89', '90-109'])
    expect(reads.mock.calls.map(([, bytes]) => bytes < 30_000)).toEqual(Array(5).fill(true))
    expect(fixture.leader.context.responses.bytes).toBe(0)
  }))

test('a member above its quota locks nothing', () =>
  QueueFixture.play({}, async fixture => {
    const [a, b] = [await fixture.worker('a'), await fixture.worker('b')]
    for (let i = 0; i < 2; i++) await fixture.produce([{ value: Buffer.alloc(100_000) }])
    const entity = [{ type: 'client-id', name: null }]
    await alterQuotas(fixture.cluster.client, entity, new Map([['consumer_byte_rate', 1_000]]))
    expect([await a.fetch(1), await a.fetch(1)]).toEqual(['0', 'throttled'])
    await alterQuotas(fixture.cluster.client, entity, new Map([['consumer_byte_rate', undefined]]))
    expect(await b.fetch(1)).toBe('1')
  }))

test.each([
  [ResourceType.TOPIC, 'jobs', 'TOPIC_AUTHORIZATION_FAILED'],
  [ResourceType.GROUP, 'g', 'GROUP_AUTHORIZATION_FAILED'],
])(
  'a fetch that loses its right while it waits gets no records: %s %s',
  (resourceType, resourceName, error) => {
    const settings = {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'allow.everyone.if.no.acl.found': true,
    } as const
    return QueueFixture.play({ settings }, async fixture => {
      const a = await fixture.worker('a')
      const fetching = a.fetch(1, 20_000)
      await fixture.cluster.pause(100)
      const rule = {
        resourceType,
        resourceName,
        resourcePatternType: PatternType.LITERAL,
        principal: 'User:*',
        host: '*',
      }
      const creations = [{ ...rule, operation: AclOperation.WRITE, permissionType: AclPermission.ALLOW }]
      await fixture.cluster.ask(1, CreateAcls, { creations })
      await fixture.produce(1)
      expect([await fetching, await a.send('accept', 0)]).toEqual([error, error])
    })
  },
)

test('goes on after deleted records, and still takes the acknowledgements of those that are locked', () =>
  QueueFixture.play({}, async fixture => {
    const a = await fixture.worker('a')
    await fixture.produce(10)
    await a.fetch(3)
    await a.send('release', 1)
    await trimPartitions(fixture.cluster.client, [{ topic: 'jobs', partition: 0, offset: 8 }])
    expect([await a.fetch(), await a.send('accept', 0), await a.send('accept', 2)]).toEqual([
      '8-9',
      'NONE',
      'NONE',
    ])
    expect(await fixture.offsets()).toEqual(['from 8, lag 2'])
    await fixture.cluster.pause(1_000)
    const lines = ['1', '3-7'].map(
      offsets =>
        `jobs-0 of share group g gave up on the records at ${offsets}: they were deleted before the group finished processing them`,
    )
    expect(fixture.warnings).toEqual(lines)
    expect(fixture.leader.health()).toContainEqual({ name: 'queues', ok: true, reason: lines[1] })
    expect(await fixture.leader.metrics()).toContain('skipped_records_total{consumergroup="g"} 6')
  }))

test('a suspect gets a member to itself, and the other members go on', () =>
  QueueFixture.play({ partitions: 2, group: { 'share.delivery.count.limit': 2 } }, async fixture => {
    const [dead, a, b] = [await fixture.worker('dead'), await fixture.worker('a'), await fixture.worker('b')]
    await fixture.produce(3)
    expect([await dead.fetch(2), await a.fetch()]).toEqual(['0-1', '2'])
    dead.connection.close()
    await fixture.produce(2, 1)
    await fixture.cluster.pause(100)
    expect([await b.fetch(), await b.fetch(), await a.fetch(1)]).toEqual(['0#2', '', '1:0'])
    await b.send('accept', 0)
    expect([await b.fetch(), await b.fetch()]).toEqual(['1#2', ''])
    await b.send('accept', 1)
    expect(await b.fetch()).toBe('1:1')
  }))

test('after a long suspect, other records come before the next one', () =>
  QueueFixture.play({ group: { 'share.delivery.count.limit': 2 } }, async fixture => {
    const [dead, a] = [await fixture.worker('dead'), await fixture.worker('a')]
    await fixture.produce(9)
    await dead.fetch(2)
    dead.connection.close()
    await fixture.cluster.pause(100)
    const order = []
    for (const jobMs of [5_000, 3_000, 3_000, 0]) {
      order.push(await a.fetch(1))
      await fixture.cluster.pause(jobMs)
      await a.send('accept', Number.parseInt(order.at(-1)!, 10))
    }
    expect(order).toEqual(['0#2', '2', '3', '1#2'])
  }))

test('while a suspect waits, one busy member is drained for a time', () =>
  QueueFixture.play({ group: { 'share.delivery.count.limit': 2 } }, async fixture => {
    const [dead, a, b] = [await fixture.worker('dead'), await fixture.worker('a'), await fixture.worker('b')]
    await fixture.produce(9)
    for (const member of [dead, a, b]) await member.fetch(1)
    dead.connection.close()
    await fixture.cluster.pause(4_200)
    expect([await a.fetch(1), await b.fetch(1)]).toEqual(['', '3'])
    await fixture.cluster.pause(1_000)
    expect(await a.fetch(1)).toBe('4')
  }))

test.each([
  { other: 'before', again: '0#2' },
  { other: 'after', again: '0#2' },
  { other: 'never', again: '' },
])(
  'a last delivery that expires is repeated once if it was not alone: another came $other',
  ({ other, again }) =>
    QueueFixture.play(
      { partitions: 2, group: { 'share.delivery.count.limit': 2, 'share.record.lock.duration.ms': 2_000 } },
      async fixture => {
        const a = await fixture.worker('a')
        const fetchOther = () => fixture.produce(1, 1).then(() => a.fetch())
        await fixture.produce(1)
        await a.fetch()
        if (other === 'before') await fetchOther()
        await a.send('release', 0)
        expect(await a.fetch()).toBe('0#2')
        if (other === 'after') await fetchOther()
        await a.send('renew', 0)
        const later = []
        for (let round = 0; round < 4; round++)
          later.push(await fixture.cluster.pause(2_500).then(() => a.fetch()))
        expect(later.filter(one => one.startsWith('0')).join()).toBe(again)
      },
    ),
)

test('logs each record that is rejected, or whose last delivery is released, expires or loses its member', () =>
  QueueFixture.play(
    { group: { 'share.delivery.count.limit': 2, 'share.record.lock.duration.ms': 2_000 } },
    async fixture => {
      const a = await fixture.worker('a')
      await fixture.produce(4)
      await a.fetch()
      await a.send('reject', 0)
      await a.send('release', 1, 3)
      expect(await a.fetch(2), 'released records are no suspects').toBe('1-2#2')
      await a.send('release', 1)
      await fixture.cluster.pause(3_500)
      expect(await a.fetch(), 'it has not failed alone yet').toBe('2#2')
      await fixture.cluster.pause(3_500)
      await a.fetch()
      a.connection.close()
      await fixture.cluster.pause(100)
      expect(fixture.warnings.map(line => line.split('gave up on the records at ')[1])).toEqual([
        '0: a member rejected them',
        ...[1, 2, 3].map(offset => `${offset}: their last delivery attempt failed`),
      ])
    },
  ))

test('begins at the records of the last hour with by_duration', () =>
  QueueFixture.play({ group: { 'share.auto.offset.reset': 'by_duration:PT59M60.5S' } }, async fixture => {
    const now = fixture.cluster.client.clock.wall()
    for (const minutes of [61, 59.9, 1])
      await fixture.produce([{ value: 'job', timestamp: now - minutes * 60_000 }])
    expect(await (await fixture.worker('a')).fetch()).toBe('1-2')
  }))

test('a fetch whose records fill the response memory sends them, and does not wait for more of it', () =>
  QueueFixture.play({ partitions: 2 }, async fixture => {
    const a = await fixture.worker('a')
    for (const partition of [0, 1]) await fixture.produce(1, partition)
    const { responses } = fixture.leader.context
    const blockingBytes = 6 * responses.bytesMax
    responses.add(blockingBytes)
    expect([await a.fetch(10), await a.fetch(10)]).toEqual(['0', '1:0'])
    responses.add(-blockingBytes)
  }))
