/**
 * Interrupts the round at each of its steps, and takes away the store, the controller and the disk.
 *
 * @module-tag system
 */

import { describe, expect, test } from 'vitest'
import { TransactionalClient } from '../../../test/support/clients/transactional-client.ts'
import type { StoreCall } from '../../../test/support/fakes/memory-object-store.ts'
import { TIERED, TierScene } from '../../../test/support/fixtures/tier-fixture.ts'
import { electLeaders } from '../../client/admin/elections.ts'
import { reassignPartitions } from '../../client/admin/reassignments.ts'
import { PeerMethod } from '../../cluster/links/peer-methods.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { ElectionType } from '../../protocol/messages/elect-leaders.ts'
import { buildBatch } from '../../protocol/record.ts'

const THREE = { brokers: 3 }
const PLACE = { topic: 't', partition: 0 }
const KEY = Buffer.from('key')
const COMMITTED = { isolation: 'read-committed' } as const

const piecesOf = ({ names }: TierScene) => names.filter(name => name.endsWith('.log'))
const recordOf = (scene: TierScene) => scene.leader('t').tier!.record
const othersThan = (nodeId: number) => [1, 2, 3].filter(id => id !== nodeId) as [number, number]

/** Creates the topic with a first record that is only in the bucket. */
async function begin(scene: TierScene, nodes?: number[]): Promise<void> {
  if (nodes) await scene.cluster.createTopic('t', [nodes]).then(() => scene.alter('t', TIERED))
  else await scene.createTopic('t')
  await scene.produce('t', ['first'])
  await scene.untilRemote('t')
  await scene.cluster.pause(100)
}

/** Lets the next such call reach the store after `ms`. Resolves when it was sent. */
function holdNext({ bucket }: TierScene, ms: number, isHeld: (call: StoreCall) => boolean): Promise<void> {
  return new Promise(sent => {
    bucket.latencyMs = call => {
      if (!isHeld(call)) return 0
      bucket.latencyMs = 0
      sent()
      return 2 * ms
    }
  })
}

async function beginTransaction({ cluster }: TierScene): Promise<TransactionalClient> {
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
    TierScene.play(async scene => {
      await begin(scene)
      scene.bucket.afterChange = ({ name }) => name.includes('manifest-2') && scene.crash()
      await scene.produce('t', ['second'])
      await scene.cluster.until(() => scene.cluster.brokers.size === 0)
      scene.bucket.afterChange = undefined
      const orphans = scene.names.filter(name => /[.-]2-/.test(name))
      expect(orphans).toHaveLength(3)
      await scene.cluster.start(1)
      await scene.cluster.until(() => !scene.names.some(name => orphans.includes(name)))
      expect(await scene.consume('t')).toEqual(['first', 'second'])
    }))

  test('a leader that gets no response from the controller deletes nothing, and learns that it has won', () =>
    TierScene.play(async scene => {
      const [leaderId] = othersThan(scene.nodeOf(1).controllerId)
      await begin(scene, [leaderId])
      const before = scene.names
      const { peers } = scene.nodeOf(leaderId)
      const call = peers.callController.bind(peers)
      peers.callController = async (...request) => {
        const response = await call(...request)
        if (request[0] !== PeerMethod.PROPOSE_TIERS) return response
        peers.callController = call
        throw new KafkaError('REQUEST_TIMED_OUT')
      }
      await scene.produce('t', ['second'])
      await scene.cluster.until(() => scene.problemOf(leaderId) !== undefined)
      await scene.cluster.until(() => scene.problemOf(leaderId) === undefined)
      expect(await scene.markedManifest('t')).toMatchObject({ id: recordOf(scene).manifest, endOffset: 2 })
      expect(scene.names).toEqual(expect.arrayContaining(before))
      expect(piecesOf(scene)).toHaveLength(2)
    }, THREE))

  test('the version before stays readable until a leader has put the mark that a crash has left out', () =>
    TierScene.play(async scene => {
      await begin(scene)
      const before = scene.names
      await Promise.all([scene.crashBefore('put', 'marks/'), scene.leader('t').deleteRecordsBefore(1)])
      scene.bucket.fault = ({ method }) => (method === 'put' ? 'down' : undefined)
      await scene.cluster.start(1)
      await scene.cluster.pause(12_000)
      expect(recordOf(scene).version).toBe(2)
      expect(await scene.markedManifest('t')).toMatchObject({ startOffset: 0 })
      expect(scene.names).toEqual(expect.arrayContaining(before))

      scene.bucket.fault = undefined
      await scene.cluster.until(() => piecesOf(scene).length === 0)
      expect(await scene.markedManifest('t')).toMatchObject({ startOffset: 1 })
    }))

  test('of two leaders that upload, one wins, and the pieces of the other never count', () =>
    TierScene.play(async scene => {
      await begin(scene, [1, 2, 3])
      await scene.moveLeader('t', 1)
      const held = holdNext(scene, 7_000, ({ method, name }) => method === 'put' && name.includes('manifest'))
      await Promise.all([held, scene.produce('t', ['second'])])
      const lost = piecesOf(scene).at(-1)
      await scene.moveLeader('t', 2)
      await scene.cluster.until(() => !piecesOf(scene).includes(lost!), 13_000)
      const won = recordOf(scene)
      await scene.cluster.pause(10_000)
      expect(recordOf(scene)).toEqual(won)
      expect(await scene.consume('t')).toEqual(['first', 'second'])
    }, THREE))

  test('a deposed leader sweeps nothing that its successor has uploaded', () =>
    TierScene.play(async scene => {
      await begin(scene, [1, 2, 3])
      await scene.moveLeader('t', 2)
      await holdNext(scene, 4_000, ({ name, caller }) => name.endsWith('/0/') && caller === 'broker-2')
      await scene.moveLeader('t', 3)
      await scene.produce('t', ['second'])
      await scene.cluster.pause(9_000)
      expect(piecesOf(scene)).toHaveLength(2)
      expect(await scene.consume('t')).toEqual(['first', 'second'])
    }, THREE))

  test('records wait on the disk until their transaction has ended', () =>
    TierScene.play(async scene => {
      await begin(scene)
      const producer = await beginTransaction(scene)
      await scene.produce('t', ['after'])
      await scene.cluster.pause(3_000)
      expect(recordOf(scene).endOffset).toBe(1)
      await producer.end(false)
      await scene.untilRemote('t')
      expect(await scene.consume('t', 0, 0, COMMITTED)).toEqual(['first', 'after'])
    }))
})

