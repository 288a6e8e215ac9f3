/**
 * Chooses the next compaction. This is a pure function: it only compares descriptions of the tables.
 *
 * Tables of level 0 come directly from flushes, and their key ranges may overlap. In each deeper level,
 * tables do not overlap. Each deeper level may be `ratio` times as large as the level above it. There are
 * three reasons for a compaction, and the first one that applies decides:
 *
 * 1. **A level is over its limit.** Tables move down from the level that exceeds its limit most. From level
 *    0, the oldest table moves, together with all tables that overlap it directly or through others. From a
 *    deeper level, one table moves, and the tables take turns in key order. The moved tables are merged with
 *    the tables that they overlap in the next level. If a single table moves and overlaps none, its file is
 *    not rewritten.
 * 2. **A value file must be emptied.** Value files contain large values. A table that points into this file
 *    is rewritten in its own level, and its large values are copied to a new file. Tables of level 0 are
 *    never chosen, because they point only into new value files, which have no garbage yet.
 * 3. **Deletes take up space.** This applies to a table if at least half of its entries are deletes, or if it
 *    deletes a range that contains a whole deeper table. The table moves down until no deeper table overlaps
 *    it. Its deletes then no longer hide any entries, and are dropped.
 */

export interface LevelTable {
  number: number
  bytes: number
  from: Buffer
  end: Buffer
  /**
   * For each value file, the size in bytes of the values that this table points to. The keys are file
   * numbers.
   */
  pointedBytes: ReadonlyMap<number, number>
  entries: number
  /** Number of entries that delete a key. */
  deletes: number
  /** The deleted ranges. `contains` returns true if one of them has all keys from `from` to `to`. */
  tombstones: { isEmpty: boolean; contains(from: Buffer, to: Buffer): boolean }
}

export interface LevelLimits {
  /** Level 0 is over its limit if it has at least this many tables. */
  level0Tables: number
  /** Maximum size of level 1 in bytes. */
  levelBytes: number
  /** Each level from level 2 on may be this many times as large as the level above it. */
  ratio: number
}

export interface LsmCompaction<T extends LevelTable> {
  /** Level of the tables in `inputs`. */
  level: number
  /** Level that the merged tables are written to. */
  target: number
  inputs: readonly T[]
  /** Tables of the target level that are merged with `inputs`. */
  overlapped: readonly T[]
  /** True if the compaction only moves a table to another level, and does not rewrite its file. */
  isMove: boolean
  /**
   * True if no table below the target level overlaps the merged tables. The deletes in the merged tables then
   * hide nothing, and can be dropped.
   */
  isBottom: boolean
}

export interface PickerState {
  /**
   * For each level, the key at which its last compaction ended. The next compaction of this level begins
   * there.
   */
  turns: readonly (Buffer | undefined)[]
  /** Numbers of the value files that must be emptied, because many of their values are no longer in use. */
  emptied: ReadonlySet<number>
  /**
   * True if a snapshot is open. The snapshot may still see deleted entries, so no compaction is started only
   * to remove such entries.
   */
  hasSnapshots: boolean
}

/** Returns the next compaction, or undefined if none is due. `levels[0]` must list the newest table first. */
export function pickCompaction<T extends LevelTable>(
  levels: readonly (readonly T[])[],
  limits: LevelLimits,
  { turns, emptied, hasSnapshots }: PickerState,
): LsmCompaction<T> | undefined {
  const level = pickLevel(levels, limits)
  if (level === undefined)
    return pickPointing(levels, emptied) ?? (hasSnapshots ? undefined : pickDeleting(levels))
  const inputs = level === 0 ? pickOldest(levels[0]!) : [pickTurn(levels[level]!, turns[level])]
  return compactionOf(levels, level, level + 1, inputs)
}

/**
 * Yields compactions that merge each entry with all older versions of its key, for the entries in the tables
 * with a number below `newNumber`. They go through each level in key order, one table at a time, so they need
 * little free space. Other compactions may run in between, because these never move an entry up.
 */
export function* sweepLevels<T extends LevelTable>(
  current: () => readonly (readonly T[])[],
  newNumber: number,
): Generator<LsmCompaction<T>, undefined> {
  const isOld = ({ number }: T) => number < newNumber
  for (let levels = current(); levels[0]!.some(isOld); levels = current())
    yield compactionOf(levels, 0, 1, pickOldest(levels[0]!))
  for (let level = 1; level < current().length; level++) {
    for (let from: Buffer = Buffer.alloc(0); ;) {
      const levels = current()
      const table = levels[level]!.find(({ end }) => Buffer.compare(end, from) > 0)
      if (!table) break
      from = table.end
      const inPlace = compactionOf(levels, level, level, [table])
      if (!inPlace.isBottom) yield compactionOf(levels, level, level + 1, [table])
      // An old table may have kept versions for a snapshot. A new one has kept its deletes, which contain
      // keys, if another table of its merge was not at the bottom.
      else if (isOld(table) || table.deletes > 0 || !table.tombstones.isEmpty) yield inPlace
    }
  }
}

