/**
 * Opens a store in a folder, or in memory.
 *
 * Invariants:
 * - A folder with files of another program is refused, and not changed.
 * - Before any file of a store is read, its folder is locked.
 * - A store that has lost its lock changes no file.
 */
import { rejectArgument, requireInteger } from '../base/arguments.ts'
import type { Clock } from '../base/clock.ts'
import { type Disk, hasCode, isIgnoredFile, isSystemError, makeDurableDirectory } from '../base/disk.ts'
import { GuardedDisk } from '../base/disks/guarded-disk.ts'
import { LockMonitor } from '../base/lock-monitor.ts'
import { OverlayDisk } from '../base/overlay-disk.ts'
import { TREE_FILE } from '../storage/btree/page-file.ts'
import { findEngine, findEngineLeftovers } from '../storage/directory/engine-kind.ts'
import type { KeyValueEngine } from '../storage/engine.ts'
import { MANIFEST_NAME } from '../storage/lsm/manifest.ts'
import type { Encoding } from './encodings.ts'
import { Store } from './store.ts'
import { StoreError, storeErrorOf } from './store-error.ts'
import { StoreState } from './store-view.ts'

const engineNames = ['lsm', 'btree'] as const
/** A storage engine: `lsm` is the LSM tree, and `btree` is the B+tree. */
export type EngineName = (typeof engineNames)[number]

/** The names of all options, except those for encodings. */
export const optionNames = [
  'engine',
  'durable',
  'cacheBytes',
  'readOnly',
  'createIfMissing',
  'errorIfExists',
] as const satisfies readonly (keyof StoreOptions)[]

/** The options of `openStore`, besides the encodings. */
export interface StoreOptions {
  /**
   * The engine of a new store: an LSM tree (`lsm`, the default) or a B+tree (`btree`). A store keeps its
   * engine. If there is a store with the other engine, opening it fails.
   */
  engine?: EngineName
  /**
   * Whether a write is on the disk when its promise resolves, unless the write says otherwise. The default is
   * true.
   */
  durable?: boolean
  /** Memory for blocks or pages, in bytes. The default is 32 MiB. */
  cacheBytes?: number
  /**
   * Whether the store is only read. Several processes can then open it at the same time, as long as none
   * writes to it. No file is changed.
   */
  readOnly?: boolean
  /** Whether to create the store if there is none. The default is true. */
  createIfMissing?: boolean
  /** Whether to fail if there is a store already. */
  errorIfExists?: boolean
}

interface Place {
  disk: Disk
  clock: Clock
  folder: string
}

const CACHE_BYTES = 32 << 20
/** Files that a folder without a store may have: those of a lock, and those that a crash has left. */
const HARMLESS = new Set(['.lock', '.lock-holder', `${TREE_FILE}.tmp`, `${MANIFEST_NAME}.tmp`])
/** Files by which other stores are recognized, with the names of their programs. */
const OTHER_PROGRAMS = { CURRENT: 'LevelDB', 'data.mdb': 'LMDB', 'meta.properties': 'a Kafka broker' }

export async function openStoreIn<K, V>(
  { disk, clock, folder: given }: Place,
  encodings: { keys: Encoding<K>; values: Encoding<V> },
  options: StoreOptions,
): Promise<Store<K, V>> {
  requireValues(options)
  const place = { disk, clock, folder: disk.absolute(given) }
  const { readOnly = false, durable: isDurable = true } = options
  const state = new StoreState()
  const ends: (() => unknown)[] = []
  const end = async () => {
    for (const close of ends.splice(0).reverse()) await close()
  }
  try {
    const found = await findStore(place, options.engine)
    if (found && options.errorIfExists)
      throw new StoreError('EXISTS', `the store ${place.folder} exists already`)
    if (!found && (readOnly || options.createIfMissing === false))
      throw new StoreError('MISSING', `the store ${place.folder} does not exist`)
    if (!found) await makeDurableDirectory(disk, place.folder)
    const lock = await disk.lock(place.folder, 'an embedded store', { isShared: readOnly }).catch(error => {
      // Nobody can write to a read-only file system, so no lock is needed.
      if (readOnly && hasCode(error, 'EROFS')) return undefined
      throw error
    })
    if (lock) ends.push(() => lock.release())
    // Another process may have created the store before this one got the lock.
    const kind = await chooseEngine(place, options.engine)
    if (readOnly) {
      const overlay = new OverlayDisk(disk)
      ends.push(() => overlay.close())
      state.refusal = new StoreError('READ_ONLY', `${place.folder} was opened only for reading`)
      const engine = await openEngine(kind, { ...place, disk: overlay }, options, true)
      return new Store({ ...encodings, engine, state, isDurable, end })
    }
    state.lock = new LockMonitor(clock, lock!, error => {
      const text = `${place.folder} can no longer be written: ${error.message}`
      state.refusal ??= new StoreError('UNLOCKABLE', text)
    })
    ends.push(() => state.lock!.stop())
    // The engine also writes by itself, in the background and when it is closed.
    const guarded = new GuardedDisk(disk, {
      settle: () => state.lock!.settle(),
      require: () => state.requireUnrefused(),
    })
    const engine = await openEngine(kind, { ...place, disk: guarded }, options, false)
    return new Store({ ...encodings, engine, state, isDurable, end })
  } catch (error) {
    await end()
    if (error instanceof StoreError) throw error
    const known = storeErrorOf(error)
    if (known === error && isSystemError(error))
      throw new StoreError('NO_ACCESS', `${place.folder} cannot be opened: ${error.message}`, {
        cause: error,
      })
    throw known
  }
}

