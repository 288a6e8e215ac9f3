/**
 * Creates and changes delegation tokens, removes those that have expired, and finds the token with which a
 * client logs in (KIP-48).
 *
 * The metadata has the tokens without their secrets. All brokers derive these from
 * `delegation.token.secret.key`. Without this setting there are no tokens.
 */

import type { BackgroundTask, BackgroundTasks } from '../../base/background-tasks.ts'
import type { Clock } from '../../base/clock.ts'
import type { Logger } from '../../base/logger.ts'
import type { Random } from '../../base/random.ts'
import type { RetentionClock } from '../../base/retention-clock.ts'
import type { ClusterAdmin } from '../../cluster/admin.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import type { AccessChange } from '../../cluster/metadata/access-records.ts'
import { KafkaError } from '../../protocol/errors.ts'
import type { DelegationToken, TokenParties } from '../../security/delegation-tokens.ts'
import type { ScramAccount } from '../../security/sasl/scram.ts'
import { TokenSecrets } from '../../security/token-secrets.ts'
import {
  expiringToken,
  isExpired,
  newToken,
  renewedToken,
  type TokenTimes,
} from '../../security/token-terms.ts'
import type { SettingsReader } from '../../settings/broker-settings.ts'
import type { Users } from './users.ts'

export interface DelegationTokenIssuerOptions {
  readonly config: SettingsReader
  readonly cluster: Pick<Cluster, 'metadata' | 'isController'> & {
    readonly admin: Pick<ClusterAdmin, 'changeAccess'>
  }
  readonly users: Users
  readonly clock: Clock
  readonly tasks: BackgroundTasks
  readonly time: RetentionClock
  readonly random: Random
  readonly logger: Logger
}

export interface IssuedToken {
  readonly tokenId: string
  readonly token: DelegationToken
  readonly secret: Buffer
}

const ID_BYTES = 16
const USER_PREFIX = 'User:'

export class DelegationTokenIssuer {
  readonly #options: DelegationTokenIssuerOptions
  readonly #secrets: TokenSecrets | undefined
  readonly #times: TokenTimes
  readonly #task: BackgroundTask | undefined

  constructor(options: DelegationTokenIssuerOptions) {
    this.#options = options
    const { config } = options
    const key = config.value('delegation.token.secret.key')
    this.#secrets = key ? new TokenSecrets(key) : undefined
    this.#times = {
      lifetimeMsMax: config.value('delegation.token.max.lifetime.ms'),
      renewalMsMax: config.value('delegation.token.expiry.time.ms'),
    }
    if (!this.#secrets) return
    const everyMs = config.value('delegation.token.expiry.check.interval.ms')
    const onFailure = (error: unknown) => {
      const text = `could not remove expired delegation tokens: ${error}`
      options.logger.limited('expired-tokens', { event: 'expired-tokens-kept' }, text)
    }
    this.#task = options.tasks.start('token-expiry', { everyMs, onFailure }, () => this.#removeExpired())
  }

  /** Returns all tokens with their secrets. Throws if the broker has no tokens. */
  list(): IssuedToken[] {
    const secrets = this.#requireSecrets()
    const { all } = this.#options.cluster.metadata.tokens
    return Array.from(all, ([tokenId, token]) => ({ tokenId, token, secret: secrets.secretOf(tokenId) }))
  }

