/**
 * A broker with tiered storage in the process of the suite. So the suite decides where batches and segments
 * end, and sees at which offsets clients fetch.
 */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Timer } from '../../src/base/clock.ts'
import { silentLogger } from '../../src/base/logger.ts'
import { NodeClock } from '../../src/base/node/node-clock.ts'
import { nodeWorld } from '../../src/base/node/node-world.ts'
import { type Broker, startBroker } from '../../src/broker/broker.ts'
import { KafkaClient } from '../../src/client/kafka-client.ts'
import { createTopics } from '../../src/client/topics.ts'
import type { Partition } from '../../src/cluster/partitions/partition.ts'
import { brokerConfigOf } from '../../src/embedded/broker-options.ts'
import { buildBatch } from '../../src/protocol/record.ts'
import { until } from '../../test/support/harness/process.ts'

/** No coordinator knows the transactions of a script, so the broker must not search for hanging ones. */
class StageClock extends NodeClock {
  override after(delayMs: number, run: () => void, tag?: string): Timer {
    return super.after(delayMs, tag === 'hanging transactions' ? () => {} : run)
  }
}

export class Stage {
  readonly folder = mkdtempSync(join(tmpdir(), 'loggerhead-compat-gaps-'))
  readonly world = { ...nodeWorld(), clock: new StageClock() }
  dataDir = join(this.folder, 'data')
  broker!: Broker
  readonly #deferred: (() => unknown)[] = []
  /** The next sequence number, by topic and producer. */
  readonly #sequences = new Map<string, number>()

  get address(): string {
    return `127.0.0.1:${this.broker.listeners[0]!.port}`
  }

  async start(): Promise<void> {
    const bucket = join(this.folder, 'bucket')
    mkdirSync(bucket, { recursive: true })
    const settings = {
      'remote.log.storage.system.enable': true,
      'loggerhead.remote.url': pathToFileURL(bucket).href,
      'loggerhead.remote.upload.interval.ms': 100,
      'remote.log.manager.task.interval.ms': 100,
      'loggerhead.retention.initial.delay.ms': 0,
      'log.retention.check.interval.ms': 100,
      'log.cleaner.backoff.ms': 100,
    }
    const config = brokerConfigOf({ host: '127.0.0.1', dataDir: this.dataDir, config: settings })
    this.broker = await startBroker({ ...this.world, config, logger: silentLogger })
  }

  connect(clientId = 'stage'): KafkaClient {
    return new KafkaClient({ bootstrap: this.broker.listeners, clientId, world: this.world })
  }

  async withClient<T>(use: (client: KafkaClient) => Promise<T>): Promise<T> {
    const client = this.connect()
    return use(client).finally(() => client.close())
  }

  async create(name: string, settings: Record<string, string> = {}): Promise<void> {
    const topic = { name, partitions: 1, replicationFactor: 1, configs: new Map(Object.entries(settings)) }
    const [result] = await this.withClient(client => createTopics(client, [topic]))
    if (result!.error) throw result!.error
  }

  partition(topic: string): Partition {
    return this.broker.context.cluster.partitions.require(topic, 0)
  }

  /**
   * Carries out the steps of a script, which are separated by spaces:
   *
   *     a1,b1      appends a batch with these values, whose keys are their first letters
   *     7:a1       the same in a transaction of producer 7
   *     7:commit   ends that transaction, as does 7:abort
   *     roll       begins a new segment
   *     compact    waits until all segments but the last are compacted
   *     upload     waits until only the bucket has the records
   */
  async play(topic: string, script: string): Promise<void> {
    const { log } = this.partition(topic)
    for (const step of script.split(' ')) {
      const [what, producer] = step.split(':').reverse() as [string, string?]
      if (step === 'roll') await log.rollEarly()
      else if (step === 'compact')
        await until(`${topic} is compacted`, () => log.cleanedTo === log.active!.baseOffset)
      else if (step === 'upload') await until(`${topic} is uploaded`, () => log.startOffset === log.endOffset)
      else if (producer) await this.#transact(topic, Number(producer), what)
      else await this.partition(topic).appendOwn(buildBatch(recordsOf(what)))
    }
  }

  /** Calls `stop` before the broker closes. */
  defer(stop: () => unknown): void {
    this.#deferred.push(stop)
  }

  async close(): Promise<void> {
    await Promise.allSettled(this.#deferred.map(stop => stop()))
    await this.broker.close()
    rmSync(this.folder, { recursive: true })
  }

  async #transact(topic: string, producerId: number, what: string): Promise<void> {
    const partition = this.partition(topic)
    const producer = { producerId, producerEpoch: 0 }
    if (what === 'commit' || what === 'abort') {
      await partition.endTransaction({
        ...producer,
        isCommit: what === 'commit',
        coordinatorEpoch: 0,
        hasNewEpoch: false,
      })
      return
    }
    const [key, records] = [`${topic} ${producerId}`, recordsOf(what)]
    const baseSequence = this.#sequences.get(key) ?? 0
    this.#sequences.set(key, baseSequence + records.length)
    await partition.admit(producer, async () => {})
    await partition.appendOwn(buildBatch(records, { ...producer, baseSequence, isTransactional: true }))
  }
}

function recordsOf(values: string) {
  return values.split(',').map(value => ({ key: value[0]!, value, timestamp: Date.now() }))
}
