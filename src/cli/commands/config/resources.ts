/** `loggerhead config get` and `config set`: the settings of topics, brokers, groups and other resources. */
import type { Command } from 'commander'
import {
  type AdminConfigResource,
  type AdminResourceName,
  AdminResourceType,
  alterConfigs,
  describeConfigs,
} from '../../../client/admin/configs.ts'
import { type ChangeOptions, changesFrom, withChangeOptions } from '../../config-changes.ts'
import { type ClusterFlags, withClient, withClusterFlags } from '../../connect/cluster-flags.ts'
import { InputError, UsageError } from '../../failure.ts'
import { printOutcomes } from '../../output/outcomes.ts'
import { printResult } from '../../output/results.ts'
import { tableLines } from '../../output/table.ts'
import type { CommandRun, Terminal } from '../../terminal.ts'
import { requireTopics } from '../../topic-names.ts'

const TYPES = Object.keys(AdminResourceType).join(', ')
/** The name that users type in place of a broker id, to mean the settings that all brokers share. */
const ALL_BROKERS = 'default'

const examples = `
Examples:
  loggerhead config get topic greetings
  loggerhead config get topic greetings retention.ms
  loggerhead config get broker 1 --all
  loggerhead config set topic greetings retention.ms=1d
  loggerhead config set broker default log.cleaner.threads=2
  loggerhead config set topic greetings --delete retention.ms`

export function registerGet(config: Command, terminal: Terminal): void {
  const command = config
    .command('get')
    .description('show the non-default settings of a topic, broker, group or other resource')
    .argument('<type>', TYPES)
    .argument('<name>', 'the resource name; for a broker, its id, or default for all brokers')
    .argument('[settings...]', 'show only these settings')
    .option('--all', 'include settings that have their default value')
    .addHelpText('after', examples)
  withClusterFlags(command).action(
    (type: string, name: string, settings: string[], options: ClusterFlags & { all?: boolean }) =>
      showConfigs({ terminal, options }, resourceFrom(type, name), settings),
  )
}

export function registerSet(config: Command, terminal: Terminal): void {
  const command = config
    .command('set')
    .description('change the settings of a topic, broker, group or other resource')
    .argument('<type>', TYPES)
    .argument('<name>', 'the resource name; for a broker, its id, or default for all brokers')
    .argument('[settings...]', 'new values, each as name=value')
    .addHelpText('after', examples)
  withClusterFlags(withChangeOptions(command)).action(
    (type: string, name: string, settings: string[], options: ClusterFlags & ChangeOptions) =>
      changeConfigs({ terminal, options }, resourceFrom(type, name), settings),
  )
}

async function showConfigs(
  run: CommandRun<ClusterFlags & { all?: boolean }>,
  resource: AdminConfigResource,
  settings: readonly string[],
): Promise<void> {
  const { options } = run
  await withClient(run, async client => {
    if (resource.type === 'topic') await requireTopics(client, [resource.name])
    const all = await describeConfigs(client, resource, settings.length === 0 ? null : settings)
    const missing = settings.find(setting => !all.some(({ name }) => name === setting))
    if (missing !== undefined)
      throw new InputError(`${resource.type} ${resource.name} has no setting ${missing}`)
    const shown = all
      .filter(({ isDefault }) => options.all || settings.length > 0 || !isDefault)
      .sort((a, b) => (a.name < b.name ? -1 : 1))
    const values = shown.map(({ name, value, source, isReadOnly, isSensitive }) => ({
      name,
      value,
      source,
      readOnly: isReadOnly,
      sensitive: isSensitive,
    }))
    await printResult(run, values, () =>
      tableLines(
        ['SETTING', 'VALUE', 'SET FOR', 'READ-ONLY'],
        shown.map(({ name, value, source, isReadOnly, isSensitive }) => [
          name,
          isSensitive ? '[hidden]' : value,
          source,
          isReadOnly ? 'yes' : '',
        ]),
      ),
    )
  })
}

async function changeConfigs(
  run: CommandRun<ClusterFlags & ChangeOptions>,
  resource: AdminConfigResource,
  settings: readonly string[],
): Promise<void> {
  const { options } = run
  const changes = changesFrom(options, settings)
  const { dry = false } = options
  await withClient(run, async client => {
    if (resource.type === 'topic') await requireTopics(client, [resource.name])
    const error = await alterConfigs(client, resource, changes, { validateOnly: dry })
    const outcome = { name: resource.name || ALL_BROKERS, error }
    await printOutcomes(run, [outcome], {
      kind: resource.type,
      done: dry ? 'could be changed' : 'OK',
    })
  })
}

function resourceFrom(type: string, name: string): AdminConfigResource {
  if (!Object.hasOwn(AdminResourceType, type)) throw new UsageError(`${type}: must be one of ${TYPES}`)
  const isAllBrokers = type === 'broker' && name === ALL_BROKERS
  if (type.startsWith('broker') && !isAllBrokers && !/^\d{1,9}$/.test(name))
    throw new UsageError(`${type} ${name}: must be a broker id, or default for all brokers`)
  return { type: type as AdminResourceName, name: isAllBrokers ? '' : name }
}
