/**
 * Lets readers, deletions, compactions and failures of a bucket's log meet at chosen moments.
 *
 * @module-tag system
 */
import { expect, test, vi } from 'vitest'
import { OWN_LEVELS } from '../../src/cluster/metadata/feature-level.ts'
import { AlterPartitionReassignments } from '../../src/protocol/messages/alter-partition-reassignments.ts'
import { objectStore } from '../../src/services/objects/definition.ts'
import * as objects from '../../src/services/objects/objects.ts'
import type { BucketLog } from '../../src/services/objects/state/machine.ts'
import { readContent } from '../../src/services/objects/store/blob-reader.ts'
import { BlobWriter } from '../../src/services/objects/store/blob-writer.ts'
import { createBucket, deleteBucket } from '../../src/services/objects/store/buckets.ts'
import { bucketLogs } from '../../src/services/objects/topics.ts'
import type { ServiceHost } from '../../src/services/service.ts'
import { blobPartitionOf, blobReplicaOf, recordsOf } from '../support/checkers/blob-replicas.ts'
import { filesWith } from '../support/checkers/folder-contents.ts'
import { playS3 } from '../support/fixtures/s3-fixture.ts'
import { SimulatedCluster } from '../support/fixtures/simulated-cluster.ts'
import { SLICE_STEP } from '../support/harness/effort.ts'

const TOPIC = '__bucket.b'
const MIB = 1 << 20
const cause = { user: 'ann' }
const urlOf = (nodeId: number) => `http://broker-${nodeId}:9000`
const bodyOf = (key: string, size: number) => Buffer.alloc(size, key.padEnd(7, '.'))
const outcomeOf = (work: Promise<unknown>) =>
  work.then(
    () => 'ok',
    error => error.error ?? error.code ?? error,
  )

/** Brokers with the bucket `b`, which the test uses as their service does. */
class Scene {
  readonly hosts = new Map<string, ServiceHost<never>>()
  cluster!: SimulatedCluster

  static play(brokers: number, story: (fixture: Scene) => Promise<void>, levels = OWN_LEVELS): Promise<void> {
    const fixture = new Scene()
    const isOld = levels !== OWN_LEVELS
    const open: typeof objects.open = host => {
      fixture.hosts.set(host.settings.value('loggerhead.s3.listeners')[0]!, host as ServiceHost<never>)
      return objects.open(host)
    }
    const settings = (nodeId: number) => ({
      ...((fixture.cluster || !isOld) && { 'loggerhead.s3.listeners': urlOf(nodeId) }),
      'loggerhead.blobs.segment.bytes': MIB,
      'loggerhead.journal.bytes': MIB,
      'loggerhead.disk.reserve.bytes': 4 * MIB,
      'loggerhead.disk.reserve.ratio': 1,
    })
    const services = [{ ...objectStore, load: async () => ({ ...objects, open }) }]
    return SimulatedCluster.playOn(
      { brokers, settings, services: isOld ? [] : services, levels },
      async cluster => {
        fixture.cluster = cluster
        cluster.services = services
        if (!isOld) await createBucket(await fixture.buckets(1), 'b', 'ann')
        await story(fixture)
      },
    )
  }

  get leader(): number {
    return this.cluster.nodes.find(nodeId => this.partition(nodeId)?.replica.isServing)!
  }

  get followers(): number[] {
    return this.cluster.nodes.filter(nodeId => nodeId !== this.leader && this.partition(nodeId))
  }

  broker = (nodeId: number) => this.cluster.brokers.get(nodeId)!
  partition = (nodeId: number) => blobPartitionOf(this.broker(nodeId), TOPIC)!
  bucket = async (nodeId = this.leader) => (await (await this.buckets(nodeId)).find('b'))!

  async buckets(nodeId: number) {
    await this.cluster.portOf(nodeId, 9000).another().fetch('GET /') // the first request opens the service
    return this.hosts.get(urlOf(nodeId))!.open(bucketLogs)
  }

  put(bucket: BucketLog, key: string, body: number | AsyncIterable<Buffer>) {
    const parts = typeof body === 'number' ? [bodyOf(key, body)] : body
    return new BlobWriter(this.cluster.simulation.random).write(
      undefined,
      bucket,
      parts,
      ({ id, size, data }) =>
        bucket.write('putObject', {
          key,
          cause,
          headers: {},
          via: 'Put',
          content: { id, size, etag: id },
          data,
        }),
    )
  }

