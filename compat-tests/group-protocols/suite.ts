/**
 * Declares the suites of consumer, share and streams groups. Their scenarios are compared as those of
 * `support/scenario.ts`, but each suite has an Apache Kafka of its own. With its default settings, a member
 * sends a heartbeat only every 5 s, and a target assignment is computed only once in a second.
 */
import { afterAll, beforeAll, describe, test } from 'vitest'
import {
  type BrokerKind,
  type BrokerProcess,
  startBroker,
  stopAndRemove,
} from '../../test/support/harness/broker.ts'
import { compare, requireSuccess } from '../support/comparison.ts'
import { answerOfPeer, isLive } from '../support/peer-answers.ts'
import { warmUp } from '../support/warm-up.ts'
import { Admin } from './admin.ts'

const shared = {
  'group.streams.initial.rebalance.delay.ms': '0',
  'group.consumer.assignment.interval.ms': '0',
  'group.streams.assignment.interval.ms': '0',
  'group.share.assignment.interval.ms': '0',
  'group.share.min.heartbeat.interval.ms': '100',
  'group.share.heartbeat.interval.ms': '500',
  // Scenarios reach these limits.
  'group.share.max.size': '5',
  'group.share.max.share.sessions': '10',
  'log.cleaner.backoff.ms': '200',
}

const settings: Record<BrokerKind, Record<string, string>> = {
  loggerhead: shared,
  kafka: {
    ...shared,
    'offsets.topic.num.partitions': '1',
    'transaction.state.log.num.partitions': '1',
    'share.coordinator.state.topic.num.partitions': '1',
    'group.share.min.session.timeout.ms': '1000',
    'group.share.min.record.lock.duration.ms': '1000',
    'group.consumer.min.heartbeat.interval.ms': '100',
    'group.consumer.heartbeat.interval.ms': '500',
    'group.consumer.min.session.timeout.ms': '1000',
    'group.streams.min.heartbeat.interval.ms': '100',
    'group.streams.heartbeat.interval.ms': '500',
    'group.streams.min.session.timeout.ms': '1000',
    // Without a plugin, Apache Kafka keeps no descriptions of topologies.
    'group.streams.topology.description.plugin.class':
      'org.apache.kafka.server.streams.InMemoryTopologyDescriptionPlugin',
  },
}

type Play = (admin: Admin) => Promise<unknown>

const timeout = 600_000

export function groupSuite(
  name: string,
  declare: (scenario: (title: string, play: Play, missing?: string) => void) => void,
): void {
  const brokers = new Map<BrokerKind, BrokerProcess>()
  const start = async (kind: BrokerKind) => {
    brokers.set(kind, await startBroker(kind, { settings: settings[kind] }))
    await warmUp(brokers.get(kind)!)
  }
  describe(name, () => {
    beforeAll(() => Promise.all([start('loggerhead'), isLive && start('kafka')]), timeout)
    afterAll(() => Promise.all([...brokers.values()].map(stopAndRemove)))
    let count = 0
    declare((title, play, missing) => {
      const prefix = `scenario-${++count}`
      const against = (kind: BrokerKind) => Admin.during(brokers.get(kind)!, prefix, play)
      if (missing) console.log(`SKIPPED ${name} > ${title}: NOT TESTED HERE: ${missing}`)
      test.skipIf(missing)(title, { timeout }, async () => {
        const [kafka, loggerhead] = await Promise.allSettled([
          answerOfPeer(`${name} > ${title}`, () => against('kafka')),
          against('loggerhead'),
        ])
        const outcomes = new Map<BrokerKind, PromiseSettledResult<unknown>>()
        compare(name, title, requireSuccess(outcomes.set('kafka', kafka).set('loggerhead', loggerhead)))
      })
    })
  })
}
