/** Creates and fills the topics of the rows, and asks where their records are. The first node leads them. */

import { CreateTopics } from '../../src/protocol/messages/create-topics.ts'
import { ListOffsets } from '../../src/protocol/messages/list-offsets.ts'
import type { Api, Decoded, Encodable, Fields } from '../../src/protocol/schema.ts'
import { RawClient } from '../../test/support/clients/raw-client.ts'
import { until } from '../../test/support/harness/process.ts'
import type { Broker, Settings } from '../brokers.ts'
import { load } from '../load.ts'

export const LATEST = -1
export const EARLIEST_LOCAL = -4
export const LATEST_TIERED = -5

export const PATIENCE_MS = 300_000

/** Batches of 100 kB. */
export const batches = { records: 100, bytes: 1_000 }

export const tiered: Settings = { 'remote.storage.enable': 'true' }
/** Settings with which all records leave the disk, also those of the active segment. */
export const withoutTail: Settings = { ...tiered, 'local.retention.ms': '1000' }

export const connectTo = ({ nodes }: Broker) => RawClient.connect(nodes[0]!.place.port)

export async function ask<Request extends Fields, Response extends Fields>(
  broker: Broker,
  api: Api<Request, Response>,
  request: Encodable<Request>,
): Promise<Decoded<Response>> {
  const client = await connectTo(broker)
  return client.request(api, api.versions[1], request).finally(() => client.close())
}

export class Topic {
  readonly broker: Broker
  readonly name: string
  readonly partitions: number

  private constructor(broker: Broker, name: string, partitions: number) {
    this.broker = broker
    this.name = name
    this.partitions = partitions
  }

  /** Creates a topic with one replica. */
  static async create(broker: Broker, name: string, settings: Settings, partitions = 1): Promise<Topic> {
    const assignments = Array.from({ length: partitions }, (_, partitionIndex) => ({
      partitionIndex,
      brokerIds: [1],
    }))
    const configs = Object.entries(settings).map(([key, value]) => ({ name: key, value }))
    const topics = [{ name, numPartitions: -1, replicationFactor: -1, assignments, configs }]
    const { errorCode, errorMessage } = (await ask(broker, CreateTopics, { topics, timeoutMs: 60_000 }))
      .topics[0]!
    if (errorCode !== 0) throw new Error(`${name} was not created: ${errorMessage}`)
    await load('ready', broker, { topic: name, partitions, seconds: 60 })
    return new Topic(broker, name, partitions)
  }

  /** The options of the load generator that name this topic. */
  get shape() {
    return { topic: this.name, partitions: this.partitions }
  }

  async fill(bytes: number): Promise<void> {
    const limits = { 'bytes-max': Math.round(bytes), seconds: PATIENCE_MS / 1_000 }
    await load('produce', this.broker, { ...this.shape, ...batches, ...limits, connections: this.partitions })
  }

  /** Returns the sum of the offsets that ListOffsets finds in the partitions. */
  async offsetAt(timestamp: number): Promise<number> {
    const partitions = Array.from({ length: this.partitions }, (_, partitionIndex) => ({
      partitionIndex,
      timestamp,
    }))
    const request = { replicaId: -1, topics: [{ name: this.name, partitions }], timeoutMs: 30_000 }
    const found = (await ask(this.broker, ListOffsets, request)).topics[0]!.partitions
    const failed = found.find(({ errorCode }) => errorCode !== 0)
    if (failed) throw new Error(`ListOffsets responds with error ${failed.errorCode} for ${this.name}`)
    return found.reduce((sum, { offset }) => sum + offset, 0)
  }

  /** Waits until at most this many bytes are left on the leader's disk. */
  async whenTailIs(bytes: number): Promise<void> {
    const end = await this.offsetAt(LATEST)
    const isShort = async () => (end - (await this.offsetAt(EARLIEST_LOCAL))) * batches.bytes <= bytes
    await until(`${this.name} to leave the disk`, isShort, PATIENCE_MS, 200)
  }

  /** Reads all partitions from their start, as one consumer does. */
  consume() {
    return load('consume', this.broker, { ...this.shape, seconds: PATIENCE_MS / 1_000 })
  }
}
