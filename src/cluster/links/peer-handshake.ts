/**
 * The accepting side of the handshake between two brokers. Both prove that they know the cluster's secret
 * before any other frame counts. With TLS, their certificates can take the place of the secret. `peer-link`
 * has the side that dials.
 */
import { isLoopbackIp } from '../../base/ip-address.ts'
import type { Logger } from '../../base/logger.ts'
import type { Address, Connection } from '../../base/network.ts'
import type { Random } from '../../base/random.ts'
import { decodeFrom } from '../../protocol/codec.ts'
import type { DecodedOf } from '../../protocol/schema.ts'
import { newUuid } from '../../protocol/uuid.ts'
import { FeatureLevel } from '../metadata/feature-level.ts'
import type { PeerClaim } from './peer-admission.ts'
import { encodeMessage, type Frame, FrameKind, openFrame } from './peer-frame.ts'
import { admitsUnlisted, findLevelFault, type PeerLevels } from './peer-levels.ts'
import { type OwnIdentity, PROTOCOL_VERSION } from './peer-link.ts'
import { Hello, Proof, Welcome } from './peer-messages.ts'
import { isSameProof, proofOf } from './peer-proof.ts'
import { bindingFor, needsProof, UNBOUND_PROOF } from './peer-tls.ts'
import { answerStrayClient, STRAY_CLIENT_TEXT } from './stray-client.ts'

/** Number of requests of a Kafka client that are answered on one connection. */
const STRAY_REQUESTS_MAX = 4

export interface HandshakeOptions {
  own: OwnIdentity
  servers: readonly { readonly nodeId: number | null }[]
  random: Random
  logger: Logger
}

/** The handshake on one connection. */
export class Handshake {
  readonly #options: HandshakeOptions
  readonly #connection: Connection
  /** Returns the id of the process that has answered at the address of a broker. */
  readonly #processAt: (nodeId: number) => string | undefined
  #expected: { claim: PeerClaim; proof: Buffer } | undefined
  /** Whether the other broker is refused already. Its proof only shows that it is worth a report. */
  #isForeign = false
  #strayRequests = 0
  /** Where the other broker accepts connections, if it has said so. */
  address: Address | null = null

  constructor(
    options: HandshakeOptions,
    connection: Connection,
    processAt: (nodeId: number) => string | undefined,
  ) {
    this.#options = options
    this.#connection = connection
    this.#processAt = processAt
  }

