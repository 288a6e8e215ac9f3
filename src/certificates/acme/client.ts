/**
 * Speaks ACME (RFC 8555) with one authority, and asks it when to renew (ARI, RFC 9773). It keeps nothing but
 * the directory and a nonce, so another process can continue with the same account and the URL of an order.
 *
 * One request is under way at a time. Each one has a deadline, and each response a largest size.
 */

import { createPrivateKey, createPublicKey } from 'node:crypto'
import { calculateJwkThumbprint, FlattenedSign, type JWK } from 'jose'
import { backoffMs } from '../../base/backoff.ts'
import { type Clock, interruptiblePause } from '../../base/clock.ts'
import type { HttpClient } from '../../base/http/http-client.ts'
import type { IncomingResponse } from '../../base/http/http-round-trip.ts'
import { canonicalIp } from '../../base/ip-address.ts'
import { TlsError } from '../../base/tls.ts'

/** A problem document (RFC 8555, section 6.7). */
export interface AcmeProblem {
  readonly type?: string
  readonly detail?: string
  readonly identifier?: { readonly value: string }
  readonly subproblems?: readonly AcmeProblem[]
}

export interface AcmeOrderResource {
  readonly status: 'pending' | 'ready' | 'processing' | 'valid' | 'invalid'
  readonly authorizations: readonly string[]
  readonly finalize: string
  readonly certificate?: string
  readonly error?: AcmeProblem
}

export interface AcmeAuthorization {
  readonly status: string
  readonly identifier: { readonly value: string }
  readonly wildcard?: boolean
  readonly challenges: readonly {
    readonly type: string
    readonly url: string
    readonly token: string
    readonly status: string
    readonly error?: AcmeProblem
  }[]
}

/** The times in milliseconds between which the authority wants a certificate to be renewed. */
export interface RenewalWindow {
  readonly start: number
  readonly end: number
}

export interface AcmeAccount {
  /** The private key in the PEM format. */
  readonly key: string
  readonly url?: string | undefined
}

/** The credentials that tie a new account to a customer of the authority (RFC 8555, section 7.3.4). */
export interface ExternalAccount {
  readonly keyId: string
  readonly hmacKey: Buffer
}

/** Thrown if the authority answers with an error. */
export class AcmeError extends Error {
  override name = 'AcmeError'
  readonly status: number
  readonly problem: AcmeProblem
  /** The last part of the problem's type, such as `rateLimited`. */
  readonly kind: string
  readonly retryAfterMs: number | undefined

  constructor(status: number, problem: AcmeProblem, retryAfterMs?: number) {
    super(`the CA responded with ${status}: ${describeProblem(problem)}`)
    this.status = status
    this.problem = problem
    this.kind = kindOf(problem)
    this.retryAfterMs = retryAfterMs
  }

  /** Whether the same request would fail again later. */
  get isFinal(): boolean {
    return this.status < 500 && this.status !== 429 && this.kind !== '' && this.kind !== 'badNonce'
  }
}

interface Directory {
  readonly newNonce: string
  readonly newAccount: string
  readonly newOrder: string
  readonly renewalInfo?: string
}

const REQUEST_MS = 30_000
const NONCE_TRIES = 20
const POLL_BACKOFF = { minMs: 250, maxMs: 10_000 }
const POLL_TIMEOUT_MS = 300_000
const DETAIL_LENGTH_MAX = 500

export class AcmeClient {
  readonly #http: HttpClient
  readonly #clock: Clock
  readonly #directoryUrl: string
  #directory: Promise<Directory> | undefined
  #nonce: string | undefined
  readonly #pauseEnds = new Set<() => void>()

  /** The client owns `http`, and closes it. */
  constructor(http: HttpClient, clock: Clock, directoryUrl: string) {
    this.#http = http
    this.#clock = clock
    this.#directoryUrl = directoryUrl
  }

