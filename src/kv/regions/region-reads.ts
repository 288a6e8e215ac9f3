/**
 * Reads one page of a region at a revision. Pages are stateless, so the next one may come from another
 * replica, or from another region.
 *
 * The caller makes sure that the replica has every command with a stamp up to that revision. On one snapshot
 * of the engine, a read then checks that the region owns the span, and that no older lock writes there.
 */
import type { EncodableMessage } from '../../protocol/protobuf/protobuf-message.ts'
import { KvError } from '../errors.ts'
import { KvHistory, eventBytesOf as sizeOfEvent } from '../machine/history.ts'
import type { KvMachine } from '../machine/kv-machine.ts'
import { resolvedRevisionOf } from '../machine/locks.ts'
import type { MachineSnapshot } from '../machine/machine-snapshot.ts'
import type { KvMachineState } from '../machine/machine-state.ts'
import { requireOwned } from '../machine/shard-commands.ts'
import type { Shard } from '../machine/shard-messages.ts'
import { isInSpan, type KvSpan, spanOf } from '../mvcc/keys.ts'
import { versionBytesOf } from '../mvcc/range.ts'
import { spanFrom } from '../mvcc/spans.ts'
import { type KeyVersion, lookupCostOf, type MvccView, viewAt } from '../mvcc/view.ts'
import type { RegionReplica } from '../replica/region-replica.ts'
import type { RegionPage, RegionRead } from './messages.ts'

type NewPage = EncodableMessage<typeof RegionPage>
type SizedPage = NewPage & { readonly bytes?: number }

const PAGE_BYTES = 256 << 10
/** The price of beginning a read covers smaller pages. */
const LARGE_PAGE_BYTES = 32 << 10
/** Keys that do not exist fill no page, so lookups pause by their number. */
const PAUSE_KEYS = 64
const NOTHING = Buffer.alloc(0)

export async function readRegionPage(
  region: RegionReplica,
  read: RegionRead,
  generation: number,
): Promise<NewPage> {
  const { machine } = region
  const span = spanFrom(read.span!)
  const spans = read.keys.length > 0 ? read.keys.map(key => spanOf(key)) : [span]
  const needed = read.revision + (read.ownChanges > 0 ? 1 : 0)
  const isFree = (shard: Shard | undefined) =>
    !shard || resolvedRevisionOf(shard, spans, needed, read.ownLock) === needed
  for (;;) {
    await region.untilOrTimeout(() => isFree(machine.shard))
    await machine.readScheduler.begin()
    const snapshot = machine.snapshot()
    try {
      const state = await machine.stateOf(snapshot)
      if (state.shard?.generation !== generation) throw new KvError('WRONG_REGION')
      requireOwned(state.shard, [span])
      if (!isFree(state.shard)) continue
      const { bytes = 0, ...page } = await readFrom(machine, snapshot, state, read, span)
      // Pages that have waited for the disk become ready together, and each is encoded and decoded.
      if (bytes >= LARGE_PAGE_BYTES) await machine.readScheduler.encode(bytes)
      return page
    } finally {
      snapshot.release()
    }
  }
}

async function readFrom(
  machine: KvMachine,
  snapshot: MachineSnapshot,
  state: KvMachineState,
  read: RegionRead,
  span: KvSpan,
): Promise<SizedPage> {
  const { ownChanges, changes, lease } = read
  if (changes) return readChanges(new KvHistory(snapshot, state), state, read, span)
  if (lease) {
    for await (const keys of machine.keysOf(lease, snapshot, span)) return { keys, hasMore: true }
    return {}
  }
  // The region has no change between its last stamp and a later revision.
  const revision = Math.min(read.revision, state.revision)
  const view = viewAt(revision, snapshot, state, ownChanges)
  if (read.keys.length > 0) return readKeys(view, read.keys, snapshot)
  if (!read.count) return readVersions(view, span, read.versions!)
  const { counter } = machine
  return {
    count: await (ownChanges > 0
      ? view.count(span)
      : counter.count(span, view, revision, snapshot.generation)),
  }
}

/** Returns the versions of the first `count` keys. */
async function readKeys(
  view: MvccView,
  keys: readonly Buffer[],
  snapshot: MachineSnapshot,
): Promise<SizedPage> {
  const versions: KeyVersion[] = []
  let [count, bytes] = [0, 0]
  while (count < keys.length && bytes < PAGE_BYTES) {
    const version = await view.get(keys[count++]!)
    if (version) versions.push(version)
    bytes += version ? versionBytesOf(version) : 0
    if (count % PAUSE_KEYS === 0) await snapshot.pause(PAUSE_KEYS * lookupCostOf(undefined))
  }
  return { bytes, versions, count }
}

async function readVersions(
  view: MvccView,
  span: KvSpan,
  wanted: NonNullable<RegionRead['versions']>,
): Promise<SizedPage> {
  const { isReverse: reverse, expected, keysOnly } = wanted
  const versions: KeyVersion[] = []
  let bytes = 0
  for await (const chunk of view.scan(span, { reverse, ...(expected > 0 && { expected }) })) {
    for (const version of chunk) {
      if (bytes >= PAGE_BYTES) return { bytes, versions, hasMore: true }
      versions.push(keysOnly ? { ...version, value: NOTHING } : version)
      bytes += versionBytesOf(versions.at(-1)!)
    }
    if (expected > 0 && versions.length >= expected) return { bytes, versions, hasMore: true }
  }
  return { bytes, versions }
}

async function readChanges(
  history: KvHistory,
  state: KvMachineState,
  read: RegionRead,
  span: KvSpan,
): Promise<SizedPage> {
  const from = read.changes!
  const bytesMax = Math.min(from.bytesMax, PAGE_BYTES)
  // A compaction takes nothing from a reader who has the last change of a quiet region.
  if (from.modRevision > state.shard!.changedRevision) return {}
  if (from.modRevision < state.compactedRevision) throw new KvError('COMPACTED')
  const changes: NonNullable<NewPage['changes']>[number][] = []
  let bytes = 0
  for await (const listed of history.changes(from, read.revision)) {
    for (const change of listed) {
      if (!isInSpan(change.key, span)) continue
      if (bytes >= bytesMax) return { bytes, changes, hasMore: true }
      const event = await history.eventOf(change, from.hasPrevious)
      bytes += sizeOfEvent(event)
      // On the reader's broker, any change of a page keeps the whole page in memory.
      if (bytes > bytesMax && changes.length > 0) return { bytes, changes, hasMore: true }
      changes.push({ ...event, change: change.change })
    }
  }
  return { bytes, changes }
}
