import { describe, expect, test } from 'vitest'
import { TierFixture } from '../../../test/support/fixtures/tier-fixture.ts'
import { SchedulingGroup } from '../../base/scheduling/scheduling-group.ts'
import { Producer } from '../../client/producer.ts'
import { readRecords } from '../../protocol/record.ts'
import { batchPositions } from '../../protocol/record-batch.ts'
import { readPiece } from '../format/rewrite.ts'

const COMPACTED = { 'cleanup.policy': 'compact', 'delete.retention.ms': 20_000 }

/** Writes one batch. A record is written as `key=value`, and a tombstone as `key=`. */
async function write({ cluster: { client } }: TierFixture, texts: string, partition = 0): Promise<void> {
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
async function piecesOf(fixture: TierFixture, index = 0): Promise<string[]> {
  const partition = fixture.leader('prices', index)
  const broker = [...fixture.cluster.brokers.values()].find(
    ({ context }) => context.cluster.partitions.find('prices', index) === partition,
  )!
  const archive = broker.tiering.running!.tiers.archiveOf(partition)
  const pieces = []
  for await (const piece of archive.piecesFrom(await archive.manifest(partition.tier!.record.manifest), 0)) {
    const { blocks } = await readPiece(
      archive,
      piece,
      new SchedulingGroup(fixture.cluster.client.clock, 'background'),
    )
    const bytes = Buffer.concat(blocks)
    const records = [...batchPositions(bytes)].flatMap(at => readRecords(bytes, at))
    pieces.push(records.map(({ key, value }) => `${key}=${value ?? ''}`).join(' '))
  }
  return pieces
}

async function upload(fixture: TierFixture, ...pieces: string[]): Promise<void> {
  for (const texts of pieces) {
    await write(fixture, texts)
    await fixture.cluster.until(
      () => fixture.leader('prices').tier!.uploadStart === fixture.leader('prices').highWatermark,
    )
  }
}

test('a compacted piece outlives the one that it has replaced (Redpanda 9404)', () =>
  TierFixture.play(async fixture => {
    await fixture.createTopic('prices', COMPACTED)
    await upload(fixture, 'a=1 b=1 a=2 b=')
    await fixture.cluster.pause(10_000)
    expect(await piecesOf(fixture)).toEqual(['a=2 b='])
    await fixture.cluster.pause(20_000)
    expect(await piecesOf(fixture)).toEqual(['a=2'])
    expect(fixture.names.filter(name => name.endsWith('.log'))).toHaveLength(1)
    expect(fixture.bucket.overwritten).toEqual([])
  }))

describe('rewriting', { tags: 'system' }, () => {
  test('merges small pieces, and then an idle partition causes no request', () =>
    TierFixture.play(async fixture => {
      await fixture.createTopic('prices', { ...COMPACTED, 'min.cleanable.dirty.ratio': 1 })
      await upload(fixture, ...'abcdefgh'.split('').map(key => `${key}=1`))
      await fixture.cluster.pause(30_000)
      expect(await piecesOf(fixture)).toEqual(['a=1 b=1 c=1 d=1 e=1 f=1 g=1 h=1'])
      const requests = { ...fixture.bucket.requests }
      await fixture.cluster.pause(60_000)
      expect(fixture.bucket.requests).toEqual(requests)
    }))

  test('meets max.compaction.lag.ms, although the retention is unlimited', () =>
    TierFixture.play(async fixture => {
      const limits = { 'local.retention.ms': -2, 'min.cleanable.dirty.ratio': 1 }
      await fixture.createTopic('prices', { ...COMPACTED, ...limits, 'max.compaction.lag.ms': 20_000 })
      await upload(fixture, 'a=1 a=2')
      await fixture.cluster.pause(15_000)
      expect(await piecesOf(fixture)).toEqual(['a=1 a=2'])
      await fixture.cluster.pause(5_000)
      expect(await piecesOf(fixture)).toEqual(['a=2'])
    }))

  test('obeys log.cleaner.enable', () =>
    TierFixture.play(
      async fixture => {
        await fixture.createTopic('prices', COMPACTED)
        await upload(fixture, 'a=1 a=2')
        await fixture.cluster.pause(10_000)
        expect(await piecesOf(fixture)).toEqual(['a=1 a=2'])
      },
      { settings: { 'log.cleaner.enable': false } },
    ))

  test('compacts and expires a piece under compact,delete', () =>
    TierFixture.play(async fixture => {
      const lag = { 'min.compaction.lag.ms': 10_000, 'retention.ms': 15_000 }
      await fixture.createTopic('prices', { 'cleanup.policy': 'compact,delete', ...lag })
      await upload(fixture, 'a=1 a=2')
      await fixture.cluster.pause(11_000)
      expect(await piecesOf(fixture)).toEqual(['a=2'])
      await fixture.cluster.pause(5_000)
      expect(await piecesOf(fixture)).toEqual([])
    }))

  test('reports a damaged piece, and holds up neither uploads nor other partitions', () =>
    TierFixture.play(async fixture => {
      await fixture.createTopic('prices', {}, 2)
      await write(fixture, 'b=1 b=2', 1)
      await upload(fixture, 'a=1 a=2')
      const [, bytes] = [...fixture.bucket.objects].find(([name]) => /\/0\/.*\.log$/.test(name))!
      bytes[7]! ^= 1
      await fixture.alter('prices', COMPACTED)
      await fixture.cluster.until(() => fixture.problemOf()?.includes('checksum') === true)
      await upload(fixture, 'a=3')
      expect(await piecesOf(fixture, 1)).toEqual(['b=2'])
      bytes[7]! ^= 1
      await fixture.cluster.until(() => fixture.problemOf() === undefined, 120_000)
      expect(await piecesOf(fixture)).toEqual(['', 'a=3'])
    }))

  test('lets uploads go on, and a new leader finishes it', () =>
    TierFixture.play(
      async fixture => {
        const { cluster, bucket } = fixture
        await fixture.createTopic('prices')
        for (let i = 0; i < 30; i++) await write(fixture, `a=${'x'.repeat(900)} k${i}=1`)
        await write(fixture, 'a=')
        await fixture.untilRemote('prices')
        bucket.latencyMs = 200
        await fixture.alter('prices', { ...COMPACTED, 'delete.retention.ms': 0 })
        const record = () => fixture.leader('prices').tier!.record
        const { bytes } = record()
        await cluster.until(() => record().bytes < bytes)
        await upload(fixture, 'z=1')
        expect(record().bytes).toBeGreaterThan(bytes / 3)
        const [leaderId] = cluster.leadersOf('prices', 1)
        await cluster.brokers.get(leaderId!)!.close()
        cluster.brokers.delete(leaderId!)
        bucket.latencyMs = 0
        await cluster.pause(20_000)
        const kept = (await piecesOf(fixture)).join(' ').split(' ').filter(Boolean)
        expect(kept).toEqual([...Array.from({ length: 30 }, (_, i) => `k${i}=1`), 'z=1'])
        expect(await fixture.consume('prices')).toEqual(kept.map(() => '1'))
      },
      { brokers: 3, settings: { 'loggerhead.remote.piece.bytes': 1_024 } },
    ))

  test('begins with a topic whose compacted segments leave the disk at once', () =>
    TierFixture.play(
      async fixture => {
        const untiered = { 'remote.storage.enable': false, 'local.retention.ms': -1, 'segment.ms': 1_000 }
        await fixture.createTopic('prices', { ...COMPACTED, ...untiered })
        for (const texts of ['a=1 a=2', 'b=1']) {
          await write(fixture, texts)
          await fixture.cluster.pause(2_000)
        }
        await fixture.alter('prices', { 'remote.storage.enable': true })
        await fixture.cluster.pause(5_000)
        expect(fixture.leader('prices').log.startOffset).toBe(2)
        expect(await piecesOf(fixture)).toEqual(['a=2 b=1'])
        const off = { 'remote.storage.enable': false, 'remote.log.delete.on.disable': true }
        await expect(fixture.alter('prices', off)).rejects.toThrow('would lose the keys')
      },
      { settings: { 'log.cleaner.backoff.ms': 500 } },
    ))
})
