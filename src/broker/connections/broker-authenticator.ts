/**
 * Creates the gates of new connections to listeners with SASL, and counts the logins.
 *
 * Who guesses passwords is slowed down: each failure from the same address doubles the time until a client
 * learns of the next one. A right password waits only behind wrong ones from its own network.
 */

import { adjustCount } from '../../base/collections/maps.ts'
import { LoginThrottle } from '../../security/login-throttle.ts'
import type { Login, SaslMechanism } from '../../security/sasl/mechanism.ts'
import type { OAuthBearer } from '../../security/sasl/oauth-bearer.ts'
import { hasSasl } from '../../settings/listeners.ts'
import { offeredMechanisms } from '../../settings/login-settings.ts'
import { FailureDelays } from '../authentication/failure-delays.ts'
import { type MechanismParts, saslMechanisms } from '../authentication/sasl-mechanisms.ts'
import { type LoginOutcomes, type RefusingDispatcher, SaslGate } from './sasl-gate.ts'

const LOGIN_MS = 10_000

export interface BrokerAuthenticatorOptions extends MechanismParts {
  readonly dispatcher: RefusingDispatcher
  /** The time in which a client must have logged in. After it, the connection is closed. */
  readonly loginMs?: number
}

export class BrokerAuthenticator implements LoginOutcomes {
  readonly #options: BrokerAuthenticatorOptions
  readonly #byListener: ReadonlyMap<string, ReadonlyMap<string, SaslMechanism>>
  readonly #delays: FailureDelays
  #throttle: LoginThrottle | undefined
  /** The number of connections that have not logged in yet, by address. */
  readonly #waiting = new Map<string, number>()
  readonly counters = { succeeded: 0, failed: 0, expired: 0 }

  constructor(options: BrokerAuthenticatorOptions) {
    this.#options = options
    const { config, clock } = options
    this.#delays = new FailureDelays(clock, config.value('connection.failed.authentication.delay.ms'))
    const withLogins = config.listeners.filter(hasSasl)
    this.#byListener = new Map(withLogins.map(({ name }) => [name, mechanismsOf(options, name)]))
  }

  /** Returns the gate for a new connection, or undefined if the listener has no logins. */
  gateFor(listener: string): SaslGate | undefined {
    const mechanisms = this.#byListener.get(listener)
    if (!mechanisms) return undefined
    const { config, clock, dispatcher, random, loginMs = LOGIN_MS } = this.#options
    this.#throttle ??= new LoginThrottle(() => clock.mono(), random.fork('logins'))
    return new SaslGate({
      dispatcher,
      mechanisms,
      clock,
      loginMs,
      sessionMs: mechanism => Math.max(0, config.valueFor(listener, 'connections.max.reauth.ms', mechanism)),
      outcomes: this,
      throttle: this.#throttle,
    })
  }

  certificateLoginOf(user: string): Login {
    return this.#options.users.loginOf(user, 'external')
  }

  /** Returns the user whom a bearer token proves to a listener, or undefined if that refuses it. */
  async checkToken(listener: string, token: string): Promise<string | undefined> {
    const mechanism = this.#byListener.get(listener)?.get('OAUTHBEARER') as OAuthBearer | undefined
    return (await mechanism?.check(token))?.user
  }

  /**
   * Returns whether too many connections from an address have not logged in yet, so that another one
   * must wait.
   */
  isFull(listener: string, host: string): boolean {
    if (!this.#byListener.has(listener)) return false
    return (this.#waiting.get(`/${host}`) ?? 0) >= this.#options.config.value('loggerhead.logins.per.ip.max')
  }

  begun(client: string): void {
    adjustCount(this.#waiting, client, 1)
  }

  ended(client: string): void {
    adjustCount(this.#waiting, client, -1)
  }

  succeeded(client: string, user: string, mechanism: string): void {
    this.counters.succeeded++
    this.#options.logger.limited(
      `login ${user} ${client}`,
      { event: 'login', user, client, mechanism },
      'a client authenticated',
      'info',
    )
  }

  failed(client: string, mechanism: string, reason: string): number {
    this.counters.failed++
    const fields = { event: 'login-failed', client, mechanism, reason }
    this.#options.logger.limited(`login-failed ${client}`, fields, 'authentication failed')
    return this.#delays.failed(client)
  }

  expired(client: string): void {
    this.counters.expired++
    const fields = { event: 'login-failed', client, reason: 'timeout' }
    this.#options.logger.limited(`login-failed ${client}`, fields, 'a client did not authenticate in time')
  }
}

function mechanismsOf(parts: MechanismParts, listener: string): ReadonlyMap<string, SaslMechanism> {
  const names = offeredMechanisms(listener, parts.config)
  return new Map(names.map(name => [name, saslMechanisms[name]!(parts, listener)]))
}
