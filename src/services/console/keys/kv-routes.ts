/**
 * The routes for the key-value store as a whole: its figures, leases, watchers and regions. As on the store's
 * port, the lists are only for the role root.
 */
import * as v from 'valibot'
import { type Clock, waitAtMost } from '../../../base/clock.ts'
import type { KvStore } from '../../../kv/server/kv-store.ts'
import { LISTING } from '../listing.ts'
import { splitBrokerResults } from '../operations/broker-results.ts'
import { type ConsoleCall, route } from '../route.ts'
import { KvCaller } from './kv-caller.ts'
import { describeKey, formatLease } from './texts.ts'
import { spanUnder } from './tree.ts'

/** Only the leader knows the time of a lease. */
const LEASE_MS = 1_000
const LEASED_KEYS_SHOWN = 3
const paging = v.strictObject({ skip: LISTING.skip, limit: LISTING.limit })

export const kvRoutes = {
  'GET /store': route({
    summary: "Returns the caller's key-value store user, and the store's statistics if it exists.",
    right: 'delegated',
    async serve(_, call) {
      const user = await KvCaller.of(call)
      const { isRoot, user: name } = user.rights
      const figures = await user.read(async ({ store, leaderId }) => ({
        leaderId,
        revision: store.revision,
        compactedRevision: store.compactedRevision,
        // Of a store with regions, this is only the size of the first.
        bytes: store.space.size.bytes,
        quotaBytes: Number.isFinite(store.limits.max.quota) ? store.limits.max.quota : undefined,
        leases: isRoot ? store.region.leases.count : undefined,
        regions: (await store.routing.router.map()).pieces.length,
      }))
      return { user: name, isRoot, figures }
    },
  }),

  'GET /store/leases': route({
    summary: 'Lists the leases, each with its remaining time and its first keys.',
    input: paging,
    right: 'delegated',
    async serve(page, call) {
      const found = await (await asRoot(call)).read(async ({ store }) => {
        const describe = async (id: bigint) => {
          const [lease, keys] = await Promise.all([
            describeLease(store, id, call.host.clock),
            keysOf(store, id),
          ])
          return { ...lease, ...keys }
        }
        const rows = await Promise.all((await leasesOf(store, page)).map(describe))
        return { rows, total: store.region.leases.count }
      })
      return found ?? { rows: [], total: 0 }
    },
  }),

  'GET /store/watchers': route({
    summary: 'Lists the most watched key ranges on each broker.',
    right: 'delegated',
    async serve(_, call) {
      const { node } = await asRoot(call)
      const answers = node.isUsed ? await call.host.unchecked.introspection.askAll('watchers', undefined) : []
      const { values, silent } = splitBrokerResults(answers)
      return {
        watchers: values.reduce((sum, { value }) => sum + value.count, 0),
        rows: values.flatMap(({ nodeId, value }) =>
          value.spans.map(({ from, to, ...counts }) => ({ nodeId, ...describeSpan(from, to), ...counts })),
        ),
        silent,
      }
    },
  }),

  'GET /store/regions': route({
    summary: 'Lists the regions in key order, with their leaders, replicas and sizes.',
    input: paging,
    right: 'delegated',
    async serve({ skip, limit }, call) {
      const user = await asRoot(call)
      const all = (await user.read(({ store }) => store.regions.list({ isLocal: true }))) ?? []
      const rows = all.slice(skip, skip + limit).map(({ from, to, ...region }) => ({
        ...region,
        from: describeKey(from).key,
        to: to && describeKey(to).key,
      }))
      return { rows, total: all.length }
    },
  }),
}

/** Returns a lease with its full time and the time that it has left, in seconds, if its leader answers. */
export async function describeLease(store: KvStore, id: bigint, clock: Clock) {
  const asking = store.region.askForLease(id, false)
  const time = await waitAtMost(clock, LEASE_MS, asking, 'console').catch(() => undefined)
  return { id: formatLease(id), time: time && { left: Math.max(0, time.left), granted: time.granted } }
}

async function asRoot(call: ConsoleCall): Promise<KvCaller> {
  const user = await KvCaller.of(call)
  user.requireRoot()
  return user
}

function leasesOf({ region: { machine } }: KvStore, { skip, limit }: { skip: number; limit: number }) {
  return machine.atOnce(async engine => {
    const ids: bigint[] = []
    let count = 0
    for await (const leases of machine.readLeases(engine)) {
      for (const { lease } of leases) if (count++ >= skip && ids.length < limit) ids.push(lease)
      if (ids.length === limit) break
    }
    return ids
  })
}

/** Reads only the first keys of a lease, which may have millions. */
async function keysOf(store: KvStore, id: bigint) {
  const keys: Buffer[] = []
  for await (const page of store.keysOf(id))
    if (keys.push(...page.slice(0, LEASED_KEYS_SHOWN + 1)) > LEASED_KEYS_SHOWN) break
  return {
    keys: keys.slice(0, LEASED_KEYS_SHOWN).map(describeKey),
    hasMoreKeys: keys.length > LEASED_KEYS_SHOWN,
  }
}

/** Says whether a span, whose ends are in Latin-1, is one key, a prefix or another range. */
function describeSpan(first: string, end: string | undefined) {
  // etcd's clients write the start of all keys as one zero byte.
  const from = Buffer.from(first === '\0' && end === undefined ? '' : first, 'latin1')
  const isPrefix = spanUnder(from).to?.toString('latin1') === end
  const kind = end === `${first}\0` ? 'key' : isPrefix ? 'prefix' : 'range'
  const to = end === undefined ? undefined : describeKey(Buffer.from(end, 'latin1')).key
  return { kind, from: describeKey(from).key, to } as const
}
