/**
 * Proves that two brokers know the same secret, without sending it.
 *
 * Each side sends a random nonce, and proves the secret with an HMAC over both nonces and the names of both
 * sides. The role is part of the text, so that a proof cannot be sent back to its author. With TLS, so is
 * a value that only the two ends of the session know, so that a relay cannot pass a proof on (RFC 9266).
 */
import type * as Crypto from 'node:crypto'

export interface ProofText {
  /** The side that proves the secret. */
  readonly role: 'dialer' | 'acceptor'
  readonly clusterId: string
  readonly dialer: { readonly nodeId: number; readonly nonce: string }
  readonly acceptor: { readonly nodeId: number; readonly nonce: string }
  /** The channel binding of the session. Undefined without TLS, and in a runtime that has none. */
  readonly binding: Buffer | undefined
}

const NO_PROOF = Buffer.alloc(0)

/** Returns the proof, which is empty if there is no secret. */
export function proofOf(
  secret: string | null,
  { role, clusterId, dialer, acceptor, binding }: ProofText,
): Buffer {
  if (secret === null) return NO_PROOF
  const text = [role, clusterId, dialer.nodeId, dialer.nonce, acceptor.nodeId, acceptor.nonce].join('\n')
  const bound = binding ? `\n${binding.toString('hex')}` : ''
  return crypto()
    .createHmac('sha256', secret)
    .update(text + bound)
    .digest()
}

/** Compares two proofs in a time that does not depend on where they differ. */
export function isSameProof(a: Buffer, b: Buffer): boolean {
  return a.length === b.length && crypto().timingSafeEqual(a, b)
}

function crypto(): typeof Crypto {
  return process.getBuiltinModule('node:crypto')
}
