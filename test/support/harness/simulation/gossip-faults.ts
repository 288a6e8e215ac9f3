/**
 * Drops or falsifies the gossip that simulated brokers receive. Gossip is only advice, so a cluster must keep
 * all its guarantees meanwhile.
 */
import type { Random } from '../../../../src/base/random.ts'
import type { Cluster } from '../../../../src/cluster/cluster.ts'
import { ClaimsDigest, encodeGossip, RelayedClaims } from '../../../../src/cluster/gossip/gossip-messages.ts'
import { SWIM_MESSAGE_TYPES, SWIM_STATUSES } from '../../../../src/cluster/gossip/swim-message.ts'
import { claimFields } from '../../../../src/cluster/links/leader-table.ts'
import {
  encodePeerMessage,
  FrameKind,
  openFrame,
  SIZE_BYTES,
} from '../../../../src/cluster/links/peer-frame.ts'

export const GOSSIP_FAULTS = ['dropped', 'falsified'] as const
export type GossipFault = (typeof GOSSIP_FAULTS)[number]

const KINDS: readonly FrameKind[] = [FrameKind.GOSSIP, FrameKind.CLAIMS_DIGEST, FrameKind.RELAYED_CLAIMS]

/** Spoils each frame of gossip that a broker receives, as long as it runs. */
export function spoilGossip(cluster: Cluster, fault: GossipFault, random: Random): void {
  const { gossip } = cluster.quorum!
  const receive = gossip.receive.bind(gossip)
  gossip.receive = (sender, { kind }) => {
    if (!KINDS.includes(kind)) return false
    // A lie in place of each answer would cause the next answer, without end.
    if (fault === 'falsified' && random.below(2) === 0) receive(sender, frameOf(lieTo(cluster, random)))
    return true
  }
}

/** Returns a frame as its receiver gets it. */
export function frameOf(parts: readonly Buffer[]) {
  return openFrame(Buffer.concat(parts).subarray(SIZE_BYTES))
}

/** Returns any status of any broker, or any broker as the leader of everything. */
function lieTo({ metadata, quorum }: Cluster, random: Random): Buffer[] {
  const anyOf = <T>(choices: readonly T[]) => choices[random.below(choices.length)]!
  const ids = [...metadata.brokers.keys()]
  const version = { nodeId: anyOf(ids), run: random.u32(), number: random.u32() }
  const kind = anyOf(KINDS)
  if (kind === FrameKind.CLAIMS_DIGEST)
    return encodePeerMessage(kind, ClaimsDigest, {
      brokers: [{ ...version, isWanted: random.below(2) === 0 }],
    })
  if (kind === FrameKind.RELAYED_CLAIMS) {
    const claims = ids.flatMap(id => quorum!.replicas.leaders.ledBy(id))
    const groups = claims.map(claim => claimFields({ ...claim, term: claim.term + 1, inSync: [anyOf(ids)] }))
    return encodePeerMessage(kind, RelayedClaims, { ...version, groups })
  }
  const incarnation = 2 ** 48 + random.below(100)
  return encodeGossip({
    type: anyOf(SWIM_MESSAGE_TYPES),
    probe: { prober: anyOf(ids), target: anyOf(ids), sequence: random.u32() },
    reports: ids.map(nodeId => ({
      nodeId,
      incarnation,
      status: anyOf(SWIM_STATUSES),
      accuser: anyOf(ids),
      load: null,
    })),
  })
}
