/**
 * Members of a consumer group (KIP-848) or a streams group (KIP-1071) in a simulated cluster. They come and
 * go, take their time to give partitions up, and commit offsets for all that they own.
 *
 * No partition may ever have two owners. A member that was cut off and removed does not know it, so what it
 * believes proves nothing. But a commit goes through the log: if it is accepted, its sender is still a
 * member. So the rule is broken if a member commits for a partition after another one has, and has owned it
 * all along.
 */
import { pause } from '../../src/base/clock.ts'
import type { Random } from '../../src/base/random.ts'
import { ConnectionError } from '../../src/client/connection-error.ts'
import { errorOf } from '../../src/client/error-response.ts'
import { commitOffsets, fetchCommitted } from '../../src/client/group-offsets.ts'
import type { KafkaClient } from '../../src/client/kafka-client.ts'
import { KafkaError } from '../../src/protocol/errors.ts'
import { ConsumerGroupHeartbeat } from '../../src/protocol/messages/consumer-group-heartbeat.ts'
import { StreamsGroupHeartbeat } from '../../src/protocol/messages/streams-group-heartbeat.ts'
import type { RestoreCheck } from '../workloads/environment.ts'
import { type ClusterClients, PARTITIONS } from './cluster-clients.ts'
import { SETTLE_MS } from './group-clients.ts'
import { GroupHistory } from './group-history.ts'
import type { Scene, Workload } from './workload.ts'

const GROUP = 'heartbeats'
const TOPICS = ['kept', 'compacted']
const MEMBERS = ['a', 'b', 'c']
const REBALANCE_MS = 3_000
const LIFE_MS = 4_000
const PAUSE_MS = 250

export const HEARTBEAT_GROUP_SETTINGS = {
  'group.consumer.session.timeout.ms': 2_000,
  'group.streams.session.timeout.ms': 2_000,
  'group.streams.initial.rebalance.delay.ms': 100,
}

/** The errors after which a member joins again, and the one after which it only waits for its new epoch. */
const LOST = new Set(['UNKNOWN_MEMBER_ID', 'FENCED_MEMBER_EPOCH', 'GROUP_ID_NOT_FOUND'])
const STALE = 'STALE_MEMBER_EPOCH'

/** A partition. Its key is a topic id in a consumer group, and in a streams group the topic's name. */
interface Owned {
  readonly key: string
  readonly topic: string
  readonly partition: number
  /** When the member got it, by the counter of events. */
  readonly since: number
  offset?: number
}

interface Member {
  readonly client: KafkaClient
  readonly id: string
  epoch: number
  owned: Owned[]
  /** The part of `owned` that the member may keep. */
  kept: Owned[]
}

export class HeartbeatClients implements Workload {
  readonly counts = { commits: 0 }
  readonly settleMs = SETTLE_MS
  readonly #clients: ClusterClients
  readonly #random: Random
  readonly #fail: (text: string) => void
  readonly #isStreams: boolean
  readonly #history = new GroupHistory()
  readonly #members = new Map<string, Member>()
  /** For each partition, the last accepted commit of each member. */
  readonly #commits = new Map<string, Map<string, { sent: number; accepted: number }>>()
  readonly #names = new Map<string, string>()
  #events = 0
  #isSettling = false
  #isStopped = false

