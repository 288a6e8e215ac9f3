/**
 * Checks the JSON Web Tokens (RFC 7519) with which clients log in.
 *
 * A token that is signed must have a signature by one of the known keys. A token without a signature says who
 * its bearer is, but proves nothing. Such tokens are for development, and a broker accepts either only signed
 * tokens or only unsigned ones.
 *
 * The library for tokens is loaded when the first mechanism is created, because most brokers do not need it.
 */
import type * as Jose from 'jose'
import type { Clock } from '../base/clock.ts'
import type { Login } from './sasl/mechanism.ts'
import { type CheckToken, TokenError } from './sasl/oauth-bearer.ts'

/** The rules for the claims of a token. */
export interface JwtRules {
  /** The token must be for one of these services. Empty if any service is accepted. */
  readonly audiences: readonly string[]
  /** The identity provider that must have issued the token. Null if any is accepted. */
  readonly issuer: string | null
  /** Largest difference between the clocks of the identity provider and this broker. */
  readonly clockSkewSeconds: number
  /** The claim that has the name of the user. */
  readonly nameClaim: string
  /** The claim that has the scopes. */
  readonly scopeClaim: string
}

/** Finds the public key for a signature. */
export type FindKey = Jose.JWTVerifyGetKey

/** Signatures that anybody can check but nobody can forge. Those with a shared secret are not among them. */
const ALGORITHMS = [
  ...['RS256', 'RS384', 'RS512', 'PS256', 'PS384', 'PS512'],
  ...['ES256', 'ES384', 'ES512', 'EdDSA', 'Ed25519'],
]

/** Accepts tokens with a signature by a known key. */
export function signedTokens(rules: JwtRules, findKey: FindKey, clock: Clock): CheckToken {
  const loading = import('jose')
  return async token => {
    const { jwtVerify } = await loading
    const options = { ...claimOptions(rules, clock), algorithms: ALGORITHMS, requiredClaims: ['exp', 'iat'] }
    const { payload } = await jwtVerify(token, findKey, options).catch(refuse)
    return loginOf(payload, rules)
  }
}

/** Accepts tokens without a signature, so everybody can log in as anybody. Only for development. */
export function unsignedTokens(rules: JwtRules, clock: Clock): CheckToken {
  const loading = import('jose')
  return async token => {
    const { UnsecuredJWT } = await loading
    try {
      return loginOf(UnsecuredJWT.decode(token, claimOptions(rules, clock)).payload, rules)
    } catch (error) {
      return refuse(error)
    }
  }
}

function claimOptions({ audiences, issuer, clockSkewSeconds }: JwtRules, clock: Clock) {
  return {
    ...(audiences.length > 0 && { audience: [...audiences] }),
    ...(issuer !== null && { issuer }),
    clockTolerance: clockSkewSeconds,
    currentDate: new Date(clock.wall()),
    requiredClaims: ['exp'],
  }
}

/** The login ends when the token would no longer be accepted. */
function loginOf(claims: Jose.JWTPayload, { nameClaim, scopeClaim, clockSkewSeconds }: JwtRules): Login {
  const user = claims[nameClaim]
  if (typeof user !== 'string' || user.trim() === '')
    throw new TokenError(`the claim ${nameClaim} does not contain a user name`)
  const scopes = [claims[scopeClaim] ?? []].flat()
  if (!scopes.every(scope => typeof scope === 'string' && scope.trim() !== ''))
    throw new TokenError(`the claim ${scopeClaim} is neither a string nor a list of strings`)
  const expiresAt = (claims.exp! + clockSkewSeconds) * 1_000
  return { user, expiresAt: Math.min(Math.floor(expiresAt), Number.MAX_SAFE_INTEGER) }
}

/** Turns the library's error into ours. Its texts name claims, but no values. */
function refuse(error: unknown): never {
  if (error instanceof TokenError || !Error.isError(error)) throw error
  throw new TokenError(error.message)
}
