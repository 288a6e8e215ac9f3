/**
 * The cluster's own certificate authority. The controller creates and rotates it. Each broker signs its own
 * certificate with the authority's key, so it needs no other node for that (docs/decisions/security.md). The
 * key of a broker is never stored or sent.
 *
 * A rotation has three commits:
 *
 *     current ─► current, next ─► current (was next), retired ─► current
 *           begin            switch                         its last certificate has ended
 *
 * If clients trust the authority, only an operator switches, because they need the new one first.
 */
import { BACKDATE_MS, CertificateAuthority } from '../base/certificates/certificate-authority.ts'
import type { Clock } from '../base/clock.ts'
import type { Logger } from '../base/logger.ts'
import type { Random } from '../base/random.ts'
import { KafkaError } from '../protocol/errors.ts'
import { logFingerprint } from '../security/key-store/fingerprint.ts'
import { type KeyStoreIdentity, parseIdentity } from '../security/key-store/key-store.ts'
import { validityOf } from './acme/issued.ts'
import { renewalTimeOf } from './acme/schedule.ts'
import type { AuthorityRecord, CertificateRecords, SealedIdentity } from './certificate-records.ts'

export interface ClusterAuthorityOptions {
  readonly records: CertificateRecords
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
  /** Whether a listener for clients may have a certificate of this authority. */
  readonly hasClients: boolean
}

const RECORD = 'authority'
const LIFETIME_MS = 86_400_000
/** Brokers leave an authority at once, so only rotations in a loop lose an entry, and no client needs it. */
const RETIRED_MAX = 10

export class ClusterAuthority {
  /** The certificate of this broker. Undefined until the cluster has an authority. */
  identity: KeyStoreIdentity | undefined
  readonly #options: ClusterAuthorityOptions
  /** It stays unsealed, so that this broker can go on after another one has changed the passphrase. */
  #signer: { readonly chain: string; readonly authority: CertificateAuthority } | undefined

  constructor(options: ClusterAuthorityOptions) {
    this.#options = options
  }

  /** The time at which this broker renews its certificate. */
  get renewAt(): number | undefined {
    return this.identity && this.identity.endsAt - LIFETIME_MS / 2
  }

  /** The successor in a rotation. One that a controller with a clock far ahead has made does not count. */
  get next(): SealedIdentity | undefined {
    const next = this.#options.records.read(RECORD)?.next
    return next && this.#options.clock.wall() > validityOf(next.chain).begin - LIFETIME_MS ? next : undefined
  }

  /** Gets a certificate for this broker if it needs one. */
  async renew(hosts: readonly string[], isForced = false): Promise<void> {
    const { records, clock, random, logger, hasClients } = this.#options
    const current = records.read(RECORD)?.current
    if (!current) return
    const isOther = this.#signer?.chain !== current.chain
    if (isOther) {
      const key = await records.sealer.unseal(RECORD, current.key)
      this.#signer = {
        chain: current.chain,
        authority: CertificateAuthority.from(current.chain, key, random)!,
      }
      if (hasClients) logFingerprint(logger, this.#signer.authority.certificate)
    }
    const now = clock.wall()
    // The age is negative after the clock was set back.
    const ageMs = now + LIFETIME_MS - (this.identity?.endsAt ?? 0)
    if (!isOther && !isForced && ageMs > -BACKDATE_MS / 2 && ageMs < LIFETIME_MS / 2) return
    const { key, certificate, authority } = this.#signer!.authority.issue(hosts, 1, now)
    // With the authority in the handshake, a new client needs only its fingerprint.
    this.identity = parseIdentity(key, certificate + authority, null)
  }

  /** Takes the next step that needs no operator. Only the controller calls this. */
  async maintain(): Promise<void> {
    const { records, clock, hasClients } = this.#options
    const record = records.read(RECORD)
    if (!record) return this.#commit(record, { current: await this.#create(), retired: [] }, 'was created')
    const now = clock.wall()
    const retired = record.retired.filter(({ until }) => until > now && until < now + 3 * LIFETIME_MS)
    if (retired.length < record.retired.length)
      return this.#commit(record, { ...record, retired }, 'has finished its rotation')
    const { current, next } = record
    if (!hasClients && next && this.#isValid(next)) return this.switchOver()
    // A wrong clock must not replace a successor that clients may have already.
    if (hasClients ? now >= renewalTimeOf(validityOf(current.chain)) && !this.next : !this.#isValid(current))
      return this.beginRotation()
  }

  /** Adds the next authority, unless there is a valid one. */
  async beginRotation(): Promise<void> {
    const record = this.#require()
    if (record.next && this.#isValid(record.next)) return
    await this.#commit(record, { ...record, next: await this.#create() }, 'has a successor')
  }

  /** Lets the next authority sign from now on. */
  async switchOver(): Promise<void> {
    const record = this.#require()
    const { current, next, retired } = record
    if (!next)
      throw new KafkaError('INVALID_REQUEST', 'no rotation is in progress: run loggerhead certificate rotate')
    if (!this.#isValid(next)) {
      const text =
        "the new CA is not valid: check the controller's clock, or run loggerhead certificate rotate"
      throw new KafkaError('INVALID_REQUEST', text)
    }
    const until = this.#options.clock.wall() + LIFETIME_MS + BACKDATE_MS
    const after = {
      current: next,
      retired: [...retired, { chain: current.chain, until }].slice(-RETIRED_MAX),
    }
    await this.#commit(record, after, 'was replaced by its successor')
  }

  /** Returns false for an authority that a controller with a wrong clock has made. */
  #isValid({ chain }: SealedIdentity): boolean {
    const validity = validityOf(chain)
    const now = this.#options.clock.wall()
    return now > validity.begin - LIFETIME_MS && now < renewalTimeOf(validity)
  }

  #require(): AuthorityRecord {
    const record = this.#options.records.read(RECORD)
    if (!record) throw new KafkaError('INVALID_REQUEST', 'the cluster has no CA of its own yet')
    return record
  }

  async #create(): Promise<SealedIdentity> {
    const { records, clock, random } = this.#options
    const { certificate, key } = CertificateAuthority.create('Loggerhead cluster', clock.wall(), random)
    return { chain: certificate.toString(), key: await records.sealer.seal(RECORD, key) }
  }

  async #commit(before: AuthorityRecord | undefined, after: AuthorityRecord, news: string): Promise<void> {
    const { records, logger } = this.#options
    await records.replace(RECORD, before, after)
    logger.info({ event: 'authority-changed' }, `the cluster's certificate authority ${news}`)
  }
}
