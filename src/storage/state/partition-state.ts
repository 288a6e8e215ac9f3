/**
 * The state of one coordinator or blob log, stored in a key-value engine of its log directory. It is the
 * result of replaying the partition's log. The engine also stores the applied offset, up to which the log was
 * replayed. The next start therefore reads only newer records.
 *
 * A key consists of a byte for the section, the partition index as an int32, a byte for the kind of entry,
 * and the rest. A blob log has the 16 bytes of its topic's id in place of the index.
 *
 * Each internal topic has two sections. The front section has the entries that every start reads. They are
 * next to each other for all partitions, so that a start reads few blocks. All other entries are in the back
 * section.
 *
 * In the front section, the entry of kind `a` has the applied offset as an int64, followed by the incarnation
 * of the log and the number of the state's format. The owner defines all other kinds.
 *
 * Invariant: the state and the applied offset change in one atomic batch, so no record is applied twice.
 */
import { InvariantError } from '../../base/assert.ts'
import { ownCopyOf } from '../../base/buffer-pool.ts'
import { isPromise } from '../../base/built-ins.ts'
import { hasCode } from '../../base/disk.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { prefixRange } from '../engine/prefix-range.ts'
import type {
  EngineEntry,
  EngineOperation,
  EngineRange,
  EngineSnapshot,
  EntryVisitor,
  KeyValueEngine,
  ScanOptions,
} from '../engine.ts'
import { readUint64, writeUint64 } from '../int64.ts'

/** Position in a key of a coordinator after the section, the partition index and the kind of entry. */
export const REST_START = 6
/** The front and the back section of each internal topic. */
const SECTIONS = { groups: [1, 2], transactions: [3, 4], shares: [5, 6], blobs: [7, 8] } as const
/**
 * A state in another format is rebuilt from the log. The first format has no number. For groups, it lacks the
 * records of all groups that are not classic, although its applied offset is beyond them.
 */
const FORMATS = { groups: ' 2', transactions: '', shares: '', blobs: '' } as const
const APPLIED = 'a'.charCodeAt(0)
const NOTHING = Buffer.alloc(0)
const SCAN_ENTRIES = 128
const VISIT_ENTRIES = 512

/** The internal topic, or the kind of topics, to which the partition belongs. */
export type StateKind = keyof typeof SECTIONS

export interface StateOwner {
  kind: StateKind
  partitionIndex: number
  incarnation: string
  /** For a kind with many topics of one partition each. */
  topicId?: Buffer
}

type StateLocation = Omit<StateOwner, 'incarnation'>

type Source = Pick<EngineSnapshot, 'get' | 'scan'>

export class PartitionState {
  readonly owner: StateOwner
  readonly #engine: KeyValueEngine
  readonly #onBroken: (error: Error) => void
  readonly #prefixes: readonly Buffer[]
  readonly #appliedKey: Buffer
  /** The text after the applied offset. */
  readonly #origin: string
  #isEnded = false
  /** Called once, when the state is closed. */
  onEnd: () => void = () => {}
  /** First offset of the log that is not applied yet. Undefined if no record was applied. */
  applied: number | undefined

  private constructor(engine: KeyValueEngine, owner: StateOwner, onBroken: (error: Error) => void) {
    this.#engine = engine
    this.owner = owner
    this.#onBroken = onBroken
    this.#prefixes = prefixesOf(owner).map(ownCopyOf)
    this.#appliedKey = ownCopyOf(this.frontKey(APPLIED))
    this.#origin = owner.incarnation + FORMATS[owner.kind]
  }

