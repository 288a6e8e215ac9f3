import { expect, test } from 'vitest'
import { MemoryArchive } from '../../../test/support/fakes/memory-archive.ts'
import { batchHeader } from '../../../test/support/fixtures/producer-batches.ts'
import { CorruptionError } from '../../base/disk.ts'
import { DEFAULT_LOG_SETTINGS } from '../../storage/log/log-settings.ts'
import { joinSpans, type Piece } from './manifest.ts'
import { type MergeLimits, mergeLimitsOf, mergePieces, planMerges } from './merge.ts'
import { pieceName } from './names.ts'

/** Uploads a piece of one byte each millisecond, and merges after each upload. */
function trickle(count: number, limits: MergeLimits) {
  const pieces: Piece[] = []
  let rewritten = 0
  for (let i = 0; i < count; i++) {
    const times = { largestTimestamp: i, retainedFromMs: i, oldestPartMs: i }
    pieces.push({ id: '', indexCrc: 0, startOffset: i, endOffset: i + 1, bytes: 1, ...times })
    for (const run of planMerges(pieces, limits)) {
      const merged = { ...run[0]!, ...joinSpans(run) }
      pieces.splice(pieces.indexOf(run[0]!), run.length, merged)
      rewritten += merged.bytes
    }
  }
  return { pieces, amplification: rewritten / count }
}

test.each([100, 1_000])('%i small pieces become few, and each byte is rewritten only a few times', count => {
  const { pieces, amplification } = trickle(count, { bytes: Infinity, spanMs: Infinity })
  expect(pieces.length).toBeLessThan(20)
  expect(amplification).toBeLessThanOrEqual(Math.log2(count) / 2)
})

test.each([{ retentionMs: 400 }, { retentionBytes: 400 }])('a piece takes at most a tenth of %o', limit => {
  const { pieces } = trickle(300, mergeLimitsOf({ ...DEFAULT_LOG_SETTINGS, ...limit }, 1 << 20, false))
  expect(Math.max(...pieces.map(({ bytes }) => bytes))).toBe(32)
})

async function threePieces() {
  const memory = new MemoryArchive()
  const aborted = [{ producerId: 1, firstOffset: 0, lastOffset: 9, lastStableOffset: 10 }]
  for (const offset of [0, 1, 2]) {
    await memory.upload({ batches: [batchHeader({ producerId: 1, maxTimestamp: -1 }, offset)], aborted })
    await memory.clock.advance(10)
  }
  const run = await memory.pieces()
  return { memory, run, aborted, merge: () => memory.edit(draft => mergePieces(draft, run, memory.turns)) }
}

test('a merged piece has the batches, the aborted transactions and the age of its parts', async () => {
  const { memory, run, aborted, merge } = await threePieces()
  const parts = await Promise.all(run.map(async piece => (await memory.read(piece)).bytes))
  await merge()
  const pieces = await memory.pieces()
  expect(pieces).toMatchObject([{ ...joinSpans(run), oldestPartMs: run[0]!.retainedFromMs }])
  expect(await memory.read(pieces[0]!)).toEqual({ bytes: Buffer.concat(parts), aborted })
})

test('a plan whose pieces were replaced meanwhile does nothing', async () => {
  const { memory, merge } = await threePieces()
  await merge()
  const { manifest } = memory
  await merge()
  expect(memory.manifest).toBe(manifest)
})

test('damage that the checksum of a batch does not cover is not merged', async () => {
  const { memory, run, merge } = await threePieces()
  memory.store.objects.get(memory.archive.prefix + pieceName(run[1]!))![7]! ^= 4
  await expect(merge()).rejects.toThrow(CorruptionError)
})
