/**
 * @module-tag system
 */
import { describe, expect, test } from 'vitest'
import { contentsOf } from '../../../test/support/checkers/folder-contents.ts'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { PLAIN_RULES } from '../../../test/support/fakes/partition-rules.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { strictTasks } from '../../../test/support/fakes/strict-tasks.ts'
import { copyFolder } from '../../../test/support/fixtures/copied-folder.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { crashEverywhere } from '../../../test/support/harness/crash-everywhere.ts'
import { readWhole, replaceFile } from '../../base/disk.ts'
import { silentLogger } from '../../base/logger.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { Cluster } from '../../cluster/cluster.ts'
import { ClusterId } from '../../cluster/links/cluster-id.ts'
import { ConfigResourceCode, MetadataImage } from '../../cluster/metadata/metadata-image.ts'
import { encode } from '../../protocol/codec.ts'
import {
  ConfigRecord,
  KafkaRecordType,
  PartitionRecord,
  TopicRecord,
  UserScramCredentialRecord,
} from '../../protocol/internal/kafka-metadata-records.ts'
import { buildBatch, readRecords } from '../../protocol/record.ts'
import { batchPositions } from '../../protocol/record-batch.ts'
import { findFolderOwner, openDataFolders, requireIdentity } from '../../storage/directory/data-folder.ts'
import type { LogDirectory } from '../../storage/directory/log-directory.ts'
import { withDirectory } from '../../storage/directory/offline-directory.ts'
import { DEFAULT_LOG_SETTINGS } from '../../storage/log/log-settings.ts'
import { formatPartitionMetadata } from '../../storage/log/partition-metadata.ts'
import { importKafka } from './kafka-import.ts'
import { returnToKafka } from './kafka-return.ts'

const ROOTS = ['/a', '/b']
const TOPIC_ID = Buffer.alloc(16, 7)
const topicId = TOPIC_ID.toString('base64url')
const FIRST = '00000000000000000000.log'

/** Returns a record with Kafka's frame: frame version 1, type, version 0. */
const framed = (type: number, bytes: Buffer) => ({ value: Buffer.concat([Buffer.from([1, type, 0]), bytes]) })

function partition(partitionId: number) {
  const nobody = { isr: [1], removingReplicas: [], addingReplicas: [] }
  return framed(
    KafkaRecordType.PARTITION,
    encode(PartitionRecord, 0, { partitionId, topicId, replicas: [1], ...nobody }),
  )
}

/**
 * Returns the folders of a stopped Kafka broker: topic `t` with one partition in each, and the metadata log
 * in /b.
 */
async function kafkaFolders(): Promise<MemoryDisk> {
  const folders = ['/a/t-0', '/b/t-1', '/b/__cluster_metadata-0']
  const disk = new MemoryDisk({ folders })
  const config = {
    resourceType: ConfigResourceCode.TOPIC,
    resourceName: 't',
    name: 'retention.ms',
    value: '5000',
  }
  const key = Buffer.from('key')
  const credential = { salt: key, storedKey: key, serverKey: key, iterations: 4096 }
  const user = encode(UserScramCredentialRecord, 0, { name: 'ann', mechanism: 1, ...credential })
  const records = [
    framed(KafkaRecordType.USER_SCRAM_CREDENTIAL, user),
    framed(KafkaRecordType.TOPIC, encode(TopicRecord, 0, { name: 't', topicId })),
    partition(0),
    partition(1),
    framed(KafkaRecordType.CONFIG, encode(ConfigRecord, 0, config)),
  ]
  const later = buildBatch([framed(KafkaRecordType.CONFIG, encode(ConfigRecord, 0, config))], {
    baseOffset: records.length,
    leaderEpoch: 1,
  })
  const log = Buffer.concat([buildBatch(records, { leaderEpoch: 1 }), later])
  await replaceFile(disk, `/b/__cluster_metadata-0/${FIRST}`, log)
  for (const [root, folder] of [
    ['/a', 't-0'],
    ['/b', 't-1'],
  ] as const) {
    const meta = `version=1\nnode.id=1\ncluster.id=kafkas\ndirectory.id=${Buffer.alloc(16, root).toString('base64url')}\n`
    await replaceFile(disk, `${root}/meta.properties`, Buffer.from(meta))
    await replaceFile(disk, `${root}/.kafka_cleanshutdown`, Buffer.from('{}'))
    await replaceFile(disk, `${root}/${folder}/partition.metadata`, formatPartitionMetadata(TOPIC_ID))
    const batch = buildBatch([{ value: `in ${folder}` }], { leaderEpoch: 1 })
    await replaceFile(disk, `${root}/${folder}/${FIRST}`, batch)
  }
  return disk
}

