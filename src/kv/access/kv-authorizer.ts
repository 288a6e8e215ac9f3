/**
 * Finds out who a client of the store is, and what it may do.
 *
 * As long as nobody needs to log in, `isOpen` is all that a request costs.
 */
import { CERTIFICATE_SUBJECT, type RpcHeaders } from '../../base/rpc.ts'
import { loginOriginOf } from '../../security/password-logins.ts'
import { KvError } from '../errors.ts'
import type { Span } from '../mvcc/keys.ts'
import { ALL_KEYS } from '../mvcc/spans.ts'
import type { Accounts } from './accounts.ts'
import { KeyRights, ROOT } from './key-rights.ts'

/**
 * The rights of a client, as they are at the moment. Each method throws the error for the client if it may
 * not do something.
 */
export interface ClientRights {
  /** The user, if the client has logged in. */
  readonly user: string | undefined
  readonly isRoot: boolean
  readonly roles: readonly string[]
  /** The keys for which `requireRead` throws nothing, in their order. */
  readonly readable: readonly Span[]
  requireLogin(): void
  requireRoot(): void
  requireRead(key: Buffer, rangeEnd?: Buffer): void
  requireWrite(key: Buffer, rangeEnd?: Buffer): void
}

const allow = () => {}
/** The rights of all clients while nobody needs to log in. */
export const ALL_RIGHTS: ClientRights = {
  user: undefined,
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
  readonly accounts: Accounts
  readonly #keyRights: KeyRights

  constructor(accounts: Accounts) {
    this.accounts = accounts
    this.#keyRights = new KeyRights(accounts.access)
  }

  /** Whether everyone may read and write all keys. */
  get isOpen(): boolean {
    return !this.accounts.access.isEnabled && !this.accounts.needsLogin
  }

  /** Whether everyone may change users and roles. */
  get isOpenForUsers(): boolean {
    return this.isOpen && !this.accounts.protectsUsers
  }

  /** Grows whenever a right may have changed. */
  get changes(): number {
    return this.accounts.changes
  }

  /** Returns the rights of a client. Rejects if its login is not valid. */
  async rightsOf(headers: RpcHeaders): Promise<ClientRights> {
    const { accounts } = this
    const { changes } = accounts
    // A watch outlasts the lifetime of its token, but not a logout.
    const isLoggedOut = () =>
      accounts.changes !== changes && accounts.tokens.isLoggedOut(loginOf(headers) ?? '')
    return new UserRights(await this.userOf(headers), accounts, this.#keyRights, isLoggedOut)
  }

  /** Returns the rights of a user, or of clients that have not logged in. */
  rightsOfUser(user: string | undefined): ClientRights {
    return new UserRights(user, this.accounts, this.#keyRights)
  }

  /**
   * Returns the user of a token or a password, or else the common name of the client's certificate, as etcd
   * does. etcd's clients send their token in either of two headers. Rejects if the login is not valid.
   */
  async userOf(headers: RpcHeaders): Promise<string | undefined> {
    const login = loginOf(headers)
    if (login === undefined) {
      const name = commonNameOf(headers(CERTIFICATE_SUBJECT))
      // `super.users` means the names of Kafka's clients, and for these the whole subject counts.
      return name !== undefined && this.accounts.isSuperUser(name) ? undefined : name
    }
    const isPassword = /^basic /i.test(login)
    const user = isPassword
      ? await this.accounts.userOf(login, loginOriginOf(headers))
      : this.accounts.tokens.userOf(login)
    if (user === undefined) throw new KvError(isPassword ? 'LOGIN_FAILED' : 'INVALID_TOKEN')
    return user
  }
}

class UserRights implements ClientRights {
  readonly user: string | undefined
  readonly #accounts: Accounts
  readonly #keyRights: KeyRights
  readonly #isLoggedOut: () => boolean
  /** The id that the user had at the login. Undefined without a password. */
  readonly #userId: string | undefined

  constructor(user: string | undefined, accounts: Accounts, keyRights: KeyRights, isLoggedOut = () => false) {
    this.#isLoggedOut = isLoggedOut
    this.user = user
    this.#accounts = accounts
    this.#keyRights = keyRights
    this.#userId = user === undefined ? undefined : accounts.idOf(user)
  }

  get isRoot(): boolean {
    if (this.user === undefined || this.#hasEnded) return false
    return this.roles.includes(ROOT) || this.#accounts.isAdministrator(this.user)
  }

  get roles(): readonly string[] {
    return this.#accounts.access.users.get(this.user ?? '') ?? []
  }

  get readable(): readonly Span[] {
    if (this.user === undefined || this.#hasEnded) return []
    return this.isRoot || this.#sharesKeys ? [ALL_KEYS] : this.#keyRights.readableBy(this.user)
  }

  requireLogin(): void {
    if (this.user === undefined || this.#hasEnded) this.#deny()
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
    return this.#accounts.sharesKeys && !this.#accounts.access.isEnabled
  }

  get #hasEnded(): boolean {
    return (
      this.#userId !== undefined && (this.#accounts.idOf(this.user!) !== this.#userId || this.#isLoggedOut())
    )
  }

  #require(kind: 'read' | 'write', key: Buffer, rangeEnd: Buffer): void {
    if (this.isRoot) return
    this.requireLogin()
    if (this.#sharesKeys) return
    if (!this.#keyRights.allows(this.user!, kind, key, rangeEnd)) this.#deny()
  }

  #deny(): never {
    this.#accounts.noteRefusal(this.user)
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
