/**
 * Knows the users of this broker: those that the cluster stores, those of `sasl.jaas.config`, and external
 * ones. Every port asks here whether a password is right, and whether a principal has ended.
 *
 * Invariants:
 * - An account is admitted only if a Kafka listener that the client can reach would accept its password.
 * - Brokers may have different JAAS users. A broker refuses what was derived from one that it lacks, but
 *   never deletes it.
 * - Brokers of one cluster derive the same credential from the same JAAS password.
 */
import type { Clock } from '../../base/clock.ts'
import type { Random } from '../../base/random.ts'
import {
  type Credentials,
  credentialFrom,
  SCRAM_ITERATIONS,
  type ScramCredential,
  ScramMechanism,
  sourceOfUser,
  type UserIdentity,
  type UserSource,
} from '../../security/credentials.ts'
import { hash, hashPassword } from '../../security/hashes.ts'
import {
  findCredential,
  type LoginOrigin,
  PasswordAuthenticator,
} from '../../security/password-authenticator.ts'
import type { Login } from '../../security/sasl/mechanism.ts'
import { jaasUsers } from '../../settings/jaas.ts'
import { hasSasl } from '../../settings/listeners.ts'
import { admissionOf, admissionPolicyOf, type LoginSettings, userOfCertificate } from './admission.ts'

export interface UsersOptions extends LoginSettings {
  readonly credentials: Credentials
  readonly clusterId: string
  readonly clock: Clock
  readonly random: Random
}

/** A user, and the credential with which a client's password is compared. */
export interface UserAccount {
  readonly user: string
  readonly userId: string
  readonly mechanism: number
  readonly credential: ScramCredential
  /**
   * Whether the Kafka listeners accept that password. If not, only an explicit grant may let the client in.
   */
  readonly isAdmitted: boolean
}

export class Users {
  readonly #options: UsersOptions
  readonly #passwords: PasswordAuthenticator
  /** The password of each JAAS user, by the name of each listener that offers PLAIN. */
  readonly #jaasPasswords = new Map<string, ReadonlyMap<string, string>>()
  readonly #jaasCredentials = new Map<string, Promise<ScramCredential>>()

