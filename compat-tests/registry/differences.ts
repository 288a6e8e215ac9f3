/**
 * Lists the answers that differ from Confluent Schema Registry on purpose. Confluent's own answers are in
 * the recording.
 */
import { rule } from './scenarios/schemas.ts'
import { compacted, type StoredRecord } from './schemas-topic.ts'
import type { Exchange } from './session.ts'

interface Difference {
  /** A pattern for the requests, and the status with which Confluent answers them. */
  readonly request: RegExp
  readonly confluent: number
  /** Returns the status and the body of Loggerhead's answer. */
  readonly loggerhead: (theirs: object) => [status: number, body: unknown]
  readonly reason: string
}

const error =
  (code: number): Difference['loggerhead'] =>
  () => [Number(String(code).slice(0, 3)), { error_code: code, message: 'string' }]

export const differences: readonly Difference[] = [
  {
    request: /^GET \/schemas\/(?:ids\/9999\/schema|guids\/[\w-]+)$/,
    confluent: 500,
    loggerhead: error(40403),
    reason: 'the schema does not exist; Confluent fails with an internal error',
  },
  {
    request: /^PUT \/mode\/moded \{\}$/,
    confluent: 500,
    loggerhead: error(42204),
    reason: 'the request names no mode; Confluent fails with an internal error',
  },
  {
    request: /^GET \/subjects\/:\.a:near\/versions\/1\?referenceFormat=qualified$/,
    confluent: 200,
    loggerhead: theirs => [200, { ...theirs, guid: '7e328411-73f8-c0c1-9af7-5ecdd3930593' }],
    reason: 'a version has one GUID; Confluent computes another from the longer names, which no schema has',
  },
  {
    request: /^POST \/subjects\/ruled\/versions /,
    confluent: 200,
    loggerhead: theirs => {
      const ruleSet = { domainRules: [{ ...rule, disabled: false }] }
      return [200, { ...theirs, ruleSet, guid: '6d966966-8757-b0df-c22f-a48113de01a6' }]
    },
    reason: "clients run the rules, which may encrypt; Confluent's community edition drops them",
  },
  {
    request: /^POST \/subjects\/overwritten\/versions .*"id":903/,
    confluent: 200,
    loggerhead: error(42205),
    reason: 'records may have the id of the old schema, which Confluent overwrites',
  },
  {
    request: /^GET \/schemas\/ids\/1\/versions\?subject=first&deleted=true$/,
    confluent: 200,
    loggerhead: () => [200, [{ subject: 'first', version: 1 }]],
    reason: 'an import has given this text a second id; Confluent lists the versions of that one for both',
  },
]

/** Subjects whose records differ, because their answers do. */
const DIFFERENT_SUBJECTS = /"subject":"(?:ruled|overwritten)"/

/**
 * Returns the records that both registries must write. Each has NOOP records of its own. The order and the
 * number of the others may differ: if a soft-deleted schema comes back, Loggerhead writes its new version
 * before the tombstone of the old one, so that the id always has a version. It also repeats no tombstone.
 * Only Loggerhead writes a tombstone for the soft delete of a subject that is gone for good.
 */
export function comparableRecords(records: readonly StoredRecord[]): { written: string[]; kept: string[] } {
  const isOwn = ([key, value]: StoredRecord) =>
    key.includes('"NOOP"') || (key.includes('"DELETE_SUBJECT"') && value === null)
  const shared = records.filter(record => !isOwn(record) && !DIFFERENT_SUBJECTS.test(record[0]))
  const lines = (some: readonly StoredRecord[]) => [...new Set(some.map(record => record.join(' ')))].sort()
  return { written: lines(shared), kept: lines(compacted(shared)) }
}

export const differenceOf = ([request, status]: Exchange): Difference | undefined =>
  differences.find(difference => difference.request.test(request) && difference.confluent === status)

/** Returns the exchange that Loggerhead must have where Confluent had this one. */
export function expected(theirs: Exchange): Exchange {
  const difference = differenceOf(theirs)
  return difference ? [theirs[0], ...difference.loggerhead(theirs[2] as object)] : theirs
}
