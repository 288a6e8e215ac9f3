/**
 * The settings of the topics that Loggerhead creates for work that nobody has done yet.
 *
 * Kafka's retention is switched off in them, and only a setting of our own lets jobs expire. So a broker that
 * does not know this setting deletes nothing.
 */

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

/** The settings of a topic of jobs. Apache Kafka refuses the last one. */
export const QUEUE_TOPIC_CONFIGS: ReadonlyMap<string, string> = new Map([
  ...KEEP_ALL_CONFIGS,
  [FINISHED_RETENTION, String(BROKER_RETENTION)],
])
