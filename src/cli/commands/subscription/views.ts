/** Writes subscriptions and their attempts for people. */
import type { DeliveryAttempt, PushStatus, SubscriptionView } from '../../../services/bus/push/schemas.ts'
import { durationText } from '../../output/progress.ts'
import { pairLines, type TableCell, tableLines, timeText } from '../../output/table.ts'

const RESPONSE_LENGTH_MAX = 100

export function subscriptionTable(subscriptions: readonly SubscriptionView[]): string[] {
  return tableLines(
    ['SUBSCRIPTION', 'STATE', 'BACKLOG', 'RETRIES', 'OLDEST', 'DEAD-LETTERS', 'SINK'],
    subscriptions.map(({ name, sink, status }) => {
      const { backlog, retries, deadLetters } = status
      return [name, stateOf(status), backlog, retries, ageOf(status), deadLetters, sink]
    }),
  )
}

/** Leaves out the rows that have nothing to say. */
export function subscriptionLines({ status, ...spec }: SubscriptionView): string[] {
  const { job } = status
  const unlessZero = (count: number) => (count > 0 ? { alert: String(count) } : null)
  const rows: Record<string, TableCell> = {
    SUBSCRIPTION: spec.name,
    STATE: stateOf(status),
    REASON: status.reason,
    BACKLOG: status.backlog,
    RETRIES: status.retries,
    OLDEST: ageOf(status),
    DELIVERED: status.delivered,
    'FAILED-ATTEMPTS': status.failedAttempts,
    'DEAD-LETTERS': status.deadLetters,
    DROPPED: unlessZero(status.dropped),
    LOST: unlessZero(status.lost),
    'FILTER-ERRORS': unlessZero(status.filterErrors),
    ...(job && { [job.kind.toUpperCase()]: `${job.total - job.remaining} of ${job.total}` }),
    TOPICS: spec.topics.join(', '),
    SINK: spec.sink,
    FILTERS: spec.filters.length > 0 ? JSON.stringify(spec.filters) : null,
    FORMAT: spec.format,
    ORDERING: spec.ordering,
    RETRY: spec.retry.join(',') || 'none',
    'SINK-TIMEOUT': spec.timeout,
    CONCURRENCY: spec.concurrency,
    RATE: spec.rate,
    HEADERS: spec.headerNames.join(', ') || null,
    'DEAD-LETTER-TOPIC': spec.deadLetterTopic ?? 'none',
    USER: spec.user,
    BROKER: status.broker,
  }
  return pairLines(Object.entries(rows).filter(([, cell]) => cell !== null))
}

export function attemptLines(attempts: readonly DeliveryAttempt[], { isTest = false } = {}): string[] {
  const ofEvent = isTest ? [] : ['TIME', 'TOPIC', 'PARTITION', 'OFFSET', 'ATTEMPT']
  return tableLines(
    [...ofEvent, 'STATUS', 'MS', 'RESPONSE'],
    attempts.map(one => [
      ...(isTest
        ? []
        : [timeText(Date.parse(one.time)), one.topic || '(test)', one.partition, one.offset, one.attempt]),
      isDelivered(one) ? String(one.status) : { alert: String(one.status || 'none') },
      one.durationMs,
      one.response.slice(0, RESPONSE_LENGTH_MAX) || null,
    ]),
  )
}

export function isDelivered({ status }: DeliveryAttempt): boolean {
  return status >= 200 && status < 300
}

function stateOf({ state }: PushStatus): TableCell {
  return state === 'active' || state === 'paused' ? state : { alert: state }
}

function ageOf({ oldestEventAgeMs: ms }: PushStatus): string | null {
  return ms === null ? null : durationText(ms)
}
