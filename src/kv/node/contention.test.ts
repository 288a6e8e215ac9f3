/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import type { RpcCaller } from '../../base/rpc.ts'
import { completeMessage } from '../../protocol/protobuf/protobuf-message.ts'
import { Compare, CompareTarget, PutRequest, RangeRequest, RequestOp } from '../messages.ts'
import type { KvStore } from '../server/kv-store.ts'

const key = Buffer.from('counter')
const read = completeMessage(RequestOp, { range: completeMessage(RangeRequest, { key }) })

/** Returns the store for the next call of a client, and the caller that the store sees. */
type Connect = () => readonly [KvStore, RpcCaller?]

/** Adds one to a number, which takes the client some time, and returns how many attempts that has taken. */
async function increment(connect: Connect, think: () => Promise<void>): Promise<number> {
  let { kvs } = await connect()[0].range({ key })
  for (let attempts = 1; ; attempts++) {
    await think()
    const { modRevision, value } = kvs![0]!
    const put = completeMessage(PutRequest, { key, value: Buffer.from(`${Number(value) + 1}`) })
    const compare = [completeMessage(Compare, { key, target: CompareTarget.MOD, modRevision: modRevision! })]
    const txn = { compare, success: [completeMessage(RequestOp, { put })], failure: [read] }
    const [store, caller] = connect()
    const { succeeded, responses } = await store.transact(txn, undefined, { caller })
    if (succeeded) return attempts
    kvs = responses![0]!.range!.kvs
  }
}

test.each(['', 'b', 'd'])(
  'clients of three brokers that compete for a key take turns, and no broker waits for a heartbeat (split at "%s")',
  border =>
    SimulatedCluster.play(async cluster => {
      const { clock } = cluster.client
      const stores: KvStore[] = []
      for (const { context } of cluster.brokers.values()) stores.push(await context.store.open())
      if (border) await stores[0]!.regions.split(Buffer.from(border))
      await cluster.pause(100)
      for (const store of stores) {
        await store.put({ key, value: Buffer.from('0') })
        const begin = clock.mono()
        await store.put({ key, value: Buffer.from('0') })
        expect(clock.mono() - begin).toBeLessThan(20)
      }
      const compete = async (clients: number) => {
        const count = (_: unknown, client: number) =>
          increment(
            () => [stores[client % stores.length]!],
            () => cluster.pause(1),
          )
        const attempts = await Promise.all(Array.from({ length: clients }, count))
        return attempts.reduce((sum, one) => sum + one)
      }
      await compete(18)
      expect(await compete(18)).toBeLessThan(3 * 18) // without turns, 18 clients need 171 attempts
      expect(String((await stores[2]!.range({ key })).kvs![0]!.value)).toBe('36')
    }),
)

/** Clients that change the key again and again. Client n begins at broker n % 3, and broker 0 leads. */
interface Crowd {
  readonly who: string
  readonly clients: number
  readonly thinkMs?: (client: number) => number
  readonly timeoutMs?: (client: number) => number | undefined
  /** Whether each call of a client goes to the next broker, as with etcd's client and three endpoints. */
  readonly rotates?: boolean
  /** The least that any client must get, as a share of the average number of changes. */
  readonly share: number
}

const crowds: Crowd[] = [
  { who: 'one client at each broker', clients: 3, share: 0.8 },
  { who: 'many clients at each broker', clients: 30, share: 0.8 },
  { who: 'quick and slow clients', clients: 12, thinkMs: client => (client < 3 ? 30 : 1), share: 0.3 },
  { who: 'clients that rotate their brokers', clients: 30, rotates: true, share: 0.5 },
  { who: 'clients that cannot wait for all others', clients: 30, timeoutMs: () => 120, share: 0.7 },
  {
    who: 'clients with long and short timeouts',
    clients: 30,
    timeoutMs: client => (client < 3 ? 100 : undefined),
    share: 0.5,
  },
]

test.each(crowds)('no client starves among $who', crowd =>
  SimulatedCluster.play(async cluster => {
    const { clock } = cluster.client
    const open = (nodeId: number) => cluster.brokers.get(nodeId)!.context.store.open()
    await (await open(1)).put({ key, value: Buffer.from('0') })
    const leader = cluster.leadersOf('__kv', 1)[0]!
    const stores = await Promise.all([0, 1, 2].map(step => open(1 + ((leader - 1 + step) % 3))))
    const end = clock.mono() + 3_000
    const compete = async (_: unknown, client: number) => {
      const timeoutMs = crowd.timeoutMs?.(client)
      const connections = stores.map(store => [store, { hasGone: false, timeoutMs, connection: {} }] as const)
      let calls = client
      const connect = () => connections[(crowd.rotates ? calls++ : client) % 3]!
      let changes = 0
      for (; clock.mono() < end; changes++)
        await increment(connect, () => cluster.pause(crowd.thinkMs?.(client) ?? 1))
      return changes
    }
    const changes = await Promise.all(Array.from({ length: crowd.clients }, compete))
    const all = changes.reduce((sum, one) => sum + one)
    expect(Math.min(...changes)).toBeGreaterThanOrEqual((crowd.share * all) / crowd.clients)
    expect(Number((await stores[0]!.range({ key })).kvs![0]!.value)).toBe(all)
  }),
)
