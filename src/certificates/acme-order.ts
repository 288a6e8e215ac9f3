/**
 * One attempt of the controller to get the cluster's certificate by ACME. It commits before each step that
 * the authority remembers, so a successor continues the same order:
 *
 *     commit                              then
 *     the attempt, and the new key        open the account, whose key is committed too; newOrder
 *     the order's URL                     read the authorizations
 *     the challenges                      let the authority validate, finalize, download and check
 *     the certificate
 *
 * A crash between `newOrder` and the next commit loses an order, which has cost no certificate yet.
 */
import { newPrivateKey, signingRequestFor } from '../base/certificates/certificate-authority.ts'
import type { DnsRecord, DnsRecords } from '../base/certificates/dns-records.ts'
import type { Clock } from '../base/clock.ts'
import { canonicalIp } from '../base/ip-address.ts'
import type { Logger } from '../base/logger.ts'
import type { Random } from '../base/random.ts'
import { KafkaError } from '../protocol/errors.ts'
import { hash } from '../security/hashes.ts'
import { PassphraseError } from '../security/sealed-key.ts'
import type { SettingsReader } from '../settings/broker-settings.ts'
import {
  type AcmeAccount,
  type AcmeAuthorization,
  type AcmeClient,
  AcmeError,
  type AcmeOrderResource,
  type AcmeProblem,
  describeProblem,
  keyAuthorizationOf,
} from './acme/client.ts'
import { renewalIdOf, validateChain, validityOf } from './acme/issued.ts'
import {
  afterFailure,
  afterIssue,
  type DesiredCertificate,
  mayContinue,
  nextAttempt,
} from './acme/schedule.ts'
import type { AcmeRecord, CertificateRecords, ChallengeRecord, OrderRecord } from './certificate-records.ts'

export interface AcmeOrderOptions {
  readonly config: SettingsReader
  readonly records: CertificateRecords
  readonly client: AcmeClient
  /** Undefined unless the challenge is DNS-01. */
  readonly dns: DnsRecords | undefined
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
  readonly wish: DesiredCertificate
  /** Aborted when the broker stops. */
  readonly signal: AbortSignal
}

type Refusals = Record<string, string>

/** Thrown if an order cannot lead to a certificate any more. */
class InvalidOrderError extends Error {
  override name = 'InvalidOrderError'
  readonly refused: Refusals

  constructor(refused: Refusals, reason = Object.entries(refused).map(pair => pair.join(': '))[0]) {
    super(reason)
    this.refused = refused
  }
}

const RECORD = 'acme'
/** Number of failed attempts in a row after which the account is registered again. */
const TRUSTING_ATTEMPTS = 3
/** A token is in Base64 for URLs. It becomes a part of a path, so no other character may pass. */
const TOKEN = /^[\w-]{1,256}$/

export class AcmeOrder {
  readonly #options: AcmeOrderOptions
  #record: AcmeRecord | undefined

  constructor(options: AcmeOrderOptions) {
    this.#options = options
    this.#record = options.records.read(RECORD)
  }

