/**
 * Compares a volume with byte arrays, and counts the work of its commands.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { MemoryBlobLog } from '../../../../test/support/fakes/memory-blob-log.ts'
import { SeededRandom } from '../../../../test/support/fakes/seeded-random.ts'
import { byEffort } from '../../../../test/support/harness/effort.ts'
import { forEachSeed } from '../../../../test/support/harness/seeds.ts'
import { ipPrefixOf } from '../../../base/ip-address.ts'
import type { Random } from '../../../base/random.ts'
import { VOLUME_WRITE_BYTES_MAX } from './blocks.ts'
import { VOLUME_BLOCK_BYTES as BLOCK } from './header.ts'
import { volumeMachine } from './machine.ts'

const address = ipPrefixOf('::1')!
const ZEROS = Buffer.alloc(BLOCK)

/** An attached volume, and the bytes that it and its snapshots must have. */
class Pair {
  readonly log = new MemoryBlobLog(volumeMachine)
  readonly snapshots: { name: string; generation: number; bytes: Buffer }[] = []
  bytes = Buffer.alloc(0)
  #claim = { address, holder: 'a', connection: 0 }
  #epoch = 0
  #names = 0

  static async create(size: number): Promise<Pair> {
    const pair = new Pair()
    pair.bytes = Buffer.alloc(size)
    await pair.log.write('initialize', { size, rules: [{ range: '::/0' }] })
    await pair.#attach()
    return pair
  }

  get records(): number {
    return this.log.keys.filter(key => key[0] === 'd').length
  }

