/** The steps that the restore of folders and that of a topic have in common. */
import { planRestore, type RestorePlan } from '../../../backup/restore/restore-plan.ts'
import { type BackupPlace, openBackups } from '../../../backup/restore/stored-backup.ts'
import type { Clock } from '../../../base/clock.ts'
import { InputError } from '../../failure.ts'
import { leaveRoot, type RootOptions } from '../../leave-root.ts'
import { ProgressLine } from '../../output/progress.ts'
import { bytesText } from '../../output/table.ts'
import type { CommandRun, Terminal } from '../../terminal.ts'

const FINDINGS_SHOWN = 10

/** Chooses the backups at some paths, with no more rights than their owner has. */
export async function readPlan(
  run: CommandRun<RootOptions>,
  place: BackupPlace,
  paths: readonly string[],
): Promise<RestorePlan> {
  const absolute = paths.map(path => place.disk.absolute(path))
  await leaveRoot(run, absolute)
  const backups = await openBackups(place, absolute, run.terminal.note)
  // A folder of root may contain the backups of another user.
  await leaveRoot(
    run,
    backups.flatMap(({ folders }) => folders.map(({ root }) => root)),
  )
  return planRestore(backups)
}

/** Reports the records that a restore would lack. Throws if there are any, unless the user accepts that. */
export function requireWhole(run: CommandRun<{ partial?: boolean }>, gaps: readonly string[]): void {
  for (const gap of gaps.slice(0, FINDINGS_SHOWN)) run.terminal.note(gap)
  if (gaps.length > FINDINGS_SHOWN) run.terminal.note(`and ${gaps.length - FINDINGS_SHOWN} more`)
  if (gaps.length > 0 && !run.options.partial)
    throw new InputError(
      'nothing was changed, because the backup is incomplete or corrupt: choose another one, or add ' +
        '--partial to restore what is available',
    )
}

/** Shows the progress of a step, and lets Ctrl-C end it at its next report of bytes. */
export async function withProgress<Result>(
  {
    terminal,
    clock,
    step,
    total,
  }: { terminal: Terminal; clock: Clock; step: string; total: number | undefined },
  copy: (onBytes: (bytes: number) => void) => Promise<Result>,
): Promise<Result> {
  const progress = new ProgressLine(terminal, clock)
  let [done, isInterrupted] = [0, false]
  const stopListening = terminal.onInterrupt(() => {
    isInterrupted = true
  })
  try {
    return await copy(bytes => {
      if (isInterrupted) throw new InputError('interrupted: run the same command again to finish the restore')
      done += bytes
      progress.show(() => ({ name: step, done, total, amountText: bytesText }))
    })
  } finally {
    progress.end()
    stopListening()
  }
}
