/**
 * The changes of one revision for one watch, as a snapshot of the engine has them. A revision can have any
 * size, so they are read in parts, and as often as the reader needs.
 *
 * Invariant: a reading yields all changes, or throws. It throws if the snapshot is released.
 */
import { CompactedError, eventBytesOf } from '../machine/history.ts'
import { isInSpan, type KvSpan } from '../mvcc/keys.ts'
import type { KvEvent } from '../mvcc/write-set.ts'
import type { ChangeSource, OpenChanges } from './change-source.ts'

/** An event with the number at which a reading can begin with it. */
export interface NumberedEvent extends KvEvent {
  readonly number: number
}

interface Selection {
  readonly span: KvSpan
  readonly isWanted: (event: KvEvent) => boolean
}

/** Size of a part. It is small, because each reading keeps its last part while it waits for its client. */
const PART_BYTES = 64 << 10

export class StoredChanges {
  readonly revision: number
  readonly #open: OpenChanges
  readonly #selection: Selection

  private constructor(open: OpenChanges, revision: number, selection: Selection) {
    this.#open = open
    this.revision = revision
    this.#selection = selection
  }

  /**
   * Keeps a revision readable until `release` is called. Throws if it is compacted. Returns undefined if
   * another source has it.
   */
  static async open(
    source: ChangeSource,
    revision: number,
    selection: Selection,
  ): Promise<StoredChanges | undefined> {
    const open = await source.open()
    try {
      const firstRevision = (await open?.history.findFirstRevision()) ?? 0
      if (revision < firstRevision) throw new CompactedError(firstRevision)
      return open && new StoredChanges(open, revision, selection)
    } catch (error) {
      open?.release()
      throw error
    }
  }

  release(): void {
    this.#open.release()
  }

  /** Yields the events from a number on. Without `needsPrevious`, they lack the previous versions. */
  async *parts(needsPrevious: boolean, from = 0): AsyncIterable<readonly NumberedEvent[]> {
    const { span, isWanted } = this.#selection
    let part: NumberedEvent[] = []
    let bytes = 0
    for await (const changes of this.#open.history.changes(
      { modRevision: this.revision, change: from },
      this.revision,
    )) {
      for (const change of changes) {
        if (!isInSpan(change.key, span)) continue
        const event = await this.#open.history.eventOf(change, needsPrevious)
        if (!isWanted(event)) continue
        part.push({ type: event.type, kv: event.kv, prevKv: event.prevKv, number: change.change })
        bytes += eventBytesOf(event)
        if (bytes < PART_BYTES) continue
        yield part
        part = []
        bytes = 0
      }
    }
    if (part.length > 0) yield part
  }
}
