/**
 * `loggerhead import [DIR…]`: prepares the data folders of a stopped Apache Kafka for Loggerhead, or returns
 * them to Kafka.
 */
import type { Command } from 'commander'
import { METADATA_FOLDER } from '../../backup/kafka-import/kafka-files.ts'
import type { KafkaImportResult } from '../../backup/kafka-import/kafka-import.ts'
import { NodeClock } from '../../base/node/node-clock.ts'
import { NodeDisk } from '../../base/node/node-disk.ts'
import { NodeRandom } from '../../base/node/node-random.ts'
import { SHARE_STATE_TOPIC } from '../../protocol/internal/topic-names.ts'
import { configFrom } from '../config-options.ts'
import { type ExpiredOption, expiredOption } from '../expired-option.ts'
import { UsageError } from '../failure.ts'
import { asRootOption, leaveRoot, type RootOptions } from '../leave-root.ts'
import { ProgressLine } from '../output/progress.ts'
import { ReadProgress } from '../output/read-progress.ts'
import { printResult } from '../output/results.ts'
import { namesText, partitionsText } from '../output/table.ts'
import { collectRepeated } from '../repeated.ts'
import type { Terminal } from '../terminal.ts'

interface ImportCommandOptions extends RootOptions, ExpiredOption {
  config: string[]
  undo?: boolean
  force?: boolean
  json?: boolean
}

const examples = `
Kafka must be stopped. Topics keep their ids, partitions, settings and records, and
groups keep their offsets and members. Kafka's own metadata is preserved, so --undo
can return everything to Kafka. See docs/guides/import.md for the procedure.

Examples:
  loggerhead import --config server.properties      all log.dirs in this file
  loggerhead import /var/lib/kafka/data
  loggerhead import --undo /var/lib/kafka/data`

export function register(program: Command, terminal: Terminal): void {
  program
    .command('import')
    .description('import the data directories of a stopped Apache Kafka broker, or undo an import')
    .argument('[dir...]', 'all log.dirs of one Kafka broker, and its metadata.log.dir')
    .option(
      '-c, --config <file>',
      "Kafka's server.properties, which Loggerhead will use as well",
      collectRepeated,
      [],
    )
    .addOption(expiredOption())
    .option('--undo', 'return the directories to Kafka, including records written since the import')
    .option(
      '--force',
      'with --undo: give up the records that are only on other brokers or in an object store',
    )
    .addOption(asRootOption())
    .option('--json', 'print JSON')
    .addHelpText('after', examples)
    .action((dirs: string[], options: ImportCommandOptions) => importFolders(dirs, options, terminal))
}

