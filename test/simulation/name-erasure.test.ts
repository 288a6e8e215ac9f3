/**
 * Searches the files of all brokers for deleted names and state, after the times in
 * docs/reference/deletions.md. A text that begins with `name.` is in a key, and one with `value.` in a value.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { alterConfigs } from '../../src/client/admin/configs.ts'
import { deleteUser, listUsers, setCredential } from '../../src/client/admin/users.ts'
import { commitOffsets } from '../../src/client/group-offsets.ts'
import { deleteGroup } from '../../src/client/groups.ts'
import { contentsOf } from '../support/checkers/folder-contents.ts'
import { NfsClient } from '../support/clients/nfs-client.ts'
import { TransactionalClient } from '../support/clients/transactional-client.ts'
import { createFileSystem, exportListeners, NFS_PORT } from '../support/fixtures/export-fixture.ts'
import { PushFixture, SUBSCRIPTIONS } from '../support/fixtures/push-fixture.ts'
import { QueueFixture } from '../support/fixtures/queue-fixture.ts'
import { RegistryFixture, recordWith } from '../support/fixtures/registry-fixture.ts'
import { playS3 } from '../support/fixtures/s3-fixture.ts'
import { SimulatedCluster } from '../support/fixtures/simulated-cluster.ts'

const settings = { 'loggerhead.journal.bytes': 1 << 20 }

/** Returns each marker once, or with `withFiles` once for each file that has it. */
async function markersOn({ hosts }: SimulatedCluster, withFiles = true): Promise<string[]> {
  const found = new Set<string>()
  for (const [nodeId, { disk }] of hosts)
    for (const [path, text] of Object.entries(await contentsOf(disk, '/data')))
      for (const [marker] of text.matchAll(/(name|value)[._][a-z]+_x/g))
        found.add(withFiles ? `${marker} in ${nodeId}:${path}` : marker)
  return [...found].sort()
}

async function passHours(cluster: SimulatedCluster, hours: number): Promise<void> {
  for (let i = 0; i < 6 * hours; i++) {
    cluster.simulation.schedule.skip(599_500)
    await cluster.pause(500)
  }
}

async function expectNoRewrites(cluster: SimulatedCluster): Promise<void> {
  const read = async () => {
    const all = await Promise.all([...cluster.hosts.values()].map(({ disk }) => contentsOf(disk, '/data')))
    const logs = [...cluster.brokers.values()].flatMap(({ context }) =>
      context.directories.flatMap(directory => [...directory.logs]),
    )
    return [all.map(Object.keys), logs.map(log => [log.folder, log.replacements])]
  }
  const before = await read()
  await passHours(cluster, 13)
  expect(await read()).toEqual(before)
}

async function expectErasure(cluster: SimulatedCluster, markers: readonly string[]): Promise<void> {
  expect(await markersOn(cluster, false)).toEqual(markers.toSorted())
  await passHours(cluster, 13)
  expect((await markersOn(cluster)).filter(marker => marker.startsWith('value'))).toEqual([])
  await passHours(cluster, 35)
  expect(await markersOn(cluster)).toEqual([])
  await expectNoRewrites(cluster)
}

async function restart(cluster: SimulatedCluster, nodeId: number, lostFolder?: string): Promise<void> {
  await cluster.brokers.get(nodeId)!.close()
  if (lostFolder) cluster.hosts.get(nodeId)!.loseFolder(lostFolder)
  await cluster.start(nodeId)
}

test('the keys, metadata and tags of objects, and the names of files, are gone within seven hours', () =>
  playS3(
    async (s3, { cluster }) => {
      await s3('PUT /photos')
      const headers = { 'x-amz-meta-a': 'value.metadata_x', 'x-amz-tagging': 'a=value.tag_x' }
      for (const key of ['name.object_x', 'kept']) await s3(`PUT /photos/${key}`, { headers })
      await s3('PUT /photos/kept', { body: 'new' })
      await createFileSystem(cluster, 'x')
      const network = cluster.simulation.network.host('10.0.0.1')
      const nfs = await NfsClient.connect(network, { host: 'broker-1', port: NFS_PORT })
      const handle = await nfs.mount('/x')
      await nfs.create(handle, 'name.file_x')
      await nfs.call('REMOVE', { handle, name: 'name.file_x' })
      // The tombstone is in a later segment than the object.
      await passHours(cluster, 2)
      await s3('DELETE /photos/name.object_x')
      expect(await markersOn(cluster, false)).toContain('name.object_x')
      await passHours(cluster, 7)
      expect(await markersOn(cluster)).toEqual([])
      await passHours(cluster, 6)
      await expectNoRewrites(cluster)
      await restart(cluster, 2, '/data/engine-blobs')
      expect((await s3('GET /photos', { nodeId: 2 })).all('Key')).toEqual(['kept'])
      expect((await s3('GET /photos/kept', { nodeId: 2 })).text).toBe('new')
    },
    { brokers: 3, settings: nodeId => ({ ...settings, ...exportListeners(nodeId) }) },
  ))

