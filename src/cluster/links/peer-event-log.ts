/**
 * Writes the log lines about other brokers: one when a broker is lost, and one when it is back.
 *
 * While a cluster starts, its brokers cannot reach each other for a moment. A broker that was never connected
 * is therefore reported only after some seconds, unless it has answered and refuses this one.
 */
import type { Clock } from '../../base/clock.ts'
import type { Logger } from '../../base/logger.ts'
import type { Address } from '../../base/network.ts'

/** Time for which a broker may be silent after the start before the log says so. */
export const START_PATIENCE_MS = 5_000

const SEED_REMEDY = 'A seed must be the controller listener of a running node in a cluster'

/** The state of a broker according to the log. */
interface Told {
  /** Since when the broker has not been connected. */
  readonly since: number
  isLost: boolean
  /** The last reason in the log why the broker cannot be reached. */
  reason?: string
}

export class PeerEventLog {
  readonly #clock: Clock
  readonly #logger: Logger
  readonly #told = new Map<string, Told>()
  #isSilent = false

  constructor(clock: Clock, logger: Logger) {
    this.#clock = clock
    this.#logger = logger
  }

  /** Writes no more lines. Called before this broker stops, because the others may stop as well. */
  end(): void {
    this.#isSilent = true
  }

  /** Called when a broker is connected that was not. */
  connected(nodeId: number, address: Address): void {
    const told = this.#told.get(keyOf(address))
    this.#told.delete(keyOf(address))
    const fields = { event: 'peer-connected', peer: nodeId }
    if (told?.isLost) this.#logger.info(fields, `node ${nodeId} is back`)
    else if (told?.reason) this.#logger.info(fields, `node ${nodeId} is connected`)
    else this.#logger.debug(fields, `node ${nodeId} is connected`)
  }

  /** Called when a broker that was connected is lost. */
  lost(nodeId: number, address: Address, reason: string): void {
    this.#toldOf(address).isLost = true
    if (this.#isSilent) return
    this.#logger.warn({ event: 'peer-lost', peer: nodeId, reason }, `lost node ${nodeId}: ${reason}`)
  }

  /**
   * Called after each failed attempt to connect to a broker. `isRefusal` tells whether a broker has answered
   * there. The id is null if it is not known yet.
   */
  unreachable(nodeId: number | null, address: Address, reason: string, isRefusal: boolean): void {
    const told = this.#toldOf(address)
    const isPatient = told.isLost || this.#clock.mono() - told.since < START_PATIENCE_MS
    if (this.#isSilent || told.reason === reason || (isPatient && !isRefusal)) return
    told.reason = reason
    const { host, port } = address
    const name = nodeId === null ? `${host}:${port}` : `node ${nodeId} (${host}:${port})`
    const fields = { event: 'peer-unreachable', peer: nodeId, host, port, reason }
    const remedy = nodeId === null && !isRefusal ? `. ${SEED_REMEDY}` : ''
    this.#logger.warn(fields, `${name} cannot be reached: ${reason}${remedy}`)
  }

  #toldOf(address: Address): Told {
    return this.#told.getOrInsertComputed(keyOf(address), () => ({
      since: this.#clock.mono(),
      isLost: false,
    }))
  }
}

function keyOf({ host, port }: Address): string {
  return `${host}:${port}`
}
