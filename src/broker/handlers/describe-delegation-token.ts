/**
 * DescribeDelegationToken: returns tokens with their secrets. A client sees those that it owns or can renew,
 * and others only if the access rules allow it.
 */

import { ErrorCode, KafkaError } from '../../protocol/errors.ts'
import { DescribeDelegationToken } from '../../protocol/messages/describe-delegation-token.ts'
import { AclOperation, ResourceType } from '../../security/acl.ts'
import type { DelegationToken } from '../../security/delegation-tokens.ts'
import { isRenewer } from '../../security/token-terms.ts'
import type { IssuedToken } from '../authentication/delegation-token-issuer.ts'
import { isTokenRequestAllowed, principalOf, splitPrincipal } from '../authentication/token-requests.ts'
import type { HandlerContext } from '../dispatch/broker-context.ts'
import { handler } from '../dispatch/handler.ts'
import { isAllowed } from '../requests/access.ts'
import { wireErrorOf } from '../requests/wire-error.ts'

export const describeDelegationToken = handler(DescribeDelegationToken, {
  versions: [1, 3],
  kind: 'query',
  handle({ owners }, context) {
    const { broker, session } = context
    const wanted = owners?.map(({ principalType, principalName }) => `${principalType}:${principalName}`)
    try {
      if (!isTokenRequestAllowed(session)) throw new KafkaError('DELEGATION_TOKEN_REQUEST_NOT_ALLOWED')
      const tokens = broker.tokens
        .list()
        .filter(({ token }) => wanted?.some(principal => isRenewer(token, principal)) ?? true)
        .filter(({ tokenId, token }) => maySee(context, tokenId, token))
      return { errorCode: ErrorCode.NONE, tokens: tokens.map(describe) }
    } catch (error) {
      return { errorCode: wireErrorOf(error, broker).errorCode, tokens: [] }
    }
  },
})

function maySee(context: HandlerContext, tokenId: string, token: DelegationToken): boolean {
  return (
    isRenewer(token, principalOf(context.session)) ||
    isAllowed(context, AclOperation.DESCRIBE, ResourceType.DELEGATION_TOKEN, tokenId) ||
    isAllowed(context, AclOperation.DESCRIBE_TOKENS, ResourceType.USER, token.owner)
  )
}

function describe({ tokenId, secret, token }: IssuedToken) {
  const [principalType, principalName] = splitPrincipal(token.owner)
  const [tokenRequesterPrincipalType, tokenRequesterPrincipalName] = splitPrincipal(token.requester)
  return {
    principalType,
    principalName,
    tokenRequesterPrincipalType,
    tokenRequesterPrincipalName,
    issueTimestamp: token.issuedAt,
    expiryTimestamp: token.expiresAt,
    maxTimestamp: token.endsAt,
    tokenId,
    hmac: secret,
    renewers: token.renewers.map(renewer => {
      const [type, name] = splitPrincipal(renewer)
      return { principalType: type, principalName: name }
    }),
  }
}
