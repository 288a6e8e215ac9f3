import { describe, expect, test } from 'vitest'
import { TierScene } from '../../../test/support/fixtures/tier-fixture.ts'
import { TurnBudget } from '../../base/clock.ts'
import { Producer } from '../../client/producer.ts'
import { readRecords } from '../../protocol/record.ts'
import { batchPositions } from '../../protocol/record-batch.ts'
import { readPiece } from '../format/rewrite.ts'

const COMPACTED = { 'cleanup.policy': 'compact', 'delete.retention.ms': 20_000 }

/** Writes one batch. A record is written as `key=value`, and a tombstone as `key=`. */
async function write({ cluster: { client } }: TierScene, texts: string, partition = 0): Promise<void> {
  await client.requireTopic('prices')
  const producer = new Producer(client)
  for (const text of texts.split(' ')) {
    const [key, value] = text.split('=').map(part => (part ? Buffer.from(part) : null))
    const record = { key: key!, value: value!, headers: [], timestamp: client.clock.wall(), partition }
    await producer.send('prices', record)
  }
  await producer.flush()
}

/** Returns the records of each piece that the tier record names. */
async function piecesOf(scene: TierScene, index = 0): Promise<string[]> {
  const partition = scene.leader('prices', index)
  const broker = [...scene.cluster.brokers.values()].find(
    ({ context }) => context.cluster.partitions.find('prices', index) === partition,
  )!
  const archive = broker.tiering.running!.tiers.archiveOf(partition)
  const pieces = []
  for await (const piece of archive.piecesFrom(await archive.manifest(partition.tier!.record.manifest), 0)) {
    const { blocks } = await readPiece(archive, piece, new TurnBudget(scene.cluster.client.clock))
    const bytes = Buffer.concat(blocks)
    const records = [...batchPositions(bytes)].flatMap(at => readRecords(bytes, at))
    pieces.push(records.map(({ key, value }) => `${key}=${value ?? ''}`).join(' '))
  }
  return pieces
}

async function upload(scene: TierScene, ...pieces: string[]): Promise<void> {
  for (const texts of pieces) {
    await write(scene, texts)
    await scene.cluster.until(
      () => scene.leader('prices').tier!.uploadStart === scene.leader('prices').highWatermark,
    )
  }
}

test('a compacted piece outlives the one that it has replaced (Redpanda 9404)', () =>
  TierScene.play(async scene => {
    await scene.createTopic('prices', COMPACTED)
    await upload(scene, 'a=1 b=1 a=2 b=')
    await scene.cluster.pause(10_000)
    expect(await piecesOf(scene)).toEqual(['a=2 b='])
    await scene.cluster.pause(20_000)
    expect(await piecesOf(scene)).toEqual(['a=2'])
    expect(scene.names.filter(name => name.endsWith('.log'))).toHaveLength(1)
    expect(scene.bucket.overwritten).toEqual([])
  }))

