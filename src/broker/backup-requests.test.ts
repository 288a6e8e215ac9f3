/**
 * Backs up whole brokers under load, restores them, and asks clients that have lived through it.
 *
 * @module-tag system
 */

import { describe, expect, test } from 'vitest'
import { BackupWitness } from '../../test/support/checkers/backup-witness.ts'
import { SimulatedCluster } from '../../test/support/fixtures/simulated-cluster.ts'
import {
  backUpHost,
  drawOwnNumbers,
  type KeptBackup,
  recoverHost,
  recoverPartitions,
  restoreHost,
  snapshotOf,
} from '../../test/support/fixtures/simulated-restore.ts'
import { restoreSnapshot, takeSnapshot } from '../../test/support/harness/simulation/operator.ts'
import { findConsistentEnds } from '../backup/append-pauses.ts'
import { findCutPoint } from '../backup/consistent-cut.ts'
import { CUT_FILE, CUT_REQUEST_FILE, PIN_MS } from '../backup/cut-files.ts'
import { JUMPED_MIN } from '../base/counter-jump.ts'
import { replaceFile } from '../base/disk.ts'
import { silentLogger } from '../base/logger.ts'
import { electLeaders } from '../client/admin/elections.ts'
import { reassignPartitions } from '../client/admin/reassignments.ts'
import { PartitionFetcher } from '../client/partition-fetcher.ts'
import { Producer } from '../client/producer.ts'
import { createTopics, deleteTopics } from '../client/topics.ts'
import { ElectionType } from '../protocol/messages/elect-leaders.ts'
import { loadConfig } from '../settings/load.ts'
import { repairPartition } from '../storage/directory/repair.ts'
import { repairCopy } from '../storage/directory/restore-copy.ts'
import { startBroker } from './broker.ts'

const ROOTS = ['/data/1', '/data/2']
const NODES = [1, 2, 3]
const REST_MS = 30
const settingsFor = (replicas: number) => ({
  'log.dirs': ROOTS.join(),
  'default.replication.factor': replicas,
  'offsets.topic.replication.factor': replicas,
  'offsets.topic.num.partitions': 1,
  'transaction.state.log.replication.factor': replicas,
  'transaction.state.log.min.isr': 1,
  'transaction.state.log.num.partitions': 2,
  'group.initial.rebalance.delay.ms': 0,
  'loggerhead.journal.bytes': 1 << 20,
  'loggerhead.retention.initial.delay.ms': 0,
  'log.retention.check.interval.ms': 100,
  'log.segment.delete.delay.ms': 0,
  'log.cleaner.backoff.ms': 100,
})

async function startAlone(cluster: SimulatedCluster): Promise<void> {
  const own = { 'node.id': 1, listeners: 'PLAINTEXT://broker-1:9092', 'loggerhead.http.enable': false }
  const config = loadConfig({ overrides: { ...settingsFor(1), ...own } })
  const world = cluster.hosts.get(1)!.boot()
  cluster.brokers.set(1, await startBroker({ ...world, config, logger: silentLogger }))
}

/** Plays a story with broker 1 alone. */
async function playAlone(story: (cluster: SimulatedCluster) => Promise<void>): Promise<void> {
  const cluster = new SimulatedCluster(1)
  await cluster.simulation.schedule.finish(
    startAlone(cluster).then(() => story(cluster)),
    3_600_000,
  )
}

/** Makes a backup while the witness writes, and lets it write on for a while. */
async function backUpUnderLoad(cluster: SimulatedCluster, nodeId: number) {
  const witness = new BackupWitness(cluster.client, REST_MS)
  await witness.start()
  await drawOwnNumbers(cluster.brokers.get(nodeId)!)
  await cluster.pause(300)
  await cluster.until(() => witness.promised.transactions.length > 2)
  const { promised } = witness
  const host = cluster.hosts.get(nodeId)!
  // Each partition takes a while, as a large one does.
  const wait = () => cluster.pause(300)
  host.disk.fail({ on: 'write', path: /^\/backup\/.*\/witness.*\.log$/, times: 6, wait })
  const backup = await backUpHost(host, ROOTS)
  await witness.stop()
  expect(backup).toMatchObject({ flaws: [], damaged: [] })
  return { witness, promised, backup }
}

/** Lets a witness write to all kinds of logs, and waits until all replicas have that. */
async function writeForAWhile(cluster: SimulatedCluster): Promise<BackupWitness> {
  const witness = new BackupWitness(cluster.client, REST_MS)
  await witness.start()
  await drawOwnNumbers(cluster.brokers.get(1)!)
  await witness.stop()
  await cluster.pause(1_000)
  return witness
}

