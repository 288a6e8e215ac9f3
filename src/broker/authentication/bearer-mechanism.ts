/**
 * Creates the mechanism OAUTHBEARER from the settings of a listener.
 *
 * Tokens are checked with the keys of an identity provider, or not at all if the settings say so.
 * `loadConfig` makes sure that they choose exactly one of the two.
 */
import type { Clock } from '../../base/clock.ts'
import type { ReadDocument } from '../../base/documents.ts'
import type { Logger } from '../../base/logger.ts'
import { type JwtRules, signedTokens, unsignedTokens } from '../../security/bearer-tokens.ts'
import { JwksCache } from '../../security/jwks-cache.ts'
import { type CheckToken, OAuthBearer } from '../../security/sasl/oauth-bearer.ts'
import type { Config } from '../../settings/load.ts'
import type { Users } from './users.ts'

export interface BearerParts {
  readonly config: Config
  readonly users: Users
  readonly clock: Clock
  readonly readDocument: ReadDocument
  readonly logger: Logger
  /** Registers a function that runs when the broker closes. */
  readonly onClose: (close: () => void) => void
}

/** Limits for reading the keys of an identity provider. They usually have a few thousand bytes. */
const KEYS_LIMITS = { timeoutMs: 10_000, bytesMax: 1 << 20 }
/** Shortest time between two reads of the keys, whatever the settings say. */
const READ_MS_MIN = 100

export function bearerMechanism(parts: BearerParts, listener: string): OAuthBearer {
  const { logger, users } = parts
  const check = checkOf(parts, listener)
  const logIn: CheckToken = async token => {
    const { user, expiresAt } = await check(token)
    return { ...users.loginOf(user, 'external'), expiresAt }
  }
  return new OAuthBearer(logIn, reason => {
    const fields = { event: 'token-refused', listener, reason }
    logger.limited('token-refused', fields, "rejected a client's token")
  })
}

function checkOf(parts: BearerParts, listener: string): CheckToken {
  const { config, clock, readDocument, logger, onClose } = parts
  const rules: JwtRules = {
    audiences: config.valueFor(listener, 'sasl.oauthbearer.expected.audience'),
    issuer: config.valueFor(listener, 'sasl.oauthbearer.expected.issuer') || null,
    clockSkewSeconds: config.valueFor(listener, 'sasl.oauthbearer.clock.skew.seconds'),
    nameClaim: config.valueFor(listener, 'sasl.oauthbearer.sub.claim.name'),
    scopeClaim: config.valueFor(listener, 'sasl.oauthbearer.scope.claim.name'),
  }
  const url = config.valueFor(listener, 'sasl.oauthbearer.jwks.endpoint.url')
  if (!url) {
    const text = 'anyone can authenticate as any user, because loggerhead.oauthbearer.unsigned.enable is true'
    logger.warn({ event: 'unsigned-tokens', listener }, text)
    return unsignedTokens(rules, clock)
  }
  const msOf = (name: 'refresh.ms' | 'retry.backoff.ms' | 'retry.backoff.max.ms') =>
    Math.max(READ_MS_MIN, config.valueFor(listener, `sasl.oauthbearer.jwks.endpoint.${name}`))
  const keys = new JwksCache({
    url,
    read: () => readDocument(url, KEYS_LIMITS),
    refreshMs: msOf('refresh.ms'),
    retryMs: msOf('retry.backoff.ms'),
    retryMsMax: msOf('retry.backoff.max.ms'),
    clock,
    logger,
  })
  onClose(() => keys.close())
  void keys.refresh()
  return signedTokens(rules, keys.findKey, clock)
}
