/**
 * Plays the members of groups, one request at a time. A member remembers its epoch and its assignment, but a
 * scenario can replace any field of a request, and so break the rules.
 *
 * A response becomes one line, such as `epoch 3: a×2`. The line has the number of partitions or tasks, and
 * not which they are, because each assignor may choose others.
 */
import { decode, encode } from '../../src/protocol/codec.ts'
import {
  ConsumerProtocolAssignment,
  ConsumerProtocolSubscription,
} from '../../src/protocol/internal/consumer-protocol.ts'
import { ConsumerGroupHeartbeat } from '../../src/protocol/messages/consumer-group-heartbeat.ts'
import { Heartbeat } from '../../src/protocol/messages/heartbeat.ts'
import { JoinGroup } from '../../src/protocol/messages/join-group.ts'
import { LeaveGroup } from '../../src/protocol/messages/leave-group.ts'
import { StreamsGroupHeartbeat } from '../../src/protocol/messages/streams-group-heartbeat.ts'
import { SyncGroup } from '../../src/protocol/messages/sync-group.ts'
import type { DecodedResponseOf, EncodableRequestOf } from '../../src/protocol/schema.ts'
import { until } from '../../test/support/harness/process.ts'
import { type Admin, nameOf } from './admin.ts'

type ConsumerRequest = Partial<EncodableRequestOf<typeof ConsumerGroupHeartbeat>>
type StreamsRequest = Partial<EncodableRequestOf<typeof StreamsGroupHeartbeat>>
export type Topology = NonNullable<StreamsRequest['topology']>
export type Subtopology = Topology['subtopologies'][number]

type Numbered = { partitions: readonly number[] }

/** Returns a text such as `a×2 b×1`. */
export function counted<T extends Numbered>(items: readonly T[], nameOf: (item: T) => string): string {
  const filled = items.filter(({ partitions }) => partitions.length > 0)
  const texts = filled.map(item => `${nameOf(item)}×${item.partitions.length}`)
  return texts.sort().join(' ') || 'nothing'
}

export const countedTasks = (tasks: readonly (Numbered & { subtopologyId: string })[]) =>
  counted(tasks, ({ subtopologyId }) => subtopologyId)

export class Consumer {
  readonly #admin: Admin
  readonly id: string
  epoch = 0
  assigned: NonNullable<ConsumerRequest['topicPartitions']> = []
  last!: DecodedResponseOf<typeof ConsumerGroupHeartbeat>

  constructor(admin: Admin, id: string) {
    this.#admin = admin
    this.id = id
  }

