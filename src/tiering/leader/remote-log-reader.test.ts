import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { MemoryObjectStore } from '../../../test/support/fakes/memory-object-store.ts'
import { BufferPool } from '../../base/buffer-pool.ts'
import { silentLogger } from '../../base/logger.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { NO_TIER } from '../../cluster/metadata/tier-table.ts'
import { type ReadableTier, type TieredReplica, untilLoaded } from '../../cluster/partitions/remote-reader.ts'
import { Decompressor } from '../../protocol/decompressor.ts'
import { buildBatch } from '../../protocol/record.ts'
import { baseOffsetOf, batchPositions } from '../../protocol/record-batch.ts'
import { ZERO_UUID } from '../../protocol/schema.ts'
import { ManifestBuilder } from '../format/manifest-builder.ts'
import { PieceBuilder } from '../format/piece.ts'
import { PieceCache } from '../format/piece-cache.ts'
import { RemoteMetadataCache, RemotePartition } from '../format/remote-partition.ts'
import { RemoteLogReader } from './remote-log-reader.ts'

/** A batch of this size is a block. With the memory below, two blocks are a chunk, and three chunks fit. */
const BLOCK = 64 << 10
const MEMORY_BYTES = 1 << 20
const FOLDER = '/data/remote-cache'
const ORIGIN = {
  clusterId: '',
  topic: 't',
  topicId: ZERO_UUID,
  partition: 0,
  partitionCount: 1,
  configs: [],
  retention: [],
}

const settle = () => new Promise(resolve => setImmediate(resolve))
const times = <T>(length: number, value: T): T[] => Array.from({ length }, () => value)
const range = (length: number) => Array.from({ length }, (_, i) => i)

/**
 * Returns a reader with empty caches. Each number in `pieces` is the size of a batch with one record, whose
 * timestamp is `timeOf` its offset.
 */
async function readerOf(pieces: number[][], { folderBytes = 1 << 30, timeOf = (n: number) => 10 * n } = {}) {
  const [clock, disk, pool] = [new ManualClock(), new MemoryDisk(), new BufferPool()]
  await disk.makeDirectory('/data')
  const store = new MemoryObjectStore(clock)
  const draft = new ManifestBuilder(
    new RemotePartition(store, 't/', 0, new RemoteMetadataCache()),
    undefined,
    '1-0',
    () => 0,
  )
  for (const sizes of pieces) {
    const built = new PieceBuilder(draft.fields.endOffset)
    for (const bytes of sizes) {
      const offset = built.endOffset
      built.add(buildBatch([{ offset, timestamp: timeOf(offset), key: null, value: Buffer.alloc(bytes) }]))
    }
    draft.append(await draft.put(built, []))
  }
  const { id, endOffset } = await draft.write(ORIGIN)
  const archive = new RemotePartition(store, 't/', 0, new RemoteMetadataCache())
  const state = { hasSpace: true, bytesPerSecond: 2 ** 40, memoryBytes: 0, peakBytes: 0 }
  const add = (bytes: number) => {
    state.memoryBytes += bytes
    state.peakBytes = Math.max(state.peakBytes, state.memoryBytes)
  }
  const limits = { hasSpace: () => state.hasSpace, bytesPerSecond: () => state.bytesPerSecond }
  const memory = { bytesMax: MEMORY_BYTES, add }
  const cache = new PieceCache({ disk, clock, pool, folder: FOLDER, folderBytes, memory, ...limits })
  const reader = new RemoteLogReader({
    cache,
    clock,
    logger: silentLogger,
    archiveOf: () => archive,
  })
  const partition = { topicId: '', index: 0, replica: {}, log: { folder: 't-0' } } as TieredReplica
  const record = { ...NO_TIER, manifest: id, endOffset }
  const tier = { partition, record, localStart: endOffset, catchUp() {}, async refresh() {} } as ReadableTier
  const tryRead = (offset: number, bytesMax = 1) =>
    reader.read(tier, offset, { bytesMax, limit: endOffset, needsOne: true, listsAborted: false })
  const read = (offset: number, bytesMax = 1) => untilLoaded(() => tryRead(offset, bytesMax))
  const offsetsAt = async (offset: number, bytesMax = 1) =>
    (await read(offset, bytesMax)).parts.flatMap(part =>
      [...batchPositions(part)].map(at => baseOffsetOf(part, at)),
    )
  const recordsFrom = (startOffset: number) => ({
    startOffset,
    decompressor: new Decompressor(new ManualClock()),
    read,
  })
  const pass = async (ms: number) => {
    await settle()
    await clock.advance(ms)
    await settle()
  }
  return { clock, disk, store, state, cache, reader, tier, tryRead, offsetsAt, recordsFrom, pass }
}

