/**
 * The rows of the benchmark of the key-value store: their loads, what is shown of them, and the goals.
 *
 * Rows come in groups. Each group gets new servers, so that it does not measure what another one has left.
 */
import type { Must } from '../finding.ts'
import type { KvReport, KvServers, LoadOptions } from './servers.ts'

export interface Quantity {
  readonly unit: string
  readonly of: (report: KvReport) => number
  readonly must?: Must
}

export interface Row {
  /** The name for `--rows`. */
  readonly name: string
  readonly what: string
  readonly mode: string
  readonly options?: LoadOptions
  /** Changes the store before the first round, and returns more options for the load. */
  readonly prepare?: (servers: KvServers) => Promise<LoadOptions>
  readonly quantities: readonly Quantity[]
  /** Numbers of nodes for which the row is measured. */
  readonly nodes: readonly number[]
}

export interface Group {
  /** The rows in their order. None of them may change what a later one measures. */
  readonly rows: readonly Row[]
  /** Number of keys with which the store is filled first. */
  readonly keys?: number
  /** Maximum number of rounds, if a round uses the store up. Each round then gets new servers. */
  readonly singleUseRounds?: number
}

const asMuch: Must = { of: 'ratio', atLeast: 1 }
const noMore: Must = { of: 'ratio', atMost: 1 }
const noPause: Must = { of: 'value', atMost: 20 }

const throughput: Quantity = { unit: 'requests/s', of: report => report.requestsPerSecond }
const asFast: Quantity = { ...throughput, must: asMuch }
const changes: Quantity = { ...throughput, unit: 'changes/s' }
const p99: Quantity = { unit: 'p99, ms', of: report => report.p99Ms }
export const cpu: Quantity = { unit: 'CPU µs/request', of: report => report.cpuMicroseconds }
const aborted: Quantity = { unit: '% tried again', of: report => report.aborted * 100 }
const duration: Quantity = { unit: 's', of: report => report.seconds }
const slowestRead: Quantity = {
  unit: 'ms for the slowest read of a bystander',
  of: report => report.pauseMs,
  must: noPause,
}
/** The broker looks at its event loop every 20 ms, so the longest turn can be up to 20 ms longer. */
const loopDelay: Quantity = {
  unit: 'ms of delay of the event loop',
  of: report => report.loopDelayMs ?? Number.NaN,
  must: noPause,
}

/** The requests that most clients send. Two builds are compared by them. */
export const everydayRows: readonly Row[] = [
  {
    name: 'put',
    what: '100 clients, put',
    mode: 'put',
    quantities: [asFast, { ...p99, must: noMore }, cpu],
    nodes: [1, 3],
  },
  {
    name: 'get',
    what: '100 clients, linearizable get',
    mode: 'get',
    quantities: [asFast, p99, cpu],
    nodes: [1, 3],
  },
  {
    name: 'mixed-index',
    what: '80 % linearizable reads, 20 % writes',
    mode: 'mixed',
    quantities: [throughput, p99, cpu],
    nodes: [1, 3],
  },
  {
    name: 'mixed-serializable',
    what: '80 % serializable reads, 20 % writes',
    mode: 'mixed',
    options: { serializable: 'true' },
    quantities: [throughput, p99, cpu],
    nodes: [1, 3],
  },
  {
    name: 'contend',
    what: '100 clients, compare-and-set of one key until all have succeeded',
    mode: 'contend',
    options: { rounds: 5 },
    quantities: [{ unit: 'ms', of: report => report.p50Ms, must: { of: 'ratio', atMost: 0.1 } }, aborted],
    nodes: [1],
  },
  {
    name: 'txn',
    what: '100 clients, read-then-compare transactions on one key',
    mode: 'txn',
    quantities: [changes, aborted],
    nodes: [1],
  },
  {
    name: 'watch',
    what: '1,000 watchers of one prefix, until the last one has a change',
    mode: 'watch',
    quantities: [{ ...p99, must: noMore }],
    nodes: [1],
  },
]

