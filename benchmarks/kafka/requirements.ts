/** Checks what the comparison needs before it begins, so that a user reads a sentence and no stack trace. */
import { existsSync, type StatsFs, statSync } from 'node:fs'
import { delimiter, join } from 'node:path'

const TMPFS_MAGIC = 0x01021994
const FULL_RUN_BYTES = 20e9

/** Returns why no run can begin. `path` is the value of the variable PATH. */
export function obstacles(folder: string, path: string): string[] {
  const found = Object.entries({ go: 'Go', java: 'Java 25', mvn: 'Maven' })
    .filter(([program]) => !path.split(delimiter).some(place => existsSync(join(place, program))))
    .map(([program, name]) => `The benchmark needs ${name}, but ${program} is not on the PATH.`)
  if (!statSync(folder, { throwIfNoEntry: false })?.isDirectory()) found.push(`There is no folder ${folder}.`)
  return found
}

/**
 * Returns how a file system may spoil a run. `scale` is the factor for the amounts of data. Too little room
 * is no obstacle, because most rows need much less than the largest one.
 */
export function warnings({ type, bavail, bsize }: Pick<StatsFs, 'type' | 'bavail' | 'bsize'>, scale: number) {
  const [free, needed] = [bavail * bsize, FULL_RUN_BYTES * scale]
  const found: string[] = []
  if (type === TMPFS_MAGIC)
    found.push('The folder is in memory, where a sync is free. That favours Loggerhead: use --folder.')
  if (free < needed)
    found.push(`The folder has ${(free / 1e9).toFixed(1)} GB free. Some rows fail below ${needed / 1e9} GB.`)
  return found
}
