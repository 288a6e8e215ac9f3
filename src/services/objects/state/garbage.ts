/**
 * Counts the references to contents, and deletes what has none. Large work is noted under `g`, and the leader
 * sweeps it in steps. So a deletion is one small batch, and a new leader goes on where the last one stopped.
 */
import type { BlobTransaction } from '../../../blob-log/blob-log.ts'
import { letterRange, parseJsonValue, putJson, readJson } from '../../../blob-log/records.ts'
import { prefixRange } from '../../../storage/engine/prefix-range.ts'
import { type BlobGarbage, deleteBlob } from './blobs.ts'
import { deleteEvents } from './events.ts'
import { type BucketKeyPrefix, chunkKey, idKey, idOfKey, partKey } from './keys.ts'
import { partNumbersOf } from './manifest.ts'
import type { ObjectContent, UploadedPart } from './model.ts'

/** Number of tombstones after which a step of the sweep ends. */
const STEP_RECORDS = 500
const PAGE = 100

/** The parts of an upload, from a number on, that no manifest lists. */
interface UploadGarbage {
  readonly fromPart: number
}

export async function retainContent(transaction: BlobTransaction, { id }: ObjectContent): Promise<void> {
  putJson(transaction, idKey('r', id), ((await readJson<number>(transaction, idKey('r', id))) ?? 1) + 1)
}

export async function releaseContent(transaction: BlobTransaction, content: ObjectContent): Promise<void> {
  const { id, partCount } = content
  const references = (await readJson<number>(transaction, idKey('r', id))) ?? 1
  if (references > 2) putJson(transaction, idKey('r', id), references - 1)
  else if (references === 2) transaction.delete(idKey('r', id))
  else if (partCount === undefined) deleteBlob(transaction, content)
  else {
    transaction.delete(idKey('m', id))
    transaction.delete(idKey('f', id))
    deleteUnlistedParts(transaction, id)
  }
}

export function deleteUnlistedParts(transaction: BlobTransaction, uploadId: string): void {
  putJson(transaction, idKey('g', uploadId), { fromPart: 0 } satisfies UploadGarbage)
}

/** Deletes some garbage. It is done if there was none. */
export async function sweep(transaction: BlobTransaction, _: object): Promise<{ isDone: boolean }> {
  const entries = await transaction.scan(letterRange('g'), PAGE)
  let budget = STEP_RECORDS
  for (const { key, value } of entries) {
    if (budget <= 0) break
    const garbage = parseJsonValue<BlobGarbage | UploadGarbage>(value)
    const { cost, rest } =
      'fromPart' in garbage
        ? await sweepParts(transaction, idOfKey(key), garbage, budget)
        : sweepChunks(transaction, idOfKey(key), garbage, budget)
    if (rest) putJson(transaction, key, rest)
    else transaction.delete(key)
    budget -= cost + 1
  }
  return { isDone: entries.length === 0 }
}

function sweepChunks(transaction: BlobTransaction, id: string, { from, to }: BlobGarbage, budget: number) {
  const end = Math.min(to, from + budget)
  for (let chunk = from; chunk < end; chunk++) transaction.delete(chunkKey(id, chunk))
  return { cost: end - from, rest: end < to && { from: end, to } }
}

async function sweepParts(
  transaction: BlobTransaction,
  id: string,
  { fromPart }: UploadGarbage,
  budget: number,
) {
  const listed = partNumbersOf(await transaction.get(idKey('m', id)))
  const range = { from: partKey(id, fromPart), to: prefixRange(idKey('p', id)).to }
  let cost = 0
  // One more than the budget can pay for, so that the loop ends by itself only after the last part.
  for (const { key, value } of await transaction.scan(range, budget + 1)) {
    const part = parseJsonValue<UploadedPart>(value)
    if (cost++ >= budget) return { cost, rest: { fromPart: part.partNumber } }
    if (listed.has(part.partNumber)) continue
    transaction.delete(key)
    cost += deleteBlob(transaction, part)
  }
  return { cost, rest: false }
}

/**
 * Deletes a batch of records other than the configuration, for the reset of an embedded broker. Names go
 * before chunks, so no object ever lacks one.
 */
export async function clear(transaction: BlobTransaction, _: object): Promise<{ isEmpty: boolean }> {
  let room = 1_000
  const events = await transaction.scan(letterRange('e'), room)
  if (events.length > 0) {
    await deleteEvents(
      transaction,
      events.map(({ key }) => key),
    )
    return { isEmpty: false }
  }
  for (const letter of 'cvnupmfwrgd') {
    const entries = await transaction.scan(letterRange(letter as BucketKeyPrefix), room)
    for (const { key } of entries) transaction.delete(key)
    room -= entries.length
    if (room === 0) break
  }
  return { isEmpty: room > 0 }
}
