/**
 * Overwrites deleted records in the journal with zeros, half a minute after their deletion. The wait lets
 * many deletions share one erasure, and a busy journal has overwritten most of them by then.
 *
 * Only a free file is erased. So if the current file has such records, the journal switches to another one,
 * and a checkpoint frees it. That checkpoint is durable first, so no crash needs an erased frame.
 */
import { hasCode } from '../../base/disk.ts'
import type { Journal } from '../journal/journal.ts'
import type { JournalFiles } from '../journal/journal-files.ts'

const WAIT_MS = 30_000

export class JournalEraser {
  readonly #journal: Journal
  readonly #files: JournalFiles
  readonly #checkpoint: () => Promise<void>
  #dueAt: number | undefined

  constructor(journal: Journal, files: JournalFiles, checkpoint: () => Promise<void>) {
    this.#journal = journal
    this.#files = files
    this.#checkpoint = checkpoint
  }

  /** Called regularly. On a full disk, the journal gets no further file to switch to. */
  async runIfDue(nowMono: number, isDiskFull: boolean): Promise<void> {
    const files = this.#files
    if (files.isErasing || this.#journal.failure) return
    this.#dueAt = files.hasDeleted ? (this.#dueAt ?? nowMono + WAIT_MS) : undefined
    if (this.#dueAt === undefined || nowMono < this.#dueAt) return
    this.#dueAt = undefined
    files.isErasing = true
    try {
      await this.#eraseFree() // otherwise appends would wait for the erasure of the next file
      if (await files.endUseIfDeleted({ mayAllocate: !isDiskFull })) await this.#journal.advance()
      if (files.hasDeletedInFull) await this.#checkpoint()
      await this.#eraseFree()
    } finally {
      files.isErasing = false
    }
  }

  async #eraseFree(): Promise<void> {
    await this.#files.eraseFree().catch(error => {
      if (!hasCode(error, 'ENOSPC')) this.#journal.fail(error)
      throw error
    })
  }
}
