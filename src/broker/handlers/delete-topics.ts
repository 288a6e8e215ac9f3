/**
 * DeleteTopics: deletes topics by name, and from v6 also by id. As soon as the client has the response, it
 * can create a new topic with the same name.
 *
 * A topic that the request names twice is not deleted, because the client has probably made a mistake.
 */

import type { Cluster } from '../../cluster/cluster.ts'
import type { ChargeMutations } from '../../cluster/controller/controller.ts'
import { ErrorCode, KafkaError } from '../../protocol/errors.ts'
import { type DeletableTopicResult, DeleteTopics } from '../../protocol/messages/delete-topics.ts'
import { ZERO_UUID } from '../../protocol/schema.ts'
import type { HandlerContext } from '../dispatch/broker-context.ts'
import { handler } from '../dispatch/handler.ts'
import { budgetOf } from '../requests/metered-request.ts'
import { wireErrorOf } from '../requests/wire-error.ts'

export const deleteTopics = handler(DeleteTopics, {
  versions: [1, 6],
  isForController: true,
  notes: 'Deleting the log of a service, `_schemas` or `__share_group_state` fails with POLICY_VIOLATION.',
  async handle(request, context) {
    const { cluster, agreement, throttle } = context.broker
    const wanted: Wanted[] =
      context.version >= 6
        ? [...request.topics]
        : request.topicNames.map(name => ({ name, topicId: ZERO_UUID }))
    if (!agreement.isOnEverywhere('delete.topic.enable') && !context.session.isInternal) {
      const knowsDisabled = context.version >= DISABLED_SINCE
      const errorCode = knowsDisabled ? ErrorCode.TOPIC_DELETION_DISABLED : ErrorCode.INVALID_REQUEST
      return { responses: wanted.map(topic => ({ ...topic, errorCode })) }
    }
    const charge = throttle.mutations(context, context.version >= STRICT_SINCE)
    const { clear, refused } = sort(wanted, cluster)
    const deleted = await budgetOf(context).startEach(clear, topic =>
      deleteOne(topic, request.isConfirmed, context, charge.take),
    )
    return { responses: [...refused, ...deleted], throttleTimeMs: charge.settle() }
  },
})

/** The first version of DeleteTopics whose clients know THROTTLING_QUOTA_EXCEEDED (KIP-599). */
const STRICT_SINCE = 5
/** The first version of DeleteTopics whose clients know TOPIC_DELETION_DISABLED. */
const DISABLED_SINCE = 3

interface Wanted {
  name: string | null
  topicId: string
}

/**
 * Sorts the requested topics. `clear` contains those that the request names exactly once, by either name or
 * id. `refused` contains an error for each of the others.
 */
function sort(
  wanted: readonly Wanted[],
  { metadata }: Cluster,
): { clear: Wanted[]; refused: DeletableTopicResult[] } {
  const refused: DeletableTopicResult[] = []
  const refuse = (topic: Wanted, errorMessage: string) => {
    refused.push({ ...topic, errorCode: ErrorCode.INVALID_REQUEST, errorMessage })
  }
  const once = new Map<string, Wanted>()
  const repeated = new Map<string, Wanted>()
  for (const topic of wanted) {
    const { name, topicId } = topic
    if (name !== null && topicId !== ZERO_UUID) {
      refuse(topic, 'You may not specify both topic name and topic id.')
    } else if (name === null && topicId === ZERO_UUID) {
      refuse(topic, 'Neither topic name nor id were specified.')
    } else {
      const key = name === null ? `id ${topicId}` : `name ${name}`
      if (once.has(key)) repeated.set(key, topic)
      once.set(key, topic)
    }
  }
  for (const [key, topic] of repeated) {
    refuse(topic, topic.name === null ? 'Duplicate topic id.' : 'Duplicate topic name.')
    once.delete(key)
  }
  for (const [key, { name }] of once) {
    const topicId = name === null ? undefined : metadata.findTopic(name)?.topicId
    if (topicId === undefined || !once.delete(`id ${topicId}`)) continue
    once.delete(key)
    refuse({ name, topicId }, 'The provided topic name maps to an ID that was already supplied.')
  }
  return { clear: [...once.values()], refused }
}

async function deleteOne(
  { name, topicId }: Wanted,
  isConfirmed: boolean,
  { broker, session }: HandlerContext,
  charge: ChargeMutations,
): Promise<DeletableTopicResult> {
  const { cluster } = broker
  try {
    const topic = name === null ? cluster.metadata.findTopicById(topicId) : cluster.metadata.findTopic(name)
    if (!topic) {
      if (name === null) throw new KafkaError('UNKNOWN_TOPIC_ID', `no topic has the id ${topicId}`)
      throw new KafkaError('UNKNOWN_TOPIC_OR_PARTITION', `topic '${name}' does not exist`)
    }
    if (!session.isInternal) broker.internalTopics.requireDeletable(topic, isConfirmed)
    charge(topic.partitions.length)
    await cluster.admin.deleteTopic(topic)
    return { name: topic.name, topicId: topic.topicId, errorCode: 0 }
  } catch (error) {
    return { name, topicId, ...wireErrorOf(error, broker) }
  }
}
