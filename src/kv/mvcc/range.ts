/**
 * Answers a range request from a view: which keys, in which order, and how many.
 *
 * The response comes in parts, so its size does not matter. A page in the order of the keys, or in the
 * reverse one, costs as much as its own keys. Another order or a filter needs a scan of the range, as in
 * etcd.
 */
import type { EncodableMessage } from '../../protocol/protobuf/protobuf-message.ts'
import { PART_BYTES } from '../../protocol/protobuf/streamed-message.ts'
import { NO_VALUE } from '../../storage/engine.ts'
import { KvError } from '../errors.ts'
import { type RangeRequest, type RangeResponse, SortOrder, SortTarget } from '../messages.ts'
import { type KvSpan, restOf, spanOf } from './keys.ts'
import { type SortSource, sortedVersions } from './sorted-versions.ts'
import type { KeyVersion } from './view.ts'

/** Maximum length of a key. An engine key can be twice as long, because zero bytes are escaped. */
export const KV_KEY_BYTES_MAX = 32_000

/** Throws if a key is missing, or too long for the engine. */
export function checkKeys({ key, rangeEnd = NO_VALUE }: { key: Buffer; rangeEnd?: Buffer }): void {
  if (key.length === 0) throw new KvError('EMPTY_KEY')
  if (key.length > KV_KEY_BYTES_MAX || rangeEnd.length > KV_KEY_BYTES_MAX)
    throw new KvError('REQUEST_TOO_LARGE')
}

/** Throws if a range request is invalid, whatever the store contains. */
export function checkRange(request: RangeRequest): void {
  const { sortOrder, sortTarget } = request
  checkKeys(request)
  const isKnown = (value: number, values: object) => Object.values(values).includes(value)
  if (!isKnown(sortOrder, SortOrder) || !isKnown(sortTarget, SortTarget)) throw new KvError('INVALID_SORT')
}

/** Throws if a range request is invalid, or has an order or a filter that etcd's `RangeStream` refuses. */
export function checkStreamedRange(request: RangeRequest): void {
  checkRange(request)
  const { sortOrder, sortTarget, minModRevision, maxModRevision } = request
  if (sortOrder === SortOrder.DESCEND || (sortOrder === SortOrder.ASCEND && sortTarget !== SortTarget.KEY))
    throw new KvError('UNSORTED_STREAM')
  if (minModRevision || maxModRevision || request.minCreateRevision || request.maxCreateRevision)
    throw new KvError('UNFILTERED_STREAM')
}

/** Memory for a version besides its key and its value, until it is in an encoded response. */
const VERSION_OVERHEAD = 300

/** Returns the memory that a version takes in a response. */
export function versionBytesOf({ key, value }: Pick<KeyVersion, 'key' | 'value'>): number {
  return VERSION_OVERHEAD + key.length + value.length
}

/** The store at the revision that a request wants. */
export interface RangeSource extends SortSource {
  /** Returns the number of keys in a span of the view. */
  count(span: KvSpan): Promise<number>
}

/** Some keys of a response. The last part also has `count`. */
export interface RangePart extends EncodableMessage<typeof RangeResponse> {
  readonly kvs: readonly KeyVersion[]
}

/**
 * Yields the response without its header. `count` is the number of keys in the range. It ignores the limit
 * and the filters by revision.
 */
export async function* readRange(source: RangeSource, request: RangeRequest): AsyncIterable<RangePart> {
  const { key, rangeEnd, sortTarget, keysOnly } = request
  const span = spanOf(key, rangeEnd)
  if (rangeEnd.length === 0) return yield responseWith(await source.view.get(key), request)
  if (request.countOnly) return yield { kvs: [], count: await source.count(span) }
  const limit = request.limit > 0 ? request.limit : Infinity
  const reverse = request.sortOrder === SortOrder.DESCEND
  const isByKey = sortTarget === SortTarget.KEY
  const chunks = isByKey
    ? source.view.scan(span, { reverse, ...(request.limit > 0 && { expected: limit + 1 }) })
    : sortedVersions(source, span, {
        ...request,
        limit: limit + 1,
        isWanted: one => passesFilters(one, request),
      })
  let [kvs, bytes]: [KeyVersion[], number] = [[], 0]
  let [visited, matches] = [0, 0]
  let rest: KvSpan | undefined
  for await (const versions of chunks) {
    for (const one of versions) {
      if (!passesFilters(one, request) || ++matches > limit) continue
      if (bytes >= PART_BYTES) {
        yield { kvs }
        ;[kvs, bytes] = [[], 0]
      }
      kvs.push(keysOnly ? withoutValue(one) : one)
      bytes += versionBytesOf(kvs.at(-1)!)
    }
    visited += versions.length
    if (matches <= limit) continue
    rest = restOf(span, versions.at(-1)!.key, reverse)
    break
  }
  const count = isByKey ? visited + (rest ? await source.count(rest) : 0) : await source.count(span)
  yield { kvs, more: matches > limit, count }
}

/** Returns the response to a request for a single key. */
export function responseWith(version: KeyVersion | undefined, request: RangeRequest): RangePart {
  const isShown = version && !request.countOnly && passesFilters(version, request)
  const kvs = isShown ? [request.keysOnly ? withoutValue(version) : version] : []
  return { kvs, more: false, count: version ? 1 : 0 }
}

/** Nothing in the result keeps the value in memory. */
function withoutValue({ key, createRevision, modRevision, version, lease, change }: KeyVersion): KeyVersion {
  return { key, createRevision, modRevision, version, value: NO_VALUE, lease, change }
}

/** Returns whether a version passes the filters of a request. */
function passesFilters({ modRevision, createRevision }: KeyVersion, request: RangeRequest): boolean {
  const { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = request
  return (
    modRevision >= minModRevision &&
    (maxModRevision === 0 || modRevision <= maxModRevision) &&
    createRevision >= minCreateRevision &&
    (maxCreateRevision === 0 || createRevision <= maxCreateRevision)
  )
}
