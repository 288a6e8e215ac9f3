/**
 * Rewrites a command line with the habits of other tools into our own words, before it is parsed.
 *
 * Our own commands and options keep their meaning, unless a row of the table names their value. The values of
 * options, and all words after `--`, never change. A line without habits comes out as it went in.
 */
import type { Command } from 'commander'
import { UsageError } from '../failure.ts'
import { type CommandHabit, type HintedHabit, habits, leadingOptions, type OptionHabit } from './habits.ts'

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
export async function translate(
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
  const match = findCommandHabit(path.join(' '), rest, first)
  if (!match) return undefined
  const { habit, words, at } = match
  if ('hint' in habit) throw new UsageError(`${words.join(' ')}: ${habit.hint}`)
  const line = {
    path: habit.runs.replace('{}', path.join(' ')).split(' '),
    rest: rest.toSpliced(at, words.length),
  }
  if (habit.orElse === undefined) return line
  const hasArgument = /^[^-]/.test(line.rest[firstAfterOptions(line.rest)] ?? '-')
  return (await descend(line, find)) ?? (hasArgument ? line : { ...line, path: [...line.path, habit.orElse] })
}

/** Returns the place of the first word that does not belong to an option for the connection. */
function firstAfterOptions(words: readonly string[]): number {
  let at = 0
  while (leadingOptions.includes(words[at]?.split('=')[0] ?? '')) at += words[at]!.includes('=') ? 1 : 2
  return at
}

/** Returns the habit that names a command with the most words. */
function findCommandHabit(path: string, rest: readonly string[], first: number) {
  // Kafka's tools and kcat have only options, and one of them names the command.
  const options = rest[first]?.startsWith('-') ? beforeSeparator(rest) : []
  const matches = habits
    .filter((habit): habit is CommandHabit | HintedHabit => !('means' in habit) && habit.in.test(path))
    .flatMap(habit =>
      habit.typed.map(typed => ({
        habit,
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
export interface Item {
  /** The words as they were typed. */
  readonly words: readonly string[]
  /** The name of the option. Undefined for an argument. */
  readonly flag?: string
  readonly value?: string | undefined
}

/** Divides words into arguments and options. */
export function itemsOf(words: readonly string[], hasValue: (flag: string) => boolean): Item[] {
  const items: Item[] = []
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
  readonly habit: OptionHabit | HintedHabit
  readonly flag: string
  readonly value: string | undefined
}

function translateOptions(command: Command, { path, rest }: Line): string[] {
  const spellings = spellingsIn(command, path.join(' '))
  const hasValue = (flag: string) =>
    optionOf(command, flag)?.required ??
    spellings.some(one => one.flag === flag && (one.value !== undefined || meaningOf(one).includes('{}')))
  const words = beforeSeparator(rest)
  const items = itemsOf(words, hasValue)
  const hasArgument = items.some(({ flag, words }) => flag === undefined && !words[0]!.startsWith('@'))
  const [args, others]: [string[], string[]] = [[], []]
  for (const item of items) {
    const isOwn = item.flag !== undefined && optionOf(command, item.flag) !== undefined
    const found = spellings.find(({ habit, flag, value }) => {
      // The value of a short option may follow without a space, as in `-K:` of kcat.
      if ('hint' in habit && value === undefined && flag === item.flag?.slice(0, 2)) return !isOwn
      if (flag !== item.flag) return false
      if (value !== undefined)
        return /[=.]$/.test(value) ? item.value?.startsWith(value) : item.value === value
      return !isOwn || ('ifNoArgument' in habit && !hasArgument)
    })
    if (!found) others.push(...item.words)
    else (meaningOf(found) === '{}' ? args : others).push(...ourWords(found, item))
  }
  return [...args, ...others, ...rest.slice(words.length)]
}

/** Returns the spellings that count in a command. Those that name a value come first. */
function spellingsIn(command: Command, path: string): Spelling[] {
  const fits = (means: string) => means === '{}' || optionOf(command, means.split(' ')[0]!) !== undefined
  return habits
    .flatMap(habit => ('runs' in habit || !habit.in.test(path) ? [] : [habit]))
    .filter(habit => 'hint' in habit || fits(habit.means))
    .flatMap(habit =>
      habit.typed.map(typed => typed.split(' ')).map(([flag, value]) => ({ habit, flag: flag!, value })),
    )
    .sort((a, b) => Number(a.value === undefined) - Number(b.value === undefined))
}

function meaningOf({ habit }: Spelling): string {
  return 'means' in habit ? habit.means : ''
}

function ourWords({ habit, flag, value: start }: Spelling, { value }: Item): string[] {
  // The message has no value, which could be a password.
  if ('hint' in habit)
    throw new UsageError(`${start ? `${flag} ${value!.split('=')[0]}` : flag}: ${habit.hint}`)
  if (value === undefined && habit.means.includes('{}')) throw new UsageError(`${flag} needs a value`)
  if (value !== undefined && start === undefined && !habit.means.includes('{}'))
    throw new UsageError(`${flag} takes no value`)
  return habit.means.split(' ').map(word => word.replace('{}', () => value!.slice(start?.length)))
}
