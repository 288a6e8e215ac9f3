/** Configures Kafka's VerifiableProducer and VerifiableConsumer, and the topics that they use. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { formatAddress } from '../../../../src/base/network.ts'
import { Producer } from '../../../../src/client/producer.ts'
import { createTopics, waitForMetadata } from '../../../../src/client/topics.ts'
import { withClient } from '../../../support/clients/rotating-client.ts'
import { sleep, until } from '../../../support/harness/process.ts'
import { progressMs, type Stage } from '../workload.ts'
import { recordsIn, type SeenRecord } from './tool-events.ts'
import { ToolProcess } from './tool-process.ts'

const recordsPerSecond = 200
const pollMs = 250
/** The value of the last record in each partition. */
const END = 'end'

export const bootstrapOf = ({ addresses }: Stage) => addresses.map(formatAddress).join(',')

export function createTopic({ addresses }: Stage, name: string, partitions: number): Promise<unknown> {
  return withClient(addresses, async client => {
    await createTopics(client, [{ name, partitions, replicationFactor: -1, configs: new Map() }])
    await waitForMetadata(client, [name], ({ errorCode }) => errorCode === 0)
  })
}

/** Returns an idempotent producer of the values 0, 1, 2…, which retries until each one is acknowledged. */
export function verifiableProducer(stage: Stage, topic: string): ToolProcess {
  const args = [
    ...['--bootstrap-server', bootstrapOf(stage), '--topic', topic, '--acks', '-1'],
    // Keys spread the records over all partitions.
    ...['--throughput', `${recordsPerSecond}`, '--repeating-keys', '100'],
    ...configure(stage, 'producer', {
      'enable.idempotence': true,
      retries: 2 ** 31 - 1,
      // Requests to a paused node time out, and are sent again although they may have been written.
      'request.timeout.ms': 3_000,
      'delivery.timeout.ms': 600_000,
    }),
  ]
  return new ToolProcess('producer', 'VerifiableProducer', args, stage.folder)
}

interface ConsumerOptions {
  readonly topic: string
  readonly group?: string
  readonly protocol?: 'classic' | 'consumer'
  readonly isolation?: 'read_committed' | 'read_uncommitted'
}

/** Returns a consumer that prints every record, and commits after every poll. */
export function verifiableConsumer(stage: Stage, name: string, options: ConsumerOptions): ToolProcess {
  const { topic, group = name, protocol = 'classic', isolation = 'read_uncommitted' } = options
  const args = [
    ...['--bootstrap-server', bootstrapOf(stage), '--topic', topic, '--verbose'],
    ...['--group-id', group, '--group-protocol', protocol, '--reset-policy', 'earliest'],
    ...configure(stage, name, {
      'isolation.level': isolation,
      ...(protocol === 'classic' && { 'session.timeout.ms': 6_000, 'heartbeat.interval.ms': 1_000 }),
    }),
  ]
  return new ToolProcess(name, 'VerifiableConsumer', args, stage.folder)
}

/** Waits until each of the counts has grown. `check` runs meanwhile, and may throw. */
export async function waitForGrowth(counts: () => Record<string, number>, check: () => void): Promise<void> {
  // What was printed before the call may still be in the pipes.
  await sleep(pollMs)
  for (const [what, before] of Object.entries(counts())) {
    const hasGrown = () => {
      check()
      return counts()[what]! > before
    }
    await until(`more ${what}`, hasGrown, progressMs, pollMs)
  }
}

/** Waits for a condition, for as long as the consumers keep receiving records. */
export async function whileReceiving(
  what: string,
  consumers: readonly ToolProcess[],
  isDone: (received: readonly SeenRecord[]) => boolean,
): Promise<void> {
  let received: SeenRecord[] = []
  while (!isDone(received)) {
    const before = received.length
    const hasAdvanced = () => {
      for (const consumer of consumers) consumer.requireRunning()
      received = receivedBy(consumers)
      return isDone(received) || received.length > before
    }
    await sleep(pollMs)
    await until(what, hasAdvanced, progressMs, pollMs)
  }
}

/** Returns the number of records that the tools have seen in each partition, for `waitForGrowth`. */
export function countByPartition(what: string, tools: readonly ToolProcess[], partitions: number) {
  const counts = Array<number>(partitions).fill(0)
  for (const tool of tools) for (const { partition } of recordsIn(tool.events)) counts[partition]!++
  return Object.fromEntries(counts.map((count, partition) => [`${what} in partition ${partition}`, count]))
}

/**
 * Appends a last record to each partition, because VerifiableConsumer does not report that it has reached the
 * end. A read_committed consumer receives it only when every earlier transaction has ended.
 */
export function markEnd({ addresses }: Stage, topic: string, partitions: number): Promise<void> {
  return withClient(addresses, async client => {
    await client.refresh([topic])
    const producer = new Producer(client)
    const record = { key: null, value: Buffer.from(END), headers: [], timestamp: Date.now() }
    for (let partition = 0; partition < partitions; partition++)
      await producer.send(topic, { ...record, partition })
    await producer.flush()
  })
}

/** Waits until the consumers have together reached what `markEnd` wrote. Returns the other records. */
export async function readToEnd(
  consumers: readonly ToolProcess[],
  partitions: number,
): Promise<SeenRecord[]> {
  const isAtEnd = (received: readonly SeenRecord[]) =>
    new Set(received.flatMap(({ partition, value }) => (value === END ? partition : []))).size === partitions
  await whileReceiving(
    `${consumers.map(({ name }) => name).join(' and ')} to reach the end`,
    consumers,
    isAtEnd,
  )
  await Promise.all(consumers.map(consumer => consumer.stop('SIGTERM')))
  return receivedBy(consumers).filter(({ value }) => value !== END)
}

function receivedBy(tools: readonly ToolProcess[]): SeenRecord[] {
  return tools.flatMap(({ events }) => recordsIn(events))
}

function configure({ folder }: Stage, name: string, settings: Record<string, unknown>): string[] {
  const file = join(folder, `${name}.properties`)
  const lines = Object.entries(settings).map(([setting, value]) => `${setting}=${value}\n`)
  writeFileSync(file, lines.join(''))
  return ['--command-config', file]
}
