/**
 * Opens and checks the key-value engines in a log directory. An engine stores state that is derived from the
 * logs, such as committed offsets.
 *
 * The folder of an engine is named after its kind: `engine-lsm`, `engine-btree`. The engines in a log
 * directory have no write-ahead log. If an engine is damaged, no data is lost, because the next start
 * rebuilds the engine from the logs.
 *
 * The code of an engine is imported only when an engine is opened, because many brokers have no consumer
 * groups and need no engine.
 */
import type { Clock } from '../../base/clock.ts'
import type { Disk } from '../../base/disk.ts'
import type { KeyValueEngine } from '../engine.ts'
import type { StorageFinding } from '../finding.ts'

const PREFIX = 'engine-'

export type EngineKind = 'lsm' | 'btree' | 'memory'

export function engineFolderName(kind: EngineKind): string {
  return PREFIX + kind
}

/** The folder of the engine in which the key-value store keeps its state. */
export const KV_ENGINE_FOLDER = `${PREFIX}kv`

/** The folder of the engine that the other regions of the store share. */
export const REGIONS_ENGINE_FOLDER = `${PREFIX}regions`

/** The folder of the engine with the indexes of all blob logs in a log directory. */
export const BLOBS_ENGINE_FOLDER = `${PREFIX}blobs`

/** Returns the bytes with which the keys of a region begin in that engine. */
export function regionPrefixOf(region: number): Buffer {
  const prefix = Buffer.alloc(4)
  prefix.writeUInt32BE(region)
  return prefix
}

export function isEngineFolder(name: string): boolean {
  return name.startsWith(PREFIX)
}

/** Opens an engine. `memoryBytes` limits the total size of its caches and buffers. */
export async function openEngine(
  kind: EngineKind,
  { memoryBytes, ...place }: { disk: Disk; clock: Clock; folder: string; memoryBytes: number },
): Promise<KeyValueEngine> {
  const options = { ...place, isLogged: false }
  switch (kind) {
    case 'lsm': {
      const { openLsm } = await import('../lsm/lsm.ts')
      // The memory must be enough for three memtables: two may wait for their flush while the third is
      // filled.
      return openLsm({ ...options, memtableBytes: memoryBytes >> 3, cacheBytes: memoryBytes >> 1 })
    }
    case 'btree': {
      // With pages of 8 KiB instead of 4 KiB, a start needs half as many reads for the names of all groups.
      // With a small `checkpointBytes`, a start after a crash must repeat only a few changes.
      const { openBtree } = await import('../btree/btree.ts')
      return openBtree({
        ...options,
        poolBytes: memoryBytes,
        checkpointBytes: memoryBytes >> 4,
        pageBytes: 8_192,
      })
    }
    case 'memory':
      return (await import('../engine/memory-engine.ts')).openMemoryEngine()
  }
}

/** Reports every damaged file as a note, because the next start rebuilds the engine. */
export async function* checkEngineFolder(disk: Disk, folder: string): AsyncGenerator<StorageFinding> {
  const { checkEngine } = await import('./engine-check.ts')
  for await (const { file, position, reason } of checkEngine(disk, folder))
    yield { kind: 'note', file, position, reason: `${reason}; the next startup rebuilds the engine` }
}