async function importFolders(
  dirs: string[],
  options: ImportCommandOptions,
  terminal: Terminal,
): Promise<void> {
  const { command: ownCommand } = terminal
  const config = await configFrom({ config: options.config, set: [] })
  const hasConfig = options.config.length > 0
  if (dirs.length === 0 && !hasConfig)
    throw new UsageError(
      "import: specify the directories in Kafka's log.dirs, or its server.properties with --config",
    )
  if (options.force && !options.undo) throw new UsageError('--force requires --undo')
  const disk = new NodeDisk()
  const roots = (dirs.length > 0 ? dirs : config.logDirs).map(dir => disk.absolute(dir))
  const metadataDir = hasConfig ? config.text('metadata.log.dir') : null
  const metadataRoot = metadataDir ? disk.absolute(metadataDir) : undefined
  const allRoots = [...new Set([...roots, metadataRoot ?? []].flat())]
  await leaveRoot({ terminal, options }, allRoots)
  const world = { disk, clock: new NodeClock(), roots }
  if (options.undo) {
    const { returnToKafka } = await import('../../backup/kafka-import/kafka-return.ts')
    const { requireKnownLevel } = await import('../../cluster/folder-inspection.ts')
    for (const root of roots) await requireKnownLevel(world, root)
    const { unknown } = await returnToKafka({ ...world, isForced: options.force })
    return printResult({ terminal, options }, { roots, unknown }, () => returnedLines(roots, unknown))
  }
  const { importKafka } = await import('../../backup/kafka-import/kafka-import.ts')
  // An import reads few records. Its time depends on the number of partitions, and on the metadata log.
  const listing = new ProgressLine(terminal, world.clock)
  const reading = new ReadProgress(world.disk, terminal, world.clock)
  const metadataFolders = allRoots.map(root => `${root}/${METADATA_FOLDER}`)
  void reading.begin('reading metadata', metadataFolders)
  const imported = await importKafka({
    ...world,
    disk: reading.disk,
    onPartition: (done, total) =>
      listing.show(() => ({ name: 'finding', done, total, amountText: partitionsText })),
    random: new NodeRandom(),
    metadataRoot: metadataRoot && !roots.includes(metadataRoot) ? metadataRoot : undefined,
    nodeId: config.nodeId,
    hasServerProperties: hasConfig,
    expiry: { config, choice: options.expired },
  }).finally(() => reading.end())
  const files = options.config.map(file => ` --config ${file}`).join('')
  const data = dirs.length > 0 ? ` --data ${roots.join(',')}` : ''
  const node = imported.nodeId === config.nodeId ? '' : ` --set node.id=${imported.nodeId}`
  await printResult({ terminal, options }, { roots, ...imported }, () => [
    ...importedLines(imported, config.value('authorizer.class.name')),
    `start the broker: ${ownCommand} start${files}${data}${node}`,
    `return to Kafka: ${ownCommand} import --undo ${roots.join(' ')}`,
  ])
}

function* importedLines(imported: KafkaImportResult, authorizer: string): Iterable<string> {
  const { topics, partitions, nodeId, clusterId, accessRules, users } = imported
  yield `imported ${topics} topics with ${partitions} partitions of node ${nodeId}, cluster ${clusterId}`
  if (!imported.hasMetadata)
    yield "Kafka's cluster metadata is missing, so topic settings are lost; is there a metadata.log.dir?"
  const notes: [names: readonly string[], text: string][] = [
    [imported.unlisted, "not in Kafka's metadata; all records are kept until you set retention.ms"],
    [
      imported.keeping,
      "retention was set in Kafka's server.properties, which was not provided (--config); all records are " +
        'kept until you set retention.ms',
    ],
    [imported.unlimited, 'expired records are kept, and so are all others until you set a retention'],
    [
      imported.untiered,
      "tiered in Kafka; the records that are only in Kafka's remote storage cannot be read, and tiering is " +
        'disabled until you set remote.storage.enable',
    ],
    [
      imported.replicated,
      'also replicated on other brokers; records are missing if this one was not in sync, or stopped ' +
        'before the producers',
    ],
    [imported.missing, 'partitions offline because they are in none of the directories'],
    [
      imported.emptied,
      'partitions of internal topics that start empty because they are in none of the directories',
    ],
    [imported.elsewhere, 'topics skipped because none of their partitions are in the directories'],
    [imported.strays, 'directories of deleted topics, kept but not served'],
  ]
  for (const [names, text] of notes) if (names.length > 0) yield `${text}: ${namesText(names)}`
  if (users > 0) yield `users with passwords: ${users}`
  if (accessRules > 0) {
    const isChecked = authorizer !== ''
    const hint = isChecked ? '' : '; they have no effect until you set authorizer.class.name and super.users'
    yield `ACLs: ${accessRules}${hint}`
  }
}

function* returnedLines(roots: readonly string[], unknown: readonly string[]): Iterable<string> {
  yield `${roots.join(' and ')} ${roots.length > 1 ? 'belong' : 'belongs'} to Apache Kafka again`
  if (unknown.length > 0)
    yield `topics unknown to Kafka because they were created after the import: ${namesText(unknown)}`
  if (unknown.includes(SHARE_STATE_TOPIC))
    yield 'share groups deliver nothing until you set their offsets with `loggerhead group seek`'
}
