/**
 * Finds out how a share group treats a failing record, and which part of that the brokers leave to its
 * members. Apache Kafka has no backoff, and before 4.4 no dead letters.
 *
 * Such a broker cannot store these settings either. The group's dead-letter topic stands for them: it exists
 * if the group was created with the defaults (`setUpShareGroup`).
 */
import { rejectArgument } from '../../base/arguments.ts'
import type { BackoffRange } from '../../base/backoff.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { KafkaClient } from '../kafka-client.ts'
import {
  DEFAULT_BACKOFF_MS,
  DELIVERY_LIMIT,
  type GroupSetup,
  LETTER_COPIES,
  LETTER_TOPIC,
  RETRY_BACKOFF,
  RETRY_BACKOFF_MAX,
  RETRY_FOREVER,
} from './group-defaults.ts'
import { defaultDeadLetterTopicOf } from './job-topics.ts'
import { chosenIn, findBrokerSetting, type ShareSettings } from './share-settings.ts'

export interface RetryPolicy {
  /** The number of deliveries after which the broker gives a record up. It may be Infinity. */
  readonly deliveryLimit: number
  /** Undefined if the group has none, or the user may not see it. */
  readonly deadLetterTopic?: string | undefined
  /** The form of the dead letters, if the member must write them. */
  readonly memberLetters?: { readonly copies: boolean } | undefined
  /** The delay between attempts, if the member must provide it. */
  readonly memberBackoff?: BackoffRange | undefined
  /** Whether the member must retry a record beyond the delivery limit. */
  readonly memberRetriesForever?: boolean
}

/** Kafka's default, for a user who may not read the settings. */
export const DEFAULT_POLICY: RetryPolicy = { deliveryLimit: 5 }
const BACKOFF_MS_MAX = 60_000

/** Throws a `TypeError` if `config` has an invalid value that only the member would use. */
export async function readRetryPolicy(
  client: KafkaClient,
  { group, topics, config = {} }: ShareSettings,
  { support, settings }: GroupSetup,
): Promise<RetryPolicy> {
  const limit =
    settings?.find(({ name }) => name === DELIVERY_LIMIT)?.value ??
    (await findBrokerSetting(client, `group.${DELIVERY_LIMIT}`))
  const isEndless = chosenIn(settings, RETRY_FOREVER) === 'true'
  const deliveryLimit = isEndless ? Infinity : Number(limit ?? DEFAULT_POLICY.deliveryLimit)
  const stored = chosenIn(settings, LETTER_TOPIC)
  if (support.hasBackoff) return { deliveryLimit, deadLetterTopic: stored || undefined }

  const chosen = stored ?? config[LETTER_TOPIC]?.toString()
  const name = chosen ?? (await defaultDeadLetterTopicOf(client, group, topics))
  const errorCode = chosen === undefined ? (await client.refresh([name]))[0]!.errorCode : ErrorCode.NONE
  // If the topic is hidden, a needless backoff is the smaller harm.
  const hasDefaults = errorCode !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
  const deadLetterTopic =
    (hasDefaults && errorCode !== ErrorCode.TOPIC_AUTHORIZATION_FAILED && name) || undefined
  const brokerWrites = stored !== undefined || (support.hasDeadLetters && !settings)
  const memberRetriesForever = flagIn(config, RETRY_FOREVER, false)
  // Loggerhead can store a backoff while it imitates Kafka, and then applies it.
  const waits = (hasDefaults || memberRetriesForever) && chosenIn(settings, RETRY_BACKOFF) === undefined
  const minMs = millisecondsIn(config, RETRY_BACKOFF, waits ? DEFAULT_BACKOFF_MS : 0)
  const maxMs = millisecondsIn(config, RETRY_BACKOFF_MAX, BACKOFF_MS_MAX)
  const copies = flagIn(config, LETTER_COPIES, true)
  return {
    deliveryLimit,
    deadLetterTopic,
    memberLetters: deadLetterTopic && !brokerWrites ? { copies } : undefined,
    memberBackoff: minMs > 0 ? { minMs, maxMs } : undefined,
    memberRetriesForever,
  }
}

type Config = NonNullable<ShareSettings['config']>

function millisecondsIn(config: Config, name: string, fallback: number): number {
  const text = String(config[name] ?? fallback)
  return /^\d{1,9}$/.test(text) ? Number(text) : rejectArgument(name, config[name], 'a duration')
}

function flagIn(config: Config, name: string, fallback: boolean): boolean {
  const text = String(config[name] ?? fallback).toLowerCase()
  return text === 'true' || (text !== 'false' && rejectArgument(name, config[name], 'true or false'))
}
