/** `loggerhead consume` without a group: reads all partitions of the topics, or only the given partitions. */
import type { KnownTopic } from '../../client/cluster-view.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { PartitionFetcher, type PartitionFetcherOptions } from '../../client/partition-fetcher.ts'
import type { TopicPartition } from '../../client/topic-partition.ts'
import { InputError } from '../failure.ts'
import type { Terminal } from '../terminal.ts'
import { requireTopics } from '../topic-names.ts'
import type { ConsumeRange } from './offset-range.ts'
import { type PrintOptions, RecordPrinter } from './record-printer.ts'
import { readPositions } from './resolve-offsets.ts'

/** The records to read, and how to print them. */
export interface Consumption extends PrintOptions {
  readonly topics: readonly string[]
  readonly regex: boolean
  readonly partitions: readonly number[] | undefined
  readonly range: ConsumeRange
  readonly follow: boolean
  readonly reading: PartitionFetcherOptions
}

/**
 * Prints records until the limit or the end of the range is reached, or until the user presses Ctrl-C.
 * Commits no offsets.
 */
export async function consumePartitions(
  client: KafkaClient,
  terminal: Terminal,
  consumption: Consumption,
): Promise<void> {
  const { topics, regex, partitions, reading } = consumption
  const views = await requireTopics(client, topics, { regex })
  const positions = await readPositions(client, terminal, chosenPartitions(views, partitions), consumption)
  const printer = new RecordPrinter(terminal, client.clock, consumption)
  printer.expect(positions)
  const reader = new PartitionFetcher(client, positions, reading)
  const stopListening = terminal.onInterrupt(() => reader.stop())
  try {
    for await (const batch of reader.batches()) {
      await printer.print(batch)
      if (printer.isDone) break
    }
  } finally {
    stopListening()
    printer.end()
  }
}

function chosenPartitions(
  topics: readonly KnownTopic[],
  chosen: readonly number[] | undefined,
): TopicPartition[] {
  return topics.flatMap(({ name, partitions }) => {
    const numbers = partitions.map(({ partition }) => partition)
    const missing = chosen?.find(number => !numbers.includes(number))
    if (missing !== undefined)
      throw new InputError(
        `topic ${name} has no partition ${missing}, only ${numbers.length === 1 ? '0' : `0 to ${numbers.length - 1}`}`,
      )
    return (chosen ?? numbers).map(partition => ({ topic: name, partition }))
  })
}
