/** The parts that `loggerhead volume` and `loggerhead files` share. The kind of export is data. */

import type { Command } from 'commander'
import * as v from 'valibot'
import { urlPath } from '../../base/http/url-path.ts'
import type { ExportRule } from '../../services/exports/rules.ts'
import { isConfirmed } from '../confirm.ts'
import { type ApiClient, withApi } from '../connect/api-client.ts'
import { type ClusterFlags, withApiOptions } from '../connect/cluster-flags.ts'
import { HTTP_PORT } from '../connect/services.ts'
import { UsageError } from '../failure.ts'
import { printList, printResult } from '../output/results.ts'
import { bytesText, pairLines, type TableCell, tableLines, timeText } from '../output/table.ts'
import { collectRepeated } from '../repeated.ts'
import type { Terminal } from '../terminal.ts'

const flag = v.optional(v.boolean())
/** The fields of an export that the commands read. */
const ExportView = v.object({
  name: v.string(),
  command: v.string(),
  rules: v.array(v.object({ range: v.string(), isReadOnly: flag, trustsRoot: flag })),
  size: v.optional(v.number()),
  logBytes: v.number(),
  liveBytes: v.number(),
  usedBytes: v.optional(v.number()),
  inodes: v.optional(v.number()),
  holder: v.optional(v.object({ name: v.string(), hasLease: v.boolean() })),
  fenced: v.optional(v.array(v.string())),
  snapshots: v.optional(v.array(v.object({ name: v.string(), size: v.number(), createdMs: v.number() }))),
})
type ExportView = v.InferOutput<typeof ExportView>

/** An export that has no leader, or whose creation was cut off, has only a `problem`. */
const ExportRow = v.union([v.object({ name: v.string(), problem: v.string() }), ExportView])
type ExportRow = v.InferOutput<typeof ExportRow>

const ExportPage = v.object({
  rows: v.array(ExportRow),
  isTruncated: v.boolean(),
  diskBytes: v.optional(v.number()),
})

export interface ExportCommandKind {
  readonly noun: 'volume' | 'file system'
  /** The first segment of its paths. */
  readonly service: 'volumes' | 'files'
  /** The form of one line of an address list. */
  readonly rule: string
  /** The facts that `list` and `describe` show, by their heading. */
  readonly columns: Readonly<Record<string, (view: ExportView) => TableCell>>
}

/** The options of all commands on an export. Each command has only some of them. */
interface Options extends ClusterFlags, Partial<Record<'yes' | 'force', boolean>> {
  readonly size?: string
  readonly quota?: string
  readonly allow?: readonly string[]
}

/** One run of a command on an export. */
export interface ExportCommandRun {
  readonly name: string
  /** The argument after the name. */
  readonly argument: string
  readonly options: Options
  readonly api: ApiClient
  /** Sends a request to the export, or to one of its changes. */
  send(method: string, change?: string, body?: object): Promise<unknown>
  /** Like `send`, and returns a response of the given shape. */
  read: ApiClient['read']
  describe(): Promise<ExportView>
  print(result: unknown, ...lines: string[]): Promise<void>
  /** Runs a change, and prints what is `done`. */
  change(command: string, input: object, done: string): Promise<void>
  /** Returns whether a loss is accepted. */
  accepts(loss: string, question: string): Promise<boolean>
}

/** Returns a function that adds a command on one export, and the commands that both kinds have. */
export function commandsFor(parent: Command, kind: ExportCommandKind, terminal: Terminal) {
  const { noun, service } = kind
  const add = (usage: string, description: string, act: (run: ExportCommandRun) => Promise<void>) => {
    const [verb, ...rest] = usage.split(' ')
    const command = parent.command([verb, `<${noun.replace(' ', '-')}>`, ...rest].join(' '))
    return withApiOptions(command.description(description), HTTP_PORT).action(() => {
      if (command.args[0] === '') throw new UsageError(`the name of a ${noun} must not be empty`)
      return withApi(HTTP_PORT, { terminal, options: command.opts<Options>() }, api =>
        act(runOf(command, kind, api, terminal)),
      )
    })
  }
  const withRules = (command: Command, more = '') =>
    command.option(
      `--allow <${kind.rule}>`,
      `addresses that may access it; may be repeated${more}`,
      collectRepeated,
      [],
    )
  const addShared = () => {
    withApiOptions(parent.command('list').description(`list the ${noun}s`), HTTP_PORT).action(
      (options: ClusterFlags) =>
        withApi(HTTP_PORT, { terminal, options }, async api => {
          const { rows } = await listExports(api, service)
          await printList({ terminal, options }, rows, `there are no ${noun}s`, () => listLines(kind, rows))
        }),
    )
    add(
      'describe',
      `show a ${noun}'s state, its allowed addresses, and the Linux command to use it`,
      async ({ describe, print }) => {
        const view = await describe()
        await print(view, ...describeLines(kind, view))
      },
    )
    withRules(add('allow', `replace the list of addresses that may access a ${noun}`, allow))
  }
  const addDelete = () =>
    add('delete', `delete a ${noun} and all its data; asks for confirmation`, async run => {
      if (!(await run.accepts(`the data of ${run.name} cannot be restored`, `Delete the ${noun}?`))) return
      await run.send('DELETE')
      await run.print({ name: run.name }, `${noun} ${run.name} was deleted`)
    })
      .option('--force', 'delete it even if it is in use or has no leader')
      .option('--yes', 'skip the confirmation prompt')
  return { add, withRules, addShared, addDelete }
}

