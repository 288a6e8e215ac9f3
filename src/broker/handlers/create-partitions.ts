/** CreatePartitions: adds empty partitions to a topic. The number of partitions can never be reduced. */

import type { ChargeMutations } from '../../cluster/controller/controller.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { SCHEMAS_TOPIC } from '../../protocol/internal/topic-names.ts'
import {
  CreatePartitions,
  type CreatePartitionsTopic,
  type CreatePartitionsTopicResult,
} from '../../protocol/messages/create-partitions.ts'
import { ownerOf } from '../../security/authorizer.ts'
import { checkNewPartitions } from '../admin/partition-count.ts'
import type { HandlerContext } from '../dispatch/broker-context.ts'
import { handler } from '../dispatch/handler.ts'
import { budgetOf } from '../requests/metered-request.ts'
import { wireErrorOf } from '../requests/wire-error.ts'

export const createPartitions = handler(CreatePartitions, {
  versions: [0, 3],
  isForController: true,
  notes:
    'The partition count of `__consumer_offsets` is fixed, because groups are assigned to its ' +
    'partitions by hash.',
  async handle(request, context) {
    const { metadata } = context.broker.cluster
    const added = request.topics.map(
      ({ name, count }) => count - (metadata.findTopic(name)?.partitions.length ?? count),
    )
    const excess = checkNewPartitions(added, context.broker)
    if (excess) return { results: request.topics.map(({ name }) => refuse(name, excess, context)) }
    const counts = new Map<string, number>()
    for (const { name } of request.topics) counts.set(name, (counts.get(name) ?? 0) + 1)
    const charge = context.broker.throttle.mutations(context, context.version >= STRICT_SINCE)
    const results: CreatePartitionsTopicResult[] = []
    for (const topic of request.topics) {
      if (counts.get(topic.name) === 1) {
        results.push(await extend(topic, request.validateOnly, context, charge.take))
        await budgetOf(context).pause()
      }
    }
    for (const [name, count] of counts) {
      if (count > 1)
        results.push(refuse(name, new KafkaError('INVALID_REQUEST', 'Duplicate topic name.'), context))
    }
    return { results, throttleTimeMs: charge.settle() }
  },
})

/** The first version of CreatePartitions whose clients know THROTTLING_QUOTA_EXCEEDED (KIP-599). */
const STRICT_SINCE = 3

async function extend(
  { name, count, assignments: assigned }: CreatePartitionsTopic,
  validateOnly: boolean,
  context: HandlerContext,
  charge: ChargeMutations,
): Promise<CreatePartitionsTopicResult> {
  try {
    if (name === SCHEMAS_TOPIC || context.broker.internalTopics.find(name)?.create) {
      throw new KafkaError('INVALID_PARTITIONS', `the partition count of ${name} cannot be changed`)
    }
    const assignments = assigned?.map(({ brokerIds }) => brokerIds) ?? null
    const { cluster } = context.broker
    const requester = ownerOf(context.session.user)
    await cluster.admin.createPartitions(name, count, assignments, validateOnly, charge, requester)
    return { name, errorCode: 0 }
  } catch (error) {
    return refuse(name, error, context)
  }
}

function refuse(name: string, error: unknown, { broker }: HandlerContext): CreatePartitionsTopicResult {
  return { name, ...wireErrorOf(error, broker) }
}
