/**
 * Records why tests do not pass, by client. A test that fails only on Loggerhead belongs here only if the
 * difference is deliberate; otherwise fix the broker. The texts appear on the page as they are.
 */
import type { Reason } from './comparison.ts'

export const reasons: Readonly<Record<string, readonly Reason[]>> = {
  'kafka-go': [
    {
      tests: ['TestClientElectLeaders'],
      failsOn: 'kafka',
      text: "The request has a timeout of 0 ms, so Kafka's controller returns REQUEST_TIMED_OUT.",
    },
    {
      tests: [
        'TestReaderConsumerGroup/consumer_group_commits_on_close',
        'TestReaderConsumerGroup/verify_offset_committed',
        'TestReaderConsumerGroup/verify_offset_committed_when_using_interval_committer',
      ],
      failsOn: 'both',
      text: "The suite's helper `getOffsets` panics on a nil function before it contacts the broker.",
    },
    {
      tests: ['TestReaderConsumerGroup/consumer_group_rebalance'],
      failsOn: 'both',
      text: 'It expects two readers to get equal shares of a topic with three partitions.',
    },
    {
      tests: ['TestReaderReadCompactedMessage'],
      failsOn: 'both',
      text: 'It sets `segment.bytes` to 200, and both brokers require at least 1 MiB.',
    },
    {
      tests: ['TestRebalanceTooManyConsumers'],
      failsOn: 'both',
      text: 'The reader joins its group before the topic exists, and keeps its empty assignment.',
    },
  ],
  librdkafka: [
    {
      tests: ['0174-share_consumer_concurrency'],
      failsOn: 'kafka',
      text:
        'Its producers flush after every few records. On two cores, Kafka does not finish within the time ' +
        'limits of the test.',
    },
  ],
  sarama: [
    {
      tests: ['TestFuncAdminListConsumerGroupOffsets', 'TestFuncTxnProduceWithBrokerFailure'],
      failsOn: 'loggerhead',
      text:
        'These tests stop a coordinator, in a cluster whose internal topics have two replicas. Kafka ' +
        'continues with the remaining replica. Loggerhead requires a majority of the replicas, so two ' +
        'tolerate no failure. Use three replicas.',
    },
  ],
}
