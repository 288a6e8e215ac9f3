/**
 * The messages of SWIM (Das, Gupta and Motivala 2002), and the reports that ride on them.
 *
 *     prober ── ping ──────────────────────────► target      an ack takes the same way back
 *     prober ── ping request ─► helper ── ping ─► target
 *     prober ◄─ nack ────────── helper                       the helper works, but has no ack either
 *
 * A message of the type `gossip` has only reports, and gets no answer.
 */

export const SWIM_STATUSES = ['alive', 'suspect', 'dead', 'left'] as const
export type SwimStatus = (typeof SWIM_STATUSES)[number]

/** How busy a broker is, according to itself. */
export interface BrokerLoad {
  /** The free space and the size of the disk of its fullest log directory. Both are 0 if it has none. */
  readonly freeBytes: number
  readonly totalBytes: number
  /** Bytes of records that clients write to it and read from it. */
  readonly bytesPerSecond: number
  /** The share of the time in which its event loop runs code, from 0 to 1. */
  readonly busyShare: number
}

/** The state of a member, as far as the sender knows it. */
export interface SwimReport {
  readonly nodeId: number
  /** Only the member itself raises this number. A report with a higher one replaces all earlier reports. */
  readonly incarnation: number
  readonly status: SwimStatus
  /** The member that has last found it suspect or dead, or `NO_NODE`. */
  readonly accuser: number
  /** Null until the member has measured it. `sample` counts its measurements. */
  readonly load: (BrokerLoad & { readonly sample: number }) | null
}

export const NO_NODE = -1

export const SWIM_MESSAGE_TYPES = ['gossip', 'ping', 'ping request', 'ack', 'nack'] as const

/** Names one probe. All its messages repeat this, so a helper can pass on an ack without any state. */
export interface ProbeId {
  readonly prober: number
  readonly target: number
  readonly sequence: number
}

export interface SwimMessage {
  readonly type: (typeof SWIM_MESSAGE_TYPES)[number]
  /** Has no meaning in a message of the type `gossip`. */
  readonly probe: ProbeId
  readonly reports: readonly SwimReport[]
}

/** Returns whether a member has neither died nor left. */
export function isPresent({ status }: SwimReport): boolean {
  return status === 'alive' || status === 'suspect'
}
