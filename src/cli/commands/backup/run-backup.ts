/** Makes the backups of `loggerhead backup`: once, or again and again. */
import { type BackupResult, backUp, manifestOf } from '../../../backup/backup.ts'
import { BackupSeries } from '../../../backup/backup-series.ts'
import { type BackupStatus, updateBackupStatus } from '../../../backup/backup-status.ts'
import { type Clock, interruptiblePause } from '../../../base/clock.ts'
import { type Disk, parentOf } from '../../../base/disk.ts'
import { NodeClock } from '../../../base/node/node-clock.ts'
import { NodeDisk } from '../../../base/node/node-disk.ts'
import { parseDuration } from '../../../base/quantities.ts'
import { describeRanges } from '../../../storage/directory/copied-log.ts'
import { requireIdentity } from '../../../storage/directory/data-folder.ts'
import { type ConfigOptions, folderConfigFrom } from '../../config-options.ts'
import { cliFailureOf, InputError, UsageError } from '../../failure.ts'
import { leaveRoot, type RootOptions } from '../../leave-root.ts'
import { parseCount } from '../../numbers.ts'
import { ReadProgress } from '../../output/read-progress.ts'
import { printResult } from '../../output/results.ts'
import { bytesText, namesText, partitionsText } from '../../output/table.ts'
import type { CommandRun } from '../../terminal.ts'
import { tieredTopicsIn } from '../../tiered-topics.ts'

const FLAWS_SHOWN = 5
/** A schedule tries again after this time, and after twice as long each time, up to an hour. */
const RETRY_MS = 10_000
const RETRY_MS_MAX = 3_600_000
/** A long wait looks at the wall clock this often, because timers stand still while a machine sleeps. */
const WAKE_MS = 60_000

export interface BackupCommandOptions extends ConfigOptions, RootOptions {
  keep?: string
  every?: string
  json?: boolean
}

/** One run of the command. */
interface BackupRun extends CommandRun<BackupCommandOptions> {
  readonly disk: Disk
  readonly clock: Clock
  /** The log directories of the broker. */
  readonly from: readonly string[]
  readonly dir: string
  readonly keep: number | undefined
  isInterrupted: boolean
}

export async function runBackup(
  { terminal, options }: CommandRun<BackupCommandOptions>,
  dir: string,
): Promise<void> {
  const keep = options.keep === undefined ? undefined : parseCount(options.keep, '--keep')
  const everyMs = options.every === undefined ? undefined : (parseDuration(options.every) ?? 0)
  if (everyMs !== undefined && everyMs < 1_000)
    throw new UsageError(`--every ${options.every}: must be a duration of at least 1s, such as 6h`)
  if (everyMs !== undefined && keep === undefined) throw new UsageError('--every requires --keep')
  const [disk, clock] = [new NodeDisk(), new NodeClock({ keepsAlive: true })]
  const from = (await folderConfigFrom(options)).logDirs.map(name => disk.absolute(name))
  const run = { terminal, options, disk, clock, from, dir: disk.absolute(dir), keep, isInterrupted: false }
  await leaveRoot(run, [...from, run.dir])
  const pauses = new Set<() => void>()
  const stopListening = terminal.onInterrupt(() => {
    run.isInterrupted = true
    for (const end of pauses) end()
  })
  try {
    if (everyMs !== undefined) await repeat(run, everyMs, pauses)
    else if (!(await backUpOnce(run))) terminal.exit(1)
  } finally {
    stopListening()
  }
}

/** Makes a backup whenever the newest good one is `everyMs` old. So a restart neither skips nor adds one. */
async function repeat(run: BackupRun, everyMs: number, pauses: Set<() => void>): Promise<void> {
  const { terminal, clock } = run
  let retryMs = RETRY_MS
  const attempt = async () => {
    const nowMs = clock.wall()
    const ageMs = nowMs - ((await (await seriesOf(run)).findNewestMs(nowMs)) ?? -Infinity)
    if (ageMs < everyMs) return Math.min(everyMs - ageMs, WAKE_MS)
    return (await backUpOnce(run)) ? 0 : undefined
  }
  while (!run.isInterrupted) {
    const dueMs = await attempt().catch(error => {
      for (const line of cliFailureOf(error).lines) terminal.note(line)
      return undefined
    })
    const waitMs = dueMs ?? Math.min(retryMs, everyMs)
    retryMs = dueMs === undefined ? Math.min(2 * retryMs, RETRY_MS_MAX) : RETRY_MS
    if (!run.isInterrupted) await interruptiblePause(clock, waitMs, 'backup-schedule', pauses)
  }
}

async function seriesOf({ disk, from, dir }: BackupRun): Promise<BackupSeries> {
  return new BackupSeries(disk, dir, await requireIdentity(disk, from[0]!))
}

