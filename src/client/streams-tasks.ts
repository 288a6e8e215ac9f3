/** Reads the description of a streams group: the tasks of its members, and the partitions that they read. */
import type { StreamsGroupDescribe } from '../protocol/messages/streams-group-describe.ts'
import type { ResponseOf } from '../protocol/schema.ts'
import type { TopicPartition } from './topic-partition.ts'

type Described = ResponseOf<typeof StreamsGroupDescribe>['groups'][number]
type Assignment = Described['members'][number]['assignment']

/** The tasks of a member of a streams group. A task is named as in Kafka Streams: `SUBTOPOLOGY_PARTITION`. */
export interface StreamsMemberTasks {
  readonly active: readonly string[]
  readonly standby: readonly string[]
  readonly warmup: readonly string[]
}

export function memberTasksOf({ activeTasks, standbyTasks, warmupTasks }: Assignment): StreamsMemberTasks {
  const names = (tasks: Assignment['activeTasks']) =>
    tasks
      .flatMap(({ subtopologyId, partitions }) =>
        partitions.map(partition => `${subtopologyId}_${partition}`),
      )
      .sort((a, b) => a.localeCompare(b, 'en', { numeric: true }))
  return { active: names(activeTasks), standby: names(standbyTasks), warmup: names(warmupTasks) }
}

/** Returns the topics that each subtopology reads, by its id. */
export function inputsOf({ topology }: Described): Map<string, string[]> {
  return new Map(
    topology?.subtopologies?.map(({ subtopologyId, sourceTopics, repartitionSourceTopics }) => [
      subtopologyId,
      [...sourceTopics, ...repartitionSourceTopics.map(({ name }) => name)],
    ]),
  )
}

/**
 * Returns the partitions that the active tasks read. A subtopology has as many tasks as its largest input
 * has partitions, so some of them have nothing to read in a smaller one.
 */
export function partitionsRead(
  { activeTasks }: Assignment,
  inputs: ReadonlyMap<string, readonly string[]>,
  countOf: (topic: string) => number,
): TopicPartition[] {
  return activeTasks.flatMap(({ subtopologyId, partitions }) =>
    (inputs.get(subtopologyId) ?? []).flatMap(topic =>
      partitions.filter(partition => partition < countOf(topic)).map(partition => ({ topic, partition })),
    ),
  )
}
