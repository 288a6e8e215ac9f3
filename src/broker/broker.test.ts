/**
 * @module-tag system
 */
import { mkdir, readdir, readFile, rm, symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { beforeEach, describe, expect, test, vi } from 'vitest'
import { RawClient } from '../../test/support/clients/raw-client.ts'
import {
  createTopic,
  fetchAll,
  fetchOnce,
  produce,
  startLiveBroker,
  temporaryFolder,
  valuesOf,
} from '../../test/support/fixtures/live-broker.ts'
import { Partition } from '../cluster/partitions/partition.ts'
import { GroupCoordinator } from '../coordinator/group-coordinator.ts'
import { createBroker } from '../index.ts'
import { ErrorCode } from '../protocol/errors.ts'
import { DescribeCluster } from '../protocol/messages/describe-cluster.ts'
import { FindCoordinator } from '../protocol/messages/find-coordinator.ts'
import { InitProducerId } from '../protocol/messages/init-producer-id.ts'
import { JoinGroup } from '../protocol/messages/join-group.ts'
import { ListOffsets } from '../protocol/messages/list-offsets.ts'
import { Metadata } from '../protocol/messages/metadata.ts'
import { OffsetCommit } from '../protocol/messages/offset-commit.ts'
import { OffsetFetch } from '../protocol/messages/offset-fetch.ts'
import { OffsetForLeaderEpoch } from '../protocol/messages/offset-for-leader-epoch.ts'
import { buildBatch } from '../protocol/record.ts'

let dataDir: string
beforeEach(async () => {
  dataDir = await temporaryFolder()
})

test('keeps topics, records, offsets and producers over a restart, in a new leader epoch', async () => {
  const first = await startLiveBroker({ dataDir })
  await createTopic(first.client, 't', { partitions: 2 })
  const { producerId } = await first.client.request(InitProducerId, 4, {
    transactionalId: null,
    transactionTimeoutMs: 0,
  })
  const batch = buildBatch([{ value: 'a', timestamp: Date.now() }], {
    producerId,
    producerEpoch: 0,
    baseSequence: 0,
  })
  await produce(first.client, 't', batch)
  await first.client.request(FindCoordinator, 3, { key: 'g' })
  const commit = {
    groupId: 'g',
    generationIdOrMemberEpoch: -1,
    memberId: '',
    topics: [
      { name: 't', partitions: [{ partitionIndex: 0, committedOffset: 1, committedMetadata: 'note' }] },
    ],
  }
  expect((await first.client.request(OffsetCommit, 7, commit)).topics[0]!.partitions[0]!.errorCode).toBe(0)
  await first.broker.close()

  const second = await startLiveBroker({ dataDir })
  expect(second.broker.clusterId).toBe(first.broker.clusterId)
  const again = buildBatch([{ value: 'a', timestamp: Date.now() }], {
    producerId,
    producerEpoch: 0,
    baseSequence: 0,
  })
  expect(await produce(second.client, 't', again)).toMatchObject({ errorCode: 0, baseOffset: 0 })
  expect(await produce(second.client, 't', ['b'])).toMatchObject({ baseOffset: 1 })
  expect(await fetchAll(second.client, 't')).toEqual(['a', 'b'])
  const offsets = await second.client.request(OffsetFetch, 7, {
    groupId: 'g',
    topics: [{ name: 't', partitionIndexes: [0] }],
  })
  expect(offsets.topics[0]!.partitions[0]).toMatchObject({ committedOffset: 1, metadata: 'note' })
  const other = await second.client.request(InitProducerId, 4, {
    transactionalId: null,
    transactionTimeoutMs: 0,
  })
  expect(other.producerId).toBeGreaterThan(producerId)

  const epochs = await second.client.request(OffsetForLeaderEpoch, 3, {
    topics: [{ topic: 't', partitions: [{ partition: 0, leaderEpoch: 0 }] }],
  })
  expect(epochs.topics[0]!.partitions[0]).toMatchObject({ errorCode: 0, leaderEpoch: 0, endOffset: 1 })
})

test('a second broker on the same folder fails with the name of the first', async () => {
  const first = await createBroker({ dataDir })
  await expect(createBroker({ dataDir })).rejects.toThrow(/in use by .*loggerhead/)
  await first.close()
  await (await createBroker({ dataDir })).close()
})

test('a folder of an unknown format, another node or Apache Kafka ends the start and stays unchanged', async () => {
  await (await createBroker({ dataDir })).close()
  const meta = join(dataDir, 'meta.properties')
  const text = await readFile(meta, 'utf8')
  for (const [change, message] of [
    [text.replace('format.version=1', 'format.version=99'), /format version 99/],
    [text.replace('node.id=1', 'node.id=4'), /belongs to node 4/],
    [text.replace(/loggerhead.*\n/g, ''), /written by Apache Kafka/],
  ] as const) {
    await writeFile(meta, change)
    const before = (await readdir(dataDir)).sort()
    await expect(createBroker({ dataDir })).rejects.toThrow(message)
    expect((await readdir(dataDir)).sort()).toEqual(before)
  }
  await writeFile(meta, text)
  await (await createBroker({ dataDir })).close()
})

test('spreads logs over several directories, and finds them after a restart', async () => {
  const dirs = [join(dataDir, 'a'), join(dataDir, 'b')]
  const config = { 'log.dirs': dirs.join(',') }
  const first = await startLiveBroker({ dataDir, config })
  await createTopic(first.client, 't', { partitions: 6 })
  for (let partition = 0; partition < 6; partition++)
    await produce(first.client, 't', [`p${partition}`], { partition })
  await first.broker.close()
  for (const dir of dirs) {
    expect((await readdir(dir)).filter(name => name.startsWith('t-')).length).toBeGreaterThanOrEqual(2)
  }
  const second = await startLiveBroker({ dataDir, config })
  for (let partition = 0; partition < 6; partition++) {
    expect(valuesOf((await fetchOnce(second.client, 't', 0, { partition })).records)).toEqual([
      `p${partition}`,
    ])
  }
})

test('finds all topics after checkpoints and journals are lost, in any order of log.dirs', async () => {
  const dirs = [join(dataDir, 'a'), join(dataDir, 'b')]
  const first = await startLiveBroker({ dataDir, config: { 'log.dirs': dirs.join(',') } })
  await createTopic(first.client, 't', { partitions: 2 })
  for (let partition = 0; partition < 2; partition++)
    await produce(first.client, 't', [`p${partition}`], { partition })
  await first.broker.close()
  for (const dir of dirs) {
    await rm(join(dir, 'loggerhead-checkpoint'))
    await rm(join(dir, 'journal'), { recursive: true })
  }
  const swapped = { 'log.dirs': dirs.toReversed().join(',') }
  const second = await startLiveBroker({ dataDir, config: swapped })
  expect(await fetchAll(second.client, 't', 0, 0)).toEqual(['p0'])
  expect(await fetchAll(second.client, 't', 0, 1)).toEqual(['p1'])
  await second.broker.close()

  for (const dir of dirs) await rm(join(dir, 'loggerhead-checkpoint'))
  for (const dir of dirs) await rm(join(dir, 'journal'), { recursive: true })
  await rm(join(dirs[0]!, '__cluster_metadata-0'), { recursive: true })
  await expect(createBroker({ dataDir, config: swapped })).rejects.toThrow(
    /no directory in log.dirs contains the cluster metadata/,
  )
})

test('a folder that log.dirs names twice ends the start', async () => {
  const [folder, link] = [join(dataDir, 'a'), join(dataDir, 'link')]
  await mkdir(folder)
  await symlink(folder, link, 'junction')
  const config = { 'log.dirs': `${folder},${link}` }
  await expect(createBroker({ dataDir, config })).rejects.toThrow(/in log.dirs twice/)
  await (await createBroker({ dataDir: folder })).close()
  await expect(createBroker({ dataDir, config })).rejects.toThrow(/are the same directory/)
})

test('a partition is offline while its log directory is missing, and back with it', async () => {
  const dirs = [join(dataDir, 'a'), join(dataDir, 'b')]
  const both = { 'log.dirs': dirs.join(',') }
  const first = await startLiveBroker({ dataDir, config: both })
  await createTopic(first.client, 't', { partitions: 4 })
  for (let partition = 0; partition < 4; partition++)
    await produce(first.client, 't', ['kept'], { partition })
  await first.broker.close()

  const without = await startLiveBroker({ dataDir, config: { 'log.dirs': dirs[0]! } })
  const codes = new Map<number, number[]>()
  for (let partition = 0; partition < 4; partition++) {
    const { errorCode } = await fetchOnce(without.client, 't', 0, { partition })
    codes.set(errorCode, [...(codes.get(errorCode) ?? []), partition])
    expect((await produce(without.client, 't', ['more'], { partition })).errorCode).toBe(errorCode)
  }
  expect([...codes.keys()].sort()).toEqual([ErrorCode.NONE, ErrorCode.KAFKA_STORAGE_ERROR])
  const { topics } = await without.client.request(Metadata, 12, { topics: [{ name: 't' }] })
  for (const { partitionIndex, isrNodes, offlineReplicas } of topics[0]!.partitions) {
    const isHere = codes.get(ErrorCode.NONE)!.includes(partitionIndex)
    expect({ isrNodes, offlineReplicas }).toEqual(
      isHere ? { isrNodes: [1], offlineReplicas: [] } : { isrNodes: [], offlineReplicas: [1] },
    )
  }
  await without.broker.close()
  const still = await startLiveBroker({ dataDir, config: { 'log.dirs': dirs[0]! } })
  for (const [errorCode, partitions] of codes) {
    for (const partition of partitions)
      expect((await fetchOnce(still.client, 't', 0, { partition })).errorCode).toBe(errorCode)
  }
  await still.broker.close()

  const again = await startLiveBroker({ dataDir, config: both })
  for (const [errorCode, partitions] of codes) {
    const values = errorCode === ErrorCode.NONE ? ['kept', 'more'] : ['kept']
    for (const partition of partitions)
      expect(valuesOf((await fetchOnce(again.client, 't', 0, { partition })).records)).toEqual(values)
  }
})

test('tells clients to connect to the address at which they arrived', async () => {
  const broker = await createBroker({ host: 'localhost' })
  for (const { host } of broker.listeners) {
    const client = await RawClient.connect(broker.port, host)
    const { brokers } = await client.request(Metadata, 5, { topics: [] })
    expect(brokers).toMatchObject([{ host, port: broker.port }])
    const cluster = await client.request(DescribeCluster, 0, { includeClusterAuthorizedOperations: true })
    expect(cluster.brokers).toMatchObject([{ brokerId: 1, host, port: broker.port }])
    await client.close()
  }
  await broker.close()
})

test('tells clients to connect to the advertised address if there is one', async () => {
  const config = { 'advertised.listeners': 'PLAINTEXT://kafka.example:19092' }
  const { client } = await startLiveBroker({ config })
  const { brokers } = await client.request(Metadata, 5, { topics: [] })
  expect(brokers).toMatchObject([{ host: 'kafka.example', port: 19092 }])
})

test('answers requests in progress before it closes', async () => {
  const { broker, client } = await startLiveBroker({ dataDir })
  await createTopic(client, 't')
  const answers = Array.from({ length: 50 }, (_, i) => produce(client, 't', [String(i)]))
  await new Promise(resolve => setTimeout(resolve, 2))
  const closing = broker.close()
  const settled = await Promise.allSettled(answers)
  await closing
  const acked = settled.filter(one => one.status === 'fulfilled').length
  const again = await startLiveBroker({ dataDir })
  expect((await fetchAll(again.client, 't')).length).toBeGreaterThanOrEqual(acked)
})

describe('closing does not wait for long polls:', () => {
  async function closeMs(broker: { close(): Promise<void> }): Promise<number> {
    const began = performance.now()
    await broker.close()
    return performance.now() - began
  }

  test('a waiting fetch is answered with the records that exist', async () => {
    const { broker, client, connect } = await startLiveBroker()
    await createTopic(client, 't')
    using watch = vi.spyOn(Partition.prototype, 'watch')
    const waiting = fetchOnce(await connect(), 't', 0, { maxWaitMs: 20_000 })
    await expect.poll(() => watch).toHaveBeenCalled()
    expect(await closeMs(broker)).toBeLessThan(1_000)
    expect(await waiting).toMatchObject({ errorCode: 0, highWatermark: 0 })
  })

  test('a joining group member gets NOT_COORDINATOR', async () => {
    const config = { 'group.initial.rebalance.delay.ms': 20_000 }
    const { broker, connect } = await startLiveBroker({ config })
    const member = await connect()
    await member.request(FindCoordinator, 3, { key: 'g' })
    using joined = vi.spyOn(GroupCoordinator.prototype, 'join')
    const joining = member.request(JoinGroup, 3, {
      groupId: 'g',
      sessionTimeoutMs: 10_000,
      rebalanceTimeoutMs: 30_000,
      memberId: '',
      protocolType: 'consumer',
      protocols: [{ name: 'range', metadata: Buffer.alloc(0) }],
    })
    await expect.poll(() => joined).toHaveBeenCalled()
    expect(await closeMs(broker)).toBeLessThan(1_000)
    expect((await joining).errorCode).toBe(ErrorCode.NOT_COORDINATOR)
  })
})

test('requests for share groups fail at once with an error that clients do not retry', async () => {
  const { client } = await startLiveBroker()
  const found = await client.request(FindCoordinator, 6, { keyType: 2, coordinatorKeys: ['s'] })
  expect(found.coordinators[0]!.errorCode).toBe(ErrorCode.INVALID_REQUEST)
})

test('finds the exact record for a timestamp with every compression', async () => {
  const { client } = await startLiveBroker()
  await createTopic(client, 't')
  const start = Date.now() - 100_000
  let offset = 0
  for (const compression of ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const) {
    const records = Array.from({ length: 10 }, (_, i) => ({
      value: 'v',
      timestamp: start + (offset + i) * 10,
    }))
    await produce(client, 't', buildBatch(records, { compression }))
    offset += 10
  }
  const at = async (timestamp: number) => {
    const body = { replicaId: -1, topics: [{ name: 't', partitions: [{ partitionIndex: 0, timestamp }] }] }
    const answer = await client.request(ListOffsets, 7, body)
    const { offset, timestamp: found } = answer.topics[0]!.partitions[0]!
    return [offset, found]
  }
  for (const wanted of [0, 7, 13, 29, 49])
    expect(await at(start + wanted * 10)).toEqual([wanted, start + wanted * 10])
  expect(await at(start + 131)).toEqual([14, start + 140])
  expect(await at(start + 1_000_000)).toEqual([-1, -1])
  expect(await at(-1)).toEqual([50, -1])
  expect(await at(-2)).toEqual([0, -1])
  expect(await at(-3)).toEqual([49, start + 490])
})
