/**
 * A super user's Kafka client meets the topics in which services keep their state.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { alterConfigs } from '../../src/client/admin/configs.ts'
import { errorOf } from '../../src/client/error-response.ts'
import { deleteTopics, growTopics, trimPartitions } from '../../src/client/topics.ts'
import { KafkaError } from '../../src/protocol/errors.ts'
import { ConsumerGroupHeartbeat } from '../../src/protocol/messages/consumer-group-heartbeat.ts'
import { DeleteTopics } from '../../src/protocol/messages/delete-topics.ts'
import { DescribeTopicPartitions } from '../../src/protocol/messages/describe-topic-partitions.ts'
import { ListConfigResources } from '../../src/protocol/messages/list-config-resources.ts'
import { Metadata } from '../../src/protocol/messages/metadata.ts'
import { ConsoleFixture } from '../support/fixtures/console-fixture.ts'

const LOGS = ['__bucket.orders', '__files.orders', '__kv', '__push_state', '__volume.orders']
const OF_KAFKA = ['__share_group_state', '_schemas']
const settings = { 'share.coordinator.state.topic.num.partitions': 1, 'offsets.topic.num.partitions': 1 }

function play(brokers: number, story: (fixture: ConsoleFixture) => Promise<void>) {
  const withLogs = async (fixture: ConsoleFixture) => {
    const { internalTopics } = fixture.cluster.brokers.get(1)!.context
    for (const name of [...LOGS, ...OF_KAFKA, 'orders']) {
      const kind = internalTopics.find(name)
      if (kind?.isBlobLog) await internalTopics.createBlobLog(kind, name)
      else await fixture.cluster.client.requireTopic(name, { allowCreate: true })
    }
    await story(fixture)
  }
  return ConsoleFixture.play(withLogs, { brokers, settings, users: {} })
}

test('no request of Kafka deletes the state of a service, or lets it expire', () =>
  play(2, async fixture => {
    const { client } = fixture.cluster
    for (const name of [...LOGS, ...OF_KAFKA]) {
      const { topicId } = await client.requireTopic(name)
      for (const nodeId of [1, 2]) {
        const request = { topics: [{ name: null, topicId }], timeoutMs: 1_000 }
        const { responses } = await fixture.cluster.ask(nodeId, DeleteTopics, request)
        expect(errorOf(responses[0]!.errorCode)?.error, name).toBe('POLICY_VIOLATION')
      }
      await expect(fixture.call('DELETE /topic', { name })).rejects.toThrow('cannot be deleted')
      const expiry = { operation: 'set', name: 'retention.ms', value: '1' } as const
      for (const refusal of [
        (await trimPartitions(client, [{ topic: name, partition: 0, offset: -1 }]))[0],
        (await growTopics(client, new Map([[name, 99]])))[0]!.error,
        await alterConfigs(client, { type: 'topic', name }, [expiry]),
      ])
        expect(refusal, name).toBeInstanceOf(KafkaError)
    }
    const confirmed = await deleteTopics(client, [...LOGS, ...OF_KAFKA], { isConfirmed: true })
    expect(confirmed.flatMap(({ topic, error }) => (error ? [] : topic))).toEqual(['_schemas'])
  }))

test('an operator can give up a bucket whose log is unavailable', () =>
  ConsoleFixture.play(
    async ({ cluster }) => {
      const name = '__bucket.lost'
      const assignments = new Map([[0, [3]]])
      await cluster.brokers.get(1)!.context.topicCreation.createNew(name, { assignments })
      cluster.hosts.get(3)!.kill()
      await cluster.pause(5_000)
      const remove = async (isConfirmed: boolean) =>
        (await deleteTopics(cluster.client, [name], { isConfirmed }))[0]!.error?.error
      expect([await remove(false), await remove(true)]).toEqual(['POLICY_VIOLATION', undefined])
    },
    { brokers: 3, users: {} },
  ))

test('lists of all topics and patterns leave out the logs of services, but our own tools see them', () =>
  play(1, async ({ cluster }) => {
    const { client } = cluster
    const namesOf = (topics: readonly { name: string | null }[]) => topics.map(({ name }) => name).sort()
    const listed = [...OF_KAFKA, 'orders']
    expect(namesOf((await client.ask(Metadata, { topics: null })).topics)).toEqual(listed)
    expect(namesOf((await client.ask(DescribeTopicPartitions, { topics: [] })).topics)).toEqual(listed)
    const { configResources } = await client.ask(ListConfigResources, { resourceTypes: [2] })
    expect(configResources.map(({ resourceName }) => resourceName).sort()).toEqual(listed)
    expect(namesOf(await client.refresh(null))).toEqual([...LOGS, ...listed].sort())

    const member = { groupId: 'g', memberId: 'a', memberEpoch: 0, rebalanceTimeoutMs: 1_000 }
    const request = { ...member, subscribedTopicRegex: '.*orders.*', topicPartitions: [] }
    const join = () =>
      client.askCoordinator('g', ConsumerGroupHeartbeat, request, one => errorOf(one.errorCode))
    await join().then(() => cluster.pause(1_000))
    const assigned = (await join()).assignment!.topicPartitions.map(({ topicId }) => topicId)
    expect(assigned).toEqual([client.view.topicIdOf('orders')])
  }))
