/** The steps of a reset for what clients have configured. The settings of a topic end with the topic. */
import { ConfigResourceCode } from '../../cluster/metadata/metadata-image.ts'
import { describeAnyGroup } from '../group-description.ts'
import { onCoordinator } from '../groups.ts'
import type { LiveNodes } from '../live-nodes.ts'
import type { ResetTarget } from './reset-target.ts'

export function removeSettings({ nodes }: ResetTarget): Promise<void> {
  return removeAllBut(nodes, [])
}

/** Keeps the settings of share groups with members, because a worker sets them when it starts. */
export async function removeUnusedSettings({ nodes }: ResetTarget): Promise<void> {
  const working = []
  for (const id of [...nodes.newest.cluster.metadata.resourcesOf(ConfigResourceCode.GROUP)]) {
    const group = await onCoordinator(nodes, id, context => describeAnyGroup(context, id))
    if (group?.type === 'share' && group.members.length > 0) working.push(id)
  }
  await removeAllBut(nodes, working)
}

async function removeAllBut(nodes: LiveNodes, groupIds: readonly string[]): Promise<void> {
  const types = Object.values(ConfigResourceCode).filter(type => type !== ConfigResourceCode.TOPIC)
  await nodes.onController(({ cluster: { admin, metadata } }) => {
    const removals = types.flatMap(type =>
      [...metadata.resourcesOf(type)]
        .filter(name => type !== ConfigResourceCode.GROUP || !groupIds.includes(name))
        .map(name => admin.alterConfigs(type, name, () => new Map(), false)),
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
