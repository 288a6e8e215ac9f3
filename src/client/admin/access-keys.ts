/** Creates, lists and deletes the access keys of the S3 API, with the requests of `security/access-keys`. */
import { ErrorCode } from '../../protocol/errors.ts'
import { CreateDelegationToken } from '../../protocol/messages/create-delegation-token.ts'
import { DescribeDelegationToken } from '../../protocol/messages/describe-delegation-token.ts'
import { ExpireDelegationToken } from '../../protocol/messages/expire-delegation-token.ts'
import { ACCESS_KEY_TYPE } from '../../security/access-keys.ts'
import { requireSuccess } from '../error-response.ts'
import type { KafkaClient } from '../kafka-client.ts'

/** These responses have no field for a message. */
const REASONS: Readonly<Record<number, string>> = {
  [ErrorCode.DELEGATION_TOKEN_AUTH_DISABLED]:
    'with logins or access rules, keys need a secret: set delegation.token.secret.key on all nodes',
  [ErrorCode.DELEGATION_TOKEN_NOT_FOUND]: 'there is no such access key that this user may delete',
  [ErrorCode.POLICY_VIOLATION]: 'the user or the cluster has too many access keys: delete some',
}

/** Without a user, the key is for the one who has logged in. */
export async function createAccessKey(client: KafkaClient, user?: string) {
  const owner = { ownerPrincipalType: ACCESS_KEY_TYPE, ownerPrincipalName: user ?? null }
  const controller = await client.toController()
  const answer = await controller.request(CreateDelegationToken, {
    ...owner,
    renewers: [],
    maxLifetimeMs: -1,
  })
  requireSuccess(answer.errorCode, REASONS[answer.errorCode])
  return { accessKeyId: answer.tokenId, secretAccessKey: answer.hmac.toString(), user: answer.principalName }
}

/** Returns the keys that the user may see, the oldest first. */
export async function listAccessKeys(client: KafkaClient) {
  const owners = [{ principalType: ACCESS_KEY_TYPE, principalName: '' }]
  const { errorCode, tokens } = await client.ask(DescribeDelegationToken, { owners })
  requireSuccess(errorCode, REASONS[errorCode])
  return tokens
    .map(one => ({ accessKeyId: one.tokenId, user: one.principalName, createdAt: one.issueTimestamp }))
    .sort((a, b) => a.createdAt - b.createdAt)
}

export async function deleteAccessKey(client: KafkaClient, accessKeyId: string): Promise<void> {
  const hmac = Buffer.from(`${ACCESS_KEY_TYPE}:${accessKeyId}`)
  const controller = await client.toController()
  const { errorCode } = await controller.request(ExpireDelegationToken, { hmac, expiryTimePeriodMs: -1 })
  requireSuccess(errorCode, REASONS[errorCode])
}
