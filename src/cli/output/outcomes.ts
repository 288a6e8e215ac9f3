/**
 * Reports the results of a command that handles several topics, groups or other things. Prints one line for
 * each of them, and sets the exit code to 1 if any of them failed.
 */
import type { PartitionOutcome } from '../../client/topic-partition.ts'
import type { KafkaError } from '../../protocol/errors.ts'
import { kafkaText } from '../failure.ts'
import { withOwnCommand } from '../own-command.ts'
import type { CommandRun } from '../terminal.ts'
import { printResult } from './results.ts'
import { tableLines } from './table.ts'

/**
 * The result for one topic, group or other thing that the command line names. `error` is undefined on
 * success.
 */
export interface NamedOutcome {
  readonly name: string | number
  readonly error: KafkaError | undefined
}

/**
 * Prints the outcomes as a table or as JSON. In the table, `done` is the status of an outcome without an
 * error. The JSON form is `[{KIND: name, "error": null | name of the error, "message": …}]`.
 */
export async function printOutcomes(
  run: CommandRun,
  outcomes: readonly NamedOutcome[],
  { kind, heading = kind.toUpperCase(), done }: { kind: string; heading?: string; done: string },
): Promise<void> {
  const rows = outcomes.map(({ name, error }) => ({ subject: { [kind]: name }, error }))
  await printRows(run, [heading], rows, done)
}

/** Like `printOutcomes`, for partitions. The JSON form is `[{"topic", "partition", "error", "message"}]`. */
export async function printPartitionOutcomes(
  run: CommandRun,
  outcomes: readonly PartitionOutcome[],
  done = 'OK',
): Promise<void> {
  const rows = outcomes.map(({ topic, partition, error }) => ({ subject: { topic, partition }, error }))
  await printRows(run, ['TOPIC', 'PARTITION'], rows, done)
}

async function printRows(
  run: CommandRun,
  headings: readonly string[],
  rows: readonly { subject: Record<string, string | number>; error: KafkaError | undefined }[],
  done: string,
): Promise<void> {
  const values = rows.map(({ subject, error }) => ({
    ...subject,
    error: error?.error ?? null,
    ...(error && { message: error.message }),
  }))
  await printResult(run, values, () =>
    tableLines(
      [...headings, 'STATUS'],
      rows.map(({ subject, error }) => [
        ...Object.values(subject),
        error ? withOwnCommand(kafkaText(error), run.terminal.command) : done,
      ]),
    ),
  )
  if (rows.some(({ error }) => error)) run.terminal.exit(1)
}
