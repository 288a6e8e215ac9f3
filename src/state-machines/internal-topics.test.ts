/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { SimulatedCluster } from '../../test/support/fixtures/simulated-cluster.ts'
import { backUpHost, restoreHost } from '../../test/support/fixtures/simulated-restore.ts'
import { ConfigResourceCode } from '../cluster/metadata/metadata-image.ts'
import { ErrorCode } from '../protocol/errors.ts'
import { CreatePartitions } from '../protocol/messages/create-partitions.ts'
import { DeleteTopics } from '../protocol/messages/delete-topics.ts'
import { Fetch } from '../protocol/messages/fetch.ts'
import { FindCoordinator } from '../protocol/messages/find-coordinator.ts'
import { IncrementalAlterConfigs } from '../protocol/messages/incremental-alter-configs.ts'
import { Metadata } from '../protocol/messages/metadata.ts'

test('a client that asks for the topic of the store before anybody has used it creates it in its own shape', () =>
  SimulatedCluster.play(async cluster => {
    await cluster.ask(2, Metadata, { topics: [{ name: '__kv' }], allowAutoTopicCreation: true })
    const { metadata } = cluster.brokers.get(2)!.context.cluster
    expect(metadata.findTopic('__kv')!.partitions.map(({ voters }) => voters.length)).toEqual([3])
    expect(metadata.configsOf(ConfigResourceCode.TOPIC, '__kv').get('max.message.bytes')).toBe('16777216')
    const topics = [{ name: '__kv', count: 2, assignments: null }]
    const { results } = await cluster.ask(2, CreatePartitions, {
      topics,
      timeoutMs: 5_000,
      validateOnly: false,
    })
    expect(results[0]!.errorCode).toBe(ErrorCode.INVALID_PARTITIONS)
  }))

test('retention deletes no command of the store, although a client has created its topic with the defaults', () =>
  SimulatedCluster.play(
    async cluster => {
      const { context } = cluster.brokers.get(1)!
      await context.topicCreation.createOnUse('__kv', { replicationFactor: 3 })
      await (await context.store.open()).put({ key: Buffer.from('a'), value: Buffer.from('1') })
      await cluster.pause(40_000)
      expect(context.cluster.partitions.require('__kv', 0).logStartOffset).toBe(0)
    },
    { 'log.retention.ms': 1_000, 'log.retention.check.interval.ms': 1_000 },
  ))

test('without access rules, another machine neither reads, configures nor deletes the log of the store', () =>
  SimulatedCluster.play(async cluster => {
    const { topicId } = await cluster.brokers
      .get(2)!
      .context.topicCreation.createOnUse('__kv', { replicationFactor: 3 })
    const partitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1_000 }]
    const read = { maxWaitMs: 0, minBytes: 0, maxBytes: 1_000, topics: [{ topicId, partitions }] }
    const resources = [{ resourceType: ConfigResourceCode.TOPIC, resourceName: '__kv', configs: [] }]
    const removal = { topics: [{ name: null, topicId }], timeoutMs: 1_000 }
    const outcomes = [
      (await cluster.ask(2, Fetch, read)).responses[0]!.partitions[0]!,
      (await cluster.ask(2, IncrementalAlterConfigs, { resources, validateOnly: false })).responses[0]!,
      (await cluster.ask(2, DeleteTopics, removal)).responses[0]!,
    ]
    for (const { errorCode } of outcomes) expect(errorCode).toBe(ErrorCode.TOPIC_AUTHORIZATION_FAILED)
  }))

test('the first group and the first transaction of a restored cluster wait for the missing brokers', () =>
  SimulatedCluster.play(
    async cluster => {
      const backup = await backUpHost(cluster.hostFor(1), ['/data'])
      for (const host of cluster.hosts.values()) host.loseDisk()
      await restoreHost(cluster.hostFor(1), backup)
      await cluster.start(1)
      const find = async (keyType: number) =>
        (await cluster.ask(1, FindCoordinator, { keyType, coordinatorKeys: ['a'] })).coordinators[0]
      for (const keyType of [0, 1])
        expect(await find(keyType)).toMatchObject({
          errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE,
          errorMessage: expect.stringContaining('recovered without broker'),
        })
      await cluster.start(2)
      for (const keyType of [0, 1]) expect(await find(keyType)).toMatchObject({ errorCode: ErrorCode.NONE })
    },
    { 'offsets.topic.num.partitions': 1, 'transaction.state.log.num.partitions': 1 },
  ))
