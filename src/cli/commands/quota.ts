/** `loggerhead quota …`: shows and sets the quotas of users, clients and addresses. */
import type { Command } from 'commander'
import {
  alterQuotas,
  type EntityFilter,
  type EntityPart,
  findQuotas,
  type Quota,
} from '../../client/admin/quotas.ts'
import { type ClusterFlags, withClient, withClusterFlags } from '../connect/cluster-flags.ts'
import { UsageError } from '../failure.ts'
import { printOutcomes } from '../output/outcomes.ts'
import { printResult } from '../output/results.ts'
import { tableLines } from '../output/table.ts'
import { collectRepeated, parsePair, parseSettingPair } from '../repeated.ts'
import type { CommandRun, Terminal } from '../terminal.ts'

interface GetOptions extends ClusterFlags {
  name: string[]
  default: string[]
  any: string[]
  strict?: boolean
}

interface SetOptions extends ClusterFlags {
  name: string[]
  default: string[]
  delete: string[]
  dry?: boolean
}

const TYPES = ['user', 'client-id', 'ip']

const examples = `
Quotas:
  producer_byte_rate and consumer_byte_rate (bytes per second), request_percentage,
  controller_mutation_rate, connection_creation_rate

Examples:
  loggerhead quota get
  loggerhead quota get --any client-id
  loggerhead quota set --name client-id=importer producer_byte_rate=1048576
  loggerhead quota set --default client-id consumer_byte_rate=5242880
  loggerhead quota set --name client-id=importer --delete producer_byte_rate`

export function register(program: Command, terminal: Terminal): void {
  const quota = program.command('quota').description('show and set quotas').addHelpText('after', examples)
  const get = quota
    .command('get')
    .description('show all quotas, or those that match the options')
    .option(
      '--name <type=name>',
      `quotas of this entity (types: ${TYPES.join(', ')}); may be repeated`,
      collectRepeated,
      [],
    )
    .option('--default <type>', 'default quotas of this type; may be repeated', collectRepeated, [])
    .option('--any <type>', 'all quotas of this type; may be repeated', collectRepeated, [])
    .option('--strict', 'only quotas with exactly these entity types')
  withClusterFlags(get).action((options: GetOptions) => showQuotas({ terminal, options }))
  const set = quota
    .command('set')
    .description('set the quotas of one entity')
    .argument('[quotas...]', 'new values, each as quota=number')
    .option(
      '--name <type=name>',
      `the entity (types: ${TYPES.join(', ')}); may be repeated`,
      collectRepeated,
      [],
    )
    .option('--default <type>', 'the default of this type; may be repeated', collectRepeated, [])
    .option('-d, --delete <quota>', 'remove a quota; may be repeated', collectRepeated, [])
    .option('--dry', 'validate the change without applying it')
  withClusterFlags(set).action((quotas: string[], options: SetOptions) =>
    changeQuotas({ terminal, options }, quotas),
  )
}

async function showQuotas(run: CommandRun<GetOptions>): Promise<void> {
  const { options } = run
  const filters: EntityFilter[] = [
    ...entityFrom(options).map(
      ({ type, name }): EntityFilter => ({ type, name, match: name === null ? 'default' : 'name' }),
    ),
    ...options.any.map((type): EntityFilter => ({ type: requireType(type), name: null, match: 'any' })),
  ]
  const quotas = await withClient(run, client =>
    findQuotas(client, filters, { strict: options.strict ?? false }),
  )
  const rows = quotas.toSorted((a, b) => (entityText(a.entity) < entityText(b.entity) ? -1 : 1))
  await printResult(run, rows.map(quotaJson), () =>
    tableLines(
      ['ENTITY', 'QUOTA', 'VALUE'],
      rows.flatMap(({ entity, values }) =>
        [...values].map(([key, value]) => [entityText(entity), key, value]),
      ),
    ),
  )
}

async function changeQuotas(run: CommandRun<SetOptions>, quotas: readonly string[]): Promise<void> {
  const { options } = run
  const entity = entityFrom(options)
  if (entity.length === 0)
    throw new UsageError('quota set requires --name or --default, such as --name client-id=importer')
  const values = new Map<string, number | undefined>(quotas.map(parseQuota))
  for (const key of options.delete) values.set(key, undefined)
  if (values.size === 0) throw new UsageError('nothing to change: specify quota=number, or --delete quota')
  const { dry = false } = options
  await withClient(run, async client => {
    const error = await alterQuotas(client, entity, values, { validateOnly: dry })
    const outcome = { name: entityText(entity), error }
    await printOutcomes(run, [outcome], { kind: 'entity', done: dry ? 'could be set' : 'OK' })
  })
}

function entityFrom(options: { name: readonly string[]; default: readonly string[] }): EntityPart[] {
  return [
    ...options.name.map(text => {
      const [type, name] = parsePair(text, '--name')
      return { type: requireType(type), name }
    }),
    ...options.default.map(type => ({ type: requireType(type), name: null })),
  ]
}

function requireType(type: string): string {
  if (TYPES.includes(type)) return type
  throw new UsageError(`${type}: must be one of ${TYPES.join(', ')}`)
}

function parseQuota(text: string): [string, number] {
  const [key, digits] = parseSettingPair(text, 'quota')
  const value = digits.trim() === '' ? Number.NaN : Number(digits)
  if (!Number.isFinite(value)) throw new UsageError(`quota ${text}: must be a number`)
  return [key, value]
}

/** Formats an entity as `client-id=importer` or `user=<default>`. */
function entityText(entity: readonly EntityPart[]): string {
  return entity.map(({ type, name }) => `${type}=${name ?? '<default>'}`).join(',')
}

function quotaJson({ entity, values }: Quota) {
  return {
    entity: Object.fromEntries(entity.map(({ type, name }) => [type, name])),
    values: Object.fromEntries(values),
  }
}
