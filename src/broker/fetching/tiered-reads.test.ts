/** The requests that read tiered partitions, sent to brokers in virtual time. */
import { expect, test } from 'vitest'
import { TierScene } from '../../../test/support/fixtures/tier-fixture.ts'
import type { Delivery } from '../../client/share/held-records.ts'
import { ShareConsumer } from '../../client/share/share-consumer.ts'
import { ConfigResource } from '../../cluster/metadata/metadata.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { Fetch } from '../../protocol/messages/fetch.ts'
import { IncrementalAlterConfigs } from '../../protocol/messages/incremental-alter-configs.ts'
import { ListOffsets } from '../../protocol/messages/list-offsets.ts'
import { OffsetForLeaderEpoch } from '../../protocol/messages/offset-for-leader-epoch.ts'
import { buildBatch, readRecords } from '../../protocol/record.ts'
import { batchPositions } from '../../protocol/record-batch.ts'
import { RACK_AWARE_SELECTOR } from '../../settings/broker-settings.ts'
import { Draft } from '../../tiering/format/draft.ts'
import { PieceBuilder } from '../../tiering/format/piece.ts'

const SYSTEM = { tags: ['system'] }
const range = (length: number) => Array.from({ length }, (_, i) => i)

/** Fetches the first partitions of the topic `orders`, each from its offset. */
async function fetch(
  scene: TierScene,
  offsets: number[],
  { nodeId = 1, lastFetchedEpoch = -1, ...fields } = {} as Record<string, number>,
  rackId = '',
) {
  const { clock } = scene.cluster.client
  const partitions = offsets.map((fetchOffset, partition) => ({
    partition,
    fetchOffset,
    lastFetchedEpoch,
    partitionMaxBytes: 1 << 20,
  }))
  const topics = [{ topic: 'orders', topicId: scene.replicas('orders')[0]!.topicId, partitions }]
  const sentAt = clock.mono()
  const { responses } = await scene.cluster.ask(nodeId, Fetch, {
    maxWaitMs: 0,
    minBytes: 0,
    rackId,
    topics,
    ...fields,
  })
  const results = responses[0]!.partitions
  const values = results.map(({ records }) => {
    const bytes = Buffer.concat([records ?? []].flat())
    return [...batchPositions(bytes)].flatMap(at =>
      Array.from(readRecords(bytes, at), ({ value }) => String(value)),
    )
  })
  return { results, values, errors: results.map(({ errorCode }) => errorCode), tookMs: clock.mono() - sentAt }
}

async function listOffset({ cluster }: TierScene, timestamp: number, timeoutMs = 0) {
  const topics = [{ name: 'orders', partitions: [{ partitionIndex: 0, timestamp }] }]
  return (await cluster.ask(1, ListOffsets, { replicaId: -1, topics, timeoutMs })).topics[0]!.partitions[0]!
}

/** Writes one piece for each list of values, and waits until only the bucket has them. */
async function archive(scene: TierScene, pieces: string[][], partition = 0): Promise<void> {
  for (const values of pieces) {
    await scene.produce('orders', values, partition)
    await scene.untilRemote('orders', partition)
  }
}

/** Returns the list to which the names of the objects that are read from now on are added. */
function watchGets({ bucket }: TierScene): string[] {
  const names: string[] = []
  bucket.fault = ({ method, name }) => void (method === 'get' && names.push(name))
  return names
}

async function restart(scene: TierScene, beforeStart = () => {}): Promise<void> {
  await scene.cluster.brokers.get(1)!.close()
  beforeStart()
  await scene.cluster.start(1)
  await scene.cluster.pause(100)
}

test('one fetch reads all its partitions from the bucket side by side (KAFKA-14915)', () =>
  TierScene.play(async scene => {
    await scene.createTopic('orders', {}, 6)
    await Promise.all(range(6).map(index => archive(scene, [[`in ${index}`]], index)))
    scene.bucket.latencyMs = 100
    const { values, tookMs } = await fetch(scene, [0, 0, 0, 0, 0, 0])
    expect(values).toEqual(range(6).map(index => [`in ${index}`]))
    expect(tookMs).toBeLessThan(300)
  }))

