/**
 * Checks the passwords that clients send as they are: over HTTP, and to the key-value store.
 *
 * A right password is answered at once, and a wrong one after a delay, which doubles with each further one.
 * `login-throttle` counts them, so that a stranger keeps nobody out. Names without a user are treated alike,
 * so nobody learns which users there are.
 *
 * Invariant: the throttle admits a password before any cache is asked about it. The one exception is a
 * connection that repeats the password which it has proved. Its first other password for that user ends the
 * exception, because a proxy may carry an attacker's requests over the same connection.
 */
import { backoffMs } from '../base/backoff.ts'
import { type Clock, pause } from '../base/clock.ts'
import { setNewest } from '../base/collections/maps.ts'
import type { Random } from '../base/random.ts'
import { CLIENT_HOST, CONNECTION_ID, type RpcHeaders } from '../base/rpc.ts'
import { type Credentials, isPasswordOf, type ScramCredential, ScramMechanism } from './credentials.ts'
import { hmac } from './hashes.ts'
import { type LoginAttempt, LoginThrottle } from './login-throttle.ts'

export interface PasswordAuthenticatorOptions {
  readonly credentials: Credentials
  readonly clock: Clock
  readonly random: Random
  /** Time in milliseconds until the first wrong password is answered. */
  readonly delayMs: () => number
}

/** Where a password comes from. */
export interface LoginOrigin {
  readonly host: string
  readonly connectionId?: string | undefined
}

export function loginOriginOf(headers: RpcHeaders, host = headers(CLIENT_HOST) ?? ''): LoginOrigin {
  return { host, connectionId: headers(CONNECTION_ID) }
}

/** Clients such as etcdctl wait for five seconds. After that, they could not tell what is wrong. */
const DELAY_MS_MAX = 3_000
/** Number of passwords that need not be hashed again. */
const KNOWN_MAX = 1_000
/** Number of authenticated connections that are remembered. The one that was idle longest is forgotten. */
const PROVED_MAX = 30_000

export class PasswordAuthenticator {
  readonly #options: PasswordAuthenticatorOptions
  /** The credentials whose passwords are known to be right, by a hash of name, password and credential. */
  readonly #known = new Map<string, ScramCredential>()
  /** The checks that are under way, by the same hash. Clients with the same password share one. */
  readonly #checks = new Map<string, Promise<boolean>>()
  /** The same hash of the password that a connection has proved, by its id and the user. */
  readonly #proved = new Map<string, string>()
  readonly #throttle: LoginThrottle

  constructor(options: PasswordAuthenticatorOptions) {
    this.#options = options
    this.#throttle = new LoginThrottle(() => options.clock.mono(), options.random)
  }

  /**
   * Returns whether a password fits the credential that `find` returns, both before and after the check.
   * Throws a `TooManyLoginsError` if it does not even look.
   */
  async isRight(
    user: string,
    password: string,
    { host, connectionId }: LoginOrigin,
    find = () => findCredential(this.#options.credentials, user),
  ): Promise<boolean> {
    const { credentials } = this.#options
    const [mechanism = ScramMechanism.SHA_256, credential] = find() ?? []
    const compared = credential ?? credentials.decoyFor(user, mechanism)
    const fingerprint = hmac('sha256', compared.storedKey, JSON.stringify([user, password])).toString(
      'base64',
    )
    const connection = `${connectionId} ${user}`
    if (this.#proved.get(connection) !== fingerprint) {
      this.#proved.delete(connection)
      const turn = this.#throttle.beginInTurn(user, host)
      // Without a pause, clients with the same password do not fill the limit for their user.
      const guess = 'then' in turn ? await turn : turn
      let check = this.#known.get(fingerprint) === compared || this.#checks.get(fingerprint)
      if (check) guess.end()
      else {
        check = this.#check(password, compared, mechanism, guess).finally(() =>
          this.#checks.delete(fingerprint),
        )
        this.#checks.set(fingerprint, check)
      }
      // The user may have been deleted, or may have got another password, while this one was checked.
      if (!(await check) || find()?.[1] !== compared) return false
      setNewest(this.#known, fingerprint, compared, KNOWN_MAX)
      this.#throttle.succeeded(user, host)
    }
    if (connectionId !== undefined) setNewest(this.#proved, connection, fingerprint, PROVED_MAX)
    return true
  }

  /** Compares a password. If it is wrong, the answer takes longer. */
  async #check(
    password: string,
    credential: ScramCredential,
    mechanism: number,
    guess: LoginAttempt,
  ): Promise<boolean> {
    const { clock, delayMs } = this.#options
    const begin = clock.mono()
    try {
      if (await isPasswordOf(credential, mechanism, password)) return true
      const ms = backoffMs(guess.failed() - 1, { minMs: delayMs(), maxMs: DELAY_MS_MAX })
      await pause(clock, Math.max(0, begin + ms - clock.mono()), 'wrong-password')
      return false
    } finally {
      guess.end()
    }
  }
}

/** Returns the name and password in a header `authorization`, or undefined if it has none. */
export function parseBasicAuth(
  authorization: string | undefined,
): { user: string; password: string } | undefined {
  const [, encoded = ''] = /^basic +([\w+/=-]+)$/i.exec(authorization ?? '') ?? []
  const text = Buffer.from(encoded, 'base64').toString()
  const end = text.indexOf(':')
  return end > 0 ? { user: text.slice(0, end), password: text.slice(end + 1) } : undefined
}

/**
 * Returns the credential with which a password is compared: the one that was set last. An older password of
 * another mechanism is not accepted.
 */
export function findCredential(
  credentials: Credentials,
  user: string,
): readonly [mechanism: number, ScramCredential] | undefined {
  const all = credentials.credentialsOf(user)
  return all && [...all].at(-1)
}
