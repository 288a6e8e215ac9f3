/**
 * Interrupts the round at each of its steps, and takes away the store, the controller and the disk.
 *
 * @module-tag system
 */

import { describe, expect, test } from 'vitest'
import { TransactionalClient } from '../../../test/support/clients/transactional-client.ts'
import type { StoreCall } from '../../../test/support/fakes/memory-object-store.ts'
import { damageFile, damages } from '../../../test/support/fixtures/file-damages.ts'
import { TIERED, TierFixture } from '../../../test/support/fixtures/tier-fixture.ts'
import { electLeaders } from '../../client/admin/elections.ts'
import { reassignPartitions } from '../../client/admin/reassignments.ts'
import { proposeTiersMethod } from '../../cluster/partitions/tier-records.ts'
import { Compression } from '../../protocol/compression.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { ElectionType } from '../../protocol/messages/elect-leaders.ts'
import { buildBatch, withRecords } from '../../protocol/record.ts'

const THREE = { brokers: 3 }
const PLACE = { topic: 't', partition: 0 }
const KEY = Buffer.from('key')
const COMMITTED = { isolation: 'read-committed' } as const

const piecesOf = ({ names }: TierFixture) => names.filter(name => name.endsWith('.log'))
const recordOf = (fixture: TierFixture) => fixture.leader('t').tier!.record
const othersThan = (nodeId: number) => [1, 2, 3].filter(id => id !== nodeId) as [number, number]

/** Creates the topic with a first record that is only in the bucket. */
async function begin(fixture: TierFixture, nodes?: number[]): Promise<void> {
  if (nodes) await fixture.cluster.createTopic('t', [nodes]).then(() => fixture.alter('t', TIERED))
  else await fixture.createTopic('t')
  await fixture.produce('t', ['first'])
  await fixture.untilRemote('t')
  await fixture.cluster.pause(100)
}

/** Lets the next such call reach the store after `ms`. Resolves when it was sent. */
function holdNext({ bucket }: TierFixture, ms: number, isHeld: (call: StoreCall) => boolean): Promise<void> {
  return new Promise(sent => {
    bucket.latencyMs = call => {
      if (!isHeld(call)) return 0
      bucket.latencyMs = 0
      sent()
      return 2 * ms
    }
  })
}

async function beginTransaction({ cluster }: TierFixture): Promise<TransactionalClient> {
  const timeouts = { transactionTimeoutMs: 60_000, requestTimeoutMs: 5_000 }
  const producer = new TransactionalClient(cluster.client, {
    transactionalId: 'a',
    protocol: 'new',
    ...timeouts,
  })
  await producer.start()
  await producer.send(PLACE, [Buffer.from('aborted')], KEY)
  return producer
}

