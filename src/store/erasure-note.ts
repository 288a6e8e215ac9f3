/**
 * The file in which one run of a store tells the next what remains to be erased.
 * `docs/formats/store-erasure.md` describes it.
 *
 * A store without a readable note is assumed to need an erasure. So the note is never synced, and a failure
 * to write it is ignored. Only its removal must be durable.
 */
import { type Disk, readIfExists, removeIfExists, withFile } from '../base/disk.ts'
import { openSealedFile, sealFile } from '../storage/sealed-file.ts'

const FILE = 'erasure'
const MAGIC = 'LHER'
const VERSION = 1

export interface ErasureNote {
  /** The wall time before which no erasure begins. */
  readonly restsUntil?: number
  /** Number of erasures in a row that closing the store has cut short. */
  readonly interruptions?: number
  /** Number of keys that the store has, unless one was deleted or overwritten since the last erasure. */
  readonly keys?: number | undefined
  /** True if nothing was written since the last erasure. */
  readonly isClean?: boolean
}

interface Place {
  readonly disk: Disk
  readonly folder: string
}

/** Reads the note and removes it, because after a crash it would lack the writes of this run. */
export async function takeErasureNote({ disk, folder }: Place): Promise<ErasureNote> {
  const path = `${folder}/${FILE}`
  const content = await readIfExists(disk, path)
  await removeIfExists(disk, path)
  if (content) await disk.syncDirectory(folder)
  try {
    return content ? JSON.parse(openSealedFile(MAGIC, VERSION, content, path).body.toString()) : {}
  } catch {
    return {}
  }
}

export async function leaveErasureNote({ disk, folder }: Place, note: ErasureNote): Promise<void> {
  const content = sealFile(MAGIC, VERSION, Buffer.from(JSON.stringify(note)))
  await withFile(disk, `${folder}/${FILE}`, 'replace', file => file.write(0, [content])).catch(() => {})
}
