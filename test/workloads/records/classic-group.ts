/**
 * Members of a classic consumer group. They join, share some partitions, commit offsets, and join again when
 * the group rebalances. Now and then, a late commit of an earlier generation arrives. It must be refused.
 *
 * After an error, a member joins as a new one. Otherwise a delayed commit with an unknown outcome could take
 * effect after a later commit.
 */

import { pause } from '../../../src/base/clock.ts'
import type { Random } from '../../../src/base/random.ts'
import { GroupMembership } from '../../../src/client/group-membership.ts'
import {
  type Committer,
  commitOffsets,
  fetchCommitted,
  type PartitionOffset,
} from '../../../src/client/group-offsets.ts'
import type { KafkaClient } from '../../../src/client/kafka-client.ts'
import { type TopicPartition, topicPartitionKey } from '../../../src/client/topic-partition.ts'
import { KafkaError } from '../../../src/protocol/errors.ts'
import type { RestoreCheck, WorkloadEnvironment } from '../environment.ts'
import type { RecordChecker } from './checker.ts'
import { CheckedConsumer } from './consumer.ts'
import type { GroupChecker } from './group-checker.ts'
import { restoredGroupCheck } from './restored-group.ts'

export interface ClassicGroupOptions {
  readonly group: string
  /** All partitions of the topics to which the members subscribe. */
  readonly partitions: readonly TopicPartition[]
  readonly members: readonly string[]
  readonly sessionTimeoutMs: number
  readonly rebalanceTimeoutMs: number
  /** Makes members come and go. Some lives end with LeaveGroup, others without a word, as after a kill. */
  readonly lifeMsMax?: number
  /** Whether the members commit what they have read. Otherwise they only count their offsets up. */
  readonly reads?: boolean
  /** Judges an error that has ended the life of a member. */
  readonly onError: (error: Error) => void
}

const PAUSE_MS = 600
/** A commit may have to wait behind a fetch on the same connection. */
const FETCH_WAIT_MS = 200

/** The answers to a commit of a member that must join again. */
const REFUSED = new Set(['UNKNOWN_MEMBER_ID', 'ILLEGAL_GENERATION', 'REBALANCE_IN_PROGRESS'])

/** The partitions of a member in a generation, and how far it has got. */
interface Share {
  readonly committer: Committer
  readonly partitions: readonly TopicPartition[]
  /** The offsets that it has committed last. Undefined before it has read those of its predecessors. */
  offsets: readonly PartitionOffset[] | undefined
  consumer?: CheckedConsumer
  readError?: Error
}

export class ClassicGroup {
  readonly checker: GroupChecker
  /** The time in which a rebalance must end while a majority of the brokers lives. */
  readonly settleMs: number
  readonly #environment: WorkloadEnvironment
  readonly #records: RecordChecker
  readonly #options: ClassicGroupOptions
  readonly #random: Random
  /** The shares of the members that are not joining at the moment, by name. */
  readonly #shares = new Map<string, Share>()
  /** The member that has joined last. Its commits come too late as soon as the next generation begins. */
  #late: Committer | undefined
  #isSettling = false
  #isStopped = false

  constructor(environment: WorkloadEnvironment, records: RecordChecker, options: ClassicGroupOptions) {
    this.checker = records.addGroup(options.group)
    this.settleMs = options.rebalanceTimeoutMs + 10_000
    this.#environment = environment
    this.#records = records
    this.#options = options
    this.#random = environment.random
  }

  get counts() {
    return { commits: this.checker.commits }
  }

