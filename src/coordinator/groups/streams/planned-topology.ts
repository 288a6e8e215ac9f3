/**
 * The topology of a streams group, with all that follows from it. Its plan follows the topics of the cluster.
 * Only `sent` is stored: a new coordinator derives the rest, or asks a member for it.
 */
import { isDeepStrictEqual } from 'node:util'
import { LongKeyMap } from '../../../base/collections/long-key-map.ts'
import type { StreamsGroupTopologyDescriptionUpdate } from '../../../protocol/messages/streams-group-topology-description-update.ts'
import type { RequestOf } from '../../../protocol/schema.ts'
import type { NamedPartitions } from '../consumer/embedded-protocol.ts'
import { estimateHeapBytes } from '../group-memory.ts'
import { itemListsOf, targetFrom } from '../heartbeat/assignment.ts'
import type { HeartbeatMember } from '../heartbeat/members.ts'
import { metadataHashOf, type TopicDirectory, TopicMonitor } from '../topic-directory.ts'
import { type StreamsMetadata, type TaskLists, taskListsOf } from './streams-records.ts'
import {
  planTopology,
  type StreamsGroupStatus,
  type StreamsInternalTopic,
  type StreamsTopology,
  subtopologyInputsOf,
  type TopologyPlan,
  topologyTopicsOf,
} from './topology.ts'

type Description = RequestOf<typeof StreamsGroupTopologyDescriptionUpdate>['topologyDescription']

/** Creates topics with the rights of a member. Resolves with the reason if that fails, and never rejects. */
export type CreateInternalTopics = (topics: readonly StreamsInternalTopic[]) => Promise<string | undefined>

/** The indexes and the plan of a topology take up to twice as much memory as the topology itself. */
const TOPOLOGY_FACTOR = 3
const CREATION_RETRY_MS = 1_000
const DESCRIPTION_RETRY_MS = 30_000

export class PlannedTopology {
  readonly sent: StreamsTopology
  /** All topics that the topology names. */
  readonly #topics: ReadonlySet<string>
  readonly #sentBytes: number
  #description: Description | undefined
  #descriptionBytes = 0
  readonly #directory: TopicDirectory
  readonly #watch: TopicMonitor
  /**
   * The input topics by subtopology id, and the other way round. Each counts once, however often it is named.
   */
  readonly #inputs: ReadonlyMap<string, readonly string[]>
  readonly #readers = new Map<string, string>()
  #planned!: { readonly plan: TopologyPlan; readonly hash: number }
  #creationFailure: string | undefined
  #createAt = Number.NEGATIVE_INFINITY
  #askAt = Number.NEGATIVE_INFINITY

  constructor(sent: StreamsTopology, directory: TopicDirectory) {
    this.sent = sent
    this.#topics = topologyTopicsOf(sent)
    this.#sentBytes = estimateHeapBytes(sent)
    this.#directory = directory
    this.#watch = new TopicMonitor(directory)
    for (const one of sent.subtopologies)
      for (const name of subtopologyInputsOf(one)) this.#readers.set(name, one.subtopologyId)
    this.#inputs = Map.groupBy(this.#readers.keys(), name => this.#readers.get(name)!)
  }

  get bytes(): number {
    return TOPOLOGY_FACTOR * this.#sentBytes + this.#descriptionBytes
  }

  /** The topology for people to read (KIP-1331). */
  get description(): Description | undefined {
    return this.#description
  }

  set description(description: Description) {
    this.#description = description
    this.#descriptionBytes = estimateHeapBytes(description)
  }

  get epoch(): number {
    return this.sent.epoch
  }

  get plan(): TopologyPlan {
    return this.#current().plan
  }

  get hash(): number {
    return this.#current().hash
  }

  /** The problem of the plan, with the reason why the last creation of topics has failed. */
  get problem(): StreamsGroupStatus | undefined {
    const { problem, missing } = this.plan
    if (!problem || missing.length === 0 || !this.#creationFailure) return problem
    return { ...problem, statusDetail: `${problem.statusDetail} ${this.#creationFailure}` }
  }

  get hasCreationFailed(): boolean {
    return this.#creationFailure !== undefined
  }

  /** The input of the assignor. Empty while the plan has a problem. */
  get subtopologies() {
    const { tasks } = this.plan
    return this.sent.subtopologies
      .filter(({ subtopologyId }) => tasks.has(subtopologyId))
      .map(({ subtopologyId: id, stateChangelogTopics: { length } }) => {
        return { id, tasks: tasks.get(id)!, isStateful: length > 0 }
      })
  }

  /** Returns the id of the subtopology that reads a topic. */
  readerOf(topic: string): string | undefined {
    return this.#readers.get(topic)
  }

  equals(other: StreamsTopology): boolean {
    const byId = ({ subtopologies }: StreamsTopology) =>
      new Map(subtopologies.map(one => [one.subtopologyId, one]))
    return other.epoch === this.epoch && isDeepStrictEqual(byId(other), byId(this.sent))
  }

  /** Starts to create the missing internal topics, unless an attempt is under way or has just failed. */
  createMissing(create: CreateInternalTopics, now: () => number): void {
    const { missing } = this.plan
    if (missing.length === 0 || now() < this.#createAt) return
    this.#createAt = Number.POSITIVE_INFINITY
    void create(missing).then(failure => {
      this.#creationFailure = failure
      this.#createAt = failure ? now() + CREATION_RETRY_MS : now()
    })
  }

  /** Returns whether this response shall ask for the description. One member at a time is enough. */
  asksForDescription(now: number): boolean {
    if (this.description || now < this.#askAt) return false
    this.#askAt = now + DESCRIPTION_RETRY_MS
    return true
  }

  /** Returns the partitions that some tasks read. A task's smaller inputs may lack its partition. */
  partitionsOf(tasks: TaskLists['activeTasks']): NamedPartitions[] {
    const { partitions: counts } = this.plan
    return tasks.flatMap(({ subtopologyId, partitions }) =>
      (this.#inputs.get(subtopologyId) ?? []).flatMap(topic => {
        const own = partitions.filter(number => number < (counts.get(topic) ?? 0))
        return own.length > 0 ? { topic, partitions: own } : []
      }),
    )
  }

  /**
   * Returns where the state of each partition is, for interactive queries. Kafka has one entry for each
   * thread, but Kafka Streams before 4.4 keeps only the last one of an endpoint (KAFKA-20782).
   */
  endpointsOf(members: Iterable<HeartbeatMember<StreamsMetadata>>) {
    const reachable = [...members].filter(({ metadata }) => metadata.userEndpoint)
    const byEndpoint = LongKeyMap.grouping(reachable, ({ metadata }) => JSON.stringify(metadata.userEndpoint))
    return Array.from(byEndpoint.values(), threads => {
      const { activeTasks, standbyTasks } = taskListsOf(
        targetFrom(threads.flatMap(({ current }) => itemListsOf(current.assigned))),
      )
      return {
        userEndpoint: threads[0]!.metadata.userEndpoint!,
        activePartitions: this.partitionsOf(activeTasks),
        standbyPartitions: this.partitionsOf(standbyTasks),
      }
    })
  }

  #current() {
    if (this.#watch.hasChanged(this.#topics)) {
      const plan = planTopology(this.sent, name => this.#directory.findTopic(name)?.partitions)
      this.#planned = { plan, hash: metadataHashOf(this.#directory, this.#topics) }
    }
    return this.#planned
  }
}
