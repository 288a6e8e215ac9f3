/**
 * Combines the engine that keeps its data in memory with a write-ahead log. This is the simplest engine that
 * fulfils the contract for durable engines.
 */
import type { MemoryDisk } from '../../../src/base/memory/memory-disk.ts'
import { encodeBatch } from '../../../src/storage/engine/batch-codec.ts'
import { openMemoryEngine } from '../../../src/storage/engine/memory-engine.ts'
import { EngineFailedError, type EngineOperation, type KeyValueEngine } from '../../../src/storage/engine.ts'
import { openWal, WalFailedError } from '../../../src/storage/wal/wal.ts'
import { decodeBatch } from './decode-batch.ts'
import { ManualClock } from './manual-clock.ts'

export async function openLoggedMemoryEngine(disk: MemoryDisk, folder = '/engine'): Promise<KeyValueEngine> {
  const memory = openMemoryEngine()
  const replayed: EngineOperation[][] = []
  const replay = (_: number, bytes: Buffer) => replayed.push(decodeBatch(Buffer.from(bytes)))
  const { wal, checkpoint } = await openWal(
    { disk, clock: new ManualClock(), folder, segmentBytes: 4_096 },
    replay,
  )
  if (checkpoint) await memory.write(decodeBatch(checkpoint.state))
  for (const batch of replayed) await memory.write(batch)

  const takeCheckpoint = async () => {
    const sequence = wal.end
    const state: EngineOperation[] = []
    for await (const { key, value } of memory.scan({})) state.push({ type: 'put', key, value })
    await wal.checkpoint(sequence, encodeBatch(state))
  }
  return {
    ...methodsOf(memory),
    async write(batch, options) {
      const bytes = encodeBatch(batch)
      const sequence = await wal.append([bytes], options).catch(failed)
      await memory.write(decodeBatch(bytes))
      // A failed checkpoint does no harm, because the write-ahead log still contains the batches.
      if (sequence % 23 === 22) await takeCheckpoint().catch(() => {})
    },
    sync: () => wal.sync().then(() => {}, failed),
    close: () => wal.close(),
  }
}

/**
 * Returns an object with all methods of an engine. The object `{ ...engine }` would not have them, because
 * they belong to the engine's class.
 */
export function methodsOf(engine: KeyValueEngine): KeyValueEngine {
  return {
    get: key => engine.get(key),
    write: (batch, options) => engine.write(batch, options),
    sync: () => engine.sync(),
    erase: () => engine.erase(),
    scan: (range, options) => engine.scan(range, options),
    snapshot: () => engine.snapshot(),
    stats: () => engine.stats(),
    close: () => engine.close(),
  }
}

function failed(error: unknown): never {
  throw error instanceof WalFailedError ? new EngineFailedError(error) : error
}
