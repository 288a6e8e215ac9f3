/**
 * Gives the users in `sasl.jaas.config` credentials like those that the cluster stores. Their passwords are
 * then checked with the same limits on guessing, and the token of a session ends with them.
 *
 * Invariant: brokers of one cluster with the same password derive the same credential.
 */
import { jaasUsers } from '../broker/logins/jaas-users.ts'
import type { ListenerConfig } from '../broker/settings/listeners.ts'
import type { Config } from '../broker/settings/load.ts'
import {
  credentialFrom,
  SCRAM_ITERATIONS,
  type ScramCredential,
  ScramMechanism,
} from '../security/credentials.ts'
import { hash, hashPassword } from '../security/hashes.ts'

export class JaasCredentials {
  readonly #clusterId: string
  /** The password of each user, by the name of each listener that takes PLAIN. */
  readonly #passwords = new Map<string, ReadonlyMap<string, string>>()
  readonly #derived = new Map<string, Promise<ScramCredential>>()

  constructor(config: Config, clusterId: string) {
    this.#clusterId = clusterId
    for (const { name } of config.listeners)
      if (config.valueFor(name, 'sasl.enabled.mechanisms').includes('PLAIN'))
        this.#passwords.set(name, jaasUsers(config.valueFor(name, 'sasl.jaas.config', 'PLAIN') ?? ''))
  }

  /** Returns the credential that a user has on the first of these listeners that knows the user. */
  find(user: string, listeners: readonly ListenerConfig[]): Promise<ScramCredential> | undefined {
    for (const { name } of listeners) {
      const password = this.#passwords.get(name)?.get(user)
      if (password === undefined) continue
      const key = `${name} ${user}`
      if (!this.#derived.has(key)) this.#derived.set(key, this.#derive(user, password))
      return this.#derived.get(key)
    }
    return undefined
  }

  async #derive(user: string, password: string): Promise<ScramCredential> {
    const salt = hash('sha256', Buffer.from(`${this.#clusterId} ${user}`))
    const iterations = SCRAM_ITERATIONS.min
    const saltedPassword = await hashPassword('sha256', password, salt, iterations)
    return credentialFrom(ScramMechanism.SHA_256, { saltedPassword, salt, iterations })
  }
}
