/**
 * V8 hashes all very long strings of one length alike, so no plain collection may gather them across
 * requests.
 *
 * @module-tag system
 */
import { expect, onTestFinished, test } from 'vitest'
import { ConsumerGroupHeartbeat } from '../../src/protocol/messages/consumer-group-heartbeat.ts'
import { JoinGroup } from '../../src/protocol/messages/join-group.ts'
import { ShareGroupHeartbeat } from '../../src/protocol/messages/share-group-heartbeat.ts'
import { fillers, prepareFillers } from '../support/clients/state-fillers.ts'
import { ConsoleFixture } from '../support/fixtures/console-fixture.ts'

const NAMES = 8
const isLong = (key: unknown) => typeof key === 'string' && key.length > 16_383

/** Returns a list that gets each place in the source which puts many long keys into one `Map` or `Set`. */
function watchCollections(): string[] {
  const places: string[] = []
  for (const [prototype, method] of [
    [Map.prototype, 'set'],
    [Set.prototype, 'add'],
  ] as const) {
    const original = Reflect.get(prototype, method)
    Reflect.set(prototype, method, function (this: Set<unknown>, key: unknown, value: unknown) {
      if (isLong(key) && [...this.keys()].filter(isLong).length === NAMES - 1)
        places.push(/src\/\S+/.exec(new Error().stack!)![0])
      return original.call(this, key, value)
    })
    onTestFinished(() => void Reflect.set(prototype, method, original))
  }
  return places
}

test('long names of groups, members, racks, topics and transactions never pile up in a hash table', () => {
  const places = watchCollections()
  return ConsoleFixture.play(
    async ({ cluster }) => {
      const connect = () =>
        cluster.brokers.get(1)!.clientFor({ user: 'ann', host: '10.0.0.7' }, { clientId: 'test' })
      const client = await connect()
      await prepareFillers(client)
      await cluster.pause(1_000)
      const names = Array.from({ length: NAMES }, (_, index) => `${index}`.padEnd(17_000, 'x'))
      for (const [index, name] of names.entries()) {
        for (const [kind, add] of Object.entries(fillers))
          expect(await add(client, kind + name), kind).toBe(0)
        const member = {
          memberId: `${index}`,
          memberEpoch: 0,
          rackId: name,
          subscribedTopicNames: ['t', name],
        }
        const consumer = { ...member, instanceId: name, rebalanceTimeoutMs: 60_000, topicPartitions: [] }
        expect([
          await client.ask(ConsumerGroupHeartbeat, { ...consumer, groupId: 'consumers' }),
          await client.ask(ShareGroupHeartbeat, { ...member, groupId: 'workers' }),
        ]).toMatchObject([{ errorCode: 0 }, { errorCode: 0 }])
      }
      const joins = names.map(async groupInstanceId => {
        const protocols = ['common', groupInstanceId].map(name => ({ name, metadata: Buffer.alloc(0) }))
        const member = { memberId: '', groupInstanceId, sessionTimeoutMs: 60_000, rebalanceTimeoutMs: 60_000 }
        return (await connect()).ask(JoinGroup, {
          ...member,
          groupId: 'classic',
          protocolType: 'other',
          protocols,
        })
      })
      for (const { errorCode } of await Promise.all(joins)) expect(errorCode).toBe(0)
      await cluster.brokers.get(1)!.close()
      await cluster.start(1)
      await cluster.pause(2_000)
      expect([...new Set(places)]).toEqual([])
    },
    {
      settings: {
        'offsets.topic.num.partitions': 1,
        'transaction.state.log.num.partitions': 1,
        'group.initial.rebalance.delay.ms': 500,
      },
    },
  )
})
