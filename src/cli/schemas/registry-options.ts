/**
 * The option that names a schema registry. `consume` and `produce` load this file, and the rest of the folder
 * only when they meet a schema.
 */
import type { Command } from 'commander'
import { REGISTRY, withUrlOption } from '../connect/rest-servers.ts'
import { InputError } from '../failure.ts'
import type { Terminal } from '../terminal.ts'

/** A record of the input does not fit its schema. */
export class SchemaMismatchError extends InputError {}

export function withRegistryOption(command: Command): Command {
  return withUrlOption(command, REGISTRY)
}

/** Returns a terminal that asks each question once, because brokers and registry need the same password. */
export function askingOnce(terminal: Terminal): Terminal {
  const answers = new Map<string, Promise<string | undefined>>()
  const askSecret = (question: string) => {
    if (!answers.has(question)) answers.set(question, terminal.askSecret(question))
    return answers.get(question)!
  }
  return Object.create(terminal, { askSecret: { value: askSecret } })
}
