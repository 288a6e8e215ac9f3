/**
 * Keeps the certificates that renew themselves: the one from ACME, and the one from the cluster's authority.
 * A broker loads this file only if its settings ask for one of them.
 *
 * Two loops compare the records with the clock, every second and after each change. They remember no plan,
 * so it does not matter how long a node was off, whether its clock has jumped, or who was the controller.
 *
 *     follow     on every node       takes new certificates into use
 *     maintain   on the controller   seals, rotates and orders; one step may take minutes
 */
import { selfSigned } from '../base/certificates/certificate-authority.ts'
import { type Timer, waitAtMost } from '../base/clock.ts'
import type { Logger } from '../base/logger.ts'
import type { World } from '../base/world.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { KafkaError } from '../protocol/errors.ts'
import { peerMethod } from '../protocol/peer-method.ts'
import { type KeyStoreIdentity, parseIdentity } from '../security/key-store/key-store.ts'
import { KeySealer, PassphraseError } from '../security/sealed-key.ts'
import { type Config, ConfigError } from '../settings/load.ts'
import { ACME_NAMES_MAX } from '../settings/security/certificate-settings.ts'
import { usesAuthority, usesSource } from '../settings/security/certificate-sources.ts'
import { isRenewalOverdue } from './acme/schedule.ts'
import { AcmeCertificate } from './acme-certificate.ts'
import {
  type CertificateRecordHost,
  type CertificateRecordName,
  CertificateRecords,
  retryOnConflict,
} from './certificate-records.ts'
import type { AuthorityStatus, CertificateCommand, CertificateStatus } from './certificate-status.ts'
import { ClusterAuthority } from './cluster-authority.ts'

const commandMethod = peerMethod<CertificateCommand>('certificate-renewer.run')

export interface CertificateRenewerOptions extends Pick<World, 'clock' | 'random' | 'network' | 'openDns'> {
  readonly config: Config
  readonly logger: Logger
  /** The certificates of `loggerhead.acme.ca.file`. */
  readonly authorities: string | undefined
  /** Returns the names and addresses of this broker. */
  readonly hosts: () => readonly string[]
  /** Called when a certificate has changed. */
  readonly onChange: () => Promise<void>
}

export type ManagedNode = CertificateRecordHost & Pick<Cluster, 'isController' | 'hasOthers' | 'peers'>

const TICK_MS = 1_000
const CALL_MS = 10_000
/** Time for which a new cluster waits for its authority before it lets clients connect. */
const FOUNDING_MS = 5_000

export class CertificateRenewer {
  /** Undefined until the start, and if no listener has this source. */
  acme: AcmeCertificate | undefined
  authority: ClusterAuthority | undefined
  readonly #options: CertificateRenewerOptions
  #node: { readonly cluster: ManagedNode; readonly records: CertificateRecords } | undefined
  #standIn: KeyStoreIdentity | undefined
  readonly #hasAuthority = Promise.withResolvers<void>()
  #following: Promise<void> = Promise.resolve()
  #isMaintaining = false
  /** The last error of each loop. */
  readonly #problems: { follow?: string | undefined; maintain?: string | undefined } = {}
  #warned = ''
  #timer: Timer | undefined
  #isClosed = false

  constructor(options: CertificateRenewerOptions) {
    this.#options = options
  }

  /** A self-signed certificate, for a listener that must work before the cluster has one. */
  get fallback(): KeyStoreIdentity {
    const { hosts, clock, random } = this.#options
    if (!this.#standIn) {
      const { key, certificate } = selfSigned(hosts(), clock.wall(), random)
      this.#standIn = parseIdentity(key, certificate, null)
    }
    return this.#standIn
  }

