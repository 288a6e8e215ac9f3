/** Makes a snapshot of one moment of the store: of this broker's replica, or of all regions. */
import { createHash } from '../../security/hashes.ts'
import type { KvAccounts } from '../access/kv-accounts.ts'
import { saveAccess } from '../access/saved-access.ts'
import { ALL_KEYS } from '../mvcc/spans.ts'
import { RoutedView } from '../regions/routed-reads.ts'
import type { KvStore } from '../server/kv-store.ts'
import { keptChanges } from './kept-changes.ts'
import { type SnapshotSource, SnapshotWriter } from './snapshot-writer.ts'

type KvPointInTime = Omit<SnapshotSource, 'term' | 'pause'>

/** The time to live of a lease that has ended since the moment, in seconds. Its keys must end too. */
const ENDED_TTL = 1
const BLOB_BYTES = 256 << 10

export interface SnapshotTarget {
  readonly term: number
  readonly accounts: KvAccounts
  readonly signal?: AbortSignal
  /** Takes the next part of the file. The last one is the SHA-256 of all others. */
  readonly send: (blob: Buffer, remainingBytes: number) => unknown
}

/** Sends the store as a snapshot file of etcd. */
export function sendSnapshot(
  store: KvStore,
  { term, accounts, signal, send }: SnapshotTarget,
): Promise<void> {
  return atOneMoment(store, async moment => {
    const pause = async () => {
      signal?.throwIfAborted()
      await store.region.pause()
    }
    const snapshot = await SnapshotWriter.open({ ...moment, term, pause, access: saveAccess(accounts) })
    const hash = createHash('sha256')
    let remainingBytes = snapshot.size
    for await (const blob of blobsOf(snapshot.write())) {
      signal?.throwIfAborted()
      remainingBytes -= blob.length
      hash.update(blob)
      await send(blob, remainingBytes)
    }
    await send(hash.digest(), 0)
  })
}

/**
 * Lets `run` read one moment. A store with one log needs no other broker for this. A store with regions needs
 * all of them, and fails if it is compacted beyond the moment meanwhile.
 */
async function atOneMoment(store: KvStore, run: (moment: KvPointInTime) => Promise<void>): Promise<void> {
  const { machine } = store.region
  const isDone = await machine.atOnce(async (engine, state) => {
    if (state.shard) return false
    const leases = (await Array.fromAsync(machine.readLeases(engine))).flat()
    await run({ ...state, leases, changes: () => keptChanges(engine, state) })
    return true
  })
  if (!isDone) await run(await readRegions(store))
}

async function readRegions({ region: root, routing: { router } }: KvStore): Promise<KvPointInTime> {
  const { revision, compactedRevision } = await router.now()
  await root.whenCurrent()
  const ttls = new Map<bigint, number>()
  for await (const versions of new RoutedView(router, { revision, keysOnly: true }).scan(ALL_KEYS))
    for (const { lease } of versions) if (lease !== 0n) ttls.set(lease, ENDED_TTL)
  await root.machine.atOnce(async engine => {
    for await (const leases of root.machine.readLeases(engine))
      for (const { lease, ttl } of leases) ttls.set(lease, ttl)
  })
  const leases = Array.from(ttls, ([lease, ttl]) => ({ lease, ttl }))
  const changes = () => new RoutedView(router, { revision }).history(ALL_KEYS, compactedRevision)
  return { revision, compactedRevision, appliedEnd: root.machine.appliedEnd, leases, changes }
}

/** Joins small parts. */
async function* blobsOf(parts: AsyncIterable<Buffer>): AsyncIterable<Buffer> {
  let waiting: Buffer[] = []
  let length = 0
  for await (const part of parts) {
    waiting.push(part)
    length += part.length
    if (length < BLOB_BYTES) continue
    yield Buffer.concat(waiting)
    waiting = []
    length = 0
  }
  if (length > 0) yield Buffer.concat(waiting)
}
