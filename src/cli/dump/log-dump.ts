/**
 * Prints a `.log` file batch by batch, optionally with its records.
 *
 * The file is read in pieces of usually 1 MiB (windows), so a segment of any size needs little memory. At the
 * first damaged batch, printing stops with an error that names the position.
 */
import { basename } from 'node:path'
import { CorruptionError, type Disk, type File } from '../../base/disk.ts'
import { compressionName, decompress, storedBatchLimits } from '../../protocol/compression.ts'
import { type BatchRecord, readRecords } from '../../protocol/record.ts'
import * as batch from '../../protocol/record-batch.ts'
import { findCorruption } from '../../protocol/record-batch-check.ts'
import { RecordCursor } from '../../protocol/record-cursor.ts'
import {
  findUnsupportedFormat,
  unsupportedFormatError,
} from '../../storage/log/recovery/unsupported-format.ts'
import { segmentBasesIn, segmentName } from '../../storage/log/segment-names.ts'
import { isoTimeText } from '../records/record-format.ts'
import { type DumpDecoder, dumpDecoderOf } from './coordinator-dump.ts'

const WINDOW_BYTES = 1 << 20

/** Yields one line for each batch. If requested, a line for each record of the batch follows. */
export async function* describeLog(
  disk: Disk,
  path: string,
  options: { records: boolean },
): AsyncGenerator<string> {
  const decode = dumpDecoderOf(path)
  const file = await disk.open(path, { mode: 'read' })
  try {
    for await (const { buffer, at, position } of batchesInFile(file)) {
      yield batchLine(buffer, at, position)
      if (options.records) yield* recordLines(buffer, at, batch.isControl(buffer, at) ? undefined : decode)
    }
  } finally {
    await file.close()
  }
}

/** Yields the records of each batch in the folder of a partition, except those of control batches. */
export async function* recordsInLog(disk: Disk, folder: string): AsyncGenerator<BatchRecord[]> {
  for (const baseOffset of segmentBasesIn((await disk.list(folder)).sort())) {
    const file = await disk.open(`${folder}/${segmentName(baseOffset, '.log')}`, { mode: 'read' })
    try {
      for await (const { buffer, at } of batchesInFile(file))
        if (!batch.isControl(buffer, at)) yield readRecords(buffer, at)
    } finally {
      await file.close()
    }
  }
}

/**
 * Yields the batches of a file. Throws `CorruptionError` at the first bytes that are not a complete batch.
 */
async function* batchesInFile(file: File): AsyncGenerator<{ buffer: Buffer; at: number; position: number }> {
  const size = await file.size()
  let windowBytes = WINDOW_BYTES
  let nextOffset = Number.parseInt(basename(file.path), 10)
  for (let position = 0; position < size; ) {
    const window = Buffer.allocUnsafeSlow(Math.min(windowBytes, size - position))
    const length = await file.read(position, window)
    const isLast = position + length >= size
    let at = 0
    while (at < length) {
      const reach = at + batchBytes(window, at, length)
      if (reach > length && !isLast && position + reach <= size) break
      // The CRC does not cover the offset.
      const damage =
        findCorruption(window, at, length) ??
        (!batch.hasPlausibleOffset(window, at) && 'its offset is invalid')
      if (damage) {
        const format = findUnsupportedFormat(window, at, length, nextOffset)
        if (format) throw unsupportedFormatError(file.path, position + at, format)
        const reason = `${damage}; ${size - position - at} bytes remain unread`
        throw new CorruptionError(file.path, position + at, reason)
      }
      yield { buffer: window, at, position: position + at }
      nextOffset = batch.lastOffsetOf(window, at) + 1
      at = reach
    }
    windowBytes = at === 0 ? windowBytes * 4 : WINDOW_BYTES
    position += at
  }
}

/**
 * Returns the size of a batch in bytes. If the part of the file in `window` ends before the end of the
 * batch's length field, returns a lower limit: the number of bytes up to the end of this field.
 */
function batchBytes(window: Buffer, at: number, length: number): number {
  return at + batch.BATCH_LENGTH_END <= length ? batch.batchBytesOf(window, at) : batch.BATCH_LENGTH_END
}

function batchLine(buffer: Buffer, at: number, position: number): string {
  const producer =
    batch.producerIdOf(buffer, at) === batch.NO_PRODUCER_ID
      ? ''
      : ` producer ${batch.producerIdOf(buffer, at)} epoch ${batch.producerEpochOf(buffer, at)}` +
        ` sequence ${batch.baseSequenceOf(buffer, at)}–${batch.lastSequenceOf(buffer, at)}`
  return (
    `offset ${batch.baseOffsetOf(buffer, at)}–${batch.lastOffsetOf(buffer, at)} position ${position}` +
    ` bytes ${batch.batchBytesOf(buffer, at)} records ${batch.recordCountOf(buffer, at)}` +
    ` leader epoch ${batch.leaderEpochOf(buffer, at)} ${batch.timestampTypeOf(buffer, at)} ${isoTimeText(batch.maxTimestampOf(buffer, at))}` +
    ` ${compressionName(batch.codecOf(buffer, at))}${producer}` +
    `${batch.isTransactional(buffer, at) ? ' transactional' : ''}${batch.isControl(buffer, at) ? ' control' : ''}`
  )
}

function* recordLines(buffer: Buffer, at: number, decode: DumpDecoder | undefined): Generator<string> {
  const end = at + batch.batchBytesOf(buffer, at)
  const stored = buffer.subarray(at + batch.BATCH_HEADER_BYTES, end)
  const codec = batch.codecOf(buffer, at)
  const bytes = codec === 0 ? stored : decompress(codec, stored, storedBatchLimits())
  const cursor = new RecordCursor().open(bytes, 0, bytes.length)
  for (let i = 0; i < batch.recordCountOf(buffer, at); i++) {
    cursor.next()
    const offset = batch.baseOffsetOf(buffer, at) + cursor.offsetDelta
    const time = isoTimeText(batch.baseTimestampOf(buffer, at) + cursor.timestampDelta)
    const headers = cursor.headers
      .map(({ key, value }) => `${printableBytes(key)}: ${printableBytes(value)}`)
      .join(', ')
    const { key, value } = cursor
    const text = decode?.(key, value) ?? `key ${printableBytes(key)} value ${printableBytes(value)}`
    yield `  offset ${offset} ${time} ${text}${headers === '' ? '' : ` headers {${headers}}`}`
  }
}

/** Formats bytes for people: readable text in quotes, and any other bytes as hex with the prefix `0x`. */
export function printableBytes(bytes: Buffer | null): string {
  if (bytes === null) return 'null'
  const text = bytes.toString('utf8')
  return Buffer.from(text, 'utf8').equals(bytes) && !/[\0-\x08\x0e-\x1f]/.test(text)
    ? JSON.stringify(text)
    : `0x${bytes.toString('hex')}`
}
