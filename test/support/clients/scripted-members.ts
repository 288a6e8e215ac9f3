/**
 * Members of the group `g` that act only when a script says so, in all four protocols. They call the
 * coordinator directly. An item is a text: `t0` is partition 0 of topic `t`, and `a0_1` and `s0_1` are task 1
 * of subtopology 0, as an active task and as a standby task.
 */
import type { GroupCoordinator } from '../../../src/coordinator/group-coordinator.ts'
import {
  readClassicAssignment,
  readClassicSubscription,
  writeClassicAssignment,
} from '../../../src/coordinator/groups/consumer/embedded-protocol.ts'
import { taskItemsOf, taskListsOf } from '../../../src/coordinator/groups/streams/streams-records.ts'
import { encode } from '../../../src/protocol/codec.ts'
import { ErrorCode, errorName, KafkaError } from '../../../src/protocol/errors.ts'
import { ConsumerProtocolSubscription } from '../../../src/protocol/internal/consumer-protocol.ts'
import type { TestTopics } from '../fakes/test-topics.ts'

export type Options = Readonly<Record<string, string | undefined>>

export interface Stage {
  readonly coordinator: GroupCoordinator
  readonly topics: TestTopics
  say(line: string): void
}

export const GROUP_ID = 'g'
const REBALANCE_MS = 20_000
const CLIENT = { clientId: 'client', clientHost: '/127.0.0.1' }

export abstract class ScriptedMember {
  id: string
  epoch = 0
  /** The last assignment that has reached the member. */
  told: readonly string[] = []
  /** `told`, and the items that the member has yet to give up. */
  owned: readonly string[] = []
  options: Options
  protected isStopped = false
  protected readonly stage: Stage

  constructor(stage: Stage, id: string, options: Options) {
    this.stage = stage
    this.id = id
    this.options = options
  }

  /**
   * Gives up what it must, and sends a heartbeat. With `slow` it keeps all it has, with `lost` it misses the
   * response, and with `epoch` it claims another epoch.
   */
  abstract beat(options: Options): Promise<void>

  /** Ends the member's process. It sends nothing more. */
  stop(): void {
    this.isStopped = true
  }

  leave(options: Options): Promise<void> {
    this.told = []
    return this.beat({ ...options, epoch: 'static' in options ? '-2' : '-1' })
  }
}

interface Response {
  memberEpoch: number
  heartbeatIntervalMs: number
  items: string[] | null
  more?: string[]
}

abstract class HeartbeatMember extends ScriptedMember {
  /** True after a failure. The member then sends all its fields, as a real client does. */
  #isUnsure = false

  protected abstract send(
    common: ReturnType<HeartbeatMember['commonOf']>,
    options: Options,
  ): Promise<Response>

  protected commonOf(memberEpoch: number, isComplete: boolean) {
    const { instance = null, rack = null } = this.options
    const rebalanceTimeoutMs = isComplete ? REBALANCE_MS : -1
    return {
      groupId: GROUP_ID,
      memberId: this.id,
      memberEpoch,
      instanceId: instance,
      rackId: rack,
      rebalanceTimeoutMs,
    }
  }

  async beat(options: Options): Promise<void> {
    if (!('slow' in options)) this.owned = this.told
    const epoch = Number(options.epoch ?? this.epoch)
    if (epoch === 0) this.told = this.owned = []
    if ('topics' in options || 'regex' in options) this.options = { ...this.options, ...options }
    const isComplete = epoch === 0 || this.#isUnsure
    try {
      const response = await this.send(
        this.commonOf(epoch, isComplete),
        isComplete ? { ...this.options, ...options } : options,
      )
      this.#isUnsure = 'lost' in options
      const { memberEpoch, items, heartbeatIntervalMs, more = [] } = response
      const parts = [`epoch ${memberEpoch}`, ...(items ? [`[${items.join(' ')}]`] : []), ...more]
      if ('interval' in options) parts.push(`next in ${heartbeatIntervalMs} ms`)
      this.stage.say(`${this.id}: ${parts.join(', ')}${this.#isUnsure ? ' (lost)' : ''}`)
      if (this.#isUnsure) return
      this.epoch = memberEpoch
      this.told = items ?? this.told
      this.owned = [...new Set([...this.owned, ...this.told])]
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error
      this.stage.say(`${this.id}: ${error.error}`)
      if ('epoch' in options) return
      this.epoch = 0
      this.told = this.owned = []
    }
  }
}

export class ScriptedConsumer extends HeartbeatMember {
  /** The names of all topic ids that the member has seen. */
  readonly #ids = new Map<string, string>()

