/**
 * The one certificate that a cluster gets by ACME, for all its listeners (docs/decisions/security.md). Every
 * broker uses it and answers the challenges. The controller alone talks to the authority: its Raft term is
 * the lock.
 */
import { selfSigned } from '../base/certificates/certificate-authority.ts'
import type { DnsRecords } from '../base/certificates/dns-records.ts'
import { HttpClient } from '../base/http/http-client.ts'
import { canonicalIp } from '../base/ip-address.ts'
import type { Logger } from '../base/logger.ts'
import { canonicalName } from '../base/network.ts'
import type { KeyAndCertificate } from '../base/tls.ts'
import type { World } from '../base/world.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { fingerprint } from '../security/hashes.ts'
import { type KeyStoreIdentity, parseIdentity } from '../security/key-store/key-store.ts'
import type { Config } from '../settings/load.ts'
import { ACME_NAMES_MAX } from '../settings/security/certificate-settings.ts'
import { certificateSourceOf } from '../settings/security/certificate-sources.ts'
import { AcmeClient } from './acme/client.ts'
import { renewalIdOf } from './acme/issued.ts'
import {
  ariWaitMs,
  type DesiredCertificate,
  isRenewalDue,
  mayAttempt,
  namesToOrder,
  renewalTimeOf,
} from './acme/schedule.ts'
import { AcmeOrder, isOrderInProgress } from './acme-order.ts'
import type { AcmeRecord, CertificateRecords } from './certificate-records.ts'

export interface AcmeCertificateOptions extends Pick<World, 'clock' | 'random' | 'network' | 'openDns'> {
  readonly config: Config
  readonly logger: Logger
  readonly cluster: Pick<Cluster, 'metadata' | 'hasOthers'>
  readonly records: CertificateRecords
  /** The certificates by which the ACME server is recognised. Undefined means those of the machine. */
  readonly authorities: string | undefined
}

const RECORD = 'acme'
const NO_RECORD: AcmeRecord = { refused: {}, failures: 0 }
const RESPONSE_BYTES_MAX = 256 << 10

export class AcmeCertificate {
  /** Undefined until the cluster has a certificate. */
  identity: KeyStoreIdentity | undefined
  readonly #options: AcmeCertificateOptions
  readonly #stopping = new AbortController()
  #chain: string | undefined
  /** Undefined unless an attempt runs on this node. */
  #ordering: Promise<void> | undefined
  /** The certificates for TLS-ALPN-01. They end with their challenge. */
  readonly #answers = new WeakMap<object, KeyAndCertificate>()
  /** The names and the nodes as this broker has last seen them, and since when. */
  #members = { text: '', since: 0 }
  /** The last question for ARI. It costs the authority little, so it is not committed. */
  #asked: { readonly chain: string; readonly at: number; readonly waitMs: number } | undefined
  #open: { readonly client: AcmeClient; readonly dns: DnsRecords | undefined } | undefined

  constructor(options: AcmeCertificateOptions) {
    this.#options = options
  }

  get record(): AcmeRecord {
    return this.#options.records.read(RECORD) ?? NO_RECORD
  }

  /** All names that need the certificate. It has room for the first `ACME_NAMES_MAX`. */
  get names(): string[] {
    const { config, cluster } = this.#options
    const chosen = config.value('loggerhead.acme.names').map(name => canonicalIp(name) ?? canonicalName(name))
    const listeners = [...cluster.metadata.registrations].toSorted(([a], [b]) => a - b)
    const served = listeners
      .flatMap(([, { listeners }]) => listeners)
      .map(one => ({ ...one, host: canonicalName(one.host) }))
      .filter(({ host }) => host.includes('.') && !canonicalIp(host))
    const secured = served.filter(
      ({ name, securityProtocol }) =>
        securityProtocol.endsWith('SSL') && certificateSourceOf(config, name) === 'acme',
    )
    const hosts = (secured.length > 0 ? secured : served).map(({ host }) => host)
    const all = new Set(chosen.length > 0 ? chosen : hosts)
    // Authorities refuse a name beside the wildcard that covers it.
    return [...all].filter(name => name.startsWith('*') || !all.has(name.replace(/^[^.]+/, '*')))
  }

