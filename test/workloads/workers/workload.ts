/**
 * A share group at work, in the simulation or against real processes.
 *
 *     start ─► faults ─► settle ─► wait until `findUnsettled` finds nothing ─► stop ─► readLogs
 *
 * One producer sends jobs, and another sends them in transactions, of which it aborts some. Workers come and
 * go. They accept, release and reject records, renew locks and let them expire. One of them is a
 * `ShareConsumer`. An observer asks for the start offsets. The dead-letter topic may appear late.
 */
import { errorOf } from '../../../src/client/error-response.ts'
import type { KafkaClient } from '../../../src/client/kafka-client.ts'
import { OffsetSpec, requireOffsets } from '../../../src/client/offsets.ts'
import { Producer } from '../../../src/client/producer.ts'
import type { AcknowledgeOutcome, ShareDelivery as Lock } from '../../../src/client/share/held-records.ts'
import { ShareConsumer } from '../../../src/client/share/share-consumer.ts'
import { type ShareAssignment, ShareMember } from '../../../src/client/share/share-member.ts'
import { DescribeShareGroupOffsets } from '../../../src/protocol/messages/describe-share-group-offsets.ts'
import { newUuid } from '../../../src/protocol/uuid.ts'
import { TransactionalClient } from '../../support/clients/transactional-client.ts'
import { Actors } from '../actors.ts'
import type { WorkloadEnvironment } from '../environment.ts'
import { configure, createTopic, partitionsOf, readAll } from '../topics.ts'
import { type Delivery, emptyHistory, type WorkerHistory } from './history.ts'
import { type Crew, LOCK_MS, Session } from './session.ts'

/** The settings that the brokers need. Writes then fail during faults, and snapshots are frequent. */
export const WORKER_SETTINGS = {
  'share.coordinator.snapshot.update.records.per.snapshot': '20',
  'share.coordinator.state.topic.num.partitions': '2',
  'share.coordinator.write.timeout.ms': '1000',
}

const PARTITIONS = 2
const WORKERS = ['a', 'b', 'c', 'd']
const DELIVERY_LIMIT = 4
/** Each record at a multiple of this offset always fails. */
const POISON = 13
const OUTCOMES: readonly AcknowledgeOutcome[] = [
  'accept',
  'accept',
  'accept',
  'accept',
  'release',
  'release',
  'reject',
]
const PAUSE_MS = 200
const LIFE_MS = 4_000
/** The workers and the dead-letter topic may come this much later than the producers. */
const LATE_MS = 4_000
const TRANSACTION_MS = 3_000
const HEADER_PREFIX = '__dlq.errors.'

export class WorkerWorkload implements Crew {
  readonly stage: WorkloadEnvironment
  readonly history: WorkerHistory
  readonly group: string
  readonly topic: string
  readonly letterTopic: string
  isSettling = false
  readonly #actors: Actors
  #mayHaveLetterTopic = false
  #isProducing = true
  #unsettled: string | undefined = 'the producers have not ended'
  #names = 0
  #running: Promise<unknown> | undefined

  /** The group and its topic have the name `name`. */
  constructor(stage: WorkloadEnvironment, name: string) {
    this.stage = stage
    this.group = name
    this.topic = name
    // Letters must wait for this topic if it is late, and the broker would create `dlq.GROUP` itself.
    this.letterTopic = `dlq.${name}-letters`
    this.history = emptyHistory(DELIVERY_LIMIT, stage.random.below(2) === 0 ? 'earliest' : 'latest')
    this.#actors = new Actors(stage, this.history.errors)
  }

  /** Resolves when the topic exists. The clients then run until `stop`. */
  async start(): Promise<void> {
    // In this order, each broker that knows the topic has the settings of the group.
    await this.#actors.insist('configurer', client => this.#configure(client))
    await this.#actors.insist('creator', client => createTopic(client, this.topic, PARTITIONS, {}))
    const untilSettling = () => this.isSettling
    const producers = Promise.all([
      this.#actors.repeat('producer', client => this.#produce(client), untilSettling),
      this.#actors.repeat('transactional producer', client => this.#transact(client), untilSettling),
    ])
    this.#running = Promise.all([
      producers.then(() => (this.#isProducing = false)),
      this.#actors.repeat('observer', client => this.#observe(client)),
      this.#perhapsLate().then(() => this.#createLetterTopic()),
      this.#perhapsLate().then(() =>
        Promise.all([
          ...WORKERS.map(name => this.#actors.repeat(`worker ${name}`, client => this.#work(client, name))),
          this.#actors.repeat('share consumer', client => this.#consume(client)),
        ]),
      ),
    ])
  }

