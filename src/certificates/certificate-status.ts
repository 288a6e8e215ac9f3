/** Describes the certificates that renew themselves, for operators. All times are in milliseconds. */

/** The certificate that one source has for this broker. */
export interface CertificateStatus {
  readonly source: 'acme' | 'cluster'
  /** The certificate and those that lead to its authority, in the PEM format. Undefined before the first. */
  readonly chain: string | undefined
  readonly endsAt: number | undefined
  readonly renewAt: number | undefined
  readonly isOverdue: boolean
  /** A sentence that says why there is no certificate or no renewal, or what an operator must do. */
  readonly problem: string | undefined
  /** The names that the certificate should have but lacks, each with the reason. */
  readonly leftOut: Readonly<Record<string, string>>
  /** The earliest time of the next attempt, if a needed one must wait. */
  readonly retryAt: number | undefined
  /** Number of failed orders in the life of the cluster. */
  readonly failedOrders: number
}

/** An authority of the cluster that clients should trust. */
export interface AuthorityStatus {
  /** `next` signs nothing yet, and `retired` nothing any more. */
  readonly role: 'current' | 'next' | 'retired'
  /** Its certificate in the PEM format. */
  readonly chain: string
}

/**
 * The requests of operators. `renew` replaces the certificate from ACME, and this broker's one from the
 * cluster. `rotate` adds the next authority, and `switch` lets it sign.
 */
export type CertificateCommand = 'renew' | 'rotate' | 'switch'
