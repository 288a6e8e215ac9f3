/**
 * Signs and reads the token that a client gets for its password.
 *
 *     USER.TIME.SIGNATURE
 *
 * The key of the signature is the user's credential. So every broker accepts the token without being told,
 * and a new password ends it everywhere. The signature also covers a purpose, so one service does not accept
 * the tokens of another.
 */
import type { ScramCredential } from './credentials.ts'
import { hmac, isSameSecret } from './hashes.ts'

/** How far the clocks of two brokers may differ. */
const SKEW_MS = 60_000

export interface Signer {
  readonly purpose: string
  readonly credential: ScramCredential
  /** The time of the wall clock. */
  readonly nowMs: number
}

/** A token whose signature has not been checked yet. */
export interface SignedLogin {
  readonly user: string
  isValid(signer: Signer, lifetimeMs: number): boolean
}

export function signLogin(user: string, signer: Signer): string {
  const text = `${Buffer.from(user).toString('base64url')}.${signer.nowMs}`
  return `${text}.${signatureOf(text, signer).toString('base64url')}`
}

/** Returns undefined if the token has another form. */
export function readLogin(token: string): SignedLogin | undefined {
  const [, text, name, time, signature] = /^(([\w-]+)\.(\d{1,15}))\.([\w-]{43})$/.exec(token) ?? []
  if (text === undefined) return undefined
  return {
    user: Buffer.from(name!, 'base64url').toString(),
    isValid(signer, lifetimeMs) {
      const ageMs = signer.nowMs - Number(time)
      if (ageMs >= lifetimeMs || ageMs < -SKEW_MS) return false
      return isSameSecret(signatureOf(text, signer), Buffer.from(signature!, 'base64url'))
    },
  }
}

function signatureOf(text: string, { purpose, credential: { storedKey, serverKey } }: Signer): Buffer {
  return hmac('sha256', Buffer.concat([storedKey, serverKey]), `${purpose}\n${text}`)
}
