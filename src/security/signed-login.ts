/**
 * Signs and verifies login tokens: the sessions of the console, the tokens of the store, and tickets.
 *
 *     USER.TIME.ID.NODE.KEY.SIGNATURE
 *
 * Each broker signs with an Ed25519 key that exists only in its memory. The metadata has the public keys, so
 * all brokers accept a token, also after a restart. The signature covers two things that are not in the
 * token: a purpose, so that one service does not accept the tokens of another, and the user's id and
 * credential, so that a token ends with the password and with the user.
 *
 * Invariant: nothing that a broker stores or sends to another broker can sign a token.
 */
import type { Clock } from '../base/clock.ts'
import { setNewest } from '../base/collections/maps.ts'
import type { Random } from '../base/random.ts'
import { type ScramCredential, sourceOfUser } from './credentials.ts'
import { crypto, fingerprint } from './hashes.ts'
import { accountName, type LoginRecords, type Logout } from './login-records.ts'

/** How far the clocks of two brokers may differ. */
const SKEW_MS = 60_000
const TOKEN = /^(([\w-]{1,2000})\.(\d{1,15})\.([\w-]{12})\.(\d{1,10})\.([\w-]{8}))\.([\w-]{86})$/
const ID_BYTES = 9
const KEY_ID_LENGTH = 8
/** The bytes before the 32 of an Ed25519 private key in PKCS #8 (RFC 8410). */
const PKCS8_PREFIX = '302e020100300506032b657004220420'
/** Number of signatures that need not be verified again. */
const VERIFIED_MAX = 10_000

/** What a token is valid for. */
export interface LoginScope {
  readonly purpose: string
  readonly userId: string
  /** Undefined for a user without a password. */
  readonly credential: ScramCredential | undefined
}

/** A token whose signature has not been verified yet. */
export interface SignedLogin extends Logout {
  readonly user: string
  readonly nodeId: number
  readonly keyId: string
  readonly text: string
  readonly signature: string
}

export interface SignedLoginsOptions {
  readonly nodeId: number
  readonly records: LoginRecords
  readonly clock: Pick<Clock, 'wall'>
  readonly random: Random
  /** Tries to add a public key of this broker to `records`. Never rejects. */
  publish(publicKey: string): Promise<void>
  /** Adds a logout to the `records` of all brokers. */
  revoke(account: string, logout: Logout): Promise<void>
}

/** Returns undefined if the token has another form. */
export function readLogin(token: string): SignedLogin | undefined {
  const [, text, name = '', time, id = '', nodeId, keyId = '', signature = ''] = TOKEN.exec(token) ?? []
  if (text === undefined) return undefined
  const user = Buffer.from(name, 'base64url').toString()
  return { user, issuedAt: Number(time), id, nodeId: Number(nodeId), keyId, text, signature }
}

export class SignedLogins {
  readonly #options: SignedLoginsOptions
  readonly #verified = new Map<string, true>()
  #keys: ReturnType<typeof newKeys> | undefined
  #publishing: Promise<void> | undefined

  constructor(options: SignedLoginsOptions) {
    this.#options = options
  }

  /**
   * Returns a new token. While the metadata cannot be written, only this broker may accept it: an operator
   * must be able to log in to a cluster that has lost its quorum.
   */
  async sign(user: string, scope: LoginScope): Promise<string> {
    const { nodeId, clock, random } = this.#options
    this.#keys ??= newKeys(random)
    const { privateKey, publicKey } = this.#keys
    await this.#publish(publicKey)
    const name = Buffer.from(user).toString('base64url')
    const id = random.bytes(ID_BYTES).toString('base64url')
    const text = [name, Math.floor(clock.wall()), id, nodeId, publicKey.slice(0, KEY_ID_LENGTH)].join('.')
    return `${text}.${crypto()
      .sign(null, Buffer.from(messageOf(text, scope)), privateKey)
      .toString('base64url')}`
  }

  /** Returns whether a broker has signed a token for this scope within `lifetimeMs`. See `isLoggedOut`. */
  verify(login: SignedLogin, scope: LoginScope, lifetimeMs: number): boolean {
    const { records, clock } = this.#options
    const ageMs = clock.wall() - login.issuedAt
    if (ageMs >= lifetimeMs || ageMs < -SKEW_MS) return false
    const x = [this.#keys?.publicKey, ...records.keysOf(login.nodeId)].find(key =>
      key?.startsWith(login.keyId),
    )
    if (x === undefined) return false
    const message = messageOf(login.text, scope)
    const digest = fingerprint('sha256', login.signature + message)
    if (this.#verified.has(digest)) return true
    const key = { format: 'jwk', key: { kty: 'OKP', crv: 'Ed25519', x } } as const
    if (!crypto().verify(null, Buffer.from(message), key, Buffer.from(login.signature, 'base64url')))
      return false
    setNewest(this.#verified, digest, true, VERIFIED_MAX)
    return true
  }

  isLoggedOut(login: SignedLogin, { userId }: LoginScope): boolean {
    return this.#options.records.isLoggedOut(accountName(login.user, sourceOfUser(userId)), login)
  }

  /** Revokes a verified token on all brokers. Rejects if the metadata cannot be written. */
  logOut({ user, id, issuedAt }: SignedLogin, { userId }: LoginScope): Promise<void> {
    return this.#options.revoke(accountName(user, sourceOfUser(userId)), { id, issuedAt })
  }

  async #publish(publicKey: string): Promise<void> {
    const { nodeId, records, publish } = this.#options
    if (records.keysOf(nodeId).includes(publicKey)) return
    this.#publishing ??= publish(publicKey).finally(() => {
      this.#publishing = undefined
    })
    await this.#publishing
  }
}

function newKeys(random: Random) {
  const key = Buffer.concat([Buffer.from(PKCS8_PREFIX, 'hex'), random.bytes(32)])
  const privateKey = crypto().createPrivateKey({ key, format: 'der', type: 'pkcs8' })
  return { privateKey, publicKey: privateKey.export({ format: 'jwk' }).x! }
}

function messageOf(text: string, { purpose, userId, credential }: LoginScope): string {
  return JSON.stringify([text, purpose, userId, credential?.storedKey.toString('base64')])
}
