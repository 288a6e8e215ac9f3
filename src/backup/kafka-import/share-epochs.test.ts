import { expect, test } from 'vitest'
import { readWhole, replaceFile } from '../../base/disk.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import {
  encodeRecordKey,
  encodeRecordValue,
  shareStateRecords,
} from '../../protocol/internal/coordinator-records.ts'
import { buildBatch } from '../../protocol/record.ts'
import { ZERO_UUID } from '../../protocol/schema.ts'
import { forgetShareEpochs } from './share-epochs.ts'

const FOLDER = '/data/__share_group_state-0'
const [FIRST, LAST] = ['00000000000000000000.log', '00000000000000000005.log'].map(
  name => `${FOLDER}/${name}`,
) as [string, string]
const { shareSnapshot, shareUpdate } = shareStateRecords

function record(
  type: typeof shareSnapshot | typeof shareUpdate,
  groupId: string,
  leaderEpoch?: number,
  startOffset = 0,
) {
  const epochs = { snapshotEpoch: 1, stateEpoch: 2, leaderEpoch: leaderEpoch ?? 0 }
  const state = { ...epochs, startOffset, deliveryCompleteCount: 0, stateBatches: [] }
  const fields = { ...state, createTimestamp: 3, writeTimestamp: 4 }
  return {
    key: encodeRecordKey(type as typeof shareUpdate, { groupId, topicId: ZERO_UUID, partition: 0 }),
    value: leaderEpoch === undefined ? null : encodeRecordValue(type as typeof shareUpdate, fields),
    timestamp: 5,
  }
}

const first = buildBatch(
  [
    record(shareUpdate, 'mailer', 3), // the log begins after its snapshot
    record(shareSnapshot, 'mailer', 4, 10),
    record(shareSnapshot, 'unread', 0),
    record(shareSnapshot, 'deleted', 4),
    record(shareSnapshot, 'deleted'),
  ],
  { leaderEpoch: 1 },
)
const last = buildBatch([record(shareUpdate, 'mailer', 7, 12)], { baseOffset: 5, leaderEpoch: 2 })

async function forget(firstSegment: Buffer, lastSegment: Buffer): Promise<Buffer> {
  const disk = new MemoryDisk({ folders: [FOLDER] })
  await replaceFile(disk, FIRST, firstSegment)
  await replaceFile(disk, LAST, lastSegment)
  await forgetShareEpochs(disk, '/data')
  return await readWhole(disk, LAST)
}

test('a state with a leader epoch is written again without it, once, even after a torn write', async () => {
  const again = [
    record(shareSnapshot, 'mailer'),
    record(shareSnapshot, 'mailer', 0, 10),
    record(shareUpdate, 'mailer', 0, 12),
  ]
  const done = Buffer.concat([last, buildBatch(again, { baseOffset: 6, leaderEpoch: 2 })])
  for (const before of [last, done.subarray(0, -9), done]) expect(await forget(first, before)).toEqual(done)
})

test('a damaged log stays as it is', async () => {
  expect(await forget(first.subarray(0, -9), last)).toEqual(last)
  const damaged = Buffer.concat([last, last]).fill(9, 70, 74)
  expect(await forget(first, damaged)).toEqual(damaged)
})
