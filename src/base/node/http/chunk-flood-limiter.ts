/**
 * Keeps a flood of tiny chunks or requests from blocking the event loop. Node's parser calls JavaScript for
 * each of them. One read may have 10,000, and one turn may have many reads from each connection.
 *
 * Invariant: a turn parses about two such reads. The bodies that cause them take turns, and none is refused.
 */
import type { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import { type Clock, nextTurn } from '../../clock.ts'
import { Semaphore } from '../../semaphore.ts'

/** The pieces in one turn from which a body in chunks waits, and from which all connections do. */
const PIECES_MAX = { ofBodies: 1_000, ofAll: 12_000 }
/** Tells llhttp after the headers of a request that neither a body nor another request follows. */
const STOP_PARSING = 2

export class ChunkFloodLimiter {
  readonly #clock: Clock
  readonly #sockets: () => Socket[]
  readonly #turns = new Semaphore(1)
  readonly #lines = { bodies: new Semaphore(1), connections: new Semaphore(1) }
  #count = 0

  constructor(clock: Clock, sockets: () => Socket[]) {
    this.#clock = clock
    this.#sockets = sockets
  }

  /** Whether this turn has had enough pieces. */
  get isFlooded(): boolean {
    return this.#count >= PIECES_MAX.ofAll
  }

  /**
   * Runs some work in a later turn, which it shares with no other that waits here. The two lines alternate,
   * so a new connection does not wait for hundreds of bodies.
   */
  later(line: 'bodies' | 'connections', work: () => void): void {
    void this.#lines[line].run(() => this.#turns.run(() => nextTurn(this.#clock).then(work)))
  }

  /** Counts pieces of this turn. */
  record(count = 1): void {
    if (this.#count === 0) this.#clock.soon(() => (this.#count = 0))
    const wasFlooded = this.isFlooded
    this.#count += count
    if (wasFlooded || !this.isFlooded) return
    const flowing = this.#sockets().filter(socket => !socket.isPaused())
    for (const socket of flowing) socket.pause()
    this.#clock.soon(() => {
      for (const socket of flowing) socket.resume()
    })
  }

  /**
   * Disconnects a client that sends requests without waiting for the responses. Node would parse the rest of
   * its read, and then make an error with a stack trace for each request in it.
   */
  disconnect(socket: Socket & { parser?: { onIncoming: () => number } }): void {
    this.record()
    if (socket.parser) socket.parser.onIncoming = () => STOP_PARSING
    socket.destroy()
  }

  /** Counts the chunks of a body. Node pauses the socket if `push` returns false, until `_read`. */
  watch(request: IncomingMessage, onChunk: (chunk: Buffer) => void): void {
    const { push, _read: read } = request
    let mustWait = false
    // The reader would wake for each piece, which costs three times as much as the parsing.
    const held: Buffer[] = []
    const release = () => held.length > 0 && push.call(request, Buffer.concat(held.splice(0)))
    request.push = (chunk: Buffer | null) => {
      if (chunk) onChunk(chunk)
      this.record()
      mustWait = this.#count > PIECES_MAX.ofBodies
      if (chunk && mustWait) {
        if (held.push(chunk) === 1) this.#clock.soon(release)
        return false
      }
      release()
      return push.call(request, chunk)
    }
    let isWaiting = false
    request._read = size => {
      if (isWaiting) return
      if (!mustWait) return read.call(request, size)
      isWaiting = true
      this.later('bodies', () => {
        isWaiting = false
        read.call(request, size)
      })
    }
  }
}
