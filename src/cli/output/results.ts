/** Prints the results of commands: lines for people, JSON for programs. */

import type { Terminal } from '../terminal.ts'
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
  terminal: Terminal,
  { json }: { json?: boolean },
  value: unknown,
  lines: () => Iterable<string>,
): Promise<void> {
  await (json ? printJson(terminal, value) : printTo(terminal, lines()))
}