  /** Returns the size of an object, after it has checked the bytes. */
  async get(source: BucketLog | Awaited<ReturnType<BucketLog['open']>>, key: string): Promise<number> {
    const reader = { read: source.read.bind(source), close() {} } as Awaited<ReturnType<BucketLog['open']>>
    const { content } = (await reader.read('headObject', { key })).version
    const bytes = Buffer.concat(await Array.fromAsync(readContent(reader, content)))
    expect(bytes.equals(bodyOf(key, content.size))).toBe(true)
    return bytes.length
  }

  /** Writes and deletes two segments. All earlier records are then in closed ones. */
  async churn(bucket: BucketLog): Promise<void> {
    await this.put(bucket, 'churn', 2 * MIB)
    await bucket.write('deleteObject', { key: 'churn', cause })
  }

  /** Leaves a log whose newest records are tombstones, and waits until the leader has dropped them. */
  async collectEnd(): Promise<void> {
    const bucket = await this.bucket()
    const keys = Array.from({ length: 50 }, (_, at) => `${at}`.padEnd(1_000, '-'))
    await Promise.all(keys.map(key => this.put(bucket, key, 1)))
    await Promise.all(keys.map(key => bucket.write('deleteObject', { key, cause })))
    await this.outliveReceipts()
    await this.shrinks(this.leader, 1_000)
  }

  async shrinks(nodeId: number, bytes = MIB / 8): Promise<void> {
    for (let waited = 0; waited < 60 && this.partition(nodeId).log.sizeBytes >= bytes; waited++)
      await this.cluster.pause(1_000)
    expect(this.partition(nodeId).log.sizeBytes, `the log of ${nodeId}`).toBeLessThan(bytes)
  }

  async leaveRoom(nodeId: number, bytes: number): Promise<void> {
    const { disk } = this.cluster.hosts.get(nodeId)!
    const { totalBytes, availableBytes } = await disk.space('/')
    disk.quotaBytes = totalBytes - availableBytes + bytes
  }

  async outliveReceipts(): Promise<void> {
    for (const _ of [1, 2]) {
      this.cluster.simulation.schedule.skip(300_000)
      await this.cluster.pause(3_000)
    }
  }

  async restartWithoutIndex(nodeId: number): Promise<void> {
    this.cluster.hosts.get(nodeId)!.loseFolder('/data/engine-blobs')
    await this.cluster.start(nodeId)
  }
}

test('a small deleted object leaves every file, also on a broker that restarts, and then the log rests', () =>
  Scene.play(3, async scene => {
    const { cluster } = scene
    const bucket = await scene.bucket()
    await scene.put(bucket, 'secret', 100)
    await scene.put(bucket, 'kept', 100_000)
    await bucket.write('deleteObject', { key: 'secret', cause })
    await cluster.pause(3_000)
    const [follower] = scene.followers
    await scene.broker(follower!).close()
    await cluster.start(follower!)
    const pass = async (steps: number) => {
      for (let i = 0; i < steps; i++) {
        cluster.simulation.schedule.skip(59_000)
        await cluster.pause(1_000)
      }
    }
    await pass(15)
    for (const { disk } of cluster.hosts.values())
      expect(await filesWith('secret.secret.', disk, '/data')).toEqual([])
    expect(await scene.get(await scene.bucket(), 'kept')).toBe(100_000)
    await scene.put(await scene.bucket(), 'later', 100)
    await pass(8)
    expect(cluster.nodes.map(nodeId => scene.partition(nodeId).log.replacements)).toEqual([1, 1, 1])
  }))

test('of two large PUTs with If-None-Match, one fails, although the key was free when both began', () =>
  playS3(async s3 => {
    await s3('PUT /photos')
    const put = () => s3('PUT /photos/a', { body: Buffer.alloc(MIB), headers: { 'if-none-match': '*' } })
    expect((await Promise.all([put(), put()])).map(({ status }) => status).sort()).toEqual([200, 412])
  }))

test('a tombstone stays while an earlier segment has its key, so a rebuilt index equals the old one', () =>
  Scene.play(1, async fixture => {
    const bucket = await fixture.bucket()
    await fixture.put(bucket, 'small', 1)
    await fixture.put(bucket, 'large', MIB)
    await fixture.churn(bucket)
    await bucket.write('deleteObject', { key: 'small', cause })
    await fixture.churn(bucket)
    await fixture.shrinks(1, 1.1 * MIB)
    const records = await recordsOf(fixture.broker(1), TOPIC)
    await fixture.restartWithoutIndex(1)
    expect(await outcomeOf(fixture.get(await fixture.bucket(1), 'small'))).toBe('NoSuchKey')
    expect(await recordsOf(fixture.broker(1), TOPIC)).toEqual(records)
  }))

