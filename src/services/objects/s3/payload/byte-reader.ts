/**
 * Reads a stream by lengths and delimiters, for the parser of `aws-chunked`.
 *
 * Invariant: it holds one part of the stream and at most the bytes that its caller allows.
 */
import { s3Error } from '../../state/errors.ts'

export class ByteReader {
  readonly #parts: AsyncIterator<Buffer>
  #held: Buffer = Buffer.alloc(0)
  #isBorrowed = false

  constructor(source: AsyncIterable<Buffer>) {
    this.#parts = source[Symbol.asyncIterator]()
  }

  /** Returns at least one byte. Throws IncompleteBody at the end of the stream. */
  async some(bytesMax: number): Promise<Buffer> {
    while (this.#held.length === 0) if (!(await this.#fill())) throw s3Error('IncompleteBody')
    return this.#take(bytesMax)
  }

  /** Returns the UTF-8 text before a delimiter and skips both, or returns undefined if it is too long. */
  async text(delimiter: string, bytesMax: number): Promise<string | undefined> {
    for (let searched = 0; searched <= bytesMax;) {
      const position = this.#held.indexOf(delimiter, searched, 'latin1')
      if (position > bytesMax) break
      if (position >= 0) return this.#take(position + delimiter.length).toString('utf8', 0, position)
      searched = Math.max(0, this.#held.length - delimiter.length + 1)
      if (searched <= bytesMax && !(await this.#fill())) throw s3Error('IncompleteBody')
    }
    return undefined
  }

  /** Returns the rest of the stream as UTF-8, or undefined if it is too long. */
  async rest(bytesMax: number): Promise<string | undefined> {
    while (this.#held.length <= bytesMax) if (!(await this.#fill())) return String(this.#held)
    return undefined
  }

  /** Lets the stream free its timer. */
  async close(): Promise<void> {
    await this.#parts.return?.()
  }

  async #fill(): Promise<boolean> {
    // The stream may free its last part now.
    if (this.#held.length > 0 && this.#isBorrowed) this.#held = Buffer.from(this.#held)
    const { done, value } = await this.#parts.next()
    this.#isBorrowed = this.#held.length === 0
    if (!done) this.#held = this.#held.length === 0 ? value : Buffer.concat([this.#held, value])
    return !done
  }

  #take(bytes: number): Buffer {
    const taken = this.#held.subarray(0, bytes)
    this.#held = this.#held.subarray(bytes)
    return taken
  }
}
