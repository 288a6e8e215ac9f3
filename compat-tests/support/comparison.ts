/**
 * Compares the results of a scenario against Loggerhead and Apache Kafka. They must be equal.
 * `differences.ts` lists the exceptions, each with a reason. A listed difference that no longer exists is an
 * error too, so that the list stays correct.
 */
import { expect } from 'vitest'
import type { BrokerKind } from '../../test/support/harness/broker.ts'
import { type Difference, differences } from '../differences.ts'

/** Returns the results of a scenario. Throws if it has failed against one of the brokers. */
export function requireSuccess(
  outcomes: ReadonlyMap<BrokerKind, PromiseSettledResult<unknown>>,
): ReadonlyMap<BrokerKind, unknown> {
  const answers = new Map<BrokerKind, unknown>()
  for (const [kind, outcome] of outcomes) {
    if (outcome.status === 'rejected') throw annotated(outcome.reason, kind)
    answers.set(kind, plain(outcome.value))
  }
  return answers
}

/**
 * Compares the results of a scenario against both brokers. If it ran against only one of them, there is
 * nothing to compare.
 */
export function compare(client: string, title: string, answers: ReadonlyMap<BrokerKind, unknown>): void {
  if (process.env.COMPAT_SHOW) console.log(title, JSON.stringify(Object.fromEntries(answers), null, 1))
  if (answers.size < 2) return
  const [ours, theirs] = [flatten(answers.get('loggerhead')), flatten(answers.get('kafka'))]
  const listed = differences.filter(difference => difference.scenario === `${client} > ${title}`)
  expect(ours, 'Loggerhead answers as Apache Kafka does').toEqual(withDifferences(theirs, listed))
}

function annotated(reason: unknown, kind: BrokerKind): Error {
  const error = reason instanceof Error ? reason : new Error(String(reason))
  error.message = `against ${kind}: ${error.message}`
  return error
}

/**
 * Converts a value to plain JSON. Big integers become strings, and buffers become hex. Lists of partitions
 * are sorted, because their order does not matter.
 */
export function plain(value: unknown): unknown {
  const text = JSON.stringify(value, (_key, inner: unknown) => {
    if (typeof inner === 'bigint') return inner.toString()
    if (inner instanceof Map) return Object.fromEntries(inner)
    if (Array.isArray(inner) && inner.every(isOfPartition))
      return inner.toSorted((a: OfPartition, b: OfPartition) => a.partition - b.partition)
    if (isSerializedBuffer(inner)) return Buffer.from(inner.data).toString('hex')
    return inner
  })
  return text === undefined ? null : JSON.parse(text)
}

interface OfPartition {
  partition: number
}

function isOfPartition(value: unknown): value is OfPartition {
  return (
    typeof value === 'object' && value !== null && 'partition' in value && typeof value.partition === 'number'
  )
}

function isSerializedBuffer(value: unknown): value is { type: 'Buffer'; data: number[] } {
  return (
    typeof value === 'object' &&
    value !== null &&
    'type' in value &&
    value.type === 'Buffer' &&
    'data' in value
  )
}

/** Returns all simple values inside `value`. The keys are their paths, such as `topics.0.errorCode`. */
export function flatten(value: unknown, path = ''): Record<string, unknown> {
  if (typeof value !== 'object' || value === null) return { [path]: value }
  const entries = Object.entries(value)
  if (entries.length === 0) return { [path]: Array.isArray(value) ? '(empty list)' : '(empty)' }
  return Object.assign({}, ...entries.map(([key, inner]) => flatten(inner, path ? `${path}.${key}` : key)))
}

/**
 * Returns the result that Loggerhead must have. This is the result of Apache Kafka with the listed
 * differences applied. Fails if a listed difference no longer matches the result of Apache Kafka.
 */
export function withDifferences(
  theirs: Record<string, unknown>,
  listed: readonly Difference[],
): Record<string, unknown> {
  const expected = { ...theirs }
  for (const { path, kafka, loggerhead, reason } of listed) {
    if (path instanceof RegExp) {
      swapAll(theirs, expected, { path, kafka, loggerhead, reason })
      continue
    }
    expect(theirs[path], `differences.ts lists Kafka's answer at "${path}" (${reason})`).toEqual(kafka)
    if (loggerhead === undefined) delete expected[path]
    else expected[path] = loggerhead
  }
  return expected
}

interface Swap {
  path: RegExp
  kafka: unknown
  loggerhead: unknown
  reason: string
}

/**
 * Replaces all values whose path matches a pattern. Fails if no path matches, or if one of the old values is
 * not `kafka`.
 */
function swapAll(
  theirs: Record<string, unknown>,
  expected: Record<string, unknown>,
  { path, kafka, loggerhead, reason }: Swap,
): void {
  const paths = Object.keys(theirs).filter(one => path.test(one))
  expect(paths, `differences.ts lists answers of Kafka at ${path} (${reason})`).not.toEqual([])
  for (const one of paths) {
    expect(theirs[one], `differences.ts lists Kafka's answer at "${one}" (${reason})`).toEqual(kafka)
    expected[one] = loggerhead
  }
}
