/**
 * Uses the complete public API of kafkajs. The last test checks that the scenarios have left out no part of
 * the API.
 */
import { expect, test } from 'vitest'
import { suite } from '../support/scenario.ts'
import { adminScenarios } from './public-api/admin.ts'
import { consumerScenarios } from './public-api/consumer.ts'
import { groupScenarios } from './public-api/groups.ts'
import { networkScenarios } from './public-api/network.ts'
import { publicNames, usedNames } from './public-api/observation.ts'
import { producerScenarios } from './public-api/producer.ts'
import { transactionScenarios } from './public-api/transactions.ts'

suite('kafkajs producer', producerScenarios)
suite('kafkajs transactions', transactionScenarios)
suite('kafkajs consumer', consumerScenarios)
suite('kafkajs members', groupScenarios)
suite('kafkajs admin', adminScenarios)
suite('kafkajs network', networkScenarios)

const logins = 'compat-tests/security uses logins and TLS'
const accessLists = 'compat-tests/security uses access rules'
const inner = 'internal to kafkajs, or caught inside it'

/** Parts of the API that no scenario uses, each with the reason. A `*` at the end matches any text. */
const leftOut: Record<string, string> = {
  'AclOperationTypes.*': accessLists,
  'AclPermissionTypes.*': accessLists,
  'AclResourceTypes.*': accessLists,
  'ResourcePatternTypes.*': accessLists,
  'AdminEvents.REQUEST_QUEUE_SIZE': 'an admin client sends all requests at once, without a queue',
  'logLevel.NOTHING': 'the log level of the clients in all scenarios',
  'ConfigResourceTypes.UNKNOWN': 'names no resource',
  'KafkaConfig.authenticationTimeout': logins,
  'KafkaConfig.reauthenticationThreshold': logins,
  'KafkaConfig.sasl': logins,
  'KafkaConfig.ssl': logins,
  KafkaJSSASLAuthenticationError: logins,
  KafkaJSServerDoesNotSupportApiKey: 'both brokers know every API that kafkajs uses',
  KafkaJSBrokerNotFound: 'there is only one broker',
  KafkaJSStaleTopicMetadataAssignment: inner,
  KafkaJSConnectionClosedError: inner,
  KafkaJSFetcherRebalanceError: inner,
  KafkaJSGroupCoordinatorNotFound: inner,
  KafkaJSInvalidLongError: inner,
  KafkaJSInvalidVarIntError: inner,
  KafkaJSInvariantViolation: inner,
  KafkaJSLockTimeout: inner,
  KafkaJSMemberIdRequired: inner,
  KafkaJSMetadataNotLoaded: inner,
  KafkaJSNoBrokerAvailableError: inner,
  KafkaJSNotImplemented: 'all codecs are plugged in',
  KafkaJSOffsetOutOfRange: inner,
  KafkaJSPartialMessageError: inner,
  KafkaJSTimeout: inner,
  KafkaJSUnsupportedMagicByteInMessageSet: 'both brokers write only the current record format',
}

test('every part of the kafkajs API is used or listed', () => {
  const used = usedNames()
  const untouched = publicNames().filter(name => !used.has(name))
  const isMeant = (name: string, entry: string) =>
    entry.endsWith('*') ? name.startsWith(entry.slice(0, -1)) : name === entry
  const entries = Object.keys(leftOut)
  expect(untouched.filter(name => !entries.some(entry => isMeant(name, entry)))).toEqual([])
  // It depends on the timing whether kafkajs creates an inner error.
  const idle = entries.filter(one => leftOut[one] !== inner && !untouched.some(name => isMeant(name, one)))
  expect(idle, 'listed as unused, but used').toEqual([])
})
