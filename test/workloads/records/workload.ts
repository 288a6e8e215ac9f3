/**
 * Writes, reads and deletes records with our own client, in a topic that keeps them, one with retention, and
 * a compacted one. Also commits offsets without being a member of a group.
 *
 * The clients of the environment must outlast every fault, because each error counts as a violation.
 */
import { pause } from '../../../src/base/clock.ts'
import type { Random } from '../../../src/base/random.ts'
import { commitOffsets, fetchCommitted } from '../../../src/client/group-offsets.ts'
import type { KafkaClient } from '../../../src/client/kafka-client.ts'
import { OffsetSpec, requireOffsets } from '../../../src/client/offsets.ts'
import { Producer } from '../../../src/client/producer.ts'
import { trimPartitions } from '../../../src/client/topics.ts'
import type { RestoreCheck, WorkloadEnvironment } from '../environment.ts'
import { partitionsOf, readAll, waitForTopic } from '../topics.ts'
import type { RecordChecker } from './checker.ts'
import { CheckedConsumer } from './consumer.ts'
import type { GroupChecker } from './group-checker.ts'
import { LogAudit } from './partition-checker.ts'
import { contentOf, entryOf, keyOfValue, textOf, uniqueValue } from './values.ts'

/** The topics that exist during the whole run, with their settings. */
export const RECORD_TOPICS: ReadonlyMap<string, Readonly<Record<string, string>>> = new Map<
  string,
  Record<string, string>
>([
  ['kept', {}],
  ['deleted', { 'retention.ms': '1500', 'segment.ms': '700' }],
  [
    'compacted',
    {
      'cleanup.policy': 'compact',
      'segment.ms': '700',
      'min.cleanable.dirty.ratio': '0.01',
      'delete.retention.ms': '100',
    },
  ],
])
export const PARTITIONS = 2
/** The topics whose partitions the members of groups share. */
export const GROUP_TOPICS = ['kept', 'compacted']
const CLEANUPS = { kept: 'none', deleted: 'delete', compacted: 'compact' } as const
const GROUP = 'group'
/** With these headers, a batch is so large that it is not written to the journal, but to its segment. */
const LARGE = [{ key: 'padding', value: Buffer.alloc(140_000, 'large') }]

export class RecordWorkload {
  readonly #environment: WorkloadEnvironment
  readonly #random: Random
  readonly #pace: number
  readonly #checker: RecordChecker
  readonly #group: GroupChecker
  readonly #consumers: CheckedConsumer[] = []
  #isSettling = false

  constructor(environment: WorkloadEnvironment, checker: RecordChecker) {
    this.#environment = environment
    this.#random = environment.random
    this.#pace = environment.pace ?? 1
    this.#checker = checker
    this.#group = checker.addGroup(GROUP)
    for (const [topic, cleanup] of Object.entries(CLEANUPS))
      for (const place of partitionsOf(topic, PARTITIONS)) checker.addPartition(place, cleanup)
  }