  /**
   * Opens the state of a partition. If the stored state belongs to an earlier log, or has another format,
   * it is removed. If the engine fails later, `onBroken` is called.
   */
  static async open(
    engine: KeyValueEngine,
    owner: StateOwner,
    onBroken: (error: Error) => void,
  ): Promise<PartitionState> {
    const state = new PartitionState(engine, owner, onBroken)
    const found = await state.get(state.#appliedKey)
    if (found?.toString('latin1', 8) === state.#origin) state.applied = readUint64(found, 0)
    else if (found) await state.clear()
    return state
  }

  /**
   * Returns a key in the front section, for entries that every start reads. The key ends with a copy of
   * `bytes`, without the bytes before position `from`.
   */
  frontKey(kind: number, bytes: Buffer = NOTHING, from = 0): Buffer {
    return keyOf(this.#prefixes[0]!, kind, bytes, from)
  }

  /** Returns a key in the back section, for entries that are read on demand. */
  key(kind: number, bytes: Buffer = NOTHING, from = 0): Buffer {
    return keyOf(this.#prefixes[1]!, kind, bytes, from)
  }

  /** Returns the state as it is now, for `get` and `scan`. The caller must release it. */
  snapshot(): EngineSnapshot {
    this.#requireOpen()
    return this.#engine.snapshot()
  }

  /** Makes all that is applied durable. */
  async sync(): Promise<void> {
    this.#requireOpen()
    await this.#engine.sync().catch(error => this.#refuse(error))
  }

  get(key: Buffer, source: Source = this.#engine): Buffer | undefined | Promise<Buffer | undefined> {
    this.#requireOpen()
    try {
      const found = source.get(key)
      return isPromise(found) ? found.catch(error => this.#refuse(error)) : found
    } catch (error) {
      return this.#refuse(error)
    }
  }

  /** Applies the operations and the new applied offset in one atomic batch. */
  async apply(operations: readonly EngineOperation[], nextOffset: number): Promise<void> {
    this.#requireOpen()
    const value = Buffer.allocUnsafe(8 + this.#origin.length)
    writeUint64(value, nextOffset, 0)
    value.write(this.#origin, 8, 'latin1')
    const position = { type: 'put', key: this.#appliedKey, value } as const
    await this.#engine.write([...operations, position]).catch(error => this.#refuse(error))
    this.applied = nextOffset
  }

  /**
   * Yields the entries of a range in order. Each step yields many entries, because waiting for every single
   * one would be slow.
   */
  async *scan(
    range: Required<EngineRange>,
    options?: ScanOptions,
    source: Source = this.#engine,
  ): AsyncIterable<readonly EngineEntry[]> {
    this.#requireOpen()
    const scan = source.scan(range, options)
    try {
      for (;;) {
        const entries = await scan.take(SCAN_ENTRIES)
        this.#requireOpen()
        if (entries.length === 0) return
        yield entries
        this.#requireOpen()
      }
    } catch (error) {
      this.#refuse(error)
    } finally {
      scan.close()
    }
  }

  /** Shows the first entries of a range to a visitor, at most `limit`. Returns their number. */
  async visit(
    range: Required<EngineRange>,
    { limit, visit, pause }: { limit: number; visit: EntryVisitor; pause: () => Promise<void> | undefined },
    source: Source = this.#engine,
  ): Promise<number> {
    this.#requireOpen()
    const scan = source.scan(range, { limit })
    try {
      for (let total = 0; ;) {
        const visited = scan.visit(VISIT_ENTRIES, visit)
        const count = isPromise(visited) ? await visited : visited
        this.#requireOpen()
        if (count === 0) return total
        total += count
        if (count === VISIT_ENTRIES && total < limit) await pause()
        this.#requireOpen()
      }
    } catch (error) {
      return this.#refuse(error)
    } finally {
      scan.close()
    }
  }

  /**
   * Removes the partition's stored state, and makes the removal durable. Otherwise, the old state could
   * reappear after a crash, and would be taken for the state of the partition's new log.
   */
  async clear(): Promise<void> {
    this.#requireOpen()
    try {
      await this.#engine.write(removalOf(this.owner))
      await this.#engine.sync()
    } catch (error) {
      this.#refuse(error)
    }
    this.applied = undefined
  }

  /** Closes the state. Later calls throw NOT_COORDINATOR. */
  end(): void {
    if (this.#isEnded) return
    this.#isEnded = true
    this.onEnd()
  }

  #requireOpen(): void {
    if (this.#isEnded) throw new KafkaError('NOT_COORDINATOR')
  }

  /** Rethrows an error. Reports the engine as broken, unless the disk is full or the call was invalid. */
  #refuse(error: unknown): never {
    this.#requireOpen()
    const isHarmless =
      hasCode(error, 'ENOSPC') ||
      (error as Error).name === 'RangeError' ||
      error instanceof InvariantError ||
      error instanceof KafkaError
    if (!isHarmless) this.#onBroken(error as Error)
    throw error
  }
}

/** Returns the operations that remove everything stored for a partition. */
export function removalOf(owner: StateLocation): EngineOperation[] {
  return stateRangesOf(owner).map(range => ({ type: 'deleteRange', ...range }))
}

/** Returns the two key ranges that contain all entries of a partition in the store. */
export function stateRangesOf(place: StateLocation): Required<EngineRange>[] {
  return prefixesOf(place).map(prefixRange)
}

export function isSameStateLocation(a: StateLocation, b: StateLocation): boolean {
  return prefixesOf(a)[0]!.equals(prefixesOf(b)[0]!)
}

function prefixesOf({ kind, partitionIndex, topicId }: StateLocation): Buffer[] {
  const id = topicId ?? Buffer.alloc(4)
  if (!topicId) id.writeUInt32BE(partitionIndex)
  return SECTIONS[kind].map(section => Buffer.concat([Buffer.of(section), id]))
}

function keyOf(prefix: Buffer, kind: number, bytes: Buffer, from: number): Buffer {
  const key = Buffer.allocUnsafe(prefix.length + 1 + bytes.length - from)
  key.set(prefix)
  key[prefix.length] = kind
  bytes.copy(key, prefix.length + 1, from)
  return key
}
