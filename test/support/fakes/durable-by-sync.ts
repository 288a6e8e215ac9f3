/**
 * Makes an engine without a write-ahead log accept durable batches. After each durable batch, it calls
 * `sync`.
 */
import { hasCode } from '../../../src/base/disk.ts'
import type { KeyValueEngine } from '../../../src/storage/engine.ts'
import { methodsOf } from './logged-memory-engine.ts'

export function durableBySync(engine: KeyValueEngine): KeyValueEngine {
  return {
    ...methodsOf(engine),
    async write(batch, options) {
      await engine.write(batch)
      if (options?.durable) await syncWhenThereIsRoom(engine)
    },
  }
}

/**
 * Syncs the engine. If the disk is full, tries again until there is space. The write must not fail, because
 * the engine has already accepted the batch.
 */
async function syncWhenThereIsRoom(engine: KeyValueEngine): Promise<void> {
  for (;;) {
    try {
      return await engine.sync()
    } catch (error) {
      if (!hasCode(error, 'ENOSPC')) throw error
    }
  }
}
