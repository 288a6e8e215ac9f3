/**
 * Measures what puts, transfers and idle regions cost. While CPU time is charged, each simulated broker has
 * one core. The sides of a comparison take turns, each time in a new cluster.
 */

import {
  CompareTarget,
  RangeRequest,
  RangeResponse,
  TxnRequest,
  TxnResponse,
} from '../../../src/kv/messages.ts'
import { callStore } from '../../../test/support/clients/store-calls.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { type Finding, median } from '../../finding.ts'
import type { RegionRow, Sizes } from './rows.ts'
import { keyOf, SplitStore, times } from './split-store.ts'

const CLIENTS = 100
const REGIONS = 24
const ACCOUNTS = 10_000
const IDLE_MS = 60_000

/** Measures two sides in turn. Returns a function that picks one figure of each warm round. */
async function inTurn<T>(rounds: number, ours: () => Promise<T>, theirs: () => Promise<T>) {
  const sides = [ours, theirs]
  const found: T[][] = [[], []]
  for (const side of sides) await side()
  for (let round = 0; round < rounds; round++)
    for (const index of round % 2 === 0 ? [1, 0] : [0, 1]) found[index]!.push(await sides[index]!())
  return (pick: (one: T) => number) => ({ ours: found[0]!.map(pick), theirs: found[1]!.map(pick) })
}

function measurePuts(brokers: number, regions: number, { scaled }: Sizes) {
  return SplitStore.play({ brokers, regions }, async store => {
    const { cluster } = store
    const random = new SeededRandom(1)
    const put = (nodeId: number) => store.put(nodeId, keyOf(random.below(REGIONS), random.below(400)))
    const alone: number[] = []
    for (let i = 0; i < 90; i++) alone.push(await put(1 + (i % brokers)))
    await store.load(CLIENTS, times(scaled(500)), put)
    cluster.chargeCpuTime()
    const puts = scaled(3_000)
    await store.load(CLIENTS, times(puts), put)
    const micros = [...cluster.hosts.values()].map(({ clock }) => (1_000 * clock.busyMs) / puts)
    return { busiest: Math.max(...micros), all: micros.reduce((a, b) => a + b), latencyMs: median(alone) }
  })
}

export const moreBrokers: RegionRow = async sizes => {
  const on = (brokers: number) => () => measurePuts(brokers, REGIONS, sizes)
  const figures = await inTurn(sizes.rounds, on(9), on(3))
  const what = `puts to ${REGIONS} regions, 9 brokers against 3`
  const must = { of: 'ratio', atMost: 0.45 } as const
  return [
    { what, unit: 'CPU µs/put of the busiest broker', ...figures(one => one.busiest), must },
    { what, unit: 'CPU µs/put of all brokers', ...figures(one => one.all) },
  ]
}

export const moreRegions: RegionRow = async sizes => {
  const into = (regions: number) => () => measurePuts(3, regions, sizes)
  const figures = await inTurn(sizes.rounds, into(REGIONS), into(1))
  const what = `puts to ${REGIONS} regions against one`
  return [
    {
      what,
      unit: 'CPU µs/put of all brokers',
      ...figures(one => one.all),
      must: { of: 'ratio', atMost: 1.25 },
    },
    { what, unit: 'ms for one client', ...figures(one => one.latencyMs), must: { of: 'ratio', atMost: 2 } },
  ]
}

/** Reads two accounts, and changes both unless another client has. Returns whether it has changed them. */
async function transfer(store: SplitStore, nodeId: number, keys: readonly Buffer[]): Promise<boolean> {
  const port = store.cluster.portOf(nodeId)
  const read = async (key: Buffer) =>
    (await callStore(port, 'KV/Range', [RangeRequest, RangeResponse], { key })).kvs[0]
  const accounts = await Promise.all(keys.map(read))
  const balanceOf = (at: number) => Number(`${accounts[at]?.value ?? 0}`) + (at === 0 ? -1 : 1)
  const { succeeded } = await callStore(port, 'KV/Txn', [TxnRequest, TxnResponse], {
    compare: keys.map((key, at) => ({
      key,
      target: CompareTarget.MOD,
      modRevision: accounts[at]?.modRevision ?? 0,
    })),
    success: keys.map((key, at) => ({ put: { key, value: Buffer.from(`${balanceOf(at)}`) } })),
  })
  return succeeded
}

/** Half of the accounts are in part 1, and half in part 2. Each transfer has one of each. */
function measureTransfers(regions: number, { scaled }: Sizes) {
  return SplitStore.play({ brokers: 3, regions }, async store => {
    const random = new SeededRandom(1)
    const counts = { done: 0, errors: 0 }
    const work = (nodeId: number) =>
      transfer(
        store,
        nodeId,
        [1, 2].map(part => keyOf(part, random.below(ACCOUNTS / 2))),
      ).then(
        isDone => isDone && counts.done++,
        () => counts.errors++,
      )
    store.cluster.chargeCpuTime()
    const began = store.now
    await store.load(CLIENTS, times(scaled(2_000)), work)
    return { perSecond: (1_000 * counts.done) / (store.now - began), errors: counts.errors }
  })
}

export const transfers: RegionRow = async sizes => {
  const into = (regions: number) => () => measureTransfers(regions, sizes)
  const figures = await inTurn(sizes.rounds, into(3), into(1))
  const what = 'transfers across two regions against one'
  const errors = figures(one => one.errors).ours.reduce((a, b) => a + b)
  return [
    { what, unit: 'transfers/s', ...figures(one => one.perSecond), must: { of: 'ratio', atLeast: 0.25 } },
    { what, unit: 'errors of clients', ours: [errors], theirs: [], must: { of: 'value', atMost: 0 } },
  ]
}

/** Returns what the brokers send in a minute without requests, and the memory of the process after it. */
async function measureIdle({ cluster }: SplitStore) {
  const sent = (field: 'sentFrames' | 'sentBytes') =>
    [...cluster.brokers.values()]
      .flatMap(({ context }) => context.cluster.quorum!.traffic)
      .reduce((sum, one) => sum + one[field], 0)
  await cluster.pause(IDLE_MS)
  const [frames, bytes] = [sent('sentFrames'), sent('sentBytes')]
  await cluster.pause(IDLE_MS)
  for (let i = 0; i < 4; i++) globalThis.gc!()
  return { frames: sent('sentFrames') - frames, bytes: sent('sentBytes') - bytes, ...process.memoryUsage() }
}

/** Brokers send heartbeats with any number of regions, so the row compares with a store of two. */
export const idle: RegionRow = ({ scaled }) =>
  SplitStore.play({ brokers: 3, regions: 2 }, async (store): Promise<Finding[]> => {
    const added = scaled(1_000)
    const few = await measureIdle(store)
    await store.splitInto(2 + added)
    const many = await measureIdle(store)
    const what = `${added.toLocaleString('en-US')} more idle regions`
    const both = (field: 'frames' | 'bytes') => ({ ours: [many[field]], theirs: [few[field]] })
    const each = (field: 'heapUsed' | 'arrayBuffers') => ({
      ours: [(many[field] - few[field]) / added / store.cluster.nodes.length / 1_000],
      theirs: [],
    })
    return [
      { what, unit: 'messages/min', ...both('frames'), must: { of: 'ratio', atMost: 1 } },
      { what, unit: 'bytes sent/min', ...both('bytes') },
      { what, unit: 'kB of heap for each replica', ...each('heapUsed'), must: { of: 'value', atMost: 50 } },
      { what, unit: 'kB of buffers for each replica, with its simulated files', ...each('arrayBuffers') },
    ]
  })
