/** Writes the dead letters of a share group whose brokers cannot, in the form that they would have. */
import { deadLetterHeadersOf, withoutDeadLetterHeaders } from '../../protocol/dead-letter-headers.ts'
import type { KafkaClient } from '../kafka-client.ts'
import type { ShareDelivery } from '../share/held-records.ts'
import { ensureDeadLetterTopic } from '../share/job-topics.ts'
import type { RetryPolicy } from '../share/retry-policy.ts'
import type { ShareSettings } from '../share/share-settings.ts'
import { JobSender } from './job-sender.ts'

/** The reasons in Kafka's words (KIP-1191), by the outcome of the last attempt. */
const REASONS = {
  reject: 'Offset rejected by client.',
  release: 'Offset delivery count exceeded the threshold.',
}

export class DeadLetterWriter {
  readonly #client: KafkaClient
  readonly #group: string
  readonly #copies: boolean
  readonly #sender: JobSender

  /** Returns undefined if the brokers write the letters, or the group has none. */
  static ifNeeded(
    client: KafkaClient,
    start: ShareSettings,
    { deadLetterTopic, memberLetters }: RetryPolicy,
  ) {
    return memberLetters && new DeadLetterWriter(client, start, deadLetterTopic!, memberLetters.copies)
  }

  private constructor(client: KafkaClient, { group, topics }: ShareSettings, name: string, copies: boolean) {
    this.#client = client
    this.#group = group
    this.#copies = copies
    const prepare = () => ensureDeadLetterTopic(client, { name, topics, writer: 'member' })
    this.#sender = new JobSender(client, name, prepare)
  }

  /** Resolves when the letter is stored. Only then may the caller give the record up. */
  async write({ source, record }: ShareDelivery, attempt: number, outcome: keyof typeof REASONS) {
    const own = deadLetterHeadersOf({
      ...source,
      offset: record.offset,
      group: this.#group,
      deliveryCount: attempt,
      message: REASONS[outcome],
    })
    const { key, value, headers } = this.#copies ? record : { key: null, value: null, headers: [] }
    await this.#sender.send({
      key,
      value,
      headers: [...withoutDeadLetterHeaders(headers), ...own],
      timestamp: this.#client.clock.wall(),
    })
  }
}