describe('a round:', () => {
  test('the objects of a leader that crashes before the controller accepts them are swept', () =>
    TierFixture.play(async fixture => {
      await begin(fixture)
      fixture.bucket.afterChange = ({ name }) => name.includes('manifest-2') && fixture.crash()
      await fixture.produce('t', ['second'])
      await fixture.cluster.until(() => fixture.cluster.brokers.size === 0)
      fixture.bucket.afterChange = undefined
      const orphans = fixture.names.filter(name => /[.-]2-/.test(name))
      expect(orphans).toHaveLength(3)
      await fixture.cluster.start(1)
      await fixture.cluster.until(() => !fixture.names.some(name => orphans.includes(name)))
      expect(await fixture.consume('t')).toEqual(['first', 'second'])
    }))

  test('a leader that gets no response from the controller deletes nothing, and learns that it has won', () =>
    TierFixture.play(async fixture => {
      const [leaderId] = othersThan(fixture.nodeOf(1).controllerId)
      await begin(fixture, [leaderId])
      const before = fixture.names
      const { peers } = fixture.nodeOf(leaderId)
      const call = peers.callController.bind(peers)
      peers.callController = async (...request) => {
        const response = await call(...request)
        if (request[0].id !== proposeTiersMethod.id) return response
        peers.callController = call
        throw new KafkaError('REQUEST_TIMED_OUT')
      }
      await fixture.produce('t', ['second'])
      await fixture.cluster.until(() => fixture.problemOf(leaderId) !== undefined)
      await fixture.cluster.until(() => fixture.problemOf(leaderId) === undefined)
      expect(await fixture.markedManifest('t')).toMatchObject({
        id: recordOf(fixture).manifest,
        endOffset: 2,
      })
      expect(fixture.names).toEqual(expect.arrayContaining(before))
      expect(piecesOf(fixture)).toHaveLength(2)
    }, THREE))

  test('the version before stays readable until a leader has put the mark that a crash has left out', () =>
    TierFixture.play(async fixture => {
      await begin(fixture)
      const before = fixture.names
      await Promise.all([fixture.crashBefore('put', 'marks/'), fixture.leader('t').deleteRecordsBefore(1)])
      fixture.bucket.fault = ({ method }) => (method === 'put' ? 'down' : undefined)
      await fixture.cluster.start(1)
      await fixture.cluster.pause(12_000)
      expect(recordOf(fixture).version).toBe(2)
      expect(await fixture.markedManifest('t')).toMatchObject({ startOffset: 0 })
      expect(fixture.names).toEqual(expect.arrayContaining(before))

      fixture.bucket.fault = undefined
      await fixture.cluster.until(() => piecesOf(fixture).length === 0)
      expect(await fixture.markedManifest('t')).toMatchObject({ startOffset: 1 })
    }))

  test('of two leaders that upload, one wins, and the pieces of the other never count', () =>
    TierFixture.play(async fixture => {
      await begin(fixture, [1, 2, 3])
      await fixture.moveLeader('t', 1)
      const held = holdNext(
        fixture,
        7_000,
        ({ method, name }) => method === 'put' && name.includes('manifest'),
      )
      await Promise.all([held, fixture.produce('t', ['second'])])
      const lost = piecesOf(fixture).at(-1)
      await fixture.moveLeader('t', 2)
      await fixture.cluster.until(() => !piecesOf(fixture).includes(lost!), 13_000)
      const won = recordOf(fixture)
      await fixture.cluster.pause(10_000)
      expect(recordOf(fixture)).toEqual(won)
      expect(await fixture.consume('t')).toEqual(['first', 'second'])
    }, THREE))

  test('a deposed leader sweeps nothing that its successor has uploaded', () =>
    TierFixture.play(async fixture => {
      await begin(fixture, [1, 2, 3])
      await fixture.moveLeader('t', 2)
      await holdNext(fixture, 4_000, ({ name, caller }) => name.endsWith('/0/') && caller === 'broker-2')
      await fixture.moveLeader('t', 3)
      await fixture.produce('t', ['second'])
      await fixture.cluster.pause(9_000)
      expect(piecesOf(fixture)).toHaveLength(2)
      expect(await fixture.consume('t')).toEqual(['first', 'second'])
    }, THREE))

  test('records wait on the disk until their transaction has ended', () =>
    TierFixture.play(async fixture => {
      await begin(fixture)
      const producer = await beginTransaction(fixture)
      await fixture.produce('t', ['after'])
      await fixture.cluster.pause(3_000)
      expect(recordOf(fixture).endOffset).toBe(1)
      await producer.end(false)
      await fixture.untilRemote('t')
      expect(await fixture.consume('t', 0, 0, COMMITTED)).toEqual(['first', 'after'])
    }))
})

describe('a reader:', () => {
  test('hears that an offset is out of range if it was deleted during the read', () =>
    TierFixture.play(async fixture => {
      await begin(fixture)
      const held = holdNext(
        fixture,
        8_000,
        ({ method, name }) => method === 'get' && /\.(log|index)$/.test(name),
      )
      const reading = Promise.resolve(fixture.leader('t').read(0, 1_000, 0, true))
      await held
      await fixture.leader('t').deleteRecordsBefore(1)
      await expect(reading).rejects.toMatchObject({ error: 'OFFSET_OUT_OF_RANGE' })
    }))

  test('gets a storage error for an object that is missing, so that it keeps its position', () =>
    TierFixture.play(async fixture => {
      await begin(fixture)
      for (const name of fixture.bucket.objects.keys())
        if (name.endsWith('.log')) fixture.bucket.objects.delete(name)
      await expect(fixture.leader('t').read(0, 1_000, 0, true)).rejects.toMatchObject({
        error: 'KAFKA_STORAGE_ERROR',
      })
    }))
})

