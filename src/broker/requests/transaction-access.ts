/** Checks what a client may do with a transactional id. */
import { KafkaError } from '../../protocol/errors.ts'
import { ResourceType } from '../../security/acl.ts'
import { type AccessContext, isAllowed, isGranted } from './access.ts'

/** Throws if the client may not do something with a transactional id. */
export function requireTransactionRight(
  asking: AccessContext,
  operation: number,
  transactionalId: string,
): void {
  if (!isGranted(asking, operation, ResourceType.TRANSACTIONAL_ID, transactionalId))
    throw new KafkaError('TRANSACTIONAL_ID_AUTHORIZATION_FAILED')
}

export function isTransactionVisible(
  asking: AccessContext,
  operation: number,
  transactionalId: string,
): boolean {
  return isAllowed(asking, operation, ResourceType.TRANSACTIONAL_ID, transactionalId)
}