test('a read_committed fetch needs only the index of its own piece (KAFKA-16780)', () =>
  TierScene.play(
    async scene => {
      await scene.createTopic('orders')
      const partition = scene.leader('orders')
      const producer = { producerId: 7, producerEpoch: 0 }
      await partition.admit(producer, async () => {})
      for (const baseSequence of range(4)) {
        const record = { key: null, value: Buffer.alloc(800), timestamp: scene.cluster.client.clock.wall() }
        await partition.appendOwn(buildBatch([record], { ...producer, baseSequence, isTransactional: true }))
      }
      await partition.endTransaction({
        ...producer,
        coordinatorEpoch: 0,
        isCommit: false,
        hasNewEpoch: false,
      })
      await archive(scene, [['kept']])
      const gets = watchGets(scene)
      const { results } = await fetch(scene, [0], { isolationLevel: 1 })
      expect(results[0]!.abortedTransactions).toEqual([{ producerId: 7, firstOffset: 0 }])
      expect(gets.map(name => /\/0*(\d+)\..*\.(\w+)$/.exec(name)?.slice(1).join(' '))).toEqual([
        '0 index',
        '0 log',
      ])
      expect((await fetch(scene, [0])).results[0]!.abortedTransactions).toBeNull()
      expect(await scene.consume('orders', 0, 0, { isolation: 'read-committed' })).toEqual(['kept'])
      const again = await fetch(scene, [0], { isolationLevel: 1 })
      expect(again.results[0]!.abortedTransactions, 'of several pieces').toHaveLength(1)
      expect((await fetch(scene, [5], { isolationLevel: 1 })).results[0]!.abortedTransactions).toEqual([])
    },
    { settings: { 'loggerhead.remote.piece.bytes': 1_024 } },
  ))

test('a fetch at an offset that compaction has removed goes on to the next piece, and into the log (KAFKA-15388)', () =>
  TierScene.play(async scene => {
    await scene.createTopic('orders')
    await archive(scene, [range(8).map(String)])
    await scene.alter('orders', { 'local.retention.ms': -1 })
    await scene.produce('orders', ['8'])
    const partition = scene.leader('orders')
    const { tiers } = scene.cluster.brokers.get(1)!.tiering.running!
    tiers.close()
    const [stored, { record }] = [tiers.archiveOf(partition), partition.tier!]
    const base = await stored.manifest(record.manifest)
    const draft = new Draft(stored, base, `${record.version + 1}-0`, () => 0)
    const pieces = []
    for (const [i, offset] of [0, undefined, 5, undefined].entries()) {
      const built = new PieceBuilder(2 * i)
      if (offset !== undefined)
        built.add(buildBatch([{ offset, timestamp: 1, key: null, value: Buffer.from(`${offset}`) }]))
      built.endOffset = 2 * i + 2
      pieces.push(await draft.put(built, []))
    }
    await draft.replace(pieces)
    const { clusterId, topic, topicId, partitionCount, configs, retention } = base
    const { id } = await draft.write({
      clusterId,
      topic,
      topicId,
      partition: 0,
      partitionCount,
      configs,
      retention,
    })
    await partition.tier!.propose(record, { ...record, version: record.version + 1, manifest: id })
    for (const isolationLevel of [0, 1]) {
      const firstAt = async (offset: number) =>
        (await fetch(scene, [offset], { isolationLevel })).values[0]![0]
      expect(await Promise.all(range(8).map(firstAt))).toEqual([...'05555588'])
    }
  }))

