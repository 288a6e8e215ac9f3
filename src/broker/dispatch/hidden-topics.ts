/**
 * Tells a client whether ACLs hide topics from it. Metadata omits them without a trace, so a command that
 * works on all topics could not know that it has missed some. Only for clients with rights on the cluster.
 */
import { AclOperation } from '../../security/acl.ts'
import { isGrantedOnTopic } from '../requests/access.ts'
import type { HandlerContext } from './broker-context.ts'

export async function hasHiddenTopics(context: HandlerContext): Promise<boolean> {
  const { authorizer, cluster, internalTopics, foregroundWork } = context.broker
  for (const { name } of authorizer ? [...cluster.metadata.topics] : []) {
    if (!internalTopics.find(name) && !isGrantedOnTopic(context, AclOperation.DESCRIBE, name)) return true
    await foregroundWork.pause()
  }
  return false
}
