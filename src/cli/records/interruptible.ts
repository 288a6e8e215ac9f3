/**
 * A stream of input that ends when the user presses Ctrl-C. `loggerhead produce` still sends the records that
 * it has read by then.
 */
import type { Terminal } from '../terminal.ts'

/** Input that Ctrl-C can end early. `isInterrupted` tells whether this has happened. */
export class Interruptible {
  readonly #chunks: AsyncIterable<Buffer>
  readonly #terminal: Terminal
  #isInterrupted = false

  constructor(chunks: AsyncIterable<Buffer>, terminal: Terminal) {
    this.#chunks = chunks
    this.#terminal = terminal
  }

  get isInterrupted(): boolean {
    return this.#isInterrupted
  }

  async *chunks(): AsyncGenerator<Buffer> {
    const iterator = this.#chunks[Symbol.asyncIterator]()
    const { promise: interrupted, resolve } = Promise.withResolvers<undefined>()
    const stopListening = this.#terminal.onInterrupt(() => {
      this.#isInterrupted = true
      resolve(undefined)
    })
    try {
      for (;;) {
        const coming = iterator.next()
        const next = await Promise.race([coming, interrupted])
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
    }
  }
}
