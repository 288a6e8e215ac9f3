/** Asks the user before a command does something that cannot be undone, or that takes long. */
import type { Command } from 'commander'
import { printOutcomes } from './output/outcomes.ts'
import { tableLines } from './output/table.ts'
import { type CommandRun, linesOf, type Terminal } from './terminal.ts'

/**
 * Shows `notes` and a question, and returns whether the answer is yes. Any other answer means that nothing
 * changes: the exit code is then 1. With `yes`, the user has agreed on the command line, and nothing is
 * shown.
 *
 * A script must pass `yes`. Its input is not read, because that may be a pipe that never ends, or the list
 * over which it loops.
 */
export async function isConfirmed(
  { terminal, options }: CommandRun<{ readonly yes?: boolean }>,
  notes: readonly string[],
  question: string,
): Promise<boolean> {
  if (options.yes) return true
  for (const line of notes) terminal.note(line)
  if (terminal.isTyped && (await answersYes(terminal, question))) return true
  terminal.note(`nothing was changed${terminal.isTyped ? '' : '; add --yes to proceed without confirmation'}`)
  terminal.exit(1)
  return false
}

async function answersYes(terminal: Terminal, question: string): Promise<boolean> {
  terminal.progress(`${question} [y/N] `)
  for await (const line of linesOf(terminal.input)) {
    terminal.closeInput()
    return /^\s*y(es)?\s*$/i.test(line)
  }
  return false
}

/** The options of a command that deletes things by their names. */
export interface DeleteOptions {
  regex?: boolean
  dry?: boolean
  yes?: boolean
}

export function withDeleteOptions(command: Command): Command {
  return command
    .option(
      '-r, --regex',
      'treat the names as regular expressions; shows the matches and asks for confirmation',
    )
    .option('-d, --dry', 'only show what would be deleted')
    .option('--yes', 'skip the confirmation prompt')
}

/**
 * Returns whether the named things shall be deleted now. With `--dry`, prints them instead. If a pattern has
 * found them, the user sees all of them first, and is asked. `kind` is a noun such as `topic`.
 */
export async function mayDeleteNames(
  run: CommandRun<DeleteOptions & { json?: boolean }>,
  kind: string,
  names: readonly string[],
): Promise<boolean> {
  if (run.options.dry) {
    const outcomes = names.map(name => ({ name, error: undefined }))
    await printOutcomes(run, outcomes, { kind, done: 'would be deleted' })
    return false
  }
  if (!run.options.regex) return true
  const matches = tableLines(
    [kind.toUpperCase()],
    names.map(name => [name]),
  )
  const question = names.length === 1 ? `Delete this ${kind}?` : `Delete these ${names.length} ${kind}s?`
  return isConfirmed(run, matches, question)
}
