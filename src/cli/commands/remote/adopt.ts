/** `loggerhead remote adopt`: lets a restored cluster take over the bucket of its original. */

import type { Command } from 'commander'
import { keptLines, settleExpiry } from '../../../backup/expired-records.ts'
import { adoptBucket, requireAdoptionRights } from '../../../client/admin/adoption.ts'
import { alterConfigs } from '../../../client/admin/configs.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import type { RetentionConfigs } from '../../../tiering/format/retention-configs.ts'
import { type ConfigOptions, withSettingsOptions } from '../../config-options.ts'
import { isConfirmed } from '../../confirm.ts'
import { type ClusterFlags, type ClusterRun, clusterAction } from '../../connect/cluster-flags.ts'
import { type ExpiredOption, expiredOption } from '../../expired-option.ts'
import { InputError } from '../../failure.ts'
import { ProgressLine } from '../../output/progress.ts'
import { printResult } from '../../output/results.ts'
import { partitionsText, tableLines } from '../../output/table.ts'
import { withOwnCommand } from '../../own-command.ts'
import { findExpiringAtAdoption } from '../../restore/expiring-uploads.ts'
import { findOriginal, placeNewerGroups } from '../../restore/newer-groups.ts'
import type { Terminal } from '../../terminal.ts'
import { objectStoreOfCluster, withObjectStoreAt } from './object-store-flags.ts'

interface AdoptOptions extends ClusterFlags, ExpiredOption, Pick<ConfigOptions, 'config' | 'set'> {
  force?: boolean
  discard?: boolean
  yes?: boolean
}

const WARNING = [
  'This cluster will upload to its bucket, and delete objects there.',
  'The original cluster must be permanently shut down. If it runs again, it will no longer be able to ' +
    'upload.',
]
const FORCE_WARNING = 'With --force, records are permanently deleted if the brokers and the bucket disagree.'
const DISCARD_WARNING = 'With --discard, all records that the other cluster has uploaded are deleted.'
const OLDER_SETTINGS =
  'Change the settings of these topics as shown, and run this command again. Afterwards, you can choose ' +
  'any settings.'
const FAILED =
  'See loggerhead cluster health, and run this command again. Only partitions that are not tiered can be ' +
  'skipped, with --force.'
const DONE = [
  'This cluster now writes to its bucket.',
  'Topics and partitions created after the copy exist only in the bucket: see loggerhead remote list, and ' +
    'restore them with loggerhead remote restore --topic NAME, adding --as NEW if the topic exists',
  'A group that is in neither the copy nor the last snapshot has no offsets, and by default skips all ' +
    'records: set its offsets with loggerhead group seek',
]
const REFUSED = [
  "If an object is missing, check the brokers' loggerhead.remote.url.",
  'Save the records that you need: loggerhead consume reads those on the brokers, and loggerhead remote ' +
    'dump those in the bucket.',
  'Then discard them with: loggerhead remote adopt --force',
  'If the other cluster was a clone whose records you do not want, run: loggerhead remote adopt --discard',
]

export function registerAdopt(remote: Command, terminal: Terminal): void {
  clusterAction(
    terminal,
    withSettingsOptions(remote.command('adopt'))
      .description('let a restored or copied cluster take over the bucket of the original cluster')
      .option('--discard', "keep only this cluster's records, and discard those uploaded by a clone")
      .option('--force', 'continue even if records on the brokers or in the bucket are lost')
      .addOption(expiredOption())
      .option('--yes', 'skip the confirmation prompt'),
    adopt,
  )
}

async function adopt(run: ClusterRun<AdoptOptions>): Promise<void> {
  const { client, terminal, options } = run
  await requireAdoptionRights(client)
  const warning = [...WARNING]
  if (options.force) warning.push(FORCE_WARNING)
  if (options.discard) warning.push(DISCARD_WARNING)
  const { snapshot, expiring } = await readStore(client, options).catch(async error => {
    if (!(error instanceof InputError || error instanceof KafkaError)) throw error
    terminal.note(
      'warning: groups created after the copy get no offsets, and all records count as old, because this ' +
        `command cannot read the object store: ${error.message}. It reads credentials from the environment ` +
        'or from --config FILE',
    )
    return { snapshot: undefined, expiring: await findExpiringAtAdoption(client, undefined) }
  })
  const kept = settleExpiry(expiring, options.expired)
  if (!(await isConfirmed(run, warning, 'Is the original cluster permanently shut down?'))) return
  await configureTopics(client, kept)
  for (const line of keptLines(kept)) terminal.note(withOwnCommand(line, terminal.command))
  for (const line of snapshot ? await placeNewerGroups(client, snapshot) : [])
    terminal.note(withOwnCommand(line, terminal.command))
  const progress = new ProgressLine(terminal, client.clock)
  const onProgress = (done: number, total: number) =>
    progress.show(() => ({ name: 'adopting', done, total, amountText: partitionsText }))
  const adopted = await adoptBucket(client, {
    isForced: options.force,
    discards: options.discard,
    onProgress,
  }).finally(() => progress.end())
  const rows = adopted.map(({ topic, partition, outcome }) =>
    outcome instanceof KafkaError
      ? { topic, partition, error: outcome.error, message: outcome.message }
      : { topic, partition, error: null, message: outcome },
  )
  await printResult(run, rows, () =>
    tableLines(
      ['TOPIC', 'PARTITION', 'STATUS'],
      rows.map(({ topic, partition, error, message }) => {
        const status = withOwnCommand(message, terminal.command)
        return [topic, partition, error ? { alert: status } : status]
      }),
    ),
  )
  const failed = rows.filter(({ error }) => error)
  const has = (wanted: string) => failed.some(({ error }) => error === wanted)
  const remedy = has('INVALID_CONFIG') ? [OLDER_SETTINGS] : has('POLICY_VIOLATION') ? REFUSED : [FAILED]
  const notes =
    failed.length === 0 ? DONE : [`${partitionsText(failed.length)} could not be adopted.`, ...remedy]
  for (const line of notes) terminal.note(withOwnCommand(line, terminal.command))
  if (failed.length > 0) terminal.exit(1)
}

async function readStore(client: KafkaClient, options: AdoptOptions) {
  const address = await objectStoreOfCluster(client)
  if (!address.url) return { snapshot: undefined, expiring: [] }
  return withObjectStoreAt(address, options, async store => ({
    snapshot: options.discard ? undefined : await findOriginal(client, store),
    expiring: await findExpiringAtAdoption(client, store),
  }))
}

/** The metadata log has these settings before the end of the read-only mode, so no leader deletes first. */
async function configureTopics(client: KafkaClient, topics: ReadonlyMap<string, RetentionConfigs>) {
  for (const [topic, configs] of topics) {
    const changes = Object.entries(configs).map(
      ([name, value]) => ({ operation: 'set', name, value }) as const,
    )
    const error = await alterConfigs(client, { type: 'topic', name: topic }, changes)
    if (error) throw error
  }
}
