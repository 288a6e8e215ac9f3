/** The users of a key-value store without a cluster. Changes take effect at once. */
import type { Clock } from '../../../src/base/clock.ts'
import { completeUserChanges } from '../../../src/cluster/controller/user-lifecycle.ts'
import type { AccessChange } from '../../../src/cluster/metadata/access-records.ts'
import { MetadataImage } from '../../../src/cluster/metadata/metadata-image.ts'
import { AccessCommand, decideAccess, type NewAccessCommand } from '../../../src/kv/access/access-command.ts'
import type { KvAccounts } from '../../../src/kv/access/kv-accounts.ts'
import { LoginTokens } from '../../../src/kv/access/login-tokens.ts'
import { decodeMessage, encodeMessage } from '../../../src/protocol/protobuf/protobuf-message.ts'
import { credentialFrom, ScramMechanism, saltPassword } from '../../../src/security/credentials.ts'
import {
  type LoginOrigin,
  PasswordAuthenticator,
  parseBasicAuth,
} from '../../../src/security/password-authenticator.ts'
import { SeededRandom } from './seeded-random.ts'
import { signedLoginsOn } from './signed-logins.ts'

export class MemoryAccounts implements KvAccounts {
  readonly metadata = new MetadataImage()
  readonly access = this.metadata.storeAccess
  readonly passwords: PasswordAuthenticator
  readonly tokens: LoginTokens
  readonly #random = new SeededRandom(2)
  needsLogin = false
  sharesKeys = false
  protectsUsers = false
  readonly superUsers = new Set<string>()
  /** The users who were refused something. */
  readonly refused: (string | undefined)[] = []

  constructor(clock: Clock, lifetimeMs = 300_000) {
    const { credentials } = this.metadata
    this.passwords = new PasswordAuthenticator({
      credentials,
      clock,
      random: new SeededRandom(1),
      delayMs: () => 100,
    })
    this.tokens = new LoginTokens(credentials, signedLoginsOn(this.metadata.logins, clock), clock, lifetimeMs)
  }

  get changes(): number {
    return this.access.changes + this.metadata.credentials.changes + this.metadata.logins.changes
  }

  get userNames(): readonly string[] {
    return [...this.access.users.keys()]
  }

  needsLoginFrom(): boolean {
    return this.needsLogin
  }

  admits(): boolean {
    return true
  }

  userOfCertificate(): undefined {}

  isSuperUser(user: string): boolean {
    return this.superUsers.has(user)
  }

  isAdministrator(user: string): boolean {
    return this.superUsers.has(user)
  }

  revocationsOf(user: string): number {
    return this.metadata.credentials.revocations.get(user) ?? 0
  }

  idOf(user: string): string | undefined {
    return this.metadata.credentials.idOf(user)
  }

  hasPassword(user: string, password: string, origin: LoginOrigin): Promise<boolean> {
    return this.passwords.isRight(user, password, origin)
  }

  async userOf(authorization: string, origin: LoginOrigin): Promise<string | undefined> {
    const login = parseBasicAuth(authorization)
    return login && (await this.hasPassword(login.user, login.password, origin)) ? login.user : undefined
  }

  async credentialsOf(password: string) {
    const mechanism = ScramMechanism.SHA_256
    const salted = await saltPassword(mechanism, password, new SeededRandom(1))
    return [{ mechanism, ...credentialFrom(mechanism, salted) }]
  }

  storedCredentialsOf(user: string) {
    const credentials = this.metadata.credentials.credentialsOf(user) ?? []
    return Array.from(credentials, ([mechanism, credential]) => ({ mechanism, ...credential }))
  }

  async change(command: NewAccessCommand): Promise<void> {
    this.decide(command)
  }

  /** Carries out a command, and returns the changes that it has made. */
  decide(command: NewAccessCommand): AccessChange[] {
    const { credentials } = this.metadata
    const hasSuperUsers = this.superUsers.size > 0
    const state = { access: this.access, credentials, hasSuperUsers, random: new SeededRandom(1) }
    const changes = decideAccess(decodeMessage(AccessCommand, encodeMessage(AccessCommand, command)), state)
    this.metadata.replayAll(completeUserChanges(changes, this.metadata, this.#random))
    return changes
  }

  recordDenial(user: string | undefined): void {
    this.refused.push(user)
  }
}
