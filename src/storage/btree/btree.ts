/**
 * A B+tree in a file of pages, with a write-ahead log: one of the implementations of `KeyValueEngine`.
 *
 * ```txt
 *  write ──► wal/ (log) ──► pages in memory ──► acknowledged
 *                                 │
 *                                 └─ later, in any order ──► tree.btree
 * ```
 *
 * A batch is first written to the log, and synced if it has to be durable. Then it is applied to pages in
 * memory and acknowledged. Changed pages are written to new places in the file, never over pages of the last
 * checkpoint. So after a crash, the engine starts with the tree of the last checkpoint, and applies the later
 * batches from the log. Page writes that the crash has torn do no harm, because that tree does not contain
 * these pages.
 *
 * Invariants:
 * - Batches are applied one after another, in the order of the log. A reader never sees a part of a batch.
 * - A page that a snapshot or the last checkpoint needs is never changed. Its place in the file is reused
 *   only when neither of them needs the page any more.
 * - One task at a time writes to the file of pages.
 *
 * Reading order: `page.ts` and `tree.ts` (pages, search), `update.ts`, `split.ts` and `merge.ts` (changes),
 * `page-pool.ts` and `freelist.ts` (memory and disk space), `apply-queue.ts` (batches and readers),
 * `checkpoint.ts`, `btree-engine.ts`, `page-scrubber.ts`. `docs/formats/btree-page.md` describes the file,
 * `docs/decisions/engines.md` has the reasons.
 */
import type { Clock } from '../../base/clock.ts'
import { CorruptionError, type Disk, parentOf, replaceFile } from '../../base/disk.ts'
import type { KeyValueEngine } from '../engine.ts'
import { ReadAround } from '../read-around.ts'
import { type BatchLog, NoLog } from '../wal/batch-log.ts'
import { openEngineLog } from '../wal/engine-log.ts'
import { BatchApplier } from './batch-applier.ts'
import { BtreeEngine } from './btree-engine.ts'
import { writeMeta } from './checkpoint.ts'
import { Freelist, PageSet } from './freelist.ts'
import { decodeMeta, encodeMeta, META_PAGES, type MetaPage } from './meta-page.ts'
import { BtreePage } from './page.ts'
import { PageFile, sealPage, TREE_FILE } from './page-file.ts'
import { PAGE_BYTES_MAX, PAGE_BYTES_MIN, pageLimits } from './page-layout.ts'
import { PagePool } from './page-pool.ts'
import { Btree } from './tree.ts'

const PAGE_BYTES = 4_096
const POOL_BYTES = 64 << 20
const CHECKPOINT_BYTES = 64 << 20
/**
 * Sequence number of the first batch. The empty leaf in a new tree has the log sequence number (LSN) 0, so it
 * counts as older than every batch.
 */
const FIRST_SEQUENCE = 1

export interface BtreeOptions {
  disk: Disk
  clock: Clock
  folder: string
  /**
   * False to write no log. A crash can then lose all batches that were written after the last call of `sync`.
   */
  isLogged?: boolean
  /** Page size of a new tree in bytes. An existing tree keeps its page size. */
  pageBytes?: number
  /** Maximum size of the page pool in bytes. */
  poolBytes?: number
  /** A checkpoint is taken after this number of bytes has been appended to the log. */
  checkpointBytes?: number
  /** Maximum size of a segment of the log in bytes. */
  segmentBytes?: number
}

/** Opens the engine in a folder, or creates it there. */
export async function openBtree(options: BtreeOptions): Promise<KeyValueEngine> {
  const { clock, checkpointBytes = CHECKPOINT_BYTES } = options
  const { tree, file, meta } = await openTree(options)
  const batches: BatchApplier[] = []
  const wal = await openLog(options, meta.sequence, batches).catch(async error => {
    await file.close()
    throw error
  })
  const engine = new BtreeEngine({ tree, file, wal, meta, clock, checkpointBytes })
  try {
    await engine.replay(batches)
  } catch (error) {
    await wal.close()
    await file.close()
    throw error
  }
  return engine
}

