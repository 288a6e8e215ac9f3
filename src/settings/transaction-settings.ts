/** Kafka's settings for transactions that have an effect. */
import { int, short } from './setting.ts'

export const transactionSettings = {
  'transaction.max.timeout.ms': int(900_000, {
    min: 1,
    mustAgree: true,
    doc: 'Longest transaction timeout that a client can request.',
  }),
  'transaction.remove.expired.transaction.cleanup.interval.ms': int(3_600_000, {
    min: 1,
    doc: 'Interval between checks for expired transactional ids.',
  }),
  'transaction.state.log.min.isr': int(1, {
    kafka: 2,
    min: 1,
    doc: 'min.insync.replicas of __transaction_state, used when the topic is created.',
  }),
  'transaction.state.log.num.partitions': int(50, {
    min: 1,
    doc: 'Number of partitions of __transaction_state, used when the topic is created.',
  }),
  'transaction.state.log.replication.factor': short(1, {
    kafka: 3,
    min: 1,
    doc:
      'Replication factor of __transaction_state. If unset, it grows with the cluster to 3, and to 5 once ' +
      'there are five voters.',
  }),
  'transaction.state.log.segment.bytes': int(104_857_600, {
    min: 1,
    doc: 'Segment size of __transaction_state, used when the topic is created.',
  }),
  'transactional.id.expiration.ms': int(604_800_000, {
    min: 1,
    mustAgree: true,
    doc: 'Time after which an unused transactional id expires.',
  }),
} as const
