import { expect, test } from 'vitest'
import { TransactionalClient } from '../../../../test/support/clients/transactional-client.ts'
import { type Caller, ConsoleFixture } from '../../../../test/support/fixtures/console-fixture.ts'
import { commitOffsets } from '../../../client/group-offsets.ts'
import { Producer } from '../../../client/producer.ts'
import { alterShareOffsets } from '../../../client/share/share-offsets.ts'
import { baseOffsetOf } from '../../../protocol/record-batch.ts'

const ORDERS = { topic: 'orders', partition: 0 }
const settings = {
  'offsets.topic.num.partitions': 1,
  'transaction.state.log.num.partitions': 1,
  'share.coordinator.state.topic.num.partitions': 1,
}

async function wayOf(caller: Caller, offset: number) {
  const way = await caller.call('GET /record/way', { ...ORDERS, offset })
  if (!way.batch) throw new Error(way.absence)
  return way
}

/** Sends a record with the client that the console's routes have. */
async function sendAsConsole({ cluster }: ConsoleFixture, nodeId: number): Promise<void> {
  const client = await cluster.brokers
    .get(nodeId)!
    .clientFor({ user: 'ANONYMOUS', host: '/client' }, { clientId: 'console' })
  await client.requireTopic('orders')
  const producer = new Producer(client)
  await producer.send('orders', { key: null, value: Buffer.from('x'), headers: [], timestamp: 0 })
  await producer.flush()
  await client.close()
}

test('the batch of a record is at the position that is shown, whether it is found in memory or in its file', () =>
  ConsoleFixture.play(async fixture => {
    await fixture.createTopic('orders')
    for (const values of [['a'], ['b', 'c', 'd'], ['e']]) await fixture.produce('orders', values)
    const way = await wayOf(fixture, 2)
    expect(way).toMatchObject({
      batch: { baseOffset: 1, lastOffset: 3, producer: { sequence: 1 } },
      isCommitted: true,
    })
    const { log } = fixture.cluster.partitionOn(1, 'orders')
    await log.writeOut()
    log.dropTail()
    expect(await wayOf(fixture, 2)).toEqual(way)
    const { directory, name, position } = way.replicas[0]!.file!
    expect(`${directory}/${name}`).toBe(log.active!.path)
    expect(baseOffsetOf(await log.active!.read(position, 8), 0)).toBe(1)
    await log.moveStart(1)
    await expect(wayOf(fixture, 0)).rejects.toThrow('deleted')
    await expect(wayOf(fixture, 5)).rejects.toThrow('unwritten')
    const inTopic = (topicId: string) => fixture.call('GET /record/way', { ...ORDERS, topicId, offset: 2 })
    expect(await inTopic(fixture.cluster.partitionOn(1, 'orders').topicId)).toEqual(way)
    expect(await inTopic('A'.repeat(22))).toEqual({ absence: 'recreated' })
    await expect(
      fixture.call('GET /record/way', { ...ORDERS, partition: 1, offset: 0 }),
    ).rejects.toMatchObject({ status: 404 })
  }))

test('only a record of the console is timed, and its way is shown without a majority too', () =>
  ConsoleFixture.play(
    async fixture => {
      const { cluster } = fixture
      await fixture.createTopic('orders')
      await fixture.produce('orders', ['untimed'])
      cluster.hosts.get(3)!.clock.pause()
      await sendAsConsole(fixture, 2)
      await cluster.pause(100)
      cluster.hosts.get(3)!.clock.resume()
      await cluster.pause(100)
      expect(await wayOf(fixture, 0)).not.toHaveProperty('trace')
      const { leader, durableMs, committedMs } = (await wayOf(fixture.on(3), 1)).trace!
      expect([leader, committedMs]).toEqual([1, Math.max(durableMs[1]!, durableMs[2]!)])
      expect(durableMs[3]! - durableMs[2]!).toBeGreaterThan(90)
      for (const nodeId of [1, 2]) cluster.hosts.get(nodeId)!.cutPower()
      expect((await wayOf(fixture.on(3), 0)).replicas).toMatchObject([
        { silence: expect.any(String) },
        { silence: expect.any(String) },
        { file: { position: 0 } },
      ])
    },
    { brokers: 3 },
  ))