test('the tombstone of an object stays until a stopped replica has it', () =>
  playS3(
    async (s3, { cluster }) => {
      await s3('PUT /photos')
      await s3('PUT /photos/name.object_x')
      await cluster.pause(1_000)
      await cluster.brokers.get(3)!.close()
      await s3('DELETE /photos/name.object_x')
      await passHours(cluster, 2)
      await cluster.start(3)
      await passHours(cluster, 7)
      expect((await s3('GET /photos', { nodeId: 3 })).all('Key')).toEqual([])
      expect(await markersOn(cluster)).toEqual([])
    },
    { brokers: 3, settings },
  ))

test('the index goes with the last bucket, or at the next start', () =>
  playS3(
    async (s3, { cluster }) => {
      const { disk } = cluster.hosts.get(1)!
      await s3('PUT /photos')
      await s3('PUT /photos/name.object_x')
      await disk.makeDirectory('/data/engine-blobs/witness')
      await restart(cluster, 1)
      expect(await disk.exists('/data/engine-blobs/witness'), 'an index in use stays').toBe(true)
      for (const path of ['/photos/name.object_x', '/photos']) await s3(`DELETE ${path}`, { from: '::1' })
      await cluster.pause(60_000)
      expect(await markersOn(cluster)).toEqual([])
      await disk.makeDirectory('/data/engine-blobs')
      await restart(cluster, 1)
      expect(await disk.exists('/data/engine-blobs')).toBe(false)
    },
    { settings },
  ))

test('groups, transactional ids, users, settings and topics are gone within two days', () => {
  const few = { 'offsets.topic.num.partitions': 2, 'transaction.state.log.num.partitions': 1 }
  const shape = { brokers: 3, settings: { ...settings, ...few, 'transactional.id.expiration.ms': 60_000 } }
  return SimulatedCluster.playOn(shape, async cluster => {
    const { client } = cluster
    for (const topic of ['t', 'name.topic_x']) await cluster.createTopic(topic, [[1, 2, 3]])
    await client.requireTopic('t')
    const place = { topic: 't', partition: 0, offset: 0 }
    await commitOffsets(client, 'name.group_x', [{ ...place, metadata: 'value.offset_x' }])
    for (const metadata of ['value.old_x', 'new']) await commitOffsets(client, 'g', [{ ...place, metadata }])
    const timeouts = { transactionTimeoutMs: 10_000, requestTimeoutMs: 5_000 }
    await new TransactionalClient(client, {
      transactionalId: 'name.id_x',
      protocol: 'new',
      ...timeouts,
    }).start()
    const keys = Buffer.alloc(64, 'value.keys_x')
    await setCredential(client, { name: 'name.user_x', mechanism: 1, iterations: 4_096, salt: keys, keys })
    const name = 'streams.rack.aware.assignment.tags'
    const group = { type: 'group', name: 'g' } as const
    await alterConfigs(client, group, [{ operation: 'set', name, value: 'value.setting_x' }])
    await cluster.pause(3_000)
    await alterConfigs(client, group, [{ operation: 'delete', name, value: null }])
    await deleteUser(client, (await listUsers(client))[0]!)
    await deleteGroup(client, 'name.group_x')
    await cluster.deleteTopic('name.topic_x')
    const names = ['group', 'id', 'topic', 'user'].map(one => `name.${one}_x`)
    await expectErasure(cluster, [
      ...names,
      ...['keys', 'offset', 'old', 'setting'].map(one => `value.${one}_x`),
    ])
    for (const nodeId of cluster.nodes) await restart(cluster, nodeId, '/data/engine-lsm')
    await cluster.produce('t', ['still there'])
    expect(await markersOn(cluster)).toEqual([])
  })
})

test('the state of a deleted share group is gone within two days, and that of another stays', () =>
  QueueFixture.play({ brokers: 3, settings }, async queue => {
    const { cluster } = queue
    await queue.produce(3)
    const worker = await queue.worker('ann')
    await worker.fetch(1)
    await worker.send('accept', 0)
    await queue.worker('bob', 'name.group_x')
    await queue.heartbeat('bob', -1, 'name.group_x')
    expect(await deleteGroup(cluster.client, 'name.group_x')).toBeUndefined()
    await expectErasure(cluster, ['name.group_x'])
    for (const nodeId of cluster.nodes) await restart(cluster, nodeId, '/data/engine-lsm')
    expect(await queue.offsets()).toEqual(['from 1, lag 2'])
  }))

test('a schema is gone within two days of its permanent deletion', () =>
  RegistryFixture.play(
    async registry => {
      await registry.register(1, 'kept', recordWith('a'))
      await registry.register(1, 'name.subject_x', recordWith('value_field_x'))
      await registry.deleteForGood(1, 'name.subject_x')
      await expectErasure(registry.cluster, ['name.subject_x', 'value_field_x'])
      expect(await registry.call(1, 'GET /subjects')).toEqual(['kept'])
    },
    () => settings,
    1,
  ))

test('a subscription is gone within two days', () =>
  PushFixture.play(
    async push => {
      await push.put({ sink: `${push.sink.url}?value.sink_x` }, 'name.subscription_x')
      await push.cluster.pause(3_000)
      await push.bus.fetch(`DELETE ${SUBSCRIPTIONS}/name.subscription_x`)
      await expectErasure(push.cluster, ['name.subscription_x', 'value.sink_x'])
    },
    { settings },
  ))
