/**
 * `loggerhead consume --share`: prints records as a member of a share group. A record is acknowledged after
 * it was printed. The command locks no more records than `--num` allows, so it uses up no attempt of others.
 */
import type { Timer } from '../../base/clock.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { DeadLetterWriter } from '../../client/queue/dead-letter-writer.ts'
import { setUpShareGroup } from '../../client/share/group-defaults.ts'
import type { AcknowledgeOutcome, ShareDelivery } from '../../client/share/held-records.ts'
import { type RetryPolicy, readRetryPolicy } from '../../client/share/retry-policy.ts'
import { ShareConsumer } from '../../client/share/share-consumer.ts'
import { requireShareTopics, type ShareStart } from '../../client/share/share-start.ts'
import type { Terminal } from '../terminal.ts'
import { requireTopics } from '../topic-names.ts'
import type { Consumption } from './consume-partitions.ts'
import { RecordPrinter } from './record-printer.ts'

export interface ShareConsumption extends Consumption {
  readonly group: string
  readonly outcome: AcknowledgeOutcome
  /** The value of `--offset`, if the user has typed it. */
  readonly from: ShareStart['from']
}

/** The default of `max.poll.records` in Kafka's clients. */
const LOCKED_MAX = 500
/** A share group has no end offset. So `--exit` waits until no record has come for this time. */
const QUIET_MS = 1_000

export async function consumeShared(
  client: KafkaClient,
  terminal: Terminal,
  consumption: ShareConsumption,
): Promise<void> {
  const { group, regex, from } = consumption
  const topics = (await requireTopics(client, consumption.topics, { regex })).map(({ name }) => name)
  const topicIds = await requireShareTopics(client, { topics, allowCreate: false })
  const start = { group, topics, from }
  const policy = await readRetryPolicy(client, start, await setUpShareGroup(client, start))
  await new SharePrinter(client, terminal, { ...consumption, topics }, policy).run(topicIds)
}

class SharePrinter {
  readonly #client: KafkaClient
  readonly #terminal: Terminal
  readonly #consumption: ShareConsumption
  readonly #printer: RecordPrinter
  readonly #consumer: ShareConsumer
  readonly #deliveryLimit: number
  readonly #letters: DeadLetterWriter | undefined
  readonly #ended = Promise.withResolvers<void>()
  #printing = Promise.resolve()
  #unprinted = 0
  #requested = 0
  #quiet: Timer | undefined
  #failure: Error | undefined

  constructor(client: KafkaClient, terminal: Terminal, consumption: ShareConsumption, policy: RetryPolicy) {
    this.#deliveryLimit = policy.deliveryLimit
    this.#letters = DeadLetterWriter.ifNeeded(client, consumption, policy)
    this.#client = client
    this.#terminal = terminal
    this.#consumption = consumption
    this.#printer = new RecordPrinter(terminal, client.clock, consumption)
    this.#consumer = new ShareConsumer(client, {
      group: consumption.group,
      topics: consumption.topics,
      deliver: delivery => {
        this.#quiet?.cancel()
        this.#unprinted++
        this.#printing = this.#printing.then(() => this.#print(delivery)).catch(this.#failed)
      },
      lost: ({ source, record }, { message }) => {
        terminal.note(
          `${source.topic}-${source.partition}@${record.offset} may be delivered again: ${message}`,
        )
        terminal.exit(1)
      },
      failed: this.#failed,
    })
  }

  async run(topicIds: readonly string[]): Promise<void> {
    const stopListening = this.#terminal.onInterrupt(this.#ended.resolve)
    try {
      await this.#consumer.start(topicIds)
      this.#request(LOCKED_MAX)
      await this.#ended.promise
      await this.#consumer.stopFetching()
      await this.#printing
    } finally {
      stopListening()
      this.#quiet?.cancel()
      this.#printer.end()
      await this.#consumer.close()
    }
    if (this.#failure) throw this.#failure
  }

  async #print(delivery: ShareDelivery): Promise<void> {
    const { source, record, deliveryCount } = delivery
    await this.#printer.printOne({
      ...record,
      topic: source.topic,
      partition: source.partition,
      deliveryCount,
    })
    const { outcome } = this.#consumption
    if (outcome === 'reject' || (outcome === 'release' && deliveryCount >= this.#deliveryLimit))
      await this.#letters?.write(delivery, deliveryCount, outcome)
    delivery.acknowledge(outcome)
    this.#unprinted--
    if (this.#printer.isDone) this.#ended.resolve()
    else this.#request(1)
  }

  #request(wanted: number): void {
    const count = Math.min(wanted, this.#consumption.limit - this.#requested)
    this.#requested += count
    this.#consumer.request(count)
    if (this.#unprinted === 0 && !this.#consumption.follow)
      this.#quiet = this.#client.clock.after(QUIET_MS, this.#ended.resolve, 'consume-quiet')
  }

  readonly #failed = (error: Error): void => {
    this.#failure ??= error
    this.#ended.resolve()
  }
}
