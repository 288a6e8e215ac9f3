/** Creates topics for clients, and checks the settings that clients request for them. */

import type { QuotaOwner } from '../../base/owner-quota.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import type { ChargeMutations } from '../../cluster/controller/controller.ts'
import { ConfigResourceCode, type TopicImage } from '../../cluster/metadata/metadata-image.ts'
import { ErrorCode, errorFromCode, KafkaError } from '../../protocol/errors.ts'
import { SCHEMAS_TOPIC } from '../../protocol/internal/topic-names.ts'
import { CreateTopics } from '../../protocol/messages/create-topics.ts'
import { DeleteTopics } from '../../protocol/messages/delete-topics.ts'
import { DEAD_LETTER_CONSENT, FINISHED_RETENTION, KEEP_ALL_CONFIGS } from '../../protocol/queue-topics.ts'
import type { AnyApi, DecodedResponseOf } from '../../protocol/schema.ts'
import type { SettingsReader } from '../../settings/broker-settings.ts'
import type { IgnoredSettings } from '../../settings/effective-settings.ts'
import { isSourceSetting } from '../../settings/tiering/source-settings.ts'
import { requireTierRules } from '../../settings/tiering/topic-rules.ts'
import { parseTopicSettings, requireCompaction, type TopicOverrides } from '../../settings/topic-settings.ts'
import type { TopicProtection } from '../../state-machines/protection.ts'
import type { RequestedTopic, TopicAdmin } from '../../state-machines/topic-admin.ts'
import { serveTopicAdoption } from './topic-adoption.ts'

/**
 * Sends a request of this broker to the controller, and returns the response. `owner` gets what it creates.
 */
export type AskController = <A extends AnyApi>(
  api: A,
  version: number,
  request: Readonly<Record<string, unknown>>,
  owner?: QuotaOwner,
) => Promise<DecodedResponseOf<A>>

/** The topics of a file for `apply`. */
export interface DeclaredTopics {
  /** Returns how a topic is declared, if it is. A count that is left to the broker is −1. */
  findTopic(name: string): Pick<RequestedTopic, 'partitions' | 'replicationFactor' | 'configs'> | undefined
}

/** Creates topics that a client requests explicitly, and topics that a client uses before they exist. */
export class TopicCreation implements TopicAdmin {
  readonly #cluster: Cluster
  readonly #askController: AskController
  readonly #declared: DeclaredTopics | undefined
  readonly #settings: SettingsReader
  readonly #ignored: IgnoredSettings
  readonly protection: TopicProtection

  constructor(
    cluster: Cluster,
    settings: SettingsReader,
    ignored: IgnoredSettings,
    protection: TopicProtection,
    askController: AskController,
    declared?: DeclaredTopics,
  ) {
    this.#declared = declared
    this.#cluster = cluster
    this.#askController = askController
    this.#settings = settings
    this.#ignored = ignored
    this.protection = protection
    serveTopicAdoption(cluster)
  }

