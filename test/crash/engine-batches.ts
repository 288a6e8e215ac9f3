/**
 * Creates the batches that several writers write to a storage engine until a crash. The contents of a batch
 * depend only on its number, its writer and the round. A round ends with a crash. So the check after the
 * crash can create the same batches again.
 *
 * Each writer has its own keys, and writes one batch after another.
 */
import { NodeClock } from '../../src/base/node/node-clock.ts'
import { NodeDisk } from '../../src/base/node/node-disk.ts'
import { openBtree } from '../../src/storage/btree/btree.ts'
import type { EngineOperation, KeyValueEngine } from '../../src/storage/engine.ts'
import { openLsm } from '../../src/storage/lsm/lsm.ts'
import { SeededRandom } from '../support/fakes/seeded-random.ts'

export const engineKinds = ['lsm', 'btree'] as const
export type EngineKind = (typeof engineKinds)[number]

export const WRITERS = 4
const KEYS = 3_000

/**
 * Opens an engine with buffers that are so small that one second of writes fills and flushes them several
 * times.
 */
export function openEngine(kind: EngineKind, folder: string): Promise<KeyValueEngine> {
  const world = { disk: new NodeDisk(), clock: new NodeClock(), folder }
  if (kind === 'btree')
    return openBtree({ ...world, poolBytes: 1 << 20, checkpointBytes: 256 << 10, segmentBytes: 128 << 10 })
  return openLsm({
    ...world,
    memtableBytes: 128 << 10,
    tableBytes: 64 << 10,
    levelBytes: 256 << 10,
    cacheBytes: 256 << 10,
    walSegmentBytes: 128 << 10,
    manifestBytes: 16 << 10,
  })
}

/** Returns the key under which a writer stores the number of its last batch. */
export function lastKey(writer: number): Buffer {
  return Buffer.from(`last/${writer}`)
}

/**
 * Returns the key under which a writer stores how far all writers had come before its own last batch. The
 * value contains the number of the last complete batch of each writer.
 */
export function seenKey(writer: number): Buffer {
  return Buffer.from(`seen/${writer}`)
}

export function batchOf(round: number, writer: number, number: number): EngineOperation[] {
  const random = new SeededRandom(Math.imul(round, 0x9e3779b1) + Math.imul(number, 0x85ebca6b) + writer)
  const key = () => Buffer.from(`${writer}/${random.below(KEYS).toString(36).padStart(3, '0')}`)
  const operations = Array.from({ length: 1 + random.below(12) }, (): EngineOperation => {
    const kind = random.below(100)
    if (kind === 0) {
      const from = key()
      return { type: 'deleteRange', from, to: Buffer.concat([from.subarray(0, 4), Buffer.of(0xff)]) }
    }
    if (kind < 20) return { type: 'delete', key: key() }
    const size = kind < 23 ? random.below(20_000) : random.below(200)
    return { type: 'put', key: key(), value: Buffer.alloc(size, 65 + random.below(26)) }
  })
  return [...operations, { type: 'put', key: lastKey(writer), value: Buffer.from(String(number)) }]
}
