/** Names a partition in the input of a route, and finds it. The metadata log counts as one. */
import * as v from 'valibot'
import type { PartitionName } from '../../../broker/introspection/replicas.ts'
import { METADATA_TOPIC } from '../../../protocol/internal/topic-names.ts'
import { apiError } from '../../api/failure.ts'
import { partitionNumber } from '../../api/input.ts'
import { onCluster, onTopic } from '../../api/rights.ts'
import type { RequiredRight, ServiceHost } from '../../service.ts'
import { queryLocalBroker } from '../operations/broker-results.ts'

export const PARTITION = {
  topic: v.pipe(v.string(), v.description(`A topic, or ${METADATA_TOPIC} for the metadata log.`)),
  partition: partitionNumber,
}

/** Returns the right for an operation on a topic. The metadata log belongs to the cluster. */
export function onLog(topic: string, operation?: number): RequiredRight {
  return topic === METADATA_TOPIC ? onCluster(operation) : onTopic(topic, operation)
}

export async function requirePartition(host: ServiceHost, { topic, partition }: PartitionName) {
  const summary = await queryLocalBroker(host, 'partition', { topic, partition })
  if (summary) return summary
  throw noSuchPartition({ topic, partition })
}

export function noSuchPartition({ topic, partition }: PartitionName): Error {
  const message = `partition ${partition} of topic ${topic} does not exist`
  return apiError(404, 'UNKNOWN_TOPIC_OR_PARTITION', message)
}
