/**
 * Encodes batches for the write-ahead log. Each engine reads them in place.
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