test('a slow store makes progress from fetch to fetch, and delays no records on the disk', SYSTEM, () =>
  TierScene.play(async scene => {
    await scene.createTopic('orders', {}, 2)
    await archive(scene, [['cold']])
    await scene.alter('orders', { 'local.retention.ms': -1 })
    scene.bucket.latencyMs = 2_000
    const waiting = fetch(scene, [0, 0], { minBytes: 1 })
    await scene.cluster.pause(100)
    expect(scene.cluster.brokers.get(1)!.context.responses.bytes).toBe(0)
    await scene
      .leader('orders', 1)
      .appendOwn(buildBatch([{ key: null, value: Buffer.from('hot'), timestamp: 1 }]))
    expect((await waiting).values).toEqual([[], ['hot']])
    expect((await waiting).tookMs).toBeLessThan(200)
    expect((await fetch(scene, [0, 0])).tookMs).toBeLessThan(50)
    let fetches = 1
    while ((await fetch(scene, [0])).values[0]!.length === 0) fetches++
    expect(fetches, 'two requests of 2 s, and 500 ms for each fetch').toBe(8)
  }),
)

test(
  'a missing object is KAFKA_STORAGE_ERROR and a problem, and only an offset below the start is out of range',
  SYSTEM,
  () =>
    TierScene.play(async scene => {
      await scene.createTopic('orders')
      await archive(scene, [['a', 'b'], ['c']])
      await scene.leader('orders').deleteRecordsBefore(1)
      const name = [...scene.bucket.objects.keys()].find(one => one.endsWith('.log'))!
      const bytes = scene.bucket.objects.get(name)!
      scene.bucket.objects.delete(name)
      expect((await fetch(scene, [0])).errors).toEqual([ErrorCode.OFFSET_OUT_OF_RANGE])
      const failed = await fetch(scene, [1])
      expect(failed.errors).toEqual([ErrorCode.KAFKA_STORAGE_ERROR])
      expect(failed.tookMs, 'or the client would ask in a busy loop').toBeGreaterThanOrEqual(500)
      expect((await fetch(scene, [2])).values).toEqual([['c']])
      expect(scene.problemOf()).toContain('cannot be read from the bucket')
      scene.bucket.objects.set(name, bytes)
      await scene.cluster.pause(1_000)
      expect(await scene.consume('orders')).toEqual(['b', 'c'])
      expect(scene.problemOf()).toBeUndefined()
    }),
)

test('a read goes on in the bucket if local retention deletes its segment meanwhile', SYSTEM, () =>
  TierScene.play(async scene => {
    await scene.createTopic('orders', { 'local.retention.ms': -1 })
    await scene.produce('orders', ['a'])
    const { log } = scene.leader('orders')
    const read = log.read.bind(log)
    log.read = async (...args) => {
      log.read = read
      await scene.alter('orders', { 'local.retention.ms': 1 })
      await scene.untilRemote('orders')
      return read(...args)
    }
    const slice = await scene.leader('orders').read(0, 1_000, 0, true)
    expect([slice.nextOffset, log.startOffset]).toEqual([1, 1])
  }),
)

test('the epochs that the log has forgotten come from the manifest', SYSTEM, () =>
  TierScene.play(async scene => {
    await scene.createTopic('orders')
    const epochs = []
    for (const values of [['a', 'b'], ['c'], ['d', 'e']]) {
      epochs.push(scene.leader('orders').leaderEpoch)
      await archive(scene, [values])
      await restart(scene)
    }
    const partitions = epochs.map(leaderEpoch => ({ partition: 0, leaderEpoch }))
    const request = { replicaId: -1, topics: [{ topic: 'orders', partitions }] }
    const [ends] = (await scene.cluster.ask(1, OffsetForLeaderEpoch, request)).topics
    expect(ends!.partitions.map(({ endOffset }) => endOffset)).toEqual([2, 3, 5])
    expect(await listOffset(scene, -2)).toMatchObject({ offset: 0, leaderEpoch: epochs[0] })
    const lastFetchedEpoch = epochs[0]!
    expect((await fetch(scene, [2], { lastFetchedEpoch })).values).toEqual([['c']])
    const { results } = await fetch(scene, [3], { lastFetchedEpoch })
    expect(results[0]!.divergingEpoch).toEqual({ epoch: lastFetchedEpoch, endOffset: 2 })
  }),
)

