/**
 * The brokers that an operation can use: one embedded broker, or those of an embedded cluster that run now.
 *
 * Programs may ask any broker of a cluster. This file finds the broker that can answer: the controller, or
 * the leader of a partition. If that one changes or dies in the meantime, the operation is tried again.
 */
import { type Clock, pause } from '../base/clock.ts'
import type { Random } from '../base/random.ts'
import type { BrokerContext } from '../broker/dispatch/broker-context.ts'
import type { TopicImage } from '../cluster/metadata/metadata-image.ts'
import type { Partition } from '../cluster/partitions/partition.ts'
import { type ErrorName, KafkaError } from '../protocol/errors.ts'
import { SCHEMAS_TOPIC } from '../protocol/internal/topic-names.ts'
import type { ServedBroker } from '../server/served-broker.ts'
import { type RegistryControl, UncheckedRegistry } from '../services/registry/contract.ts'
import { PastTopics } from '../services/service.ts'
import { ConsumerActivity } from './consumer-activity.ts'

/** A broker that runs in this process. */
export interface LiveNode {
  readonly context: BrokerContext
  readonly use: ServedBroker['use']
  readonly history: ServedBroker['broker']['history']
  readonly resetServices: () => Promise<void>
  /** Returns the result of the broker's work. Rejects with a temporary error if the broker dies first. */
  readonly whileRunning: <T>(work: Promise<T>) => Promise<T>
}

/** A partition, as its leader sees it. */
export interface LedPartition {
  readonly partition: Partition
  readonly context: BrokerContext
}

/** A partition on one of the brokers that run. */
export interface LiveReplica extends LedPartition {
  readonly node: LiveNode
}

/** Errors that a cluster usually overcomes by itself, because another broker takes over. */
const TEMPORARY: ReadonlySet<ErrorName> = new Set([
  'COORDINATOR_LOAD_IN_PROGRESS',
  'COORDINATOR_NOT_AVAILABLE',
  'LEADER_NOT_AVAILABLE',
  'NOT_CONTROLLER',
  'NOT_COORDINATOR',
  'NOT_ENOUGH_REPLICAS',
  'NOT_LEADER_OR_FOLLOWER',
])
/** By default, vitest and jest end a test after five seconds. The error of the operation says more. */
const TIMEOUT_MS = 4_000
const RETRY_MS = 10

export class LiveNodes {
  readonly clock: Clock
  readonly random: Random
  readonly consumers = new ConsumerActivity()
  readonly pastTopics = new PastTopics()
  readonly #running: () => readonly LiveNode[]
  readonly #isCutOff: (nodeId: number) => boolean

  /** `running` returns the brokers that run now. The clock must go on when a broker is killed. */
  constructor(
    { clock, random }: { clock: Clock; random: Random },
    running: () => readonly LiveNode[],
    isCutOff: (nodeId: number) => boolean = () => false,
  ) {
    this.#isCutOff = isCutOff
    this.clock = clock
    this.random = random
    this.#running = running
  }

  /** The brokers that run now. */
  get running(): readonly LiveNode[] {
    return this.#running()
  }

  /** Whether any broker runs. */
  get isRunning(): boolean {
    return this.#running().length > 0
  }

  /** The broker that knows the newest metadata. Throws if no broker runs. */
  get newest(): BrokerContext {
    return this.newestNode.context
  }

  /** Returns whether the brokers belong to a cluster. */
  get isCluster(): boolean {
    return this.newest.cluster.hasOthers
  }

