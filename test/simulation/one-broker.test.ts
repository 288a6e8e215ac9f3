/**
 * Runs a whole broker and its clients in a simulation. While clients write records and commit offsets, the
 * power fails, the process is killed or paused, or the network is cut. Then everything that was acknowledged
 * must be there.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { pause } from '../../src/base/clock.ts'
import { silentLogger } from '../../src/base/logger.ts'
import type { Random } from '../../src/base/random.ts'
import { startBroker } from '../../src/broker/broker.ts'
import { commitOffsets, fetchCommitted } from '../../src/client/group-offsets.ts'
import { KafkaClient } from '../../src/client/kafka-client.ts'
import { OffsetSpec, requireOffsets } from '../../src/client/offsets.ts'
import { PartitionFetcher } from '../../src/client/partition-fetcher.ts'
import { Producer } from '../../src/client/producer.ts'
import { createTopics } from '../../src/client/topics.ts'
import { brokerConfigOf } from '../../src/embedded/broker-options.ts'
import { casesByEffort } from '../support/harness/effort.ts'
import { forEachSeed } from '../support/harness/seeds.ts'
import { SimulatedHost, Simulation } from '../support/harness/simulation/simulation.ts'

const RUNS = casesByEffort({ quick: 1, ci: 20, long: 500 })
const TOPIC = 'events'
const PARTITIONS = [0, 1, 2].map(partition => ({ topic: TOPIC, partition }))
const ADDRESS = { host: 'broker', port: 9092 }
/** With small files, a short run reaches the moments at which files are exchanged. */
const SMALL_FILES = {
  'log.roll.ms': 200,
  'loggerhead.journal.bytes': 1 << 20,
  'loggerhead.offsets.memory.bytes': 1 << 20,
}

/** One run, with the records and offsets that the broker has acknowledged. */
class Run {
  readonly simulation: Simulation
  readonly acknowledged: string[] = []
  committed = 0
  readonly #random: Random
  readonly #broker: SimulatedHost
  readonly #client: KafkaClient

  constructor(seed: number) {
    this.simulation = new Simulation(seed)
    this.#random = this.simulation.random.fork('story')
    this.#broker = new SimulatedHost(this.simulation, ADDRESS.host)
    const world = new SimulatedHost(this.simulation, 'client').boot()
    this.#client = new KafkaClient({ bootstrap: [ADDRESS], world })
  }

  async play(): Promise<void> {
    await this.#start()
    const topic = { name: TOPIC, partitions: PARTITIONS.length, replicationFactor: 1, configs: new Map() }
    await createTopics(this.#client, [topic])
    await this.#client.requireTopic(TOPIC)
    await Promise.all([this.#write('a'), this.#write('b'), this.#commit(), this.#disturb()])
    await this.#check()
  }

  async #start(): Promise<void> {
    const config = brokerConfigOf({ ...ADDRESS, dataDir: '/data', config: SMALL_FILES })
    await startBroker({ ...this.#broker.boot(), config, logger: silentLogger })
  }

  async #disturb(): Promise<void> {
    for (let faults = 0; faults < 5; faults++) {
      await this.#pause(500)
      await this.#causeFault()
    }
  }

  async #causeFault(): Promise<void> {
    const { network } = this.simulation
    const { clock } = this.#broker
    switch (this.#random.below(5)) {
      case 0:
        clock.pause()
        await this.#pause(2_000)
        return clock.resume()
      case 1:
        network.cut(ADDRESS.host, 'client', { oneWay: this.#random.below(2) === 0 })
        await this.#pause(2_000)
        return network.heal()
      case 2:
        this.#broker.kill()
        return this.#start()
      case 3:
        // The power also fails during the start that follows.
        this.#broker.cutPower()
        void this.#start()
        await this.#pause(100)
    }
    this.#broker.cutPower()
    await this.#start()
  }

  async #write(name: string): Promise<void> {
    const producer = new Producer(this.#client, {
      compression: this.#random.below(2) === 0 ? 'none' : 'gzip',
      delivered: ({ records }) => this.acknowledged.push(...records.map(({ value }) => String(value))),
    })
    for (let i = 0; i < 200; i++) {
      const value = Buffer.from(`${name}${i}`)
      await producer.send(TOPIC, { key: null, value, headers: [], timestamp: this.#client.clock.wall() })
      await this.#pause(10)
    }
    await producer.flush()
  }

  async #commit(): Promise<void> {
    for (let offset = 1; offset <= 50; offset++) {
      await commitOffsets(this.#client, 'group', [{ ...PARTITIONS[0]!, offset }])
      this.committed = offset
      await this.#pause(20)
    }
  }

  async #check(): Promise<void> {
    const ends = await requireOffsets(this.#client, PARTITIONS, OffsetSpec.END)
    const positions = PARTITIONS.map((partition, i) => ({ ...partition, offset: 0, endOffset: ends[i]! }))
    const found: string[] = []
    for await (const { records } of new PartitionFetcher(this.#client, positions).batches())
      found.push(...records.map(({ value }) => String(value)))
    expect(found.toSorted()).toEqual(this.acknowledged.toSorted())
    expect(await fetchCommitted(this.#client, 'group')).toEqual([
      { ...PARTITIONS[0], offset: this.committed },
    ])
  }

  #pause(msMax: number): Promise<void> {
    return pause(this.#client.clock, this.#random.below(msMax))
  }
}

async function play(seed: number): Promise<Run> {
  const run = new Run(seed)
  await run.simulation.schedule.finish(run.play())
  return run
}

test('a broker keeps everything that it has acknowledged whatever happens to it', () =>
  forEachSeed(RUNS, async seed => expect((await play(seed)).acknowledged.length).toBe(400)))

test('the seed determines everything that happens', async () => {
  const traceOf = async (seed: number) => (await play(seed)).simulation.schedule.traceHash
  const trace = await traceOf(1)
  expect(await traceOf(1)).toBe(trace)
  expect(await traceOf(2)).not.toBe(trace)
})
