/** The names of the topics in which the brokers and the schema registry keep their state. */

/** The metadata log (KIP-595). It is no topic for clients, but its folder and some APIs have this name. */
export const METADATA_TOPIC = '__cluster_metadata'
/** Topic whose partitions are the logs of the group coordinators. */
export const GROUP_TOPIC = '__consumer_offsets'
/** Topic whose partitions are the logs of the transaction coordinators. */
export const TRANSACTION_TOPIC = '__transaction_state'
/** Topic whose partitions are the logs of the share coordinators (KIP-932). */
export const SHARE_STATE_TOPIC = '__share_group_state'
/** The topic with the subscriptions and the mirrors of the event bus. */
export const PUSH_STATE_TOPIC = '__push_state'
/** The topic with the log of the key-value store, or of its first region. Clients can only read it. */
export const KV_TOPIC = '__kv'
/** The topic with the logs of all regions but the first, once the store is split. */
export const KV_REGIONS_TOPIC = '__kv_regions'
/** The log of the schema registry. Confluent's registry can use it too, so it is not marked as internal. */
export const SCHEMAS_TOPIC = '_schemas'
/**
 * The settings that `_schemas` needs. A record escapes the quotes of a schema, so it is larger than the text.
 */
export const SCHEMAS_TOPIC_CONFIGS = { 'cleanup.policy': 'compact', 'max.message.bytes': String(8 << 20) }

/** Returns whether a topic's leaders are coordinators. Kafka has no other internal topics. */
export function isCoordinatorTopic(topic: string): boolean {
  return topic === GROUP_TOPIC || topic === TRANSACTION_TOPIC || topic === SHARE_STATE_TOPIC
}

/** The names of all internal topics begin with two underscores, except that of the schema registry. */
export function isSystemTopic(topic: string): boolean {
  return topic.startsWith('__') || topic === SCHEMAS_TOPIC
}
