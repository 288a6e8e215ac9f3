/**
 * Finds out who a client of the store is, and what it may do.
 *
 * Invariants:
 * - A client that the Kafka listeners would refuse has only the roles that its user was granted in the store.
 * - As long as a client need not log in, `isOpenTo` is all that its request costs.
 */

import type { QuotaOwner } from '../../base/owner-quota.ts'
import { CERTIFICATE_SUBJECT, CLIENT_HOST, type RpcHeaders } from '../../base/rpc.ts'
import { ROOT_ROLE } from '../../security/kv-auth-state.ts'
import { loginOriginOf } from '../../security/password-authenticator.ts'
import { KvError } from '../errors.ts'
import type { KvSpan } from '../mvcc/keys.ts'
import { ALL_KEYS } from '../mvcc/spans.ts'
import { KeyRights } from './key-rights.ts'
import type { KvAccounts } from './kv-accounts.ts'

/**
 * The rights of a client, as they are at the moment. Each method throws the error for the client if it may
 * not do something.
 */
export interface ClientRights {
  /** The user, if the client has logged in. */
  readonly user: string | undefined
  /**
   * The user towards whose share of the quota the client's writes count. There is none for the only
   * writer, or for one who needs no permission for any key, because a share would protect nobody.
   */
  readonly keyOwner: QuotaOwner
  readonly isRoot: boolean
  readonly roles: readonly string[]
  /** The keys for which `requireRead` throws nothing, in their order. */
  readonly readable: readonly KvSpan[]
  requireLogin(): void
  requireRoot(): void
  requireRead(key: Buffer, rangeEnd?: Buffer): void
  requireWrite(key: Buffer, rangeEnd?: Buffer): void
}

const allow = () => {}
/** The rights of all clients while nobody needs to log in. */
export const ALL_RIGHTS: ClientRights = {
  user: undefined,
  keyOwner: undefined,
  isRoot: true,
  roles: [],
  readable: [ALL_KEYS],
  requireLogin: allow,
  requireRoot: allow,
  requireRead: allow,
  requireWrite: allow,
}

const NO_END = Buffer.alloc(0)

export class KvAuthorizer {
  readonly accounts: KvAccounts
  readonly #keyRights: KeyRights

  constructor(accounts: KvAccounts) {
    this.accounts = accounts
    this.#keyRights = new KeyRights(accounts.access)
  }

  /** Whether no client gets in without a login. */
  get needsLogin(): boolean {
    return this.accounts.access.isEnabled || this.accounts.needsLogin
  }

  /** Whether every user whom the Kafka listeners admit may read and write all keys. */
  get sharesKeys(): boolean {
    return this.accounts.sharesKeys && !this.accounts.access.isEnabled
  }

  /** Returns whether a client, given by its headers or its address, may use all keys without a login. */
  isOpenTo(client: RpcHeaders | string): boolean {
    const host = typeof client === 'string' ? client : hostOf(client)
    return !this.accounts.access.isEnabled && !this.accounts.needsLoginFrom(host)
  }

  /** Returns whether a client may change users and roles without a login. They are Kafka's users too. */
  areUsersOpenTo(headers: RpcHeaders): boolean {
    return this.isOpenTo(headers) && !this.accounts.protectsUsers
  }

  /** Grows whenever a right may have changed. */
  get changes(): number {
    return this.accounts.changes
  }

  /** Returns the rights of a client. Rejects if its login is not valid. */
  async rightsOf(headers: RpcHeaders): Promise<ClientRights> {
    const { accounts } = this
    const host = hostOf(headers)
    if (loginOf(headers) === undefined) {
      const { user, principal } = this.#holderOfCertificate(headers)
      // The store and the Kafka listeners may know the holder by different names. Revoking either counts.
      const countRevocations = () =>
        accounts.revocationsOf(user ?? '') + accounts.revocationsOf(principal ?? '')
      const revocations = countRevocations()
      return new UserRights(user, accounts, this.#keyRights, {
        isAdmitted: () => principal !== undefined || accounts.admits(host),
        hasEnded: () => countRevocations() !== revocations,
      })
    }
    const { changes } = accounts
    // A watch outlasts the lifetime of its token, but not a logout.
    const isLoggedOut = () =>
      accounts.changes !== changes && accounts.tokens.isLoggedOut(loginOf(headers) ?? '')
    return this.rightsOfUser(await this.userOf(headers), host, isLoggedOut)
  }

  /** Rejects unless a client has logged in. Returns undefined if it does not have to. */
  requireLogin(headers: RpcHeaders): Promise<void> | undefined {
    return this.isOpenTo(headers) ? undefined : this.rightsOf(headers).then(rights => rights.requireLogin())
  }

  /** Returns the user towards whose share a client's leases and watches count. */
  async ownerOf(headers: RpcHeaders): Promise<QuotaOwner> {
    return this.isOpenTo(headers) ? undefined : this.userOf(headers)
  }

  /** Returns `ClientRights.keyOwner`. */
  async keyOwnerOf(headers: RpcHeaders): Promise<QuotaOwner> {
    return this.isOpenTo(headers) ? undefined : (await this.rightsOf(headers)).keyOwner
  }

  /** Returns the rights of a user who has logged in with a password, from an address. */
  rightsOfUser(user: string | undefined, host: string, isLoggedOut?: () => boolean): ClientRights {
    const isAdmitted = () => this.accounts.admits(host, user)
    return new UserRights(user, this.accounts, this.#keyRights, { isAdmitted, hasEnded: isLoggedOut })
  }

  /**
   * Returns the user of a token or a password, or else the common name of the client's certificate, as etcd
   * does. etcd's clients send their token in either of two headers. Rejects if the login is not valid.
   */
  async userOf(headers: RpcHeaders): Promise<string | undefined> {
    const login = loginOf(headers)
    if (login === undefined) return this.#holderOfCertificate(headers).user
    const isPassword = /^basic /i.test(login)
    const user = isPassword
      ? await this.accounts.userOf(login, loginOriginOf(headers))
      : this.accounts.tokens.userOf(login)
    if (user === undefined) throw new KvError(isPassword ? 'LOGIN_FAILED' : 'INVALID_TOKEN')
    return user
  }

  /**
   * For the Kafka listeners, the whole subject counts. So a mere common name must not stand in for one of
   * their users: a super user, or somebody with a password, such as `root`. `principal` is their user, if
   * they accept the certificate.
   */
  #holderOfCertificate(headers: RpcHeaders): { user: string | undefined; principal: string | undefined } {
    const { accounts } = this
    const subject = headers(CERTIFICATE_SUBJECT)
    const principal = accounts.userOfCertificate(subject, hostOf(headers))
    const isTrusted = principal !== undefined
    const name = commonNameOf(subject)
    if (name === undefined || (isTrusted && accounts.isSuperUser(principal)))
      return { user: principal, principal }
    const isGuarded = accounts.protectsUsers || !accounts.admits(hostOf(headers))
    const isTaken = accounts.isSuperUser(name) || (isGuarded && accounts.idOf(name) !== undefined)
    return { user: isTaken ? principal : name, principal }
  }
}

