/** What a cluster promises to producers, consumers and groups, by the name of the violation. */
export const recordPromises = {
  lost: 'records: every acknowledged record is there',
  vanished: 'records: every record that a consumer has read is still there',
  order: 'records: those of a producer are there once, in the order in which it sent them, without gaps',
  phantom: 'records: every record was sent, and none of them had failed',
  changed: 'records: every offset keeps its record',
  skipped: 'records: no consumer skips a record or goes back',
  bounds: 'records: the end of a log never goes back, and only deletions move its start',
  revived: 'records: deleted records and keys never come back',
  replicas: 'records: all replicas are equal',
  owners: 'groups: a partition has one owner, and earlier generations cannot commit',
  commits: 'groups: a committed offset was sent, and never goes back',
  errors: 'records and groups: clients get only answers that they can handle',
} as const

export type RecordPromise = keyof typeof recordPromises

export type ReportViolation = (promise: RecordPromise, text: string) => void