const options = (disk: MemoryDisk) => ({
  disk,
  clock: new ManualClock(),
  random: new SeededRandom(1),
  roots: ROOTS,
  nodeId: 1,
  hasServerProperties: false,
})

/** Opens the folders as a broker does, and calls `use` with the running node. */
async function serve<Result>(disk: MemoryDisk, use: (cluster: Cluster) => Promise<Result>): Promise<Result> {
  const holder = { nodeId: 1, clusterId: undefined, holder: 'a broker' }
  const world = { random: new SeededRandom(2), logger: silentLogger }
  const [a, b] = await openDataFolders(disk, ROOTS, { ...holder, ...world })
  const clock = new ManualClock()
  const open = (directories: LogDirectory[]) =>
    Cluster.open({
      ...world,
      clock,
      tasks: strictTasks(clock),
      directories,
      metadata: new MetadataImage(),
      clusterId: new ClusterId(a!.identity.clusterId),
      controller: {
        nodeId: 1,
        defaultPartitions: 1,
        defaultReplicationFactor: () => 1,
        topicsMax: 100,
        partitionsMax: 100,
      },
      balance: () => ({ mode: 'off', delayMs: 1, rebuildMs: 1, bytesPerSecond: 1, returnMs: null }),
      registration: {
        listeners: [],
        rack: null,
        host: '',
        roles: 3,
        name: '',
        settings: [],
        store: '',
        isSeparate: false,
      },
      metadataLog: DEFAULT_LOG_SETTINGS,
      settingsOf: () => ({ log: DEFAULT_LOG_SETTINGS, rules: PLAIN_RULES }),
    })
  try {
    return await withDirectory({ disk, clock, ...a! }, first =>
      withDirectory({ disk, clock, ...b! }, async second => use(await open([first, second]))),
    )
  } finally {
    await a!.lock.release()
    await b!.lock.release()
  }
}

async function valuesIn(cluster: Cluster): Promise<string[][]> {
  return Promise.all(
    [0, 1].map(async index => {
      const slice = await cluster.partitions.require('t', index).read(0, 10_000, 0, true)
      return slice.parts.flatMap(part =>
        [...batchPositions(part)].flatMap(at => readRecords(part, at).map(({ value }) => String(value))),
      )
    }),
  )
}

const withoutLocks = (contents: Record<string, string>) =>
  Object.fromEntries(Object.entries(contents).filter(([path]) => !path.includes('/.lock')))

async function allContents(disk: MemoryDisk) {
  return withoutLocks({ ...(await contentsOf(disk, '/a')), ...(await contentsOf(disk, '/b')) })
}

