/**
 * The broker settings that only share groups have: for deliveries, dead letters and `__share_group_state`.
 */
import { boolean, int, short, string } from './setting.ts'

const bound = (word: string, name: string) => `${word} share.${name} that a group can set.`
const ofTopic = (what: string) => `${what} of __share_group_state, used when the topic is created.`

export const shareSettings = {
  'errors.deadletterqueue.auto.create.topics.enable': boolean(false, {
    dynamic: true,
    mustAgree: true,
    doc: 'Whether the broker also creates dead-letter topics with other names than `dlq.GROUP` on demand.',
  }),
  'errors.deadletterqueue.topic.name.prefix': string('dlq.', {
    dynamic: true,
    mustAgree: true,
    doc: 'Required prefix for the names of dead-letter topics.',
  }),
  'group.share.delivery.count.limit': int(5, {
    min: 2,
    max: 10,
    mustAgree: true,
    doc: 'Number of delivery attempts after which a share group gives up on a record.',
  }),
  'group.share.max.delivery.count.limit': int(10, {
    min: 5,
    max: 25,
    doc: bound('Largest', 'delivery.count.limit'),
  }),
  'group.share.max.partition.max.record.locks': int(4_000, {
    min: 2_000,
    max: 10_000,
    doc: bound('Largest', 'partition.max.record.locks'),
  }),
  'group.share.max.record.lock.duration.ms': int(60_000, {
    min: 30_000,
    max: 3_600_000,
    doc: bound('Longest', 'record.lock.duration.ms'),
  }),
  'group.share.max.share.sessions': int(2_000, {
    min: 1,
    doc: 'Maximum number of share group members that fetch from this broker.',
  }),
  'group.share.max.size': int(1_000, {
    kafka: 200,
    min: 1,
    max: 1_000,
    doc: 'Maximum number of members in a share group.',
  }),
  'group.share.min.delivery.count.limit': int(2, {
    min: 2,
    max: 5,
    doc: bound('Smallest', 'delivery.count.limit'),
  }),
  'group.share.min.partition.max.record.locks': int(100, {
    min: 100,
    max: 2_000,
    doc: bound('Smallest', 'partition.max.record.locks'),
  }),
  'group.share.min.record.lock.duration.ms': int(1_000, {
    kafka: 15_000,
    min: 1_000,
    max: 30_000,
    doc: bound('Shortest', 'record.lock.duration.ms'),
  }),
  'group.share.partition.max.record.locks': int(2_000, {
    min: 100,
    max: 10_000,
    doc: 'Maximum number of records per partition that a share group has received but not yet finished.',
  }),
  'group.share.record.lock.duration.ms': int(30_000, {
    min: 1_000,
    max: 3_600_000,
    mustAgree: true,
    doc: 'How long a share group member can hold a record without renewing its lock.',
  }),
  'loggerhead.share.partitions.max': int(20_000, {
    min: 1,
    doc: 'Maximum number of partitions that share groups read on this broker. A partition counts once for each group.',
  }),
  'loggerhead.share.records.max': int(1_000_000, {
    min: 1,
    internal: true,
    doc:
      'Number of delivered but unfinished records on this broker above which each partition of a share ' +
      'group is limited to 20.',
  }),
  'share.coordinator.snapshot.update.records.per.snapshot': int(500, {
    min: 0,
    max: 500,
    doc: 'Number of updates to a share partition between full snapshots of its state.',
  }),
  'share.coordinator.state.topic.min.isr': short(1, {
    kafka: 2,
    min: 1,
    doc: ofTopic('min.insync.replicas'),
  }),
  'share.coordinator.state.topic.num.partitions': int(50, { min: 1, doc: ofTopic('Number of partitions') }),
  'share.coordinator.state.topic.replication.factor': short(1, {
    kafka: 3,
    min: 1,
    doc: `${ofTopic('Replication factor')} If unset, it matches __consumer_offsets.`,
  }),
  'share.coordinator.state.topic.segment.bytes': int(104_857_600, { min: 1, doc: ofTopic('Segment size') }),
  'share.coordinator.write.timeout.ms': int(5_000, {
    min: 1,
    doc: 'How long an acknowledgement waits for an unreachable share coordinator.',
  }),
} as const
