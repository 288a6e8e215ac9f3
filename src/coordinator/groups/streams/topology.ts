/**
 * Derives the tasks and the internal topics of a streams group from its topology (KIP-1071). Pure.
 *
 *     source topics ─► subtopology ─► repartition topic ─► subtopology ─► …
 *                           └─► changelog topics               └─► changelog topics
 *
 * - A subtopology has as many tasks as its largest input has partitions, and so have its changelogs.
 * - A repartition topic without a fixed number of partitions gets that of the subtopologies that write it.
 * - The topics of a copartition group, which are joined, must all have the same number.
 */
import { KafkaError } from '../../../protocol/errors.ts'
import type { streamsGroupTopology } from '../../../protocol/internal/streams-group-records.ts'
import type { Decoded } from '../../../protocol/schema.ts'
import { validateTopicName } from '../../../storage/log/segment-names.ts'
import { requireValidRequest } from '../heartbeat/request-checks.ts'

export type StreamsTopology = Decoded<typeof streamsGroupTopology.value.fields>
export type Subtopology = StreamsTopology['subtopologies'][number]
/** `partitions` and `replicationFactor` are 0 if the topology leaves them open. */
export type StreamsInternalTopic = Subtopology['stateChangelogTopics'][number]

/** The codes of the statuses in a response to StreamsGroupHeartbeat. */
export const StreamsStatusCode = {
  STALE_TOPOLOGY: 0,
  MISSING_SOURCE_TOPICS: 1,
  INCORRECTLY_PARTITIONED_TOPICS: 2,
  MISSING_INTERNAL_TOPICS: 3,
  SHUTDOWN_APPLICATION: 4,
  ASSIGNMENT_DELAYED: 5,
  MISSING_CLIENT_TAGS: 6,
} as const

export interface StreamsGroupStatus {
  readonly statusCode: number
  readonly statusDetail: string
}

/** The result of a topology with the topics that exist. */
export interface TopologyPlan {
  /** Why no tasks can be assigned. Undefined if they can. */
  readonly problem?: StreamsGroupStatus
  /** The internal topics that must be created. */
  readonly missing: readonly StreamsInternalTopic[]
  /** The number of partitions of each topic, by name, and of tasks, by subtopology. Empty with a problem. */
  readonly partitions: ReadonlyMap<string, number>
  readonly tasks: ReadonlyMap<string, number>
}

/** These bounds keep the depth of the search, and the time and memory of an assignment small. */
export const SUBTOPOLOGIES_MAX = 1_000
export const TASKS_MAX = 50_000
/** Each assignment repeats the ids, and counts with a fixed size for each task. */
const SUBTOPOLOGY_ID_MAX = 100

type NamedTopics = Omit<Subtopology, 'sourceTopicRegex' | 'copartitionGroups'>

/** Returns the topics that a subtopology reads. */
export function subtopologyInputsOf({ sourceTopics, repartitionSourceTopics }: NamedTopics): string[] {
  return [...sourceTopics, ...repartitionSourceTopics.map(({ name }) => name)]
}

/** Returns all topics that a topology names. */
export function topologyTopicsOf({
  subtopologies,
}: {
  readonly subtopologies: readonly NamedTopics[]
}): Set<string> {
  return new Set(
    subtopologies.flatMap(one => [
      ...subtopologyInputsOf(one),
      ...one.repartitionSinkTopics,
      ...one.stateChangelogTopics.map(({ name }) => name),
    ]),
  )
}

/** Throws the client's error if a topology can never work, whichever topics exist. */
export function requireValidTopology(
  topology: StreamsTopology,
  isReserved: (topic: string) => boolean,
): void {
  const { subtopologies } = topology
  const hasRegex = subtopologies.some(({ sourceTopicRegex }) => sourceTopicRegex.length > 0)
  requireValidRequest(!hasRegex, 'A streams group cannot subscribe to topics by regular expression.')
  if (subtopologies.length > SUBTOPOLOGIES_MAX) refuse(`It has more than ${SUBTOPOLOGIES_MAX} subtopologies`)
  if (new Set(subtopologies.map(one => one.subtopologyId)).size < subtopologies.length)
    refuse('Two subtopologies have the same id')
  for (const name of topologyTopicsOf(topology)) {
    const fault = isReserved(name) ? 'it is internal to the broker' : validateTopicName(name)
    if (fault) refuse(`It cannot use the topic ${name}: ${fault}`)
  }
  for (const one of subtopologies) {
    if (one.subtopologyId.length > SUBTOPOLOGY_ID_MAX)
      refuse(`A subtopology id is longer than ${SUBTOPOLOGY_ID_MAX} characters`)
    const fixed = one.stateChangelogTopics.find(({ partitions }) => partitions !== 0)
    if (fixed) refuse(`The changelog topic ${fixed.name} must not specify a partition count`)
    if (subtopologyInputsOf(one).length === 0) refuse(`Subtopology ${one.subtopologyId} reads no topic`)
    if (copartitionGroupsOf(one).some(names => names.includes(undefined)))
      refuse(`A copartition group of subtopology ${one.subtopologyId} has an index without a topic`)
  }
  countRepartitions(topology, () => 1)
}

function refuse(why: string): never {
  throw new KafkaError('STREAMS_INVALID_TOPOLOGY', `The topology is invalid. ${why}.`)
}