  /**
   * Creates topics. If `validateOnly` is true, only checks whether they could be created. Returns one result
   * for each topic, in the same order.
   */
  async create(
    topics: readonly RequestedTopic[],
    validateOnly: boolean,
    charge?: ChargeMutations,
  ): Promise<(TopicImage | KafkaError)[]> {
    const wanted = topics
      .map(topic => this.complete(topic))
      .map(topic => ({ ...topic, configs: () => this.#parseSettings(topic) }))
    const created = await this.#cluster.admin.createTopics(wanted, validateOnly, charge)
    const { metadata } = this.#cluster
    for (const topic of validateOnly ? [] : created) {
      if (topic instanceof KafkaError) continue
      this.#ignored.warnOfTopic(topic.name, metadata.configsOf(ConfigResourceCode.TOPIC, topic.name))
    }
    return created
  }

  /**
   * Creates a topic because it is used before it exists. Without `options`, it is as declared, or else has
   * the broker's defaults. Asks the controller, if that is another broker. Throws if the creation fails.
   */
  async createOnUse(name: string, options: Partial<RequestedTopic> = {}): Promise<TopicImage> {
    try {
      return await this.createNew(name, options)
    } catch (error) {
      // Another request might have created the topic in the meantime.
      const present = await this.#cluster.whenUsable(this.#cluster.metadata.findTopic(name))
      if (present && error instanceof KafkaError) return present
      throw error
    }
  }

  /**
   * Fills in what a request leaves open: from the topic's declaration, because a client can be faster than
   * the start that creates the declared topics, and else from the defaults for its kind of topic.
   */
  complete(topic: RequestedTopic): RequestedTopic {
    const declared = this.#declared?.findTopic(topic.name)
    if (!declared) return withOwnDefaults(topic)
    const countOf = (key: 'partitions' | 'replicationFactor') =>
      topic[key] === -1 && [...topic.assignments].length === 0 ? declared[key] : topic[key]
    return withOwnDefaults({
      ...topic,
      partitions: countOf('partitions'),
      replicationFactor: countOf('replicationFactor'),
      configs: [...declared.configs, ...topic.configs],
    })
  }

  async createNew(name: string, options: Partial<RequestedTopic>): Promise<TopicImage> {
    // Nobody has asked for this topic, so its declared settings come before those of the caller.
    const configs = [...(options.configs ?? []), ...(this.#declared?.findTopic(name)?.configs ?? [])]
    const wanted = this.complete({
      partitions: -1,
      replicationFactor: -1,
      assignments: [],
      ...options,
      name,
      configs,
    })
    // The settings may be a client's, as in a streams group, and its rights on the cluster are unknown.
    const source = wanted.configs.find(one => isSourceSetting(one.name))
    if (source) throw new KafkaError('INVALID_CONFIG', `only CreateTopics may set ${source.name}`)
    const [topic] = this.#cluster.isController
      ? await this.create([wanted], false)
      : [await this.#createThere(wanted)]
    if (topic instanceof KafkaError) throw topic
    return topic!
  }

  async delete(topicId: string): Promise<void> {
    const cluster = this.#cluster
    // A broker that is alone serves no requests of brokers, not even its own.
    if (!cluster.hasOthers) {
      const topic = cluster.metadata.findTopicById(topicId)
      if (!topic) return
      return cluster.admin.deleteTopic(topic).catch(error => {
        if (cluster.metadata.findTopicById(topicId)) throw error // or another caller was faster
      })
    }
    const request = { topics: [{ name: null, topicId }], topicNames: [], timeoutMs: TIMEOUT_MS }
    const answer = await this.#askController(DeleteTopics, 6, request)
    const { errorCode } = answer.responses[0]!
    if (errorCode !== ErrorCode.NONE && errorCode !== ErrorCode.UNKNOWN_TOPIC_ID)
      throw errorFromCode(errorCode)
  }

  #parseSettings({ name, configs, partitions, assignments }: RequestedTopic): TopicOverrides {
    const wanted = parseTopicSettings(this.#settings, configs)
    if (name === SCHEMAS_TOPIC) {
      requireCompaction(name, wanted)
      if (Math.max(partitions, [...assignments].length) > 1)
        throw new KafkaError(
          'INVALID_PARTITIONS',
          `${name} must have exactly one partition, so that all schemas are ordered`,
        )
    }
    requireTierRules({ name, wanted }, this.#settings)
    // MirrorMaker and a restore copy the settings of their source, and a refusal would leave them without
    // schemas.
    return this.protection.withoutIgnored(name, wanted)
  }

  async #createThere(wanted: RequestedTopic): Promise<TopicImage | KafkaError> {
    const { name, owner, partitions: numPartitions, replicationFactor, configs } = wanted
    const topic = { name, numPartitions, replicationFactor, assignments: [], configs }
    const [, version] = CreateTopics.versions
    const request = { topics: [topic], timeoutMs: TIMEOUT_MS, validateOnly: false }
    const answer = await this.#askController(CreateTopics, version, request, owner)
    const { errorCode, errorMessage } = answer.topics[0]!
    if (errorCode !== ErrorCode.NONE) return errorFromCode(errorCode, errorMessage)
    const created = await this.#cluster.whenUsable(this.#cluster.metadata.findTopic(name))
    return (
      created ??
      new KafkaError('UNKNOWN_TOPIC_OR_PARTITION', 'the topic was deleted immediately after it was created')
    )
  }
}

const TIMEOUT_MS = 5_000

/** Jobs wait for a worker and dead letters for a person, who may take longer than the brokers' retention. */
function keepsAll({ name, value }: RequestedTopic['configs'][number]): boolean {
  return (
    name === FINISHED_RETENTION || (name === DEAD_LETTER_CONSENT && value?.trim().toLowerCase() === 'true')
  )
}

function withOwnDefaults(topic: RequestedTopic): RequestedTopic {
  if (topic.name !== SCHEMAS_TOPIC) {
    const defaults = topic.configs.some(keepsAll) ? [...KEEP_ALL_CONFIGS] : []
    return { ...topic, configs: [...defaults.map(([name, value]) => ({ name, value })), ...topic.configs] }
  }
  // A client may create `_schemas` before the registry does, and the defaults of the broker do not suit it.
  const usesDefault = topic.partitions === -1 && [...topic.assignments].length === 0
  const configs = [{ name: 'cleanup.policy', value: 'compact' }, ...topic.configs]
  return { ...topic, partitions: usesDefault ? 1 : topic.partitions, configs }
}
