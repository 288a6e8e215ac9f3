/**
 * Tests what a read of data costs in a real blob log, and that it serves nothing but the right bytes.
 *
 * @module-tag system
 */
import { afterEach, expect, test, vi } from 'vitest'
import { BlobIndex } from '../../src/blob-log/blob-index.ts'
import type { BlobMachine } from '../../src/blob-log/blob-log.ts'
import { RecordCursor } from '../../src/protocol/record-cursor.ts'
import { readMemoryBytesOf } from '../../src/services/exports/blocks.ts'
import { volumes } from '../../src/services/volumes/definition.ts'
import { blockKey, blockOfKey } from '../../src/services/volumes/state/versions.ts'
import { FileHandles } from '../../src/storage/file-handles.ts'
import { SeededRandom } from '../support/fakes/seeded-random.ts'
import { SimulatedCluster } from '../support/fixtures/simulated-cluster.ts'

const BLOCK = 4_096
/** A block with its key and its length. */
const RECORD_BYTES = BLOCK + 12

const machine = {
  isData: key => key[0] !== 0,
  idempotent: new Set(),
  commands: {
    async put(transaction, { blocks, data }: { blocks: number[]; data: Buffer }) {
      const size = data.length / blocks.length
      for (const [at, block] of blocks.entries())
        transaction.put(blockKey(block), data.subarray(at * size, (at + 1) * size))
    },
  },
  queries: {
    read: async (view, { offset, length, into }: { offset: number; length: number; into: Buffer }) => ({
      data: await view.readBlocks({
        first: blockKey(Math.floor(offset / BLOCK)),
        last: blockKey(Math.floor((offset + length - 1) / BLOCK)),
        placeOf: (bytes, keyAt) => blockOfKey(bytes, keyAt) * BLOCK - offset,
        length,
        into,
      }),
    }),
  },
} satisfies BlobMachine

class Blocks {
  readonly cluster: SimulatedCluster
  readonly random = new SeededRandom(1)
  readonly #model = Buffer.alloc(1_024 * BLOCK)

  constructor(cluster: SimulatedCluster) {
    this.cluster = cluster
  }

  get log() {
    return this.cluster.partitionOn(1, '__volume.v').log
  }

