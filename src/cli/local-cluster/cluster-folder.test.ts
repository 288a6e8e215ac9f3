import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeEach, expect, test } from 'vitest'
import { NodeDisk } from '../../base/node/node-disk.ts'
import { NodeRandom } from '../../base/node/node-random.ts'
import { createBroker } from '../../index.ts'
import { writeCheckpoint } from '../../storage/directory/checkpoint.ts'
import { newReplica } from '../../storage/log/replica-checkpoint.ts'
import { openClusterFolder, requireNoCluster } from './cluster-folder.ts'

const parent = mkdtempSync(join(tmpdir(), 'loggerhead-cluster-'))
afterAll(() => rmSync(parent, { recursive: true }))

const world = { disk: new NodeDisk(), random: new NodeRandom() }
const crew = (count: number) => ({ kind: 'nodes', count, firstId: 1, isWhole: true }) as const
let folder = ''
beforeEach(() => {
  folder = mkdtempSync(join(parent, 'data-'))
})

test('a cluster keeps its id and its secret, which only the owner can read', async () => {
  const path = join(folder, 'new', 'folder')
  const first = await openClusterFolder(world, path, crew(3), null)
  expect(first).toEqual({
    kind: 'nodes',
    nodes: 3,
    clusterId: expect.stringMatching(/^[\w-]{22}$/),
    secret: expect.stringMatching(/^[\w-]{43}$/),
  })
  expect(await openClusterFolder(world, path, crew(3), null)).toEqual(first)
  const { mode } = statSync(join(path, 'cluster.properties'))
  if (process.platform !== 'win32') expect(mode & 0o777).toBe(0o600)
})

test('a new cluster gets the id from the settings', async () => {
  const clusterId = 'B3lQc2gyQlNKRzh5TUpTRw=='
  await openClusterFolder(world, folder, crew(3), clusterId)
  expect(await openClusterFolder(world, folder, crew(3), null)).toMatchObject({ clusterId })
})

test('the data of a single broker is refused and not changed', async () => {
  writeFileSync(join(folder, 'meta.properties'), 'node.id=1\n')
  await expect(openClusterFolder(world, folder, crew(3), null)).rejects.toThrow(
    `${folder} contains the data of a single broker: start it without --nodes. To make it the first broker ` +
      `of a cluster, move the directory to ${folder}/1`,
  )
  expect(await world.disk.list(folder)).toEqual(['meta.properties'])
})

test('a cluster takes over the id of the single broker whose folder is its first node', async () => {
  const broker = await createBroker({ dataDir: join(folder, '1') })
  const { clusterId } = broker
  await broker.close()
  const other = 'B3lQc2gyQlNKRzh5TUpTRw=='
  expect(await openClusterFolder(world, folder, crew(3), other)).toMatchObject({ nodes: 3, clusterId })
})

test('the data of a cluster is refused for a single broker', async () => {
  await openClusterFolder(world, folder, crew(3), null)
  const message =
    `${folder} contains the data of a cluster with 3 nodes: start it with --nodes 3, or choose another ` +
    'directory with --data'
  await expect(requireNoCluster(world.disk, folder)).rejects.toThrow(message)
  await requireNoCluster(world.disk, join(folder, '1'))
})

test('nodes can be left out when they have stopped without partitions', async () => {
  const second = mkdtempSync(join(parent, 'data-'))
  const open = (nodes: number) => openClusterFolder(world, folder, crew(nodes), null, [folder, second])
  const before = await open(4)
  const write = async (topics: string[], isClean = true) => {
    const replicas = topics.map(topic =>
      newReplica({ topicId: Buffer.alloc(16), partition: 0, incarnation: 0 }, topic),
    )
    await world.disk.makeDirectory(`${second}/4`)
    await writeCheckpoint(world.disk, `${second}/4`, { sequence: 1, isClean, replicas })
  }
  const refusal =
    'start it with --nodes 4, or choose another directory with --data. To reduce the number of nodes, ' +
    'first run loggerhead cluster remove 4'
  await write(['__cluster_metadata', 'orders'])
  await expect(open(3)).rejects.toThrow(refusal)
  await write([], false)
  await expect(open(3)).rejects.toThrow(refusal)
  await write(['__cluster_metadata', '__kv'])
  expect(await open(3)).toEqual({ ...before, nodes: 3 })
  expect(await open(3)).toEqual({ ...before, nodes: 3 })
})

test('half of the nodes can be left out only when the others know that they no longer vote', async () => {
  await openClusterFolder(world, folder, crew(2), null)
  await world.disk.makeDirectory(`${folder}/1`)
  const metadata = newReplica(
    { topicId: Buffer.alloc(16), partition: 0, incarnation: 0 },
    '__cluster_metadata',
  )
  const openAfter = async (members: string[], isClean = true) => {
    const replicas = [{ ...metadata, voters: { version: 1, members, learners: [] } }]
    await writeCheckpoint(world.disk, `${folder}/1`, { sequence: 1, isClean, replicas })
    return openClusterFolder(world, folder, crew(1), null)
  }
  await expect(openAfter(['1.a', '2.b'])).rejects.toThrow('first run loggerhead cluster remove 2')
  await expect(openAfter(['1.a'], false)).rejects.toThrow('first run loggerhead cluster remove 2')
  expect(await openAfter(['1.a'])).toMatchObject({ nodes: 1 })
})

test('more nodes can join a cluster', async () => {
  const before = await openClusterFolder(world, folder, crew(3), null)
  const after = await openClusterFolder(world, folder, crew(4), null)
  expect(after).toEqual({ ...before, nodes: 4 })
  expect(await openClusterFolder(world, folder, crew(4), null)).toEqual(after)
})

test('a damaged file is not replaced', async () => {
  const path = join(folder, 'cluster.properties')
  writeFileSync(path, 'nodes=3\n')
  await expect(openClusterFolder(world, folder, crew(3), null)).rejects.toThrow(
    `${folder}/cluster.properties is corrupt`,
  )
  expect(readFileSync(path, 'utf8')).toBe('nodes=3\n')
})

test('a folder of workers is refused for nodes, and for fewer workers until the others are empty', async () => {
  const workers = (count: number) => ({ kind: 'workers', count, firstId: 11, isWhole: false }) as const
  await openClusterFolder(world, folder, workers(4), null)
  const refusal = `${folder} contains the data of a cluster with 4 workers: start it with --workers 4`
  await expect(openClusterFolder(world, folder, crew(4), null)).rejects.toThrow(refusal)
  await expect(requireNoCluster(world.disk, folder)).rejects.toThrow(refusal)
  const replica = newReplica({ topicId: Buffer.alloc(16), partition: 0, incarnation: 0 }, 'orders')
  await world.disk.makeDirectory(`${folder}/3`)
  await writeCheckpoint(world.disk, `${folder}/3`, { sequence: 1, isClean: true, replicas: [replica] })
  await expect(openClusterFolder(world, folder, workers(2), null)).rejects.toThrow(
    'To reduce the number of workers, first run loggerhead cluster remove 13,14',
  )
  await writeCheckpoint(world.disk, `${folder}/3`, { sequence: 2, isClean: true, replicas: [] })
  expect(await openClusterFolder(world, folder, workers(2), null)).toMatchObject({
    kind: 'workers',
    nodes: 2,
  })
})
