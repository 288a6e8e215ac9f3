/**
 * Fills a small disk through NBD and NFS, and frees it again.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { blobPartitionOf, recordsOf } from '../support/checkers/blob-replicas.ts'
import { NbdClient } from '../support/clients/nbd-client.ts'
import { NfsClient } from '../support/clients/nfs-client.ts'
import { loggedLines } from '../support/fakes/logged-lines.ts'
import {
  createFileSystem,
  createVolume,
  NBD_PORT,
  NFS_PORT,
  playExports,
} from '../support/fixtures/export-fixture.ts'
import type { SimulatedCluster } from '../support/fixtures/simulated-cluster.ts'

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

const THREE_BROKERS = { settings: { ...settings, 'loggerhead.disk.reserve.bytes': 6 << 20 }, brokers: 3 }

/** Writes to a volume until one follower has fallen behind on its full disk. */
async function overfillFollower(cluster: SimulatedCluster) {
  const client = await CLIENTS['a volume with a snapshot']!(cluster)
  const partitionOn = (id: number) => blobPartitionOf(cluster.brokers.get(id), '__volume.x')!
  const diskOf = (id: number) => cluster.hosts.get(id)!.disk
  const freeOn = async (id: number) => (await diskOf(id).space('/')).availableBytes
  const leaveFree = async (id: number, bytes: number) => {
    diskOf(id).quotaBytes = (await diskOf(id).space('/')).totalBytes - (await freeOn(id)) + bytes
  }
  const leader = partitionOn(1).replica.leaderId
  const full = leader === 3 ? 2 : 3
  const other = 6 - leader - full
  const inSync = () => partitionOn(partitionOn(1).replica.leaderId)?.replica.inSync.length
  await leaveFree(full, 12 << 20)
  const numbers: number[] = []
  const write = () => client.write(numbers.push(numbers.length) - 1).then(() => cluster.pause(10))
  while (partitionOn(full).log.isWritable) await write()
  await write()
  await write()
  const { id } = partitionOn(full).replica
  await cluster.pause(35_000)
  expect([partitionOn(full).replica.id, inSync()]).toEqual([id, 2])
  const { sizeBytes } = partitionOn(full).log
  const expectRecovery = async (afterCopy?: () => Promise<void>) => {
    await cluster.until(() => partitionOn(full)?.log.sizeBytes < sizeBytes && inSync() === 3, 120_000)
    await afterCopy?.()
    await cluster.pause(2_000)
    const recordsOn = (nodeId: number) => recordsOf(cluster.brokers.get(nodeId)!, '__volume.x')
    const [copy, original] = await Promise.all([recordsOn(full), recordsOn(leader)])
    expect(copy).toEqual(original)
  }
  return { client, numbers, leader, full, other, partitionOn, diskOf, freeOn, leaveFree, expectRecovery }
}

test('deleting every third part frees a follower that has fallen behind, despite a restart and a full peer', () =>
  playExports(async ({ cluster }) => {
    const { client, numbers, full, other, freeOn, leaveFree, expectRecovery } =
      await overfillFollower(cluster)
    await leaveFree(full, 350 << 10)
    await leaveFree(other, 4 << 20)
    cluster.hosts.get(full)!.kill()
    await cluster.start(full)
    await cluster.pause(12_000)
    expect(await freeOn(full)).toBeGreaterThan(250 << 10)
    await client.remove(numbers.filter(number => number % 3 === 0))
    await expectRecovery()
    expect(await freeOn(full)).toBeGreaterThan(2 << 20)
  }, THREE_BROKERS))

test('a full follower is copied again as soon as the rest of the log fits', () =>
  playExports(async ({ cluster }) => {
    const { client, full, leaveFree, expectRecovery } = await overfillFollower(cluster)
    await client.remove([0, 20, 40, 60, 80])
    // The copy fills the disk again, so the follower would miss the client's next renewal.
    await expectRecovery(() => leaveFree(full, 2 << 20))
  }, THREE_BROKERS))

test('a full follower is not deleted while it has the last good copy of a record', () =>
  playExports(async ({ cluster }) => {
    const { client, numbers, leader, other, partitionOn, diskOf, expectRecovery } =
      await overfillFollower(cluster)
    await client.remove(numbers.slice(60))
    const logs = [leader, other].map(id => ({ disk: diskOf(id), log: partitionOn(id).log }))
    await cluster.until(() => logs.every(({ log }) => log.sizeBytes < 8 << 20), 60_000)
    for (const { disk, log } of logs) disk.flip(log.segments[0]!.path, 100_000)
    await expectRecovery()
  }, THREE_BROKERS))

test('a full follower with damage that no patch fits gives up its old folder for the new one', async () => {
  const { lines, logger } = loggedLines()
  logger.limited = (_cause, fields, text) => logger.warn(fields, text)
  await playExports(
    async ({ cluster }) => {
      const { client, numbers, full, partitionOn, diskOf, expectRecovery } = await overfillFollower(cluster)
      const { log } = partitionOn(full)
      diskOf(full).flip(log.segments[0]!.path, 100_000)
      log.damagedSegments.add(log.segments[0]!)
      diskOf(full).fail({ on: 'removeDirectory', path: /-broken$/, code: 'EACCES' })
      await client.remove(numbers.filter(number => number % 3 === 0))
      await expectRecovery()
    },
    { ...THREE_BROKERS, logger },
  )
  expect(lines).toContainEqual(expect.stringMatching(/refill-failed.*EACCES/))
})