  /** Creates the account of a key, or finds it. Returns its URL. */
  async register(key: string, email: string | null, external: ExternalAccount | null): Promise<string> {
    const url = (await this.#readDirectory()).newAccount
    const binding =
      external &&
      new FlattenedSign(Buffer.from(JSON.stringify(publicKeyOf(key))))
        .setProtectedHeader({ alg: 'HS256', kid: external.keyId, url })
        .sign(external.hmacKey)
    const account = {
      termsOfServiceAgreed: true,
      contact: email ? [`mailto:${email}`] : undefined,
      externalAccountBinding: (await binding) ?? undefined,
    }
    return locationOf(await this.post({ key }, url, account), url)
  }

  /** Creates an order, and returns its URL. `replaces` is the id of the certificate that it renews. */
  async order(
    account: AcmeAccount,
    names: readonly string[],
    wishes: { readonly profile?: string | undefined; readonly replaces?: string | undefined },
  ): Promise<string> {
    const { newOrder, renewalInfo } = await this.#readDirectory()
    const identifiers = names.map(value => ({ type: canonicalIp(value) ? 'ip' : 'dns', value }))
    const replaces = renewalInfo && wishes.replaces
    try {
      return locationOf(await this.post(account, newOrder, { identifiers, ...wishes, replaces }), newOrder)
    } catch (error) {
      // An order that was lost in a crash may have replaced the certificate already.
      if (!replaces || !(error instanceof AcmeError) || !error.isFinal) throw error
      return this.order(account, names, { profile: wishes.profile })
    }
  }

  /** Reads an order or an authorization, again and again while its status is one of `busy`. */
  async read<T extends AcmeOrderResource | AcmeAuthorization>(
    account: AcmeAccount,
    url: string,
    ...busy: string[]
  ): Promise<T> {
    const resource = await this.poll<T>(account, url, ({ status }) => busy.includes(status))
    if (busy.includes(resource.status)) throw new Error(`${url} is still ${resource.status}`)
    return resource
  }

  /** Like `read`, but returns the last state if the time is up. */
  async poll<T>(account: AcmeAccount, url: string, isBusy: (resource: T) => boolean): Promise<T> {
    const deadline = this.#clock.mono() + POLL_TIMEOUT_MS
    for (let retries = 0; ; retries++) {
      const response = await this.post(account, url)
      const resource = jsonOf<T>(response)
      const leftMs = Math.floor(deadline - this.#clock.mono())
      if (!isBusy(resource) || leftMs <= 0) return resource
      const pauseMs = backoffMs(retries, POLL_BACKOFF)
      const waitMs = Math.min(leftMs, Math.max(pauseMs, this.#retryAfterOf(response) ?? 0))
      await interruptiblePause(this.#clock, waitMs, 'acme-poll', this.#pauseEnds)
    }
  }

  /** Asks when to renew a certificate. Returns undefined if the authority has no ARI. */
  async renewalInfo(id: string): Promise<{ window: RenewalWindow; retryAfterMs?: number } | undefined> {
    const { renewalInfo } = await this.#readDirectory()
    if (!renewalInfo) return undefined
    const response = await this.#send('GET', `${renewalInfo.replace(/\/$/, '')}/${id}`)
    const { start, end } = Object(jsonOf<{ suggestedWindow: unknown }>(response).suggestedWindow)
    const window = { start: Date.parse(start), end: Date.parse(end) }
    if (!(window.start < window.end)) throw new Error(`the window from ${start} to ${end} is not valid`)
    const retryAfterMs = this.#retryAfterOf(response)
    return retryAfterMs === undefined ? { window } : { window, retryAfterMs }
  }

  /** Sends a signed request. One without a payload only reads (POST-as-GET). */
  async post({ key, url: kid }: AcmeAccount, url: string, payload?: object): Promise<IncomingResponse> {
    for (let tries = 1; ; tries++) {
      if (this.#nonce === undefined) await this.#send('GET', (await this.#readDirectory()).newNonce)
      const nonce = this.#nonce
      this.#nonce = undefined
      const signed = await new FlattenedSign(Buffer.from(payload ? JSON.stringify(payload) : ''))
        .setProtectedHeader({ alg: 'ES256', nonce, url, ...(kid ? { kid } : { jwk: publicKeyOf(key) }) })
        .sign(createPrivateKey(key))
      try {
        return await this.#send('POST', url, JSON.stringify(signed))
      } catch (error) {
        if (!(error instanceof AcmeError && error.kind === 'badNonce' && tries < NONCE_TRIES)) throw error
      }
    }
  }

  /** Lets the call that is under way fail. */
  close(): void {
    this.#http.close()
    for (const end of this.#pauseEnds) end()
  }

  #readDirectory(): Promise<Directory> {
    this.#directory ??= this.#send('GET', this.#directoryUrl).then(response => {
      const directory = jsonOf<Directory>(response)
      if (!directory.newOrder) throw new Error(`${this.#directoryUrl} is not an ACME directory URL`)
      return directory
    })
    return this.#directory
  }

  async #send(method: string, url: string, body = ''): Promise<IncomingResponse> {
    const headers: [string, string][] = [['user-agent', 'loggerhead']]
    if (body) headers.push(['content-type', 'application/jose+json'])
    const request = { method, url: new URL(url), headers, body: Buffer.from(body) }
    const response = await this.#http.send(request, REQUEST_MS).catch((error: Error) => {
      const isUnknown = error instanceof TlsError && error.problem === 'unknown-authority'
      const advice = isUnknown ? ': set loggerhead.acme.ca.file to its root certificate' : ''
      throw new Error(`cannot reach ${request.url.origin}: ${error.message}${advice}`, { cause: error })
    })
    this.#nonce = response.headers.get('replay-nonce') ?? this.#nonce
    if (response.status < 300) return response
    const isProblem = response.headers.get('content-type')?.includes('json')
    const isMissing = url === this.#directoryUrl && response.status < 500
    const detail = `no ACME response at ${url}${isMissing ? ': check loggerhead.acme.directory.url' : ''}`
    const problem = isProblem ? jsonOf<AcmeProblem>(response) : { detail }
    throw new AcmeError(response.status, problem, this.#retryAfterOf(response))
  }

  /** Returns the header `Retry-After`, which has seconds or a date, in milliseconds. */
  #retryAfterOf({ headers }: IncomingResponse): number | undefined {
    const text = headers.get('retry-after') ?? ''
    const waitMs = /^\d+$/.test(text) ? Number(text) * 1_000 : Date.parse(text) - this.#clock.wall()
    return waitMs >= 0 ? waitMs : undefined
  }
}

/** Returns the answer to the challenge with this token (RFC 8555, section 8.1). */
export async function keyAuthorizationOf({ key }: AcmeAccount, token: string): Promise<string> {
  return `${token}.${await calculateJwkThumbprint(publicKeyOf(key))}`
}

export function describeProblem(problem: AcmeProblem): string {
  const detail = String(problem.detail ?? 'no reason given').slice(0, DETAIL_LENGTH_MAX)
  return kindOf(problem) ? `${detail} (${kindOf(problem)})` : detail
}

function kindOf({ type }: AcmeProblem): string {
  return /\w{0,64}$/.exec(String(type ?? ''))![0]
}

function publicKeyOf(key: string): JWK {
  return createPublicKey(key).export({ format: 'jwk' }) as JWK
}

function locationOf({ headers }: IncomingResponse, base: string): string {
  const location = headers.get('location')
  if (location === undefined) throw new Error("the CA's response has no Location header")
  // The authority compares the URL of an account as a text, so an absolute one must stay as it is.
  return URL.canParse(location) ? location : new URL(location, base).href
}

function jsonOf<T>({ body }: IncomingResponse): T {
  try {
    return Object(JSON.parse(String(body)))
  } catch {
    throw new Error(`the CA's response is not JSON: ${JSON.stringify(body.toString('utf8', 0, 80))}`)
  }
}