test('a bucket whose newest records were all collected takes writes after its index is rebuilt', () =>
  Scene.play(1, async fixture => {
    await fixture.collectEnd()
    await fixture.restartWithoutIndex(1)
    const bucket = await fixture.bucket(1)
    await fixture.put(bucket, 'a', 1)
    expect(await fixture.get(bucket, 'a')).toBe(1)
  }))

test('a new replica catches up with an idle bucket whose newest records were all collected', () =>
  Scene.play(4, async fixture => {
    await fixture.collectEnd()
    const { cluster, leader, followers } = fixture
    const added = cluster.nodes.find(nodeId => !fixture.partition(nodeId))!
    const { endOffset } = fixture.partition(leader).log
    const partitions = [{ partitionIndex: 0, replicas: [leader, followers[0]!, added] }]
    await (await cluster.client.toAny()).request(AlterPartitionReassignments, {
      timeoutMs: 5_000,
      topics: [{ name: TOPIC, partitions }],
    })
    await cluster.pause(5_000)
    expect(fixture.partition(added).log.committedEnd).toBe(endOffset)
  }))

test.each([
  ['the leader', 1, 'it closes'],
  ['the leader', 1, 'an hour has passed'],
  ['the leader', 1, 'the disk is full'],
  ['a broker without a replica', 4, 'it closes'],
])('a reader on %s of %i keeps a deleted object until %s', (_, brokers, end) =>
  Scene.play(brokers, async fixture => {
    const { cluster, leader } = fixture
    const bucket = await fixture.bucket(cluster.nodes.find(nodeId => !fixture.partition(nodeId)))
    await fixture.put(bucket, 'a', 2 * MIB)
    const reader = await bucket.open()
    await bucket.write('deleteObject', { key: 'a', cause })
    await cluster.pause(30_000)
    expect(await fixture.get(reader, 'a')).toBe(2 * MIB)
    if (end === 'it closes') reader.close()
    else if (end === 'an hour has passed') cluster.simulation.schedule.skip(3_600_000)
    else await fixture.leaveRoom(leader, 2 * MIB)
    await fixture.shrinks(leader)
    expect(await outcomeOf(fixture.get(reader, 'a'))).toBe('REQUEST_TIMED_OUT')
  }),
)

test('a follower that catches up over a compacted value does not show the one before it', () =>
  Scene.play(3, async fixture => {
    const { cluster, leader, followers } = fixture
    const [bucket, far] = [await fixture.bucket(), await fixture.bucket(followers[0])]
    await fixture.put(bucket, 'a', 1)
    expect(await fixture.get(far, 'a')).toBe(1)
    const link = [`broker-${leader}`, `broker-${followers[0]}`] as const
    cluster.simulation.network.cut(...link, { oneWay: true })
    await fixture.put(bucket, 'a', 3 * MIB)
    await fixture.churn(bucket)
    // The leader's answer with the read index is on its way for as long as the link is cut.
    const [readIndex, answer] = [fixture.partition(leader).log.committedEnd, Promise.withResolvers<number>()]
    const log = await fixture.broker(followers[0]!).context.machines.openLog(fixture.partition(followers[0]!))
    const asking = vi.spyOn(log, 'readIndex').mockReturnValueOnce(answer.promise)
    const reading = far.read('headObject', { key: 'a' })
    expect(asking).toHaveBeenCalled()
    await fixture.put(bucket, 'between', 3 * MIB)
    await fixture.put(bucket, 'a', 2)
    await fixture.shrinks(leader, 4 * MIB)
    cluster.simulation.network.heal(...link)
    await cluster.until(
      () => cluster.leadersOf(TOPIC, followers[0]!)[0]! > 0 || log.committedEnd >= readIndex,
    )
    answer.resolve(readIndex)
    expect((await reading).version.content.size).toBe(2)
  }))

