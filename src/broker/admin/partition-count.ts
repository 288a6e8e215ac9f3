/** Limits the number of partitions in one request. */

import { LimitError } from '../../protocol/errors.ts'
import type { SettingsReader } from '../../settings/broker-settings.ts'
import type { BrokerCore } from '../requests/request-context.ts'

/** A low `loggerhead.partitions.max` must not refuse clients that ask for partitions which have moved. */
const READ_PARTITIONS_MIN = 10_000

/** Returns how many partitions one request may read: all that a broker can hold. */
export function readPartitionsMax(settings: SettingsReader): number {
  return Math.max(READ_PARTITIONS_MIN, settings.value('loggerhead.partitions.max'))
}

/**
 * Throws INVALID_REQUEST if a request names more partitions than `readPartitionsMax`. ListOffsets and Fetch
 * call this function, because they read from every partition of the request.
 */
export function requireFewPartitions(count: number, settings: SettingsReader): void {
  const max = readPartitionsMax(settings)
  if (count <= max) return
  const text = `the request contains ${count} partitions, but the limit is ${max}`
  throw new LimitError('loggerhead.partitions.max', 'INVALID_REQUEST', text)
}

/** Kafka accepts this many new partitions in one request, so clients may rely on it. */
const KAFKA_NEW_PARTITIONS_MAX = 10_000

/**
 * Returns the error for a request that adds more partitions than the whole cluster could hold. `counts` has
 * the number for each topic. Four bytes ask for thousands of partitions, and the controller plans them all,
 * even if it then refuses or only validates them.
 */
export function checkNewPartitions(
  counts: readonly number[],
  { config, cluster }: BrokerCore,
): LimitError | undefined {
  const perBroker = config.value('loggerhead.partitions.max')
  const max = Math.max(KAFKA_NEW_PARTITIONS_MAX, perBroker * Math.max(1, cluster.metadata.brokers.size))
  // The controller refuses the other counts before it plans anything.
  const total = counts.filter(count => count > 0 && count <= perBroker).reduce((sum, count) => sum + count, 0)
  if (total <= max) return undefined
  const text = `the request adds ${total} partitions, but a broker can hold at most ${perBroker} (loggerhead.partitions.max)`
  return new LimitError('loggerhead.partitions.max', 'POLICY_VIOLATION', text)
}
