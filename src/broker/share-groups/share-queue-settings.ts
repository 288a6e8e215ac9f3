/** Reads the settings with which the leader of a partition delivers records to one share group. */
import type { StoredConfigs } from '../../cluster/metadata/resource-configs.ts'
import { IsolationLevel, type Partition } from '../../cluster/partitions/partition.ts'
import type { DeliverySettings } from '../../coordinator/delivery/share-partition.ts'
import type { Principal } from '../../security/authorizer.ts'
import type { SettingsReader } from '../../settings/broker-settings.ts'
import { DEAD_LETTER_COPIES, DEAD_LETTER_TOPIC, groupDefaultText } from '../../settings/group-settings.ts'

export interface ShareQueueSettings extends DeliverySettings {
  readonly isolationLevel: number
  /** `earliest`, `latest`, or `by_duration:` with a duration of ISO 8601. */
  readonly offsetReset: string
  /** Whether nobody has chosen `offsetReset` for this group. */
  readonly isResetByDefault: boolean
  readonly deadLetterTopic: string
  readonly copiesRecords: boolean
  /**
   * The user whose rights the dead letters need. Undefined if an import or an earlier build has set them up.
   */
  readonly runAs: Principal | undefined
}

/** `own` has the settings that were set for the group. The first of `brokers` is this one. */
export function shareQueueSettingsOf(
  { value: own, runAs }: StoredConfigs,
  brokers: readonly SettingsReader[],
): ShareQueueSettings {
  const text = (name: string, broker = brokers[0]!) => own.get(name) ?? groupDefaultText(broker, name) ?? ''
  // A record is given up only if every broker would give it up.
  const largest = (name: string) => Math.max(...brokers.map(broker => Number(text(name, broker))))
  const deadLetterTopic = text(DEAD_LETTER_TOPIC)
  const isCommittedOnly = text('share.isolation.level') === 'read_committed'
  return {
    lockMs: largest('share.record.lock.duration.ms'),
    deliveryLimit: largest('share.delivery.count.limit'),
    retriesForever: text('loggerhead.share.retry.forever') === 'true',
    window: Number(text('share.partition.max.record.locks')),
    roundsUp: true,
    backoffMs: Number(text('loggerhead.share.retry.backoff.ms')),
    backoffMsMax: Number(text('loggerhead.share.retry.backoff.max.ms')),
    allowsRenewals: text('share.renew.acknowledge.enable') === 'true',
    hasDeadLetters: deadLetterTopic !== '',
    isolationLevel: isCommittedOnly ? IsolationLevel.READ_COMMITTED : IsolationLevel.READ_UNCOMMITTED,
    offsetReset: text('share.auto.offset.reset'),
    isResetByDefault: !own.has('share.auto.offset.reset'),
    deadLetterTopic,
    runAs,
    copiesRecords: text(DEAD_LETTER_COPIES) === 'true',
  }
}

/** Returns the offset before which a group can get records now. */
export function deliverableEndOf(partition: Partition, { isolationLevel }: ShareQueueSettings): number {
  return isolationLevel === IsolationLevel.READ_COMMITTED
    ? partition.lastStableOffset
    : partition.highWatermark
}

const UNIT_MS: Readonly<Record<string, number>> = { D: 86_400_000, H: 3_600_000, M: 60_000, S: 1_000 }

/** Returns the offset at which a group begins that has never read a partition. */
export async function firstOffsetOf(partition: Partition, settings: ShareQueueSettings, wallMs: number) {
  const { offsetReset, isolationLevel } = settings
  if (offsetReset === 'earliest') return partition.logStartOffset
  const end = deliverableEndOf(partition, settings)
  if (offsetReset === 'latest') return end
  let ms = 0
  for (const [, number, unit] of offsetReset.matchAll(/([\d.]+)([DHMS])/g))
    ms += Number(number) * UNIT_MS[unit!]!
  const { offset } = await partition.offsetAt(Math.max(0, Math.floor(wallMs - ms)), isolationLevel)
  return offset < 0 ? end : offset
}
