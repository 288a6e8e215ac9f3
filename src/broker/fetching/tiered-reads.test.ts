/** The requests that read tiered partitions, sent to brokers in virtual time. */
import { expect, test } from 'vitest'
import { TierFixture } from '../../../test/support/fixtures/tier-fixture.ts'
import { startWorker } from '../../client/queue/worker.ts'
import type { ShareDelivery } from '../../client/share/held-records.ts'
import { ShareConsumer } from '../../client/share/share-consumer.ts'
import { ConfigResourceCode } from '../../cluster/metadata/metadata-image.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { Fetch } from '../../protocol/messages/fetch.ts'
import { IncrementalAlterConfigs } from '../../protocol/messages/incremental-alter-configs.ts'
import { ListOffsets } from '../../protocol/messages/list-offsets.ts'
import { OffsetForLeaderEpoch } from '../../protocol/messages/offset-for-leader-epoch.ts'
import { buildBatch, readRecords } from '../../protocol/record.ts'
import { batchPositions } from '../../protocol/record-batch.ts'
import { RACK_AWARE_SELECTOR } from '../../settings/broker-settings.ts'
import { ManifestBuilder } from '../../tiering/format/manifest-builder.ts'
import { PieceBuilder } from '../../tiering/format/piece.ts'

const SYSTEM = { tags: ['system'] }
const range = (length: number) => Array.from({ length }, (_, i) => i)

