/**
 * `loggerhead backup DIR`: copies the data of a broker, even while the broker runs.
 * `loggerhead restore` is its counterpart.
 */
import type { Command } from 'commander'
import type { BackupResult } from '../../backup/backup.ts'
import { parentOf } from '../../base/disk.ts'
import { NodeClock } from '../../base/node/node-clock.ts'
import { NodeDisk } from '../../base/node/node-disk.ts'
import { type ConfigOptions, folderConfigFrom, withFolderOptions } from '../config-options.ts'
import { InputError } from '../failure.ts'
import { ReadProgress } from '../output/read-progress.ts'
import { printResult } from '../output/results.ts'
import { bytesText, namesText, partitionsText } from '../output/table.ts'
import type { CommandRun, Terminal } from '../terminal.ts'

const examples = `
Run this command on the broker's machine, as the broker's user.
The backup shows all topics, groups, transactions and keys at one moment after it began.
At the end it is read again and checked. Of a tiered topic, it has only what is on the disk.

Examples:
  loggerhead backup /backups/monday                               the data in ./data
  loggerhead backup /backups/monday --data /var/lib/loggerhead
  loggerhead backup /backups/monday --config server.properties    all log.dirs in this file
  loggerhead backup /backups/monday --data cluster/1              a broker of start --nodes 3 --data cluster

loggerhead restore brings a backup back.`

const FLAWS_SHOWN = 5

export function register(program: Command, terminal: Terminal): void {
  const command = program
    .command('backup')
    .description("copy a broker's data while it runs")
    .argument('<dir>', 'a new or empty folder')
    .addHelpText('after', examples)
  withFolderOptions(command)
    .option('--json', 'print JSON')
    .action((dir: string, options: ConfigOptions & { json?: boolean }) => backup({ terminal, options }, dir))
}

async function backup(run: CommandRun<ConfigOptions & { json?: boolean }>, dir: string): Promise<void> {
  const { terminal, options } = run
  const { backUp } = await import('../../backup/backup.ts')
  const [disk, clock] = [new NodeDisk(), new NodeClock({ keepsAlive: true })]
  const { logDirs } = await folderConfigFrom(options)
  const to = disk.absolute(dir)
  const from = logDirs.map(name => disk.absolute(name))
  const progress = new ReadProgress(disk, terminal, clock)
  let isInterrupted = false
  const stopListening = terminal.onInterrupt(() => {
    isInterrupted = true
  })
  const requireWanted = () => {
    if (isInterrupted) throw new InputError(`interrupted: the backup in ${dir} is not complete; remove it`)
  }
  let isChecking = false
  const since = new Date(clock.wall()).toISOString()
  try {
    void progress.begin('copying', from, { withEngines: false })
    const done = await backUp({
      disk: progress.disk,
      clock,
      from,
      to,
      onBytes: requireWanted,
      onCheck() {
        requireWanted()
        if (!isChecking) void progress.begin('checking', [to])
        isChecking = true
      },
    })
    progress.end()
    await report(run, done, since)
  } finally {
    progress.end()
    stopListening()
  }
}

async function report(
  run: CommandRun,
  { partitions, damaged, bytes, directories, brokers, wasRunning, flaws, snapshot, elsewhere }: BackupResult,
  since: string,
): Promise<void> {
  const { terminal } = run
  const { describeRanges } = await import('../../storage/directory/copied-log.ts')
  const { tieredTopicsIn } = await import('../tiered-topics.ts')
  const tiered = await tieredTopicsIn(new NodeDisk(), directories)
  const full = partitions.filter(({ endOffset, damage }) => endOffset > 0 || damage !== undefined)
  const result = {
    directories,
    partitions: full.length,
    bytes,
    since,
    damaged: damaged.map(({ name }) => name),
    // The replicas of a stopped broker may have lagged by different amounts.
    consistent: flaws.length === 0 && (wasRunning || brokers === 1),
    flaws,
    snapshot,
    ...(elsewhere && { elsewhere }),
    ...(tiered.length > 0 && { tiered }),
  }
  const copied = `${partitionsText(full.length)}, ${bytesText(bytes)}`
  const path = directories.length === 1 ? directories[0]! : parentOf(directories[0]!)
  const advice = `to restore it: ${terminal.command} restore ${path} --data ${directories.map(() => 'FOLDER')}`
  await printResult(run, result, () =>
    brokers > 1
      ? [
          result.consistent
            ? `${copied}, with every record acknowledged before ${since}`
            : `${copied}, with every record that this broker of the cluster had at ${since}`,
          ...(snapshot ? [`${snapshot} has all regions of the key-value store`] : []),
          advice,
        ]
      : [`${copied}, with every record acknowledged before ${since}`, advice],
  )
  if (elsewhere)
    terminal.note(`the backup lacks ${partitionsText(elsewhere)} of other brokers: back up every broker`)
  if (tiered.length > 0)
    terminal.note(
      `of ${namesText(tiered)}, the backup has only what is on the disk; older records are only in the bucket. After a restore, run: ${terminal.command} remote adopt`,
    )
  for (const { name, damage, missing } of damaged)
    terminal.note(
      `${name} is damaged, and so is its backup: ${damage ?? `it is missing ${describeRanges(missing)}`}`,
    )
  if (flaws.length > 0) {
    const more = flaws.length > FLAWS_SHOWN ? `; and ${flaws.length - FLAWS_SHOWN} more` : ''
    const reasons = `${flaws.slice(0, FLAWS_SHOWN).join('; ')}${more}`
    terminal.note(`the backup is not of one moment, and may have parts of transactions: ${reasons}`)
  }
  if (damaged.length > 0 || flaws.length > 0) terminal.exit(1)
}
