/**
 * Receives the body of a request with HTTP/1.1. The socket is read only as fast as the handler takes parts.
 *
 * A whole body must arrive within a fixed time, because it holds memory that all clients share. A streamed
 * one may take any time, unless its client stalls while the handler waits.
 */
import type { IncomingMessage, ServerResponse } from 'node:http'
import { type Clock, nextTurn } from '../../clock.ts'
import { HttpError } from '../../http/http.ts'
import { type BodySource, refusalOf } from '../../http/http-exchange.ts'
import { URGENT_BYTES_MAX } from '../../http/http-lanes.ts'
import type { Semaphore } from '../../semaphore.ts'
import { STALL_CHECK_MS, StallMonitor } from '../../stall-monitor.ts'

/** The limits that the bodies of one server share. */
export interface Http1Bodies {
  readonly clock: Clock
  /** Longest time in milliseconds that a client may take to send a whole body. */
  readonly requestMs: number
  /** Memory that is left for whole bodies. */
  freeBytes: number
  /**
   * One permit for each part that may be dropped in a turn. Neither memory nor a handler slows these down.
   */
  readonly drops: Semaphore
}

export class Http1Body implements BodySource {
  readonly contentLength: number | undefined
  readonly #request: IncomingMessage
  readonly #response: ServerResponse
  readonly #bodies: Http1Bodies
  /** Whether the client sends the body only after `invite`. */
  #needsInvitation: boolean
  #hasEnded: boolean
  #isLate = false
  /** Whether the rest is dropped. A handler that still reads would miss bytes. */
  #isDropped = false
  #heldBytes = 0
  /** Wakes the reader. Undefined unless it waits for the client. */
  #wake: (() => void) | undefined

  constructor(request: IncomingMessage, response: ServerResponse, bodies: Http1Bodies, isAsking: boolean) {
    this.contentLength = contentLengthOf(request)
    this.#request = request
    this.#response = response
    this.#bodies = bodies
    this.#needsInvitation = isAsking
    this.#hasEnded = this.contentLength === 0
    const wake = () => this.#wake?.()
    if (!this.#hasEnded) request.on('readable', wake).on('close', wake)
  }

  /** Whether the handler has read the body to its end, or there is none. */
  get hasEnded(): boolean {
    return this.#hasEnded
  }

  invite(): void {
    if (this.#needsInvitation && !this.#response.headersSent) this.#response.writeContinue()
    this.#needsInvitation = false
  }

  async readWhole(bytesMax: number): Promise<Buffer> {
    const parts: Buffer[] = []
    try {
      await this.#readInTime(part => {
        const bytes = this.#heldBytes + part.length
        if (bytes > bytesMax) throw new HttpError(refusalOf(413))
        // Stalled uploads must not keep renewals out. The number of requests bounds such small bodies.
        if (bytes > URGENT_BYTES_MAX && part.length > this.#bodies.freeBytes)
          throw new HttpError(refusalOf(503))
        this.#bodies.freeBytes -= part.length
        this.#heldBytes += part.length
        parts.push(part)
      })
    } catch (error) {
      this.release()
      throw error
    }
    return Buffer.concat(parts)
  }

  async *readParts(): AsyncGenerator<Buffer> {
    const { clock } = this.#bodies
    const stall = new StallMonitor()
    let position = 0
    const check = () => {
      stall.check(this.#wake !== undefined, position)
      if (stall.isDead()) this.#giveUp()
      else if (!this.#response.closed) timer = clock.after(STALL_CHECK_MS, check, 'http-body')
    }
    let timer = clock.after(STALL_CHECK_MS, check, 'http-body')
    try {
      for (let part = await this.#next(); part; part = await this.#next()) {
        position += part.length
        yield part
      }
    } finally {
      timer.cancel()
    }
  }

  /**
   * Drops the rest of the body, because many clients read the response only when they have sent everything.
   * Returns whether the rest has arrived in time.
   */
  async discard(): Promise<boolean> {
    if (this.#hasEnded) return true
    this.#isDropped = true
    this.#wake?.()
    // Also without an invitation, for which the AWS SDK does not always wait. One that waits hangs up.
    await this.#readInTime(() => {}, true).catch(() => {})
    return this.#hasEnded
  }

  /** Frees the memory that is counted for a whole body. */
  release(): void {
    this.#bodies.freeBytes += this.#heldBytes
    this.#heldBytes = 0
  }

  async #readInTime(take: (part: Buffer) => void, isDropping = false): Promise<void> {
    if (this.contentLength === 0) return
    const { clock, requestMs, drops } = this.#bodies
    const timer = clock.after(requestMs, () => this.#giveUp(), 'http-body')
    try {
      for (let part = await this.#next(isDropping); part; part = await this.#next(isDropping)) {
        take(part)
        if (isDropping) await drops.run(() => nextTurn(clock))
      }
    } finally {
      timer.cancel()
    }
  }

  #giveUp(): void {
    this.#isLate = true
    this.#wake?.()
  }

  /** Returns the next part, or undefined after the last one. */
  async #next(isDropping = false): Promise<Buffer | undefined> {
    const request = this.#request
    for (;;) {
      if (this.#isDropped && !isDropping) throw new HttpError(refusalOf(400))
      if (this.#hasEnded) return undefined
      if (this.#isLate) throw new HttpError(refusalOf(408))
      const part: Buffer | null = request.read()
      if (part) return part
      if (request.complete && request.readableLength === 0) this.#hasEnded = true
      else if (request.destroyed) throw new HttpError(refusalOf(400))
      else {
        await new Promise<void>(resolve => {
          this.#wake = () => {
            this.#wake = undefined
            resolve()
          }
        })
      }
    }
  }
}

/** Returns the declared size of a body, or undefined if it arrives in chunks. */
export function contentLengthOf({ headers }: IncomingMessage): number | undefined {
  return 'transfer-encoding' in headers ? undefined : Number(headers['content-length'] ?? 0)
}
