/** Implements `loggerhead topic add-partitions`, `loggerhead topic delete` and `loggerhead topic trim`. */
import type { KnownTopic } from '../../../client/cluster-view.ts'
import { offsetsAt, readBounds } from '../../../client/offsets.ts'
import { deleteTopics, growTopics, trimPartitions, waitForMetadata } from '../../../client/topics.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import { SCHEMAS_TOPIC } from '../../../protocol/internal/topic-names.ts'
import { type DeleteOptions, isConfirmed, mayDeleteNames } from '../../confirm.ts'
import type { ClusterRun } from '../../connect/cluster-flags.ts'
import { kafkaText, UsageError } from '../../failure.ts'
import { parseCount } from '../../numbers.ts'
import { printOutcomes } from '../../output/outcomes.ts'
import { printResult } from '../../output/results.ts'
import { tableLines } from '../../output/table.ts'
import { withOwnCommand } from '../../own-command.ts'
import { parseOffsetRange } from '../../records/offset-range.ts'
import { type PartitionsOption, requirePartitions, requireTopics } from '../../topic-names.ts'

export async function addTopicPartitions(
  run: ClusterRun<{ num: string }>,
  names: readonly string[],
): Promise<void> {
  const { client, options } = run
  const more = parseCount(options.num, '--num')
  const topics = await requireTopics(client, names)
  const counts = new Map(topics.map(({ name, partitions }) => [name, partitions.length + more]))
  const grown = await growTopics(client, counts)
  const done = grown.filter(({ error }) => !error).map(({ topic }) => topic)
  await waitForMetadata(client, done, ({ name, partitions }) => partitions.length >= counts.get(name)!)
  const outcomes = grown.map(({ topic, error }) => ({ name: topic, error }))
  await printOutcomes(run, outcomes, { kind: 'topic', done: 'OK' })
}

export async function removeTopics(run: ClusterRun<DeleteOptions>, names: readonly string[]): Promise<void> {
  const { client, options } = run
  const topics = await requireTopics(client, names, { regex: options.regex })
  const found = topics.map(({ name }) => name)
  if (!(await mayDeleteNames(run, 'topic', found))) return
  // A pattern never confirms anything: its author may not have thought of these topics.
  const warnings = options.regex ? [] : topics.flatMap(topic => findStateWarning(topic) ?? [])
  const hasState = warnings.length > 0
  if (hasState && !(await isConfirmed(run, warnings, `Delete ${found.join(', ')}?`))) return
  const removed = await deleteTopics(client, found, { isConfirmed: hasState })
  const done = removed.filter(({ error }) => !error).map(({ topic }) => topic)
  await waitForMetadata(client, done, ({ errorCode }) => errorCode !== 0)
  const outcomes = removed.map(({ topic, error }) => ({ name: topic, error }))
  await printOutcomes(run, outcomes, { kind: 'topic', done: 'OK' })
}

/** Returns a warning for a topic that brokers delete only if a person confirms it. */
function findStateWarning({ name, isInternal, partitions }: KnownTopic): string | undefined {
  if (name === SCHEMAS_TOPIC)
    return "_schemas contains all of the registry's schemas: without it, no consumer can decode their records"
  if (!isInternal || partitions.some(({ leader, inSync }) => leader >= 0 && inSync.length > 0))
    return undefined
  return `${name} is unavailable, and deleting it discards all its data, even on brokers that return`
}

export async function trimTopic(
  run: ClusterRun<PartitionsOption & { offset: string }>,
  name: string,
): Promise<void> {
  const { client, terminal, options } = run
  const { from, until } = parseOffsetRange(options.offset, client.clock.wall())
  if (until) throw new UsageError(`--offset ${options.offset}: must be one offset, the first one to keep`)
  const bounds = await readBounds(client, await requirePartitions(client, [name], options))
  const offsets = await offsetsAt(client, bounds, from)
  const trims = bounds.map(({ topic, partition }, at) => ({ topic, partition, offset: offsets[at]! }))
  const outcomes = await trimPartitions(client, trims)
  const rows = outcomes.map((outcome, at) => ({
    topic: name,
    partition: bounds[at]!.partition,
    ...(outcome instanceof KafkaError
      ? {
          logStartOffset: null,
          error: outcome.error,
          message: withOwnCommand(kafkaText(outcome), terminal.command),
        }
      : { logStartOffset: outcome, error: null, message: 'OK' }),
  }))
  await printResult(run, rows, () =>
    tableLines(
      ['TOPIC', 'PARTITION', 'NEW START', 'STATUS'],
      rows.map(({ partition, logStartOffset, message }) => [name, partition, logStartOffset, message]),
    ),
  )
  if (rows.some(({ error }) => error !== null)) terminal.exit(1)
}
