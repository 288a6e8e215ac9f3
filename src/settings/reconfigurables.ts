/** Keeps the copies of settings up to date that partitions and some other parts of the broker have. */
import type { Logger } from '../base/logger.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { ConfigResourceCode } from '../cluster/metadata/metadata-image.ts'
import type { CheckRecords } from '../cluster/partitions/batch-validator.ts'
import type { PartitionConfig } from '../cluster/partitions/partitions.ts'
import type { LogCleaner } from '../storage/directory/log-cleaner.ts'
import { withLongestRetention } from '../storage/log/log-settings.ts'
import type { ProducerStateOptions } from '../storage/log/producers/producer-state.ts'
import type { SettingsAgreement } from './agreement.ts'
import type { SettingsReader } from './broker-settings.ts'
import type { EffectiveSettings } from './effective-settings.ts'
import { type SchemaRules, schemaRulesOf } from './schema-settings.ts'
import { keepsAcksSynced, logSettingsOf, partitionRulesOf, type TopicOverrides } from './topic-settings.ts'

/** The parts of the broker that keep copies of settings. All other parts read a setting when they need it. */
export interface Reconfigurables {
  cluster: Cluster
  topics: PartitionSettings
  cleaner: LogCleaner
  producers: ProducerStateOptions
  /** The certificates of the listeners with TLS. */
  certificates: { reread(): Promise<void> }
}

/**
 * Updates the copies of settings that some parts of the broker keep. Does this now, and whenever a setting of
 * any broker changes.
 */
export function propagateSettings(
  settings: EffectiveSettings,
  agreement: SettingsAgreement,
  followers: Reconfigurables,
): void {
  const { cluster, topics, cleaner, producers, certificates } = followers
  const update = () => {
    cleaner.backoffMs = settings.value('log.cleaner.backoff.ms')
    cleaner.keyBytesMax = settings.value('log.cleaner.dedupe.buffer.size')
    producers.expirationMs = agreement.largest('producer.id.expiration.ms')
    topics.forgetDefaults()
    cluster.partitions.reconfigureAll()
  }
  // The partitions were opened before this broker caught up with what had changed while it was down.
  update()
  agreement.onChange.subscribe(update)
  cluster.onConfigsChanged.subscribe(resourceType => {
    if (resourceType !== ConfigResourceCode.BROKER) return
    update()
    void certificates.reread()
    cluster.announceDirectories() // `cordoned.log.dirs` may have changed
  })
}

/** Returns the check for a topic that demands schemas. */
export type RecordChecks = (rules: SchemaRules) => CheckRecords | undefined

/**
 * Computes the settings of partitions, by topic. Most topics have no settings of their own. They share one
 * result, which is computed again when a default has changed.
 */
export class PartitionSettings {
  readonly #settings: SettingsReader
  readonly #agreement: Pick<SettingsAgreement, 'all'>
  readonly #logger: Logger
  readonly #checkOf: RecordChecks | undefined
  #defaults: PartitionConfig | undefined
  #hasWarned = false

  constructor(agreement: Pick<SettingsAgreement, 'all'>, logger: Logger, checkOf?: RecordChecks) {
    this.#settings = agreement.all[0]!
    this.#agreement = agreement
    this.#logger = logger
    this.#checkOf = checkOf
  }

  of(topic: string, overrides: TopicOverrides): PartitionConfig {
    if (overrides.size > 0) return this.#compute(topic, overrides)
    this.#defaults ??= this.#compute(topic, overrides)
    return this.#defaults
  }

  /**
   * Discards the cached settings of all topics that have no settings of their own. Must be called when a
   * default has changed.
   */
  forgetDefaults(): void {
    this.#defaults = undefined
  }

  #compute(topic: string, overrides: TopicOverrides): PartitionConfig {
    if (keepsAcksSynced(this.#settings, overrides)) this.#warnOfSyncs(topic)
    const rules = partitionRulesOf(this.#settings, overrides)
    const schemaRules = schemaRulesOf(topic, overrides)
    const checkRecords = schemaRules && this.#checkOf?.(schemaRules)
    return {
      log: this.#agreement.all
        .map(settings => logSettingsOf(settings, overrides))
        .reduce(withLongestRetention),
      rules: checkRecords ? { ...rules, checkRecords } : rules,
    }
  }

  #warnOfSyncs(topic: string): void {
    if (this.#hasWarned) return
    this.#hasWarned = true
    const remedy = this.#settings.isInCluster
      ? 'a cluster does not allow it'
      : 'set loggerhead.unsynced.acks.enable=true or --dev to allow it'
    this.#logger.warn(
      { event: 'acks-stay-synced', topic },
      'flush.messages would acknowledge records before fsync, but writes are still synced first: ' +
        `${remedy}`,
    )
  }
}
