/** The interface to the users of the cluster, as the store needs them. `kv/node` implements it. */

import type { KvAuthState } from '../../security/kv-auth-state.ts'
import type { LoginOrigin } from '../../security/password-authenticator.ts'
import type { NewAccessCommand, StoredCredential } from './access-command.ts'
import type { LoginTokens } from './login-tokens.ts'

export interface KvAccounts {
  readonly access: KvAuthState
  /** Grows whenever a user, a role or the listeners' demands have changed, or somebody has logged out. */
  readonly changes: number
  readonly tokens: LoginTokens
  /** The names of all users, also of those who were made for Kafka's clients. */
  readonly userNames: readonly string[]
  /**
   * Whether the broker's settings demand a login of all clients, although nobody has enabled it in the store.
   */
  readonly needsLogin: boolean
  /** Whether every user may use all keys, until somebody enables authentication in the store. */
  readonly sharesKeys: boolean
  /** Whether the broker's settings protect users and roles, although keys may be open to everyone. */
  readonly protectsUsers: boolean
  /** Like `needsLogin`, for a client at an address. */
  needsLoginFrom(host: string): boolean
  /** Returns whether the Kafka listeners would admit a client, anonymously or with the password of `user`. */
  admits(host: string, user?: string): boolean
  /** Returns the user as whom the Kafka listeners would let in the holder of a certificate, if they would. */
  userOfCertificate(subject: string | undefined, host: string): string | undefined
  /** Returns whether the rules outside the store let a user do everything. */
  isAdministrator(user: string): boolean
  /** Returns whether the broker's settings name a user who may do everything. */
  isSuperUser(user: string): boolean
  /** Returns the id of a user with a password. A later user with the same name has another one. */
  idOf(user: string): string | undefined
  /** Returns how often an administrator has revoked a name. */
  revocationsOf(user: string): number
  /** Returns whether a user has the password that a client at an address has sent. */
  hasPassword(user: string, password: string, origin: LoginOrigin): Promise<boolean>
  /** Returns the user whose name and password are in a header `authorization`, if they are right. */
  userOf(authorization: string, origin: LoginOrigin): Promise<string | undefined>
  /** Returns what is stored of a password. */
  credentialsOf(password: string): Promise<readonly StoredCredential[]>
  /** Returns what is stored of a user's passwords, for a snapshot. */
  storedCredentialsOf(user: string): readonly StoredCredential[]
  /** Changes users and roles. Resolves when the change has taken effect on all brokers. */
  change(command: NewAccessCommand, user: string | undefined): Promise<void>
  /** Notes in the log that a user was refused something. */
  recordDenial(user: string | undefined): void
}