test('topics keep their ids, settings and records from several folders', async () => {
  const disk = await kafkaFolders()
  expect(await importKafka(options(disk))).toMatchObject({ topics: 1, partitions: 2, clusterId: 'kafkas' })
  await serve(disk, async cluster => {
    expect(cluster.clusterId).toBe('kafkas')
    expect(cluster.metadata.findTopic('t')?.topicId).toBe(topicId)
    expect([...cluster.metadata.configsOf(ConfigResourceCode.TOPIC, 't')]).toEqual([['retention.ms', '5000']])
    expect(await valuesIn(cluster)).toEqual([['in t-0'], ['in t-1']])
    // With the secret of the decoys, nobody can find out which users exist.
    expect(cluster.metadata.credentials).toMatchObject({ count: 1, hasBeenUsed: true })
  })
  await expect(importKafka(options(disk))).rejects.toThrow(/is already a Loggerhead data directory/)
})

test('a partition whose topic id was lost in a power cut is recognised by its name', async () => {
  const disk = await kafkaFolders()
  await replaceFile(disk, '/a/t-0/partition.metadata', Buffer.alloc(0))
  await disk.remove('/b/t-1/partition.metadata')
  await importKafka(options(disk))
  expect(await serve(disk, valuesIn)).toEqual([['in t-0'], ['in t-1']])
})

test('creates missing topic ids, none of which begins with a dash', { tags: 'system' }, async () => {
  const random = new SeededRandom(1)
  for (let round = 0; round < 100; round++) {
    const disk = new MemoryDisk({ folders: ['/a/t-0'] })
    await replaceFile(disk, `/a/t-0/${FIRST}`, buildBatch([{ value: 'old' }]))
    await importKafka({ ...options(disk), random, roots: ['/a'] })
    const meta = String(await readWhole(disk, '/a/meta.properties'))
    const ids = [
      ...(meta + (await readWhole(disk, '/a/t-0/partition.metadata'))).matchAll(/id[=:] *(\S{22})/g),
    ]
    expect(ids).toHaveLength(3)
    expect(ids.filter(([, id]) => id!.startsWith('-'))).toEqual([])
  }
})

test('reads a metadata log outside of log.dirs without changing it', async () => {
  const disk = await kafkaFolders()
  await disk.makeDirectory('/meta')
  await disk.rename('/b/__cluster_metadata-0', '/meta/__cluster_metadata-0')
  const before = await contentsOf(disk, '/meta')
  const imported = await importKafka({ ...options(disk), metadataRoot: '/meta' })
  expect(imported).toMatchObject({ topics: 1, unlisted: [], hasMetadata: true })
  expect(await serve(disk, valuesIn)).toEqual([['in t-0'], ['in t-1']])
  await returnToKafka(options(disk))
  expect(await contentsOf(disk, '/meta')).toEqual(before)
  expect(await disk.list('/a')).not.toContain('__cluster_metadata-0')
})

test('refuses folders of two brokers, missing folders and a damaged metadata log, and changes none of them', async () => {
  const disk = await kafkaFolders()
  const meta = 'version=1\nnode.id=2\ncluster.id=kafkas\n'
  await disk.makeDirectory('/other')
  await disk.makeDirectory('/photos')
  await replaceFile(disk, '/other/meta.properties', Buffer.from(meta))
  const before = await allContents(disk)
  const attempt = (roots: string[]) => importKafka({ ...options(disk), roots })
  await expect(attempt(['/a', '/other'])).rejects.toThrow(/Import the directories of one broker at a time/)
  await expect(attempt(['/a', '/none'])).rejects.toThrow('/none does not exist')
  expect(await allContents(disk)).toEqual(before)
  await replaceFile(disk, '/photos/photo.txt', Buffer.from('not Kafka'))
  await expect(attempt(['/a', '/photos'])).rejects.toThrow('/photos is not an Apache Kafka data directory')
  expect(await disk.list('/photos')).toEqual(['photo.txt'])
  disk.flip(`/b/__cluster_metadata-0/${FIRST}`, 70)
  const damaged = await allContents(disk)
  await expect(attempt(ROOTS)).rejects.toThrow(/__cluster_metadata-0.*is corrupt/)
  expect(await allContents(disk)).toEqual(damaged)
})

