/** Rows about single features: compressed batches, transactions, and forming a consumer group. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { SeededRandom } from '../../../src/base/random.ts'
import type { CompressionName } from '../../../src/protocol/compression.ts'
import { buildBatch } from '../../../src/protocol/record.ts'
import type { Broker } from '../../brokers.ts'
import type { Finding } from '../../finding.ts'
import { load } from '../../load.ts'
import { contenders } from '../bench.ts'
import { compare, inTurn } from '../turns.ts'
import { producing } from './produce.ts'
import { atLeast, figures, finding, type Row } from './row.ts'

const RECORDS = 100
const VALUE_BYTES = 1_000
const fewerRounds = { roundsFactor: 1 / 2 }

/** Both brokers decompress and check a batch before they store it. */
export const compressed: Row = {
  id: 'compressed',
  title: '1 connection, 5 in flight, 100 records of 1 kB, compressed by the client',
  async measure(bench) {
    const findings: Finding[] = []
    for (const compression of ['lz4', 'zstd'] as const) {
      const batch = join(bench.options.folder, `batch-${compression}`)
      await writeFile(batch, compressedBatch(compression))
      const run = producing(bench, { topic: compression, records: RECORDS, 'in-flight': 5, batch })
      const samples = await compare(bench, await bench.sharedPair(), run, fewerRounds)
      findings.push(
        finding(samples, 'requestsPerSecond', { what: compression, must: atLeast(1) }),
        finding(samples, 'cpuMicrosecondsPerRequest', { what: `CPU time for ${compression}` }),
      )
    }
    return findings
  },
}

/** Returns a batch of JSON events. Compression reduces them to about a third of their size. */
function compressedBatch(compression: CompressionName): Buffer {
  const random = new SeededRandom(1)
  const timestamp = Date.now()
  const records = Array.from({ length: RECORDS }, () => ({
    timestamp,
    value: event(random).slice(0, VALUE_BYTES),
  }))
  return buildBatch(records, { compression })
}

function event(random: SeededRandom): string {
  const fields = Array.from({ length: 30 }, (_, i) => [`field${i}`, random.bytes(8).toString('hex')])
  return JSON.stringify({ id: random.below(1e9), type: 'order-placed', ...Object.fromEntries(fields) })
}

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
