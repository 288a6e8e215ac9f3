/**
 * Compares the records that consumers received with those that the producer saw acknowledged. Each function
 * returns the violations in words. The producer's values are unique, and rise in the order of sending.
 */
import { recordsIn, type SeenRecord, type ToolEvent } from './tool-events.ts'

const describe = ({ partition, offset, value }: SeenRecord) => `value ${value} at ${partition}@${offset}`
const valueKey = ({ partition, value }: SeenRecord) => `${partition} ${value}`

/** Checks that every send was acknowledged, so that the acknowledgements describe the whole topic. */
export function findUnacknowledged(producer: readonly ToolEvent[]): string[] {
  const errors = producer.flatMap(event =>
    event.name === 'producer_send_error' ? `value ${event.value}: ${event.message}` : [],
  )
  const sent = producer.find(event => event.name === 'tool_data')?.sent
  if (sent === undefined) return [...errors, 'the producer did not print its totals']
  const acknowledged = recordsIn(producer).length
  return acknowledged === sent ? errors : [`${acknowledged} of ${sent} sends were acknowledged`, ...errors]
}

/** Checks that each acknowledged value was received from its partition. */
export function findLost(acknowledged: readonly SeenRecord[], received: readonly SeenRecord[]): string[] {
  const found = new Set(received.map(valueKey))
  return acknowledged.filter(one => !found.has(valueKey(one))).map(one => `${describe(one)} is missing`)
}

/** Checks that each received record has the offset that the producer was told. Redelivery is allowed. */
export function findMisplaced(
  acknowledged: readonly SeenRecord[],
  received: readonly SeenRecord[],
): string[] {
  const known = new Set(acknowledged.map(describe))
  return received.filter(one => !known.has(describe(one))).map(one => `${describe(one)} was not acknowledged`)
}

/** Checks that one pass over a topic has only acknowledged values, each at most once and in their order. */
export function findRepeatedOrReordered(
  acknowledged: readonly SeenRecord[],
  received: readonly SeenRecord[],
): string[] {
  const known = new Set(acknowledged.map(valueKey))
  const seen = new Set<string>()
  const previous = new Map<number, SeenRecord>()
  const violations: string[] = []
  for (const record of received) {
    const before = previous.get(record.partition)
    if (!known.has(valueKey(record))) violations.push(`${describe(record)} was not acknowledged`)
    else if (seen.has(record.value)) violations.push(`${describe(record)} is a duplicate`)
    else if (before && Number(before.value) > Number(record.value))
      violations.push(`${describe(record)} follows ${describe(before)}`)
    seen.add(record.value)
    previous.set(record.partition, record)
  }
  return violations
}
