/**
 * Gives an ordinary topic the settings for jobs or dead letters, once it turns out to hold them. Its creator
 * could not know that, as `loggerhead topic create` cannot.
 *
 * Invariant: a value that the topic has stays. The controller decides, so this holds for one set just now.
 */
import type { Cluster } from '../../cluster/cluster.ts'
import { ConfigResourceCode, type TopicImage } from '../../cluster/metadata/metadata-image.ts'
import { peerMethod } from '../../protocol/peer-method.ts'
import {
  BROKER_RETENTION,
  DEAD_LETTER_CONFIGS,
  DEAD_LETTER_CONSENT,
  FINISHED_RETENTION,
  isImplicitConfig,
  RETENTION_WAIT,
} from '../../protocol/queue-topics.ts'

type Configs = ReadonlyMap<string, string>

const USES = {
  // A writer must not lift `retention.bytes`, which protects the disk, nor a retention that was chosen.
  jobs: {
    isOpen: (own: Configs) =>
      isImplicitConfig(RETENTION_WAIT, own.get(RETENTION_WAIT)) && !own.has('retention.ms'),
    configs: new Map([
      ['retention.ms', '-1'],
      [FINISHED_RETENTION, String(BROKER_RETENTION)],
    ]),
  },
  'dead-letters': {
    isOpen: (own: Configs) => !own.has(DEAD_LETTER_CONSENT),
    configs: new Map([...DEAD_LETTER_CONFIGS, [DEAD_LETTER_CONSENT, 'true']]),
  },
}

type Adoption = { topicId: string; name: string; use: keyof typeof USES }

const TIMEOUT_MS = 5_000
const adoptMethod = peerMethod<Adoption>('topics.adopt', { idempotency: 'idempotent' })

export function serveTopicAdoption({ leaders, admin, metadata }: Cluster): void {
  leaders.handleAsController(adoptMethod, ({ topicId, name, use }) => {
    const { isOpen, configs } = USES[use]
    const decide = (own: Configs) =>
      metadata.findTopicById(topicId) && isOpen(own) ? new Map([...configs, ...own]) : own
    return admin.alterConfigs(ConfigResourceCode.TOPIC, name, decide, false)
  })
}

/** Checks no rights. Resolves when this broker has the new settings, if the topic is open to any. */
export async function adoptTopic(cluster: Cluster, { topicId, name }: TopicImage, use: Adoption['use']) {
  if (USES[use].isOpen(cluster.metadata.configsOf(ConfigResourceCode.TOPIC, name)))
    await cluster.leaders.callController(adoptMethod, { topicId, name, use }, { timeoutMs: TIMEOUT_MS })
}
