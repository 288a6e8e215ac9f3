/**
 * Clients with transactional ids in a simulated cluster.
 *
 * - Writers send records to several partitions, commit offsets, and then commit or abort. Sometimes a request
 *   to end a transaction arrives once more, during the next one.
 * - Copiers read the topic `kept`, write what they have read to another topic, and commit their position in
 *   the same transaction. In the end, each record must be there once, and in order.
 *
 * A client has one life after the other. In each life it registers itself, which fences the one before it.
 * Some lives are over before that, often in the middle of a transaction. The others go on as zombies, and
 * must fail.
 */
import { pause } from '../../src/base/clock.ts'
import type { Random } from '../../src/base/random.ts'
import { commitOffsets, fetchCommitted } from '../../src/client/group-offsets.ts'
import type { KafkaClient } from '../../src/client/kafka-client.ts'
import { PartitionFetcher } from '../../src/client/partition-fetcher.ts'
import type { TopicPartition } from '../../src/client/topic-partition.ts'
import { createTopics, deleteTopics, growTopics } from '../../src/client/topics.ts'
import { KafkaError } from '../../src/protocol/errors.ts'
import { TRANSACTION_TOPIC } from '../../src/protocol/internal/topic-names.ts'
import { buildBatch } from '../../src/protocol/record.ts'
import { TransactionalClient } from '../support/clients/transactional-client.ts'
import { textOf } from '../workloads/records/values.ts'
import { PARTITIONS } from '../workloads/records/workload.ts'
import type { ClusterClients } from './cluster-clients.ts'
import type { ClusterNodes } from './cluster-nodes.ts'
import type { Stall } from './delayed-frames.ts'
import type { OffsetCommit, SentTransaction } from './transaction-checker.ts'
import { COPIERS, COPY, placeOf, SOURCE, TransactionHistory, WRITTEN } from './transaction-history.ts'
import type { Scene, Workload } from './workload.ts'

/** The topics that only these clients write, with their settings. */
const TOPICS = new Map([WRITTEN, COPY].map(name => [name, {}]))
const WRITERS = ['x', 'y']

const TRANSACTION_MS = 3_000
/** Time that a coordinator may need in addition, to abort a transaction without a client. */
const ABORT_MS = 10_000
/** Many requests take longer than this, and are sent again. */
const REQUEST_MS = 1_200
const LIFE_MS = 4_000
const PAUSE_MS = 250
const COPIED_MAX = 20
/** A producer id that no broker assigns. */
const INVENTED_ID = 2 ** 52

/** The errors of a client that was fenced, or whose transaction was aborted. */
const LOST = new Set([
  'PRODUCER_FENCED',
  'INVALID_PRODUCER_EPOCH',
  'INVALID_TXN_STATE',
  'TRANSACTION_ABORTABLE',
])

/** One start of a client. */
interface Life {
  readonly name: string
  readonly transactionalId: string
  readonly connections: KafkaClient
  readonly client: TransactionalClient
  /** Whether the next life has asked to be registered, so that this one may fail. */
  isChallenged: boolean
  /** Whether the next life was registered, so that this one must fail. */
  isFenced: boolean
  isOver: boolean
  /** When the present transaction began. */
  begunAt: number
  /** The present action of the client, in words. */
  action: string
  reader: PartitionFetcher | undefined
}

export class TransactionClients implements Workload {
  readonly moved = { [TRANSACTION_TOPIC]: PARTITIONS, [COPY]: PARTITIONS }
  readonly #pace: number
  readonly #until: Scene['until']
  readonly #clients: ClusterClients
  readonly #nodes: ClusterNodes
  readonly #random: Random
  readonly #fail: (text: string) => void
  readonly #history: TransactionHistory
  readonly #lives = new Set<Life>()
  /** The number of partitions that writers use. It grows during the run. */
  #partitions = PARTITIONS
  #isStopped = false

  constructor({ clients, nodes, random, fail, until, pace }: Scene) {
    this.#pace = pace
    this.#until = until
    this.#clients = clients
    this.#nodes = nodes
    this.#random = random
    this.#fail = fail
    this.#history = new TransactionHistory(nodes)
  }

  get counts() {
    const count = (wanted: string) => this.#history.sent.filter(({ outcome }) => outcome === wanted).length
    return { committed: count('committed'), aborted: count('aborted') }
  }

