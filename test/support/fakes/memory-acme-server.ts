/**
 * A strict ACME server (RFC 8555, with ARI) for a network in memory. It verifies each signature and nonce,
 * validates names with HTTP-01, signs the key of the signing request, and has Let's Encrypt's rate limits.
 *
 * It shares only the reader and the writer of certificates with the client that it tests.
 */
import {
  createPrivateKey,
  createPublicKey,
  hash,
  type KeyObject,
  sign,
  verify,
  type webcrypto,
} from 'node:crypto'
import { makeCertificate } from '../../../src/base/certificates/certificate.ts'
import { CertificateAuthority } from '../../../src/base/certificates/certificate-authority.ts'
import { type DerValue, partsOf, readDer } from '../../../src/base/certificates/der-reader.ts'
import { type Clock, pause } from '../../../src/base/clock.ts'
import type { Network } from '../../../src/base/network.ts'
import type { Random } from '../../../src/base/random.ts'
import type { World } from '../../../src/base/world.ts'
import { PortClient } from '../clients/port-client.ts'
import { MemorySink, type ReceivedRequest, type SinkAction } from './memory-sink.ts'

export const HOUR_MS = 3_600_000
export const DAY_MS = 24 * HOUR_MS
export const ACME_HOST = 'acme.example.test'
const ORIGIN = `https://${ACME_HOST}`
export const DIRECTORY = `${ORIGIN}/directory`

/** Each limit allows `count` at once, and as many again within `ms`. */
const LIMITS = {
  orders: { count: 300, ms: 3 * HOUR_MS },
  'failed validations': { count: 5, ms: HOUR_MS },
  certificates: { count: 50, ms: 7 * DAY_MS },
  duplicates: { count: 5, ms: 7 * DAY_MS },
}
type Limit = keyof typeof LIMITS

export interface SignedCertificate {
  /** The id for ARI. */
  readonly id: string
  readonly chain: string
  readonly names: readonly string[]
  readonly publicKey: string
  readonly begin: number
  readonly end: number
}

interface Authorization {
  readonly account: string
  readonly name: string
  readonly token: string
  readonly end: number
  status: 'pending' | 'processing' | 'valid' | 'invalid'
}

interface Order {
  readonly account: string
  readonly names: readonly string[]
  readonly authorizations: readonly number[]
  readonly replaces: string | undefined
  readonly end: number
  certificate?: SignedCertificate
  /** The time of the monotonic clock at which the certificate can be fetched. */
  doneAt?: number
}

type Answer = Extract<SinkAction, object>
type Payload = { identifiers?: { value: string }[]; replaces?: string; csr?: string }

/** Returns a problem document as a response. */
export function problemOf(status: number, kind: string, headers = {}, more = {}): Answer {
  const body = JSON.stringify({ type: `urn:ietf:params:acme:error:${kind}`, detail: 'refused', ...more })
  return { status, headers: { 'content-type': 'application/problem+json', ...headers }, body }
}

export class MemoryAcmeServer {
  lifetimeMs = 90 * DAY_MS
  /** Time for which a validation counts for later orders. */
  reuseMs = 7 * HOUR_MS
  /** Returns the window of ARI. Without this function, the directory has no ARI. */
  windowOf: ((certificate: SignedCertificate) => { start: number; end: number }) | undefined
  /** Stands between the client and the server. `step` is the first part of the path. */
  intercept = (_step: string, serve: () => Answer): SinkAction => serve()
  readonly accounts = new Map<string, webcrypto.JsonWebKey>()
  readonly orders: Order[] = []
  readonly certificates: SignedCertificate[] = []
  /** The name of each failed validation. */
  readonly failedValidations: string[] = []
  /** The limits that have refused a request, and the rules of the protocol that a request has broken. */
  readonly offences: string[] = []
  readonly root: CertificateAuthority
  readonly #clock: Clock
  readonly #random: Random
  readonly #network: Network
  readonly #nonces = new Set<string>()
  readonly #authorizations: Authorization[] = []
  /** The time at which each limit allows its whole count again. */
  readonly #refilledAt = new Map<string, number>()

