/** Asks the user before a command does something that cannot be undone, or that takes long. */
import { linesOf, type Terminal } from './terminal.ts'

/**
 * Shows `notes` and a question, and returns whether the answer is yes. Any other answer means that nothing
 * changes: the exit code is then 1. With `yes`, the user has agreed on the command line, and nothing is
 * shown.
 */
export async function isConfirmed(
  terminal: Terminal,
  { yes }: { readonly yes?: boolean },
  notes: readonly string[],
  question: string,
): Promise<boolean> {
  if (yes) return true
  for (const line of notes) terminal.note(line)
  terminal.progress(`${question} [y/N] `)
  for await (const line of linesOf(terminal.input)) {
    terminal.closeInput()
    if (/^\s*y(es)?\s*$/i.test(line)) return true
    break
  }
  terminal.note(`nothing was changed${terminal.isTyped ? '' : '; add --yes to go on without a question'}`)
  terminal.exit(1)
  return false
}