  /** From now on, there are no new jobs, and the workers are quick. */
  settle(): void {
    this.isSettling = true
  }

  /** Returns why the group is not done yet, or undefined if its lag is 0. */
  findUnsettled(): string | undefined {
    return this.#unsettled && `${this.#unsettled}; the last error was ${this.#actors.lastError}`
  }

  /** Resolves when all clients have ended. */
  async stop(): Promise<void> {
    this.isSettling = true
    this.#actors.stop()
    await this.#running
  }

  /** Reads the jobs and the dead letters from the cluster. The history is then complete. */
  async readLogs({ hasLetters = true } = {}): Promise<void> {
    const { history } = this
    const client = await this.stage.connect('reader of jobs')
    try {
      const jobs = await readAll(client, this.topic, PARTITIONS)
      const letters = hasLetters ? await readAll(client, this.letterTopic, PARTITIONS) : []
      history.jobs = jobs.map(({ partition, offset, value }) => ({ partition, offset, value: String(value) }))
      history.letters = letters.map(({ value, headers }) => {
        const fact = (name: string) =>
          Number(String(headers.find(({ key }) => String(key) === HEADER_PREFIX + name)?.value))
        const place = { partition: fact('partition'), offset: fact('offset') }
        return { ...place, value: String(value), count: fact('delivery.count') }
      })
    } finally {
      this.stage.end(client)
    }
  }

  planFor(offset: number): { outcome: AcknowledgeOutcome; workMs: number } {
    const { random } = this.stage
    const outcome = offset % POISON === 0 ? 'release' : OUTCOMES[random.below(OUTCOMES.length)]!
    const workMsMax = random.below(10) === 0 ? 3 * LOCK_MS : PAUSE_MS
    return { outcome, workMs: this.isSettling ? 0 : random.below(workMsMax) }
  }

