/** The fields by which the input of a route names a record. */
import * as v from 'valibot'
import { refusal } from '../../api/failure.ts'
import { natural, partitionNumber } from '../../api/input.ts'

export const topicName = v.pipe(v.string(), v.maxLength(249))
export const PLACE = { topic: topicName, partition: partitionNumber, offset: natural }

export interface Place {
  readonly topic: string
  readonly partition: number
  readonly offset: number
}

/** Returns the record that was read at a place. Refuses the request if there is none. */
export async function requireRecord<Found>(
  { topic, partition, offset }: Place,
  read: AsyncIterable<Found>,
): Promise<Found> {
  for await (const record of read) return record
  throw refusal(404, 'RECORD_NOT_FOUND', `${topic}-${partition} has no record at offset ${offset}`)
}
