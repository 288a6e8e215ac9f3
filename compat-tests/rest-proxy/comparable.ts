/** Removes from an answer what two proxies may say differently: the wording of errors, times, and order. */

/** The scenarios give only times before this one. Later ones come from a clock. */
export const GIVEN_TIMES_END_MS = Date.parse('2025-01-01')

/** Settings of a topic that are compared. Other suites compare the rest with Apache Kafka. */
const CONFIGS = ['cleanup.policy', 'retention.ms']
/** Topics that are compared in lists: those of the scenario, and internal ones, which must be missing. */
const LISTED = /^(?:listed|__)/

/** Returns the parsed answer. An answer of several lines, each with its own JSON, becomes a list. */
export function comparable(path: string, text: string): unknown {
  if (!/^[[{]/.test(text)) return text
  const lines = text.trim().split(/\r?\n/)
  const parsed = lines.map(line => JSON.parse(line, revive))
  const answer = lines.length > 1 ? parsed : parsed[0]
  if (!Array.isArray(answer)) return answer
  if (/^\/topics\/?$/.test(path)) return answer.filter(name => LISTED.test(name)).sort()
  return path.includes('/records?') ? answer.toSorted(byPartition) : answer
}

function revive(this: object, name: string, value: unknown, context?: { source?: string }): unknown {
  if (typeof value === 'number')
    return `${value}` === context?.source ? value : `the number ${context?.source}`
  if (typeof value === 'string') {
    if (name === 'error' || (name === 'message' && 'error_code' in this)) return 'string'
    if (name === 'timestamp' && Date.parse(value) > GIVEN_TIMES_END_MS) return 'now'
    return value.replace(/rest-consumer-[\w.-]+/, 'GENERATED').replace(/brokers\/\d$/, 'brokers/ID')
  }
  if (!Array.isArray(value))
    return name === 'configs' && value && !('related' in (value as object))
      ? Object.fromEntries(Object.entries(value).filter(([setting]) => CONFIGS.includes(setting)))
      : value
  if (name === 'brokers') return value.toSorted().slice(0, 1)
  if (name === 'topics') return value.toSorted()
  if (name === 'partitions') return value.toSorted(byPartition)
  if (name === 'data' && value[0]?.topic_name) return value.filter(topic => LISTED.test(topic.topic_name))
  return value
}

type Placed = { topic?: string; partition: number }

const byPartition = (a: Placed, b: Placed) =>
  (a.topic ?? '').localeCompare(b.topic ?? '') || a.partition - b.partition
