/**
 * Makes room on a full port, so that a new client such as a health check always gets in. Refusing it instead
 * would let idle browsers or slow clients keep everybody else out.
 *
 * The victim is the oldest connection that is not being answered: its client only has to connect again. If
 * there is none, it is the oldest of all. The newest connections are safe, because their requests may still
 * be on the way.
 */
import type { Socket } from 'node:net'

const SAFE_SHARE = 0.1

export class Evictions {
  readonly #connectionsMax: number
  /** The connections in the order of their arrival. The function tells whether one is being answered. */
  readonly #connections = new Map<Socket, () => boolean>()

  constructor(connectionsMax: number) {
    this.#connectionsMax = connectionsMax
  }

  /** Notes a new connection, and closes another one if the port is full. */
  add(socket: Socket, isBusy: () => boolean): void {
    if (this.#connections.size >= this.#connectionsMax) this.evict()
    this.#connections.set(socket, isBusy)
    socket.once('close', () => this.#connections.delete(socket))
  }

  evict(): void {
    const all = [...this.#connections]
    const candidates = all.slice(0, Math.ceil(all.length * (1 - SAFE_SHARE)))
    const [victim] = candidates.find(([, isBusy]) => !isBusy()) ?? all[0] ?? []
    if (victim) this.#connections.delete(victim.destroy())
  }
}
