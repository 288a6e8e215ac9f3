/**
 * Wraps a `Connection` in a `Duplex`, so that Node's HTTP modules can speak over any `Network`.
 *
 * Invariants:
 * - Backpressure holds in both directions: a full stream pauses the connection, and a write ends only when
 *   the operating system has accepted its bytes.
 * - What arrived before the connection closed can still be read, unless it closed with a reason.
 */
import { Duplex } from 'node:stream'
import type { Connection, ConnectionEvents } from './network.ts'

export class ConnectionStream extends Duplex {
  readonly #connection: Connection

  /** The callbacks to return to `Network.connect` or `Network.listen`. */
  readonly events: ConnectionEvents = {
    data: bytes => {
      // The bytes are valid only during this call.
      if (!this.push(Buffer.from(bytes))) this.#connection.pause()
    },
    drain() {},
    close: reason => {
      if (reason) this.destroy(reason)
      else this.push(null)
    },
  }

  constructor(connection: Connection) {
    super({ allowHalfOpen: false })
    this.#connection = connection
  }

  override _read(): void {
    this.#connection.resume()
  }

  override _writev(writes: { chunk: Buffer }[], done: () => void): void {
    const parts = writes.map(({ chunk }) => chunk)
    this.#connection.send(parts, () => done())
  }

  override _final(done: () => void): void {
    this.#connection.end()
    done()
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#connection.destroy()
    done(error)
  }
}