describe('rewriting', { tags: 'system' }, () => {
  test('merges small pieces, and then an idle partition causes no request', () =>
    TierScene.play(async scene => {
      await scene.createTopic('prices', { ...COMPACTED, 'min.cleanable.dirty.ratio': 1 })
      await upload(scene, ...'abcdefgh'.split('').map(key => `${key}=1`))
      await scene.cluster.pause(30_000)
      expect(await piecesOf(scene)).toEqual(['a=1 b=1 c=1 d=1 e=1 f=1 g=1 h=1'])
      const requests = { ...scene.bucket.requests }
      await scene.cluster.pause(60_000)
      expect(scene.bucket.requests).toEqual(requests)
    }))

  test('meets max.compaction.lag.ms, although the retention is unlimited', () =>
    TierScene.play(async scene => {
      const limits = { 'local.retention.ms': -2, 'min.cleanable.dirty.ratio': 1 }
      await scene.createTopic('prices', { ...COMPACTED, ...limits, 'max.compaction.lag.ms': 20_000 })
      await upload(scene, 'a=1 a=2')
      await scene.cluster.pause(15_000)
      expect(await piecesOf(scene)).toEqual(['a=1 a=2'])
      await scene.cluster.pause(5_000)
      expect(await piecesOf(scene)).toEqual(['a=2'])
    }))

  test('obeys log.cleaner.enable', () =>
    TierScene.play(
      async scene => {
        await scene.createTopic('prices', COMPACTED)
        await upload(scene, 'a=1 a=2')
        await scene.cluster.pause(10_000)
        expect(await piecesOf(scene)).toEqual(['a=1 a=2'])
      },
      { settings: { 'log.cleaner.enable': false } },
    ))

  test('compacts and expires a piece under compact,delete', () =>
    TierScene.play(async scene => {
      const lag = { 'min.compaction.lag.ms': 10_000, 'retention.ms': 15_000 }
      await scene.createTopic('prices', { 'cleanup.policy': 'compact,delete', ...lag })
      await upload(scene, 'a=1 a=2')
      await scene.cluster.pause(11_000)
      expect(await piecesOf(scene)).toEqual(['a=2'])
      await scene.cluster.pause(5_000)
      expect(await piecesOf(scene)).toEqual([])
    }))

  test('reports a damaged piece, and holds up neither uploads nor other partitions', () =>
    TierScene.play(async scene => {
      await scene.createTopic('prices', {}, 2)
      await write(scene, 'b=1 b=2', 1)
      await upload(scene, 'a=1 a=2')
      const [, bytes] = [...scene.bucket.objects].find(([name]) => /\/0\/.*\.log$/.test(name))!
      bytes[7]! ^= 1
      await scene.alter('prices', COMPACTED)
      await scene.cluster.until(() => scene.problemOf()?.includes('checksum') === true)
      await upload(scene, 'a=3')
      expect(await piecesOf(scene, 1)).toEqual(['b=2'])
      bytes[7]! ^= 1
      await scene.cluster.until(() => scene.problemOf() === undefined, 120_000)
      expect(await piecesOf(scene)).toEqual(['', 'a=3'])
    }))

  test('lets uploads go on, and a new leader finishes it', () =>
    TierScene.play(
      async scene => {
        const { cluster, bucket } = scene
        await scene.createTopic('prices')
        for (let i = 0; i < 30; i++) await write(scene, `a=${'x'.repeat(900)} k${i}=1`)
        await write(scene, 'a=')
        await scene.untilRemote('prices')
        bucket.latencyMs = 200
        await scene.alter('prices', { ...COMPACTED, 'delete.retention.ms': 0 })
        const record = () => scene.leader('prices').tier!.record
        const { bytes } = record()
        await cluster.until(() => record().bytes < bytes)
        await upload(scene, 'z=1')
        expect(record().bytes).toBeGreaterThan(bytes / 3)
        const [leaderId] = cluster.leadersOf('prices', 1)
        await cluster.brokers.get(leaderId!)!.close()
        cluster.brokers.delete(leaderId!)
        bucket.latencyMs = 0
        await cluster.pause(20_000)
        const kept = (await piecesOf(scene)).join(' ').split(' ').filter(Boolean)
        expect(kept).toEqual([...Array.from({ length: 30 }, (_, i) => `k${i}=1`), 'z=1'])
        expect(await scene.consume('prices')).toEqual(kept.map(() => '1'))
      },
      { brokers: 3, settings: { 'loggerhead.remote.piece.bytes': 1_024 } },
    ))

  test('begins with a topic whose compacted segments leave the disk at once', () =>
    TierScene.play(
      async scene => {
        const untiered = { 'remote.storage.enable': false, 'local.retention.ms': -1, 'segment.ms': 1_000 }
        await scene.createTopic('prices', { ...COMPACTED, ...untiered })
        for (const texts of ['a=1 a=2', 'b=1']) {
          await write(scene, texts)
          await scene.cluster.pause(2_000)
        }
        await scene.alter('prices', { 'remote.storage.enable': true })
        await scene.cluster.pause(5_000)
        expect(scene.leader('prices').log.startOffset).toBe(2)
        expect(await piecesOf(scene)).toEqual(['a=2 b=1'])
        const off = { 'remote.storage.enable': false, 'remote.log.delete.on.disable': true }
        await expect(scene.alter('prices', off)).rejects.toThrow('would lose the keys')
      },
      { settings: { 'log.cleaner.backoff.ms': 500 } },
    ))
})
