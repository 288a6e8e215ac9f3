/**
 * Describes the access keys of the S3 API. A signature needs a secret that both sides know, so the verifier
 * of a password is of no use. All brokers derive a key's secret from its id and
 * `delegation.token.secret.key`. A key is no login for Kafka, and does not expire.
 */
import { hmac } from './hashes.ts'

export interface AccessKey {
  readonly user: string
  /** If so, a broker whose `sasl.jaas.config` lacks the user refuses the key. */
  readonly isJaasUser: boolean
  readonly createdAt: number
  /**
   * Random bytes that stand in for the setting, in a cluster without it. Such a key counts only while there
   * are neither logins nor access rules: then a reader of the metadata gains no rights by it.
   */
  readonly seed: Buffer | null
}

/** Returns 40 characters, as Amazon's secrets have. No token has this secret, because no id has a space. */
export function secretOfKey(accessKeyId: string, master: Uint8Array): string {
  return hmac('sha256', master, `access key ${accessKeyId}`).toString('hex', 0, 20)
}
