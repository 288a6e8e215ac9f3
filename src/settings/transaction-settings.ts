/** Kafka's settings for transactions that have an effect. */
import { int, short } from './setting.ts'

export const transactionSettings = {
  'transaction.max.timeout.ms': int(900_000, {
    min: 1,
    mustAgree: true,
    doc: 'The longest timeout that a client may choose for its transactions.',
  }),
  'transaction.remove.expired.transaction.cleanup.interval.ms': int(3_600_000, {
    min: 1,
    doc: 'Time between two searches for transactional ids that are no longer used.',
  }),
  'transaction.state.log.min.isr': int(1, {
    kafka: 2,
    min: 1,
    doc: 'min.insync.replicas of the topic __transaction_state, when the broker creates it.',
  }),
  'transaction.state.log.num.partitions': int(50, {
    min: 1,
    doc: 'Number of partitions of the topic __transaction_state, when the broker creates it.',
  }),
  'transaction.state.log.replication.factor': short(1, {
    kafka: 3,
    min: 1,
    doc:
      'Replicas of the topic __transaction_state, when the broker creates it. ' +
      'Unset in a cluster: 3, or the number of nodes if there are fewer. It grows to 5 when five nodes vote.',
  }),
  'transaction.state.log.segment.bytes': int(104_857_600, {
    min: 1,
    doc: 'segment.bytes of the topic __transaction_state, when the broker creates it.',
  }),
  'transactional.id.expiration.ms': int(604_800_000, {
    min: 1,
    mustAgree: true,
    doc: 'Time after which a transactional id is forgotten that no client uses.',
  }),
} as const
