/** Filters, sorts and pages a list on the server, so that a response does not grow with the cluster. */
import * as v from 'valibot'
import { nonNegativeInteger } from '../api/input.ts'

/** A text that Kafka's protocol can carry. */
export const kafkaString = v.pipe(v.string(), v.maxBytes(32_767))

/** The fields that the input of every long list has. */
export const LISTING = {
  filter: v.optional(v.pipe(v.string(), v.description('Only rows whose name contains this text.')), ''),
  skip: v.optional(nonNegativeInteger, 0),
  limit: v.optional(v.pipe(nonNegativeInteger, v.maxValue(200)), 50),
}

/**
 * Returns one page of the rows whose name has the filter's text, and the number of all these rows. By
 * default, they are in the order of their names.
 */
export function pageOf<Row>(
  all: readonly Row[],
  { filter, skip, limit }: { filter: string; skip: number; limit: number },
  nameOf: (row: Row) => string,
  compare = (a: Row, b: Row): number => (nameOf(a) < nameOf(b) ? -1 : nameOf(a) > nameOf(b) ? 1 : 0),
): { rows: Row[]; total: number } {
  const wanted = filter.toLowerCase()
  const found = all.filter(row => wanted === '' || nameOf(row).toLowerCase().includes(wanted))
  return { rows: found.sort(compare).slice(skip, skip + limit), total: found.length }
}
