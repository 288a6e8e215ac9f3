/** Selects the findings that the documentation always shows, and names them for its readers. */
import { cells } from './matrix/cells.ts'
import { rows } from './rows/index.ts'

/** The findings of a row that are shown, each with the name that it has on the page. */
type Shown = Readonly<Record<string, string>>

const throughput = { throughput: 'throughput' }
const p99 = { p99: 'p99 latency' }
const memory = { 'resident memory': 'memory' }
const start = { start: 'time to start' }

const workloads: Readonly<Record<string, readonly [name: string, shown?: Shown]>> = {
  idle: ['Idle broker', memory],
  memory: ['After load', memory],
  ready: ['New broker', { '`loggerhead start`': 'time to the first acknowledgement' }],
  reopen: ['1,000 partitions, after a clean stop', start],
  recovery: ['10 GB, after a crash', start],
  small: ['Small requests, 20 connections', throughput],
  wide: ['100 connections, 1 request in flight', throughput],
  batches: ['Batches of 100 records, 1 connection', throughput],
  bulk: ['Batches of 1 MB, 1 connection', throughput],
  'partitions-10000': ['Writing to 10,000 partitions', throughput],
  transactions: ['Transactions, 10 producers', throughput],
  latency: ['1,000 requests/s, 1 connection', { p50: 'median latency', ...p99 }],
  curve: ['20 connections'],
  fetch: ['Reading from the page cache', throughput],
  'fetch-once': ['First read from the page cache'],
  'catch-up': ['Reading from disk while others write', { 'the consumer': 'throughput' }],
  'perf-test': ["Kafka's perf-test tools", { producer: 'producer', consumer: 'consumer' }],
  tls: [
    'TLS',
    {
      '20 connections, 1 record of 100 B': 'small requests',
      '1 connection, batches of 1 MB': 'batches of 1 MB',
    },
  ],
  'three-5': ['Three nodes, small requests', throughput],
  'three-1': ['Three nodes, 1 request in flight', throughput],
  'three-bulk': ['Three nodes, batches of 1 MB', throughput],
  'three-latency': ['Three nodes, 500 requests/s', p99],
  failover: [
    'Three nodes, leader killed',
    { 'from the kill to the next acknowledgement': 'pause in writes' },
  ],
  rebalance: ['KIP-848 group of 100 members', { 'one more joins': 'rebalance after a join' }],
  'share-backlog': ['Share group, 500 records per fetch', { '20 members': '20 members' }],
  'share-singles': ['Share group, 1 record per fetch', { '20 members': '20 members' }],
  bullmq: ['Jobs of 100 B', { 'adding jobs': 'adding', 'a worker': 'processing' }],
  'bullmq-delayed': [
    '100,000 delayed jobs',
    {
      'lateness with 1,000 due jobs/s, p99': 'p99 lateness at 1,000 jobs/s',
      "the worker's live memory": "the worker's memory",
    },
  ],
}

export type Selection = readonly (readonly [row: string, what: string])[]

export const referenceLines: Selection = Object.entries(workloads).flatMap(([row, [, shown = {}]]) =>
  Object.keys(shown).map(what => [row, what] as const),
)

/** The README adds the worst results to these. */
export const readmeLines: Selection = [
  ['ready', '`loggerhead start`'],
  ['memory', 'resident memory'],
  ['failover', 'from the kill to the next acknowledgement'],
  ['three-5', 'throughput'],
  ['small', 'throughput'],
  ['kafkajs-none', 'throughput'],
  ['latency', 'p99'],
]

export function labelOf(row: string, what: string): string {
  const [name = [...cells, ...rows].find(({ id }) => id === row)?.title, shown] = workloads[row] ?? []
  return `${name}: ${shown?.[what] ?? what}`
}