describe('a reader:', () => {
  test('hears that an offset is out of range if it was deleted during the read', () =>
    TierScene.play(async scene => {
      await begin(scene)
      const held = holdNext(
        scene,
        8_000,
        ({ method, name }) => method === 'get' && /\.(log|index)$/.test(name),
      )
      const reading = Promise.resolve(scene.leader('t').read(0, 1_000, 0, true))
      await held
      await scene.leader('t').deleteRecordsBefore(1)
      await expect(reading).rejects.toMatchObject({ error: 'OFFSET_OUT_OF_RANGE' })
    }))

  test('gets a storage error for an object that is missing, so that it keeps its position', () =>
    TierScene.play(async scene => {
      await begin(scene)
      for (const name of scene.bucket.objects.keys())
        if (name.endsWith('.log')) scene.bucket.objects.delete(name)
      await expect(scene.leader('t').read(0, 1_000, 0, true)).rejects.toMatchObject({
        error: 'KAFKA_STORAGE_ERROR',
      })
    }))
})

test('a transaction stays aborted while only its first piece is compacted', () =>
  TierScene.play(
    async scene => {
      const { cluster } = scene
      await scene.createTopic('t', {
        'cleanup.policy': 'compact',
        'min.compaction.lag.ms': 15_000,
        'min.cleanable.dirty.ratio': 0,
      })
      await cluster.client.requireTopic('t')
      const producer = await beginTransaction(scene)
      const kept = { key: 'k', value: 'kept'.padEnd(850), timestamp: cluster.client.clock.wall() }
      await (await scene.leader('t').append(buildBatch([kept]), null)).done
      await cluster.pause(15_000)
      await producer.send(PLACE, [Buffer.from('aborted too')], KEY)
      await producer.end(false)
      await cluster.pause(6_000)
      expect(await scene.markedManifest('t')).toMatchObject({ cleanedTo: 2, endOffset: 4 })
      await scene.consume('t') // the next response can then have both pieces
      expect(await scene.consume('t', 0, 0, COMMITTED)).toEqual([kept.value])
    },
    { settings: { 'loggerhead.remote.piece.bytes': 1_024 } },
  ))

