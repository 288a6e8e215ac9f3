/**
 * Copies plain data so that each buffer in it has its own memory.
 *
 * This is necessary before data is sent to another thread. Node's small buffers are slices of a shared pool,
 * and the whole pool would be sent with each of them. Data that arrives from another thread must be converted
 * too, because each `Buffer` in it has become a plain `Uint8Array`.
 */
import { ownCopyOf } from '../buffer-pool.ts'

export function withOwnBuffers<T>(value: T): T {
  if (isBytes(value)) return ownBuffer(value) as Uint8Array as T
  if (Array.isArray(value)) return value.map(withOwnBuffers) as T
  if (!isPlainObject(value)) return value
  return Object.fromEntries(Object.entries(value).map(([name, part]) => [name, withOwnBuffers(part)])) as T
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

function ownBuffer(bytes: Uint8Array): Buffer {
  // Both threads see shared memory, so its owner must not change it before the task has ended.
  if (Object.prototype.toString.call(bytes.buffer) === '[object SharedArrayBuffer]')
    return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
  return bytes.length === bytes.buffer.byteLength ? Buffer.from(bytes.buffer) : ownCopyOf(bytes)
}
