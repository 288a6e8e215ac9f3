/**
 * DeleteRecords: deletes the records before an offset. The offset −1 means the high watermark. The response
 * contains the new log start offset, and is sent when this offset is durable.
 */

import { DeleteRecords, type DeleteRecordsPartition } from '../../protocol/messages/delete-records.ts'
import type { HandlerContext } from '../dispatch/broker-context.ts'
import { handler } from '../dispatch/handler.ts'
import { budgetOf } from '../requests/metered-request.ts'
import { mergeRepeatedPartitions } from '../requests/repeated-partitions.ts'
import { wireErrorOf } from '../requests/wire-error.ts'

export const deleteRecords = handler(DeleteRecords, {
  versions: [0, 2],
  async handle(request, context) {
    const budget = budgetOf(context)
    const topics = budget.startEach(
      mergeRepeatedPartitions(request.topics),
      async ({ name, partitions }) => ({
        name,
        partitions: await budget.startEach(partitions, wanted => deleteBefore(name, wanted, context)),
      }),
    )
    return { topics: await topics }
  },
})

async function deleteBefore(
  topic: string,
  { partitionIndex, offset }: DeleteRecordsPartition,
  { broker }: HandlerContext,
) {
  try {
    const partition = broker.cluster.partitions.require(topic, partitionIndex)
    return { partitionIndex, lowWatermark: await partition.deleteRecordsBefore(offset), errorCode: 0 }
  } catch (error) {
    return { partitionIndex, lowWatermark: -1, errorCode: wireErrorOf(error, broker).errorCode }
  }
}
