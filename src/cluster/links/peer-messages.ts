/**
 * The messages between brokers, except those of the consensus groups (`peer-frame`).
 *
 *     HELLO ─► WELCOME ─► PROOF     the broker that opens a connection, and the one that accepts it, prove
 *                                   to each other that they know the cluster's secret
 *     PING ─► PONG, FRAGMENT        flow control (`outbox`). The PONG returns on the connection of the PING
 *     INTRODUCTION                  how a broker registers itself, and whom it knows as voters of the metadata
 *     LEADERS                       the groups that the sender leads
 *     CONFIRM ─► CONFIRMED          whether the sender still leads some groups, so that it may answer reads
 *     REQUEST ─► RESPONSE           a call of a `PeerMethod`
 *     HAND_OVER                     groups that the receiver leads, and who shall lead them
 *     VOTERS_READY                  partitions that the sender leads, and whose voters may change
 *     READERS ─► COMMITTED          groups whose next records consumers await on the sender, a follower; how far
 *                                   the leader has committed them
 *     DAMAGED                       groups whose replicas on the sender have damaged segments
 *     POSITIONS                     how far the sender's log directories are, in case they go back
 *
 * `gossip/gossip-messages` has the frames of gossip.
 */
import {
  arrayOf,
  bool,
  bytes,
  type DecodedOf,
  type Fields,
  int8,
  int16,
  int32,
  int64,
  type Message,
  message,
  records,
  string,
  struct,
  uint16,
  uint32,
  uuid,
} from '../../protocol/schema.ts'
import type { LogIdentity } from '../../storage/journal/journal-entry.ts'

export function definePeerMessage<F extends Fields>(name: string, fields: F): Message<F> {
  return message(name, { versions: [0, 0], flexibleSince: 0, fields })
}

const group = { topicId: uuid, partition: int32, incarnation: int32, term: int32 }

type Group = DecodedOf<typeof TransferLeadership>['groups'][number]

/** Returns the fields that name a group in a message. */
export function groupFields({ topicId, partition, incarnation }: LogIdentity, term: number): Group {
  return { topicId: topicId.toString('base64url'), partition, incarnation, term }
}

/** Returns the group that a message names. */
export function namedGroup({ topicId, partition, incarnation }: Group): LogIdentity {
  return { topicId: Buffer.from(topicId, 'base64url'), partition, incarnation }
}

const voters = { version: int32, members: arrayOf(string), learners: arrayOf(string) }

/** The folders of a broker; see `FolderClaim`. */
const folder = struct({ isNew: bool, clusterUuid: string.nullable() })

const address = { host: string, port: int32 }

/** The fields with which both sides of a handshake describe themselves. */
const greeting = {
  nodeId: int32,
  /** Random id of the process, so that a broker recognizes a connection to itself. */
  processId: uuid,
  nonce: uuid,
  /** See `PeerLevels`. */
  oldestLevel: int16,
  newestLevel: int16,
  clusterLevel: int16,
  folder,
  /** Where the sender accepts connections of other brokers. */
  address: struct(address),
  /** Whether the sender can bind proofs to the TLS session (`peer-proof`). It only explains a refusal. */
  bindsProof: bool,
}

export const Hello = definePeerMessage('Hello', {
  /** Version of the handshake. It must remain the first field. */
  protocolVersion: int16,
  clusterId: string,
  ...greeting,
  /** Whether the broker can prove a secret. With a certificate, it may have none. */
  hasSecret: bool,
  /** Whether the broker takes over the cluster id of the other one; see `ClusterId`. */
  isProvisional: bool,
})

export const Welcome = definePeerMessage('Welcome', {
  /** The reason why the connection is refused, or null. */
  refusal: string.nullable(),
  /** The cluster id on which both brokers agree. If there is none, that of the sender. */
  clusterId: string,
  ...greeting,
  /** Whether the connection is refused because the folders are from different clusters. */
  findsForeign: bool,
  proof: bytes,
})

export const Proof = definePeerMessage('Proof', { proof: bytes })

const positions = {
  /** Random id of the process that has reported the positions. */
  processId: uuid,
  directories: arrayOf({ directoryId: uuid, generation: int64, sequence: int64 }),
}

export const PositionsMessage = definePeerMessage('Positions', positions)

