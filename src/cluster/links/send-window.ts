/**
 * Decides how many bytes may be on their way to another broker. Pure.
 *
 * TCP alone would fill the socket's buffer and the queues of routers with megabytes, and a vote would wait
 * many seconds for them. So the sender puts a PING between its frames, the receiver answers each with
 * a PONG, and the sender keeps only as much in flight as the link has lately delivered in a fixed time, the
 * horizon. By Little's law, a round trip on a busy link then takes about the horizon. While it takes less,
 * the window grows with each PONG, as in TCP's slow start.
 *
 * Invariant: whenever the window is full, a PING is on its way or is due, so the window opens again.
 */
import { FifoQueue } from '../../base/fifo-queue.ts'

/** The first window. It is also added to each later one, so that connections share a link evenly. */
export const WINDOW_BYTES_MIN = 32 << 10
export const WINDOW_BYTES_MAX = 8 << 20
const QUANTUM_BYTES_MIN = 16 << 10
/** Number of PINGs in a full window. */
const QUANTA = 8
/** A sender that has little to send keeps its window for this time, unless round trips become long. */
const IDLE_MS = 5_000

/** A number of bytes since the beginning of the connection, and a time. */
interface Mark {
  readonly position: number
  readonly at: number
}

export class SendWindow {
  /** Number of bytes that may be in flight. */
  bytes = WINDOW_BYTES_MIN
  /** Time that the last PONG took, with all waiting on the way. */
  roundTripMs: number
  readonly #horizonMs: number
  /** The PINGs without an answer, and the PONGs within the horizon. */
  readonly #pings = new FifoQueue<Mark & { readonly inFlightBytes: number }>()
  readonly #pongs = new FifoQueue<Mark>()
  #sent = 0
  #pinged = 0
  #delivered = 0
  #deliveredBeforeHorizon = 0
  #sizedAt = 0

  /** `roundTripMs` is the estimate until the first PONG. */
  constructor(horizonMs: number, roundTripMs: number) {
    this.#horizonMs = horizonMs
    this.roundTripMs = roundTripMs
  }

  /** Number of bytes that may be sent now. Negative if more than the window is in flight. */
  get roomBytes(): number {
    return this.bytes - (this.#sent - this.#delivered)
  }

  /** Number of bytes between two PINGs, and in a fragment. */
  get quantumBytes(): number {
    return Math.max(QUANTUM_BYTES_MIN, Math.floor(this.bytes / QUANTA))
  }

  get isPingDue(): boolean {
    return this.#sent - this.#pinged >= this.quantumBytes
  }

  sent(bytes: number): void {
    this.#sent += bytes
  }

  /** Notes that a PING follows what was sent so far. */
  pinged(now: number): void {
    this.#pinged = this.#sent
    this.#pings.push({ position: this.#sent, at: now, inFlightBytes: this.#sent - this.#delivered })
  }

  /** Takes in a PONG. It answers the oldest PING, because a connection keeps their order. */
  ponged(now: number): void {
    const ping = this.#pings.shift()
    if (!ping) return
    this.roundTripMs = now - ping.at
    this.#delivered = ping.position
    this.#pongs.push({ position: ping.position, at: now })
    while (this.#pongs.peek()!.at < now - this.#horizonMs)
      this.#deliveredBeforeHorizon = this.#pongs.shift()!.position
    const isLong = this.roundTripMs > this.#horizonMs
    // Connections that share a link deliver in bursts. Only a whole round trip shows the share of this one.
    const lately = isLong
      ? Math.floor((ping.inFlightBytes * this.#horizonMs) / this.roundTripMs)
      : this.#delivered - this.#deliveredBeforeHorizon
    const bytes = Math.min(WINDOW_BYTES_MIN + lately, WINDOW_BYTES_MAX)
    if (bytes < this.bytes && !isLong && now - this.#sizedAt < IDLE_MS) return
    this.bytes = bytes
    this.#sizedAt = now
  }
}
