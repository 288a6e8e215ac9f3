/**
 * Decides which value files to empty. A value is in use if a table points to it. All other values are
 * garbage. The amount of garbage is computed from the tables, so there is no counter that a crash could make
 * wrong.
 *
 * - A file must be emptied if at least half of its bytes are garbage. The tables that point into this file
 *   are then rewritten, and their values are copied to new files. After that, the old file can be removed.
 * - Small files are also emptied, but only by compactions that take place for another reason. This keeps the
 *   number of small files low.
 */

const GARBAGE_SHARE = 1 / 2
/** A file is small if it has less than 1/32 of the size of a full file. */
const SMALL_FILES = 32

export interface ValueFileUse {
  number: number
  /** Size of all values in the file. */
  bytes: number
  /** Size of the values that tables point to. */
  liveBytes: number
}

export interface FilesToCollect {
  /**
   * Numbers of the files that must be emptied, because at least half of their bytes are garbage. The tables
   * that point into these files must be rewritten.
   */
  due: ReadonlySet<number>
  /**
   * Numbers of the files that must be emptied (`due`), and of all small files. If a compaction finds a
   * pointer into one of these files, it copies the value to a new file.
   */
  all: ReadonlySet<number>
}

/**
 * Chooses the files to empty. `fileBytes` is the size of a full file. If several files must be emptied, only
 * as many are put into `due` as can be copied into one full file. The others are left for later.
 */
export function pickFilesToCollect(files: readonly ValueFileUse[], fileBytes: number): FilesToCollect {
  const due = new Set<number>()
  const byShare = files
    .filter(({ bytes, liveBytes }) => bytes - liveBytes >= bytes * GARBAGE_SHARE)
    .sort((a, b) => a.liveBytes / a.bytes - b.liveBytes / b.bytes || a.number - b.number)
  let moved = 0
  for (const { number, liveBytes } of byShare) {
    moved += liveBytes
    if (due.size > 0 && moved > fileBytes) break
    due.add(number)
  }
  const small = files.filter(({ bytes }) => bytes < fileBytes / SMALL_FILES).map(({ number }) => number)
  return { due, all: new Set([...due, ...small]) }
}