  /**
   * Begins to follow the records. The node must have caught up, because its older records may have an older
   * passphrase. Throws a `ConfigError` if it cannot unseal the keys.
   */
  async start(cluster: ManagedNode): Promise<void> {
    const { config, clock, random } = this.#options
    const { passphrase, old, secret } = secretsOf(config)
    const sealer = new KeySealer(
      [passphrase || secret, old, secret].flatMap(one => one || []),
      random,
    )
    const records = new CertificateRecords(cluster, sealer)
    const parts = { ...this.#options, cluster, records }
    const hasClients = usesSource(config, 'cluster')
    this.#node = { cluster, records }
    this.acme = usesSource(config, 'acme') ? new AcmeCertificate(parts) : undefined
    this.authority = usesAuthority(config) ? new ClusterAuthority({ ...parts, hasClients }) : undefined
    await this.#requireUnsealable().catch(error => {
      throw error instanceof PassphraseError ? new ConfigError([error.message]) : error
    })
    cluster.peers.handle(commandMethod, command => retryOnConflict(() => this.#serve(command)))
    cluster.metadata.onCertificateChange.subscribe(() => clock.soon(() => void this.#tick()))
    await this.#tick()
    if (hasClients) await waitAtMost(clock, FOUNDING_MS, this.#hasAuthority.promise, 'authority')
  }

  /** Carries out the request of an operator. Rejects with a `KafkaError` that says why it cannot. */
  async run(command: CertificateCommand): Promise<void> {
    const { cluster } = this.#node!
    if (command !== 'renew') this.#requireAuthority()
    if (command === 'switch' && !this.authorities().some(({ role }) => role === 'next'))
      throw new KafkaError('INVALID_REQUEST', 'no rotation is in progress: run loggerhead certificate rotate')
    if (command !== 'renew' || this.acme)
      await cluster.peers.callController(commandMethod, command, { timeoutMs: CALL_MS }).catch(error => {
        if (!(error instanceof KafkaError)) throw error
        // A controller without such settings has no handler, and gives no reason.
        const reason = error.detail ?? 'try again, and check that it has the same certificate settings'
        throw new KafkaError(error.error, `the request to the controller failed: ${reason}`)
      })
    await this.#follow(command === 'renew')
  }

  /** Whether clients must learn the next authority, so that only an operator lets it sign. */
  get waitsForSwitch(): boolean {
    return (
      usesSource(this.#options.config, 'cluster') && this.authorities().some(({ role }) => role === 'next')
    )
  }

  status(): CertificateStatus[] {
    return [
      ...(this.acme ? [this.#acmeStatus(this.acme)] : []),
      ...(this.authority ? [this.#authorityStatus(this.authority)] : []),
    ]
  }

  /** Returns the authorities that clients must trust. The first one signs. */
  authorities(): AuthorityStatus[] {
    const record = this.authority && this.#node!.records.read('authority')
    if (!record) return []
    const { next } = this.authority!
    return [
      { role: 'current', chain: record.current.chain },
      ...(next ? [{ role: 'next', chain: next.chain } as const] : []),
      ...record.retired.map(({ chain }) => ({ role: 'retired', chain }) as const),
    ]
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
    this.acme?.close()
    this.#hasAuthority.resolve()
  }

  /** The records of the sources in use. */
  get #recordNames(): CertificateRecordName[] {
    return this.#node!.records.names.filter(name => (name === 'authority' ? this.authority : this.acme))
  }

  async #isLost(name: CertificateRecordName): Promise<boolean> {
    const { records } = this.#node!
    const lost = this.#options.config.value('loggerhead.certificates.passphrase.lost')
    const key = records.keysOf(name).find(({ passphraseId }) => passphraseId === lost)
    // The setting may be left over. A key that this node can unseal is never lost.
    return key !== undefined && !(await records.sealer.unseal(name, key).catch(() => false))
  }

  async #requireUnsealable(): Promise<void> {
    const { records } = this.#node!
    for (const name of this.#recordNames)
      for (const key of (await this.#isLost(name)) ? [] : records.keysOf(name))
        await records.sealer.unseal(name, key)
  }

  #requireAuthority(): ClusterAuthority {
    if (this.authority) return this.authority
    const text = 'the cluster has no CA of its own: set loggerhead.certificates.source=cluster on all nodes'
    throw new KafkaError('INVALID_REQUEST', text)
  }

  async #serve(command: CertificateCommand): Promise<void> {
    if (command === 'renew' && !this.acme) throw new KafkaError('INVALID_REQUEST')
    if (command === 'renew') await this.acme!.renew()
    else if (command === 'rotate') await this.#requireAuthority().beginRotation()
    else await this.#requireAuthority().switchOver()
  }

  async #tick(): Promise<void> {
    if (this.#isClosed) return
    this.#timer?.cancel()
    this.#timer = this.#options.clock.after(TICK_MS, () => void this.#tick(), 'certificates')
    if (!this.#node!.cluster.isController) this.#problems.maintain = undefined
    else if (!this.#isMaintaining) {
      this.#isMaintaining = true
      void this.#attempt('maintain', () => this.#maintain()).finally(() => {
        this.#isMaintaining = false
      })
    }
    await this.#follow()
  }

  #follow(isForced = false): Promise<void> {
    const { hosts, onChange } = this.#options
    const { acme, authority } = this
    this.#following = this.#following.then(async () => {
      const before = [acme?.identity, authority?.identity]
      await this.#attempt('follow', async () => {
        // One source must not stop the other.
        const results = await Promise.allSettled([acme?.adopt(), authority?.renew(hosts(), isForced)])
        for (const result of results) if (result.status === 'rejected') throw result.reason
      })
      if (this.#isClosed) return
      if (before[0] !== acme?.identity || before[1] !== authority?.identity) await onChange()
      if (authority?.identity) this.#hasAuthority.resolve()
      this.#warn()
    })
    return this.#following
  }

  async #maintain(): Promise<void> {
    const { logger } = this.#options
    const { cluster, records } = this.#node!
    for (const name of this.#recordNames) {
      // A key that this node cannot unseal throws here. So a wrong passphrase never leads to an order.
      if (await this.#isLost(name)) {
        await records.replace(name, records.read(name), null)
        logger.warn({ event: 'keys-discarded', record: name }, `discarded the keys of ${name}`)
      } else if (await records.reseal(name))
        logger.info(
          { event: 'keys-sealed', record: name },
          `sealed the keys of ${name} with the new passphrase`,
        )
    }
    await this.authority?.maintain()
    await this.acme?.maintain()
    const hasBrokers = [...cluster.metadata.registrations.values()].some(one => one.listeners.length > 0)
    if (hasBrokers && this.acme?.names.length === 0) throw new Error(NO_NAMES)
  }

  /** Runs a step of a loop, and logs its error once. The next tick tries again. */
  async #attempt(loop: 'follow' | 'maintain', step: () => Promise<void>): Promise<void> {
    try {
      await step()
      this.#problems[loop] = undefined
    } catch (error) {
      // A change of the controller is no fault of the certificates.
      if (this.#isClosed || error instanceof KafkaError) return
      const reason = (error as Error).message
      // The controller is about to discard a key whose passphrase is lost.
      const lost = this.#options.config.value('loggerhead.certificates.passphrase.lost')
      const isExpected = error instanceof PassphraseError && error.id === lost
      if (!isExpected && !Object.values(this.#problems).includes(reason))
        this.#options.logger.error({ event: 'certificates-stuck' }, `cannot renew certificates: ${reason}`)
      this.#problems[loop] = reason
    }
  }

  /** Logs once that a renewal is overdue, and once that the certificate has expired. */
  #warn(): void {
    const { clock, logger } = this.#options
    const { endsAt = 0, source, problem } = this.status().find(one => one.isOverdue) ?? {}
    const hasExpired = clock.wall() > endsAt
    const state = source ? `${endsAt} ${hasExpired}` : ''
    if (source && state !== this.#warned) {
      const end = `${hasExpired ? 'expired' : 'expires'} at ${new Date(endsAt).toISOString()}`
      const text = `the certificate from ${source} ${end} and has not been renewed: ${problem}`
      logger[hasExpired ? 'error' : 'warn']({ event: 'renewal-overdue', source }, text)
    }
    this.#warned = state
  }

  /** Returns why the controller does nothing, as far as this node knows. */
  get #obstacle(): string | undefined {
    return this.#problems.follow ?? this.#problems.maintain
  }

  #acmeStatus({ identity, record, names }: AcmeCertificate): CertificateStatus {
    const { certificate, attempt, order, refused, failures } = record
    const now = this.#options.clock.wall()
    // This broker may be unable to unseal the newest certificate.
    const isStale = identity !== undefined && this.#problems.follow !== undefined
    const overdue = isStale || (certificate !== undefined && isRenewalOverdue(certificate, now))
    const nextAt = attempt && !order?.isRunning ? attempt.at + attempt.waitMs : 0
    const unstarted = this.#node!.cluster.isController ? 'the order is about to start' : WAITS_FOR_CONTROLLER
    const idle = nextAt > now ? WAITS_BETWEEN_ORDERS : unstarted
    const isWaiting = order?.isRunning ? 'the order is in progress' : idle
    const reasonOf = (name: string, at: number) =>
      at < ACME_NAMES_MAX ? (refused[name] ?? 'it has not been ordered yet') : TOO_MANY_NAMES
    const leftOut = names.flatMap((name, at) =>
      !certificate || certificate.names.includes(name) ? [] : [[name, reasonOf(name, at)]],
    )
    const isWanting = !identity || overdue || leftOut.length > 0 || now >= (certificate?.renewAt ?? 0)
    const failure = isWanting ? record.problem : undefined
    const lack = names.length === 0 ? NO_NAMES : undefined
    return {
      source: 'acme',
      chain: identity?.certificate,
      endsAt: identity?.endsAt,
      renewAt: certificate?.renewAt,
      isOverdue: overdue,
      problem: this.#obstacle ?? lack ?? failure ?? (!identity || overdue ? isWaiting : undefined),
      leftOut: Object.fromEntries(leftOut),
      retryAt: isWanting && nextAt > now ? nextAt : undefined,
      failedOrders: failures,
    }
  }

