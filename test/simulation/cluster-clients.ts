/**
 * Gives each client of a simulated cluster a machine of its own. Also plays the administrators, who create,
 * delete and move topics while the brokers fail.
 */

import { pause } from '../../src/base/clock.ts'
import type { Random } from '../../src/base/random.ts'
import { KafkaClient } from '../../src/client/kafka-client.ts'
import { OffsetSpec, requireOffsets } from '../../src/client/offsets.ts'
import { PartitionFetcher } from '../../src/client/partition-fetcher.ts'
import { Producer } from '../../src/client/producer.ts'
import { createTopics, deleteTopics, growTopics } from '../../src/client/topics.ts'
import { PLANNER_CLIENT_ID } from '../../src/cluster/balance/plan.ts'
import { SimulatedHost, type Simulation } from '../support/harness/simulation/simulation.ts'
import { PARTITIONS, RECORD_TOPICS } from '../workloads/records/workload.ts'
import { atPace, partitionsOf, waitForTopic } from '../workloads/topics.ts'
import { addressOf, type ClusterNodes } from './cluster-nodes.ts'
import { FOUNDERS } from './fault-plan.ts'
import { movePartitions } from './mover.ts'

/** Time in which a client must succeed. It is longer than all faults together. */
const PATIENCE_MS = 60_000

export class ClusterClients {
  readonly #simulation: Simulation
  readonly random: Random
  readonly #brokers: number
  readonly #pace: number
  readonly #fail: (text: string) => void
  /** The machines of the clients that run. */
  readonly #hosts = new Map<KafkaClient, SimulatedHost>()
  #clients = 0
  #isStopped = false
  #uses = 0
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
    this.random = simulation.random.fork('clients')
    this.#brokers = brokers
    this.#fail = fail
    this.#forMoves = this.random.fork('moves')
    this.movesPartitions = this.#forMoves.below(3) === 0
  }

  get counts() {
    return { 'short-lived topics': this.#uses }
  }

  async createTopics(wanted = RECORD_TOPICS): Promise<void> {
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

  stop(): void {
    this.#isStopped = true
  }

  /** Returns the connections of a new client, on a machine of its own. */
  async connect(name: string, clientId = 'loggerhead'): Promise<KafkaClient> {
    const host = new SimulatedHost(this.#simulation, `client ${name} ${++this.#clients}`)
    const world = host.boot()
    const ids = FOUNDERS.slice(0, this.#brokers)
    const first = this.random.below(ids.length)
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
    await pause(client.clock, this.random.below(msMax))
  }

  find(client: KafkaClient, topic: string): Promise<void> {
    return waitForTopic(client, topic, this.random)
  }

  /** Compares the short-lived topics of each broker with what the clients have seen. */
  checkTopics(nodes: ClusterNodes): void {
    for (const { broker, id } of nodes.all) {
      const { metadata } = broker!.context.cluster
      for (const [name, exists] of this.#topics) {
        if (exists === undefined || (metadata.findTopic(name) !== undefined) === exists) continue
        this.#fail(`topic ${name} ${exists ? 'is missing' : 'still exists'} on node ${id}`)
      }
    }
  }

  /** Creates a topic, uses it and deletes it, again and again. */
  async changeTopics(name: string): Promise<void> {
    while (!this.#isStopped) {
      const client = await this.connect(`admin ${name}`)
      try {
        const isNew = await this.#create(client, name)
        if (isNew && this.random.below(2) === 0) await this.#use(client, name)
        if (this.random.below(3) === 0) await growTopics(client, new Map([[name, PARTITIONS + 1]]))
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
}
