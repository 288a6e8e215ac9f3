/**
 * Keeps a decompression context of `node:zlib` for many inputs. The functions of that module create a stream,
 * a context and an output for each call, which takes several times as long as decompressing a usual batch.
 *
 * Node documents no synchronous way to do this, so the stream's handle is used. Where that is missing or
 * behaves differently, every input is declined, and the caller uses the documented functions.
 *
 * Invariant: a context is used again only after it has consumed a whole input without an error.
 */

import { runsOnNode } from '../../base/runtime.ts'
import { TRANSIENT_OUTPUT_BYTES } from './transient-sizes.ts'

type Range = [buffer: Buffer, at: number, length: number]

interface ZlibStream {
  readonly destroyed: boolean
  destroy(): void
  on(name: 'error', listener: () => void): ZlibStream
  reset?(): void
  _handle?: { writeSync(flush: number, ...inputAndOutput: [...Range, ...Range]): void }
  /** The room that is left in the output, and the bytes that are left in the input. */
  _writeState?: Uint32Array
}

export interface ZlibContextOptions {
  open(): ZlibStream
  /** The flush mode that ends an input. */
  readonly finish: number
  /** Whether the context must be reset after each input. zstd needs no reset, and would allocate for it. */
  readonly needsReset: boolean
  /** The text `probe`, compressed. A new context must decompress it twice. */
  readonly probe: Buffer
}

const NO_FLUSH = 0

let output: Buffer | undefined

export class ZlibContext {
  readonly #options: ZlibContextOptions
  readonly #isUsable: boolean
  #stream: ZlibStream | undefined

  constructor(options: ZlibContextOptions) {
    this.#options = options
    this.#isUsable = runsOnNode() && this.#passesProbe() && this.#passesProbe()
  }

  /**
   * Returns the output, which is valid until the next call of any context. Returns undefined if the input is
   * malformed, has bytes after its end, or expands beyond the limit.
   */
  decompress(input: Buffer, outputBytesMax: number): Buffer | undefined {
    return this.#isUsable && input.length > 1 ? this.#write(input, outputBytesMax) : undefined
  }

  #write(input: Buffer, outputBytesMax: number): Buffer | undefined {
    const { open, finish, needsReset } = this.#options
    // The spare byte tells an output that is complete from one that was cut off.
    const room = outputBytesMax + 1
    output ??= Buffer.allocUnsafeSlow(TRANSIENT_OUTPUT_BYTES + 1)
    this.#stream ??= open().on('error', () => {})
    const stream = this.#stream
    // With a whole frame at once, zstd takes a shortcut that accepts more than a consumer's stream does.
    stream._handle!.writeSync(NO_FLUSH, input, 0, 1, output, 0, room)
    if (!stream.destroyed) stream._handle!.writeSync(finish, input, 1, input.length - 1, output, 0, room)
    const roomLeft = stream._writeState![0]!
    if (stream.destroyed || roomLeft === 0 || stream._writeState![1] !== 0) {
      stream.destroy()
      this.#stream = undefined
      return undefined
    }
    if (needsReset) stream.reset!()
    return output.subarray(0, room - roomLeft)
  }

  #passesProbe(): boolean {
    try {
      return this.#write(this.#options.probe, 16)?.toString() === 'probe'
    } catch {
      return false
    }
  }
}
