/**
 * Lets the key-value store use the users of the cluster, and change them.
 *
 * The controller decides all changes. Another broker passes them on, and answers when it has replayed the
 * outcome itself.
 */

import { isFailoverError, rethrowAsNotApplied, wasNotApplied } from '../../protocol/call-error.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { bytesCodec, peerMethod } from '../../protocol/peer-method.ts'
import { decodeMessage, encodeMessage } from '../../protocol/protobuf/protobuf-message.ts'
import { credentialFrom, ScramMechanism, saltPassword } from '../../security/credentials.ts'
import type { KvAuthState } from '../../security/kv-auth-state.ts'
import { TooManyLoginsError } from '../../security/login-throttle.ts'
import { type LoginOrigin, parseBasicAuth } from '../../security/password-authenticator.ts'
import { superUsersOf } from '../../settings/security/super-users.ts'
import {
  AccessCommand,
  decideAccess,
  type NewAccessCommand,
  type StoredCredential,
} from '../access/access-command.ts'
import type { KvAccounts } from '../access/kv-accounts.ts'
import { LoginTokens } from '../access/login-tokens.ts'
import { KvError } from '../errors.ts'
import { kvErrorCodec } from './kv-error-codec.ts'
import type { KvNodeOptions } from './kv-node-options.ts'

export type ClusterKvAccountsOptions = Pick<
  KvNodeOptions,
  'config' | 'cluster' | 'clock' | 'random' | 'logger' | 'users' | 'signedLogins'
>

/** Takes an encoded `AccessCommand`. */
const changeAccessMethod = peerMethod<Buffer>('kv.changeAccess', { input: bytesCodec, errors: kvErrorCodec })

const TIMEOUT_MS = 10_000
/** Time to wait until the cluster has a controller. */
const ELECTION_MS = 3_000

export class ClusterKvAccounts implements KvAccounts {
  readonly #options: ClusterKvAccountsOptions
  readonly tokens: LoginTokens
  readonly sharesKeys: boolean
  readonly #isPublic: boolean
  readonly #superUsers: ReadonlySet<string>

