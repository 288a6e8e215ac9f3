/**
 * Plays the members of a consumer group (KIP-848), each with a connection of its own. They send heartbeats as
 * the Java client does: after the interval that the broker names, but not within 100 ms, and at once to
 * acknowledge an assignment. They read no records, so their partitions are free as soon as they are told.
 */

import { errorName } from '../../src/protocol/errors.ts'
import { ConsumerGroupHeartbeat } from '../../src/protocol/messages/consumer-group-heartbeat.ts'
import type { EncodableRequestOf } from '../../src/protocol/schema.ts'
import { RawClient } from '../../test/support/clients/raw-client.ts'
import { sleep, until } from '../../test/support/harness/process.ts'
import type { Broker } from '../brokers.ts'

type Request = Partial<EncodableRequestOf<typeof ConsumerGroupHeartbeat>>

const BACKOFF_MS = 100
const PATIENCE_MS = 180_000

interface Member {
  readonly id: string
  readonly client: RawClient
  partitions: readonly number[]
}

export class HeartbeatGroup implements AsyncDisposable {
  static #groups = 0
  readonly #id = `heartbeats-${HeartbeatGroup.#groups++}`
  readonly #broker: Broker
  readonly #topic: string
  readonly #partitionCount: number
  readonly #members = new Set<Member>()
  readonly #owners = new Map<number, Member>()
  #joins = 0
  #failure: unknown
  /** The interval of the latest response. */
  intervalMs = 0

  constructor(broker: Broker, topic: string, partitionCount: number) {
    this.#broker = broker
    this.#topic = topic
    this.#partitionCount = partitionCount
  }

  /** Lets members join 1 ms apart. Returns the milliseconds from the first join to the balance. */
  async join(count: number): Promise<number> {
    const joining: Member[] = []
    while (joining.length < count) {
      const client = await RawClient.connect(this.#broker.nodes[0]!.place.port)
      joining.push({ id: `member-${this.#joins++}`, client, partitions: [] })
    }
    const began = performance.now()
    for (const [index, member] of joining.entries()) {
      if (performance.now() < began + index) await sleep(1)
      this.#members.add(member)
      this.#keepAlive(member).catch(error => {
        if (this.#members.has(member)) this.#failure ??= error
      })
    }
    return this.#balanced(began)
  }

  /** Lets the oldest member leave. Returns the milliseconds until the group is balanced. */
  async leave(): Promise<number> {
    const began = performance.now()
    await this.#remove([...this.#members][0]!)
    return this.#balanced(began)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#members].map(member => this.#remove(member)))
  }

  async #keepAlive(member: Member): Promise<void> {
    const subscribedTopicNames = [this.#topic]
    let request: Request = {
      memberEpoch: 0,
      rebalanceTimeoutMs: 300_000,
      subscribedTopicNames,
      topicPartitions: [],
    }
    while (this.#members.has(member)) {
      const { memberEpoch, assignment, heartbeatIntervalMs } = await this.#send(member, request)
      if (!this.#members.has(member)) return
      this.intervalMs = heartbeatIntervalMs
      request = { memberEpoch, topicPartitions: assignment?.topicPartitions ?? null }
      if (assignment) this.#own(member, assignment.topicPartitions[0]?.partitions ?? [])
      else await sleep(Math.max(heartbeatIntervalMs, BACKOFF_MS))
    }
  }

  async #send({ id, client }: Member, fields: Request) {
    const request = { groupId: this.#id, memberId: id, memberEpoch: 0, ...fields }
    const response = await client.request(ConsumerGroupHeartbeat, 1, request)
    if (response.errorCode !== 0) throw new Error(`a heartbeat got ${errorName(response.errorCode)}`)
    return response
  }

  #own(member: Member, partitions: readonly number[]): void {
    for (const partition of member.partitions) this.#owners.delete(partition)
    member.partitions = partitions
    for (const partition of partitions) {
      if (this.#owners.has(partition)) throw new Error(`partition ${partition} has two owners`)
      this.#owners.set(partition, member)
    }
  }

  async #remove(member: Member): Promise<void> {
    this.#members.delete(member)
    this.#own(member, [])
    await this.#send(member, { memberEpoch: -1 }).finally(() => member.client.close())
  }

  /** Waits until each partition has an owner, and no member has two more than another one. */
  async #balanced(began: number): Promise<number> {
    const isBalanced = () => {
      if (this.#failure) throw this.#failure
      if (this.#owners.size < this.#partitionCount) return false
      const counts = [...this.#members].map(({ partitions }) => partitions.length)
      return Math.max(...counts) - Math.min(...counts) <= 1
    }
    await until('a balanced group', isBalanced, PATIENCE_MS, 2)
    return performance.now() - began
  }
}
