/**
 * Reads the changes of past revisions, for watches that begin in the past or were too slow.
 *
 * As in etcd, the changes of the compacted revision can still be read, but not what they have replaced.
 */
import type { EngineEntry } from '../../storage/engine.ts'
import { KvError } from '../errors.ts'
import { EventType } from '../messages.ts'
import {
  type ChangeRevision,
  eventKey,
  eventRange,
  historyKey,
  historyOf,
  historyRange,
  justBefore,
  latestKey,
  revisionOfEvent,
} from '../mvcc/keys.ts'
import { chunksOf, decodeVersion, type EngineReader, type KeyVersion, type Revisions } from '../mvcc/view.ts'
import { deletedVersion, type KvEvent } from '../mvcc/write-set.ts'
import { FIRST_REVISION } from './machine-state.ts'

/** An entry in the list of changes. */
export interface ListedChange extends ChangeRevision {
  readonly type: number
  readonly key: Buffer
}

/** Thrown for a watch that needs forgotten changes. A watch from `firstRevision` on would work. */
export class CompactedError extends KvError {
  readonly firstRevision: number

  constructor(firstRevision: number) {
    super('COMPACTED')
    this.firstRevision = firstRevision
  }
}

/** Number of older versions that are read at once for the deletion of a range. */
const READ_AHEAD = 64
/** Work of looking up a version, as a number of scanned entries. */
const LOOKUP_WORK = 4
/** Bytes of a value that count like one entry. */
const WORK_BYTES = 1_024
/** Work after which others may be served. */
const SLICE_WORK = 256
/** Memory for an event besides its keys and values. */
const EVENT_OVERHEAD = 200
const HISTORY_END = historyRange({ from: Buffer.alloc(0) }).to

export class KvHistory {
  readonly #engine: EngineReader
  readonly #revisions: Revisions
  /** Older versions that are read already: all entries from `from` to the last of them. */
  #ahead: { from: Buffer; entries: readonly EngineEntry[]; at: number } | undefined
  #work = 0

  /** `engine` must not change meanwhile. */
  constructor(engine: EngineReader, revisions: Revisions) {
    this.#engine = engine
    this.#revisions = revisions
  }

  /**
   * Returns the first revision of which all changes are known. That is the compacted revision, unless it was
   * restored from a snapshot, or cleaned by an older version. Both leave it without its first change.
   */
  async findFirstRevision(): Promise<number> {
    const { compactedRevision } = this.#revisions
    if (compactedRevision <= FIRST_REVISION) return compactedRevision
    const first = await this.#engine.get(eventKey({ modRevision: compactedRevision, change: 0 }))
    return first ? compactedRevision : compactedRevision + 1
  }

  /** Yields the changes from a place on, up to the end of a revision. */
  async *changes(from: ChangeRevision, lastRevision: number): AsyncIterable<readonly ListedChange[]> {
    const { to } = eventRange(0, lastRevision + 1)
    for await (const entries of chunksOf(this.#engine, { from: eventKey(from), to }))
      yield entries.map(listedChangeOf)
  }

  /** Returns a change with its new version, and with the previous one if that is wanted. */
  async eventOf(change: ListedChange, needsPrevious: boolean): Promise<KvEvent> {
    const { type, key, modRevision } = change
    const kv =
      type === EventType.DELETE ? deletedVersion(key, modRevision) : (await versionAt(this.#engine, change))!
    const hasPrevious = needsPrevious && kv.version !== 1 && modRevision > this.#revisions.compactedRevision
    const prevKv = hasPrevious ? await this.#versionBefore(change) : undefined
    const event = { type, kv, prevKv }
    const resting = this.spend(LOOKUP_WORK + eventBytesOf(event) / WORK_BYTES)
    if (resting) await resting
    return event
  }

  /** Notes some work, as a number of scanned entries. Returns a promise if others must be served first. */
  spend(work: number): Promise<void> | undefined {
    this.#work += work
    if (this.#work < SLICE_WORK) return undefined
    const due = this.#work
    this.#work = 0
    return this.#engine.pause?.(due)
  }

  async #versionBefore(change: ListedChange): Promise<KeyVersion | undefined> {
    const { from, to } = historyOf(change.key, justBefore(change))
    let entry = this.#findAhead(from)
    if (!entry) {
      // The deletion of a range goes through the keys in their order, so the next versions are neighbours.
      const limit = change.type === EventType.DELETE && change.change > 0 ? READ_AHEAD : 1
      const entries = await firstEntries(this.#engine, { from, to: limit > 1 ? HISTORY_END : to }, limit)
      this.#ahead = { from, entries, at: 0 }
      entry = entries[0]
    }
    if (!entry || entry.key.compare(to) >= 0 || entry.value.length === 0) return undefined
    return decodeVersion(change.key, entry.value)
  }

  /** Returns the first entry from an engine key on, if it is read already. */
  #findAhead(from: Buffer): EngineEntry | undefined {
    const ahead = this.#ahead
    if (!ahead || from.compare(ahead.from) < 0) return undefined
    ahead.from = from
    while (ahead.at < ahead.entries.length && ahead.entries[ahead.at]!.key.compare(from) < 0) ahead.at++
    return ahead.entries[ahead.at]
  }
}

/** Returns the memory that an event takes. That is more than its encoding has. */
export function eventBytesOf({ kv, prevKv }: KvEvent): number {
  return EVENT_OVERHEAD + kv.key.length + kv.value.length + (prevKv ? kv.key.length + prevKv.value.length : 0)
}

export function listedChangeOf({ key, value }: EngineEntry): ListedChange {
  const { modRevision, change } = revisionOfEvent(key)
  return { modRevision, change, type: value[0]!, key: value.subarray(1) }
}

/** Returns the version that a put has made, or undefined if it is forgotten. */
export async function versionAt(engine: EngineReader, put: ListedChange): Promise<KeyVersion | undefined> {
  const { key } = put
  // The history comes first, or a huge latest value would be read again for each small one before it.
  const replaced = await engine.get(historyKey(key, put))
  if (replaced) return decodeVersion(key, replaced)
  const stored = await engine.get(latestKey(key))
  const latest = stored && decodeVersion(key, stored)
  if (latest?.modRevision === put.modRevision && latest.change === put.change) return latest
  // If the engine is no snapshot, the version may have been replaced meanwhile.
  const older = await engine.get(historyKey(key, put))
  return older && decodeVersion(key, older)
}

/** Returns the first entries of a range: at most `limit`, and fewer if they are large. */
export async function firstEntries(
  engine: EngineReader,
  range: { readonly from: Buffer; readonly to: Buffer },
  limit: number,
  keysOnly = false,
): Promise<readonly EngineEntry[]> {
  const scan = engine.scan(range, { limit, keysOnly })
  try {
    return await scan.take(limit)
  } finally {
    scan.close()
  }
}
