/**
 * The records of the metadata log that hold certificates, as JSON; see docs/formats/certificates.md.
 *
 * Invariants:
 * - A private key is stored only as a `SealedKey`.
 * - A record is replaced only by the controller, and only if it is still as the caller has read it. So work
 *   that began under an earlier leadership cannot overwrite that of a later one.
 */
import type { Cluster } from '../cluster/cluster.ts'
import { KafkaError } from '../protocol/errors.ts'
import type { KeySealer, SealedKey } from '../security/sealed-key.ts'
import type { RenewalSchedule, ScheduledCertificate } from './acme/schedule.ts'

/** A certificate or a chain in the PEM format, with its key. */
export interface SealedIdentity {
  readonly chain: string
  readonly key: SealedKey
}

export interface AuthorityRecord {
  readonly current: SealedIdentity
  /** The successor in a rotation. Clients should trust it, but it signs nothing yet. */
  readonly next?: SealedIdentity | undefined
  /** Earlier authorities, each with the time at which its last certificate ends. */
  readonly retired: readonly { readonly chain: string; readonly until: number }[]
}

export interface ChallengeRecord {
  /** The name that the authority validates. That of a wildcard lacks `*.`. */
  readonly name: string
  readonly token: string
  readonly keyAuthorization: string
}

export interface OrderRecord {
  readonly names: readonly string[]
  readonly issuer: string
  readonly key: SealedKey
  readonly createdAt: number
  /** Undefined until the authority has created the order. */
  readonly url?: string | undefined
  /** Whether an attempt is under way. A new controller continues such an order without a wait. */
  readonly isRunning: boolean
  readonly challenges: readonly ChallengeRecord[]
}

export interface AcmeRecord extends RenewalSchedule {
  readonly certificate?: (ScheduledCertificate & SealedIdentity & { readonly window?: string }) | undefined
  readonly order?: OrderRecord | undefined
  /** Why the last attempt has failed. */
  readonly problem?: string | undefined
  /** Number of failed attempts in the life of the cluster. */
  readonly failures: number
}

interface Records {
  authority: AuthorityRecord
  acme: AcmeRecord
  /** The account with the authority that has this directory. */
  [name: `acme ${string}`]: { readonly key: SealedKey; readonly url?: string | undefined }
}

export type CertificateRecordName = keyof Records

/** The part of a node that keeps the records. */
export type CertificateRecordHost = Pick<Cluster, 'metadata'> & {
  readonly admin: Pick<Cluster['admin'], 'changeAccess'>
}

const CONFLICT = 'INVALID_UPDATE_VERSION'
const CONFLICT_TRIES = 5

export class CertificateRecords {
  readonly sealer: KeySealer
  readonly #cluster: CertificateRecordHost

  constructor(cluster: CertificateRecordHost, sealer: KeySealer) {
    this.#cluster = cluster
    this.sealer = sealer
  }

  get names(): CertificateRecordName[] {
    return [...this.#cluster.metadata.certificates.keys()] as CertificateRecordName[]
  }

  read<N extends CertificateRecordName>(name: N): Records[N] | undefined {
    return this.#cluster.metadata.certificates.get(name) as Records[N] | undefined
  }

  /**
   * Replaces or removes a record, and returns it as it is stored. Resolves when all nodes that can be reached
   * have it. Rejects with a `KafkaError` if this node is not the controller, or if the record has changed.
   */
  async replace<N extends CertificateRecordName, After extends Records[N] | null>(
    name: N,
    before: Records[N] | undefined,
    after: After,
  ): Promise<After> {
    await this.#cluster.admin.changeAccess(() => {
      if (JSON.stringify(this.read(name)) !== JSON.stringify(before))
        throw new KafkaError(CONFLICT, 'the certificates were changed concurrently: try again')
      return { changes: [{ type: 'certificate', name, value: after }], result: undefined }
    })
    return after
  }

  /** Returns the private keys in a record. */
  keysOf(name: CertificateRecordName): SealedKey[] {
    const parts = Object.values(this.read(name) ?? {}).flatMap(part => [part, part?.key])
    return parts.filter(part => part?.passphraseId !== undefined)
  }

  /** Seals the keys of a record again, if some of them have an earlier passphrase. Returns whether it has. */
  async reseal(name: CertificateRecordName): Promise<boolean> {
    const before = this.read(name)
    const resealed = new Map<unknown, SealedKey>()
    for (const key of this.keysOf(name))
      if (!(await this.sealer.isCurrent(key)))
        resealed.set(key, await this.sealer.seal(name, await this.sealer.unseal(name, key)))
    if (resealed.size === 0) return false
    const after = JSON.stringify(before, (_, part) => resealed.get(part) ?? part)
    await this.replace(name, before, JSON.parse(after))
    return true
  }
}

/** Runs a change that reads its record first, and repeats it if another commit has come in between. */
export async function retryOnConflict(change: () => Promise<void>): Promise<void> {
  for (let tries = 1; ; tries++) {
    try {
      return await change()
    } catch (error) {
      if (!(error instanceof KafkaError && error.error === CONFLICT && tries < CONFLICT_TRIES)) throw error
    }
  }
}
