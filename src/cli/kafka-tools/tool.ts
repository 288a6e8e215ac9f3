/**
 * Defines one of Kafka's command-line tools as a table of actions and their options, and parses its command
 * line.
 *
 * Invariant: an option that the table lacks stops the tool before it connects. A script must never believe
 * that an option has had its effect.
 */
import { commandLineItems } from '../aliases/translate.ts'
import { UsageError } from '../failure.ts'
import type { ToolInput, ToolRun } from './tool-run.ts'

export interface ToolAction {
  /** The names of the options, separated by spaces. A name ends with `=` if the option has a value. */
  readonly options?: string
  /** The number of arguments that may follow the name of the action. */
  readonly argumentsMax?: number
  run(tool: ToolRun): Promise<void>
}

export interface KafkaTool {
  /** The `loggerhead` command that does the same and more. */
  readonly command: string
  /** The options of all actions, in the same form as theirs. */
  readonly options: string
  /** Other names of options. */
  readonly synonyms?: Readonly<Record<string, string>>
  /** The actions, by the option or the word that selects them. A tool with only one has the empty name. */
  readonly actions: Readonly<Record<string, ToolAction>>
}

/** The options of every tool that connects to a cluster. */
export const CONNECTION_OPTIONS = '--bootstrap-server= --command-config= --command-property='

/** Throws a `UsageError` that lists what is supported if the line has anything else. */
export function parseToolLine(
  name: string,
  tool: KafkaTool,
  words: readonly string[],
): ToolInput & { readonly action: ToolAction } {
  const names = Object.keys(tool.actions)
  const all = optionsIn(tool.options, ...Object.values(tool.actions).map(({ options }) => options))
  const known = [...all.keys(), ...names, ...Object.keys(tool.synonyms ?? {})]
  const resolve = (typed: string) => {
    const flag = fullNameOf(typed, known)
    return tool.synonyms?.[flag] ?? flag
  }
  const values = new Map<string, string[]>()
  const args: string[] = []
  for (const item of commandLineItems(words, typed => all.get(resolve(typed)) === true)) {
    if (item.flag === undefined) args.push(item.words[0]!)
    else {
      const flag = resolve(item.flag)
      if (all.get(flag) && item.value === undefined) throw new UsageError(`${name} ${flag} requires a value`)
      if (all.get(flag) === false && item.value !== undefined)
        throw new UsageError(`${name} ${flag} takes no value`)
      values.set(flag, [...(values.get(flag) ?? []), item.value ?? ''])
    }
  }
  if (values.has('--bootstrap-controller'))
    throw new UsageError(
      `${name} does not support --bootstrap-controller here, because controllers serve only other nodes: use --bootstrap-server with a broker, or /opt/loggerhead/docker/health as a controller's health check`,
    )
  const [chosen, second] = names.filter(one => one === '' || one === args[0] || values.has(one))
  const instead = `For everything else, see loggerhead ${tool.command} --help`
  if (chosen === undefined || second !== undefined)
    throw new UsageError(`${name} requires exactly one of ${names.join(', ')}. ${instead}`)
  values.delete(chosen)
  if (chosen !== '' && chosen === args[0]) args.shift()
  const action = tool.actions[chosen]!
  const supported = optionsIn(action.options, tool.options)
  const called = `${name} ${chosen}`.trimEnd()
  const unsupported = values.keys().find(flag => !supported.has(flag))
  if (unsupported !== undefined)
    throw new UsageError(
      `${called} does not support ${unsupported} here, only ${[...supported.keys()].join(', ')}. ${instead}`,
    )
  // The argument is not quoted, because it may be a part of a password.
  if (args.length > (action.argumentsMax ?? 0))
    throw new UsageError(`${called} has an unexpected argument; see ${name} --help`)
  return { action, values, args }
}

/** Returns the lines of `--help`. */
export function toolHelpLines(name: string, tool: KafkaTool): string[] {
  return [
    `${name} is an alias of \`loggerhead ${tool.command}\`. It supports these forms:`,
    ...Object.entries(tool.actions).map(([action, { options }]) =>
      ['  ', name, action, options, tool.options].filter(Boolean).join(' ').replaceAll('=', ' VALUE'),
    ),
  ]
}

/** Returns for each option whether it has a value. */
function optionsIn(...lists: readonly (string | undefined)[]): Map<string, boolean> {
  const entries = lists.flatMap(list => list?.match(/\S+/g) ?? [])
  return new Map(entries.map(entry => [entry.replace(/=$/, ''), entry.endsWith('=')]))
}

/** Kafka's tools also accept a single dash, and any beginning that fits only one option. */
function fullNameOf(typed: string, known: readonly string[]): string {
  if (known.includes(typed) || typed.length <= 2) return typed
  const long = typed.replace(/^--?/, '--')
  // These are options of their own in Kafka, not abbreviations.
  if (known.includes(long) || ['--formatter', '--delete', '--broker'].includes(long)) return long
  const [only, second] = new Set(known.filter(name => name.startsWith(long)))
  return only !== undefined && second === undefined ? only : typed
}
