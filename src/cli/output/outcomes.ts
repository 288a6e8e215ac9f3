/**
 * Reports the results of a command that handles several topics, groups or other things. Prints one line for
 * each of them, and sets the exit code to 1 if any of them failed.
 */
import type { KafkaError } from '../../protocol/errors.ts'
import { kafkaText } from '../failure.ts'
import { withOwnCommand } from '../own-command.ts'
import type { Terminal } from '../terminal.ts'
import { printResult } from './results.ts'
import { tableLines } from './table.ts'

/**
 * The result for one topic, group or other thing that the command line names. `error` is undefined on
 * success.
 */
export interface NamedOutcome {
  readonly name: string
  readonly error: KafkaError | undefined
}

/**
 * Prints the outcomes as a table or as JSON. In the table, `done` is the status of an outcome without an
 * error. The JSON form is `[{KIND: name, "error": null | name of the error, "message": …}]`.
 */
export async function printOutcomes(
  terminal: Terminal,
  options: { json?: boolean },
  outcomes: readonly NamedOutcome[],
  { kind, done }: { kind: string; done: string },
): Promise<void> {
  const values = outcomes.map(({ name, error }) => ({
    [kind]: name,
    error: error?.error ?? null,
    ...(error && { message: error.message }),
  }))
  await printResult(terminal, options, values, () =>
    tableLines(
      [kind.toUpperCase(), 'STATUS'],
      outcomes.map(({ name, error }) => [
        name,
        error ? withOwnCommand(kafkaText(error), terminal.command) : done,
      ]),
    ),
  )
  if (outcomes.some(({ error }) => error)) terminal.exit(1)
}
