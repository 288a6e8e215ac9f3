/**
 * Runs compactions. `compaction-picker.ts` and `value-garbage.ts` choose the tables, and `merge.ts` merges
 * them. Then one edit of the manifest replaces the old tables with the new ones.
 */
import type { LsmShape } from '../engine-shape.ts'
import {
  type LevelLimits,
  type LevelTable,
  type LsmCompaction,
  pickCompaction,
  pickPointing,
  sweepLevels,
} from './compaction-picker.ts'
import type { TableWork } from './flush.ts'
import { SLOW_FACTOR } from './lsm-options.ts'
import { mergeTables, type TableMerge } from './merge.ts'
import type { SsTable } from './table/table.ts'
import type { TableDescription } from './table/table-builder.ts'
import { nextFileNumber } from './table-writer.ts'
import { newRestRatio } from './time-slices.ts'
import { pickFilesToCollect } from './values/value-garbage.ts'
import { LSM_LEVELS } from './version.ts'

/**
 * Merges that write at least this many bytes run in a thread, which needs 25 MiB of memory. Smaller merges
 * run on the event loop, in short slices that add up to at most a tenth of a second.
 */
const THREAD_BYTES_MIN = 16 << 20
/**
 * Beside Kafka's clients, a merge rests up to this many times as long as it works. The replicas of a store
 * merge at the same time, and at full speed they would take the cores of a small machine for seconds.
 */
const REST_RATIO_MAX = 8

interface PickedTable extends LevelTable {
  table: SsTable
}

export interface PickedCompaction extends LsmCompaction<PickedTable> {
  /**
   * Numbers of the value files that are being emptied. The compaction copies the values that it finds in them
   * to new files.
   */
  emptied: ReadonlySet<number>
}

/** Maximum number of tables that the description of a level lists. */
const DESCRIBED_TABLES = 200

export class Compactor {
  readonly #work: TableWork
  readonly #limits: LevelLimits
  /** For each level, the key at which its last compaction ended. The next compaction begins there. */
  readonly #turns: (Buffer | undefined)[] = new Array(LSM_LEVELS).fill(undefined)
  readonly #restRatio = newRestRatio()
  #running: PickedCompaction | undefined

  constructor(work: TableWork, limits: LevelLimits) {
    this.#work = work
    this.#limits = limits
  }

  /** Returns the most urgent compaction, or undefined if none is due. */
  pick(): PickedCompaction | undefined {
    const { levels, snapshots, sizes } = this.#work
    const { version } = levels
    const valueFiles = [...version.valueFiles()].map(([{ number, bytes }, liveBytes]) => ({
      number,
      bytes,
      liveBytes,
    }))
    const emptied = pickFilesToCollect(valueFiles, sizes.valueFileBytes)
    const picked = pickCompaction(
      version.levels.map(tables => tables.map(pickedTable)),
      this.#limits,
      { turns: this.#turns, emptied: emptied.due, hasSnapshots: snapshots.count > 0 },
    )
    return picked && { ...picked, emptied: emptied.all }
  }

  /**
   * Yields the compactions that remove all deleted and replaced values from the present tables and value
   * files, unless a snapshot sees them. Each must have succeeded before the next one is taken.
   */
  *pickErasing(): Generator<PickedCompaction, undefined> {
    const { levels } = this.#work
    const current = () => levels.version.levels.map(tables => tables.map(pickedTable))
    for (const picked of sweepLevels(current, nextFileNumber(levels.numbers)))
      yield { ...picked, emptied: new Set() }
    const withGarbage = [...levels.version.valueFiles()].filter(([{ bytes }, liveBytes]) => liveBytes < bytes)
    const emptied = new Set(withGarbage.map(([{ number }]) => number))
    for (let picked = pickPointing(current(), emptied); picked; picked = pickPointing(current(), emptied))
      yield { ...picked, emptied }
  }

  /**
   * Must be called when level 0 has changed. Merges rest less with each further table, and stop resting
   * before writers have to slow down.
   */
  adaptPace(): void {
    const { level0Tables } = this.#limits
    const slack = (SLOW_FACTOR * level0Tables - 1 - this.#work.levels.level0Tables) / level0Tables
    this.#restRatio[0] = REST_RATIO_MAX * Math.max(0, Math.min(1, slack))
  }

  async run(compaction: PickedCompaction): Promise<void> {
    const { levels } = this.#work
    const { level, target, inputs, overlapped, isMove } = compaction
    this.#running = compaction
    this.adaptPace()
    try {
      if (isMove) await levels.move(inputs[0]!.table, target)
      else {
        const merged = await this.#merge(compaction)
        const replaced = [...inputs, ...overlapped].map(({ table }) => table)
        await levels.replace(replaced, merged, target)
      }
    } finally {
      this.#running = undefined
    }
    if (target !== level) this.#turns[level] = lastEnd(inputs)
  }

  /** Describes how near each level is to its limit, and which tables the running compaction reads. */
  describeLevels(): Pick<LsmShape, 'levels' | 'compaction'> {
    const { level0Tables, levelBytes, ratio } = this.#limits
    const running = this.#running
    const merging = new Set(running && [...running.inputs, ...running.overlapped].map(({ table }) => table))
    const all = this.#work.levels.version.levels
    const deepest = Math.max(
      1,
      running?.target ?? 0,
      all.findLastIndex(({ length }) => length > 0),
    )
    const levels = all.slice(0, deepest + 1).map((tables, level) => ({
      tableCount: tables.length,
      bytes: tables.reduce((sum, { description }) => sum + description.bytes, 0),
      limit: level === 0 ? level0Tables : levelBytes * ratio ** (level - 1),
      tables: tables.slice(0, DESCRIBED_TABLES).map(table => {
        const { number, bytes } = table.description
        return { number, bytes, entries: table.entries, isMerging: merging.has(table) }
      }),
    }))
    return { levels, compaction: running ? { level: running.level, target: running.target } : null }
  }

  #merge({ inputs, overlapped, isBottom, emptied }: PickedCompaction): Promise<TableDescription[]> {
    const { clock, context, levels, snapshots, sizes, signal } = this.#work
    const merge: TableMerge = {
      folder: context.folder,
      sizes,
      above: inputs.map(({ table }) => table.description),
      below: overlapped.map(({ table }) => table.description),
      snapshots: snapshots.sequences(),
      isBottom,
      emptied,
      numbers: levels.numbers,
      restRatio: this.#restRatio,
    }
    const { disk } = context
    const isLong = writtenBytes([...inputs, ...overlapped], emptied) >= THREAD_BYTES_MIN
    if (isLong && disk.offload) return disk.offload(mergeTables, merge, signal)
    return mergeTables.run({ disk, clock }, merge, signal)
  }
}

function pickedTable(table: SsTable): PickedTable {
  const { description, pointedBytes, entries, deletes, tombstones } = table
  return { ...description, table, pointedBytes, entries, deletes, tombstones }
}

function lastEnd(tables: readonly LevelTable[]): Buffer {
  return tables.reduce((last, { end }) => (Buffer.compare(end, last) > 0 ? end : last), tables[0]!.end)
}

/** Estimates the number of bytes that a merge writes: the tables, and the large values that it copies. */
function writtenBytes(tables: readonly LevelTable[], emptied: ReadonlySet<number>): number {
  let bytes = 0
  for (const table of tables) {
    bytes += table.bytes
    for (const [file, pointed] of table.pointedBytes) if (emptied.has(file)) bytes += pointed
  }
  return bytes
}
