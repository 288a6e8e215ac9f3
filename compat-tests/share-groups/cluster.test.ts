/**
 * Runs real share consumers against three brokers of Loggerhead while records arrive. It kills the leader of
 * the partition, the coordinator of the group, and the coordinator of the partition's state.
 */
import { expect, onTestFinished, test } from 'vitest'
import { FindCoordinator, Metadata } from '../../src/protocol/messages/index.ts'
import { ZERO_UUID } from '../../src/protocol/schema.ts'
import {
  ask,
  type Cluster,
  createTopic,
  partitionsOf,
  startCluster,
  whenInSync,
} from '../../test/support/harness/kraft-cluster.ts'
import { sleep } from '../../test/support/harness/process.ts'
import { Admin } from '../group-protocols/admin.ts'
import { connectClient, withProducer } from '../kafkajs/client.ts'
import { pythonMissing } from '../support/python.ts'
import { Crew, java, python } from './clients.ts'
import { lag } from './queue.ts'

const [group, topic] = ['group', 'group-a']

async function coordinatorOf(cluster: Cluster, keyType: number, key: string) {
  const { coordinators } = await ask(cluster.node(1), FindCoordinator, 6, { keyType, coordinatorKeys: [key] })
  return cluster.node(coordinators[0]!.nodeId)
}

/** Writes records until the signal is aborted. Returns the acknowledged ones. */
function write({ bootstrap }: Cluster, signal: AbortSignal): Promise<string[]> {
  const writing = async (producer: Parameters<Parameters<typeof withProducer>[1]>[0]) => {
    const written: string[] = []
    while (!signal.aborted) {
      const [stored] = await producer.send({ topic, messages: [{ value: 'accept' }] })
      written.push(`0:${stored!.baseOffset}`)
      await sleep(5)
    }
    return written
  }
  return withProducer(connectClient(bootstrap), writing, { retry: { retries: 60, maxRetryTime: 500 } })
}

test('no record is lost, and no confirmed one comes again, when the leader and each coordinator die', {
  timeout: 600_000,
}, async () => {
  const cluster = await startCluster('loggerhead', () => ({ 'min.insync.replicas': '2' }))
  const [crew, stop] = [new Crew(cluster.bootstrap, group, topic), new AbortController()]
  onTestFinished(async () => {
    stop.abort()
    await crew.close().finally(() => cluster.remove())
  })
  await createTopic(cluster, topic)
  await Admin.during(cluster.node(1), group, admin =>
    admin.configure({ 'share.auto.offset.reset': 'earliest' }),
  )
  const { topics } = await ask(cluster.node(1), Metadata, 12, {
    topics: [{ name: topic, topicId: ZERO_UUID }],
  })
  const writing = write(cluster, stop.signal)
  for (const client of [java, pythonMissing ? java : python])
    await crew.start(client, { 'share.acknowledgement.mode': 'explicit', commit: 'sync' })
  const progress = (goal = crew.confirmed.size + 100) =>
    crew.until('progress', () => crew.confirmed.size >= goal)
  const victims = {
    leader: async () => cluster.node((await partitionsOf(cluster.node(1), topic))[0]!.leaderId),
    groupCoordinator: () => coordinatorOf(cluster, 0, group),
    stateCoordinator: () => coordinatorOf(cluster, 2, `${group}:${topics[0]!.topicId}:0`),
  }

  const deliveriesOfConfirmed = new Map<string, number>()
  for (const find of Object.values(victims)) {
    await progress()
    const victim = await find()
    for (const record of crew.confirmed)
      if (!deliveriesOfConfirmed.has(record))
        deliveriesOfConfirmed.set(record, crew.deliveries.get(record)!.length)
    await victim.kill()
    await progress()
    await victim.start()
    for (const name of [topic, '__consumer_offsets', '__share_group_state']) await whenInSync(cluster, name)
  }
  stop.abort()
  const written = await writing
  const lagNow = async () => Admin.during(await victims.groupCoordinator(), group, lag)
  await crew.until('an empty queue', async () => (await lagNow()) === 'lag 0')
  await crew.close()

  expect(written.filter(record => !crew.deliveries.has(record))).toEqual([])
  const again = [...deliveriesOfConfirmed].filter(
    ([record, times]) => crew.deliveries.get(record)!.length > times,
  )
  expect(again).toEqual([])
  const [state] = await partitionsOf(cluster.node(1), '__share_group_state')
  expect(state!.replicaNodes).toHaveLength(3)
})
