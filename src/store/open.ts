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
import { bytes } from './encodings.ts'
import { chooseEncodings, type GivenEncodings, readEncodings, recordEncodings } from './recorded-encodings.ts'
import { Store } from './store.ts'
import { StoreEraser } from './store-eraser.ts'
import { StoreError, storeErrorOf } from './store-error.ts'
import { StoreState } from './store-view.ts'
import { WriteQueue } from './write-queue.ts'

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

/** Options for `openStore`, other than the encodings. */
export interface StoreOptions {
  /**
   * The storage engine for a new store: an LSM tree (`lsm`, the default) or a B+tree (`btree`). A store's
   * engine cannot be changed, so opening it with the other engine fails.
   */
  engine?: EngineName
  /**
   * Whether writes are synced to disk before their promises resolve. The default is true. Each write can
   * override this.
   */
  durable?: boolean
  /** The size of the block or page cache, in bytes. The default is 32 MiB. */
  cacheBytes?: number
  /**
   * Opens the store read-only, without changing any files. Several processes can open a store this way at the
   * same time, as long as none has it open for writing.
   */
  readOnly?: boolean
  /** Whether to create the store if it does not exist. The default is true. */
  createIfMissing?: boolean
  /** Whether to fail if the store already exists. The default is false. */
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

/** Opens any store as bytes, and neither reads nor records its encodings. For callers that have their own. */
export const RAW = { keys: { ...bytes }, values: bytes }

export async function openStoreIn<K, V>(
  { disk, clock, folder }: Place,
  given: GivenEncodings<K, V>,
  options: StoreOptions,
): Promise<Store<K, V>> {
  requireValues(options)
  const place = { disk, clock, folder: disk.absolute(folder) }
  const { readOnly = false, durable: isDurable = true } = options
  const state = new StoreState()
  const ends: (() => unknown)[] = []
  const end = async () => {
    for (const close of ends.splice(0).reverse()) await close()
  }
  try {
    const found = await findStore(place, options.engine)
    if (found && options.errorIfExists)
      throw new StoreError('EXISTS', `the store ${place.folder} already exists`)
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
    const existing = await findStore(place, options.engine)
    const kind = chooseEngine(place.folder, existing, options.engine)
    const recorded = Object.is(given.keys, RAW.keys) ? undefined : await readEncodings(place)
    const encodings = chooseEncodings(place.folder, given, recorded)
    if (readOnly) {
      const overlay = new OverlayDisk(disk)
      ends.push(() => overlay.close())
      state.refusal = new StoreError('READ_ONLY', `${place.folder} was opened read-only`)
      const engine = await openEngine(kind, { ...place, disk: overlay }, options, true)
      return new Store({ ...encodings, engine, state, writes: new WriteQueue(engine, state), isDurable, end })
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
    const writable = { ...place, disk: guarded }
    const engine = await openEngine(kind, writable, options, false)
    try {
      if (recorded) await recordEncodings(writable, engine, given, recorded)
      const writes = new WriteQueue(engine, state)
      const eraser = await StoreEraser.open({ ...writable, engine, writes }, existing === undefined)
      return new Store({ ...encodings, engine, state, writes, eraser, isDurable, end })
    } catch (error) {
      await engine.close()
      throw error
    }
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
  given: GivenEncodings<K, V>,
  { readOnly = false, createIfMissing = true }: StoreOptions = {},
): Promise<Store<K, V>> {
  if (readOnly || !createIfMissing)
    throw new StoreError(
      'MISSING',
      'an in-memory store is always new, so it cannot be opened with readOnly or createIfMissing: false',
    )
  const { openMemoryEngine } = await import('../storage/engine/memory-engine.ts')
  const [engine, state] = [openMemoryEngine(), new StoreState()]
  return new Store({
    ...chooseEncodings('memory', given),
    engine,
    state,
    writes: new WriteQueue(engine, state),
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
    `${folder} is not a store: it contains files from ${program} (${examples}); a new store requires an ` +
      'empty directory',
  )
}

/** Returns the names in a folder, or none if it is missing or a file. */
function namesIn(disk: Disk, folder: string): Promise<string[]> {
  return disk.list(folder).catch(error => {
    if (hasCode(error, 'ENOENT')) return []
    throw error
  })
}

function chooseEngine(
  folder: string,
  found: EngineName | undefined,
  wanted: EngineName | undefined,
): EngineName {
  if (found && wanted && found !== wanted)
    throw new StoreError('OTHER_FILES', `the store in ${folder} uses the ${found} engine, not ${wanted}`)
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