  get counts() {
    return { acknowledged: this.#checker.acknowledged, commits: this.#group.commits }
  }

  /** Writes and commits until `settle`, and reads until `stop`. `racks` are those of the brokers. */
  async run(racks: readonly string[]): Promise<void> {
    const topics = [...RECORD_TOPICS.keys()]
    const write = (topic: string, name: string) =>
      this.#write(topic, name).catch(this.#blame(`writer ${name} of ${topic}`))
    await Promise.all([
      ...topics.map(topic => this.#startReader(topic, racks)),
      ...topics.flatMap(topic => [write(topic, 'a'), write(topic, 'b')]),
      this.#commit().catch(this.#blame('committer')),
    ])
  }

  /** Deletes old records now and then, until `settle`. A fault may prevent a deletion. */
  async trim(): Promise<void> {
    const client = await this.#environment.connect('trimmer')
    while (!this.#isSettling) {
      await this.#pause(client, 2_000)
      const place = { topic: 'deleted', partition: this.#random.below(PARTITIONS) }
      const checker = this.#checker.partition(place)
      const offset = this.#random.below(checker.end + 1)
      const [start] = await trimPartitions(client, [{ ...place, offset }])
      if (typeof start === 'number') checker.trim(offset, start)
    }
  }

  settle(): void {
    this.#isSettling = true
  }

  stop(): void {
    for (const consumer of this.#consumers) consumer.stop()
  }

  async checkCommitted(client: KafkaClient): Promise<void> {
    const checkAnswer = this.#group.ask()
    checkAnswer(await fetchCommitted(client, GROUP))
  }

  atBackup(): RestoreCheck {
    const audits = partitionsOf('kept', PARTITIONS).map(place => new LogAudit(this.#checker.partition(place)))
    const finishes = audits.map(audit => audit.begin())
    return async () => {
      const records = await readAll(await this.#environment.connect('restored records'), 'kept', PARTITIONS)
      for (const record of records) audits[record.partition]!.take([entryOf(record)])
      for (const finish of finishes) finish()
    }
  }

  async #write(topic: string, name: string): Promise<void> {
    const client = await this.#environment.connect(`writer ${topic} ${name}`)
    await waitForTopic(client, topic, this.#random)
    const producer = new Producer(client, {
      compression: name === 'a' ? 'none' : 'gzip',
      delivered: ({ partition, baseOffset, records }) =>
        this.#checker.partition({ topic, partition }).acknowledge(records.map(textOf), baseOffset),
    })
    for (let number = 0; !this.#isSettling; number++) {
      const partition = this.#random.below(PARTITIONS)
      const value = uniqueValue(name, number)
      const checker = this.#checker.partition({ topic, partition })
      checker.send([value])
      const content = contentOf(value, topic === 'compacted')
      const headers = this.#random.below(40) === 0 ? [...content.headers, ...LARGE] : content.headers
      const record = { ...content, headers, key: Buffer.from(keyOfValue(value)), partition }
      await producer.send(topic, { ...record, timestamp: client.clock.wall() })
      // Records that are sent in one turn are in one batch.
      if (this.#random.below(3) > 0) continue
      await this.#pause(client, 300 * this.#pace)
      if (this.#random.below(8) > 0) continue
      const checkEnd = checker.askForEnd()
      const [end] = await requireOffsets(client, [{ topic, partition }], OffsetSpec.END)
      checkEnd(end!)
    }
    await producer.flush()
  }

  async #startReader(topic: string, racks: readonly string[]): Promise<void> {
    const client = await this.#environment.connect(`reader ${topic}`)
    await waitForTopic(client, topic, this.#random)
    const offsets = partitionsOf(topic, PARTITIONS).map(place => ({ ...place, offset: 0 }))
    const consumer = new CheckedConsumer('a reader', this.#checker, offsets)
    this.#consumers.push(consumer)
    // Most readers are in the rack of a broker. They read from it, as long as it has a replica in sync.
    const rackId = ['', ...racks][this.#random.below(racks.length + 1)]!
    consumer.follow(client, { rackId }).catch(this.#blame(`reader of ${topic}`))
  }

  async #commit(): Promise<void> {
    const client = await this.#environment.connect('committer')
    const observer = await this.#environment.connect('group')
    await waitForTopic(client, 'kept', this.#random)
    for (let offset = 1; !this.#isSettling; offset++) {
      const offsets = [{ topic: 'kept', partition: 0, offset }]
      const accept = this.#group.commit(offsets)
      await commitOffsets(client, GROUP, offsets)
      accept()
      await this.#pause(client, 150 * this.#pace)
      if (this.#random.below(4) === 0) await this.checkCommitted(observer)
    }
  }

  #pause(client: KafkaClient, msMax: number): Promise<void> {
    return pause(client.clock, this.#random.below(msMax))
  }

  #blame(actor: string) {
    return (error: Error) => this.#checker.report('errors', `${actor}: ${error.stack}`)
  }
}
