/**
 * Rewrites a command line with the habits of other tools into our own words, before it is parsed.
 *
 * Our own commands and options keep their meaning, unless a row of the table names their value. The values of
 * options, and all words after `--`, never change. A line without habits comes out as it went in.
 */
import type { Command } from 'commander'
import { UsageError } from '../failure.ts'
import {
  type CommandAlias,
  cliAliases,
  type HintedAlias,
  leadingOptions,
  leadingSwitches,
  type OptionAlias,
} from './aliases.ts'

/** The commands of the program. Each one is loaded on its first use. */
export interface Verbs {
  /** Returns the command with this name, if there is one. */
  find(name: string): Promise<Command | undefined>
  loadAll(): Promise<void>
}

/** A command line: the names of a command and its parents, and the other words. */
interface Line {
  readonly path: readonly string[]
  readonly rest: readonly string[]
}

/** Returns the line in our words, and the command that it names. Throws a `UsageError` with a hint. */
export async function translateAliases(
  args: readonly string[],
  verbs: Pick<Verbs, 'find'>,
): Promise<Line & { readonly command: Command | undefined }> {
  const find = async ([verb, ...names]: readonly string[]) =>
    names.reduce(subcommandOf, verb === undefined ? undefined : await verbs.find(verb))
  let line: Line = { path: [], rest: args }
  for (;;) {
    const command = await find(line.path)
    const hasSubcommands = line.path.length === 0 || Boolean(command?.commands.length)
    const next = hasSubcommands ? await descend(line, find) : undefined
    if (!next) return { ...line, command, rest: command ? translateOptions(command, line) : line.rest }
    line = next
  }
}

function subcommandOf(parent: Command | undefined, name: string): Command | undefined {
  return parent?.commands.find(one => one.name() === name || one.aliases().includes(name))
}

/** Moves the words that name a subcommand to the path. Returns undefined if the line names none. */
async function descend(
  { path, rest }: Line,
  find: (path: readonly string[]) => Promise<Command | undefined>,
): Promise<Line | undefined> {
  const first = firstAfterOptions(rest)
  const own = first < rest.length && (await find([...path, rest[first]!]))
  if (own) return { path: [...path, own.name()], rest: rest.toSpliced(first, 1) }
  const match = findCommandAlias(path.join(' '), rest, first)
  if (!match) return undefined
  const { alias, words, at } = match
  if ('hint' in alias) throw new UsageError(`${words.join(' ')}: ${alias.hint}`)
  const line = {
    path: alias.runs.replace('{}', path.join(' ')).split(' '),
    rest: rest.toSpliced(at, words.length),
  }
  if (alias.orElse === undefined) return line
  const hasArgument = /^[^-]/.test(line.rest[firstAfterOptions(line.rest)] ?? '-')
  return (await descend(line, find)) ?? (hasArgument ? line : { ...line, path: [...line.path, alias.orElse] })
}

/** Returns the place of the first word that does not belong to an option for the connection. */
function firstAfterOptions(words: readonly string[]): number {
  for (let at = 0; ;) {
    const word = words[at] ?? ''
    if (leadingSwitches.includes(word)) at++
    else if (leadingOptions.includes(word.split('=')[0]!)) at += word.includes('=') ? 1 : 2
    else return at
  }
}

/** Returns the alias that names a command with the most words. */
function findCommandAlias(path: string, rest: readonly string[], first: number) {
  // Kafka's tools and kcat have only options, and one of them names the command.
  const options = rest[first]?.startsWith('-') ? beforeSeparator(rest) : []
  const matches = cliAliases
    .filter((alias): alias is CommandAlias | HintedAlias => !('means' in alias) && alias.in.test(path))
    .flatMap(alias =>
      alias.typed.map(typed => ({
        alias,
        words: typed.split(' '),
        at: typed.startsWith('-') ? options.indexOf(typed) : first,
      })),
    )
    .filter(({ words, at }) => words.every((word, index) => rest[at + index] === word))
  return matches.sort((a, b) => b.words.length - a.words.length)[0]
}