const hostOf = (headers: RpcHeaders) => headers(CLIENT_HOST) ?? ''

/** What may change about a login while its request lasts. */
interface LoginState {
  /** Returns whether the Kafka listeners would let the client in. */
  readonly isAdmitted: () => boolean
  readonly hasEnded?: (() => boolean) | undefined
}

class UserRights implements ClientRights {
  readonly user: string | undefined
  readonly #accounts: KvAccounts
  readonly #keyRights: KeyRights
  readonly #login: LoginState
  /** The id that the user had at the login. Undefined without a password. */
  readonly #userId: string | undefined

  constructor(user: string | undefined, accounts: KvAccounts, keyRights: KeyRights, login: LoginState) {
    this.#login = login
    this.user = user
    this.#accounts = accounts
    this.#keyRights = keyRights
    this.#userId = user === undefined ? undefined : accounts.idOf(user)
  }

  get keyOwner(): QuotaOwner {
    if (this.user === undefined || this.isRoot || this.#sharesKeys) return undefined
    return this.#keyRights.hasOtherWriter(this.user) ? this.user : undefined
  }

  get isRoot(): boolean {
    if (this.user === undefined || this.#hasEnded) return false
    return (
      this.roles.includes(ROOT_ROLE) ||
      (this.#accounts.isAdministrator(this.user) && this.#login.isAdmitted())
    )
  }

  get roles(): readonly string[] {
    return this.#accounts.access.users.get(this.user ?? '') ?? []
  }

  get readable(): readonly KvSpan[] {
    if (this.user === undefined || this.#hasEnded) return []
    return this.isRoot || this.#sharesKeys ? [ALL_KEYS] : this.#keyRights.readableBy(this.user)
  }

  requireLogin(): void {
    if (this.user === undefined || this.#hasEnded) this.#deny()
    // A login is enough to grant and revoke leases, so it must not count where Kafka would allow nothing.
    const hasAnyRight =
      this.roles.length > 0 || this.isRoot || (this.#accounts.sharesKeys && this.#login.isAdmitted())
    if (!hasAnyRight) this.#deny()
  }

  requireRoot(): void {
    if (!this.isRoot) this.#deny()
  }

  requireRead(key: Buffer, rangeEnd = NO_END): void {
    this.#require('read', key, rangeEnd)
  }

  requireWrite(key: Buffer, rangeEnd = NO_END): void {
    this.#require('write', key, rangeEnd)
  }

  get #sharesKeys(): boolean {
    return this.#accounts.sharesKeys && !this.#accounts.access.isEnabled && this.#login.isAdmitted()
  }

  get #hasEnded(): boolean {
    if (this.#login.hasEnded?.()) return true
    return this.#userId !== undefined && this.#accounts.idOf(this.user!) !== this.#userId
  }

  #require(kind: 'read' | 'write', key: Buffer, rangeEnd: Buffer): void {
    if (this.isRoot) return
    this.requireLogin()
    if (this.#sharesKeys) return
    if (!this.#keyRights.allows(this.user!, kind, key, rangeEnd)) this.#deny()
  }

  #deny(): never {
    this.#accounts.recordDenial(this.user)
    throw new KvError(this.user === undefined ? 'USER_EMPTY' : 'PERMISSION_DENIED')
  }
}

function loginOf(headers: RpcHeaders): string | undefined {
  return (headers('token') ?? headers('authorization'))?.replace(/^bearer /i, '')
}

/** Returns the common name in the subject of a certificate, which is written as in RFC 2253. */
function commonNameOf(subject = ''): string | undefined {
  // Other parts may contain the text `,CN=` too, but then the comma follows a backslash.
  const parts = subject.match(/(?:[^,+\\]|\\.)+/g) ?? []
  const name = parts.find(part => part.startsWith('CN='))?.slice('CN='.length)
  return name?.includes('\\00') ? undefined : name?.replace(/\\(.)/g, '$1')
}
