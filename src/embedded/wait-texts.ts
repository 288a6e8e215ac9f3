/** Says what a broker has instead of that which a test has waited for. The texts have a bounded length. */
import { didYouMean } from '../base/did-you-mean.ts'
import type { TopicRecord } from './records.ts'

const ITEMS_MAX = 5
const VALUE_CHARS_MAX = 200

export function countText(count: number, noun: string): string {
  return `${count === 0 ? 'no' : count} ${noun}${count === 1 ? '' : 's'}`
}

export function describeMissing(noun: 'topic' | 'group', name: string, others: readonly string[]): string {
  const hint = didYouMean(name, others) || (others.length > 0 ? `, only ${listed(others)}` : '')
  return `there is no such ${noun}${hint}`
}

/** Shows the newest records. `hidden` is the number of further ones, which the wait did not count. */
export function describeRecords(records: readonly TopicRecord<unknown, unknown>[], hidden: number): string {
  const reasons = 'in open or aborted transactions, or excluded by `partition` and `from`'
  const more = hidden > 0 ? `, and ${hidden} more ${reasons}` : ''
  const newest = records.toSorted((a, b) => a.timestamp - b.timestamp).slice(-ITEMS_MAX)
  const lines = newest.map(
    ({ partition, offset, key, value }) =>
      `  partition ${partition}, offset ${offset}: key ${shown(key)}, value ${shown(value)}`,
  )
  const lead = records.length > ITEMS_MAX ? `; the last ${ITEMS_MAX} are:` : records.length > 0 ? ':' : ''
  return [`it has ${countText(records.length, 'record')}${more}${lead}`, ...lines].join('\n')
}

export function namePartitions(partitions: readonly { topic: string; partition: number }[]): string {
  return listed(partitions.map(({ topic, partition }) => `${topic}-${partition}`))
}

function listed(names: readonly string[]): string {
  const rest = names.length - ITEMS_MAX
  return names.slice(0, ITEMS_MAX).join(', ') + (rest > 0 ? ` and ${rest} more` : '')
}

function shown(value: unknown): string {
  const text = Buffer.isBuffer(value)
    ? `0x${value.toString('hex', 0, VALUE_CHARS_MAX)}`
    : JSON.stringify(value, (_, part) => (typeof part === 'bigint' ? `${part}n` : part))
  return text.length > VALUE_CHARS_MAX ? `${text.slice(0, VALUE_CHARS_MAX)}…` : text
}
