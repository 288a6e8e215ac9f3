/**
 * Prints a `.log` file batch by batch, optionally with its records.
 *
 * The file is read in pieces of usually 1 MiB (windows), so a segment of any size needs little memory. At the
 * first damaged batch, printing stops with an error that names the position.
 */

import { basename } from 'node:path'
import { CorruptionError, type Disk, type File } from '../../base/disk.ts'
import { type DumpLine, dumpLine } from '../../base/dump-line.ts'
import { pairJson } from '../../client/records/record-json.ts'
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
): AsyncGenerator<DumpLine> {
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
  for (let position = 0; position < size;) {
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

function batchLine(buffer: Buffer, at: number, position: number): DumpLine {
  const producer =
    batch.producerIdOf(buffer, at) === batch.NO_PRODUCER_ID
      ? null
      : {
          id: batch.producerIdOf(buffer, at),
          epoch: batch.producerEpochOf(buffer, at),
          baseSequence: batch.baseSequenceOf(buffer, at),
          lastSequence: batch.lastSequenceOf(buffer, at),
        }
  const fields = {
    baseOffset: batch.baseOffsetOf(buffer, at),
    lastOffset: batch.lastOffsetOf(buffer, at),
    position,
    bytes: batch.batchBytesOf(buffer, at),
    records: batch.recordCountOf(buffer, at),
    leaderEpoch: batch.leaderEpochOf(buffer, at),
    timestampType: batch.timestampTypeOf(buffer, at),
    maxTimestamp: batch.maxTimestampOf(buffer, at),
    compression: compressionName(batch.codecOf(buffer, at)),
    producer,
    transactional: batch.isTransactional(buffer, at),
    control: batch.isControl(buffer, at),
  }
  const parts = [
    `offset ${fields.baseOffset}–${fields.lastOffset} position ${position} bytes ${fields.bytes}`,
    `records ${fields.records} leader epoch ${fields.leaderEpoch}`,
    `${fields.timestampType} ${isoTimeText(fields.maxTimestamp)} ${fields.compression}`,
    producer &&
      `producer ${producer.id} epoch ${producer.epoch} sequence ${producer.baseSequence}–${producer.lastSequence}`,
    fields.transactional && 'transactional',
    fields.control && 'control',
  ]
  return dumpLine('batch', fields, parts.filter(Boolean).join(' '))
}

function* recordLines(buffer: Buffer, at: number, decode: DumpDecoder | undefined): Generator<DumpLine> {
  const end = at + batch.batchBytesOf(buffer, at)
  const stored = buffer.subarray(at + batch.BATCH_HEADER_BYTES, end)
  const codec = batch.codecOf(buffer, at)
  const bytes = codec === 0 ? stored : decompress(codec, stored, storedBatchLimits())
  const cursor = new RecordCursor().open(bytes, 0, bytes.length)
  for (let i = 0; i < batch.recordCountOf(buffer, at); i++) {
    cursor.next()
    const offset = batch.baseOffsetOf(buffer, at) + cursor.offsetDelta
    const timestamp = batch.baseTimestampOf(buffer, at) + cursor.timestampDelta
    const { key, value, headers } = cursor
    const decoded = decode?.(key, value)
    // A log may have gigabytes of records, so only the form that is printed is computed.
    yield {
      kind: 'record',
      get fields() {
        return {
          offset,
          timestamp,
          ...(decoded?.fields ?? pairJson({ key, value })),
          headers: headers.map(pairJson),
        }
      },
      get text() {
        const pairs = headers
          .map(one => `${printableBytes(one.key)}: ${printableBytes(one.value)}`)
          .join(', ')
        const text = decoded?.text ?? `key ${printableBytes(key)} value ${printableBytes(value)}`
        return `  offset ${offset} ${isoTimeText(timestamp)} ${text}${pairs === '' ? '' : ` headers {${pairs}}`}`
      },
    }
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