  /** Runs all members until `stop`. */
  async run(): Promise<void> {
    await Promise.all(this.#options.members.map(name => this.#live(name)))
  }

  /** From now on, all members stay in the group. */
  settle(): void {
    this.#isSettling = true
  }

  stop(): void {
    this.#isStopped = true
  }

  /** Returns why the members do not share all partitions yet, or undefined if they do. */
  findUnsettled(): string | undefined {
    const { members, partitions } = this.#options
    const shares = members.map(name => this.#shares.get(name))
    if (shares.includes(undefined)) return `member ${members[shares.indexOf(undefined)]} is still joining`
    const generations = new Set(shares.map(share => share!.committer.generationId))
    if (generations.size > 1) return `the members are in the generations ${[...generations]}`
    const assigned = new Set(shares.flatMap(share => share!.partitions.map(topicPartitionKey)))
    return assigned.size === partitions.length ? undefined : `only ${[...assigned]} are assigned`
  }

  /** Checks the committed offsets. */
  async check(): Promise<void> {
    await this.#fetch(await this.#environment.connect('group of members'))
  }

  atBackup(): RestoreCheck {
    return restoredGroupCheck(this.#environment, this.#options.group, this.checker)
  }

  async #live(name: string): Promise<void> {
    const { group, partitions, sessionTimeoutMs, rebalanceTimeoutMs, lifeMsMax, onError } = this.#options
    const topics = [...new Set(partitions.map(({ topic }) => topic))]
    const rebalancing = () => this.#revoke(name)
    const options = { group, topics, sessionTimeoutMs, rebalanceTimeoutMs, rebalancing }
    while (!this.#isStopped) {
      const client = await this.#environment.connect(`member ${name}`)
      const member = new GroupMembership(client, options)
      await this.#takePart(name, client, member).catch(onError)
      this.#revoke(name)
      if (!lifeMsMax) {
        await member.leave().catch(onError)
        await pause(client.clock, this.#random.below(PAUSE_MS))
      }
      this.#environment.end(client)
    }
  }

  async #takePart(name: string, client: KafkaClient, member: GroupMembership): Promise<void> {
    const { lifeMsMax } = this.#options
    const end = lifeMsMax ? client.clock.mono() + this.#random.below(lifeMsMax) : Infinity
    while (!this.#isStopped && (this.#isSettling || client.clock.mono() < end)) {
      if (!this.#shares.has(name)) await this.#join(name, client, member)
      await pause(client.clock, this.#random.below(PAUSE_MS))
      const share = this.#shares.get(name)
      if (share && !(await this.#goOn(name, client, share))) this.#revoke(name)
    }
    this.#revoke(name)
    if (lifeMsMax && this.#random.below(2) === 0) await member.leave()
  }

  #revoke(name: string): void {
    this.#shares.get(name)?.consumer?.stop()
    this.#shares.delete(name)
  }

  async #join(name: string, client: KafkaClient, member: GroupMembership): Promise<void> {
    const partitions = await member.join()
    const { committer } = member
    this.checker.assign(committer, partitions)
    this.#shares.set(name, { committer, partitions, offsets: undefined })
    const late = this.#late
    this.#late = committer
    if (late && late.generationId < committer.generationId)
      await this.#commit(client, late, [{ ...this.#options.partitions[0]!, offset: 0 }])
  }

  /** Commits the next offsets of a member. Returns false if it must join again. */
  async #goOn(name: string, client: KafkaClient, share: Share): Promise<boolean> {
    if (share.readError) throw share.readError
    if (share.partitions.length === 0) return true
    const last = share.offsets ?? (await this.#fetch(client))
    const known = new Map(last.map(place => [topicPartitionKey(place), place.offset]))
    const offsets = share.partitions.map(place => ({
      ...place,
      offset: known.get(topicPartitionKey(place)) ?? 0,
    }))
    if (this.#options.reads && !share.consumer) {
      if (!this.#shares.has(name)) return false
      share.consumer = new CheckedConsumer(`member ${name}`, this.#records, offsets)
      share.consumer.follow(client, { maxWaitMs: FETCH_WAIT_MS }).catch(error => {
        share.readError = error
      })
    }
    share.offsets = share.consumer?.offsets ?? offsets.map(place => ({ ...place, offset: place.offset + 1 }))
    return this.#commit(client, share.committer, share.offsets)
  }

  /** Returns false if the commit was refused because the member must join again. */
  async #commit(
    client: KafkaClient,
    committer: Committer,
    offsets: readonly PartitionOffset[],
  ): Promise<boolean> {
    const accept = this.checker.commit(offsets, committer)
    try {
      await commitOffsets(client, this.#options.group, offsets, committer)
    } catch (error) {
      if (error instanceof KafkaError && REFUSED.has(error.error)) return false
      throw error
    }
    accept()
    return true
  }

  async #fetch(client: KafkaClient): Promise<PartitionOffset[]> {
    const checkAnswer = this.checker.ask()
    const found = await fetchCommitted(client, this.#options.group)
    checkAnswer(found)
    return found
  }
}
