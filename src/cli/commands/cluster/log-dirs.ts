/** `loggerhead cluster log-dirs …`: shows the log directories of brokers, and moves replicas between them. */
import type { Command } from 'commander'
import { listLogDirs, moveToLogDir } from '../../../client/admin/log-dirs.ts'
import { type ClusterRun, clusterAction } from '../../connect/cluster-flags.ts'
import { InputError, kafkaText } from '../../failure.ts'
import { parseNonNegative } from '../../numbers.ts'
import { printPartitionOutcomes } from '../../output/outcomes.ts'
import { printResult } from '../../output/results.ts'
import { bytesText, namesText, partitionName, tableLines } from '../../output/table.ts'
import type { Terminal } from '../../terminal.ts'
import { type PartitionsOption, requirePartitions, withPartitionsOption } from '../../topic-names.ts'

const examples = `
Examples:
  loggerhead cluster log-dirs list
  loggerhead cluster log-dirs move orders -p 0 --broker 1 --to /disk2/loggerhead`

export function registerLogDirs(cluster: Command, terminal: Terminal): void {
  const logDirs = cluster
    .command('log-dirs')
    .description('show the log directories of brokers, and move replicas between them')
    .addHelpText('after', examples)
  clusterAction(
    terminal,
    logDirs.command('list').description('show the size and the free space of each log directory'),
    list,
  )
  const command = logDirs
    .command('move')
    .description('start moving replicas to another log directory on the same broker')
    .argument('<topics...>', 'topics')
    .requiredOption('--broker <id>', 'the broker id')
    .requiredOption('--to <dir>', 'the destination log directory')
  clusterAction(terminal, withPartitionsOption(command), move)
}

async function list(run: ClusterRun): Promise<void> {
  const found = await listLogDirs(run.client)
  const values = found.map(one => ({ ...one, error: one.error?.error ?? null }))
  await printResult(run, values, () =>
    tableLines(
      ['BROKER', 'DIRECTORY', 'REPLICAS', 'SIZE', 'FREE', 'ARRIVING', 'STATUS'],
      found.map(({ broker, path, replicas, usableBytes, error }) => [
        broker,
        path,
        replicas.filter(({ isFuture }) => !isFuture).length,
        bytesText(replicas.reduce((sum, { bytes }) => sum + bytes, 0)),
        usableBytes === null ? null : bytesText(usableBytes),
        namesText(replicas.filter(({ isFuture }) => isFuture).map(partitionName)),
        error ? { alert: kafkaText(error) } : 'OK',
      ]),
    ),
  )
}

async function move(
  run: ClusterRun<PartitionsOption & { broker: string; to: string }>,
  topics: readonly string[],
): Promise<void> {
  const { client, options } = run
  const broker = parseNonNegative(options.broker, '--broker')
  const chosen = await requirePartitions(client, topics, options)
  const held = chosen.filter(({ replicas }) => replicas.includes(broker))
  if (held.length === 0) throw new InputError(`broker ${broker} has no replica of these partitions`)
  await printPartitionOutcomes(run, await moveToLogDir(client, broker, held, options.to), 'moving')
}