describe('an outage:', () => {
  test.each(['down', 'hangs'] as const)(
    'while the store is %s, the disk keeps the tail, and clients use it',
    fault =>
      TierScene.play(async scene => {
        const { cluster, bucket } = scene
        await begin(scene)
        bucket.fault = fault
        await scene.produce('t', ['second'])
        const { put, list } = bucket.requests
        await cluster.pause(30_000)
        expect(bucket.requests.put + bucket.requests.list - put - list).toBeLessThan(10)
        if (fault === 'down') expect(scene.problemOf()).toMatch(/t-0.*does not respond/)
        await cluster.brokers.get(1)!.close()
        await cluster.start(1)
        await scene.produce('t', ['third'])
        expect(scene.leader('t').log.startOffset).toBe(1)
        expect(await scene.consume('t', 1)).toEqual(['second', 'third'])
      }),
  )

  test('a broker that restarts and becomes the leader serves the tail, and validates positions in it', () =>
    TierScene.play(async scene => {
      await begin(scene, [1, 2, 3])
      const { leaderEpoch, replica } = scene.leader('t')
      const [next] = othersThan(replica.leaderId)
      scene.bucket.fault = 'hangs'
      scene.crash(next)
      await scene.cluster.start(next)
      await scene.moveLeader('t', next)
      await scene.produce('t', ['second'])
      expect(await scene.consume('t', 1, 0, COMMITTED)).toEqual(['second'])
      expect(scene.leader('t').endOffsetForEpoch(leaderEpoch)).toEqual({ epoch: leaderEpoch, endOffset: 1 })
      expect(await scene.leader('t').offsetAt(-2, 0)).toMatchObject({ offset: 0 })
    }, THREE))

  test('uploads empty a full disk, whatever the local retention', () =>
    TierScene.play(
      async scene => {
        const { cluster, bucket } = scene
        const { disk } = cluster.hosts.get(1)!
        await scene.createTopic('t', { 'local.retention.ms': -2 })
        bucket.fault = 'down'
        for (let count = 0; count < 4; count++) await scene.produce('t', [Buffer.alloc(500_000)])
        const { totalBytes, availableBytes } = await disk.space('/')
        disk.quotaBytes = totalBytes - availableBytes + 10_000
        const { log } = scene.leader('t')
        await cluster.until(() => !log.isWritable)
        bucket.fault = undefined
        await cluster.until(() => log.isWritable, 60_000)
        expect(await scene.consume('t')).toHaveLength(4)
      },
      { settings: { 'loggerhead.disk.reserve.bytes': 1 << 20, 'log.retention.check.interval.ms': 300_000 } },
    ))

  test('without a controller, nothing is accepted, and nothing leaves the disk or the bucket', () =>
    TierScene.play(async scene => {
      const { cluster } = scene
      await begin(scene, [1])
      await cluster.until(() => scene.names.length === 4)
      const [before, record] = [scene.names, recordOf(scene)]
      for (const nodeId of [2, 3]) scene.crash(nodeId)
      await (await scene.leader('t').append(buildBatch([{ key: null, value: 'second', timestamp: 1 }]), null))
        .done
      await cluster.until(() => scene.problemOf() !== undefined)
      expect(scene.problemOf()).toMatch(/controller/)
      expect([recordOf(scene), scene.leader('t').log.startOffset]).toEqual([record, 1])
      expect(scene.names).toEqual(expect.arrayContaining(before))

      await Promise.all([cluster.start(2), cluster.start(3)])
      await scene.untilRemote('t')
      expect(await scene.consume('t')).toEqual(['first', 'second'])
    }, THREE))
})

