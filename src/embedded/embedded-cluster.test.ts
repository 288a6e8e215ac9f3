/**
 * @module-tag system
 */
import { afterEach, describe, expect, test } from 'vitest'
import { temporaryFolder } from '../../test/support/fixtures/live-broker.ts'
import { silentLogger } from '../base/logger.ts'
import { MemoryDisk } from '../base/memory/memory-disk.ts'
import { nodeWorld } from '../base/node/node-world.ts'
import { parseAddress } from '../client/address.ts'
import { commitOffsets, fetchCommitted } from '../client/group-offsets.ts'
import { KafkaClient } from '../client/kafka-client.ts'
import { Producer } from '../client/producer.ts'
import { type ClusterOptions, createBroker, createCluster, type EmbeddedCluster } from '../index.ts'
import { startEmbeddedCluster } from './embedded-cluster.ts'

const open: { close(): Promise<void> }[] = []
afterEach(async () => {
  for (const one of open.splice(0).reverse()) await one.close()
})

async function start(options: ClusterOptions = {}): Promise<EmbeddedCluster> {
  const cluster = await createCluster(options)
  open.push(cluster)
  return cluster
}

function clientOf(...addresses: string[]): KafkaClient {
  const bootstrap = addresses.map(address => parseAddress(address)!)
  const client = new KafkaClient({ bootstrap, world: nodeWorld() })
  open.push(client)
  return client
}

/** Writes a record with a client, and waits for the acknowledgement. */
async function write(client: KafkaClient, topic: string, value: string): Promise<void> {
  await client.requireTopic(topic)
  const producer = new Producer(client)
  await producer.send(topic, { key: null, value: Buffer.from(value), headers: [], timestamp: 0 })
  await producer.flush()
}

const valuesOf = async (cluster: EmbeddedCluster, topic: string) =>
  (await cluster.records(topic)).map(({ value }) => value)