/** Returns whether the backup is good. */
async function backUpOnce(run: BackupRun): Promise<boolean> {
  const { terminal, disk, clock, from, dir, keep } = run
  const progress = new ReadProgress(disk, terminal, clock)
  const requireWanted = () => {
    if (!run.isInterrupted) return
    throw new InputError(`interrupted${keep ? '' : `: the backup in ${dir} is incomplete; remove it`}`)
  }
  let isChecking = false
  const options = {
    disk: progress.disk,
    clock,
    from,
    onBytes: requireWanted,
    onCheck(_: string, root: string) {
      requireWanted()
      if (!isChecking) void progress.begin('checking', [from.length === 1 ? root : parentOf(root)])
      isChecking = true
    },
  }
  const series = keep === undefined ? undefined : await seriesOf(run)
  // This comes first, so that the alert also fires for a schedule that never succeeds.
  if (series) await tellBroker(run, status => ({ scheduledAtMs: clock.wall(), ...status }))
  void progress.begin('copying', from, { withEngines: false })
  const making = series
    ? series.add(options, keep!)
    : backUp({ ...options, to: dir }).then(backup => ({ backup, deleted: [], foreign: 0 }))
  const { backup, deleted, foreign } = await making.finally(() => progress.end())
  const isGood = manifestOf(backup).problems.length === 0
  if (isGood) await tellBroker(run, status => ({ ...status, succeededAtMs: backup.timeMs }))
  await report(run, backup, deleted)
  if (foreign > 0)
    terminal.note(
      `${series!.folder} contains backups that are unreadable or belong to an earlier cluster. These ` +
        `${foreign} are kept until you delete them`,
    )
  return isGood
}

/** A data folder that cannot be written is no reason to give up a backup. */
async function tellBroker(run: BackupRun, change: (status: BackupStatus) => BackupStatus): Promise<void> {
  await updateBackupStatus(run.disk, run.from[0]!, change).catch(error => {
    run.terminal.note(`the broker's metrics will not show this backup: ${cliFailureOf(error).lines[0]}`)
  })
}

async function report(run: CommandRun, backup: BackupResult, deleted: readonly string[]): Promise<void> {
  const { partitions, damaged, bytes, directories, brokers, flaws, snapshot, elsewhere } = backup
  const since = new Date(backup.timeMs).toISOString()
  const { terminal } = run
  const tiered = await tieredTopicsIn(new NodeDisk(), directories)
  const full = partitions.filter(({ endOffset, damage }) => endOffset > 0 || damage !== undefined)
  const result = {
    directories,
    partitions: full.length,
    bytes,
    since,
    damaged: damaged.map(({ name }) => name),
    consistent: manifestOf(backup).isConsistent,
    flaws,
    snapshot,
    ...(deleted.length > 0 && { deleted }),
    ...(elsewhere && { elsewhere }),
    ...(tiered.length > 0 && { tiered }),
  }
  const copied = `${partitionsText(full.length)}, ${bytesText(bytes)}`
  const path = directories.length === 1 ? directories[0]! : parentOf(directories[0]!)
  const advice = `to restore it: ${terminal.command} restore ${path} --data ${directories.map(() => 'DIR')}`
  await printResult(run, result, () =>
    brokers > 1
      ? [
          result.consistent
            ? `${copied}, with every record acknowledged before ${since}`
            : `${copied}, with every record that this broker of the cluster had at ${since}`,
          ...(snapshot ? [`${snapshot} contains all regions of the key-value store`] : []),
          advice,
        ]
      : [`${copied}, with every record acknowledged before ${since}`, advice],
  )
  for (const one of run.options.json ? [] : deleted) terminal.note(`deleted the old backup ${one}`)
  if (elsewhere)
    terminal.note(
      `the backup does not include ${partitionsText(elsewhere)} on other brokers: back up every broker`,
    )
  if (tiered.length > 0)
    terminal.note(
      `for ${namesText(tiered)}, the backup contains only local data; older records are only in the ` +
        `bucket. After a restore, run: ${terminal.command} remote adopt`,
    )
  for (const { name, damage, missing } of damaged)
    terminal.note(
      `${name} is corrupt, and so is its backup: ${damage ?? `it is missing ${describeRanges(missing)}`}`,
    )
  if (flaws.length > 0) {
    const more = flaws.length > FLAWS_SHOWN ? `; and ${flaws.length - FLAWS_SHOWN} more` : ''
    const reasons = `${flaws.slice(0, FLAWS_SHOWN).join('; ')}${more}`
    terminal.note(`the backup is not a consistent snapshot, and may contain partial transactions: ${reasons}`)
  }
}