  async fill(offset: number, length: number, pattern: Buffer | number): Promise<void> {
    const end = Math.min(this.bytes.length, offset + length)
    this.bytes.fill(pattern, offset, end)
    for (let at = offset; at < end; at += VOLUME_WRITE_BYTES_MAX) {
      const data = this.bytes.subarray(at, Math.min(end, at + VOLUME_WRITE_BYTES_MAX))
      await this.log.write('write', { address, epoch: this.#epoch, offset: at, data })
    }
  }

  async trim(first: number, end: number): Promise<void> {
    this.bytes.fill(0, first * BLOCK, end * BLOCK)
    while (first < end)
      first = (await this.log.write('trim', { address, epoch: this.#epoch, first, end })).next
  }

  async grow(bytes: number): Promise<void> {
    this.bytes = Buffer.concat([this.bytes], this.bytes.length + bytes)
    await this.log.write('configure', { size: this.bytes.length })
  }

  async snapshot(): Promise<void> {
    const taken = await this.log.write('snapshot', { name: `${this.#names++}` })
    this.snapshots.push({ ...taken, bytes: Buffer.from(this.bytes) })
  }

  async deleteSnapshot(at: number): Promise<void> {
    for (const { name } of this.snapshots.splice(at, 1)) await this.log.write('deleteSnapshot', { name })
  }

  async rollback(at: number): Promise<void> {
    if (!this.snapshots[at]) return
    const { name, bytes } = this.snapshots[at]
    await this.log.write('detach', this.#claim)
    const deleted = this.snapshots.splice(at + 1).map(one => one.name)
    expect(await this.log.write('rollback', { name })).toEqual({ deleted })
    this.bytes = Buffer.concat([bytes], this.bytes.length)
    await this.#attach()
  }

  async sweep(steps = Infinity): Promise<void> {
    while (steps-- > 0 && !(await this.log.write('sweep', {})).isDone);
  }

  /** Compares the bytes and the extents of a range. By default, it is one of the volume itself. */
  async check(offset: number, length: number, at = Infinity): Promise<void> {
    const { bytes, generation: snapshot } = this.snapshots[at] ?? { bytes: this.bytes }
    const end = Math.min(bytes.length, offset + length)
    if (offset >= end) return
    const { data } = await this.log.read('read', { address, snapshot, offset, length: end - offset })
    expect(data.equals(bytes.subarray(offset, end)), `${offset} to ${end} of ${snapshot}`).toBe(true)
    while (offset < end) {
      const found = await this.log.read('extents', { address, snapshot, offset, length: end - offset })
      for (const { length, hasData } of found) {
        for (let from = offset - (offset % BLOCK); from < offset + length; from += BLOCK) {
          const block = bytes.subarray(from, from + BLOCK)
          if (hasData === block.equals(ZEROS.subarray(0, block.length))) expect.fail(`the extent at ${from}`)
        }
        offset += length
      }
    }
    expect(offset).toBe(end)
  }

  async #attach(): Promise<void> {
    this.#claim.connection = (await this.log.write('open', this.#claim)).connection!
    this.#epoch = (await this.log.write('attach', this.#claim)).epoch
  }
}

function takeStep(pair: Pair, random: Random): Promise<void> {
  const size = pair.bytes.length
  const unit = [1, 512, BLOCK][random.below(3)]!
  const offset = unit * random.below(size / unit)
  const length = unit * Math.ceil((1 + random.below([BLOCK, 5 * BLOCK, size][random.below(3)]!)) / unit)
  const snapshot = random.below(pair.snapshots.length)
  const blockOf = (at: number) => Math.floor(Math.min(size, at) / BLOCK)
  const steps = [
    () => pair.fill(offset, length, random.bytes(7)),
    () => pair.fill(offset, length, random.bytes(7)),
    () => pair.fill(offset >> 3, size, random.bytes(7)),
    () => pair.fill(offset, length, 0),
    () => pair.trim(blockOf(offset), blockOf(offset + length)),
    () => pair.grow(512 * random.below(12)),
    () => pair.snapshot(),
    () => pair.snapshot(),
    () => (random.below(3) > 0 ? pair.deleteSnapshot(snapshot) : pair.rollback(snapshot)),
    () => pair.sweep(1),
    () => pair.check(offset, length),
    () => pair.check(offset, length, snapshot),
  ]
  return steps[random.below(steps.length)]!()
}

test('a volume and its snapshots equal byte arrays, and need no record when all is deleted', () =>
  forEachSeed(byEffort({ quick: 2, ci: 8, long: 4_000 }), async seed => {
    const random = new SeededRandom(seed)
    // The versions of the large one fill several pages, so a pass of the sweep takes several steps.
    const pair = await Pair.create(seed % 8 === 0 ? 300 * BLOCK : 512 * (1 + random.below(80)))
    for (let step = 0; step < 100; step++) await takeStep(pair, random)
    await pair.sweep()
    for (let at = 0; at <= pair.snapshots.length; at++) await pair.check(0, Infinity, at)
    while (pair.snapshots.length > 0) {
      await pair.deleteSnapshot(random.below(pair.snapshots.length))
      await pair.sweep(random.below(2))
    }
    await pair.sweep()
    await pair.check(0, Infinity)
    await pair.grow(-pair.bytes.length & (BLOCK - 1))
    const blocks = Array.from({ length: pair.bytes.length / BLOCK }, (_, at) => at * BLOCK)
    expect(pair.records).toBe(blocks.filter(at => !ZEROS.equals(pair.bytes.subarray(at, at + BLOCK))).length)
    await pair.trim(0, blocks.length)
    expect(pair.log.keys).toEqual(['h'])
  }))

test('blocks that were rolled back in the middle of a sweep stay hidden until the next pass has ended', async () => {
  const pair = await Pair.create(300 * BLOCK)
  for (const pattern of [1, 2, 3]) {
    await pair.fill(0, Infinity, pattern)
    await pair.snapshot()
  }
  await pair.deleteSnapshot(1)
  await pair.sweep(1)
  await pair.rollback(0)
  for (let step = 0; step < 3; step++) await pair.sweep(1).then(() => pair.check(0, Infinity))
  expect(pair.records).toBe(300)
})

test('a volume has at most 100 snapshots, and a read finds its version among them', async () => {
  const pair = await Pair.create(7 * BLOCK)
  for (let count = 1; count <= 100; count++) await pair.fill(0, Infinity, count).then(() => pair.snapshot())
  await expect(pair.snapshot()).rejects.toThrow('limited to 100 snapshots')
  for (const at of [0, 50, 99, Infinity]) await pair.check(0, Infinity, at)
})

test('a full disk refuses data, but takes zeros, trims and the deletion of a snapshot', async () => {
  const pair = await Pair.create(2 * BLOCK)
  await pair.fill(0, Infinity, 1)
  await pair.snapshot()
  pair.log.hasRoom = false
  await expect(pair.fill(0, 1, 2)).rejects.toMatchObject({ code: 'NoSpace' })
  await pair.fill(0, BLOCK, 0)
  await pair.trim(1, 2)
  await pair.deleteSnapshot(0)
  await pair.sweep()
  expect(pair.records).toBe(0)
})

test('a deleted snapshot is an error for its reader, and never zeros', async () => {
  const pair = await Pair.create(BLOCK)
  await pair.snapshot()
  await pair.log.write('deleteSnapshot', { name: '0' })
  await expect(pair.check(0, 1, 0)).rejects.toMatchObject({ code: 'NoSuchSnapshot' })
})

test('no command and no step works more in a volume with twice the data', async () => {
  const costsOf = async (blocks: number) => {
    const pair = await Pair.create(blocks * BLOCK)
    await pair.fill(0, Infinity, 1)
    const io = async () => pair.fill(BLOCK + 1, 2 * BLOCK, 2).then(() => pair.check(0, 4 * BLOCK))
    const extents = () => pair.log.read('extents', { address, offset: 0, length: pair.bytes.length })
    const snapshot = () => pair.snapshot()
    const last = [() => pair.rollback(0), () => pair.deleteSnapshot(0), () => pair.sweep(1)]
    const costs = []
    for (const work of [io, snapshot, io, () => pair.trim(0, 9), extents, ...last])
      costs.push(await pair.log.count(work))
    return costs
  }
  const costs = await costsOf(600)
  expect(await costsOf(1_200)).toEqual(costs)
  expect(costs[1]!.records, 'the records of a snapshot').toBe(2)
})
