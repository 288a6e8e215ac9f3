/**
 * Checks the paths on a command line before the command runs. An option or argument is a path if its
 * placeholder says so, as in `--data <dir>`.
 */
import type { Command } from 'commander'
import { requireLocalPath } from '../base/local-path.ts'

const PLACEHOLDER = /[<[](?:backup|dir|file|path)(?:\.\.\.)?[>\]]$/

export function requireLocalPaths(command: Command): void {
  const given = [
    ...command.options.map(one => [one.flags, command.getOptionValue(one.attributeName())] as const),
    ...command.registeredArguments.map((one, at) => [`<${one.name()}>`, command.processedArgs[at]] as const),
  ]
  for (const [usage, value] of given) {
    if (!PLACEHOLDER.test(usage)) continue
    // `--data` can list several directories.
    for (const path of String(value ?? '').split(',')) requireLocalPath(path, usage.replace(/^-\w, /, ''))
  }
}
