/** Creates, lists, renews and expires delegation tokens (KIP-48). Principals have the form `User:ann`. */
import { CreateDelegationToken } from '../../protocol/messages/create-delegation-token.ts'
import { DescribeDelegationToken } from '../../protocol/messages/describe-delegation-token.ts'
import { ExpireDelegationToken } from '../../protocol/messages/expire-delegation-token.ts'
import { RenewDelegationToken } from '../../protocol/messages/renew-delegation-token.ts'
import { requireSuccess } from '../error-response.ts'
import type { KafkaClient } from '../kafka-client.ts'

/** A token. Its times are in milliseconds since 1970. */
export interface DescribedToken {
  readonly tokenId: string
  /** The secret of the token. In base64, it is the password. */
  readonly hmac: Buffer
  readonly owner: string
  readonly renewers: readonly string[]
  /** When the token expires, unless it is renewed. */
  readonly expiryTimestamp: number
  /** When the token expires at the latest. */
  readonly maxTimestamp: number
}

export interface NewToken {
  /** The name of the user who owns the token. By default, this is the user who has logged in. */
  readonly owner: string | undefined
  /** The names of other users who may renew and expire the token. */
  readonly renewers: readonly string[]
  readonly maxLifetimeMs: number | undefined
}

const USER = 'User'
/** The period with which a request to create or renew a token asks for the broker's default. */
const DEFAULT_PERIOD = -1

export async function createToken(client: KafkaClient, wanted: NewToken): Promise<DescribedToken> {
  const renewers = wanted.renewers.map(principalName => ({ principalType: USER, principalName }))
  const controller = await client.toController()
  const answer = await controller.request(CreateDelegationToken, {
    ...(wanted.owner !== undefined && { ownerPrincipalType: USER, ownerPrincipalName: wanted.owner }),
    renewers,
    maxLifetimeMs: wanted.maxLifetimeMs ?? DEFAULT_PERIOD,
  })
  requireSuccess(answer.errorCode)
  return {
    tokenId: answer.tokenId,
    hmac: answer.hmac,
    owner: principalOf(answer),
    renewers: renewers.map(principalOf),
    expiryTimestamp: answer.expiryTimestampMs,
    maxTimestamp: answer.maxTimestampMs,
  }
}

/** Returns the tokens that the user may see, the oldest first. */
export async function listTokens(client: KafkaClient): Promise<DescribedToken[]> {
  const { errorCode, tokens } = await client.ask(DescribeDelegationToken, { owners: null })
  requireSuccess(errorCode)
  return tokens
    .toSorted((a, b) => a.issueTimestamp - b.issueTimestamp)
    .map(token => ({
      tokenId: token.tokenId,
      hmac: token.hmac,
      owner: principalOf(token),
      renewers: token.renewers.map(principalOf),
      expiryTimestamp: token.expiryTimestamp,
      maxTimestamp: token.maxTimestamp,
    }))
}

/** Lets a token expire after `periodMs` from now, within the broker's limits. Returns the renewed token. */
export async function renewToken(
  client: KafkaClient,
  token: DescribedToken,
  periodMs = DEFAULT_PERIOD,
): Promise<DescribedToken> {
  const controller = await client.toController()
  const answer = await controller.request(RenewDelegationToken, { hmac: token.hmac, renewPeriodMs: periodMs })
  requireSuccess(answer.errorCode)
  return { ...token, expiryTimestamp: answer.expiryTimestampMs }
}

/** Ends a token at once. */
export async function expireToken(client: KafkaClient, { hmac }: DescribedToken): Promise<void> {
  const controller = await client.toController()
  const answer = await controller.request(ExpireDelegationToken, { hmac, expiryTimePeriodMs: -1 })
  requireSuccess(answer.errorCode)
}

function principalOf({ principalType, principalName }: { principalType: string; principalName: string }) {
  return `${principalType}:${principalName}`
}