  /** The assignment as a text. */
  get has(): string {
    return counted(this.assigned, ({ topicId }) => this.#admin.topicOf(topicId))
  }

  partitionsOf(topic: string): number[] {
    const found = this.assigned.find(({ topicId }) => topicId === this.#admin.topicId(topic))
    return found?.partitions.toSorted() ?? []
  }

  async send(fields: ConsumerRequest = {}, version = 1): Promise<string> {
    const request = { groupId: this.#admin.group, memberId: this.id, memberEpoch: this.epoch, ...fields }
    this.last = await this.#admin.client.request(ConsumerGroupHeartbeat, version, request)
    const { errorCode, memberEpoch, assignment } = this.last
    if (errorCode !== 0) return nameOf(this.last)
    this.epoch = memberEpoch
    this.assigned = assignment?.topicPartitions ?? this.assigned
    return assignment ? `epoch ${memberEpoch}: ${this.has}` : `epoch ${memberEpoch}`
  }

  join(fields: ConsumerRequest = {}, version = 1): Promise<string> {
    const subscribedTopicNames = [this.#admin.name('a')]
    const usual = { memberEpoch: 0, rebalanceTimeoutMs: 60_000, subscribedTopicNames, topicPartitions: [] }
    return this.send({ ...usual, ...fields }, version)
  }

  /** Reports that the member owns exactly its assignment. */
  acknowledge = (fields: ConsumerRequest = {}) => this.send({ topicPartitions: this.assigned, ...fields })
  leave = (fields: ConsumerRequest = {}) => this.send({ memberEpoch: -1, ...fields })
}

export const subtopology = (subtopologyId: string, fields: Partial<Subtopology>): Subtopology => ({
  subtopologyId,
  sourceTopics: [],
  sourceTopicRegex: [],
  stateChangelogTopics: [],
  repartitionSinkTopics: [],
  repartitionSourceTopics: [],
  copartitionGroups: [],
  ...fields,
})

/** A thread of Kafka Streams. By default, it has a process of its own, and only reads the topic `a`. */
export class StreamsThread {
  readonly #admin: Admin
  readonly id: string
  epoch = 0
  active: NonNullable<StreamsRequest['activeTasks']> = []
  standby: NonNullable<StreamsRequest['standbyTasks']> = []
  last!: DecodedResponseOf<typeof StreamsGroupHeartbeat>

  constructor(admin: Admin, id: string) {
    this.#admin = admin
    this.id = id
  }

  /** The tasks as a text. */
  get has(): string {
    return `active ${countedTasks(this.active)}, standby ${countedTasks(this.standby)}`
  }

  /** The status codes of the last response. */
  get statuses(): number[] {
    return this.last.status!.map(({ statusCode }) => statusCode).sort()
  }

  async send(fields: StreamsRequest = {}, version = 1): Promise<string> {
    const member = { memberId: this.id, memberEpoch: this.epoch, endpointInformationEpoch: 0 }
    const request = { groupId: this.#admin.group, ...member, ...fields }
    this.last = await this.#admin.client.request(StreamsGroupHeartbeat, version, request)
    const { errorCode, memberEpoch, activeTasks, standbyTasks } = this.last
    if (errorCode !== 0) return nameOf(this.last)
    this.epoch = memberEpoch
    this.active = activeTasks ?? this.active
    this.standby = standbyTasks ?? this.standby
    const status = this.statuses.length > 0 ? `, status ${this.statuses.join(' ')}` : ''
    return `epoch ${memberEpoch}${activeTasks ? `: ${this.has}` : ''}${status}`
  }

  join(fields: StreamsRequest = {}, version = 1): Promise<string> {
    const topology = {
      epoch: 0,
      subtopologies: [subtopology('s', { sourceTopics: [this.#admin.name('a')] })],
    }
    const usual = { memberEpoch: 0, rebalanceTimeoutMs: 60_000, processId: `process-${this.id}`, topology }
    const tasks = { activeTasks: [], standbyTasks: [], warmupTasks: [] }
    return this.send({ ...usual, clientTags: [], ...tasks, ...fields }, version)
  }

  /** Reports that the member owns exactly its tasks. */
  acknowledge = (fields: StreamsRequest = {}) =>
    this.send({ activeTasks: this.active, standbyTasks: this.standby, warmupTasks: [], ...fields })
  leave = (fields: StreamsRequest = {}) => this.send({ memberEpoch: -1, ...fields })
}

/** Lets members acknowledge their assignments until the group is stable. Returns what each of them has. */
export async function settle(admin: Admin, ...members: (Consumer | StreamsThread)[]): Promise<string[]> {
  await until('a stable group', async () => {
    for (const member of members) await member.acknowledge()
    return (await admin.listed()).endsWith('Stable')
  })
  return members.map(({ has }) => has)
}

interface ClassicJoin {
  protocolType?: string
  groupInstanceId?: string
  /** Whether the member keeps its partitions while it joins. */
  isCooperative?: boolean
  sessionTimeoutMs?: number
}

/** A consumer of the classic protocol, which subscribes to the topic `a`. */
export class ClassicConsumer {
  readonly #admin: Admin
  id = ''
  epoch = -1
  partitions: readonly number[] = []

  constructor(admin: Admin) {
    this.#admin = admin
  }

  async join({ isCooperative, ...fields }: ClassicJoin = {}): Promise<string> {
    const topic = this.#admin.name('a')
    const ownedPartitions = isCooperative ? [{ topic, partitions: this.partitions }] : []
    const metadata = versioned(encode(ConsumerProtocolSubscription, 1, { topics: [topic], ownedPartitions }))
    const usual = { sessionTimeoutMs: 30_000, rebalanceTimeoutMs: 30_000, protocolType: 'consumer' }
    const request = { ...usual, ...this.#member, protocols: [{ name: 'range', metadata }], ...fields }
    const answer = await this.#admin.client.request(JoinGroup, 9, request)
    this.id = answer.memberId || this.id
    if (nameOf(answer) === 'MEMBER_ID_REQUIRED') return this.join(fields)
    if (answer.errorCode !== 0) return nameOf(answer)
    const { generationId, leader, members, protocolName } = answer
    this.epoch = generationId
    return `generation ${generationId}, ${protocolName}, ${leader ? `leads ${members.length}` : 'no leader'}`
  }

  /** Asks for the assignment. As the leader of a classic group, the member assigns itself `partitions`. */
  async sync(partitions?: number[], userData: Buffer | null = null): Promise<string> {
    const assignedPartitions = [{ topic: this.#admin.name('a'), partitions: partitions ?? [] }]
    const assignment = versioned(encode(ConsumerProtocolAssignment, 1, { assignedPartitions, userData }))
    const assignments = partitions ? [{ memberId: this.id, assignment }] : []
    const answer = await this.#admin.client.request(SyncGroup, 3, { ...this.#member, assignments })
    if (answer.errorCode !== 0) return nameOf(answer)
    const version = answer.assignment.readInt16BE()
    const given = decode(
      ConsumerProtocolAssignment,
      version,
      answer.assignment.subarray(2),
    ).assignedPartitions
    this.partitions = given.flatMap(one => one.partitions)
    return `version ${version}: ${counted(given, ({ topic }) => this.#admin.shortName(topic))}`
  }

  async heartbeat(generationId = this.epoch): Promise<string> {
    return nameOf(await this.#admin.client.request(Heartbeat, 4, { ...this.#member, generationId }))
  }

  leave = () => removeMember(this.#admin, { memberId: this.id })

  get #member() {
    return { groupId: this.#admin.group, memberId: this.id, generationId: this.epoch }
  }
}

const versioned = (bytes: Buffer) => Buffer.concat([Buffer.of(0, 1), bytes])

/** Removes a member with LeaveGroup, as the admin client does. */
export async function removeMember(admin: Admin, member: { memberId: string; groupInstanceId?: string }) {
  const answer = await admin.client.request(LeaveGroup, 5, { groupId: admin.group, members: [member] })
  return nameOf(answer.members[0] ?? answer)
}
