/**
 * Compares what clients know of their transactions with what consumers can see in the end. Each function
 * returns what is wrong, in words.
 *
 * A transaction is visible in all its partitions or in none. Its records are there once, and in the order in
 * which its client has sent them. If nobody has told the client how the transaction has ended, both ways are
 * right.
 */
import type { Entry, LoggedTransaction } from '../support/checkers/transaction-log.ts'

export interface SentTransaction {
  readonly transactionalId: string
  /** The name of the transaction, with which the values of its records begin. */
  readonly name: string
  /** The records in the order of sending. */
  readonly records: { readonly place: string; readonly value: string }[]
  /** `aborted` if the client never wanted to commit it, and `unknown` if it has got no answer. */
  outcome: 'committed' | 'aborted' | 'unknown'
}

/** An offset that was committed for a group. Later ones are higher. */
export interface OffsetCommit {
  readonly groupId: string
  readonly offset: number
  /** Undefined if the offset was committed without a transaction. */
  readonly transaction: SentTransaction | undefined
  /** Whether the commit itself was acknowledged. */
  isAcknowledged: boolean
}

type Visible = ReadonlyMap<string, readonly Entry[]>

/**
 * Checks the transactions, which are in the order in which they began, against the visible records by place.
 */
export function findTransactionFaults(sent: readonly SentTransaction[], visible: Visible): string[] {
  const faults: string[] = []
  const offsets = new Map<string, number[]>()
  for (const [place, entries] of visible) {
    for (const { offset, value } of entries) {
      const key = `${place} ${value}`
      offsets.set(key, [...(offsets.get(key) ?? []), offset])
    }
  }
  const last = new Map<string, number>()
  for (const { transactionalId, name, records, outcome } of sent) {
    const missing: string[] = []
    const present: string[] = []
    for (const { place, value } of records) {
      const found = offsets.get(`${place} ${value}`) ?? []
      offsets.delete(`${place} ${value}`)
      const text = `${value} in ${place}`
      if (found.length === 0) missing.push(text)
      else present.push(text)
      if (found.length > 1) faults.push(`${text} is there ${found.length} times, at ${found.join()}`)
      const writer = `${place} ${transactionalId}`
      const before = last.get(writer) ?? -1
      if (found.length > 0 && found[0]! < before) faults.push(`${text} is before an earlier record`)
      last.set(writer, Math.max(before, ...found))
    }
    if (outcome === 'aborted' && present.length > 0)
      faults.push(`${name} was aborted, but consumers see ${present.join(', ')}`)
    else if (missing.length > 0 && (outcome === 'committed' || present.length > 0))
      faults.push(`${name} was committed, but consumers do not see ${missing.join(', ')}`)
  }
  for (const [key, found] of offsets) faults.push(`nobody has sent ${key}, which is at ${found.join()}`)
  return faults
}

/** Checks the offset that a group has in the end. `found` is 0 if there is none. */
export function findOffsetFault(
  groupId: string,
  found: number,
  commits: readonly OffsetCommit[],
  visible: Visible,
): string | undefined {
  const values = new Set([...visible.values()].flatMap(entries => entries.map(({ value }) => value)))
  const isVisible = ({ records }: SentTransaction) => records.some(({ value }) => values.has(value))
  const own = commits.filter(commit => commit.groupId === groupId)
  const possible = own.filter(({ transaction }) => !transaction || isVisible(transaction))
  const certain = possible.filter(({ isAcknowledged }) => isAcknowledged)
  const least = Math.max(0, ...certain.map(({ offset }) => offset))
  const isRight = found === least || possible.some(({ offset }) => offset === found && offset > least)
  return isRight ? undefined : `group ${groupId} has the offset ${found}, and not ${least}`
}

/** The state of a replica at some moment, as it has said itself. */
export interface StableEnd {
  readonly lastStableOffset: number
  readonly highWatermark: number
}

/** Checks that the last stable offset never passed the beginning of an open transaction. */
export function findUnstable(
  place: string,
  ends: readonly StableEnd[],
  transactions: readonly LoggedTransaction[],
): string[] {
  return transactions.flatMap(({ firstOffset, endOffset }) => {
    const wrong = ends.find(
      ({ lastStableOffset, highWatermark }) => lastStableOffset > firstOffset && highWatermark <= endOffset,
    )
    if (!wrong) return []
    const { lastStableOffset, highWatermark } = wrong
    const extent = `from ${firstOffset} to ${endOffset}`
    return `${place} was stable up to ${lastStableOffset} of ${highWatermark}, with a transaction ${extent}`
  })
}

/** Checks what a consumer with isolation level read_committed has got of a place. */
export function findReadingFault(
  place: string,
  read: readonly Entry[],
  visible: readonly Entry[],
): string | undefined {
  const end = (read.at(-1)?.offset ?? -1) + 1
  const expected = visible.filter(({ offset }) => offset < end)
  const at = expected.findIndex(
    ({ offset, value }, i) => read[i]?.offset !== offset || read[i].value !== value,
  )
  const wrong = at < 0 ? read[expected.length] : (read[at] ?? expected[at])
  if (!wrong) return undefined
  const wanted = expected[at] ? `${expected[at].value} at ${expected[at].offset}` : 'nothing'
  return `a consumer of ${place} got ${wrong.value} at ${wrong.offset}, and not ${wanted}`
}
