/**
 * Limits how much the response to a transaction reads of the same keys again and again.
 *
 * Invariants:
 * - Ranges that do not overlap are never refused, and neither is a single range, whatever their size.
 * - Only the response is refused. The command has been applied, as when etcd cannot send a response.
 */
import type { RpcCaller } from '../../base/rpc.ts'
import { KvError, requireCaller } from '../errors.ts'
import { type KvSpan, spanOf } from '../mvcc/keys.ts'
import { type RangeSource, versionBytesOf } from '../mvcc/range.ts'
import { overlaps } from '../mvcc/spans.ts'
import type { DeferredRead } from '../mvcc/transaction.ts'

/** How often a key is read for free. A client may well count a range, read it and delete it. */
const FREE_READS = 3
const REPEATED_BYTES_MAX = 64 << 20
/** The cost of a key that a count visits. */
const COUNTED_KEY_BYTES = 300
/** A count by the index visits about this many keys at the ends of its range. */
const INDEXED_COUNT_KEYS = 256

/** Gets the size of what a read visits, whether or not it returns that. It may throw. */
export type ReadMeter = (bytes: number) => void

/** Returns a meter that also ends the read when its client has gone. */
export function untilGone(caller: RpcCaller | undefined, meter?: ReadMeter): ReadMeter | undefined {
  if (!caller) return meter
  return bytes => {
    requireCaller(caller)
    meter?.(bytes)
  }
}

/** The budget of one response. A read that runs again counts only once. */
export class RepeatedReads {
  readonly reads: readonly DeferredRead[]
  readonly #bytesByOperation: Map<number, number>
  #totalBytes = 0
  #largestBytes = 0

  constructor(all: readonly DeferredRead[]) {
    const repeated = repeatedAmong(all)
    this.reads = repeated.length < 2 ? [] : repeated
    this.#bytesByOperation = new Map(this.reads.map(({ operation }) => [operation, 0]))
  }

  /** The meter throws as soon as all but the largest of the repeated reads exceed the budget. */
  meterOf({ operation }: DeferredRead): ReadMeter | undefined {
    const earlierBytes = this.#bytesByOperation.get(operation)
    if (earlierBytes === undefined) return undefined
    this.#totalBytes -= earlierBytes
    this.#bytesByOperation.set(operation, 0)
    return bytes => {
      const ownBytes = this.#bytesByOperation.get(operation)! + bytes
      this.#bytesByOperation.set(operation, ownBytes)
      this.#totalBytes += bytes
      this.#largestBytes = Math.max(this.#largestBytes, ownBytes)
      if (this.#totalBytes - this.#largestBytes > REPEATED_BYTES_MAX)
        throw new KvError('TOO_MANY_REPEATED_READS')
    }
  }
}

/**
 * Returns a source that reports its work. After `changes` of the transaction, a count cannot use the index.
 */
export function meteredSource(
  source: RangeSource,
  changes: number,
  meter: ReadMeter | undefined,
): RangeSource {
  if (!meter) return source
  const { view } = source
  return {
    ...source,
    view: {
      count: (...wanted) => view.count(...wanted),
      async get(key) {
        const version = await view.get(key)
        if (version) meter(versionBytesOf(version))
        return version
      },
      async *scan(...wanted) {
        for await (const versions of view.scan(...wanted)) {
          meter(versions.reduce((sum, version) => sum + versionBytesOf(version), 0))
          yield versions
        }
      },
    },
    async count(span) {
      const count = await source.count(span)
      meter(COUNTED_KEY_BYTES * (changes > 0 ? count : Math.min(count, INDEXED_COUNT_KEYS)))
      return count
    },
  }
}

/** Returns the reads that begin at a key which `FREE_READS` others cover. */
function repeatedAmong(reads: readonly DeferredRead[]): DeferredRead[] {
  const repeated: DeferredRead[] = []
  let free: KvSpan[] = []
  for (const read of reads.toSorted((a, b) => a.range!.key.compare(b.range!.key))) {
    const span = spanOf(read.range!.key, read.range!.rangeEnd)
    free = free.filter(earlier => overlaps(earlier, { from: span.from }))
    if (free.length < FREE_READS) free.push(span)
    else repeated.push(read)
  }
  return repeated
}