  constructor(options: UsersOptions) {
    this.#options = options
    const { config, credentials, clock, random } = options
    const delayMs = () => config.value('connection.failed.authentication.delay.ms')
    this.#passwords = new PasswordAuthenticator({
      credentials,
      clock,
      random: random.fork('passwords'),
      delayMs,
    })
    for (const { name } of config.listeners.filter(hasSasl))
      if (config.valueFor(name, 'sasl.enabled.mechanisms').includes('PLAIN'))
        this.#jaasPasswords.set(name, jaasUsers(config.valueFor(name, 'sasl.jaas.config', 'PLAIN') ?? ''))
  }

  get admissionPolicy(): ReturnType<typeof admissionPolicyOf> {
    return admissionPolicyOf(this.#options)
  }

  admitsAnonymous(host: string): boolean {
    return admissionOf(host, this.#options).isOpen
  }

  userOfCertificate(client: Parameters<typeof userOfCertificate>[0]): string | undefined {
    return userOfCertificate(client, this.#options)
  }

  jaasPasswordOf(user: string, listener: string): string | undefined {
    return this.#jaasPasswords.get(listener)?.get(user)
  }

  hasJaasUser(user: string): boolean {
    for (const passwords of this.#jaasPasswords.values()) if (passwords.has(user)) return true
    return false
  }

  /** Returns whom a bare name means, such as that of a token's owner. */
  sourceOf(user: string): UserSource {
    if (this.#options.credentials.credentialsOf(user)) return 'stored'
    return this.hasJaasUser(user) ? 'jaas' : 'external'
  }

  /** Returns the id that everything must carry which acts for a user from now on. */
  idOf(user: string, source = this.sourceOf(user)): string {
    return this.#options.credentials.idOf(user, source) ?? ''
  }

  /**
   * Returns whether a user was deleted or revoked since it had this id, or is missing from the JAAS users.
   */
  hasEnded(identity: UserIdentity): boolean {
    const { user, userId = '' } = identity
    return (
      this.#options.credentials.isRevoked(identity) ||
      (sourceOfUser(userId) === 'jaas' && !this.hasJaasUser(user))
    )
  }

  /** Returns a login that ends with its user. Call it in the turn in which the proof is known to be valid. */
  loginOf(user: string, source: UserSource): Login {
    const identity = { user, userId: this.idOf(user, source) }
    const { credentials } = this.#options
    // Each request asks, so the id is compared only after a change.
    let validAt = credentials.changes
    const isRevoked = () => {
      if (validAt !== credentials.changes && !credentials.isRevoked(identity)) validAt = credentials.changes
      return validAt !== credentials.changes
    }
    return { ...identity, isRevoked }
  }

  /**
   * Returns the account of a user for a client's address. As with PLAIN, a JAAS user shadows a stored one.
   */
  async accountOf(user: string, host: string): Promise<UserAccount | undefined> {
    return (await this.#jaasAccountOf(user, host)) ?? this.storedAccountOf(user, host)
  }

  /**
   * Returns a stored user with the newest password that a listener accepts, or else with the newest of all.
   * Kafka's tools change one mechanism at a time, so the two passwords of a user can differ.
   */
  storedAccountOf(user: string, host: string): UserAccount | undefined {
    const { credentials } = this.#options
    const newest = findCredential(credentials, user)
    if (!newest) return undefined
    const { withPasswords, scramMechanisms } = admissionOf(host, this.#options)
    const isAcceptedByPlain = withPasswords.some(
      ({ name }) => this.#jaasPasswords.get(name)?.has(user) === false,
    )
    const accepted = isAcceptedByPlain
      ? newest
      : [...credentials.credentialsOf(user)!].findLast(([mechanism]) => scramMechanisms.includes(mechanism))
    const [mechanism, credential] = accepted ?? newest
    return {
      user,
      userId: credential.userId ?? '',
      mechanism,
      credential,
      isAdmitted: accepted !== undefined,
    }
  }

  /**
   * Checks a password that has arrived outside SASL, and returns its account if it is right. Throws a
   * `TooManyLoginsError` if the client has guessed too often.
   */
  async checkPassword(
    { user, password }: { user: string; password: string },
    origin: LoginOrigin,
    among: 'all users' | 'stored users' = 'all users',
  ): Promise<UserAccount | undefined> {
    const jaas = among === 'all users' ? await this.#jaasAccountOf(user, origin.host) : undefined
    const findAccount = () => jaas ?? this.storedAccountOf(user, origin.host)
    const account = findAccount()
    const isRight = await this.#passwords.isRight(user, password, origin, () => {
      const current = findAccount()
      return current && [current.mechanism, current.credential]
    })
    return isRight ? account : undefined
  }

  async #jaasAccountOf(user: string, host: string): Promise<UserAccount | undefined> {
    for (const { name } of admissionOf(host, this.#options).withPasswords) {
      const password = this.jaasPasswordOf(user, name)
      if (password === undefined) continue
      const key = `${name} ${user}`
      if (!this.#jaasCredentials.has(key)) this.#jaasCredentials.set(key, this.#derive(user, password))
      const credential = await this.#jaasCredentials.get(key)!
      const userId = this.idOf(user, 'jaas')
      return { user, userId, mechanism: ScramMechanism.SHA_256, credential, isAdmitted: true }
    }
    return undefined
  }

  /**
   * With a credential like a stored one, a JAAS password has the same throttle, and its sessions end with it.
   */
  async #derive(user: string, password: string): Promise<ScramCredential> {
    const salt = hash('sha256', Buffer.from(`${this.#options.clusterId} ${user}`))
    const iterations = SCRAM_ITERATIONS.min
    const saltedPassword = await hashPassword('sha256', password, salt, iterations)
    return credentialFrom(ScramMechanism.SHA_256, { saltedPassword, salt, iterations })
  }
}
