/**
 * The client's side of a login with SCRAM (RFC 5802, RFC 7677). The client does not send the password, and
 * the broker proves that it knows the user. `security/sasl/scram` shows the messages.
 */
import type { Random } from '../base/random.ts'
import { type HashName, hash, hashPassword, hmac, isSameSecret } from '../security/hashes.ts'

/** Sends a message of a login, and returns the answer of the broker. */
export type SendLogin = (message: Buffer) => Promise<Buffer>

export interface ScramUser {
  readonly hashName: HashName
  readonly user: string
  readonly password: string
  /** Whether user and password are those of a delegation token. */
  readonly isToken: boolean
}

/** Thrown if the broker does not behave as SCRAM demands. It may be somebody else who wants the password. */
export class ScramError extends Error {
  override name = 'ScramError'
}

const NONCE_BYTES = 18
/** With fewer iterations, a broker could find out the password from our proof. */
const ITERATIONS_MIN = 4_096
/** A hash with this number takes about a second. */
const ITERATIONS_MAX = 1_000_000

export async function logInWithScram(send: SendLogin, account: ScramUser, random: Random): Promise<void> {
  const { hashName, user, password, isToken } = account
  const nonce = random.bytes(NONCE_BYTES).toString('base64url')
  const first = `n=${encodeName(user)},r=${nonce}${isToken ? ',tokenauth=true' : ''}`
  const challenge = String(await send(Buffer.from(`n,,${first}`)))
  const { salt, iterations, bothNonces } = parseChallenge(challenge, nonce)
  const salted = await hashPassword(hashName, password, salt, iterations)
  const unproved = `c=biws,r=${bothNonces}` // biws is `n,,` in base64
  const text = `${first},${challenge},${unproved}`
  const clientKey = hmac(hashName, salted, 'Client Key')
  const signature = hmac(hashName, hash(hashName, clientKey), text)
  const proof = Buffer.from(clientKey.map((byte, index) => byte ^ signature[index]!))
  const answer = String(await send(Buffer.from(`${unproved},p=${proof.toString('base64')}`)))
  const expected = hmac(hashName, hmac(hashName, salted, 'Server Key'), text)
  const shown = /^v=([^,]+)/.exec(answer)?.[1] ?? ''
  if (!isSameSecret(Buffer.from(shown, 'base64'), expected))
    throw new ScramError(
      "the broker's SCRAM signature is invalid, so it has not proved that it knows this user",
    )
}

function parseChallenge(text: string, nonce: string) {
  const [, bothNonces, salt, iterations] = /^r=([^,]+),s=([^,]+),i=(\d+)(?:,|$)/.exec(text) ?? []
  if (!bothNonces || !salt) throw new ScramError('the broker sent an invalid SCRAM response')
  if (!bothNonces.startsWith(nonce) || bothNonces === nonce)
    throw new ScramError("the broker's SCRAM nonce does not match this authentication attempt")
  const count = Number(iterations)
  if (count < ITERATIONS_MIN || count > ITERATIONS_MAX)
    throw new ScramError(`the broker requires ${iterations} iterations, which is outside the safe range`)
  return { bothNonces, salt: Buffer.from(salt, 'base64'), iterations: count }
}

/** Encodes the characters that have a meaning in messages of SCRAM. */
function encodeName(name: string): string {
  return name.replaceAll('=', '=3D').replaceAll(',', '=2C')
}