  constructor({ clients, random, fail }: Scene) {
    this.#clients = clients
    this.#random = random
    this.#fail = fail
    this.#isStreams = random.below(2) === 0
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

  /** Returns why the members do not share all partitions evenly yet, or undefined if they do. */
  findUnsettled(): string | undefined {
    const members = MEMBERS.map(name => this.#members.get(name))
    const shares = members.map(one => one?.owned.map(({ topic, partition }) => `${topic}-${partition}`) ?? [])
    const isWhole = [shares.flat().length, new Set(shares.flat()).size].every(
      n => n === TOPICS.length * PARTITIONS,
    )
    const isSettled =
      isWhole &&
      shares.every(({ length }) => length > 0) &&
      new Set(members.map(one => one?.epoch)).size === 1
    return isSettled
      ? undefined
      : `the members own ${shares.join(' / ')} at the epochs ${members.map(one => one?.epoch)}`
  }

  /** Checks the committed offsets. */
  async check(): Promise<void> {
    await this.#fetch(await this.#clients.connect('group with heartbeats'))
  }

  atBackup(): RestoreCheck {
    const checkAnswer = this.#history.ask()
    return async () => this.#fetch(await this.#clients.connect('restored group'), checkAnswer)
  }

  async #live(name: string): Promise<void> {
    while (!this.#isStopped) {
      const client = await this.#clients.connect(`heartbeat member ${name}`)
      const member: Member = { client, id: `${name}${++this.#events}`, epoch: 0, owned: [], kept: [] }
      this.#members.set(name, member)
      try {
        await this.#takePart(member)
      } catch (error) {
        const isLost =
          error instanceof ConnectionError || (error instanceof KafkaError && LOST.has(error.error))
        if (!isLost) return this.#fail(`member ${member.id}: ${(error as Error).stack}`)
      }
      this.#members.delete(name)
      this.#clients.end(client)
    }
  }

  async #takePart(member: Member): Promise<void> {
    const { clock } = member.client
    if (this.#names.size < TOPICS.length)
      for (const name of TOPICS) this.#names.set((await member.client.requireTopic(name)).topicId, name)
    const end = clock.mono() + this.#random.below(LIFE_MS)
    while (!this.#isStopped && (this.#isSettling || clock.mono() < end)) {
      if (this.#random.below(3) === 0) member.owned = member.kept
      await this.#heartbeat(member)
      await pause(clock, this.#random.below(PAUSE_MS))
      await this.#commit(member)
    }
    member.epoch = -1
    member.owned = []
    if (this.#random.below(3) > 0) await this.#heartbeat(member)
  }

  async #heartbeat(member: Member): Promise<void> {
    const { memberEpoch, lists } = await (this.#isStreams ? asThread(member) : asConsumer(member))
    member.epoch = memberEpoch
    if (!lists) return
    member.kept = lists.flatMap(({ key, partitions }) =>
      partitions.map(partition => {
        const known = member.owned.find(one => one.key === key && one.partition === partition)
        return known ?? { key, topic: this.#names.get(key) ?? key, partition, since: ++this.#events }
      }),
    )
    member.owned = [...new Set([...member.owned, ...member.kept])]
  }

  async #commit({ client, id, epoch, owned }: Member): Promise<void> {
    if (owned.length === 0) return
    const found = owned.some(({ offset }) => offset === undefined) ? await this.#fetch(client) : []
    for (const one of owned) {
      one.offset ??= found.find(
        ({ topic, partition }) => topic === one.topic && partition === one.partition,
      )?.offset
      one.offset = (one.offset ?? 0) + 1
    }
    const offsets = owned.map(({ topic, partition, offset }) => ({ topic, partition, offset: offset! }))
    // Members with different epochs commit at the same time, so the history must see no generations.
    const accept = this.#history.commit({ memberId: id, generationId: 0 }, offsets)
    const sent = ++this.#events
    try {
      await commitOffsets(client, GROUP, offsets, { memberId: id, generationId: epoch })
    } catch (error) {
      if (error instanceof KafkaError && error.error === STALE) return
      throw error
    }
    accept()
    this.counts.commits++
    for (const { topic, partition, since } of owned) {
      const name = `${topic}-${partition}`
      const commits = this.#commits.get(name) ?? new Map<string, { sent: number; accepted: number }>()
      for (const [other, commit] of commits)
        if (other !== id && since < commit.sent && commit.accepted < sent)
          this.#fail(`both ${id} and ${other} own ${name}`)
      this.#commits.set(name, commits.set(id, { sent, accepted: ++this.#events }))
    }
  }

  async #fetch(client: KafkaClient, checkAnswer = this.#history.ask()) {
    const found = await fetchCommitted(client, GROUP)
    const fault = checkAnswer(found)
    if (fault) this.#fail(`group with heartbeats: ${fault}`)
    return found
  }
}

const errorIn = (response: { errorCode: number; errorMessage: string | null }) =>
  errorOf(response.errorCode, response.errorMessage)

/** Each request is complete, because the client repeats it after a failure. */
async function asConsumer({ client, id, epoch, owned }: Member) {
  const request = {
    ...{ groupId: GROUP, memberId: id, memberEpoch: epoch, rebalanceTimeoutMs: REBALANCE_MS },
    ...(id.startsWith('a') ? { subscribedTopicRegex: TOPICS.join('|') } : { subscribedTopicNames: TOPICS }),
    topicPartitions: owned.map(({ key, partition }) => ({ topicId: key, partitions: [partition] })),
  }
  const { memberEpoch, assignment } = await client.askCoordinator(
    GROUP,
    ConsumerGroupHeartbeat,
    request,
    errorIn,
  )
  return { memberEpoch, lists: assignment?.topicPartitions.map(one => ({ ...one, key: one.topicId })) }
}

/** The topology has a subtopology for each topic, with the topic's name as its id. */
async function asThread({ client, id, epoch, owned }: Member) {
  const none = {
    sourceTopicRegex: [],
    stateChangelogTopics: [],
    repartitionSinkTopics: [],
    repartitionSourceTopics: [],
    copartitionGroups: [],
  }
  const subtopologies = TOPICS.map(name => ({ ...none, subtopologyId: name, sourceTopics: [name] }))
  const request = {
    ...{ groupId: GROUP, memberId: id, memberEpoch: epoch, rebalanceTimeoutMs: REBALANCE_MS },
    ...{ endpointInformationEpoch: 0, processId: id, standbyTasks: [], warmupTasks: [] },
    topology: epoch === 0 ? { epoch: 0, subtopologies } : null,
    activeTasks: owned.map(({ key, partition }) => ({ subtopologyId: key, partitions: [partition] })),
  }
  const { memberEpoch, activeTasks } = await client.askCoordinator(
    GROUP,
    StreamsGroupHeartbeat,
    request,
    errorIn,
  )
  return { memberEpoch, lists: activeTasks?.map(one => ({ ...one, key: one.subtopologyId })) }
}