  get #order(): OrderRecord {
    return this.#record!.order!
  }

  /**
   * Continues the committed order, or else orders these names. A failure of the order is committed. Rejects
   * if this broker cannot commit or cannot unseal.
   */
  async run(names: readonly string[]): Promise<void> {
    await this.#begin(names)
    try {
      const account = await this.#openAccount()
      if (this.#order.url === undefined) await this.#create(account)
      await this.#accept(await this.#complete(account))
    } catch (error) {
      if (error instanceof KafkaError || error instanceof PassphraseError) throw error
      if (!this.#options.signal.aborted) await this.#fail(error as Error)
    }
  }

  async #begin(names: readonly string[]): Promise<void> {
    const { config, records, clock, random, wish } = this.#options
    const record = this.#record ?? { refused: {}, failures: 0 }
    const { order, attempt } = record
    if (isOrderInProgress(record, wish)) return
    const now = clock.wall()
    const isKept =
      order?.url && attempt?.settingsHash === wish.settingsHash && mayContinue(record, order.createdAt, now)
    if (order && !isKept) await this.#removeDnsRecords()
    const next = isKept
      ? order
      : {
          names,
          issuer: wish.issuer,
          key: await records.sealer.seal(RECORD, newPrivateKey(random)),
          createdAt: now,
          challenges: [],
        }
    await this.#commit({
      ...record,
      refused: Object.fromEntries(Object.entries(record.refused).filter(([one]) => wish.names.includes(one))),
      attempt: nextAttempt(record, wish, now, config.value('loggerhead.acme.retry.ms')),
      order: { ...next, isRunning: true },
    })
  }

  /** Registers the account if necessary. Its key is committed first, because a binding may work only once. */
  async #openAccount(): Promise<AcmeAccount> {
    const { config, records, client, random } = this.#options
    const name = this.#accountName
    const stored =
      records.read(name) ??
      (await records.replace(name, undefined, {
        key: await records.sealer.seal(name, newPrivateKey(random)),
      }))
    const key = await records.sealer.unseal(name, stored.key)
    const known = 'url' in stored ? stored.url : undefined
    // Some authorities answer for a forgotten account with any error. A known key only finds its account.
    const isDoubted = !this.#order.url && this.#record!.attempt!.count > TRUSTING_ATTEMPTS
    if (known && !isDoubted) return { key, url: known }
    const keyId = config.value('loggerhead.acme.eab.key.id')
    const hmacKey = Buffer.from(config.value('loggerhead.acme.eab.hmac.key') ?? '', 'base64url')
    const email = config.value('loggerhead.acme.email')
    const url = await client
      .register(key, email, keyId ? { keyId, hmacKey } : null)
      .catch(error => known ?? Promise.reject(error))
    if (url !== known) await records.replace(name, stored, { ...stored, url })
    return { key, url }
  }

  get #accountName(): `acme ${string}` {
    return `acme ${this.#options.config.value('loggerhead.acme.directory.url')}`
  }

  async #create(account: AcmeAccount): Promise<void> {
    const { config, client, logger } = this.#options
    const { names, issuer } = this.#order
    const present = this.#record!.certificate
    const url = await client.order(account, names, {
      profile: config.value('loggerhead.acme.profile') || undefined,
      replaces: present?.issuer === issuer ? renewalIdOf(present.chain) : undefined,
    })
    await this.#commit({ order: { ...this.#order, url } })
    logger.info(
      { event: 'certificate-ordered', names, url },
      `ordering a certificate for ${names.join(', ')}`,
    )
  }

  /** Takes the order from any status to its certificate, and returns the chain. */
  async #complete(account: AcmeAccount): Promise<string> {
    const { records, client } = this.#options
    const { url, names, key } = this.#order
    let order = await client.read<AcmeOrderResource>(account, url!)
    if (order.status === 'pending' || order.status === 'invalid') {
      await this.#authorize(account, order)
      order = await client.read<AcmeOrderResource>(account, url!, 'pending')
    }
    if (order.status === 'ready') {
      const request = signingRequestFor(await records.sealer.unseal(RECORD, key), names)
      await client.post(account, order.finalize, { csr: request.toString('base64url') }).catch(error => {
        // The authority may have got this request before, also from a deposed controller.
        if (error.kind !== 'orderNotReady') throw error
      })
    }
    if (order.status !== 'valid')
      order = await client.read<AcmeOrderResource>(account, url!, 'ready', 'processing')
    if (order.status === 'valid') return String((await client.post(account, order.certificate!)).body)
    const problem = order.error ?? { detail: 'it has expired' }
    throw new InvalidOrderError(
      refusalsIn(problem, names),
      `the order is invalid: ${describeProblem(problem)}`,
    )
  }

  /** Answers the challenges of an order. Throws an `InvalidOrderError` with the names that fail. */
  async #authorize(account: AcmeAccount, order: AcmeOrderResource): Promise<void> {
    const { config, client } = this.#options
    const type = config.value('loggerhead.acme.challenge')
    const refused: Refusals = {}
    const pending = []
    for (const url of order.authorizations.slice(0, this.#order.names.length)) {
      const authorization = await client.read<AcmeAuthorization>(account, url)
      if (authorization.status === 'invalid') Object.assign(refused, failureOf(authorization))
      if (authorization.status !== 'pending' || order.status !== 'pending') continue
      const ordered = nameOf(authorization)
      // The name reaches the program that changes the zone.
      if (!this.#order.names.includes(canonicalIp(ordered) ?? ordered))
        throw new InvalidOrderError({}, 'the CA asked to validate a name that is not in the order')
      const offer = authorization.challenges.find(one => one.type === type && TOKEN.test(one.token))
      if (!offer) refused[ordered] = `the CA does not offer ${type}: change loggerhead.acme.challenge`
      else {
        const [name, { token }] = [authorization.identifier.value, offer]
        const challenge = { name, token, keyAuthorization: await keyAuthorizationOf(account, token) }
        pending.push({ url, ordered, offer, challenge })
      }
    }
    requireNone(refused)
    if (pending.length === 0) return
    // A predecessor's challenges stay, because their DNS records must still be removed.
    const known = this.#order.challenges
    const added = pending
      .map(one => one.challenge)
      .filter(one => !known.some(({ token }) => token === one.token))
    await this.#commit({ order: { ...this.#order, challenges: [...known, ...added] } })
    await this.#addDnsRecords(pending)
    for (const { offer, challenge } of pending) {
      // Some authorities validate before they respond, and only an earlier attempt's error shows the result.
      const hasFailed = offer.error && !added.includes(challenge)
      if (offer.status === 'pending' && !hasFailed) await client.post(account, offer.url, {})
    }
    for (const { url } of pending)
      Object.assign(refused, failureOf(await client.poll(account, url, isValidating)))
    requireNone(refused)
  }

  async #addDnsRecords(pending: readonly { ordered: string; challenge: ChallengeRecord }[]): Promise<void> {
    const { dns } = this.#options
    if (!dns) return
    const refused: Refusals = {}
    const refuse = (name: string) => (error: Error) => {
      refused[name] = error.message
    }
    // One command runs at a time, because many rewrite the whole zone.
    for (const { ordered, challenge } of pending)
      await dns.present(dnsRecordOf(challenge)).catch(refuse(ordered))
    requireNone(refused)
    await Promise.all(
      pending.map(one => dns.whenVisible(dnsRecordOf(one.challenge)).catch(refuse(one.ordered))),
    )
    requireNone(refused)
  }

  async #removeDnsRecords(): Promise<void> {
    const { dns, logger } = this.#options
    if (!dns || this.#order.challenges.length === 0) return
    await this.#commit({}) // a deposed controller must not remove the records that its successor needs
    for (const record of this.#order.challenges.map(dnsRecordOf)) {
      await dns.cleanUp(record).catch((error: Error) => {
        const text = `could not remove the TXT record for ${record.name}: ${error.message}`
        logger.warn({ event: 'dns-record-left', name: record.name }, text)
      })
    }
  }

  async #accept(chain: string): Promise<void> {
    const { config, records, clock, logger } = this.#options
    const { names, issuer, key } = this.#order
    const fault = validateChain(chain, await records.sealer.unseal(RECORD, key), names, clock.wall())
    // The order stays. A new one would cost another certificate, and would not help against a wrong clock.
    if (fault !== undefined) throw new Error(`the new certificate cannot be used: ${fault}`)
    const validity = validityOf(chain)
    await this.#removeDnsRecords()
    const retryMs = config.value('loggerhead.acme.retry.ms')
    const schedule = afterIssue(this.#record!, { ...validity, names, issuer }, clock.wall(), retryMs)
    const certificate = { ...schedule.certificate, chain, key }
    await this.#commit({ ...schedule, certificate, order: undefined, problem: undefined })
    const until = new Date(validity.end).toISOString()
    const text = `the cluster has a new certificate for ${names.join(', ')}, valid until ${until}`
    logger.info({ event: 'certificate-issued', names, until }, text)
  }

  /** Commits a failure. The order stays if a later attempt can continue it. */
  async #fail(error: Error): Promise<void> {
    const { records, clock, logger } = this.#options
    const answer = error instanceof AcmeError ? error : undefined
    const { names, url } = this.#order
    const isEnded = error instanceof InvalidOrderError || answer?.isFinal || url === undefined
    if (isEnded) await this.#removeDnsRecords()
    // The authority has forgotten or closed the account. The next attempt creates another one.
    if (answer?.kind === 'accountDoesNotExist' || /account.*deactivated/i.test(answer?.message ?? ''))
      await records.replace(this.#accountName, records.read(this.#accountName), null)
    const found =
      error instanceof InvalidOrderError ? error.refused : refusalsIn(answer?.problem ?? {}, names)
    const { refused, attempt: begun, failures, certificate, misses = 0 } = this.#record!
    const isJudged = Object.keys(found).length > 0
    const earlier = Object.entries(refused).filter(([name]) => !isJudged || !names.includes(name))
    const attempt = afterFailure(begun!, clock.wall(), answer?.retryAfterMs)
    await this.#commit({
      attempt,
      refused: { ...Object.fromEntries(earlier), ...found },
      misses: misses + Number(certificate?.names.some(name => Object.hasOwn(found, name)) ?? false),
      order: isEnded ? undefined : { ...this.#order, isRunning: false },
      problem: error.message,
      failures: failures + 1,
    })
    const next = new Date(attempt.at + attempt.waitMs).toISOString()
    const text = `the certificate order failed and will be retried at ${next}: ${error.message}`
    logger.warn({ event: 'certificate-order-failed', names, next }, text)
  }

  async #commit(change: Partial<AcmeRecord>): Promise<void> {
    this.#options.signal.throwIfAborted()
    this.#record = await this.#options.records.replace(RECORD, this.#record, { ...this.#record!, ...change })
  }
}