  #authorityStatus({ identity, renewAt }: ClusterAuthority): CertificateStatus {
    const reason = identity ? (this.waitsForSwitch ? WAITS_FOR_SWITCH : undefined) : WAITS_FOR_CONTROLLER
    return {
      source: 'cluster',
      chain: identity?.certificate,
      endsAt: identity?.endsAt,
      renewAt,
      isOverdue: this.#problems.follow !== undefined && this.#options.clock.wall() > (renewAt ?? Infinity),
      problem: this.#obstacle ?? reason,
      leftOut: {},
      retryAt: undefined,
      failedOrders: 0,
    }
  }
}

const WAITS_FOR_CONTROLLER = 'waiting for the controller, which must have the same certificate settings'
const WAITS_BETWEEN_ORDERS = "waiting before the next order, to stay within the CA's rate limits"
const WAITS_FOR_SWITCH =
  'a new CA is ready: configure clients to trust the output of loggerhead certificate authority, then run loggerhead certificate rotate --switch'
const NO_NAMES = 'no listener advertises a domain name: set advertised.listeners or loggerhead.acme.names'
const TOO_MANY_NAMES = `a certificate can contain at most ${ACME_NAMES_MAX} names: use a wildcard in loggerhead.acme.names`

function secretsOf(config: Config) {
  return {
    passphrase: config.value('loggerhead.certificates.passphrase'),
    old: config.value('loggerhead.certificates.passphrase.old'),
    secret: config.value('loggerhead.cluster.secret'),
  }
}
