/**
 * Locks and elections. Each client that wants a turn writes a key below the same prefix, with a lease. The
 * oldest key has the turn. The others wait until all older keys are deleted.
 *
 * The keys are those of etcd's own clients, so turns of `loggerhead kv` and of other programs exclude each
 * other.
 */
import { EventType, SortOrder, SortTarget } from '../../kv/messages.ts'
import { type EtcdClient, procedures } from './etcd-client.ts'
import { keepLease } from './kept-lease.ts'
import { etcdctlPrefixRange } from './key-range.ts'
import { KvFailure } from './kv-failure.ts'
import type { KvSession } from './kv-session.ts'
import { ResumingWatch } from './resuming-watch.ts'

export interface EtcdMutex {
  readonly key: Buffer
  /** Revision of the store when the turn began. */
  readonly revision: number
  /** Rejects when the lease has ended, and the turn with it. */
  readonly lost: Promise<never>
  /** Ends the turn. */
  end(): Promise<unknown>
}

/** Waits for a turn. `ttl` is how many seconds it lasts after its holder has vanished. */
export async function takeMutex(
  session: KvSession,
  { name, value, ttl }: { name: string; value: string; ttl: number },
  interrupted: Promise<never>,
): Promise<EtcdMutex> {
  const client = await session.connect()
  const { id: lease } = await client.call(procedures.grantLease, { ttl })
  const lost = endOf(session, client, lease)
  lost.catch(() => {}) // the holder of the turn gets it
  const prefix = Buffer.from(`${name}/`)
  const key = Buffer.from(`${name}/${lease.toString(16)}`)
  const { header } = await client.call(procedures.put, { key, value: Buffer.from(value), lease })
  const created = header!.revision
  const end = () => client.call(procedures.revokeLease, { id: lease })
  try {
    const waited = waitForOlder(session, client, prefix, created)
    const revision = await Promise.race([waited, lost, interrupted])
    return { key, revision, lost, end }
  } catch (error) {
    await end().catch(() => {}) // it ends by itself
    throw error
  }
}

async function endOf(session: KvSession, client: EtcdClient, lease: bigint): Promise<never> {
  for await (const _ of keepLease(session, client, lease)) if (session.isClosed) break
  throw new KvFailure('session expired')
}

/** Resolves with the revision at which there is no older key. */
async function waitForOlder(
  session: KvSession,
  client: EtcdClient,
  prefix: Buffer,
  created: number,
): Promise<number> {
  for (;;) {
    const { kvs, header } = await client.call(procedures.range, {
      ...etcdctlPrefixRange(prefix),
      maxCreateRevision: created - 1,
      sortTarget: SortTarget.CREATE,
      sortOrder: SortOrder.DESCEND,
      limit: 1,
    })
    const { revision } = header!
    const older = kvs[0]
    if (!older) return revision
    await deletionOf(session, older.key, revision + 1)
  }
}

async function deletionOf(session: KvSession, key: Buffer, startRevision: number): Promise<void> {
  for await (const { events } of new ResumingWatch(session, { key, startRevision }).answers())
    if (events.some(({ type }) => type === EventType.DELETE)) return
}

/** Yields the key of each holder of the turn, from the current one on. */
export async function* observeElection(session: KvSession, name: string) {
  const client = await session.connect()
  const range = etcdctlPrefixRange(Buffer.from(`${name}/`))
  const oldest = {
    ...range,
    sortTarget: SortTarget.CREATE,
    sortOrder: SortOrder.ASCEND,
    limit: 1,
  }
  let shown = 0
  let answer = await client.call(procedures.range, oldest)
  const startRevision = answer.header!.revision + 1
  const watch = new ResumingWatch(session, { ...range, startRevision })
  if (answer.kvs[0]) {
    shown = answer.kvs[0].modRevision
    yield answer
  }
  for await (const _ of watch.answers()) {
    answer = await client.call(procedures.range, oldest)
    const holder = answer.kvs[0]
    if (!holder || holder.modRevision === shown) continue
    shown = holder.modRevision
    yield answer
  }
}