describe('a cluster', () => {
  test('has three brokers, which clients reach on ports of their own', async () => {
    const cluster = await start({ topics: ['orders'] })
    expect(new Set(cluster.brokers).size).toBe(3)
    for (const address of cluster.brokers) {
      const client = clientOf(address)
      await client.refresh(null)
      expect([...client.view.brokers.keys()]).toEqual([1, 2, 3])
      expect(client.view.findPartition('orders', 0)!.replicas).toHaveLength(3)
    }
  })

  test('has the same addresses for clients, whichever broker they ask, and by whichever name', async () => {
    const cluster = await start()
    const views = []
    for (const host of ['127.0.0.1', 'localhost']) {
      for (const id of [1, 2, 3]) {
        const client = clientOf(`${host}:${cluster.node(id).port}`)
        await client.refresh([])
        views.push([...client.view.brokers.values()].map(({ host, port }) => `${host}:${port}`))
      }
    }
    expect(views).toEqual(Array(6).fill([1, 2, 3].map(id => `localhost:${cluster.node(id).port}`)))
  })

  test('keeps what clients have written when any one broker is killed', async () => {
    const cluster = await start({ topics: ['orders'] })
    const client = clientOf(...cluster.brokers)
    const written: string[] = []
    for (const victim of [1, 2, 3]) {
      written.push(`before ${victim}`, `after ${victim}`)
      await write(client, 'orders', `before ${victim}`)
      await cluster.kill(victim)
      expect(cluster.brokers).toHaveLength(2)
      expect(await valuesOf(cluster, 'orders')).toEqual(written.slice(0, -1))
      await write(client, 'orders', `after ${victim}`)
      await cluster.start(victim)
    }
    expect(await valuesOf(cluster, 'orders')).toEqual(written)
  })

  test('keeps the offsets of groups when their coordinator is killed', async () => {
    const cluster = await start({ topics: ['orders'] })
    await cluster.produce('orders', [{ value: 'one' }, { value: 'two' }])
    const client = clientOf(...cluster.brokers)
    await commitOffsets(client, 'billing', [{ topic: 'orders', partition: 0, offset: 1 }])
    await cluster.kill(await client.findCoordinator('billing'))
    expect(await cluster.group('billing')).toMatchObject({ offsets: [{ offset: 1 }], lag: 1 })
    expect(await cluster.groups()).toMatchObject([{ id: 'billing' }])
    expect(await fetchCommitted(client, 'billing')).toMatchObject([{ offset: 1 }])
  })

  test('creates topics although a broker is dead, which gets its replicas later', async () => {
    const cluster = await start()
    await cluster.kill(3)
    const client = clientOf(...cluster.brokers)
    await expect.poll(() => client.refresh([]).then(() => client.view.brokers.size)).toBe(2)
    await cluster.createTopic('late', { partitions: 3 })
    await cluster.produce('late', [{ value: 'kept' }])
    await cluster.start()
    await cluster.kill(1)
    expect(await valuesOf(cluster, 'late')).toEqual(['kept'])
    await cluster.produce('late', [{ value: 'new' }])
  })

  test('hands over before a broker stops, and uses its port again', async () => {
    const cluster = await start({ topics: ['orders'] })
    const before = cluster.brokers
    const leader = cluster.leaderOf('orders', 0)!
    await cluster.stop(leader)
    await expect.poll(() => cluster.leaderOf('orders', 0)).not.toBe(undefined)
    expect(cluster.leaderOf('orders', 0)).not.toBe(leader)
    await cluster.start(leader)
    expect(cluster.brokers).toEqual(before)
  })

  test('can start, stop and kill the same broker in any order', async () => {
    const cluster = await start({ topics: ['orders'] })
    const stopping = cluster.stop(2)
    const starting = cluster.start(2)
    await cluster.kill(2)
    await stopping
    await expect(starting).rejects.toThrow('node 2 was killed')
    await Promise.all([cluster.start(2), cluster.start(2)])
    await cluster.node(2).produce('orders', [{ value: 'one' }])
    await cluster.kill(1)
    expect(await valuesOf(cluster, 'orders')).toEqual(['one'])
    await cluster.node(3).close()
    await expect(cluster.start(1, 3)).resolves.toBeUndefined()
    expect(cluster.brokers).toHaveLength(3)
  })

  test('is not started by a minority, which could not elect a leader', async () => {
    const cluster = await start({ topics: ['orders'] })
    await cluster.produce('orders', [{ value: 'kept' }])
    await Promise.all([1, 2, 3].map(id => cluster.kill(id)))
    expect(() => cluster.topics()).toThrow('no broker in the cluster is running')
    await expect(cluster.start(1)).rejects.toThrow('1 of 3 brokers cannot elect a leader')
    await cluster.start(1, 3)
    expect(await valuesOf(cluster, 'orders')).toEqual(['kept'])
  })

  test('continues with the data on disk', async () => {
    const dataDir = await temporaryFolder()
    const first = await createCluster({ dataDir, topics: ['orders'] })
    await first.produce('orders', [{ value: 'one' }])
    await first.kill(2)
    await first.produce('orders', [{ value: 'two' }])
    await first.close()
    const second = await start({ dataDir, topics: ['orders'] })
    await second.kill(1)
    expect(await valuesOf(second, 'orders')).toEqual(['one', 'two'])
  })

  test.each([
    ['skips its syncs in development mode', { dev: true }, false],
    ['syncs by default', {}, true],
    [
      'syncs in development mode if a setting asks for it',
      { dev: true, config: { 'log.flush.interval.messages': 1 } },
      true,
    ],
  ])('with a data folder, %s', async (_, options, isSynced) => {
    const disk = new MemoryDisk({ folders: ['/data'] })
    const world = { ...nodeWorld(), disk, logger: silentLogger }
    await (await startEmbeddedCluster({ dataDir: '/data', nodes: 2, ...options }, world)).close()
    expect(await disk.crash().exists('/data/1/meta.properties')).toBe(isSynced)
  })

  test('refuses a folder of another kind or size, and says how to open it', async () => {
    const dataDir = await temporaryFolder()
    await (await start({ dataDir })).close()
    await expect(createCluster({ dataDir, nodes: 2 })).rejects.toThrow('set nodes to 3')
    await expect(createBroker({ dataDir })).rejects.toThrow('open it with createCluster')
    const other = await temporaryFolder()
    await (await createBroker({ dataDir: other })).close()
    await expect(createCluster({ dataDir: other })).rejects.toThrow('open it with createBroker')
  })

  test('grows when it is opened with more brokers', async () => {
    const dataDir = await temporaryFolder()
    await (await start({ dataDir, topics: ['t'] })).close()
    const cluster = await start({ dataDir, nodes: 4 })
    expect(cluster.brokers).toHaveLength(4)
    await cluster.produce('t', [{ value: 'a' }])
    expect(await cluster.records('t')).toHaveLength(1)
  })

  test('starts a broker that is cut off, which joins the others later', async () => {
    const cluster = await start({ topics: ['t'] })
    cluster.cut(1)
    await cluster.kill(1)
    await cluster.start(1)
    expect(cluster.brokers).toHaveLength(2)
    cluster.heal()
    await cluster.start()
    expect(cluster.brokers).toHaveLength(3)
    await cluster.close()
    await expect(cluster.start()).rejects.toThrow('the cluster is closed')
  })

  test('does not replace a listener with a login by one without', async () => {
    await expect(createCluster({ config: { listeners: 'SASL_PLAINTEXT://:9092' } })).rejects.toThrow(
      'specifies SASL_PLAINTEXT, but a cluster configures its own listeners',
    )
    const config = { listeners: 'SSL://:9092,SASL_SSL://:9093' }
    await expect(createCluster({ tls: true, config })).rejects.toThrow('configures its own listeners')
  })

  test('refuses what it does not know', async () => {
    const misspelled = { node: 3 } as ClusterOptions
    await expect(createCluster(misspelled)).rejects.toThrow(
      'node is not an option of createCluster, did you mean nodes?',
    )
    await expect(createCluster({ nodes: 1 })).rejects.toThrow(
      'nodes is 1, but must be a whole number from 2 to 9',
    )
    await expect(createCluster({ config: { 'num.partitions': 0 } })).rejects.toThrow(
      'num.partitions=0 (createCluster): must be a whole number from 1',
    )
    const cluster = await start({ nodes: 2 })
    await expect(cluster.kill(3)).rejects.toThrow('there is no node 3, only 1, 2')
    await cluster.kill(2)
    expect(() => cluster.node(2)).toThrow('node 2 is not running: start it with cluster.start(2)')
  })
})

