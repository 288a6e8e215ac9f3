/**
 * Implements `Random` with the random numbers of the operating system, which are suitable for ids. `fork`
 * returns the same source for every name.
 *
 * Random bytes are read from the device `/dev/urandom` if it exists. Loading `node:crypto` instead would make
 * the start 7 ms slower, only to create a few ids.
 */
import type * as Crypto from 'node:crypto'
import { closeSync, openSync, readSync } from 'node:fs'
import { assert } from '../assert.ts'
import type { Random } from '../random.ts'

const DRAW_BYTES = 6
const RANGE = 2 ** (8 * DRAW_BYTES)
const POOL_BYTES = 512 * DRAW_BYTES

export class NodeRandom implements Random {
  readonly #device: string | undefined
  /** The bytes that `below` has not used yet. */
  #pool: Buffer = Buffer.alloc(0)

  /** On Windows, `/dev/urandom` would be an ordinary file, which any user may create and fill. */
  constructor({ platform = process.platform, device = '/dev/urandom' } = {}) {
    this.#device = platform === 'win32' ? undefined : device
  }

  u32(): number {
    return this.bytes(4).readUInt32BE(0)
  }

  below(limit: number): number {
    assert(
      Number.isInteger(limit) && limit > 0 && limit < RANGE,
      'the limit must be a positive integer of 48 bits',
    )
    // Numbers beyond the last whole multiple of the limit would favour the small results.
    for (;;) {
      if (this.#pool.length === 0) this.#pool = this.bytes(POOL_BYTES)
      const drawn = this.#pool.readUIntBE(0, DRAW_BYTES)
      this.#pool = this.#pool.subarray(DRAW_BYTES)
      if (drawn < RANGE - (RANGE % limit)) return drawn % limit
    }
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
