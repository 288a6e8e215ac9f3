import { expect, test } from 'vitest'
import { openOneFollower } from '../../../test/support/fixtures/one-follower.ts'
import { buildBatch } from '../../protocol/record.ts'
import { MetadataLog } from './metadata-log.ts'
import { encodeMetadataChange, type MetadataChange } from './metadata-records.ts'

test('a start replays everything that this broker has followed, whether or not it knows the commit', async () => {
  const { log, replica, clock } = await openOneFollower()
  const changes: MetadataChange[] = ['a', 'b', 'c'].map(name => ({
    type: 'topic',
    topicId: Buffer.alloc(16, name).toString('base64url'),
    value: { name },
  }))
  for (const change of changes)
    await log.append(buildBatch([{ ...encodeMetadataChange(change), timestamp: 0 }]), log.term).flight.landed
  const replayed: MetadataChange[] = []
  const replay = (batch: readonly MetadataChange[]) => void replayed.push(...batch)
  const metadata = new MetadataLog(replica, replay, clock)
  await metadata.load(1)
  expect(log.committedEnd).toBe(0)
  expect(replayed).toMatchObject(changes.slice(0, 2))
  expect([1, 2].map(offset => metadata.includes({ term: log.term, offset }))).toEqual([true, false])
})

test('a controller that is replaced while it decides says that it is none', async () => {
  const { replica, clock, lead } = await openOneFollower()
  await lead()
  const metadata = new MetadataLog(replica, () => {}, clock)
  await metadata.load()
  const change: MetadataChange = { type: 'topic', topicId: 'A'.repeat(22), value: { name: 'a' } }
  const decide = () => {
    replica.resign()
    return { changes: [change], result: null }
  }
  await expect(metadata.change(decide)).rejects.toMatchObject({ error: 'NOT_CONTROLLER' })
})
