/**
 * Suggests words for the place of the cursor: commands, options, and the names of topics, groups, subjects,
 * subscriptions and profiles. The placeholder of an argument or option says which names fit, as in
 * `<topics...>` or `--to-group <group>`, so a new command needs no code here.
 *
 * Names come from the cluster that the line would connect to. A broker has a second for each response, and
 * two seconds for all of them.
 */
import type { Command } from 'commander'
import { withTimeout } from '../../base/clock.ts'
import { listGroups } from '../../client/groups.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import {
  type CommandLineItem,
  commandLineItems,
  optionOf,
  translateAliases,
  type Verbs,
} from '../aliases/translate.ts'
import { type ClusterFlags, type ConnectTerminal, clientProvider } from '../connect/cluster-flags.ts'
import { EVENT_BUS, HTTP_PORT } from '../connect/services.ts'
import { ProfileFolder } from '../profiles/profile-folder.ts'
import { listTopics } from '../topic-names.ts'

export interface Suggestion {
  readonly text: string
  readonly description?: string
}

/** The thing that a word names, such as `topic` or `file`, or all values that it may have. */
type Kind = string | readonly string[]

/** Takes the place of the word at the cursor, so that it can be found again after the translation. */
const CURSOR = '\0'
const RESPONSE_MS = 1_000
const TOTAL_MS = 2_000
const FILE = /^(?:files?|dirs?|path)$/

/** Returns the words that may replace `current`, or `files` if the shell should complete a file name. */
export async function suggest(
  program: Command,
  verbs: Verbs,
  { words, current }: { readonly words: readonly string[]; readonly current: string },
  terminal: ConnectTerminal,
): Promise<Suggestion[] | 'files'> {
  const [, flag, start = current] = /^(--[^=]+=)(.*)$/s.exec(current) ?? []
  // This option may also come before the command.
  if (words.at(-1) === '--profile') return matching(await namesOf('profile', start, {}, terminal), current)
  const asked = words[0] === 'help' ? words.slice(1) : words
  const { command = program, rest } = await translateAliases([...asked, `${flag ?? ''}${CURSOR}`], verbs)
  if (command === program) await verbs.loadAll()
  const items = commandLineItems(rest, one => optionOf(command, one)?.required ?? false)
  const item = items.find(({ words }) => words.at(-1)!.endsWith(CURSOR))
  if (!item) return []
  if (item.flag === undefined && (current.startsWith('-') || command.commands.length > 0))
    return ownWords(command, current).filter(({ text }) => text.startsWith(current))
  const kind = item.flag === undefined ? argumentKind(command, items, item) : optionKind(command, item.flag)
  if (typeof kind === 'string' && FILE.test(kind)) return 'files'
  // An option such as `--topics` has a list, of which only the last name is completed.
  const done = item.flag?.endsWith('s') ? start.slice(0, start.lastIndexOf(',') + 1) : ''
  command.parseOptions(items.flatMap(one => (one !== item && one.flag ? one.words : [])))
  const names = await namesOf(kind, start.slice(done.length), command.opts(), terminal)
  return matching(
    names.map(name => `${flag ?? ''}${done}${name}`),
    current,
  )
}

function matching(words: readonly string[], current: string): Suggestion[] {
  return words.filter(text => text.startsWith(current)).map(text => ({ text }))
}

function ownWords(command: Command, current: string): Suggestion[] {
  const help = command.createHelp()
  if (!current.startsWith('-'))
    return help.visibleCommands(command).map(one => ({ text: one.name(), description: one.description() }))
  return help
    .visibleOptions(command)
    .map(({ long, short, description }) => ({ text: (long ?? short)!, description }))
}

function argumentKind(command: Command, items: readonly CommandLineItem[], item: CommandLineItem): Kind {
  // The user makes up the name of a new thing. A new schema often has an old subject.
  if (command.name() === 'create' && command.parent?.name() !== 'schema') return []
  const given = items.filter(({ flag }) => flag === undefined)
  const at = given.indexOf(item)
  const all = command.registeredArguments
  const argument = all[at] ?? all.findLast(({ variadic }) => variadic)
  // In `config get topic NAME`, the first argument says what the second one names.
  if (at === 1 && all[0]?.name() === 'type') return given[0]!.words[0]!
  return argument?.argChoices ?? argument?.name() ?? []
}

function optionKind(command: Command, flag: string): Kind {
  const option = optionOf(command, flag)
  if (!option) return []
  const placeholder = /<(.*)>/.exec(option.flags)?.[1] ?? ''
  return option.argChoices ?? (/^names?$/.test(placeholder) ? option.name() : placeholder)
}

async function namesOf(
  kind: Kind,
  start: string,
  options: ClusterFlags,
  terminal: ConnectTerminal,
): Promise<readonly string[]> {
  if (typeof kind !== 'string') return kind
  const hurried = { ...options, timeout: `${RESPONSE_MS / 1000}` }
  switch (kind.replace(/s$/, '')) {
    case 'profile':
      return new ProfileFolder(terminal.env).names()
    case 'topic':
      return fromCluster(options, terminal, async client =>
        (await listTopics(client, { internal: start.startsWith('_') })).map(({ name }) => name),
      )
    case 'group':
      return fromCluster(options, terminal, async client =>
        (await listGroups(client)).map(({ group }) => group),
      )
    case 'subject': {
      const { connectRegistry } = await import('../schemas/registry-client.ts')
      return (await connectRegistry(hurried, terminal)).subjects()
    }
    case 'subscription': {
      const { withApi } = await import('../connect/api-client.ts')
      const { listSubscriptions } = await import('../commands/subscription.ts')
      const subscriptions = await withApi(EVENT_BUS, { terminal, options: hurried }, listSubscriptions)
      return subscriptions.map(({ name }) => name)
    }
    case 'volume':
    case 'file-system': {
      const { withApi } = await import('../connect/api-client.ts')
      const { listExports } = await import('../commands/exports.ts')
      const { rows } = await withApi(HTTP_PORT, { terminal, options: hurried }, api =>
        listExports(api, kind === 'volume' ? 'volumes' : 'files'),
      )
      return rows.map(({ name }) => name)
    }
    default:
      return []
  }
}

async function fromCluster(
  options: ClusterFlags,
  terminal: ConnectTerminal,
  read: (client: KafkaClient) => Promise<string[]>,
): Promise<string[]> {
  const lendClient = await clientProvider(options, terminal, { timeoutMs: RESPONSE_MS, waitsForStart: false })
  const late = () => new Error('the cluster is slow')
  return lendClient(client => withTimeout(client.clock, TOTAL_MS, read(client), late, 'completion'))
}
