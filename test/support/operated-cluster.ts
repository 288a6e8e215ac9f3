/**
 * Three brokers in virtual time, whose folders an operator handles. They have records in every kind of log:
 * the topic `t`, the metadata, the offsets of a group, and the key-value store.
 */
import { expect } from 'vitest'
import { commitOffsets, fetchCommitted } from '../../src/client/group-offsets.ts'
import type { LevelRange } from '../../src/cluster/metadata/feature-level.ts'
import { isReassigning } from '../../src/cluster/metadata/metadata.ts'
import type { BrokerSettings } from '../../src/embedded/settings.ts'
import { buildBatch } from '../../src/protocol/record.ts'
import { entriesOf } from '../simulation/replica-watch.ts'
import { loggedLines } from './logged-lines.ts'
import { SimulatedCluster } from './simulated-cluster.ts'

const SETTINGS = {
  'offsets.topic.num.partitions': 1,
  'offsets.topic.replication.factor': 3,
  'loggerhead.journal.bytes': 1 << 20,
}
const KEY = Buffer.from('rounds')

export class OperatedCluster {
  readonly cluster: SimulatedCluster
  /** The lines that brokers have logged since their first restart. */
  readonly lines: string[]
  /** The settings in which a broker differs from the others, from its next start on. */
  readonly ownSettings = new Map<number, BrokerSettings>()
  readonly #running = new Set([1, 2, 3])
  /** Number of times that `write` has written to every log. */
  #rounds = 0

  constructor(cluster: SimulatedCluster) {
    this.cluster = cluster
    const { lines, logger } = loggedLines()
    this.lines = lines
    cluster.logger = logger
  }

  /** Plays a story that begins after one call of `write`. */
  static play(
    story: (world: OperatedCluster) => Promise<void>,
    settings: BrokerSettings = {},
    levels?: LevelRange,
  ): Promise<void> {
    const played = async (cluster: SimulatedCluster) => {
      const world = new OperatedCluster(cluster)
      await cluster.createTopic('t', [[1, 2, 3]])
      await world.write()
      await world.whenWhole()
      await story(world)
    }
    return SimulatedCluster.play(played, { ...SETTINGS, ...settings }, 1, levels)
  }

  host(id: number) {
    return this.cluster.hosts.get(id)!
  }

  node(id: number) {
    return this.cluster.brokers.get(id)!.context.cluster
  }

  /** Returns the broker that leads the first partition of a topic, or −1. */
  leaderOf(topic: string): number {
    return this.cluster.leadersOf(topic, Math.min(...this.#running))[0]!
  }

  async stop(...ids: number[]): Promise<void> {
    for (const id of ids) {
      this.#running.delete(id)
      await this.cluster.brokers.get(id)!.close()
      this.host(id).kill()
    }
  }

  kill(...ids: number[]): void {
    for (const id of ids) {
      this.#running.delete(id)
      this.host(id).kill()
    }
  }

  /** Resolves when the brokers have joined their cluster. */
  async start(...ids: number[]): Promise<void> {
    const start = (id: number) => this.cluster.start(id, this.ownSettings.get(id))
    await Promise.all(ids.map(id => start(id).then(() => this.#running.add(id))))
  }

  /** Checks that a broker refuses to start, and what it says. */
  async expectRefusal(id: number, message: RegExp): Promise<void> {
    await expect(this.start(id)).rejects.toThrow(message)
    this.kill(id)
  }

  /** Waits until a broker has logged such a line. */
  whenLogged(line: RegExp): Promise<void> {
    return this.cluster.until(() => this.lines.some(one => line.test(one)))
  }

  /** Appends a record to the first partition of a topic, and waits until it is committed. */
  async append(topic: string, value: string): Promise<void> {
    await this.cluster.until(() => this.#running.has(this.leaderOf(topic)))
    const partition = this.node(this.leaderOf(topic)).partitions.require(topic, 0)
    await this.cluster.until(
      () => partition.replica.inSync.length * 2 > partition.replica.voters.members.length,
    )
    await (await partition.append(buildBatch([{ key: null, value, timestamp: 1 }]), null)).done
  }

  /** Returns the number of records in a broker's replica of the first partition of a topic. */
  async countOn(id: number, topic = 't'): Promise<number> {
    return (await entriesOf(this.node(id).partitions.require(topic, 0))).length
  }

  /** Writes to every log. */
  async write(): Promise<void> {
    const round = ++this.#rounds
    const asked = Math.min(...this.#running)
    await this.append('t', `round ${round}`)
    await this.cluster.until(() => this.#running.has(this.node(asked).controllerId))
    expect(await this.cluster.createTopic(`round-${round}`, [[1, 2, 3]], asked)).toMatchObject({
      errorCode: 0,
    })
    await this.append(`round-${round}`, 'one')
    // After a forced recovery, an offset at the end of the log is reported as the end of the jump.
    const commit = { topic: 't', partition: 0, offset: round, metadata: `round ${round}` }
    await commitOffsets(this.cluster.client, 'g', [commit])
    const store = await this.cluster.brokers.get(asked)!.context.store.open()
    await store.put({ key: KEY, value: Buffer.from(String(round)) })
  }

  /** Waits until all replicas vote and are in sync. */
  whenWhole(): Promise<void> {
    const isWhole = (id: number) => {
      const node = this.node(id)
      const { replica } = node.metadataLog
      const isFull = (
        { inSync, offline }: { inSync: readonly number[]; offline: readonly number[] },
        count: number,
      ) => inSync.length === count && offline.length === 0
      return (
        replica.voters.members.includes(replica.id) &&
        [...node.metadata.topics].every(topic =>
          topic.partitions.every(
            (image, index) =>
              !isReassigning(image) && isFull(node.leadershipOf(topic, index), image.voters.length),
          ),
        )
      )
    }
    return this.cluster.until(() => [1, 2, 3].every(isWhole))
  }

  /** Checks that every broker has everything that `write` has written. */
  async expectNothingLost(): Promise<void> {
    await this.whenWhole()
    await this.cluster.pause(500)
    const rounds = this.#rounds
    for (const id of [1, 2, 3]) {
      expect(await this.countOn(id)).toBe(rounds)
      for (let round = 1; round <= rounds; round++) expect(await this.countOn(id, `round-${round}`)).toBe(1)
      const store = await this.cluster.brokers.get(id)!.context.store.open()
      const { kvs } = await store.range({ key: KEY })
      expect(kvs?.map(({ value }) => String(value))).toEqual([String(rounds)])
    }
    expect(await fetchCommitted(this.cluster.client, 'g')).toMatchObject([{ metadata: `round ${rounds}` }])
  }
}

/**
 * Lets brokers 1 and 2 confirm records that 3 lacks. Then `forget` handles the folder of 2, which starts
 * together with 3. If the two elected a leader, the records would be gone. `prepare` runs before all that.
 */
export function forgetWhileAnotherLags(
  forget: (world: OperatedCluster) => unknown,
  { prepare, settings }: { prepare?: (world: OperatedCluster) => unknown; settings?: BrokerSettings } = {},
): Promise<void> {
  return OperatedCluster.play(async world => {
    await prepare?.(world)
    await world.stop(3)
    await world.write()
    await world.stop(2, 1)
    await forget(world)
    const started = world.start(2, 3)
    await world.cluster.pause(5_000)
    await Promise.all([started, world.start(1)])
    await world.expectNothingLost()
    await world.write()
    await world.expectNothingLost()
  }, settings)
}