test('tombstones stay until an absent follower has them, and go then', () =>
  Scene.play(3, async fixture => {
    const [bucket, absent] = [await fixture.bucket(), fixture.followers[0]!]
    const keys = Array.from({ length: 50 }, (_, at) => `${at}`.padEnd(1_000, '-'))
    await Promise.all(keys.map(key => fixture.put(bucket, key, 1)))
    await fixture.cluster.pause(100)
    await fixture.broker(absent).close()
    await Promise.all(keys.map(key => bucket.write('deleteObject', { key, cause })))
    await fixture.churn(bucket)
    await fixture.shrinks(fixture.leader)
    await fixture.cluster.pause(20_000)
    await fixture.cluster.start(absent)
    await fixture.cluster.pause(2_000)
    await fixture.outliveReceipts()
    await fixture.churn(bucket) // only an append tells a follower what all replicas have
    for (const nodeId of fixture.cluster.nodes) await fixture.shrinks(nodeId, 5_000)
    expect((await recordsOf(fixture.broker(absent), TOPIC)).filter(line => line[0] !== 's')).toEqual([])
  }))

test('a power cut at any step of a compaction loses no object, and brings none back', () =>
  Scene.play(1, async fixture => {
    const { cluster } = fixture
    const host = cluster.hosts.get(1)!
    for (let step = 0, isCut = true; isCut; step += SLICE_STEP) {
      const bucket = await fixture.bucket(1)
      await fixture.put(bucket, 'kept', 100 + step)
      await fixture.churn(bucket)
      let changes = 0
      isCut = false
      host.beforeChange = path => {
        if (!(changes > 0 ? path.includes('__bucket') : path.endsWith('.cleaned')) || changes++ < step) return
        isCut = true
        host.beforeChange = undefined
        host.cutPower()
      }
      await cluster.until(() => isCut || fixture.partition(1).log.sizeBytes < MIB)
      host.beforeChange = undefined
      if (!isCut) expect(step).toBeGreaterThan(10)
      else if (step % 2 === 0) await cluster.start(1)
      else await fixture.restartWithoutIndex(1)
      expect(await fixture.get(await fixture.bucket(1), 'kept')).toBe(100 + step)
      expect((await recordsOf(fixture.broker(1), TOPIC)).map(line => line[0]).join('')).toBe('cds')
      await fixture.shrinks(1, MIB)
    }
  }))

test.each([
  ['objects fill the disk', 1, 8 * MIB],
  ['objects fill all disks', 3, 8 * MIB],
  ['objects fill the disks of the followers', 3, 8 * MIB],
  ['another program fills the disk', 1, 400_000],
  ['another program fills all disks', 3, 400_000],
])('if %s, data is refused, reads and deletions work, and the space returns', (what, brokers, room) =>
  Scene.play(brokers, async fixture => {
    const bucket = await fixture.bucket()
    await fixture.put(bucket, 'old', 6 * MIB)
    const full = what.endsWith('followers') ? fixture.followers : fixture.cluster.nodes
    for (const nodeId of full) await fixture.leaveRoom(nodeId, room)
    let outcome = 'ok'
    for (let count = 0; count < 12 && outcome === 'ok'; count++) {
      await fixture.cluster.pause(2_000)
      outcome = await outcomeOf(fixture.put(bucket, `new ${count}`, MIB))
    }
    expect(outcome).toBe('KAFKA_STORAGE_ERROR')
    for (const nodeId of fixture.cluster.nodes)
      expect(await fixture.get(await fixture.bucket(nodeId), 'old')).toBe(6 * MIB)
    await bucket.write('deleteObject', { key: 'old', cause })
    await fixture.cluster.pause(20_000)
    expect(await outcomeOf(fixture.put(bucket, 'next', MIB / 2))).toBe('ok')
  }),
)

test.each([1, 3])(
  'deletions free the full disks of %i brokers, although no segment fits into the rest',
  brokers =>
    Scene.play(brokers, async fixture => {
      const { cluster } = fixture
      const keys = Array.from({ length: 60 }, (_, at) => `${at}`)
      for (const key of keys) await fixture.put(await fixture.bucket(), key, 32 << 10)
      await cluster.pause(5_000)
      for (const nodeId of cluster.nodes) {
        await fixture.broker(nodeId).context.directories[0]!.checkpoint()
        await fixture.leaveRoom(nodeId, 400_000)
      }
      for (const third of [0, 1]) {
        const bucket = await fixture.bucket(1)
        for (const key of keys)
          if (Number(key) % 3 === third) await bucket.write('deleteObject', { key, cause })
        for (const nodeId of cluster.nodes) await fixture.shrinks(nodeId, (2 - third) * 700_000)
        await fixture.broker(1).close()
        await cluster.start(1)
      }
      for (const key of keys) if (Number(key) % 3 === 2) await fixture.get(await fixture.bucket(1), key)
    }),
)

