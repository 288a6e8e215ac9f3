import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { QueueMember, testClientFor } from '../../../test/support/clients/heartbeat-member.ts'
import {
  connectBroker,
  connectCluster,
  createBroker,
  createCluster,
  type EmbeddedBroker,
} from '../../index.ts'
import { KafkaError } from '../../protocol/errors.ts'

const command = join(import.meta.dirname, '../../../bin/loggerhead.js')
const options = { tags: ['system'] }

let owned: EmbeddedBroker
const connect = () => connectBroker(owned.env.LOGGERHEAD_CONTROL)

describe('a broker with a control port', options, () => {
  beforeAll(async () => {
    owned = await createBroker({ control: true, topics: ['orders'] })
  }, 60_000)
  beforeEach(() => owned.reset())
  afterAll(() => owned.close())

  describe.each(['in its thread', 'over the port'])('%s', way => {
    let broker: EmbeddedBroker
    beforeAll(async () => {
      broker = way === 'in its thread' ? owned : await connect()
    }, 60_000)

    test('answers a program for which the test blocks, and counts the hits of a fault', async () => {
      using fault = broker.faults.error('Produce', 'NOT_LEADER_OR_FOLLOWER', { times: 1 })
      const env = { ...process.env, ...broker.env }
      const { status } = spawnSync(process.execPath, [command, 'produce', 'orders'], { input: 'tea\n', env })
      expect(status).toBe(0)
      expect(fault.hits).toBe(1)
      expect(broker.topic('orders')?.partitions).toMatchObject([{ endOffset: 1 }])
      expect(await broker.records('orders', { as: 'buffer' })).toMatchObject([{ value: Buffer.from('tea') }])
    })

    test('shows a share group, and ends its locks', async () => {
      const ann = await new QueueMember(testClientFor(broker.address), 'mailer', 'ann', 'orders').settle(1)
      await ann.fetch(1)
      await broker.produce('orders', { value: 'tea' })
      await ann.fetch(1)
      expect(await broker.waitForGroup('mailer')).toMatchObject({ partitions: [{ lag: 1, locked: 1 }] })
      await broker.expireLocks('mailer')
      expect(await ann.fetch(1)).toEqual({ 0: 2 })
    })

    test('compacts a topic, and applies its retention', async () => {
      await broker.createTopic('prices', { config: { 'cleanup.policy': ['compact', 'delete'] } })
      await broker.produce('prices', [
        { key: 'milk', value: '1', timestamp: 1 },
        { key: 'tea' },
        { key: 'tea', value: '3' },
      ])
      await broker.compact('prices')
      await broker.applyRetention('prices')
      expect(await broker.records('prices')).toMatchObject([{ offset: 2 }])
      await expect(broker.compact('orders')).rejects.toMatchObject({ error: 'POLICY_VIOLATION' })
    })

    test('carries out calls in their order, and waits while the timers are faked', async () => {
      vi.useFakeTimers()
      onTestFinished(() => void vi.useRealTimers())
      const values = Array.from({ length: 100 }, (_, index) => ({ index, text: 'é'.repeat(2_000) }))
      const waiting = broker.waitForRecords('orders', values.length, { as: 'json' })
      await Promise.all(values.map(value => broker.produce('orders', { value })))
      expect((await waiting).map(({ value }) => value)).toEqual(values)
    })

    test('stores the bytes that it stores beside the test', async () => {
      await broker.produce('orders', [{ value: new URL('http://shop/'), timestamp: new Date(5) as never }])
      expect(await broker.records('orders')).toMatchObject([{ value: '"http://shop/"', timestamp: 5 }])
      await expect(broker.produce('orders', { value: new Map([[1, 2]]) })).rejects.toThrow(TypeError)
    })

    test('throws the errors that it throws beside the test', async () => {
      await expect(broker.records('missing')).rejects.toBeInstanceOf(KafkaError)
      expect(() => broker.faults.error('Produce', 'NO_SUCH' as never)).toThrow(TypeError)
    })

    test('has interactive transactions', async () => {
      const transaction = await broker.kv.begin({ isolation: 'snapshot' })
      transaction.put('step', 'one')
      expect(await transaction.get('step')).toBe('one')
      expect(await transaction.commit()).toEqual({ revision: (await broker.kv.get('step'))!.revision })
      expect(() => transaction.delete('step')).toThrow('has already ended')
    })

    test('has the key-value store with its watches and leases', async () => {
      const stop = new AbortController()
      const watch = broker.kv.watch({ prefix: '' }, { signal: stop.signal })
      {
        await using lease = await broker.kv.lease(5)
        await broker.kv.compareAndSet('owner', undefined, 'ann', { lease })
        expect(await broker.kv.buffers.get('owner')).toMatchObject({
          value: Buffer.from('ann'),
          lease: lease.id,
        })
      }
      const types: string[] = []
      for await (const { type } of watch) if (types.push(type) === 2) stop.abort()
      expect(types).toEqual(['put', 'delete'])
    })
  })

  test('goes on when a connection closes, which ends only its watches', async () => {
    const other = await connect()
    const change = other.kv.watch('key').next()
    await other.close()
    expect(await change).toMatchObject({ done: true })
    expect(() => other.topics()).toThrow('the broker is closed')
    expect(owned.topics()).toHaveLength(1)
  })

  test('tells a program that expects a cluster', async () => {
    await expect(connectCluster(owned.env.LOGGERHEAD_CONTROL)).rejects.toThrow('use connectBroker()')
  })
})

test('a broker in a thread has no control port, and may be closed twice', options, async () => {
  await using broker = await createBroker({ thread: true })
  expect(broker.env).not.toHaveProperty('LOGGERHEAD_CONTROL')
  await broker.close()
})

test('a thread reports a wrong option', options, async () => {
  await expect(createBroker({ thread: true, topic: [] } as never)).rejects.toThrow('did you mean topics?')
})

test('another process kills a broker of a cluster, and learns when the cluster stops', options, async () => {
  await using started = await createCluster({ control: true, topics: ['orders'] })
  const control = started.env.LOGGERHEAD_CONTROL
  const cluster = await connectCluster(control)
  await cluster.kill(cluster.leaderOf('orders', 0)!)
  await cluster.produce('orders', { value: 'tea' })
  expect(started.brokers).toHaveLength(2)
  expect(cluster.brokers).toContain(cluster.node(cluster.leaderOf('orders', 0)!).address)

  await started.close()
  expect(() => cluster.topics()).toThrow('the cluster in the other process has stopped')
  await expect(connectCluster(control)).rejects.toThrow('no broker is listening there')
})
