import { rm } from 'node:fs/promises'
import { expect, onTestFinished, test } from 'vitest'
import { runCommand } from '../../test/support/clients/command-line.ts'
import { TransactionalClient } from '../../test/support/clients/transactional-client.ts'
import { temporaryFolder } from '../../test/support/fixtures/live-broker.ts'
import { nodeWorld } from '../base/node/node-world.ts'
import type { KnownTopic } from '../client/cluster-view.ts'
import { commitOffsets, fetchCommitted } from '../client/group-offsets.ts'
import { KafkaClient } from '../client/kafka-client.ts'
import { nodeConfigOf } from '../embedded/cluster-options.ts'
import { type ClusterOptions, createCluster } from '../index.ts'
import { replicaWarnings, voterWarnings } from './replica-warnings.ts'

const commandIn = (warning: string) => /`loggerhead (.*)`/.exec(warning)?.[1]

async function start(options: ClusterOptions) {
  const cluster = await createCluster(options)
  onTestFinished(() => cluster.close())
  const cli = (line: string) =>
    runCommand([...line.split(' '), '-b', cluster.brokers.join()], { input: 'y\n', isTyped: true })
  /** Runs the command that a warning recommends. */
  const follow = async (warning: string) => expect(await cli(commandIn(warning)!)).toMatchObject({ code: 0 })
  return { cluster, cli, follow }
}

test('a topic with two replicas gets a warning until its remedy has run', { tags: 'system' }, async () => {
  const { cli, follow } = await start({ config: { 'default.replication.factor': 2 } })
  const warning =
    'warning: orders has two replicas and requires both, so it is less available than with one: copy it to ' +
    'three brokers with `loggerhead cluster balance --replicas 3 --topic orders`'
  expect(await cli('topic create orders -r 2 --dry')).toMatchObject({ code: 0, notes: [warning] })
  expect(await cli('topic create orders')).toMatchObject({ code: 0, notes: [warning] })
  expect(await cli('topic create one -r 1')).toMatchObject({ code: 0, notes: [] })
  expect(await cli('topic create three -r 3')).toMatchObject({ code: 0, notes: [] })
  expect(await cli('cluster health -e')).toMatchObject({ code: 0, notes: [warning] })
  await follow(warning)
  expect(await cli('cluster health -e')).toMatchObject({ code: 0, notes: [] })
})

test('after the remedy for internal topics with one replica, a lost disk loses nothing', {
  tags: 'system',
}, async () => {
  const dataDir = await temporaryFolder()
  const config = { 'offsets.topic.replication.factor': 1, 'transaction.state.log.replication.factor': 1 }
  const { cluster, cli, follow } = await start({ dataDir, config, topics: ['orders'] })
  const bootstrap = cluster.brokers.map(address => ({
    host: 'localhost',
    port: Number(address.split(':').at(-1)),
  }))
  const client = new KafkaClient({ bootstrap, world: nodeWorld(), timeoutMs: 30_000 })
  onTestFinished(() => client.close())
  // These names fall into all three partitions of each internal topic.
  const names = ['a', 'b', 'c']
  const place = { topic: 'orders', partition: 0 }
  const transact = async (transactionalId: string) => {
    const times = { transactionTimeoutMs: 60_000, requestTimeoutMs: 30_000 }
    const producer = new TransactionalClient(client, { transactionalId, protocol: 'new', ...times })
    await producer.start()
    await producer.send(place, [Buffer.from('x')])
    await producer.end(true)
  }
  for (const name of names) {
    await transact(name)
    await commitOffsets(client, name, [{ ...place, offset: 1 }])
  }

  const { code, notes } = await cli('cluster health -e')
  expect(code).toBe(0)
  expect(notes.toSorted()).toEqual([
    expect.stringContaining(
      '__consumer_offsets has one replica, so a disk failure would lose some consumer groups',
    ),
    expect.stringContaining(
      '__transaction_state has one replica, so a disk failure would lose some transactional ids',
    ),
  ])
  const node = {
    nodeId: 1,
    nodeIds: [1, 2, 3],
    ports: { clients: 0, services: {} },
  }
  const atStart = nodeConfigOf({ config }, node).notices.flatMap(({ text }) => commandIn(text) ?? [])
  expect(notes.map(commandIn).toSorted(), 'the start recommends the same').toEqual(atStart)
  for (const warning of notes) await follow(warning)

  await cluster.kill(2)
  await rm(`${dataDir}/2`, { recursive: true })
  await cluster.start(2)
  for (const name of names) {
    expect(await fetchCommitted(client, name)).toMatchObject([{ ...place, offset: 1 }])
    await transact(name)
  }
  expect(await cli('cluster health -e --timeout 30')).toMatchObject({ code: 0, notes: [] })
})

test('hosts count for the warnings, and not brokers', () => {
  const warn = (name: string, replicas: number[], hosts: string) =>
    replicaWarnings(
      [{ name, partitions: [{ replicas }] } as unknown as KnownTopic],
      new Map([...hosts].map((host, at) => [at + 1, host])),
    ).join()
  expect(warn('__consumer_offsets', [1], 'aaaa')).toBe('')
  expect(warn('__share_group_state', [1], 'abc')).toContain(
    'a disk failure would lose some share group states',
  )
  expect(warn('__push_state', [1], 'abc')).toContain('a disk failure would lose some subscriptions')
  expect(warn('__consumer_offsets', [1], 'aabb')).toMatch(/has one replica/)
  expect(warn('orders', [1, 2, 3], 'aabb')).toBe('')
  expect(warn('orders', [1, 3, 4], 'aabc')).toBe('')
  expect(warn('orders', [1, 2, 3], 'aabc')).toMatch(
    /^orders has a majority of a partition's replicas on the host a/,
  )
})

test('fewer than three voters get a warning from three hosts on', () => {
  const hostsOf = (...hosts: string[]) => new Map(hosts.map((host, at) => [at + 1, host]))
  expect(voterWarnings([1, 2], hostsOf('a', 'b', ''))).toEqual([expect.stringContaining('node 1 or 2')])
  expect(voterWarnings([1, 2], hostsOf('a', 'b', 'b'))).toEqual([])
  expect(voterWarnings([1, 2, 3], hostsOf('a', 'b', 'c'))).toEqual([])
})