  private constructor({ clock, random, network }: World) {
    this.#clock = clock
    this.#random = random
    this.#network = network
    this.root = CertificateAuthority.create('ACME', clock.wall(), random)
  }

  /** `world` is that of the host `ACME_HOST`. */
  static async listen(world: World): Promise<MemoryAcmeServer> {
    const server = new MemoryAcmeServer(world)
    const versions = { oldest: 'TLSv1.2', newest: 'TLSv1.3' } as const
    const context = { ...server.root.issue([ACME_HOST], 3_650, world.clock.wall()), versions }
    const tls = { context: () => context, clientCertificates: 'none', handshakeMs: 10_000 } as const
    const listen: Network['listen'] = (address, accept) =>
      world.network.listen(address, accept, undefined, tls)
    const respond = (request: ReceivedRequest) => {
      const [, step = '', id = ''] = request.path.split('/')
      return server.intercept(step, () => server.#respond(step, id, request))
    }
    await MemorySink.listen({ listen } as Network, world.clock, respond, { host: ACME_HOST, port: 443 })
    return server
  }

  #respond(step: string, id: string, request: ReceivedRequest): Answer {
    let answer: Answer
    try {
      answer = request.body.length > 0 ? this.#post(step, Number(id), request) : this.#get(step, id)
    } catch (error) {
      if (error instanceof Error) this.offences.push(`${request.path}: ${error.message}`)
      answer = error instanceof Error ? problemOf(400, 'malformed') : (error as Answer)
    }
    const nonce = this.#random.bytes(12).toString('base64url')
    this.#nonces.add(nonce)
    return { ...answer, headers: { ...answer.headers, 'replay-nonce': nonce } }
  }

