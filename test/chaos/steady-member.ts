/**
 * Runs a member of a consumer group, which reads its partitions and commits offsets. It records each commit
 * with its result, and each committed offset that it fetches.
 *
 * After an error, the member leaves the group and joins as a new member. Otherwise a delayed commit with an
 * unknown result could take effect after a later commit. The coordinator refuses it only if its member is no
 * longer in the group.
 */

import type { Address } from '../../src/base/network.ts'
import { GroupMembership } from '../../src/client/group-membership.ts'
import { fetchCommitted, type PartitionOffset } from '../../src/client/group-offsets.ts'
import type { KafkaClient } from '../../src/client/kafka-client.ts'
import { PartitionFetcher } from '../../src/client/partition-fetcher.ts'
import { type TopicPartition, topicPartitionKey } from '../../src/client/topic-partition.ts'
import { RotatingClient } from '../support/clients/rotating-client.ts'
import { sleep } from '../support/harness/process.ts'
import type { History, Outcome, Reading } from './history.ts'
import { entriesOf } from './steady-consumer.ts'

const commitEveryMs = 200
const pauseMs = 200
const sessionTimeoutMs = 6_000
/** Longer than a change of leader takes, so that the member rarely has to leave the group because of one. */
const answerMs = 5_000

export interface MemberOptions {
  readonly group: string
  readonly name: string
  readonly topic: string
  readonly history: History
}

export class SteadyMember {
  readonly group: string
  readonly #options: MemberOptions
  readonly #rotating: RotatingClient
  #member: GroupMembership | undefined
  #reader: PartitionFetcher | undefined
  #isStopping = false
  #running: Promise<void> | undefined
  #lastCommitMs = -Infinity

  constructor(addresses: readonly Address[], options: MemberOptions) {
    this.group = options.group
    this.#options = options
    this.#rotating = new RotatingClient(addresses, { first: 2, timeoutMs: answerMs })
  }

  /** The time of the last acknowledged commit. */
  get lastCommitMs(): number {
    return this.#lastCommitMs
  }

  start(): void {
    this.#running = this.#run()
  }

  async stop(): Promise<void> {
    this.#isStopping = true
    this.#reader?.stop()
    await this.#running
    this.#rotating.renew()
  }

  async #run(): Promise<void> {
    while (!this.#isStopping) {
      const { client } = this.#rotating
      await this.#takePart(client).catch(() => {})
      await this.#member?.leave().catch(() => {})
      this.#rotating.renew()
      await sleep(pauseMs)
    }
  }

  /** Joins the group, and joins it again after each rebalance. Throws the first error. */
  async #takePart(client: KafkaClient): Promise<void> {
    const { group, topic } = this.#options
    const rebalancing = () => this.#reader?.stop()
    const member = new GroupMembership(client, {
      group,
      topics: [topic],
      sessionTimeoutMs,
      rebalanceTimeoutMs: sessionTimeoutMs,
      rebalancing,
    })
    this.#member = member
    while (!this.#isStopping) {
      const assigned = await member.join()
      if (assigned.length === 0) await sleep(pauseMs)
      else await this.#readAndCommit(client, member, await this.#fetchOffsets(client, assigned))
    }
  }

  async #fetchOffsets(client: KafkaClient, assigned: readonly TopicPartition[]): Promise<PartitionOffset[]> {
    const { group } = this.#options
    const beganMs = performance.now()
    const committed = new Map(
      (await fetchCommitted(client, group)).map(place => [topicPartitionKey(place), place.offset] as const),
    )
    const positions = assigned.map(({ topic, partition }) => {
      return { topic, partition, offset: committed.get(topicPartitionKey({ topic, partition })) ?? 0 }
    })
    this.#record('fetch', positions, beganMs, 'acknowledged')
    return positions
  }

  /** Reads until the group rebalances, and commits a few times each second. */
  async #readAndCommit(
    client: KafkaClient,
    member: GroupMembership,
    positions: readonly PartitionOffset[],
  ): Promise<void> {
    const { history, name } = this.#options
    const readings = new Map<string, Reading>()
    for (const place of positions) {
      const reading = { reader: name, partition: topicPartitionKey(place), from: place.offset, entries: [] }
      readings.set(topicPartitionKey(place), reading)
      history.readings.push(reading)
    }
    const uncommitted = new Map<string, PartitionOffset>()
    let committedMs = performance.now()
    this.#reader = new PartitionFetcher(client, positions, { maxWaitMs: commitEveryMs })
    if (this.#isStopping) this.#reader.stop()
    for await (const batch of this.#reader.batches()) {
      readings.get(topicPartitionKey(batch))!.entries.push(...entriesOf(batch))
      const { topic, partition, nextOffset: offset } = batch
      uncommitted.set(topicPartitionKey(batch), { topic, partition, offset })
      if (performance.now() < committedMs + commitEveryMs) continue
      await this.#commit(member, [...uncommitted.values()])
      uncommitted.clear()
      committedMs = performance.now()
    }
    await this.#commit(member, [...uncommitted.values()])
  }

  async #commit(member: GroupMembership, offsets: readonly PartitionOffset[]): Promise<void> {
    const beganMs = performance.now()
    try {
      await member.commit(offsets)
    } catch (error) {
      this.#record('commit', offsets, beganMs, 'unknown')
      throw error
    }
    this.#record('commit', offsets, beganMs, 'acknowledged')
    this.#lastCommitMs = performance.now()
  }

  #record(
    action: 'commit' | 'fetch',
    offsets: readonly PartitionOffset[],
    beganMs: number,
    outcome: Outcome,
  ): void {
    const endedMs = performance.now()
    const { group } = this.#options
    for (const { offset, ...place } of offsets)
      this.#options.history.offsets.push({
        group,
        partition: topicPartitionKey(place),
        action,
        offset,
        outcome,
        beganMs,
        endedMs,
      })
  }
}
