/**
 * Lists one level of the store as a tree, in which `/` ends the name of a folder.
 *
 * Invariant: a page costs as much as its own entries. The scan skips a folder, however many keys it has.
 */
import { type Clock, waitAtMost } from '../../../base/clock.ts'
import type { KvSpan } from '../../../kv/mvcc/keys.ts'
import { intersect } from '../../../kv/mvcc/spans.ts'
import type { KeyVersion, MvccView } from '../../../kv/mvcc/view.ts'
import type { KvStore } from '../../../kv/server/kv-store.ts'
import { successorOf } from '../../../storage/engine/key-order.ts'
import { prefixRange } from '../../../storage/engine/prefix-range.ts'
import { formatKey, KEY_BYTES_SHOWN } from './texts.ts'

const PAGE_ENTRIES = 50
/** The first count of a large folder builds an index. It goes on after this time, and a later page has it. */
const COUNT_MS = 500
const ZERO = Buffer.of(0)

/** Returns the span of all keys that begin with some bytes. */
export function spanUnder(prefix: Buffer): KvSpan {
  return prefix.every(byte => byte === 0xff) ? { from: prefix } : prefixRange(prefix)
}

/** Returns a page of the keys and folders after a prefix in some spans, and the start of the next one. */
export async function listLevel(
  store: KvStore,
  { prefix, from, spans }: { prefix: Buffer; from: Buffer; spans: readonly KvSpan[] },
  clock: Clock,
) {
  const found = await store.read(0, async view => {
    const page = []
    for await (const entry of entriesOf(view, prefix, spans, from)) if (page.push(entry) > PAGE_ENTRIES) break
    return page
  })
  const deadlineMs = clock.mono() + COUNT_MS
  const countUnder = async (name: Buffer) => {
    const leftMs = deadlineMs - clock.mono()
    if (leftMs <= 0) return undefined
    const counting = count(
      store,
      spans.flatMap(span => intersect(span, spanUnder(name)) ?? []),
    )
    return waitAtMost(clock, leftMs, counting, 'console').catch(() => undefined)
  }
  const entries = []
  for (const { name, ...entry } of found.slice(0, PAGE_ENTRIES)) {
    const keys = entry.kind === 'key' ? undefined : await countUnder(name)
    entries.push({ name: formatKey(name), ...entry, keys })
  }
  const next = found[PAGE_ENTRIES]
  return { entries, next: next && formatKey(next.name), keys: await countUnder(prefix) }
}

async function* entriesOf(view: MvccView, prefix: Buffer, spans: readonly KvSpan[], start: Buffer) {
  let from = start
  for (const span of spans) {
    for (let rest = intersect(span, { from }); rest; rest = intersect(span, { from })) {
      const chunks = view.scan(rest, { expected: 16 })[Symbol.asyncIterator]()
      const { done, value: versions } = await chunks.next()
      await chunks.return?.()
      if (done) break
      for (const version of versions) {
        if (version.key.compare(from) < 0) continue
        const entry = entryOf(version, prefix)
        yield entry
        const end = entry.kind === 'key' ? successorOf(entry.name) : spanUnder(entry.name).to
        if (!end) return
        from = end
      }
    }
  }
}

/** Keys that are too long to be shown are one entry of the kind `cut`, if they begin alike. */
function entryOf({ key, value, lease }: KeyVersion, prefix: Buffer) {
  const shown = key.subarray(0, KEY_BYTES_SHOWN)
  const slash = shown.indexOf('/', prefix.length)
  if (slash >= 0) return { kind: 'folder' as const, name: key.subarray(0, slash + 1) }
  if (shown.length < key.length) return { kind: 'cut' as const, name: shown }
  return { kind: 'key' as const, name: key, bytes: value.length, hasLease: lease !== 0n }
}

async function count(store: KvStore, spans: readonly KvSpan[]): Promise<number> {
  let sum = 0
  for (const { from, to = ZERO } of spans) {
    const range = { key: from.length > 0 ? from : ZERO, rangeEnd: to, countOnly: true, serializable: true }
    sum += (await store.range(range)).count ?? 0
  }
  return sum
}