function requireValues({ engine, cacheBytes = CACHE_BYTES }: StoreOptions): void {
  if (engine !== undefined && !engineNames.includes(engine)) rejectArgument('engine', engine, 'lsm or btree')
  requireInteger('cacheBytes', cacheBytes)
}

/** Opens a store that ends with the process. */
export async function openStoreInMemory<K, V>(
  encodings: { keys: Encoding<K>; values: Encoding<V> },
  { readOnly = false, createIfMissing = true }: StoreOptions = {},
): Promise<Store<K, V>> {
  if (readOnly || !createIfMissing) throw new StoreError('MISSING', 'a store in memory is always new')
  const { openMemoryEngine } = await import('../storage/engine/memory-engine.ts')
  const state = new StoreState()
  return new Store({
    ...encodings,
    engine: openMemoryEngine(),
    state,
    isDurable: false,
    end: async () => {},
  })
}

/**
 * Returns the engine of the store in a folder, or undefined if there is none. Refuses files of other
 * programs, and a store that has lost the file by which it is recognized.
 */
async function findStore(
  { disk, folder }: Place,
  wanted: EngineName | undefined,
): Promise<EngineName | undefined> {
  const kind = await findEngine(disk, folder)
  if (kind) return kind
  const others = (await namesIn(disk, folder)).filter(name => !HARMLESS.has(name) && !isIgnoredFile(name))
  if (others.length === 0) return undefined
  const remains = await findEngineLeftovers(disk, folder, wanted)
  if (remains) throw remains
  const [, program = 'another program'] =
    Object.entries(OTHER_PROGRAMS).find(([name]) => others.includes(name)) ?? []
  const examples = others.slice(0, 3).join(', ')
  throw new StoreError(
    'OTHER_FILES',
    `${folder} has no store, but files of ${program} (${examples}); a new store needs an empty folder`,
  )
}

/** Returns the names in a folder, or none if it is missing or a file. */
function namesIn(disk: Disk, folder: string): Promise<string[]> {
  return disk.list(folder).catch(error => {
    if (hasCode(error, 'ENOENT')) return []
    throw error
  })
}

async function chooseEngine(place: Place, wanted: EngineName | undefined): Promise<EngineName> {
  const found = await findStore(place, wanted)
  if (found && wanted && found !== wanted)
    throw new StoreError('OTHER_FILES', `${place.folder} has a store with the engine ${found}, not ${wanted}`)
  return found ?? wanted ?? 'lsm'
}

/**
 * Opens the engine. One that is only read never merges tables and takes no checkpoints, because their results
 * would be in memory.
 */
async function openEngine(
  kind: EngineName,
  place: Place,
  { cacheBytes = CACHE_BYTES }: StoreOptions,
  isReadOnly: boolean,
): Promise<KeyValueEngine> {
  if (kind === 'lsm') {
    const { openLsm } = await import('../storage/lsm/lsm.ts')
    const { POSITIVE_INFINITY: never } = Number
    return openLsm({ ...place, cacheBytes, ...(isReadOnly && { level0Tables: never, levelBytes: never }) })
  }
  const { openBtree } = await import('../storage/btree/btree.ts')
  const { POSITIVE_INFINITY: never } = Number
  return openBtree({ ...place, poolBytes: cacheBytes, ...(isReadOnly && { checkpointBytes: never }) })
}
