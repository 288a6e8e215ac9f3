/** The ways in which a file loses its end. */
import { type Disk, readWhole } from '../../src/base/disk.ts'
import { batchPositions } from '../../src/protocol/record-batch.ts'
import { framesIn } from '../../src/storage/frame.ts'

/** Each returns the new contents, or undefined for none. `last` is where the file's last entry begins. */
const DAMAGES = {
  'truncated before its last entry': (bytes, last) => bytes.subarray(0, last),
  'truncated in its last entry': (bytes, last) => bytes.subarray(0, last + 3),
  'zeroed from its last entry on': (bytes, last) => bytes.fill(0, last),
  emptied: () => Buffer.alloc(0),
  deleted: () => undefined,
} satisfies Record<string, (bytes: Buffer, last: number) => Buffer | undefined>

export type Damage = keyof typeof DAMAGES
export const damages = Object.keys(DAMAGES) as Damage[]

const ENTRY_BYTES: Record<string, number> = { index: 8, timeindex: 12, txnindex: 34, btree: 4_096 }

/** Damages a file in place, so that it does not look like a copy. */
export async function damageFile(disk: Disk, path: string, damage: Damage): Promise<void> {
  const whole = await readWhole(disk, path)
  const bytes = DAMAGES[damage](whole, Math.max(0, lastEntryOf(path, whole)))
  if (!bytes) return disk.remove(path)
  const file = await disk.open(path, { mode: 'replace' })
  await file.write(0, [bytes])
  await file.close()
}

/** For a file without entries, returns its middle. */
function lastEntryOf(path: string, bytes: Buffer): number {
  const kind = path.split(/[./-]/).at(-1)!
  if (kind === 'log') return [...batchPositions(bytes)].at(-1) ?? 0
  if (kind === 'journal' || kind === 'wal') {
    const frames = [...framesIn(bytes, { alignment: 8 })].filter(({ header }) => header.entries > 0)
    return frames.sort((a, b) => b.header.sequence - a.header.sequence)[0]?.at ?? 0
  }
  // The last edit of a manifest is an empty one.
  if (kind === 'manifest') return bytes.lastIndexOf('LHMF', Math.max(0, bytes.lastIndexOf('LHMF') - 1))
  if (bytes.toString('latin1').endsWith('\n')) return bytes.lastIndexOf('\n', -2) + 1
  return bytes.length - (ENTRY_BYTES[kind] ?? bytes.length >> 1)
}
