/** The steps of a reset for what clients have configured. The settings of a topic end with the topic. */
import { ConfigResource } from '../../cluster/metadata/metadata.ts'
import type { ResetTarget } from './reset-target.ts'

export async function removeSettings({ nodes }: ResetTarget): Promise<void> {
  const types = Object.values(ConfigResource).filter(type => type !== ConfigResource.TOPIC)
  await nodes.onController(({ cluster: { admin, metadata } }) => {
    const removals = types.flatMap(type =>
      Array.from(metadata.resourcesOf(type), name => admin.alterConfigs(type, name, () => new Map(), false)),
    )
    return Promise.all(removals)
  })
}

export function restoreLogLevels({ nodes }: ResetTarget): void {
  for (const { context } of nodes.running) context.logLevels.restore()
}

export function removeQuotas({ nodes }: ResetTarget): Promise<void> {
  return nodes.onController(async ({ cluster }) => {
    const alterations = Array.from(cluster.metadata.clientQuotas.all, ({ entity, values }) => ({
      entity,
      ops: Array.from(values.keys(), key => ({ key, value: 0, remove: true })),
    }))
    if (alterations.length > 0) await cluster.admin.alterClientQuotas(alterations, false)
  })
}
