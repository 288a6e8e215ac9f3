/**
 * Takes records away from a replica of a volume, in each way that a disk or a copy can.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import type { MemoryDisk } from '../../src/base/memory/memory-disk.ts'
import { readHealth } from '../../src/cli/cluster-health.ts'
import { KafkaClient } from '../../src/client/kafka-client.ts'
import { AlterPartitionReassignments } from '../../src/protocol/messages/alter-partition-reassignments.ts'
import { IncrementalAlterConfigs } from '../../src/protocol/messages/incremental-alter-configs.ts'
import { repairPartition } from '../../src/storage/directory/repair.ts'
import { repairCopy } from '../../src/storage/directory/restore-copy.ts'
import { blobPartitionOf } from '../support/checkers/blob-replicas.ts'
import { NbdClient } from '../support/clients/nbd-client.ts'
import { copyFolder } from '../support/fixtures/copied-folder.ts'
import { createVolume, NBD_PORT, playExports, volumeOn } from '../support/fixtures/export-fixture.ts'
import type { SimulatedCluster } from '../support/fixtures/simulated-cluster.ts'
import {
  backUpHost,
  recoverHost,
  recoverPartitions,
  restoreHost,
  snapshotOf,
} from '../support/fixtures/simulated-restore.ts'
import { SimulatedHost } from '../support/harness/simulation/simulation.ts'

const TOPIC = '__volume.x'
const INDEX = '/data/engine-blobs'
const BLOCK = Buffer.alloc(4_096, 'x')

const connect = ({ simulation }: SimulatedCluster) =>
  NbdClient.open(simulation.network.host('10.0.0.1'), { host: 'broker-1', port: NBD_PORT }, 'x/a')
const empty = async (disk: MemoryDisk, path: string) => (await disk.open(path, { mode: 'replace' })).close()

/** Writes each of three blocks to its own segment, and stops the broker. */
async function prepare(cluster: SimulatedCluster) {
  await createVolume(cluster, 'x')
  const { log } = blobPartitionOf(cluster.brokers.get(1), TOPIC)!
  const volume = await connect(cluster)
  for (const block of [0, 1, 2]) {
    if (block > 0) log.roll()
    await volume.write(block * 4_096, BLOCK)
    await cluster.pause(100)
  }
  await volume.disconnect()
  await cluster.brokers.get(1)!.close()
  const { disk, clock } = cluster.hosts.get(1)!
  return { disk, clock, root: '/data', folder: log.folder, segments: log.segments, isSurelyCopy: true }
}

type Stopped = Awaited<ReturnType<typeof prepare>>

const LOSSES: Record<string, (stopped: Stopped, cluster: SimulatedCluster) => Promise<unknown>> = {
  'a copy without a segment': one => one.disk.remove(one.segments[1]!.path).then(() => repairCopy(one)),
  'a copy without its end': one => empty(one.disk, one.segments[2]!.path).then(() => repairCopy(one)),
  async 'a cut, and the loss of the index'(one) {
    await repairPartition({ ...one, cutAt: { segment: one.segments[1]!.baseOffset, position: 0 } })
    await one.disk.removeDirectory(INDEX)
  },
  async 'a return of everything but the index'({ disk }, cluster) {
    await copyFolder(disk, '/data', disk, '/old')
    await cluster.start(1)
    await (await connect(cluster)).write(4_096, Buffer.alloc(4_096, 'new'))
    await cluster.brokers.get(1)!.close()
    const { disk: now } = cluster.hosts.get(1)!
    await now.removeDirectory('/old/engine-blobs')
    await now.rename(INDEX, '/old/engine-blobs')
    await now.removeDirectory('/data')
    await now.rename('/old', '/data')
  },
}

