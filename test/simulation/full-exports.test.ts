/**
 * Fills a small disk through NBD and NFS, and frees it again.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { blobPartitionOf, recordsOf } from '../support/blob-replicas.ts'
import { createFileSystem, createVolume, NBD_PORT, NFS_PORT, playExports } from '../support/export-scene.ts'
import { NbdClient } from '../support/nbd-client.ts'
import { NfsClient } from '../support/nfs-client.ts'
import type { SimulatedCluster } from '../support/simulated-cluster.ts'

const DATA = Buffer.alloc(128 << 10, 'x')
const settings = {
  'loggerhead.journal.bytes': 1 << 20,
  'loggerhead.disk.reserve.bytes': 2 << 20,
  'loggerhead.disk.reserve.ratio': 1,
}

interface Client {
  write(number: number): Promise<unknown>
  remove(numbers: number[]): Promise<unknown>
}

const routeOf = ({ simulation }: SimulatedCluster, port: number) =>
  [simulation.network.host('10.0.0.1'), { host: 'broker-1', port }] as const

const CLIENTS: Record<string, (cluster: SimulatedCluster) => Promise<Client>> = {
  async 'a volume with a snapshot'(cluster) {
    const volume = await createVolume(cluster, 'x')
    const disk = await NbdClient.open(...routeOf(cluster, NBD_PORT), 'x/a')
    return {
      write: number => disk.write(number * DATA.length, DATA),
      async remove(numbers) {
        await volume.write('snapshot', { name: 's' })
        for (const number of numbers) await disk.trim(number * DATA.length, DATA.length)
        await volume.write('deleteSnapshot', { name: 's' })
      },
    }
  },
  async 'a file system'(cluster) {
    await createFileSystem(cluster, 'x')
    const nfs = await NfsClient.connect(...routeOf(cluster, NFS_PORT))
    const handle = await nfs.mount('/x')
    return {
      write: async number => nfs.write(await nfs.create(handle, `${number}`), 0, DATA),
      remove: numbers =>
        Promise.all(numbers.map(number => nfs.call('REMOVE', { handle, name: `${number}` }))),
    }
  },
}

test.each(Object.keys(CLIENTS))('deleting every third part of %s frees a full disk', kind =>
  playExports(
    async ({ cluster }) => {
      const client = await CLIENTS[kind]!(cluster)
      const { disk } = cluster.hosts.get(1)!
      const { totalBytes, availableBytes } = await disk.space('/')
      disk.quotaBytes = totalBytes - availableBytes + (10 << 20)
      const numbers: number[] = []
      const fill = async () => {
        for (; ; await cluster.pause(200)) await client.write(numbers[numbers.push(numbers.length) - 1]!)
      }
      await expect(fill()).rejects.toThrow('NOSPC')
      const count = numbers.length
      await client.remove(numbers.slice(0, -1).filter(number => number % 3 === 0))
      await cluster.pause(20_000)
      await expect(fill()).rejects.toThrow('NOSPC')
      expect(numbers.length).toBeGreaterThan(count * 1.2)
    },
    { settings },
  ),
)

test('deleting every third part frees a follower that has fallen behind on its own full disk', () =>
  playExports(
    async ({ cluster }) => {
      const client = await CLIENTS['a volume with a snapshot']!(cluster)
      const replicaOn = (id: number) => blobPartitionOf(cluster.brokers.get(id), '__volume.x')!.replica
      const leader = replicaOn(1).leaderId
      const full = leader === 3 ? 2 : 3
      const { disk } = cluster.hosts.get(full)!
      const { totalBytes, availableBytes } = await disk.space('/')
      disk.quotaBytes = totalBytes - availableBytes + (12 << 20)
      const numbers = Array.from({ length: 104 }, (_, number) => number)
      for (const number of numbers) await client.write(number).then(() => cluster.pause(10))
      const { id } = replicaOn(full)
      await cluster.pause(35_000)
      expect([replicaOn(full).id, replicaOn(leader).inSync.length]).toEqual([id, 2])

      await client.remove(numbers.filter(number => number % 3 === 0))
      await cluster.until(() => replicaOn(leader).inSync.length === 3, 120_000)
      await cluster.pause(2_000)
      const recordsOn = (nodeId: number) => recordsOf(cluster.brokers.get(nodeId)!, '__volume.x')
      expect(await recordsOn(full)).toEqual(await recordsOn(leader))
      expect((await disk.space('/')).availableBytes).toBeGreaterThan(2 << 20)
    },
    { settings: { ...settings, 'loggerhead.disk.reserve.bytes': 6 << 20 }, brokers: 3 },
  ))
