import { describe, expect, onTestFinished, test } from 'vitest'
import { commit, joinGroup, joinGroupOfTwo } from '../../test/support/clients/orders-group.ts'
import { RawClient } from '../../test/support/clients/raw-client.ts'
import { fetchOnce, startLiveBroker } from '../../test/support/fixtures/live-broker.ts'
import { NodeClock } from '../base/node/node-clock.ts'
import { Fetch } from '../protocol/messages/fetch.ts'
import { type WaitTarget, waitsOf } from './waits.ts'

const withOrders = { topics: [{ name: 'orders', partitions: 2 }] }
/** A wait with these options looks once. */
const NOW = { timeoutMs: 0 }

/** Leaves out a partition whose offset is undefined. */
function fetchBoth(client: RawClient, offsets: (number | undefined)[] = [0, 0]) {
  const partitions = offsets.flatMap((fetchOffset, partition) =>
    fetchOffset === undefined ? [] : { partition, fetchOffset, partitionMaxBytes: 1_000 },
  )
  const request = { maxWaitMs: 0, minBytes: 1, maxBytes: 1_000, topics: [{ topic: 'orders', partitions }] }
  return client.request(Fetch, 11, request)
}

describe('a wait for records', () => {
  test('returns all of them when there are enough, even if the topic came later', async () => {
    const { broker } = await startLiveBroker({ config: { 'num.partitions': 2 } })
    const waiting = broker.waitForRecords<number>('orders', 3, { as: 'json' })
    for (const value of [1, 2, 3]) await broker.produce('orders', { partition: value % 2, value })
    expect((await waiting).map(({ value }) => value)).toEqual([2, 1, 3])
  })

  test('returns the record that matches, and shows each record to the function once', async () => {
    const { broker } = await startLiveBroker(withOrders)
    await broker.produce('orders', { value: 'tea' })
    const seen: (string | null)[] = []
    const waiting = broker.waitForRecord('orders', ({ value }) => seen.push(value) && value === 'milk')
    await expect.poll(() => seen, { interval: 1 }).toEqual(['tea'])
    await broker.produce('orders', [{ partition: 0, value: 'milk' }])
    expect(await waiting).toMatchObject({ offset: 1, value: 'milk' })
    expect(seen).toEqual(['tea', 'milk'])
  })

  test('begins again when the topic is replaced', async () => {
    const { broker } = await startLiveBroker(withOrders)
    await broker.produce('orders', { value: 'old' })
    const seen: (string | null)[] = []
    const waiting = broker.waitForRecord('orders', ({ value }) => seen.push(value) && value === 'new')
    await expect.poll(() => seen, { interval: 1 }).toEqual(['old'])
    await broker.reset()
    await broker.produce('orders', { value: 'new' })
    expect(await waiting).toMatchObject({ offset: 0 })
  })

  test('does not count the records that a reset has deleted meanwhile', async () => {
    const { broker } = await startLiveBroker({ topics: ['orders'] })
    await broker.produce('orders', { value: 'old' })
    const waiting = broker.waitForRecords('orders', 2)
    await broker.waitForRecords('orders', 1)
    await broker.reset({ keepClients: true })
    await broker.produce('orders', [{ value: 'a' }, { value: 'b' }])
    expect((await waiting).map(({ value }) => value)).toEqual(['a', 'b'])
  })

  test('that times out does not read a large topic for its message', async () => {
    const { broker } = await startLiveBroker({ topics: ['orders'] })
    await broker.produce('orders', Array(1_001).fill({}))
    await expect(broker.waitForRecords('orders', 2, { ...NOW, from: 1_000 })).rejects.toThrow(
      'but it has 1 record:',
    )
  })

  test.each([10, 100])('reads only the partition that has grown, of %i', async partitions => {
    const { broker } = await startLiveBroker({ topics: [{ name: 'orders', partitions }] })
    await broker.produce('orders', { partition: 3, value: 'tea' })
    let reads = 0
    const counting: WaitTarget = {
      topics: () => broker.topics(),
      topic: name => broker.topic(name),
      groups: () => broker.groups(),
      group: id => broker.group(id),
      records: (topic, options) => {
        reads++
        return broker.records(topic, options)
      },
    }
    const waiting = waitsOf(counting, new NodeClock()).waitForRecords('orders', 2, { timeoutMs: 10 })
    await expect(waiting).rejects.toThrow('but it has 1 record')
    expect(reads).toBe(2) // the second is for the message
  })

  test('that times out shows the last records, cut to a length', async () => {
    const { broker } = await startLiveBroker({ topics: ['orders'] })
    const values = ['a', 'b', 'c', 'd', 'e', 'f', 'x'.repeat(9_000)]
    await broker.produce(
      'orders',
      values.map(value => ({ key: 'k', value })),
    )
    const error = await broker.waitForRecord('orders', () => false, { ...NOW, from: 1 }).catch(error => error)
    expect(error.name).toBe('TimeoutError')
    const [first, second, ...rest] = error.message.split('\n')
    expect(first).toMatch(
      /^waited 0 ms for a matching record in orders, but it has 6 records, and 1 more .*`from`/,
    )
    expect(second).toBe('  partition 0, offset 2: key "k", value "c"')
    expect(rest.map((line: string) => line.length < 300)).toEqual([true, true, true, true])
  })

  test('that times out without its topic names the topics that exist', async () => {
    const { broker } = await startLiveBroker(withOrders)
    await expect(broker.waitForRecords('order', 1, NOW)).rejects.toThrow(
      'waited 0 ms for 1 record in order, but there is no such topic, did you mean orders?',
    )
    await expect(broker.waitForRecords('invoices', 1, NOW)).rejects.toThrow('no such topic, only orders')
  })

  test('refuses arguments that could never end it', async () => {
    const { broker } = await startLiveBroker()
    await expect(broker.waitForRecords('t', Number.NaN)).rejects.toThrow('count is NaN')
    await expect(broker.waitForRecord('t', { key: 'k' } as never)).rejects.toThrow('must be a function')
    await expect(broker.waitForRecords('t', 1, { timeout: 5 } as never)).rejects.toThrow(
      'did you mean timeoutMs',
    )
    await expect(broker.waitForNoLag('g', { timeoutMs: Number.NaN })).rejects.toThrow('timeoutMs is NaN')
  })
})

