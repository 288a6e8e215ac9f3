/** Rows about single features: transactions, and forming a consumer group. */
import type { Broker } from '../../brokers.ts'
import { load } from '../../load.ts'
import { contenders } from '../bench.ts'
import { compare, inTurn } from '../turns.ts'
import { atLeast, figures, finding, type Row } from './row.ts'

const RECORDS = 100
const fewerRounds = { roundsFactor: 1 / 2 }

/** Each transaction has one batch, as newer clients send it (KIP-890). */
export const transactions: Row = {
  id: 'transactions',
  title: '10 producers commit one transaction after another, each with 100 records of 100 B',
  async measure(bench) {
    const shape = { topic: 'transactions', connections: 10, partitions: 10, records: RECORDS, bytes: 100 }
    const run = (broker: Broker, seconds: number) => bench.run('transactions', broker, { ...shape, seconds })
    const samples = await compare(bench, await bench.sharedPair(), run, fewerRounds)
    return [
      finding(samples, 'requestsPerSecond', { unit: 'transactions/s', must: atLeast(1.5) }),
      finding(samples, 'p99Ms'),
    ]
  },
}

export const group: Row = {
  id: 'group',
  title: '20 consumers join a group at once: Loggerhead with `--dev`; Kafka waits 3 s for more members',
  async measure(bench) {
    const kafka = await bench.fresh(contenders.kafka)
    const ours = await bench.fresh({ kind: 'loggerhead', flags: ['--dev'] })
    for (const broker of [ours, kafka]) await broker.start()
    let groups = 0
    const join = (broker: Broker) => load('group', broker, { connections: 20, group: `group-${groups++}` })
    for (const broker of [ours, kafka]) await join(broker)
    const samples = await inTurn(bench, { ours, kafka }, join, { roundsFactor: 1 / 3 })
    const generations = figures(samples, report => Math.max(...report.generations))
    return [
      {
        what: 'time',
        unit: 'ms',
        ...figures(samples, one => one.groupMs),
        must: { of: 'value', atMost: 50 },
      },
      { what: 'generations', unit: '', ...generations, must: { of: 'value', atMost: 1 } },
    ]
  },
}
