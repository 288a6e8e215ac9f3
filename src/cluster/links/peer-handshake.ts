/**
 * The accepting side of the handshake between two brokers. Both prove that they know the cluster's secret
 * before any other frame counts. With TLS, their certificates can take the place of the secret. `peer-link`
 * has the side that dials.
 */
import { isLoopbackIp } from '../../base/ip-address.ts'
import type { Logger } from '../../base/logger.ts'
import type { Connection } from '../../base/network.ts'
import type { Random } from '../../base/random.ts'
import { decodeFrom } from '../../protocol/codec.ts'
import type { DecodedOf } from '../../protocol/schema.ts'
import { newUuid } from '../../protocol/uuid.ts'
import { answerMisdirectedClient, MISDIRECTED_CLIENT_TEXT } from './misdirected-client.ts'
import { encodePeerMessage, FrameKind, openFrame, type PeerFrame } from './peer-frame.ts'
import { validatePeerLevels } from './peer-levels.ts'
import { type OwnIdentity, PROTOCOL_VERSION } from './peer-link.ts'
import { Hello, Proof, Welcome } from './peer-messages.ts'
import { isSameProof, proofOf } from './peer-proof.ts'
import { bindingFor, needsProof, UNBOUND_PROOF } from './peer-tls.ts'

/** Number of requests of a Kafka client that are answered on one connection. */
const STRAY_REQUESTS_MAX = 4

type DecodedHello = DecodedOf<typeof Hello>

export interface PeerHandshakeOptions {
  own: OwnIdentity
  random: Random
  logger: Logger
}

/** The handshake on one connection. */
export class PeerHandshake {
  readonly #options: PeerHandshakeOptions
  readonly #connection: Connection
  /** Returns the id of the process that has answered at the address of a broker. */
  readonly #processAt: (nodeId: number) => string | undefined
  #expected: { claim: DecodedHello; proof: Buffer } | undefined
  /** Whether the other broker is refused already. Its proof only shows that it is worth a report. */
  #isForeign = false
  #misdirectedRequests = 0

  constructor(
    options: PeerHandshakeOptions,
    connection: Connection,
    processAt: (nodeId: number) => string | undefined,
  ) {
    this.#options = options
    this.#connection = connection
    this.#processAt = processAt
  }

  /** Takes in the next frame. Returns the greeting of the other broker when it has proved the secret. */
  take(bytes: Buffer): DecodedHello | undefined {
    const answer = this.#expected ? undefined : answerMisdirectedClient(bytes)
    if (answer) return void this.#turnAway(answer)
    const frame = openFrame(bytes)
    if (!this.#expected) {
      if (frame.kind !== FrameKind.HELLO) throw new Error('the connection did not start with a handshake')
      this.#greet(frame)
      return undefined
    }
    if (frame.kind !== FrameKind.PROOF) throw new Error('the proof of the cluster secret is missing')
    const { proof } = decodeFrom(frame.reader, Proof, 0)
    if (this.#needsProof && !isSameProof(proof, this.#expected.proof))
      throw new Error('the proof of the cluster secret is wrong')
    const { claim } = this.#expected
    if (this.#isForeign) {
      this.#options.own.admission.recordForeign(claim)
      return void this.#connection.destroy()
    }
    // This broker may have joined a cluster since the greeting.
    const refusal = this.#options.own.admission.record(claim)
    if (refusal !== null) throw new Error(refusal)
    // Only now, or a stranger could choose the address that this broker tells the others.
    this.#options.own.address.host ||= this.#connection.local.host
    return claim
  }

  #turnAway(answer: Buffer[]): void {
    if (++this.#misdirectedRequests > STRAY_REQUESTS_MAX) throw new Error(MISDIRECTED_CLIENT_TEXT)
    const { host } = this.#connection.remote
    const text = `rejected a Kafka client at ${host}: ${MISDIRECTED_CLIENT_TEXT}`
    this.#options.logger.limited(`peer from ${host}`, { event: 'peer-refused', host }, text)
    this.#connection.send(answer)
  }

  /** Whether the other side has a broker's certificate. The listener refuses other authorities. */
  get #isTrusted(): boolean {
    const subject = this.#connection.certificateSubject
    return subject !== undefined && this.#options.own.tls?.isBroker?.(subject) !== false
  }

