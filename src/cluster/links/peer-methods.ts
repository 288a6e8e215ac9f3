/**
 * The table of all calls between brokers. It is the only place that says how a method is recognised on the
 * wire. To add one, see docs/internals/peer-calls.md.
 *
 * A new method has a number, and travels in the frames CALL_REQUEST and CALL_RESPONSE. The other methods
 * have their own frames and prefixes.
 *
 * Invariants:
 * - A row never changes once it is released, and its number is never used again.
 * - The body of a method without a prefix never begins with the prefix of another one in the same frames.
 *   These bodies are requests of Kafka, which begin with the number of their API, and none is negative.
 */
import { FrameKind } from './peer-frame.ts'

/** The kinds of the frames that carry the requests and responses of some methods. */
export interface Channel {
  readonly request: FrameKind
  readonly response: FrameKind
}

const CONTROLLER: Channel = { request: FrameKind.REQUEST, response: FrameKind.RESPONSE }
const STORE: Channel = { request: FrameKind.STORE_REQUEST, response: FrameKind.STORE_RESPONSE }
const BROKER: Channel = { request: FrameKind.BROKER_REQUEST, response: FrameKind.BROKER_RESPONSE }
const PATCH: Channel = { request: FrameKind.PATCH_REQUEST, response: FrameKind.PATCH_RESPONSE }
const COPY: Channel = { request: FrameKind.COPY_REQUEST, response: FrameKind.COPY_RESPONSE }
const NUMBERED: Channel = { request: FrameKind.CALL_REQUEST, response: FrameKind.CALL_RESPONSE }

export const CHANNELS: readonly Channel[] = [CONTROLLER, STORE, BROKER, PATCH, COPY, NUMBERED]

/** A row of the table. `ForClient` says whether a call carries the client on whose behalf it is made. */
export interface PeerMethod<ForClient extends boolean = boolean> {
  readonly forClient: ForClient
  readonly channel: Channel
  /** Its number in the channel; 0 for the methods from before there were numbers. */
  readonly number: number
  /** The bytes before its body, which tell it from the other methods without a number in its channel. */
  readonly prefix?: Buffer
  /** Whether a response says how far the metadata was, which `Peers.callController` needs. */
  readonly hasMetadataEnd: boolean
}

export const PeerMethod = {
  /** A chunk of a connection between a service's client and a broker, in either direction; see `tunnels`. */
  SERVE_CLIENT: forClient(numbered(1)),
  /** A request for the leader of a partition of an internal topic. */
  CALL_LEADER: numbered(2),
  /** A request of etcd's tools to change the members, for the controller; see `member-changes`. */
  CHANGE_MEMBER: numbered(3),
  /** A request for the leader of a region of the key-value store. */
  CALL_REGION: numbered(4),
  /** Asks the controller to add a region, or to give one other replicas. */
  PLACE_REGION: numbered(5),
  /** Tells the leader of a partition that a share group's state has changed; see `state-notices`. */
  VERIFY_QUEUE: numbered(6),
  /** A request for the leader of a topic that a service shares with other writers; see `shared-log`. */
  CALL_SHARED_LOG: numbered(7),
  /** Asks a broker for one of the views that the console shows; see `introspection`. */
  ASK_VIEW: numbered(8),
  /** A request of a service to the same service on another broker; see `ServiceHost.callBroker`. */
  CALL_SERVICE: numbered(9),
  /** New tier records and gaps, for the controller; see `tier-records`. */
  PROPOSE_TIERS: numbered(10),
  /** A command or a query for the leader of a blob log; see `blob-log/calls`. */
  CALL_BLOB_LOG: numbered(11),
  /** An operator's request to renew or to rotate, for the controller; see `certificate-renewer`. */
  CHANGE_CERTIFICATES: numbered(12),
  /** A broker's public key for login tokens, or a logout, for the controller; see `login-recorder`. */
  RECORD_LOGIN: numbered(13),
  /** Asks how far a broker has replayed the metadata; see `Peers.replayedEndOf`. */
  DESCRIBE_REPLAY: numbered(14),

  /** A client's request of Kafka's protocol, which only the controller serves. */
  FORWARD: forClient(legacy(CONTROLLER, { hasMetadataEnd: true })),
  /** A change of the users and roles of the key-value store, for the controller. */
  CHANGE_KV_ACCESS: legacy(CONTROLLER, {
    prefix: Buffer.of(0xff, 0xff),
    hasMetadataEnd: true,
  }),
  /** A command or a question for the leader of the key-value store. */
  CALL_KV_LEADER: legacy(STORE),
  /** A broker's own request of Kafka's protocol, such as the markers of a transaction. */
  SERVE_BROKER: legacy(BROKER, { hasMetadataEnd: true }),
  /** Asks coordinators whether they know some open transactions; see `hanging-transactions`. */
  FIND_TRANSACTIONS: legacy(BROKER, { prefix: Buffer.of(0xff, 0xfe) }),
  /** Pauses or resumes the appends of a leader, for a backup; see `append-pauses`. */
  PAUSE_APPENDS: legacy(BROKER, { prefix: Buffer.of(0xff, 0xf0) }),
  /** Asks for the batches that a damaged segment lacks; see `patch-peers`. */
  FETCH_PATCH: legacy(PATCH),
  /** Asks how much a broker has of a partition that shall be recovered; see `best-copy`. */
  DESCRIBE_COPY: legacy(COPY),
} as const

/** Returns the row of a method. `number` is the next one that no row has ever had. */
function numbered(number: number): PeerMethod<false> {
  return { forClient: false, channel: NUMBERED, number, hasMetadataEnd: true }
}

/** Lets the calls of a method carry a client. */
function forClient(method: PeerMethod<false>): PeerMethod<true> {
  return { ...method, forClient: true }
}

function legacy(
  channel: Channel,
  wire: Partial<Pick<PeerMethod, 'prefix' | 'hasMetadataEnd'>> = {},
): PeerMethod<false> {
  return { forClient: false, channel, number: 0, hasMetadataEnd: false, ...wire }
}

const METHODS: readonly PeerMethod[] = Object.values(PeerMethod)

/** Returns the method of a request that has arrived, or undefined if this build does not know it. */
export function findMethod(channel: Channel, number: number, frame: Buffer): PeerMethod | undefined {
  let withoutPrefix: PeerMethod | undefined
  for (const method of METHODS) {
    if (method.channel !== channel || method.number !== number) continue
    if (!method.prefix) withoutPrefix = method
    else if (method.prefix.equals(frame.subarray(0, method.prefix.length))) return method
  }
  return withoutPrefix
}

/** Returns the name of a method, for the text of an error. */
export function nameOf(method: PeerMethod): string {
  return Object.keys(PeerMethod)[METHODS.indexOf(method)] ?? `method ${method.number}`
}