test('a transaction stays aborted while only its first piece is compacted', () =>
  TierFixture.play(
    async fixture => {
      const { cluster } = fixture
      await fixture.createTopic('t', {
        'cleanup.policy': 'compact',
        'min.compaction.lag.ms': 15_000,
        'min.cleanable.dirty.ratio': 0,
      })
      await cluster.client.requireTopic('t')
      const producer = await beginTransaction(fixture)
      const kept = { key: 'k', value: 'kept'.padEnd(850), timestamp: cluster.client.clock.wall() }
      await (await fixture.leader('t').append(buildBatch([kept]), null)).done
      await cluster.pause(15_000)
      await producer.send(PLACE, [Buffer.from('aborted too')], KEY)
      await producer.end(false)
      await cluster.pause(6_000)
      expect(await fixture.markedManifest('t')).toMatchObject({ cleanedTo: 2, endOffset: 4 })
      await fixture.consume('t') // the next response can then have both pieces
      expect(await fixture.consume('t', 0, 0, COMMITTED)).toEqual([kept.value])
    },
    { settings: { 'loggerhead.remote.piece.bytes': 1_024 } },
  ))

describe('an outage:', () => {
  test.each(['down', 'hangs'] as const)(
    'while the store is %s, the disk keeps the tail, and clients use it',
    fault =>
      TierFixture.play(async fixture => {
        const { cluster, bucket } = fixture
        await begin(fixture)
        bucket.fault = fault
        await fixture.produce('t', ['second'])
        const { put, list } = bucket.requests
        await cluster.pause(30_000)
        expect(bucket.requests.put + bucket.requests.list - put - list).toBeLessThan(10)
        if (fault === 'down') expect(fixture.problemOf()).toMatch(/t-0.*does not respond/)
        await cluster.brokers.get(1)!.close()
        await cluster.start(1)
        await fixture.produce('t', ['third'])
        expect(fixture.leader('t').log.startOffset).toBe(1)
        expect(await fixture.consume('t', 1)).toEqual(['second', 'third'])
      }),
  )

  test('a broker that restarts and becomes the leader serves the tail, and validates positions in it', () =>
    TierFixture.play(async fixture => {
      await begin(fixture, [1, 2, 3])
      const { leaderEpoch, replica } = fixture.leader('t')
      const [next] = othersThan(replica.leaderId)
      fixture.bucket.fault = 'hangs'
      fixture.crash(next)
      await fixture.cluster.start(next)
      await fixture.moveLeader('t', next)
      await fixture.produce('t', ['second'])
      expect(await fixture.consume('t', 1, 0, COMMITTED)).toEqual(['second'])
      expect(fixture.leader('t').endOffsetForEpoch(leaderEpoch)).toEqual({ epoch: leaderEpoch, endOffset: 1 })
      expect(await fixture.leader('t').offsetAt(-2, 0)).toMatchObject({ offset: 0 })
    }, THREE))

  test('uploads empty a full disk, whatever the local retention', () =>
    TierFixture.play(
      async fixture => {
        const { cluster, bucket } = fixture
        const { disk } = cluster.hosts.get(1)!
        await fixture.createTopic('t', { 'local.retention.ms': -2 })
        bucket.fault = 'down'
        for (let count = 0; count < 4; count++) await fixture.produce('t', [Buffer.alloc(500_000)])
        const { totalBytes, availableBytes } = await disk.space('/')
        disk.quotaBytes = totalBytes - availableBytes + 10_000
        const { log } = fixture.leader('t')
        await cluster.until(() => !log.isWritable)
        bucket.fault = undefined
        await cluster.until(() => log.isWritable, 60_000)
        expect(await fixture.consume('t')).toHaveLength(4)
      },
      { settings: { 'loggerhead.disk.reserve.bytes': 1 << 20, 'log.retention.check.interval.ms': 300_000 } },
    ))

  test('without a controller, nothing is accepted, and nothing leaves the disk or the bucket', () =>
    TierFixture.play(async fixture => {
      const { cluster } = fixture
      await begin(fixture, [1])
      await cluster.until(() => fixture.names.length === 4)
      const [before, record] = [fixture.names, recordOf(fixture)]
      for (const nodeId of [2, 3]) fixture.crash(nodeId)
      await (
        await fixture.leader('t').append(buildBatch([{ key: null, value: 'second', timestamp: 1 }]), null)
      ).done
      await cluster.until(() => fixture.problemOf() !== undefined)
      expect(fixture.problemOf()).toMatch(/controller/)
      expect([recordOf(fixture), fixture.leader('t').log.startOffset]).toEqual([record, 1])
      expect(fixture.names).toEqual(expect.arrayContaining(before))

      await Promise.all([cluster.start(2), cluster.start(3)])
      await fixture.untilRemote('t')
      expect(await fixture.consume('t')).toEqual(['first', 'second'])
    }, THREE))
})

