/**
 * A share group and a consumer group on tiered topics. Both read with read_committed, from the start.
 *
 * - Each group gets every record that the topics have in the end, also across a restore.
 * - No group gets a record of an aborted transaction.
 * - A record is not delivered again once its group's progress is known to be safe; see `pin`.
 */

import { commitOffsets, fetchCommitted } from '../../../src/client/group-offsets.ts'
import type { KafkaClient } from '../../../src/client/kafka-client.ts'
import { OffsetSpec, requireOffsets } from '../../../src/client/offsets.ts'
import { PartitionFetcher } from '../../../src/client/partition-fetcher.ts'
import type { ShareDelivery } from '../../../src/client/share/held-records.ts'
import { ShareConsumer } from '../../../src/client/share/share-consumer.ts'
import type { BatchRecord } from '../../../src/protocol/record.ts'
import { Actors } from '../../workloads/actors.ts'
import type { WorkloadEnvironment } from '../../workloads/environment.ts'
import { configure, readAll } from '../../workloads/topics.ts'
import { textOf } from './committed-log.ts'
import type { Witness } from './witness.ts'

/** Nobody deletes the records of these topics, but for compaction. */
export const SUBSCRIBED = ['kept', 'compacted']
const QUEUE_SETTINGS = {
  'share.auto.offset.reset': 'earliest',
  'share.delivery.count.limit': '10',
  'share.heartbeat.interval.ms': '500',
  'share.isolation.level': 'read_committed',
  'share.record.lock.duration.ms': '1000',
  'share.session.timeout.ms': '2000',
}
const JOBS_AT_ONCE = 8
const WORK_MS = 150
const LIFE_MS = 3_000
/** A group rests for so long that its next records have left the disks. */
const ABSENCE_MS = 2_500

/** The times at which a group has first got each record, and at which a broker has first confirmed that. */
class Progress {
  readonly receivedAt = new Map<string, number>()
  readonly confirmedAt = new Map<string, number>()
}
type Group = 'queue' | 'group'

const nameOf = (topic: string, record: BatchRecord) => `${textOf(record)} of ${topic}`

export class Subscribers {
  readonly counts = { jobs: 0, jobsFromBucket: 0, commits: 0 }
  readonly #stage: WorkloadEnvironment
  readonly #witness: Witness
  readonly #errors: string[]
  readonly #fail: (text: string) => void
  readonly #progress: Record<Group, Progress> = { queue: new Progress(), group: new Progress() }
  #actors: Actors
  #running: Promise<unknown> | undefined
  #pinnedAt = 0
  #isDraining = false
  #missing = 'nothing is missing'

  /** `errors` gets the errors that a client may never get. */
  constructor(stage: WorkloadEnvironment, witness: Witness, errors: string[], fail: (text: string) => void) {
    this.#stage = stage
    this.#witness = witness
    this.#errors = errors
    this.#fail = fail
    this.#actors = new Actors(stage, errors)
  }

  /** Says what `drain` waits for. */
  get lastError(): string {
    return `${this.#missing}; the last error was ${this.#actors.lastError}`
  }

  configure(): Promise<void> {
    return this.#actors.insist('configurer', client => configure(client, 'group', 'queue', QUEUE_SETTINGS))
  }

