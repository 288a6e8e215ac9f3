/** `loggerhead remote restore`: fills a running cluster from the store of a lost one; see `cli/restore`. */

import type { Command } from 'commander'
import { writePrivateFile } from '../../../base/node/private-file.ts'
import { parseObjectStoreUrl } from '../../../base/objects/bucket.ts'
import type { ObjectStore } from '../../../base/objects/object-store.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { KV_TOPIC } from '../../../protocol/internal/topic-names.ts'
import { findKvParts } from '../../../tiering/format/cluster-snapshot.ts'
import { withClient } from '../../connect/cluster-flags.ts'
import { type ExpiredOption, expiredOption } from '../../expired-option.ts'
import { UsageError } from '../../failure.ts'
import { asRootOption, leaveRoot, type RootOptions } from '../../leave-root.ts'
import { parseCount } from '../../numbers.ts'
import { ProgressLine } from '../../output/progress.ts'
import { printResult } from '../../output/results.ts'
import { bytesText, timeText } from '../../output/table.ts'
import { parseTime } from '../../records/time-text.ts'
import { collectRepeated, parseSettingPair } from '../../repeated.ts'
import type { RestoreReport, RestoreSnapshot } from '../../restore/plan.ts'
import { restoreCluster } from '../../restore/restore.ts'
import type { Terminal } from '../../terminal.ts'
import {
  type ObjectStoreFlags,
  requireObjectStoreOfCluster,
  withObjectStore,
  withObjectStoreAt,
  withObjectStoreFlags,
} from './object-store-flags.ts'

interface RestoreOptions extends ObjectStoreFlags, RootOptions, ExpiredOption {
  snapshot?: string
  replicas?: string
  topicConfig: string[]
  skipDamaged?: boolean
  kvFile?: string
  as?: string
  undelete?: boolean
  before?: string
}

const HEADINGS = { restored: 'Restored:', lost: 'Lost:', notes: 'Note:', problems: 'Not restored:' }

const help = `
The command copies the objects from the URL to the running cluster's object store, so it needs
access to both. They can be the same store. After a failure, run it again to resume.`

export function registerRestore(remote: Command, terminal: Terminal): void {
  const command = remote
    .command('restore')
    .description('restore the topics of a lost cluster, or deleted records, from an object store')
  withObjectStoreFlags(command)
    .option('--snapshot <name>', 'the snapshot to use, if the store contains several clusters')
    .option('--replicas <count>', 'replication factor (default: the original, if possible)')
    .option(
      '--topic-config <name=value>',
      'a setting for all restored topics; may be repeated',
      collectRepeated,
      [],
    )
    .option('--as <name>', 'restore a single --topic under this name')
    .option('--undelete', 'include deleted, expired and compacted records that are still in the store')
    .option('--before <time>', 'ignore data written to the store at or after this time, such as -10m')
    .option('--skip-damaged', 'skip the records in missing or corrupt objects')
    .option('--kv-file <file>', 'save the key-value store snapshot to this file, for loggerhead kv restore')
    .addOption(expiredOption())
    .addOption(asRootOption())
    .addHelpText('after', help)
    .action((url: string | undefined, options: RestoreOptions) =>
      withObjectStore({ terminal, options }, url, source =>
        withClient({ terminal, options }, async client =>
          withObjectStoreAt(await requireObjectStoreOfCluster(client), options, target =>
            restore({ client, source, target }, options, terminal),
          ),
        ),
      ),
    )
}

async function restore(
  parts: { client: KafkaClient; source: ObjectStore; target: ObjectStore },
  options: RestoreOptions,
  terminal: Terminal,
): Promise<void> {
  if (options.as !== undefined && options.topic.length !== 1)
    throw new UsageError('--as requires exactly one --topic')
  const beforeMs =
    options.before === undefined ? undefined : parseTime(options.before, parts.client.clock.wall())
  if (options.before !== undefined && beforeMs === undefined)
    throw new UsageError(`--before ${options.before} is not a time, such as -10m or 2026-01-31T12:00:00Z`)
  const folders = [parts.target, parts.source].flatMap(({ url }) => {
    const location = parseObjectStoreUrl(url)
    return location && 'folder' in location ? location.folder : []
  })
  await leaveRoot({ terminal, options }, folders)
  const progress = new ProgressLine(terminal, parts.client.clock)
  const { snapshot, ...report } = await restoreCluster({
    ...parts,
    topics: options.topic,
    snapshot: options.snapshot,
    newName: options.as,
    undeletes: options.undelete,
    beforeMs,
    expired: options.expired,
    skipsDamage: options.skipDamaged,
    configs: new Map(options.topicConfig.map(pair => parseSettingPair(pair, '--topic-config'))),
    replicationFactor:
      options.replicas === undefined ? undefined : parseCount(options.replicas, '--replicas'),
    onProgress: (done, total) =>
      progress.show(() => ({ name: 'copying', done, total, amountText: bytesText })),
  }).finally(() => progress.end())
  await saveKv(parts.source, snapshot, { ...options, beforeMs }, report)
  await printResult({ terminal, options }, { snapshot: snapshot?.name ?? null, ...report }, () =>
    Object.entries(HEADINGS).flatMap(([list, heading]) => {
      const lines = report[list as keyof RestoreReport].map(line => `  ${line}`)
      return lines.length > 0 ? [heading, ...lines] : []
    }),
  )
  if (report.problems.length > 0) terminal.exit(1)
}

async function saveKv(
  source: ObjectStore,
  snapshot: RestoreSnapshot | undefined,
  { kvFile, topic, beforeMs }: RestoreOptions & { beforeMs: number | undefined },
  report: RestoreReport,
): Promise<void> {
  if (
    kvFile === undefined &&
    (topic.length > 0 || !snapshot?.internalTopics.some(({ name }) => name === KV_TOPIC))
  )
    return
  const found = snapshot && (await findKvParts(source, snapshot, beforeMs))
  if (!found) {
    report.lost.push(
      'the key-value store and everything in it; it is copied only with ' +
        'loggerhead.remote.copy.secrets.enable=true',
    )
    return
  }
  const what = `the key-value store as of ${timeText(found.timeMs)}`
  if (kvFile === undefined) {
    report.notes.push(`to get ${what}, run this command again with --kv-file FILE`)
    return
  }
  const contents = async function* () {
    for (const name of found.names) yield await source.get(name)
  }
  await writePrivateFile(kvFile, contents())
  report.notes.push(`${kvFile} contains ${what}; to load it, run: loggerhead kv restore ${kvFile}`)
}
