/** The headers with which a dead letter of a share group names its record and the reason (KIP-1191). */

export const DEAD_LETTER_HEADER_PREFIX = '__dlq.errors.'

export interface DeadLetterFacts {
  readonly topic: string
  readonly topicId: string
  readonly partition: number
  readonly offset: number
  readonly group: string
  readonly deliveryCount: number
  readonly message: string | undefined
}

export function deadLetterHeadersOf(facts: DeadLetterFacts): { key: string; value: string }[] {
  const { topic, topicId, partition, offset, group, deliveryCount, message } = facts
  // Kafka lacks the last one. Without it, the offset could be that of a later topic with the same name.
  const values = {
    topic,
    partition,
    offset,
    group,
    'delivery.count': deliveryCount,
    message,
    'topic.id': topicId,
  }
  return Object.entries(values).map(([name, value]) => ({
    key: DEAD_LETTER_HEADER_PREFIX + name,
    value: String(value),
  }))
}

/** A record that was a dead letter itself has the headers of that one, which its new letter must not copy. */
export function withoutDeadLetterHeaders<Header extends { key: unknown }>(headers: readonly Header[]) {
  return headers.filter(({ key }) => !String(key).startsWith(DEAD_LETTER_HEADER_PREFIX))
}
