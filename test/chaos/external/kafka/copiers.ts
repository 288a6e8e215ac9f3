/**
 * Runs two TransactionalMessageCopiers, which copy what a VerifiableProducer writes. They abort a third of
 * their transactions, and are stopped and killed during the faults. The committed output must equal the
 * input, both for a consumer that reads during the faults and for one that reads afterwards.
 *
 * A copier exits when it has copied the records that existed at its start, or after a fatal error such as an
 * expired transaction. It is then started again with the same transactional id.
 */
import { GROUP_TOPIC, TRANSACTION_TOPIC } from '../../../../src/protocol/internal/topic-names.ts'
import type { Draw } from '../../../support/harness/draw.ts'
import { ensureKafkaJars } from '../../../support/harness/kafka-jars.ts'
import type { Stage, Verdict, Workload } from '../workload.ts'
import { findLost, findRepeatedOrReordered, findUnacknowledged } from './record-checker.ts'
import { recordsIn, type SeenRecord } from './tool-events.ts'
import { ToolProcess } from './tool-process.ts'
import {
  bootstrapOf,
  countByPartition,
  createTopic,
  markEnd,
  readToEnd,
  verifiableConsumer,
  verifiableProducer,
  waitForGrowth,
  whileReceiving,
} from './verifiable-clients.ts'

const [input, output] = ['input', 'output']
const partitions = 2
/** Small transactions keep the copiers behind the producer. Large ones let them catch up at the end. */
const transactionSizes = { small: 5, large: 1_000 }
const transactionTimeoutMs = 10_000

export class Copiers implements Workload {
  readonly topics = [output, GROUP_TOPIC, TRANSACTION_TOPIC]
  readonly #stage: Stage
  readonly #producer: ToolProcess
  readonly #copiers: readonly ToolProcess<unknown>[]
  readonly #readers: Readonly<Record<'live' | 'final' | 'uncommitted', ToolProcess>>
  #transactionSize = transactionSizes.small

  /** With `assigned`, each copier has one partition. With `group`, they share them as a consumer group. */
  constructor(stage: Stage, mode: 'assigned' | 'group') {
    this.#stage = stage
    this.#producer = verifiableProducer(stage, input)
    this.#copiers = Array.from({ length: partitions }, (_, partition) => {
      const name = `copier-${partition}`
      const args = [
        ...['--broker-list', bootstrapOf(stage), '--input-topic', input, '--output-topic', output],
        ...['--input-partition', `${partition}`, '--consumer-group', 'copiers', '--transactional-id', name],
        ...['--transaction-timeout', `${transactionTimeoutMs}`, '--enable-random-aborts'],
        ...(mode === 'group' ? ['--group-mode', '--use-group-metadata'] : []),
      ]
      return new ToolProcess(name, 'TransactionalMessageCopier', args, stage.folder)
    })
    this.#readers = {
      live: verifiableConsumer(stage, 'live-reader', { topic: output, isolation: 'read_committed' }),
      final: verifiableConsumer(stage, 'final-reader', { topic: output, isolation: 'read_committed' }),
      uncommitted: verifiableConsumer(stage, 'uncommitted-reader', { topic: output }),
    }
  }

  async start(): Promise<void> {
    await ensureKafkaJars()
    for (const topic of [input, output]) await createTopic(this.#stage, topic, partitions)
    this.#producer.start()
    this.#readers.live.start()
    await waitForGrowth(
      () => countByPartition('acknowledgements', [this.#producer], partitions),
      () => this.#producer.requireRunning(),
    )
  }

  progress(): Promise<void> {
    const counts = () => ({
      ...countByPartition('acknowledgements', [this.#producer], partitions),
      ...countByPartition('committed copies', [this.#readers.live], partitions),
    })
    return waitForGrowth(counts, () => {
      for (const client of [this.#producer, this.#readers.live]) client.requireRunning()
      this.#startIdleCopiers()
    })
  }

  async bounceClient(draw: Draw): Promise<string> {
    const copier = this.#copiers[draw(this.#copiers.length)]!
    const signal = draw(4) === 0 ? 'SIGTERM' : 'SIGKILL'
    await copier.stop(signal)
    this.#startIdleCopiers()
    return `${signal} for ${copier.name}`
  }

  async finish(): Promise<Verdict> {
    await this.#producer.stop('SIGTERM')
    const acknowledged = recordsIn(this.#producer.events)
    await this.#copyRest(acknowledged)
    await markEnd(this.#stage, output, partitions)
    const { live, final, uncommitted } = this.#readers
    final.start()
    uncommitted.start()
    const read = (reader: ToolProcess) => readToEnd([reader], partitions)
    const [during, after, withAborted] = await Promise.all([read(live), read(final), read(uncommitted)])
    const compare = (copy: readonly SeenRecord[]) => [
      ...findLost(acknowledged, copy),
      ...findRepeatedOrReordered(acknowledged, copy),
    ]
    const violations = {
      'every send is acknowledged': findUnacknowledged(this.#producer.events),
      'read_committed during the faults: the output equals the input': compare(withoutRedeliveries(during)),
      'read_committed afterwards: the output equals the input': compare(after),
      'read_uncommitted: the same comparison finds the aborted records':
        compare(withAborted).length > 0 ? [] : ['no transaction was aborted'],
      'the nodes stop cleanly': await this.#stage.cluster.stop(),
    }
    const counts = {
      'records copied': after.length,
      'records aborted': withAborted.length - after.length,
      'starts of copiers': this.#copiers.reduce((sum, { runs }) => sum + runs.length, 0),
    }
    return { violations, hasFoundLoss: findLost(acknowledged, after).length > 0, counts }
  }

  async close(): Promise<void> {
    const clients = [this.#producer, ...this.#copiers, ...Object.values(this.#readers)]
    await Promise.all(clients.map(client => client.close()))
  }

  #startIdleCopiers(): void {
    for (const copier of this.#copiers)
      if (!copier.isRunning) copier.start(['--transaction-size', `${this.#transactionSize}`])
  }

  /** Lets the copiers run until the last record of each partition is in the output, and stops them. */
  async #copyRest(acknowledged: readonly SeenRecord[]): Promise<void> {
    const stopCopiers = () => Promise.all(this.#copiers.map(copier => copier.stop('SIGTERM')))
    const lastRecords = [...new Map(acknowledged.map(record => [record.partition, record])).values()]
    const isCopied = (received: readonly SeenRecord[]) => {
      if (findLost(lastRecords, received).length === 0) return true
      this.#startIdleCopiers()
      return false
    }
    await stopCopiers()
    this.#transactionSize = transactionSizes.large
    await whileReceiving('the copiers to catch up', [this.#readers.live], isCopied)
    await stopCopiers()
  }
}

/** Drops the records that a consumer received again because it rejoined its group after a failed commit. */
function withoutRedeliveries(received: readonly SeenRecord[]): SeenRecord[] {
  return [...new Map(received.map(one => [`${one.partition} ${one.offset} ${one.value}`, one])).values()]
}
