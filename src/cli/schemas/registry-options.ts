/**
 * The parts that `consume` and `produce` need before they meet a schema. Only then do they load the rest of
 * the folder.
 */
import { ensureEntry } from '../../base/collections/maps.ts'
import { InputError } from '../failure.ts'
import type { Terminal } from '../terminal.ts'

/** A record of the input does not fit its schema. */
export class SchemaMismatchError extends InputError {}

/** Returns a terminal that asks each question once, because brokers and registry need the same password. */
export function askingOnce(terminal: Terminal): Terminal {
  const answers = new Map<string, Promise<string | undefined>>()
  const askSecret = (question: string) => ensureEntry(answers, question, () => terminal.askSecret(question))
  return Object.create(terminal, { askSecret: { value: askSecret } })
}