  constructor(options: ClusterKvAccountsOptions) {
    this.#options = options
    options.cluster.leaders.handleAsController(changeAccessMethod, encoded => this.#decide(encoded))
    const { config, cluster, clock } = options
    const hasRules = config.value('authorizer.class.name') !== ''
    this.tokens = new LoginTokens(
      cluster.metadata.credentials,
      options.signedLogins,
      clock,
      config.value('loggerhead.kv.token.lifetime.ms'),
    )
    this.sharesKeys = !hasRules || config.value('allow.everyone.if.no.acl.found')
    this.#isPublic = config.value('loggerhead.kv.public')
    this.#superUsers = hasRules ? superUsersOf(config) : new Set()
  }

  get needsLogin(): boolean {
    return !this.#isPublic && (!this.sharesKeys || this.#options.users.admissionPolicy.needsLogin)
  }

  get protectsUsers(): boolean {
    return this.#options.users.admissionPolicy.isProtected
  }

  needsLoginFrom(host: string): boolean {
    return !this.#isPublic && !(this.sharesKeys && this.#options.users.admitsAnonymous(host))
  }

  admits(host: string, user?: string): boolean {
    if (this.#isPublic && !this.protectsUsers) return true
    if (this.#options.users.admitsAnonymous(host)) return true
    return user !== undefined && this.#options.users.storedAccountOf(user, host)?.isAdmitted === true
  }

  userOfCertificate(subject: string | undefined, host: string): string | undefined {
    return this.#options.users.userOfCertificate({ subject, host, port: 'kv' })
  }

  get access(): KvAuthState {
    return this.#options.cluster.metadata.storeAccess
  }

  get changes(): number {
    const { credentials, logins } = this.#options.cluster.metadata
    return (
      this.access.changes + credentials.changes + logins.changes + this.#options.users.admissionPolicy.version
    )
  }

  get userNames(): readonly string[] {
    return [
      ...new Set([...this.access.users.keys(), ...this.#options.cluster.metadata.credentials.users]),
    ].sort()
  }

  /** Without access rules, every user may change the users of Kafka, until the store has a `root`. */
  isAdministrator(user: string): boolean {
    if (this.#options.config.value('authorizer.class.name') === '') return !this.access.isEnabled
    return this.isSuperUser(user)
  }

  isSuperUser(user: string): boolean {
    return this.#superUsers.has(`User:${user}`)
  }

  revocationsOf(user: string): number {
    return this.#options.cluster.metadata.credentials.revocations.get(user) ?? 0
  }

  idOf(user: string): string | undefined {
    return this.#options.cluster.metadata.credentials.idOf(user)
  }

  async hasPassword(user: string, password: string, origin: LoginOrigin): Promise<boolean> {
    const isRight = await this.#isRight({ user, password }, origin)
    if (isRight) {
      const { host } = origin
      const fields = { event: 'login', user, client: host, service: 'kv' }
      this.#options.logger.limited(`kv-login ${user} ${host}`, fields, 'a client has logged in', 'info')
    }
    return isRight
  }

  async userOf(authorization: string, origin: LoginOrigin): Promise<string | undefined> {
    const login = parseBasicAuth(authorization)
    return login && (await this.#isRight(login, origin)) ? login.user : undefined
  }

  async credentialsOf(password: string): Promise<readonly StoredCredential[]> {
    // A client that has sent no password wants a user without one.
    if (password === '') return []
    return Promise.all(
      Object.values(ScramMechanism).map(async mechanism => {
        const salted = await saltPassword(mechanism, password, this.#options.random)
        return { mechanism, ...credentialFrom(mechanism, salted) }
      }),
    )
  }

  storedCredentialsOf(user: string): readonly StoredCredential[] {
    const credentials = this.#options.cluster.metadata.credentials.credentialsOf(user) ?? []
    return Array.from(credentials, ([mechanism, { userId: _, ...credential }]) => ({
      mechanism,
      ...credential,
    }))
  }

  async change(command: NewAccessCommand, user: string | undefined): Promise<void> {
    const { cluster, logger } = this.#options
    const options = { timeoutMs: TIMEOUT_MS, searchMs: ELECTION_MS }
    await cluster.leaders
      .callController(changeAccessMethod, encodeMessage(AccessCommand, command), options)
      .catch(error => Promise.reject(failureOf(error)))
    const fields = { event: 'access-changed', user: user ?? null, service: 'kv', ...summaryOf(command) }
    logger.info(fields, 'a user or role of the key-value store was changed')
  }

  recordDenial(user: string | undefined): void {
    const fields = { event: 'access-denied', user: user ?? null, service: 'kv' }
    const text = 'a client of the key-value store was denied access'
    this.#options.logger.limited(`kv-denied ${user}`, fields, text)
  }

  /** Roles belong to stored users, so a JAAS user must not log in under such a name. */
  async #isRight(login: { user: string; password: string }, origin: LoginOrigin): Promise<boolean> {
    const { users, logger } = this.#options
    const account = await users.checkPassword(login, origin, 'stored users').catch(error => {
      throw error instanceof TooManyLoginsError ? new KvError('TOO_MANY_REQUESTS') : error
    })
    if (account) return true
    const fields = { event: 'login-failed', client: origin.host, service: 'kv' }
    logger.limited(`kv-login-failed ${origin.host}`, fields, 'a login has failed')
    return false
  }

  async #decide(encoded: Buffer): Promise<void> {
    const { cluster, random } = this.#options
    const { credentials, storeAccess: access } = cluster.metadata
    const state = { access, credentials, hasSuperUsers: this.#superUsers.size > 0, random }
    let hasBegun = false
    const changing = cluster.admin.changeAccess(() => {
      hasBegun = true
      return { changes: decideAccess(decodeMessage(AccessCommand, encoded), state), result: undefined }
    })
    // The controller may hand over while this change waits for earlier ones.
    await changing.catch(error => (hasBegun ? Promise.reject(error) : rethrowAsNotApplied(error)))
  }
}

/** Returns what the log says of a command. It has no passwords. */
function summaryOf(command: NewAccessCommand): Record<string, string | boolean> {
  const [action = '', details] = Object.entries(command)[0] ?? []
  const { name, user, role, isEnabled } = (details ?? {}) as Readonly<Record<string, string | undefined>>
  return {
    action,
    ...((user ?? name) && { name: user ?? name! }),
    ...(role && { role }),
    ...(isEnabled !== undefined && { isEnabled }),
  }
}

/** Returns the error as clients of the store get it. */
function failureOf(error: unknown): unknown {
  if (!(error instanceof KafkaError)) return error
  const mayBeApplied: boolean = isFailoverError(error) && !wasNotApplied(error)
  return mayBeApplied ? new KvError('TIMED_OUT') : new KvError('ACCESS_NOT_CHANGED', error.message)
}