  /** Lets the services of all running brokers forget what they have in memory. */
  async resetServices(): Promise<void> {
    await Promise.all(this.#running().map(node => node.whileRunning(node.resetServices())))
  }

  /** Calls `run` with the schema registry of a broker that is not cut off, and loads that if necessary. */
  onRegistry<T>(run: (registry: RegistryControl) => Promise<T>): Promise<T> {
    return this.retrying(() => {
      const { use, whileRunning } = this.findLeader(SCHEMAS_TOPIC) ?? this.newestNode
      return whileRunning(use(UncheckedRegistry, undefined).then(run))
    })
  }

  /** Calls `run` with the broker that decides changes of topics, settings and quotas. */
  onController<T>(run: (context: BrokerContext) => Promise<T>): Promise<T> {
    return this.retrying(() => {
      const node = this.controllerNode
      if (node) return node.whileRunning(run(node.context))
      if (this.isCluster)
        throw new KafkaError('NOT_CONTROLLER', 'too few brokers are running to elect a controller')
      return run(this.newest)
    })
  }

  /**
   * Returns a topic. If it is just being created, waits until clients can use it. Throws
   * UNKNOWN_TOPIC_OR_PARTITION if it does not exist.
   */
  async requireTopic(name: string): Promise<TopicImage> {
    const { context, whileRunning } = this.newestNode
    const topic = await whileRunning(context.cluster.whenUsable(context.cluster.metadata.findTopic(name)))
    if (topic) return topic
    throw new KafkaError('UNKNOWN_TOPIC_OR_PARTITION', `there is no topic ${name}`)
  }

  /** Calls `run` with a partition on the broker that leads it. */
  onLeader<T>(topic: TopicImage, index: number, run: (led: LedPartition) => Promise<T>): Promise<T> {
    if (!topic.partitions[index]) {
      const text = `there is no partition ${index} of topic ${topic.name}`
      return Promise.reject(new KafkaError('UNKNOWN_TOPIC_OR_PARTITION', text))
    }
    return this.retrying(() => {
      const replicas = this.#replicasOf(topic, index)
      const leader = leaderAmong(replicas) ?? (this.isCluster ? undefined : replicas[0])
      if (leader) return leader.node.whileRunning(run(leader))
      throw new KafkaError('LEADER_NOT_AVAILABLE', `${topic.name}-${index} has no leader`)
    })
  }

  /** Returns the leader's replica of a partition, or without a leader the one that is furthest ahead. */
  findPartition({ topicId }: { topicId: string }, index: number): Partition | undefined {
    const replicas = this.#replicasOf({ topicId }, index)
    const [furthest] = replicas.toSorted((a, b) => b.partition.highWatermark - a.partition.highWatermark)
    return (leaderAmong(replicas) ?? furthest)?.partition
  }

  /** Returns whether a broker still runs, and is not cut off from the others. */
  isReachable(node: LiveNode): boolean {
    const { context } = node
    return this.#running().some(one => one.context === context) && !this.#isCutOff(context.cluster.nodeId)
  }

  reachableReplicasOf(topic: TopicImage, index: number): LiveReplica[] {
    return this.#replicasOf(topic, index).filter(({ node }) => this.isReachable(node))
  }

  /** Returns the id of the broker that leads a partition, or undefined if none does. */
  leaderOf(topic: TopicImage, index: number): number | undefined {
    return leaderAmong(this.#replicasOf(topic, index))?.context.cluster.nodeId
  }

  /** Returns the broker that leads the first partition of a topic, or undefined if none does. */
  findLeader(topicName: string): LiveNode | undefined {
    const topic = this.newest.cluster.metadata.findTopic(topicName)
    if (!topic) return undefined
    const replicas = this.#replicasOf(topic, 0)
    return (leaderAmong(replicas) ?? (this.isCluster ? undefined : replicas[0]))?.node
  }

  /** Calls `attempt` until it succeeds, as long as its errors are temporary. */
  async retrying<T>(attempt: () => Promise<T>, isTemporary = isTemporaryError): Promise<T> {
    const deadline = this.clock.mono() + TIMEOUT_MS
    for (;;) {
      try {
        return await attempt()
      } catch (error) {
        if (!isTemporary(error) || this.clock.mono() > deadline) throw error
      }
      await pause(this.clock, RETRY_MS, 'embedded-retry')
    }
  }

  get controllerNode(): LiveNode | undefined {
    return this.#running().find(({ context }) => context.cluster.isController)
  }

  get newestNode(): LiveNode {
    const replayed = ({ context }: LiveNode) => context.cluster.metadataLog.replayedEnd
    const [first, ...others] = this.#running()
    if (!first) throw new Error('no broker in the cluster is running: start them with cluster.start()')
    return others.reduce((newest, node) => (replayed(node) > replayed(newest) ? node : newest), first)
  }

  #replicasOf({ topicId }: { topicId: string }, index: number): LiveReplica[] {
    return this.#running().flatMap(node => {
      const { context } = node
      const partition = context.cluster.partitions.findById(topicId, index)
      return partition ? [{ node, context, partition }] : []
    })
  }
}

/**
 * Returns the replica that leads. A leader that was cut off may not know yet that it was replaced. So the one
 * with the highest epoch counts.
 */
function leaderAmong<R extends LedPartition>(replicas: readonly R[]): R | undefined {
  return replicas
    .filter(({ partition }) => partition.replica.isServing)
    .sort((a, b) => b.partition.leaderEpoch - a.partition.leaderEpoch)[0]
}

/** Returns whether a cluster usually overcomes an error by itself. */
export function isTemporaryError(error: unknown): boolean {
  return error instanceof KafkaError && TEMPORARY.has(error.error)
}
