/**
 * The clients of a simulated cluster. They write, read, commit offsets, and create and delete topics, while
 * the brokers fail. Each notes what it has seen, and complains about what may never happen.
 */
import { pause } from '../../src/base/clock.ts'
import type { Random } from '../../src/base/random.ts'
import { commitOffsets, fetchCommitted } from '../../src/client/group-offsets.ts'
import { KafkaClient } from '../../src/client/kafka-client.ts'
import { findOffsets, OffsetSpec, requireOffsets } from '../../src/client/offsets.ts'
import { PartitionFetcher } from '../../src/client/partition-fetcher.ts'
import { Producer } from '../../src/client/producer.ts'
import { createTopics, deleteTopics, growTopics, trimPartitions } from '../../src/client/topics.ts'
import { PLANNER_CLIENT_ID } from '../../src/cluster/balance/plan.ts'
import { committedRecordsOf } from '../support/checkers/replica-contents.ts'
import { SimulatedHost, type Simulation } from '../support/harness/simulation/simulation.ts'
import type { RestoreCheck } from '../workloads/environment.ts'
import { atPace, partitionsOf, readAll } from '../workloads/topics.ts'
import { addressOf, type ClusterNodes, nameOf } from './cluster-nodes.ts'
import { FOUNDERS } from './fault-plan.ts'
import { contentOf, History, keyOfValue, textOf } from './history.ts'
import { movePartitions } from './mover.ts'

/** The topics that exist during the whole run, with their settings. */
export const TOPICS: ReadonlyMap<string, Readonly<Record<string, string>>> = new Map<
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
/** Time in which a client must succeed. It is longer than all faults together. */
const PATIENCE_MS = 60_000
const GROUP = 'group'
/** With these headers, a batch is so large that it is not written to the journal, but to its segment. */
const LARGE = [{ key: 'padding', value: Buffer.alloc(140_000, 'large') }]

export class ClusterClients {
  readonly history: History
  readonly #simulation: Simulation
  readonly #random: Random
  readonly #brokers: number
  readonly #pace: number
  readonly #fail: (text: string) => void
  /** The machines of the clients that run. */
  readonly #hosts = new Map<KafkaClient, SimulatedHost>()
  #clients = 0
  #isStopped = false
  #uses = 0
  /** Highest offset of the group whose commit was acknowledged, and the highest that was sent. */
  #committed = 0
  #committing = 0
  readonly #forMoves: Random
  /** Whether partitions move between the nodes; see `mover`. */
  readonly movesPartitions: boolean
  /** The topics whose partitions move, with the numbers of these. */
  readonly moved = new Map(['kept', 'compacted', '__consumer_offsets'].map(topic => [topic, PARTITIONS]))
  /** Names of the short-lived topics: whether they exist, or undefined if nobody knows. */
  readonly #topics = new Map<string, boolean | undefined>()

  constructor(simulation: Simulation, brokers: number, fail: (text: string) => void, pace = 1) {
    this.#pace = pace
    this.#simulation = simulation
    this.#random = simulation.random.fork('clients')
    this.#brokers = brokers
    this.history = new History(fail)
    this.#fail = fail
    this.#forMoves = this.#random.fork('moves')
    this.movesPartitions = this.#forMoves.below(3) === 0
  }

  get counts() {
    return {
      acknowledged: this.history.acknowledged,
      commits: this.#committed,
      'short-lived topics': this.#uses,
    }
  }

