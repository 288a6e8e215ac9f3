/**
 * The frames of gossip.
 *
 *     GOSSIP                            a message of SWIM (`swim-message`)
 *     CLAIMS_DIGEST ─► RELAYED_CLAIMS   how far the sender knows each broker's claims; the claims of a broker
 *                                       that the sender of the digest cannot reach (`leader-hints`)
 */
import { decodeFrom } from '../../protocol/codec.ts'
import { arrayOf, bool, float64, int8, int32, int64, struct, uint32 } from '../../protocol/schema.ts'
import { encodePeerMessage, FrameKind, type PeerFrame } from '../links/peer-frame.ts'
import { definePeerMessage, LeaderClaims } from '../links/peer-messages.ts'
import { SWIM_MESSAGE_TYPES, SWIM_STATUSES, type SwimMessage } from './swim-message.ts'

const Gossip = definePeerMessage('Gossip', {
  /** An index of `SWIM_MESSAGE_TYPES`. */
  type: int8,
  probe: struct({ prober: int32, target: int32, sequence: uint32 }),
  reports: arrayOf({
    nodeId: int32,
    incarnation: int64,
    /** An index of `SWIM_STATUSES`. */
    status: int8,
    accuser: int32,
    load: struct({
      sample: int64,
      freeBytes: int64,
      totalBytes: int64,
      bytesPerSecond: int64,
      busyShare: float64,
    }).nullable(),
  }),
  /** The sender's wall clock, for `RetentionClock`; −1 if the message has none. */
  wallMs: int64,
})

/** `run` and `number` are those of the last LEADERS that a broker has sent. */
const version = { nodeId: int32, run: uint32, number: int64 }

export const ClaimsDigest = definePeerMessage('ClaimsDigest', {
  /** `isWanted` asks for the claims of this broker, if the receiver has newer ones. */
  brokers: arrayOf({ ...version, isWanted: bool }),
})

/** The list is always complete. */
export const RelayedClaims = definePeerMessage('RelayedClaims', {
  ...version,
  groups: LeaderClaims.fields.groups,
})

export function encodeGossip({ type, probe, reports }: SwimMessage, wallMs = -1): Buffer[] {
  return encodePeerMessage(FrameKind.GOSSIP, Gossip, {
    type: SWIM_MESSAGE_TYPES.indexOf(type),
    probe,
    wallMs,
    reports: reports.map(report => ({ ...report, status: SWIM_STATUSES.indexOf(report.status) })),
  })
}

/** Throws if the frame has an unknown type or status. */
export function decodeGossip({ reader }: PeerFrame): SwimMessage & { wallMs: number } {
  const { type, probe, reports, wallMs } = decodeFrom(reader, Gossip, 0)
  const nameOf = <T>(names: readonly T[], index: number) =>
    names[index] ?? reader.fail('gossip', 'unknown kind', 0)
  return {
    type: nameOf(SWIM_MESSAGE_TYPES, type),
    probe,
    wallMs,
    reports: reports.map(report => ({ ...report, status: nameOf(SWIM_STATUSES, report.status) })),
  }
}
