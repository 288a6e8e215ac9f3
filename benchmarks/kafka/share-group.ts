/**
 * Plays the members of a share group (KIP-932) on one partition, each with a connection of its own. They
 * fetch as the Java client does, but open no batch and send no heartbeat, so that the broker has the larger
 * part of the work. An error or a second delivery makes the run void.
 */

import { errorName } from '../../src/protocol/errors.ts'
import {
  AlterShareGroupOffsets,
  FindCoordinator,
  ShareAcknowledge,
  ShareFetch,
} from '../../src/protocol/messages/index.ts'
import type { EncodableRequestOf } from '../../src/protocol/schema.ts'
import { RawClient } from '../../test/support/clients/raw-client.ts'
import { until } from '../../test/support/harness/process.ts'
import type { Broker } from '../brokers.ts'

export interface Range {
  readonly firstOffset: number
  readonly lastOffset: number
}

type Fetching = Partial<EncodableRequestOf<typeof ShareFetch>>

/**
 * The defaults of the Java client, except for its 50 MB. Apache Kafka walks through all batches within
 * `maxBytes`, so it is fastest if that is just enough for the records.
 */
const usual = { maxWaitMs: 500, minBytes: 1, maxBytes: 65_536, maxRecords: 500, batchSize: 500 }
const ACCEPT = [1]

export function requireNoError(errorCode: number): void {
  if (errorCode !== 0) throw new Error(`void: the broker answered ${errorName(errorCode)}`)
}

export class ShareMember {
  readonly client: RawClient
  readonly #names: { groupId: string; memberId: string }
  readonly #topicId: string
  #epoch = 0

  constructor(client: RawClient, groupId: string, memberId: string, topicId: string) {
    this.client = client
    this.#names = { groupId, memberId }
    this.#topicId = topicId
  }

  /** Accepts some records, and acquires others in the same request. */
  async fetch(accepted: readonly Range[], fields?: Fetching): Promise<readonly Range[]> {
    const request = { ...usual, forgottenTopicsData: [], ...this.#accepting(accepted), ...fields }
    const answer = await this.client.request(ShareFetch, 2, request)
    const {
      errorCode = 0,
      acknowledgeErrorCode = 0,
      acquiredRecords = [],
    } = answer.responses[0]?.partitions[0] ?? {}
    requireNoError(answer.errorCode || errorCode || acknowledgeErrorCode)
    if (acquiredRecords.some(({ deliveryCount }) => deliveryCount > 1))
      throw new Error('void: a record came twice')
    return acquiredRecords
  }

  async accept(ranges: readonly Range[]): Promise<void> {
    const answer = await this.client.request(ShareAcknowledge, 2, this.#accepting(ranges))
    requireNoError(answer.errorCode || answer.responses[0]!.partitions[0]!.errorCode)
  }

  #accepting(ranges: readonly Range[]) {
    const acknowledgementBatches = ranges.map(range => ({ ...range, acknowledgeTypes: ACCEPT }))
    const topics = [{ topicId: this.#topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }]
    return { ...this.#names, shareSessionEpoch: this.#epoch++, topics }
  }
}

let groups = 0

/** Creates a group that begins at `startOffset`, and returns its members with open sessions. */
export async function openShareGroup(broker: Broker, topicName: string, count: number, startOffset: number) {
  const groupId = `share-${groups++}`
  const clients = await Promise.all(
    Array.from({ length: count }, () => RawClient.connect(broker.nodes[0]!.place.port)),
  )
  const topics = [{ topicName, partitions: [{ partitionIndex: 0, startOffset }] }]
  const topicId = await until('the coordinators', async () => {
    await clients[0]!.request(FindCoordinator, 3, { key: groupId, keyType: 0 })
    const { errorCode, responses } = await clients[0]!.request(AlterShareGroupOffsets, 0, { groupId, topics })
    return errorCode === 0 && responses[0]!.partitions[0]!.errorCode === 0 && responses[0]!.topicId
  })
  const members = clients.map((client, index) => new ShareMember(client, groupId, `member-${index}`, topicId))
  for (const member of members) await member.fetch([], { maxWaitMs: 0, maxRecords: 0 })
  return {
    /** Repeats `step` for each member. Resolves with the first result that is not undefined. */
    run<T>(step: (member: ShareMember) => Promise<T | undefined>): Promise<T> {
      const repeat = async (member: ShareMember) => {
        for (;;) {
          const result = await step(member)
          if (result !== undefined) return result
        }
      }
      // The other members end with an error when their connections close.
      return Promise.race(members.map(repeat))
    },
    [Symbol.asyncDispose]: async () => void (await Promise.all(clients.map(client => client.close()))),
  }
}
