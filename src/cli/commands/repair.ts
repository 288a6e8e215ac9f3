/**
 * `loggerhead repair DIR`: repairs a single partition, or a whole data folder that was copied while its
 * broker ran.
 *
 * If the operator sets a position in the partition, the partition is truncated there. Without a position, no
 * records are removed, and only the leader epochs and producer states are rebuilt.
 */
import type { Command } from 'commander'
import { NodeClock } from '../../base/node/node-clock.ts'
import { NodeDisk } from '../../base/node/node-disk.ts'
import type { RepairPoint } from '../../storage/directory/repair.ts'
import { UsageError } from '../failure.ts'
import { asRootOption, leaveRoot, type RootOptions } from '../leave-root.ts'
import { ReadProgress } from '../output/read-progress.ts'
import { printResult } from '../output/results.ts'
import type { CommandRun, Terminal } from '../terminal.ts'

const examples = `
With --cut-at, the partition is truncated to the last complete batch before that position.
Use a position reported by loggerhead check. It refers to the first corrupt segment,
unless you specify another. Without --cut-at no records are removed: the leader epochs
and producer states are rebuilt from the batches. --cut-at 0 also replaces a missing directory.

A replicated partition needs no repair: a corrupt replica is replaced from the other brokers.
A tiered partition keeps its records in the bucket, even those after the cut.

For a directory that was copied while its broker was running, omit --topic-partition. Incomplete
partitions are truncated, and missing records are reported. Starting a broker on the copy
does the same. Add --copy if the directory is not recognized as such a copy.

Also use --copy after restoring a disk snapshot or a copy of a stopped broker.
The next start then skips the offsets and other counters that clients may have seen since.
A broker started on a copy treats its bucket as read-only until you run loggerhead remote adopt.

Examples:
  loggerhead repair data --topic-partition greetings-0 --cut-at 4096
  loggerhead repair data --topic-partition greetings-0 --cut-at 00000000000000001000.log:0
  loggerhead repair copy-of-data`

interface RepairOptions extends RootOptions {
  topicPartition?: string
  cutAt?: string
  copy?: boolean
  json?: boolean
}

export function register(program: Command, terminal: Terminal): void {
  program
    .command('repair')
    .description(
      'truncate a corrupt partition, rebuild its auxiliary files, or repair a copied data directory',
    )
    .argument('<dir>', 'the data directory of a stopped broker')
    .option('--topic-partition <name>', 'the partition directory, such as greetings-0')
    .option('--cut-at <position>', 'the first byte to remove, as POSITION or SEGMENT:POSITION')
    .option('--copy', 'the directory is a copy or snapshot of a broker that has run since')
    .addOption(asRootOption())
    .option('--json', 'print JSON')
    .addHelpText('after', examples)
    .action(async (dir: string, options: RepairOptions) => {
      await leaveRoot({ terminal, options }, [dir])
      await repair({ terminal, options }, dir, new ReadProgress(new NodeDisk(), terminal, new NodeClock()))
    })
}

async function repair(run: CommandRun<RepairOptions>, dir: string, progress: ReadProgress): Promise<void> {
  const { topicPartition, cutAt, copy } = run.options
  const { requireKnownLevel } = await import('../../cluster/folder-inspection.ts')
  await requireKnownLevel({ disk: new NodeDisk(), clock: new NodeClock() }, dir)
  if (topicPartition === undefined) {
    if (cutAt !== undefined) throw new UsageError('--cut-at: specify the partition with --topic-partition')
    return restore(run, dir, progress)
  }
  if (copy) throw new UsageError('--copy applies to a whole data directory: omit --topic-partition')
  const { repairPartition } = await import('../../storage/directory/repair.ts')
  const cut = cutAt === undefined ? undefined : parseCut(cutAt)
  void progress.begin('reading', [`${dir}/${topicPartition}`])
  const { endOffset, segment, position, lostBytes, isRefilled } = await repairPartition({
    disk: progress.disk,
    clock: new NodeClock(),
    root: dir,
    folder: topicPartition,
    cutAt: cut,
  }).finally(() => progress.end())
  const result = { partition: topicPartition, endOffset, segment, position, lostBytes, isRefilled }
  await printResult(run, result, () => [
    `${topicPartition} now ends at offset ${endOffset}: ${lostBytes} bytes removed, from position ${position} of ${segment}`,
    ...(isRefilled
      ? [
          'On its next start, this broker replicates the partition from the other brokers, and does not ' +
            'vote on it until then.',
        ]
      : []),
  ])
}

async function restore(run: CommandRun<RepairOptions>, root: string, progress: ReadProgress): Promise<void> {
  const { repairCopy } = await import('../../storage/directory/restore-copy.ts')
  const { describeRanges } = await import('../../storage/directory/copied-log.ts')
  void progress.begin('reading', [root], { withEngines: false })
  const options = {
    disk: progress.disk,
    clock: new NodeClock(),
    root,
    isSurelyCopy: run.options.copy ?? false,
  }
  const restored = await repairCopy(options).finally(() => progress.end())
  if (!restored) {
    const text =
      `${root} is not recognized as a copy of a running broker's data directory. ` +
      'If it is one, add --copy'
    throw new UsageError(`${text}; otherwise specify a partition with --topic-partition`)
  }
  const incomplete = restored.partitions.filter(({ missing }) => missing.length > 0)
  const damaged = restored.partitions.filter(({ damage }) => damage !== undefined)
  const lines = [
    ...incomplete.map(({ name, missing }) => `${name} is missing ${describeRanges(missing)}`),
    ...damaged.map(({ name, damage }) => `${name} is offline: ${damage}`),
  ]
  if (restored.remains) lines.push(`records after the gap were moved to ${restored.remains}`)
  const result = {
    incomplete: incomplete.map(({ name, missing }) => ({ name, missing })),
    damaged: damaged.map(({ name, damage }) => ({ name, damage })),
    remains: restored.remains ?? null,
  }
  await printResult(run, result, () => [...lines, `${root} is ready to start`])
  if (damaged.length > 0) run.terminal.exit(1)
}

function parseCut(text: string): RepairPoint {
  const match = /^(?:(\d{1,20})(?:\.log)?:)?(\d{1,15})$/.exec(text)
  if (!match)
    throw new UsageError(`--cut-at ${text}: must be a position in bytes, or segment:position such as 0:4096`)
  return { segment: match[1] === undefined ? undefined : Number(match[1]), position: Number(match[2]) }
}
