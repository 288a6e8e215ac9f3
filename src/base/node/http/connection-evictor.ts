/**
 * Makes room on a full port, so that a new client such as a health check always gets in. Refusing it instead
 * would let idle browsers or slow clients keep everybody else out.
 *
 * The victim is the oldest connection of the first kind that exists:
 *
 *     idle        its client only has to connect again
 *     busy        its client loses a response, such as a stream
 *     preferred   its last request was one for which the port exists, such as that of a scraper
 *
 * The newest connections are safe, because their requests may still be on the way.
 */
import type { Socket } from 'node:net'
import type { LastRequest } from './http1-server.ts'

const SAFE_SHARE = 0.1

export class ConnectionEvictor {
  readonly #connectionsMax: number
  readonly #prefers: (url: string) => boolean
  /** The connections in the order of their arrival. */
  readonly #connections = new Map<Socket, () => LastRequest | undefined>()

  constructor(connectionsMax: number, prefers: (url: string) => boolean) {
    this.#connectionsMax = connectionsMax
    this.#prefers = prefers
  }

  /** Notes a new connection, and closes another one if the port is full. */
  add(socket: Socket, lastRequest: () => LastRequest | undefined): void {
    if (this.#connections.size >= this.#connectionsMax) this.evict()
    this.#connections.set(socket, lastRequest)
    socket.once('close', () => this.#connections.delete(socket))
  }

  evict(): void {
    const older = [...this.#connections].slice(0, Math.ceil(this.#connections.size * (1 - SAFE_SHARE)))
    const all = older.map(([socket, lastRequest]) => ({ socket, last: lastRequest() }))
    const ordinary = all.filter(({ last }) => !last || !this.#prefers(last.url))
    const victim = ordinary.find(({ last }) => !last?.response) ?? ordinary[0] ?? all[0]
    if (victim) this.#connections.delete(victim.socket.destroy())
  }
}