async function openTree(options: BtreeOptions) {
  const { disk, clock, folder, pageBytes = PAGE_BYTES, poolBytes = POOL_BYTES } = options
  const path = `${folder}/${TREE_FILE}`
  await disk.makeDirectory(folder)
  await disk.syncDirectory(parentOf(folder))
  if (!(await disk.exists(path))) {
    if (await disk.exists(`${folder}/wal`)) throw new CorruptionError(path, 0, 'it is missing')
    await replaceFile(disk, path, emptyTree(pageBytes))
  } else await disk.syncDirectory(folder) // after `kill -9`, the file's name may be only in the page cache
  const handle = await disk.open(path, { mode: 'write' })
  try {
    const head = Buffer.alloc(PAGE_BYTES_MAX + PAGE_BYTES_MIN)
    const bytes = head.subarray(0, await handle.read(0, head))
    const meta = decodeMeta(bytes, path)
    const around = new ReadAround({ clock, storeBytes: () => freelist.pageCount * meta.pageBytes })
    const file = new PageFile(handle, meta.pageBytes, around)
    await repairMeta(file, meta, bytes)
    const freelist: Freelist = new Freelist(meta.pageCount, await readFreePages(file, meta))
    const pool = new PagePool(file, freelist, poolBytes)
    return { tree: new Btree(pool, freelist, pageLimits(meta.pageBytes), meta.root), file, meta }
  } catch (error) {
    await handle.close()
    throw error
  }
}

/** Writes both meta pages again if one of them is damaged or out of date, which a crash can cause. */
async function repairMeta(file: PageFile, meta: MetaPage, bytes: Buffer): Promise<void> {
  const encoded = encodeMeta(meta).subarray(0, PAGE_BYTES_MIN)
  const isIntact = [0, 1].every(page => {
    const start = page * meta.pageBytes
    return bytes.subarray(start, start + encoded.length).equals(encoded)
  })
  if (!isIntact) await writeMeta(file, meta, async sync => void (await sync()))
}

/** Opens the log, and adds to `batches` all batches that are not in the tree yet. */
async function openLog(options: BtreeOptions, start: number, batches: BatchApplier[]): Promise<BatchLog> {
  const { disk, clock, folder, segmentBytes, isLogged = true } = options
  if (!isLogged) return new NoLog(start)
  return openEngineLog(
    { disk, clock, folder, start, ...(segmentBytes !== undefined && { segmentBytes }) },
    (sequence, bytes) => batches.push(new BatchApplier(sequence, Buffer.from(bytes))),
  )
}

async function readFreePages(file: PageFile, meta: MetaPage): Promise<PageSet> {
  const { freelistPage, freelistBytes, root } = meta
  if (freelistPage === 0) return new PageSet()
  const free = PageSet.decode(await file.readOverflow(freelistPage, freelistBytes))
  if (free.has(0) || free.has(root))
    throw new CorruptionError(file.path, freelistPage * file.pageBytes, 'a page in use is on the free list')
  return free
}

/** Returns the bytes of a new file, which has two meta pages and an empty leaf. */
function emptyTree(pageBytes: number): Buffer {
  pageLimits(pageBytes) // throws if the page size is not allowed, before the file is created
  const meta = encodeMeta({
    pageBytes,
    root: META_PAGES,
    sequence: FIRST_SEQUENCE,
    checkpoint: 0,
    pageCount: META_PAGES + 1,
    freelistPage: 0,
    freelistBytes: 0,
  })
  const root = new BtreePage(Buffer.alloc(pageBytes))
  root.reset(0, Buffer.alloc(0))
  root.number = META_PAGES
  sealPage(root.bytes, 0, pageBytes)
  return Buffer.concat([meta, meta, root.bytes])
}
