/**
 * The settings of the topics that Loggerhead creates for work that nobody has done yet.
 *
 * Kafka's retention is switched off in a queue, and only a setting of our own lets jobs expire. So a broker
 * that does not know this setting deletes nothing. Other topics have Kafka's retention, and only delay it.
 */
import { isSystemTopic } from './internal/topic-names.ts'

/** The topic setting with the age at which the records expire that all share groups have finished. */
export const FINISHED_RETENTION = 'loggerhead.finished.retention.ms'

/** The value of `FINISHED_RETENTION` that stands for the brokers' default of `retention.ms`. */
export const BROKER_RETENTION = -2

/** The topic setting that allows share groups to write their dead letters to a topic. */
export const DEAD_LETTER_CONSENT = 'errors.deadletterqueue.group.enable'

/** The settings with which a topic keeps every record, whatever the brokers' defaults are. */
export const KEEP_ALL_CONFIGS: ReadonlyMap<string, string> = new Map([
  ['cleanup.policy', 'delete'],
  ['retention.ms', '-1'],
  ['retention.bytes', '-1'],
])

/**
 * The settings of a dead-letter topic, besides its consent. The size is nearly the largest request that a
 * broker takes by default. The limit of the jobs' topic would not do: a copy has more headers than its job,
 * is not compressed, and that limit can be raised later.
 */
export const DEAD_LETTER_CONFIGS: ReadonlyMap<string, string> = new Map([
  ...KEEP_ALL_CONFIGS,
  ['max.message.bytes', String(96 << 20)],
])

/** The broker setting with the text that must begin the name of each dead-letter topic. */
export const DEAD_LETTER_PREFIX = 'errors.deadletterqueue.topic.name.prefix'

const NAME_LENGTH_MAX = 249

/** Returns the name of the dead-letter topic that Loggerhead gives a group which reads `topics`. */
export function deadLetterTopicOf(group: string, topics: readonly string[], brokerPrefix?: string | null) {
  const prefix = brokerPrefix || 'dlq.'
  // Groups whose names become equal share the topic. That works, because each letter names its group.
  const name = prefix + group.replaceAll(/[^\w.-]/g, '-')
  // A group that reads its own dead letters would get a failing job for ever.
  return (topics.includes(name) ? prefix + name : name).slice(0, NAME_LENGTH_MAX)
}

/** The topic setting with which `retention.ms` spares what a subscription or a share group still needs. */
export const RETENTION_WAIT = 'loggerhead.retention.wait'

/** The value of `RETENTION_WAIT` that waits unless the topic has a `retention.ms` of its own. */
const WAIT_BY_DEFAULT = 'auto'

/** Returns the settings with which Loggerhead's own interfaces create a topic, before those of the user. */
export function ownTopicConfigsOf(topic: string): [name: string, value: string][] {
  return isSystemTopic(topic) ? [] : [[RETENTION_WAIT, WAIT_BY_DEFAULT]]
}

/**
 * Returns whether a setting comes from `ownTopicConfigsOf`. It is not listed, because no user has chosen it,
 * and because MirrorMaker would pass it to Apache Kafka, which then refuses the topic.
 */
export function isImplicitConfig(name: string, value: string | null | undefined): boolean {
  return name === RETENTION_WAIT && value === WAIT_BY_DEFAULT
}

/** Returns whether one of a topic's settings is there to keep unfinished work. */
export function protectsJobs(name: string, configs: ReadonlyMap<string, string>): boolean {
  const value = configs.get(name)
  if (name === FINISHED_RETENTION || isImplicitConfig(name, value)) return true
  return configs.has(FINISHED_RETENTION) && KEEP_ALL_CONFIGS.get(name) === value
}