  /** Takes in the next frame. Returns the id of the other broker when it has proved the secret. */
  take(bytes: Buffer): number | undefined {
    const answer = this.#expected ? undefined : answerStrayClient(bytes)
    if (answer) return void this.#turnAway(answer)
    const frame = openFrame(bytes)
    if (!this.#expected) {
      if (frame.kind !== FrameKind.HELLO) throw new Error('the connection does not begin with a greeting')
      this.#greet(frame)
      return undefined
    }
    if (frame.kind !== FrameKind.PROOF) throw new Error('the proof of the secret is missing')
    const { proof } = decodeFrom(frame.reader, Proof, 0)
    if (this.#needsProof && !isSameProof(proof, this.#expected.proof))
      throw new Error('the proof of the secret is wrong')
    const { claim } = this.#expected
    if (this.#isForeign) {
      this.#options.own.admission.noteForeign(claim)
      return void this.#connection.destroy()
    }
    // This broker may have joined a cluster since the greeting.
    const refusal = this.#options.own.admission.note(claim)
    if (refusal !== null) throw new Error(refusal)
    // Only now, or a stranger could choose the address that this broker tells the others.
    this.#options.own.address.host ||= this.#connection.local.host
    return claim.nodeId
  }

  #turnAway(answer: Buffer[]): void {
    if (++this.#strayRequests > STRAY_REQUESTS_MAX) throw new Error(STRAY_CLIENT_TEXT)
    const { host } = this.#connection.remote
    const text = `a client of Kafka at ${host} is refused: ${STRAY_CLIENT_TEXT}`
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

  #greet(frame: Frame): void {
    const { own, random, logger } = this.#options
    const hello = decodeFrom(frame.reader, Hello, 0)
    const binding = bindingFor(own, this.#connection.channelBinding?.(), hello)
    const isUnbound = binding && !hello.bindsProof && this.#needsProof
    const refusal = this.#refusalOf(hello) ?? (isUnbound ? UNBOUND_PROOF : null)
    this.address = hello.address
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
      ...this.#levelsFor(hello),
      ...folders,
      address,
      refusal,
      clusterId,
      nonce,
      proof,
    }
    this.#connection.send(encodeMessage(FrameKind.WELCOME, Welcome, { ...welcome, bindsProof: !!binding }))
    const expected = proofOf(own.secret, { ...text, role: 'dialer' })
    if (refusal !== null) {
      this.#isForeign = folders.findsForeign && !isUnbound && this.#distrustOf(hello) === null
      if (this.#isForeign) this.#expected = { claim: hello, proof: expected }
      else this.#connection.end()
      if (hello.processId === own.processId) return
      const fields = { event: 'peer-refused', peer: hello.nodeId, reason: refusal }
      logger.limited(`peer ${hello.nodeId}`, fields, `node ${hello.nodeId} is refused: ${refusal}`)
      return
    }
    this.#expected = { claim: { ...hello, clusterId }, proof: expected }
  }

  /**
   * Returns the levels to tell another broker. An earlier build stops when it hears of a level that it does
   * not support, and cannot see that the level is that of a foreign folder. So this broker tells it the level
   * only after another broker has confirmed the folder.
   */
  #levelsFor({ folder }: PeerClaim): PeerLevels {
    const { levels, admission } = this.#options.own
    return folder || admission.hasMembers ? levels() : { ...levels(), clusterLevel: 0 }
  }

  #refusalOf(hello: DecodedOf<typeof Hello>): string | null {
    const { own, servers } = this.#options
    if (hello.processId === own.processId) return 'a broker needs no connection to itself'
    if (hello.protocolVersion !== PROTOCOL_VERSION)
      return `its version of Loggerhead is too ${hello.protocolVersion < PROTOCOL_VERSION ? 'old' : 'new'}: start the same version on both brokers`
    const misfit = own.admission.refusalOf(hello) ?? findLevelFault(hello, own.levels())
    if (misfit !== null) return misfit
    const known = this.#processAt(hello.nodeId) ?? hello.processId
    if (hello.nodeId === own.nodeId || known !== hello.processId)
      return `two brokers have the node.id ${hello.nodeId}`
    const isUnlisted = servers.every(({ nodeId }) => nodeId !== null && nodeId !== hello.nodeId)
    if (isUnlisted && !(hello.address && admitsUnlisted(own.levels())))
      return `node ${hello.nodeId} is not in controller.quorum.voters, and others can join only from feature level ${FeatureLevel.OBSERVERS} on: run loggerhead cluster upgrade`
    return this.#distrustOf(hello)
  }

  /** Returns why no proof could show that the other side is a broker, or null if one can. */
  #distrustOf(hello: DecodedOf<typeof Hello>): string | null {
    const { own } = this.#options
    const { host } = this.#connection.remote
    const subject = this.#connection.certificateSubject
    if (own.secret === null && subject !== undefined && !this.#isTrusted)
      return `its certificate (${subject}) could be that of a client: add its user to super.users, or set loggerhead.cluster.secret on all nodes`
    if (own.secret === null && !this.#isTrusted && !isLoopbackIp(host))
      return 'brokers on other machines need the same loggerhead.cluster.secret on all nodes'
    if (!hello.hasSecret && this.#needsProof)
      return 'it has a certificate, but no loggerhead.cluster.secret: set the same one on all nodes, or on none'
    return null
  }
}
