/**
 * Members of a consumer group in a simulated cluster. They join, share the partitions of some topics, commit
 * offsets, and join again when the group rebalances.
 *
 * A member has one life after the other. Some lives end with LeaveGroup, others without a word, as if the
 * process had been killed. Now and then, a late commit of an earlier generation arrives. It must be refused.
 */
import { pause } from '../../src/base/clock.ts'
import type { Random } from '../../src/base/random.ts'
import { ConnectionError } from '../../src/client/connection-error.ts'
import { GroupMembership } from '../../src/client/group-membership.ts'
import {
  type Committer,
  commitOffsets,
  fetchCommitted,
  type PartitionOffset,
} from '../../src/client/group-offsets.ts'
import type { KafkaClient } from '../../src/client/kafka-client.ts'
import { type TopicPartition, topicPartitionKey } from '../../src/client/topic-partition.ts'
import { KafkaError } from '../../src/protocol/errors.ts'
import type { RestoreCheck } from '../workloads/environment.ts'
import { type ClusterClients, PARTITIONS } from './cluster-clients.ts'
import { GroupHistory } from './group-history.ts'
import type { Scene, Workload } from './workload.ts'

const GROUP = 'members'
const TOPICS = ['kept', 'compacted']
const MEMBERS = ['a', 'b', 'c']
const SESSION_MS = 1_500
const REBALANCE_MS = 3_000
/** Time in which a rebalance must end while a majority of the brokers lives. */
export const SETTLE_MS = REBALANCE_MS + 10_000
const LIFE_MS = 5_000
const PAUSE_MS = 600

/** The answers to a commit of a member that must join again. */
const REFUSED = new Set(['UNKNOWN_MEMBER_ID', 'ILLEGAL_GENERATION', 'REBALANCE_IN_PROGRESS'])

/** The partitions of a member in a generation, and how far it has got. */
interface Share {
  readonly committer: Committer
  readonly partitions: readonly TopicPartition[]
  /** The offsets that it has committed last. Undefined before it has read those of its predecessors. */
  offsets: readonly PartitionOffset[] | undefined
}

export class GroupClients implements Workload {
  readonly counts = { commits: 0 }
  readonly settleMs = SETTLE_MS
  readonly #clients: ClusterClients
  readonly #random: Random
  readonly #fail: (text: string) => void
  readonly #history = new GroupHistory()
  /** The shares of the members that are not joining at the moment, by name. */
  readonly #shares = new Map<string, Share>()
  /** The member that has joined last. Its commits come too late as soon as the next generation begins. */
  #late: Committer | undefined
  #isSettling = false
  #isStopped = false

  constructor({ clients, random, fail }: Scene) {
    this.#clients = clients
    this.#random = random
    this.#fail = fail
  }

  /** Runs all members until `stop`. */
  async run(): Promise<void> {
    await Promise.all(MEMBERS.map(name => this.#live(name)))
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
    const shares = MEMBERS.map(name => this.#shares.get(name))
    if (shares.includes(undefined)) return `member ${MEMBERS[shares.indexOf(undefined)]} is still joining`
    const generations = new Set(shares.map(share => share!.committer.generationId))
    if (generations.size > 1) return `the members are in the generations ${[...generations]}`
    const assigned = new Set(shares.flatMap(share => share!.partitions.map(topicPartitionKey)))
    return assigned.size === TOPICS.length * PARTITIONS ? undefined : `only ${[...assigned]} are assigned`
  }

  /** Checks the committed offsets. */
  async check(): Promise<void> {
    await this.#fetch(await this.#clients.connect('group of members'))
  }

  atBackup(): RestoreCheck {
    const checkAnswer = this.#history.ask()
    return async () => this.#fetch(await this.#clients.connect('restored group'), checkAnswer)
  }

  async #live(name: string): Promise<void> {
    while (!this.#isStopped) {
      const client = await this.#clients.connect(`member ${name}`)
      try {
        await this.#takePart(name, client)
      } catch (error) {
        // A paused coordinator may answer nothing for longer than a member waits. Its program starts again.
        if (!(error instanceof ConnectionError))
          return this.#fail(`member ${name}: ${(error as Error).stack}`)
        this.#shares.delete(name)
      }
      this.#clients.end(client)
    }
  }

  async #takePart(name: string, client: KafkaClient): Promise<void> {
    let mustJoin = true
    const member = new GroupMembership(client, {
      group: GROUP,
      topics: TOPICS,
      sessionTimeoutMs: SESSION_MS,
      rebalanceTimeoutMs: REBALANCE_MS,
      rebalancing: () => {
        mustJoin = true
        this.#shares.delete(name)
      },
    })
    const end = client.clock.mono() + this.#random.below(LIFE_MS)
    while (!this.#isStopped && (this.#isSettling || client.clock.mono() < end)) {
      if (mustJoin) {
        mustJoin = false
        await this.#join(name, client, member)
      }
      await pause(client.clock, this.#random.below(PAUSE_MS))
      const share = this.#shares.get(name)
      if (share && !(await this.#goOn(client, share))) {
        mustJoin = true
        this.#shares.delete(name)
      }
    }
    this.#shares.delete(name)
    if (this.#random.below(2) === 0) await member.leave()
  }

  async #join(name: string, client: KafkaClient, member: GroupMembership): Promise<void> {
    const partitions = await member.join()
    const { committer } = member
    this.#report(this.#history.assign(committer, partitions))
    this.#shares.set(name, { committer, partitions, offsets: undefined })
    const late = this.#late
    this.#late = committer
    if (late && late.generationId < committer.generationId)
      await this.#commit(client, late, [{ topic: TOPICS[0]!, partition: 0, offset: 0 }])
  }

  /** Commits the next offsets of a member. Returns false if it must join again. */
  async #goOn(client: KafkaClient, share: Share): Promise<boolean> {
    if (share.partitions.length === 0) return true
    const last = share.offsets ?? (await this.#fetch(client))
    const known = new Map(last.map(place => [topicPartitionKey(place), place.offset]))
    share.offsets = share.partitions.map(one => ({
      ...one,
      offset: (known.get(topicPartitionKey(one)) ?? 0) + 1,
    }))
    return this.#commit(client, share.committer, share.offsets)
  }

  /** Returns false if the commit was refused because the member must join again. */
  async #commit(
    client: KafkaClient,
    committer: Committer,
    offsets: readonly PartitionOffset[],
  ): Promise<boolean> {
    const accept = this.#history.commit(committer, offsets)
    try {
      await commitOffsets(client, GROUP, offsets, committer)
    } catch (error) {
      if (error instanceof KafkaError && REFUSED.has(error.error)) return false
      throw error
    }
    this.#report(accept())
    this.counts.commits++
    return true
  }

  async #fetch(client: KafkaClient, checkAnswer = this.#history.ask()): Promise<PartitionOffset[]> {
    const found = await fetchCommitted(client, GROUP)
    this.#report(checkAnswer(found))
    return found
  }

  #report(fault: string | undefined): void {
    if (fault) this.#fail(`group: ${fault}`)
  }
}
