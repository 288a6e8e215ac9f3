/**
 * Finds out when a listener has accepted the connections that wait now. Node does not tell their number, and
 * a few eager clients keep the backlog from ever being empty. So a connection of our own joins the queue.
 *
 * Invariant: such a marker is never served, and none is sent unless the event loop keeps accepting.
 */
import { connect, type Socket } from 'node:net'
import type { Address } from '../network.ts'
import type { HeartbeatQueue } from '../scheduling/scheduler.ts'
import { plainHost } from './node-address.ts'
import { nodeClock } from './node-clock.ts'

/** A listener on `::` takes IPv4 too, and a container may lack `::1`. */
const WILDCARDS = ['0.0.0.0', '::']
/** A firewall may drop a marker. */
const MARKER_MS_MAX = 30_000

export class BacklogProbe implements HeartbeatQueue {
  readonly #target: Address
  readonly #markers = new Set<Socket>()
  /** Whether a client was accepted since the last marker was sent. */
  #hasAccepted = false

  constructor({ host, port }: Address) {
    this.#target = { host: WILDCARDS.includes(host) ? '127.0.0.1' : host, port }
  }

  afterWaiters(): Promise<void> | undefined {
    const isInUse = this.#hasAccepted || this.#markers.size > 0
    if (!isInUse || !nodeClock.scheduler.accepts.isAccepting) return undefined
    this.#hasAccepted = false
    const marker = connect(this.#target).unref()
    marker.on('error', () => {}).setTimeout(MARKER_MS_MAX, () => marker.destroy())
    marker.resume().once('close', () => this.#markers.delete(marker))
    this.#markers.add(marker)
    return new Promise(resolve => marker.once('close', () => resolve()))
  }

  /** Notes an accepted socket. Returns whether it is a marker, which the caller must close. */
  record(accepted: Socket): boolean {
    const { remotePort, remoteAddress = '' } = accepted
    const isMarker = this.#markers
      .values()
      .some(marker => marker.localPort === remotePort && marker.localAddress === plainHost(remoteAddress))
    this.#hasAccepted ||= !isMarker
    return isMarker
  }
}
