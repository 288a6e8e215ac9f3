/**
 * Finds the settings of tiered topics with which the copy of a cluster would lose records of its original.
 * A backup has the settings of its own time. After an adoption, they apply to all that the bucket has.
 *
 * Invariant: it changes nothing, because the operator may have chosen the copy's values.
 */
import { topicSettings } from '../../broker/settings/topic-settings.ts'
import { describeConfigs } from '../../client/admin/configs.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { isTiered } from '../../cluster/metadata/tier-table.ts'
import type { ClusterSnapshot } from '../../storage/remote/cluster-snapshot.ts'

const limitOf = (text: string) => (Number(text) < 0 ? Infinity : Number(text))
const isLower = (own: string, original = '-1') => limitOf(own) < limitOf(original)

/** Whether the copy's value keeps less. If the original's is not known, it may have kept everything. */
const KEEPS_LESS = {
  'remote.storage.enable': (own: string) => own !== 'true',
  'cleanup.policy': (own: string, original = '') =>
    own.split(',').some(one => !original.includes(one.trim())),
  'retention.ms': isLower,
  'retention.bytes': isLower,
  'delete.retention.ms': isLower,
  'min.compaction.lag.ms': isLower,
}

/** Returns the commands that give such topics the original's values. `snapshot` is from `findOriginal`. */
export async function findNewerSettings(client: KafkaClient, snapshot: ClusterSnapshot): Promise<string[]> {
  const defaults = snapshot.settings.find(({ type }) => type === 'broker')?.configs ?? {}
  const commands: string[] = []
  for (const { name: topic, configs } of snapshot.topics) {
    if (!isTiered(new Map(Object.entries(configs)))) continue
    const present = await describeConfigs(client, { type: 'topic', name: topic }, Object.keys(KEEPS_LESS))
    const changes = present.flatMap(own => {
      const name = own.name as keyof typeof KEEPS_LESS
      const original = configs[name] ?? defaults[topicSettings[name].broker ?? '']
      if (!KEEPS_LESS[name](own.value ?? '', original)) return []
      if (original !== undefined) return `--set ${name}=${original}`
      return own.source === 'topic' ? `--delete ${name}` : []
    })
    if (changes.length > 0) commands.push(`loggerhead topic alter ${topic} ${changes.join(' ')}`)
  }
  return commands
}
