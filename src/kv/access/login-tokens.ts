/**
 * Makes and checks the tokens that clients get when they log in to the store.
 *
 * `security/signed-login` has their form. Every broker accepts them, and a new password ends them.
 *
 * A token is valid for some time after the login. A broker that sees it in use accepts it for the same time
 * after each use, as etcd does, because many clients log in only once.
 */
import type { Clock } from '../../base/clock.ts'
import { setNewest } from '../../base/collections/maps.ts'
import type { Credentials } from '../../security/credentials.ts'
import { findCredential } from '../../security/password-authenticator.ts'
import {
  type LoginScope,
  readLogin,
  type SignedLogin,
  type SignedLogins,
} from '../../security/signed-login.ts'

/** A token that this broker has checked. */
interface Used {
  readonly login: SignedLogin
  readonly scope: LoginScope
  lastMs: number
}

const USED_MAX = 10_000

export class LoginTokens {
  readonly #credentials: Credentials
  readonly #signed: SignedLogins
  readonly #clock: Clock
  readonly #lifetimeMs: number
  readonly #used = new Map<string, Used>()

  constructor(credentials: Credentials, signed: SignedLogins, clock: Clock, lifetimeMs: number) {
    this.#credentials = credentials
    this.#signed = signed
    this.#clock = clock
    this.#lifetimeMs = lifetimeMs
  }

  /** Returns a token for a user with a password. Returns undefined if the user has none any more. */
  async issue(user: string): Promise<string | undefined> {
    const scope = this.#scopeOf(user)
    return scope && this.#signed.sign(user, scope)
  }

  /** Returns the user of a token, or undefined if it is not valid. */
  userOf(token: string): string | undefined {
    const now = this.#clock.mono()
    const known = this.#used.get(token)
    const used = known && this.#isCurrent(known, now) ? known : this.#check(token, this.#lifetimeMs)
    if (!used || this.#signed.isLoggedOut(used.login, used.scope)) return undefined
    if (used !== known) setNewest(this.#used, token, used, USED_MAX)
    used.lastMs = now
    return used.login.user
  }

  /** Revokes a token on all brokers, whatever its age: a copy may be in use on another one. */
  async logOut(token: string): Promise<void> {
    const found = this.#check(token, Infinity)
    if (found && !this.isLoggedOut(token)) await this.#signed.logOut(found.login, found.scope)
  }

  isLoggedOut(token: string): boolean {
    const login = readLogin(token)
    const scope = login && this.#scopeOf(login.user)
    return scope !== undefined && this.#signed.isLoggedOut(login!, scope)
  }

  #isCurrent({ login, scope, lastMs }: Used, now: number): boolean {
    return now - lastMs < this.#lifetimeMs && scope.credential === this.#scopeOf(login.user)?.credential
  }

  #check(token: string, lifetimeMs: number): Used | undefined {
    const login = readLogin(token)
    const scope = login && this.#scopeOf(login.user)
    return scope && this.#signed.verify(login, scope, lifetimeMs) ? { login, scope, lastMs: 0 } : undefined
  }

  #scopeOf(user: string): LoginScope | undefined {
    const credential = findCredential(this.#credentials, user)?.[1]
    return (
      credential && { purpose: 'login to the key-value store', userId: credential.userId ?? '', credential }
    )
  }
}
