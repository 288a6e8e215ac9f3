/** The fields by which the input of a route names a record. */
import * as v from 'valibot'
import { apiError } from '../../api/failure.ts'
import { nonNegativeInteger, partitionNumber } from '../../api/input.ts'

export const topicInput = v.pipe(v.string(), v.maxLength(249))
export const RECORD_ADDRESS = { topic: topicInput, partition: partitionNumber, offset: nonNegativeInteger }

export interface RecordAddress {
  readonly topic: string
  readonly partition: number
  readonly offset: number
}

/** Returns the record that was read at a place. Refuses the request if there is none. */
export async function requireRecord<Found>(
  { topic, partition, offset }: RecordAddress,
  read: AsyncIterable<Found>,
): Promise<Found> {
  for await (const record of read) return record
  throw apiError(404, 'RECORD_NOT_FOUND', `${topic}-${partition} has no record at offset ${offset}`)
}
