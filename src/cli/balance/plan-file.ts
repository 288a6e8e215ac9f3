/**
 * Reads a plan of reassignments in the JSON format of Apache Kafka, which other planners write too:
 * `{"version": 1, "partitions": [{"topic": "orders", "partition": 0, "replicas": [2, 3, 4]}]}`.
 */
import { readInputFile } from '../../base/node/input-file.ts'
import { topicPartitionKey } from '../../client/topic-partition.ts'
import type { PlacedPartition } from '../../cluster/balance/replica-layout.ts'
import { InputError } from '../failure.ts'
import { parseJsonInput } from '../input.ts'

const EXAMPLE = '{"topic": "orders", "partition": 0, "replicas": [2, 3, 4]}'

/** Returns the partitions of a plan. There is at least one, and none is there twice. */
export async function readPlanFile(path: string): Promise<PlacedPartition[]> {
  const text = (await readInputFile(path)).toString('utf8')
  const entries = parseJsonInput<{ partitions?: unknown } | null>(text, path)?.partitions
  if (!Array.isArray(entries) || entries.length === 0)
    throw new InputError(`${path}: must have the form {"partitions": [${EXAMPLE}]}`)
  const seen = new Set<string>()
  return entries.map((entry, at) => {
    const refusal = (reason: string) => new InputError(`${path}: entry ${at + 1} ${reason}`)
    const { topic, partition, replicas, log_dirs: dirs = [] } = entry ?? {}
    const hasBrokers = Array.isArray(replicas) && replicas.length > 0 && replicas.every(isId)
    if (typeof topic !== 'string' || !isId(partition) || !hasBrokers)
      throw refusal(`must have the form ${EXAMPLE}`)
    if (!Array.isArray(dirs) || dirs.some(dir => dir !== 'any'))
      throw refusal('specifies log directories: remove them, and use loggerhead cluster log-dirs move')
    if (seen.has(topicPartitionKey({ topic, partition }))) throw refusal(`repeats ${topic}-${partition}`)
    seen.add(topicPartitionKey({ topic, partition }))
    return { topic, partition, replicas }
  })
}

function isId(value: unknown): value is number {
  return typeof value === 'number' && Number.isInteger(value) && value >= 0 && value < 2 ** 31
}
