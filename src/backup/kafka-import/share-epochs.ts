/**
 * Lets the states of share groups forget their leader epochs, when a folder changes its owner.
 *
 * A state has the epoch of the last leader that has read it, and refuses all lower ones. But the two brokers
 * do not share their epochs. Loggerhead goes on from a partition's last batch, and Kafka from its metadata,
 * which is as old as the import. So the new owner could be fenced for ever.
 *
 * Both brokers remember the highest epoch until a tombstone. So this file appends one batch for each state: a
 * tombstone, then the last snapshot and its updates again, with the epoch 0. The batch changes nothing else,
 * and is valid for both brokers. After a crash, the work can be repeated.
 */
import { type Disk, readWhole } from '../../base/disk.ts'
import {
  encodeRecordValue,
  readRecordValue,
  shareStateRecords,
} from '../../protocol/internal/coordinator-records.ts'
import { SHARE_STATE_TOPIC } from '../../protocol/internal/topic-names.ts'
import { buildBatch, readRecords } from '../../protocol/record.ts'
import { batchBytesOf, isControl, lastOffsetOf, leaderEpochOf } from '../../protocol/record-batch.ts'
import { findCorruption } from '../../protocol/record-batch-check.ts'
import { listPartitionFolders } from '../../storage/directory/data-folder.ts'
import { parseFolderName, segmentBasesIn, segmentName } from '../../storage/log/segment-names.ts'
import { isTornTail } from './kafka-metadata.ts'

interface StateRecord {
  readonly key: Buffer
  readonly value: Buffer
  readonly timestamp: number
}

/** For each state, its last snapshot and the updates after it. */
type States = Map<string, StateRecord[]>

const { shareSnapshot, shareUpdate } = shareStateRecords
const TYPE_BYTES = 2

/** No broker may use the folder, and it must have no journal of ours. */
export async function forgetShareEpochs(disk: Disk, root: string): Promise<void> {
  for (const name of await listPartitionFolders(disk, root)) {
    const parsed = parseFolderName(name)
    if (parsed?.stage === 'live' && parsed.topic === SHARE_STATE_TOPIC)
      await forgetIn(disk, `${root}/${name}`)
  }
}

async function forgetIn(disk: Disk, folder: string): Promise<void> {
  const states: States = new Map()
  const end = await readLog(disk, folder, states)
  if (!end) return
  let { offset } = end
  const batches = []
  for (const records of states.values()) {
    const again = records.map(withoutEpoch)
    if (again.every((record, i) => record === records[i])) continue
    const tombstone = { ...records[0]!, value: null }
    batches.push(buildBatch([tombstone, ...again], { baseOffset: offset, leaderEpoch: end.leaderEpoch }))
    offset += 1 + again.length
  }
  if (batches.length === 0) return
  const file = await disk.open(end.path, { mode: 'write' })
  try {
    await file.truncate(end.position)
    await file.write(end.position, [Buffer.concat(batches)])
    await file.sync()
  } finally {
    await file.close()
  }
}

/** Fills `states`, and returns the end of the log. A damaged log has none: the next broker will report it. */
async function readLog(disk: Disk, folder: string, states: States) {
  const bases = segmentBasesIn(await disk.list(folder))
  const end = { path: '', position: 0, offset: 0, leaderEpoch: 0 }
  for (const baseOffset of bases) {
    const path = `${folder}/${segmentName(baseOffset, '.log')}`
    const bytes = await readWhole(disk, path)
    Object.assign(end, { path, position: 0, offset: baseOffset })
    for (let at = 0; at < bytes.length; at = end.position) {
      if (findCorruption(bytes, at, bytes.length))
        return baseOffset === bases.at(-1) && isTornTail(bytes, at) ? end : undefined
      end.position += batchBytesOf(bytes, at)
      end.offset = lastOffsetOf(bytes, at) + 1
      end.leaderEpoch = leaderEpochOf(bytes, at)
      if (!isControl(bytes, at)) replay(bytes, at, states)
    }
  }
  return end
}

function replay(bytes: Buffer, at: number, states: States): void {
  for (const { key, value, timestamp } of readRecords(bytes, at)) {
    if (!key || key.length < TYPE_BYTES) continue
    const [type, name] = [key.readInt16BE(0), key.toString('latin1', TYPE_BYTES)]
    if (!value) states.delete(name)
    else if (type === shareSnapshot.number) states.set(name, [{ key, value, timestamp }])
    else if (type === shareUpdate.number) states.get(name)?.push({ key, value, timestamp })
  }
}

/** Returns the same object if the record fences nobody. */
function withoutEpoch(record: StateRecord): StateRecord {
  const type = (
    record.key.readInt16BE(0) === shareUpdate.number ? shareUpdate : shareSnapshot
  ) as typeof shareUpdate
  const fields = readRecordValue(type, record.value)
  if (fields.leaderEpoch <= 0) return record
  return { ...record, value: encodeRecordValue(type, { ...fields, leaderEpoch: 0 }) }
}
