/** The views of this broker's recent history. They sum only the topics that a user may describe. */
import type { TopicImage } from '../../cluster/metadata/metadata-image.ts'
import { AclOperation, ResourceType } from '../../security/acl.ts'
import type { Principal } from '../../security/authorizer.ts'
import { SLOT_MS } from '../history/sample-table.ts'
import { accessContextOf, isAllowed } from '../requests/access.ts'
import type { ViewContext } from './introspection-view.ts'

/** Returns the rates of one topic, or the sums over all that are not internal. */
export async function trafficHistory(
  { context, history }: ViewContext,
  input: { principal: Principal; topic?: string | undefined },
) {
  const maySee = describableBy(context, input.principal)
  const only = input.topic === undefined ? undefined : context.cluster.metadata.findTopic(input.topic)
  const counts = (topic: TopicImage) =>
    (input.topic === undefined ? !context.internalTopics.isInternal(topic.name) : topic === only) &&
    maySee(topic)
  return { slotMs: SLOT_MS, ...(await history.traffic.read(counts, only)) }
}

/** Returns the lag of a group. */
export function lagHistory(
  { context, history }: ViewContext,
  input: { principal: Principal; group: string },
) {
  return { slotMs: SLOT_MS, ...history.lags.read(input.group, describableBy(context, input.principal)) }
}

function describableBy(context: ViewContext['context'], principal: Principal) {
  const asking = accessContextOf(context, principal)
  return ({ name }: TopicImage) => isAllowed(asking, AclOperation.DESCRIBE, ResourceType.TOPIC, name)
}
