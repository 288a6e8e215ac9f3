/**
 * Replaces the pointers in the entries of a scan with the large values that they point to. Values that are
 * close to each other in a file are loaded with one read.
 */
import type { EngineEntry } from '../../engine.ts'
import type { PendingLoad } from '../table/cursor.ts'
import { decodePointer, type ValuePointer } from '../table/value-pointer.ts'
import type { ValueFile, ValueFiles } from './value-file.ts'

/** Maximum size in bytes of a read that loads several values. */
const READ_BYTES = 256 << 10
/** Maximum number of bytes between two values that are loaded with the same read. */
const GAP_BYTES = 16 << 10

interface Wanted {
  entry: EngineEntry
  pointer: ValuePointer
}

/**
 * Loads the large values of entries, and stores them in the entries in place of the pointers. Returns a
 * promise if a value must be read from the disk, and undefined if all values were in memory.
 */
export function fetchValues(files: ValueFiles, entries: readonly EngineEntry[]): PendingLoad {
  const wanted: Wanted[] = []
  for (const entry of entries) {
    const pointer = decodePointer(entry.value, 0)
    const value = files.require(pointer.fileNumber).cached(pointer)
    if (value) entry.value = Buffer.from(value)
    else wanted.push({ entry, pointer })
  }
  if (wanted.length === 0) return undefined
  const reads = neighbours(wanted).map(run => read(files.require(run[0]!.pointer.fileNumber), run))
  return Promise.all(reads).then(() => {})
}

async function read(file: ValueFile, run: readonly Wanted[]): Promise<void> {
  const values = await file.loadSome(
    run.map(({ pointer }) => pointer),
    true,
  )
  for (const [i, { entry }] of run.entries()) entry.value = values[i]!
}

function neighbours(wanted: Wanted[]): Wanted[][] {
  wanted.sort(({ pointer: a }, { pointer: b }) => a.fileNumber - b.fileNumber || a.position - b.position)
  const runs: Wanted[][] = []
  for (const one of wanted) {
    const run = runs.at(-1)
    if (run && isNear(run, one.pointer)) run.push(one)
    else runs.push([one])
  }
  return runs
}

function isNear(run: readonly Wanted[], { fileNumber, position, length }: ValuePointer): boolean {
  const [first, last] = [run[0]!.pointer, run.at(-1)!.pointer]
  const gap = position - last.position - last.length
  return (
    fileNumber === first.fileNumber && gap <= GAP_BYTES && position + length - first.position <= READ_BYTES
  )
}
