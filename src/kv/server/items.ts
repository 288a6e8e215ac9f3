/** Reads keys in pages of limited size, for the HTTP API and for interactive transactions. */
import { prefixRange } from '../../storage/engine/prefix-range.ts'
import type { RangeRequest } from '../messages.ts'
import type { ReadConsistency } from '../replica/read-barrier.ts'
import type { KvStore } from './kv-store.ts'

export interface KvItem {
  readonly key: Buffer
  readonly value: Buffer
  /** Revision of the last change. Undefined if the transaction that reads has changed the key itself. */
  readonly revision: number | undefined
}

export interface KvItemPage {
  readonly items: readonly KvItem[]
  /** Whether there are more keys than the limit, or than fit into a page. */
  readonly more: boolean
  /** Revision of the store at which the keys were read. */
  readonly revision: number
}

/** Size from which on a list has no more keys. */
const PAGE_BYTES = 4 << 20

export async function readItems(
  store: KvStore,
  range: Partial<RangeRequest>,
  reading: ReadConsistency,
): Promise<KvItemPage> {
  const { kvs = [], more = false, header } = await store.page(range, reading, PAGE_BYTES)
  const items = kvs.map(({ key, value, modRevision }) => ({
    key: key as Buffer,
    value: value as Buffer,
    revision: modRevision,
  }))
  return { items, more, revision: header?.revision ?? 0 }
}

const NO_END = Buffer.of(0)

/** Returns the end of the range of all keys with a prefix, as `RangeRequest` needs it. */
export function endOfPrefix(prefix: Buffer): Buffer {
  return prefix.every(byte => byte === 0xff) ? NO_END : prefixRange(prefix).to
}