describe('replicas:', () => {
  test('a log that has lost records before it was tiered raises the start', () =>
    TierFixture.play(async fixture => {
      await fixture.createTopic('t', { 'remote.storage.enable': false })
      await fixture.produce('t', ['deleted', 'kept'])
      await fixture.leader('t').deleteRecordsBefore(1)
      await fixture.alter('t', TIERED)
      expect(await fixture.leader('t').offsetAt(-2, 0)).toMatchObject({ offset: 1 })
      await fixture.untilRemote('t')
      expect(await fixture.consume('t')).toEqual(['kept'])
    }))

  test('a new leader whose tier record is older than its local start does not raise the start', () =>
    TierFixture.play(async fixture => {
      const { network } = fixture.cluster.simulation
      const { controllerId } = fixture.nodeOf(1)
      const [first, stale] = othersThan(controllerId)
      await begin(fixture, [first, stale])
      await fixture.moveLeader('t', first)
      network.cut(`broker-${controllerId}`, `broker-${stale}`)
      await (
        await fixture.leader('t').append(buildBatch([{ key: null, value: 'second', timestamp: 1 }]), null)
      ).done
      const { log, tier } = fixture.nodeOf(stale).partitions.require('t', 0)
      await fixture.cluster.until(() => log.startOffset === 2)
      await fixture.moveLeader('t', stale)
      await fixture.cluster.pause(1_000)
      expect(tier!.record.endOffset).toBe(1)
      network.heal()
      await fixture.cluster.until(() => tier!.record.endOffset === 2)
      expect(await fixture.consume('t')).toEqual(['first', 'second'])
    }, THREE))

  test('a leader that has not heard that tiering is on still has all records', () =>
    TierFixture.play(async fixture => {
      const { cluster } = fixture
      const { controllerId } = fixture.nodeOf(1)
      const [first, stale] = othersThan(controllerId)
      await cluster.createTopic('t', [[first, stale]])
      await fixture.produce('t', ['first'])
      await fixture.moveLeader('t', first)
      cluster.simulation.network.cut(`broker-${controllerId}`, `broker-${stale}`)
      await fixture.alter('t', TIERED, first)
      await cluster.pause(4_000)
      const problem = fixture.problemOf(first)
      await fixture.moveLeader('t', stale)
      expect([fixture.leader('t').tier, fixture.leader('t').logStartOffset]).toEqual([undefined, 0])
      expect(problem).toContain(`that the partition is tiered: ${stale}`)
      cluster.simulation.network.heal()
      await fixture.untilRemote('t')
    }, THREE))

  test('a new replica copies only the tail, and hides a transaction that began before it', () =>
    TierFixture.play(async fixture => {
      const { cluster } = fixture
      await begin(fixture, [1])
      const producer = await beginTransaction(fixture)
      await fixture.produce('t', [Buffer.alloc(500_000, 'h')])
      const { log } = fixture.leader('t')
      log.roll()
      await fixture.alter('t', { 'local.retention.ms': -2, 'local.retention.bytes': 1 })
      await producer.send(PLACE, [Buffer.from('aborted too')])
      await producer.end(false)
      await fixture.produce('t', ['tail'])
      await cluster.until(() => log.segments[0]!.baseOffset === 3)
      const tailBytes = log.sizeBytes

      await reassignPartitions(cluster.client, [{ ...PLACE, nodes: [2] }])
      await cluster.until(() => fixture.nodeOf(2).partitions.find('t', 0)?.replica.isServing === true)
      expect(tailBytes).toBeLessThan(1_000)
      expect(fixture.leader('t').log.sizeBytes).toBe(tailBytes)
      expect(await fixture.consume('t', 3, 0, COMMITTED)).toEqual(['tail'])
      expect((await fixture.consume('t', 0, 0, COMMITTED)).map(value => value.slice(0, 5))).toEqual([
        'first',
        'hhhhh',
        'tail',
      ])
    }, THREE))

  test('after a forced recovery, the bucket has the records that the remaining replica lacks', () =>
    TierFixture.play(
      async fixture => {
        const { cluster } = fixture
        await begin(fixture, [3, 4, 5])
        await fixture.moveLeader('t', 4)
        fixture.crash(3)
        await fixture.produce('t', ['second'])
        await fixture.untilRemote('t')
        for (const nodeId of [4, 5]) fixture.crash(nodeId)
        await cluster.start(3)
        await cluster.pause(5_000)
        expect(await electLeaders(cluster.client, ElectionType.UNCLEAN, [PLACE])).toMatchObject([
          { error: undefined },
        ])
        await fixture.produce('t', ['third'])
        expect(await fixture.consume('t')).toEqual(['first', 'second', 'third'])
        await fixture.untilRemote('t')
        expect(await fixture.consume('t')).toEqual(['first', 'second', 'third'])
      },
      { brokers: 5, listed: 3 },
    ))
})

