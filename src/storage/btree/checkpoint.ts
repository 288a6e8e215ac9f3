/**
 * Takes checkpoints. A checkpoint writes the tree to the file, as it is at one moment. Then it changes both
 * meta pages so that they point to this tree.
 *
 * While a checkpoint is written, batches are still applied. They change copies of the checkpoint's pages, and
 * never these pages themselves.
 *
 * The steps have the following order, so that one of the meta pages always points to a complete tree. A crash
 * therefore does no harm at any point.
 * 1. Write the pages, and sync the file.
 * 2. Sync the log, so that it durably contains all batches of the checkpoint.
 * 3. Write the first meta page, and sync the file. Then do the same with the second meta page.
 * 4. Free the pages that only the previous checkpoint needed.
 *
 * If the disk is full in step 1 or 2, the checkpoint is abandoned, and the previous checkpoint remains valid.
 * From step 3 on, the checkpoint has to be completed, however long that takes. Until it is complete, a start
 * after a crash may use either the old or the new tree, so the pages of both are needed.
 */
import type { BatchLog } from '../wal/batch-log.ts'
import { encodeMeta, type MetaPage } from './meta-page.ts'
import { overflowPageCount } from './overflow-pages.ts'
import type { PageFile } from './page-file.ts'
import type { Btree } from './tree.ts'
import type { WriteBack } from './write-back.ts'

/**
 * Number of spare bits in the freelist, which is a bitmap with one bit for each page of the file. They are
 * needed because the freelist itself is stored in pages, which may make the file longer.
 */
const SLACK_PAGES = 1_024

/**
 * A function that runs a sync, and rejects if the sync fails. While the engine is open, a failed sync also
 * marks the engine as failed.
 */
export type RunSync = (sync: () => Promise<unknown>) => Promise<void>

/** A checkpoint that is being written. */
export class BtreeCheckpoint {
  readonly #tree: Btree
  readonly #file: PageFile
  readonly meta: MetaPage
  #isMetaStarted = false

  /**
   * Begins a checkpoint of the current tree, which contains all batches before `sequence`. Must be called
   * between two batches.
   */
  constructor(tree: Btree, file: PageFile, previous: MetaPage, sequence: number) {
    this.#tree = tree
    this.#file = file
    const { freelist, limits } = tree
    const freelistBytes = Math.ceil((freelist.pageCount + SLACK_PAGES) / 8)
    const freelistPage = freelist.allocateContiguous(overflowPageCount(freelistBytes, limits.pageBytes))
    const unused = freelist.unusedPages()
    if (previous.freelistPage > 0)
      unused.add(previous.freelistPage, overflowPageCount(previous.freelistBytes, limits.pageBytes))
    tree.pool.overflow.create(freelistPage, sequence - 1, [unused.encode(freelistBytes * 8)])
    this.meta = {
      pageBytes: limits.pageBytes,
      root: tree.root,
      sequence,
      checkpoint: previous.checkpoint + 1,
      pageCount: freelist.pageCount,
      freelistPage,
      freelistBytes,
    }
  }

  /**
   * True if a meta page might already have been written. In that case, the checkpoint can no longer be
   * abandoned.
   */
  get isMetaStarted(): boolean {
    return this.#isMetaStarted
  }

  /** Writes the checkpoint. If this rejects because the disk is full, the caller may call `write` again. */
  async write(writeBack: WriteBack, wal: BatchLog, runSync: RunSync): Promise<void> {
    const { meta } = this
    if (!this.#isMetaStarted) {
      // The list of dirty pages is taken here and not in the constructor. When the constructor ran, another
      // write might still have been in progress. If that write has failed since then, its pages are dirty
      // again, and belong in the list.
      await writeBack.writeAll(this.#tree.pool.dirty.copy(), meta.sequence)
      await runSync(() => this.#file.sync())
      await runSync(() => wal.sync())
    }
    this.#isMetaStarted = true
    await writeMeta(this.#file, meta, runSync)
  }

  /** Frees the pages that the checkpoint has allocated for its freelist. */
  abandon(): void {
    const { freelistPage, freelistBytes, pageBytes } = this.meta
    this.#tree.freelist.free(freelistPage, overflowPageCount(freelistBytes, pageBytes))
  }
}

export async function writeMeta(file: PageFile, meta: MetaPage, runSync: RunSync): Promise<void> {
  const bytes = encodeMeta(meta)
  for (const page of [0, 1]) {
    await file.write(page, bytes)
    await runSync(() => file.sync())
  }
}
