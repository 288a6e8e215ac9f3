/** The steps of a reset for topics, and for the groups, producers and transactions that topics store. */
import { nextTurn } from '../../base/clock.ts'
import { requireSuccess } from '../../client/error-response.ts'
import type { Partition } from '../../cluster/partitions/partition.ts'
import { errorCodeOf } from '../../protocol/error-code-of.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { GROUP_TOPIC, KV_REGIONS_TOPIC, KV_TOPIC } from '../../protocol/internal/topic-names.ts'
import { isSharedTopic } from '../../services/catalogue.ts'
import { createTopicsOnController, deleteTopicsOnController } from '../topics.ts'
import type { ResetGaps } from './reset-gaps.ts'
import type { ResetTarget } from './reset-target.ts'

/** Deletes all topics, also the internal ones, and creates those of the options. */
export async function replaceTopics({ nodes, topics, gaps }: ResetTarget): Promise<void> {
  await nodes.onController(context => {
    // The key-value store stays open, and is emptied by its own commands.
    const old = [...context.cluster.metadata.topics].filter(
      ({ name }) => name !== KV_TOPIC && name !== KV_REGIONS_TOPIC,
    )
    // Deletion and creation begin in the same turn of the event loop. Otherwise a client could create one of
    // these topics in between.
    return Promise.all([deleteTopicsOnController(context, old), createTopicsOnController(context, topics)])
  })
  gaps.clear()
  clearCharts(nodes)
}

export function createMissingTopics({ nodes, topics }: ResetTarget): Promise<void> {
  return nodes.onController(context => {
    const missing = topics.filter(({ name }) => !context.cluster.metadata.findTopic(name))
    return createTopicsOnController(context, missing, true)
  })
}

/** Deletes the records of all topics except the internal ones, and that of the schemas. */
export async function emptyTopics({ nodes, gaps }: ResetTarget): Promise<void> {
  // The requests that a fault has delayed append their records first.
  await nextTurn(nodes.clock)
  const { cluster, internalTopics } = nodes.newest
  const topics = [...cluster.metadata.topics].filter(
    ({ name }) => !internalTopics.isInternal(name) && !isSharedTopic(name),
  )
  const emptying = topics.flatMap(topic =>
    topic.partitions.map((_, index) =>
      nodes
        .onLeader(topic, index, ({ partition }) => emptyPartition(partition, gaps))
        .catch(error => {
          if (nodes.newest.cluster.metadata.findTopicById(topic.topicId)) throw error // or a client deleted it
        }),
    ),
  )
  await Promise.all(emptying)
  clearCharts(nodes)
}

/** The console's charts describe the records, so they go with them. */
function clearCharts({ running }: ResetTarget['nodes']): void {
  for (const { history } of running) history.clear()
}

async function emptyPartition(partition: Partition, gaps: ResetGaps): Promise<void> {
  const resume = await partition.pauseAppends()
  resume()
  const { log } = partition
  await log.whenCommitted(log.endOffset)
  await abortOpenTransactions(partition)
  const endOffset = partition.highWatermark
  if (endOffset === partition.logStartOffset) return
  gaps.record(partition, endOffset)
  await partition.deleteRecordsBefore(endOffset, { ignoresPolicy: true })
}

/**
 * Aborts the records of open transactions, because they would hold back all later ones. The marker has the
 * present epoch, and the coordinator does not learn of it. So the producer can still write, commit or abort.
 */
async function abortOpenTransactions(partition: Partition): Promise<void> {
  for (const producer of partition.log.producers.inTransaction()) {
    const end = { ...producer, isCommit: false, hasNewEpoch: false }
    await partition.endTransaction(end).catch(error => {
      if (errorCodeOf(error) !== ErrorCode.INVALID_TXN_STATE) throw error // or its producer is at work
    })
  }
}

export async function deleteEmptyGroups({ nodes }: ResetTarget): Promise<void> {
  const topic = nodes.newest.cluster.metadata.findTopic(GROUP_TOPIC)
  const deleting = topic?.partitions.map((_, index) =>
    nodes.onLeader(topic, index, async ({ context: { groups } }) => {
      const listed = await groups.list({ statesFilter: ['Empty'], typesFilter: [] })
      requireSuccess(listed.errorCode)
      const ids = listed.groups.map(({ groupId }) => groupId)
      const groupsNames = ids.filter(id => groups.coordinatorPartition(id) === index)
      const { results } = await groups.delete({ groupsNames })
      // A member may have joined in the meantime, or a client may have deleted the group.
      for (const { errorCode } of results)
        if (errorCode !== ErrorCode.NON_EMPTY_GROUP && errorCode !== ErrorCode.GROUP_ID_NOT_FOUND)
          requireSuccess(errorCode)
    }),
  )
  await Promise.all(deleting ?? [])
}
