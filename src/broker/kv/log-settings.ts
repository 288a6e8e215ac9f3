/** The settings of the log of the key-value store that no topic of a user can have. */
import type { TopicSettings } from '../../cluster/partitions/partitions.ts'
import { KV_TOPIC } from '../../kv/region/region-log.ts'

/**
 * Size up to which the newest commands stay in memory. Each replica reads a command once, soon after it was
 * written.
 */
const TAIL_BYTES = 4 << 20

/** Adds them if the topic is that of the store. */
export function withStoreSettings(topic: string, settings: TopicSettings): TopicSettings {
  if (topic !== KV_TOPIC) return settings
  return { ...settings, log: { ...settings.log, tailBytesMax: TAIL_BYTES }, hasReadLeases: true }
}