describe('a wait for a group', () => {
  test('goes on while the group is stable, until its member has fetched all partitions', async () => {
    const { broker, client } = await startLiveBroker(withOrders)
    await expect(broker.waitForGroup('billing', NOW)).rejects.toThrow('there is no such group')
    await joinGroup(client, 'billing')
    await fetchOnce(client, 'orders', 0)
    await expect(broker.waitForGroup('billing', NOW)).rejects.toThrow(
      /has not started fetching orders-0, orders-1$/,
    )
    await fetchBoth(client)
    expect(await broker.waitForGroup('billing', { members: 1 })).toMatchObject({
      members: [{ isReading: true }],
    })
    await expect(broker.waitForGroup('billing', { ...NOW, members: 2 })).rejects.toThrow(
      'it is Stable with 1 member',
    )
  })

  test.each([-1, 1])('does not count a commit or a fetch at %i, outside of the log', async offset => {
    const { broker, client } = await startLiveBroker(withOrders)
    await commit(client, 'billing', offset)
    await joinGroup(client, 'billing')
    await fetchBoth(client, [offset, 0])
    await expect(broker.waitForGroup('billing', NOW)).rejects.toThrow('has not started fetching')
    await fetchBoth(client)
    await broker.waitForGroup('billing', NOW)
  })

  test('counts an offset whose records a reset has deleted, because a fetch skips them', async () => {
    const { broker, client } = await startLiveBroker(withOrders)
    await broker.produce('orders', { partition: 0, value: 'tea' })
    await joinGroup(client, 'billing')
    await fetchBoth(client)
    await broker.reset({ keepClients: true })
    await broker.waitForGroup('billing', NOW)
  })

  test('does not count a fetch from before the rebalance', async () => {
    const { broker, client } = await startLiveBroker(withOrders)
    await fetchBoth(client)
    await joinGroup(client, 'billing')
    await expect(broker.waitForGroup('billing', NOW)).rejects.toThrow('has not started fetching')
  })

  test('does not count the last fetch of the previous owner for a new member with its client id', async () => {
    const { broker, client } = await startLiveBroker(withOrders)
    const other = await RawClient.connect(broker.port)
    onTestFinished(() => other.close())
    await joinGroupOfTwo([client, other], 'billing')
    await fetchBoth(client)
    await expect(broker.waitForGroup('billing', NOW)).rejects.toThrow('has not started fetching')
    await Promise.all([fetchOnce(client, 'orders', 0), fetchBoth(other, [undefined, 0])])
    await broker.waitForGroup('billing', NOW)
  })
})

describe('a wait for no lag', () => {
  test('ends when the group has committed the last record', async () => {
    const { broker, client } = await startLiveBroker({ topics: ['orders'] })
    await broker.produce('orders', [{ value: 'tea' }, { value: 'milk' }])
    await commit(client, 'billing', 1)
    await expect(broker.waitForNoLag('billing', NOW)).rejects.toThrow(
      'but it has a lag of 1 in orders-0; it is Empty with no members',
    )
    const waiting = broker.waitForNoLag('billing')
    await commit(client, 'billing', 2)
    expect(await waiting).toMatchObject({ lag: 0 })
  })

  test('goes on while a group has never committed', async () => {
    const { broker, client } = await startLiveBroker(withOrders)
    await broker.produce('orders', { partition: 1, value: 'tea' })
    await joinGroup(client, 'billing')
    await expect(broker.waitForNoLag('billing', NOW)).rejects.toThrow('has never committed for orders-1')
  })
})