  async #configure(client: KafkaClient): Promise<void> {
    const { random } = this.stage
    const settings = {
      'errors.deadletterqueue.copy.record.enable': true,
      'errors.deadletterqueue.topic.name': this.letterTopic,
      'loggerhead.share.retry.backoff.ms': random.below(2) * 50,
      'share.auto.offset.reset': this.history.reset,
      'share.delivery.count.limit': DELIVERY_LIMIT,
      'share.heartbeat.interval.ms': 500,
      'share.isolation.level': 'read_committed',
      'share.partition.max.record.locks': 100,
      'share.record.lock.duration.ms': LOCK_MS,
      'share.session.timeout.ms': 2_000,
    }
    await configure(client, 'group', this.group, settings)
  }

  async #createLetterTopic(): Promise<void> {
    this.#mayHaveLetterTopic = true
    const consent = { 'errors.deadletterqueue.group.enable': 'true' }
    await this.#actors.insist('creator', client => createTopic(client, this.letterTopic, PARTITIONS, consent))
  }

  async #produce(client: KafkaClient): Promise<void> {
    const { random } = this.stage
    await client.requireTopic(this.topic)
    const producer = new Producer(client, { compression: random.below(2) === 0 ? 'none' : 'gzip' })
    while (!this.isSettling) {
      const record = { key: null, headers: [], timestamp: client.clock.wall() }
      const partition = random.below(PARTITIONS)
      for (const value of this.#newJobs()) await producer.send(this.topic, { ...record, partition, value })
      await this.#actors.rest(PAUSE_MS)
    }
    await producer.flush()
  }

  async #transact(connections: KafkaClient): Promise<void> {
    const { random } = this.stage
    const times = { transactionTimeoutMs: TRANSACTION_MS, requestTimeoutMs: TRANSACTION_MS }
    const client = new TransactionalClient(connections, {
      transactionalId: this.topic,
      protocol: 'new',
      ...times,
    })
    await connections.requireTopic(this.topic)
    await client.start()
    while (!this.isSettling) {
      await client.send({ topic: this.topic, partition: random.below(PARTITIONS) }, this.#newJobs())
      await this.#actors.pause(PAUSE_MS)
      await client.end(random.below(2) === 0)
      await this.#actors.rest(4 * PAUSE_MS)
    }
  }

  #newJobs(): Buffer[] {
    return Array.from({ length: 1 + this.stage.random.below(5) }, () => {
      const value = `job ${++this.#names}`
      this.history.sentAt[value] = this.stage.clock.mono()
      return Buffer.from(value)
    })
  }

  /** Joins the group, and has one session after another, each with the leader of one of its partitions. */
  async #work(client: KafkaClient, name: string): Promise<void> {
    const { clock, random } = this.stage
    const [worker, memberId] = [`${name}${++this.#names}`, newUuid(random)]
    let assignment: ShareAssignment = []
    const assigned = (next: ShareAssignment) => (assignment = next)
    const options = { group: this.group, topics: [this.topic], memberId, assigned, failed: this.#actors.note }
    const member = new ShareMember(client, options)
    try {
      await member.join(await this.#topicIds(client))
      for (const end = clock.mono() + random.below(LIFE_MS); clock.mono() < end && !this.#actors.isStopped;) {
        const [topic] = await client.refresh([this.topic])
        const own = topic!.partitions.filter(one => assignment[0]?.partitions.includes(one.partition))
        const leader = client.view.brokers.get(own[random.below(own.length || 1)]?.leader ?? -1)
        if (leader) {
          const { nodeId } = leader
          const partitions = own.filter(one => one.leader === nodeId).map(({ partition }) => partition)
          const connection = await client.openConnection(leader)
          const place = { nodeId, topicId: topic!.topicId, partitions }
          await new Session(this, connection, { worker, memberId, ...place }).run().catch(this.#actors.note)
          connection.close()
        }
        await this.#actors.pause(PAUSE_MS)
      }
    } finally {
      const leaving = member.leave().catch(this.#actors.note)
      if (random.below(2) === 0) await leaving
    }
  }

  /** A `ShareConsumer` does not tell when it sends a request, so less is known about its deliveries. */
  async #consume(client: KafkaClient): Promise<void> {
    const { clock } = this.stage
    const [worker, sentAt] = [`consumer${++this.#names}`, clock.mono()]
    const deliveries = new Map<Lock, Delivery>()
    const deliver = (lock: Lock) => {
      const { offset, value } = lock.record
      const job = { partition: lock.source.partition, offset, value: String(value) }
      const times = { sentAt, receivedAt: clock.mono(), heldUntil: sentAt }
      const delivery: Delivery = { ...job, ...times, worker, count: lock.deliveryCount }
      deliveries.set(lock, delivery)
      this.history.deliveries.push(delivery)
      const { outcome, workMs } = this.planFor(offset)
      const finish = () => {
        if (deliveries.has(lock)) delivery.acknowledgement = { outcome, sentAt: clock.mono() }
        lock.acknowledge(outcome)
        consumer.request(1)
      }
      client.clock.after(workMs, finish, 'job')
    }
    const consumer = new ShareConsumer(client, {
      ...{ group: this.group, topics: [this.topic], deliver, failed: this.#actors.note },
      confirmed: lock => (deliveries.get(lock)!.acknowledgement!.confirmedAt = clock.mono()),
      lost: lock => deliveries.delete(lock),
    })
    try {
      consumer.request(3)
      await consumer.start(await this.#topicIds(client))
      await this.#actors.pause(LIFE_MS)
    } finally {
      await consumer.close()
    }
  }

  async #topicIds(client: KafkaClient): Promise<string[]> {
    return (await client.refresh([this.topic])).map(({ topicId }) => topicId)
  }

  async #observe(client: KafkaClient): Promise<void> {
    const { clock } = this.stage
    while (!this.#actors.isStopped) {
      const [sentAt, isLast] = [clock.mono(), !this.#isProducing]
      const offsets = await describeOffsets(client, this.group)
      const receivedAt = clock.mono()
      const places = partitionsOf(this.letterTopic, PARTITIONS)
      const ends = this.#mayHaveLetterTopic ? await requireOffsets(client, places, OffsetSpec.END) : []
      for (const { partitionIndex: partition, startOffset: offset } of offsets)
        this.history.starts.push({ partition, offset, sentAt, receivedAt, letters: ends[partition] ?? 0 })
      const lags = offsets.map(({ lag }) => lag)
      const isDone = lags.filter(lag => lag === 0).length === PARTITIONS
      if (isLast) this.#unsettled = isDone ? undefined : `the group has the lags [${lags}]`
      await this.#actors.rest(2 * PAUSE_MS)
    }
  }

  #perhapsLate(): Promise<void> {
    return this.#actors.pause(this.stage.random.below(2) === 0 ? LATE_MS : 1)
  }
}

/** Returns the partitions without an error. In `fetchShareOffsets`, an error looks like a missing offset. */
async function describeOffsets(client: KafkaClient, groupId: string) {
  const request = { groups: [{ groupId, topics: null }] }
  const { groups } = await client.askCoordinator(groupId, DescribeShareGroupOffsets, request, response =>
    errorOf(response.groups[0]!.errorCode),
  )
  return groups[0]!.topics.flatMap(({ partitions }) => partitions).filter(({ errorCode }) => errorCode === 0)
}
