/**
 * Encodes batches for the write-ahead log, and decodes them.
 *
 * ```txt
 * operation = kind (1 byte), length (varint), first part, length (varint), second part
 *
 * kind                first part   second part
 * 1 put               key          value
 * 2 delete            key          empty
 * 3 delete a range    from         to
 * ```
 *
 * An encoded batch consists of its operations, one after another. `docs/formats/wal.md` describes the log
 * that stores the batches.
 */
import { CorruptionError } from '../../base/disk.ts'
import type { EngineOperation } from '../engine.ts'
import { writeVarint } from '../varint.ts'

const PUT = 1
const DELETE = 2
const DELETE_RANGE = 3
const VARINT_BYTES_MAX = 5
const EMPTY: Buffer = Buffer.alloc(0)

export function encodeBatch(batch: readonly EngineOperation[]): Buffer {
  const bytes = Buffer.allocUnsafeSlow(batchBytesMax(batch))
  return bytes.subarray(0, writeBatch(batch, bytes, 0))
}

/** Returns an upper limit for the length of the encoded batch, in bytes. */
export function batchBytesMax(batch: readonly EngineOperation[]): number {
  let size = 0
  for (const operation of batch) {
    size += 1 + 2 * VARINT_BYTES_MAX
    if (operation.type === 'put') size += operation.key.length + operation.value.length
    else if (operation.type === 'delete') size += operation.key.length
    else size += operation.from.length + operation.to.length
  }
  return size
}

/** Encodes a batch into a buffer, beginning at index `start`. Returns the index after the batch. */
export function writeBatch(batch: readonly EngineOperation[], bytes: Buffer, start: number): number {
  let at = start
  for (const operation of batch) {
    if (operation.type === 'put') at = writeOperation(bytes, at, PUT, operation.key, operation.value)
    else if (operation.type === 'delete') at = writeOperation(bytes, at, DELETE, operation.key, EMPTY)
    else at = writeOperation(bytes, at, DELETE_RANGE, operation.from, operation.to)
  }
  return at
}

/**
 * Returns the operations of an encoded batch. Their keys and values are parts of `bytes`, not copies. Throws
 * a `CorruptionError` if the batch is damaged; `source` names the batch in this error.
 */
export function decodeBatch(bytes: Buffer, source: string): EngineOperation[] {
  const batch: EngineOperation[] = []
  const cursor = { at: 0 }
  while (cursor.at < bytes.length) {
    const start = cursor.at
    const kind = bytes[cursor.at++]
    const first = readPart(bytes, cursor, source)
    const second = readPart(bytes, cursor, source)
    if (kind === PUT) batch.push({ type: 'put', key: first, value: second })
    else if (kind === DELETE) batch.push({ type: 'delete', key: first })
    else if (kind === DELETE_RANGE) batch.push({ type: 'deleteRange', from: first, to: second })
    else throw new CorruptionError(source, start, `there is no operation of kind ${kind}`)
  }
  return batch
}

function writeOperation(bytes: Buffer, start: number, kind: number, first: Buffer, second: Buffer): number {
  bytes[start] = kind
  const at = writePart(bytes, writeVarint(bytes, start + 1, first.length), first)
  return writePart(bytes, writeVarint(bytes, at, second.length), second)
}

function writePart(bytes: Buffer, at: number, part: Buffer): number {
  const { length } = part
  // Hot path: a loop copies short parts faster than `set` does.
  if (length > 32) bytes.set(part, at)
  else for (let i = 0; i < length; i++) bytes[at + i] = part[i]!
  return at + length
}

function readPart(bytes: Buffer, cursor: { at: number }, source: string): Buffer {
  const start = cursor.at
  const length = readVarint(bytes, cursor)
  const end = cursor.at + length
  if (!(end <= bytes.length)) throw new CorruptionError(source, start, 'an operation is truncated')
  const part = bytes.subarray(cursor.at, end)
  cursor.at = end
  return part
}

/**
 * Reads a varint. Returns NaN if the varint is cut off or too long, which `VarintReader` would not notice.
 */
function readVarint(bytes: Buffer, cursor: { at: number }): number {
  let value = 0
  for (let i = 0, factor = 1; i < VARINT_BYTES_MAX; i++, factor *= 128) {
    const byte = bytes[cursor.at++]
    if (byte === undefined) return Number.NaN
    value += (byte & 0x7f) * factor
    if (byte < 0x80) return value
  }
  return Number.NaN
}