test.each([
  [undefined, true],
  ['unsynced', false],
])('on a disk whose durability is %s, a trace has isSynced: %s', (durability, isSynced) =>
  ConsoleFixture.play(async fixture => {
    await fixture.createTopic('orders')
    Object.defineProperty(fixture.cluster.hosts.get(1)!.disk, 'durability', { value: durability })
    await sendAsConsole(fixture, 1)
    expect((await wayOf(fixture, 0)).trace).toMatchObject({ isSynced })
  }),
)

test('a transaction is open, committed or aborted, also after an earlier one that stays open', () =>
  ConsoleFixture.play(
    async fixture => {
      await fixture.createTopic('orders')
      const [slow, shop] = ['slow', 'shop'].map(transactionalId => {
        const timeouts = { transactionTimeoutMs: 60_000, requestTimeoutMs: 5_000 }
        return new TransactionalClient(fixture.cluster.client, {
          transactionalId,
          protocol: 'old',
          ...timeouts,
        })
      }) as [TransactionalClient, TransactionalClient]
      for (const producer of [slow, shop]) await producer.start()
      await slow.send(ORDERS, [Buffer.from('open')])
      for (const isCommit of [false, true]) {
        await shop.send(ORDERS, [Buffer.from('ended')])
        await shop.end(isCommit)
        await fixture.cluster.pause(100)
      }
      const ways = await Promise.all([0, 1, 2, 3, 4].map(offset => wayOf(fixture, offset)))
      expect(ways.map(({ transaction }) => transaction)).toEqual([
        { outcome: 'open' },
        { outcome: 'aborted', markerOffset: 2 },
        { outcome: 'aborted' },
        { outcome: 'committed' },
        { outcome: 'committed' },
      ])
      expect(ways[3]!.heldBackAt).toBe(0)
      const producer = { producerId: ways[1]!.batch.producer!.producerId }
      expect(await fixture.call('GET /record/producer', producer)).toEqual({ transactionalId: 'shop' })
      expect(await fixture.as('nobody').call('GET /record/producer', producer)).toEqual({})
    },
    { settings, users: { nobody: [] } },
  ))

test('a batch needs READ, a directory needs the cluster, and a group is shown to those who may describe it', () =>
  ConsoleFixture.play(
    async fixture => {
      const { client } = fixture.cluster
      for (const topic of ['orders', 'other']) await fixture.createTopic(topic)
      await fixture.produce('orders', ['a', 'b'])
      for (const group of ['shop', 'payroll']) await commitOffsets(client, group, [{ ...ORDERS, offset: 1 }])
      await commitOffsets(client, 'shop-other', [{ topic: 'other', partition: 0, offset: 0 }])
      await alterShareOffsets(client, 'shop-queue', [{ ...ORDERS, offset: 2 }])
      expect((await fixture.fetch('GET /record/readers', { ...ORDERS, partition: 2 ** 32 })).status).toBe(400)
      expect((await fixture.as('ann').call('GET /record/readers', ORDERS)).readers).toEqual([
        { group: 'shop', type: 'classic', members: 0, offset: 1 },
        { group: 'shop-queue', type: 'share', members: 0, offset: 2 },
      ])
      expect((await wayOf(fixture.as('ann'), 0)).replicas[0]!.file).toEqual({
        name: 'orders-0/00000000000000000000.log',
        position: 0,
      })
      await expect(wayOf(fixture.as('bob'), 0)).rejects.toMatchObject({ status: 403 })
    },
    {
      settings,
      users: {
        ann: ['READ TOPIC orders', 'DESCRIBE GROUP shop*'],
        bob: ['DESCRIBE TOPIC orders', 'DESCRIBE CLUSTER'],
      },
    },
  ))
