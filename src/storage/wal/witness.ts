/**
 * The witness of a write-ahead log: a small file that says how many entries were durable. A log that has lost
 * its end is a valid, shorter log, so only another file can show the loss.
 *
 * Invariant: the number is written after the sync that made it true. The file itself needs no sync, because a
 * number that is old or torn only proves less.
 */
import { CorruptionError, type Disk, readIfExists } from '../../base/disk.ts'
import { readStoredInt64, writeStoredInt64 } from '../int64.ts'
import { openSealedFile, sealFile } from '../sealed-file.ts'

const MAGIC = 'LHWN'
const VERSION = 1

export interface WalWitness {
  path: string
  /** All entries below this sequence number were durable. */
  durableEnd: number
}

export function formatWitness(durableEnd: number): Buffer {
  const body = Buffer.alloc(8)
  writeStoredInt64(body, 0, durableEnd)
  return sealFile(MAGIC, VERSION, body)
}

/** Returns undefined if the file is missing, empty or torn. */
export async function readWitness(disk: Disk, path: string): Promise<WalWitness | undefined> {
  const bytes = await readIfExists(disk, path)
  try {
    return (
      bytes && {
        path,
        durableEnd: readStoredInt64(openSealedFile(MAGIC, VERSION, bytes, path).body, 0, path),
      }
    )
  } catch (error) {
    if (error instanceof CorruptionError) return undefined
    throw error
  }
}
