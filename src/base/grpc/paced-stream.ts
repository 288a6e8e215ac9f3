/**
 * The stream from which a session of `node:http2` reads. Node parses all that it gets at once, and one read
 * from a socket can hold 20,000 requests. So this stream hands the bytes over in slices.
 *
 * Invariants:
 * - Received bytes wait while the port's other clients have used up the turn of the event loop.
 * - At most one slice waits for Node, which reads nothing until its last write has ended. So a client that
 *   does not read its responses is not read either.
 */

import { ConnectionStream } from '../connection-stream.ts'
import type { Connection } from '../network.ts'
import type { SchedulingGroup } from '../scheduling/scheduling-group.ts'

const NOTHING: Buffer = Buffer.alloc(0)
const SLICE_BYTES = 16 << 10
/** The number of new requests after which a client waits for the next turn. */
const TURN_REQUESTS_MAX = 200

export interface PacedReader {
  /** Number of requests that the client has begun so far. */
  readonly requestCount: number
  /** Whether the client must not be read. Call `feed` when that changes. */
  readonly isOverloaded: boolean
  /** Called when `bufferedBytes` may have changed. */
  countBuffers(): void
  fail(error: unknown): void
}

export class PacedStream extends ConnectionStream {
  /** The group in which received bytes wait. */
  turns: SchedulingGroup
  readonly #connection: Connection
  readonly #reader: PacedReader
  #unread = NOTHING
  #isFeeding = false
  #isPaused = false
  #isDetached = false

  constructor(connection: Connection, turns: SchedulingGroup, reader: PacedReader) {
    super(connection)
    this.#connection = connection
    this.turns = turns
    this.#reader = reader
  }

  /** Number of bytes that wait, in both directions. */
  get bufferedBytes(): number {
    return this.#isDetached ? 0 : this.#unread.length + this.#connection.pendingBytes
  }

  /** Takes bytes that are valid only during the call. */
  receive(bytes: Buffer): void {
    if (this.#isDetached) return
    this.#unread = Buffer.concat([this.#unread, bytes])
    this.feed()
  }

  /** Drops all further bytes, in both directions. */
  detach(): void {
    this.#isDetached = true
    this.#unread = NOTHING
  }

  feed(): void {
    if (!this.#isFeeding && this.#canFeed) {
      const turn = this.turns.wait()
      if (turn) this.#feedAfter(turn)
      else this.#feedSlices()
    }
    this.#pauseOrResume()
  }

  get #canFeed(): boolean {
    return this.#unread.length > 0 && this.readableLength === 0 && !this.#reader.isOverloaded
  }

  #feedAfter(turn: Promise<void>): void {
    this.#isFeeding = true
    turn.then(() => this.#feedSlices()).catch(error => this.#reader.fail(error))
  }

  #feedSlices(): void {
    // Asking Node for the count is dear, and most reads have only one slice.
    const requestsMax = this.#unread.length > SLICE_BYTES ? this.#reader.requestCount + TURN_REQUESTS_MAX : 0
    this.#isFeeding = true
    while (this.#canFeed) {
      const bytes = this.#unread
      this.#unread = bytes.length > SLICE_BYTES ? bytes.subarray(SLICE_BYTES) : NOTHING
      this.push(bytes.length > SLICE_BYTES ? bytes.subarray(0, SLICE_BYTES) : bytes)
      if (requestsMax === 0 || !this.turns.hasTime || this.#reader.requestCount >= requestsMax) break
    }
    this.#isFeeding = false
    if (this.#canFeed) this.#feedAfter(this.turns.yield())
    this.#pauseOrResume()
  }

  #pauseOrResume(): void {
    this.#reader.countBuffers()
    const mustWait = this.#unread.length >= SLICE_BYTES || this.#reader.isOverloaded
    if (this.#isDetached || mustWait === this.#isPaused) return
    this.#isPaused = mustWait
    if (mustWait) this.#connection.pause()
    else this.#connection.resume()
  }

  /** Node has taken a slice that had to wait. */
  override read(size?: number): Buffer | null {
    const slice = super.read(size)
    if (slice && !this.#isFeeding && this.#canFeed) this.#feedAfter(this.turns.wait() ?? Promise.resolve())
    return slice
  }

  /** Only `feed` decides when the connection is read. */
  override _read(): void {}

  override _writev(writes: { chunk: Buffer }[], done: () => void): void {
    const onSent = () => {
      this.#reader.countBuffers()
      done()
    }
    try {
      if (this.#isDetached) done()
      else super._writev(writes, onSent)
      this.#reader.countBuffers()
    } catch (error) {
      this.#reader.fail(error)
    }
  }
}
