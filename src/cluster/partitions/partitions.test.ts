import { expect, test } from 'vitest'
import { PLAIN_RULES } from '../../../test/support/fakes/partition-rules.ts'
import { openOneLog } from '../../../test/support/fixtures/one-log.ts'
import { MetadataImage } from '../metadata/metadata-image.ts'
import { newPartition } from '../metadata/metadata-records.ts'
import { Partitions } from './partitions.ts'

test('a partition is here, at other brokers, or unknown', async () => {
  const { directory, log, clock } = await openOneLog()
  const metadata = new MetadataImage()
  const directoryIds = [directory.directoryId, Buffer.alloc(16, 9).toString('base64url')]
  const on = (nodeId: number) => newPartition([{ nodeId, directoryId: directoryIds[nodeId - 1]! }])
  const topicId = Buffer.alloc(16, 5).toString('base64url')
  metadata.replayAll([
    { type: 'topic', topicId, value: { name: 'spread' } },
    { type: 'partition', topicId, index: 0, value: on(1) },
    { type: 'partition', topicId, index: 1, value: on(2) },
  ])
  const settings = { log: log.settings, rules: PLAIN_RULES }
  const partitions = new Partitions([directory], () => settings, metadata, 1, clock)
  await Promise.all(await partitions.openAll())
  expect(partitions.require('spread', 0).index).toBe(0)
  expect([...partitions]).toHaveLength(1)
  const failsWith = (error: string) => expect.objectContaining({ error })
  expect(() => partitions.require('spread', 1)).toThrow(failsWith('NOT_LEADER_OR_FOLLOWER'))
  expect(() => partitions.requireById(topicId, 1)).toThrow(failsWith('NOT_LEADER_OR_FOLLOWER'))
  expect(() => partitions.require('spread', 2)).toThrow(failsWith('UNKNOWN_TOPIC_OR_PARTITION'))
  expect(() => partitions.require('other', 0)).toThrow(failsWith('UNKNOWN_TOPIC_OR_PARTITION'))
})
