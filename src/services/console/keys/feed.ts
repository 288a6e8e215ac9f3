/**
 * Follows the changes under a prefix for a tab.
 *
 * Invariants:
 * - A tab gets at most `CHANGES_MAX` changes in a round, and the number of those that were left out. So the
 *   watch never falls behind because of a slow tab.
 * - Each round checks the rights again, also without changes. The feed ends when the user may read nothing.
 */
import { EventType } from '../../../kv/messages.ts'
import { isInSpan, type KvSpan } from '../../../kv/mvcc/keys.ts'
import { hullOf } from '../../../kv/mvcc/spans.ts'
import type { KvEvent } from '../../../kv/mvcc/write-set.ts'
import { sleep } from '../live.ts'
import type { ConsoleCall } from '../route.ts'
import type { KvCaller } from './kv-caller.ts'
import { describeKey, describeValue } from './texts.ts'

const ROUND_MS = 250
const CHANGES_MAX = 25
/** A feed begins at most this many revisions in the past. */
const PAST_REVISIONS = 100

/** Yields the changes after a revision, the newest first. The first event comes at once, even without any. */
export async function* followChanges(
  user: KvCaller,
  span: KvSpan,
  after: number,
  { host, signal }: ConsoleCall,
) {
  const round = () => sleep(host.clock, ROUND_MS, signal)
  let spans = user.readable(span)
  yield { changes: [], skipped: 0 }
  for (; !user.node.isUsed && !signal.aborted; spans = user.readable(span)) await round()
  const store = await user.read(async ({ store }) => store)
  if (!store) return
  const oldest = Math.max(store.compactedRevision, store.revision - PAST_REVISIONS)
  // A tab may remember the revision of a store that has been reset since.
  const startRevision = 1 + (after > store.revision ? oldest : Math.max(after, oldest))
  const isWanted = ({ kv }: KvEvent) => spans.some(one => isInSpan(kv.key, one))
  const ended = new AbortController()
  const watch = store.watches.watch(
    { span: hullOf(spans), startRevision, isWanted, owner: user.rights.user },
    AbortSignal.any([signal, ended.signal]),
  )
  let [newest, count]: [KvEvent[], number] = [[], 0]
  const collect = async () => {
    for await (const { events } of watch) {
      newest = [...newest, ...events.slice(-CHANGES_MAX)].slice(-CHANGES_MAX)
      count += events.length
    }
  }
  collect().catch(error => ended.abort(error))
  try {
    while (!signal.aborted) {
      await round()
      ended.signal.throwIfAborted()
      spans = user.readable(span)
      const changes = newest.filter(isWanted).reverse().map(describeChange)
      const skipped = count - newest.length
      ;[newest, count] = [[], 0]
      if (changes.length > 0) yield { changes, skipped }
    }
  } finally {
    ended.abort()
  }
}

function describeChange({ type, kv }: KvEvent) {
  const kind = type === EventType.DELETE ? 'deleted' : kv.version === 1 ? 'created' : 'changed'
  return { kind, revision: kv.modRevision, ...describeKey(kv.key), value: describeValue(kv.value) } as const
}
