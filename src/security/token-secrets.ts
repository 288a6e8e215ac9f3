/**
 * Derives the secret of each delegation token from the token's id and the secret key of the cluster (KIP-48).
 * So the metadata has no secrets, and each broker that knows the key can check a login.
 *
 * A client logs in with SCRAM. The id of the token is its user name, and the secret in base64 its password.
 */
import { credentialFrom, hashNameOf, SCRAM_ITERATIONS, type ScramCredential } from './credentials.ts'
import type { DelegationToken, DelegationTokens } from './delegation-tokens.ts'
import { hashPassword, hmac, isSameSecret } from './hashes.ts'

export class TokenSecrets {
  readonly #key: Buffer
  /** The secrets that were needed before. A search for a secret compares all of them. */
  readonly #known = new WeakMap<DelegationToken, Buffer>()

  constructor(key: string) {
    this.#key = Buffer.from(key)
  }

  secretOf(tokenId: string): Buffer {
    return hmac('sha512', this.#key, tokenId)
  }

  /** Returns the token that has this secret, with its id. */
  find(tokens: DelegationTokens, secret: Uint8Array): [tokenId: string, token: DelegationToken] | undefined {
    for (const [tokenId, token] of tokens.all) {
      const known = this.#known.getOrInsertComputed(token, () => this.secretOf(tokenId))
      if (isSameSecret(known, secret)) return [tokenId, token]
    }
    return undefined
  }

  /** Returns what SCRAM needs to know of the token's password, for a mechanism. */
  async credentialOf(tokenId: string, mechanism: number): Promise<ScramCredential> {
    const name = hashNameOf(mechanism)
    const salt = hmac('sha256', this.#key, `salt ${tokenId}`)
    const iterations = SCRAM_ITERATIONS.min
    const saltedPassword = await hashPassword(
      name,
      this.secretOf(tokenId).toString('base64'),
      salt,
      iterations,
    )
    return credentialFrom(mechanism, { saltedPassword, salt, iterations })
  }
}