test('ListOffsets searches both tiers, and needs a hanging store only for a time that is there', SYSTEM, () =>
  TierScene.play(async scene => {
    await scene.createTopic('orders')
    const append = (timestamp: number) =>
      scene.leader('orders').appendOwn(buildBatch([{ key: null, value: null, timestamp }]))
    const offsetsAt = (...times: number[]) =>
      Promise.all(times.map(async time => (await listOffset(scene, time)).offset))
    for (const timestamp of [10, 30, 20]) await append(timestamp)
    await scene.untilRemote('orders')
    await scene.alter('orders', {
      'local.retention.ms': -1,
      'retention.ms': -1,
      'remote.log.copy.disable': true,
    })
    await append(30)
    expect(await offsetsAt(0, 15, 31, -3)).toEqual([0, 1, -1, 1])
    await append(40)
    await restart(scene, () => {
      scene.bucket.fault = 'hangs'
    })
    expect(await offsetsAt(31, -3, -1)).toEqual([4, 4, 5])
    expect(await listOffset(scene, -2)).toMatchObject({ errorCode: 0, offset: 0, leaderEpoch: -1 })
    expect(await listOffset(scene, 15, 2_000)).toMatchObject({ errorCode: ErrorCode.REQUEST_TIMED_OUT })
  }),
)

test('a follower serves the history to a consumer in its rack', SYSTEM, () =>
  TierScene.play(
    async scene => {
      await scene.createTopic('orders')
      await archive(scene, [['a', 'b']])
      await scene.cluster.pause(2_000)
      const nodeId = (scene.leader('orders').replica.leaderId % 3) + 1
      const gets = watchGets(scene)
      expect((await fetch(scene, [0], { nodeId }, 'rack')).values).toEqual([['a', 'b']])
      expect(gets).toHaveLength(3)
    },
    { brokers: 3, settings: { 'broker.rack': 'rack', 'replica.selector.class': RACK_AWARE_SELECTOR } },
  ),
)

test(
  'a share group gets its other partitions while one waits for the bucket, and copies dead letters from there',
  SYSTEM,
  () =>
    TierScene.play(
      async scene => {
        const { cluster, bucket } = scene
        await scene.createTopic('orders', {}, 2)
        await scene.createTopic('dlq.orders', { 'errors.deadletterqueue.group.enable': true })
        await archive(scene, [['cold']])
        await scene.alter('orders', { 'local.retention.ms': -1 })
        await scene.produce('orders', ['hot'], 1)
        const configs = Object.entries({
          'share.auto.offset.reset': 'earliest',
          'errors.deadletterqueue.topic.name': 'dlq.orders',
          'errors.deadletterqueue.copy.record.enable': 'true',
        }).map(([name, value]) => ({ name, value, configOperation: 0 }))
        const resources = [{ resourceType: ConfigResource.GROUP, resourceName: 'workers', configs }]
        await cluster.ask(1, IncrementalAlterConfigs, { resources, validateOnly: false })
        bucket.latencyMs = 10_000
        const deliveries: Delivery[] = []
        const failures: Error[] = []
        const consumer = new ShareConsumer(cluster.client, {
          group: 'workers',
          topics: ['orders'],
          deliver: delivery => deliveries.push(delivery),
          failed: error => failures.push(error),
          lost: (_, reason) => failures.push(reason),
        })
        consumer.request(10)
        await consumer.start()
        await cluster.until(() => deliveries.length === 1, 2_000)
        await cluster.until(() => deliveries.length === 2)
        expect(deliveries.map(({ record }) => String(record.value))).toEqual(['hot', 'cold'])
        bucket.latencyMs = 100
        const { cache } = cluster.brokers.get(1)!.tiering.running!.reader
        await cluster.until(() => cache.memoryBytes === 0, 40_000)
        deliveries[1]!.acknowledge('reject')
        await cluster.until(() => scene.leader('dlq.orders').highWatermark === 1)
        expect(await scene.consume('dlq.orders')).toEqual(['cold'])
        expect(failures).toEqual([])
      },
      { settings: { 'loggerhead.remote.cache.bytes': 0 } },
    ),
)