test('the first batch at a cold offset costs three requests, however many readers wait for it', async () => {
  const { store, offsetsAt } = await readerOf([times(4, BLOCK), times(4, BLOCK)])
  expect(await Promise.all([5, 5, 5].map(offset => offsetsAt(offset)))).toEqual([[5], [5], [5]])
  expect(store.requests.get).toBe(3)
})

test.each([
  [20, 3],
  [1_200, 4],
])('among %i pieces, the record at a time costs %i requests', async (count, requests) => {
  const { store, reader, tier, recordsFrom } = await readerOf(times(count, [1]))
  expect(await reader.findAt(tier, recordsFrom(0), count, 65)).toMatchObject({ offset: 7, timestamp: 70 })
  expect(store.requests.get).toBe(requests)
})

test('searches ignore deleted records, and find the first of several with the largest time', async () => {
  const timeOf = (offset: number) => [90, 10, 20, 50, 30, 50][offset]!
  const { reader, tier, recordsFrom } = await readerOf(times(3, [1, 1]), { timeOf })
  expect(await reader.findAt(tier, recordsFrom(1), 6, 40)).toMatchObject({ offset: 3 })
  expect(await reader.findAt(tier, recordsFrom(1), 6, 60)).toBeUndefined()
  expect(await reader.findLargest(tier, recordsFrom(0), 6, undefined)).toMatchObject({ offset: 0 })
  const local = { offset: 6, timestamp: 50, leaderEpoch: 0 }
  expect(await reader.findLargest(tier, recordsFrom(1), 7, local)).toMatchObject({ offset: 3 })
})

test('a batch that is larger than a chunk and than the memory is returned whole', async () => {
  const { offsetsAt } = await readerOf([[1, 600 << 10, 1]])
  expect([await offsetsAt(0, BLOCK), await offsetsAt(1), await offsetsAt(2)]).toEqual([[0], [1], [2]])
})

test('the read-ahead of a sequential reader doubles across tiny pieces, and one read takes many', async () => {
  const { store, offsetsAt } = await readerOf(times(200, [1]))
  const loaded = []
  for (const offset of range(6)) {
    await offsetsAt(offset)
    await settle()
    loaded.push((store.requests.get - 1) / 2 - (offset + 1))
  }
  expect(loaded).toEqual([0, 16, 32, 64, 128, 128])
  expect(await offsetsAt(6, BLOCK)).toHaveLength(64)
})

test.each([1 << 30, 0])(
  'with a folder of %i bytes, many readers take turns in half the memory',
  async folderBytes => {
    const { store, state, offsetsAt } = await readerOf(times(12, [BLOCK, BLOCK]), { folderBytes })
    await Promise.all(range(12).map(piece => offsetsAt(2 * piece, 3 * BLOCK)))
    expect(store.requests.get).toBe(1 + 2 * 12)
    expect(state.peakBytes).toBeLessThanOrEqual(MEMORY_BYTES / 2)
  },
)

test('readers that have gone keep the memory for only a second', async () => {
  const { tryRead, offsetsAt, pass } = await readerOf(times(4, [BLOCK, BLOCK]), { folderBytes: 0 })
  for (const offset of [0, 2, 4]) await offsetsAt(offset)
  await tryRead(6)
  await pass(900)
  expect((await tryRead(6)).pending).toBeDefined()
  await pass(300)
  expect((await tryRead(6)).nextOffset).toBe(7)
})

