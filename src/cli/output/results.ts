/** Prints the results of commands: lines for people, JSON for programs. */
import type { CommandRun, Terminal } from '../terminal.ts'
import { withoutColours } from './table.ts'

async function printTo(terminal: Terminal, lines: Iterable<string>): Promise<void> {
  const hasColours = terminal.showsResults && !terminal.env.NO_COLOR
  for (const line of lines) await terminal.write(`${hasColours ? line : withoutColours(line)}\n`)
}

async function printJson(terminal: Terminal, value: unknown): Promise<void> {
  await terminal.write(`${JSON.stringify(value)}\n`)
}

/** Prints `value` as one line of JSON if the option `--json` is set. Otherwise prints `lines`. */
export async function printResult(
  { terminal, options }: CommandRun,
  value: unknown,
  lines: () => Iterable<string>,
): Promise<void> {
  await (options.json ? printJson(terminal, value) : printTo(terminal, lines()))
}

/**
 * Prints a list as `printResult` does. If it is empty, a person on a terminal also gets the note `ifEmpty`,
 * because headings alone look like a failure.
 */
export async function printList(
  run: CommandRun,
  rows: readonly unknown[],
  ifEmpty: string,
  lines: () => Iterable<string>,
): Promise<void> {
  const { terminal, options } = run
  await printResult(run, rows, lines)
  if (rows.length === 0 && terminal.showsResults && !options.json) terminal.note(ifEmpty)
}