/** Uses numbers of all kinds, which the next restore forgets. */
async function loseTime(cluster: SimulatedCluster, witness: BackupWitness, nodeId: number): Promise<void> {
  await witness.drawNumbers(await drawOwnNumbers(cluster.brokers.get(nodeId)!))
  await witness.beginTransactions()
  await cluster.pause(10_000)
}

async function createTopic({ client }: SimulatedCluster, name: string, configs = {}): Promise<void> {
  const topic = {
    name,
    partitions: 1,
    replicationFactor: -1,
    configs: new Map(Object.entries<string>(configs)),
  }
  expect((await createTopics(client, [topic]))[0]!.error).toBeUndefined()
  await client.requireTopic(name)
}

async function write({ client }: SimulatedCluster, topic: string, key: string, value: string): Promise<void> {
  const producer = new Producer(client)
  const record = { key: Buffer.from(key), value: Buffer.from(value), headers: [] }
  await producer.send(topic, { ...record, timestamp: client.clock.wall() })
  await producer.flush()
}

async function read({ client, brokers }: SimulatedCluster, topic: string) {
  const { log } = brokers.get(1)!.context.cluster.partitions.require(topic, 0)
  const positions = [{ topic, partition: 0, offset: log.startOffset, endOffset: log.endOffset }]
  const batches = await Array.fromAsync(new PartitionFetcher(client, positions).batches())
  return batches.flatMap(({ records }) => records)
}

