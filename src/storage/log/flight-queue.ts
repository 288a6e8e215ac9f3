/**
 * The unacknowledged appends of one log. Some of them are being written, and the others wait for the next
 * write.
 */
import type { BufferRef } from '../../base/buffer-pool.ts'
import { baseOffsetOf } from '../../protocol/record-batch.ts'
import { Flight } from '../journal/flight.ts'
import type { LogSegment } from './log-segment.ts'

/**
 * Size in bytes at which a flight (a group of appends that are written together) accepts no more batches. A
 * producer waits until its whole flight is written, so a larger flight would delay its producers.
 */
const FLIGHT_BYTES_MAX = 512 << 10

/**
 * The unacknowledged appends of one log, grouped into flights. The appends of a flight are written together.
 */
export class FlightQueue {
  #waiting: Flight[] = []
  #traveling: readonly Flight[] = []
  /** Size in bytes of the appends whose write has not begun. */
  waitingBytes = 0

  get isEmpty(): boolean {
    return this.#waiting.length === 0
  }

  /** The newest flight (group of appends) that waits or is being written. Undefined if all have ended. */
  get newest(): Flight | undefined {
    const newest = this.#waiting.at(-1) ?? this.#traveling.at(-1)
    return newest?.hasEnded ? undefined : newest
  }

  get hasSync(): boolean {
    return this.#waiting.some(flight => flight.sync)
  }

  /**
   * Returns the flight (group of appends) to which the next append belongs. Begins a new flight if the last
   * one is full, or belongs to another segment.
   */
  open(segment: LogSegment, position: number, baseOffset: number): Flight {
    const last = this.#waiting.at(-1)
    if (last && last.segment === segment.baseOffset && last.bytes < FLIGHT_BYTES_MAX) return last
    const flight = new Flight(segment.baseOffset, position, baseOffset, segment.times)
    this.#waiting.push(flight)
    return flight
  }

  /**
   * Returns the first flight (group of appends) that ends at `endOffset` or later, or undefined if there is
   * none. Flights that have ended do not count: their offsets may be in use again.
   */
  find(endOffset: number): Flight | undefined {
    const reaches = (flight: Flight) => flight.endOffset >= endOffset && !flight.hasEnded
    return this.#traveling.find(reaches) ?? this.#waiting.find(reaches)
  }

  /**
   * Returns the batches from `offset` on that have not landed yet. The caller releases the references when it
   * no longer needs the batches.
   */
  batchesFrom(offset: number): { parts: Buffer[]; refs: BufferRef[] } {
    const parts: Buffer[] = []
    const refs: BufferRef[] = []
    for (const flight of [...this.#traveling, ...this.#waiting]) {
      if (flight.hasEnded || flight.endOffset <= offset) continue
      for (const part of flight.parts) if (baseOffsetOf(part, 0) >= offset) parts.push(part)
      for (const ref of flight.refs) {
        ref.retain()
        refs.push(ref)
      }
    }
    return { parts, refs }
  }

  /**
   * Returns all waiting flights (groups of appends), and marks them as being written. The caller must write
   * them.
   */
  take(): Flight[] {
    const flights = this.#waiting
    this.#waiting = []
    const isOverlapping = this.#traveling.at(-1)?.hasEnded === false
    this.#traveling = isOverlapping ? this.#traveling.filter(one => !one.hasEnded).concat(flights) : flights
    this.waitingBytes = 0
    return flights
  }

  /**
   * Rejects all flights (groups of appends), but keeps them in the queue, because they may still be written.
   */
  refuse(error: Error): void {
    for (const flight of this.#traveling) flight.refuse(error)
    for (const flight of this.#waiting) flight.refuse(error)
  }

  /**
   * Removes all flights (groups of appends) from the queue, because they are rolled back. Returns the flights
   * whose write has not begun.
   */
  takeBack(): Flight[] {
    const flights = this.take()
    this.#traveling = []
    return flights
  }
}