test.each(Object.keys(LOSSES))('after %s, a volume answers EIO until an operator accepts the loss', name =>
  playExports(async ({ cluster }) => {
    await LOSSES[name]!(await prepare(cluster), cluster)
    await cluster.start(1)
    await expect((await connect(cluster)).read(4_096, 8_192)).rejects.toThrow('EIO')
    cluster.hosts.get(1)!.loseFolder(INDEX)
    await cluster.start(1)
    const volume = await connect(cluster)
    await expect(volume.write(0, BLOCK)).rejects.toThrow('EIO')
    const { healthy, warnings } = await readHealth(cluster.client)
    expect(healthy).toBe(false)

    const [, setting, value] = /config set topic __volume.x (\S+)=(\d+)/.exec(warnings.join())!
    const configs = [{ name: setting!, configOperation: 0, value: value! }]
    // The logins of etcd protect only its own logs.
    cluster.brokers.get(1)!.context.cluster.metadata.storeAccess.replaySwitch(true)
    const world = new SimulatedHost(cluster.simulation, '127.0.0.1').boot()
    const local = new KafkaClient({ bootstrap: [{ host: 'broker-1', port: 9092 }], world })
    await (await local.toAny()).request(IncrementalAlterConfigs, {
      validateOnly: false,
      resources: [{ resourceType: 2, resourceName: TOPIC, configs }],
    })
    await local.close()
    expect(String(await volume.read(0, 3))).toBe('xxx')
    expect((await readHealth(cluster.client)).healthy).toBe(true)
  }),
)

test('other replicas fill a copy that lacks records', () =>
  playExports(
    async ({ cluster }) => {
      await LOSSES['a copy without its end']!(await prepare(cluster), cluster)
      await cluster.start(1)
      await cluster.pause(20_000)
      expect(blobPartitionOf(cluster.brokers.get(1), TOPIC)!.replica.jump?.isIncomplete).toBeUndefined()
      expect(String(await (await connect(cluster)).read(8_192, 3))).toBe('xxx')
    },
    { brokers: 3 },
  ))

test.each([
  ['a survivor', 'EIO'],
  ['a backup', 'data'],
])('after a forced recovery from %s, a volume answers with %s', (source, outcome) =>
  playExports(
    async ({ cluster }) => {
      await createVolume(cluster, 'x')
      await cluster.pause(1_000)
      const first = cluster.hosts.get(1)!
      const backup = source === 'a backup' && (await backUpHost(first, ['/data']))
      for (const host of cluster.hosts.values()) host.kill()
      await (backup ? restoreHost(first, backup) : recoverHost(first, ['/data']))
      await cluster.start(1)
      do await cluster.pause(1_000)
      while (await recoverPartitions(cluster.client))
      expect(await (await connect(cluster)).read(0, 3).then(() => 'data', String)).toContain(outcome)
    },
    { brokers: 3 },
  ),
)

test('a volume whose only replica has gone back answers EIO', () =>
  playExports(
    async ({ cluster }) => {
      await createVolume(cluster, 'x')
      const holder = 2
      await (await cluster.client.toAny()).request(AlterPartitionReassignments, {
        timeoutMs: 5_000,
        topics: [{ name: TOPIC, partitions: [{ partitionIndex: 0, replicas: [holder] }] }],
      })
      await cluster.pause(5_000)
      const host = cluster.hosts.get(holder)!
      await cluster.brokers.get(holder)!.close()
      const old = await snapshotOf(host.disk, ['/data'])
      await cluster.start(holder)
      const volume = await connect(cluster)
      await volume.write(0, BLOCK)
      await volume.disconnect()
      await cluster.pause(3_000)
      await restoreHost(host, old)
      await cluster.start(holder)
      await expect((await connect(cluster)).read(0, 3)).rejects.toThrow('EIO')
    },
    { brokers: 3 },
  ))

test('a whole copy is served', () =>
  playExports(async ({ cluster }) => {
    await repairCopy(await prepare(cluster))
    await cluster.start(1)
    expect(String(await (await connect(cluster)).read(8_192, 3))).toBe('xxx')
  }))

test.each([1, 2])('without the index and segment %i, calls fail instead of waiting for ever', number =>
  playExports(async ({ cluster }) => {
    const { disk, segments } = await prepare(cluster)
    await empty(disk, segments[number]!.path)
    await disk.removeDirectory(INDEX)
    await cluster.start(1)
    const volume = await volumeOn(cluster, 'x')
    await expect(volume.open()).rejects.toMatchObject({ error: 'CORRUPT_MESSAGE' })
    await expect(volume.write('describe', {})).rejects.toMatchObject({ error: 'CORRUPT_MESSAGE' })
    expect((await readHealth(cluster.client)).healthy).toBe(false)
  }),
)