/** Plans a valid topology. `partitionsOf` returns undefined for a topic that does not exist. */
export function planTopology(
  topology: StreamsTopology,
  partitionsOf: (topic: string) => number | undefined,
): TopologyPlan {
  const { subtopologies } = topology
  const sources = new Set(subtopologies.flatMap(({ sourceTopics }) => sourceTopics))
  const absent = [...sources].filter(name => partitionsOf(name) === undefined)
  if (absent.length > 0)
    return blocked(StreamsStatusCode.MISSING_SOURCE_TOPICS, `Source topics are missing: ${listOf(absent)}.`)
  const partitions = countRepartitions(topology, name => partitionsOf(name)!)
  for (const name of sources) partitions.set(name, partitionsOf(name)!)
  const mismatch = copartition(topology, sources, partitions)
  if (mismatch) return blocked(StreamsStatusCode.INCORRECTLY_PARTITIONED_TOPICS, mismatch)
  const tasks = new Map<string, number>()
  const internal = new Map<string, StreamsInternalTopic>()
  for (const one of subtopologies) {
    const count = maxOf(subtopologyInputsOf(one).map(name => partitions.get(name)!))
    tasks.set(one.subtopologyId, count)
    for (const topic of one.repartitionSourceTopics) internal.set(topic.name, topic)
    // A table that is read from a topic may use this topic as its changelog.
    for (const topic of one.stateChangelogTopics.filter(({ name }) => !sources.has(name))) {
      internal.set(topic.name, topic)
      partitions.set(topic.name, Math.max(count, partitions.get(topic.name) ?? 0))
    }
  }
  const total = tasks.values().reduce((sum, count) => sum + count, 0)
  if (total > TASKS_MAX)
    return blocked(
      StreamsStatusCode.INCORRECTLY_PARTITIONED_TOPICS,
      `The topology has ${total} tasks, but the limit is ${TASKS_MAX}.`,
    )
  const missing: StreamsInternalTopic[] = []
  for (const topic of internal.values()) {
    const [wanted, found] = [partitions.get(topic.name)!, partitionsOf(topic.name)]
    if (found === undefined) missing.push({ ...topic, partitions: wanted })
    else if (found !== wanted) {
      const text = `The internal topic ${topic.name} has ${found} partitions, but the topology requires ${wanted}.`
      return blocked(StreamsStatusCode.INCORRECTLY_PARTITIONED_TOPICS, text)
    }
  }
  if (missing.length === 0) return { missing, partitions, tasks }
  const text = `Internal topics are missing: ${listOf(missing.map(({ name }) => name))}.`
  return { ...blocked(StreamsStatusCode.MISSING_INTERNAL_TOPICS, text), missing }
}

function blocked(statusCode: number, statusDetail: string): TopologyPlan {
  return { problem: { statusCode, statusDetail }, missing: [], partitions: new Map(), tasks: new Map() }
}

function fixedCountsOf({ subtopologies }: StreamsTopology): Map<string, number> {
  const topics = subtopologies.flatMap(({ repartitionSourceTopics }) => repartitionSourceTopics)
  return new Map(topics.filter(({ partitions }) => partitions > 0).map(one => [one.name, one.partitions]))
}

/** Returns the number of partitions of each repartition topic. Throws if one depends on itself. */
function countRepartitions(
  topology: StreamsTopology,
  sourcePartitionsOf: (topic: string) => number,
): Map<string, number> {
  const counts = fixedCountsOf(topology)
  const sinks = topology.subtopologies.flatMap(one => one.repartitionSinkTopics.map(name => ({ name, one })))
  const writers = Map.groupBy(sinks, ({ name }) => name)
  /** 0 while the search is inside the subtopology. */
  const widths = new Map<Subtopology, number>()
  const countOf = (name: string): number => {
    const own = writers.get(name) ?? []
    const count = counts.get(name) ?? maxOf(own.map(({ one }) => widthOf(one)))
    if (count === 0) refuse(`No subtopology writes to the repartition topic ${name}`)
    counts.set(name, count)
    return count
  }
  const widthOf = (one: Subtopology): number => {
    if (widths.get(one) === 0) refuse(`Subtopology ${one.subtopologyId} is part of a cycle`)
    if (!widths.has(one)) {
      widths.set(one, 0)
      const repartitions = one.repartitionSourceTopics.map(({ name }) => countOf(name))
      widths.set(one, maxOf([...one.sourceTopics.map(sourcePartitionsOf), ...repartitions]))
    }
    return widths.get(one)!
  }
  for (const one of topology.subtopologies) widthOf(one)
  return counts
}

/**
 * Makes the repartition topics of each copartition group match the others. Returns why that is impossible.
 */
function copartition(
  topology: StreamsTopology,
  sources: ReadonlySet<string>,
  partitions: Map<string, number>,
) {
  const fixed = fixedCountsOf(topology)
  for (const names of topology.subtopologies.flatMap(copartitionGroupsOf) as string[][]) {
    const given = names.filter(name => sources.has(name) || fixed.has(name))
    const counts = (given.length > 0 ? given : names).map(name => partitions.get(name)!)
    const count = maxOf(counts)
    if (given.length > 0 && counts.some(other => other !== count)) {
      const list = listOf(given.map(name => `${name} has ${partitions.get(name)}`))
      return `Joined topics must have the same number of partitions, but ${list}.`
    }
    for (const name of names) partitions.set(name, count)
  }
  return undefined
}

function copartitionGroupsOf(one: Subtopology): (string | undefined)[][] {
  return one.copartitionGroups.map(group => [
    ...group.sourceTopics.map(i => one.sourceTopics[i]),
    ...group.repartitionSourceTopics.map(i => one.repartitionSourceTopics[i]?.name),
  ])
}

function maxOf(numbers: readonly number[]): number {
  return numbers.reduce((max, number) => Math.max(max, number), 0)
}

const LISTED_MAX = 5

function listOf(texts: readonly string[]): string {
  const more = texts.length > LISTED_MAX ? `, and ${texts.length - LISTED_MAX} more` : ''
  return texts.slice(0, LISTED_MAX).join(', ') + more
}
