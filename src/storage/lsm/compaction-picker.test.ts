import { describe } from 'vitest'
import { describeTranscripts } from '../../../test/support/harness/transcript.ts'
import { type LevelTable, pickCompaction } from './compaction-picker.ts'

const limits = { level0Tables: 4, levelBytes: 100, ratio: 10 }

/**
 * The commands of a transcript:
 * - `level 1: a-f×60 g-k→3,4` sets the tables of level 1. For level 0, the oldest table must come first. A
 *   table is described by these parts:
 *   - `a-f`: the table has keys from `a` (included) to `f` (excluded).
 *   - `×60`: its size is 60 bytes.
 *   - `→3,4`: some of its values are in value files 3 and 4, which are separate files for large values.
 *   - `−50%`: half of its entries are deletes.
 *   - `−a-f`: it deletes the range from `a` to `f`.
 * - `turn 1 k` means that the last compaction of level 1 ended at `k`.
 * - `empty 3` means that value file 3 must be emptied: tables that point into it are rewritten, and their
 *   values are copied to a new file.
 * - `snapshot` opens a snapshot.
 * - `pick` prints the next compaction.
 */
function open(): (command: string) => string[] {
  const levels: LevelTable[][] = Array.from({ length: 4 }, () => [])
  const turns: (Buffer | undefined)[] = []
  let emptied = new Set<number>()
  let hasSnapshots = false
  let number = 1
  return command => {
    const [, level, tables] = /^level (\d):\s*(.*)$/.exec(command) ?? []
    if (level !== undefined) {
      levels[Number(level)] = tables!
        .split(' ')
        .filter(Boolean)
        .map(text => {
          const [, from, end, bytes, files, deletes, deletedFrom, deletedTo] =
            /^(\w+)-(\w+)(?:×(\d+))?(?:→([\d,]+))?(?:−(\d+)%)?(?:−(\w+)-(\w+))?$/.exec(text)!
          return {
            number: number++,
            bytes: Number(bytes ?? 50),
            from: Buffer.from(from!),
            end: Buffer.from(end!),
            entries: 100,
            deletes: Number(deletes ?? 0),
            tombstones: {
              isEmpty: !deletedFrom,
              contains: (from: Buffer, to: Buffer) => deletedFrom! <= `${from}` && `${to}` <= deletedTo!,
            },
            pointedBytes: new Map(files?.split(',').map(file => [Number(file), 10])),
          }
        })
      if (level === '0') levels[0]!.reverse()
      return []
    }
    const [, turn, key] = /^turn (\d) (\w+)$/.exec(command) ?? []
    if (turn !== undefined) {
      turns[Number(turn)] = Buffer.from(key!)
      return []
    }
    const [, files] = /^empty ([\d ]+)$/.exec(command) ?? []
    if (files !== undefined) {
      emptied = new Set(files.split(' ').map(Number))
      return []
    }
    if (command === 'snapshot') {
      hasSnapshots = true
      return []
    }
    const picked = pickCompaction(levels, limits, { turns, emptied, hasSnapshots })
    if (!picked) return ['nothing']
    const names = (some: readonly LevelTable[]) => some.map(({ from, end }) => `${from}-${end}`).join(' ')
    const { inputs, overlapped, isMove, isBottom } = picked
    const how = isMove ? 'move' : picked.target === picked.level ? 'rewrite in' : 'merge'
    const what = `${how} level ${picked.level}: ${names(inputs)}`
    return [
      `${what}${overlapped.length > 0 ? ` with ${names(overlapped)}` : ''}${isBottom ? ', bottom' : ''}`,
    ]
  }
}

describe('the next compaction', () => {
  describeTranscripts(new URL('./testdata/', import.meta.url), open)
})