describe('a broker alone', () => {
  test('a backup is of one moment, and no number is used twice even if it is restored twice', () =>
    playAlone(async cluster => {
      const { witness, promised, backup } = await backUpUnderLoad(cluster, 1)
      for (const _ of ['first', 'second']) {
        await loseTime(cluster, witness, 1)
        await restoreHost(cluster.hosts.get(1)!, backup)
        await startAlone(cluster)
        expect(await witness.findFaults(promised, await drawOwnNumbers(cluster.brokers.get(1)!))).toEqual([])
      }
    }))

  test('a restored folder survives a power cut, although cp has synced none of its files', () =>
    playAlone(async cluster => {
      const host = cluster.hosts.get(1)!
      await createTopic(cluster, 'events')
      await write(cluster, 'events', 'key', 'before')
      await restoreHost(host, await backUpHost(host, ROOTS))
      await startAlone(cluster)
      await write(cluster, 'events', 'key', 'after')
      host.cutPower({ keep: 'none' })
      await startAlone(cluster)
      expect((await read(cluster, 'events')).map(({ value }) => String(value))).toEqual(['before', 'after'])
    }))

  test('revisions and epochs jump in logs that were created only after the backup', () =>
    playAlone(async cluster => {
      const host = cluster.hosts.get(1)!
      const backup = await backUpHost(host, ROOTS)
      const lost = await drawOwnNumbers(cluster.brokers.get(1)!)
      await restoreHost(host, backup)
      await startAlone(cluster)
      const broker = cluster.brokers.get(1)!
      expect((await drawOwnNumbers(broker)).revision).toBeGreaterThan(lost.revision!)
      await createTopic(cluster, 'events')
      const { leaderEpoch, highWatermark } = broker.context.cluster.partitions.require('events', 0)
      expect([leaderEpoch > JUMPED_MIN, highWatermark]).toEqual([true, 0])
    }))

  test('the numbers jump once, and not at each start', () =>
    playAlone(async cluster => {
      await createTopic(cluster, 'events')
      const host = cluster.hosts.get(1)!
      await restoreHost(host, await backUpHost(host, ROOTS))
      const ends: number[] = []
      for (const _ of ['first', 'second']) {
        await startAlone(cluster)
        await cluster.pause(5_000)
        const { partitions, metadata } = cluster.brokers.get(1)!.context.cluster
        ends.push(partitions.require('events', 0).highWatermark + metadata.nextProducerId)
        host.kill()
      }
      expect(ends[0]).toBeGreaterThan(1e9)
      expect(ends[1]).toBe(ends[0])
    }))

  test('a backup is of one moment while compaction, retention and deletions go on, even if it is slow', () =>
    playAlone(async cluster => {
      const small = { 'segment.ms': '20' }
      await createTopic(cluster, 'latest', {
        ...small,
        'cleanup.policy': 'compact',
        'min.cleanable.dirty.ratio': '0',
      })
      await createTopic(cluster, 'recent', { ...small, 'retention.ms': '200' })
      let [isStopped, restMs] = [false, 30]
      const writeOn = async () => {
        for (let n = 0; !isStopped; n++) {
          for (const topic of ['latest', 'recent']) await write(cluster, topic, `key ${n % 3}`, String(n))
          if (n % 20 === 0)
            await createTopic(cluster, `brief-${n}`).then(() => write(cluster, `brief-${n}`, '', ''))
          if (n % 20 === 19) await deleteTopics(cluster.client, [`brief-${n - 19}`])
          await cluster.pause(restMs)
        }
      }
      const writing = writeOn()
      await cluster.pause(1_000)
      // The first round takes longer than the broker keeps its logs pinned.
      const host = cluster.hosts.get(1)!
      const wait = async () => {
        restMs = 5_000
        await cluster.pause(PIN_MS + 2_000)
        restMs = 30
        await cluster.pause(5_500)
      }
      host.disk.fail({ on: ['write'], path: /^\/backup\/.*\.log$/, times: 1, wait })
      const backup = await backUpHost(host, ROOTS)
      isStopped = true
      await writing
      expect(backup).toMatchObject({ flaws: [], damaged: [] })
      await restoreHost(host, backup)
      await startAlone(cluster)
      const numbers = (await read(cluster, 'latest')).map(({ value }) => Number(value))
      const last = numbers.at(-1)!
      expect(numbers.slice(-3)).toEqual([last - 2, last - 1, last])
      expect(backup.partitions.find(({ name }) => name === 'recent-0')!.endOffset).toBeOneOf([last, last + 1])
    }))

  test('a command that was killed keeps the logs pinned for a limited time', () =>
    playAlone(async cluster => {
      const { disk } = cluster.hosts.get(1)!
      const { log } = cluster.brokers.get(1)!.context.cluster.metadataLog.replica
      await replaceFile(disk, `${ROOTS[0]}/${CUT_REQUEST_FILE}`, Buffer.from('killed'))
      await cluster.until(() => log.isPinned)
      await cluster.until(() => !log.isPinned, PIN_MS + 1_000)
      expect(await disk.list(ROOTS[0]!)).not.toContain(CUT_FILE)
    }))

  test('a broker that does not answer is copied as it is, and the backup says so', () =>
    playAlone(async cluster => {
      await createTopic(cluster, 'events')
      await write(cluster, 'events', 'a', '1')
      const host = cluster.hosts.get(1)!
      host.disk.fail({ on: ['write'], path: new RegExp(CUT_FILE), times: Infinity, code: 'ENOSPC' })
      const { flaws, partitions } = await backUpHost(host, ROOTS)
      expect(flaws).toEqual([expect.stringContaining('did not respond')])
      expect(partitions).toContainEqual(expect.objectContaining({ name: 'events-0', endOffset: 1 }))
    }))

  test('the backup of a directory that is offline has the records that are only in its journal', () =>
    playAlone(async cluster => {
      await createTopic(cluster, 'events')
      await write(cluster, 'events', 'a', '1')
      const { cluster: node, directories } = cluster.brokers.get(1)!.context
      const { log } = node.partitions.require('events', 0)
      expect(log.unwrittenBytes).toBeGreaterThan(0)
      directories.find(({ root }) => root === log.root)!.environment.fail(new Error('EIO'))
      const { flaws, damaged, partitions } = await backUpHost(cluster.hosts.get(1)!, ROOTS)
      expect(damaged).toEqual([])
      expect(flaws).toEqual([expect.stringContaining(`${log.root} is offline`)])
      expect(partitions).toContainEqual(expect.objectContaining({ name: 'events-0', endOffset: 1 }))
    }))

  test('after repair has cut a partition, the removed offsets are not used again', () =>
    playAlone(async cluster => {
      await createTopic(cluster, 'events')
      for (const key of ['a', 'b', 'c']) await write(cluster, 'events', key, '')
      const { root } = cluster.partitionOn(1, 'events').log
      await cluster.brokers.get(1)!.close()
      const cutAt = { segment: 0, position: 100 }
      await repairPartition({ ...cluster.hosts.get(1)!.boot(), root, folder: 'events-0', cutAt })
      await startAlone(cluster)
      await write(cluster, 'events', 'd', '')
      expect((await read(cluster, 'events')).map(({ offset, key }) => `${offset} ${key}`)).toEqual([
        '0 a',
        '3 d',
      ])
    }))
})

