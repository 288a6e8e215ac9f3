/**
 * A stream of input that ends when the user presses Ctrl-C. `loggerhead produce` still sends the records that
 * it has read by then.
 */
import type { Terminal } from '../terminal.ts'

/** Input that Ctrl-C can end early. `isInterrupted` tells whether this has happened. */
export class Interruptible {
  readonly #chunks: AsyncIterable<Buffer>
  readonly #terminal: Terminal
  readonly #interrupted = Promise.withResolvers<undefined>()
  #isInterrupted = false

  constructor(chunks: AsyncIterable<Buffer>, terminal: Terminal) {
    this.#chunks = chunks
    this.#terminal = terminal
  }

  get isInterrupted(): boolean {
    return this.#isInterrupted
  }

  /** Ends the input, as Ctrl-C does. */
  interrupt(): void {
    this.#isInterrupted = true
    this.#interrupted.resolve(undefined)
  }

  async *chunks(): AsyncGenerator<Buffer> {
    const iterator = this.#chunks[Symbol.asyncIterator]()
    const stopListening = this.#terminal.onInterrupt(() => this.interrupt())
    try {
      for (;;) {
        const coming = iterator.next()
        const next = await Promise.race([coming, this.#interrupted.promise])
        if (next === undefined) {
          // Closing the input makes the pending read fail. This error is ignored, because the result is no
          // longer needed.
          coming.catch(() => {})
          this.#terminal.closeInput()
          return
        }
        if (next.done) return
        yield next.value
      }
    } finally {
      stopListening()
      // An open input would keep the process alive after the reader has failed.
      iterator.return?.().catch(() => {})
    }
  }
}