/** Returns the level that exceeds its limit most, or undefined if no level exceeds its limit. */
function pickLevel(levels: readonly (readonly LevelTable[])[], limits: LevelLimits): number | undefined {
  let worst = 1
  let level: number | undefined
  let limit = limits.levelBytes
  // The deepest level is skipped, because its tables cannot move further down.
  for (let i = 0; i + 1 < levels.length; i++) {
    const score = i === 0 ? levels[0]!.length / limits.level0Tables : totalTableBytes(levels[i]!) / limit
    if (i > 0) limit *= limits.ratio
    if (score < worst || (score === worst && level !== undefined)) continue
    worst = score
    level = i
  }
  return level
}

/**
 * Returns a compaction that rewrites a table because it points into a value file that must be emptied.
 * Returns undefined if there is no such table.
 */
export function pickPointing<T extends LevelTable>(
  levels: readonly (readonly T[])[],
  emptied: ReadonlySet<number>,
): LsmCompaction<T> | undefined {
  for (let level = 1; level < levels.length; level++) {
    const table = levels[level]!.find(({ pointedBytes }) =>
      [...pointedBytes.keys()].some(file => emptied.has(file)),
    )
    if (table) return compactionOf(levels, level, level, [table])
  }
  return undefined
}

/**
 * Returns a compaction for a table whose deletes take up much space, or undefined if there is no such table:
 * - In level 0, the oldest tables of the level move down one level.
 * - In a deeper level, the table itself moves down one level. If it overlaps no deeper table, it stays in its
 *   level instead, and is rewritten without the deletes.
 */
function pickDeleting<T extends LevelTable>(levels: readonly (readonly T[])[]): LsmCompaction<T> | undefined {
  for (const [level, tables] of levels.entries()) {
    const deeper = levels.slice(level + 1).flat()
    const table = tables.find(one => isMostlyDeletes(one) || deletesWhole(one, deeper))
    if (!table) continue
    if (level === 0) return compactionOf(levels, 0, 1, pickOldest(tables))
    return compactionOf(levels, level, deeper.some(one => overlaps(one, table)) ? level + 1 : level, [table])
  }
  return undefined
}

function isMostlyDeletes({ entries, deletes }: LevelTable): boolean {
  return deletes > 0 && deletes >= entries / 2
}

function deletesWhole({ tombstones }: LevelTable, deeper: readonly LevelTable[]): boolean {
  return !tombstones.isEmpty && deeper.some(({ from, end }) => tombstones.contains(from, end))
}

function compactionOf<T extends LevelTable>(
  levels: readonly (readonly T[])[],
  level: number,
  target: number,
  inputs: readonly T[],
): LsmCompaction<T> {
  const range = rangeOf(inputs)
  const overlapped = target === level ? [] : levels[target]!.filter(table => overlaps(table, range))
  const whole = rangeOf([...inputs, ...overlapped])
  return {
    level,
    target,
    inputs,
    overlapped,
    isMove: target !== level && inputs.length === 1 && overlapped.length === 0,
    isBottom: !levels.slice(target + 1).some(tables => tables.some(table => overlaps(table, whole))),
  }
}

function pickOldest<T extends LevelTable>(tables: readonly T[]): T[] {
  let picked = [tables.at(-1)!]
  for (;;) {
    const range = rangeOf(picked)
    const found = tables.filter(table => overlaps(table, range))
    if (found.length === picked.length) return found
    picked = found
  }
}

function pickTurn<T extends LevelTable>(tables: readonly T[], turn: Buffer | undefined): T {
  return (turn && tables.find(({ from }) => Buffer.compare(from, turn) >= 0)) ?? tables[0]!
}

interface Range {
  from: Buffer
  end: Buffer
}

function rangeOf(tables: readonly LevelTable[]): Range {
  const [first, ...others] = tables
  let { from, end } = first!
  for (const table of others) {
    if (Buffer.compare(table.from, from) < 0) from = table.from
    if (Buffer.compare(table.end, end) > 0) end = table.end
  }
  return { from, end }
}

function overlaps(a: Range, b: Range): boolean {
  return Buffer.compare(a.from, b.end) < 0 && Buffer.compare(b.from, a.end) < 0
}

function totalTableBytes(tables: readonly LevelTable[]): number {
  return tables.reduce((sum, { bytes }) => sum + bytes, 0)
}
