/**
 * Decides where the requests of a port wait for the event loop, with any version of HTTP.
 *
 * Invariant: a request is urgent only until its body turns out to be large. Otherwise a few large ones would
 * keep the others of their kind waiting.
 */
import type { Clock } from '../clock.ts'
import { SchedulingGroup } from '../scheduling/scheduling-group.ts'
import type { ServeOptions } from './http.ts'

export const URGENT_BYTES_MAX = 128

export class HttpLanes {
  /** The starts of ordinary requests. */
  readonly starts: SchedulingGroup
  /** Their bodies and responses, which do not wait behind new requests. */
  readonly transfers: SchedulingGroup
  readonly urgent: SchedulingGroup
  readonly #isUrgent: ServeOptions['isUrgent']

  constructor(clock: Clock, isUrgent: ServeOptions['isUrgent']) {
    this.starts = new SchedulingGroup(clock, 'background')
    this.transfers = new SchedulingGroup(clock, 'background')
    this.urgent = new SchedulingGroup(clock, 'foreground')
    this.#isUrgent = isUrgent
  }

  laneOf(url: string, contentLength = 0): RequestLane {
    return new RequestLane(this, contentLength <= URGENT_BYTES_MAX && this.#isUrgent?.(url) === true)
  }
}

/** The scheduling groups of one request. */
export class RequestLane {
  readonly #lanes: HttpLanes
  #isUrgent: boolean

  constructor(lanes: HttpLanes, isUrgent: boolean) {
    this.#lanes = lanes
    this.#isUrgent = isUrgent
  }

  get isUrgent(): boolean {
    return this.#isUrgent
  }

  get start(): SchedulingGroup {
    return this.#isUrgent ? this.#lanes.urgent : this.#lanes.starts
  }

  get transfer(): SchedulingGroup {
    return this.#isUrgent ? this.#lanes.urgent : this.#lanes.transfers
  }

  /** Notes the size of the body. Returns a promise if the request loses its priority, and has to wait. */
  recordBody(bytes: number): Promise<void> | undefined {
    if (!this.#isUrgent || bytes <= URGENT_BYTES_MAX) return undefined
    this.#isUrgent = false
    return this.start.wait()
  }
}