describe('a broker that is cut off', () => {
  test('is replaced, and follows the others again when the cut is healed', async () => {
    const cluster = await start({ topics: ['orders'] })
    const leader = cluster.leaderOf('orders', 0)!
    const client = clientOf(cluster.node(leader).address)
    await write(client, 'orders', 'before')
    cluster.cut(leader)
    await expect.poll(() => cluster.leaderOf('orders', 0), { timeout: 5_000 }).not.toBe(leader)
    await cluster.produce('orders', [{ value: 'during' }])
    expect(await valuesOf(cluster, 'orders')).toEqual(['before', 'during'])
    await client.refresh([]) // clients still reach the broker
    cluster.heal()
    await write(client, 'orders', 'after')
    expect(await valuesOf(cluster, 'orders')).toEqual(['before', 'during', 'after'])
  })

  test('in one direction is replaced too, and a record that it was sent is stored once', async () => {
    const cluster = await start({ topics: ['orders'] })
    const leader = cluster.leaderOf('orders', 0)!
    cluster.cut(leader, { oneWay: true })
    await cluster.produce('orders', [{ value: 'once' }])
    expect(cluster.leaderOf('orders', 0)).not.toBe(leader)
    expect(await valuesOf(cluster, 'orders')).toEqual(['once'])
  })
})

test('operations work on every broker, although another one leads', async () => {
  const cluster = await start()
  for (const id of [1, 2, 3]) {
    const node = cluster.node(id)
    const topic = `of-${id}`
    await node.createTopic(topic, { partitions: 3 })
    const places = await node.produce(topic, [
      { partition: 0, value: 'a' },
      { partition: 1, value: 'b' },
    ])
    expect(places).toEqual([
      { partition: 0, offset: 0 },
      { partition: 1, offset: 0 },
    ])
    expect((await node.records(topic)).map(({ value }) => value)).toEqual(['a', 'b'])
    expect(node.topic(topic)!.partitions.map(({ endOffset }) => endOffset)).toEqual([1, 1, 0])
    await node.deleteTopic(topic)
    expect(cluster.topics()).toEqual([])
  }
})

test('an operation survives the broker that serves it', async () => {
  const cluster = await start({ topics: ['orders'] })
  const producing = Array.from({ length: 20 }, (_, i) => cluster.produce('orders', [{ value: `${i}` }]))
  await cluster.kill(cluster.leaderOf('orders', 0)!)
  await Promise.all(producing)
  expect((await valuesOf(cluster, 'orders')).map(Number).sort((a, b) => a - b)).toEqual([...producing.keys()])
})

test('a reset starts dead brokers, heals cuts, and leaves only the topics of the options', async () => {
  const cluster = await start({ topics: ['orders'] })
  await cluster.produce('orders', [{ value: 'old' }])
  await cluster.produce('other', [{ value: 'old' }])
  cluster.node(1).faults.error('Produce', 'UNKNOWN_SERVER_ERROR')
  await cluster.kill(2)
  cluster.cut(3)
  await cluster.reset()
  expect(cluster.brokers).toHaveLength(3)
  expect(cluster.topics().map(({ name }) => name)).toEqual(['orders'])
  await write(clientOf(...cluster.brokers), 'orders', 'new')
  expect(await valuesOf(cluster, 'orders')).toEqual(['new'])
})