function beforeSeparator(words: readonly string[]): readonly string[] {
  return words.includes('--') ? words.slice(0, words.indexOf('--')) : words
}

/** An argument, or an option with its value. */
export interface CommandLineItem {
  /** The words as they were typed. */
  readonly words: readonly string[]
  /** The name of the option. Undefined for an argument. */
  readonly flag?: string
  readonly value?: string | undefined
}

/** Divides words into arguments and options. */
export function commandLineItems(
  words: readonly string[],
  hasValue: (flag: string) => boolean,
): CommandLineItem[] {
  const items: CommandLineItem[] = []
  for (let at = 0; at < words.length; at += items.at(-1)!.words.length) {
    const word = words[at]!
    const [, flag, value] = /^(--[^=]+)=(.*)$/s.exec(word) ?? /^(-.+)$/s.exec(word) ?? []
    if (flag === undefined) items.push({ words: [word] })
    else if (value !== undefined || !hasValue(flag)) items.push({ words: [word], flag, value })
    else items.push({ words: words.slice(at, at + 2), flag, value: words[at + 1] })
  }
  return items
}

export function optionOf(command: Command, flag: string) {
  return command.options.find(({ short, long }) => short === flag || long === flag)
}

/** One entry of a row's `typed`. */
interface Spelling {
  readonly alias: OptionAlias | HintedAlias
  readonly flag: string
  readonly value: string | undefined
}

function translateOptions(command: Command, { path, rest }: Line): string[] {
  const spellings = spellingsIn(command, path.join(' '))
  const hasValue = (flag: string) =>
    optionOf(command, flag)?.required ??
    spellings.some(one => one.flag === flag && (one.value !== undefined || meaningOf(one).includes('{}')))
  const words = beforeSeparator(rest)
  const items = commandLineItems(words, hasValue)
  const hasArgument = items.some(({ flag, words }) => flag === undefined && !words[0]!.startsWith('@'))
  const [args, others]: [string[], string[]] = [[], []]
  for (const item of items) {
    const isOwn = item.flag !== undefined && optionOf(command, item.flag) !== undefined
    const found = spellings.find(({ alias, flag, value }) => {
      // The value of a short option may follow without a space, as in `-K:` of kcat.
      if ('hint' in alias && value === undefined && flag === item.flag?.slice(0, 2)) return !isOwn
      if (flag !== item.flag) return false
      if (value !== undefined)
        return /[=.]$/.test(value) ? item.value?.startsWith(value) : item.value === value
      return !isOwn || ('ifNoArgument' in alias && !hasArgument)
    })
    if (!found) others.push(...item.words)
    else (meaningOf(found) === '{}' ? args : others).push(...ourWords(found, item))
  }
  return [...args, ...others, ...rest.slice(words.length)]
}

/** Returns the spellings that count in a command. Those that name a value come first. */
function spellingsIn(command: Command, path: string): Spelling[] {
  const fits = (means: string) => means === '{}' || optionOf(command, means.split(' ')[0]!) !== undefined
  return cliAliases
    .flatMap(alias => ('runs' in alias || !alias.in.test(path) ? [] : [alias]))
    .filter(alias => 'hint' in alias || fits(alias.means))
    .flatMap(alias =>
      alias.typed.map(typed => typed.split(' ')).map(([flag, value]) => ({ alias, flag: flag!, value })),
    )
    .sort((a, b) => Number(a.value === undefined) - Number(b.value === undefined))
}

function meaningOf({ alias }: Spelling): string {
  return 'means' in alias ? alias.means : ''
}

function ourWords({ alias, flag, value: start }: Spelling, { value }: CommandLineItem): string[] {
  // The message has no value, which could be a password.
  if ('hint' in alias)
    throw new UsageError(`${start ? `${flag} ${value!.split('=')[0]}` : flag}: ${alias.hint}`)
  if (value === undefined && alias.means.includes('{}')) throw new UsageError(`${flag} requires a value`)
  if (value !== undefined && start === undefined && !alias.means.includes('{}'))
    throw new UsageError(`${flag} takes no value`)
  return alias.means.split(' ').map(word => word.replace('{}', () => value!.slice(start?.length)))
}
