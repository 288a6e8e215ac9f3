/** Findings, which are the results of a check of the files on disk. */
import { CorruptionError, type Disk, hasCode, readIfExists } from '../base/disk.ts'
import { UnknownVersionError } from './sealed-file.ts'

/**
 * A result of a check, with its place in a file.
 *
 * - `damage`: bytes cannot be read, or differ from those that were written.
 * - `missing`: records are missing because the folder was copied while its broker was running.
 * - `note`: only information; nothing needs to be done.
 */
export interface StorageFinding {
  kind: 'damage' | 'missing' | 'note'
  file: string
  position: number
  reason: string
}

/**
 * Converts a `CorruptionError`, an `UnknownVersionError` or an I/O error of the disk (EIO) into a finding,
 * which is a result of a check. Rethrows any other error.
 */
export function findingOf(error: unknown, file = ''): StorageFinding {
  if (error instanceof CorruptionError) {
    const { file, position, reason } = error
    return { kind: 'damage', file, position, reason }
  }
  if (error instanceof UnknownVersionError) {
    return {
      kind: 'damage',
      file: error.file,
      position: 0,
      reason: `unknown format version ${error.version}`,
    }
  }
  if (hasCode(error, 'EIO')) {
    return {
      kind: 'damage',
      file: (error as NodeJS.ErrnoException).path ?? file,
      position: 0,
      reason: 'it cannot be read',
    }
  }
  throw error
}

/**
 * Reads a file and parses it. If the file is damaged, adds a finding to `findings` and returns undefined.
 * Also returns undefined if the file does not exist.
 */
export async function parseChecked<T>(
  disk: Disk,
  path: string,
  parse: (bytes: Buffer) => T,
  findings: StorageFinding[],
): Promise<T | undefined> {
  try {
    const bytes = await readIfExists(disk, path)
    return bytes && parse(bytes)
  } catch (error) {
    findings.push(findingOf(error, path))
    return undefined
  }
}