  start(): Promise<void> {
    return this.#clients.createTopics(TOPICS)
  }

  /** Runs all clients until `stop`. Resolves when all of them have got their last answer. */
  async run(): Promise<void> {
    const consumer = await this.#follow()
    const partitions = Array.from({ length: PARTITIONS }, (_, partition) => partition)
    await Promise.all([
      ...WRITERS.map(id => this.#live(id, life => this.#write(life))),
      ...partitions.map(partition => this.#live(`copier${partition}`, life => this.#copy(life, partition))),
      this.#grow(),
      this.#leaveHanging(),
    ])
    consumer.stop()
  }

  /**
   * Aborts a transaction whose marker is caught in a stall, and keeps the next one open until that marker
   * arrives. Both have the same epoch. The other clients do not live long enough for this.
   */
  async writeAcross({ begun, ended }: Stall): Promise<void> {
    const name = 'patient'
    const connections = await this.#clients.connect(name)
    const times = { transactionTimeoutMs: ABORT_MS, requestTimeoutMs: ABORT_MS }
    const client = new TransactionalClient(connections, { transactionalId: name, protocol: 'old', ...times })
    const write = (transaction: SentTransaction) => {
      const value = `${transaction.name}/${transaction.records.length}`
      transaction.records.push({ place: placeOf(WRITTEN, 0), value })
      return client.send({ topic: WRITTEN, partition: 0 }, [Buffer.from(value)])
    }
    try {
      await this.#clients.find(connections, WRITTEN)
      await client.start()
      await write(this.#beginTransaction({ transactionalId: name, name }, 0))
      await begun
      await client.end(false)
      const next = this.#beginTransaction({ transactionalId: name, name }, 1)
      await write(next)
      await ended
      await write(next)
      next.outcome = 'unknown'
      await client.end(true)
      next.outcome = 'committed'
    } catch {
      // Other faults have made it take too long. The coordinator aborts what is left.
    }
  }

  stop(): void {
    this.#isStopped = true
    for (const { reader } of this.#lives) reader?.stop()
  }

  watch(): void {
    this.#history.watch()
  }

  /** Compares what the clients know with what is in the cluster, once no transaction is open. */
  async check(): Promise<void> {
    await this.#until(TRANSACTION_MS + ABORT_MS, () => this.#history.findOpen())
    const client = await this.#clients.connect('group of transactions')
    for (const fault of await this.#history.findFaults(client)) this.#fail(fault)
  }

  /** Lets a client live again and again. `play` resolves or rejects when a life is over. */
  async #live(transactionalId: string, play: (life: Life) => Promise<void>): Promise<void> {
    const ends: Promise<void>[] = []
    let last: Life | undefined
    for (let number = 0; !this.#isStopped; number++) {
      const life = await this.#begin(transactionalId, number, last)
      if (!life) continue
      const end = play(life).catch(error => this.#judge(life, error))
      ends.push(end)
      await Promise.race([end, this.#pause(LIFE_MS)])
      last = life
      if (this.#random.below(2) === 0) continue // this life goes on as that of a zombie
      life.isOver = true
      await life.connections.close()
      await this.#pause(this.#random.below(3) === 0 ? 2 * TRANSACTION_MS : PAUSE_MS)
    }
    await Promise.all(ends)
  }

  async #begin(transactionalId: string, number: number, last?: Life): Promise<Life | undefined> {
    const name = `${transactionalId}.${number}`
    const connections = await this.#clients.connect(name)
    for (const topic of [WRITTEN, SOURCE, COPY]) await this.#clients.find(connections, topic)
    const client = new TransactionalClient(connections, {
      transactionalId,
      transactionTimeoutMs: TRANSACTION_MS,
      protocol: this.#random.below(2) === 0 ? 'old' : 'new',
      requestTimeoutMs: REQUEST_MS,
    })
    const life: Life = {
      name,
      transactionalId,
      connections,
      client,
      isChallenged: false,
      isFenced: false,
      isOver: false,
      begunAt: 0,
      action: 'begin',
      reader: undefined,
    }
    if (last) last.isChallenged = true
    try {
      await client.start()
    } catch (error) {
      this.#fail(`${name} could not be registered: ${(error as Error).stack}`)
      return undefined
    }
    if (last) last.isFenced = true
    this.#lives.add(life)
    return life
  }

  /** A life may fail only if it was fenced, or if its transaction has taken too long. */
  #judge(life: Life, error: Error): void {
    this.#lives.delete(life)
    if (life.isOver || life.isChallenged) return
    const isLost = error instanceof KafkaError && LOST.has(error.error)
    const isLate = this.#nodes.clock.mono() - life.begunAt >= TRANSACTION_MS
    if (!isLost || !(isLate || life.client.mayFenceItself))
      this.#fail(`${life.name} (${life.client.protocol}) could not ${life.action}: ${error.stack}`)
  }

  /** Does something that a fenced client cannot do. */
  async #act<T>(life: Life, what: string, action: () => Promise<T>): Promise<T> {
    const { isFenced } = life
    life.action = what
    const result = await action()
    if (isFenced) this.#fail(`${life.name} could still ${what} after the next life had begun`)
    return result
  }

  async #write(life: Life): Promise<void> {
    let offset = 0
    for (let number = 0; !this.#isStopped && !life.isOver; number++) {
      const transaction = this.#beginTransaction(life, number)
      const { records } = transaction
      for (let left = 1 + this.#random.below(4); left > 0; left--) {
        const partition = this.#random.below(this.#partitions)
        const values = Array.from(
          { length: 1 + this.#random.below(3) },
          (_, index) => `${transaction.name}/${records.length + index}`,
        )
        await this.#send(life, transaction, { topic: WRITTEN, partition }, values)
        if (this.#random.below(3) === 0) await this.#pause(PAUSE_MS)
      }
      if (this.#random.below(12) === 0) await this.#writeToDeleted(life, `gone-${transaction.name}`)
      if (this.#random.below(3) === 0) await this.#commitOffset(life, ++offset, transaction)
      if (this.#random.below(8) === 0) await this.#commitOffset(life, ++offset)
      await this.#end(life, transaction, this.#random.below(3) > 0)
      if (life.client.protocol === 'new' && this.#random.below(3) === 0) void this.#repeatEnd(life)
      await this.#pause(PAUSE_MS * this.#pace)
    }
  }

  #beginTransaction(
    { transactionalId, name }: Pick<Life, 'transactionalId' | 'name'>,
    number: number,
  ): SentTransaction {
    const transaction: SentTransaction = {
      transactionalId,
      name: `${name}.${number}`,
      records: [],
      outcome: 'aborted',
    }
    this.#history.sent.push(transaction)
    return transaction
  }

  async #send(
    life: Life,
    transaction: SentTransaction,
    place: TopicPartition,
    values: readonly string[],
  ): Promise<void> {
    if (transaction.records.length === 0) life.begunAt = this.#nodes.clock.mono()
    const name = placeOf(place.topic, place.partition)
    transaction.records.push(...values.map(value => ({ place: name, value })))
    const bytes = values.map(value => Buffer.from(value))
    await this.#act(life, 'write', () => life.client.send(place, bytes))
  }

  /** Commits an offset for the group of this life, with a transaction or without. */
  async #commitOffset(life: Life, offset: number, transaction?: SentTransaction): Promise<void> {
    const { name: groupId, client, connections } = life
    const commit: OffsetCommit = { groupId, offset, transaction, isAcknowledged: false }
    this.#history.commits.push(commit)
    const offsets = [{ topic: WRITTEN, partition: 0, offset }]
    if (!transaction) await commitOffsets(connections, groupId, offsets)
    else await this.#act(life, 'commit offsets', () => client.commitOffsets(groupId, offsets))
    commit.isAcknowledged = true
  }

  async #end(life: Life, transaction: SentTransaction, isCommit: boolean): Promise<void> {
    if (isCommit) transaction.outcome = 'unknown'
    await this.#act(life, 'end a transaction', () => life.client.end(isCommit))
    if (isCommit) transaction.outcome = 'committed'
  }

  /** Lets the request that has ended the last transaction arrive once more. */
  async #repeatEnd({ client, connections }: Life): Promise<void> {
    const repeat = client.lastEnd
    await this.#pause(4 * PAUSE_MS)
    await repeat(connections).catch(() => {})
  }

  async #copy(life: Life, partition: number): Promise<void> {
    const { connections } = life
    const committed = await fetchCommitted(connections, COPIERS)
    const from = committed.find(one => one.partition === partition)?.offset ?? 0
    const positions = [{ topic: SOURCE, partition, offset: from }]
    life.reader = new PartitionFetcher(connections, positions, { isolation: 'read-committed' })
    if (this.#isStopped) return
    for await (const { records, nextOffset } of life.reader.batches()) {
      for (let at = 0; at < records.length; at += COPIED_MAX) {
        if (life.isOver) return
        const part = records.slice(at, at + COPIED_MAX)
        const offset = records[at + COPIED_MAX]?.offset ?? nextOffset
        const transaction = this.#beginTransaction(life, part[0]!.offset)
        const values = part.map(record => `${transaction.name}/${textOf(record)}`)
        await this.#send(life, transaction, { topic: COPY, partition }, values)
        const offsets = [{ topic: SOURCE, partition, offset }]
        await this.#act(life, 'copy', () => life.client.commitOffsets(COPIERS, offsets))
        const isCommit = this.#random.below(6) > 0
        await this.#end(life, transaction, isCommit)
        if (!isCommit) return // the next life begins again at the committed offset
      }
    }
  }

  /** Writes to a topic that is deleted before the transaction ends. */
  async #writeToDeleted({ connections, client }: Life, topic: string): Promise<void> {
    const wanted = { name: topic, partitions: 1, replicationFactor: -1, configs: new Map<string, string>() }
    const created = await createTopics(connections, [wanted]).catch(() => [])
    if (created[0]?.error !== undefined || created.length === 0) return
    await client.send({ topic, partition: 0 }, [Buffer.from('gone')])
    await deleteTopics(connections, [topic]).catch(() => {})
  }

  /** Begins a transaction that no coordinator knows, as after a restore. Its leader must abort it. */
  async #leaveHanging(): Promise<void> {
    const random = this.#random.fork('hanging')
    if (random.below(2) === 0) return
    await pause(this.#nodes.clock, random.below(LIFE_MS))
    const partition = random.below(PARTITIONS)
    const value = 'hanging.0/0'
    const transaction = this.#beginTransaction({ transactionalId: 'hanging', name: 'hanging' }, 0)
    transaction.records.push({ place: placeOf(WRITTEN, partition), value })
    const producer = { producerId: INVENTED_ID, producerEpoch: 0, baseSequence: 0, isTransactional: true }
    for (const { broker } of this.#nodes.all) {
      const { replica, log } = broker?.context.cluster.partitions.find(WRITTEN, partition) ?? {}
      if (!replica?.isServing || !log?.isWritable) continue
      const batch = buildBatch([{ value, timestamp: this.#nodes.clock.wall() }], producer)
      const append = async () => replica.append(batch).flight.committed
      broker!.context.clock.soon(() => void append().catch(() => {})) // another fault may prevent it
    }
  }

  /** Adds a partition, of which some brokers hear later than the writers. */
  async #grow(): Promise<void> {
    const client = await this.#clients.connect('grower')
    await this.#pause(LIFE_MS)
    await growTopics(client, new Map([[WRITTEN, PARTITIONS + 1]])).catch(() => {})
    const [topic] = await client.refresh([WRITTEN])
    this.#partitions = topic?.partitions.length || PARTITIONS
  }

  /** Starts a consumer with isolation level read_committed. */
  async #follow(): Promise<PartitionFetcher> {
    const client = await this.#clients.connect('consumer of transactions')
    await this.#clients.find(client, WRITTEN)
    const { read } = this.#history
    const positions = Array.from({ length: PARTITIONS }, (_, partition) => {
      read.set(placeOf(WRITTEN, partition), [])
      return { topic: WRITTEN, partition, offset: 0 }
    })
    const reader = new PartitionFetcher(client, positions, { isolation: 'read-committed' })
    const follow = async () => {
      for await (const { partition, records } of reader.batches())
        for (const record of records)
          read.get(placeOf(WRITTEN, partition))!.push({ offset: record.offset, value: textOf(record) })
    }
    follow().catch(error => this.#fail(`consumer of transactions: ${error.stack}`))
    return reader
  }

  #pause(msMax: number): Promise<void> {
    return pause(this.#nodes.clock, this.#random.below(msMax))
  }
}
