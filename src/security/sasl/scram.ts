/**
 * The mechanisms SCRAM-SHA-256 and SCRAM-SHA-512 (RFC 5802, RFC 7677). The client proves that it knows the
 * password without sending it, and the broker proves that it knows the user.
 *
 *     client → n,,n=alice,r=fyko
 *     broker → r=fyko3rfc,s=salt,i=4096
 *     client → c=biws,r=fyko3rfc,p=proof
 *     broker → v=signature
 *
 * - An unknown user gets the same answers as a known one with a wrong password.
 * - librdkafka before 2.6.1 repeats its own nonce in the second message. That is accepted, because the proof
 *   covers the message as it was sent.
 */
import type { Random } from '../../base/random.ts'
import { hashNameOf, type ScramCredential } from '../credentials.ts'
import { type HashName, hash, hmac, isSameSecret } from '../hashes.ts'
import {
  type Login,
  LoginError,
  OTHER_USER,
  type SaslExchange,
  type SaslMechanism,
  type SaslStep,
} from './mechanism.ts'

/** A user or delegation token that can log in, with what belongs to its password. */
export interface ScramAccount {
  readonly credential: ScramCredential
  /** Returns the login of a client that has proved the password, or undefined if it is no longer valid. */
  logIn(): Login | undefined
}

/** Finds the accounts for one mechanism. */
export interface ScramAccounts {
  /** Returns undefined if there is no such user, or no such token if the client logs in with a token. */
  find(name: string, isToken: boolean): ScramAccount | undefined | Promise<ScramAccount | undefined>
  /** Returns the credential that an unknown user seems to have. */
  decoyFor(name: string): ScramCredential
}

export interface ScramOptions {
  readonly name: string
  /** Kafka's number for the mechanism. */
  readonly number: number
  readonly accounts: ScramAccounts
  readonly random: Random
}

const NONCE_BYTES = 18
/** No message of a client is longer. */
const MESSAGE_BYTES_MAX = 16 << 10

export class Scram implements SaslMechanism {
  readonly #options: ScramOptions

  constructor(options: ScramOptions) {
    this.#options = options
  }

  get name(): string {
    return this.#options.name
  }

  begin(): SaslExchange {
    return new ScramExchange(this.#options)
  }
}

/** The first message of a client. */
interface FirstMessage {
  /** The part that the second message repeats as its channel binding. */
  readonly header: string
  readonly bare: string
  readonly user: string
  readonly nonce: string
  readonly isToken: boolean
}

/** The answer to the first message, and what the second one is compared with. */
interface Challenge {
  readonly first: FirstMessage
  readonly account: ScramAccount | undefined
  readonly credential: ScramCredential
  readonly nonce: string
  readonly text: string
}

class ScramExchange implements SaslExchange {
  readonly #options: ScramOptions
  #challenge: Challenge | undefined
  triedUser: string | undefined

  constructor(options: ScramOptions) {
    this.#options = options
  }

  async take(message: Buffer): Promise<SaslStep> {
    const text = message.length <= MESSAGE_BYTES_MAX ? message.toString('utf8') : ''
    const step = this.#challenge ? this.#finish(this.#challenge, text) : await this.#begin(text)
    if (step) return step
    // As in Kafka, the client does not learn what was wrong.
    throw new LoginError(
      `Authentication failed during authentication due to invalid credentials with SASL mechanism ${this.#options.name}`,
    )
  }

  /** Answers the first message. Returns undefined if it is invalid. */
  async #begin(message: string): Promise<SaslStep | undefined> {
    const first = parseFirst(message)
    if (!first) return undefined
    const { accounts, random } = this.#options
    const account = await accounts.find(first.user, first.isToken)
    const credential = account?.credential ?? accounts.decoyFor(first.user)
    const nonce = first.nonce + random.bytes(NONCE_BYTES).toString('base64url')
    const text = `r=${nonce},s=${credential.salt.toString('base64')},i=${credential.iterations}`
    this.#challenge = { first, account, credential, nonce, text }
    return { response: Buffer.from(text) }
  }

  /** Answers the second message. Returns undefined if it is invalid, or does not prove the password. */
  #finish({ first, account, credential, nonce, text }: Challenge, message: string): SaslStep | undefined {
    const end = message.lastIndexOf(',p=')
    const unproved = message.slice(0, end)
    const [binding, repeated] = unproved.split(',')
    if (end < 0 || binding !== `c=${Buffer.from(first.header).toString('base64')}`) return undefined
    if (repeated !== `r=${nonce}` && repeated !== `r=${first.nonce}${nonce}`) return undefined
    const proof = Buffer.from(message.slice(end + ',p='.length), 'base64')
    const proved = `${first.bare},${text},${unproved}`
    const hashName = hashNameOf(this.#options.number)
    if (!first.isToken) this.triedUser = first.user
    const isRight = isProofOf(credential, hashName, proved, proof)
    const login = isRight ? account?.logIn() : undefined
    if (!login) return undefined
    const signature = hmac(hashName, credential.serverKey, proved)
    return { response: Buffer.from(`v=${signature.toString('base64')}`), login }
  }
}

/** Returns whether the client knew the password when it wrote the text. */
function isProofOf({ storedKey }: ScramCredential, hashName: HashName, text: string, proof: Buffer): boolean {
  const signature = hmac(hashName, storedKey, text)
  if (proof.length !== signature.length) return false
  const clientKey = signature.map((byte, index) => byte ^ proof[index]!)
  return isSameSecret(hash(hashName, clientKey), storedKey)
}

/** Parses the first message. Returns undefined if it is invalid. */
function parseFirst(text: string): FirstMessage | undefined {
  // A client that could bind the login to a TLS connection begins with `y`, and others with `n`.
  const [binding = '', authorization = '', name = '', nonce = '', ...extensions] = text.split(',')
  const user = name.startsWith('n=') ? decodeName(name.slice(2)) : undefined
  if ((binding !== 'n' && binding !== 'y') || !user || !/^r=[\x21-\x7e]+$/.test(nonce)) return undefined
  if (authorization !== '' && decodeName(authorization.replace(/^a=/, '')) !== user)
    throw new LoginError(OTHER_USER)
  const header = `${binding},${authorization},`
  const isToken = extensions.includes('tokenauth=true')
  return { header, bare: text.slice(header.length), user, nonce: nonce.slice(2), isToken }
}

/** Decodes the commas and equals signs in a name. Returns undefined if the name has a wrong code. */
function decodeName(text: string): string | undefined {
  if (/=(?!2C|3D)/.test(text)) return undefined
  return text.replaceAll('=2C', ',').replaceAll('=3D', '=')
}