test('a chunk comes from the folder after it has left the memory, and again from the store if that is damaged or lost', async () => {
  const { disk, store, state, offsetsAt, pass } = await readerOf([[100, 100]])
  const requestsOfRead = async (harm: (path: string) => unknown) => {
    await pass(31_000)
    expect(state.memoryBytes).toBe(0)
    await harm(`${FOLDER}/${(await disk.list(FOLDER))[0]}`)
    const before = store.requests.get
    expect(await offsetsAt(0, BLOCK)).toEqual([0, 1])
    return store.requests.get - before
  }
  await offsetsAt(0)
  expect(await requestsOfRead(() => {})).toBe(0)
  expect(await requestsOfRead(path => disk.flip(path, 7))).toBe(1)
  expect(await requestsOfRead(() => disk.removeDirectory(FOLDER))).toBe(1)
  expect(await requestsOfRead(() => {})).toBe(0)
  expect(await requestsOfRead(() => disk.removeDirectory('/data'))).toBe(1)
  await pass(0)
  expect(await disk.exists('/data')).toBe(false)
})

test('the folder keeps its size, and is empty while the disk is nearly full', async () => {
  const { disk, state, offsetsAt, pass } = await readerOf(times(5, [1]), { folderBytes: 2 * BLOCK })
  for (const offset of [4, 2, 0]) await offsetsAt(offset)
  await pass(0)
  expect(await disk.list(FOLDER)).toHaveLength(2)
  state.hasSpace = false
  expect(await offsetsAt(3)).toEqual([3])
  await pass(250)
  expect(await disk.list(FOLDER)).toEqual([])
})

test('the folder loses a chunk after ten minutes, although it is still read', async () => {
  const { clock, disk, offsetsAt, pass } = await readerOf([[1]])
  for (const _ of [1, 2]) {
    await offsetsAt(0)
    await pass(0)
    expect(await disk.list(FOLDER)).toHaveLength(1)
    clock.freeze(5 * 60_000)
    await pass(250)
  }
  expect(await disk.list(FOLDER)).toEqual([])
})

test('a changed offset, which the checksum of its batch misses, fails the read of that block only', async () => {
  const { store, reader, offsetsAt, pass } = await readerOf([times(4, BLOCK)])
  const [, piece] = [...store.objects].find(([name]) => name.endsWith('.log'))!
  const at = [...batchPositions(piece)][1]! + 7
  piece[at]! ^= 8
  expect(await offsetsAt(0, 4 * BLOCK)).toEqual([0])
  await expect(offsetsAt(1)).rejects.toMatchObject({ error: 'KAFKA_STORAGE_ERROR' })
  expect(await offsetsAt(2)).toEqual([2])
  expect(reader.problems).toEqual([{ subject: 't-0', problem: expect.stringContaining('.log is corrupt') }])

  piece[at]! ^= 8
  const before = store.requests.get
  await expect(offsetsAt(1), 'during the back-off').rejects.toMatchObject({ error: 'KAFKA_STORAGE_ERROR' })
  expect(store.requests.get).toBe(before)
  await pass(1_000)
  expect(await offsetsAt(1)).toEqual([1])
  expect(reader.problems).toEqual([])
})

test('the rate for fetches delays the next chunk', async () => {
  const { state, tryRead, offsetsAt, pass } = await readerOf(times(2, [BLOCK]))
  state.bytesPerSecond = BLOCK / 3
  await offsetsAt(1)
  await tryRead(0)
  await pass(1_500)
  expect((await tryRead(0)).pending).toBeDefined()
  await pass(1_000)
  expect((await tryRead(0)).nextOffset).toBe(1)
})

test('a hanging store gets few requests, and closing leaves no timer and no folder', async () => {
  const { clock, disk, store, reader, tryRead, offsetsAt } = await readerOf(times(100, [1]))
  await offsetsAt(0)
  store.fault = 'hangs'
  for (const offset of range(99)) await tryRead(offset + 1)
  await settle()
  expect(store.requests.get).toBe(3 + 32)
  await reader.close()
  expect([clock.timers, await disk.exists(FOLDER)]).toEqual([0, false])
})
