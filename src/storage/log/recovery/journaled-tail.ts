/**
 * Copies the journaled batches of one log to the log's segments when the broker starts. After a crash, the
 * segments may not have these batches.
 */
import { type JournalEntry, JournalEntryKind } from '../../journal/journal-entry.ts'
import type { LogEnvironment } from '../log-environment.ts'
import { makePartitionFolder } from '../partition-metadata.ts'
import type { ReplicaCheckpoint } from '../replica-checkpoint.ts'
import { segmentName } from '../segment-names.ts'

/** Contiguous bytes of a segment. */
interface Extent {
  segment: number
  position: number
  parts: Buffer[]
}

/** The journal's entries about the batches of one log. */
export class JournaledTail {
  readonly #environment: LogEnvironment
  readonly #path: string
  readonly #checkpoint: ReplicaCheckpoint
  readonly #entries: readonly JournalEntry[]

  constructor(
    environment: LogEnvironment,
    path: string,
    checkpoint: ReplicaCheckpoint,
    entries: readonly JournalEntry[],
  ) {
    this.#environment = environment
    this.#path = path
    this.#checkpoint = checkpoint
    this.#entries = entries.filter(
      ({ kind }) => kind === JournalEntryKind.BATCHES || kind === JournalEntryKind.MARK,
    )
  }

  get isEmpty(): boolean {
    return this.#entries.length === 0
  }

  /** Writes the journaled batches to their positions in the segments. */
  async writeAgain(): Promise<void> {
    for (const { segment, position, parts } of this.#extents())
      await this.#environment.handles.use(this.#pathOf(segment), 'create', file =>
        file.write(position, parts),
      )
  }

  /** Joins adjacent entries, because a write for each of them would take most of the start. */
  #extents(): Extent[] {
    const extents: Extent[] = []
    let end = 0
    for (const { kind, segment, position, offset, bytes } of this.#entries) {
      // Batches up to the checkpoint's end offset are already durable in the segments.
      if (kind !== JournalEntryKind.BATCHES || offset <= this.#checkpoint.endOffset) continue
      const last = extents.at(-1)
      if (last?.segment === segment && position === end) last.parts.push(bytes)
      else extents.push({ segment, position, parts: [bytes] })
      end = position + bytes.length
    }
    return extents
  }

  /**
   * Writes the journaled batches of a damaged log to the log's own files, and syncs these files. The next
   * checkpoint frees the journal, so the batches would otherwise be lost.
   */
  async keep(): Promise<void> {
    if (!this.#entries.some(entry => entry.kind === JournalEntryKind.BATCHES)) return
    const { disk, handles } = this.#environment
    await makePartitionFolder(disk, this.#path, this.#checkpoint.topicId)
    await this.writeAgain()
    for (const segment of new Set(this.#entries.map(entry => entry.segment))) {
      await handles.use(this.#pathOf(segment), 'create', file => file.sync())
    }
    await disk.syncDirectory(this.#path)
  }

  #pathOf(segment: number): string {
    return `${this.#path}/${segmentName(segment, '.log')}`
  }
}