describe('a cluster', () => {
  async function restoreCluster(
    cluster: SimulatedCluster,
    nodeId: number,
    backup: KeptBackup,
  ): Promise<void> {
    for (const host of cluster.hosts.values()) host.loseDisk()
    await restoreHost(cluster.hosts.get(nodeId)!, backup)
    await cluster.start(nodeId)
    while (await recoverPartitions(cluster.client)) await cluster.pause(200)
    await Promise.all(NODES.filter(id => id !== nodeId).map(id => cluster.start(id)))
  }

  test('the backup of a broker that lags is of one moment, and no number is used twice', () =>
    SimulatedCluster.play(async cluster => {
      cluster.simulation.slowHosts.set('broker-3', 40)
      const { witness, promised, backup } = await backUpUnderLoad(cluster, 3)
      cluster.simulation.slowHosts.clear()
      for (const _ of ['first', 'second']) {
        await loseTime(cluster, witness, 3)
        await restoreCluster(cluster, 3, backup)
        expect(await witness.findFaults(promised, await drawOwnNumbers(cluster.brokers.get(3)!))).toEqual([])
      }
    }, settingsFor(3)))

  test('the backup of a follower has an acknowledged record that its own disk has not stored yet', () =>
    SimulatedCluster.play(async cluster => {
      await cluster.createTopic('events', [NODES])
      await cluster.client.requireTopic('events')
      await write(cluster, 'events', 'a', '')
      await cluster.pause(1_000)
      const host = cluster.hosts.get(3)!
      host.disk.fail({ on: 'write', path: /\/journal\//, times: 1, wait: () => cluster.pause(3_000) })
      await write(cluster, 'events', 'b', '')
      const { flaws, partitions } = await backUpHost(host, ROOTS)
      expect(flaws).toEqual([])
      expect(partitions).toContainEqual(expect.objectContaining({ name: 'events-0', endOffset: 2 }))
    }, settingsFor(3)))

  test('numbers jump after the snapshot of a stopped broker was declared with repair --copy', () =>
    SimulatedCluster.play(async cluster => {
      const witness = await writeForAWhile(cluster)
      for (const broker of cluster.brokers.values()) await broker.close()
      const snapshot = await snapshotOf(cluster.hosts.get(1)!.disk, ROOTS)
      await Promise.all(NODES.map(id => cluster.start(id)))
      await loseTime(cluster, witness, 1)
      const { clock } = cluster.client
      for (const root of ROOTS) await repairCopy({ disk: snapshot.disk, clock, root, isSurelyCopy: true })
      await restoreCluster(cluster, 1, { ...snapshot, brokers: 3 })
      const own = await drawOwnNumbers(cluster.brokers.get(1)!)
      expect(await witness.findFaults(witness.promised, own)).toEqual([])
    }, settingsFor(3)))

  test('no number is used twice after a forced recovery from a broker that had fallen behind', () =>
    SimulatedCluster.play(async cluster => {
      const witness = await writeForAWhile(cluster)
      await cluster.brokers.get(3)!.close()
      await loseTime(cluster, witness, 1)
      for (const id of [1, 2]) cluster.hosts.get(id)!.loseDisk()
      await recoverHost(cluster.hosts.get(3)!, ROOTS)
      await cluster.start(3)
      while (await recoverPartitions(cluster.client)) await cluster.pause(200)
      const own = await drawOwnNumbers(cluster.brokers.get(3)!)
      expect(await witness.findFaults(witness.promised, own)).toEqual([])
    }, settingsFor(3)))

  test('offsets and epochs jump in a partition that begins again without records', () =>
    SimulatedCluster.play(async cluster => {
      await cluster.createTopic('single', [[2]])
      await cluster.client.requireTopic('single')
      const ends: number[][] = []
      for (const _ of ['first', 'second']) {
        await write(cluster, 'single', 'a', '')
        cluster.hosts.get(2)!.loseDisk()
        await cluster.pause(5_000)
        await cluster.start(2)
        await cluster.client.refresh(null)
        await electLeaders(cluster.client, ElectionType.UNCLEAN, [{ topic: 'single', partition: 0 }], {
          allowEmpty: true,
        })
        await cluster.pause(1_000)
        const { highWatermark, leaderEpoch } = cluster.brokers
          .get(2)!
          .context.cluster.partitions.require('single', 0)
        ends.push([highWatermark, leaderEpoch])
      }
      expect(ends.map(([offset]) => offset)).toEqual([2 ** 33, 2 ** 34])
      expect(ends[0]![1]).toBeGreaterThan(JUMPED_MIN)
      expect(ends[1]![1]).toBeGreaterThan(ends[0]![1]!)
    }, settingsFor(3)))

  test('a compacted topic is restored', () =>
    SimulatedCluster.play(async cluster => {
      const configs = { 'segment.ms': '200', 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0' }
      await createTopic(cluster, 'latest', configs)
      for (let n = 0; n < 40; n++) await write(cluster, 'latest', n % 9 === 0 ? `${n}` : 'often', `${n}`)
      await cluster.pause(500)
      await write(cluster, 'latest', 'last', '')
      await cluster.pause(1_000)
      await restoreCluster(cluster, 1, await backUpHost(cluster.hosts.get(1)!, ROOTS))
      const keys = (await read(cluster, 'latest')).map(({ key }) => String(key))
      expect(keys).toEqual(['0', '9', '18', '27', '36', 'often', 'last'])
    }, settingsFor(3)))

  test('all log directories are restored from a broker that has had its metadata replaced', () =>
    SimulatedCluster.play(async cluster => {
      const names = ['a', 'b', 'c', 'd']
      for (const name of names) await createTopic(cluster, name)
      const old = takeSnapshot(cluster.hosts.get(1)!)
      for (const name of names) await write(cluster, name, 'key', name)
      await cluster.pause(500)
      restoreSnapshot(cluster.hosts.get(1)!, old)
      await cluster.start(1)
      await cluster.pause(10_000)
      const backup = await backUpHost(cluster.hosts.get(1)!, ROOTS)
      expect(backup.flaws).toEqual([])
      await restoreCluster(cluster, 1, backup)
      for (const name of names) expect(await read(cluster, name)).toHaveLength(1)
    }, settingsFor(3)))

  test('a backup names a replica that is lost, even if it is as long as its leader', () =>
    SimulatedCluster.play(async cluster => {
      await cluster.createTopic('t', [[2, 3, 1]])
      const { log } = cluster.partitionOn(1)
      for (const directory of cluster.brokers.get(1)!.context.directories)
        if (directory.root === log.root) directory.markLost(log)
      const { flaws } = await backUpHost(cluster.hosts.get(1)!, ROOTS)
      expect(flaws).toEqual(['t-0 is being opened, moved or replaced'])
    }, settingsFor(3)))

  test('a backup names a new replica that has received nothing, because no recovery would use it', () =>
    SimulatedCluster.play(async cluster => {
      await cluster.createTopic('t', [[2, 3]])
      const { context } = cluster.brokers.get(1)!
      // Without asking the others, the moment is taken at once, while the replica does not vote yet.
      const { metadata, metadataLog, partitions, nodeId, peers, nodes } = context.cluster
      const alone = { metadata, metadataLog, partitions, nodeId, peers, nodes, hasOthers: false }
      const moved = reassignPartitions(cluster.client, [{ topic: 't', partition: 0, nodes: [2, 3, 1] }])
      while (!partitions.find('t', 0)) await cluster.pause(0.1)
      const { flaws } = await findCutPoint({
        ...context,
        cluster: alone,
        newId: () => '',
        isPinned: () => true,
      })
      expect(flaws).toEqual(['t-0 is being opened, moved or replaced'])
      await moved
    }, settingsFor(3)))

  test('a backup counts the replicas that are listed, but not open yet', () =>
    playAlone(async cluster => {
      const { context } = cluster.brokers.get(1)!
      const options = { ...context, newId: () => '', isPinned: () => true }
      const moments: ReturnType<typeof findCutPoint>[] = []
      context.cluster.metadata.onPartitionChange.subscribe(() => void moments.push(findCutPoint(options)))
      await cluster.createTopic('t', [[1]])
      expect((await moments[0]!).flaws).toEqual(['this broker has not opened 1 of its replicas yet'])
      expect((await findCutPoint(options)).flaws).toEqual([])
    }))

  test('a backup names the partitions that have no leader', () =>
    SimulatedCluster.play(async cluster => {
      await cluster.createTopic('pair', [[1, 2]])
      cluster.hosts.get(2)!.kill()
      await cluster.pause(3_000)
      const { flaws } = await backUpHost(cluster.hosts.get(1)!, ROOTS)
      expect(flaws).toEqual(['pair-0 has no reachable leader'])
    }, settingsFor(3)))

  test('appends go on if the broker that has paused them fails', () =>
    SimulatedCluster.play(async cluster => {
      await cluster.createTopic('events', [[2, 3]])
      await cluster.client.requireTopic('events')
      const caller = cluster.brokers.get(1)!.context.cluster
      await new Promise(
        paused => void findConsistentEnds(caller, 'id', () => new Promise(() => paused(undefined))),
      )
      const begun = cluster.client.clock.mono()
      await write(cluster, 'events', 'a', '1')
      expect(cluster.client.clock.mono() - begun).toBeGreaterThan(900)
      expect(cluster.client.clock.mono() - begun).toBeLessThan(1_100)
    }, settingsFor(3)))
})
