/**
 * The option that names a schema registry. `consume` and `produce` load this file, and the rest of the folder
 * only when they meet a schema.
 */
import type { Command } from 'commander'
import type { ClientSetting } from '../connect/client-settings.ts'
import { InputError, UsageError } from '../failure.ts'
import type { Terminal } from '../terminal.ts'

export const DEFAULT_REGISTRY = 'http://localhost:8081'

/** A record of the input does not fit its schema. */
export class UnfitRecordError extends InputError {}

export function withRegistryOption(command: Command): Command {
  return command.option(
    '--registry <url>',
    `the schema registry (default: LOGGERHEAD_SCHEMA_REGISTRY or ${DEFAULT_REGISTRY})`,
  )
}

/** Parses the setting `schema.registry.url`. Errors do not repeat it, because it may have a password. */
export function urlsIn({ text, origin }: ClientSetting): URL[] {
  return text.split(',').map(part => {
    const url = URL.parse(part.trim())
    if (!url || !/^https?:$/.test(url.protocol))
      throw new UsageError(
        `${origin}: the registry must be a URL such as ${DEFAULT_REGISTRY}, or several separated by commas`,
      )
    if (url.username || url.password)
      throw new UsageError(
        `${origin}: the URL of the registry must have no login: use --user, or basic.auth.user.info`,
      )
    return url
  })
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