  protected async send(common: ReturnType<HeartbeatMember['commonOf']>, options: Options) {
    const request = {
      ...common,
      subscribedTopicNames: options.topics?.split(',').filter(Boolean) ?? null,
      subscribedTopicRegex: options.regex ?? null,
      serverAssignor: options.assignor ?? null,
      topicPartitions:
        'silent' in options
          ? null
          : named(this.owned).map(({ topic, partitions }) => ({
              topicId: this.#ids.get(topic)!,
              partitions,
            })),
    }
    const viewer = () => ({
      name: this.options.hidden ?? '',
      maySee: (topic: string) => topic !== this.options.hidden,
    })
    const response = await this.stage.coordinator.consumerHeartbeat(request, {
      ...CLIENT,
      version: 1,
      viewer,
    })
    const assigned = 'assignment' in response ? response.assignment?.topicPartitions : undefined
    const items = assigned?.flatMap(({ topicId, partitions }) => {
      const name = this.stage.topics.findTopicName(topicId) ?? 'deleted'
      this.#ids.set(name, topicId)
      return partitions.map(number => `${name}${number}`)
    })
    return { ...response, items: items?.sort() ?? null }
  }
}

/** A member of a share group. */
export class ScriptedWorker extends HeartbeatMember {
  protected async send(common: ReturnType<HeartbeatMember['commonOf']>, options: Options) {
    const request = {
      ...common,
      subscribedTopicNames: options.topics?.split(',') ?? null,
      knownTopicIds: null,
    }
    const response = await this.stage.coordinator.shareHeartbeat(request, CLIENT)
    const assigned = 'assignment' in response ? response.assignment?.topicPartitions : undefined
    const lists = assigned?.map(one => ({
      ...one,
      topic: this.stage.topics.findTopicName(one.topicId) ?? 'deleted',
    }))
    return { ...response, items: lists ? itemsOf(lists) : null }
  }
}

/** Its topology reads `topics`, and has a store. With `repartition`, a second subtopology follows. */
export class ScriptedThread extends HeartbeatMember {
  #endpointsEpoch = 0

  protected async send(common: ReturnType<HeartbeatMember['commonOf']>, options: Options) {
    const { process: processId = this.id, endpoint, zone } = this.options
    const owned = Map.groupBy(this.owned, item => item.split('_')[0]!)
    const tasks = new Map(
      Array.from(owned, ([key, own]) => [key, new Set(own.map(one => Number(one.split('_')[1])))]),
    )
    const request = {
      ...common,
      ...taskListsOf(tasks),
      endpointInformationEpoch: this.#endpointsEpoch,
      topology: common.memberEpoch === 0 ? topologyOf(this.options) : null,
      processId,
      userEndpoint: endpoint ? { host: endpoint, port: 80 } : null,
      clientTags: zone ? [{ key: 'zone', value: zone }] : [],
      taskOffsets:
        options.stored?.split(',').map(n => ({ subtopologyId: '0', partition: Number(n), offset: 1 })) ??
        null,
      taskEndOffsets: null,
      shutdownApplication: 'shutdown' in options,
    }
    const response = await this.stage.coordinator.streamsHeartbeat(request, {
      ...CLIENT,
      version: 1,
      isReserved: topic => topic.startsWith('__'),
      createTopics: async topics => {
        if ('mayNotCreate' in this.options) return 'Not allowed.'
        for (const { name, partitions } of topics) this.stage.topics.set(name, partitions)
        this.stage.say(
          `(created ${topics.map(({ name, partitions }) => `${name} with ${partitions}`).join(', ')})`,
        )
        return undefined
      },
    })
    const more = response.status.map(
      ({ statusCode, statusDetail }) => `status ${statusCode}: ${statusDetail}`,
    )
    if (!('partitionsByUserEndpoint' in response)) return { ...response, items: null }
    if (!('lost' in options)) this.#endpointsEpoch = response.endpointInformationEpoch
    for (const { userEndpoint, activePartitions } of response.partitionsByUserEndpoint ?? [])
      more.push(`${userEndpoint.host} has [${itemsOf(activePartitions).join(' ')}]`)
    const { activeTasks, standbyTasks = [], warmupTasks = [] } = response
    const told = activeTasks && [...taskItemsOf({ activeTasks, standbyTasks, warmupTasks })]
    return {
      ...response,
      more,
      items: told?.flatMap(([key, numbers]) => [...numbers].map(n => `${key}_${n}`)) ?? null,
    }
  }
}

function topologyOf(options: Options) {
  const topic = (name: string) => ({ name, partitions: 0, replicationFactor: 0, topicConfigs: [] })
  const nothing = {
    sourceTopics: [],
    sourceTopicRegex: [],
    stateChangelogTopics: [],
    repartitionSinkTopics: [],
    repartitionSourceTopics: [],
    copartitionGroups: [],
  }
  const sinks = 'repartition' in options ? ['repartition'] : []
  const first = {
    ...nothing,
    subtopologyId: '0',
    sourceTopics: options.topics!.split(','),
    stateChangelogTopics: [topic('changelog')],
    repartitionSinkTopics: sinks,
  }
  const more = sinks.map(name => ({ ...nothing, subtopologyId: '1', repartitionSourceTopics: [topic(name)] }))
  return { epoch: Number(options.topologyEpoch ?? 0), subtopologies: [first, ...more] }
}

/**
 * The member releases all partitions before it joins, unless it is `cooperative`. As the leader, it deals in
 * turn.
 */
export class ScriptedClassic extends ScriptedMember {
  #isJoining = false
  #mustJoin = true