  async createTopics(wanted = TOPICS): Promise<void> {
    const client = await this.connect('creator')
    const topics = [...wanted].map(([name, configs]) => ({
      name,
      partitions: PARTITIONS,
      replicationFactor: -1,
      configs: new Map(Object.entries(atPace(configs, this.#pace))),
    }))
    for (;;) {
      try {
        const created = await createTopics(client, topics)
        if (created.every(({ error }) => !error || error.error === 'TOPIC_ALREADY_EXISTS')) return
      } catch {
        // A broker has ended before it has answered.
      }
      await this.#pause(client, 300)
    }
  }

  /** Runs all clients until `stop`. Resolves when all of them have got their last answer. */
  async run(): Promise<void> {
    const topics = [...TOPICS.keys()]
    const readers = topics.map(topic => this.#read(topic))
    await Promise.all([
      ...topics.flatMap(topic => [this.#write(topic, 'a'), this.#write(topic, 'b')]),
      this.#commit(),
      this.#changeTopics('x'),
      this.#changeTopics('y'),
      this.#trim(),
      this.move(),
    ])
    for (const reader of await Promise.all(readers)) reader.stop()
  }

  stop(): void {
    this.#isStopped = true
  }

  atBackup(): RestoreCheck {
    const promised = partitionsOf('kept', PARTITIONS).flatMap(({ topic, partition }) =>
      this.history.of(topic, partition).acknowledged.map(entry => ({ ...entry, partition })),
    )
    return async () => {
      const records = await readAll(await this.connect('restored records'), 'kept', PARTITIONS)
      const found = new Map(records.map(one => [`${one.partition} ${one.offset}`, textOf(one)]))
      const lost = promised.find(
        ({ partition, offset, value }) => found.get(`${partition} ${offset}`) !== value,
      )
      if (lost) this.#fail(`the backup lacks ${lost.value} at ${lost.offset} of kept-${lost.partition}`)
    }
  }

  /** Returns the connections of a new client, on a machine of its own. */
  async connect(name: string, clientId = 'loggerhead'): Promise<KafkaClient> {
    const host = new SimulatedHost(this.#simulation, `client ${name} ${++this.#clients}`)
    const world = host.boot()
    const ids = FOUNDERS.slice(0, this.#brokers)
    const first = this.#random.below(ids.length)
    const bootstrap = ids.map((_, index) => addressOf(ids[(first + index) % ids.length]!))
    for (;;) {
      const client = new KafkaClient({ bootstrap, world, clientId, timeoutMs: PATIENCE_MS })
      try {
        await client.refresh([])
        this.#hosts.set(client, host)
        return client
      } catch {
        // A client gives up at once if it has never reached a broker, and perhaps all of them are down.
        await this.#pause(client, 200)
      }
    }
  }

  /** Ends the process of a client, without a word to the brokers. */
  end(client: KafkaClient): void {
    this.#hosts.get(client)?.kill()
    this.#hosts.delete(client)
  }

  /** Ends the processes of all clients. */
  endAll(): void {
    for (const client of [...this.#hosts.keys()]) this.end(client)
  }

  async #pause(client: KafkaClient, msMax: number): Promise<void> {
    await pause(client.clock, this.#random.below(msMax))
  }

  /** Waits until a topic is known. A node that was away learns of it a little later. */
  async find(client: KafkaClient, topic: string): Promise<void> {
    for (;;) {
      try {
        await client.requireTopic(topic)
        return
      } catch {
        await this.#pause(client, 200)
      }
    }
  }

  async #write(topic: string, name: string): Promise<void> {
    const client = await this.connect(`writer ${topic} ${name}`)
    await this.find(client, topic)
    const producer = new Producer(client, {
      compression: name === 'a' ? 'none' : 'gzip',
      delivered: ({ partition, baseOffset, records }) =>
        this.history.of(topic, partition).acknowledge(baseOffset, records.map(textOf)),
    })
    try {
      for (let number = 0; !this.#isStopped; number++) {
        const partition = this.#random.below(PARTITIONS)
        const value = `${name}/${number}`
        this.history.of(topic, partition).sent.add(value)
        const content = contentOf(value, topic === 'compacted')
        const headers = this.#random.below(40) === 0 ? [...content.headers, ...LARGE] : content.headers
        const record = { ...content, headers, key: Buffer.from(keyOfValue(value)), partition }
        await producer.send(topic, { ...record, timestamp: client.clock.wall() })
        // Records that are sent in one turn are in one batch.
        if (this.#random.below(3) > 0) continue
        await this.#pause(client, 300 * this.#pace)
        if (this.#random.below(8) === 0) await this.#checkEnd(client, topic, partition)
      }
      await producer.flush()
    } catch (error) {
      this.#fail(`writer ${name} of ${topic}: ${(error as Error).stack}`)
    }
  }

  /** The end of a partition is at least what anybody has seen before. */
  async #checkEnd(client: KafkaClient, topic: string, partition: number): Promise<void> {
    const { end: known } = this.history.of(topic, partition)
    const [end] = await findOffsets(client, [{ topic, partition, timestamp: OffsetSpec.END }])
    if (typeof end !== 'number') this.#fail(`the end of ${topic}-${partition} is unknown: ${end}`)
    else if (end < known)
      this.#fail(`${topic}-${partition} ends at ${end}, although ${known} was seen before`)
  }

  async #read(topic: string): Promise<PartitionFetcher> {
    const client = await this.connect(`reader ${topic}`)
    await this.find(client, topic)
    const positions = Array.from({ length: PARTITIONS }, (_, partition) => ({ topic, partition, offset: 0 }))
    // Most readers are in the rack of a broker. They read from it, as long as it has a replica in sync.
    const rackId = ['', ...FOUNDERS.map(nameOf)][this.#random.below(FOUNDERS.length + 1)]!
    const reader = new PartitionFetcher(client, positions, { rackId })
    const next = positions.map(({ offset }) => offset)
    const follow = async () => {
      for await (const { partition, records } of reader.batches()) {
        for (const record of records) {
          const { offset } = record
          this.history.of(topic, partition).see({ offset, value: textOf(record) }, 'was read')
          const expected = next[partition]!
          if (topic === 'kept' ? offset !== expected : offset < expected)
            this.#fail(`a reader got ${offset} of ${topic}-${partition}, and not ${expected}`)
          next[partition] = offset + 1
        }
      }
    }
    follow().catch(error => this.#fail(`reader of ${topic}: ${error.stack}`))
    return reader
  }

  async #commit(): Promise<void> {
    const client = await this.connect('committer')
    const other = await this.connect('group')
    const place = { topic: 'kept', partition: 0 }
    await this.find(client, place.topic)
    try {
      for (let offset = 1; !this.#isStopped; offset++) {
        this.#committing = offset
        await commitOffsets(client, GROUP, [{ ...place, offset }])
        this.#committed = offset
        await this.#pause(client, 150 * this.#pace)
        if (this.#random.below(4) === 0) await this.#checkCommitted(other)
      }
    } catch (error) {
      this.#fail(`committer: ${(error as Error).stack}`)
    }
  }

  /** Compares the logs and the topics of each broker with what the clients have seen. */
  async check(nodes: ClusterNodes): Promise<void> {
    for (const { broker, id } of nodes.all) {
      const { partitions, metadata } = broker!.context.cluster
      for (const topic of TOPICS.keys()) {
        for (const partition of partitions.ofTopic(topic)) {
          const { index } = partition
          const log = (await committedRecordsOf(partition)).map(record => ({
            offset: record.offset,
            value: textOf(record),
          }))
          const start = partition.logStartOffset // retention may have moved it during the read
          const history = this.history.of(topic, index)
          if (start > 0 && topic !== 'deleted') this.#fail(`${topic}-${index} begins at ${start}`)
          if (start < history.deletedBelow) this.#fail(`deleted records of ${topic}-${index} are back`)
          history.check(log, start, topic === 'compacted')
        }
      }
      for (const [name, exists] of this.#topics) {
        if (exists === undefined || (metadata.findTopic(name) !== undefined) === exists) continue
        this.#fail(`topic ${name} ${exists ? 'is missing' : 'still exists'} on node ${id}`)
      }
    }
    await this.#checkCommitted(await this.connect('group'))
  }

  /** The committed offset never goes back. */
  async #checkCommitted(client: KafkaClient): Promise<void> {
    const committed = this.#committed
    const [found] = await fetchCommitted(client, GROUP)
    const offset = found?.offset ?? 0
    if (offset < committed || offset > this.#committing)
      this.#fail(`the group has committed ${offset}, but ${committed} was acknowledged`)
  }

  /** Creates a topic, uses it and deletes it, again and again. */
  async #changeTopics(name: string): Promise<void> {
    while (!this.#isStopped) {
      const client = await this.connect(`admin ${name}`)
      try {
        const isNew = await this.#create(client, name)
        if (isNew && this.#random.below(2) === 0) await this.#use(client, name)
        if (this.#random.below(3) === 0) await growTopics(client, new Map([[name, PARTITIONS + 1]]))
        await this.#pause(client, 1_000 * this.#pace)
        if (this.#isStopped) return
        await this.#delete(client, name)
        await this.#pause(client, 300 * this.#pace)
      } catch (error) {
        // The answer was lost, or there was none in time.
        this.#simulation.note(`topic ${name}: ${(error as Error).message}`)
        this.#topics.set(name, undefined)
        await this.#pause(client, 300)
      }
      await client.close()
    }
  }

  async #create(client: KafkaClient, name: string): Promise<boolean> {
    const configs = new Map<string, string>()
    const known = this.#topics.get(name)
    this.#topics.set(name, undefined)
    const [created] = await createTopics(client, [
      { name, partitions: PARTITIONS, replicationFactor: 3, configs },
    ])
    const { error } = created!
    if (error && error.error !== 'TOPIC_ALREADY_EXISTS') throw error
    if (error && known === false) this.#fail(`topic ${name} was deleted, and exists again`)
    this.#topics.set(name, true)
    return !error
  }

  /** Writes to a new topic, and reads it. It must not have the records of a deleted topic with its name. */
  async #use(client: KafkaClient, topic: string): Promise<void> {
    await client.requireTopic(topic)
    const use = ++this.#uses
    const sent = Array.from({ length: 5 }, (_, index) => `${topic}${use}/${index}`)
    const producer = new Producer(client)
    for (const value of sent) {
      const timestamp = client.clock.wall()
      await producer.send(topic, { key: null, value: Buffer.from(value), headers: [], timestamp })
      await this.#pause(client, 200)
    }
    await producer.flush()
    const partitions = Array.from({ length: PARTITIONS }, (_, partition) => ({ topic, partition }))
    const ends = await requireOffsets(client, partitions, OffsetSpec.END)
    const positions = partitions.map((one, index) => ({ ...one, offset: 0, endOffset: ends[index]! }))
    const found: string[] = []
    for await (const { records } of new PartitionFetcher(client, positions).batches())
      found.push(...records.map(({ value }) => String(value)))
    if (found.sort().join() !== sent.sort().join())
      this.#fail(`topic ${topic} has ${found.join()}, and not ${sent.join()}`)
  }

  async #delete(client: KafkaClient, name: string): Promise<void> {
    const known = this.#topics.get(name)
    this.#topics.set(name, undefined)
    const [deleted] = await deleteTopics(client, [name])
    const { error } = deleted!
    if (error && error.error !== 'UNKNOWN_TOPIC_OR_PARTITION') throw error
    if (error && known) this.#fail(`topic ${name} was created, and does not exist`)
    this.#topics.set(name, false)
  }

  /** Moves partitions until `stop`, in some runs. */
  async move(): Promise<void> {
    if (!this.movesPartitions) return
    const partitions = [...this.moved].flatMap(([topic, count]) => partitionsOf(topic, count))
    const note = (text: string) => this.#simulation.note(text)
    const options = { random: this.#forMoves, brokers: this.#brokers, partitions, note }
    // The balancer moves the partitions further, unless they count as placed by a person.
    const clientId = this.#forMoves.below(4) === 0 ? undefined : PLANNER_CLIENT_ID
    await movePartitions(await this.connect('mover', clientId), () => this.#isStopped, options)
  }

  /** Deletes old records now and then. */
  async #trim(): Promise<void> {
    const client = await this.connect('trimmer')
    const topic = 'deleted'
    while (!this.#isStopped) {
      await this.#pause(client, 2_000)
      const partition = this.#random.below(PARTITIONS)
      const offset = this.#random.below(this.history.of(topic, partition).end + 1)
      const [start] = await trimPartitions(client, [{ topic, partition, offset }])
      if (typeof start !== 'number') this.#simulation.note(`records were not deleted: ${start}`)
      else if (start < offset) this.#fail(`${topic}-${partition} begins at ${start}, not at ${offset}`)
      else
        this.history.of(topic, partition).deletedBelow = Math.max(
          offset,
          this.history.of(topic, partition).deletedBelow,
        )
    }
  }
}
