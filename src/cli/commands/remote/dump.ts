/**
 * `loggerhead remote dump`: prints the records in a store as `loggerhead consume` does, or the manifests. It
 * needs no broker, and holds one piece in memory.
 */
import type { Command } from 'commander'
import { NodeClock } from '../../../base/node/node-clock.ts'
import type { ObjectStore } from '../../../base/objects/object-store.ts'
import { type FetchedRecords, readFetched } from '../../../client/fetched-records.ts'
import type { Isolation, SeekTarget } from '../../../client/offsets.ts'
import { newestManifest, type StoredPartition } from '../../../tiering/format/catalog.ts'
import { readPieceBatches } from '../../../tiering/format/check.ts'
import type { Piece, RemoteManifest } from '../../../tiering/format/manifest.ts'
import type { RemotePartition } from '../../../tiering/format/remote-partition.ts'
import { InputError, UsageError } from '../../failure.ts'
import { parseList, parseNonNegative } from '../../numbers.ts'
import {
  type IsolationOptions,
  isolationFrom,
  withIsolationOptions,
} from '../../records/isolation-options.ts'
import { type ConsumeRange, END, parseOffsetRange } from '../../records/offset-range.ts'
import { RecordPrinter, styleFrom } from '../../records/record-printer.ts'
import type { Terminal } from '../../terminal.ts'
import { type PartitionsOption, withPartitionsOption } from '../../topic-names.ts'
import {
  chosenPartitions,
  type ObjectStoreFlags,
  withObjectStore,
  withObjectStoreFlags,
} from './object-store-flags.ts'

interface DumpOptions extends ObjectStoreFlags, PartitionsOption, IsolationOptions {
  offset: string
  format?: string
  num?: string
  manifest?: boolean
}

/** A partition with its newest manifest. */
interface Source {
  readonly archive: RemotePartition
  readonly manifest: RemoteManifest
}

export function registerDump(remote: Command, terminal: Terminal): void {
  const command = remote
    .command('dump')
    .description("print a topic's records or manifests from an object store")
  withPartitionsOption(withObjectStoreFlags(command))
    .option('-o, --offset <offset>', 'where to start, and optionally where to stop, as for consume', 'start')
    .option('-f, --format <format>', 'output format for each record, as for consume')
    .option('-n, --num <count>', 'exit after this many records')
  withIsolationOptions(command)
    .option('--manifest', 'print the latest manifest of each partition, as JSON')
    .action((url: string | undefined, options: DumpOptions) =>
      withObjectStore({ terminal, options }, url, store => dump(store, terminal, options)),
    )
}

async function dump(store: ObjectStore, terminal: Terminal, options: DumpOptions): Promise<void> {
  const clock = new NodeClock()
  const range = parseOffsetRange(options.offset, clock.wall())
  const limit = parseNonNegative(options.num ?? '0', '--num') || Infinity
  const printer = new RecordPrinter(terminal, clock, { limit, style: styleFrom(options) })
  try {
    for (const { archive } of await partitionsOf(store, options)) {
      const manifest = printer.isDone ? undefined : await newestManifest(archive)
      if (!manifest) continue
      if (options.manifest) await terminal.write(`${JSON.stringify(manifest)}\n`)
      else await printRecords({ archive, manifest }, range, printer, options)
    }
  } finally {
    printer.end()
  }
}

async function partitionsOf(store: ObjectStore, options: DumpOptions): Promise<StoredPartition[]> {
  if (options.topic.length === 0)
    throw new UsageError('specify a topic with --topic; see loggerhead remote list')
  const all = await chosenPartitions(store, options)
  const ids = new Set(all.map(({ topic }) => topic.topicId))
  if (ids.size > options.topic.length)
    throw new InputError(
      `several topics have the same name: pass one of these ids to --topic: ${[...ids].join(', ')}`,
    )
  if (options.partitions === undefined) return all
  const numbers = parseList(options.partitions, '--partitions')
  const missing = numbers.find(number => !all.some(({ partition }) => partition === number))
  if (missing !== undefined) throw new InputError(`${store.url} contains no data for partition ${missing}`)
  return all.filter(({ partition }) => numbers.includes(partition))
}

async function printRecords(
  source: Source,
  { from, until = END }: ConsumeRange,
  printer: RecordPrinter,
  options: DumpOptions,
): Promise<void> {
  const { archive, manifest } = source
  const [start, end] = [await offsetAt(source, from), await offsetAt(source, until)]
  const { topic, partition, startOffset: logStartOffset, endOffset } = manifest
  const bounds = { topic, partition, logStartOffset, lastStableOffset: endOffset, highWatermark: endOffset }
  if (start >= end) return
  for await (const piece of archive.piecesFrom(manifest, start)) {
    for await (const { records, nextOffset } of recordsOf(archive, piece, start, isolationFrom(options))) {
      await printer.print({ ...bounds, records: records.filter(({ offset }) => offset < end), nextOffset })
      if (printer.isDone || nextOffset >= end) return
    }
    if (piece.endOffset >= end) return
  }
}

async function offsetAt({ archive, manifest }: Source, place: SeekTarget): Promise<number> {
  const { startOffset, endOffset } = manifest
  if (place.at === 'offset') return Math.max(startOffset, place.offset)
  if (place.at !== 'time')
    return Math.max(startOffset, (place.at === 'end' ? endOffset : startOffset) + place.shift)
  for await (const piece of archive.piecesFrom(manifest, startOffset)) {
    if (piece.largestTimestamp < place.timeMs) continue
    for await (const { records } of recordsOf(archive, piece, startOffset)) {
      const found = records.find(({ timestamp }) => timestamp >= place.timeMs)
      if (found) return found.offset
    }
  }
  return endOffset
}

async function* recordsOf(
  archive: RemotePartition,
  piece: Piece,
  from: number,
  isolation: Isolation = 'read-uncommitted',
): AsyncGenerator<FetchedRecords> {
  const bytes = await readPieceBatches(archive, piece)
  const aborted = isolation === 'read-committed' ? (await archive.index(piece)).aborted : []
  // A pass ends before a batch that it cannot decode. The next one throws its error.
  for (let next = Math.max(from, piece.startOffset), before = -1; before < next && next < piece.endOffset;) {
    before = next
    for await (const part of readFetched(bytes, next, aborted)) {
      next = part.nextOffset
      yield part
    }
  }
}
