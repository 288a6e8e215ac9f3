/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import type { RawClient } from '../../../test/support/clients/raw-client.ts'
import { createTopic, startLiveBroker, temporaryFolder } from '../../../test/support/fixtures/live-broker.ts'
import { NodeDisk } from '../../base/node/node-disk.ts'
import { DeleteTopics } from '../../protocol/messages/delete-topics.ts'
import { FindCoordinator } from '../../protocol/messages/find-coordinator.ts'
import { OffsetCommit } from '../../protocol/messages/offset-commit.ts'
import { OffsetFetch } from '../../protocol/messages/offset-fetch.ts'
import { checkDirectory } from '../../storage/directory/check.ts'

const GROUPS = Array.from({ length: 20 }, (_, index) => `group-${index}`)

async function commitAll(client: RawClient, offset: number): Promise<void> {
  await client.request(FindCoordinator, 3, { key: 'any', keyType: 0 })
  for (const [index, groupId] of GROUPS.entries()) {
    const partition = { partitionIndex: 0, committedOffset: offset + index, committedMetadata: '' }
    const { topics } = await client.request(OffsetCommit, 9, {
      groupId,
      generationIdOrMemberEpoch: -1,
      memberId: '',
      topics: [{ name: 't', partitions: [partition] }],
    })
    expect(topics[0]!.partitions[0]!.errorCode).toBe(0)
  }
}

async function committedByAll(client: RawClient): Promise<number[]> {
  const topics = [{ name: 't', partitionIndexes: [0] }]
  const { groups } = await client.request(OffsetFetch, 8, {
    groups: GROUPS.map(groupId => ({ groupId, topics })),
  })
  return groups.map(one => one.topics[0]!.partitions[0]!.committedOffset)
}

/**
 * Creates a data folder in which the first group has committed the offset 7, the next one 8, and so on. Stops
 * the broker that has written the folder.
 */
async function folderWithOffsets(): Promise<string> {
  const dataDir = await temporaryFolder()
  const first = await startLiveBroker({ dataDir })
  await createTopic(first.client, 't')
  await commitAll(first.client, 7)
  await first.broker.close()
  return dataDir
}

const offsetsFrom = (first: number) => GROUPS.map((_, index) => first + index)

test('offsets survive a restart, even with another engine', async () => {
  const dataDir = await temporaryFolder()
  const disk = new NodeDisk()
  const kinds = ['lsm', 'lsm', 'btree', 'btree', 'memory', 'lsm'] as const
  for (const [life, kind] of kinds.entries()) {
    const { broker, client } = await startLiveBroker({
      dataDir,
      config: { 'loggerhead.offsets.engine': kind },
    })
    if (life === 0) await createTopic(client, 't')
    else expect(await committedByAll(client)).toEqual(offsetsFrom(life * 100))
    await commitAll(client, (life + 1) * 100)
    await broker.close()
    const folders = (await disk.list(dataDir)).filter(name => name.startsWith('engine-'))
    expect(folders).toEqual(kind === 'memory' ? [] : [`engine-${kind}`])
    expect(await Array.fromAsync(checkDirectory(disk, dataDir))).toEqual([])
  }
})

test('a damaged engine is reported by a check, and rebuilt by the next start', async () => {
  const dataDir = await folderWithOffsets()
  const disk = new NodeDisk()
  const manifest = await disk.open(`${dataDir}/engine-lsm/manifest`, { mode: 'write' })
  await manifest.write(20, [Buffer.alloc(20, 0xee)])
  await manifest.close()
  const findings = await Array.fromAsync(checkDirectory(disk, dataDir))
  expect(findings.map(({ kind }) => kind)).toEqual(['note'])
  const { client } = await startLiveBroker({ dataDir })
  expect(await committedByAll(client)).toEqual(offsetsFrom(7))
})

test('the engine is deleted with the topic of groups', async () => {
  const dataDir = await temporaryFolder()
  const engines = async () => (await new NodeDisk().list(dataDir)).filter(name => name.startsWith('engine-'))
  const first = await startLiveBroker({ dataDir })
  await createTopic(first.client, 't')
  await commitAll(first.client, 7)
  const topics = { topics: [], topicNames: ['__consumer_offsets'], timeoutMs: 5_000 }
  expect((await first.client.request(DeleteTopics, 5, topics)).responses[0]!.errorCode).toBe(0)
  await first.broker.close()
  expect(await engines()).toEqual(['engine-lsm'])
  const { client } = await startLiveBroker({ dataDir })
  expect(await engines()).toEqual([])
  await commitAll(client, 9)
  expect(await committedByAll(client)).toEqual(offsetsFrom(9))
})

test('a start that fails while the engine opens leaves it intact', async () => {
  const dataDir = await folderWithOffsets()
  const disk = new NodeDisk()
  const metadata = `${dataDir}/__cluster_metadata-0`
  await disk.rename(metadata, `${metadata}.away`)
  await expect(startLiveBroker({ dataDir })).rejects.toThrow('__cluster_metadata-0')
  await disk.removeDirectory(metadata)
  await disk.rename(`${metadata}.away`, metadata)
  expect(await Array.fromAsync(checkDirectory(disk, dataDir))).toEqual([])
  const { client } = await startLiveBroker({ dataDir })
  expect(await committedByAll(client)).toEqual(offsetsFrom(7))
})
