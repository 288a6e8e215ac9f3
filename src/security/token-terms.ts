/**
 * Decides how long delegation tokens are valid, and who may change that (KIP-48). Pure.
 *
 * A token expires, unless somebody renews it in time. Its end is fixed when it is created, and no renewal
 * goes beyond it. Error codes are Kafka's.
 */
import { KafkaError } from '../protocol/errors.ts'
import type { DelegationToken, TokenParties } from './delegation-tokens.ts'

export interface TokenTimes {
  /** The longest time from the creation of a token to its end. */
  readonly lifetimeMsMax: number
  /** The longest time until a token must be renewed. */
  readonly renewalMsMax: number
}

/** Creates a token. The client can ask for a shorter lifetime than the longest, or for none with −1. */
export function newToken(
  people: TokenParties,
  lifetimeMs: number,
  { lifetimeMsMax, renewalMsMax }: TokenTimes,
  now: number,
): DelegationToken {
  // A setting can mean "no limit".
  const endsAt = Math.min(now + shorter(lifetimeMs, lifetimeMsMax), Number.MAX_SAFE_INTEGER)
  return { ...people, issuedAt: now, expiresAt: Math.min(now + renewalMsMax, endsAt), endsAt }
}

/** Returns the token with a later expiry. */
export function renewedToken(
  token: DelegationToken,
  principal: string,
  periodMs: number,
  { renewalMsMax }: TokenTimes,
  now: number,
): DelegationToken {
  requireRenewer(token, principal)
  requireCurrent(token, now)
  return { ...token, expiresAt: Math.min(now + shorter(periodMs, renewalMsMax), token.endsAt) }
}

/** Returns the token with another expiry, or null if it ends at once because the period is negative. */
export function expiringToken(
  token: DelegationToken,
  principal: string,
  periodMs: number,
  now: number,
): DelegationToken | null {
  requireRenewer(token, principal)
  if (periodMs < 0) return null
  requireCurrent(token, now)
  return { ...token, expiresAt: Math.min(now + periodMs, token.endsAt) }
}

/** Returns whether a principal may renew the token and see its secret. */
export function isRenewer({ owner, requester, renewers }: DelegationToken, principal: string): boolean {
  return principal === owner || principal === requester || renewers.includes(principal)
}

export function isExpired({ expiresAt }: DelegationToken, now: number): boolean {
  return expiresAt <= now
}

function requireRenewer(token: DelegationToken, principal: string): void {
  if (!isRenewer(token, principal)) throw new KafkaError('DELEGATION_TOKEN_OWNER_MISMATCH')
}

function requireCurrent(token: DelegationToken, now: number): void {
  if (isExpired(token, now)) throw new KafkaError('DELEGATION_TOKEN_EXPIRED')
}

function shorter(wantedMs: number, longestMs: number): number {
  return wantedMs > 0 ? Math.min(wantedMs, longestMs) : longestMs
}