  async put(first: number, count: number, size = BLOCK): Promise<void> {
    const blocks = Array.from({ length: count }, (_, at) => first + at)
    const data = this.random.bytes(count * size)
    this.#model.fill(0, first * BLOCK, (first + count) * BLOCK)
    for (const [at, block] of blocks.entries())
      data.copy(this.#model, block * BLOCK, at * size, (at + 1) * size)
    await (await this.#open()).write('put', { blocks, data })
  }

  async fill(batchBlocks: number): Promise<void> {
    for (let first = 0; first < 512; first += batchBlocks) await this.put(first, batchBlocks)
  }

  /** Empties the tail cache, and loads the offset index of the first segment. */
  async restart(): Promise<void> {
    await this.cluster.brokers.get(1)!.close()
    await this.cluster.start(1)
    await this.read(15 * BLOCK, BLOCK)
  }

  /** Reads into used memory, and checks the bytes. Returns the size of each read of a segment. */
  async read(offset: number, length: number): Promise<number[]> {
    const blobLog = await this.#open()
    const reads = vi.spyOn(FileHandles.prototype, 'read').mockClear()
    const into = Buffer.alloc(readMemoryBytesOf(length), 'secret')
    const { data } = await blobLog.read('read', { offset, length, into })
    expect(data.equals(this.#model.subarray(offset, offset + length))).toBe(true)
    return reads.mock.calls.filter(([path]) => path.includes('__volume')).map(([, , bytes]) => bytes.length)
  }

  async #open() {
    const logs = await this.cluster.served.get(1)!.blobLogs<typeof machine>('volumes')
    return (await logs.find('v')) ?? logs.create('v')
  }
}

function play(story: (blocks: Blocks) => Promise<void>, brokers = 1) {
  const services = [{ ...volumes, load: async () => ({ blobMachine: machine, open: async () => ({}) }) }]
  const settings = { 'loggerhead.blobs.segment.bytes': 1 << 20 }
  return SimulatedCluster.playOn({ brokers, settings, services }, cluster => story(new Blocks(cluster)))
}

afterEach(() => void vi.restoreAllMocks())

test.each([4, 64])('with %i blocks in a batch, one read of the file gets only the wanted ones', count =>
  play(async blocks => {
    await blocks.fill(count)
    await blocks.restart()
    expect(await blocks.read(101 * BLOCK, BLOCK)).toEqual([RECORD_BYTES])
    const [bytes, ...more] = await blocks.read(101 * BLOCK, 64 * BLOCK)
    expect([Math.floor(bytes! / BLOCK), more]).toEqual([64, []])
  }),
)

test('after a garbage collection, one read gets a block, or what is left of its batch', () =>
  play(async blocks => {
    await blocks.fill(16)
    for (let first = 0; first < 512; first += 16) if (first !== 96) await blocks.put(first, 13)
    await blocks.cluster.pause(60_000)
    expect(await blocks.log.segments[0]!.mayHaveGaps()).toBe(true)
    expect(await blocks.read(101 * BLOCK, BLOCK)).toEqual([RECORD_BYTES])
    const [bytes, ...more] = await blocks.read(46 * BLOCK, BLOCK)
    expect([Math.floor(bytes! / BLOCK), more]).toEqual([3, []])
  }))

test.each([6, 48])('a read of the %i blocks that are left of a batch passes each of them once', left =>
  play(async blocks => {
    await blocks.fill(128)
    for (let first = 0; first < 512; first += 128) await blocks.put(first + left, 128 - left)
    await blocks.cluster.pause(60_000)
    const steps = vi.spyOn(RecordCursor.prototype, 'next')
    expect(await blocks.read(0, left * BLOCK)).toHaveLength(1)
    expect(steps).toHaveBeenCalledTimes(left)
  }),
)

test('any range has its blocks, and zeros in holes and after short blocks', () =>
  play(async blocks => {
    const { random } = blocks
    for (let round = 0; round < 6; round++) {
      for (let count = 0; count < 4 ** Math.min(round, 3); count++)
        await blocks.put(random.below(200), 1 + random.below(24), [0, 100, BLOCK, BLOCK][random.below(4)])
      await blocks.cluster.pause(30_000)
      if (round !== 4) await blocks.restart()
      for (let count = 0; count < 60; count++)
        await blocks.read(random.below(200 * BLOCK), 1 + random.below(160 * BLOCK))
    }
  }))

test('entries without hints, as earlier versions have written them, are read beside new ones', () =>
  play(async blocks => {
    const { apply } = BlobIndex.prototype
    const old = vi.spyOn(BlobIndex.prototype, 'apply').mockImplementation(function (this: BlobIndex, part) {
      return apply.call(this, { ...part, batches: [] })
    })
    await blocks.fill(16)
    old.mockRestore()
    await blocks.put(110, 4)
    await blocks.restart()
    expect(Math.max(...(await blocks.read(101 * BLOCK, BLOCK)))).toBeGreaterThan(16 * BLOCK)
    await blocks.read(101 * BLOCK, 64 * BLOCK)
  }))

test.each([
  ['alone', 100, 1],
  ['as the first of many', 100, 40],
  ['among many', 80, 40],
  ['in the second step', 10, 150],
  ['as the last of many', 61, 40],
])('a damaged block that is read %s is refused and reported', (_, first, count) =>
  play(async blocks => {
    await blocks.fill(16)
    await blocks.restart()
    const segment = blocks.log.segments[0]!
    blocks.cluster.hosts.get(1)!.disk.flip(segment.path, 100 * RECORD_BYTES + 3_000)
    const refusal = { error: 'CORRUPT_MESSAGE' }
    await expect(blocks.read(first * BLOCK, count * BLOCK)).rejects.toMatchObject(refusal)
    expect(blocks.log.damagedSegments.has(segment)).toBe(true)
    // The segment can be salvaged only when the whole batch has been replaced.
    await expect(blocks.read(102 * BLOCK, BLOCK)).rejects.toMatchObject(refusal)
  }),
)

test('another replica serves a damaged block, until the repair makes reads cheap again', () =>
  play(async blocks => {
    await blocks.fill(16)
    await blocks.restart()
    await blocks.cluster.pause(5_000)
    await blocks.read(15 * BLOCK, BLOCK)
    blocks.cluster.hosts.get(1)!.disk.flip(blocks.log.segments[0]!.path, 100 * RECORD_BYTES + 3_000)
    expect((await blocks.read(100 * BLOCK, BLOCK)).length).toBeGreaterThan(1)
    await blocks.cluster.pause(30_000)
    await blocks.read(15 * BLOCK, BLOCK)
    expect(await blocks.read(100 * BLOCK, BLOCK)).toEqual([RECORD_BYTES])
  }, 3))