/** Fetches the first partitions of the topic `orders`, each from its offset. */
async function fetch(
  fixture: TierFixture,
  offsets: number[],
  { nodeId = 1, lastFetchedEpoch = -1, ...fields } = {} as Record<string, number>,
  rackId = '',
) {
  const { clock } = fixture.cluster.client
  const partitions = offsets.map((fetchOffset, partition) => ({
    partition,
    fetchOffset,
    lastFetchedEpoch,
    partitionMaxBytes: 1 << 20,
  }))
  const topics = [{ topic: 'orders', topicId: fixture.replicas('orders')[0]!.topicId, partitions }]
  const sentAt = clock.mono()
  const { responses } = await fixture.cluster.ask(nodeId, Fetch, {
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

async function listOffset({ cluster }: TierFixture, timestamp: number, timeoutMs = 0) {
  const topics = [{ name: 'orders', partitions: [{ partitionIndex: 0, timestamp }] }]
  return (await cluster.ask(1, ListOffsets, { replicaId: -1, topics, timeoutMs })).topics[0]!.partitions[0]!
}

/** Writes one piece for each list of values, and waits until only the bucket has them. */
async function archive(fixture: TierFixture, pieces: string[][], partition = 0): Promise<void> {
  for (const values of pieces) {
    await fixture.produce('orders', values, partition)
    await fixture.untilRemote('orders', partition)
  }
}

/** Returns the list to which the names of the objects that are read from now on are added. */
function watchGets({ bucket }: TierFixture): string[] {
  const names: string[] = []
  bucket.fault = ({ method, name }) => void (method === 'get' && names.push(name))
  return names
}

async function restart(fixture: TierFixture, beforeStart = () => {}): Promise<void> {
  await fixture.cluster.brokers.get(1)!.close()
  beforeStart()
  await fixture.cluster.start(1)
  await fixture.cluster.pause(100)
}

test('one fetch reads all its partitions from the bucket side by side (KAFKA-14915)', () =>
  TierFixture.play(async fixture => {
    await fixture.createTopic('orders', {}, 6)
    await Promise.all(range(6).map(index => archive(fixture, [[`in ${index}`]], index)))
    fixture.bucket.latencyMs = 100
    const { values, tookMs } = await fetch(fixture, [0, 0, 0, 0, 0, 0])
    expect(values).toEqual(range(6).map(index => [`in ${index}`]))
    expect(tookMs).toBeLessThan(300)
  }))

test('a read_committed fetch needs only the index of its own piece (KAFKA-16780)', () =>
  TierFixture.play(
    async fixture => {
      await fixture.createTopic('orders')
      const partition = fixture.leader('orders')
      const producer = { producerId: 7, producerEpoch: 0 }
      await partition.admit(producer, async () => {})
      for (const baseSequence of range(4)) {
        const record = { key: null, value: Buffer.alloc(800), timestamp: fixture.cluster.client.clock.wall() }
        await partition.appendOwn(buildBatch([record], { ...producer, baseSequence, isTransactional: true }))
      }
      await partition.endTransaction({
        ...producer,
        coordinatorEpoch: 0,
        isCommit: false,
        hasNewEpoch: false,
      })
      await archive(fixture, [['kept']])
      const gets = watchGets(fixture)
      const { results } = await fetch(fixture, [0], { isolationLevel: 1 })
      expect(results[0]!.abortedTransactions).toEqual([{ producerId: 7, firstOffset: 0 }])
      expect(gets.map(name => /\/0*(\d+)\..*\.(\w+)$/.exec(name)?.slice(1).join(' '))).toEqual([
        '0 index',
        '0 log',
      ])
      expect((await fetch(fixture, [0])).results[0]!.abortedTransactions).toBeNull()
      expect(await fixture.consume('orders', 0, 0, { isolation: 'read-committed' })).toEqual(['kept'])
      const again = await fetch(fixture, [0], { isolationLevel: 1 })
      expect(again.results[0]!.abortedTransactions, 'of several pieces').toHaveLength(1)
      expect((await fetch(fixture, [5], { isolationLevel: 1 })).results[0]!.abortedTransactions).toEqual([])
    },
    { settings: { 'loggerhead.remote.piece.bytes': 1_024 } },
  ))

test('a fetch at an offset that compaction has removed goes on to the next piece, and into the log (KAFKA-15388)', () =>
  TierFixture.play(async fixture => {
    await fixture.createTopic('orders')
    await archive(fixture, [range(8).map(String)])
    await fixture.alter('orders', { 'local.retention.ms': -1 })
    await fixture.produce('orders', ['8'])
    const partition = fixture.leader('orders')
    const { tiers } = fixture.cluster.brokers.get(1)!.tiering.running!
    tiers.close()
    const [stored, { record }] = [tiers.archiveOf(partition), partition.tier!]
    const base = await stored.manifest(record.manifest)
    const draft = new ManifestBuilder(stored, base, `${record.version + 1}-0`, () => 0)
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
        (await fetch(fixture, [offset], { isolationLevel })).values[0]![0]
      expect(await Promise.all(range(8).map(firstAt))).toEqual([...'05555588'])
    }
  }))

test('a slow store makes progress from fetch to fetch, and delays no records on the disk', SYSTEM, () =>
  TierFixture.play(async fixture => {
    await fixture.createTopic('orders', {}, 2)
    await archive(fixture, [['cold']])
    await fixture.alter('orders', { 'local.retention.ms': -1 })
    fixture.bucket.latencyMs = 2_000
    const waiting = fetch(fixture, [0, 0], { minBytes: 1 })
    await fixture.cluster.pause(100)
    expect(fixture.cluster.brokers.get(1)!.context.responses.bytes).toBe(0)
    await fixture
      .leader('orders', 1)
      .appendOwn(buildBatch([{ key: null, value: Buffer.from('hot'), timestamp: 1 }]))
    expect((await waiting).values).toEqual([[], ['hot']])
    expect((await waiting).tookMs).toBeLessThan(200)
    expect((await fetch(fixture, [0, 0])).tookMs).toBeLessThan(50)
    let fetches = 1
    while ((await fetch(fixture, [0])).values[0]!.length === 0) fetches++
    expect(fetches, 'two requests of 2 s, and 500 ms for each fetch').toBe(8)
  }),
)

test(
  'a missing object is KAFKA_STORAGE_ERROR and a problem, and only an offset below the start is out of range',
  SYSTEM,
  () =>
    TierFixture.play(async fixture => {
      await fixture.createTopic('orders')
      await archive(fixture, [['a', 'b'], ['c']])
      await fixture.leader('orders').deleteRecordsBefore(1)
      const name = [...fixture.bucket.objects.keys()].find(one => one.endsWith('.log'))!
      const bytes = fixture.bucket.objects.get(name)!
      fixture.bucket.objects.delete(name)
      expect((await fetch(fixture, [0])).errors).toEqual([ErrorCode.OFFSET_OUT_OF_RANGE])
      const failed = await fetch(fixture, [1])
      expect(failed.errors).toEqual([ErrorCode.KAFKA_STORAGE_ERROR])
      expect(failed.tookMs, 'or the client would ask in a busy loop').toBeGreaterThanOrEqual(500)
      expect((await fetch(fixture, [2])).values).toEqual([['c']])
      expect(fixture.problemOf()).toContain('cannot read records from the bucket')
      fixture.bucket.objects.set(name, bytes)
      await fixture.cluster.pause(1_000)
      expect(await fixture.consume('orders')).toEqual(['b', 'c'])
      expect(fixture.problemOf()).toBeUndefined()
    }),
)

test('a waiting fetch is out of range as soon as the start moves in the bucket', SYSTEM, () =>
  TierFixture.play(async fixture => {
    await fixture.createTopic('orders')
    await archive(fixture, [['a', 'b']])
    const waiting = fetch(fixture, [0], { minBytes: 1 << 20, maxWaitMs: 5_000 })
    await fixture.cluster.pause(100)
    await fixture.leader('orders').deleteRecordsBefore(1)
    const { errors, tookMs } = await waiting
    expect(errors).toEqual([ErrorCode.OFFSET_OUT_OF_RANGE])
    expect(tookMs).toBeLessThan(400)
  }),
)

test('a read goes on in the bucket if local retention deletes its segment meanwhile', SYSTEM, () =>
  TierFixture.play(async fixture => {
    await fixture.createTopic('orders', { 'local.retention.ms': -1 })
    await fixture.produce('orders', ['a'])
    const { log } = fixture.leader('orders')
    const read = log.read.bind(log)
    log.read = async (...args) => {
      log.read = read
      await fixture.alter('orders', { 'local.retention.ms': 1 })
      await fixture.untilRemote('orders')
      return read(...args)
    }
    const slice = await fixture.leader('orders').read(0, 1_000, 0, true)
    expect([slice.nextOffset, log.startOffset]).toEqual([1, 1])
  }),
)

test('the epochs that the log has forgotten come from the manifest', SYSTEM, () =>
  TierFixture.play(async fixture => {
    await fixture.createTopic('orders')
    const epochs = []
    for (const values of [['a', 'b'], ['c'], ['d', 'e']]) {
      epochs.push(fixture.leader('orders').leaderEpoch)
      await archive(fixture, [values])
      await restart(fixture)
    }
    const partitions = epochs.map(leaderEpoch => ({ partition: 0, leaderEpoch }))
    const request = { replicaId: -1, topics: [{ topic: 'orders', partitions }] }
    const [ends] = (await fixture.cluster.ask(1, OffsetForLeaderEpoch, request)).topics
    expect(ends!.partitions.map(({ endOffset }) => endOffset)).toEqual([2, 3, 5])
    expect(await listOffset(fixture, -2)).toMatchObject({ offset: 0, leaderEpoch: epochs[0] })
    const lastFetchedEpoch = epochs[0]!
    expect((await fetch(fixture, [2], { lastFetchedEpoch })).values).toEqual([['c']])
    const { results } = await fetch(fixture, [3], { lastFetchedEpoch })
    expect(results[0]!.divergingEpoch).toEqual({ epoch: lastFetchedEpoch, endOffset: 2 })
  }),
)

test('ListOffsets searches both tiers, and needs a hanging store only for a time that is there', SYSTEM, () =>
  TierFixture.play(async fixture => {
    await fixture.createTopic('orders')
    const append = (timestamp: number) =>
      fixture.leader('orders').appendOwn(buildBatch([{ key: null, value: null, timestamp }]))
    const offsetsAt = (...times: number[]) =>
      Promise.all(times.map(async time => (await listOffset(fixture, time)).offset))
    for (const timestamp of [10, 30, 20]) await append(timestamp)
    await fixture.untilRemote('orders')
    await fixture.alter('orders', {
      'local.retention.ms': -1,
      'retention.ms': -1,
      'remote.log.copy.disable': true,
    })
    await append(30)
    expect(await offsetsAt(0, 15, 31, -3)).toEqual([0, 1, -1, 1])
    await append(40)
    await restart(fixture, () => {
      fixture.bucket.fault = 'hangs'
    })
    expect(await offsetsAt(31, -3, -1)).toEqual([4, 4, 5])
    expect(await listOffset(fixture, -2)).toMatchObject({ errorCode: 0, offset: 0, leaderEpoch: -1 })
    expect(await listOffset(fixture, 15, 2_000)).toMatchObject({ errorCode: ErrorCode.REQUEST_TIMED_OUT })
  }),
)

test('a follower serves the history to a consumer in its rack', SYSTEM, () =>
  TierFixture.play(
    async fixture => {
      await fixture.createTopic('orders')
      await archive(fixture, [['a', 'b']])
      await fixture.cluster.pause(2_000)
      const nodeId = (fixture.leader('orders').replica.leaderId % 3) + 1
      const gets = watchGets(fixture)
      expect((await fetch(fixture, [0], { nodeId }, 'rack')).values).toEqual([['a', 'b']])
      expect(gets).toHaveLength(3)
    },
    { brokers: 3, settings: { 'broker.rack': 'rack', 'replica.selector.class': RACK_AWARE_SELECTOR } },
  ),
)

test('a worker reports a partition that the bucket lacks, although another one keeps it busy', SYSTEM, () =>
  TierFixture.play(async fixture => {
    const { cluster, bucket } = fixture
    await fixture.createTopic('orders', {}, 2)
    await archive(fixture, [['cold']])
    await fixture.alter('orders', { 'local.retention.ms': -1 })
    await fixture.produce('orders', Array(300).fill('hot'), 1)
    bucket.objects.clear()
    const errors: Error[] = []
    const onError = (error: Error) => void errors.push(error)
    const options = {
      group: 'workers',
      topics: ['orders'],
      from: 'start',
      schedules: false,
      onError,
    } as const
    await using _worker = await startWorker(cluster.client.clone(), options, () => cluster.pause(200))
    await cluster.until(() => errors.length > 0, 20_000)
  }),
)

test(
  'a share group gets its other partitions while one waits for the bucket, and copies dead letters from there',
  SYSTEM,
  () =>
    TierFixture.play(
      async fixture => {
        const { cluster, bucket } = fixture
        await fixture.createTopic('orders', {}, 2)
        await fixture.createTopic('dlq.orders', { 'errors.deadletterqueue.group.enable': true })
        await archive(fixture, [['cold']])
        await fixture.alter('orders', { 'local.retention.ms': -1 })
        await fixture.produce('orders', ['hot'], 1)
        const configs = Object.entries({
          'share.auto.offset.reset': 'earliest',
          'errors.deadletterqueue.topic.name': 'dlq.orders',
          'errors.deadletterqueue.copy.record.enable': 'true',
        }).map(([name, value]) => ({ name, value, configOperation: 0 }))
        const resources = [{ resourceType: ConfigResourceCode.GROUP, resourceName: 'workers', configs }]
        await cluster.ask(1, IncrementalAlterConfigs, { resources, validateOnly: false })
        bucket.latencyMs = 10_000
        const deliveries: ShareDelivery[] = []
        const failures: Error[] = []
        const consumer = new ShareConsumer(cluster.client, {
          group: 'workers',
          topics: ['orders'],
          deliver: delivery => deliveries.push(delivery),
          failed: error => failures.push(error),
          lost: (_, reason) => failures.push(reason),
        })
        consumer.request(10)
        await consumer.start([(await cluster.client.requireTopic('orders')).topicId])
        await cluster.until(() => deliveries.length === 1, 2_000)
        await cluster.until(() => deliveries.length === 2)
        expect(deliveries.map(({ record }) => String(record.value))).toEqual(['hot', 'cold'])
        bucket.latencyMs = 100
        const { cache } = cluster.brokers.get(1)!.tiering.running!.reader
        await cluster.until(() => cache.memoryBytes === 0, 40_000)
        deliveries[1]!.acknowledge('reject')
        await cluster.until(() => fixture.leader('dlq.orders').highWatermark === 1)
        expect(await fixture.consume('dlq.orders')).toEqual(['cold'])
        expect(failures).toEqual([])
      },
      { settings: { 'loggerhead.remote.cache.bytes': 0 } },
    ),
)