  constructor(stage: Stage, id: string, options: Options) {
    super(stage, '', { ...options, name: id })
  }

  async beat(): Promise<void> {
    if (this.#isJoining) return
    if (!this.#mustJoin) {
      const { errorCode } = await this.stage.coordinator.heartbeat(this.#claim)
      if (this.#succeeds(errorCode, 'heartbeat')) return this.#say(`generation ${this.epoch}`)
    }
    this.#isJoining = true
    void this.#join().finally(() => {
      this.#isJoining = false
    })
  }

  override async leave(): Promise<void> {
    this.told = this.owned = []
    const request = { groupId: GROUP_ID, memberId: this.id, members: [] }
    this.#say(`left, ${errorName((await this.stage.coordinator.leave(request, { version: 0 })).errorCode)}`)
  }

  get #claim() {
    return {
      groupId: GROUP_ID,
      memberId: this.id,
      generationId: this.epoch,
      groupInstanceId: this.options.instance ?? null,
    }
  }

  async #join(): Promise<void> {
    if (!('cooperative' in this.options)) this.told = this.owned = []
    const subscription = { topics: this.options.topics!.split(','), ownedPartitions: named(this.owned) }
    const metadata = Buffer.concat([Buffer.of(0, 1), encode(ConsumerProtocolSubscription, 1, subscription)])
    const protocol = {
      protocolType: this.options.type ?? 'consumer',
      protocolName: this.options.protocol ?? 'turns',
    }
    const protocols = [{ name: protocol.protocolName, metadata }]
    const request = {
      ...this.#claim,
      ...protocol,
      protocols,
      sessionTimeoutMs: 30_000,
      rebalanceTimeoutMs: REBALANCE_MS,
      reason: null,
    }
    const joined = await this.stage.coordinator.join(request, {
      ...CLIENT,
      clientId: this.options.name!,
      version: 9,
    })
    if (joined.errorCode === ErrorCode.MEMBER_ID_REQUIRED) {
      this.id = joined.memberId
      return this.#join()
    }
    if (this.isStopped || !this.#succeeds(joined.errorCode, 'join')) return
    this.id = joined.memberId
    this.epoch = joined.generationId!
    const assignments = this.#assign(joined.members ?? [])
    const synced = await this.stage.coordinator.sync(
      { ...this.#claim, ...protocol, assignments },
      { version: 5 },
    )
    if (!this.#succeeds(synced.errorCode, 'sync')) return
    this.told = itemsOf(readClassicAssignment(synced.assignment)!.assignedPartitions).sort()
    this.#mustJoin = this.owned.some(item => !this.told.includes(item))
    this.owned = this.told
    this.#say(`generation ${this.epoch}, [${this.told.join(' ')}]${assignments.length > 0 ? ', leader' : ''}`)
  }

  /** A partition that another member still owns is left out. That member joins again when it has lost it. */
  #assign(members: readonly { memberId: string; metadata: Buffer }[]) {
    const read = members.map(({ metadata }) => readClassicSubscription(metadata)!)
    const all = [...new Set(read.flatMap(({ topics }) => topics))].flatMap(topic =>
      Array.from({ length: this.stage.topics.findTopic(topic)?.partitions ?? 0 }, (_, n) => `${topic}${n}`),
    )
    return members.map(({ memberId }, i) => {
      const others = read.flatMap(({ ownedPartitions }, j) => (i === j ? [] : itemsOf(ownedPartitions)))
      const own = all.filter((item, n) => n % members.length === i && !others.includes(item))
      const userData = 'userData' in this.options ? Buffer.of(0, 0, 0, 1, 7) : undefined
      const bytes = writeClassicAssignment(named(own))
      return { memberId, assignment: userData ? Buffer.concat([bytes.subarray(0, -4), userData]) : bytes }
    })
  }

  #succeeds(errorCode: number, what: string): boolean {
    if (errorCode === ErrorCode.NONE) return true
    this.#say(`${what}: ${errorName(errorCode)}`)
    this.#mustJoin = true
    if (errorCode === ErrorCode.UNKNOWN_MEMBER_ID) this.id = ''
    if (this.id === '' || errorCode === ErrorCode.ILLEGAL_GENERATION) this.told = this.owned = []
    return false
  }

  #say(text: string): void {
    this.stage.say(`${this.options.name}: ${text}`)
  }
}

export function named(items: readonly string[]): { topic: string; partitions: number[] }[] {
  const byTopic = Map.groupBy(items, item => item.replace(/\d+$/, ''))
  return Array.from(byTopic, ([topic, own]) => ({
    topic,
    partitions: own.map(one => Number(one.slice(topic.length))),
  }))
}

export function itemsOf(lists: readonly { topic: string; partitions: readonly number[] }[]): string[] {
  return lists.flatMap(({ topic, partitions }) => partitions.map(number => `${topic}${number}`))
}
