import type { Mutant } from './mutant.ts'

const engine = 'src/storage/lsm/lsm-engine.ts'
const visible = 'src/storage/lsm/visible-entries.ts'
const flush = 'src/storage/lsm/flush.ts'
const merge = 'src/storage/lsm/merge.ts'
const manifest = 'src/storage/lsm/manifest.ts'

export const lsmMutants: readonly Mutant[] = [
  {
    breaks: 'the manifest names a table that is not synced',
    file: 'src/storage/lsm/table/file-writer.ts',
    text: 'freeNow(this.#buffer)\n    await this.#file.sync()',
    instead: 'freeNow(this.#buffer)',
  },
  {
    breaks: 'a table points into a value file that is not synced',
    file: 'src/storage/lsm/values/value-writer.ts',
    text: 'await this.#writer.finish()',
    instead: 'await this.#writer.drain()',
  },
  {
    breaks: 'a value file is removed while a table points into it',
    file: 'src/storage/lsm/version-set.ts',
    text: 'const needed = new Set(after.files())',
    instead: 'const needed = new Set(after.tables())',
  },
  {
    breaks: 'the manifest names a table whose name is not synced',
    file: merge,
    text: 'if (output.finished.length > 0) await context.disk.syncDirectory(context.folder)',
  },
  {
    breaks: 'an edit of the manifest is not synced before the files that it replaces are removed',
    file: manifest,
    text: 'await this.#file.sync().catch(asFatal)',
  },
  {
    breaks: 'a damaged manifest is treated like a torn one',
    file: manifest,
    text: 'requireNothingAfter(bytes, position, path)\n      return',
    instead: 'return',
  },
  {
    breaks: 'the log is removed before the flush is durable',
    file: 'src/storage/lsm/lsm-maintenance.ts',
    text: 'await flushMemtable(full, this.#work)',
    instead: 'await log.release(walEnd)\n        await flushMemtable(full, this.#work)',
  },
  {
    breaks: 'a delete is dropped while deeper levels have entries that it hides',
    file: visible,
    text: 'entry.kind === DELETE && this.#isBottom && this.#isOldest(viewer)',
    instead: 'entry.kind === DELETE && this.#isOldest(viewer)',
  },
  {
    breaks: 'a deleted range is dropped while deeper levels have entries that it hides',
    file: visible,
    text: 'viewer !== viewers[i - 1] && !(this.#isBottom && this.#isOldest(viewer))',
    instead: 'viewer !== viewers[i - 1] && !this.#isOldest(viewer)',
  },
  {
    breaks: 'a compaction drops versions that a snapshot sees',
    file: 'src/storage/lsm/compaction.ts',
    text: 'snapshots: snapshots.sequences(),',
    instead: 'snapshots: [],',
  },
  {
    breaks: 'a flush drops versions that a snapshot sees',
    file: flush,
    text: 'snapshots: snapshots.sequences(),',
    instead: 'snapshots: [],',
  },
  {
    breaks: 'a memtable is used again while a scan reads it',
    file: 'src/storage/lsm/memtable.ts',
    text: 'if (--this.#users > 0) return false',
  },
  {
    breaks: 'sequences begin again after all batches were flushed',
    file: flush,
    text: 'const { walEnd: walStart, lastSequence } = memtable',
    instead: 'const { walEnd: walStart } = memtable\n  const lastSequence = 0',
  },
  {
    breaks: 'a newer table moves below an older one that it overlaps',
    file: 'src/storage/lsm/compaction-picker.ts',
    text: 'const found = tables.filter(table => overlaps(table, range))',
    instead: 'const found = tables.slice(0, 1)',
  },
  {
    breaks: 'files are removed while a scan reads them',
    file: engine,
    text: 'version.retain()',
  },
  {
    breaks: 'scans skip a key that was put into a range that they remember as empty',
    file: 'src/storage/lsm/memtable.ts',
    text: 'empty.onPut(bytes, entry.keyStart, entry.keyEnd)',
    instead: '{}',
  },
  {
    breaks: 'the checksum of a block is not compared',
    file: 'src/storage/lsm/table/table-format.ts',
    text: 'if (sum !== bytes.readUInt32BE(end + 1)) {',
    instead: 'if (sum < 0) {',
  },
  {
    breaks: 'one bit of each Bloom filter is never set',
    file: 'src/storage/lsm/table/bloom-filter.ts',
    text: 'filter[1 + (bit >>> 3)]! |= 1 << (bit & 7)',
    instead: 'if (bit !== 17) filter[1 + (bit >>> 3)]! |= 1 << (bit & 7)',
  },
]
