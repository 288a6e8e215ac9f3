/**
 * The flights (groups of appends) of a log that have landed but are not committed yet, oldest first.
 *
 * Their producers still wait. If another leader replaces the records, the producers get an error.
 */
import { KafkaError } from '../../protocol/errors.ts'
import type { Flight } from '../journal/flight.ts'
import type { LogPosition } from './recovery/known-position.ts'

export class LandedFlights {
  #flights: Flight[] = []

  /** End of the newest flight, or undefined if there is none. */
  get endOffset(): number | undefined {
    return this.#flights.at(-1)?.endOffset
  }

  add(flight: Flight): void {
    this.#flights.push(flight)
  }

  /** Returns the first flight that ends at `endOffset` or later. */
  find(endOffset: number): Flight | undefined {
    return this.#flights.find(flight => flight.endOffset >= endOffset)
  }

  /** Commits the flights that end at `endOffset` or before. Returns where the last of them ends. */
  commitTo(endOffset: number): LogPosition | undefined {
    const flights = this.#flights
    let count = 0
    while (count < flights.length && flights[count]!.endOffset <= endOffset) flights[count++]!.commit()
    if (count === 0) return undefined
    const end = flightEndOf(flights[count - 1]!)
    if (count === flights.length) flights.length = 0
    else flights.splice(0, count)
    return end
  }

  /** Rejects all appends, but keeps them, because they may still be committed. */
  refuse(error: Error): void {
    for (const flight of this.#flights) flight.refuse(error)
  }

  /** Removes the flights that end after `endOffset`, because their records were replaced. */
  cutAt(endOffset: number): void {
    while (this.endOffset !== undefined && this.endOffset > endOffset)
      this.#flights.pop()!.fail(new KafkaError('NOT_LEADER_OR_FOLLOWER', 'the record was replaced'))
  }
}

/** Returns the place at which a flight (a group of appends) ends. */
export function flightEndOf({ segment, position, bytes, endOffset }: Flight): LogPosition {
  return { segment, position: position + bytes, endOffset }
}