  get #needsProof(): boolean {
    return needsProof(this.#options.own, this.#isTrusted)
  }

  #greet(frame: PeerFrame): void {
    const { own, random, logger } = this.#options
    requireOwnProtocol(frame)
    const hello = decodeFrom(frame.reader, Hello, 0)
    const binding = bindingFor(own.tls, this.#connection.channelBinding?.())
    const isUnbound = binding && !hello.bindsProof && this.#needsProof
    const refusal = this.#refusalOf(hello) ?? (isUnbound ? UNBOUND_PROOF : null)
    const clusterId = own.clusterId.agreeWith(hello) ?? own.clusterId.value
    const nonce = newUuid(random)
    const text = {
      clusterId,
      binding,
      dialer: { nodeId: hello.nodeId, nonce: hello.nonce },
      acceptor: { nodeId: own.nodeId, nonce },
    }
    const proof = proofOf(own.secret, { ...text, role: 'acceptor' })
    const folders = { folder: own.admission.claim, findsForeign: own.admission.isForeign(hello) }
    const address = { ...own.address, host: own.address.host || this.#connection.local.host }
    const welcome = {
      ...own,
      ...own.levels(),
      ...folders,
      address,
      refusal,
      clusterId,
      nonce,
      proof,
    }
    this.#connection.send(
      encodePeerMessage(FrameKind.WELCOME, Welcome, { ...welcome, bindsProof: !!binding }),
    )
    const expected = proofOf(own.secret, { ...text, role: 'dialer' })
    if (refusal !== null) {
      this.#isForeign = folders.findsForeign && !isUnbound && this.#distrustOf(hello) === null
      if (this.#isForeign) this.#expected = { claim: hello, proof: expected }
      else this.#connection.end()
      if (hello.processId === own.processId) return
      const fields = { event: 'peer-refused', peer: hello.nodeId, reason: refusal }
      logger.limited(`peer ${hello.nodeId}`, fields, `rejected node ${hello.nodeId}: ${refusal}`)
      return
    }
    this.#expected = { claim: { ...hello, clusterId }, proof: expected }
  }

  #refusalOf(hello: DecodedHello): string | null {
    const { own } = this.#options
    if (hello.processId === own.processId) return 'a broker does not connect to itself'
    const misfit = own.admission.refusalOf(hello) ?? validatePeerLevels(hello, own.levels())
    if (misfit !== null) return misfit
    const known = this.#processAt(hello.nodeId) ?? hello.processId
    if (hello.nodeId === own.nodeId || known !== hello.processId)
      return `two brokers have the same node.id ${hello.nodeId}`
    return this.#distrustOf(hello)
  }

  /** Returns why no proof could show that the other side is a broker, or null if one can. */
  #distrustOf(hello: DecodedHello): string | null {
    const { own } = this.#options
    const { host } = this.#connection.remote
    const subject = this.#connection.certificateSubject
    if (own.secret === null && subject !== undefined && !this.#isTrusted)
      return `its certificate (${subject}) could belong to a client: add its user to super.users, or set loggerhead.cluster.secret on all nodes`
    if (own.secret === null && !this.#isTrusted && !isLoopbackIp(host))
      return 'brokers on different machines require the same loggerhead.cluster.secret on all nodes'
    if (!hello.hasSecret && this.#needsProof)
      return 'it has a certificate, but no loggerhead.cluster.secret: set the same secret on all nodes, or on none'
    return null
  }
}

/** Throws unless a greeting has this build's version, without which its other fields cannot be decoded. */
function requireOwnProtocol({ reader }: PeerFrame): void {
  const version = reader.buffer.readInt16BE(reader.position)
  if (version === PROTOCOL_VERSION) return
  const age = version < PROTOCOL_VERSION ? 'old' : 'new'
  throw new Error(`its version of Loggerhead is too ${age}: run the same version on both brokers`)
}