/** Returns whether an attempt was interrupted or still runs, and a controller with this wish continues it. */
export function isOrderInProgress({ order }: AcmeRecord, wish: DesiredCertificate): boolean {
  return order?.url !== undefined && order.isRunning && order.issuer === wish.issuer
}

function nameOf({ identifier, wildcard }: AcmeAuthorization): string {
  return `${wildcard ? '*.' : ''}${identifier.value}`
}

/** Some authorities note the error in the challenge, try no more, and leave the authorization pending. */
function isValidating({ status, challenges }: AcmeAuthorization): boolean {
  return status === 'pending' && !challenges.some(one => one.error && /pending|invalid/.test(one.status))
}

/** Returns the name of an authorization with the reason, unless it is valid. */
function failureOf(authorization: AcmeAuthorization): Refusals {
  if (authorization.status === 'valid') return {}
  const problem = authorization.challenges.find(({ error }) => error)?.error
  return {
    [nameOf(authorization)]: describeProblem({
      detail: `its validation is ${authorization.status}`,
      ...problem,
    }),
  }
}

/** Returns the names that a problem is about. For a single name, authorities only quote it in the text. */
function refusalsIn(problem: AcmeProblem, names: readonly string[]): Refusals {
  const problems = Array.isArray(problem.subproblems) ? problem.subproblems.filter(Boolean) : [problem]
  const isAbout = ({ identifier, detail, type }: AcmeProblem, name: string) =>
    identifier?.value === name ||
    (/rejectedIdentifier|caa/.test(String(type)) &&
      String(detail)
        .split(/[\s"':,]+/)
        .includes(name))
  return Object.fromEntries(
    names.flatMap(name =>
      problems.filter(one => isAbout(one, name)).map(one => [name, describeProblem(one)]),
    ),
  )
}

function requireNone(refused: Refusals): void {
  if (Object.keys(refused).length > 0) throw new InvalidOrderError(refused)
}

function dnsRecordOf({ name, keyAuthorization }: ChallengeRecord): DnsRecord {
  const value = hash('sha256', Buffer.from(keyAuthorization)).toString('base64url')
  return { name: `_acme-challenge.${name}`, value }
}
