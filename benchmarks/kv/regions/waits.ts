/** Measures how long clients wait, in simulated time: during a split, after a kill, and for a watch. */

import { PutRequest, RequestOp } from '../../../src/kv/messages.ts'
import { completeMessage } from '../../../src/protocol/protobuf/protobuf-message.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import type { Finding } from '../../finding.ts'
import type { RegionRow } from './rows.ts'
import { keyOf, SplitStore, times } from './split-store.ts'

const CLIENTS = 10
const PUTS_PER_FILL = 128
const RETRY_MS = 10
const KILLS = 10

const putOf = (key: Buffer, value: Buffer) =>
  completeMessage(RequestOp, { put: completeMessage(PutRequest, { key, value }) })
const p99 = (all: readonly number[]) => all.toSorted((a, b) => a - b)[Math.floor(all.length * 0.99)]!

function msOf(what: string, ms: number, atMost?: number): Finding {
  return { what, unit: 'ms', ours: [ms], theirs: [], ...(atMost && { must: { of: 'value', atMost } }) }
}

/** All puts go to the keys that move. The load goes on while the old region deletes them. */
export const split: RegionRow = ({ scaled }) =>
  SplitStore.play({ brokers: 3, regions: 1 }, async store => {
    const random = new SeededRandom(1)
    const keys = scaled(65_536)
    const value = Buffer.alloc(1_024, 'x')
    for (let first = 0; first < keys; first += PUTS_PER_FILL) {
      const success = Array.from({ length: PUTS_PER_FILL }, (_, at) => putOf(keyOf(1, first + at), value))
      await (await store.on(1)).transact({ success })
    }
    const longestDuring = async (work: Promise<unknown>) => {
      let [longestMs, isOver] = [0, false]
      const put = async (nodeId: number) => {
        const ms = await store.put(nodeId, keyOf(1, random.below(keys)))
        longestMs = Math.max(longestMs, ms)
      }
      await Promise.all([work.then(() => (isOver = true)), store.load(CLIENTS, () => !isOver, put)])
      return longestMs
    }
    await longestDuring(store.cluster.pause(2_000)) // warms the code
    store.cluster.chargeCpuTime()
    const before = await longestDuring(store.cluster.pause(2_000))
    const began = store.now
    const splitMs = store.splitAt(1).then(() => store.now - began)
    const during = await longestDuring(splitMs.then(() => store.cluster.pause(2_000)))
    const what = `split of ${Math.round(keys / 1_024)} MiB under load`
    return [
      { ...msOf(`${what}: longest put, against the time before`, during, 100), theirs: [before] },
      msOf(`${what}: duration`, await splitMs),
    ]
  })

/** Kills a broker, and returns the time until another one has written all keys. Failed puts are repeated. */
async function killAndWrite(store: SplitStore, victim: number, keys: readonly Buffer[]): Promise<number> {
  const { cluster } = store
  const nodeId = cluster.nodes.find(one => one !== victim)!
  const write = (key: Buffer): Promise<unknown> =>
    store.put(nodeId, key).catch(() => cluster.pause(RETRY_MS).then(() => write(key)))
  const began = store.now
  cluster.hosts.get(victim)!.kill()
  await Promise.all(keys.map(write))
  return store.now - began
}

/** The coordinator leads no region, and dies as soon as both regions have its locks. */
async function killCoordinator(store: SplitStore): Promise<number> {
  const { cluster } = store
  const stores = await Promise.all(cluster.nodes.map(nodeId => store.on(nodeId)))
  const at = stores.findIndex(({ routing }) => routing.stats.leading === 0)
  const keys = [keyOf(1, 0), keyOf(2, 0)]
  stores[at]!.transact({ success: keys.map(key => putOf(key, key)) }).catch(() => {})
  while (stores.reduce((sum, { routing }) => sum + routing.stats.locks, 0) < keys.length)
    await cluster.pause(0.1)
  return killAndWrite(store, cluster.nodes[at]!, keys)
}

function killOracle(store: SplitStore): Promise<number> {
  const keys = [0, 1, 2].map(part => keyOf(part, 0))
  return killAndWrite(store, store.cluster.leadersOf('__kv', 1)[0]!, keys)
}

export const kills: RegionRow = async ({ scaled }) => {
  const findings: Finding[] = []
  for (const [who, kill] of Object.entries({ coordinator: killCoordinator, oracle: killOracle })) {
    const all: number[] = []
    for (let seed = 1; seed <= scaled(KILLS); seed++)
      all.push(await SplitStore.play({ brokers: 5, regions: 3, seed }, kill))
    findings.push(msOf(`${who} killed: until writes work, worst of ${all.length}`, Math.max(...all), 500))
  }
  return findings
}

/** Every broker has a watcher of all keys. */
export const watch: RegionRow = ({ scaled }) => {
  const regions = Math.max(2, scaled(100))
  return SplitStore.play({ brokers: 3, regions }, async store => {
    const { cluster } = store
    const puts = scaled(2_000)
    const [sentAt, answeredAt] = [new Map<string, number>(), new Map<string, number>()]
    const arrivals: { key: string; at: number }[] = []
    const options = { span: { from: keyOf(0, 0), to: undefined }, startRevision: 0, isWanted: () => true }
    const follow = async (nodeId: number) => {
      for await (const { events } of (await store.on(nodeId)).watches.watch(
        options,
        new AbortController().signal,
      ))
        for (const { kv } of events) arrivals.push({ key: `${kv.key}`, at: store.now })
    }
    for (const nodeId of cluster.nodes) void follow(nodeId)
    await cluster.pause(1_000)
    await store.load(CLIENTS, times(puts), async nodeId => {
      const key = keyOf(regions >> 1, sentAt.size)
      sentAt.set(`${key}`, store.now)
      await store.put(nodeId, key)
      answeredAt.set(`${key}`, store.now)
    })
    await cluster.until(() => arrivals.length === puts * cluster.nodes.length)
    const since = (moments: Map<string, number>) => p99(arrivals.map(({ key, at }) => at - moments.get(key)!))
    const what = `watch over ${regions} regions, one busy: p99`
    return [
      msOf(`${what} since the put was sent`, since(sentAt), 20),
      msOf(`${what} since it was answered`, since(answeredAt)),
    ]
  })
}
