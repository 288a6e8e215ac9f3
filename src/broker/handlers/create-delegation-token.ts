/** CreateDelegationToken: creates a token with which others can log in as the client, or as another user. */
import { KafkaError } from '../../protocol/errors.ts'
import { CreateDelegationToken } from '../../protocol/messages/create-delegation-token.ts'
import { Operation, ResourceType } from '../../security/acl.ts'
import type { Session } from '../context.ts'
import { isAllowed, isGranted } from '../requests/access.ts'
import { handler } from '../requests/handler.ts'
import { isTokenRequestAllowed, principalOf, splitPrincipal, USER_TYPE } from '../requests/token-requests.ts'
import { wireErrorOf } from '../requests/wire-error.ts'

export const createDelegationToken = handler(CreateDelegationToken, {
  versions: [1, 3],
  isForController: (request, context) => {
    const owner = ownerOf(request, context.session)
    const isOwn = owner === principalOf(context.session)
    const hasRight = isOwn || isAllowed(context, Operation.CREATE_TOKENS, ResourceType.USER, owner)
    return hasRight && isTokenRequestAllowed(context.session)
  },
  notes:
    'Needs delegation.token.secret.key. A client that has logged in with a token cannot create another one.',
  async handle(request, context) {
    const { renewers, maxLifetimeMs } = request
    const { broker, session } = context
    const requester = principalOf(session)
    const owner = ownerOf(request, session)
    const [principalType, principalName] = splitPrincipal(owner)
    const [tokenRequesterPrincipalType, tokenRequesterPrincipalName] = splitPrincipal(requester)
    const people = { principalType, principalName, tokenRequesterPrincipalType, tokenRequesterPrincipalName }
    try {
      if (!isTokenRequestAllowed(session)) throw new KafkaError('DELEGATION_TOKEN_REQUEST_NOT_ALLOWED')
      if (owner !== requester && !isGranted(context, Operation.CREATE_TOKENS, ResourceType.USER, owner))
        throw new KafkaError('DELEGATION_TOKEN_AUTHORIZATION_FAILED')
      if ([principalType, ...renewers.map(one => one.principalType)].some(type => type !== USER_TYPE))
        throw new KafkaError('INVALID_PRINCIPAL_TYPE')
      const names = renewers.map(renewer => `${USER_TYPE}:${renewer.principalName}`)
      const issued = await broker.tokens.create({ owner, requester, renewers: names }, maxLifetimeMs)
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

function ownerOf(
  request: { readonly ownerPrincipalType: string | null; readonly ownerPrincipalName: string | null },
  session: Session,
): string {
  const { ownerPrincipalType: type, ownerPrincipalName: name } = request
  return name ? `${type}:${name}` : principalOf(session)
}