test('a leader whose tier record was lost does not take the first version in the bucket for its own', () =>
  TierFixture.play(async fixture => {
    await begin(fixture)
    const { topicId } = fixture.leader('t')
    const before = fixture.names
    const { metadata } = fixture.cluster.brokers.get(1)!.context.cluster
    metadata.replay({ type: 'tier', topicId, index: 0, value: null })
    await fixture.produce('t', ['second'])
    await fixture.cluster.pause(30_000)
    expect(fixture.problemOf()).toContain('loggerhead remote adopt')
    expect(fixture.names).toEqual(before)
  }))

test('the backlog of a compacted topic is not accepted in part when its leader changes', () =>
  TierFixture.play(
    async fixture => {
      const { cluster } = fixture
      await fixture.createTopic('t', { 'remote.storage.enable': false })
      for (let i = 0; i < 4; i++) await fixture.produce('t', ['x'.repeat(1_000)])
      const sent = holdNext(fixture, 200, ({ method, name }) => method === 'put' && name.endsWith('.index'))
      await fixture.alter('t', { 'remote.storage.enable': true, 'cleanup.policy': 'compact' })
      await sent
      const { replica } = fixture.leader('t')
      replica.transferLeadership(othersThan(replica.leaderId)[0])
      const { tiers } = cluster.brokers.get(1)!.context.cluster.metadata
      const [topicId] = fixture.replicas('t').map(one => one.topicId)
      await cluster.until(() => tiers.find(topicId!, 0).endOffset > 0)
      expect(tiers.find(topicId!, 0)).toMatchObject({ version: 1, endOffset: 4 })
    },
    { ...THREE, settings: { 'loggerhead.remote.piece.bytes': 1_024 } },
  ))

test.each(damages)(
  'retention frees the disk of a single broker whose segment is %s before its upload',
  damage =>
    TierFixture.play(async fixture => {
      const { cluster, bucket } = fixture
      await fixture.createTopic('t', { 'retention.ms': 60_000, 'local.retention.ms': 1_000 })
      bucket.fault = () => 'hangs'
      await cluster.until(() => fixture.replicas('t')[0]?.replica.isServing === true)
      for (let segment = 0; segment < 3; segment++) {
        if (segment > 0) fixture.leader('t').log.roll()
        for (const value of ['a', 'b']) await fixture.produce('t', [value])
      }
      const { path } = fixture.leader('t').log.segments[1]!
      await cluster.brokers.get(1)!.close()
      await damageFile(cluster.hosts.get(1)!.boot().disk, path, damage)
      bucket.fault = undefined
      await cluster.start(1)
      await cluster.until(() => fixture.replicas('t')[0]?.log.startOffset === 6, 900_000)
    }),
)

test('a search by time that meets an undecodable batch in the bucket does not ask the client to retry', () =>
  TierFixture.play(async fixture => {
    await begin(fixture)
    const timestamp = fixture.cluster.client.clock.wall() + 1
    const batch = buildBatch([{ value: 'second', timestamp }])
    await fixture.leader('t').appendOwn(withRecords(batch, Compression.zstd, Buffer.alloc(20)))
    await fixture.untilRemote('t')
    await expect(fixture.leader('t').offsetAt(timestamp, 0)).rejects.toMatchObject({
      error: 'INVALID_RECORD',
    })
  }))
