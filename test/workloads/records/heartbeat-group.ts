/**
 * Members of a consumer group (KIP-848) or a streams group (KIP-1071). They come and go, take their time to
 * give partitions up, and commit offsets for all that they own. Their clients must outlast every fault.
 */

import { pause } from '../../../src/base/clock.ts'
import type { Random } from '../../../src/base/random.ts'
import { ConnectionError } from '../../../src/client/connection-error.ts'
import { errorOf } from '../../../src/client/error-response.ts'
import { commitOffsets, fetchCommitted } from '../../../src/client/group-offsets.ts'
import type { KafkaClient } from '../../../src/client/kafka-client.ts'
import { KafkaError } from '../../../src/protocol/errors.ts'
import { ConsumerGroupHeartbeat } from '../../../src/protocol/messages/consumer-group-heartbeat.ts'
import { StreamsGroupHeartbeat } from '../../../src/protocol/messages/streams-group-heartbeat.ts'
import type { RestoreCheck, WorkloadEnvironment } from '../environment.ts'
import type { RecordChecker } from './checker.ts'
import type { GroupChecker } from './group-checker.ts'
import { restoredGroupCheck } from './restored-group.ts'
import { GROUP_TOPICS, PARTITIONS } from './workload.ts'

const GROUP = 'heartbeats'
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

export class HeartbeatGroup {
  readonly checker: GroupChecker
  /** The time in which a rebalance must end while a majority of the brokers lives. */
  readonly settleMs = REBALANCE_MS + 10_000
  readonly #environment: WorkloadEnvironment
  readonly #random: Random
  readonly #isStreams: boolean
  readonly #members = new Map<string, Member>()
  readonly #names = new Map<string, string>()
  #events = 0
  #isSettling = false
  #isStopped = false

  constructor(environment: WorkloadEnvironment, records: RecordChecker) {
    this.checker = records.addGroup(GROUP)
    this.#environment = environment
    this.#random = environment.random
    this.#isStreams = this.#random.below(2) === 0
  }

  get counts() {
    return { commits: this.checker.commits }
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
      n => n === GROUP_TOPICS.length * PARTITIONS,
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
    await this.#fetch(await this.#environment.connect('group with heartbeats'))
  }

  atBackup(): RestoreCheck {
    return restoredGroupCheck(this.#environment, GROUP, this.checker)
  }

  async #live(name: string): Promise<void> {
    while (!this.#isStopped) {
      const client = await this.#environment.connect(`heartbeat member ${name}`)
      const member: Member = { client, id: `${name}${++this.#events}`, epoch: 0, owned: [], kept: [] }
      this.#members.set(name, member)
      try {
        await this.#takePart(member)
      } catch (error) {
        const isLost =
          error instanceof ConnectionError || (error instanceof KafkaError && LOST.has(error.error))
        if (!isLost) return this.checker.report('errors', `member ${member.id}: ${(error as Error).stack}`)
      }
      this.#members.delete(name)
      this.#environment.end(client)
    }
  }

  async #takePart(member: Member): Promise<void> {
    const { clock } = member.client
    if (this.#names.size < GROUP_TOPICS.length)
      for (const name of GROUP_TOPICS) this.#names.set((await member.client.requireTopic(name)).topicId, name)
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
    const accept = this.checker.commit(offsets)
    const sent = ++this.#events
    try {
      await commitOffsets(client, GROUP, offsets, { memberId: id, generationId: epoch })
    } catch (error) {
      if (error instanceof KafkaError && error.error === STALE) return
      throw error
    }
    accept()
    for (const place of owned)
      this.checker.own(id, place, { since: place.since, sent, accepted: ++this.#events })
  }

  async #fetch(client: KafkaClient) {
    const checkAnswer = this.checker.ask()
    const found = await fetchCommitted(client, GROUP)
    checkAnswer(found)
    return found
  }
}

const errorIn = (response: { errorCode: number; errorMessage: string | null }) =>
  errorOf(response.errorCode, response.errorMessage)

/** Each request is complete, because the client repeats it after a failure. */
async function asConsumer({ client, id, epoch, owned }: Member) {
  const request = {
    ...{ groupId: GROUP, memberId: id, memberEpoch: epoch, rebalanceTimeoutMs: REBALANCE_MS },
    ...(id.startsWith('a')
      ? { subscribedTopicRegex: GROUP_TOPICS.join('|') }
      : { subscribedTopicNames: GROUP_TOPICS }),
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
  const subtopologies = GROUP_TOPICS.map(name => ({ ...none, subtopologyId: name, sourceTopics: [name] }))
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
