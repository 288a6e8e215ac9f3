/**
 * Limits the requests that one connection of NBD or NFS has under way. Each takes a few kilobytes beside its
 * payload, so the windows shrink while the whole port is busy. Further requests wait in the socket.
 *
 * Invariant: a connection waits only for its own requests, so one that stalls stops no other.
 */

const PORT_REQUESTS_MAX = 2_048
const WINDOW_MIN = 2

/** The number of requests that all connections of a port have under way. */
export interface PortLoad {
  requests: number
}

/** Only the loop that reads the connection may wait here. */
export class RequestWindow {
  readonly #port: PortLoad
  readonly #requestsMax: number
  #requests = 0
  #wake = () => {}

  constructor(port: PortLoad, requestsMax: number) {
    this.#port = port
    this.#requestsMax = requestsMax
  }

  /** Returns a promise unless another request may begin now. */
  whenOpen(): Promise<void> | undefined {
    const size = this.#port.requests < PORT_REQUESTS_MAX ? this.#requestsMax : WINDOW_MIN
    return this.#requests < size ? undefined : this.#nextEnd().then(() => this.whenOpen())
  }

  async whenEmpty(): Promise<void> {
    while (this.#requests > 0) await this.#nextEnd()
  }

  begin(): void {
    this.#requests++
    this.#port.requests++
  }

  end(): void {
    this.#requests--
    this.#port.requests--
    this.#wake()
  }

  #nextEnd(): Promise<void> {
    return new Promise(resolve => (this.#wake = resolve))
  }
}