  /** Lets both groups work until `stop`. */
  start(): void {
    this.#running ??= Promise.all([
      this.#actors.repeat('worker', client => this.#work(client)),
      ...SUBSCRIBED.map(topic => this.#actors.repeat('member', client => this.#consume(client, topic))),
    ])
  }

  /** Resolves when both groups have got all records, and have stopped. No producer may run. */
  async drain(): Promise<void> {
    this.#isDraining = true
    this.start()
    for (const topic of SUBSCRIBED) {
      await this.#actors.insist('auditor', async client => {
        // Compaction may remove a record before a group has got it, so the topic is read again.
        while (this.#lacksAny(topic, await readAll(client, topic, 1))) await this.#actors.pause(1_000)
      })
    }
    await this.stop()
  }

  async stop(): Promise<void> {
    this.#actors.stop()
    await this.#running
    this.#actors = new Actors(this.#stage, this.#errors)
    this.#running = undefined
    this.#isDraining = false
  }

  /**
   * Forbids to deliver the records again that were confirmed before a time. During the faults, a deposed
   * coordinator may still report an older offset.
   */
  pin(atMs: number): void {
    this.#pinnedAt = atMs
  }

  /** Forgets what the groups have got since a time, as a restore does. */
  rewind(toMs: number): void {
    for (const { receivedAt, confirmedAt } of Object.values(this.#progress))
      for (const times of [receivedAt, confirmedAt])
        for (const [name, atMs] of times) if (atMs > toMs) times.delete(name)
  }

  #lacksAny(topic: string, records: readonly BatchRecord[]): boolean {
    return Object.entries(this.#progress).some(([group, { receivedAt }]) => {
      const missing = records.find(record => !receivedAt.has(nameOf(topic, record)))
      if (missing) this.#missing = `the ${group} has not got ${nameOf(topic, missing)}`
      return missing
    })
  }

  #receive(group: Group, topic: string, record: BatchRecord): void {
    const { receivedAt, confirmedAt } = this.#progress[group]
    const name = nameOf(topic, record)
    const seen = this.#witness.first(topic)
    if (seen.log.outcomeOf(record) === 'aborted') this.#fail(`the ${group} has got the aborted ${name}`)
    if ((confirmedAt.get(name) ?? Infinity) < this.#pinnedAt) this.#fail(`the ${group} has got ${name} again`)
    if (!receivedAt.has(name)) receivedAt.set(name, this.#stage.clock.mono())
    if (group === 'queue' && record.offset < seen.localStart) this.counts.jobsFromBucket++
  }

  #confirm(group: Group, topic: string, record: BatchRecord): void {
    const { confirmedAt } = this.#progress[group]
    const name = nameOf(topic, record)
    if (!confirmedAt.has(name)) confirmedAt.set(name, this.#stage.clock.mono())
  }

  async #work(client: KafkaClient): Promise<void> {
    const deliver = (job: ShareDelivery) => {
      this.#receive('queue', job.source.topic, job.record)
      const finish = () => {
        job.acknowledge('accept')
        consumer.request(1)
      }
      client.clock.after(this.#isDraining ? 0 : this.#stage.random.below(WORK_MS), finish, 'job')
    }
    const confirmed = ({ source, record }: ShareDelivery) => {
      this.#confirm('queue', source.topic, record)
      this.counts.jobs++
    }
    const events = { deliver, confirmed, lost() {}, failed: this.#actors.note }
    const consumer = new ShareConsumer(client, { group: 'queue', topics: SUBSCRIBED, ...events })
    try {
      consumer.request(JOBS_AT_ONCE)
      await consumer.start((await client.refresh(SUBSCRIBED)).map(({ topicId }) => topicId))
      await this.#actors.pause(this.#isDraining ? LIFE_MS / 3 : LIFE_MS)
    } finally {
      await consumer.close()
    }
    if (!this.#isDraining) await this.#actors.pause(ABSENCE_MS)
  }

  /** Reads from the committed offset to the end. Like Kafka's clients, it also commits past gaps. */
  async #consume(client: KafkaClient, topic: string): Promise<void> {
    const place = { topic, partition: 0 }
    const isolation = 'read-committed'
    await client.requireTopic(topic)
    const offset = (await fetchCommitted(client, 'group')).find(one => one.topic === topic)?.offset ?? 0
    const [endOffset] = await requireOffsets(client, [place], OffsetSpec.END, isolation)
    const reader = new PartitionFetcher(client, [{ ...place, offset, endOffset: endOffset! }], { isolation })
    const received: BatchRecord[] = []
    for await (const { records } of reader.batches()) received.push(...records)
    for (const record of received) this.#receive('group', topic, record)
    if (endOffset! > offset) {
      await commitOffsets(client, 'group', [{ ...place, offset: endOffset! }])
      this.counts.commits++
    }
    for (const record of received) this.#confirm('group', topic, record)
    await this.#actors.pause(this.#isDraining ? ABSENCE_MS / 5 : ABSENCE_MS)
  }
}
