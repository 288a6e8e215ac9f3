/**
 * Copies plain data so that each buffer in it has its own memory.
 *
 * This is necessary before data is sent to another thread. Node's small buffers are slices of a shared pool,
 * and the whole pool would be sent with each of them. Data that arrives from another thread must be converted
 * too, because each `Buffer` in it has become a plain `Uint8Array`.
 */
import { ownCopyOf } from '../buffer-pool.ts'

/** A smaller buffer is copied faster than it is moved. */
const MOVED_BYTES_MIN = 16 << 10

/** `copies` collects the memory of the large copies. Nobody else has it, so it can move to another thread. */
export function withOwnBuffers<T>(value: T, copies: ArrayBuffer[] = []): T {
  if (isBytes(value)) return ownBuffer(value, copies) as Uint8Array as T
  if (Array.isArray(value)) return value.map(part => withOwnBuffers(part, copies)) as T
  if (!isPlainObject(value)) return value
  return Object.fromEntries(
    Object.entries(value).map(([name, part]) => [name, withOwnBuffers(part, copies)]),
  ) as T
}

// These functions do not use `instanceof`. Objects from another thread have Node's own classes, which may
// differ from the classes in this realm (see `built-ins.ts`).

function isBytes(value: unknown): value is Uint8Array {
  return Object.prototype.toString.call(value) === '[object Uint8Array]'
}

function isPlainObject(value: unknown): value is object {
  if (typeof value !== 'object' || value === null) return false
  const prototype = Object.getPrototypeOf(value)
  return prototype !== null && Object.getPrototypeOf(prototype) === null
}

function ownBuffer(bytes: Uint8Array, copies: ArrayBuffer[]): Buffer {
  if (bytes.length === bytes.buffer.byteLength) return Buffer.from(bytes.buffer)
  const copy = ownCopyOf(bytes)
  if (copy.length >= MOVED_BYTES_MIN) copies.push(copy.buffer as ArrayBuffer)
  return copy
}
