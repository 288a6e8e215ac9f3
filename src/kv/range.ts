/** Answers a range request from a view: which keys, in which order, and how many. */

import type { EncodableMessage } from '../protocol/protobuf/protobuf-message.ts'
import { KvError } from './errors.ts'
import { spanOf } from './keys.ts'
import { type RangeRequest, type RangeResponse, SortOrder, SortTarget } from './messages.ts'
import type { Version, View } from './view.ts'

/** Maximum length of a key. An engine key can be twice as long, because zero bytes are escaped. */
export const KEY_BYTES_MAX = 32_000

/** Throws if a key is missing, or too long for the engine. */
export function checkKeys({ key, rangeEnd }: { readonly key: Buffer; readonly rangeEnd: Buffer }): void {
  if (key.length === 0) throw new KvError('EMPTY_KEY')
  if (key.length > KEY_BYTES_MAX || rangeEnd.length > KEY_BYTES_MAX) throw new KvError('REQUEST_TOO_LARGE')
}

/** Throws if a range request is invalid, whatever the store contains. */
export function checkRange(request: RangeRequest): void {
  const { sortOrder, sortTarget } = request
  checkKeys(request)
  const isKnown = (value: number, values: object) => Object.values(values).includes(value)
  if (!isKnown(sortOrder, SortOrder) || !isKnown(sortTarget, SortTarget)) throw new KvError('INVALID_SORT')
}

/** Throws if a range request is invalid, or wants another order than that of the keys, or a filter. */
export function checkPlainRange(request: RangeRequest): void {
  checkRange(request)
  const { sortOrder, sortTarget, minModRevision, maxModRevision } = request
  if (sortTarget !== SortTarget.KEY || sortOrder === SortOrder.DESCEND) throw new KvError('UNSORTED_STREAM')
  if (minModRevision || maxModRevision || request.minCreateRevision || request.maxCreateRevision)
    throw new KvError('UNFILTERED_STREAM')
}

/** Memory for a version besides its key and its value, until it is in an encoded response. */
const VERSION_OVERHEAD = 300

/** Returns the memory that a version takes in a response. */
export function sizeOf({ key, value }: Pick<Version, 'key' | 'value'>): number {
  return VERSION_OVERHEAD + key.length + value.length
}

/**
 * Returns the response without its header. `count` is the number of keys in the range. It ignores the limit
 * and the filters by revision. Calls `hold`, which can throw, with the memory for each key in the response.
 */
export async function readRange(
  view: View,
  request: RangeRequest,
  hold: (bytes: number) => void,
): Promise<EncodableMessage<typeof RangeResponse>> {
  const { key, rangeEnd, limit, countOnly, keysOnly } = request
  const isSorted = request.sortOrder !== SortOrder.NONE || request.sortTarget !== SortTarget.KEY
  // Keys come in ascending order, so that the rest need only be counted when the limit is reached.
  const keepsAll = isSorted || limit <= 0
  // Values that nobody wants do not stay in memory until the last key is read.
  const needsValues = !keysOnly || request.sortTarget === SortTarget.VALUE
  const found: Version[] = []
  let count = 0
  let matches = 0
  if (rangeEnd.length === 0) {
    const one = await view.get(key)
    if (one) {
      count = 1
      if (!countOnly && isWanted(one, request)) found.push(one)
      hold(sizeOf(one))
      matches = found.length
    }
  } else {
    for await (const versions of view.scan(spanOf(key, rangeEnd))) {
      count += versions.length
      if (countOnly) continue
      for (const one of versions) {
        if (!isWanted(one, request)) continue
        matches++
        if (!keepsAll && found.length >= limit) continue
        const kept = needsValues ? one : { ...one, value: NO_VALUE }
        found.push(kept)
        hold(sizeOf(kept))
      }
    }
  }
  if (isSorted) sort(found, request)
  const more = limit > 0 && matches > limit
  const kvs = more ? found.slice(0, limit) : found
  return { kvs: keysOnly ? kvs.map(one => ({ ...one, value: NO_VALUE })) : kvs, more, count }
}

const NO_VALUE = Buffer.alloc(0)

function isWanted({ modRevision, createRevision }: Version, request: RangeRequest): boolean {
  const { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = request
  return (
    modRevision >= minModRevision &&
    (maxModRevision === 0 || modRevision <= maxModRevision) &&
    createRevision >= minCreateRevision &&
    (maxCreateRevision === 0 || createRevision <= maxCreateRevision)
  )
}

const compareBy: Record<number, (a: Version, b: Version) => number> = {
  [SortTarget.KEY]: (a, b) => a.key.compare(b.key),
  [SortTarget.VERSION]: (a, b) => a.version - b.version,
  [SortTarget.CREATE]: (a, b) => a.createRevision - b.createRevision,
  [SortTarget.MOD]: (a, b) => a.modRevision - b.modRevision,
  [SortTarget.VALUE]: (a, b) => a.value.compare(b.value),
}

function sort(versions: Version[], { sortOrder, sortTarget }: RangeRequest): void {
  const compare = compareBy[sortTarget]!
  versions.sort(sortOrder === SortOrder.DESCEND ? (a, b) => compare(b, a) : compare)
}
