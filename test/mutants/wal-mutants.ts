import type { Mutant } from './mutant.ts'

const wal = 'src/storage/wal/wal.ts'
const recovery = 'src/storage/wal/recovery.ts'
const frame = 'src/storage/frame.ts'

export const walMutants: readonly Mutant[] = [
  {
    breaks: 'group commit acknowledges before its sync',
    file: wal,
    text: 'if (round.sync) await this.#writeSynced(frame)\n      else if',
    instead: 'if',
  },
  {
    breaks: 'a durable entry does not wait for the sync of the full segments before it',
    file: wal,
    text: 'await this.#syncSealed()\n    // A failed sync',
    instead: '// A failed sync',
  },
  {
    breaks: 'the log continues after a failed write',
    file: wal,
    text: "if (!hasCode(error, 'ENOSPC') || this.#failure) this.#fail(error as Error)",
  },
  {
    breaks: 'segments are removed before the checkpoint that replaces them is written',
    file: wal,
    text: 'await writeWalCheckpoint(disk, folder, { sequence, state })',
    instead: 'await this.release(sequence)\n    await writeWalCheckpoint(disk, folder, { sequence, state })',
  },
  {
    breaks: 'the name of a new segment is not synced',
    file: 'src/storage/wal/wal-segment.ts',
    text: 'if (position === 0) await disk.syncDirectory(folder)',
  },
  {
    breaks: 'a torn tail is treated like corruption',
    file: frame,
    text: 'if (later.durable < missing.sequence) return',
  },
  {
    breaks: 'corruption is treated like a torn tail',
    file: recovery,
    text: 'this.#requireTorn(rest, this.#base, this.#position)',
  },
  {
    breaks: 'frames that a failed sync may have lost are not written again',
    file: recovery,
    text: 'for (const base of new Set(this.#doubtful.map(frame => frame.base))) await this.#rewriteDoubtful(base)',
  },
  {
    breaks: 'segments after a torn one are kept, and later look like its continuation',
    file: recovery,
    text: 'for (const base of unread.toReversed()) await removeWalSegment(this.#disk, this.#path(base))',
  },
  {
    breaks: 'the checksum of a frame is not compared',
    file: frame,
    text: 'if (checksum(bytes, at, at + announced, position) !== bytes.readUInt32BE(at + CRC_AT)) return undefined',
  },
  {
    breaks: 'a replaced file is renamed, and its folder not synced',
    file: 'src/base/disk.ts',
    text: 'await disk.rename(aside, path)\n  await disk.syncDirectory(parentOf(path))',
    instead: 'await disk.rename(aside, path)',
  },
  {
    breaks: 'a replaced file is renamed before it is synced',
    file: 'src/base/disk.ts',
    text: 'await file.sync()\n  } finally {\n    await file.close()\n  }\n  await disk.rename(',
    instead: '} finally {\n    await file.close()\n  }\n  await disk.rename(',
  },
]
