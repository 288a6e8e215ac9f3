import { expect, test } from 'vitest'
import { successMessages } from '../../../test/support/checkers/success-messages.ts'
import { startLiveBroker } from '../../../test/support/fixtures/live-broker.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { UnregisterBroker } from '../../protocol/messages/unregister-broker.ts'

// These lines are what `successMessages` returns for Apache Kafka 4.3.0. Its messages follow no rule.
test('a successful response has the same error message as that of Apache Kafka', async () => {
  const { client } = await startLiveBroker({
    config: {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:ANONYMOUS',
    },
  })
  expect(await successMessages(client)).toEqual([
    'CreateTopics 2-7: null',
    'CreatePartitions 0-3: null',
    'DeleteTopics 5-6: null',
    'Produce 8-12: null',
    'DescribeProducers 0-0: null',
    'FindCoordinator 1-3: "NONE"',
    'FindCoordinator 4-6: "" ""',
    'DescribeGroups 6-6: null',
    'AlterConfigs 0-2: null',
    'IncrementalAlterConfigs 0-1: null',
    'DescribeConfigs 1-4: ""',
    'AlterClientQuotas 0-1: null',
    'DescribeClientQuotas 0-1: ""',
    'CreateAcls 1-3: ""',
    'DescribeAcls 1-3: ""',
    'DeleteAcls 1-3: null null',
    'AlterUserScramCredentials 0-0: null',
    'DescribeUserScramCredentials 0-0: "" ""',
    'DescribeCluster 0-2: null',
    'DescribeQuorum 2-2: "" ""',
    'AlterPartitionReassignments 0-1: null null',
    'ListPartitionReassignments 0-0: null',
    'UpdateFeatures 0-1: null "NONE"',
    'UpdateFeatures 2-2: null',
  ])
})

test('UnregisterBroker succeeds with an empty message, as in Apache Kafka', () =>
  SimulatedCluster.play(async cluster => {
    const { cluster: node } = cluster.brokers.get(1)!.context
    const gone = node.controllerId === 3 ? 2 : 3
    cluster.hosts.get(gone)!.kill()
    await cluster.pause(30_000)
    const answer = await cluster.ask(1, UnregisterBroker, { brokerId: gone })
    expect(answer).toMatchObject({ errorCode: 0, errorMessage: '' })
  }))