const starvation: Row = {
  name: 'starvation',
  what: '100 clients that retry on one key',
  mode: 'txn',
  options: { seconds: 8 }, // each client needs several turns
  quantities: [
    changes,
    { unit: 'p99 of an attempt, ms', of: report => report.attemptP99Ms },
    { unit: 'longest time to success, ms', of: report => report.longestMs, must: noMore },
    {
      unit: '% of the average for the client with the fewest changes',
      of: report => report.smallestShare * 100,
      must: { of: 'value', atLeast: 50 },
    },
  ],
  nodes: [3],
}

const starvationInRotation: Row = {
  ...starvation,
  name: 'starvation-rotating',
  what: `${starvation.what}, each with all three endpoints`,
  options: { ...starvation.options, rotating: 'true' },
}

const counted = (count: number) => count.toLocaleString('en-US')

function idleWatchers(watchers: number): Row {
  const slowdown: Quantity = {
    unit: '× the CPU time without them',
    of: report => report.slowdown,
    must: { of: 'value', atMost: 1.5 },
  }
  return {
    name: 'idle-watchers',
    what: `put while ${counted(watchers)} watchers wait on other keys`,
    mode: 'idle-watchers',
    options: { watchers },
    quantities: [slowdown, cpu],
    nodes: [1],
  }
}

function pages(name: string, keys: number): Group {
  const newest: Row = {
    name,
    what: `100 clients, pages of 100 out of ${counted(keys)} keys`,
    mode: 'pages',
    options: { keys },
    quantities: [asFast, p99, cpu],
    nodes: [3],
  }
  const old: Row = {
    ...newest,
    name: `${name}-old`,
    what: `${newest.what}, at a revision before ${counted(Math.floor(keys / 10))} changes`,
    prepare: async servers => ({ revision: (await servers.load('churn', { keys })).revision }),
  }
  return { keys, rows: [newest, old] }
}

function deletion(keys: number): Group {
  const row: Row = {
    name: 'delete',
    what: `deleting ${counted(keys)} keys`,
    mode: 'delete',
    options: { keys },
    quantities: [
      { ...duration, must: { of: 'ratio', atMost: 1.5 } },
      {
        unit: 'renewed leases of 5 s lost',
        of: report => report.lostLeases,
        must: { of: 'value', atMost: 0 },
      },
      {
        unit: 'ms for the slowest renewal',
        of: report => report.pauseMs,
        must: { of: 'value', atMost: 100 },
      },
      loopDelay,
    ],
    nodes: [1, 3],
  }
  return { keys, rows: [row], singleUseRounds: 3 }
}

function pauses(mode: string, what: string, options: LoadOptions): Group {
  const quantities = [duration, slowestRead, loopDelay]
  return { rows: [{ name: mode, what, mode, options, quantities, nodes: [1] }], singleUseRounds: 1 }
}

function memory(keys: number): Group {
  const row: Row = {
    name: 'memory',
    what: `memory with ${counted(keys)} keys of 100 B`,
    mode: 'fill',
    options: { keys },
    quantities: [
      { unit: 'MB', of: report => report.residentBytes / 1e6, must: { of: 'ratio', atMost: 0.5 } },
    ],
    nodes: [1],
  }
  return { rows: [row], singleUseRounds: 1 }
}

/** Returns all groups. `scaled` returns the size that is used in place of a full size. */
export function groupsOf(scaled: (size: number) => number): Group[] {
  const [leases, revisions] = [scaled(100_000), scaled(1_000_000)]
  return [
    { rows: everydayRows },
    { rows: [starvation, starvationInRotation, idleWatchers(scaled(9_000))] },
    pages('pages', scaled(20_000)),
    pages('many-pages', scaled(1_000_000)),
    deletion(scaled(300_000)),
    pauses('expire', `${counted(leases)} leases that end together`, { leases }),
    pauses('compact', `compacting a key with ${counted(revisions)} revisions`, { revisions }),
    memory(scaled(1_000_000)),
  ]
}