test.each([
  [1, 'stopped'],
  [1, 'running'],
  [1, 'killed'],
  [3, 'stopped'],
])('objects survive the loss of all guards on %i %s brokers', (brokers, state) =>
  Scene.play(brokers, async fixture => {
    const { cluster } = fixture
    const keys = ['a', 'b', 'c']
    for (const key of keys) {
      await fixture.put(await fixture.bucket(), key, 300_000)
      await fixture.churn(await fixture.bucket())
    }
    await cluster.pause(60_000)
    const { path } = fixture.partition(1).log
    const stop = () => Promise.all(cluster.nodes.map(nodeId => fixture.broker(nodeId).close()))
    const start = () => Promise.all(cluster.nodes.map(nodeId => fixture.restartWithoutIndex(nodeId)))
    if (state !== 'killed') await stop()
    if (state === 'running') await start()
    for (const { disk } of cluster.hosts.values()) {
      const guards = (await disk.list(path)).filter(name => name.endsWith('.guard'))
      expect(guards).not.toEqual([])
      for (const name of guards) await disk.remove(`${path}/${name}`)
    }
    if (state !== 'running') await start()
    await cluster.pause(40_000)
    for (const key of keys) expect(await fixture.get(await fixture.bucket(1), key)).toBe(300_000)
    for (const nodeId of cluster.nodes)
      expect(fixture.partition(nodeId).log.damagedSegments.isEmpty).toBe(true)
  }),
)

test.each(['a flipped bit', 'a missing segment'])(
  '%s keeps only its own space, until its objects are deleted',
  kind =>
    Scene.play(1, async fixture => {
      const { cluster } = fixture
      let bucket = await fixture.bucket()
      await fixture.put(bucket, 'deleted', 1)
      await fixture.put(bucket, 'first', 900_000)
      await fixture.put(bucket, 'hit', 250_000)
      await bucket.write('deleteObject', { key: 'deleted', cause })
      await fixture.put(bucket, 'near', 600_000)
      await fixture.put(bucket, 'last', 250_000)
      await fixture.broker(1).close()
      const [{ disk }, { path }] = [cluster.hosts.get(1)!, fixture.partition(1).log.segments[1]!]
      if (kind === 'a flipped bit') disk.flip(path, 100_000)
      else await disk.remove(path)
      await cluster.start(1)
      bucket = await fixture.bucket(1)
      await bucket.write('deleteObject', { key: 'near', cause })
      await fixture.churn(bucket)
      await fixture.shrinks(1, kind === 'a flipped bit' ? 2_100_000 : 1_200_000)
      expect(await outcomeOf(fixture.get(bucket, 'hit'))).toBe('CORRUPT_MESSAGE')
      await cluster.pause(20_000)
      expect(fixture.partition(1).log.damagedSegments.isEmpty).toBe(false)

      await bucket.write('deleteObject', { key: 'hit', cause })
      await cluster.pause(25_000)
      await fixture.shrinks(1, 1_200_000)
      expect(fixture.partition(1).log.damagedSegments.isEmpty).toBe(true)
      const records = await recordsOf(fixture.broker(1), TOPIC)
      await fixture.restartWithoutIndex(1)
      expect(await fixture.get(await fixture.bucket(1), 'first')).toBe(900_000)
      expect(await recordsOf(fixture.broker(1), TOPIC)).toEqual(records)
    }),
)

test('a write ends with an error if the followers answer, but store nothing', () =>
  Scene.play(3, async fixture => {
    const bucket = await fixture.bucket()
    for (const nodeId of fixture.followers)
      vi.spyOn(fixture.partition(nodeId).log, 'isWritable', 'get').mockReturnValue(false)
    const puts = Array.from({ length: 50 }, (_, at) => outcomeOf(fixture.put(bucket, `${at}`, MIB / 4)))
    expect(new Set(await Promise.all(puts))).toEqual(new Set(['REQUEST_TIMED_OUT']))
  }))

