/** CreateDelegationToken: creates a token with which others can log in as the client, or as another user. */

import { KafkaError } from '../../protocol/errors.ts'
import { CreateDelegationToken } from '../../protocol/messages/create-delegation-token.ts'
import type { Decoded } from '../../protocol/schema.ts'
import { AclOperation, ResourceType } from '../../security/acl.ts'
import {
  isJaasOwner,
  isTokenRequestAllowed,
  principalOf,
  splitPrincipal,
  USER_TYPE,
} from '../authentication/token-requests.ts'
import type { HandlerContext } from '../dispatch/broker-context.ts'
import { handler } from '../dispatch/handler.ts'
import { isAllowed, isGranted } from '../requests/access.ts'
import type { ClientSession } from '../requests/session.ts'
import { wireErrorOf } from '../requests/wire-error.ts'

type Request = Decoded<typeof CreateDelegationToken.request.fields>

export const createDelegationToken = handler(CreateDelegationToken, {
  versions: [1, 3],
  isForController: (request, context) => {
    const owner = ownerOf(request, context.session)
    const isOwn = owner === principalOf(context.session)
    const hasRight = isOwn || isAllowed(context, AclOperation.CREATE_TOKENS, ResourceType.USER, owner)
    return hasRight && isTokenRequestAllowed(context.session)
  },
  async beforeForward(request, context) {
    request.isOwnerJaasUser = isJaasOwner(context, request.ownerPrincipalName, request.isOwnerJaasUser)
  },
  notes:
    'Requires delegation.token.secret.key. A client that authenticated with a token cannot create ' +
    'another one.',
  async handle(request, context) {
    const { broker, session } = context
    const owner = ownerOf(request, session)
    const [principalType, principalName] = splitPrincipal(owner)
    const [tokenRequesterPrincipalType, tokenRequesterPrincipalName] = splitPrincipal(principalOf(session))
    const people = { principalType, principalName, tokenRequesterPrincipalType, tokenRequesterPrincipalName }
    try {
      const issued = await createToken(request, owner, context)
      const { issuedAt, expiresAt, endsAt } = issued.token
      return {
        errorCode: 0,
        ...people,
        issueTimestampMs: issuedAt,
        expiryTimestampMs: expiresAt,
        maxTimestampMs: endsAt,
        tokenId: issued.tokenId,
        hmac: issued.secret,
      }
    } catch (error) {
      const { errorCode } = wireErrorOf(error, broker)
      const times = { issueTimestampMs: -1, expiryTimestampMs: -1, maxTimestampMs: -1 }
      return { errorCode, ...people, ...times, tokenId: '', hmac: Buffer.alloc(0) }
    }
  },
})

function createToken(request: Request, owner: string, context: HandlerContext) {
  const { renewers, maxLifetimeMs } = request
  const { user, userId } = context.session
  const requester = principalOf(context.session)
  if (!isTokenRequestAllowed(context.session)) throw new KafkaError('DELEGATION_TOKEN_REQUEST_NOT_ALLOWED')
  if (owner !== requester && !isGranted(context, AclOperation.CREATE_TOKENS, ResourceType.USER, owner))
    throw new KafkaError('DELEGATION_TOKEN_AUTHORIZATION_FAILED')
  if ([splitPrincipal(owner)[0], ...renewers.map(one => one.principalType)].some(type => type !== USER_TYPE))
    throw new KafkaError('INVALID_PRINCIPAL_TYPE')
  const names = renewers.map(renewer => `${USER_TYPE}:${renewer.principalName}`)
  const isJaas = isJaasOwner(context, request.ownerPrincipalName, request.isOwnerJaasUser)
  const jaasUsers = isJaas ? [splitPrincipal(owner)[1]] : []
  if (owner !== requester && isJaasOwner(context, user)) jaasUsers.push(user)
  return context.broker.tokens.create({ owner, requester, renewers: names, jaasUsers }, maxLifetimeMs, userId)
}

function ownerOf(request: Request, session: ClientSession): string {
  const { ownerPrincipalType: type, ownerPrincipalName: name } = request
  return name ? `${type}:${name}` : principalOf(session)
}
