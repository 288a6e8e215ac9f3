/**
 * Checks that the entries of a store agree with each other: every version with the list of changes, and every
 * lease with its keys.
 */
import type { KeyValueEngine } from '../../storage/engine.ts'
import { EventType } from '../messages.ts'
import {
  ALL_LEASED,
  eventKey,
  eventRange,
  historyKey,
  historyRange,
  isInSpan,
  type KvSpan,
  keyOfLeased,
  latestKey,
  leasedKey,
  leaseOfKey,
  parseHistoryKey,
  revisionOfEvent,
  STATE_KEY,
} from '../mvcc/keys.ts'
import { ALL_KEYS, spanFrom } from '../mvcc/spans.ts'
import { EMPTY_HASH, stateHashOf } from '../mvcc/state-hash.ts'
import { chunksOf, decodeVersion, LatestView, viewAt } from '../mvcc/view.ts'
import { KvHistory } from './history.ts'
import { decodeState } from './machine-state.ts'
import type { Shard } from './shard-messages.ts'

export interface KvSummary {
  readonly revision: number
  readonly compactedRevision: number
  readonly keys: number
  /** The checksum that `HashKV` returns, unless the store is split. */
  readonly hash: number
  /** Undefined unless the store is split. */
  readonly shard: Shard | undefined
}

/**
 * Returns what the store has, or undefined if its state is not complete. Calls `report` for each wrong entry.
 */
export async function checkKv(
  engine: KeyValueEngine,
  report: (problem: string) => void,
): Promise<KvSummary | undefined> {
  const stored = await engine.get(STATE_KEY)
  if (!stored) return undefined
  const state = decodeState(stored)
  const first = await new KvHistory(engine, state).findFirstRevision()
  const { revision, compactedRevision, shard } = state
  if (shard && !shard.owned) return { revision, compactedRevision, keys: 0, hash: EMPTY_HASH, shard }
  // A region may have a part of a copy, and the changes of keys that it has handed over.
  const span = shard ? spanFrom(shard.owned!) : ALL_KEYS
  const check = { engine, report, first, last: revision, span }
  await checkLatest(state.partialChanges > 0 ? { ...check, last: revision + 1 } : check)
  await checkChanges(check)
  await checkHistory(check)
  await checkLeased(check)
  const view = viewAt(0, engine, state)
  let keys = 0
  for await (const versions of view.scan(span)) keys += versions.length
  return { revision, compactedRevision, keys, shard, hash: await stateHashOf(view, async () => {}) }
}

interface Check {
  readonly engine: KeyValueEngine
  readonly report: (problem: string) => void
  /** The revisions and the keys of which the list has all changes. */
  readonly first: number
  readonly last: number
  readonly span: KvSpan
}

/** Every latest version that is not compacted is in the list of changes, and in that of its lease. */
async function checkLatest({ engine, report, first, last, span }: Check): Promise<void> {
  for await (const versions of new LatestView(engine).scan(span)) {
    for (const version of versions) {
      const { key, modRevision, lease } = version
      if (modRevision > last) report(`${nameOf(key)} has revision ${modRevision}, which is in the future`)
      const change = modRevision >= first && (await engine.get(eventKey(version)))
      if (change === undefined || (change && !change.equals(Buffer.concat([Buffer.of(EventType.PUT), key]))))
        report(`${nameOf(key)} is not among the changes of revision ${modRevision}`)
      if (lease !== 0n && !(await engine.get(leasedKey(lease, key))))
        report(`${nameOf(key)} is not among the keys of its lease ${lease.toString(16)}`)
    }
  }
}

/** Every change that is not compacted has its version. */
async function checkChanges({ engine, report, first, last, span }: Check): Promise<void> {
  for await (const entries of chunksOf(engine, eventRange(first, last + 1))) {
    for (const entry of entries) {
      const place = revisionOfEvent(entry.key)
      const key = entry.value.subarray(1)
      if (!isInSpan(key, span)) continue
      const latest = await engine.get(latestKey(key))
      const isLatest = latest && decodeVersion(key, latest).modRevision === place.modRevision
      if (!isLatest && !(await engine.get(historyKey(key, place))))
        report(`${nameOf(key)} has no version of revision ${place.modRevision}`)
    }
  }
}

/** Every older version that is not compacted is in the list of changes. */
async function checkHistory({ engine, report, first, span }: Check): Promise<void> {
  for await (const entries of chunksOf(engine, historyRange(span))) {
    for (const { key: engineKey, value } of entries) {
      const { key, ...place } = parseHistoryKey(engineKey)
      if (place.modRevision < first) continue
      const type = value.length === 0 ? EventType.DELETE : EventType.PUT
      if (!(await engine.get(eventKey(place)))?.equals(Buffer.concat([Buffer.of(type), key])))
        report(`${nameOf(key)} is not among the changes of revision ${place.modRevision}`)
    }
  }
}

async function checkLeased({ engine, report }: Check): Promise<void> {
  for await (const entries of chunksOf(engine, ALL_LEASED)) {
    for (const { key: engineKey } of entries) {
      const key = keyOfLeased(engineKey)
      const latest = await engine.get(latestKey(key))
      const lease = leaseOfKey(engineKey)
      if (!latest || decodeVersion(key, latest).lease !== lease)
        report(`the lease ${lease.toString(16)} lists ${nameOf(key)}, which is not attached to it`)
    }
  }
}

function nameOf(key: Buffer): string {
  return `the key ${JSON.stringify(key.toString())}`
}