describe('replicas:', () => {
  test('a log that has lost records before it was tiered raises the start', () =>
    TierScene.play(async scene => {
      await scene.createTopic('t', { 'remote.storage.enable': false })
      await scene.produce('t', ['deleted', 'kept'])
      await scene.leader('t').deleteRecordsBefore(1)
      await scene.alter('t', TIERED)
      expect(await scene.leader('t').offsetAt(-2, 0)).toMatchObject({ offset: 1 })
      await scene.untilRemote('t')
      expect(await scene.consume('t')).toEqual(['kept'])
    }))

  test('a new leader whose tier record is older than its local start does not raise the start', () =>
    TierScene.play(async scene => {
      const { network } = scene.cluster.simulation
      const { controllerId } = scene.nodeOf(1)
      const [first, stale] = othersThan(controllerId)
      await begin(scene, [first, stale])
      await scene.moveLeader('t', first)
      network.cut(`broker-${controllerId}`, `broker-${stale}`)
      await (await scene.leader('t').append(buildBatch([{ key: null, value: 'second', timestamp: 1 }]), null))
        .done
      const { log, tier } = scene.nodeOf(stale).partitions.require('t', 0)
      await scene.cluster.until(() => log.startOffset === 2)
      await scene.moveLeader('t', stale)
      await scene.cluster.pause(1_000)
      expect(tier!.record.endOffset).toBe(1)
      network.heal()
      await scene.cluster.until(() => tier!.record.endOffset === 2)
      expect(await scene.consume('t')).toEqual(['first', 'second'])
    }, THREE))

  test('a leader that has not heard that tiering is on still has all records', () =>
    TierScene.play(async scene => {
      const { cluster } = scene
      const { controllerId } = scene.nodeOf(1)
      const [first, stale] = othersThan(controllerId)
      await cluster.createTopic('t', [[first, stale]])
      await scene.produce('t', ['first'])
      await scene.moveLeader('t', first)
      cluster.simulation.network.cut(`broker-${controllerId}`, `broker-${stale}`)
      await scene.alter('t', TIERED, first)
      await cluster.pause(4_000)
      const problem = scene.problemOf(first)
      await scene.moveLeader('t', stale)
      expect([scene.leader('t').tier, scene.leader('t').logStartOffset]).toEqual([undefined, 0])
      expect(problem).toContain(`that it is tiered: ${stale}`)
      cluster.simulation.network.heal()
      await scene.untilRemote('t')
    }, THREE))

  test('a new replica copies only the tail, and hides a transaction that began before it', () =>
    TierScene.play(async scene => {
      const { cluster } = scene
      await begin(scene, [1])
      const producer = await beginTransaction(scene)
      await scene.produce('t', [Buffer.alloc(500_000, 'h')])
      const { log } = scene.leader('t')
      log.roll()
      await scene.alter('t', { 'local.retention.ms': -2, 'local.retention.bytes': 1 })
      await producer.send(PLACE, [Buffer.from('aborted too')])
      await producer.end(false)
      await scene.produce('t', ['tail'])
      await cluster.until(() => log.segments[0]!.baseOffset === 3)
      const tailBytes = log.sizeBytes

      await reassignPartitions(cluster.client, [{ ...PLACE, nodes: [2] }])
      await cluster.until(() => scene.nodeOf(2).partitions.find('t', 0)?.replica.isServing === true)
      expect(tailBytes).toBeLessThan(1_000)
      expect(scene.leader('t').log.sizeBytes).toBe(tailBytes)
      expect(await scene.consume('t', 3, 0, COMMITTED)).toEqual(['tail'])
      expect((await scene.consume('t', 0, 0, COMMITTED)).map(value => value.slice(0, 5))).toEqual([
        'first',
        'hhhhh',
        'tail',
      ])
    }, THREE))

  test('after a forced recovery, the bucket has the records that the remaining replica lacks', () =>
    TierScene.play(
      async scene => {
        const { cluster } = scene
        await begin(scene, [3, 4, 5])
        await scene.moveLeader('t', 4)
        scene.crash(3)
        await scene.produce('t', ['second'])
        await scene.untilRemote('t')
        for (const nodeId of [4, 5]) scene.crash(nodeId)
        await cluster.start(3)
        await cluster.pause(5_000)
        expect(await electLeaders(cluster.client, ElectionType.UNCLEAN, [PLACE])).toMatchObject([
          { error: undefined },
        ])
        await scene.produce('t', ['third'])
        expect(await scene.consume('t')).toEqual(['first', 'second', 'third'])
        await scene.untilRemote('t')
        expect(await scene.consume('t')).toEqual(['first', 'second', 'third'])
      },
      { brokers: 5, listed: 3 },
    ))
})

test('a leader whose tier record was lost does not take the first version in the bucket for its own', () =>
  TierScene.play(async scene => {
    await begin(scene)
    const { topicId } = scene.leader('t')
    const before = scene.names
    const { metadata } = scene.cluster.brokers.get(1)!.context.cluster
    metadata.replay({ type: 'tier', topicId, index: 0, value: null })
    await scene.produce('t', ['second'])
    await scene.cluster.pause(30_000)
    expect(scene.problemOf()).toContain('loggerhead remote adopt')
    expect(scene.names).toEqual(before)
  }))

test('the backlog of a compacted topic is not accepted in part when its leader changes', () =>
  TierScene.play(
    async scene => {
      const { cluster } = scene
      await scene.createTopic('t', { 'remote.storage.enable': false })
      for (let i = 0; i < 4; i++) await scene.produce('t', ['x'.repeat(1_000)])
      const sent = holdNext(scene, 200, ({ method, name }) => method === 'put' && name.endsWith('.index'))
      await scene.alter('t', { 'remote.storage.enable': true, 'cleanup.policy': 'compact' })
      await sent
      const { replica } = scene.leader('t')
      replica.transferLeadership(othersThan(replica.leaderId)[0])
      const { tiers } = cluster.brokers.get(1)!.context.cluster.metadata
      const [topicId] = scene.replicas('t').map(one => one.topicId)
      await cluster.until(() => tiers.find(topicId!, 0).endOffset > 0)
      expect(tiers.find(topicId!, 0)).toMatchObject({ version: 1, endOffset: 4 })
    },
    { ...THREE, settings: { 'loggerhead.remote.piece.bytes': 1_024 } },
  ))
