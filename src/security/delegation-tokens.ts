/**
 * Holds the delegation tokens of the cluster's metadata (KIP-48). With a token, a program acts as its owner.
 *
 * Every user may create tokens, and every broker keeps all of them in memory. So they are limited in bytes.
 */
import { adjustCount } from '../base/collections/maps.ts'

export interface DelegationToken {
  /** Principals, as `User:NAME`. */
  readonly owner: string
  readonly requester: string
  readonly renewers: readonly string[]
  /** The names of the owner and the requester, if they are JAAS users. A broker that lacks one refuses it. */
  readonly jaasUsers?: readonly string[]
  /** Times in milliseconds since 1970. */
  readonly issuedAt: number
  readonly expiresAt: number
  /** Time after which the token cannot be renewed any more. */
  readonly endsAt: number
}

export type TokenParties = Pick<DelegationToken, 'owner' | 'requester' | 'renewers' | 'jaasUsers'>

const TOKENS_MAX = 10_000
const BYTES_MAX = { token: 16 << 10, user: 1 << 20, cluster: 16 << 20 } as const
/** The memory that a token and each of its principals take besides the names. */
const OVERHEAD_BYTES = { token: 512, principal: 32 } as const

export class DelegationTokens {
  readonly #tokens = new Map<string, DelegationToken>()
  /** The size of the tokens that each principal owns or has requested. */
  readonly #bytesByUser = new Map<string, number>()
  #bytes = 0

  get all(): Iterable<[tokenId: string, token: DelegationToken]> {
    return this.#tokens
  }

  get count(): number {
    return this.#tokens.size
  }

  find(tokenId: string): DelegationToken | undefined {
    return this.#tokens.get(tokenId)
  }

  /** Describes the limit that a new token would exceed. Returns undefined if there is room for it. */
  limitExceededBy(token: DelegationToken): string | undefined {
    const bytes = sizeOf(token)
    if (bytes > BYTES_MAX.token)
      return `a delegation token is limited to ${BYTES_MAX.token} bytes: list fewer renewers`
    const remedy = 'expire the tokens that are no longer needed'
    for (const principal of holdersOf(token))
      if ((this.#bytesByUser.get(principal) ?? 0) + bytes > BYTES_MAX.user)
        return `the delegation tokens of ${principal} are limited to ${BYTES_MAX.user} bytes: ${remedy}`
    if (this.count >= TOKENS_MAX || this.#bytes + bytes > BYTES_MAX.cluster)
      return (
        `a cluster is limited to ${TOKENS_MAX} delegation tokens and ${BYTES_MAX.cluster} bytes in ` +
        `total: ${remedy}`
      )
    return undefined
  }

  replay(tokenId: string, token: DelegationToken | null): void {
    const before = this.#tokens.get(tokenId)
    if (before) this.#charge(before, -sizeOf(before))
    if (token) {
      this.#charge(token, sizeOf(token))
      this.#tokens.set(tokenId, token)
    } else this.#tokens.delete(tokenId)
  }

  #charge(token: DelegationToken, bytes: number): void {
    this.#bytes += bytes
    for (const principal of holdersOf(token)) adjustCount(this.#bytesByUser, principal, bytes)
  }
}

function holdersOf({ owner, requester }: DelegationToken): Set<string> {
  return new Set([owner, requester])
}

function sizeOf({ owner, requester, renewers, jaasUsers = [] }: DelegationToken): number {
  let bytes = OVERHEAD_BYTES.token
  for (const name of [owner, requester, ...renewers, ...jaasUsers])
    bytes += OVERHEAD_BYTES.principal + Buffer.byteLength(name)
  return bytes
}