describe('a crash at any moment', () => {
  test('of an import leaves Kafka’s folders, or a state that a second import completes', async () => {
    const original = await allContents(await kafkaFolders())
    const metadataPath = `/b/__cluster_metadata-0/${FIRST}`
    const seen = { kafkas: 0, neithers: 0, ours: 0 }
    const cuts = await crashEverywhere(
      kafkaFolders,
      disk => importKafka(options(disk)),
      async disk => {
        const contents = await allContents(disk)
        const owners = await Promise.all(ROOTS.map(root => findFolderOwner(disk, root)))
        if (contents['/b/meta.properties'] === original['/b/meta.properties']) {
          seen.kafkas++
          expect(contents).toMatchObject(original)
        } else if (owners.every(({ kind }) => kind === 'loggerhead')) seen.ours++
        else seen.neithers++
        expect(contents[metadataPath] ?? contents[`/b/apache-kafka${metadataPath.slice(2)}`]).toBeDefined()
        if (owners.some(({ kind }) => kind === 'other')) await importKafka(options(disk))
        await serve(disk, async cluster => {
          expect(await valuesIn(cluster)).toEqual([['in t-0'], ['in t-1']])
        })
      },
    )
    expect(cuts).toBeGreaterThan(20)
    expect(Math.min(...Object.values(seen))).toBeGreaterThan(0)
  }, 60_000)

  test('of a return to Kafka is completed by the same command, with all records written since the import', async () => {
    const original = await allContents(await kafkaFolders())
    const imported = async () => {
      const disk = await kafkaFolders()
      await importKafka(options(disk))
      await serve(disk, async cluster => {
        const batch = buildBatch([{ value: 'new' }])
        await (await cluster.partitions.require('t', 0).append(batch, null)).done
      })
      return disk
    }
    const check = async (disk: MemoryDisk) => {
      const contents = await allContents(disk)
      const { [`/a/t-0/${FIRST}`]: grown, ...others } = original
      expect(contents).toMatchObject({ ...others, [`/a/t-0/${FIRST}`]: expect.stringContaining('new') })
      expect(contents[`/a/t-0/${FIRST}`]!.length).toBeGreaterThan(grown!.length)
      const names = [...(await disk.list('/a')), ...(await disk.list('/b'))]
      expect(names.filter(name => /^(journal|loggerhead|apache|engine)/.test(name))).toEqual([])
    }
    const cuts = await crashEverywhere(
      imported,
      disk => returnToKafka(options(disk)),
      async disk => {
        const owners = await Promise.all(ROOTS.map(root => findFolderOwner(disk, root)))
        const areBack =
          owners.every(({ kind }) => kind === 'other') && !(await disk.exists('/b/apache-kafka'))
        if (!areBack || (await disk.exists('/a/apache-kafka'))) await returnToKafka(options(disk))
        await check(disk)
      },
    )
    expect(cuts).toBeGreaterThan(20)
  }, 60_000)
})

test('two clusters that grow from the same imported folders have different UUIDs', async () => {
  const disk = await kafkaFolders()
  await importKafka(options(disk))
  const uuids = new Set<string | undefined>()
  for (const seed of [1, 2]) {
    const cluster = new SimulatedCluster(seed, { 'log.dirs': ROOTS.join() })
    const grow = async () => {
      for (const root of ROOTS) await copyFolder(disk, root, cluster.hosts.get(1)!.disk, root)
      const brokers = await Promise.all([1, 2, 3].map(id => cluster.start(id)))
      expect(brokers.map(({ clusterId }) => clusterId)).toEqual(['kafkas', 'kafkas', 'kafkas'])
      for (const host of cluster.hosts.values())
        for (const root of ROOTS) uuids.add((await requireIdentity(host.disk, root)).clusterUuid)
    }
    await cluster.simulation.schedule.finish(grow(), 60_000)
  }
  expect([...uuids]).toEqual([expect.any(String), expect.any(String)])
})
