/**
 * The stream from which a session of `node:http2` reads. Node parses all that it gets at once, and one read
 * from a socket can hold 20,000 requests. So this stream hands the bytes over in slices.
 *
 * Invariants:
 * - Received bytes wait while the port's other clients have used up the turn of the event loop.
 * - At most one slice waits for Node, which reads nothing until its last write has ended. So a client that
 *   does not read its responses is not read either.
 * - At most one small write is held back, for at most `HOLD_TURNS`. It leaves before any later one.
 */

import { type Clock, nextTurn } from '../clock.ts'
import { ConnectionStream } from '../connection-stream.ts'
import type { Connection } from '../network.ts'
import type { HeartbeatQueue } from '../scheduling/scheduler.ts'
import type { SchedulingGroup } from '../scheduling/scheduling-group.ts'

const NOTHING: Buffer = Buffer.alloc(0)
const SLICE_BYTES = 16 << 10
/** The number of new requests after which a client waits for the next turn. */
const TURN_REQUESTS_MAX = 200
const HELD_BYTES_MAX = 4 << 10
/** Turns of the event loop from the last bytes of a response until Node has written its trailers. */
const HOLD_TURNS = 4

export interface PacedReader {
  readonly clock: Clock
  /** Number of requests that the client has begun so far. */
  readonly requestCount: number
  /** Whether the client must not be read. Call `feed` when that changes. */
  readonly isOverloaded: boolean
  /** Called when `bufferedBytes` may have changed. */
  countBuffers(): void
  fail(error: unknown): void
}

export class PacedStream extends ConnectionStream implements HeartbeatQueue {
  /** Returns the group in which received bytes wait now. */
  readonly #turns: () => SchedulingGroup
  readonly #connection: Connection
  readonly #reader: PacedReader
  #unread = NOTHING
  #holdsNextWrite = false
  #held: Buffer | undefined
  /** Exists while somebody waits for the end of `#isBehind`. */
  #caughtUp: PromiseWithResolvers<void> | undefined
  #isFeeding = false
  #isPaused = false
  #isDetached = false

  constructor(connection: Connection, turns: () => SchedulingGroup, reader: PacedReader) {
    super(connection)
    this.#connection = connection
    this.#turns = turns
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

  /** Waits for the buffered bytes, and then for the next read, which has waited in the socket. */
  afterWaiters(): Promise<void> | undefined {
    return this.#whenCaughtUp()
      ?.then(() => nextTurn(this.#reader.clock))
      .then(() => this.#whenCaughtUp())
  }

  #whenCaughtUp(): Promise<void> | undefined {
    if (this.#isBehind) this.#caughtUp ??= Promise.withResolvers()
    return this.#caughtUp?.promise
  }

  /** Whether several slices wait, and not because the client reads too little or cancels too much. */
  get #isBehind(): boolean {
    const isBlocked = this.readableLength > 0 && this.#connection.pendingBytes > 0
    return this.#unread.length >= SLICE_BYTES && !isBlocked && !this.#reader.isOverloaded
  }

  #notifyIfCaughtUp(): void {
    if (!this.#caughtUp || this.#isBehind) return
    this.#caughtUp.resolve()
    this.#caughtUp = undefined
  }

  /** Drops all further bytes, in both directions. */
  detach(): void {
    this.#isDetached = true
    this.#unread = NOTHING
    this.#held = undefined
    this.#notifyIfCaughtUp()
  }

  /**
   * Lets Node's next write wait for the one after it, if it is small. Node writes trailers some turns after
   * the body, and each write costs both sides a system call.
   */
  joinNextWrites(): void {
    this.#holdsNextWrite = true
  }

  /** Sends the write that is held back, if there is one. */
  flush(): void {
    const held = this.#held
    this.#held = undefined
    if (held) this.#connection.send([held])
  }

  #hold(bytes: Buffer): void {
    this.#held = bytes
    let turns = HOLD_TURNS
    const wait = () => {
      if (this.#held !== bytes) return
      if (turns-- > 0) this.#reader.clock.soon(wait)
      else this.flush()
    }
    wait()
  }

  feed(): void {
    if (!this.#isFeeding && this.#canFeed) {
      const turn = this.#turns().wait()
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
    const group = this.#turns()
    // The bytes that arrive meanwhile may cost the connection its priority.
    const resume = () =>
      this.#turns() === group ? this.#feedSlices() : this.#feedAfter(this.#turns().yield())
    turn.then(resume).catch(error => this.#reader.fail(error))
  }

  #feedSlices(): void {
    // Asking Node for the count is dear, and most reads have only one slice.
    const requestsMax = this.#unread.length > SLICE_BYTES ? this.#reader.requestCount + TURN_REQUESTS_MAX : 0
    this.#isFeeding = true
    while (this.#canFeed) {
      const bytes = this.#unread
      this.#unread = bytes.length > SLICE_BYTES ? bytes.subarray(SLICE_BYTES) : NOTHING
      this.push(bytes.length > SLICE_BYTES ? bytes.subarray(0, SLICE_BYTES) : bytes)
      if (requestsMax === 0 || !this.#turns().hasTime || this.#reader.requestCount >= requestsMax) break
    }
    this.#isFeeding = false
    if (this.#canFeed) this.#feedAfter(this.#turns().yield())
    this.#pauseOrResume()
  }

  #pauseOrResume(): void {
    this.#reader.countBuffers()
    this.#notifyIfCaughtUp()
    const mustWait = this.#unread.length >= SLICE_BYTES || this.#reader.isOverloaded
    if (this.#isDetached || mustWait === this.#isPaused) return
    this.#isPaused = mustWait
    if (mustWait) this.#connection.pause()
    else this.#connection.resume()
  }

  /** Node has taken a slice that had to wait. */
  override read(size?: number): Buffer | null {
    const slice = super.read(size)
    if (slice && !this.#isFeeding && this.#canFeed) this.#feedAfter(this.#turns().wait() ?? Promise.resolve())
    return slice
  }

  override _final(done: () => void): void {
    this.flush()
    super._final(done)
  }

  /** Only `feed` decides when the connection is read. */
  override _read(): void {}

  override _writev(writes: { chunk: Buffer }[], done: () => void): void {
    const onSent = () => {
      this.#reader.countBuffers()
      done()
    }
    const held = this.#held
    const mayHold = this.#holdsNextWrite && !held && this.#connection.pendingBytes === 0
    this.#holdsNextWrite = false
    this.#held = undefined
    try {
      if (this.#isDetached) done()
      else if (mayHold && writes.reduce((sum, { chunk }) => sum + chunk.length, 0) <= HELD_BYTES_MAX) {
        this.#hold(Buffer.concat(writes.map(({ chunk }) => chunk)))
        done()
      } else super._writev(held ? [{ chunk: held }, ...writes] : writes, onSent)
      this.#reader.countBuffers()
      this.#notifyIfCaughtUp()
    } catch (error) {
      this.#reader.fail(error)
    }
  }
}
