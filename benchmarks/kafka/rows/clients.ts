/**
 * The row with Kafka's own tools, and the installation of the clients for Node. The tools take more CPU time
 * than the broker, on the same cores, so they show what users see and not what a broker can do. They have no
 * limit, because they cannot talk to a bare server.
 */
import { join } from 'node:path'
import { installLocked } from '../../../scripts/install-locked.ts'
import { toolClasses } from '../../../test/support/harness/kafka-jars.ts'
import { runOrThrow } from '../../../test/support/harness/process.ts'
import type { Broker } from '../../brokers.ts'
import { node, repository } from '../../install.ts'
import { javaArguments } from '../../kafka-release.ts'
import { load } from '../../load.ts'
import type { Bench } from '../bench.ts'
import { compare } from '../turns.ts'
import { atLeast, figures, finding, type Row } from './row.ts'

const topic = 'clients'
const timeoutMs = 90_000
const recordsPerSecond = { unit: 'records/s', must: atLeast(1) }
const cpuPerRecord = { what: "the broker's CPU time", unit: 'µs/record' }

interface Outcome {
  records: number
  /** Records per second. */
  requestsPerSecond: number
}

/**
 * Compares the shared brokers with a client that runs on an empty topic, and adds the CPU time of the broker.
 */
async function compareWith<T extends Outcome>(
  bench: Bench,
  partitions: number,
  client: (broker: Broker) => Promise<T>,
) {
  const run = async (broker: Broker) => {
    await bench.createTopic(broker, topic, partitions)
    const before = await load('usage', broker)
    const outcome = await client(broker)
    const cpuSeconds = (await load('usage', broker)).cpuSeconds - before.cpuSeconds
    await bench.deleteTopic(broker, topic)
    return { ...outcome, cpuMicrosecondsPerRequest: (cpuSeconds / outcome.records) * 1e6 }
  }
  return compare(bench, await bench.sharedPair(), run, { roundsFactor: 1 / 2 })
}

/** Runs a tool with its defaults, and returns the numbers of the last line that matches. */
async function runTool(
  tool: keyof typeof toolClasses,
  broker: Broker,
  options: string,
  result: RegExp,
): Promise<number[]> {
  const args = ['--bootstrap-server', broker.address, '--topic', topic, ...options.split(' ')]
  // Other languages write numbers in other ways.
  const java = ['-Duser.language=en', ...javaArguments('tool', toolClasses[tool], args)]
  const output = await runOrThrow('java', java, { timeoutMs })
  const match = [...output.matchAll(result)].at(-1)
  if (!match) throw new Error(`${tool} printed no result, or lost records:\n${output}`)
  return match.slice(1).map(Number)
}

export const perfTests: Row = {
  id: 'perf-test',
  title:
    "Kafka's producer-perf-test writes 300,000 records of 1 kB to 6 partitions, and consumer-perf-test reads them",
  async measure(bench) {
    const records = 300_000 * bench.options.scale
    const samples = await compareWith(bench, 6, async broker => {
      const [written, p99Ms] = await runTool(
        'kafka-producer-perf-test',
        broker,
        `--num-records ${records} --record-size 1000 --throughput -1`,
        new RegExp(`^${records} records sent, ([\\d.]+) records/sec.* (\\d+) ms 99th`, 'gm'),
      )
      // The last column is the rate without the time to join the group.
      const [count, read] = await runTool(
        'kafka-consumer-perf-test',
        broker,
        `--num-records ${records}`,
        /^(?:[^,\n]+, ){4}(\d+), .*, ([\d.]+)$/gm,
      )
      if (count! < records) throw new Error(`consumer-perf-test read ${count} of ${records} records`)
      return { records, requestsPerSecond: written!, p99Ms: p99Ms!, read: read! }
    })
    return [
      finding(samples, 'requestsPerSecond', { what: 'producer', ...recordsPerSecond }),
      finding(samples, 'p99Ms', { what: 'p99 of the producer' }),
      { what: 'consumer', ...figures(samples, ({ read }) => read), ...recordsPerSecond },
      finding(samples, 'cpuMicrosecondsPerRequest', cpuPerRecord),
    ]
  },
}

/** Installs the Node clients if needed, and returns the path of a program in the folder `clients`. */
export function nodeClientPath(program: string): string {
  const folder = join(repository, 'benchmarks/kafka/clients')
  if (!installLocked(folder, 'bench: installing the clients (once)'))
    throw new Error('`npm ci` failed; its message is above')
  return join(folder, program)
}

/** Runs a program of the folder `clients`, and returns the JSON that it prints. */
export async function runNodeClient<T>(program: string, ...args: string[]): Promise<T> {
  return JSON.parse(await runOrThrow(node, [nodeClientPath(program), ...args], { timeoutMs }))
}