export const Introduction = definePeerMessage('Introduction', {
  /** The name under which the broker votes on the metadata. */
  metadataReplica: string,
  /** The voters on the metadata, as far as the broker knows them; null if the cluster is not founded. */
  metadataVoters: struct(voters).nullable(),
  registration: bytes,
  /** Repeats the greeting. A new broker introduces itself again when it has joined a cluster. */
  clusterId: string,
  folder,
  /** The last `PositionsMessage` that the sender has heard from the receiver. */
  witnessed: arrayOf(positions),
  /** The other nodes that the sender can reach. So a new broker finds the controller through any seed. */
  members: arrayOf({ nodeId: int32, ...address }),
  /** The sender's wall clock, for `RetentionClock`. */
  wallMs: int64,
})

export const LeaderClaims = definePeerMessage('Leaders', {
  /** True if the list is complete. Otherwise it has only what has changed. */
  isComplete: bool,
  /** `inSync` is empty if the sender no longer leads the group. */
  groups: arrayOf({ ...group, inSync: arrayOf(int32) }),
  /** See `ClaimsVersion`. */
  run: uint32,
  number: int64,
})

export const DiskStates = definePeerMessage('Disks', {
  /** All log directories of the sender whose disks are not healthy; see `DiskState`. */
  disks: arrayOf({ directoryId: uuid, hasMetadata: bool, isFull: bool, syncMs: int64 }),
})

export const ConfirmLeadership = definePeerMessage('Confirm', {
  round: int64,
  /** `wantsLease` asks the receiver to promise that it replaces the leader only after some time. */
  groups: arrayOf({ ...group, wantsLease: bool }),
})

export const LeadershipConfirmed = definePeerMessage('Confirmed', {
  round: int64,
  /** Indexes of the groups for which the sender knows a newer term. */
  refused: arrayOf(int32),
})

export const TransferLeadership = definePeerMessage('HandOver', {
  /** Id of the broker that shall lead the groups. */
  successor: int32,
  groups: arrayOf(group),
})

export const VotersReady = definePeerMessage('VotersReady', {
  partitions: arrayOf({
    topicId: uuid,
    partition: int32,
    /** Version of the voters that are ready for the next one. */
    votersVersion: int32,
    /** The goal of the reassignment, as far as the leader knows. */
    wanted: arrayOf(int32),
    /** Ids of the brokers whose replicas have caught up. */
    caughtUp: arrayOf(int32),
    /** Whether the leader has yet to verify or repair its log, before a voter may leave. */
    isUnverified: bool,
    /** Ids of the brokers whose replicas may be rebuilt, because the other voters have all that they have. */
    dispensable: arrayOf(int32),
  }),
})

export const FollowerReaders = definePeerMessage('Readers', { groups: arrayOf(group) })

export const CommittedEnds = definePeerMessage('Committed', {
  groups: arrayOf({ ...group, committedEnd: int64 }),
})

/** The list is always complete. In this message, the term has no meaning. */
export const DamagedReplicas = definePeerMessage('Damaged', { groups: arrayOf(group) })

export const CallRequest = definePeerMessage('CallRequest', {
  id: int32,
  /** See `PeerMethod`. */
  featureId: uint16,
  methodId: uint32,
  partition: struct({ topicId: uuid, index: int32 }).nullable(),
  /** On the wire, this type equals `bytes`. But the codec does not copy it; see `encodeInPool`. */
  body: records,
  /** The receiver's clock, and the time in milliseconds from which on it refuses the request. */
  clockId: int32,
  deadline: int64,
})

export const CallStatus = {
  /** The body is the output. */
  OK: 0,
  /** The request has missed its deadline, and was not served. */
  EXPIRED: 1,
  /** These two have an error code, and the body is its message. */
  NOT_APPLIED: 2,
  FAILED: 3,
  /** The body is JSON for `PeerMethod.errors`. */
  FEATURE_ERROR: 4,
} as const

export const CallResponse = definePeerMessage('CallResponse', {
  id: int32,
  status: int8,
  errorCode: int16,
  /** End of the metadata log after the request. A caller of the controller replays it up to here. */
  metadataEnd: int64,
  body: records,
  /** The sender's monotonic clock, and what it shows in milliseconds. */
  clockId: int32,
  time: int64,
  /** The part of the round trip that the handler has taken. */
  servingMs: uint32,
})