function runOf(
  command: Command,
  { noun, service }: ExportCommandKind,
  api: ApiClient,
  terminal: Terminal,
): ExportCommandRun {
  const [[name = '', argument = ''], options] = [command.args, command.opts<Options>()]
  const read: ExportCommandRun['read'] = (shape, method, change, body) =>
    api.read(
      shape,
      method,
      urlPath`/${service}/${name}/${change}?force=${String(options.force ?? false)}`,
      body,
    )
  const send: ExportCommandRun['send'] = (method, change = '', body) =>
    read(v.unknown(), method, change, body)
  const print: ExportCommandRun['print'] = (result, ...lines) =>
    printResult({ terminal, options }, result, () => lines)
  return {
    ...{ name, argument, options, api, send, read, print },
    describe: () => read(ExportView, 'GET', ''),
    change: async (change, input, done) =>
      print(await send('POST', change, input), `${noun} ${name} ${done}`),
    accepts: (loss, question) => isConfirmed({ terminal, options }, [loss], question),
  }
}

async function allow({ options, change }: ExportCommandRun): Promise<void> {
  const rules = parseAllowRules(options)
  if (!rules) throw new UsageError('specify the addresses with --allow, such as --allow 10.0.0.0/24')
  await change('configure', { rules }, 'has a new address list')
}

/** Returns all exports of a kind, and the size of the broker's disks if the user may know it. */
export async function listExports(api: ApiClient, service: ExportCommandKind['service']) {
  for (const rows: ExportRow[] = []; ;) {
    const after = rows.at(-1)?.name ?? ''
    const page = await api.read(ExportPage, 'GET', `/${service}?after=${after}`)
    // A server that repeats a page would keep the list going forever.
    const later = page.rows.filter(({ name }) => name > after)
    rows.push(...later)
    if (!page.isTruncated || later.length === 0) return { rows, diskBytes: page.diskBytes }
  }
}

/** Parses the values of `--allow`. Returns undefined without any. The broker checks the ranges. */
export function parseAllowRules({ allow = [] }: Options): ExportRule[] | undefined {
  const rules = allow.map(text => {
    const [, range, flags] = /^(.*?)((?::ro|:root)*)$/s.exec(text) as unknown as [string, string, string]
    const has = (flag: string) => flags.split(':').includes(flag)
    return { range, ...(has('ro') && { isReadOnly: true }), ...(has('root') && { trustsRoot: true }) }
  })
  return rules.length > 0 ? rules : undefined
}

function columnsOf(kind: ExportCommandKind): [string, (view: ExportView) => TableCell][] {
  return [...Object.entries(kind.columns), ['on disk', view => bytesText(view.logBytes)]]
}

function listLines(kind: ExportCommandKind, rows: readonly ExportRow[]): string[] {
  const columns = columnsOf(kind)
  const headings = ['name', ...columns.map(([heading]) => heading)].map(text => text.toUpperCase())
  const cells = rows.map(row => [
    row.name,
    ...columns.map(([, cell]) => ('problem' in row ? undefined : cell(row))),
  ])
  const problems = rows.flatMap(row => ('problem' in row ? `${row.name}: ${row.problem}` : []))
  return [...tableLines(headings, cells), ...problems]
}

function describeLines(kind: ExportCommandKind, view: ExportView): string[] {
  const { name, rules, fenced = [], snapshots = [], command } = view
  const list = rules.map(
    rule => rule.range + (rule.isReadOnly ? ':ro' : '') + (rule.trustsRoot ? ':root' : ''),
  )
  const lines = pairLines([
    ['name', name],
    ...columnsOf(kind).map(([heading, cell]) => [heading, cell(view)] as const),
    ...(fenced.length > 0 ? [['fenced', { alert: fenced.join(' ') }] as const] : []),
    ['allows', list.join(' ') || { alert: 'nobody: add addresses with the `allow` command' }],
    ['command', command],
  ])
  const rows = snapshots.map(one => [one.name, bytesText(one.size), timeText(one.createdMs)])
  return rows.length > 0 ? [...lines, '', ...tableLines(['SNAPSHOT', 'SIZE', 'CREATED'], rows)] : lines
}