  #get(step: string, id: string): Answer {
    if (step === 'nonce') return { status: 200 }
    if (step === 'directory')
      return jsonOf(200, {
        newNonce: `${ORIGIN}/nonce`,
        newAccount: `${ORIGIN}/new-account`,
        newOrder: `${ORIGIN}/new-order`,
        renewalInfo: this.windowOf && `${ORIGIN}/renewal-info`,
      })
    const certificate = this.certificates.find(one => one.id === id)
    demand(step === 'renewal-info' && certificate, 'there is nothing to get')
    const { start, end } = this.windowOf!(certificate)
    const suggestedWindow = { start: new Date(start), end: new Date(end) }
    return jsonOf(200, { suggestedWindow }, { 'retry-after': '21600' })
  }

  #post(step: string, id: number, request: ReceivedRequest): Answer {
    const { account, key, payload } = this.#verify(step, request)
    if (step === 'new-account') {
      const status = this.accounts.has(account) ? 200 : 201
      this.accounts.set(account, key)
      return jsonOf(status, { status: 'valid' }, { location: account })
    }
    if (step === 'new-order') return this.#createOrder(account, payload!)
    const isOfOrder = step !== 'authorization' && step !== 'challenge'
    demand(
      (isOfOrder ? this.orders : this.#authorizations)[id]?.account === account,
      'it has another account',
    )
    demand((step === 'challenge' || step === 'finalize') === (payload !== undefined), 'the payload is wrong')
    if (step === 'challenge') void this.#validate(this.#authorizations[id]!)
    if (step === 'finalize') this.#finalize(this.orders[id]!, Buffer.from(payload!.csr!, 'base64url'))
    if (step === 'certificate') return { status: 200, body: this.orders[id]!.certificate!.chain }
    return jsonOf(200, isOfOrder ? this.#describeOrder(id) : this.#describeAuthorization(id))
  }

  #verify(step: string, { path, headers, body }: ReceivedRequest) {
    demand(headers['content-type'] === 'application/jose+json', 'the content type is wrong')
    const signed = JSON.parse(String(body))
    const decode = (text: string) => JSON.parse(String(Buffer.from(text, 'base64url')))
    const { alg, nonce, url, jwk, kid } = decode(signed.protected)
    demand(alg === 'ES256' && url === ORIGIN + path, 'the header is wrong')
    demand(step === 'new-account' ? !kid && !jwk.d : !jwk, 'the key is named in the wrong way')
    const key: webcrypto.JsonWebKey | undefined = jwk ?? this.accounts.get(kid)
    if (!key) throw problemOf(400, 'accountDoesNotExist')
    const input = Buffer.from(`${signed.protected}.${signed.payload}`)
    const verifier = { key, format: 'jwk', dsaEncoding: 'ieee-p1363' } as const
    demand(verify('sha256', input, verifier, Buffer.from(signed.signature, 'base64url')), 'it is not signed')
    if (!this.#nonces.delete(nonce)) throw problemOf(400, 'badNonce')
    const thumbprint = hash('sha256', JSON.stringify(key, ['crv', 'kty', 'x', 'y']), 'base64url')
    const payload: Payload | undefined = signed.payload === '' ? undefined : decode(signed.payload)
    return { account: `${ORIGIN}/account/${thumbprint}`, key, payload }
  }

  #createOrder(account: string, { identifiers, replaces }: Payload): Answer {
    const names = identifiers!.map(({ value }) => value).toSorted()
    const now = this.#clock.wall()
    demand(names.length > 0, 'the order has no names')
    demand(!replaces || this.certificates.some(({ id }) => id === replaces), 'it replaces nothing')
    if (replaces && this.orders.some(one => one.replaces === replaces && this.#statusOf(one) !== 'invalid'))
      throw problemOf(409, 'alreadyReplaced')
    for (const name of names) this.#require('failed validations', name)
    this.#require('orders', '')
    this.#require('certificates', '')
    if (!replaces) this.#require('duplicates', String(names))
    this.#spend('orders', '')
    const end = now + 7 * DAY_MS
    const isReusable = (one: Authorization) =>
      one.account === account && one.status === 'valid' && end - one.end < this.reuseMs
    const authorizations = names.map(name => {
      const known = this.#authorizations.findLastIndex(one => one.name === name && isReusable(one))
      const token = this.#random.bytes(16).toString('base64url')
      return known >= 0
        ? known
        : this.#authorizations.push({ account, name, token, end, status: 'pending' }) - 1
    })
    const id = this.orders.push({ account, names, authorizations, replaces, end }) - 1
    return jsonOf(201, this.#describeOrder(id), { location: `${ORIGIN}/order/${id}` })
  }

  async #validate(authorization: Authorization): Promise<void> {
    const { account, name, token, status } = authorization
    if (status !== 'pending') return
    authorization.status = 'processing'
    const client = new PortClient(this.#network, { host: name, port: 80 })
    const asked = client.fetch(`GET /.well-known/acme-challenge/${token}`).catch(() => undefined)
    const answer = await Promise.race([asked, pause(this.#clock, 10_000)])
    void client.close()
    const isValid = answer?.status === 200 && String(answer.body) === `${token}.${account.split('/').at(-1)}`
    authorization.status = isValid ? 'valid' : 'invalid'
    if (isValid) return
    this.failedValidations.push(name)
    this.#spend('failed validations', name)
  }

  #finalize(order: Order, signingRequest: Buffer): void {
    if (this.#statusOf(order) !== 'ready') throw problemOf(403, 'orderNotReady')
    const [body, , signature] = partsOf(readDer(signingRequest)) as [DerValue, DerValue, DerValue]
    const [, , { encoded: publicKey }, attributes] = partsOf(body) as [never, never, DerValue, DerValue]
    const key = createPublicKey({ key: publicKey, format: 'der', type: 'spki' })
    demand(verify('sha256', body.encoded, key, signature.content.subarray(1)), 'the request is not signed')
    // Five last parts lead from the attributes to the value of the only extension.
    const extension = [1, 2, 3, 4, 5].reduce(value => partsOf(value).at(-1)!, attributes)
    const names = partsOf(readDer(extension.content)).map(({ content }) => String(content))
    demand(String(names.toSorted()) === String(order.names), 'the request has other names')
    const text = publicKey.toString('base64')
    demand(!this.certificates.some(one => one.publicKey === text), 'the key has been used before')
    this.#spend('certificates', '')
    if (!order.replaces) this.#spend('duplicates', String(order.names))
    order.certificate = this.sign(key, order.names)
    order.doneAt = this.#clock.mono() + 400
    this.certificates.push(order.certificate)
  }

  /** Returns a certificate for a key. Half of the serial numbers need a leading zero in DER. */
  sign(key: KeyObject, names: readonly string[]): SignedCertificate {
    const keyIdOf = (one: KeyObject) => hash('sha256', spkiOf(one), 'buffer').subarray(0, 20)
    const { certificate: root, key: rootKey } = this.root
    const issuer = { name: root.subject.slice('CN='.length), keyId: keyIdOf(root.publicKey) }
    const subject = { name: 'subscriber', keyId: keyIdOf(key), publicKey: spkiOf(key) }
    const isHigh = this.certificates.length % 2 === 0
    const serial = Buffer.concat([Buffer.from(isHigh ? [0, 0x87] : [0x47]), this.#random.bytes(8)])
    const begin = this.#clock.wall() - HOUR_MS
    const term = { begin, end: begin + this.lifetimeMs }
    const signer = (bytes: Buffer) => sign('sha256', bytes, createPrivateKey(rootKey))
    const chain = makeCertificate({ subject, issuer, hosts: names, serial, ...term }, signer) + root
    const id = `${issuer.keyId.toString('base64url')}.${serial.toString('base64url')}`
    return { id, chain, names, publicKey: subject.publicKey.toString('base64'), ...term }
  }

  #statusOf({ certificate, doneAt, end, authorizations }: Order): string {
    if (certificate) return this.#clock.mono() < doneAt! ? 'processing' : 'valid'
    const states = authorizations.map(id => this.#authorizations[id]!.status)
    if (this.#clock.wall() > end || states.includes('invalid')) return 'invalid'
    return states.every(status => status === 'valid') ? 'ready' : 'pending'
  }

  #describeOrder(id: number): object {
    const order = this.orders[id]!
    const status = this.#statusOf(order)
    return {
      status,
      authorizations: order.authorizations.map(one => `${ORIGIN}/authorization/${one}`),
      finalize: `${ORIGIN}/finalize/${id}`,
      certificate: status === 'valid' ? `${ORIGIN}/certificate/${id}` : undefined,
    }
  }

  #describeAuthorization(id: number): object {
    const { name, token, status, end } = this.#authorizations[id]!
    const problem = { type: 'urn:ietf:params:acme:error:connection', detail: `${name} does not answer` }
    const error = status === 'invalid' ? problem : undefined
    return {
      status: this.#clock.wall() > end ? 'expired' : status.replace('processing', 'pending'),
      identifier: { type: 'dns', value: name },
      challenges: [{ type: 'http-01', url: `${ORIGIN}/challenge/${id}`, token, status, error }],
    }
  }

  #require(limit: Limit, subject: string): void {
    const { count, ms } = LIMITS[limit]
    const waitMs = (this.#refilledAt.get(limit + subject) ?? 0) - this.#clock.wall() - ms + ms / count
    if (waitMs <= 0) return
    this.offences.push(`too many ${limit} ${subject}`.trim())
    throw problemOf(429, 'rateLimited', { 'retry-after': String(Math.ceil(waitMs / 1_000)) })
  }

  #spend(limit: Limit, subject: string): void {
    const from = Math.max(this.#refilledAt.get(limit + subject) ?? 0, this.#clock.wall())
    this.#refilledAt.set(limit + subject, from + LIMITS[limit].ms / LIMITS[limit].count)
  }
}

function demand(isMet: unknown, offence: string): asserts isMet {
  if (!isMet) throw new Error(offence)
}

function spkiOf(key: KeyObject): Buffer {
  return key.export({ type: 'spki', format: 'der' })
}

function jsonOf(status: number, value: object, headers = {}): Answer {
  return { status, headers: { 'content-type': 'application/json', ...headers }, body: JSON.stringify(value) }
}
