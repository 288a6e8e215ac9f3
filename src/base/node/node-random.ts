/**
 * Implements `Random` with the random numbers of the operating system, which are suitable for ids. `fork`
 * returns the same source for every name.
 *
 * Random bytes are read from the device `/dev/urandom` if it exists. Loading `node:crypto` instead would make
 * the start 7 ms slower, only to create a few ids.
 */
import type * as Crypto from 'node:crypto'
import { closeSync, openSync, readSync } from 'node:fs'
import type { Random } from '../random.ts'

export class NodeRandom implements Random {
  readonly #device: string | undefined

  /** On Windows, `/dev/urandom` would be an ordinary file, which any user may create and fill. */
  constructor({ platform = process.platform, device = '/dev/urandom' } = {}) {
    this.#device = platform === 'win32' ? undefined : device
  }

  u32(): number {
    return this.bytes(4).readUInt32BE(0)
  }

  below(limit: number): number {
    return crypto().randomInt(limit)
  }

  bytes(length: number): Buffer {
    return readDevice(this.#device, length) ?? crypto().randomBytes(length)
  }

  fork(): Random {
    return this
  }
}

/**
 * Reads random bytes from a device. Returns undefined if it does not exist, or if it returns
 * too few bytes.
 */
function readDevice(device: string | undefined, length: number): Buffer | undefined {
  if (device === undefined) return undefined
  const bytes = Buffer.alloc(length)
  let descriptor: number | undefined
  try {
    descriptor = openSync(device, 'r')
    return readSync(descriptor, bytes, 0, length, null) === length ? bytes : undefined
  } catch {
    return undefined
  } finally {
    if (descriptor !== undefined) closeSync(descriptor)
  }
}

function crypto(): typeof Crypto {
  return process.getBuiltinModule('node:crypto')
}