  /** Creates a token. The owner, the requester and the renewers are principals such as `User:alice`. */
  async create(people: TokenParties, lifetimeMs: number, requesterId?: string): Promise<IssuedToken> {
    const secrets = this.#requireSecrets()
    const { cluster, clock, random, logger } = this.#options
    const tokenId = newTokenId(random)
    const token = newToken(people, lifetimeMs, this.#times, clock.wall())
    const { tokens, credentials } = cluster.metadata
    const user = people.requester.slice(USER_PREFIX.length)
    if (tokens.limitExceededBy(token)) await this.#removeExpired()
    await cluster.admin.changeAccess(() => {
      // The user may have been deleted while this change has waited for its turn.
      if (credentials.isRevoked({ user, userId: requesterId }))
        throw new KafkaError('DELEGATION_TOKEN_AUTHORIZATION_FAILED')
      const limit = tokens.limitExceededBy(token)
      if (limit) {
        // The response has no field for a message.
        logger.limited('token-refused', { event: 'token-refused', user }, limit)
        throw new KafkaError('POLICY_VIOLATION', limit)
      }
      return { changes: [{ type: 'delegationToken', tokenId, value: token }], result: undefined }
    })
    this.#log('a delegation token was created', people.requester, tokenId, token)
    return { tokenId, token, secret: secrets.secretOf(tokenId) }
  }

  /** Makes the token with this secret valid for longer. Returns its new expiry. */
  renew(secret: Buffer, principal: string, periodMs: number): Promise<number> {
    return this.#change(secret, principal, 'a delegation token was renewed', (token, now) =>
      renewedToken(token, principal, periodMs, this.#times, now),
    )
  }

  /**
   * Changes the expiry of the token with this secret, and returns it. A negative period ends the token now.
   */
  expire(secret: Buffer, principal: string, periodMs: number): Promise<number> {
    return this.#change(secret, principal, 'the expiry of a delegation token was changed', (token, now) =>
      expiringToken(token, principal, periodMs, now),
    )
  }

  /** Returns the owner of a token as somebody who can log in with it. */
  async findAccount(tokenId: string, mechanism: number): Promise<ScramAccount | undefined> {
    const { cluster, users, clock } = this.#options
    const findValid = () => {
      const found = cluster.metadata.tokens.find(tokenId)
      return found && !isExpired(found, clock.wall()) ? found : undefined
    }
    const found = findValid()
    if (!this.#secrets || !found || found.jaasUsers?.some(name => !users.hasJaasUser(name))) return undefined
    const user = found.owner.slice(USER_PREFIX.length)
    const isRevoked = () => findValid() === undefined
    const logIn = () => {
      const token = findValid()
      return (
        token && { user, userId: users.idOf(user), isByToken: true, expiresAt: token.expiresAt, isRevoked }
      )
    }
    return { logIn, credential: await this.#secrets.credentialOf(tokenId, mechanism) }
  }

  close(): void {
    this.#task?.stop()
  }

  async #change(
    secret: Buffer,
    principal: string,
    text: string,
    decide: (token: DelegationToken, now: number) => DelegationToken | null,
  ): Promise<number> {
    const secrets = this.#requireSecrets()
    const { cluster, clock } = this.#options
    const [tokenId, token, now] = await cluster.admin.changeAccess(() => {
      const [id, present] = secrets.find(cluster.metadata.tokens, secret) ?? []
      if (!id || !present) throw new KafkaError('DELEGATION_TOKEN_NOT_FOUND')
      const time = clock.wall()
      const value = decide(present, time)
      return {
        changes: [{ type: 'delegationToken', tokenId: id, value }],
        result: [id, value, time] as const,
      }
    })
    this.#log(text, principal, tokenId, token)
    return token?.expiresAt ?? now
  }

  #requireSecrets(): TokenSecrets {
    if (!this.#secrets) throw new KafkaError('DELEGATION_TOKEN_AUTH_DISABLED')
    return this.#secrets
  }

  /** Removes the tokens that have expired, if this broker is the controller. */
  async #removeExpired(): Promise<void> {
    const { cluster } = this.#options
    if (!cluster.isController || this.#removalsOfExpired().length === 0) return
    const decide = () => ({ changes: this.#removalsOfExpired(), result: undefined })
    await cluster.admin.changeAccess(decide)
  }

  /** Returns the changes that remove the expired tokens. */
  #removalsOfExpired(): AccessChange[] {
    const { cluster, time } = this.#options
    const now = time.read()
    return Array.from(cluster.metadata.tokens.all).flatMap(([tokenId, token]) =>
      isExpired(token, now) ? [{ type: 'delegationToken', tokenId, value: null }] : [],
    )
  }

  #log(text: string, principal: string, tokenId: string, token: DelegationToken | null): void {
    const fields = {
      event: 'token-changed',
      user: principal.slice(USER_PREFIX.length),
      tokenId,
      owner: token?.owner,
    }
    this.#options.logger.info({ ...fields, expiresAt: token?.expiresAt }, text)
  }
}

/** Returns an id that does not begin like an option of a command, so that people can use it there. */
function newTokenId(random: Random): string {
  const id = random.bytes(ID_BYTES).toString('base64url')
  return id.startsWith('-') ? newTokenId(random) : id
}