  /** Takes the cluster's certificate into use if it is a new one. */
  async adopt(): Promise<void> {
    const { certificate } = this.record
    if (!certificate || certificate.chain === this.#chain) return
    const key = await this.#options.records.sealer.unseal(RECORD, certificate.key)
    this.identity = parseIdentity(key, certificate.chain, null)
    this.#chain = certificate.chain
  }

  /** Returns the answer to the challenge HTTP-01 with this token. */
  answerHttp(token: string): string | undefined {
    return this.record.order?.challenges.find(one => one.token === token)?.keyAuthorization
  }

  /** Returns the answer to the challenge TLS-ALPN-01 for this name. */
  answerTls(name: string): KeyAndCertificate | undefined {
    const { clock, random } = this.#options
    const challenge = this.record.order?.challenges.findLast(one => one.name === canonicalName(name))
    if (challenge && !this.#answers.has(challenge))
      this.#answers.set(
        challenge,
        selfSigned([challenge.name], clock.wall(), random, challenge.keyAuthorization),
      )
    return challenge && this.#answers.get(challenge)
  }

  /** Orders a certificate if it is time, or asks when it will be. Only the controller calls this. */
  async maintain(): Promise<void> {
    const { config, clock } = this.#options
    const { record } = this
    const wish = this.#wish()
    const isSettled = this.#isSettled(record, wish)
    const names = namesToOrder(record, wish, clock.wall())
    const mayBegin = mayAttempt(record, wish, clock.wall(), config.value('loggerhead.acme.retry.ms'))
    if (isOrderInProgress(record, wish) || (names.length > 0 && isSettled && mayBegin)) {
      const { signal } = this.#stopping
      this.#ordering = this.#connect(open =>
        new AcmeOrder({ ...this.#options, ...open, wish, signal }).run(names),
      ).finally(() => {
        this.#ordering = undefined
      })
      await this.#ordering
    } else if (!isRenewalDue(record, wish, clock.wall())) await this.#askWhenToRenew(record)
  }

  /** Makes the certificate due, and ends the wait for the next attempt. Only the controller calls this. */
  async renew(): Promise<void> {
    const { records, clock } = this.#options
    const chain = this.record.certificate?.chain
    // A commit would make a running attempt lose its order. One that only adds a name may bring nothing.
    if (!isRenewalDue(this.record, this.#wish(), clock.wall())) await this.#ordering
    const record = records.read(RECORD)
    if (
      !record ||
      record.certificate?.chain !== chain ||
      this.#ordering ||
      isOrderInProgress(record, this.#wish())
    )
      return
    const { certificate, attempt } = record
    await records.replace(RECORD, record, {
      ...record,
      certificate: certificate && { ...certificate, renewAt: Math.min(certificate.renewAt, clock.wall()) },
      attempt: attempt && { ...attempt, waitMs: 0 },
    })
  }

  close(): void {
    this.#stopping.abort()
    this.#disconnect()
  }

  #wish(): DesiredCertificate {
    const { config } = this.#options
    const names = this.names.slice(0, ACME_NAMES_MAX)
    const issuer = `${config.value('loggerhead.acme.directory.url')} ${config.value('loggerhead.acme.profile') ?? ''}`
    const others = ['challenge', 'email', 'eab.key.id'].map(name => config.text(`loggerhead.acme.${name}`))
    const settingsHash = fingerprint('sha256', JSON.stringify([names, issuer, others])).slice(0, 16)
    return { names, issuer: issuer.trim(), settingsHash }
  }

  /** Returns false for a while after a node has joined, so that ten new ones cause one order. */
  #isSettled(record: AcmeRecord, wish: DesiredCertificate): boolean {
    const { config, clock, cluster } = this.#options
    const text = `${wish.names} ${cluster.metadata.registrations.size}`
    if (text !== this.#members.text) this.#members = { text, since: clock.mono() }
    if (!cluster.hasOthers || (record.certificate && isRenewalDue(record, wish, clock.wall()))) return true
    // Without a certificate, clients wait too.
    const waitMs = config.value('loggerhead.acme.retry.ms') / (record.certificate ? 1 : 6)
    return clock.mono() - this.#members.since >= waitMs
  }

  async #askWhenToRenew(record: AcmeRecord): Promise<void> {
    const { config, records, clock, random, logger } = this.#options
    const certificate = record.certificate!
    const { chain } = certificate
    const at = clock.wall()
    if (this.#asked?.chain === chain && Math.abs(at - this.#asked.at) < this.#asked.waitMs) return
    const id = renewalIdOf(chain)
    const answer = await this.#connect(async ({ client }) => (id ? client.renewalInfo(id) : undefined)).catch(
      (error: Error) => {
        const text = `the CA did not say when to renew the certificate: ${error.message}`
        if (!this.#stopping.signal.aborted) logger.info({ event: 'renewal-info-missing' }, text)
      },
    )
    const waitMs = ariWaitMs(certificate, config.value('loggerhead.acme.retry.ms'), answer?.retryAfterMs)
    const window = answer && `${answer.window.start}/${answer.window.end}`
    if (window && window !== certificate.window) {
      // A window in the past means at once. The renewal is not overdue for that reason.
      const renewAt = Math.max(at, renewalTimeOf(certificate, { window: answer.window, random }))
      await records.replace(RECORD, record, { ...record, certificate: { ...certificate, renewAt, window } })
    }
    this.#asked = { chain, at, waitMs }
  }

  async #connect<T>(
    use: (open: { client: AcmeClient; dns: DnsRecords | undefined }) => Promise<T>,
  ): Promise<T> {
    const { config, network, clock, authorities, openDns } = this.#options
    this.#stopping.signal.throwIfAborted()
    const context = { authorities, versions: { oldest: 'TLSv1.2', newest: 'TLSv1.3' } } as const
    const tls = authorities === undefined ? undefined : { context: () => context, checksName: true }
    const http = new HttpClient({ network, clock, tls, bodyBytesMax: RESPONSE_BYTES_MAX })
    const command = config.value('loggerhead.acme.dns.command')!
    const servers = config.value('loggerhead.acme.dns.servers')
    const needsDns = config.value('loggerhead.acme.challenge') === 'dns-01'
    const dns = needsDns ? await openDns!({ command, servers }, clock) : undefined
    this.#open = { client: new AcmeClient(http, clock, config.value('loggerhead.acme.directory.url')), dns }
    return use(this.#open).finally(() => this.#disconnect())
  }

  #disconnect(): void {
    this.#open?.client.close()
    this.#open?.dns?.close()
    this.#open = undefined
  }
}
