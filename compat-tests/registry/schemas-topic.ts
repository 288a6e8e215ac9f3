/** Reads and writes the records of the topic in which a registry keeps its state. */
import { readRecords } from '../../src/protocol/record.ts'
import { batchBytesOf, lastOffsetOf } from '../../src/protocol/record-batch.ts'
import { createTopic, fetch, produce } from '../../test/support/clients/requests.ts'
import { Connection, recordBatch } from '../../test/support/clients/wire.ts'
import type { Endpoint } from '../../test/support/harness/broker.ts'

export type StoredRecord = [key: string, value: string | null]

type Address = Pick<Endpoint, 'host' | 'port'>

export async function readSchemasTopic({ host, port }: Address, topic = '_schemas'): Promise<StoredRecord[]> {
  const connection = await Connection.open(host, port)
  const records: StoredRecord[] = []
  for (let offset = 0; ;) {
    const { errorCode, highWatermark, bytes } = await fetch(connection, { topic, partition: 0 }, offset)
    if (errorCode !== 0) throw new Error(`fetching ${topic} failed with the error code ${errorCode}`)
    if (offset >= highWatermark) break
    const isWhole = (at: number) => at + 12 <= bytes.length && at + batchBytesOf(bytes, at) <= bytes.length
    for (let at = 0; isWhole(at); at += batchBytesOf(bytes, at)) {
      for (const { key, value } of readRecords(bytes, at)) records.push([String(key), value && String(value)])
      offset = lastOffsetOf(bytes, at) + 1
    }
  }
  connection.close()
  return records
}

/** Creates `_schemas` with these records, as a copy from another cluster does. */
export async function writeSchemasTopic(
  { host, port }: Address,
  records: readonly StoredRecord[],
): Promise<void> {
  const connection = await Connection.open(host, port)
  await createTopic(connection, '_schemas', 1, { 'cleanup.policy': 'compact' })
  const batch = recordBatch(
    records.map(([key, value]) => ({
      key: Buffer.from(key),
      value: value === null ? null : Buffer.from(value),
    })),
  )
  const { errorCode } = await produce(connection, { topic: '_schemas', partition: 0 }, batch)
  connection.close()
  if (errorCode !== 0) throw new Error(`writing _schemas failed with the error code ${errorCode}`)
}

/** Returns what compaction leaves in the end: the last record of each key, unless it is a tombstone. */
export function compacted(records: readonly StoredRecord[]): StoredRecord[] {
  const last = new Map(records.map(record => [record[0], record]))
  return records.filter(record => last.get(record[0]) === record && record[1] !== null)
}