test('a PUT goes on when the leader loses its power', () =>
  Scene.play(3, async fixture => {
    const bucket = await fixture.bucket(fixture.followers[0])
    const body = bodyOf('a', 4 * MIB)
    async function* parts() {
      yield body.subarray(0, 2 * MIB)
      fixture.cluster.hosts.get(fixture.leader)!.cutPower()
      yield body.subarray(2 * MIB)
    }
    await fixture.put(bucket, 'a', parts())
    expect(await fixture.get(bucket, 'a')).toBe(4 * MIB)
  }))

test('of two equal conditional PUTs, exactly one succeeds, although the leader dies before it answers', () =>
  playS3(
    async (s3, { cluster }) => {
      await s3('PUT /locks')
      const leader = cluster.leadersOf('__bucket.locks', 1)[0]!
      const { replica } = await blobReplicaOf(cluster.brokers.get(leader)!, '__bucket.locks')
      replica.onPut.subscribe(() => cluster.hosts.get(leader)!.cutPower())
      const put = (nodeId: number) =>
        s3('PUT /locks/a', { nodeId, body: 'x', headers: { 'if-none-match': '*' } })
      const answers = await Promise.all(cluster.nodes.filter(nodeId => nodeId !== leader).map(put))
      expect(answers.map(({ status }) => status).sort()).toEqual([200, 412])
    },
    { brokers: 3 },
  ))

test('a late copy of a command changes nothing, and its receipt goes after some minutes', () =>
  Scene.play(3, async fixture => {
    const bucket = await fixture.bucket(fixture.followers[0])
    const { replica } = await blobReplicaOf(fixture.broker(fixture.leader), TOPIC)
    const stalled = vi.spyOn(replica, 'write').mockReturnValueOnce(new Promise(() => {}))
    await bucket.write('deleteObject', { key: 'a', cause })
    await fixture.put(await fixture.bucket(), 'a', 1)
    await replica.write(...stalled.mock.calls[0]!)
    await fixture.put(bucket, 'b', 1)
    expect(await outcomeOf(replica.write(...stalled.mock.calls[0]!))).toBe('REQUEST_TIMED_OUT')
    expect(await fixture.get(bucket, 'a')).toBe(1)

    const receipts = () => replica.index.current.scan({ from: Buffer.of(0), to: Buffer.of(1) }, 9)
    expect(await receipts()).not.toEqual([])
    await fixture.outliveReceipts()
    expect(await receipts()).toEqual([])
  }))

test('either DeleteBucket or a PUT beside it succeeds', () =>
  Scene.play(3, async fixture => {
    const outcomes = new Set<string>()
    for (const delayMs of [0, 1, 2, 3, 5, 8, 13, 40]) {
      await createBucket(await fixture.buckets(1), 'b', 'ann')
      const [one, other] = [await fixture.bucket(1), await fixture.bucket(2)]
      const deleting = fixture.cluster.pause(delayMs).then(() => deleteBucket(other))
      const both = await Promise.all([fixture.put(one, 'a', MIB / 2), deleting].map(outcomeOf))
      outcomes.add(both.join().replace('UNKNOWN_TOPIC_ID', 'NoSuchBucket'))
      if (both[0] === 'ok') await one.write('deleteObject', { key: 'a', cause })
    }
    expect([...outcomes].sort()).toEqual(['NoSuchBucket,ok', 'ok,BucketNotEmpty'])
  }))

test.each([
  [1, 'CORRUPT_MESSAGE', 'whole'],
  [3, 'ok', 'whole'],
  [3, 'ok', 'compacted'],
])(
  'with %i brokers, a damaged chunk is read as %s, at once and after the repair, in a %s segment',
  (brokers, outcome, kind) =>
    Scene.play(brokers, async fixture => {
      const [{ cluster, leader }, bucket] = [fixture, await fixture.bucket()]
      await fixture.put(bucket, 'a', kind === 'whole' ? 2 * MIB : 200_000)
      await fixture.churn(bucket)
      await cluster.pause(30_000)
      await fixture.broker(leader).close()
      cluster.hosts.get(leader)!.disk.flip(fixture.partition(leader).log.segments[0]!.path, 100_000)
      await cluster.start(leader)
      await cluster.pause(3_000)
      const read = async () => outcomeOf(fixture.get(await fixture.bucket(leader), 'a'))
      expect(await read()).toBe(outcome)
      await cluster.pause(30_000)
      expect(await read()).toBe(outcome)
      const held = recordsOf(fixture.broker(leader), TOPIC)
      expect(await outcomeOf(held)).toBe(outcome)
    }),
)
